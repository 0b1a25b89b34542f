//! What a hunted run does to its servers. The servers here do nothing but answer.

use hunt::{Host, Life, Run};
use labrpc::{ClientEnd, Server, Service, make_service};
use parking_lot::Mutex;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    harness::run_with_simulated(
        &[],
        &[
            (
                "crashes_end_when_threads_are_left",
                crashes_end_when_threads_are_left,
            ),
            (
                "links_are_fast_after_the_last_fault",
                links_are_fast_after_the_last_fault,
            ),
            (
                "a_step_crashes_a_server_when_it_sends",
                a_step_crashes_a_server_when_it_sends,
            ),
        ],
    )
}

/// Most of the time at least one of the two servers is down, also when the last fault ends. Its link was slow before.
fn links_are_fast_after_the_last_fault() {
    for _ in 0..3 {
        let scenario = "2 servers, 1 client, 500 ms, uniform: slow link, crash, slow restarts";
        let run = Run::begin(
            Idlers::default(),
            scenario.parse().expect("it is a scenario"),
            "Hunt",
        );
        run.disturb();
        for (from, to) in [(0, 1), (1, 0)].repeat(10) {
            let begun = Instant::now();
            let (server, _) = run.cluster.living::<Idlers>(from).expect("all servers run");
            assert!(
                server.ends[to].call("Idler.Answer", &(), &mut ()),
                "the network is calm"
            );
            assert!(
                begun.elapsed() < Duration::from_millis(10),
                "a call took {:?}",
                begun.elapsed()
            );
        }
        run.end();
    }
}

/// Both servers are to crash after a request. Only one sends any, and it starts again.
fn a_step_crashes_a_server_when_it_sends() {
    let scenario = "2 servers, 1 client, 500 ms, uniform: 0.1 crash 0 after a request; 0.1 crash 1 after a request";
    let lives = Arc::new(AtomicUsize::new(0));
    let host = Idlers {
        lives: lives.clone(),
        ..Idlers::default()
    };
    let run = Run::begin(host, scenario.parse().expect("it is a scenario"), "Hunt");
    let (first, _) = run.cluster.living::<Idlers>(0).expect("all servers run");
    let sends = harness::spawn("server 0 sends", move || {
        [50, 200, 200].map(|millis| {
            std::thread::sleep(Duration::from_millis(millis));
            first.ends[1].call("Idler.Answer", &(), &mut ())
        })
    });
    run.disturb();
    assert_eq!(lives.load(Ordering::SeqCst), 3, "lives of the two servers");
    assert_eq!(
        sends.wait(),
        [true, false, false],
        "what it sends after its crash reaches nobody"
    );
    run.end();
}

const THREADS_PER_SERVER: usize = 10;

/// All three servers crash, and start again, some thirty times. Those of Go may leave their threads running: the hunt stops after 300
/// threads.
fn crashes_end_when_threads_are_left() {
    let [with_threads, without] = [THREADS_PER_SERVER, 0].map(lives);
    assert!(
        without > 75,
        "{without} lives of servers that leave no threads"
    );
    assert!(
        (30..=34).contains(&with_threads),
        "{with_threads} lives of servers that leave threads"
    );
}

/// How many times servers are started in a run, if each leaves so many threads.
fn lives(threads: usize) -> usize {
    let lives = Arc::new(AtomicUsize::new(0));
    let over = Arc::new(AtomicBool::new(false));
    let scenario = "3 servers, 1 client, 5000 ms, uniform: crash of all"
        .parse()
        .expect("it is a scenario");
    let run = Run::begin(
        Idlers {
            threads,
            lives: lives.clone(),
            over: over.clone(),
        },
        scenario,
        "Hunt",
    );
    run.disturb();
    over.store(true, Ordering::SeqCst);
    run.end();
    lives.load(Ordering::SeqCst)
}

#[derive(Default)]
struct Idlers {
    /// How many threads each server leaves.
    threads: usize,
    lives: Arc<AtomicUsize>,
    over: Arc<AtomicBool>,
}

/// Number 0 leads.
struct Idler {
    number: usize,
    ends: Vec<ClientEnd>,
}

impl labrpc::Receiver for Idler {
    fn service(self: Arc<Idler>) -> Service {
        Service::new("Idler").method("Answer", &self, |_: &Idler, (): &(), (): &mut ()| ())
    }
}

impl Host for Idlers {
    type Disk = Mutex<()>;
    type Server = Arc<Idler>;

    fn copy(_disk: &Mutex<()>) -> Mutex<()> {
        Mutex::default()
    }

    fn on_save(
        _: &Mutex<()>,
        _: impl Fn() + Send + Sync + 'static,
        _: impl Fn() + Send + Sync + 'static,
    ) {
    }

    fn start(
        &self,
        number: usize,
        ends: Vec<ClientEnd>,
        _disk: Arc<Mutex<()>>,
        _life: Life,
    ) -> Arc<Idler> {
        self.lives.fetch_add(1, Ordering::SeqCst);
        for _ in 0..self.threads {
            let over = self.over.clone();
            labrpc::go(format!("server {number}: loop"), move || {
                while !over.load(Ordering::SeqCst) {
                    std::thread::sleep(Duration::from_millis(50));
                }
            });
        }
        Arc::new(Idler { number, ends })
    }

    fn services(server: &Arc<Idler>) -> Server {
        let mut services = Server::new();
        services.add_service(make_service(server.clone()));
        services
    }

    fn state(server: &Arc<Idler>) -> (u64, bool) {
        (1, server.number == 0)
    }

    fn kill(&self, _: &Arc<Idler>) {}
}
