//! Snapshots (Figure 13), step by step: how one server reacts to its leader, its followers and its service when their
//! messages come in an order that random failures seldom produce.
//!
//! These tests need what the crate `raft` keeps to itself, such as its messages, and what students need not have. Therefore they compile
//! its sources as modules of their own.

#[path = "../../../../raft/src"]
#[allow(dead_code, reason = "other crates use the rest")]
mod sources {
    pub mod persister;
    pub mod raft;
    pub mod util;
}

use crossbeam_channel::{Receiver, bounded, unbounded};
use labgob::Bytes;
use labrpc::{ClientEnd, Network, Server, make_service};
use sources::persister::{self, Persister};
use sources::raft::{
    AppendEntriesArgs, AppendEntriesReply, ApplyMsg, Entry, Event, InstallSnapshotArgs,
    InstallSnapshotReply, Raft, Request, RequestVoteArgs, RequestVoteReply, Timing,
};
use std::cell::Cell;
use std::process::ExitCode;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    harness::run(&[
        ("stale_snapshots_are_ignored", stale_snapshots_are_ignored),
        (
            "appends_from_before_the_snapshot_are_taken",
            appends_from_before_the_snapshot_are_taken,
        ),
        (
            "entries_and_snapshots_are_applied_in_order",
            entries_and_snapshots_are_applied_in_order,
        ),
        (
            "a_services_snapshot_takes_nothing_back",
            a_services_snapshot_takes_nothing_back,
        ),
        (
            "a_crash_finds_log_and_snapshot_together",
            a_crash_finds_log_and_snapshot_together,
        ),
        (
            "the_size_is_that_of_the_log_that_is_left",
            the_size_is_that_of_the_log_that_is_left,
        ),
        ("a_long_log_is_added_to", a_long_log_is_added_to),
        ("a_leader_needs_a_majority", a_leader_needs_a_majority),
        (
            "one_snapshot_at_a_time_and_none_for_the_dead",
            one_snapshot_at_a_time_and_none_for_the_dead,
        ),
        (
            "a_large_snapshot_stops_nobody",
            a_large_snapshot_stops_nobody,
        ),
    ])
}

/// How long a test waits for what must happen: longer than it can take.
const PATIENCE: Duration = Duration::from_secs(30);

/// The times of a server that is elected soon, and leads to the end. Its heartbeats are frequent, because a test waits for several.
fn leads() -> Timing {
    let ms = Duration::from_millis;
    Timing {
        heartbeat: ms(20),
        election_timeout: ms(100)..ms(200),
        quorum_timeout: Duration::from_secs(1000),
        ..Timing::default()
    }
}

/// The times of a server that never stands for election.
fn follows() -> Timing {
    let secs = Duration::from_secs;
    Timing {
        heartbeat: PATIENCE,
        election_timeout: secs(1000)..secs(2000),
        quorum_timeout: secs(1000),
        ..Timing::default()
    }
}

/// Connected ends to the servers 0 to `servers - 1`. `name` is the sender's.
fn ends(net: &Network, name: &str, servers: usize) -> Vec<ClientEnd> {
    let end = |j: usize| {
        let name = format!("{name} to {j}");
        let end = net.make_end(&name);
        net.connect(&name, j);
        net.enable(&name, true);
        end
    };
    (0..servers).map(end).collect()
}

/// Adds server `i` to the network.
fn serve(net: &Network, i: usize, receiver: Arc<impl labrpc::Receiver>) {
    let mut server = Server::new();
    server.add_service(make_service(receiver));
    net.add_server(i, server);
}

fn wait_until_it_leads(rf: &Raft) {
    while !rf.get_state().1 {
        sleep(Duration::from_millis(1));
    }
}

/// The term in which the test leads.
const TERM: u64 = 100;

/// A message to the service. The command of an entry is its index, and a snapshot holds the index of its last entry.
#[derive(Debug, PartialEq)]
enum Applied {
    Entry(usize),
    Snapshot(usize),
}

use Applied::{Entry as E, Snapshot as S};

/// Server 0. The test is its leader and its service.
struct Follower {
    net: Network,
    rf: Arc<Raft>,
    saved: Arc<Persister>,
    applied: Receiver<ApplyMsg>,
    leader: ClientEnd,
}

impl Follower {
    fn start(saved: Persister) -> Follower {
        let (net, saved) = (Network::new(), Arc::new(saved));
        let (apply_ch, applied) = bounded(0);
        let rf = Raft::make_with_timing(follows(), ends(&net, "0", 3), 0, saved.clone(), apply_ch);
        serve(&net, 0, rf.clone());
        let leader = ends(&net, "leader", 1).remove(0);
        Follower {
            net,
            rf,
            saved,
            applied,
            leader,
        }
    }

