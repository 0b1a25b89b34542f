//! Infers which replies grant a vote or accept a request, for solutions whose replies have no
//! `voteGranted` or `success` field.
//!
//! Replies are grouped by their [`Form`], such as `Stored` or `Refused { hint }`. Figure 2 requires
//! some requests to be accepted, such as a current leader's with `prevLogIndex` 0, and others to be
//! rejected. Their replies show what each form means. At most one form is classified as accepting,
//! because the checkers expect a server to keep whatever it has accepted.

use super::column::only_item;
use super::message::{Cell, Message, Schema};
use super::observations::Observations;
use super::readings::{Evidence, plausible_readings};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::{BTreeMap, BTreeSet};

/// The least evidence with which a form of reply is classified as accepting AppendEntries. It is
/// noisy, because a busy follower may reject any request, and a leader may advance without a reply.
const MIN_ACCEPTANCE_SCORE: usize = 5;

/// A form of reply is classified as denying a vote if it was sent this many times in elections that
/// had no winner, and no winner ever needed it for a majority.
const MIN_REPLIES_IN_FAILED_ELECTIONS: usize = 4;

/// The shape of a reply, which is everything except the values of its integers. Examples are
/// `Stored` and `ok: true`. All replies of one form are assumed to mean the same.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Form {
    /// The variants, the status codes, the flags and the empty `Option`s.
    parts: Vec<String>,
    /// The values of the flags.
    flags: Vec<bool>,
    is_enum: bool,
    has_term: bool,
    /// Whether the reply has an integer besides the term. That integer could signal success or
    /// failure.
    pub(super) has_other_integer: bool,
    /// Whether some reply of this form has a nonzero integer besides the term.
    has_nonzero_integer: bool,
}

impl Form {
    /// Returns the form of each of the `replies` to one type of request.
    pub(super) fn of_replies(schema: &Schema, replies: &[Message], terms: &[usize]) -> Vec<Form> {
        let to_form = |reply| Form::new(schema, reply, terms);
        let mut forms: Vec<Form> = replies.iter().map(to_form).collect();
        let nonzero_forms = forms.iter().filter(|form| form.has_nonzero_integer);
        let nonzero: BTreeSet<Vec<String>> = nonzero_forms.map(|form| form.parts.clone()).collect();
        for form in &mut forms {
            form.has_nonzero_integer = nonzero.contains(&form.parts);
        }
        forms
    }

    /// Whether the reply has nothing but the receiver's term, if even that.
    fn is_empty(&self) -> bool {
        self.parts.is_empty() && !self.has_other_integer
    }

    /// Names the replies of this form, as in "the reply `Stored`".
    pub(super) fn describe(&self) -> String {
        match &self.parts[..] {
            [] => "a reply that is not `None`".to_string(),
            parts => format!("the reply `{}`", parts.join(", ").trim_start_matches(": ")),
        }
    }

    fn new(schema: &Schema, message: &Message, term_slots: &[usize]) -> Form {
        let mut form = Form::default();
        for (slot, cell) in message.cells() {
            let path = &schema.slot(slot).path;
            match cell {
                Cell::Variant(variant) => {
                    form.is_enum = true;
                    form.parts.push(schema.slot(variant).path.clone());
                }
                Cell::Code(code) => {
                    form.is_enum = true;
                    form.parts.push(format!("{path}: {code}"));
                }
                Cell::Flag(flag) => {
                    form.flags.push(flag);
                    form.parts.push(format!("{path}: {flag}"));
                }
                Cell::None => form.parts.push(format!("{path}: None")),
                Cell::Number(_) if term_slots.contains(&slot) => form.has_term = true,
                Cell::Number(number) => {
                    form.has_other_integer = true;
                    form.has_nonzero_integer |= number != 0;
                }
                Cell::Absent | Cell::List(_) | Cell::Blob => {}
            }
        }
        form
    }
}

/// Whether the replies of one [`Form`] accept or reject their requests.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Accept,
    /// The request is rejected, possibly because its term is stale.
    Reject,
    /// The request is rejected although its term is current.
    RejectInSameTerm,
    /// The meaning is unknown, because the servers' behavior contradicts the name of the reply's
    /// flag or variant.
    Unknown,
}

impl Verdict {
    pub(super) fn apply_to(self, rpc: &mut RaftRpc, form: &Form) {
        rpc.is_granted = (self != Verdict::Unknown).then_some(self == Verdict::Accept);
        if !form.has_term && matches!(self, Verdict::Accept | Verdict::RejectInSameTerm) {
            rpc.reply_term = rpc.reply_term.or(rpc.term);
        }
    }
}

