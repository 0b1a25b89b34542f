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

/// The time between two appends.
const APPEND_INTERVAL: Duration = Duration::from_millis(50);

/// How long the client keeps appending after a fault before it reports. A fault can take this long
/// to have an effect.
const OBSERVATION_TIME: Duration = Duration::from_secs(1);

/// A running demo.
pub struct Demo {
    steps: Sender<String>,
    thread: JoinHandle<()>,
}

impl Demo {
    pub fn start(clerk: RemoteClerk) -> Demo {
        let key = format!("demo-{:08x}", rand::random::<u32>());
        println!("demo: appending 1, 2, 3 and so on to the key {key}. Try crash leader.");
        let (steps, receiver) = channel();
        let thread = thread::spawn(move || append_until_stopped(clerk, &key, &receiver));
        Demo { steps, thread }
    }

    /// Whether the client is still appending. It stops if a check fails or its clerk panics.
    pub fn is_running(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Asks the client to report the effect of an action that was just performed.
    pub fn report_on(&self, action: &Action) {
        // If the client has stopped, it has already said why.
        let _ = self.steps.send(format!("`{action}`"));
    }

    /// Makes the client run a last check and stop. Returns its thread, which ends after that.
    pub fn stop(self) -> JoinHandle<()> {
        drop(self.steps);
        self.thread
    }
}

/// The steps since the last report, and their effect.
#[derive(Default)]
struct Observation {
    steps: Vec<String>,
    /// When the report is due, if there are any steps.
    due: Option<Instant>,
    longest_operation: Duration,
}

impl Observation {
    /// Records an operation that has just completed, and the steps that were performed until now.
    /// Returns false if the demo was stopped.
    fn record(&mut self, started: Instant, steps: &Receiver<String>) -> bool {
        let is_running = loop {
            match steps.try_recv() {
                Ok(step) => {
                    self.steps.push(step);
                    self.due = Some(Instant::now() + OBSERVATION_TIME);
                }
                Err(error) => break error == TryRecvError::Empty,
            }
        };
        if self.due.is_some() {
            self.longest_operation = self.longest_operation.max(started.elapsed());
        }
        is_running
    }

    fn is_due(&self) -> bool {
        self.due.is_some_and(|due| Instant::now() >= due)
    }
}

fn append_until_stopped(mut clerk: RemoteClerk, key: &str, steps: &Receiver<String>) {
    let mut observation = Observation::default();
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
        if observation.record(started, steps) && !observation.is_due() {
            continue;
        }
        let started = Instant::now();
        let Some(value) = clerk.run(&Operation::Get { key: key.into() }) else {
            return;
        };
        let is_running = observation.record(started, steps);
        if let Some(problem) = find_problem(&value, count) {
            console::print(&format!(
                "demo: FAILED: {problem}. Type get {key} to see the value."
            ));
            return;
        }
        if observation.is_due() {
            console::print(&format!(
                "demo: after {}, the store was unavailable for up to {:.2} s.",
                observation.steps.join(", "),
                observation.longest_operation.as_secs_f64()
            ));
            observation = Observation::default();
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
fn find_problem(value: &str, count: usize) -> Option<String> {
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
    use super::find_problem;

    #[test]
    fn lost_and_repeated_appends_are_found() {
        assert_eq!(find_problem("1 2 3 ", 3), None);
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
            assert_eq!(find_problem(value, 3).as_deref(), Some(problem));
        }
    }
}
