//! Reports the parts of a solution's RPCs that could not be decoded, and how the student can fix
//! that.

use super::column::FieldCandidates;
use super::request_type::RequestType;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::{RecordedRpcs, Rpc};
use std::fmt;

/// A part of a solution's RPCs whose meaning could not be inferred, so that some checks cannot run.
#[derive(Clone, Debug)]
pub(crate) struct DecodingGap {
    problem: String,
    /// What the student should change. It is `None` if the only problem is that this run had too
    /// little evidence.
    pub(crate) fix: Option<String>,
    /// Whether the gap affects only the replies' terms, or the meaning of at most half of the
    /// replies. Such a gap may prevent a diagnosis, but the safety checks still work.
    #[allow(dead_code, reason = "only the `optimized-checkers` crate reads it")]
    pub(crate) is_minor: bool,
}

impl DecodingGap {
    fn major(problem: String, fix: Option<String>) -> DecodingGap {
        DecodingGap {
            problem,
            fix,
            is_minor: false,
        }
    }
}

impl fmt::Display for DecodingGap {
    /// Writes one or two sentences, without a final period.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.fix {
            Some(fix) => write!(f, "{}. {fix}", self.problem),
            None => f.write_str(&self.problem),
        }
    }
}

/// Lists everything that could not be decoded in `rpcs`. `raw_rpcs` has the same RPCs as they were
/// recorded.
pub(super) fn find_gaps(
    recorded: &RecordedRpcs,
    types: &[RequestType],
    raw_rpcs: &[&Rpc],
    rpcs: &[RaftRpc],
) -> Vec<DecodingGap> {
    let mut gaps = Vec::new();
    for request_type in types
        .iter()
        .filter(|t| !t.is_forwarded && t.kind != RpcKind::PreVote)
    {
        // The fields of a request are known only from its handler.
        if recorded.describers(request_type.method).is_none() {
            continue;
        }
        // A truncated request lacks values whatever its format is.
        let calls = request_type
            .calls
            .iter()
            .filter(|call| raw_rpcs[call.rpc].has_all_args());
        let calls: Vec<&RaftRpc> = calls.map(|call| &rpcs[call.rpc]).collect();
        add_gaps_for_request_type(request_type, &calls, &mut gaps);
    }
    gaps
}

/// Adds a gap for each of Figure 2's values that `calls` needed, but that could not be read. For
/// example, an unknown `prevLogTerm` is a gap only once `prevLogIndex` has been above 0.
fn add_gaps_for_request_type(
    request_type: &RequestType,
    calls: &[&RaftRpc],
    gaps: &mut Vec<DecodingGap>,
) {
    let method = request_type.display_name();
    let any = |predicate: fn(&RaftRpc) -> bool| calls.iter().any(|rpc| predicate(rpc));
    let columns = &request_type.columns;
    let (index_name, flag_name) = match request_type.kind {
        RpcKind::Vote => ("last_log_index", "vote_granted"),
        RpcKind::Append => ("prev_log_index", "success"),
        RpcKind::Snapshot => ("last_included_index", ""),
        RpcKind::PreVote | RpcKind::Unknown => {
            let fix = format!(
                "If it is one of the paper's RPCs, give it a method named RequestVote, PreVote, \
                 AppendEntries or InstallSnapshot, and use Figure 2's names for {} and for the \
                 fields of its reply. Otherwise, the checks that need to see every vote and entry \
                 stay off",
                format_integer_field_names(request_type)
            );
            let problem = format!("The purpose of {method} is unknown");
            return gaps.push(DecodingGap::major(problem, Some(fix)));
        }
    };
    if any(|rpc| rpc.kind == RpcKind::Unknown) {
        let fix = format!(
            "Use Figure 2's names for {} and for the fields of its reply, and give any other kind \
             of request its own method",
            format_integer_field_names(request_type)
        );
        let problem = format!("{method} has a field that may change its meaning");
        return gaps.push(DecodingGap::major(problem, Some(fix)));
    }

    let missing = |name: &str, column: &FieldCandidates| {
        let problem = format!("No field of {method} is known to be its `{name}`");
        let fix = suggest_field_name(request_type, name, column);
        DecodingGap::major(problem, Some(fix))
    };
    if any(|rpc| rpc.term.is_none()) {
        gaps.push(missing("term", &columns.term));
    }
    if request_type.kind == RpcKind::Vote && columns.sender.only_slot().is_none() {
        gaps.push(missing("candidate_id", &columns.sender));
    }
    // A heartbeat may omit the index, and so may the RequestVote of Lab 2A.
    let is_ambiguous = columns.index.0.len() > 1 && any(|rpc| rpc.index.is_none());
    if is_ambiguous
        || any(|rpc| {
            rpc.index.is_none()
                && !rpc.is_heartbeat()
                && !matches!(rpc.numeric_field_count, Some(1 | 2))
        })
    {
        let is_log_position = columns.index.0.len() == 2 && request_type.kind == RpcKind::Vote;
        gaps.push(match columns.index.only_slot() {
            Some(_) if request_type.kind == RpcKind::Snapshot && request_type.is_inferred => {
                missing(index_name, &columns.index)
            }
            Some(slot) => {
                let path = &request_type.schema.slot(slot).path;
                let problem = format!(
                    "The run does not show whether `{path}` of {method} counts from 0 or from 1"
                );
                DecodingGap::major(problem, None)
            }
            None if is_log_position => {
                let problem =
                    format!("The run does not show how {method} describes the candidate's log");
                DecodingGap::major(problem, None)
            }
            None => missing(index_name, &columns.index),
        });
    }
    // These two fields can be identified only in a run that has entries and commits.
    if any(|rpc| rpc.index > Some(0) && rpc.index_term.is_none()) {
        let name = index_name.replace("index", "term");
        gaps.push(missing(&name, &columns.index_term));
    }
    let has_several_entries =
        request_type.kind == RpcKind::Append && any(|rpc| rpc.index > Some(1));
    if has_several_entries && any(|rpc| rpc.commit.is_none() && rpc.index.is_some()) {
        gaps.push(missing("leader_commit", &columns.commit));
    }
    if any(|rpc| {
        rpc.kind == RpcKind::Append && rpc.may_carry_entries() && rpc.entry_count.is_none()
    }) {
        let problem = format!("The entries of {method} cannot be read");
        let fix = "The checks can read only a `Vec` of structs";
        gaps.push(DecodingGap::major(problem, Some(fix.to_string())));
    }
    if any(|rpc| rpc.entries.iter().any(|entry| entry.term.is_none())) {
        let problem = format!("The terms of the entries in {method} are unknown");
        let fix = "Give each entry a field named `term`";
        gaps.push(DecodingGap::major(problem, Some(fix.to_string())));
    }
    if !flag_name.is_empty() {
        add_reply_gaps(&method, flag_name, calls, gaps);
    }
}

