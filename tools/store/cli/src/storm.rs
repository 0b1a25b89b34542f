//! `make storm`: disturbs real servers while clients work. The history of the clients' operations must be linearizable.

use crate::{clerk, processes::Processes};
use anyhow::{Result, bail};
use harness::record::actions::{Action, CrashPoint};
use harness::record::{self, Focus};
use history::History;
use kvraft::make_clerk;
use labrpc::ClientEnd;
use linearizability::{CheckResult, KvInput, KvOp};
use lines::{LogLine, ServerState};
use rand::random_range;
use rand::seq::SliceRandom;
use report::{Analysis, EventHistory, Recording, ReportInput};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

const CLIENTS: usize = 5;

/// How many keys are in use at a time, and how long it takes until a new one replaces the oldest. The longer the history of one key is,
/// the longer it takes to judge it.
const KEYS: u64 = 3;
const NEW_KEY: Duration = Duration::from_secs(5);

/// How long operations may take once all servers run and reach each other, and how long the judge may take. A busy machine is slow.
const PATIENCE: Duration = Duration::from_secs(60);

/// How many operations end between two faults.
const PROGRESS: u64 = 30;

/// How long a server that must crash at its next save may live on.
const LONGEST_SAVE: Duration = Duration::from_millis(200);

/// The least time between two looks at the history.
const BETWEEN: Duration = Duration::from_secs(1);

/// How long servers may take to elect a leader.
const ELECTION: Duration = Duration::from_secs(1);

/// Of how long before an operation that no order explains the disturbances are printed, and how many lines each server logged last.
const BEFORE: Duration = Duration::from_secs(3);
const LINES: usize = 6;

/// Fails if a storm in `folder` would delete server data or logs that no earlier storm created.
///
/// Call this before the secret is created. Every run leaves a file `secret`, and `make serve` also
/// leaves a file `code`, so a folder with only the first has been used by storms alone.
pub fn protect_users_data(folder: &std::path::Path, servers: usize) -> Result<()> {
    if folder.join("secret").exists() && !folder.join("code").exists() {
        return Ok(());
    }
    for i in 0..servers {
        for name in [format!("server-{i}"), format!("server-{i}.log")] {
            let path = folder.join(name);
            anyhow::ensure!(
                !path.exists(),
                "--storm would delete {}, which no storm created. Name a new or empty folder with \
                 --data.",
                path.display()
            );
        }
    }
    Ok(())
}

/// Starts the servers, and disturbs them for so long.
pub fn storm(processes: &Arc<Processes>, ends: Vec<ClientEnd>, time: Duration) -> Result<()> {
    let n = ends.len();
    record::enable();
    record::set_title("Storm");
    record::set_server_count(n);
    for i in 0..n {
        // Ignore the errors: there may have been no storm before.
        let _ = std::fs::remove_file(processes.log(i).with_extension(""));
        let _ = std::fs::remove_file(processes.log(i));
        processes.perform(&Action::Restart(i))?;
    }
    let (history, is_over) = (Arc::new(History::new()), Arc::new(AtomicBool::new(false)));
    let work = |client| {
        let (history, is_over, ends) = (history.clone(), is_over.clone(), ends.clone());
        spawn(move || work(client, &history, ends, &is_over))
    };
    let clients: Vec<_> = (0..CLIENTS).map(work).collect();
    let (begun, mut judged) = (Instant::now(), Instant::now());
    while begun.elapsed() < time {
        disturb(processes, n)?;
        // Each look takes longer than the one before.
        if judged.elapsed() > BETWEEN.max(begun.elapsed() / 10) {
            if history.check(PATIENCE).0 == CheckResult::Illegal {
                bail!("{}", failure(processes, n, &history));
            }
            judged = Instant::now();
        }
        if let Some(i) = (0..n).find(|i| processes.has_failed(*i)) {
            bail!(
                "server {i} has ended on its own; {} says why",
                processes.log(i).display()
            );
        }
    }
    is_over.store(true, SeqCst);
    let healed = Instant::now();
    while !clients.iter().all(|client| client.is_finished()) && healed.elapsed() < PATIENCE {
        sleep(Duration::from_millis(10));
    }
    let acts = record::recorded_steps().as_slice().len();
    let (result, count) = history.check(PATIENCE);
    match result {
        CheckResult::Illegal => bail!("{}", failure(processes, n, &history)),
        _ if !clients.iter().all(|client| client.is_finished()) => {
            let (seconds, pending) = (PATIENCE.as_secs(), report::format_operations());
            bail!(
                "all servers run and reach each other, but operations have not ended after {seconds} s:\n{pending}"
            )
        }
        CheckResult::Ok => println!(
            "{count} operations in spite of {acts} steps of disturbance: their history is linearizable"
        ),
        CheckResult::Unknown => {
            eprintln!(
                "NOT JUDGED: {} s were too short for the history of {count} operations. Repeat the storm with fewer SECONDS.",
                PATIENCE.as_secs()
            );
            std::process::exit(2);
        }
    }
    Ok(())
}

