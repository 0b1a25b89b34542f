//! Lets a test run work on background threads and wait for the results.

use super::current_thread;
use crossbeam_channel::{Receiver, bounded};

/// A handle for waiting for the result of a background task.
pub struct Task<T>(Receiver<T>);

/// Runs `f` on a thread from labrpc's pool. Failure messages and reports refer to the thread by
/// `name`, such as "partitioner".
pub fn spawn<T: Send + 'static>(
    name: impl Into<String>,
    f: impl FnOnce() -> T + Send + 'static,
) -> Task<T> {
    let (sender, receiver) = bounded(1);
    // An error means that the test dropped the handle because it does not need the result.
    labrpc::go(name.into(), move || _ = sender.send(f()));
    Task(receiver)
}

/// Like [`spawn`], but marks the thread as a client, and gives it enough stack for a clerk that
/// retries by recursion. The failure report shows the thread's log lines next to the client's
/// operations.
pub fn spawn_client<T: Send + 'static>(
    name: impl Into<String>,
    f: impl FnOnce() -> T + Send + 'static,
) -> Task<T> {
    let run_client = move || current_thread::run_as_client(f);
    // Simulated messages take time, so a clerk does not recurse as deeply there.
    if sim::is_simulated() {
        return spawn(name, run_client);
    }
    let (sender, receiver) = bounded(1);
    labrpc::go_with_deep_stack(name.into(), move || _ = sender.send(run_client()));
    Task(receiver)
}

impl<T> Task<T> {
    /// Blocks until the task has finished, and returns its result.
    pub fn wait(self) -> T {
        self.0
            .recv()
            .expect("the task cannot vanish, because a panic exits the process")
    }

    /// Returns the channel that delivers the result, so that the caller can wait with a timeout.
    pub fn result(&self) -> &Receiver<T> {
        &self.0
    }
}
