//! What a server waits for in each role.

use super::{Raft, Role};
use crossbeam_channel::{after, at, select};
use rand::RngExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

impl Raft {
    pub(super) fn run(self: Arc<Raft>) {
        loop {
            let (role, next_heartbeat) = {
                let state = self.mu.lock();
                (state.role, state.next_heartbeat)
            };
            match role {
                Role::Follower | Role::Candidate => self.follow(),
                Role::Leader => self.lead(next_heartbeat),
            }
        }
    }

    fn follow(self: &Arc<Raft>) {
        let timeout = Duration::from_millis(rand::rng().random_range(300..600));
        select! {
            recv(self.heard) -> _ => {}
            recv(after(timeout)) -> _ => {
                let mut state = self.mu.lock();
                if state.role != Role::Leader {
                    self.elect(&mut state);
                    // This server has heard itself.
                    let _ = self.heard.try_recv();
                }
            }
        }
    }

    fn lead(self: &Arc<Raft>, next_heartbeat: Instant) {
        select! {
            recv(self.heard) -> _ => {}
            recv(at(next_heartbeat)) -> _ => {
                let mut state = self.mu.lock();
                if state.role == Role::Leader {
                    self.broadcast(&mut state);
                }
            }
        }
    }
}
