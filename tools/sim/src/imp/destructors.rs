//! Runs the destructors of a simulated thread's thread-local values.
//!
//! Normally, libc runs these destructors when a kernel thread exits. A simulated thread may not
//! have its own kernel thread, and even if it does, its destructors must run earlier, as part of
//! the simulation. The simulator therefore tracks the destructors and calls them as libc would.
//!
//! There are two kinds: those registered with `__cxa_thread_atexit_impl`, which `thread_local!`
//! uses, and those of pthread keys.

use super::real_libc::Destructor;
use super::thread::{current_if_intercepted, unsimulated};
use std::cell::Cell;
use std::ffi::c_void;
use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicUsize, Ordering};

/// The maximum number of passes over the pthread keys when a thread exits. One pass may not be
/// enough, because a destructor can set values again. POSIX requires at least four.
const MAX_KEY_DESTRUCTOR_PASSES: usize = 4;

/// A node in a thread's linked list of thread-local destructors.
struct DestructorNode {
    destructor: Destructor,
    value: *mut c_void,
    /// Whether the destructor was registered in unsimulated mode. If so, it also runs in that
    /// mode.
    is_unsimulated: bool,
    previous: *mut DestructorNode,
}

thread_local! {
    /// The head of the calling thread's list of destructors.
    static NEWEST_DESTRUCTOR: Cell<*mut DestructorNode> = const { Cell::new(null_mut()) };
}

/// The maximum number of pthread keys in glibc.
const MAX_PTHREAD_KEYS: usize = 1024;
/// The entry in [`KEY_DESTRUCTORS`] for a key that has not been created.
const UNUSED_KEY: usize = 0;
/// The entry in [`KEY_DESTRUCTORS`] for a key that has no destructor.
const KEY_WITHOUT_DESTRUCTOR: usize = 1;

/// The address of each pthread key's destructor, indexed by key.
///
/// This is a fixed-size array because an allocator may create a key before it is able to allocate.
static KEY_DESTRUCTORS: [AtomicUsize; MAX_PTHREAD_KEYS] =
    [const { AtomicUsize::new(UNUSED_KEY) }; MAX_PTHREAD_KEYS];

/// The length of the used part of [`KEY_DESTRUCTORS`], which is one more than the largest key.
static KEY_TABLE_LEN: AtomicUsize = AtomicUsize::new(0);

/// Arranges for `destructor(value)` to be called when the calling thread exits.
pub(crate) fn register_thread_local(destructor: Destructor, value: *mut c_void) {
    let node = DestructorNode {
        destructor,
        value,
        is_unsimulated: current_if_intercepted().is_none(),
        previous: NEWEST_DESTRUCTOR.get(),
    };
    NEWEST_DESTRUCTOR.set(unsimulated(|| Box::into_raw(Box::new(node))));
}

/// Records a newly created pthread key and its destructor.
pub(crate) fn register_key(key: libc::pthread_key_t, destructor: Option<Destructor>) {
    let entry = match destructor {
        Some(destructor) => destructor as usize,
        None => KEY_WITHOUT_DESTRUCTOR,
    };
    // The index is in bounds, because glibc has the same limit and reuses deleted keys.
    KEY_DESTRUCTORS[key as usize].store(entry, Ordering::Release);
    KEY_TABLE_LEN.fetch_max(key as usize + 1, Ordering::Release);
}

/// Runs the calling thread's destructors: first those of its thread-local values, from newest to
/// oldest, and then those of its pthread keys.
pub(crate) fn run_thread_exit_destructors() {
    while let Some(node) = pop_newest_destructor() {
        // SAFETY: the code that registered the destructor guarantees that it can be called once
        // with this value.
        let destroy = || unsafe { (node.destructor)(node.value) };
        if node.is_unsimulated {
            unsimulated(destroy)
        } else {
            destroy()
        }
    }
    for _ in 0..MAX_KEY_DESTRUCTOR_PASSES {
        if !run_key_destructors() {
            break;
        }
    }
    // The next thread that uses this fiber must start without any values.
    for (key, _) in registered_keys() {
        // SAFETY: any value may be set. For a deleted key, the call fails and changes nothing.
        unsafe { libc::pthread_setspecific(key, null()) };
    }
}

fn pop_newest_destructor() -> Option<DestructorNode> {
    let newest = NEWEST_DESTRUCTOR.get();
    if newest.is_null() {
        return None;
    }
    // SAFETY: `register_thread_local` created this box, and each node is popped only once.
    let node = unsimulated(|| *unsafe { Box::from_raw(newest) });
    NEWEST_DESTRUCTOR.set(node.previous);
    Some(node)
}

/// Calls the destructor of each pthread key that has a value in the calling thread. Returns whether
/// any destructor was called.
fn run_key_destructors() -> bool {
    let mut called_any = false;
    for (key, destructor) in registered_keys() {
        // SAFETY: glibc accepts any key.
        let value = unsafe { libc::pthread_getspecific(key) };
        if let Some(destructor) = destructor
            && !value.is_null()
        {
            called_any = true;
            // SAFETY: the key's creator guarantees that the destructor can be called once with each
            // value that was set.
            unsafe {
                libc::pthread_setspecific(key, null());
                destructor(value);
            }
        }
    }
    called_any
}

/// Returns every pthread key with its destructor, in ascending order of keys.
fn registered_keys() -> impl Iterator<Item = (libc::pthread_key_t, Option<Destructor>)> {
    let entries = &KEY_DESTRUCTORS[..KEY_TABLE_LEN.load(Ordering::Acquire)];
    entries.iter().enumerate().filter_map(|(key, entry)| {
        let destructor = match entry.load(Ordering::Acquire) {
            UNUSED_KEY => return None,
            KEY_WITHOUT_DESTRUCTOR => None,
            // SAFETY: `register_key` stored the address of a destructor.
            address => Some(unsafe { std::mem::transmute::<usize, Destructor>(address) }),
        };
        Some((key as libc::pthread_key_t, destructor))
    })
}
