//! Writes a server's saves to the disk in batches. A *save* is one call that changes the persister.
//!
//! Raft usually holds its lock while it saves, so a save that waited for the disk would stop the
//! whole server. Here a save is only added to a batch, and returns at once. The server waits for
//! the disk when it sends a message instead. Every request waits for the earlier saves, and
//! [`GroupCommit::sync_after`] makes every reply wait too.
//!
//! A crash can therefore lose the latest saves, but only if nothing outside the server has seen
//! their effects. That is indistinguishable from a crash just before those saves.

use crate::wal::{RecordKind, Wal};
use labgob::Bytes;
use parking_lot::{Condvar, Mutex, MutexGuard};
use raft::{Change, Persister};
use std::cell::Cell;
use std::time::{Duration, Instant};

/// The write-ahead log is compacted when its size exceeds twice the size of Raft's state and
/// snapshot, plus this many bytes.
const COMPACTION_SLACK_BYTES: u64 = 16 << 20;

/// How long [`GroupCommit::sync_time`] keeps reporting the duration of the last write. After that,
/// the disk counts as idle.
const SYNC_TIME_MAX_AGE: Duration = Duration::from_secs(5);

thread_local! {
    /// Whether this thread is inside [`GroupCommit::sync_after`]. Such a thread will write its
    /// saves to the disk itself, so they need not wake the background thread.
    static IS_INSIDE_SYNC_AFTER: Cell<bool> = const { Cell::new(false) };
}

/// A queue of one server's saves, which are written to its write-ahead log in batches.
pub struct GroupCommit {
    state: Mutex<State>,
    save_queued: Condvar,
    batch_written: Condvar,
}

struct State {
    /// The log, or `None` while a thread has taken it to write a batch.
    wal: Option<Wal>,
    /// The size of the log after the latest write.
    wal_bytes: u64,
    /// Whether a batch that compacts the log is queued or is being written.
    is_compacting: bool,
    /// The saves that no thread has started to write.
    batch: SaveBatch,
    /// How many saves were ever queued.
    queued_save_count: u64,
    /// How many of the queued saves have been written and synced.
    durable_save_count: u64,
    /// When the latest write started. It is still in progress if `wal` is `None`.
    write_started: Instant,
    /// How long the latest complete write took.
    write_time: Duration,
}

impl GroupCommit {
    /// Creates an empty queue in front of `wal`.
    pub fn new(wal: Wal) -> GroupCommit {
        GroupCommit {
            state: Mutex::new(State {
                wal_bytes: wal.used_bytes(),
                wal: Some(wal),
                is_compacting: false,
                batch: SaveBatch::default(),
                queued_save_count: 0,
                durable_save_count: 0,
                write_started: Instant::now(),
                write_time: Duration::ZERO,
            }),
            save_queued: Condvar::new(),
            batch_written: Condvar::new(),
        }
    }

    /// Queues a `change` to be written to the log. `before` is the persister in its state before
    /// the change, which is needed if the log has to be compacted.
    pub fn queue(&self, before: &Persister, change: &Change<'_>) {
        let live_bytes = (before.raft_state_size() + before.snapshot_size()) as u64;
        let mut state = self.state.lock();
        if !state.is_compacting && state.wal_bytes > COMPACTION_SLACK_BYTES + 2 * live_bytes {
            state.is_compacting = true;
            state.batch = SaveBatch::from_contents(before);
        }
        state.batch.add(change);
        state.queued_save_count += 1;
        drop(state);
        if !IS_INSIDE_SYNC_AFTER.get() {
            self.save_queued.notify_one();
        }
    }

    /// Waits until all saves that were queued before this call are on the disk. If they cannot be
    /// written, the process exits.
    pub fn sync(&self) {
        let mut state = self.state.lock();
        let goal = state.queued_save_count;
        while state.durable_save_count < goal {
            match state.wal.take() {
                Some(wal) => self.write_batch(&mut state, wal),
                None => self.batch_written.wait(&mut state),
            }
        }
    }

