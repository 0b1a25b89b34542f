//! Infers which replies grant a vote or accept a request, if they lack Figure 2's flag.
//!
//! For some RPCs, Figure 2 leaves the receiver no choice. Such an RPC shows what the form of its
//! reply means. Only one form is ever taken to accept, because checkers hold a server to that.

use super::message::{Cell, Message, Schema};
use super::observations::Observations;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::{BTreeMap, BTreeSet};

/// The form that accepts AppendEntries must have more than this many times the evidence of any
/// other. A busy follower may reject anything, and a leader may move on regardless.
const MIN_EVIDENCE_RATIO: usize = 2;

/// The evidence that another form is taken to have, even if the run is too short to show any.
const MIN_RIVAL_EVIDENCE: usize = 2;

/// A form that is not the granting one denies a vote if it answered this many elections that
/// failed, and was never needed for a victory.
const MIN_FAILED_ELECTIONS: usize = 4;

/// A reply without its integers, such as `Stored` or `ok: true`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Form {
    /// The variants, the status codes, the flags and the empty `Option`s.
    parts: Vec<String>,
    /// The values of the flags.
    flags: Vec<bool>,
    is_enum: bool,
    has_term: bool,
    /// Whether the reply has an integer besides the term, which could be its verdict.
    has_other_integer: bool,
    /// Whether such an integer is not 0 in any reply of this form.
    has_nonzero_integer: bool,
}

impl Form {
    /// Returns the form of each of the `replies` to one type of request.
    pub(super) fn of_replies(schema: &Schema, replies: &[Message], terms: &[usize]) -> Vec<Form> {
        let to_form = |reply| Form::new(schema, reply, terms);
        let mut forms: Vec<Form> = replies.iter().map(to_form).collect();
        let nonzero_forms = forms.iter().filter(|form| form.has_nonzero_integer);
        let nonzero: BTreeSet<&Vec<String>> = nonzero_forms.map(|form| &form.parts).collect();
        let nonzero: Vec<Vec<String>> = nonzero.into_iter().cloned().collect();
        for form in &mut forms {
            form.has_nonzero_integer = nonzero.contains(&form.parts);
        }
        forms
    }

    pub(super) fn has_other_integer(&self) -> bool {
        self.has_other_integer
    }

    fn new(schema: &Schema, message: &Message, term_slots: &[usize]) -> Form {
        let mut form = Form {
            parts: Vec::new(),
            flags: Vec::new(),
            is_enum: false,
            has_term: false,
            has_other_integer: false,
            has_nonzero_integer: false,
        };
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

/// What a form of reply means.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Accept,
    /// The request is rejected, perhaps for its term.
    Reject,
    /// The request is rejected although its term is current.
    RejectInSameTerm,
    /// The facts contradict what the name of the reply's flag or variant suggests.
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

/// How often a form answered each kind of request.
#[derive(Clone, Copy, Default)]
struct Evidence {
    /// Requests that had to be accepted.
    must_accept: usize,
    /// Requests after which the leader moved on to the next entries.
    advanced: usize,
    /// Requests whose receiver was already in a later term.
    stale: usize,
    /// Requests whose receiver had voted for itself, or could not have the previous entry.
    must_reject: usize,
    /// Requests after which the leader backed up.
    backed_up: usize,
    /// First requests for a vote in a term that had no leader.
    in_failed_election: usize,
    /// The lowest and the highest distance from a request's last index to the reply's integer.
    distances: Option<(i64, i64)>,
    /// What the name of the form's flag suggests.
    named_flag: Option<bool>,
}

impl Evidence {
    fn for_accepting(&self) -> usize {
        self.must_accept + self.advanced
    }

    fn for_rejecting(&self) -> usize {
        self.stale + self.must_reject
    }
}

type EvidenceByForm<'a> = BTreeMap<&'a Form, Evidence>;

/// Returns the forms whose meaning the facts show. `calls` has the position of each RPC of one type
/// that has a reply, and the form of that reply.
pub(super) fn infer_verdicts(
    kind: RpcKind,
    calls: &[(usize, &Form)],
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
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
            counts.stale += 1;
        } else {
            current.push((rpc, form));
        }
    }
    if kind == RpcKind::Vote {
        count_votes(&current, observations, rpcs, &mut evidence);
    } else {
        count_appends(&current, observations, rpcs, &mut evidence);
    }

