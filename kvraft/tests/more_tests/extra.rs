//! Extra tests for Lab 3, which find bugs that the Go lab's tests miss.

use super::{ELECTION_TIMEOUT, MAXRAFTSTATE, describe_wrong_value, spawn_clients};
use crate::appends::{check_appends, nth};
use crate::config::{Client, Config, make_config};
use rand::RngExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// An append must take effect only once, even if the log contains it twice.
///
/// The leader is cut off before it commits the append, and the client retries at the new leader.
/// The new leader already has the first copy in its log. It can commit that copy only together with
/// an entry from its own term, and that entry is the second copy.
///
/// A correct solution passes even if the old leader steps down in its minority, because the clerk
/// retries until a leader replies.
#[test]
pub fn test_append_outlives_its_leader_extra() {
    let cfg = make_config(5, false, None);
    let mut ck = cfg.make_client(&cfg.all());
    let mut client = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): an append that outlives its leader happens once");
    // A clerk may open a session with its first request, so the append must not be the first.
    client.put("k", "");

    // With three followers down, the leader adds the append to its log but cannot commit it.
    let leader = wait_for_leader(&cfg);
    let [successor, a, b, c] = [1, 2, 3, 4].map(|i| (leader + i) % 5);
    for i in [a, b, c] {
        cfg.shutdown_server(i);
    }
    let number = client.number;
    cfg.disconnect_client(number, &[a, b, c]);
    let append = harness::spawn_client(format!("client {number}"), move || {
        client.append("k", &nth(0, 0))
    });
    sleep(ELECTION_TIMEOUT);

    // Form a majority in which only the remaining follower can be elected, because the other two
    // servers lack the append.
    cfg.disconnect_client(number, &[leader]);
    for i in [a, b] {
        cfg.start_server(i);
    }
    cfg.partition(&[successor, a, b], &[leader, c]);
    cfg.connect_client(number, &[a, b]);
    append.wait();

    // Heal the partition, because the clerk may try the old leader first. The paper allows that
    // server to consider itself the leader, and never reply, for as long as it is isolated.
    cfg.connect_all();
    check_appends(&ck.get("k"), &[1]);

    cfg.end();
}

/// An operation must not wait for the next heartbeat (MIT: `TestSpeed3A`).
///
/// A leader sends a heartbeat about every 100 ms, and the average operation may take a third of
/// that time. The test is always simulated, because it measures time.
///
/// Only the average counts, so a correct solution passes even if it batches commands for a few
/// milliseconds or an election intervenes.
#[test(simulated)]
pub fn test_speed_extra() {
    const OPERATION_COUNT: usize = 200;
    const MAX_MEAN_LATENCY: Duration = Duration::from_micros(100_000 / 3);
    let cfg = make_config(3, false, None);
    let mut ck = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): operations do not wait for heartbeats");

    // Wait for the first leader.
    ck.put("x", "");
    let start_time = Instant::now();
    for seq in 0..OPERATION_COUNT {
        ck.append("x", &nth(0, seq));
    }
    let append_latency = start_time.elapsed() / OPERATION_COUNT as u32;
    let start_time = Instant::now();
    for _ in 0..OPERATION_COUNT {
        ck.get("x");
    }
    let get_latency = start_time.elapsed() / OPERATION_COUNT as u32;
    check_appends(&ck.get("x"), &[OPERATION_COUNT]);
    for (operation, time) in [("append", append_latency), ("get", get_latency)] {
        assert!(
            time <= MAX_MEAN_LATENCY,
            "operations are too slow: the average {operation} took {time:.1?}\n  \
             the limit is {MAX_MEAN_LATENCY:.1?}, a third of the heartbeat interval\n  \
             help: send new entries and client replies immediately, without waiting for a \
             heartbeat or a polling loop"
        );
    }

    cfg.end();
}

