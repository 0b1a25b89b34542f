//! Checks that code which blocks in a `Drop` or in a closure does not hold up the network.

mod support;

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use labrpc::{ClientEnd, Latency, Network, Service};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// Only a test that fails waits this long.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A server whose `Drop` reports that it has begun, and then blocks until `release` is closed.
struct SlowToDrop {
    dropping: Sender<()>,
    release: Receiver<()>,
}

impl Drop for SlowToDrop {
    fn drop(&mut self) {
        let _ = self.dropping.send(());
        let _ = self.release.recv();
    }
}

fn add_server<R: Send + Sync + 'static>(net: &Network, name: &str, receiver: R) -> ClientEnd {
    let ping = |_: &R, (): &(), (): &mut ()| ();
    let service = Service::new("Node").method("Ping", &Arc::new(receiver), ping);
    support::add_server(net, name, service)
}

fn set_latency(net: &Network, latency: Duration) {
    net.latency(Latency {
        usual: Some(latency..=latency),
        ..Latency::default()
    });
}

#[test]
fn a_drop_that_blocks_does_not_stop_the_timer() {
    // A failure must not wait for the timer thread, so the network is never dropped.
    let net: &Network = Box::leak(Box::default());
    set_latency(net, Duration::from_millis(20));
    let (dropping, has_begun) = unbounded();
    let (_release, release) = bounded(0);
    let slow = add_server(net, "slow", SlowToDrop { dropping, release });
    let other = add_server(net, "other", ());

    // The server is deleted while one request for it is in the timer's queue.
    let pending = slow.go::<(), ()>("Node.Ping", &());
    thread::spawn(|| net.delete_server("slow"));
    has_begun
        .recv_timeout(TIMEOUT)
        .expect("the server is dropped");

    let (sender, replies) = unbounded();
    thread::spawn(move || sender.send(other.call("Node.Ping", &(), &mut ())));
    assert_eq!(replies.recv_timeout(TIMEOUT), Ok(true));
    assert!(pending.recv_timeout(TIMEOUT).is_ok());
}

/// Calls `go_to`, and asserts that the RPC fails and that another thread runs the closure.
fn assert_failure_is_reported_elsewhere(end: &ClientEnd) {
    let (done, results) = unbounded();
    end.go_to("Node.Ping", &(), &done, |reply: Option<()>| {
        (reply, thread::current().id())
    });
    let (reply, thread) = results.recv_timeout(TIMEOUT).expect("the closure runs");
    assert_eq!(reply, None);
    assert_ne!(thread, thread::current().id());
}

#[test]
fn go_to_runs_its_closure_on_another_thread_after_cleanup() {
    let net = Network::new();
    let end = add_server(&net, "s", ());
    net.cleanup();
    assert_failure_is_reported_elsewhere(&end);
}

#[test]
fn go_to_runs_its_closure_on_another_thread_if_a_tap_drops_the_request() {
    let net = rpc_hooks::make_faulty_network();
    set_latency(&net, Duration::from_millis(1));
    net.tap(|message, _| drop(message));
    assert_failure_is_reported_elsewhere(&add_server(&net, "s", ()));
}

#[test]
fn a_thread_is_not_idle_while_it_runs_a_closure() {
    let net = Network::new();
    let end = add_server(&net, "s", ());
    let (done, results) = unbounded();
    end.go_to("Node.Ping", &(), &done, |_: Option<()>| {
        let me = Some(thread::current().id());
        let task = labrpc::running().into_iter().find(|task| task.thread == me);
        task.map(|task| task.name.to_string())
    });
    let task = results.recv_timeout(TIMEOUT).expect("the closure runs");
    assert_eq!(task.as_deref(), Some("server s: Node.Ping handler"));
}

#[test]
fn a_closure_may_drop_the_network() {
    // With latency the closure runs on the timer thread, and otherwise on the handler's.
    for latency in [Some(Duration::from_millis(1)), None] {
        let net = Network::new();
        if let Some(latency) = latency {
            set_latency(&net, latency);
        }
        let (dropping, has_begun) = unbounded();
        let (_release, release) = bounded(0);
        let end = add_server(&net, "s", SlowToDrop { dropping, release });
        net.long_delays(true);
        let pending = net.make_end("disabled").go::<(), ()>("Node.Ping", &());

        let (done, _results) = unbounded();
        end.go_to("Node.Ping", &(), &done, move |_: Option<()>| drop(net));
        has_begun
            .recv_timeout(TIMEOUT)
            .expect("the server is dropped");
        assert_eq!(pending.recv_timeout(TIMEOUT), Ok(None));
    }
}

#[test]
fn a_network_keeps_its_counts_after_cleanup() {
    let net = Network::new();
    let end = add_server(&net, "s", ());
    assert!(end.call("Node.Ping", &(), &mut ()));
    for _ in 0..2 {
        net.cleanup();
        assert!(!end.call("Node.Ping", &(), &mut ()));
        assert_eq!(net.get_count("s"), 1);
        assert_eq!(net.get_sent_count("s"), 1);
        assert_eq!(net.get_total_count(), 1);
    }

    // As in Go, the network can still be changed, but carries no calls.
    net.reliable(false);
    net.long_delays(true);
    net.long_reordering(true);
    net.enable("s", false);
    net.delete_server("s");
    assert!(!add_server(&net, "late", ()).call("Node.Ping", &(), &mut ()));
    assert_eq!(net.get_count("late"), 0);
}
