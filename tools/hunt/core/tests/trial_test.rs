//! Tests how a trial injects and ends faults, using stub servers that only answer one RPC.

use cluster::Action;
use hunt::{Incarnation, NodeDriver, TrialRun};
use labrpc::{ClientEnd, Server, Service, make_service};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        holds_are_recorded_as_steps_and_released
        crashes_stop_when_too_many_threads_leak
        links_are_fast_after_the_last_fault
        crash_after_request_affects_only_the_sender
        slow_recoveries_do_not_use_up_the_time_limit
    };
    harness::run_simulated(TESTS)
}

fn start_trial(driver: StubDriver, scenario: &str) -> TrialRun {
    let scenario = scenario.parse().expect("the scenario is valid");
    TrialRun::start(driver, scenario, "Hunt")
}

fn slow_recoveries_do_not_use_up_the_time_limit() {
    let run = start_trial(
        StubDriver::default(),
        "2 servers, 1 client, 500 ms, uniform",
    );
    for _ in 0..4 {
        let recovery_time = Instant::now() + Duration::from_secs(45);
        run.assert_eventually(
            || Instant::now() > recovery_time,
            || "it is stuck".to_string(),
        );
    }
    run.finish();
}

/// A slow link must become fast again even if a server is down when the faults end. In this
/// scenario, at least one of the two servers is down most of the time.
fn links_are_fast_after_the_last_fault() {
    for _ in 0..3 {
        let scenario = "2 servers, 1 client, 500 ms, uniform: slow link, crash, slow restarts";
        let run = start_trial(StubDriver::default(), scenario);
        run.inject_faults(&|_| ());
        for (from, to) in [(0, 1), (1, 0)].repeat(10) {
            let started = Instant::now();
            let (server, _) = run
                .cluster
                .running_server::<StubDriver>(from)
                .expect("all servers are up");
            assert!(
                server.ends[to].call("Stub.Answer", &(), &mut ()),
                "an RPC failed after the faults had ended"
            );
            assert!(
                started.elapsed() < Duration::from_millis(10),
                "a call took {:?}",
                started.elapsed()
            );
        }
        run.finish();
    }
}

/// "Crash after a request" crashes only the server that sends a request. Both servers are set to
/// crash in that way, but only server 0 sends a request. Server 0 must crash and restart, and
/// server 1 must not.
fn crash_after_request_affects_only_the_sender() {
    let scenario = "2 servers, 1 client, 500 ms, uniform: 0.1 crash 0 after a request; 0.1 crash 1 \
                    after a request";
    let start_count = Arc::new(AtomicUsize::new(0));
    let driver = StubDriver {
        start_count: start_count.clone(),
        ..StubDriver::default()
    };
    let run = start_trial(driver, scenario);
    let (first, _) = run
        .cluster
        .running_server::<StubDriver>(0)
        .expect("all servers are up");
    let sends = harness::spawn("server 0 sends", move || {
        [50, 200, 200].map(|millis| {
            std::thread::sleep(Duration::from_millis(millis));
            first.ends[1].call("Stub.Answer", &(), &mut ())
        })
    });
    run.inject_faults(&|_| ());
    assert_eq!(
        start_count.load(Ordering::SeqCst),
        3,
        "total starts of both servers"
    );
    assert_eq!(
        sends.wait(),
        [true, false, false],
        "requests sent after the crash must fail"
    );
    run.finish();
}

