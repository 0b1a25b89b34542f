//! Keeps the retries of a large command from filling the log with copies of it.
//!
//! If saving an entry takes longer than an election timeout, the leader changes and the clerk
//! retries. The new leader usually has the entry, but has not committed it, so the service does not
//! recognize the retry as a duplicate. It appends another copy, which causes another election.
//!
//! After a slow attempt, the gate therefore runs a small Get first. That commits the earlier copy,
//! so the service can answer the retry from its duplicate-detection table.

use crate::link::LARGE_REQUEST_BYTES;
use kvraft::{Clerk, make_clerk};
use labrpc::{Answer, ClientEnd, Transport};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// An attempt that takes this long may have caused an election.
const SLOW_ATTEMPT_TIME: Duration = Duration::from_millis(100);

/// Creates the endpoints for the clerks that run Redis commands.
pub fn endpoints(links: &[Arc<dyn Transport>]) -> Vec<ClientEnd> {
    let gate = Arc::new(Gate {
        ends: links.iter().cloned().map(ClientEnd::over).collect(),
        clerk: Mutex::new(None),
        was_slow: AtomicBool::new(false),
    });
    let new_endpoint = |link: &Arc<dyn Transport>| {
        ClientEnd::over(Arc::new(GatedLink {
            link: link.clone(),
            gate: gate.clone(),
        }))
    };
    links.iter().map(new_endpoint).collect()
}

struct Gate {
    ends: Vec<ClientEnd>,
    /// The clerk for the Get. Large requests wait for its lock while a Get is running.
    clerk: Mutex<Option<Clerk>>,
    /// Whether a large request has been slow since the last Get started.
    was_slow: AtomicBool,
}

impl Gate {
    fn run_attempt<T>(&self, attempt: impl FnOnce() -> T) -> T {
        let mut clerk = self.clerk.lock();
        if self.was_slow.swap(false, Ordering::SeqCst) {
            let clerk = clerk.get_or_insert_with(|| make_clerk(self.ends.clone()));
            clerk.get("");
        }
        drop(clerk);
        let started = Instant::now();
        let reply = attempt();
        if started.elapsed() >= SLOW_ATTEMPT_TIME {
            self.was_slow.store(true, Ordering::SeqCst);
        }
        reply
    }
}

struct GatedLink {
    link: Arc<dyn Transport>,
    gate: Arc<Gate>,
}

impl Transport for GatedLink {
    fn send(self: Arc<GatedLink>, svc_meth: &str, args: Vec<u8>) -> Answer {
        let link = self.link.clone();
        if args.len() < LARGE_REQUEST_BYTES {
            return link.send(svc_meth, args);
        }
        let method = svc_meth.to_string();
        Box::new(move || self.gate.run_attempt(|| link.send(&method, args)()))
    }
}
