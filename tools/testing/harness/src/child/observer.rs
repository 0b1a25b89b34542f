//! A thread that asks each server for its term and role every 10 ms. It also begins the run's steps: before the first one, a run with steps
//! is the same as one without.
//!
//! In a simulation the thread is a simulated one, since it takes the servers' locks.

use super::{player, threads};
use std::time::Duration;

/// How often each server is asked for its term and role.
const INTERVAL: Duration = Duration::from_millis(10);

/// Starts the thread. Ignores an error: the test goes on, and its picture has no terms and roles.
pub(super) fn start() {
    let _ = std::thread::Builder::new()
        .name("harness-probe".to_string())
        .spawn(|| {
            threads::set_observer();
            sim::stand_by();
            let mut first_step = player::first_step();
            loop {
                let left = first_step.map_or(INTERVAL, |at| at.saturating_sub(record::elapsed()));
                std::thread::sleep(left.min(INTERVAL));
                if first_step.is_some_and(|at| at <= record::elapsed()) {
                    first_step = None;
                    player::start();
                }
                record::ask();
            }
        });
}
