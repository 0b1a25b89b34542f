//! Deprecated names that keep programs written against earlier releases compiling.

use crate::child::{self, LockMonitor, StallGuard};
use crate::parent::{self, TestBinary};
use crate::protocol::LeakPolicy;
use crate::test::Test;
use crate::{entry_points, environment, terminal, thread_limit};
use lines::PassedLine;
use record::actions::Action;
use sim::os::AsFd;
use std::process::ExitCode;
use std::time::Duration;

#[doc(hidden)]
#[allow(
    deprecated,
    reason = "each item is a deprecated alias in the crate that defines it"
)]
pub use {
    lab::LIMIT,
    record::{observe, operation},
    report::{Drawing, Stop, WHY, appended, replay},
    sim::calm,
};

#[doc(hidden)]
#[deprecated(note = "renamed to `StallGuard`")]
pub type Held = StallGuard;

// This is a re-export because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::parent::Launcher as Launch;

// This is a re-export because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::LeakPolicy as LeftThreads;

#[doc(hidden)]
#[deprecated(note = "renamed to `LockMonitor`")]
pub type LockWatch = LockMonitor;

// This is a re-export because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::parent::TrustLevel as Trust;

#[doc(hidden)]
#[deprecated(note = "renamed to `begin_test`")]
pub fn begin(title: &str) {
    child::begin_test(title);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `busy_thread_count`")]
pub fn busy_threads() -> usize {
    child::busy_thread_count()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `check_raft_rules`")]
pub fn check_rules(breaks_rule: impl FnOnce() -> bool) {
    child::check_raft_rules(breaks_rule);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `resume_server`")]
pub fn end_pause(server: usize) {
    child::resume_server(server);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `format_for_terminal`")]
pub fn fitted(text: &str, to: impl AsFd) -> String {
    terminal::format_for_terminal(text, to)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `random_seed`")]
pub fn fresh_seed() -> u64 {
    parent::random_seed()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `send_metrics`")]
pub fn measured(metrics: String) {
    child::send_metrics(metrics);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `mark_passed`")]
pub fn passed(line: PassedLine) {
    child::mark_passed(line);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `set_step_handler`")]
pub fn perform(servers: usize, handler: impl Fn(&'static Action) -> bool + Send + Sync + 'static) {
    child::set_step_handler(servers, handler);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `prepare_to_fork`")]
pub fn prepare_copies() {
    child::prepare_to_fork();
}

#[doc(hidden)]
#[deprecated(note = "renamed to `warn`")]
pub fn remark(text: &str) {
    child::warn(text);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `run_with_time_limit`")]
pub fn run_within(limit: Duration, tests: &'static [Test], simulated: &'static [Test]) -> ExitCode {
    entry_points::run_with_time_limit(limit, tests, simulated)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `strategy_from_env`")]
pub fn strategy() -> anyhow::Result<sim::Strategy> {
    environment::strategy_from_env()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `user_thread_count`")]
pub fn threads_of_user(user: u32) -> u64 {
    thread_limit::user_thread_count(user)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `solution_location`")]
pub fn in_solution(frames: &[sim::Frame]) -> Option<(String, String)> {
    let location = child::solution_location(frames)?;
    Some((location.wait_reason.to_string(), location.source_line))
}

impl LeakPolicy {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `for_test`")]
    pub fn usual(test: &str, is_strict: bool) -> LeakPolicy {
        LeakPolicy::for_test(test, is_strict)
    }
}

impl LockMonitor {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `start`")]
    pub fn begin() -> LockMonitor {
        LockMonitor::start()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `finish`")]
    pub fn end(self) -> Option<String> {
        self.finish()
    }
}

impl StallGuard {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `for_server`")]
    pub fn of_server(server: usize, max_duration: Duration) -> Option<StallGuard> {
        StallGuard::for_server(server, max_duration)
    }
}

impl TestBinary {
    #[doc(hidden)]
    #[deprecated(note = "pass `--ignored` to `list_tests`")]
    pub fn ignores(&self, test: &str) -> anyhow::Result<bool> {
        Ok(!self.list_tests(&["--ignored", "--exact", test])?.is_empty())
    }
}
