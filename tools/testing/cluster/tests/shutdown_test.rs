//! Checks that a crash does not depend on the server's `kill` or `Drop`, that the threads which a
//! server leaks keep running, and that the simulator tells them from the test's threads.

use cluster::{Cluster, Incarnation, NodeDriver};
use crossbeam_channel::{Receiver, Sender, TryRecvError, bounded, unbounded};
use labrpc::{ClientEnd, Latency, Network, Server};
use std::process::ExitCode;
use std::sync::{Arc, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant};

const TICK: Duration = Duration::from_millis(10);

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        a_quick_kill_has_returned
        a_slow_kill_is_left_behind
        the_test_never_drops_a_server
        a_leaked_thread_releases_its_lock
        a_leaked_thread_keeps_receiving
        only_the_test_sees_time_pass_between_clock_reads
    };
    harness::run_simulated(TESTS)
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

/// The simulator cannot see who holds a lock from `std`.
fn a_leaked_thread_releases_its_lock() {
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
    assert!(lock.try_lock().is_err());
    sleep(200 * TICK);
    assert!(lock.try_lock().is_ok());
}

/// A thread that polls its channel is never woken by the sender that waits for it.
fn a_leaked_thread_keeps_receiving() {
    let (sender, messages) = bounded(1);
    let (cluster, _events) = start_cluster(TICK, move || {
        let messages = messages.clone();
        std::thread::spawn(move || {
            while messages.try_recv() != Err(TryRecvError::Disconnected) {
                sleep(TICK);
            }
        });
    });
    cluster.crash(0);
    sleep(300 * TICK);
    for _ in 0..3 {
        assert_eq!(sender.send_timeout((), 10 * TICK), Ok(()));
    }
}

fn only_the_test_sees_time_pass_between_clock_reads() {
    fn do_clock_reads_differ() -> bool {
        Instant::now() < Instant::now()
    }
    let (cluster, _events) = start_cluster(TICK, || {
        assert!(!do_clock_reads_differ());
        assert!(!harness::spawn("server 0: loop", do_clock_reads_differ).wait());
    });
    assert!(!harness::call_solution("start", do_clock_reads_differ));
    assert!(do_clock_reads_differ());
    assert!(harness::spawn("client", do_clock_reads_differ).wait());

    // The network runs the closure of a `go_to`, which counts as its caller's code.
    let network = Network::new();
    let end = network.make_end("unconnected");
    let (done, results) = unbounded();
    let call = || {
        end.go_to("Stub.Call", &(), &done, |_: Option<()>| {
            do_clock_reads_differ()
        })
    };
    call();
    assert_eq!(results.recv(), Ok(true));
    harness::run_as_solution(call);
    assert_eq!(results.recv(), Ok(false));
    cluster.crash(0);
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
