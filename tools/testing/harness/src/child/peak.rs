//! How many threads a test's process has, and the largest number that it had.

use super::{groups, session};
use lab::Threads;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Threads of a kind are not named if another kind has so many times as many.
const FEW: usize = 10;

/// How many kinds of threads are named.
const NAMED: usize = 4;

/// More threads than the tests and the harness have.
const MOST_IDLE: usize = 30;

/// The largest number of threads that this process has had at a [`count`].
static PEAK: AtomicUsize = AtomicUsize::new(0);

/// The largest number of threads that were busy at a [`note_tasks`], and what they did.
static BUSIEST: Mutex<(usize, Vec<String>)> = Mutex::new((0, Vec::new()));

/// Counts the threads of this process, for [`threads`].
pub(super) fn count() {
    let now = std::fs::read_dir("/proc/self/task").map_or(0, Iterator::count);
    PEAK.fetch_max(now, Ordering::Relaxed);
    note_tasks();
}

/// Notes what the threads do, for [`threads`].
pub(super) fn note_tasks() {
    let tasks = labrpc::running();
    if tasks.len() > BUSIEST.lock().0 {
        *BUSIEST.lock() = (
            tasks.len(),
            most_frequent(tasks.iter().map(|task| task.name.to_string())),
        );
    }
}

/// Notes what the threads do if there are many more than at the last [`note_tasks`]. Called before each start of a thread: a burst of them may be
/// over when somebody looks the next time.
pub(super) fn note_growth() {
    let counts = session::start().is_some_and(|start| start.wishes.counts_threads);
    let noted = sim::outside(|| BUSIEST.lock().0);
    if counts && sim::peak() > noted + noted / 8 + MOST_IDLE {
        sim::aside(note_tasks);
    }
}

/// The largest number of threads that were counted, or that a simulation had, and what they did.
pub(super) fn threads() -> Threads {
    Threads {
        peak: PEAK.load(Ordering::Relaxed).max(sim::peak()),
        busy: BUSIEST.lock().1.clone(),
    }
}

/// The most frequent names, without the numbers of servers.
fn most_frequent(names: impl Iterator<Item = String>) -> Vec<String> {
    let is_number = |word: &str| word.chars().all(|c| c.is_ascii_digit());
    let purposes = names.map(|name| {
        let purpose = name
            .split_once(": ")
            .filter(|(server, _)| server.starts_with("server "));
        let words = purpose.map_or(&*name, |(_, purpose)| purpose).split(' ');
        let words = words.map(|word| if is_number(word) { "…" } else { word });
        (words.collect::<Vec<_>>().join(" "), 1)
    });
    let all = groups::most_frequent(purposes);
    let most = all.first().map_or(0, |(_, count)| *count);
    let many = all
        .into_iter()
        .take(NAMED)
        .filter(|(_, count)| count * FEW >= most);
    many.map(|(name, count)| format!("{count} {name}"))
        .collect()
}

/// How many threads a simulation has that have not ended. Those of labrpc that wait for a task are not counted.
pub fn busy_thread_count() -> usize {
    sim::threads()
        .map_or(0, |threads| threads.len())
        .saturating_sub(labrpc::idle_threads())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_with_the_same_purpose_are_counted_together() {
        let names = [
            "server 0: append to 1",
            "server 0: append to 2",
            "server 1: ticker",
            "client",
        ];
        let counted = most_frequent(names.iter().map(|name| name.to_string()));
        assert_eq!(counted, ["2 append to …", "1 client", "1 ticker"]);
    }
}
