//! Samples that outlast the harness's delays of ten seconds.

use super::LONG_WAIT;
use harness::record::{self, OpKind};
use labrpc::Network;
use std::thread::sleep;
use std::time::Duration;

/// Blocks the recording, so that the report of a timeout is as slow as on an overloaded machine.
pub fn reports_slowly() {
    record::with_rpcs(|_, _| sleep(Duration::from_secs(13)));
    sleep(LONG_WAIT);
}

/// Runs operations that each finish soon after they count as stuck.
pub fn is_stuck_for_a_while() {
    loop {
        let operation = harness::begin_operation("client 1", OpKind::Get("x".to_string()));
        eprintln!("the operation has begun");
        sleep(Duration::from_secs(14));
        operation.returned("");
        eprintln!("the operation has finished");
    }
}

pub fn waits_for_a_stuck_handler() {
    with_stuck_handler(|| ());
}

/// Blocks all backtraces, so that the warning about a stuck handler is as slow as on an overloaded
/// machine. It is still unfinished ten seconds after the time limit.
pub fn warns_slowly() {
    with_stuck_handler(|| {
        backtrace::trace(|_| {
            sleep(Duration::from_secs(32));
            false
        });
    });
}

/// Starts a client's call that never returns, runs `meanwhile`, and then hangs.
fn with_stuck_handler(meanwhile: fn()) {
    let net = Network::new();
    let [(server, end), _] = super::start_locking_servers(&net);
    record::register_server_endpoint("to 0", 1);
    // No thread holds the lock, so the wait has no diagnosis.
    std::mem::forget(server.0.lock());
    let _operation = harness::begin_operation("client 1", OpKind::Get("x".to_string()));
    labrpc::go("client 1", move || {
        end.call("Sample.Touch", &(), &mut 0_u64);
    });
    meanwhile();
    sleep(LONG_WAIT);
}