/// A client: writes and reads until the storm is over, and then reads each key once more.
fn work(client: usize, history: &History, ends: Vec<ClientEnd>, is_over: &AtomicBool) {
    let (mut clerk, mut count) = (make_clerk(ends), 0);
    let newest = || history.elapsed_nanos() as u64 / NEW_KEY.as_nanos() as u64 + KEYS;
    let mut run = |op, key: u64| {
        count += 1;
        let value = if op == KvOp::Get {
            String::new()
        } else {
            format!("{client}.{count} ")
        };
        let input = KvInput {
            op,
            key: key.to_string(),
            value,
        };
        history.record_pending(client, input, |input| {
            clerk::run(&mut clerk, format!("client {client}"), input)
        });
        sleep(millis(0..4));
    };
    while !is_over.load(SeqCst) {
        // A put hides what was lost before.
        let op = match random_range(0..16) {
            0 => KvOp::Put,
            1..6 => KvOp::Get,
            _ => KvOp::Append,
        };
        run(op, newest() - random_range(0..KEYS));
    }
    (1..=newest()).for_each(|key| run(KvOp::Get, key));
}

fn millis(range: Range<u64>) -> Duration {
    Duration::from_millis(random_range(range))
}

/// Causes one fault, and ends it.
fn disturb(processes: &Arc<Processes>, n: usize) -> Result<()> {
    let mut servers: Vec<usize> = (0..n).collect();
    servers.shuffle(&mut rand::rng());
    let (few, most) = servers.split_at((n - 1) / 2);
    let (one, others) = (most[0], &most[1..]);
    let perform = |acts: &[Action]| acts.iter().try_for_each(|act| processes.perform(act));
    let each = |servers: &[usize], act: fn(usize) -> Action| {
        perform(&servers.iter().map(|i| act(*i)).collect::<Vec<Action>>())
    };
    let crash_at_save = |limit| {
        let moment = if random_range(0..4) > 0 {
            CrashPoint::BeforeSave
        } else {
            CrashPoint::AfterSave
        };
        perform(&[Action::CrashAt(one, moment)])?;
        let begun = Instant::now();
        while processes.is_up(one) && begun.elapsed() < limit {
            sleep(Duration::from_millis(1));
        }
        each(&[one], Action::Crash)
    };
    progress();
    let fault = random_range(0..12);
    match fault {
        0 => each(&servers[..random_range(1..=n)], Action::Crash)?,
        1 => perform(&[Action::Pause(one, millis(50..1500))])?,
        2 => each(few, Action::Cut)?,
        3 => {
            for time in [millis(1..200), Duration::ZERO] {
                perform(
                    &servers
                        .iter()
                        .map(|i| Action::Slow(one, *i, time))
                        .collect::<Vec<Action>>(),
                )?;
                progress();
            }
        }
        4..8 => {
            // What a bare majority has acknowledged must survive, even if only one server of it comes back at first.
            perform(&[Action::Split(vec![few.to_vec(), most.to_vec()])])?;
            progress();
            crash_at_save(LONGEST_SAVE)?;
            each(others, Action::Crash)?;
            perform(&[Action::Heal, Action::Restart(one)])?;
            progress();
        }
        _ => {
            // A server that has voted must know it after a crash, or the others elect a second leader in the same term.
            each(&servers, Action::Crash)?;
            each(others, Action::Restart)?;
            sleep(millis(0..400));
            each(&[one], Action::Restart)?;
            crash_at_save(ELECTION)?;
            perform(&[Action::Split(vec![others.to_vec(), [few, &[one]].concat()])])?;
            each(few, Action::Restart)?;
            each(&[one], Action::Restart)?;
            progress();
        }
    }
    // Two leaders of one term must meet before one of them steps down.
    if fault < 4 {
        sleep(millis(0..300));
    }
    perform(&[Action::Heal])?;
    each(
        &servers
            .iter()
            .copied()
            .filter(|i| !processes.is_up(*i))
            .collect::<Vec<usize>>(),
        Action::Restart,
    )
}