/// The evidence for what one [`Form`] of reply means. Most fields count the requests of some kind
/// that got a reply of this form.
#[derive(Clone, Copy, Default)]
struct FormEvidence {
    /// Requests that had to be accepted. If early RPCs are missing, each advance counts here too.
    must_accept_count: usize,
    /// Requests after which the leader moved on to the next entries.
    leader_advanced_count: usize,
    /// Requests whose receiver was already in a later term.
    stale_count: usize,
    /// Requests whose receiver had voted for itself, or could not have the previous entry.
    must_reject_count: usize,
    /// Requests after which the leader backed up.
    leader_backed_up_count: usize,
    /// First requests for a vote in a term that had no leader.
    failed_election_count: usize,
    /// The minimum and maximum of [`reported_distance`] over these replies.
    distances: Option<(i64, i64)>,
    /// Whether the name of the reply's flag or variant suggests that it accepts the request.
    named_flag: Option<bool>,
}

impl FormEvidence {
    fn acceptance_score(&self) -> usize {
        self.must_accept_count + self.leader_advanced_count
    }

    fn rejection_score(&self) -> usize {
        self.stale_count + self.must_reject_count
    }
}

type EvidenceByForm<'a> = BTreeMap<&'a Form, FormEvidence>;

/// Infers whether each form of reply accepts or rejects a request of this `kind`. Forms with too
/// little evidence are left out.
///
/// Each element of `calls` has the position of an RPC in `rpcs`, and the form of its reply.
/// `has_unknown_rpcs` is whether the servers exchange RPCs whose purpose is unknown.
pub(super) fn infer_verdicts(
    kind: RpcKind,
    calls: &[(usize, &Form)],
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
    has_unknown_rpcs: bool,
) -> Vec<(Form, Verdict)> {
    let mut evidence = EvidenceByForm::new();
    let mut current = Vec::new();
    for &(position, form) in calls {
        let rpc = &rpcs[position];
        if rpc.kind != kind || rpc.term.is_none() || !observations.is_answered(rpc) {
            continue;
        }
        let counts = evidence.entry(form).or_default();
        counts.named_flag = rpc.is_granted;
        if let Some(distance) = reported_distance(rpc) {
            let (low, high) = counts.distances.unwrap_or((distance, distance));
            counts.distances = Some((low.min(distance), high.max(distance)));
        }
        let receiver_term = rpc
            .arrived
            .and_then(|at| observations.term_before(rpc.to, at));
        if receiver_term > rpc.term {
            counts.stale_count += 1;
        } else {
            current.push((rpc, form));
        }
    }
    if kind == RpcKind::Vote {
        collect_vote_evidence(&current, observations, rpcs, &mut evidence);
    } else {
        collect_append_evidence(&current, observations, rpcs, &mut evidence);
    }

    let accepting = find_accepting_form(kind, &evidence)
        .filter(|form| carries_verdict(form, &evidence, has_unknown_rpcs));
    let mut verdicts = Vec::new();
    for (&form, counts) in &evidence {
        let never_elects = counts.failed_election_count >= MIN_REPLIES_IN_FAILED_ELECTIONS
            && counts.must_accept_count == 0;
        // Once `Stored` is known to accept, `Refused` rejects if most evidence says so. Otherwise
        // it must have answered a request from an old term, with no sign that it ever accepted.
        let is_rejecting = match accepting {
            Some(_) => {
                never_elects
                    || counts.rejection_score().max(counts.leader_backed_up_count)
                        > counts.acceptance_score()
            }
            None => counts.stale_count > 0 && counts.acceptance_score() == 0,
        };
        let is_same_term =
            counts.stale_count == 0 && counts.must_reject_count + counts.leader_backed_up_count > 0;
        // If `ok: true` accepts, `ok: false` rejects.
        let is_opposite = !form.is_enum
            && matches!(form.flags[..], [flag]
                if accepting.is_some_and(|other| other.flags == [!flag]));
        let verdict = if accepting == Some(form) {
            Verdict::Accept
        } else if counts.named_flag == Some(true) {
            // A name such as `Accepted` stands, unless such replies only ever seemed to reject.
            if counts.acceptance_score() > 0 || !is_rejecting {
                continue;
            }
            Verdict::Unknown
        } else if form.is_enum && counts.named_flag == Some(false) && counts.must_accept_count > 0 {
            Verdict::Unknown
        } else if is_rejecting && is_same_term {
            Verdict::RejectInSameTerm
        } else if is_rejecting || is_opposite {
            Verdict::Reject
        } else {
            continue;
        };
        verdicts.push((form.clone(), verdict));
    }
    verdicts
}

