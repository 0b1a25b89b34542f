//! Tests that the hooks learn how late each message is. A process has only one set of hooks.

use labrpc::hooks::Hooks;
use labrpc::{Network, Server, Service};
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::{self, ThreadId};
use std::time::Duration;

/// Reports the thread of each delay.
struct DelayObserver(Sender<ThreadId>);

impl Hooks for DelayObserver {
    fn measures_delays(&self) -> bool {
        true
    }

    fn on_delay(&self, _delay: Duration) {
        // The receiver is gone once the test has ended.
        let _ = self.0.send(thread::current().id());
    }
}

#[test]
fn both_the_request_and_the_reply_report_their_delay() {
    let (sender, delays) = channel();
    labrpc::hooks::install(Box::leak(Box::new(DelayObserver(sender))));
    let (handler_sender, handler_thread) = channel();
    let handler = |sender: &Sender<ThreadId>, _: &(), _: &mut ()| {
        sender.send(thread::current().id()).unwrap();
    };
    let mut server = Server::new();
    server.add_service(Service::new("S").handler("M", &Arc::new(handler_sender), handler));
    let net = Network::new();
    net.add_server(0, server);
    let end = net.make_end("end");
    net.connect("end", 0);
    net.enable("end", true);

    assert!(end.call("S.M", &(), &mut ()));
    let threads = Vec::from_iter(delays.try_iter());
    assert!(threads.contains(&handler_thread.recv().unwrap()));
    assert!(threads.contains(&thread::current().id()));
}
