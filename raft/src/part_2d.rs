//! The opt-in for the tests of part 2D.
//!
//! The lab leaves the snapshot interface to the student, and the tests must compile with any
//! interface. So they never name it. They call the functions that the macro below defines, and fall
//! back to defaults of their own if `raft.rs` does not use the macro.

/// Turns on the tests of part 2D. Write `crate::enable_2d_tests!();` in `raft.rs`, outside any
/// function or `impl` block.
///
/// It needs the method `Raft::snapshot(&self, index: usize, snapshot: Bytes)`, which may also take
/// `impl Into<Bytes>`, and these fields in `ApplyMsg`: `snapshot_valid: bool`, `snapshot: Bytes`
/// and `snapshot_index: usize`.
#[macro_export]
macro_rules! enable_2d_tests {
    () => {
        #[doc(hidden)]
        impl $crate::Raft {
            pub const HAS_2D_INTERFACE: bool = true;

            pub fn take_2d_snapshot(rf: &::std::sync::Arc<Self>, index: usize, bytes: Vec<u8>) {
                let _ = rf.snapshot(index, ::labgob::Bytes::from(bytes));
            }

            pub fn read_2d_snapshot(msg: &$crate::ApplyMsg) -> Option<(usize, &[u8])> {
                msg.snapshot_valid
                    .then(|| (msg.snapshot_index, &msg.snapshot[..]))
            }
        }
    };
}
