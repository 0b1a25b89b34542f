//! Encodes the RPCs of random runs of a Raft model in each wire format, decodes them again, and
//! compares the result with the original values.

use super::raft_model::{InjectedBug, run_model};
use super::renamed::{Renamed, rename_fields};
use super::wire_formats::{
    EncodedRpc, FORMATS, WireFormat, encode, encode_figure_2, encode_with_unfamiliar_fields,
    encode_with_unfamiliar_names, message,
};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::decode::{appended_entries, decode_rpcs};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use crate::analysis::safety::first_safety_violation;
use crate::analysis::safety::log_evidence::CheckerInput;
use crate::analysis::test_fixtures::recording_from_script;
use labgob::{Bytes, Describer};
use labrpc::Step;
use record::{DescriberExt, RecordedRpcs, Sender};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const SEED_COUNT: u64 = 300;

/// A meaningless name for a field, to test that the decoder can infer the field's meaning.
const PLACEHOLDER_FIELD_NAME: &str = "thing";

/// Further runs, in which a field or an offset fits the wrong meaning by coincidence.
const SEEDS_WITH_COINCIDENCES: [u64; 3] = [405, 1121, 1228];

/// Records the RPCs of `truth` as they would cross the network in this format.
fn record_in_format(truth: &Recording, format: impl Fn(&RaftRpc) -> EncodedRpc) -> RecordedRpcs {
    let mut recorded = RecordedRpcs::default();
    for rpc in &truth.rpcs {
        let encoded = format(rpc);
        let method = encoded.method;
        recorded.register_describers(method, encoded.describers);
        let sender = match rpc.sender_incarnation {
            Some(_) => Sender::Server(rpc.from),
            None => Sender::Crashed(rpc.from),
        };
        recorded.register_endpoint("end", sender);
        let id =
            recorded.record_request(rpc.sent, "end", Some(rpc.to), method, &encoded.args, None);
        let steps = [
            (rpc.arrived, Step::Arrives),
            (rpc.answered, Step::Answers(&encoded.reply)),
            (rpc.ended, Step::Ends(rpc.has_reply)),
        ];
        for (time, step) in steps {
            if let Some(time) = time {
                recorded.record_progress(time, id, step);
            }
        }
    }
    recorded
}

fn encode_and_decode(truth: &Recording, format: impl Fn(&RaftRpc) -> EncodedRpc) -> Recording {
    Recording::from_recorded(
        truth.servers.clone(),
        &record_in_format(truth, format),
        true,
    )
}

/// Like [`encode_and_decode`], with the first name in `rename` replaced by the second.
fn decode_renamed(
    truth: &Recording,
    rename: (&'static str, &'static str),
    format: impl Fn(&RaftRpc) -> EncodedRpc,
) -> Recording {
    rename_fields(&[rename]);
    let read = encode_and_decode(truth, format);
    rename_fields(&[]);
    read
}

/// Encodes the request of `rpc` with Figure 2's names, and replaces its reply with `reply`.
fn encode_with_reply<R: Serialize + DeserializeOwned>(rpc: &RaftRpc, reply: &R) -> EncodedRpc {
    let mut encoded = encode_figure_2(rpc);
    encoded.describers.reply = Describer::for_type::<R>();
    encoded.reply = labgob::encode(reply).unwrap();
    encoded
}

