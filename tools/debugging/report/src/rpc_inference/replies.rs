//! Infers which replies grant a vote or accept a request.
//!
//! A reply's form is its text without the digits, such as `Stored` or `Retry()`. For some RPCs,
//! Figure 2 leaves the receiver no choice. Such an RPC shows what the form of its reply means.

use super::observations::Observations;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use labgob::Scalar;
use record::{RecordedRpcs, Sender};
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// The form of a reply.
#[derive(Clone, PartialEq, Eq, Hash)]
struct ReplyForm {
    method: u8,
    text: String,
    /// Whether the reply has integers but no flag, so that an integer could be its verdict.
    may_hide_verdict: bool,
}

/// The reply that Figure 2 requires.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Verdict {
    Accept,
    /// The request's term is out of date.
    RejectTerm,
    /// The term is current, but the receiver has already voted or lacks the previous entry.
    RejectRequest,
}

/// Fills in `is_granted` wherever the form of the reply has a proven meaning.
pub(super) fn infer_replies(
    recorded: &RecordedRpcs,
    observations: &Observations<'_>,
    rpcs: &mut [RaftRpc],
) {
    let forms = reply_forms(recorded, rpcs);
    let mut evidence = stale_requests(observations, rpcs);
    evidence.extend(requests_to_rivals(rpcs));
    evidence.extend(winning_votes(observations, rpcs, &forms));
    if has_every_rpc(recorded, rpcs) {
        evidence.extend(log_verdicts(observations, rpcs));
    }
    let proven: HashSet<(&ReplyForm, Verdict)> = evidence
        .into_iter()
        .filter_map(|(position, verdict)| Some((forms[position].as_ref()?, verdict)))
        .collect();

    for (rpc, form) in rpcs.iter_mut().zip(&forms) {
        if let Some(form) = form {
            rpc.is_granted = meaning_of(form, &proven);
        }
    }
}

/// Returns whether replies of this form accept the request, or `None` if that is not proven.
fn meaning_of(form: &ReplyForm, proven: &HashSet<(&ReplyForm, Verdict)>) -> Option<bool> {
    let has = |verdict| proven.contains(&(form, verdict));
    let accepts = has(Verdict::Accept);
    let rejects = has(Verdict::RejectTerm) || has(Verdict::RejectRequest);
    let is_proven_for_method = |wanted: Verdict| {
        let mut all = proven.iter();
        all.any(|(other, verdict)| other.method == form.method && *verdict == wanted)
    };
    // If an integer could be the verdict, both verdicts must have been seen in different forms.
    let is_decisive = !form.may_hide_verdict
        || (is_proven_for_method(Verdict::Accept)
            && (rejects || is_proven_for_method(Verdict::RejectRequest)));
    (accepts != rejects && is_decisive).then_some(accepts)
}

/// Returns the form of each RPC's reply. It is `None` if there is nothing to infer.
fn reply_forms(recorded: &RecordedRpcs, rpcs: &[RaftRpc]) -> Vec<Option<ReplyForm>> {
    let raw_rpcs: Vec<_> = recorded.iter().collect();
    let mut cache = HashMap::new();
    let form_of = |rpc: &RaftRpc| {
        let raw = raw_rpcs[rpc.number];
        if rpc.is_granted.is_some() || !matches!(rpc.kind, RpcKind::Vote | RpcKind::Append) {
            return None;
        }
        let decode = || {
            let fields = recorded.reply_fields(raw);
            let has =
                |is_type: fn(&Scalar) -> bool| fields.iter().any(|field| is_type(&field.value));
            let text = recorded.describe_reply(raw)?;
            let has_integer = text.contains(|c: char| c.is_ascii_digit());
            Some(ReplyForm {
                method: raw.method,
                text: text.replace(|c: char| c.is_ascii_digit(), ""),
                may_hide_verdict: has_integer && !has(|value| matches!(value, Scalar::Bool(_))),
            })
        };
        let key = (raw.method, raw.raw_reply()?);
        cache.entry(key).or_insert_with(decode).clone()
    };
    rpcs.iter().map(form_of).collect()
}

/// Whether `rpcs` has every RPC that one server has sent to another since the test began.
fn has_every_rpc(recorded: &RecordedRpcs, rpcs: &[RaftRpc]) -> bool {
    let between_servers = recorded
        .iter()
        .filter(|rpc| !matches!(rpc.sender, Sender::Client(_)) && rpc.server.is_some());
    recorded.dropped() == 0 && between_servers.count() == rpcs.len()
}

/// Finds the requests whose receiver was already in a later term.
fn stale_requests(observations: &Observations<'_>, rpcs: &[RaftRpc]) -> Vec<(usize, Verdict)> {
    let is_stale = |rpc: &RaftRpc| {
        let state = observations.state_before(rpc.to, rpc.arrived?)?;
        Some(rpc.receiver_incarnation.is_some() && state.term > rpc.term?)
    };
    (0..rpcs.len())
        .filter(|position| is_stale(&rpcs[*position]) == Some(true))
        .map(|position| (position, Verdict::RejectTerm))
        .collect()
}