/// Whether replies of this `form` say more than that the request arrived.
///
/// A solution may answer every AppendEntries with `Received`, and send the verdict in another RPC.
/// So if there are unknown RPCs, the requests that had to be rejected must all have got another
/// form. Otherwise only a reply that is always `()`, or always a bare term, says nothing.
fn carries_verdict(form: &Form, evidence: &EvidenceByForm<'_>, has_unknown_rpcs: bool) -> bool {
    let mut others = evidence.iter().filter(|(other, _)| **other != form);
    if has_unknown_rpcs {
        // A stale request proves nothing here, because it may be dropped before it is examined.
        evidence[form].rejection_score() == 0
            && others.any(|(_, other)| other.must_reject_count > 0)
    } else {
        !form.is_empty() || others.next().is_some()
    }
}

/// Returns the form of reply that accepts the request, if the evidence leaves only one.
///
/// Suppose that `Stored` answered 20 requests that had to be accepted, and `Refused` answered 3
/// that had to be rejected. `Stored` then accepts, because no other form may, it is distinct from a
/// rejection, and its name does not say otherwise.
fn find_accepting_form<'a>(kind: RpcKind, evidence: &EvidenceByForm<'a>) -> Option<&'a Form> {
    let required = evidence
        .iter()
        .filter(|(_, counts)| counts.must_accept_count > 0);
    let readings = required.map(|(&form, counts)| {
        let accepts = Evidence {
            confirmations: counts.acceptance_score(),
            refutations: counts.rejection_score(),
        };
        (form, accepts)
    });
    let form = only_item(plausible_readings(readings))?;
    let counts = evidence[form];
    let other_forms = evidence.iter().filter(|(other, _)| **other != form);
    let others: Vec<FormEvidence> = other_forms.map(|(_, counts)| *counts).collect();
    let accepts = counts.named_flag != Some(false)
        && is_distinct_from_rejection(kind, form, counts, &others)
        && (kind == RpcKind::Vote || counts.acceptance_score() >= MIN_ACCEPTANCE_SCORE);
    accepts.then_some(form)
}

/// Whether a rejection would have another form than this one.
///
/// Suppose that `Stored` answered a request that had to be rejected. If `Refused` answered another
/// such request, that was a bug, and `Stored` still accepts. If every reply is `Stored`, it says
/// nothing. `{ ok: true, next: 8 }` needs more evidence, because `next` may hold the verdict.
fn is_distinct_from_rejection(
    kind: RpcKind,
    form: &Form,
    counts: FormEvidence,
    others: &[FormEvidence],
) -> bool {
    let is_never_rejecting = counts.rejection_score() == 0;
    let has_rejecting_form = others.iter().any(|other| other.rejection_score() > 0);
    if may_have_verdict_in_integer(kind, form, counts) {
        // The integer is not the verdict if another form rejects a request of the current term.
        // An enum has its verdict in the variant, unless only one variant is in use.
        let rejects_in_same_term = |other: &FormEvidence| {
            form.is_enum
                || other.must_reject_count > 0
                || other.leader_backed_up_count > other.acceptance_score()
        };
        (is_never_rejecting && others.iter().any(rejects_in_same_term))
            || (form.is_enum && has_rejecting_form)
    } else {
        // A reply that reports the end of the request acknowledges it, even if it was stale.
        let reports_end = form.has_nonzero_integer && counts.must_reject_count == 0;
        is_never_rejecting || reports_end || has_rejecting_form
    }
}

/// Whether replies of this `form` may accept or reject, depending on the value of an integer.
///
/// After entries 4 to 7, `{ next: 8 }` may accept while `{ next: 3 }` rejects. That is ruled out if
/// the leader moved on after such replies, and `next` was always 0, or always equally far from the
/// request's last index. In a reply to RequestVote, it is enough that the integer was always 0.
fn may_have_verdict_in_integer(kind: RpcKind, form: &Form, counts: FormEvidence) -> bool {
    let is_predictable =
        !form.has_nonzero_integer || counts.distances.is_some_and(|(low, high)| low == high);
    let is_constant_vote = kind == RpcKind::Vote && !form.has_nonzero_integer;
    form.has_other_integer
        && !(is_predictable && (counts.leader_advanced_count > 0 || is_constant_vote))
}