    /// Sends the entries with these indexes, all of them committed. Returns whether they are accepted.
    fn append(&self, first: usize, last: usize) -> bool {
        let prev_log_term = if first == 1 { 0 } else { TERM };
        self.append_in(TERM, (first - 1, prev_log_term), last, last)
    }

    /// Sends these entries, and receives them as the service.
    fn apply(&self, first: usize, last: usize) {
        assert!(self.append(first, last));
        self.expect((first..=last).map(E));
    }

    /// Sends the entries after `prev`, an index and its term, up to `last`, as the leader of `term`. Returns whether they are
    /// accepted.
    fn append_in(&self, term: u64, prev: (usize, u64), last: usize, leader_commit: usize) -> bool {
        let (prev_log_index, prev_log_term) = prev;
        let entry = |i: usize| Entry {
            term,
            command: command(i),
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
        let mut reply = AppendEntriesReply::default();
        assert!(
            self.leader.call("Raft.AppendEntries", &args, &mut reply),
            "no reply to an append"
        );
        reply.success
    }

    /// Sends a snapshot up to this index, as the leader of `term`.
    fn install(&self, term: u64, index: usize) {
        let args = InstallSnapshotArgs {
            term,
            leader_id: 1,
            last_included_index: index,
            last_included_term: TERM,
            data: command(index),
        };
        let reply = self
            .leader
            .go::<_, InstallSnapshotReply>("Raft.InstallSnapshot", &args);
        let reply = reply
            .recv_timeout(PATIENCE)
            .expect("a handler never waits for the service");
        assert_eq!(reply.expect("no reply to a snapshot").term, TERM);
    }

    /// Asks for a vote for a candidate with a longer log. Returns whether it is granted.
    fn ask_vote(&self, candidate_id: usize, term: u64) -> bool {
        let args = RequestVoteArgs {
            term,
            candidate_id,
            last_log_index: 100_000,
            last_log_term: TERM,
        };
        let mut reply = RequestVoteReply::default();
        assert!(
            self.leader.call("Raft.RequestVote", &args, &mut reply),
            "no reply to a candidate"
        );
        reply.vote_granted
    }

    #[track_caller]
    fn expect(&self, wanted: impl IntoIterator<Item = Applied>) {
        for wanted in wanted {
            let msg = self.applied.recv_timeout(PATIENCE);
            let msg =
                msg.unwrap_or_else(|_| panic!("expected {wanted:?}, and nothing was applied"));
            let got = match (msg.command_valid, msg.snapshot_valid) {
                (true, false) => E(msg.command_index),
                (false, true) => S(msg.snapshot_index),
                _ => panic!("a message is an entry or a snapshot: {msg:?}"),
            };
            assert_eq!(got, wanted);
            let (E(index) | S(index)) = got;
            let content = if msg.command_valid {
                &msg.command
            } else {
                &msg.snapshot
            };
            assert_eq!(*content, command(index), "{got:?} holds something else");
        }
    }

    fn stop(self) {
        self.rf.kill();
        // Whatever it is sending finds nobody.
        drop(self.applied);
        self.net.cleanup();
    }
}

fn command(index: usize) -> Bytes {
    labgob::encode(&index)
        .expect("a number can be encoded")
        .into()
}

fn stale_snapshots_are_ignored() {
    let server = Follower::start(Persister::new());
    server.apply(1, 10);

    // All of their entries are committed on this server.
    server.install(TERM, 5);
    server.install(TERM, 10);
    assert_eq!(
        server.saved.snapshot_size(),
        0,
        "a stale snapshot was saved"
    );
    assert!(
        server.append(6, 11),
        "the log has lost entry 5 or a later one"
    );
    server.expect([E(11)]);

    server.install(TERM, 20);
    server.expect([S(20)]);
    // An older snapshot arrives later, and one from a deposed leader.
    server.install(TERM, 15);
    server.install(TERM - 1, 30);
    assert_eq!(
        server.saved.read_snapshot(),
        command(20),
        "a stale snapshot was saved"
    );
    server.apply(21, 21);
    server.stop();
}

fn appends_from_before_the_snapshot_are_taken() {
    let server = Follower::start(Persister::new());
    server.append(1, 3);
    // Once the service has the first entry, the other two are on their way and will come before the snapshot.
    server.expect([E(1)]);
    server.install(TERM, 20);
    // These appends were sent before the snapshot; one also has entries that follow the snapshot.
    assert!(
        server.append(4, 10),
        "an append whose entries are all in the snapshot is refused"
    );
    assert!(
        server.append(11, 25),
        "an append that begins in the snapshot is refused"
    );
    assert!(!server.append(28, 30), "an append after a gap is accepted");
    server.expect([E(2), E(3), S(20)]);
    server.expect((21..=25).map(E));
    server.stop();
}

fn entries_and_snapshots_are_applied_in_order() {
    let server = Follower::start(Persister::new());
    server.append(1, 3);
    // Once the service has the first entry, the other two are on their way. The service is slow.
    server.expect([E(1)]);
    server.install(TERM, 10);
    server.append(11, 12);
    server.install(TERM, 20);
    server.append(21, 22);
    // The entries on their way come first. Of the two snapshots, only the newer one is needed.
    server.expect([E(2), E(3), S(20), E(21), E(22)]);
    server.stop();
}

fn a_services_snapshot_takes_nothing_back() {
    let server = Follower::start(Persister::new());
    server.apply(1, 10);
    server.rf.snapshot(6, command(6));
    // An older snapshot: the service was slow, or the leader's snapshot was faster.
    server.rf.snapshot(4, command(4));
    assert_eq!(
        server.saved.read_snapshot(),
        command(6),
        "an older snapshot was saved"
    );
    // No entry is applied twice, and no entry after the snapshot is lost.
    server.apply(11, 11);
    server.rf.snapshot(11, command(11));
    server.apply(12, 12);
    server.stop();
}

/// The server crashes after each single save. The log and the snapshot must then fit each other.
fn a_crash_finds_log_and_snapshot_together() {
    let server = Follower::start(Persister::new());
    let (saves, copies) = unbounded();
    let saved = Arc::downgrade(&server.saved);
    server.saved.after_save(move || {
        let copy = saved.upgrade().map(|saved| saved.copy());
        saves
            .send(copy.expect("the persister exists while it is in use"))
            .expect("the test receives");
    });
    server.apply(1, 5);
    server.rf.snapshot(3, command(3));
    server.install(TERM, 9);
    server.expect([S(9)]);
    server.rf.snapshot(9, command(9));
    server.apply(10, 12);
    server.rf.snapshot(11, command(11));
    server.stop();

    let copies: Vec<Persister> = copies.try_iter().collect();
    assert!(copies.len() >= 5, "{} saves", copies.len());
    for copy in copies {
        let begins = copy.read_snapshot();
        let server = Follower::start(copy);
        let first = if begins.is_empty() {
            0
        } else {
            labgob::decode(&begins).expect("a snapshot is an index")
        };
        if first > 0 {
            server.expect([S(first)]);
        }
        // A leader that has all entries sends the rest; none is missing or applied twice.
        server.install(TERM, 9);
        server.append(10, 13);
        server.expect((first < 9).then_some(S(9)));
        server.expect((first.max(9) + 1..=13).map(E));
        server.stop();
    }
}

fn the_size_is_that_of_the_log_that_is_left() {
    // An entry's length, its Some, its term and its command's length take a byte each, and its command two: a length and a number.
    const ENTRY: usize = 1 + 5;
    let server = Follower::start(Persister::new());
    let size = || server.saved.raft_state_size();
    server.append(1, 1);
    let one = size();
    server.append(2, 50);
    assert_eq!(size(), one + 49 * ENTRY);
    server.append(51, 100);
    assert_eq!(
        size(),
        one + 99 * ENTRY,
        "the size depends on how the entries were sent"
    );
    server.expect((1..=100).map(E));
    server.rf.snapshot(90, command(90));
    assert!(
        size() < one + 10 * ENTRY,
        "{} bytes for ten entries",
        size()
    );
    let ten = size();

    // A new vote and term replace the old ones.
    (TERM + 1..TERM + 101).for_each(|term| assert!(server.ask_vote(2, term)));
    assert!(
        size() <= ten + 1,
        "{} bytes after a hundred votes, {ten} before",
        size()
    );
    server.stop();
}

/// A vote adds the same number of bytes however long the log is, and a restart reads all of them.
fn a_long_log_is_added_to() {
    let server = Follower::start(Persister::new());
    server.apply(1, 10);
    assert!(server.append_in(TERM, (10, TERM), 5000, 10));
    let size = server.saved.raft_state_size();
    assert!(server.ask_vote(2, TERM + 1));
    // The new leader's log conflicts with most of this log.
    assert!(server.append_in(TERM + 1, (3000, TERM), 3001, 10));
    let added = server.saved.raft_state_size() - size;
    assert!(added < 60, "a vote and an entry take {added} bytes");
    let saved = server.saved.copy();
    server.stop();

    let server = Follower::start(saved);
    assert!(
        !server.ask_vote(1, TERM + 1),
        "the server has voted for 2 in this term"
    );
    assert!(
        !server.append_in(TERM + 1, (3002, TERM), 3002, 10),
        "a deleted entry is back"
    );
    assert!(
        server.append_in(TERM + 1, (3001, TERM + 1), 3002, 3002),
        "the last entry is lost"
    );
    server.expect((1..=3002).map(E));
    server.stop();
}

/// Server 0 of five, without threads. The test plays the clock, the network and the other servers.
struct Stepped {
    rf: Raft,
    /// The requests without an answer, each with its receiver.
    open: Vec<(usize, Request)>,
}

thread_local! {
    static CLOCK: Cell<Instant> = Cell::new(Instant::now());
}

impl Stepped {
    fn new() -> Stepped {
        let (net, timing) = (
            Network::new(),
            Timing {
                clock: || CLOCK.get(),
                ..Timing::default()
            },
        );
        let rf = Raft::new(
            timing,
            ends(&net, "0", 5),
            0,
            Arc::new(Persister::new()),
            unbounded().0,
        );
        Stepped {
            rf,
            open: Vec::new(),
        }
    }