/// Some trials hold no messages at all, so this runs trials until one does.
fn holds_are_recorded_as_steps_and_released() {
    let has_hold_step = || {
        let steps = harness::unsimulated(harness::record::recorded_steps);
        let mut actions = steps.as_slice().iter().map(|step| &step.act);
        actions.any(|action| matches!(action, Action::Decide(..)))
    };
    for _ in 0..50 {
        // This strategy has no progress checks, which the stubs would fail without server 0.
        let scenario = "3 servers, 1 client, 2000 ms, slow-places: adaptive";
        let run = start_trial(StubDriver::default(), scenario);
        let should_stop = Arc::new(AtomicBool::new(false));
        let caller = harness::spawn("caller", {
            let cluster = run.cluster.clone();
            let should_stop = should_stop.clone();
            move || {
                while !should_stop.load(Ordering::SeqCst) {
                    if let Some((server, _)) = cluster.running_server::<StubDriver>(0) {
                        server.ends[1].call("Stub.Answer", &(), &mut ());
                    }
                    std::thread::sleep(Duration::from_millis(1));
                }
            }
        });
        run.inject_faults(&|_| ());
        should_stop.store(true, Ordering::SeqCst);
        run.assert_eventually(
            || !caller.result().is_empty(),
            || "a message is still held".to_string(),
        );
        run.finish();
        if has_hold_step() {
            return;
        }
    }
    panic!("no trial recorded a hold");
}

const LEAKED_THREADS_PER_SERVER: usize = 10;

/// If killed servers leak their threads, as Go-style solutions may, the nemesis must stop crashing
/// servers once there are 300 threads. Without leaks, this scenario crashes and restarts all three
/// servers about thirty times.
fn crashes_stop_when_too_many_threads_leak() {
    let with_leaks = count_server_starts(LEAKED_THREADS_PER_SERVER);
    let without_leaks = count_server_starts(0);
    assert!(without_leaks > 75, "{without_leaks} starts without leaks");
    assert!(
        (30..=34).contains(&with_leaks),
        "{with_leaks} starts with leaks"
    );
}

/// Runs a trial in which each server leaks this many threads, and returns the number of server
/// starts.
fn count_server_starts(leaked_threads: usize) -> usize {
    let start_count = Arc::new(AtomicUsize::new(0));
    let is_finished = Arc::new(AtomicBool::new(false));
    let scenario = "3 servers, 1 client, 5000 ms, uniform: crash of all";
    let driver = StubDriver {
        leaked_threads,
        start_count: start_count.clone(),
        is_finished: is_finished.clone(),
    };
    let run = start_trial(driver, scenario);
    run.inject_faults(&|_| ());
    is_finished.store(true, Ordering::SeqCst);
    run.finish();
    start_count.load(Ordering::SeqCst)
}

#[derive(Default)]
struct StubDriver {
    /// The number of threads that each server starts and never stops when it is killed.
    leaked_threads: usize,
    start_count: Arc<AtomicUsize>,
    is_finished: Arc<AtomicBool>,
}

/// A server that always reports term 1. Server 0 always claims to be the leader.
struct StubServer {
    number: usize,
    ends: Vec<ClientEnd>,
}

impl labrpc::Receiver for StubServer {
    fn service(self: Arc<StubServer>) -> Service {
        Service::new("Stub").method("Answer", &self, |_: &StubServer, (): &(), (): &mut ()| ())
    }
}

impl NodeDriver for StubDriver {
    type Disk = ();
    type Server = Arc<StubServer>;

    fn copy((): &()) {}

    fn on_save((): &(), _before: impl Fn(), _after: impl Fn()) {}

    fn start(
        &self,
        number: usize,
        ends: Vec<ClientEnd>,
        _disk: Arc<()>,
        _incarnation: Incarnation,
    ) -> Arc<StubServer> {
        self.start_count.fetch_add(1, Ordering::SeqCst);
        for _ in 0..self.leaked_threads {
            let is_finished = self.is_finished.clone();
            labrpc::go(format!("server {number}: loop"), move || {
                while !is_finished.load(Ordering::SeqCst) {
                    std::thread::sleep(Duration::from_millis(50));
                }
            });
        }
        Arc::new(StubServer { number, ends })
    }

    fn services(server: &Arc<StubServer>) -> Server {
        let mut services = Server::new();
        services.add_service(make_service(server.clone()));
        services
    }

    fn state(server: &Arc<StubServer>) -> (u64, bool) {
        (1, server.number == 0)
    }

    fn kill(&self, _: &Arc<StubServer>) {}
}