    /// Waits up to `timeout` for other threads to write all saves that are queued now.
    ///
    /// Returns `None` if they are all on the disk. Otherwise, returns the sequence number of the
    /// last one, which the caller can pass to [`GroupCommit::sync_until`].
    pub(crate) fn wait_for_queued_saves(&self, timeout: Duration) -> Option<u64> {
        let mut state = self.state.lock();
        let save = state.queued_save_count;
        let is_pending = |state: &mut State| state.durable_save_count < save;
        self.batch_written
            .wait_while_for(&mut state, is_pending, timeout);
        is_pending(&mut state).then_some(save)
    }

    /// Waits until all saves up to the sequence number `save` are on the disk, and writes them
    /// itself if no other thread is writing. Returns false if another thread is still writing at
    /// `deadline`.
    pub(crate) fn sync_until(&self, save: u64, deadline: Instant) -> bool {
        let mut state = self.state.lock();
        while state.durable_save_count < save {
            match state.wal.take() {
                Some(wal) => self.write_batch(&mut state, wal),
                None if Instant::now() >= deadline => return false,
                None => {
                    self.batch_written.wait_until(&mut state, deadline);
                }
            }
        }
        true
    }

    /// Returns how long a write to the disk currently takes, judging by the last write and any
    /// write in progress. Returns zero if nothing was written recently.
    pub fn sync_time(&self) -> Duration {
        let state = self.state.lock();
        let since_start = state.write_started.elapsed();
        if state.wal.is_none() {
            state.write_time.max(since_start)
        } else if since_start < state.write_time + SYNC_TIME_MAX_AGE {
            state.write_time
        } else {
            Duration::ZERO
        }
    }

    /// Runs an RPC handler, and returns its reply only after all saves that were queued by then are
    /// on the disk.
    pub fn sync_after<T>(&self, handler: impl FnOnce() -> T) -> T {
        let outer = IS_INSIDE_SYNC_AFTER.replace(true);
        let reply = handler();
        IS_INSIDE_SYNC_AFTER.set(outer);
        self.sync();
        reply
    }

    /// Writes each save to the disk as soon as it is queued. Run this on a background thread.
    ///
    /// Without it, a save would be written only when a message had to wait for it. With it, a
    /// leader writes to its disk while its followers write to theirs.
    pub fn sync_forever(&self) -> ! {
        loop {
            let mut state = self.state.lock();
            while state.durable_save_count == state.queued_save_count {
                self.save_queued.wait(&mut state);
            }
            drop(state);
            self.sync();
        }
    }

    fn write_batch(&self, state: &mut MutexGuard<'_, State>, mut wal: Wal) {
        let batch = std::mem::take(&mut state.batch);
        let last_save = state.queued_save_count;
        state.write_started = Instant::now();
        if let Err(error) = MutexGuard::unlocked(state, || batch.write_to(&mut wal)) {
            wal.location.exit_if_gone();
            crate::exit_with(Err(error));
        }
        if batch.replaces_file {
            state.is_compacting = false;
        }
        state.write_time = state.write_started.elapsed();
        state.durable_save_count = last_save;
        state.wal_bytes = wal.used_bytes();
        state.wal = Some(wal);
        self.batch_written.notify_all();
    }
}

/// Several consecutive saves, merged into one record of the write-ahead log.
///
/// They cannot be separate records, because recovery tolerates damage only in the last record, and
/// a crash can damage anything that was not yet synced.
#[derive(Default)]
struct SaveBatch {
    kind: RecordKind,
    state: Vec<u8>,
    snapshot: Bytes,
    /// Whether this batch compacts the log. It then holds the complete state and snapshot, and is
    /// written to a new file.
    replaces_file: bool,
}

impl SaveBatch {
    fn from_contents(persister: &Persister) -> SaveBatch {
        SaveBatch {
            kind: RecordKind::StateAndSnapshot,
            state: persister.read_raft_state(),
            snapshot: persister.read_snapshot(),
            replaces_file: true,
        }
    }