/// Returns the name and value of each field of `rpc` that the checkers rely on.
fn checked_values(rpc: &RaftRpc) -> [(&'static str, Option<u64>); 7] {
    let is_append = rpc.kind == RpcKind::Append;
    let verdict = rpc
        .is_granted
        .filter(|_| rpc.receiver_incarnation.is_some());
    [
        (
            "kind",
            (rpc.kind != RpcKind::Unknown).then_some(rpc.kind as u64),
        ),
        ("term", rpc.term),
        ("index", rpc.index),
        ("index's term", rpc.index_term),
        ("commit", rpc.commit.filter(|_| is_append)),
        (
            "last entry's term",
            rpc.entries.last().and_then(|entry| entry.term),
        ),
        ("verdict", verdict.map(u64::from)),
    ]
}

#[test]
fn every_value_in_every_format_is_read_correctly_or_unknown() {
    let seeds = (0..SEED_COUNT).chain(SEEDS_WITH_COINCIDENCES);
    let runs: Vec<_> = seeds.map(|seed| (seed, run_model(seed, None))).collect();
    let mut problems = Vec::new();
    for (name, format) in FORMATS {
        let mut known = 0;
        let mut total = 0;
        for (seed, truth) in &runs {
            let read = encode_and_decode(truth, format);
            let pairs = truth.rpcs.iter().zip(&read.rpcs);
            let pairs = pairs.filter(|(truth, _)| truth.kind != RpcKind::PreVote);
            for ((field, expected), (_, actual)) in pairs.flat_map(|(truth, read)| {
                checked_values(truth).into_iter().zip(checked_values(read))
            }) {
                total += usize::from(expected.is_some());
                known += usize::from(actual.is_some());
                if actual.is_some() && actual != expected {
                    problems.push(format!(
                        "{name}, seed {seed}: {field} is {actual:?}, not {expected:?}"
                    ));
                    break;
                }
            }
        }
        // Reading everything as unknown would pass the check above.
        println!("{name}: {known} of {total} values are known");
        // The model's `get_state()` lags and misses many terms, so little can be inferred from it.
        let min_percent = match name {
            "own names" | "one method" | "envelope" | "flag and hint" | "terse" => 50,
            "own fields" => 80,
            _ => 90,
        };
        if 100 * known < min_percent * total {
            problems.push(format!("{name}: only {known} of {total} values are known"));
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

#[test]
fn without_the_start_of_the_run_an_index_is_read_correctly_or_unknown() {
    for truth in (0..SEED_COUNT / 10).map(|seed| run_model(seed, None)) {
        for (name, format) in FORMATS {
            let mut recorded = record_in_format(&truth, format);
            let dropped = truth.rpcs.len() / 2;
            (0..dropped).for_each(|_| recorded.drop_oldest());
            let read = Recording::from_recorded(truth.servers.clone(), &recorded, true);
            for (truth, read) in truth.rpcs[dropped..].iter().zip(&read.rpcs) {
                if truth.kind == RpcKind::Append && read.index.is_some() {
                    assert_eq!(read.index, truth.index, "{name}");
                }
            }
        }
    }
}

fn diagnosing_checker_name(recording: &Recording) -> Option<&'static str> {
    let analysis = Analysis::new(recording);
    Some(first_safety_violation(&CheckerInput::new(&analysis))?.checker_name)
}

#[test]
fn each_bug_is_diagnosed_in_every_format() {
    for bug in InjectedBug::ALL {
        let runs = (0..3000).map(|seed| run_model(seed, Some(bug)));
        let mut missing: Vec<(&str, WireFormat)> = FORMATS.to_vec();
        for truth in runs {
            if let Some(expected) = diagnosing_checker_name(&truth) {
                missing.retain(|(_, format)| {
                    diagnosing_checker_name(&encode_and_decode(&truth, format)) != Some(expected)
                });
            }
            if missing.is_empty() {
                break;
            }
        }
        let names: Vec<&str> = missing.iter().map(|(name, _)| *name).collect();
        assert_eq!(names, [""; 0], "{bug:?} was not diagnosed");
    }
}

#[test]
fn a_renamed_field_that_costs_a_diagnosis_is_named_in_the_advice() {
    let fields = [
        "term",
        "last_log_index",
        "last_log_term",
        "prev_log_index",
        "prev_log_term",
        "leader_commit",
        "last_included_index",
        "last_included_term",
        "success",
    ];
    let mut problems = Vec::new();
    let mut advice_count = 0;
    for (seed, bug) in (0..600).zip(InjectedBug::ALL.into_iter().cycle()) {
        let truth = run_model(seed, Some(bug));
        // Following the advice leads back to this format.
        if diagnosing_checker_name(&encode_and_decode(&truth, encode_figure_2)).is_none() {
            continue;
        }
        for field in fields {
            let read = decode_renamed(&truth, (field, PLACEHOLDER_FIELD_NAME), encode_figure_2);
            if diagnosing_checker_name(&read).is_some() {
                continue;
            }
            let mut fixes = read.gaps.iter().filter_map(|gap| gap.fix.as_deref());
            let names_field = |fix: &str| {
                let is_flag = field == "success" && fix.contains("`bool`");
                let asks_for_name = fix.contains(field) || fix.contains("Figure 2's names");
                is_flag
                    || (asks_for_name
                        && (fix.contains(PLACEHOLDER_FIELD_NAME) || fix.contains("reply")))
            };
            if fixes.any(names_field) {
                advice_count += 1;
            } else {
                problems.push(format!("seed {seed}, {bug:?}, {field}: {:?}", read.gaps));
            }
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
    assert!(advice_count > 0, "no renamed field cost a diagnosis");
}

/// A run in which server 0 leads term 2, and then server 1 leads term 3.
const TWO_TERM_SCRIPT: &str = "1 0>1 vote 2 0/0 yes; 5 0>1 append 2 0/0 [2:a,2:b] yes; \
    10 0>1 append 2 2/2 [2:c] c2 yes; 20 1>2 vote 3 3/2 yes";

#[test]
fn vote_index_is_unknown_until_an_election_shows_its_base() {
    let (_, format) = FORMATS[2];
    let early = encode_and_decode(&recording_from_script(TWO_TERM_SCRIPT), format);
    assert_eq!((early.rpcs[0].index, early.rpcs[3].index), (Some(0), None));
    assert_eq!(
        early.gaps[0].to_string(),
        "The run does not show whether `last_log_index` of Raft.RequestVote counts from 0 or from 1"
    );
    // The new leader starts its nextIndex one lower than usual, which changes nothing.
    let script = format!("{TWO_TERM_SCRIPT}; 30 1>2 append 3 2/2 [2:c,3:d] yes");
    let later = encode_and_decode(&recording_from_script(&script), format);
    assert_eq!(later.rpcs[3].index, Some(3));
    assert!(later.gaps.is_empty(), "{:?}", later.gaps);
}

#[test]
fn optional_pair_is_read_in_a_run_with_only_one_entry() {
    for (term, is_term_first) in [(1, false), (1, true), (2, false), (2, true)] {
        let truth = recording_from_script(&format!(
            "5 0>1 append {term} 0/0 [{term}:a] yes; 10 0>1 append {term} 1/{term} yes"
        ));
        let first_entry = if is_term_first { (term, 0) } else { (0, term) };
        let read = encode_and_decode(&truth, |rpc| {
            let args = message! {
                term: u64 = term,
                prev: Option<(u64, u64)> = (rpc.index == Some(1)).then_some(first_entry),
                entries: Vec<(u64, String)> = vec![(term, "a".to_string()); rpc.entries.len()],
            };
            encode("Raft.AppendEntries", &args, &())
        });
        let heartbeat = &read.rpcs[1];
        assert_eq!(
            (heartbeat.index, heartbeat.index_term),
            (Some(1), Some(term))
        );
    }
}

#[test]
fn a_snapshot_between_two_requests_does_not_shift_the_indexes() {
    let truth = recording_from_script(
        "5 0>1 append 2 0/0 [1:a,1:b] yes; 8 0>1 snapshot 2 3/2 yes; 10 0>1 append 2 3/2 [2:d] yes",
    );
    for (name, format) in FORMATS {
        let index = encode_and_decode(&truth, format).rpcs[2].index;
        assert!(matches!(index, None | Some(3)), "{name}: {index:?}");
    }
}

/// Encodes and decodes a run in which server 0 sends a single request.
fn decode_request<A: Serialize + DeserializeOwned>(method: &'static str, args: &A) -> Recording {
    let truth = recording_from_script("1 0>1 vote 3 0/0 yes");
    encode_and_decode(&truth, |_| encode(method, args, &()))
}

#[test]
fn advice_names_the_field_and_following_it_restores_the_value() {
    let args = message! { era: u64 = 3, candidate_id: u64 = 0 };
    let before = decode_request("Raft.RequestVote", &args);
    let advice: Vec<String> = before.gaps.iter().map(ToString::to_string).collect();
    assert_eq!(
        advice,
        [
            "Raft.RequestVote has a field that may change its meaning. Use Figure 2's names for \
             `era`, `candidate_id` and for the fields of its reply, and give any other kind of \
             request its own method"
        ]
    );
    let args = message! { era: u64 = 3, leader_id: u64 = 0 };
    let before = decode_request("Raft.AppendEntries", &args);
    assert_eq!(
        before.gaps[0].to_string(),
        "No field of Raft.AppendEntries is known to be its `term`. If `era` holds it, send it in \
         a field named `term`"
    );
    assert!(
        before.gaps[1]
            .to_string()
            .ends_with("a `bool` named `success`")
    );
    let args = message! { term: u64 = 3, leader_id: u64 = 0 };
    let after = decode_request("Raft.AppendEntries", &args);
    assert_eq!((after.rpcs[0].term, after.gaps.len()), (Some(3), 2));
}

#[test]
fn entries_encoded_as_bytes_are_not_read_as_terms() {
    let args = message! {
        term: u64 = 3,
        prev_log_index: u64 = 0,
        entries: Vec<u8> = vec![9, 8, 7],
    };
    let read = decode_request("Raft.AppendEntries", &args);
    assert_eq!(
        (read.rpcs[0].index, read.rpcs[0].last_index()),
        (Some(0), None)
    );
    assert!(read.rpcs[0].entries.is_empty());
}

#[test]
fn request_with_a_heartbeat_flag_has_no_known_index() {
    let args = message! {
        term: u64 = 3,
        prev_log_index: u64 = 0,
        is_heartbeat: bool = true,
    };
    let read = decode_request("Raft.AppendEntries", &args);
    assert_eq!((read.rpcs[0].term, read.rpcs[0].index), (Some(3), None));
}

#[test]
fn a_request_counts_as_converted_unless_each_field_has_the_number_that_was_read() {
    fn read<T: Serialize + DeserializeOwned>(prev_log_term: T) -> RaftRpc {
        let args = message! { <T>
            term: u64 = 3,
            prev_log_index: u64 = 0,
            prev_log_term: Index = prev_log_term,
        };
        decode_request("Raft.AppendEntries", &args).rpcs.remove(0)
    }
    for rpc in [read(0_i64), read(Some(0_u64))] {
        assert_eq!(
            (rpc.index_term_as_sent(), rpc.is_converted),
            (Some(0), false)
        );
    }
    for rpc in [
        read(-1_i64),
        read(-2_i64),
        read(u64::MAX),
        read(None::<u64>),
    ] {
        assert_eq!((rpc.index_term_as_sent(), rpc.is_converted), (None, true));
    }
}

#[test]
fn vote_request_with_an_unexplained_field_has_unknown_kind() {
    let args = message! {
        term: u64 = 3,
        last_log_index: u64 = 7,
        message_type: u64 = 1,
    };
    let read = decode_request("Raft.RequestVote", &args);
    assert_eq!(read.rpcs[0].kind, RpcKind::Unknown);
}

#[test]
fn vote_stays_unknown_if_a_pre_vote_looks_the_same() {
    let truth = run_model(2, None);
    let has_vote = |read: Recording| read.rpcs.iter().any(|rpc| rpc.kind == RpcKind::Vote);
    assert!(has_vote(encode_and_decode(
        &truth,
        encode_with_unfamiliar_names
    )));
    let with_unnamed_pre_vote = |rpc: &RaftRpc| match encode_with_unfamiliar_names(rpc) {
        encoded if rpc.kind == RpcKind::Vote && rpc.number.is_multiple_of(2) => EncodedRpc {
            method: "Raft.Ask",
            ..encoded
        },
        encoded => encoded,
    };
    assert!(!has_vote(encode_and_decode(&truth, with_unnamed_pre_vote)));
}

#[test]
fn vote_with_own_names_can_be_forged_for_a_rival() {
    let truth = run_model(1, None);
    let recorded = record_in_format(&truth, encode_with_unfamiliar_names);
    let decoded = decode_rpcs(&recorded, &truth.servers, false);
    let vote = decoded
        .rpcs
        .iter()
        .rfind(|rpc| rpc.kind == RpcKind::Vote)
        .unwrap();
    let original = recorded
        .iter()
        .nth(vote.number)
        .unwrap()
        .raw_args()
        .unwrap();
    let rival = (vote.from + 1) % 3;
    let forged = decoded
        .vote_reader
        .unwrap()
        .replace_candidate(&recorded, original, rival);
    let expected = RaftRpc {
        from: rival,
        ..truth.rpcs[vote.number].clone()
    };
    assert_eq!(forged, Some(encode_with_unfamiliar_names(&expected).args));
}

#[test]
fn snapshot_field_that_may_be_a_length_stays_unknown() {
    // The leader continues one entry after the snapshot, as it would if `covered` were an index.
    let truth = recording_from_script(
        "1 0>1 append 2 0/0 [1,2] yes; 5 0>2 snapshot 2 1/1 yes; 10 0>2 append 2 2/2 yes",
    );
    let snapshot = message! {
        term: u64 = 2,
        covered: u64 = 1,
        last_term: u64 = 1,
        data: Bytes = Bytes::default(),
    };
    let (_, minus_one) = FORMATS[1];
    let read = encode_and_decode(&truth, |rpc| match rpc.kind {
        RpcKind::Snapshot => encode("Raft.InstallSnapshot", &snapshot, &()),
        _ => minus_one(rpc),
    });
    assert_eq!((read.rpcs[2].index, read.rpcs[1].index), (Some(2), None));
}

#[test]
fn appended_entries_goes_by_names() {
    let args = message! {
        prev_log_index: u64 = 7,
        entries: Vec<(u64, String)> = vec![(3, "x".to_string())],
    };
    let encoded = encode("Raft.AppendEntries", &args, &());
    let fields = encoded.describers.args.fields(&encoded.args);
    assert_eq!(
        appended_entries("Raft.AppendEntries", fields.clone()),
        (1, 8)
    );
    assert_eq!(appended_entries("KVServer.PutAppend", fields), (0, 0));
}

#[test]
fn term_that_always_equals_the_senders_number_is_still_found() {
    let truth = recording_from_script(
        "1 1>0 vote 1 0/0 yes; 4 state 1 1 leader; 5 1>0 append 1 0/0 yes; \
         14 state 2 2 leader; 15 2>0 append 2 0/0 yes",
    );
    let read = encode_and_decode(&truth, encode_with_unfamiliar_names);
    assert_eq!(
        (read.rpcs[2].kind, read.rpcs[2].term),
        (RpcKind::Append, Some(2))
    );
}

#[test]
fn a_late_request_does_not_make_the_leaders_number_its_term() {
    // Server 2 leads terms 1 and 2, and sends a request of term 1 in term 2.
    for late in ["append 1 1/1", "snapshot 1 1/1"] {
        let truth = recording_from_script(&format!(
            "4 state 2 1 leader; 5 2>0 append 1 0/0 [1] c0 yes; 14 state 2 2 leader; \
             15 2>0 append 2 1/1 c1 yes; 20 2>1 {late} c0 yes"
        ));
        let read = encode_and_decode(&truth, encode_with_unfamiliar_fields);
        assert_ne!(read.rpcs[2].term, Some(2), "{late}");
        assert_eq!(read.rpcs[1].term, Some(2), "{late}");
    }
}

#[test]
fn late_vote_requests_do_not_shift_the_indexes() {
    // Two threads read the log only after server 1 has won and added an entry. They are far enough
    // apart that their requests count as distinct.
    let truth = recording_from_script(&format!(
        "{TWO_TERM_SCRIPT}; 30 1>2 append 3 3/2 [3:d] yes; 40 1>0 vote 3 4/3 no; \
         41*40+1 0>2 vote 4++ 3/2 no; 90 1>2 vote 3 4/3 no"
    ));
    let read = encode_and_decode(&truth, encode_figure_2);
    assert_eq!(read.rpcs[3].index, Some(3));
}

#[test]
fn snapshot_of_an_unrecorded_entry_is_not_read_as_another_entry() {
    // Only the first entries are recorded. The snapshot's term and its sender name one of them.
    let terms = ["1"; 4000].join(",");
    let truth = recording_from_script(&format!(
        "4 state 1 2 leader; 5 1>0 append 2 0/0 [{terms},2] c0 yes; 10 1>2 snapshot 2 4001/2 yes"
    ));
    let read = encode_and_decode(&truth, |rpc| match rpc.kind {
        RpcKind::Snapshot => encode_with_unfamiliar_fields(rpc),
        _ => encode_figure_2(rpc),
    });
    assert!(!read.rpcs[0].has_all_entries());
    assert_eq!(read.rpcs[1].index, None);
}

#[test]
fn two_fields_that_may_be_the_repliers_term_must_agree() {
    // Server 1 reaches term 4 between two calls of `get_state()`.
    let truth = recording_from_script(
        "5 state 1 3; 10 2>1 append 3 4/1 no; 20 2>1 append 3 5/1 no @4; 30 state 1 4",
    );
    let read = encode_and_decode(&truth, |rpc| {
        let reply = message! {
            conflict_epoch: u64 = 3,
            epoch: u64 = rpc.reply_term.unwrap(),
        };
        encode_with_reply(rpc, &reply)
    });
    let terms: Vec<_> = read.rpcs.iter().map(|rpc| rpc.reply_term).collect();
    assert_eq!(terms, [Some(3), None]);
}

#[test]
fn snapshot_index_is_not_taken_for_a_term_that_equals_the_leaders_number() {
    // Server 1 leads term 1, and later the term that equals the index of its snapshot.
    for index in 2..12 {
        let truth = recording_from_script(&format!(
            "4 state 1 1 leader; 5 1>0 append 1 0/0 [1] yes; 10 1>2 snapshot 1 {index}/1 yes; \
             20 state 1 1 leader; 3004 state 1 {index} leader; 3005 1>0 append {index} 1/1 yes"
        ));
        for (name, format) in FORMATS {
            let term = encode_and_decode(&truth, format).rpcs[1].term;
            assert!(
                term.is_none_or(|term| term == 1),
                "{name}, index {index}: {term:?}"
            );
        }
    }
}

#[test]
fn candidate_with_any_name_is_found_although_only_one_server_campaigned() {
    let args = message! {
        who: u64 = 0,
        term: u64 = 3,
        newest_term: u64 = 2,
        newest_idx: u64 = 7,
    };
    let read = decode_request("Raft.RequestVote", &args);
    assert_eq!(read.rpcs[0].kind, RpcKind::Vote);
}

#[test]
fn candidates_number_is_not_taken_for_its_last_term() {
    let truth = recording_from_script(
        "1 0>1 vote 1 0/0 yes; 4 state 0 1 leader; 5 start 0 1 x 1; 6 0>1 append 1 0/0 [1] yes; \
         20 1>0 vote 5 1/1 yes; 24 state 1 5 leader; 25 start 1 2 y 5; 26 1>0 append 5 1/1 [5] yes",
    );
    let read = encode_and_decode(&truth, |rpc| {
        if rpc.kind != RpcKind::Vote {
            return encode_figure_2(rpc);
        }
        // The bug is that a candidate sends its current term as its last term.
        let args = message! {
            era: u64 = rpc.term.unwrap(),
            who: usize = rpc.from,
            tail: u64 = rpc.index.unwrap(),
            tail_era: u64 = rpc.term.unwrap(),
        };
        encode("Raft.RequestVote", &args, &true)
    });
    assert_eq!(read.rpcs[2].index_term, None);
}

#[test]
fn repliers_number_is_not_taken_for_its_term() {
    // Server 2 answers one snapshot in term 1 and one in term 2.
    let truth = recording_from_script(
        "5 state 2 1; 10 0>2 snapshot 1 5/1 yes; 25 state 2 2; 30 1>2 snapshot 2 6/1 yes; \
         40 state 2 2",
    );
    for name in ["sender_id", "who"] {
        let read = decode_renamed(&truth, ("number", name), |rpc| {
            let reply = message! {
                number: usize = rpc.to,
                sender_term: u64 = rpc.reply_term.unwrap(),
            };
            encode_with_reply(rpc, &reply)
        });
        let terms: Vec<_> = read.rpcs.iter().map(|rpc| rpc.reply_term).collect();
        assert_eq!(terms, [Some(1), Some(2)], "{name}");
    }
}

#[test]
fn index_that_equals_a_later_term_is_not_taken_for_the_repliers_term() {
    #[derive(Serialize, Deserialize)]
    enum Reply {
        Differs(u64),
    }
    // The first hint equals server 1's term, and the second equals the term that it reaches next.
    let truth = recording_from_script(
        "5 state 1 3; 10 2>1 append 3 4/1 no; 20 2>1 append 3 5/1 no; 30 state 1 4",
    );
    let read = encode_and_decode(&truth, |rpc| {
        encode_with_reply(rpc, &Reply::Differs(rpc.index.unwrap() - 1))
    });
    assert_eq!(read.rpcs[1].reply_term, None);
}

#[test]
fn a_reply_is_no_acceptance_if_the_leader_advances_only_after_another() {
    // A bug makes server 2 reject a request that any log matches, and the leader repeats it.
    let truth = recording_from_script(
        "10 0>1 append 1 0/0 [1] yes; 20 0>1 append 1 1/1 [1] yes; 30 0>1 append 1 2/1 yes; \
         40*30+100 0>2 append 1 0/0 [1] no",
    );
    let read = encode_and_decode(&truth, |rpc| {
        let reply = message! { term: u64 = 1, fits: bool = rpc.is_accepted() };
        encode_with_reply(rpc, &reply)
    });
    assert_eq!(read.rpcs[0].is_granted, None);
    assert_eq!(read.rpcs[3].is_granted, None);
}

#[test]
fn variant_name_gives_the_verdict_if_the_leader_never_reacts_to_it() {
    // A leader with a bug repeats one request, so its behavior says nothing about the reply.
    let truth = recording_from_script("5 0>1 vote 1 0/0 yes; 10*30+100 0>1 append 1 3/1 no");
    macro_rules! assert_verdicts {
        ($($variant:ident),* => $expected:expr) => {$({
            #[derive(Serialize, Deserialize)]
            enum Reply {
                $variant { hint: u64 },
            }
            let read = encode_and_decode(&truth, |rpc| match rpc.kind {
                RpcKind::Append => encode_with_reply(rpc, &Reply::$variant { hint: 2 }),
                _ => encode_figure_2(rpc),
            });
            assert_eq!(read.rpcs[1].is_granted, $expected, stringify!($variant));
        })*};
    }
    assert_verdicts!(Conflict, Inconsistency, LogGap, Nack, NoMatch => Some(false));
    // With these names, the integer could be the real verdict.
    assert_verdicts!(NoConflict, NoGap, Consistent, Done, Ok, Matched => None);
}

/// Encodes AppendEntries with one entry, whose command is "put".
fn encode_append<R: Serialize + DeserializeOwned>(rpc: &RaftRpc, reply: &R) -> EncodedRpc {
    let args = message! {
        term: u64 = rpc.term.unwrap(),
        prev_log_index: u64 = rpc.index.unwrap(),
        prev_log_term: u64 = rpc.index_term.unwrap(),
        entries: Vec<(u64, Bytes)> = vec![(rpc.term.unwrap(), b"put".to_vec().into())],
    };
    encode("Raft.AppendEntries", &args, reply)
}

#[test]
fn an_extra_rpc_is_ignored_only_if_it_forwards_a_command() {
    let truth = recording_from_script("1 1>0 vote 2 0/0 yes; 5 0>1 append 2 0/0 [2] yes");
    let is_checked = |data: &[u8], round: Option<u64>, reply: Option<u64>| {
        let data = Bytes::from(data.to_vec());
        let format = |rpc: &RaftRpc| match (rpc.kind, round) {
            (RpcKind::Append, _) => encode_append(rpc, &true),
            (_, None) => encode("Raft.Propose", &(data.clone(),), &reply),
            (_, Some(_)) => {
                let args = message! {
                    from: usize = rpc.from,
                    round: Option<u64> = round,
                    data: Bytes = data.clone(),
                };
                encode("Raft.Propose", &args, &reply)
            }
        };
        encode_and_decode(&truth, format).covers(Source::RaftRpcs, TEST_START)
    };
    assert!(is_checked(b"put", None, None));
    // The bytes, the number in the request, or the one in the reply could be a term.
    assert!(!is_checked(b"other", None, None));
    assert!(!is_checked(b"put", Some(7), None));
    assert!(!is_checked(b"put", None, Some(7)));
}

#[test]
fn an_unknown_rpc_does_not_hide_a_double_vote_among_named_rpcs() {
    let truth = recording_from_script(
        "1 0>1 vote 2 0/0 yes; 5 2>1 vote 2 0/0 yes; 6 state 0 2; 7 state 2 2; \
         9 0>1 append 2 0/0 yes",
    );
    let decode = |vote_method| {
        encode_and_decode(&truth, |rpc| {
            let args = message! { term: u64 = 2, candidate_id: usize = rpc.from };
            let reply = message! { term: u64 = 2, vote_granted: bool = true };
            match rpc.kind {
                RpcKind::Vote => encode(vote_method, &args, &reply),
                _ => encode("Raft.Gossip", &(77_u64, 88_u64), &()),
            }
        })
    };
    let named = decode("Raft.RequestVote");
    assert!(!named.covers(Source::RaftRpcs, TEST_START) && named.can_prove_violations);
    assert!(diagnosing_checker_name(&named).is_some());
    // This could be a Pre-Vote, which a server may grant to several candidates.
    let inferred = decode("Raft.AskVote");
    assert_eq!(inferred.rpcs[0].kind, RpcKind::Vote);
    assert!(!inferred.can_prove_violations);
}

#[test]
fn a_reply_that_reports_index_0_confirms_no_entry() {
    let truth = recording_from_script("1 0>1 append 2 0/0 [2] yes; 5 0>1 append 2 1/2 [2] yes");
    // This follower confirms an entry only in its next reply, once the entry is on its disk.
    let read = encode_and_decode(&truth, |rpc| {
        let reply = message! {
            term: u64 = 2,
            success: bool = true,
            match_index: u64 = rpc.index.unwrap(),
        };
        encode_append(rpc, &reply)
    });
    assert_eq!(read.rpcs[0].confirmed_index(), Some(0));
}

#[test]
fn an_index_in_a_reply_limits_what_it_confirms_whatever_its_name() {
    let truth = recording_from_script("1 0>1 append 2 0/0 [2,2,2,2,2] yes");
    let reply = message! { term: u64 = 2, success: bool = true, limit: Option<u64> = Some(3) };
    for name in ["match_index", "commit_index", "term_end_index", "result"] {
        let read = decode_renamed(&truth, ("limit", name), |rpc| {
            encode_with_reply(rpc, &reply)
        });
        assert!(read.rpcs[0].confirmed_index().unwrap() <= 3, "{name}");
    }
}

#[test]
fn a_type_that_candidates_or_followers_send_is_not_append_entries() {
    let led = "4 state 0 7 leader; 5 0>1 append 7 0/0 yes; 5 0>2 append 7 0/0 yes";
    // Server 1 may be a second leader, or may be responding.
    let ambiguous = "1 0>1 vote 7 0/0 yes; 8 1>0 append 7 0/0 yes";
    for (others, expected) in [
        ("1 0>1 vote 7 0/0 yes", RpcKind::Append),
        (ambiguous, RpcKind::Append),
        ("1 0>1 append 7 0/0 yes", RpcKind::Unknown),
        (
            "1 0>1 vote 7 0/0 yes; 8 1>0 append 7 0/0 yes; 8 2>0 append 7 0/0 yes",
            RpcKind::Unknown,
        ),
    ] {
        let truth = recording_from_script(&format!("{others}; {led}"));
        let read = encode_and_decode(&truth, |rpc| match rpc.kind {
            RpcKind::Vote => encode_figure_2(rpc),
            _ => {
                let entries = vec![(7, format!("for {}", rpc.to))];
                let args = message! { term: u64 = 7, entries: Vec<(u64, String)> = entries };
                encode("Raft.Step", &args, &())
            }
        });
        assert_eq!(read.rpcs[1].kind, expected, "{others}");
        assert_eq!(read.can_prove_violations, others != ambiguous, "{others}");
    }
}

#[test]
fn advice_does_not_ask_for_a_term_field_that_exists() {
    let reply = message! { term: u64 = 0, success: bool = true };
    let truth = recording_from_script("1 0>1 append 2 0/0 [2] yes");
    let read = encode_and_decode(&truth, |rpc| encode_append(rpc, &reply));
    let advice = read.gaps.last().unwrap().to_string();
    assert!(advice.contains("was always 0"), "{advice}");
}

#[test]
fn a_reply_that_only_confirms_delivery_is_no_consent() {
    fn with_reply<R: Serialize + DeserializeOwned>(rpc: &RaftRpc, reply: &R) -> EncodedRpc {
        let mut encoded = encode_with_reply(rpc, reply);
        if rpc.kind == RpcKind::Snapshot {
            // This stands for the RPC that carries the real answers.
            encoded.method = "Raft.Answer";
        }
        encoded
    }
    let formats: [(&str, WireFormat); 4] = [
        ("nothing", |rpc| with_reply(rpc, &())),
        ("true", |rpc| with_reply(rpc, &true)),
        ("ok", |rpc| with_reply(rpc, &message! { ok: bool = true })),
        ("term", |rpc| with_reply(rpc, &message! { term: u64 = 2 })),
    ];
    let mut truth = recording_from_script(
        "1 0>1 vote 2 0/0 yes; 5 2>1 vote 2 0/0 no; 6 1>0 snapshot 2 0/0 yes; \
         9 state 0 2 leader; 10*9+10 0>1 append 2 0/0 yes",
    );
    for (name, format) in formats {
        let read = encode_and_decode(&truth, format);
        let accepted = read.rpcs.iter().filter(|rpc| rpc.kind != RpcKind::Unknown);
        assert_eq!(
            accepted.filter(|rpc| rpc.is_accepted()).count(),
            0,
            "{name}"
        );
    }
    // An empty reply says nothing even if all RPCs are known.
    truth.rpcs.retain(|rpc| rpc.kind != RpcKind::Snapshot);
    let read = encode_and_decode(&truth, formats[0].1);
    assert!(read.rpcs.iter().all(|rpc| rpc.is_granted.is_none()));
}

#[test]
fn a_diagnosis_names_the_inferred_meanings() {
    let truth = recording_from_script("1 0>1 vote 2 0/0 yes; 5 2>1 vote 2 0/0 yes; 6 state 2 2");
    let read = decode_renamed(&truth, ("term", PLACEHOLDER_FIELD_NAME), encode_figure_2);
    let history = crate::event_history(&Analysis::new(&read), false);
    let note = "this assumes that in Raft.RequestVote, `thing` is term";
    let assumptions = history.diagnosis.unwrap().assumptions.unwrap();
    assert!(assumptions.starts_with(note), "{assumptions}");
}
