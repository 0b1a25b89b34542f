//! The threads that are left when a test has killed its servers and cleaned up its network.
//!
//! In Go a killed server's goroutines may stay until the process ends. Here they are named in a warning. `LAB_STRICT=1`, and
//! the lab's extra tests, make it a failure.

use super::groups::{self, Thread};
use super::threads::{self, Offenders};
use labrpc::TaskName;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How many groups of threads a message names.
const MOST_GROUPS: usize = 20;

/// How the names of the harness's threads begin.
const HARNESS: &str = "harness-";

/// The harness's own threads.
pub(super) struct Own {
    ids: BTreeSet<usize>,
}

impl Own {
    /// The threads that run now. Call this before the test starts.
    pub(super) fn now() -> Own {
        Own {
            ids: threads::all().into_iter().map(|(id, _)| id).collect(),
        }
    }

    /// Waits for the test's threads to end or to return to labrpc's pool; returns those that do not. None: there are none.
    pub(super) fn wait_for_the_others(&self, grace: Duration) -> Option<Offenders> {
        let deadline = Instant::now() + grace;
        let mut left = self.others();
        while !left.is_empty() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
            left = self.others();
        }
        let server = left.iter().find_map(|thread| thread.server);
        (!left.is_empty()).then(|| Offenders {
            text: told(left, grace),
            server,
        })
    }

    fn others(&self) -> Vec<Thread> {
        let before = labrpc::running();
        let all = threads::all();
        // A task may have ended just now, and may have started a thread that came too late for the list of threads. While a
        // task was running on either side of that list, there is something left.
        let after = labrpc::running();
        let tasks = groups::of_tasks(if after.is_empty() { before } else { after }, &all);
        let pool: BTreeSet<usize> = threads::of_the_pool(&all).into_values().collect();
        let is_own = |id: &usize, name: &str| self.ids.contains(id) || name.starts_with(HARNESS);
        let others = all
            .iter()
            .filter(|(id, name)| !is_own(id, name) && !pool.contains(id));
        let others = others.map(|(id, name)| {
            let task = threads::started_by_server(*id, name);
            let server = task.as_ref().and_then(TaskName::server);
            let name = task.map_or_else(|| name.clone(), |task| task.to_string());
            Thread {
                id: Some(*id),
                name: format!("{name} (started by std::thread)"),
                server,
                started_at: None,
            }
        });
        tasks.into_iter().chain(others).collect()
    }
}

/// All threads that were left behind, in words.
fn told(left: Vec<Thread>, grace: Duration) -> String {
    let are = if left.len() == 1 {
        "1 thread is".into()
    } else {
        format!("{} threads are", left.len())
    };
    let (groups, after) = (groups::groups(left, |_| false), grace.as_secs());
    let mut text = format!(
        "{are} left {after} s after all servers were killed and the network was cleaned up:"
    );
    groups
        .iter()
        .take(MOST_GROUPS)
        .for_each(|group| text += &format!("\n  {group}"));
    if let more @ 1.. = groups.len().saturating_sub(MOST_GROUPS) {
        text += &format!("\n  and {more} other kinds of threads");
    }
    text
}