    /// Lets this time pass, and then the server do what is due. Returns what it sends to whom.
    fn pass(&mut self, ms: u64) -> Vec<(usize, &'static str)> {
        CLOCK.set(CLOCK.get() + Duration::from_millis(ms));
        self.answer([], None)
    }

    /// Answers the last request to each of these servers. None: the requests are lost. Returns what the server sends then.
    fn answer<const N: usize>(
        &mut self,
        peers: [usize; N],
        yes: Option<bool>,
    ) -> Vec<(usize, &'static str)> {
        let lacks_all = AppendEntriesReply {
            conflict_index: 1,
            ..AppendEntriesReply::default()
        };
        let events = peers.map(|peer| {
            let last = self
                .open
                .iter()
                .rposition(|(to, _)| *to == peer)
                .expect("a request to it is open");
            match self.open.remove(last).1 {
                Request::Vote(RequestVoteArgs { term, .. }) => {
                    let reply = yes.map(|vote_granted| RequestVoteReply { term, vote_granted });
                    Event::Vote { peer, term, reply }
                }
                Request::Append(AppendEntriesArgs { term, .. }, sent)
                | Request::Snapshot(InstallSnapshotArgs { term, .. }, sent) => {
                    let reply = yes.map(|success| AppendEntriesReply {
                        term,
                        success,
                        ..lacks_all.clone()
                    });
                    Event::Append { peer, sent, reply }
                }
            }
        });
        let (requests, _) = self.rf.step(events.into_iter());
        self.rf.persist_new_entries();
        let what = |(peer, request): &(usize, Request)| match request {
            Request::Vote(_) => (*peer, "vote"),
            Request::Append(args, _) if args.entries.is_empty() => (*peer, "heartbeat"),
            Request::Append(..) => (*peer, "append"),
            Request::Snapshot(..) => (*peer, "snapshot"),
        };
        let sent = requests.iter().map(what).collect();
        self.open.extend(requests);
        sent
    }
}

fn a_leader_needs_a_majority() {
    let mut server = Stepped::new();
    assert_eq!(
        server.pass(299),
        [],
        "an election before the election timeout"
    );
    assert_eq!(server.pass(301), [1, 2, 3, 4].map(|peer| (peer, "vote")));
    for (peer, vote) in [(1, Some(true)), (2, Some(false)), (3, None)] {
        assert_eq!(
            server.answer([peer], vote),
            [],
            "two votes of five are no majority"
        );
    }
    assert_eq!(
        server.answer([4], Some(true)),
        [1, 2, 3, 4].map(|peer| (peer, "heartbeat"))
    );
    server.pass(599);
    assert_eq!(server.rf.get_state(), (1, true));
    server.pass(1);
    assert_eq!(
        server.rf.get_state(),
        (1, false),
        "it has heard from nobody"
    );
}

fn one_snapshot_at_a_time_and_none_for_the_dead() {
    let mut server = Stepped::new();
    server.pass(600);
    server.answer([1, 2], Some(true));
    // Servers 3 and 4 are down.
    server.answer([1, 2], Some(true));
    server.answer([3, 4], None);
    server.rf.start(&1_usize);
    assert_eq!(server.pass(0), [1, 2].map(|peer| (peer, "append")));
    assert_eq!(
        server.pass(20),
        [3, 4].map(|peer| (peer, "append")),
        "what was lost is repeated a little later"
    );
    server.answer([1, 2], Some(true));
    assert_eq!(server.rf.take_committed().len(), 1);
    server.rf.snapshot(1, command(1));
    server.answer([3, 4], None);
    assert_eq!(
        server.pass(100)[2..],
        [3, 4].map(|peer| (peer, "heartbeat")),
        "a snapshot for the dead"
    );

    // Server 3 is back, and lacks entry 1.
    assert_eq!(server.answer([3], Some(false)), [(3, "snapshot")]);
    for _ in 0..10 {
        assert!(
            server.pass(100).contains(&(3, "heartbeat")),
            "heartbeats go on"
        );
        assert_eq!(
            server.answer([1, 2, 3], Some(false)),
            [],
            "a second snapshot"
        );
    }
    server.answer([3], Some(true));
    server.rf.start(&2_usize);
    assert!(server.pass(0).contains(&(3, "append")));
}

/// A member of a cluster of three. Its service keeps the messages.
struct Member {
    rf: Arc<Raft>,
    saved: Arc<Persister>,
    applied: Receiver<ApplyMsg>,
}

impl Member {
    fn start(net: &Network, i: usize, timing: Timing) -> Member {
        let saved = Arc::new(Persister::new());
        let (apply_ch, applied) = unbounded();
        let rf = Raft::make_with_timing(
            timing,
            ends(net, &i.to_string(), 3),
            i,
            saved.clone(),
            apply_ch,
        );
        serve(net, i, rf.clone());
        Member { rf, saved, applied }
    }

