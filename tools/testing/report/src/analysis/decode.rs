//! Reads the recorded RPCs between servers as [`RaftRpc`]s, whatever types a solution gave them.
//!
//! Students define their own message types, so the meaning of each field has to be inferred. The
//! field's name suggests a meaning. If it does not, the field's values are compared with what the
//! test observed. A wrong guess could lead to a wrong diagnosis, so anything ambiguous stays
//! unknown and is reported as a [`DecodingGap`]. The `readings` module decides what is ambiguous.
//!
//! The submodules use two terms. A *slot* is one field of a message at any depth, such as `era` or
//! `prev.0` in `Push { era: 3, prev: (6, 2) }`. An *offset* is the number to add to a log index in
//! a message so that it counts from 1. It is 1 for a solution whose first entry has index 0.
//!
//! A field with a name from Figure 2 is trusted to mean what the paper says. If such a field has
//! wrong values, that is a bug for the checkers to report.
//!
//! Each step builds on the previous ones:
//!
//! | module | establishes |
//! | --- | --- |
//! | `methods`, `kinds` | which RPC each type of request is, and the sender's term |
//! | `forwarding` | which other requests only pass a command to the leader |
//! | `appends` | the entries, `prevLogIndex`, `prevLogTerm` and `leaderCommit` |
//! | `votes` | the candidate, `lastLogIndex` and `lastLogTerm` |
//! | `snapshots` | `lastIncludedIndex` and `lastIncludedTerm` |
//! | `replies`, `verdicts` | the receiver's term, and whether it accepted the request |

mod appends;
pub(crate) mod assumptions;
mod cache;
mod column;
pub(crate) mod entries;
mod forwarding;
mod gaps;
mod kinds;
mod learned;
mod message;
mod methods;
mod names;
mod observations;
mod readings;
mod replies;
mod request_type;
mod snapshots;
mod verdicts;
mod votes;

pub(crate) use gaps::DecodingGap;
pub(crate) use observations::{command_hash, command_hash_of_label};
pub(crate) use votes::VoteReader;

use super::raft_rpc::{RaftRpc, RpcKind};
use assumptions::Assumption;
use methods::{is_between_servers, is_leader_method};
use names::{is_index_name, normalize_name};
use observations::Observations;
use record::{ClusterEvents, Field, RecordedRpcs, Rpc, Scalar, Sender};
use request_type::{RequestType, group_requests};

/// Only this many of the most recent RPCs between servers are decoded.
const MAX_DECODED_RPCS: usize = 60_000;

/// The result of [`decode_rpcs`].
pub(crate) struct DecodedRpcs {
    /// The RPCs between servers, in the order in which they were sent.
    pub(crate) rpcs: Vec<RaftRpc>,
    /// Whether `rpcs` covers the whole test, with the contents of every message.
    pub(crate) has_all_rpcs: bool,
    /// Whether every recognized RPC has a method to itself, with its name from the paper. If not,
    /// an unknown RPC could be the real RequestVote, and the recognized one only a Pre-Vote.
    pub(crate) are_kinds_named: bool,
    pub(crate) gaps: Vec<DecodingGap>,
    pub(crate) assumptions: Vec<Assumption>,
    pub(crate) vote_reader: Option<VoteReader>,
    pub(crate) vote_layout: Option<record::VoteLayout>,
}

