//! Tests of the persister.

use parking_lot::Mutex;
use raft::Persister;
use std::sync::Arc;

/// Asserts that the persister holds this state and snapshot, and reports their sizes correctly.
#[track_caller]
fn assert_contents(persister: &Persister, state: &[u8], snapshot: &[u8]) {
    assert_eq!(
        (&*persister.read_raft_state(), &*persister.read_snapshot()),
        (state, snapshot)
    );
    assert_eq!(
        (persister.raft_state_size(), persister.snapshot_size()),
        (state.len(), snapshot.len())
    );
}

#[test]
fn reads_back_saved_data_and_copies_are_independent() {
    let persister = Persister::new();
    assert_contents(&persister, &[], &[]);
    persister.save_raft_state(vec![1, 2]);
    persister.append_raft_state(&[3]);
    assert_contents(&persister, &[1, 2, 3], &[]);
    persister.save_state_and_snapshot(vec![4], vec![5; 10]);
    let copy = persister.copy();
    persister.save_raft_state(vec![6]);
    copy.append_raft_state(&[7]);
    assert_contents(&persister, &[6], &[5; 10]);
    assert_contents(&copy, &[4, 7], &[5; 10]);
}

#[test]
fn hooks_run_before_and_after_each_save() {
    let persister = Arc::new(Persister::new());
    let sizes = Arc::new(Mutex::new(Vec::new()));
    let record_sizes = || {
        let sizes = sizes.clone();
        let persister = Arc::downgrade(&persister);
        move || {
            let persister = persister.upgrade().expect("the test holds a reference");
            sizes
                .lock()
                .push((persister.raft_state_size(), persister.snapshot_size()));
        }
    };
    persister.before_save(record_sizes());
    persister.after_save(record_sizes());
    persister.save_raft_state(vec![0]);
    persister.append_raft_state(&[0]);
    persister.save_state_and_snapshot(vec![0; 3], vec![0; 4]);
    // A copy has no hooks.
    persister.copy().save_raft_state(Vec::new());
    assert_eq!(
        *sizes.lock(),
        [(0, 0), (1, 0), (1, 0), (2, 0), (2, 0), (3, 4)]
    );
}
