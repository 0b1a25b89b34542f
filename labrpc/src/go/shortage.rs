//! What to say where the system allows no more threads: how many there are, which limit holds, and who has them.

use super::cgroup::cgroup_limit;
use std::sync::atomic::{AtomicBool, Ordering};

/// How many threads this process has, and how many it may have. `told`: how many it could have when it began.
pub(crate) fn threads_in_words(told: Option<usize>) -> String {
    let Some(threads) = threads_of_process() else {
        return "How many threads run, and how many may run, can be seen on Linux only."
            .to_string();
    };
    let others = told.map_or(String::new(), |told| about_others(told, threads));
    format!(
        "This process runs {threads} threads; {}.{others}",
        limit_in_words()
    )
}

/// Words in a message about threads, when others than this process have too many of them.
pub const OTHERS_HAVE_THEM: &str = "Other processes of the same user have taken the rest";

/// Whether a message of this process has said so ([`OTHERS_HAVE_THEM`]).
static OTHERS_HAVE_THREADS: AtomicBool = AtomicBool::new(false);

/// Whether this process has lacked threads that other processes of the same user have, and has said so.
pub fn others_have_threads() -> bool {
    OTHERS_HAVE_THREADS.load(Ordering::Relaxed)
}

/// The exit code of a process that cannot go on because others have the threads.
pub const OTHERS_HAVE_THREADS_CODE: i32 = 75;

/// A sentence, after a blank, if the threads that a process lacked belong to others. `told`: how many it could have when it began;
/// `threads`: how many it had, those that the pool does not know among them.
fn about_others(told: usize, threads: usize) -> String {
    if threads.saturating_add(SLACK) >= told {
        return String::new();
    }
    OTHERS_HAVE_THREADS.store(true, Ordering::Relaxed);
    format!(" There was room for {told} when the test began. {OTHERS_HAVE_THEM}.")
}

/// By how much the number of threads that the pool was told may be wrong.
const SLACK: usize = 10;

/// How many threads this process has, whoever has started them. None where that cannot be known.
fn threads_of_process() -> Option<usize> {
    field("/proc/self/status", "Threads:")?.parse().ok()
}

/// The limit that keeps the system from starting another thread, in words.
fn limit_in_words() -> String {
    let used = field("/proc/self/status", "VmSize:")
        .and_then(|kib| kib.parse::<usize>().ok())
        .map(|kib| kib << 10);
    let most = field("/proc/self/limits", "Max address space").and_then(|bytes| bytes.parse().ok());
    let processes = field("/proc/self/limits", "Max processes")
        .unwrap_or_else(|| "an unknown number".to_string());
    // The user's limit does not hold for root.
    let is_root = field("/proc/self/status", "Uid:").is_some_and(|user| user == "0");
    let in_force = processes
        .parse()
        .ok()
        .filter(|_| !is_root)
        .unwrap_or(u64::MAX);
    let of_cgroup = cgroup_limit()
        .map(|limit| limit.most)
        .filter(|most| *most < in_force);
    words_of_limit(used, most, &processes, of_cgroup)
}

/// As [`limit_in_words`], for a process that uses so many bytes of addresses and may use so many, and whose user may have so
/// many processes. `of_cgroup`: how many its cgroup may have, if they are fewer.
fn words_of_limit(
    used: Option<usize>,
    most: Option<usize>,
    processes: &str,
    of_cgroup: Option<u64>,
) -> String {
    match (used, most) {
        (Some(used), Some(most)) if used + LARGE_STACK > most => format!(
            "the limit on memory (ulimit -v) is {} KiB of addresses, of which this process uses {}: there is no room for \
             another thread's stack",
            most >> 10,
            used >> 10
        ),
        _ => of_cgroup.map_or_else(
            || format!("the limit (ulimit -u) is {processes} for all processes and threads of the user together"),
            |most| {
                format!(
                    "the limit of this container or service (pids.max of its cgroup) is {most} for all processes and threads in it \
                     together; `docker run --pids-limit` sets it, or TasksMax= of systemd"
                )
            },
        ),
    }
}

/// The size of a stack in bytes that hardly any thread exceeds, whoever starts it.
const LARGE_STACK: usize = 8 << 20;

/// The first word after this label in a file of the system. None: there is none.
fn field(file: &str, label: &str) -> Option<String> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.starts_with(label))?;
    line[label.len()..]
        .split_whitespace()
        .next()
        .map(str::to_string)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_little_memory_is_not_taken_for_the_limit_on_threads() {
        let words = words_of_limit(
            Some(1_999_780 << 10),
            Some(2_000_000 << 10),
            "100",
            Some(50),
        );
        assert!(words.contains(
            "(ulimit -v) is 2000000 KiB of addresses, of which this process uses 1999780"
        ));
        for (used, most) in [
            (Some(90 << 20), Some(2_000_000 << 10)),
            (Some(90 << 20), None),
            (None, None),
        ] {
            let words = words_of_limit(used, most, "100", None);
            assert_eq!(
                words,
                "the limit (ulimit -u) is 100 for all processes and threads of the user together"
            );
            assert!(
                words_of_limit(used, most, "100", Some(50))
                    .contains("(pids.max of its cgroup) is 50 ")
            );
        }
    }
}
