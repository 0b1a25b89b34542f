//! Gives threads a tag in real time too, so that a hang can tell the threads of a crashed server
//! from those of the restarted one. A thread or task inherits the tag of the one that starts it.

use super::{ipc, lock_ignoring_poison};
use rpc_hooks::ThreadHooks;
use std::cell::Cell;
use std::panic::Location;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::ThreadId;

thread_local! {
    static TAG: Cell<usize> = const { Cell::new(0) };

    /// A copy of the tag that other threads can read.
    static PUBLISHED_TAG: &'static AtomicUsize = {
        let tag = Box::leak(Box::default());
        lock_ignoring_poison(&PUBLISHED_TAGS).push((std::thread::current().id(), tag));
        tag
    };
}

static PUBLISHED_TAGS: Mutex<Vec<(ThreadId, &AtomicUsize)>> = Mutex::new(Vec::new());

/// Makes labrpc pass tags on to its tasks, and ask `find_owner` for their servers. A simulation
/// uses the simulator's tags.
pub(super) fn install(find_owner: fn(&Location<'_>) -> Option<usize>) {
    // Each thread of the pool sets its tag before it runs a task.
    if ipc::simulation_settings().is_some() {
        rpc_hooks::set_thread_hooks(ThreadHooks {
            find_owner,
            tag: sim::thread_tag,
            set_tag: |tag| {
                sim::register_thread();
                sim::set_thread_tag(tag);
            },
        });
    } else {
        rpc_hooks::set_thread_hooks(ThreadHooks {
            find_owner,
            tag: current,
            set_tag: |tag| {
                sim::register_thread();
                replace(tag);
                PUBLISHED_TAG.with(|published| published.store(tag, Ordering::Relaxed));
            },
        });
    }
}

/// Returns the calling thread's tag in real time.
pub(super) fn current() -> usize {
    TAG.get()
}

/// Sets the calling thread's tag in real time, and returns the previous one.
pub(super) fn replace(tag: usize) -> usize {
    TAG.replace(tag)
}

/// Returns the threads of labrpc's pool whose tag satisfies `is_selected`.
pub(super) fn find_pool_threads(is_selected: impl Fn(usize) -> bool) -> Vec<ThreadId> {
    let tags = lock_ignoring_poison(&PUBLISHED_TAGS).clone();
    let selected = tags
        .into_iter()
        .filter(|(_, tag)| is_selected(tag.load(Ordering::Relaxed)));
    selected.map(|(thread, _)| thread).collect()
}
