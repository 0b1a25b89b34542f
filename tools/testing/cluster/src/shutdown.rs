//! Kills and drops crashed servers, without depending on how long that takes.
//!
//! A solution's `kill` or `Drop` may join threads that are waiting for an RPC, or may never return.
//! So each of them runs on a thread of the crashed server, and the caller waits only briefly.

use crate::cluster::AnyCluster;
use crate::node_driver::{ErasedHandle, ServerInstance};
use crossbeam_channel::bounded;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the caller waits for `kill`, and again for `Drop`. A quick one returns in this time
/// even if the simulator pauses its thread.
const SHUTDOWN_WAIT: Duration = Duration::from_millis(50);

impl AnyCluster {
    /// Kills servers that have been detached, and then drops those that are no longer in use.
    pub(crate) fn kill_servers(&self, servers: Vec<ServerInstance>) {
        let mut time_left = SHUTDOWN_WAIT;
        for server in servers {
            server.threads.mark_killed();
            self.killed.lock().push(server.clone());
            let driver = self.driver.clone();
            run_on_own_thread(server, "kill", &mut time_left, move |handle| {
                driver.kill(&handle);
            });
        }
        self.drop_killed_servers(|handle| {
            Arc::strong_count(handle) == 1 && !self.driver.is_shared(handle)
        });
    }

    /// Drops the cluster's reference to each killed server that `is_selected` accepts.
    pub(crate) fn drop_killed_servers(&self, is_selected: impl Fn(&ErasedHandle) -> bool) {
        let mut time_left = SHUTDOWN_WAIT;
        let killed = std::mem::take(&mut *self.killed.lock());
        let (selected, kept): (Vec<_>, Vec<_>) = killed
            .into_iter()
            .partition(|server| is_selected(&server.handle));
        self.killed.lock().extend(kept);
        for server in selected {
            run_on_own_thread(server, "drop", &mut time_left, drop);
        }
    }
}

/// Passes a server to `f` on a thread that belongs to it. Waits at most `time_left` for `f` to
/// return, and subtracts the time that it waited.
fn run_on_own_thread(
    server: ServerInstance,
    purpose: &str,
    time_left: &mut Duration,
    f: impl FnOnce(ErasedHandle) + Send + 'static,
) {
    // Each channel signals its event by disconnecting.
    let (start_sender, started) = bounded::<()>(0);
    let (finish_sender, finished) = bounded::<()>(0);
    let name = format!("server {}: {purpose}", server.number);
    server.threads.enter(|| {
        labrpc::go(name, move || {
            drop(start_sender);
            harness::run_as_part_of_test(|| f(server.handle));
            drop(finish_sender);
        });
    });
    // On a busy machine, the thread may take longer to start than `f` takes to run.
    let _ = started.recv();
    let start_time = Instant::now();
    let _ = finished.recv_timeout(*time_left);
    *time_left = time_left.saturating_sub(start_time.elapsed());
}