/// Adds the evidence from replies to RequestVote.
///
/// If server 0 of three won term 2 when its only reply was `Yes`, then `Yes` grants a vote. If
/// server 2 was already campaigning in term 2 when the request arrived, its reply denies the vote.
fn collect_vote_evidence<'a>(
    calls: &[(&RaftRpc, &'a Form)],
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
    evidence: &mut EvidenceByForm<'a>,
) {
    let mut candidacies = BTreeMap::new();
    for rpc in rpcs
        .iter()
        .filter(|rpc| rpc.kind == RpcKind::Vote && rpc.sender_incarnation.is_some())
    {
        candidacies.entry((rpc.from, rpc.term)).or_insert(rpc.sent);
    }
    let mut replies_by_term: BTreeMap<u64, Vec<(usize, &Form)>> = BTreeMap::new();
    let leader_requests = rpcs.iter().filter(|rpc| rpc.is_from_leader());
    let led_terms: BTreeSet<Option<u64>> = leader_requests.map(|rpc| rpc.term).collect();
    let mut asked = BTreeSet::new();
    for &(rpc, form) in calls {
        if asked.insert((rpc.from, rpc.to, rpc.term)) && !led_terms.contains(&rpc.term) {
            evidence.entry(form).or_default().failed_election_count += 1;
        }
        if let Some((&since, arrived)) = candidacies.get(&(rpc.to, rpc.term)).zip(rpc.arrived)
            && since < arrived
            && rpc.from != rpc.to
            && observations
                .incarnations
                .ran_without_crash(rpc.to, since, arrived)
        {
            evidence.entry(form).or_default().must_reject_count += 1;
        }
        if let Some(leader) = rpc.term.and_then(|term| observations.leaders.get(&term))
            && leader.server == rpc.from
            && rpc.has_reply
            && rpc.ended <= Some(leader.at)
        {
            replies_by_term
                .entry(leader.term)
                .or_default()
                .push((rpc.to, form));
        }
    }
    let has_all_terms = rpcs
        .iter()
        .all(|rpc| rpc.kind != RpcKind::Vote || rpc.term.is_some());
    for replies in replies_by_term.values() {
        let has_majority_without = |form: Option<&Form>| {
            let others = replies.iter().filter(|(_, other)| Some(*other) != form);
            let voters: BTreeSet<usize> = others.map(|(voter, _)| *voter).collect();
            2 * (voters.len() + 1) > observations.events.count
        };
        // If all replies together are no majority, some are missing from the recording.
        if has_majority_without(None) && has_all_terms {
            for (_, form) in replies
                .iter()
                .filter(|(_, form)| !has_majority_without(Some(form)))
            {
                evidence.entry(form).or_default().must_accept_count += 1;
            }
        }
    }
}

/// Adds the evidence from replies to AppendEntries.
///
/// - A request with `prevLogIndex` 0 must be accepted, unless the follower may be in a newer term.
/// - Entries after index 7 must be rejected by a follower that was sent only five, unless it created
///   the others as a leader. So `get_state` must never have shown it as one. Polling can miss a
///   leader, so another server must also be known to have led the term in `prevLogTerm`.
/// - After the reply to entries 4 to 6, `prevLogIndex` 2 shows that the leader backed up, and
///   `prevLogIndex` 6 that it advanced. The latter does not count if the follower may be in a newer
///   term, because it then rejects everything, while a leader that pipelines still advances.
fn collect_append_evidence<'a>(
    calls: &[(&RaftRpc, &'a Form)],
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
    evidence: &mut EvidenceByForm<'a>,
) {
    // The highest index that any request so far may have carried to each server.
    let mut received: BTreeMap<usize, u64> = BTreeMap::new();
    // The newest term that each server may have seen in a request so far.
    let mut newest_terms = BTreeMap::new();
    let mut examined = rpcs.iter().peekable();
    let mut previous_calls = BTreeMap::new();
    for &(rpc, form) in calls {
        while let Some(earlier) = examined.next_if(|earlier| Some(earlier.sent) <= rpc.answered) {
            for server in [earlier.from, earlier.to] {
                let newest = newest_terms.entry(server).or_insert(None);
                *newest = earlier.term.max(*newest);
            }
            // A request's own entries cannot supply its `prevLogIndex`, so they are added below.
            if earlier.number != rpc.number {
                update_highest_received_index(&mut received, earlier);
            }
        }
        let max_log_len = received.get(&rpc.to).copied().unwrap_or(0);
        update_highest_received_index(&mut received, rpc);
        let Some(index) = rpc.index else {
            continue;
        };
        let creator = rpc.index_term.and_then(|term| observations.leader_of(term));
        let has_led = || {
            observations
                .states_of(rpc.to)
                .iter()
                .any(|state| state.is_leader)
        };
        // A follower may accept a heartbeat without the consistency check.
        let is_beyond_log = observations.has_all_rpcs
            && rpc.entry_count > Some(0)
            && index > max_log_len
            && creator.is_some_and(|creator| creator != rpc.to)
            && !has_led();
        let counts = evidence.entry(form).or_default();
        counts.must_reject_count += usize::from(is_beyond_log);
        let is_current = newest_terms.get(&rpc.to) <= Some(&rpc.term);
        counts.must_accept_count += usize::from(index == 0 && is_current);

        let stream = (rpc.from, rpc.to, rpc.term);
        if let Some((previous, previous_form)) = previous_calls.insert(stream, (rpc, form))
            && previous.has_reply
            && previous.ended <= Some(rpc.sent)
        {
            let counts = evidence.entry(previous_form).or_default();
            if previous.entry_count > Some(0) && previous.last_index() == Some(index) && is_current
            {
                counts.leader_advanced_count += 1;
                // Without the start of the test, a leader's progress is the best evidence.
                counts.must_accept_count += usize::from(!observations.has_all_rpcs);
            } else if previous.index > Some(index) {
                counts.leader_backed_up_count += 1;
            }
        }
    }
}

/// Returns the index in the reply to `rpc`, minus the last index of the request. That is -1 if the
/// reply to entries 4 to 6 confirms entry 5. A reply without a positive index confirms 0.
///
/// Returns `None` if the log is too short for the result to be meaningful.
pub(super) fn reported_distance(rpc: &RaftRpc) -> Option<i64> {
    let last_index = rpc.last_index().filter(|index| *index > 0)?;
    let reported = rpc.accepted_up_to.or((last_index > 1).then_some(0))?;
    Some(reported as i64 - last_index as i64)
}

/// Updates `received`, the highest log index that each server may have received, for the entries in
/// `rpc`.
fn update_highest_received_index(received: &mut BTreeMap<usize, u64>, rpc: &RaftRpc) {
    if rpc.may_carry_entries() {
        let highest = received.entry(rpc.to).or_default();
        *highest = (*highest).max(rpc.last_index().unwrap_or(u64::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the evidence for a form, from the requests that had to be accepted, after which the
    /// leader advanced, and that had to be rejected.
    fn count([must_accept, advanced, must_reject]: [usize; 3]) -> FormEvidence {
        FormEvidence {
            must_accept_count: must_accept,
            leader_advanced_count: advanced,
            must_reject_count: must_reject,
            ..FormEvidence::default()
        }
    }

    #[test]
    fn a_form_accepts_only_with_clear_and_consistent_evidence() {
        for (case, has_integer, own, other, expected) in [
            ("plain", false, [20, 20, 0], [0, 0, 3], true),
            ("never required", false, [0, 20, 0], [0, 0, 3], false),
            ("a short run", false, [2, 2, 0], [0, 0, 3], false),
            ("a close second", false, [20, 20, 0], [15, 15, 0], false),
            ("a distant second", false, [20, 20, 0], [1, 1, 0], false),
            ("a buggy follower", false, [20, 20, 1], [0, 0, 3], true),
            ("it also rejects", false, [20, 20, 1], [0, 0, 0], false),
            ("an integer may reject", true, [20, 20, 0], [0, 0, 0], false),
            ("another form rejects", true, [20, 20, 0], [0, 0, 3], true),
        ] {
            let form = Form {
                has_other_integer: has_integer,
                has_nonzero_integer: has_integer,
                ..Form::default()
            };
            let other_form = Form {
                parts: vec!["Refused".to_string()],
                ..Form::default()
            };
            let evidence = BTreeMap::from([(&form, count(own)), (&other_form, count(other))]);
            let accepts = find_accepting_form(RpcKind::Append, &evidence) == Some(&form);
            assert_eq!(accepts, expected, "{case}");
        }
    }
}
