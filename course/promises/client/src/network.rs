//! labrpc.

use crossbeam_channel::unbounded;
use labrpc::{ClientEnd, Latency, Network, Receiver, Server, Service, make_service};
use labrpc::{TaskName, current_task, go};
use std::sync::Arc;
use std::time::Duration;

struct Greeter;

impl Greeter {
    fn greet(&self, args: &String, reply: &mut String) {
        *reply = format!("hello, {args}");
    }
}

impl Receiver for Greeter {
    fn service(self: Arc<Self>) -> Service {
        Service::new("Greeter").method("Greet", &self, Self::greet).method(
            "Add",
            &self,
            |_, a: &(u8, u8), sum: &mut u8| {
                *sum = a.0 + a.1;
            },
        )
    }
}

pub fn main() {
    calls();
    tasks();
}

fn calls() {
    let net = Network::new();
    let mut server = Server::new();
    server.add_service(make_service(Arc::new(Greeter)));
    net.add_server("s", server);
    let end: ClientEnd = net.make_end("client");
    net.connect("client", "s");
    net.enable("client", true);

    let mut reply = String::new();
    assert!(end.call("Greeter.Greet", &"Raft".to_string(), &mut reply) && reply == "hello, Raft");
    assert!(end.clone().call("Greeter.Greet", "you", &mut reply) && reply == "hello, you");
    assert_eq!(end.go::<_, u8>("Greeter.Add", &(1u8, 2u8)).recv(), Ok(Some(3)));
    let (done, replies) = unbounded();
    for i in 0..2u8 {
        end.go_to("Greeter.Add", &(i, i), &done, move |sum: Option<u8>| (i, sum));
    }
    let mut sums = [replies.recv().unwrap(), replies.recv().unwrap()];
    sums.sort();
    assert_eq!(sums, [(0, Some(0)), (1, Some(2))]);
    assert_eq!((net.get_count("s"), net.get_total_count()), (5, 5));

    net.reliable(false);
    net.long_reordering(true);
    net.long_delays(true);
    for yes in [true, false] {
        net.reliable(yes);
        net.long_reordering(!yes);
        net.long_delays(!yes);
    }
    net.reliable(true);
    net.long_reordering(false);
    let ms = Duration::from_millis;
    net.latency(Latency {
        usual: Some(ms(1)..=ms(2)),
        stragglers: Some((4, ms(3))),
        stalls: Some((4, ms(1))),
    });
    assert!(end.call("Greeter.Greet", "you", &mut reply));
    net.latency(Latency::default());

    // Any value that can be displayed is a name.
    let numbered = net.make_end(7);
    net.connect(7, 8);
    assert!(!numbered.call("Greeter.Greet", "you", &mut reply), "the end is disabled");
    net.enable("client", false);
    net.enable("client", true);
    net.delete_server("s");
    assert!(!end.call("Greeter.Greet", "you", &mut reply));
    net.cleanup();
    assert!(!end.call("Greeter.Greet", "you", &mut reply));
    drop(Network::default());
}

fn tasks() {
    let (told, tells) = unbounded();
    for (i, name) in
        [TaskName::from("server 2: ticker"), "client 3".into(), format!("server {}: x", 4).into()]
            .into_iter()
            .enumerate()
    {
        let told = told.clone();
        go(name, move || told.send((i, current_task())).unwrap());
    }
    go("a literal", || {});
    go("a string".to_string(), || {});
    let mut names: Vec<(usize, Option<TaskName>)> = (0..3).map(|_| tells.recv().unwrap()).collect();
    names.sort_by_key(|(i, _)| *i);
    let ticker = TaskName::OfServer { server: 2, purpose: "ticker".into() };
    assert_eq!(names[0].1, Some(ticker.clone()));
    assert_eq!(names[1].1, Some(TaskName::Other("client 3".into())));
    assert_eq!(names[2].1.as_ref().and_then(TaskName::server), Some(4));
    assert_eq!(
        (ticker.to_string(), String::from(ticker.clone())),
        ("server 2: ticker".into(), "server 2: ticker".into())
    );
    let handler = TaskName::Handler { server: "1".into(), svc_meth: "Raft.X".into() };
    assert_eq!(handler.to_string(), "server 1: Raft.X handler");
    assert!(current_task().is_none());
}
