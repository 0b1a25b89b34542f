//! Tests for bugs that the Go lab's tests of Lab 3 do not find.

use super::{Clients, ELECTION_TIMEOUT, MAXRAFTSTATE, append_and_get, spawn_clients};
use crate::appends::{check_appends, nth};
use crate::config::Config;
use rand::RngExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A client sends a request again while the first copy of the request is not yet committed. The new leader has the
/// first copy in its log, but can commit it only together with an entry of its own term, which is the second copy. The
/// append must happen only once.
///
/// A right solution passes, even if the old leader steps down once it is in a minority: the clerk asks until a leader answers.
#[cfg_attr(rust_analyzer, test)]
pub fn test_append_outlives_its_leader_extra() {
    let cfg = Config::new(5, false, None);
    let mut ck = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): an append that outlives its leader happens once");
    ck.put("k", "");

    // Three followers are down: the leader adds the append to its log, but cannot commit it.
    let leader = wait_for_leader(&cfg);
    let [heir, a, b, c] = [1, 2, 3, 4].map(|i| (leader + i) % 5);
    [a, b, c].into_iter().for_each(|i| cfg.shutdown_server(i));
    let mut client = cfg.make_client(&[leader, heir]);
    let number = client.number;
    let append = harness::spawn_client("client thread: append", move || {
        client.append("k", &nth(0, 0))
    });
    sleep(ELECTION_TIMEOUT);

    // Make a majority in which only the remaining follower can be elected, because the other servers lack the append.
    cfg.disconnect_client(number, &[leader]);
    [a, b].into_iter().for_each(|i| cfg.start_server(i));
    cfg.partition(&[heir, a, b], &[leader, c]);
    cfg.connect_client(number, &[a, b]);
    append.wait();

    // The clerk may still ask the old leader. As in the paper, that server may think that it leads for as long as it is cut
    // off, and never answer.
    cfg.connect_all();
    check_appends(&ck.get("k"), &[1]);

    cfg.end();
}

/// An operation does not wait for the next heartbeat (MIT: `TestSpeed3A`). There are about ten heartbeats a second. An
/// operation may take a third of the time between two of them. Always simulated, because it measures time.
///
/// A right solution passes, even if it gathers commands for some milliseconds, or an election comes between: the average counts.
#[cfg_attr(rust_analyzer, test)]
pub fn test_speed_extra() {
    const OPERATIONS: usize = 200;
    const LIMIT: Duration = Duration::from_micros(100_000 / 3);
    let cfg = Config::new(3, false, None);
    let mut ck = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): operations do not wait for heartbeats");

    // Wait for the first leader.
    ck.put("x", "");
    let begun = Instant::now();
    (0..OPERATIONS).for_each(|j| ck.append("x", &nth(0, j)));
    let append = begun.elapsed() / OPERATIONS as u32;
    let begun = Instant::now();
    (0..OPERATIONS).for_each(|_| drop(ck.get("x")));
    let get = begun.elapsed() / OPERATIONS as u32;
    check_appends(&ck.get("x"), &[OPERATIONS]);
    for (operation, time) in [("append", append), ("get", get)] {
        assert!(
            time <= LIMIT,
            "operations are too slow: the average {operation} took {time:.1?}, and may take {LIMIT:.1?}, a third of the time \
             between two heartbeats. New entries and replies to clients should leave at once, and wait neither for the next \
             heartbeat nor for the next round of a loop"
        );
    }

    cfg.end();
}

/// Whatever minority is cut off, the others go on with all that clients were told. The grader asks the same at the end of every test.
///
/// A right solution passes: a majority has twice the time that the lab allows for an election.
#[cfg_attr(rust_analyzer, test)]
pub fn test_any_majority_extra() {
    let cfg = Config::new(5, false, None);
    cfg.begin("Test (extra): any majority goes on with all that clients were told");
    cfg.check_each_majority(1)
        .unwrap_or_else(|why| panic!("{why}"));
    cfg.end();
}

