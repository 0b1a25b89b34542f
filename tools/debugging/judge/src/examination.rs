//! Examines the recording of a trial once, for both the safety checkers and the persistence audit.

use crate::analysis::checkers::first_safety_violation;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use crate::promises::{Promises, Save, promises_per_save};
use crate::votes::{VoteFormat, method_name};

/// The conclusions from the RPCs of a trial.
#[derive(Default)]
pub struct Examination {
    /// The result of [`has_safety_violation`](crate::has_safety_violation).
    pub has_safety_violation: bool,
    /// The promises for each save. The list is empty if the RPCs could not be interpreted.
    pub promises: Vec<Promises>,
    /// The layout of the solution's RequestVote, if it sent one.
    pub vote_format: Option<VoteFormat>,
    /// If an unrecognized name limits the audit, says which one and how to fix it.
    pub naming_problem: Option<String>,
}

/// Examines the RPCs recorded so far. `saves` must be in chronological order.
///
/// No other thread may run during this call.
pub fn examine_recording(saves: &[Save]) -> Examination {
    Recording::with_server_data(|recording| {
        let vote_format = VoteFormat::from_rpcs(&recording.rpcs);
        let naming_problem = find_naming_problem(&recording.rpcs, vote_format.as_ref());
        if !recording.is_complete {
            return Examination {
                naming_problem,
                ..Examination::default()
            };
        }
        let analysis = Analysis::new(recording);
        Examination {
            has_safety_violation: first_safety_violation(&analysis).is_some(),
            promises: promises_per_save(&analysis, saves),
            vote_format,
            naming_problem,
        }
    })
}

fn find_naming_problem(rpcs: &[RaftRpc], vote_format: Option<&VoteFormat>) -> Option<String> {
    // The fields of an evicted payload are unknown, whatever their names.
    if !record::with_rpcs(|recorded, _| recorded.has_all_payloads()) {
        return None;
    }
    for rpc in rpcs {
        if let Some(fix) = naming_fix(rpc) {
            return Some(format!("it cannot interpret {}.\n{fix}", method_name(rpc)));
        }
    }
    let format = vote_format.filter(|format| format.candidate_field.is_none())?;
    Some(format!(
        "it cannot find the candidate in {}.\nPut the candidate's number in a field named \
         `candidate_id`.",
        format.method
    ))
}

/// If the audit needs something from `rpc` that was not recognized, returns the advice for it.
fn naming_fix(rpc: &RaftRpc) -> Option<&'static str> {
    let lacks_verdict = rpc.has_reply && rpc.is_granted.is_none();
    match rpc.kind {
        RpcKind::PreVote => None,
        RpcKind::Unknown => {
            Some("If it is one of the paper's RPCs, name the method and its fields as in Figure 2.")
        }
        _ if rpc.term.is_none() => Some("Name the field with the sender's term `term`."),
        RpcKind::Vote if lacks_verdict => Some("Give the reply a `bool` named `vote_granted`."),
        RpcKind::Append if lacks_verdict => Some("Give the reply a `bool` named `success`."),
        RpcKind::Vote if rpc.index.is_none() => {
            Some("Name the field with the candidate's last index `last_log_index`.")
        }
        // A heartbeat may omit the index.
        RpcKind::Append if rpc.index.is_none() && rpc.entry_count > Some(0) => {
            Some("Name the field with the index before the new entries `prev_log_index`.")
        }
        RpcKind::Vote | RpcKind::Append | RpcKind::Snapshot => None,
    }
}
