//! Tests of the persister.

use parking_lot::Mutex;
use raft::Persister;
use std::sync::Arc;

/// Checks the state, the snapshot and their sizes.
#[track_caller]
fn holds(saved: &Persister, state: &[u8], snapshot: &[u8]) {
    assert_eq!(
        (&*saved.read_raft_state(), &*saved.read_snapshot()),
        (state, snapshot)
    );
    assert_eq!(
        (saved.raft_state_size(), saved.snapshot_size()),
        (state.len(), snapshot.len())
    );
}

#[test]
fn what_was_saved_is_read_and_copies_are_independent() {
    let saved = Persister::new();
    holds(&saved, &[], &[]);
    saved.save_raft_state(vec![1, 2]);
    saved.append_raft_state(&[3]);
    holds(&saved, &[1, 2, 3], &[]);
    saved.save_state_and_snapshot(vec![4], vec![5; 10]);
    let copy = saved.copy();
    saved.save_raft_state(vec![6]);
    copy.append_raft_state(&[7]);
    holds(&saved, &[6], &[5; 10]);
    holds(&copy, &[4, 7], &[5; 10]);
}

#[test]
fn a_hook_sees_what_was_saved_before_and_the_other_all_of_it() {
    let saved = Arc::new(Persister::new());
    let seen = Arc::new(Mutex::new(Vec::new()));
    let look = || {
        let (seen, saved) = (seen.clone(), Arc::downgrade(&saved));
        move || {
            let saved = saved.upgrade().expect("the test has it");
            seen.lock()
                .push((saved.raft_state_size(), saved.snapshot_size()));
        }
    };
    saved.before_save(look());
    saved.after_save(look());
    saved.save_raft_state(vec![0]);
    saved.append_raft_state(&[0]);
    saved.save_state_and_snapshot(vec![0; 3], vec![0; 4]);
    // A copy has no hooks.
    saved.copy().save_raft_state(Vec::new());
    assert_eq!(
        *seen.lock(),
        [(0, 0), (1, 0), (1, 0), (2, 0), (2, 0), (3, 4)]
    );
}
