//! Checks that a crash does not depend on the server's `kill` or `Drop`, and that the threads which
//! a server leaks are suspended.

use cluster::{Cluster, Incarnation, NodeDriver};
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use labrpc::{ClientEnd, Latency, Server};
use parking_lot::Mutex;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

const TICK: Duration = Duration::from_millis(10);

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        a_quick_kill_has_returned
        a_slow_kill_is_left_behind
        the_test_never_drops_a_server
        only_leaked_threads_are_suspended
        a_leaked_thread_is_not_suspended_while_it_holds_a_lock
    };
    harness::run_with_simulated(&[], TESTS)
}

fn a_quick_kill_has_returned() {
    let (cluster, events) = start_cluster(TICK, || {});
    cluster.crash(0);
    assert_eq!(events.try_recv().as_deref(), Ok("killed by server 0: kill"));
}

fn a_slow_kill_is_left_behind() {
    let kill_time = Duration::from_secs(7);
    let (cluster, events) = start_cluster(kill_time, || {});
    let start_time = Instant::now();
    cluster.start(0);
    assert!(start_time.elapsed() < kill_time / 10);
    assert!(cluster.is_up(0));
    assert_eq!(events.recv().as_deref(), Ok("killed by server 0: kill"));
    cluster.crash(0);
    sleep(kill_time);
}

fn the_test_never_drops_a_server() {
    let (cluster, events) = start_cluster(TICK, || {});
    let server = cluster.server(0);
    cluster.crash(0);
    drop(server);
    cluster.kill_crashed();
    let events: Vec<String> = events.try_iter().collect();
    assert_eq!(
        events,
        ["killed by server 0: kill", "dropped by server 0: drop"]
    );
}

fn only_leaked_threads_are_suspended() {
    let is_over = Arc::new(AtomicBool::new(false));
    let (receiver_sender, receivers) = unbounded();
    let (cluster, _events) = start_cluster(TICK, {
        let is_over = is_over.clone();
        move || {
            let (sender, ticks) = bounded(1);
            receiver_sender.send(ticks).expect("the test is running");
            let is_over = is_over.clone();
            std::thread::spawn(move || tick_in_a_chain(sender, is_over));
        }
    });
    cluster.start(0);
    sleep(Duration::from_secs(3));

    let is_ticking = |ticks: Receiver<()>| {
        let _ = ticks.try_recv();
        ticks.recv_timeout(10 * TICK).is_ok()
    };
    let incarnations: Vec<bool> = receivers.try_iter().map(is_ticking).collect();
    assert_eq!(incarnations, [false, true]);
    is_over.store(true, Ordering::SeqCst);
}

fn a_leaked_thread_is_not_suspended_while_it_holds_a_lock() {
    let lock = Arc::new(Mutex::new(()));
    let (cluster, _events) = start_cluster(TICK, {
        let lock = lock.clone();
        move || {
            let lock = lock.clone();
            std::thread::spawn(move || {
                let _guard = lock.lock();
                for _ in 0..300 {
                    sleep(TICK);
                }
            });
        }
    });
    cluster.crash(0);
    sleep(200 * TICK);
    assert!(lock.is_locked());
    sleep(200 * TICK);
    assert!(!lock.is_locked());
}

/// Ticks once, and starts another task for the next tick. Every task has the same name.
fn tick_in_a_chain(ticks: Sender<()>, is_over: Arc<AtomicBool>) {
    sleep(TICK);
    let _ = ticks.try_send(());
    if !is_over.load(Ordering::SeqCst) {
        labrpc::go("server 0: tick", || tick_in_a_chain(ticks, is_over));
    }
}

/// Starts a cluster with one server. The channel reports each `kill` and `Drop` when it ends.
fn start_cluster(
    kill_time: Duration,
    on_start: impl Fn() + Send + Sync + 'static,
) -> (Arc<Cluster<StubDriver>>, Receiver<String>) {
    let (sender, events) = unbounded();
    let driver = StubDriver {
        kill_time,
        on_start: Box::new(on_start),
        events: sender,
    };
    let cluster = Cluster::new(1, Latency::default(), driver);
    cluster.start(0);
    (cluster, events)
}

struct StubDriver {
    kill_time: Duration,
    on_start: Box<dyn Fn() + Send + Sync>,
    events: Sender<String>,
}

struct StubServer {
    events: Sender<String>,
}

impl StubServer {
    fn report(&self, event: &str) {
        let task = labrpc::current_task().map_or("the test".to_string(), String::from);
        let _ = self.events.send(format!("{event} by {task}"));
    }
}

impl Drop for StubServer {
    fn drop(&mut self) {
        self.report("dropped");
    }
}

impl NodeDriver for StubDriver {
    type Disk = ();
    type Server = Arc<StubServer>;

    fn copy((): &()) {}

    fn on_save((): &(), _before: impl Fn(), _after: impl Fn()) {}

    fn start(&self, _: usize, _: Vec<ClientEnd>, _: Arc<()>, _: Incarnation) -> Arc<StubServer> {
        (self.on_start)();
        Arc::new(StubServer {
            events: self.events.clone(),
        })
    }

    fn services(_server: &Arc<StubServer>) -> Server {
        Server::new()
    }

    fn state(_server: &Arc<StubServer>) -> (u64, bool) {
        (1, false)
    }

    fn kill(&self, server: &Arc<StubServer>) {
        sleep(self.kill_time);
        server.report("killed");
    }

    fn is_shared(server: &Arc<StubServer>) -> bool {
        Arc::strong_count(server) > 1
    }
}
