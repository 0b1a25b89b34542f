//! Step-by-step tests of the reference solution's snapshots (Figure 13) and persistence. They
//! check how one server reacts to its leader and its service when messages arrive in orders that
//! random failures rarely produce.
//!
//! The tests need private items of the `raft` crate, such as its RPC types, which a student's
//! solution may not have. They therefore compile its sources as modules of their own.

#[path = "../../../../../raft/src"]
#[allow(dead_code, reason = "other crates use the rest")]
mod sources {
    mod part_2d;
    pub mod persister;
    pub mod raft;
    pub mod util;
}

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use labgob::Bytes;
use labrpc::{ClientEnd, Network, Server, make_service};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sources::persister::{self, Persister};
use sources::raft::{
    AppendEntriesArgs, AppendEntriesReply, ApplyMsg, Entry, InstallSnapshotArgs,
    InstallSnapshotReply, Raft, RequestVoteArgs, RequestVoteReply, Timing,
};
use sources::util;
use std::process::ExitCode;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    harness::run(TESTS)
}

const TESTS: &[harness::Test] = &harness::tests! {
    stale_snapshots_are_ignored
    appends_that_overlap_the_snapshot_are_accepted
    service_may_repeat_a_snapshot_that_it_has_not_received
    kill_during_a_step_stops_the_main_loop
    entries_and_snapshots_are_applied_in_order
    taking_a_snapshot_does_not_reapply_entries
    log_and_snapshot_are_consistent_after_any_crash
    persisted_size_tracks_the_remaining_log
    long_log_is_appended_to_instead_of_rewritten
    vote_does_not_rewrite_a_large_entry
    a_large_snapshot_does_not_block_agreement
};

/// How long a test waits for an expected event. No event should take nearly this long.
const EVENT_WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the timeouts for a server that is elected quickly and never steps down. Its heartbeats
/// are frequent, because a test waits for several of them.
fn leader_timing() -> Timing {
    let ms = Duration::from_millis;
    Timing {
        heartbeat: ms(20),
        election_timeout: ms(100)..ms(200),
        quorum_timeout: Duration::from_secs(1000),
        ..Timing::default()
    }
}

/// Returns the timeouts for a server that never starts an election.
fn follower_timing() -> Timing {
    let secs = Duration::from_secs;
    Timing {
        heartbeat: EVENT_WAIT_TIMEOUT,
        election_timeout: secs(1000)..secs(2000),
        quorum_timeout: secs(1000),
        ..Timing::default()
    }
}

/// Creates one enabled endpoint for each server in `0..servers`. `name` identifies the sender that
/// will use the endpoints.
fn make_endpoints(net: &Network, name: &str, servers: usize) -> Vec<ClientEnd> {
    let end = |j: usize| {
        let name = format!("{name} to {j}");
        let end = net.make_end(&name);
        net.connect(&name, j);
        net.enable(&name, true);
        end
    };
    (0..servers).map(end).collect()
}

/// Starts server `i` of three, and adds it to the network.
fn start_server(
    net: &Network,
    i: usize,
    timing: Timing,
    persister: Arc<Persister>,
    apply_ch: Sender<ApplyMsg>,
) -> Arc<Raft> {
    let peers = make_endpoints(net, &i.to_string(), 3);
    let rf = Raft::make_with_timing(timing, peers, i, persister, apply_ch);
    let mut server = Server::new();
    server.add_service(make_service(rf.clone()));
    net.add_server(i, server);
    rf
}

/// The term in which the test acts as the leader.
const LEADER_TERM: u64 = 100;

/// A summary of an [`ApplyMsg`]. In these tests, an entry's command is its own index, and a
/// snapshot's content is its last included index.
#[derive(Debug, PartialEq)]
enum Applied {
    Entry(usize),
    Snapshot(usize),
}

/// A Raft server for which the test acts as both the leader and the service.
struct Follower {
    net: Network,
    rf: Arc<Raft>,
    persister: Arc<Persister>,
    applied: Receiver<ApplyMsg>,
    leader: ClientEnd,
}

impl Follower {
    fn start(persister: Persister) -> Follower {
        let net = Network::new();
        let persister = Arc::new(persister);
        let (apply_ch, applied) = bounded(0);
        let rf = start_server(&net, 0, follower_timing(), persister.clone(), apply_ch);
        let leader = make_endpoints(&net, "leader", 1).remove(0);
        Follower {
            net,
            rf,
            persister,
            applied,
            leader,
        }
    }

