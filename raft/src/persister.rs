//! The state that survives a crash of a server: the bytes of Raft's state, and the bytes of a snapshot (Go:
//! persister.go).
//!
//! A restarted server gets a copy. Threads of the server that crashed may still run, and cannot overwrite the copy.
//! Each call is atomic: a crash happens before the call or after it.

use labgob::Bytes;
use parking_lot::Mutex;
use std::sync::Arc;

/// Holds one server's persistent state, in memory.
#[derive(Default)]
pub struct Persister {
    saved: Mutex<Saved>,
    before_save: Mutex<Option<Hook>>,
    after_save: Mutex<Option<Hook>>,
    /// None: the contents are in memory alone. Held during a whole save.
    disk: Option<Mutex<Disk>>,
}

type Hook = Arc<dyn Fn() + Send + Sync>;
type Disk = Box<dyn FnMut(&Persister, &Change<'_>) + Send>;

/// What a save changes.
pub enum Change<'a> {
    /// Adds these bytes to the end of Raft's state.
    Append(&'a [u8]),
    /// Replaces Raft's state.
    State(Vec<u8>),
    /// Replaces Raft's state and the snapshot.
    StateAndSnapshot(Vec<u8>, Bytes),
}

#[derive(Clone, Default)]
struct Saved {
    raft_state: Vec<u8>,
    /// Shared by copies of the persister, because it may be large.
    snapshot: Bytes,
}

impl Saved {
    fn apply(&mut self, change: Change<'_>) {
        match change {
            Change::Append(bytes) => self.raft_state.extend_from_slice(bytes),
            Change::State(state) => self.raft_state = state,
            Change::StateAndSnapshot(raft_state, snapshot) => {
                *self = Saved {
                    raft_state,
                    snapshot,
                }
            }
        }
    }
}

impl Persister {
    /// An empty persister, for a server that has never run (Go: `MakePersister`).
    pub fn new() -> Persister {
        Persister::default()
    }

    /// An independent persister with the same contents.
    pub fn copy(&self) -> Persister {
        Persister {
            saved: Mutex::new(self.saved.lock().clone()),
            ..Persister::default()
        }
    }

    /// This persister, which from now on also passes each change to `disk`, with what it held before. The change counts as saved when `disk`
    /// has returned. Go's lab has no disk.
    pub fn on_disk(
        mut self,
        disk: impl FnMut(&Persister, &Change<'_>) + Send + 'static,
    ) -> Persister {
        self.disk = Some(Mutex::new(Box::new(disk)));
        self
    }

    /// Replaces Raft's state.
    pub fn save_raft_state(&self, state: Vec<u8>) {
        self.save(Change::State(state));
    }

    /// Adds bytes to the end of Raft's state, as to a log file. Go has no such call: in Go each save writes the whole
    /// state, which takes time in proportion to the length of the log.
    pub fn append_raft_state(&self, bytes: &[u8]) {
        self.save(Change::Append(bytes));
    }

    /// Raft's state, as saved last. It is empty if nothing was ever saved.
    pub fn read_raft_state(&self) -> Vec<u8> {
        self.saved.lock().raft_state.clone()
    }

    /// The size of Raft's state, in bytes.
    pub fn raft_state_size(&self) -> usize {
        self.saved.lock().raft_state.len()
    }

    /// Replaces Raft's state and the snapshot together, in one step.
    pub fn save_state_and_snapshot(&self, state: Vec<u8>, snapshot: impl Into<Bytes>) {
        self.save(Change::StateAndSnapshot(state, snapshot.into()));
    }

    fn save(&self, change: Change<'_>) {
        let call = |hook: &Mutex<Option<Hook>>| {
            let hook = hook.lock().clone();
            hook.into_iter().for_each(|hook| hook());
        };
        call(&self.before_save);
        let mut disk = self.disk.as_ref().map(Mutex::lock);
        if let Some(disk) = &mut disk {
            disk(self, &change);
        }
        self.saved.lock().apply(change);
        drop(disk);
        call(&self.after_save);
    }

    /// The snapshot, as saved last. It is empty if no snapshot was ever saved.
    pub fn read_snapshot(&self) -> Bytes {
        self.saved.lock().snapshot.clone()
    }

    /// The size of the snapshot, in bytes.
    pub fn snapshot_size(&self) -> usize {
        self.saved.lock().snapshot.len()
    }

    /// Calls `hook` before each save, on the thread that saves. Only tests use this.
    pub fn before_save(&self, hook: impl Fn() + Send + Sync + 'static) {
        *self.before_save.lock() = Some(Arc::new(hook));
    }

    /// Calls `hook` after each save, on the thread that saves. Only tests use this: a hook that does not return stops
    /// the thread right after the save, as a crash of the machine would.
    pub fn after_save(&self, hook: impl Fn() + Send + Sync + 'static) {
        *self.after_save.lock() = Some(Arc::new(hook));
    }
}
