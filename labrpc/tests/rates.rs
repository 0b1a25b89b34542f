//! Checks the network's delays and loss rates against those of `ProcessReq` in `labrpc.go`.

mod support;

use labrpc::hooks::{Body, Hooks, Rpc};
use labrpc::{Latency, Network, Service};
use parking_lot::Mutex;
use std::io::{self, Write};
use std::panic;
use std::sync::{Arc, mpsc};
use std::time::Duration;

const CALL_COUNT: usize = 300_000;
const SEED: u64 = 1;

/// This is a single test, because only a process's first simulation is sure to be repeatable.
#[test]
fn rates_are_those_of_go() {
    run_with_fixed_seed(|| {
        a_reliable_network_neither_loses_nor_delays();
        an_unreliable_network_loses_one_message_in_ten_and_delays_requests();
        reordering_delays_two_replies_in_three_by_at_least_200_ms();
        timeouts_are_up_to_99_ms_or_6999_ms_with_long_delays();
        latencies_cover_the_usual_range();
        stragglers_occur_at_the_configured_rate();
    });
}

/// Runs `test` in the simulator, whose seed determines the numbers that labrpc draws from `rand`.
/// On a platform without the simulator, those numbers are random.
fn run_with_fixed_seed(test: fn()) {
    if !sim::SUPPORTED {
        return test();
    }
    let options = sim::Options {
        seed: SEED,
        strategy: sim::Strategy::default(),
        trace: None,
        sites: None,
        switcher: sim::Switcher::default(),
        hooks: sim::Hooks {
            describe: || None,
            runs_server: |_| false,
            fail: exit_with_error,
            self_test_note: || None,
            overflown: |_| exit_with_error("a stack overflowed"),
            places: |_| String::new(),
        },
    };
    let (sender, results) = mpsc::channel();
    sim::run(options, "rates", move || {
        let result = panic::catch_unwind(test);
        sender.send(result).expect("the receiver is alive");
    });
    if let Err(payload) = results.recv().expect("the test has ended") {
        panic::resume_unwind(payload);
    }
}

fn exit_with_error(message: &str) -> ! {
    // The test runner would capture `eprintln!`, and lose it at the exit.
    let _ = writeln!(io::stderr(), "{message}");
    std::process::exit(1)
}

/// The delay of each message on one network, in milliseconds.
#[derive(Default)]
struct Delays {
    requests: Vec<f64>,
    replies: Vec<f64>,
    timeouts: Vec<f64>,
}

/// Records each message's delay, and then delivers the message without it.
struct SkipDelays;

impl Hooks for SkipDelays {
    fn carry(&self, rpc: Arc<dyn Rpc>, body: Body, delay: Option<Duration>) {
        let attachment = rpc.attachment().expect("`measure` attaches a value");
        let delays: &Mutex<Delays> = attachment.downcast_ref().expect("it attaches the delays");
        let ms = delay.unwrap_or_default().as_nanos() as f64 / 1e6;
        match body {
            Body::Request(_) => delays.lock().requests.push(ms),
            Body::Reply(_) => delays.lock().replies.push(ms),
            Body::Failure(_) => delays.lock().timeouts.push(ms),
        }
        rpc.deliver(body, None);
    }
}

/// Makes many calls through the endpoint "e" of a network that `configure` has set up.
fn measure(configure: impl FnOnce(&Network)) -> Delays {
    labrpc::hooks::install(&SkipDelays);
    let net = Network::new();
    let delays = Arc::new(Mutex::new(Delays::default()));
    net.attach(delays.clone());
    let ping = |(): &(), (): &(), (): &mut ()| ();
    let service = Service::new("Node").method("Ping", &Arc::new(()), ping);
    let end = support::add_server(&net, "e", service);
    configure(&net);
    for _ in 0..CALL_COUNT {
        end.call("Node.Ping", &(), &mut ());
    }
    std::mem::take(&mut *delays.lock())
}

/// Asserts that `hits` in `total` is within 0.5 percentage points of `rate`. In these tests, that
/// is more than five standard deviations.
fn assert_rate(hits: usize, total: usize, rate: f64) {
    let measured = hits as f64 / total as f64;
    assert!((measured - rate).abs() < 0.005, "{measured}, not {rate}");
}

/// Asserts that the delays stay within `min..=max`, come near both, and have about this mean.
fn assert_delays(delays: &[f64], min: f64, max: f64, mean: f64) {
    let lowest = delays.iter().copied().fold(f64::MAX, f64::min);
    let highest = delays.iter().copied().fold(0.0, f64::max);
    let measured_mean = delays.iter().sum::<f64>() / delays.len() as f64;
    let span = max - min;
    assert!(min <= lowest && lowest < min + span / 500.0, "{lowest}");
    assert!(highest <= max && highest > max - span / 500.0, "{highest}");
    assert!(
        (measured_mean - mean).abs() < span / 100.0,
        "{measured_mean}"
    );
}

fn only_positive(delays: &[f64]) -> Vec<f64> {
    delays.iter().copied().filter(|ms| *ms > 0.0).collect()
}

fn a_reliable_network_neither_loses_nor_delays() {
    let delays = measure(|_| ());
    assert_eq!(delays.requests, vec![0.0; CALL_COUNT]);
    assert_eq!(delays.replies, vec![0.0; CALL_COUNT]);
}

fn an_unreliable_network_loses_one_message_in_ten_and_delays_requests() {
    let delays = measure(|net| net.reliable(false));
    assert_rate(delays.requests.len(), CALL_COUNT, 0.9);
    assert_rate(delays.replies.len(), delays.requests.len(), 0.9);
    assert_delays(&delays.requests, 0.0, 26.0, 13.0);
    assert!(only_positive(&delays.replies).is_empty());
}

fn reordering_delays_two_replies_in_three_by_at_least_200_ms() {
    let delayed = only_positive(&measure(|net| net.long_reordering(true)).replies);
    assert_rate(delayed.len(), CALL_COUNT, 2.0 / 3.0);
    // The delay is 200 + rand(1 + rand(2000)). The second term is uniform below a uniform bound, so
    // it averages a quarter of 2000.
    let mean = delayed.iter().sum::<f64>() / delayed.len() as f64;
    assert!((mean - 699.75).abs() < 10.0, "{mean}");
    assert!(delayed.iter().all(|ms| (200.0..2200.0).contains(ms)));
    assert!(delayed.contains(&200.0) && delayed.iter().any(|ms| *ms > 2100.0));
}

fn timeouts_are_up_to_99_ms_or_6999_ms_with_long_delays() {
    for (has_long_delays, max) in [(false, 99.0), (true, 6999.0)] {
        let delays = measure(|net| {
            net.long_delays(has_long_delays);
            net.enable("e", false);
        });
        assert_delays(&delays.timeouts, 0.0, max, max / 2.0);
    }
}

fn latencies_cover_the_usual_range() {
    let latency = Latency {
        usual: Some(Duration::from_millis(1)..=Duration::from_millis(3)),
        ..Latency::default()
    };
    let delays = measure(|net| net.latency(latency));
    assert_delays(&delays.requests, 1.0, 3.0, 2.0);
    assert_delays(&delays.replies, 1.0, 3.0, 2.0);
}

fn stragglers_occur_at_the_configured_rate() {
    let latency = Latency {
        stragglers: Some((4, Duration::from_millis(500))),
        ..Latency::default()
    };
    let stragglers = only_positive(&measure(|net| net.latency(latency)).requests);
    assert_rate(stragglers.len(), CALL_COUNT, 0.25);
    assert_delays(&stragglers, 0.0, 500.0, 250.0);
}
