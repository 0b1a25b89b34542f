//! Passes a thread's tag on to the tasks that it starts.
//!
//! The full handout gives each thread a tag, a number that new threads inherit. Its tests use
//! it to tell a solution's code from its own. Pool threads are reused, so each task has to carry
//! its tag, and so does the closure of a `go_to`.

use std::sync::OnceLock;

/// The tag of an idle pool thread, and of every thread if tags are not in use.
pub(super) const UNTAGGED: usize = 0;

/// The tag of a network's timer thread, which runs no code of the test.
pub(crate) const TIMER: usize = usize::MAX;

/// The functions that read and write the current thread's tag.
struct TagFunctions {
    get: fn() -> usize,
    set: fn(usize),
}

static TAG_FUNCTIONS: OnceLock<TagFunctions> = OnceLock::new();

/// Installs the functions that read and write the current thread's tag. They must not block. Only
/// the first call has an effect.
#[doc(hidden)]
pub fn set_thread_tag_functions(get: fn() -> usize, set: fn(usize)) {
    TAG_FUNCTIONS.get_or_init(|| TagFunctions { get, set });
}

/// Returns the current thread's tag.
///
/// This must not be inlined. The full handout's simulator could otherwise switch threads where a
/// solution reads the functions.
#[inline(never)]
pub(crate) fn current() -> usize {
    match TAG_FUNCTIONS.get() {
        Some(functions) => (functions.get)(),
        None => UNTAGGED,
    }
}

/// Sets the current thread's tag. Like [`current`], this must not be inlined.
#[inline(never)]
pub(crate) fn set(tag: usize) {
    if let Some(functions) = TAG_FUNCTIONS.get() {
        (functions.set)(tag);
    }
}
