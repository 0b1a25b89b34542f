//! The process of one test: runs the test on a thread, and watches it from the main thread, or as a simulation.

mod debugger;
mod ending;
mod groups;
mod hang;
mod leftovers;
mod locks;
mod logger;
mod observer;
mod pauses;
mod peak;
mod player;
mod session;
mod simulation;
mod tasks;
mod threads;
mod wait_reason;
mod watch;
mod whereabouts;

pub use locks::LockMonitor;
pub use pauses::{StallGuard, pause_server, resume_server};
pub use peak::busy_thread_count;
pub use player::{set_step_handler, steps};
pub use session::{is_graded, mark_passed, send_metrics, warn};
pub use simulation::{latency, prepare_to_fork, scenario};
pub use tasks::{Task, spawn, spawn_client};
pub use wait_reason::WaitReason;
pub use watch::{check_raft_rules, fail};
pub use whereabouts::{SolutionLocation, solution_location};

use crate::protocol::{CHILD_VARIABLE, Start};
use crate::test::Test;
use std::process::ExitCode;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// How often the threads are counted, if `LAB_PEAK_THREADS` asks for it.
const COUNT_INTERVAL: Duration = Duration::from_millis(5);

/// Prints a test's first line, as the Go lab does: "Test: one client (3A) ...".
pub fn begin_test(title: &str) {
    record::set_title(title);
    println!("{title} ...");
}

/// How much time the running test has left.
pub fn time_left() -> Duration {
    let own = session::start().and_then(|start| lab::limit(&start.test));
    own.unwrap_or(lab::LIMIT).saturating_sub(record::elapsed())
}

/// Runs the test that the parent wants. `limit` is for a test that is not in the table of graded tests.
pub(crate) fn run(limit: Duration, tests: &[Test]) -> ExitCode {
    record::start_clock();
    // Std allocates its writer at the first use. If that were in the simulation, a copy of a process that has used it would have another run.
    let _ = std::io::stdout();
    let start = match session::begin() {
        Ok(Some(start)) => start,
        Ok(None) => {
            eprintln!("{CHILD_VARIABLE} is for the test binary's own use");
            return ExitCode::from(2);
        }
        Err(e) => fail(&e.to_string()),
    };
    let Some(&test) = tests.iter().find(|(name, _)| *name == start.test) else {
        eprintln!("this binary has no test {:?}", start.test);
        return ExitCode::from(2);
    };
    let limit = lab::limit(test.0).unwrap_or(limit);
    std::panic::set_hook(Box::new(watch::fail_by_panic));
    sim::at_each_start(|| {
        peak::note_growth();
        sim::outside(threads::heir)
    });
    sim::catch_overflows(threads::note_overflow);
    let (time, warnings) = match &start.simulation {
        Some(settings) => {
            let warning = simulation::run(limit, test, settings, start.records);
            (simulation::time(settings), warning.into_iter().collect())
        }
        None => (String::new(), run_in_real_time(limit, test, start)),
    };
    ending::conclude(&time, &warnings);
    ExitCode::SUCCESS
}

/// Runs the test. Returns warnings.
fn run_in_real_time(limit: Duration, (name, test): Test, start: &Start) -> Vec<String> {
    let is_observed = session::draws(start);
    if is_observed {
        record::start();
        record::record_messages();
        observer::start();
    }
    logger::install(false, is_observed, false);
    let own = leftovers::Own::now();
    crate::thread_limit::threads_of_the_pool()
        .into_iter()
        .for_each(labrpc::limit_threads);

    let (done, finished) = channel();
    let thread = std::thread::Builder::new()
        .name(name.to_string())
        .spawn(move || {
            threads::as_test(test);
            // Ignore the error: the receiver exists, because the main thread waits for this message.
            let _ = done.send(());
        });
    let thread = thread.unwrap_or_else(|e| watch::fail_to_start(&e));
    let interval = if start.wishes.counts_threads {
        COUNT_INTERVAL
    } else {
        watch::INTERVAL
    };
    while finished.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
        if start.wishes.counts_threads {
            peak::count();
        }
        watch::look(limit);
    }
    watch::look(limit);
    if thread.join().is_err() {
        fail("the test's thread ended without a result");
    }
    watch::wait_for_the_others(&own).into_iter().collect()
}
