//! A hang whose analysis never finishes, because decoding one of its requests spins.

use super::{LONG_WAIT, add_server, connect_endpoint};
use harness::record::{self, OpKind, Sender};
use labrpc::{Network, Service};
use serde::{Deserialize, Deserializer, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;

static IS_HANDLED: AtomicBool = AtomicBool::new(false);

#[derive(Serialize)]
#[serde(transparent)]
struct Args(u64);

impl<'de> Deserialize<'de> for Args {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Args, D::Error> {
        if IS_HANDLED.load(Ordering::Relaxed) {
            eprintln!("the analysis has begun");
            loop {
                std::hint::spin_loop();
            }
        }
        u64::deserialize(deserializer).map(Args)
    }
}

fn handle((): &(), _: &Args, _: &mut u64) {
    IS_HANDLED.store(true, Ordering::Relaxed);
    sleep(LONG_WAIT);
}

pub fn has_an_endless_analysis() {
    let net = Network::new();
    let service = Service::new("Sample").method("Get", &Arc::new(()), handle);
    add_server(&net, 0, service);
    record::set_server_count(1);
    record::server_started(0);
    record::with_rpcs(|rpcs, _| rpcs.register_endpoint("end", Sender::client("client 1")));
    let end = connect_endpoint(&net, "end", 0);
    let _operation = harness::begin_operation("client 1", OpKind::Get("x".to_string()));
    end.call("Sample.Get", &Args(1), &mut 0_u64);
}