/// Decodes the recorded RPCs between servers. The commands of log entries are left empty unless
/// `with_commands` is set.
pub(crate) fn decode_rpcs(
    recorded: &RecordedRpcs,
    events: &ClusterEvents,
    with_commands: bool,
) -> DecodedRpcs {
    let mut numbered: Vec<(usize, &Rpc)> = recorded.iter().enumerate().collect();
    numbered.retain(|(_, rpc)| is_between_servers(rpc));
    let skipped = numbered.len().saturating_sub(MAX_DECODED_RPCS);
    let has_all_rpcs = skipped == 0 && recorded.dropped() == 0 && recorded.has_all_payloads();
    let (mut rpcs, raw_rpcs): (Vec<RaftRpc>, Vec<&Rpc>) = numbered[skipped..]
        .iter()
        .filter_map(|&(number, rpc)| Some((read_endpoints_and_times(number, rpc)?, rpc)))
        .unzip();

    let mut observations = Observations::new(events, has_all_rpcs);
    let mut types = group_requests(recorded, &raw_rpcs, &mut rpcs, with_commands);
    let learned_layout = recorded.vote_layout.as_ref();
    for request_type in &mut types {
        learned::apply_vote_layout(learned_layout, request_type);
    }
    kinds::classify_request_types(&mut types, &mut observations, &rpcs);
    forwarding::mark_forwarded_commands(&mut types, &raw_rpcs);
    for appends in types.iter_mut().filter(|t| t.kind == RpcKind::Append) {
        appends::identify_fields(appends, &observations, &rpcs);
        appends.decode_into(&mut rpcs);
    }
    let numbering = appends::Numbering::new(&types);
    for other in types.iter_mut().filter(|t| t.kind != RpcKind::Append) {
        match other.kind {
            RpcKind::Vote => votes::identify_fields(other, &observations, &rpcs),
            RpcKind::Snapshot => snapshots::identify_fields(other, numbering, &rpcs),
            _ => {}
        }
        learned::apply_vote_layout(learned_layout, other);
        other.columns.commit = numbering.find_named_commit_index(&other.schema);
        other.decode_into(&mut rpcs);
    }
    kinds::mark_contradictions(&types, &observations, &mut rpcs);
    let mut assumptions = Vec::from_iter(types.iter().flat_map(RequestType::list_assumptions));
    let about_replies =
        replies::read_replies(&types, &raw_rpcs, &observations, numbering, &mut rpcs);
    assumptions.extend(about_replies);

    let mut recognized_types = types.iter().filter(|t| t.kind != RpcKind::Unknown);
    let is_named = |recognized: &RequestType| {
        let mut calls = recognized.calls.iter();
        !recognized.is_inferred && calls.all(|call| rpcs[call.rpc].kind != RpcKind::Unknown)
    };
    DecodedRpcs {
        are_kinds_named: recognized_types.all(is_named),
        gaps: gaps::find_gaps(recorded, &types, &raw_rpcs, &rpcs),
        assumptions,
        vote_reader: VoteReader::new(&types),
        vote_layout: learned::learn_vote_layout(&types, &rpcs),
        rpcs,
        has_all_rpcs,
    }
}

/// Creates a [`RaftRpc`] that has nothing from the messages of `rpc` yet. Returns `None` if the RPC
/// is not between servers.
fn read_endpoints_and_times(number: usize, rpc: &Rpc) -> Option<RaftRpc> {
    // `Recording::new` replaces the 0 with the real incarnation.
    let (from, sender_incarnation) = match rpc.sender {
        Sender::Server(server) => (server, Some(0)),
        Sender::Crashed(server) => (server, None),
        Sender::Client(_) => return None,
    };
    Some(RaftRpc {
        number,
        from,
        sender_incarnation,
        to: rpc.server?.into(),
        sent: rpc.sent(),
        arrived: rpc.arrived(),
        answered: rpc.answered(),
        ended: rpc.ended(),
        has_reply: rpc.has_reply,
        ..RaftRpc::default()
    })
}

/// Returns the number of entries in an AppendEntries request, and the index of the last one.
///
/// This function sees only one request, so it relies on the names of the method and the fields. A
/// value is 0 if `method` is not named like AppendEntries, or if `args` has no field for it.
pub fn appended_entries(method: &str, args: Vec<Field>) -> (usize, usize) {
    let name = normalize_name(method);
    if !is_leader_method(&name) || name.contains("snapshot") {
        return (0, 0);
    }
    let mut entry_count = None;
    let mut prev_index = None;
    for (position, field) in args
        .iter()
        .enumerate()
        .filter(|(_, field)| field.depth == 1)
    {
        match field.value {
            Scalar::Length(_) if message::is_byte_list(&args[position..]) => return (0, 0),
            Scalar::Length(count) => entry_count = entry_count.or(Some(count)),
            Scalar::Number(number)
                if is_index_name(RpcKind::Append, &normalize_name(field.name)) =>
            {
                prev_index = prev_index.or(i32::try_from(number).ok());
            }
            _ => {}
        }
    }
    let last_index = prev_index
        .zip(entry_count)
        .map(|(index, count)| index as usize + count);
    (entry_count.unwrap_or(0), last_index.unwrap_or(0))
}
