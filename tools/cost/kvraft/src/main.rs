//! `make cost`: what the key/value service costs.

#[path = "../../../../kvraft/tests/servers.rs"]
mod servers;

use kvraft::make_clerk;
use servers::KvServers;
use std::process::ExitCode;

fn main() -> ExitCode {
    cost::main("kvraft", &("cost_kvraft", cost_kvraft))
}

/// The size of Raft's state, in bytes, at which servers take snapshots. The logs are long enough to be worth sending as a whole.
const MAXRAFTSTATE: usize = 10_000;

fn cost_kvraft() {
    let maxraftstate = cost::takes_snapshots().then_some(MAXRAFTSTATE);
    cost::measure(KvServers { maxraftstate }, |cluster| {
        let (number, ends) = cluster.make_client();
        cluster.link_client(number, 0..cluster.n, true);
        let mut clerk = make_clerk(ends);
        let key = number.to_string();
        // The values do not grow, so what grows is the solution's.
        Box::new(move |i| {
            if i % 2 == 0 {
                clerk.put(&key, &format!("{i:0100}"))
            } else {
                _ = clerk.get(&key)
            }
        })
    });
}