/// Finds the vote requests whose receiver had already voted for itself in that term.
fn requests_to_rivals(rpcs: &[RaftRpc]) -> Vec<(usize, Verdict)> {
    let is_vote = |rpc: &RaftRpc| rpc.kind == RpcKind::Vote && rpc.term.is_some();
    let mut candidacies = HashMap::new();
    for rpc in rpcs.iter().filter(|rpc| is_vote(rpc)) {
        let key = (rpc.from, rpc.sender_incarnation, rpc.term);
        candidacies.entry(key).or_insert(rpc.sent);
    }
    let is_sent_to_rival = |rpc: &RaftRpc| {
        let since = candidacies.get(&(rpc.to, rpc.receiver_incarnation, rpc.term));
        is_vote(rpc)
            && rpc.receiver_incarnation.is_some()
            && since.is_some_and(|since| Some(*since) < rpc.arrived)
    };
    (0..rpcs.len())
        .filter(|position| is_sent_to_rival(&rpcs[*position]))
        .map(|position| (position, Verdict::RejectRequest))
        .collect()
}

/// Finds replies in a form without which a leader would not have had a majority.
fn winning_votes(
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
    forms: &[Option<ReplyForm>],
) -> Vec<(usize, Verdict)> {
    let mut replies_by_term: HashMap<u64, Vec<usize>> = HashMap::new();
    for (position, rpc) in rpcs.iter().enumerate() {
        if rpc.kind == RpcKind::Vote
            && rpc.has_reply
            && let Some(leader) = rpc.term.and_then(|term| observations.leaders.get(&term))
            && leader.server == rpc.from
            && rpc.ended <= Some(leader.at)
        {
            replies_by_term
                .entry(leader.term)
                .or_default()
                .push(position);
        }
    }
    let mut evidence = Vec::new();
    for replies in replies_by_term.values() {
        let has_majority_without = |form: Option<&ReplyForm>| {
            let others = replies
                .iter()
                .filter(|other| form.is_none() || forms[**other].as_ref() != form);
            let voters: HashSet<usize> = others.map(|other| rpcs[*other].to).collect();
            observations.recording.is_majority(voters.len() + 1)
        };
        // If all replies together are no majority, some are missing from the recording.
        if has_majority_without(None) {
            let needed = replies
                .iter()
                .filter(|position| !has_majority_without(forms[**position].as_ref()));
            evidence.extend(needed.map(|position| (*position, Verdict::Accept)));
        }
    }
    evidence
}

/// Finds AppendEntries requests of the current term whose consistency check has a certain result.
/// The check passes on an empty log with `prevLogIndex` 0, and it fails if no request has carried
/// the entry at `prevLogIndex` to the receiver.
fn log_verdicts(observations: &Observations<'_>, rpcs: &[RaftRpc]) -> Vec<(usize, Verdict)> {
    let mut evidence = Vec::new();
    for server in 0..observations.recording.servers.count {
        // A leader adds entries by itself, and other leaders can have those that it has sent.
        let first_led = rpcs
            .iter()
            .find(|rpc| rpc.from == server && may_carry_entries(rpc));
        let first_led = first_led.map_or(Duration::MAX, |rpc| rpc.sent);
        let mut received: Vec<usize> = (0..rpcs.len())
            .filter(|position| {
                let rpc = &rpcs[*position];
                rpc.to == server && rpc.has_arrived_by(first_led)
            })
            .collect();
        received.sort_by_key(|position| rpcs[*position].arrived);

        let mut max_log_len = 0;
        for (order, position) in received.iter().enumerate() {
            let rpc = &rpcs[*position];
            let next_arrival = received.get(order + 1).and_then(|next| rpcs[*next].arrived);
            let is_handled_alone = rpc.answered < next_arrival.or(Some(first_led));
            if is_handled_alone && is_current_append(rpc, observations) {
                match rpc.index {
                    Some(0) if max_log_len == 0 => evidence.push((*position, Verdict::Accept)),
                    Some(index) if index > max_log_len => {
                        evidence.push((*position, Verdict::RejectRequest));
                    }
                    _ => {}
                }
            }
            if may_carry_entries(rpc) {
                max_log_len = max_log_len.max(rpc.last_index().unwrap_or(u64::MAX));
            }
        }
    }
    evidence
}

fn may_carry_entries(rpc: &RaftRpc) -> bool {
    let has_only_integers = rpc.numeric_field_count > Some(0);
    !has_only_integers && rpc.entry_count != Some(0)
}

/// Whether this is AppendEntries, and its receiver answered it without being in a later term.
fn is_current_append(rpc: &RaftRpc, observations: &Observations<'_>) -> bool {
    let receiver_term = rpc
        .answered
        .and_then(|time| observations.max_term(rpc.to, time));
    rpc.kind == RpcKind::Append
        && rpc.receiver_incarnation.is_some()
        && receiver_term.is_some()
        && receiver_term <= rpc.term
}