    fn next(&self) -> ApplyMsg {
        self.applied
            .recv_timeout(PATIENCE)
            .expect("something is applied")
    }
}

/// The memory of this process in MiB: now, and its peak since `forget_peak`. None if the system does not tell.
fn memory() -> Option<[usize; 2]> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let field = |name: &str| {
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        line.split_whitespace().next()?.parse::<usize>().ok()
    };
    Some([field("VmRSS")? >> 10, field("VmHWM")? >> 10])
}

fn forget_peak() -> Option<()> {
    std::fs::write("/proc/self/clear_refs", "5").ok()
}

/// A new server catches up with a snapshot of 100 MiB. The others do not wait for it, even while its service is busy with
/// the snapshot. Beside the snapshot itself, only the encoded request and what is decoded from it are in memory.
fn a_large_snapshot_stops_nobody() {
    const MIB: usize = 100;
    const COMMANDS: usize = 200;
    let net = Network::new();
    let members = [
        Member::start(&net, 0, leads()),
        Member::start(&net, 1, follows()),
    ];
    wait_until_it_leads(&members[0].rf);
    let agree = || {
        let (index, _, is_leader) = members[0].rf.start(&0_usize);
        assert!(is_leader, "the leader has changed");
        members
            .iter()
            .for_each(|member| assert_eq!(member.next().command_index, index));
        index
    };
    let index = agree();
    let snapshot: Bytes = vec![7; MIB << 20].into();
    members
        .iter()
        .for_each(|member| member.rf.snapshot(index, snapshot.clone()));
    drop(snapshot);
    forget_peak();
    let before = memory();

    let begun = Instant::now();
    let new = Member::start(&net, 2, follows());
    let (mut slowest, mut during, mut took) = (Duration::ZERO, 0, None);
    while during < COMMANDS || took.is_none() {
        let asked = Instant::now();
        agree();
        slowest = slowest.max(asked.elapsed());
        during += 1;
        if took.is_none() && new.saved.snapshot_size() > 0 {
            took = Some((begun.elapsed().as_millis(), during));
        }
        assert!(
            begun.elapsed() < PATIENCE || took.is_some(),
            "the snapshot is not installed"
        );
    }
    let msg = new.next();
    assert!(msg.snapshot_valid && msg.snapshot_index == index && msg.snapshot.len() == MIB << 20);
    (1..=during).for_each(|i| assert_eq!(new.next().command_index, index + i));
    if let (Some([before, _]), Some([now, peak])) = (before, memory()) {
        println!(
            "info: {MIB} MiB: {before} MiB in memory before, {peak} at most, {now} after; (ms, agreements) until it was \
             installed: {took:?}; the slowest agreement took {} ms",
            slowest.as_millis()
        );
        assert!(
            peak - before < 5 * MIB / 2,
            "more is in memory than the request and what is decoded from it"
        );
    }
    members
        .iter()
        .chain([&new])
        .for_each(|member| member.rf.kill());
    net.cleanup();
}
