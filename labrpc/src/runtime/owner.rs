//! Lets the full handout's tests assign a task to a server if the task's name does not.

use super::task_name::TaskName;
use std::panic::Location;
use std::sync::OnceLock;

/// A function that gets the location of a [`go`](crate::go()) call, and returns the server on whose
/// behalf the current thread makes that call.
type OwnerFinder = fn(&Location<'_>) -> Option<usize>;

static OWNER_FINDER: OnceLock<OwnerFinder> = OnceLock::new();

/// Installs the function that finds the server of a task whose name does not start with one. The
/// function must not block. Only the first call has an effect.
#[doc(hidden)]
pub fn set_owner_finder(finder: OwnerFinder) {
    OWNER_FINDER.get_or_init(|| finder);
}

/// Adds the server to the name of a task that the current thread starts, if the name lacks it.
///
/// This must not be inlined. The full handout's simulator could otherwise switch threads where a
/// solution reads the finder.
#[inline(never)]
pub(super) fn with_owner(name: TaskName, caller: &Location<'_>) -> TaskName {
    let TaskName::Other(purpose) = name else {
        return name;
    };
    match OWNER_FINDER.get().and_then(|find| find(caller)) {
        Some(server) => TaskName::OfServer { server, purpose },
        None => TaskName::Other(purpose),
    }
}