/// Whichever minority is disconnected, the other servers must keep serving requests without losing
/// an acknowledged write. With `--require-failover`, the grader ends every test with this check.
///
/// A correct solution passes, because each majority gets twice the time that the lab allows for an
/// election.
#[test]
pub fn test_any_majority_extra() {
    let cfg = make_config(5, false, None);
    cfg.begin("Test (extra): any majority goes on with all that clients were told");
    if let Err(reason) = cfg.check_each_majority(1) {
        panic!("{reason}");
    }
    cfg.end();
}

/// A server's persisted state must be consistent after every single save. For example, if a server
/// saves its trimmed log first and the snapshot a moment later, a crash between the two saves loses
/// the start of the log.
///
/// In each round, the test crashes one server right after a randomly chosen save, and then crashes
/// the others.
///
/// A correct solution passes no matter how often it saves, or whether it sends messages before or
/// after saving. It just must never rely on state that is not yet persisted.
#[test]
pub fn test_crash_after_any_save_extra() {
    const CLIENT_COUNT: usize = 3;
    // With such a small maxraftstate, every few saves include a snapshot.
    let cfg = make_config(3, false, Some(100));
    cfg.begin("Test (extra): a crash after any save loses nothing");

    let done = Arc::new(AtomicBool::new(false));
    let clients = spawn_clients(&cfg, CLIENT_COUNT, {
        let done = done.clone();
        move |id, client| append_and_get_until_done(id, client, &done)
    });
    let mut ck = cfg.make_numbered_client(CLIENT_COUNT);
    for round in 0..20 {
        // This put completes only once there is a leader, which lets the other clients continue
        // too.
        ck.put("round", &round.to_string());
        let first = round % 3;
        cfg.cluster
            .crash_at_save(first, rand::rng().random_range(1..=10));
        for i in 1..3 {
            cfg.shutdown_server((first + i) % 3);
        }
        for i in cfg.all() {
            cfg.start_server(i);
        }
        cfg.connect_all();
        ck.check("round", &round.to_string());
    }
    done.store(true, Ordering::SeqCst);
    for (id, appended) in clients.into_iter().enumerate() {
        let mut counts = vec![0; CLIENT_COUNT];
        counts[id] = appended.wait();
        check_appends(&ck.get(&id.to_string()), &counts);
    }

    cfg.end();
}

/// A snapshot must record which requests were already executed.
///
/// A client gets no reply to its append, and retries at a server that knows about the append only
/// from a snapshot. That server must not apply the append again.
///
/// A correct solution passes even if leaders step down along the way, because the clerk retries
/// until a leader replies and only the number of appends is checked.
#[test]
pub fn test_retry_after_snapshot_extra() {
    let cfg = make_config(3, false, MAXRAFTSTATE);
    let mut ck = cfg.make_client(&cfg.all());
    let mut client = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): a snapshot tells which requests were executed");
    ck.put("x", "");

    // Make the lagging server apply the client's first put. Replicating the second put tells it
    // that the first is committed.
    let leader = wait_for_leader(&cfg);
    let [other, lagging] = [1, 2].map(|i| (leader + i) % 3);
    cfg.partition(&[leader, lagging], &[other]);
    for _ in 0..2 {
        client.put("k", "");
    }

    // Isolate every server. The leader persists the append, but cannot commit it or reply.
    cfg.partition(&[leader], &[lagging]);
    let number = client.number;
    let before = cfg.raft_state_sizes()[leader];
    let append = harness::spawn_client(format!("client {number}"), move || {
        client.append("k", &nth(0, 0))
    });
    let start_time = Instant::now();
    while cfg.raft_state_sizes()[leader] <= before && start_time.elapsed() < ELECTION_TIMEOUT {
        sleep(Duration::from_millis(1));
    }
    cfg.disconnect_client(number, &cfg.all());

    // Commit the append without the lagging server. Soon it exists only in a snapshot.
    cfg.partition(&[leader, other], &[lagging]);
    for i in 0..50 {
        ck.put("x", &format!("{i:100}"));
    }

    // Give the lagging server a put that the old leader lacks, so that only the lagging server can
    // win an election between the two.
    cfg.partition(&[other, lagging], &[leader]);
    cfg.make_client(&[other, lagging]).put("x", "");
    cfg.partition(&[lagging, leader], &[other]);
    cfg.connect_client(number, &[lagging]);
    append.wait();

    cfg.connect_all();
    check_appends(&ck.get("k"), &[1]);

    cfg.end();
}

