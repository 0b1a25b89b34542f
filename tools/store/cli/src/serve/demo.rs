//! The `demo` command, a background client that shows how faults affect the store.
//!
//! The client appends 1, 2, 3 and so on to a new key. After each fault, it reads the key back and
//! compares the value with the appends that were acknowledged.

use super::console;
use harness::record::actions::Action;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle, sleep};
use std::time::{Duration, Instant};
use store_server::clerk_process::{Operation, RemoteClerk};

const APPEND_INTERVAL: Duration = Duration::from_millis(50);

/// How long the demo keeps appending after a fault before it reports the fault's effect. It can
/// take this long for a fault to make the store unavailable.
const REPORT_DELAY_AFTER_FAULT: Duration = Duration::from_secs(1);

/// A background client that keeps appending to one key, and checks after each fault that no append
/// was lost or repeated.
pub struct Demo {
    actions: Sender<String>,
    thread: JoinHandle<()>,
}

impl Demo {
    pub fn start(clerk: RemoteClerk) -> Demo {
        let key = format!("demo-{:08x}", rand::random::<u32>());
        println!("demo: appending 1, 2, 3 and so on to the key {key}. Try crash leader.");
        let (actions, receiver) = channel();
        let thread = thread::spawn(move || append_until_stopped(clerk, &key, &receiver));
        Demo { actions, thread }
    }

    /// Whether the client is still appending. It stops if a check fails or its clerk panics.
    pub fn is_running(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Tells the demo about a fault or repair that was just performed. The demo then prints how
    /// that affected the store.
    pub fn report_on(&self, action: &Action) {
        // If the client has stopped, it has already said why.
        let _ = self.actions.send(format!("`{action}`"));
    }

    /// Makes the client run a last check and stop. Returns its thread, which ends after that.
    pub fn stop(self) -> JoinHandle<()> {
        drop(self.actions);
        self.thread
    }
}

/// The faults and repairs since the demo's last report, and the longest time that an operation has
/// taken since the first of them.
#[derive(Default)]
struct PendingReport {
    actions: Vec<String>,
    /// When to print the next report, or `None` if there is nothing to report.
    due_at: Option<Instant>,
    longest_operation: Duration,
}

impl PendingReport {
    /// Records the duration of an operation that began at `started` and has just completed. Also
    /// collects any new faults and repairs from the channel. Returns false if the demo was stopped.
    fn record(&mut self, started: Instant, actions: &Receiver<String>) -> bool {
        let is_running = loop {
            match actions.try_recv() {
                Ok(action) => {
                    self.actions.push(action);
                    self.due_at = Some(Instant::now() + REPORT_DELAY_AFTER_FAULT);
                }
                Err(error) => break error == TryRecvError::Empty,
            }
        };
        if self.due_at.is_some() {
            self.longest_operation = self.longest_operation.max(started.elapsed());
        }
        is_running
    }

    fn is_due(&self) -> bool {
        self.due_at.is_some_and(|due_at| Instant::now() >= due_at)
    }
}

fn append_until_stopped(mut clerk: RemoteClerk, key: &str, actions: &Receiver<String>) {
    let mut report = PendingReport::default();
    for count in 1.. {
        sleep(APPEND_INTERVAL);
        let started = Instant::now();
        let append = Operation::Append {
            key: key.to_string(),
            value: format!("{count} "),
        };
        if clerk.run(&append).is_none() {
            return;
        }
        if report.record(started, actions) && !report.is_due() {
            continue;
        }
        let started = Instant::now();
        let Some(value) = clerk.run(&Operation::Get { key: key.into() }) else {
            return;
        };
        let is_running = report.record(started, actions);
        if let Some(problem) = find_append_error(&value, count) {
            console::print(&format!(
                "demo: FAILED: {problem}. Type get {key} to see the value."
            ));
            return;
        }
        if report.is_due() {
            console::print(&format!(
                "demo: after {}, the store was unavailable for up to {:.2} s.",
                report.actions.join(", "),
                report.longest_operation.as_secs_f64()
            ));
            report = PendingReport::default();
        }
        console::print(&format!(
            "demo: read back all {count} appends in order. None was lost or repeated."
        ));
        if !is_running {
            console::print("demo: stopped.");
            return;
        }
    }
}

/// Describes the first way in which `value` differs from the numbers 1 to `count`.
fn find_append_error(value: &str, count: usize) -> Option<String> {
    let mut words = value.split_whitespace();
    for expected in 1..=count + 1 {
        let word = words.next();
        match word.map(str::parse::<usize>) {
            None if expected > count => {}
            Some(Ok(number)) if number == expected && expected <= count => {}
            Some(Ok(number)) if (1..expected).contains(&number) => {
                return Some(format!("append {number} was repeated"));
            }
            None => return Some(format!("append {expected} was lost")),
            Some(Ok(number)) if (1..=count).contains(&number) => {
                return Some(format!("append {expected} was lost or reordered"));
            }
            Some(_) => {
                let word = word.unwrap_or_default();
                return Some(format!(
                    "the value contains {word:?}, which was not appended"
                ));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::find_append_error;

    #[test]
    fn lost_and_repeated_appends_are_found() {
        assert_eq!(find_append_error("1 2 3 ", 3), None);
        for (value, problem) in [
            ("1 2 ", "append 3 was lost"),
            ("1 3 ", "append 2 was lost or reordered"),
            ("1 2 2 3 ", "append 2 was repeated"),
            ("1 2 3 3 ", "append 3 was repeated"),
            (
                "1 2 3 4 ",
                "the value contains \"4\", which was not appended",
            ),
        ] {
            assert_eq!(find_append_error(value, 3).as_deref(), Some(problem));
        }
    }
}
