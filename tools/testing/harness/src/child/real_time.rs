//! Runs a test in real time on its own thread, while the main thread acts as the watchdog.

use super::stuck_warning::{self, StuckCallMonitor};
use super::thread_leaks::BaselineThreads;
use super::{
    deadlock, final_check, lateness, logger, service_observer, state_poller, thread_peak, watchdog,
};
use crate::protocol::RunRequest;
use crate::test::Test;
use crate::thread_limit::max_pool_threads;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// How often the threads are counted if `LAB_PEAK_THREADS` is set.
const THREAD_SAMPLE_INTERVAL: Duration = Duration::from_millis(5);

/// Runs a test, and returns the warning about leaked threads if there is one. If the test fails,
/// the process exits instead.
pub(super) fn run(limit: Duration, (name, test): Test, request: &RunRequest) -> Option<String> {
    sim::os::request_precise_timers();
    // The grader writes no report, but its feedback has the same explanation as a student's run.
    if request.wants_report() || request.is_untrusted() {
        record::enable();
        record::record_rpcs();
        record::check_decoded_types(Some(service_observer::observe_in_real_time));
        state_poller::start();
    } else {
        record::check_decoded_types(None);
    }
    lateness::start_measuring();
    logger::install(request);
    let baseline = BaselineThreads::capture();
    if let Some(max_threads) = max_pool_threads() {
        rpc_hooks::record_thread_allowance(max_threads);
    }

    let (done_sender, done) = channel();
    let test_thread = labrpc::deep_stack_builder()
        .name(name.to_string())
        .spawn(move || {
            watchdog::run_test_function(test);
            // This cannot fail, because the main thread is waiting for it.
            let _ = done_sender.send(());
        })
        .unwrap_or_else(|error| watchdog::fail_with_spawn_error(&error));

    let mut stuck_calls = StuckCallMonitor::default();
    while wait_for_next_poll(&done, request.options.counts_threads) {
        // A grader that is short of time must not take a pass away.
        let shorter_limit = request.time_limit.filter(|_| !watchdog::is_pass_final());
        watchdog::poll_watchdog(shorter_limit.map_or(limit, |shorter| shorter.min(limit)));
        if stuck_warning::is_interrupted() {
            watchdog::fail_after_interrupt();
        }
        let stuck_call = stuck_calls.poll();
        if (stuck_call.is_some() || record::unresponsive_server().is_some())
            && !watchdog::is_pass_final()
            && let Some(deadlock) = deadlock::find_with_detector()
        {
            watchdog::fail_with_deadlock(deadlock);
        }
        if let Some(call) = stuck_call {
            stuck_calls.warn(call);
        }
    }
    watchdog::poll_watchdog(limit);
    if test_thread.join().is_err() {
        watchdog::fail("the test's thread exited without a result");
    }
    stuck_warning::cancel();
    let leak_warning = watchdog::check_for_leaked_threads(&baseline);
    final_check::run();
    leak_warning
}

/// Waits until the watchdog's next poll is due, and returns false if the test ends first. Counting
/// threads must not make the polls more frequent, because they can run the deadlock detector.
fn wait_for_next_poll(done: &Receiver<()>, counts_threads: bool) -> bool {
    let next_poll = Instant::now() + watchdog::POLL_INTERVAL;
    let sleep = |interval| match counts_threads {
        true => done.recv_timeout(THREAD_SAMPLE_INTERVAL),
        false => done.recv_timeout(interval),
    };
    while lateness::METER.sample_and_sleep(sleep) == Err(RecvTimeoutError::Timeout) {
        if counts_threads {
            thread_peak::sample_kernel_threads();
        }
        if Instant::now() >= next_poll {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
    fn counting_threads_does_not_make_polls_more_frequent() {
        let (done_sender, done) = channel();
        let start = Instant::now();
        assert!(wait_for_next_poll(&done, true));
        assert!(start.elapsed() >= watchdog::POLL_INTERVAL);
        assert!(thread_peak::thread_stats().peak > 0);

        done_sender.send(()).unwrap();
        assert!(!wait_for_next_poll(&done, true));
    }
}
