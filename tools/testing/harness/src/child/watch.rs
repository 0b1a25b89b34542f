//! Watches the test: fails it when a thread panics, hangs, deadlocks or is left behind.

use super::leftovers::Own;
use super::{ending, hang, session, threads, whereabouts};
use crate::protocol::{LeakPolicy, Report};
use backtrace::Backtrace;
use labrpc::TaskName;
use record::Focus;
use std::panic::PanicHookInfo;
use std::time::Duration;

/// How often to look for deadlocks, and whether the time limit has passed.
pub(super) const INTERVAL: Duration = Duration::from_millis(500);

/// How long threads may take to end after the test has cleaned up, if threads that are left fail the test: they may be
/// sleeping for an election timeout.
const STRICT_GRACE: Duration = Duration::from_secs(5);

/// The same, if threads that are left are only named in a warning.
const GRACE: Duration = Duration::from_secs(1);

/// Whether the test has passed all its checks, and what its threads still do does not matter.
pub(super) fn is_over() -> bool {
    session::last_line().is_some() && left_threads() != LeakPolicy::Fail
}

fn left_threads() -> LeakPolicy {
    session::start().map_or(LeakPolicy::Ignore, |start| start.left_threads)
}

/// Fails the test with this message, and ends this process. A panic does the same, and adds the thread and its lines.
pub fn fail(message: &str) -> ! {
    fail_about(threads::server(), message)
}

/// The same, for a failure that is about a server.
fn fail_about(server: Option<usize>, message: &str) -> ! {
    sim::stop_at_failure();
    sim::flush_trace();
    // Virtual time stands still from here on.
    sim::outside(|| ending::fail(ending::claim(server), message))
}

/// Fails the test if `breaks_rule` says that a server has broken a rule of Raft: with less luck, that does harm. Does nothing unless the
/// run is [`judged`](crate::SimulatedRun::judged). A right solution passes: no right one can have sent and answered the same.
pub fn check_raft_rules(breaks_rule: impl FnOnce() -> bool) {
    let run = session::start().and_then(|start| start.simulation.as_ref());
    if run.is_some_and(|run| run.judged) && sim::outside(breaks_rule) {
        fail("Rules of Raft: a server has broken one, although nothing came of it in this run");
    }
}

/// Fails the test because a thread cannot be started.
pub(super) fn fail_to_start(e: &std::io::Error) -> ! {
    fail(&format!(
        "cannot start a thread: {e}. {}",
        labrpc::thread_census()
    ))
}

/// Fails the test because a thread has overflowed its stack at these places.
pub(super) fn fail_by_overflow(mut places: Vec<sim::Place>) -> ! {
    const MOST_PLACES: usize = 8;
    let thread = threads::overflown();
    let name = thread
        .as_ref()
        .map_or("a thread".to_string(), |task| format!("thread \"{task}\""));
    places.retain(|place| !place.file.starts_with("/rustc"));
    places.truncate(MOST_PLACES);
    let lines = whereabouts::lines_of_the_lab(&places);
    let why = "has overflowed its stack: most likely, a function calls itself without end";
    fail_about(
        thread.as_ref().and_then(TaskName::server),
        &format!("{name} {why}\n{lines}"),
    )
}

/// The panic hook: a panic on any thread fails the test.
pub(super) fn fail_by_panic(info: &PanicHookInfo<'_>) {
    if threads::is_observer() {
        return;
    }
    sim::stop_at_failure();
    let thread = threads::name().unwrap_or_else(|| "without a name".to_string());
    let text = info.payload().downcast_ref::<&str>().copied();
    let text = text.or_else(|| info.payload().downcast_ref::<String>().map(String::as_str));
    let message = text.unwrap_or("(a panic without a message)");
    let place = info
        .location()
        .filter(|l| !whereabouts::is_support(l.file()));
    let is_known = place.is_some();
    let place = place.map_or(String::new(), |l| {
        format!("\n  at {}:{}", l.file(), l.line())
    });
    if is_over() && !threads::is_test() {
        let text =
            format!("after the test had passed, thread \"{thread}\" panicked: {message}{place}");
        session::say(&format!("warning: {text}\n"));
        sim::outside(|| session::tell(Report::LatePanic { text: text.clone() }));
        // The thread goes no further: the pool ends the process when one of its threads panics.
        loop {
            std::thread::sleep(Duration::MAX);
        }
    }
    // std's words.
    let census = if message.starts_with("failed to spawn thread") {
        labrpc::thread_census()
    } else {
        String::new()
    };
    let said = format!("thread \"{thread}\": {message}{place}\n");
    sim::flush_trace();
    sim::outside(|| {
        // It takes long to find the lines of a backtrace on a busy machine. Until then, no other failure may be the first, and
        // the parent must know of this one.
        let claim = ending::claim(threads::server());
        ending::announce(&claim, &format!("{said}{census}"));
        let lines = whereabouts::lines_to_look_at(&Backtrace::new(), is_known);
        ending::fail(claim, &format!("{said}{lines}{census}"))
    })
}

/// Fails the test if it is deadlocked or has taken too long.
pub(super) fn look(limit: Duration) {
    if let Some(places) = sim::overflow() {
        fail_by_overflow(places);
    }
    if let Some(deadlock) = threads::deadlock() {
        fail_about(
            deadlock.server,
            &format!(
                "deadlock: these threads wait for each other's locks\n{}{}",
                deadlock.text,
                report::operations()
            ),
        );
    }
    if record::elapsed() > limit {
        if let Some(oldest) = record::operations(|operations| operations.oldest_pending()) {
            record::about(Focus::Operation(oldest));
        } else if let Some((server, _)) = record::silent() {
            record::about(Focus::Server(server));
        }
        // Before the threads are asked where they are, which takes a while.
        let operations = report::operations();
        let [diagnosis, threads] = hang::report();
        let limit = limit.as_secs();
        let ended = record::operations(|operations| operations.ended());
        let cost = match record::messages(|messages, _| {
            messages.dropped() + messages.iter().count() as u64
        }) {
            // Messages are not recorded, or no client works here.
            0 => String::new(),
            rpcs => format!(
                "  {ended} operations have ended, for {rpcs} RPCs; `make cost` compares the solution with right ones\n"
            ),
        };
        fail(&format!(
            "{} {limit} seconds\n{diagnosis}{cost}{operations}{threads}",
            report::TOO_LONG
        ));
    }
}

/// Waits for the test's threads to end or to return to labrpc's pool. If some do not, fails the test, or returns a warning
/// that names them, or does neither: see [`LeakPolicy`]. The test's function has returned.
pub(super) fn wait_for_the_others(own: &Own) -> Option<String> {
    match left_threads() {
        LeakPolicy::Fail => {
            let left = own.wait_for_the_others(STRICT_GRACE)?;
            fail_about(
                left.server,
                &format!(
                    "{}\nEach thread that a server starts must end soon after its kill().",
                    left.text
                ),
            )
        }
        LeakPolicy::Warn => {
            sim::outside(session::announce_pass);
            let left = own.wait_for_the_others(GRACE)?;
            let text = left.text;
            Some(format!(
                "{text}\n  The test has passed: as in Go, the threads of a killed server may stay."
            ))
        }
        LeakPolicy::Ignore => None,
    }
}