    /// Sends an AppendEntries with the entries `first..=last`, and a commit index that covers them.
    /// Returns whether the server accepts them.
    fn append(&self, first: usize, last: usize) -> bool {
        let prev_log_term = if first == 1 { 0 } else { LEADER_TERM };
        self.append_in_term(LEADER_TERM, (first - 1, prev_log_term), last, last)
    }

    /// Sends the entries `first..=last`, and checks that the server applies them.
    fn append_and_expect(&self, first: usize, last: usize) {
        assert!(self.append(first, last));
        self.expect_applied((first..=last).map(Applied::Entry));
    }

    /// Sends an AppendEntries as the leader of `term`, with the entries after `prev` up to index
    /// `last`. `prev` is the previous entry's index and term. Returns whether the server accepts
    /// them.
    fn append_in_term(
        &self,
        term: u64,
        prev: (usize, u64),
        last: usize,
        leader_commit: usize,
    ) -> bool {
        let (prev_log_index, prev_log_term) = prev;
        let entry = |i: usize| Entry {
            term,
            command: encode_index(i),
        };
        let entries = (prev_log_index + 1..=last).map(entry).collect();
        let args = AppendEntriesArgs {
            term,
            leader_id: 1,
            prev_log_index,
            prev_log_term,
            entries,
            leader_commit,
        };
        self.call::<AppendEntriesReply>("Raft.AppendEntries", &args)
            .success
    }

    /// Sends a snapshot that ends at `index`, as the leader of `term`.
    fn install_snapshot(&self, term: u64, index: usize) {
        let args = InstallSnapshotArgs {
            term,
            leader_id: 1,
            last_included_index: index,
            last_included_term: LEADER_TERM,
            data: encode_index(index),
        };
        let reply: InstallSnapshotReply = self.call("Raft.InstallSnapshot", &args);
        assert_eq!(reply.term, LEADER_TERM);
    }

    /// Requests a vote for a candidate with a longer log. Returns whether the server grants it.
    fn request_vote(&self, candidate_id: usize, term: u64) -> bool {
        let args = RequestVoteArgs {
            term,
            candidate_id,
            last_log_index: 100_000,
            last_log_term: LEADER_TERM,
        };
        self.call::<RequestVoteReply>("Raft.RequestVote", &args)
            .vote_granted
    }

    /// Sends a request to the server, and returns its reply.
    fn call<R: DeserializeOwned + Send + 'static>(&self, method: &str, args: &impl Serialize) -> R {
        let pending = self.leader.go(method, args);
        let reply = pending.recv_timeout(EVENT_WAIT_TIMEOUT);
        let reply = reply.expect("a handler never waits for the service");
        reply.unwrap_or_else(|| panic!("no reply to {method}"))
    }

    /// Checks that the next messages on the apply channel are `wanted`.
    #[track_caller]
    fn expect_applied(&self, wanted: impl IntoIterator<Item = Applied>) {
        for wanted in wanted {
            let msg = self.applied.recv_timeout(EVENT_WAIT_TIMEOUT);
            let msg =
                msg.unwrap_or_else(|_| panic!("expected {wanted:?}, but nothing was applied"));
            let (got, content) = match (msg.command_valid, msg.snapshot_valid) {
                (true, false) => (Applied::Entry(msg.command_index), &msg.command),
                (false, true) => (Applied::Snapshot(msg.snapshot_index), &msg.snapshot),
                _ => panic!("expected either an entry or a snapshot: {msg:?}"),
            };
            assert_eq!(got, wanted);
            let (Applied::Entry(index) | Applied::Snapshot(index)) = got;
            assert_eq!(
                *content,
                encode_index(index),
                "{got:?} has the wrong content"
            );
        }
    }

    fn stop(self) {
        self.rf.kill();
        // Dropping the receiver unblocks the applier if it is in the middle of a send.
        drop(self.applied);
        self.net.cleanup();
    }
}

/// Encodes an index, for use as a command or a snapshot.
fn encode_index(index: usize) -> Bytes {
    labgob::encode(&index)
        .expect("a number can be encoded")
        .into()
}

