//! Makes labgob report a command, snapshot or persisted value that a server would decode as a
//! different value than the one that was encoded.
//!
//! These callbacks run for every value, so they are in this optimized crate and not in the harness.

use labgob::{Conversion, TrackingOptions};

/// Starts labgob's checks for type mismatches, and passes each value that is encoded or decoded to
/// `observe`, if there is such a function. Call this before any server runs.
pub fn check_decoded_types(observe: Option<fn(&Conversion<'_>)>) {
    labgob::track_types(TrackingOptions {
        // The lab's own tools try to decode bytes whose type they do not know.
        is_checked: |caller| {
            let file = sim::os::source_file(caller);
            file.starts_with("raft/src/") || file.starts_with("kvraft/src/")
        },
        run: |bookkeeping| sim::unsimulated(bookkeeping),
        observe: observe.unwrap_or(|_| {}),
    });
}
