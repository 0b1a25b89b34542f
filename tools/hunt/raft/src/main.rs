//! `make hunt LAB=2` and, with snapshots, `LAB=2D`: searches for bugs in Raft on its own.
//!
//! Clients start commands on the current leader while the nemesis injects faults. The ledger checks
//! every command that a server applies.

mod ledger;
#[path = "../../../../raft/tests/support/servers.rs"]
mod servers;

use harness::Task;
use hunt::{CheckedCluster, HuntTarget, TrialRun, WorkloadMode, poll_backoff};
use ledger::{Command, Ledger, Started};
use parking_lot::Mutex;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use servers::Rafts;
use servers::snapshot_service::IS_2D_ENABLED;
use std::cell::RefCell;
use std::ops::Range;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The exit code when the hunt could not run at all.
const CANNOT_HUNT_EXIT_CODE: u8 = 2;

/// The number of times that the servers must agree on a short burst of commands after the faults.
const FINAL_AGREEMENT_ROUNDS: usize = 10;

/// The longest time between two batches if the nemesis decides how many there are. Waiting longer
/// would save no CPU time, and would only delay the nemesis.
const MAX_THINK_TIME_BETWEEN_TURNS: Duration = Duration::from_millis(20);

/// How many commands the clients of a trial start, and how often.
struct LoadProfile {
    /// Ranges for the number of commands that a client starts at once, each with its weight.
    batch_sizes: &'static [(Range<usize>, u32)],
    /// The longest time that a client waits between two batches.
    max_think_time: Duration,
}

/// A load with occasional large batches, which make a leader's log longer than its successor's.
const HEAVY_LOAD: LoadProfile = LoadProfile {
    batch_sizes: &[(1..2, 11), (2..8, 4), (10..60, 1)],
    max_think_time: Duration::from_millis(30),
};

/// A load with small, infrequent batches. It finds most bugs as often as [`HEAVY_LOAD`] does, and
/// takes two thirds of the CPU time.
const LIGHT_LOAD: LoadProfile = LoadProfile {
    batch_sizes: &[(1..2, 11), (2..4, 5)],
    max_think_time: Duration::from_millis(120),
};

impl LoadProfile {
    fn random_batch_size(&self) -> usize {
        let (range, _) = self
            .batch_sizes
            .choose_weighted(&mut rand::rng(), |(_, weight)| *weight)
            .expect("the weights are positive");
        rand::rng().random_range(range.clone())
    }
}

fn main() -> ExitCode {
    static HUNT_TARGET: HuntTarget = HuntTarget {
        test: ("hunt_raft", hunt_raft),
        lab: "LAB=2",
        lab_with_snapshots: "LAB=2D",
    };
    if std::env::args_os().nth(1) == Some("--is-2d-enabled".into()) {
        println!("{IS_2D_ENABLED}");
        return ExitCode::SUCCESS;
    }
    if !IS_2D_ENABLED && std::env::args_os().any(|argument| argument == "--snapshots") {
        eprintln!("hunt: {}", harness::PART_2D_SKIPPED);
        return ExitCode::from(CANNOT_HUNT_EXIT_CODE);
    }
    hunt::main(&HUNT_TARGET)
}