/// Adds to `gaps` whatever could not be decoded in the replies to `method`. `flag_name` is the name
/// of the reply's flag in Figure 2, such as `success`.
fn add_reply_gaps(method: &str, flag_name: &str, calls: &[&RaftRpc], gaps: &mut Vec<DecodingGap>) {
    let replies = || {
        let answered = calls.iter().filter(|rpc| rpc.answered.is_some());
        answered.filter(|rpc| rpc.kind != RpcKind::PreVote)
    };
    let unknown_count = replies().filter(|rpc| rpc.is_granted.is_none()).count();
    if unknown_count > 0 {
        gaps.push(DecodingGap {
            problem: format!("It is unknown which replies to {method} accept the request"),
            fix: Some(format!("Give the reply a `bool` named `{flag_name}`")),
            is_minor: 2 * unknown_count <= replies().count(),
        });
    }
    if replies().next().is_some() && replies().all(|rpc| rpc.reply_term.is_none()) {
        let (problem, fix) = if replies().any(|rpc| rpc.has_zero_reply_term) {
            (
                format!("The `term` in the replies to {method} was always 0"),
                "Set it to currentTerm after the handler has adopted the request's term",
            )
        } else {
            (
                format!("No field of the reply to {method} is known to be its `term`"),
                "Send the receiver's term in a field of the reply named `term`",
            )
        };
        gaps.push(DecodingGap {
            problem,
            fix: Some(fix.to_string()),
            is_minor: true,
        });
    }
}

/// Lists the integer fields of a request, as in "`era`, `who`".
fn format_integer_field_names(request_type: &RequestType) -> String {
    let schema = &request_type.schema;
    let paths = schema.integer_slots().map(|slot| &schema.slot(slot).path);
    // A request that is a bare integer has no field.
    let names = paths.filter(|path| !path.is_empty());
    let fields: Vec<String> = names.map(|name| format!("`{name}`")).collect();
    if fields.is_empty() {
        "its fields".to_string()
    } else {
        fields.join(", ")
    }
}

/// Returns advice to send a value in a field called `name`, as Figure 2 does. The advice lists the
/// existing fields that may hold that value.
fn suggest_field_name(request_type: &RequestType, name: &str, column: &FieldCandidates) -> String {
    let mut slots = column.slots();
    if slots.is_empty() {
        slots = request_type.unidentified_slots();
    }
    let paths: Vec<&str> = slots
        .iter()
        .map(|slot| request_type.schema.slot(*slot).path.as_str())
        .collect();
    if paths.is_empty() {
        format!("Add a field named `{name}`")
    } else {
        format!(
            "If `{}` holds it, send it in a field named `{name}`",
            paths.join("` or `")
        )
    }
}