fn stale_snapshots_are_ignored() {
    let server = Follower::start(Persister::new());
    server.append_and_expect(1, 10);

    // These snapshots cover only entries that the server has already committed.
    server.install_snapshot(LEADER_TERM, 5);
    server.install_snapshot(LEADER_TERM, 10);
    assert_eq!(
        server.persister.snapshot_size(),
        0,
        "a stale snapshot was saved"
    );
    assert!(
        server.append(6, 11),
        "the log has lost entry 5 or a later one"
    );
    server.expect_applied([Applied::Entry(11)]);

    server.install_snapshot(LEADER_TERM, 20);
    server.expect_applied([Applied::Snapshot(20)]);
    // An older snapshot arrives late, followed by one from a deposed leader.
    server.install_snapshot(LEADER_TERM, 15);
    server.install_snapshot(LEADER_TERM - 1, 30);
    assert_eq!(
        server.persister.read_snapshot(),
        encode_index(20),
        "a stale snapshot was saved"
    );
    server.append_and_expect(21, 21);
    server.stop();
}

fn appends_that_overlap_the_snapshot_are_accepted() {
    let server = Follower::start(Persister::new());
    server.append(1, 3);
    // Once the service receives the first entry, the applier has already taken the other two, so
    // they will arrive before the snapshot.
    server.expect_applied([Applied::Entry(1)]);
    server.install_snapshot(LEADER_TERM, 20);
    // These requests were sent before the snapshot. The second also has entries that follow it.
    assert!(
        server.append(4, 10),
        "an append whose entries are all in the snapshot was rejected"
    );
    assert!(
        server.append(11, 25),
        "an append that begins in the snapshot was rejected"
    );
    assert!(!server.append(28, 30), "an append after a gap was accepted");
    server.expect_applied([Applied::Entry(2), Applied::Entry(3), Applied::Snapshot(20)]);
    server.expect_applied((21..=25).map(Applied::Entry));
    server.stop();
}

/// A restarted service can read the snapshot from the persister before the applier has sent it.
fn service_may_repeat_a_snapshot_that_it_has_not_received() {
    let server = Follower::start(Persister::new());
    server.append(1, 2);
    // The applier now waits to send the second entry, so it cannot take the snapshot.
    server.expect_applied([Applied::Entry(1)]);
    server.install_snapshot(LEADER_TERM, 20);
    server.rf.snapshot(20, encode_index(0));
    server.expect_applied([Applied::Entry(2), Applied::Snapshot(20)]);
    server.stop();
}

/// A step can consume the wake-up that `kill` sends. A main loop that then waited for its next
/// deadline would stay for minutes, and fail this test as a leaked thread.
fn kill_during_a_step_stops_the_main_loop() {
    for round in 0..2000 {
        let server = Follower::start(Persister::new());
        // Vary the delay, so that some kills arrive during the first step.
        for _ in 0..round % 100 * 20 {
            std::hint::spin_loop();
        }
        server.stop();
    }
}

fn entries_and_snapshots_are_applied_in_order() {
    let server = Follower::start(Persister::new());
    server.append(1, 3);
    // Once the service receives the first entry, the applier has already taken the other two. The
    // service is slow to receive them.
    server.expect_applied([Applied::Entry(1)]);
    server.install_snapshot(LEADER_TERM, 10);
    server.append(11, 12);
    server.install_snapshot(LEADER_TERM, 20);
    server.append(21, 22);
    // Those two entries arrive first. Only the newer of the two snapshots is needed.
    server.expect_applied([
        Applied::Entry(2),
        Applied::Entry(3),
        Applied::Snapshot(20),
        Applied::Entry(21),
        Applied::Entry(22),
    ]);
    server.stop();
}

fn taking_a_snapshot_does_not_reapply_entries() {
    let server = Follower::start(Persister::new());
    server.append_and_expect(1, 10);
    server.rf.snapshot(6, encode_index(6));
    // The service can offer an outdated snapshot if it is slow, or if the leader's arrived first.
    server.rf.snapshot(4, encode_index(4));
    assert_eq!(
        server.persister.read_snapshot(),
        encode_index(6),
        "an older snapshot was saved"
    );
    // No entry is applied twice, and no entry after the snapshot is lost.
    server.append_and_expect(11, 11);
    server.rf.snapshot(11, encode_index(11));
    server.append_and_expect(12, 12);
    server.stop();
}

