//! The runs to explain. At scale 1, each runaway run lasts for a test's time limit of 120 s.

use crate::scripted_cluster::{FOLLOWERS, LEADER, PutArgs, SERVER_COUNT, ScriptedCluster};
use history::History;
use linearizability::{KvInput, KvOp};
use std::time::Duration;

const TIME_LIMIT: Duration = Duration::from_secs(120);

/// A kind of failed run.
#[derive(Clone, Copy)]
pub struct Run {
    pub name: &'static str,
    /// Records the run at the given scale.
    pub record: fn(&mut ScriptedCluster, u32),
}

pub const RUNS: &[Run] = &[
    Run {
        name: "repeated-command",
        record: repeat_command,
    },
    Run {
        name: "endless-elections",
        record: hold_endless_elections,
    },
    Run {
        name: "short-terms",
        record: commit_once_per_term,
    },
    Run {
        name: "rejected-appends",
        record: reject_appends,
    },
    Run {
        name: "rejected-requests",
        record: reject_requests,
    },
    Run {
        name: "huge-value",
        record: repeat_huge_value,
    },
    Run {
        name: "waiting-handlers",
        record: leave_handlers_waiting,
    },
    Run {
        name: "long-history",
        record: hang_after_many_puts,
    },
    Run {
        name: "late-wrong-get",
        record: lose_write_after_many_puts,
    },
    Run {
        name: "early-wrong-get",
        record: lose_write_in_checked_history,
    },
];

/// Runs `count` rounds within the time limit, and does so `scale` times.
fn repeat(
    cluster: &mut ScriptedCluster,
    count: u32,
    scale: u32,
    round: impl Fn(&mut ScriptedCluster, u32),
) {
    for number in 0..count * scale {
        round(cluster, number);
        cluster.sleep_until(TIME_LIMIT / count * (number + 1));
    }
}

/// The leader commits the write, but every server rejects it.
fn commit_and_reject(cluster: &mut ScriptedCluster, put: &PutArgs) {
    for server in 0..SERVER_COUNT {
        let request = cluster.send_put(put, server);
        cluster.call_start(put, server, request);
        if server == LEADER {
            cluster.commit(put);
        }
        cluster.reject_put(request);
    }
}

fn repeat_command(cluster: &mut ScriptedCluster, scale: u32) {
    let put = cluster.begin_put("x");
    repeat(cluster, 6000, scale, |cluster, _| {
        commit_and_reject(cluster, &put)
    });
}

fn repeat_huge_value(cluster: &mut ScriptedCluster, scale: u32) {
    let put = cluster.begin_put(&"x".repeat(1_000_000 * scale as usize));
    repeat(cluster, 100, 1, |cluster, _| {
        commit_and_reject(cluster, &put)
    });
}

/// Each server times out every 400 ms, and gets no vote.
fn hold_endless_elections(cluster: &mut ScriptedCluster, scale: u32) {
    let put = cluster.begin_put("x");
    repeat(cluster, 1400, scale, |cluster, round| {
        let candidate = round as usize % SERVER_COUNT;
        cluster.hold_election(candidate, false);
        let request = cluster.send_put(&put, candidate);
        cluster.reject_put(request);
    });
}

/// Elections never stop, but each of them has a winner.
fn commit_once_per_term(cluster: &mut ScriptedCluster, scale: u32) {
    let put = cluster.begin_put("x");
    repeat(cluster, 700, scale, |cluster, _| {
        cluster.hold_election(LEADER, true);
        commit_and_reject(cluster, &put);
    });
}

/// The leader retries every 2 ms, and never backs up.
fn reject_appends(cluster: &mut ScriptedCluster, scale: u32) {
    let put = cluster.begin_put("x");
    let request = cluster.send_put(&put, LEADER);
    cluster.call_start(&put, LEADER, request);
    repeat(cluster, 60_000, scale, |cluster, _| {
        for follower in FOLLOWERS {
            cluster.append(&put, follower, false);
        }
    });
}

/// A clerk retries without a pause, which fills the recording.
fn reject_requests(cluster: &mut ScriptedCluster, scale: u32) {
    let put = cluster.begin_put("x");
    repeat(cluster, 150_000, scale, |cluster, _| {
        for follower in FOLLOWERS {
            let request = cluster.send_put(&put, follower);
            cluster.call_start(&put, follower, request);
            cluster.reject_put(request);
        }
    });
}

/// One clerk's handlers block before they call `start`, and another's afterward. Both clerks time
/// out and retry.
fn leave_handlers_waiting(cluster: &mut ScriptedCluster, scale: u32) {
    let unstarted = cluster.begin_put("x");
    let started = cluster.begin_put("y");
    repeat(cluster, 3000, scale, |cluster, _| {
        cluster.send_put(&unstarted, LEADER);
        let request = cluster.send_put(&started, LEADER);
        cluster.call_start(&started, LEADER, request);
        cluster.commit(&started);
    });
}

/// A fast solution completes as many operations as in a whole real-time test, and then hangs.
fn hang_after_many_puts(cluster: &mut ScriptedCluster, scale: u32) {
    for number in 0..40_000 * scale {
        cluster.put(&nth_value(number));
    }
    let put = cluster.begin_put("last");
    let request = cluster.send_put(&put, LEADER);
    cluster.call_start(&put, LEADER, request);
    cluster.commit(&put);
    cluster.sleep_until(TIME_LIMIT);
}

/// An ordinary failure of a fast solution in real time. A get misses the last of many puts.
fn lose_write_after_many_puts(cluster: &mut ScriptedCluster, scale: u32) {
    let count = 50_000 * scale;
    for number in 0..=count {
        cluster.put(&nth_value(number));
    }
    record::set_failure_focus(record::Focus::Operation(cluster.get(&nth_value(count - 1))));
}

/// A test of linearizability, in which gets soon go wrong. Its length should not matter.
fn lose_write_in_checked_history(cluster: &mut ScriptedCluster, scale: u32) {
    const FIRST_LOST_PUT: u32 = 50;
    let history = History::new();
    let input = |op, value| KvInput {
        op,
        key: "k".to_string(),
        value,
    };
    for number in 0..1500 * scale {
        history.record_pending(0, input(KvOp::Put, nth_value(number)), |put| {
            (String::new(), cluster.put(&put.value))
        });
        let result = nth_value(number.min(FIRST_LOST_PUT - 1));
        history.record_pending(0, input(KvOp::Get, String::new()), |_| {
            (result.clone(), cluster.get(&result))
        });
        if history.has_violation() {
            break;
        }
    }
    eprintln!("{}", history.explain());
}

fn nth_value(number: u32) -> String {
    format!("x 0 {number} y")
}
