//! Checks that the cluster copies exactly those saves that survive a crash, and that it counts
//! the saves that have a new snapshot.

use cluster::{Cluster, Incarnation, NodeDriver, PersistedSize};
use labrpc::{ClientEnd, Latency, Server, Service};
use parking_lot::Mutex;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        a_save_during_a_crash_is_copied
        new_snapshots_are_counted
    };
    harness::run_simulated(TESTS)
}

/// A crash takes several steps, and the server's threads keep running in between. If the audit
/// missed a save from that time, it would blame a correct solution for losing it.
fn a_save_during_a_crash_is_copied() {
    harness::begin_test("A save during a crash is copied");
    let cluster = Cluster::new(1, Latency::default(), CountingDriver);
    cluster.keep_disk_copies();
    cluster.start(0);
    let old_disk = cluster.disk(0);
    cluster.crash(0);
    old_disk.save();

    assert_eq!(cluster.disk(0).save_count(), 1, "saves that survived");
    let copies = cluster.take_disk_copies();
    let save_counts: Vec<usize> = copies.iter().map(|copy| copy.size.state).collect();
    assert_eq!(save_counts, [0, 1], "saves in each copy");
}

fn new_snapshots_are_counted() {
    harness::begin_test("New snapshots are counted");
    let cluster = Cluster::new(2, Latency::default(), CountingDriver);
    cluster.start(0);
    cluster.start(1);
    for _ in 0..2 * SAVES_PER_SNAPSHOT + 1 {
        cluster.disk(1).save();
    }
    assert_eq!([0, 1].map(|server| cluster.snapshot_count(server)), [0, 2]);
}

/// A [`CountingDisk`] has another snapshot of the same size after every so many saves.
const SAVES_PER_SNAPSHOT: usize = 3;

/// A disk whose only content is the number of saves.
#[derive(Default)]
struct CountingDisk {
    save_count: AtomicUsize,
    after_save: Mutex<Option<Box<dyn Fn() + Send + Sync>>>,
}

impl CountingDisk {
    fn save(&self) {
        self.save_count.fetch_add(1, Ordering::SeqCst);
        if let Some(hook) = &*self.after_save.lock() {
            hook();
        }
    }

    fn save_count(&self) -> usize {
        self.save_count.load(Ordering::SeqCst)
    }
}

/// An RPC receiver that saves when the crash removes it from the network.
struct SavesWhenDropped(Arc<CountingDisk>);

impl Drop for SavesWhenDropped {
    fn drop(&mut self) {
        self.0.save();
    }
}

struct CountingDriver;

impl NodeDriver for CountingDriver {
    type Disk = CountingDisk;
    type Server = Arc<CountingDisk>;

    fn copy(disk: &CountingDisk) -> CountingDisk {
        CountingDisk {
            save_count: AtomicUsize::new(disk.save_count()),
            ..CountingDisk::default()
        }
    }

    fn persisted_size(disk: &CountingDisk) -> PersistedSize {
        PersistedSize {
            state: disk.save_count(),
            snapshot: 1,
        }
    }

    fn snapshot(disk: &CountingDisk) -> labgob::Bytes {
        vec![(disk.save_count() / SAVES_PER_SNAPSHOT) as u8].into()
    }

    fn on_save(
        disk: &CountingDisk,
        _before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    ) {
        *disk.after_save.lock() = Some(Box::new(after));
    }

    fn start(
        &self,
        _i: usize,
        _peers: Vec<ClientEnd>,
        disk: Arc<CountingDisk>,
        _incarnation: Incarnation,
    ) -> Arc<CountingDisk> {
        disk
    }

    fn services(disk: &Arc<CountingDisk>) -> Server {
        let receiver = Arc::new(SavesWhenDropped(disk.clone()));
        let handler = |_: &SavesWhenDropped, (): &(), (): &mut ()| ();
        let mut services = Server::new();
        services.add_service(Service::new("Stub").method("Answer", &receiver, handler));
        services
    }

    fn state(_server: &Arc<CountingDisk>) -> (u64, bool) {
        (1, false)
    }

    fn kill(&self, _server: &Arc<CountingDisk>) {}
}
