//! Runs the grader's final check, after a test has passed and ended as it does for the student.
//!
//! The check can take the pass away only by returning an error. If anything else goes wrong while
//! it runs, such as a panic, a deadlock or a lack of time, the pass stands.

use super::finish::{self, FailureReporter};
use super::{ipc, lateness, lock_ignoring_poison, spawn, test_api};
use report::Failure;
use std::sync::Mutex;
use std::time::Duration;

/// How long to wait for the check's result.
const FINAL_CHECK_TIMEOUT: Duration = Duration::from_secs(60);

type FinalCheck = Box<dyn FnOnce() -> Result<(), String> + Send>;

static FINAL_CHECK: Mutex<Option<FinalCheck>> = Mutex::new(None);

/// If the test [is graded](crate::is_graded), makes `check` run after the test has returned and
/// passed. The test then fails if `check` returns an error, and for no other reason.
pub fn set_final_check(check: impl FnOnce() -> Result<(), String> + Send + 'static) {
    if test_api::is_graded() && !ipc::is_minimal() {
        *lock_ignoring_poison(&FINAL_CHECK) = Some(Box::new(check));
    }
}

/// Runs the final check, if the test has one. Exits the process if the check returns an error.
pub(super) fn run() {
    let Some(check) = lock_ignoring_poison(&FINAL_CHECK).take() else {
        return;
    };
    sim::unsimulated(finish::send_provisional_pass);
    finish::set_pass_protected(true);
    let task = spawn("final check", check);
    if let Ok(Err(message)) = task.result().recv_timeout(FINAL_CHECK_TIMEOUT) {
        finish::set_pass_protected(false);
        sim::unsimulated(|| {
            let mut failure = Failure::from_message(&message);
            lateness::add_to(&mut failure);
            FailureReporter::acquire(None).report_without_analysis(failure)
        });
    }
}
