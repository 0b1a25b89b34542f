//! Sends the same operations in several protocols, and checks that each is read correctly.

use super::*;
use crate::analysis::test_fixtures::MILLISECOND;
use labrpc::{Describers, Step};
use record::Invocation;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const CLIENT: &str = "client 0";
const CLIENT_ID: u64 = 0x1234_5678_9abc;

/// What a server tells a clerk.
#[derive(Clone, Copy)]
enum ServerAnswer {
    /// The server is not the leader, and may know which server is.
    Rejected(Option<u8>),
    Done(&'static str),
}

/// A clerk's operations and RPCs, with the true meaning of each reply.
struct ClerkSession {
    rpcs: RecordedRpcs,
    operations: Vec<HistoryEntry>,
    truth: Vec<Option<bool>>,
    now: Duration,
}

impl ClerkSession {
    /// Performs writes and gets, each of which is rejected twice before it succeeds.
    fn new(send: impl Fn(&mut ClerkSession, u64, &OpKind, ServerAnswer)) -> ClerkSession {
        let mut run = ClerkSession {
            rpcs: RecordedRpcs::default(),
            operations: Vec::new(),
            truth: Vec::new(),
            now: Duration::ZERO,
        };
        let key = || "k".to_string();
        let operations = [
            (OpKind::Get(key()), ""),
            (OpKind::Put(key(), "one".to_string()), ""),
            (OpKind::Append(key(), ", (2)".to_string()), ""),
            (OpKind::Get(key()), "one, (2)"),
            (OpKind::Put(key(), "three".to_string()), ""),
        ];
        for (id, (what, result)) in (0..).zip(operations) {
            run.now += MILLISECOND;
            let at = run.now;
            send(&mut run, id, &what, ServerAnswer::Rejected(None));
            send(&mut run, id, &what, ServerAnswer::Rejected(Some(2)));
            send(&mut run, id, &what, ServerAnswer::Done(result));
            let result = match what {
                OpKind::Get(_) => format!("→ {result:?}"),
                _ => String::new(),
            };
            let who = CLIENT.to_string();
            run.operations.push(HistoryEntry {
                id,
                call: Invocation { who, what, at },
                ret: Some((result, run.now)),
            });
        }
        run
    }

    fn call<A, R>(&mut self, method: &str, args: A, reply: R, outcome: Option<ServerAnswer>)
    where
        A: Serialize + DeserializeOwned,
        R: Serialize + DeserializeOwned,
    {
        let describers = Describers::for_types::<A, R>();
        self.rpcs.register_describers(method, describers);
        let args = labgob::encode(&args).unwrap();
        let client = Some(CLIENT.to_string());
        let id = (self.rpcs).record_request(self.now, "", Some(0), method, &args, client);
        self.now += MILLISECOND;
        let reply = labgob::encode(&reply).unwrap();
        for step in [Step::Arrives, Step::Answers(&reply), Step::Ends(true)] {
            self.rpcs.record_progress(self.now, id, step);
        }
        let is_done = |outcome| matches!(outcome, ServerAnswer::Done(_));
        self.truth.push(outcome.map(is_done));
    }

    fn requests(&self) -> Vec<ClientRequest> {
        match_client_requests(&self.rpcs, &self.operations, |_| false)
    }