/// The simulated test that performs one trial.
fn hunt_raft() {
    let ledger = Arc::new(Ledger::default());
    let mut driver = Rafts::new({
        let ledger = ledger.clone();
        move |server, incarnation| ledger.start_service(server, incarnation)
    });
    // Most trials buffer the apply channel. They take half the time, because servers do not have to
    // wait for the channel's reader.
    let is_buffered = rand::rng().random_ratio(3, 4);
    driver.buffer = if is_buffered { 100 } else { 0 };
    let scenario = hunt::current_scenario();
    driver.snapshots = scenario
        .snapshots_at
        .map(|size| ledger.snapshot_services(size));
    let run = TrialRun::start(driver, scenario, "Hunt: Raft");

    let client_count = run.cluster.scenario.clients;
    let newest_command = Arc::new(Mutex::new(None));
    let new_client = |number| Client {
        newest_command: newest_command.clone(),
        cluster: run.cluster.clone(),
        ledger: ledger.clone(),
        number,
        command_count: 0,
    };
    let should_stop = Arc::new(AtomicBool::new(false));
    let is_heavy = rand::rng().random_ratio(1, 6);
    let load = if is_heavy { &HEAVY_LOAD } else { &LIGHT_LOAD };
    let client_threads: Vec<Task<()>> = (0..client_count)
        .map(|number| {
            let mut client = new_client(number);
            let should_stop = should_stop.clone();
            harness::spawn_client(format!("client {number}"), move || {
                client.generate_load(load, &should_stop);
            })
        })
        .collect();
    let checking_client = RefCell::new(new_client(client_count));
    run.inject_faults(&|isolated| {
        let mut client = checking_client.borrow_mut();
        if isolated.is_empty() {
            client.assert_newest_applied(&run);
        } else if client_count > 0 {
            client.assert_agreement(&run, isolated);
        }
    });
    should_stop.store(true, Ordering::SeqCst);
    for thread in client_threads {
        thread.wait();
    }

    if client_count == 0 {
        // Without clients, check only that an isolated leader is replaced.
        run.with_each_majority(|| ());
    } else {
        let mut client = checking_client.into_inner();
        // A server may miss a wakeup that arrives just before it starts waiting. Only the last
        // command of a burst reveals that, because no later command wakes the server again.
        for _ in 0..FINAL_AGREEMENT_ROUNDS {
            client.start_burst(rand::rng().random_range(0..4));
            client.assert_agreement(&run, &[]);
        }
        run.check_speed(|| client.assert_agreement(&run, &[]));
    }
    run.finish();
}

/// A test client that submits commands by calling `start` directly on the Raft servers. Every
/// command is a unique number.
struct Client {
    cluster: Arc<CheckedCluster>,
    ledger: Arc<Ledger>,
    /// The last command that any client started during the faults.
    newest_command: Arc<Mutex<Option<Started>>>,
    number: usize,
    command_count: usize,
}

impl Client {
    fn next_command(&mut self) -> Command {
        self.command_count += 1;
        (self.number as i64 + 1) * 10_000 + self.command_count as i64
    }

    /// Offers a command to the servers until one accepts it. It tries the `preferred` server first,
    /// and then the others in random order, except for the `excluded` ones.
    fn start_command(
        &self,
        command: Command,
        preferred: Option<usize>,
        excluded: &[usize],
    ) -> Option<Started> {
        self.ledger.register_command(command);
        let mut servers: Vec<usize> = (0..self.cluster.n).collect();
        servers.retain(|server| !excluded.contains(server));
        servers.shuffle(&mut rand::rng());
        servers.sort_by_key(|server| preferred != Some(*server));
        servers
            .into_iter()
            .find_map(|server| self.ledger.start_on(&self.cluster, server, command))
    }

    /// Starts batches of commands until `should_stop` is set.
    fn generate_load(&mut self, load: &LoadProfile, should_stop: &AtomicBool) {
        let max_think_time = if self.cluster.scenario.has_quiet_clients() {
            MAX_THINK_TIME_BETWEEN_TURNS
        } else {
            load.max_think_time
        };
        while !should_stop.load(Ordering::SeqCst) {
            let last_started = match self.cluster.next_workload_mode() {
                WorkloadMode::Quiet => {
                    self.cluster.wait_while_quiet();
                    continue;
                }
                WorkloadMode::Rush { server, commands } => self.start_batch(commands, Some(server)),
                WorkloadMode::Usual => self.start_batch(load.random_batch_size(), None),
            };
            match last_started {
                Some(started) => {
                    self.wait_until_applied(&started);
                    *self.newest_command.lock() = Some(started);
                }
                None => sleep(Duration::from_millis(10)),
            }
            self.cluster.finish_operation();
            sleep(rand::rng().random_range(Duration::ZERO..max_think_time));
        }
    }

