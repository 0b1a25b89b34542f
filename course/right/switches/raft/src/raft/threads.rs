//! The ways of starting and stopping a server's threads.

use super::Raft;
use super::design::{DESIGN, Kill};
use std::sync::atomic::Ordering;

impl Raft {
    /// Starts a thread of this server. Only a thread from `std` can be joined.
    pub(super) fn spawn(&self, purpose: &str, body: impl FnOnce() + Send + 'static) {
        if DESIGN.kill == Kill::Joins || DESIGN.joins_when_dropped {
            let mut threads = self.threads.lock();
            threads.retain(|thread| !thread.is_finished());
            threads.push(std::thread::spawn(body));
        } else if DESIGN.uses_std_threads {
            std::thread::spawn(body);
        } else {
            labrpc::go(format!("server {}: {purpose}", self.me), body);
        }
    }

    /// Stops this server.
    pub fn kill(&self) {
        match DESIGN.kill {
            Kill::Empty => {}
            Kill::Signals => self.signal_threads(),
            Kill::Joins => {
                self.signal_threads();
                self.join_threads();
            }
            Kill::NeverReturns => {
                self.signal_threads();
                loop {
                    std::thread::park();
                }
            }
        }
    }

    pub fn is_killed(&self) -> bool {
        self.killed.load(Ordering::SeqCst)
    }

    fn signal_threads(&self) {
        self.killed.store(true, Ordering::SeqCst);
        *self.apply_ch.lock() = None;
    }

    fn join_threads(&self) {
        loop {
            // The main loop may need this lock to start one more thread before it exits.
            let thread = self.threads.lock().pop();
            match thread {
                Some(thread) => thread.join().expect("no thread panics"),
                None => return,
            }
        }
    }
}

impl Drop for Raft {
    fn drop(&mut self) {
        if self.owns_threads && DESIGN.joins_when_dropped {
            self.signal_threads();
            self.join_threads();
        }
    }
}