/// The persisted log and snapshot are consistent with each other, whenever a server crashes. The
/// test copies the persister after every save, and restarts a server from each copy.
fn log_and_snapshot_are_consistent_after_any_crash() {
    let server = Follower::start(Persister::new());
    let (saves, copies) = unbounded();
    let persister = Arc::downgrade(&server.persister);
    server.persister.after_save(move || {
        let copy = persister.upgrade().map(|persister| persister.copy());
        saves
            .send(copy.expect("the persister exists while it is in use"))
            .expect("the test receives");
    });
    server.append_and_expect(1, 5);
    server.rf.snapshot(3, encode_index(3));
    server.install_snapshot(LEADER_TERM, 9);
    server.expect_applied([Applied::Snapshot(9)]);
    server.rf.snapshot(9, encode_index(9));
    server.append_and_expect(10, 12);
    server.rf.snapshot(11, encode_index(11));
    server.stop();

    let copies: Vec<Persister> = copies.try_iter().collect();
    assert!(copies.len() >= 5, "{} saves", copies.len());
    for copy in copies {
        let snapshot = copy.read_snapshot();
        let server = Follower::start(copy);
        let first = if snapshot.is_empty() {
            0
        } else {
            labgob::decode(&snapshot).expect("a snapshot is an index")
        };
        if first > 0 {
            server.expect_applied([Applied::Snapshot(first)]);
        }
        // A leader that has all entries sends the rest. None may be skipped or applied twice.
        server.install_snapshot(LEADER_TERM, 9);
        server.append(10, 13);
        server.expect_applied((first < 9).then_some(Applied::Snapshot(9)));
        server.expect_applied((first.max(9) + 1..=13).map(Applied::Entry));
        server.stop();
    }
}

fn persisted_size_tracks_the_remaining_log() {
    // An entry's length, its `Some` tag, its term and its command's length take one byte each. The
    // command takes two, a length and a number.
    const ENTRY_BYTES: usize = 1 + 5;
    let server = Follower::start(Persister::new());
    let size = || server.persister.raft_state_size();
    server.append(1, 1);
    let size_with_one = size();
    server.append(2, 50);
    assert_eq!(size(), size_with_one + 49 * ENTRY_BYTES);
    server.append(51, 100);
    assert_eq!(
        size(),
        size_with_one + 99 * ENTRY_BYTES,
        "the size depends on how the entries were sent"
    );
    server.expect_applied((1..=100).map(Applied::Entry));
    server.rf.snapshot(90, encode_index(90));
    assert!(
        size() < size_with_one + 10 * ENTRY_BYTES,
        "{} bytes for ten entries",
        size()
    );
    let size_with_ten = size();

    // A new vote and term replace the old ones.
    for term in LEADER_TERM + 1..LEADER_TERM + 101 {
        assert!(server.request_vote(2, term));
    }
    assert!(
        size() <= size_with_ten + 1,
        "{} bytes after a hundred votes, {size_with_ten} before",
        size()
    );
    server.stop();
}

/// With a long log, a vote appends only a few bytes to the persisted state, and a restart reads
/// back every appended change.
fn long_log_is_appended_to_instead_of_rewritten() {
    let server = Follower::start(Persister::new());
    server.append_and_expect(1, 10);
    assert!(server.append_in_term(LEADER_TERM, (10, LEADER_TERM), 5000, 10));
    let size = server.persister.raft_state_size();
    assert!(server.request_vote(2, LEADER_TERM + 1));
    // The new leader's log conflicts with most of this log.
    assert!(server.append_in_term(LEADER_TERM + 1, (3000, LEADER_TERM), 3001, 10));
    let added = server.persister.raft_state_size() - size;
    assert!(added < 60, "a vote and an entry take {added} bytes");
    let persister = server.persister.copy();
    server.stop();

    let server = Follower::start(persister);
    assert!(
        !server.request_vote(1, LEADER_TERM + 1),
        "the server already voted for server 2 in this term"
    );
    assert!(
        !server.append_in_term(LEADER_TERM + 1, (3002, LEADER_TERM), 3002, 10),
        "a deleted entry is back"
    );
    assert!(
        server.append_in_term(LEADER_TERM + 1, (3001, LEADER_TERM + 1), 3002, 3002),
        "the last entry is lost"
    );
    server.expect_applied((1..=3002).map(Applied::Entry));
    server.stop();
}

/// Granting a vote does not rewrite the whole persisted state if the log has a large entry, even if
/// it has only a few entries.
fn vote_does_not_rewrite_a_large_entry() {
    let (rewrites_tx, rewrites) = unbounded();
    let server = Follower::start(Persister::new().on_disk(move |_, change| {
        if let persister::Change::State(state) = change {
            rewrites_tx.send(state.len()).expect("the test is running");
        }
    }));
    let args = AppendEntriesArgs {
        term: LEADER_TERM,
        entries: vec![Entry {
            term: LEADER_TERM,
            command: vec![0; 2 << 20].into(),
        }],
        ..AppendEntriesArgs::default()
    };
    let reply: AppendEntriesReply = server.call("Raft.AppendEntries", &args);
    assert!(reply.success);
    assert!(server.request_vote(2, LEADER_TERM + 1));
    assert_eq!(rewrites.try_iter().find(|bytes| *bytes > 2 << 20), None);
    server.stop();
}