/// All servers crash. One of them crashes right after a save, which is chosen at random. What this server has saved by
/// then must fit together. If a server saves its trimmed log first and the snapshot a moment later, a crash between
/// the two saves loses the beginning of the log.
///
/// A right solution passes, however often it saves, and whether it sends before or after that: what is not saved yet counts nowhere.
#[cfg_attr(rust_analyzer, test)]
pub fn test_crash_after_any_save_extra() {
    const CLIENTS: usize = 3;
    // With this small maxraftstate, one of every few saves is the save of a snapshot.
    let cfg = Config::new(3, false, Some(100));
    cfg.begin("Test (extra): a crash after any save loses nothing");

    let done = Arc::new(AtomicBool::new(false));
    let clients: Clients<usize> = spawn_clients(&cfg, CLIENTS, {
        let done = done.clone();
        move |cli, client| append_and_get(cli, client, &done)
    });
    let mut ck = cfg.make_client(&cfg.all());
    for round in 0..20 {
        // This put completes only when there is a leader, so the clients can go on too.
        ck.put("round", &round.to_string());
        let first = round % 3;
        cfg.cluster
            .crash_at_save(first, rand::rng().random_range(1..=10));
        (1..3).for_each(|i| cfg.shutdown_server((first + i) % 3));
        cfg.all().into_iter().for_each(|i| cfg.start_server(i));
        cfg.connect_all();
        ck.check("round", &round.to_string());
    }
    done.store(true, Ordering::SeqCst);
    for (cli, appended) in clients.into_iter().enumerate() {
        let mut counts = vec![0; CLIENTS];
        counts[cli] = appended.wait();
        check_appends(&ck.get(&cli.to_string()), &counts);
    }

    cfg.end();
}

/// A client gets no reply to its append, and sends the request again to a server that knows the append only from a snapshot. This
/// server must not execute the request again.
///
/// A right solution passes, even if leaders step down meanwhile: the clerk asks until a leader answers, and only the number of appends
/// counts.
#[cfg_attr(rust_analyzer, test)]
pub fn test_retry_after_snapshot_extra() {
    let cfg = Config::new(3, false, MAXRAFTSTATE);
    let mut ck = cfg.make_client(&cfg.all());
    let mut client = cfg.make_client(&cfg.all());
    cfg.begin("Test (extra): a snapshot tells which requests were executed");
    ck.put("x", "");

    // The late server executes the client's first put: it hears with the second put that the first one is committed.
    let leader = wait_for_leader(&cfg);
    let [other, late] = [1, 2].map(|i| (leader + i) % 3);
    cfg.partition(&[leader, late], &[other]);
    (0..2).for_each(|_| client.put("k", ""));

    // No server reaches another: the leader saves the append, but cannot commit it or reply.
    cfg.partition(&[leader], &[late]);
    let number = client.number;
    let before = cfg.raft_state_sizes()[leader];
    let append = harness::spawn_client("client thread: append", move || {
        client.append("k", &nth(0, 0))
    });
    let begun = Instant::now();
    while cfg.raft_state_sizes()[leader] <= before && begun.elapsed() < ELECTION_TIMEOUT {
        sleep(Duration::from_millis(1));
    }
    cfg.disconnect_client(number, &cfg.all());

    // The append is committed without the late server. Soon only a snapshot tells of it.
    cfg.partition(&[leader, other], &[late]);
    (0..50).for_each(|i| ck.put("x", &format!("{i:100}")));

    // The late server takes part in a put that the old leader lacks. So of these two, only the late server can lead.
    cfg.partition(&[other, late], &[leader]);
    cfg.make_client(&[other, late]).put("x", "");
    cfg.partition(&[late, leader], &[other]);
    cfg.connect_client(number, &[late]);
    append.wait();

    cfg.connect_all();
    check_appends(&ck.get("k"), &[1]);

    cfg.end();
}

fn wait_for_leader(cfg: &Config) -> usize {
    let leader = cfg
        .cluster
        .wait_for_leader(&cfg.all(), 10 * ELECTION_TIMEOUT);
    leader.unwrap_or_else(|| {
        panic!(
            "no server leads {:?} after a put succeeded",
            10 * ELECTION_TIMEOUT
        )
    })
}
