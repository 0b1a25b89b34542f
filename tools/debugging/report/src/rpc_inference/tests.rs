//! Tests the inference on short runs of three servers. `log_replay/model_tests.rs` checks it
//! against random runs.

use super::infer_rpcs;
use crate::analysis::decode::decode_rpcs;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use labrpc::{Contents, Fields, Step};
use lines::ServerState;
use record::{ClusterEvents, CommandStage, RecordedRpcs, Sender};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
struct Plea {
    who: usize,
    era: u64,
}

#[derive(Serialize, Deserialize)]
struct Parcel {
    /// The term and the index of the previous entry.
    anchor: (u64, u64),
    who: usize,
    era: u64,
    safe: u64,
    goods: Vec<Good>,
}

#[derive(Serialize, Deserialize)]
struct Good {
    era: u64,
    label: String,
}

#[derive(Serialize, Deserialize)]
enum Answer {
    Fine,
    Retry(u64),
    Odd,
}

/// A run that is being recorded.
struct Run {
    now: Duration,
    events: ClusterEvents,
    rpcs: RecordedRpcs,
}

impl Run {
    fn new() -> Run {
        let mut events = ClusterEvents::default();
        events.count = 3;
        for server in 0..events.count {
            events.record_lifecycle(Duration::ZERO, server, true);
        }
        Run {
            now: Duration::ZERO,
            events,
            rpcs: RecordedRpcs::default(),
        }
    }

    fn tick(&mut self) -> Duration {
        self.now += Duration::from_millis(1);
        self.now
    }

    fn call<A, R>(&mut self, from: usize, to: usize, method: &str, args: &A, reply: &R)
    where
        A: Serialize + DeserializeOwned,
        R: Serialize + DeserializeOwned,
    {
        self.rpcs.method_mut(method).fields = Some(Fields {
            args: labgob::fields::<A>,
            reply: labgob::fields::<R>,
        });
        self.rpcs.method_mut(method).contents = Some(Contents {
            args: labgob::describe::<A>,
            reply: labgob::describe::<R>,
        });
        let endpoint = format!("{from} to {to}");
        self.rpcs.register_endpoint(&endpoint, Sender::Server(from));
        let args = labgob::encode(args).unwrap();
        let reply = labgob::encode(reply).unwrap();
        let now = self.tick();
        let rpc = self
            .rpcs
            .record_request(now, &endpoint, Some(to), method, &args, None);
        for step in [Step::Arrives, Step::Answers(&reply), Step::Ends(true)] {
            let now = self.tick();
            self.rpcs.record_progress(now, rpc, step);
        }
    }

    /// Lets `leader` win a term with the vote of `voter`, after it has called each of `methods`.
    fn elect(&mut self, leader: usize, voter: usize, term: u64, methods: &[&str]) {
        let plea = Plea {
            who: leader,
            era: term,
        };
        for method in methods {
            self.call(leader, voter, method, &plea, &Answer::Fine);
        }
        for server in 0..self.events.count {
            let now = self.tick();
            let is_leader = server == leader;
            self.events
                .record_state(now, now, server, ServerState { term, is_leader });
        }
    }

    /// Lets server 0 start a command in term 3, and send it to server `to` as its only entry.
    fn replicate<R: Serialize + DeserializeOwned>(&mut self, index: u64, to: usize, reply: &R) {
        let label = format!("command {index}");
        let now = self.tick();
        self.events
            .record_command(now, 0, CommandStage::Started(3), index, label.clone());
        let parcel = Parcel {
            anchor: (if index == 1 { 0 } else { 3 }, index - 1),
            who: 0,
            era: 3,
            safe: index.saturating_sub(2),
            goods: vec![Good { era: 3, label }],
        };
        self.call(0, to, "Raft.Ship", &parcel, reply);
    }

    fn infer(self) -> Recording {
        let (rpcs, has_all_rpcs) = decode_rpcs(&self.rpcs, true);
        let mut recording = Recording::new(self.events, rpcs, has_all_rpcs);
        recording.end = self.now + Duration::from_secs(1);
        infer_rpcs(&recording, &self.rpcs).unwrap()
    }
}

fn verdicts(rpcs: &[RaftRpc]) -> Vec<Option<bool>> {
    rpcs.iter().map(|rpc| rpc.is_granted).collect()
}

#[test]
fn votes_entries_and_replies_are_inferred_without_their_names() {
    let mut run = Run::new();
    run.elect(0, 1, 3, &["Raft.Beg"]);
    run.replicate(1, 1, &Answer::Fine);
    run.replicate(2, 1, &Answer::Fine);
    run.replicate(3, 2, &Answer::Retry(0));
    run.replicate(3, 1, &Answer::Odd);
    let inferred = run.infer();

    let vote = &inferred.rpcs[0];
    assert_eq!((vote.kind, vote.term), (RpcKind::Vote, Some(3)));
    let append = &inferred.rpcs[3];
    assert_eq!((append.kind, append.term), (RpcKind::Append, Some(3)));
    assert_eq!(Vec::from_iter(append.known_entries()), [(2, 3), (3, 3)]);
    assert_eq!(append.commit, Some(1));
    // Nothing shows what `Odd` means.
    let expected = [Some(true), Some(true), Some(true), Some(false), None];
    assert_eq!(verdicts(&inferred.rpcs), expected);
    assert_eq!(
        inferred.naming.hints,
        ["Raft.Ship is not fully understood. Give its reply a bool named success"]
    );
}

#[test]
fn vote_stays_unknown_if_a_pre_vote_looks_the_same() {
    let mut run = Run::new();
    run.elect(0, 1, 3, &["Raft.Ask", "Raft.Beg"]);
    let inferred = run.infer();
    assert!(inferred.rpcs.iter().all(|rpc| rpc.kind == RpcKind::Unknown));
    assert!(inferred.naming.hints[0].ends_with("call it RequestVote"));
}

#[test]
fn reply_stays_unknown_if_an_integer_could_be_its_verdict() {
    let mut run = Run::new();
    run.elect(0, 1, 3, &["Raft.Beg"]);
    run.replicate(1, 1, &Answer::Retry(1));
    run.replicate(2, 1, &Answer::Retry(2));
    assert_eq!(verdicts(&run.infer().rpcs[1..]), [None, None]);
}