/// One server in a cluster of three. Its applied messages queue up until the test reads them.
struct ClusterMember {
    rf: Arc<Raft>,
    persister: Arc<Persister>,
    applied: Receiver<ApplyMsg>,
}

impl ClusterMember {
    fn start(net: &Network, i: usize, timing: Timing) -> ClusterMember {
        let persister = Arc::new(Persister::new());
        let (apply_ch, applied) = unbounded();
        let rf = start_server(net, i, timing, persister.clone(), apply_ch);
        ClusterMember {
            rf,
            persister,
            applied,
        }
    }

    fn next_applied(&self) -> ApplyMsg {
        self.applied
            .recv_timeout(EVENT_WAIT_TIMEOUT)
            .expect("nothing was applied in time")
    }
}

/// Returns a figure about this process's memory, or `None` on systems without Linux's `/proc`.
/// `VmRSS` is the resident memory, and `VmHWM` is its peak since [`reset_peak_memory`] was called.
fn read_memory_mib(field: &str) -> Option<usize> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find(|line| line.starts_with(field))?;
    let kib: usize = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kib / 1024)
}

/// Resets the kernel's record of this process's peak memory, on systems that support it.
fn reset_peak_memory() {
    let _ = std::fs::write("/proc/self/clear_refs", "5");
}

/// While a new server catches up from a 100 MiB snapshot, the other two servers keep committing
/// entries. They must not wait for the new server, even while its service is busy with the
/// snapshot.
///
/// The transfer may use memory for only two extra copies of the snapshot: the encoded request and
/// the decoded one.
fn a_large_snapshot_does_not_block_agreement() {
    const SNAPSHOT_MIB: usize = 100;
    const MIN_AGREEMENTS: usize = 200;
    let net = Network::new();
    let members = [
        ClusterMember::start(&net, 0, leader_timing()),
        ClusterMember::start(&net, 1, follower_timing()),
    ];
    while !members[0].rf.get_state().1 {
        sleep(Duration::from_millis(1));
    }
    let agree = || {
        let (index, _, is_leader) = members[0].rf.start(&0_usize);
        assert!(is_leader, "the leader has changed");
        for member in &members {
            assert_eq!(member.next_applied().command_index, index);
        }
        index
    };
    let index = agree();
    let snapshot: Bytes = vec![7; SNAPSHOT_MIB << 20].into();
    for member in &members {
        member.rf.snapshot(index, snapshot.clone());
    }
    drop(snapshot);
    reset_peak_memory();
    let before = read_memory_mib("VmRSS");

    let start_time = Instant::now();
    let newcomer = ClusterMember::start(&net, 2, follower_timing());
    let mut slowest = Duration::ZERO;
    let mut agreements = 0;
    // The milliseconds and the number of agreements until the snapshot was installed.
    let mut installed_after = None;
    while agreements < MIN_AGREEMENTS || installed_after.is_none() {
        let agreement_start = Instant::now();
        agree();
        slowest = slowest.max(agreement_start.elapsed());
        agreements += 1;
        if installed_after.is_none() && newcomer.persister.snapshot_size() > 0 {
            installed_after = Some((start_time.elapsed().as_millis(), agreements));
        }
        assert!(
            start_time.elapsed() < EVENT_WAIT_TIMEOUT || installed_after.is_some(),
            "the snapshot was not installed in time"
        );
    }
    let msg = newcomer.next_applied();
    assert!(
        msg.snapshot_valid
            && msg.snapshot_index == index
            && msg.snapshot.len() == SNAPSHOT_MIB << 20
    );
    for i in 1..=agreements {
        assert_eq!(newcomer.next_applied().command_index, index + i);
    }
    if let Some(before) = before
        && let Some(peak) = read_memory_mib("VmHWM")
        && let Some(now) = read_memory_mib("VmRSS")
    {
        println!(
            "info: {SNAPSHOT_MIB} MiB: {before} MiB in memory before, {peak} at most, {now} \
             after; (ms, agreements) until it was installed: {installed_after:?}; the slowest \
             agreement took {} ms",
            slowest.as_millis()
        );
        assert!(
            peak - before < 5 * SNAPSHOT_MIB / 2,
            "memory grew by more than the request and its decoded copy"
        );
    }
    for member in &members {
        member.rf.kill();
    }
    newcomer.rf.kill();
    net.cleanup();
}
