//! Lends clerks to Redis clients, one command at a time.
//!
//! A clerk retries until it succeeds, and cannot be stopped. The pool therefore holds a command
//! back while no leader is reachable, because a command can be canceled only until a clerk has it.
//! Reusing clerks also bounds the servers' duplicate-detection table, which has one entry per
//! clerk.

use kvraft::{Clerk, make_clerk};
use labrpc::ClientEnd;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::time::{Duration, Instant};

/// The maximum number of clerks, and so of commands that run at the same time.
const MAX_CLERKS: usize = 200;

/// No further command starts while the running ones total this many bytes. Otherwise a leader could
/// batch them into an AppendEntries that takes longer to send than an election timeout.
const MAX_RUNNING_BYTES: usize = 512 << 10;

/// How often a waiting command checks for a leader, and whether its client is still there.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The clerks of one server process.
pub struct ClerkPool {
    ends: Vec<ClientEnd>,
    find_leader: Box<dyn Fn() -> Option<usize> + Send + Sync>,
    state: Mutex<State>,
    clerk_returned: Condvar,
}

#[derive(Default)]
struct State {
    idle_clerks: Vec<Clerk>,
    running_commands: usize,
    running_bytes: usize,
    waiting_commands: usize,
}

/// The reason why a command never reached a clerk.
#[derive(Debug, PartialEq)]
pub(crate) enum NoClerk {
    NoLeader,
    Abandoned,
}

impl ClerkPool {
    /// Creates an empty pool, whose clerks will reach the servers through `ends`.
    /// `find_leader` returns the leader's index in `ends`, or `None` if no leader is reachable.
    pub fn new(
        ends: Vec<ClientEnd>,
        find_leader: impl Fn() -> Option<usize> + Send + Sync + 'static,
    ) -> ClerkPool {
        ClerkPool {
            ends,
            find_leader: Box::new(find_leader),
            state: Mutex::default(),
            clerk_returned: Condvar::new(),
        }
    }

    /// Returns the number of commands that are being held back.
    pub(crate) fn waiting_count(&self) -> usize {
        self.state.lock().waiting_commands
    }

    /// Waits for a leader and a free clerk, and then calls `run`. Gives up if there is no leader
    /// for `leader_timeout`, or if `is_abandoned` returns true during the wait.
    pub(crate) fn with_clerk<T>(
        &self,
        command_bytes: usize,
        leader_timeout: Duration,
        is_abandoned: impl Fn() -> bool,
        run: impl FnOnce(&mut Clerk) -> T,
    ) -> Result<T, NoClerk> {
        let mut state = self.state.lock();
        state.waiting_commands += 1;
        let admission = self.wait_for_turn(&mut state, leader_timeout, is_abandoned);
        state.waiting_commands -= 1;
        let leader = admission?;
        state.running_commands += 1;
        state.running_bytes += command_bytes;
        // The most recently used clerk is the most likely to know the leader.
        let idle_clerk = state.idle_clerks.pop();
        drop(state);

        let mut clerk = idle_clerk.unwrap_or_else(|| self.create_clerk(leader));
        let result = run(&mut clerk);

        let mut state = self.state.lock();
        state.idle_clerks.push(clerk);
        state.running_commands -= 1;
        state.running_bytes -= command_bytes;
        self.clerk_returned.notify_one();
        Ok(result)
    }

    /// Creates a clerk whose first endpoint is the leader's. Most clerks start there, so a burst of
    /// new clients does not open connections to the followers just to be rejected.
    fn create_clerk(&self, leader: usize) -> Clerk {
        let mut ends = self.ends.clone();
        ends.rotate_left(leader);
        make_clerk(ends)
    }

    /// Waits until a command may start, and returns the leader.
    fn wait_for_turn(
        &self,
        state: &mut MutexGuard<'_, State>,
        leader_timeout: Duration,
        is_abandoned: impl Fn() -> bool,
    ) -> Result<usize, NoClerk> {
        let mut leaderless_since = None;
        loop {
            if let Some(leader) = (self.find_leader)() {
                if state.running_commands < MAX_CLERKS && state.running_bytes < MAX_RUNNING_BYTES {
                    return Ok(leader);
                }
                leaderless_since = None;
            } else if leaderless_since.get_or_insert_with(Instant::now).elapsed() >= leader_timeout
            {
                return Err(NoClerk::NoLeader);
            }
            self.clerk_returned.wait_for(state, POLL_INTERVAL);
            // Cancel a command only if it is waiting for a leader. If the store is merely busy, it
            // runs the commands of a client that has left, as Redis would.
            if leaderless_since.is_some() && MutexGuard::unlocked(state, &is_abandoned) {
                return Err(NoClerk::Abandoned);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::Link;
    use std::sync::Arc;

    fn pool(has_leader: bool) -> ClerkPool {
        let unused_end = ClientEnd::over(Arc::new(Link::default()));
        ClerkPool::new(vec![unused_end], move || has_leader.then_some(0))
    }

    #[test]
    fn no_command_runs_without_a_leader() {
        let pool = pool(false);
        let timed_out = pool.with_clerk(1, Duration::ZERO, || false, |_| ());
        assert_eq!(timed_out, Err(NoClerk::NoLeader));
        let abandoned = pool.with_clerk(1, Duration::MAX, || true, |_| ());
        assert_eq!(abandoned, Err(NoClerk::Abandoned));
        assert_eq!(pool.waiting_count(), 0);
    }

    #[test]
    fn consecutive_commands_share_one_clerk() {
        let pool = pool(true);
        for _ in 0..2 * MAX_CLERKS {
            let result = pool.with_clerk(MAX_RUNNING_BYTES, Duration::ZERO, || false, |_| ());
            assert_eq!(result, Ok(()));
        }
        assert_eq!(pool.state.lock().idle_clerks.len(), 1);
    }
}
