//! Makes labgob report a command, snapshot or persisted value that a server would decode as a
//! different value than the one that was encoded.
//!
//! These callbacks run for every value, so they are in this optimized crate and not in the harness.

/// Starts labgob's checks for type mismatches. Call this before any server runs.
pub fn check_decoded_types() {
    let mut options = labgob::TrackingOptions::default();
    // The lab's own tools try to decode bytes whose type they do not know.
    options.is_checked = |caller| {
        let file = sim::os::source_file(caller);
        file.starts_with("raft/src/") || file.starts_with("kvraft/src/")
    };
    options.run = |bookkeeping| sim::unsimulated(bookkeeping);
    labgob::track_types(options);
}