    let best = evidence
        .iter()
        .max_by_key(|(_, counts)| counts.for_accepting());
    let accepting = best
        .map(|(form, _)| *form)
        .filter(|form| is_accepting(kind, form, &evidence));
    let mut verdicts = Vec::new();
    for (&form, counts) in &evidence {
        let never_elects =
            counts.in_failed_election >= MIN_FAILED_ELECTIONS && counts.must_accept == 0;
        let is_rejecting = match accepting {
            Some(_) => {
                never_elects
                    || counts.for_rejecting().max(counts.backed_up) > counts.for_accepting()
            }
            None => counts.stale > 0 && counts.for_accepting() == 0,
        };
        let is_same_term = counts.stale == 0 && counts.must_reject + counts.backed_up > 0;
        // A flag has only two values, so one of them settles the other.
        let is_opposite = !form.is_enum
            && matches!(form.flags[..], [flag] if accepting.is_some_and(|other| other.flags == [!flag]));
        let verdict = if accepting == Some(form) {
            Verdict::Accept
        } else if counts.named_flag == Some(true) {
            if counts.for_accepting() > 0 || !is_rejecting {
                continue;
            }
            Verdict::Unknown
        } else if form.is_enum && counts.named_flag == Some(false) && counts.must_accept > 0 {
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

/// Whether a form certainly accepts. A buggy server may also use it where it had to reject, so that
/// is tolerated if the solution has another form for rejecting.
fn is_accepting(kind: RpcKind, form: &Form, evidence: &EvidenceByForm<'_>) -> bool {
    let counts = evidence[form];
    let others = || evidence.iter().filter(|(other, _)| **other != form);
    let is_never_rejecting = counts.for_rejecting() == 0;
    // An integer that is 0 even after new entries were accepted says nothing about them.
    // Neither does one that always follows from the request in the same way.
    let is_predictable =
        !form.has_nonzero_integer || counts.distances.is_some_and(|(low, high)| low == high);
    let is_constant_vote = kind == RpcKind::Vote && !form.has_nonzero_integer;
    let may_have_verdict_in_integer =
        form.has_other_integer && !(is_predictable && (counts.advanced > 0 || is_constant_vote));
    let is_distinct = if may_have_verdict_in_integer {
        // The integer is not the verdict if another form rejects a request of the current term.
        // An enum has its verdict in the variant, unless only one variant is in use.
        let rejects = |(_, other): (_, &Evidence)| {
            form.is_enum || other.must_reject > 0 || other.backed_up > other.for_accepting()
        };
        (is_never_rejecting && others().any(rejects))
            || (form.is_enum && others().any(|(_, other)| other.for_rejecting() > 0))
    } else {
        // A reply that reports the end of the request acknowledges it, even if it was stale.
        let reports_end = form.has_nonzero_integer && counts.must_reject == 0;
        is_never_rejecting || reports_end || others().any(|(_, other)| other.for_rejecting() > 0)
    };
    let runner_up = others().map(|(_, other)| other.for_accepting()).max();
    let is_clear = kind == RpcKind::Vote
        || counts.for_accepting()
            > MIN_EVIDENCE_RATIO * runner_up.unwrap_or(0).max(MIN_RIVAL_EVIDENCE);
    counts.must_accept > 0 && counts.named_flag != Some(false) && is_distinct && is_clear
}

fn counts_for<'a, 'b>(evidence: &'b mut EvidenceByForm<'a>, form: &'a Form) -> &'b mut Evidence {
    evidence.entry(form).or_default()
}

/// Counts the votes without which a leader had no majority, and the requests to rival candidates.
fn count_votes<'a>(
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
            counts_for(evidence, form).in_failed_election += 1;
        }
        if let Some((&since, arrived)) = candidacies.get(&(rpc.to, rpc.term)).zip(rpc.arrived)
            && since < arrived
            && rpc.from != rpc.to
            && observations.runs_between(rpc.to, since, arrived)
        {
            counts_for(evidence, form).must_reject += 1;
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
                counts_for(evidence, form).must_accept += 1;
            }
        }
    }
}

/// Counts the requests whose consistency check has a certain result, and the leaders' reactions.
fn count_appends<'a>(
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
            if earlier.number != rpc.number {
                add_received(&mut received, earlier);
            }
        }
        let max_log_len = received.get(&rpc.to).copied().unwrap_or(0);
        add_received(&mut received, rpc);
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
        let counts = counts_for(evidence, form);
        counts.must_reject += usize::from(is_beyond_log);
        let is_current = newest_terms.get(&rpc.to) <= Some(&rpc.term);
        counts.must_accept += usize::from(index == 0 && is_current);

        let stream = (rpc.from, rpc.to, rpc.term);
        if let Some((previous, previous_form)) = previous_calls.insert(stream, (rpc, form))
            && previous.has_reply
            && previous.ended <= Some(rpc.sent)
        {
            let counts = counts_for(evidence, previous_form);
            if previous.entry_count > Some(0) && previous.last_index() == Some(index) && is_current
            {
                counts.advanced += 1;
                // Without the start of the test, a leader's progress is the best evidence.
                counts.must_accept += usize::from(!observations.has_all_rpcs);
            } else if previous.index > Some(index) {
                counts.backed_up += 1;
            }
        }
    }
}

/// Returns the distance from the last index of a request to the index that its reply reports, unless
/// the log is so short that the reply may have no positive number for it.
pub(super) fn reported_distance(rpc: &RaftRpc) -> Option<i64> {
    let last_index = rpc.last_index().filter(|index| *index > 0)?;
    let reported = rpc.accepted_up_to.or((last_index > 1).then_some(0))?;
    Some(reported as i64 - last_index as i64)
}

/// Raises the highest index that the receiver of `rpc` may have received.
fn add_received(received: &mut BTreeMap<usize, u64>, rpc: &RaftRpc) {
    if rpc.may_carry_entries() {
        let highest = received.entry(rpc.to).or_default();
        *highest = (*highest).max(rpc.last_index().unwrap_or(u64::MAX));
    }
}