/// A server must take no snapshots if `maxraftstate` is `None`, as MIT's current tests require.
///
/// A correct Raft may persist a few bytes of its own in place of a snapshot.
#[test(simulated)]
pub fn test_no_needless_snapshots_extra() {
    const VALUE_BYTES: usize = 200;
    let cfg = make_config(3, false, None);
    let mut ck = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): no snapshots without maxraftstate");

    for i in 0..200 {
        ck.put(&(i % 10).to_string(), &format!("{i:VALUE_BYTES$}"));
    }
    for (i, size) in cfg.snapshot_sizes().into_iter().enumerate() {
        assert!(
            size < VALUE_BYTES,
            "server {i} took a snapshot, although maxraftstate is None\n  \
             its persister holds a snapshot of {size} bytes"
        );
    }

    cfg.end();
}

/// Duplicate detection must free a reply once its clerk has sent another request.
///
/// Several clerks read a large value, which is then overwritten. After each of them has sent more
/// requests, no snapshot may be large enough to hold their copies. The test sees only snapshots,
/// whereas `make cost` measures the memory itself.
///
/// A correct solution may keep each clerk's latest reply.
#[test(simulated)]
pub fn test_old_replies_are_freed_extra() {
    const CLIENT_COUNT: usize = 8;
    const VALUE_BYTES: usize = 500;
    const MAX_SNAPSHOT_BYTES: usize = CLIENT_COUNT * VALUE_BYTES / 2;
    let cfg = make_config(3, false, MAXRAFTSTATE);
    let mut ck = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): duplicate detection frees old replies");

    for i in 0..CLIENT_COUNT {
        let mut client = cfg.make_client(&cfg.all());
        let value = format!("{i:VALUE_BYTES$}");
        ck.put("k", &value);
        client.check("k", &value);
        client.put("k", "");
        client.check("k", "");
    }
    // Fill the log several times, so that every server takes a new snapshot.
    for i in 0..100 {
        ck.put("k", &format!("{i:50}"));
    }
    for (i, size) in cfg.snapshot_sizes().into_iter().enumerate() {
        assert!(
            size <= MAX_SNAPSHOT_BYTES,
            "snapshot too large ({size} > {MAX_SNAPSHOT_BYTES})\n  \
             server {i}'s snapshot has {size} bytes, for one short value and {} clients\n  \
             {CLIENT_COUNT} of them read {VALUE_BYTES} bytes each, and then sent more requests\n  \
             help: forget a reply once its clerk sends another request",
            CLIENT_COUNT + 1
        );
    }

    cfg.end();
}

fn wait_for_leader(cfg: &Config) -> usize {
    let timeout = 10 * ELECTION_TIMEOUT;
    let leader = cfg.cluster.wait_for_leader(&cfg.all(), timeout);
    leader.unwrap_or_else(|| panic!("there is no leader {timeout:?} after a put succeeded"))
}

/// Does what a client of `generic_test` does, and returns the number of its appends.
pub fn append_and_get_until_done(id: usize, client: &mut Client, done: &AtomicBool) -> usize {
    let key = id.to_string();
    let mut expected = String::new();
    let mut count = 0;
    client.put(&key, &expected);
    while !done.load(Ordering::SeqCst) {
        if rand::random() {
            let value = nth(id, count);
            client.append(&key, &value);
            expected += &value;
            count += 1;
        } else {
            let got = client.get(&key);
            harness::assert_correct!(got == expected, "{}", describe_wrong_value(id, &got, count));
        }
    }
    count
}
