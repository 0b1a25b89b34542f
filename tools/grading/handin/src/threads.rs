//! Says what a solution with very many threads does with them. No points depend on it.

use lab::{Part, Threads};
use std::process::Stdio;

/// Runs the test of the part in which solutions have most threads, in virtual time. Its failure is not of interest here: it may need more than
/// is written yet. Without the simulator nothing is said.
pub fn warn(part: Part) {
    let most_allowed = std::env::var("PROCESSES")
        .ok()
        .and_then(|most| most.parse().ok())
        .unwrap_or(100);
    let test = match part {
        Part::Lab2A => "test_re_election_2a",
        Part::Lab2B => "test_backup_2b",
        Part::Lab2C | Part::Lab2 => "test_figure8_unreliable_2c",
        Part::Lab3 | Part::Lab3A | Part::Lab3B => {
            "test_persist_partition_unreliable_linearizable_3a"
        }
    };
    let mut run = super::cargo();
    run.args(["test", "--quiet", "--package", part.lab().package()]);
    run.args(["--test", "test_test", "--", "--exact", test]);
    run.envs([
        ("LAB_SIM", "1"),
        ("LAB_SEED", "1"),
        ("LAB_PEAK_THREADS", "1"),
        ("LAB_PICTURE", "0"),
    ]);
    let Ok(output) = run.stdin(Stdio::null()).stderr(Stdio::null()).output() else {
        return;
    };
    let threads = Threads::read(&String::from_utf8_lossy(&output.stdout)).unwrap_or_default();
    if threads.peak > most_allowed {
        let (tasks, peak) = (threads.busy.join(", "), threads.peak);
        let did = if tasks.is_empty() {
            tasks
        } else {
            format!(" What most of them did: {tasks}.")
        };
        let are_handlers = threads
            .busy
            .first()
            .is_some_and(|task| task.ends_with(" handler"));
        println!(
            "Your solution had {peak} threads in {test}, simulated; the grader allows {most_allowed}, and simulates the tests of a solution \
             that may need more.{did} {}",
            if are_handlers {
                ABOUT_HANDLERS
            } else {
                ABOUT_CALLS
            }
        );
    }
}

/// What to do about many threads that wait for replies.
const ABOUT_CALLS: &str =
    "One thread can wait for many replies: docs/go-to-rust.md, \"Calls without threads\".";

/// The same about handlers. Their threads do not tell which of these causes they have.
const ABOUT_HANDLERS: &str = "A handler has its thread until it returns. Let it return when its server stops leading, and hold no lock while it waits. A clerk \
                              that asks again before the last call has returned leaves another handler behind each time.";