    fn add(&mut self, change: &Change<'_>) {
        match change {
            Change::Append(bytes) => self.state.extend_from_slice(bytes),
            Change::State(state) => {
                if self.kind == RecordKind::Append {
                    self.kind = RecordKind::State;
                }
                self.state.clone_from(state);
            }
            Change::StateAndSnapshot(state, snapshot) => {
                self.kind = RecordKind::StateAndSnapshot;
                self.state.clone_from(state);
                self.snapshot = snapshot.clone();
            }
        }
    }

    fn write_to(&self, wal: &mut Wal) -> anyhow::Result<()> {
        if self.replaces_file {
            wal.compact(&self.state, &self.snapshot)
        } else {
            wal.append(self.kind, &self.state, &self.snapshot)
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::wal;
    use std::fs;
    use std::sync::Arc;
    use tempfile::TempDir;

    /// A persister with a log in a temporary folder. No thread writes in the background.
    pub(crate) struct TestDisk {
        folder: TempDir,
        pub(crate) persister: Persister,
        pub(crate) saves: Arc<GroupCommit>,
    }

    impl TestDisk {
        pub(crate) fn new() -> TestDisk {
            let folder = tempfile::tempdir().unwrap();
            let (persister, wal) = wal::tests::open(&folder.path().join("wal")).unwrap();
            let saves = Arc::new(GroupCommit::new(wal));
            let persister = persister.on_disk({
                let saves = saves.clone();
                move |before, change| saves.queue(before, change)
            });
            TestDisk {
                folder,
                persister,
                saves,
            }
        }

        /// Returns the contents that a server would find if it crashed now.
        pub(crate) fn recover(&self) -> Persister {
            let copy = tempfile::NamedTempFile::new_in(&self.folder).unwrap();
            fs::copy(self.folder.path().join("wal"), &copy).unwrap();
            wal::tests::open(copy.path()).unwrap().0
        }

        fn is_up_to_date(&self) -> bool {
            let recovered = self.recover();
            recovered.read_raft_state() == self.persister.read_raft_state()
                && recovered.read_snapshot() == self.persister.read_snapshot()
        }
    }

    #[test]
    fn a_batch_has_the_effect_of_its_saves_in_order() {
        let disk = TestDisk::new();
        let mut counter = 0;
        for kinds in (0..27).map(|number| [number / 9, number / 3 % 3, number % 3]) {
            for kind in kinds {
                counter += 1;
                let bytes = vec![counter];
                match kind {
                    0 => disk.persister.append_raft_state(&bytes),
                    1 => disk.persister.save_raft_state(bytes),
                    _ => disk.persister.save_state_and_snapshot(bytes.clone(), bytes),
                }
            }
            disk.saves.sync();
            assert!(disk.is_up_to_date(), "{kinds:?}");
        }
    }

    #[test]
    fn sync_covers_a_save_that_was_queued_during_another_write() {
        let disk = TestDisk::new();
        let save_and_check = |thread: u8| {
            for round in 0..20 {
                let save = format!("(thread {thread}, round {round})");
                disk.persister.append_raft_state(save.as_bytes());
                disk.saves.sync();
                let file = fs::read(disk.folder.path().join("wal")).unwrap();
                assert!(
                    file.windows(save.len())
                        .any(|bytes| bytes == save.as_bytes())
                );
            }
        };
        std::thread::scope(|scope| {
            for thread in 0..8 {
                scope.spawn(move || save_and_check(thread));
            }
        });
        assert!(disk.is_up_to_date());
    }

    #[test]
    fn the_file_is_compacted_again_and_again() {
        let disk = TestDisk::new();
        disk.persister.save_state_and_snapshot(vec![], vec![7; 10]);
        for byte in 0..45 {
            disk.persister.save_raft_state(vec![byte; 1 << 20]);
            disk.saves.sync();
        }
        let file = fs::metadata(disk.folder.path().join("wal")).unwrap();
        assert!(file.len() < 21 << 20);
        assert!(disk.is_up_to_date());
    }
}