    /// Starts `size` commands without pausing, each on the same server as the previous one if
    /// possible. Returns the last command, if a server accepted it.
    fn start_batch(&mut self, size: usize, preferred: Option<usize>) -> Option<Started> {
        let mut last: Option<Started> = None;
        for _ in 0..size {
            let command = self.next_command();
            let previous_server = last.as_ref().map(|started| started.server);
            last = self.start_command(command, previous_server.or(preferred), &[]);
        }
        last
    }

    /// Waits until the server that accepted a command has either applied an entry at that command's
    /// index or crashed. Gives up after a short random time.
    fn wait_until_applied(&self, started: &Started) {
        let timeout = Duration::from_millis(rand::rng().random_range(1..300));
        let wait_started = Instant::now();
        while wait_started.elapsed() < timeout
            && started.incarnation.is_alive()
            && self.ledger.poll_outcome(&self.cluster, started).is_none()
        {
            poll_backoff(wait_started);
        }
    }

    /// Starts `count` commands a few milliseconds apart, without waiting for them to be applied.
    fn start_burst(&mut self, count: usize) {
        for _ in 0..count {
            let command = self.next_command();
            self.start_command(command, None, &[]);
            sleep(Duration::from_micros(rand::rng().random_range(0..10_000)));
        }
    }

    /// Starts a command, and fails the trial unless all servers but the `isolated` ones apply it.
    /// Returns the time until the leader applied it.
    ///
    /// The limit is several seconds, so a correct solution passes even if leaders occasionally step
    /// down or followers are slow to apply.
    fn assert_agreement(&mut self, run: &TrialRun, isolated: &[usize]) -> Duration {
        let command = self.next_command();
        let first_attempt_time = Instant::now();
        let mut attempt: Option<Started> = None;
        let mut latency = None;
        let poll_agreement = || {
            // A leader that has stepped down may have lost the command, so start it again.
            let is_deposed = |started: &Started| {
                self.cluster.state(started.server) != Some((started.term, true))
            };
            if attempt.as_ref().is_none_or(is_deposed) {
                attempt = self.start_command(command, None, isolated);
            }
            let Some(started) = &attempt else {
                return false;
            };
            let on_leader =
                self.ledger
                    .applied(started.server, &started.incarnation, started.index);
            if on_leader.is_some() {
                latency.get_or_insert(first_attempt_time.elapsed());
            }
            self.is_applied_by_all(started.index, command, isolated)
        };
        run.assert_eventually(poll_agreement, || {
            let progress = self.describe_apply_progress();
            let place = if isolated.is_empty() {
                ""
            } else {
                " in the majority"
            };
            format!("not all servers{place} have applied a new command{progress}")
        });
        latency.unwrap_or_else(|| first_attempt_time.elapsed())
    }

    /// Fails the trial unless all servers reach the newest command's index, without the help of a
    /// later command.
    ///
    /// A correct solution passes, because a leader that stays in office and reaches all servers
    /// commits the entries of its term.
    fn assert_newest_applied(&self, run: &TrialRun) {
        let Some(started) = self.newest_command.lock().take() else {
            return;
        };
        let is_settled = || {
            (0..self.cluster.n).all(|server| self.ledger.last_applied(server) >= started.index)
                || !started.incarnation.is_alive()
                || self.cluster.state(started.server) != Some((started.term, true))
        };
        run.assert_eventually(is_settled, || {
            let progress = self.describe_apply_progress();
            format!(
                "not all servers have applied index {}{progress}",
                started.index
            )
        });
    }

    /// Whether every server that is not `isolated` has applied `command` at `index`.
    fn is_applied_by_all(&self, index: usize, command: Command, isolated: &[usize]) -> bool {
        let mut servers = (0..self.cluster.n).filter(|server| !isolated.contains(server));
        self.ledger.decided(index) == Some(Some(command))
            && servers.all(|server| self.ledger.last_applied(server) >= index)
    }

    /// Returns a line for each server, each preceded by a newline.
    fn describe_apply_progress(&self) -> String {
        let mut lines = String::new();
        for server in 0..self.cluster.n {
            let index = self.ledger.last_applied(server);
            lines += &format!("\n  server {server} has applied up to index {index}");
        }
        lines
    }
}