/// Waits until clients have done something, or for several elections.
fn progress() {
    let ended = || record::with_operations(|operations| operations.ended_count());
    let (before, begun) = (ended(), Instant::now());
    while ended() < before + PROGRESS && begun.elapsed() < Duration::from_secs(2) {
        sleep(Duration::from_millis(1));
    }
}

/// Says which operations no order explains, what was done before, and what each server logged last. Draws the page.
fn failure(processes: &Processes, n: usize, history: &History) -> String {
    let mut text = format!(
        "no order of the operations explains all results{}",
        history.explain()
    );
    let focus = record::failure_focus(None);
    let seen = record::with_operations(|operations| operations.history());
    let broken = seen
        .iter()
        .find(|seen| focus == Some(Focus::Operation(seen.id)));
    let end = broken
        .and_then(|seen| Some(seen.ret.as_ref()?.1))
        .unwrap_or_else(record::elapsed);
    text += &format!(
        "\nBefore: {}\n",
        record::recorded_steps().within(end.saturating_sub(BEFORE)..end)
    );
    for i in 0..n {
        let log = std::fs::read_to_string(processes.log(i)).unwrap_or_default();
        let lines: Vec<LogLine> = log
            .lines()
            .filter_map(LogLine::parse)
            .take_while(|line| line.at < end)
            .collect();
        lines[lines.len().saturating_sub(LINES)..]
            .iter()
            .for_each(|line| text += &format!("{line}\n"));
        for line in lines {
            if let Some(term) = line
                .text
                .strip_prefix("leads in term ")
                .and_then(|term| term.parse().ok())
            {
                record::with_cluster_events(|servers| {
                    servers.record_state(
                        line.at,
                        line.at,
                        i,
                        ServerState {
                            term,
                            is_leader: true,
                        },
                    )
                });
            }
            record::push_log_line(line);
        }
    }
    let (trace, story) = (
        Recording::capture(record::elapsed(), focus),
        EventHistory::default(),
    );
    let outcome = ReportInput::failed("storm", &text, &story);
    format!(
        "{text}{}",
        report::write_artifacts(&Analysis::new(&trace), &outcome)
    )
}

#[cfg(test)]
mod tests {
    use super::protect_users_data;

    #[test]
    fn a_storm_replaces_only_the_data_of_earlier_storms() {
        for (files, is_allowed) in [
            (&[][..], true),
            (&["secret", "server-0", "server-0.log"], true),
            (&["secret", "code", "server-2"], false),
            (&["server-1.log"], false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            for file in files {
                std::fs::write(folder.path().join(file), "").unwrap();
            }
            let result = protect_users_data(folder.path(), 3);
            assert_eq!(result.is_ok(), is_allowed, "{files:?}");
        }
    }
}