    /// Asserts that no reply is misread, and that those of all writes and of the get with a value
    /// are understood.
    fn assert_replies_are_classified(&self) {
        for (request, truth) in self.requests().iter().zip(&self.truth) {
            let is_write = matches!(request.operation, 1 | 2 | 4);
            let must_know = is_write || (request.operation == 3 && *truth == Some(true));
            if must_know || request.is_success.is_some() {
                assert_eq!(request.is_success, *truth, "RPC {}", request.number);
            }
            assert_eq!(request.is_matched_by_value, is_write && truth.is_some());
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Args {
    id: (u64, u64),
    key: String,
    value: Option<String>,
}

fn args(sequence: u64, what: &OpKind) -> Args {
    Args {
        id: (CLIENT_ID, sequence),
        key: what.key().unwrap().to_string(),
        value: what.written_value().map(str::to_string),
    }
}

/// Creates a session in which every kind of operation uses the same RPC method. `to_reply` builds
/// its replies.
fn run_with_reply<R: Serialize + DeserializeOwned>(
    to_reply: fn(ServerAnswer) -> R,
) -> ClerkSession {
    ClerkSession::new(|run, sequence, what, outcome| {
        run.call(
            "Kv.Do",
            args(sequence, what),
            to_reply(outcome),
            Some(outcome),
        );
    })
}

fn value(outcome: ServerAnswer) -> Option<String> {
    as_result(outcome).ok()
}

fn as_result(outcome: ServerAnswer) -> Result<String, Option<u8>> {
    match outcome {
        ServerAnswer::Done(value) => Ok(value.to_string()),
        ServerAnswer::Rejected(leader) => Err(leader),
    }
}

#[test]
fn replies_of_a_single_rpc_are_understood_in_any_style() {
    fn with_status<S>(outcome: ServerAnswer, success: S, rejection: S) -> (S, String) {
        value(outcome).map_or((rejection, String::new()), |value| (success, value))
    }
    let runs = [
        run_with_reply(as_result),
        run_with_reply(value),
        run_with_reply(|outcome| with_status(outcome, true, false)),
        run_with_reply(|outcome| with_status(outcome, false, true)),
        run_with_reply(|outcome| with_status(outcome, 200, 307)),
        run_with_reply(|outcome| with_status(outcome, String::new(), "elsewhere".to_string())),
    ];
    for run in runs {
        run.assert_replies_are_classified();
        assert_eq!(run.requests()[2].is_success, Some(true), "the empty result");
    }
}

#[test]
fn missing_key_is_not_mistaken_for_a_rejection() {
    // `None` rejects a write, but in the reply to a get it means that the key does not exist.
    let run = ClerkSession::new(|run, sequence, what, outcome| {
        let args = args(sequence, what);
        if args.value.is_some() {
            run.call("Kv.Write", args, value(outcome), Some(outcome));
        } else {
            let found = value(outcome).map(|value| Some(value).filter(|value| !value.is_empty()));
            run.call("Kv.Read", args, found, Some(outcome));
        }
    });
    run.assert_replies_are_classified();
}

#[test]
fn request_that_the_clerk_encoded_itself_is_matched() {
    let run = ClerkSession::new(|run, sequence, what, outcome| {
        let bytes = labgob::encode(&args(sequence, what)).unwrap();
        run.call("Kv.Do", bytes, as_result(outcome), Some(outcome));
    });
    run.assert_replies_are_classified();
    assert_eq!(run.requests()[3].id_fields, Some(Vec::new()));
}

#[test]
fn request_without_the_key_stays_unknown() {
    let run = ClerkSession::new(|run, sequence, what, outcome| {
        run.call(
            "Kv.Ping",
            CLIENT_ID,
            as_result(ServerAnswer::Done("")),
            None,
        );
        run.call(
            "Kv.Do",
            args(sequence, what),
            as_result(outcome),
            Some(outcome),
        );
    });
    run.assert_replies_are_classified();
}

#[test]
fn replies_to_a_clerk_that_ignores_them_stay_unknown() {
    let run = run_with_reply(|_| true);
    let requests = run.requests();
    assert!(requests.iter().all(|request| request.is_success.is_none()));
}

#[test]
fn clerk_that_gives_up_once_does_not_change_the_meaning_of_a_rejection() {
    let run = ClerkSession::new(|run, sequence, what, outcome| {
        let outcome = if sequence == 2 {
            ServerAnswer::Rejected(None)
        } else {
            outcome
        };
        for _ in 0..if value(outcome).is_some() { 1 } else { 10 } {
            run.call("Kv.Do", args(sequence, what), value(outcome), Some(outcome));
        }
    });
    run.assert_replies_are_classified();
}

#[test]
fn elements_of_an_id_tuple_get_names_of_their_own() {
    let expected = [("id.0", CLIENT_ID), ("id.1", 1)]
        .map(|(name, number)| (name.to_string(), Scalar::Number(number.into())));
    let requests = run_with_reply(value).requests();
    assert_eq!(requests[3].id_fields, Some(expected.to_vec()));
}

#[test]
fn reply_that_only_a_careless_clerk_takes_for_success_is_unusual() {
    let run = ClerkSession::new(|run, id, what, outcome| {
        let value = what.written_value().map(String::from);
        let args = (CLIENT_ID, id, "k".to_string(), value);
        let reply: Result<(), String> = match outcome {
            ServerAnswer::Rejected(_) => Err("not the leader".to_string()),
            ServerAnswer::Done(_) if id == 2 => Err("timed out".to_string()),
            ServerAnswer::Done(_) => Ok(()),
        };
        run.call("KVServer.Request", args, reply, Some(outcome));
    });
    let mut unusual = run.requests();
    unusual.retain(|request| request.has_unusual_reply);
    let operations: Vec<usize> = unusual.iter().map(|request| request.operation).collect();
    assert_eq!(operations, [2]);
}

#[test]
fn queued_writes_get_their_requests_however_late_those_are() {
    let mut run = ClerkSession::new(|_, _, _, _| {});
    let values = Vec::from_iter((0..2 * MAX_OPERATION_LOOKBACK).map(|length| "x".repeat(length)));
    run.operations.clear();
    for (id, value) in (0..).zip(&values) {
        let call = Invocation {
            who: CLIENT.to_string(),
            what: OpKind::Put("k".to_string(), value.clone()),
            at: Duration::ZERO,
        };
        run.operations.push(HistoryEntry {
            id,
            call,
            ret: Some((String::new(), Duration::ZERO)),
        });
    }
    let sent = [0, 0, 1, 1, 2];
    for position in sent {
        let args = ("k".to_string(), values[position].clone());
        run.call("KVServer.Put", args, true, None);
    }
    let requests = match_client_requests(&run.rpcs, &run.operations, |_| false);
    assert_eq!(
        Vec::from_iter(requests.iter().map(|request| request.operation)),
        sent
    );
}
