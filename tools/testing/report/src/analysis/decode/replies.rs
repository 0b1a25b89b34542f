//! Reads the replies: the receiver's term, its verdict, and the indexes that it reports.

use super::appends::Numbering;
use super::assumptions::{Assumption, Meaning};
use super::cache::RecentCache;
use super::column::unanimous_value;
use super::message::{Cell, Message, Schema, TOO_LARGE};
use super::names::{
    contains_any, is_commit_index_name, is_vague_success, normalize_name, suggests_sender,
    suggests_status_code, suggests_success, variant_suggestion,
};
use super::observations::Observations;
use super::request_type::RequestType;
use super::verdicts::{Form, Verdict, infer_verdicts, reported_distance};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::{DescriberExt, Rpc};
use std::collections::BTreeSet;

/// A slot without a telling name is the receiver's term once it has matched this many terms.
const MIN_MATCHED_TERMS: usize = 3;

/// The replies to this many heartbeats show how a reply numbers the entries that it accepts.
const MIN_MEASURED_HEARTBEATS: usize = 3;

/// The replies to one type of request.
struct Replies {
    schema: Schema,
    /// The distinct replies.
    messages: Vec<Message>,
    /// The position of each RPC that has a reply, and of that reply in `messages`.
    calls: Vec<(usize, usize)>,
}

/// The values in one reply.
#[derive(Default)]
struct ReplyValues {
    term: Option<u64>,
    /// A value that is the receiver's term if it is newer than the request's. The term of a
    /// conflicting entry cannot be.
    possible_term: Option<u64>,
    commit: Option<u64>,
    accepted_up_to: Option<u64>,
    /// The slots whose numbers `accepted_up_to` was read from.
    index_slots: Vec<usize>,
    /// Whether a field named `term` is 0.
    has_zero_term: bool,
    /// The flag whose name suggests `success` or `voteGranted`, or what the variant's name
    /// suggests.
    named_flag: Option<bool>,
}

/// Fills in the replies of all RPCs, and returns the meanings that it inferred from their values.
/// The requests must have been read.
pub(super) fn read_replies(
    types: &[RequestType],
    raw_rpcs: &[&Rpc],
    observations: &Observations<'_>,
    numbering: Numbering,
    rpcs: &mut [RaftRpc],
) -> Vec<Assumption> {
    let mut assumptions = Vec::new();
    let is_unknown = |rpc: &RaftRpc| rpc.kind == RpcKind::Unknown && !rpc.is_forwarded;
    let has_unknown_rpcs = rpcs.iter().any(is_unknown);
    let mut types: Vec<&RequestType> = types.iter().collect();
    // InstallSnapshot often shares its reply with AppendEntries, which reveals more about it.
    types.sort_by_key(|request_type| request_type.kind != RpcKind::Append);
    let mut append_verdicts: Vec<(Form, Verdict)> = Vec::new();
    for request_type in types {
        let kind = request_type.kind;
        let mut replies = Replies::new(request_type, raw_rpcs);
        replies.remove_server_numbers(rpcs);
        let term_slots = replies.find_term_slots(observations, rpcs);
        for &slot in &term_slots {
            if !replies.is_named_term(slot) {
                let path = &replies.schema.slot(slot).path;
                let claim = format!("`{path}` in the reply is term");
                assumptions.push(request_type.assumption(Meaning::ReplyTerm, claim));
            }
        }
        let values = replies.read_values(&term_slots, numbering);
        for &(position, reply) in &replies.calls {
            let rpc = &mut rpcs[position];
            let values = &values[reply];
            rpc.reply_term = values
                .term
                .or(values.possible_term.filter(|term| Some(*term) > rpc.term));
            rpc.reply_commit = values.commit;
            rpc.accepted_up_to = values.accepted_up_to;
            rpc.is_granted = values.named_flag;
            rpc.has_zero_reply_term = values.has_zero_term;
        }
        if replies.has_figure_2_flag() || matches!(kind, RpcKind::PreVote | RpcKind::Unknown) {
            replies.read_zero_indexes(&values, rpcs);
            continue;
        }

        let forms = Form::of_replies(&replies.schema, &replies.messages, &term_slots);
        let calls: Vec<(usize, &Form)> = replies
            .calls
            .iter()
            .map(|&(rpc, reply)| (rpc, &forms[reply]))
            .collect();
        let verdicts = match kind {
            RpcKind::Snapshot => append_verdicts.clone(),
            _ => infer_verdicts(kind, &calls, observations, rpcs, has_unknown_rpcs),
        };
        for (form, verdict) in &verdicts {
            let (is_granted, verb) = match verdict {
                Verdict::Accept => (true, "accepts"),
                Verdict::Reject | Verdict::RejectInSameTerm => (false, "rejects"),
                Verdict::Unknown => continue,
            };
            let is_inferred = |(other, values): (&Form, &ReplyValues)| {
                other == form && values.named_flag != Some(is_granted)
            };
            if forms.iter().zip(&values).any(is_inferred) {
                let claim = format!("{} {verb}", form.describe());
                assumptions.push(request_type.assumption(Meaning::Verdict(is_granted), claim));
            }
        }
        let has_vague_flag = replies.has_vague_flag();
        for (position, form) in calls {
            let rpc = &mut rpcs[position];
            if let Some((_, verdict)) = verdicts.iter().find(|(known, _)| known == form) {
                verdict.apply_to(rpc, form);
            } else if has_vague_flag && (form.has_other_integer || has_unknown_rpcs) {
                // `{ ok: true, next: 0 }` may mean only that the request was handled, with the real
                // verdict in `next` or in another RPC. `ok: false` still rejects.
                rpc.is_granted = rpc.is_granted.filter(|is_granted| !is_granted);
            }
        }
        replies.read_zero_indexes(&values, rpcs);
        if kind == RpcKind::Append {
            append_verdicts.extend(verdicts);
        }
    }
    measure_accepted_indexes(rpcs);
    assumptions
}

/// Raises each `accepted_up_to` if accepted heartbeats show that the replies count differently.
///
/// Suppose that three heartbeats with `prevLogIndex` 7 are accepted with `accepted_up_to` 6, and
/// that no reply comes closer to the end of its request. Those followers have entry 7, so every
/// reply was read as one too low.
fn measure_accepted_indexes(rpcs: &mut [RaftRpc]) {
    let reports_index = |rpc: &RaftRpc| {
        rpc.kind == RpcKind::Append && rpc.is_granted == Some(true) && rpc.accepted_up_to.is_some()
    };
    let accepted = || rpcs.iter().filter(|rpc| reports_index(rpc));
    let Some(distance @ -2..0) = accepted().filter_map(reported_distance).max() else {
        return;
    };
    // A 0 may be an unused field, which is close to `prevLogIndex` only because the log is short.
    let is_proof = |rpc: &&RaftRpc| {
        rpc.is_heartbeat()
            && rpc.accepted_up_to > Some(0)
            && reported_distance(rpc) == Some(distance)
    };
    if accepted().filter(is_proof).count() < MIN_MEASURED_HEARTBEATS {
        return;
    }
    for rpc in rpcs.iter_mut().filter(|rpc| reports_index(rpc)) {
        rpc.accepted_up_to = rpc
            .accepted_up_to
            .map(|index| index + distance.unsigned_abs());
    }
}

impl Replies {
    fn new(request_type: &RequestType, raw_rpcs: &[&Rpc]) -> Replies {
        let mut replies = Replies {
            schema: Schema::new(),
            messages: Vec::new(),
            calls: Vec::with_capacity(request_type.calls.len()),
        };
        // Most replies are identical.
        let mut recent = RecentCache::new();
        for call in &request_type.calls {
            let Some((describers, bytes)) =
                request_type.describers.zip(raw_rpcs[call.rpc].raw_reply())
            else {
                continue;
            };
            let add_reply = || {
                let message = replies.schema.flatten(&describers.reply.outline(bytes));
                replies.messages.push(message);
                (bytes, replies.messages.len() - 1)
            };
            let reply = *recent.find_or_insert(|known| *known == bytes, add_reply);
            replies.calls.push((call.rpc, reply));
        }
        replies.mark_status_codes();
        replies
    }

    /// Turns the integers of a slot into [`Cell::Code`]s if it has the name of a status code, or a
    /// negative value that cannot be an index. A reply with Figure 2's flag needs no code.
    fn mark_status_codes(&mut self) {
        if self.has_figure_2_flag() {
            return;
        }
        for slot in self.schema.integer_slots() {
            let is_negative = |message: &Message| matches!(message.cell(slot), Cell::Number(..-1));
            let is_code = suggests_status_code(&self.schema.slot(slot).name)
                || self.messages.iter().any(is_negative);
            for message in self.messages.iter_mut().filter(|_| is_code) {
                if let Cell::Number(code) = message.cell(slot) {
                    message.set(slot, Cell::Code(code));
                }
            }
        }
    }

    /// Whether a slot has the number of the server that replied, in every reply that has the slot.
    fn is_always_replier(&self, slot: usize, rpcs: &[RaftRpc]) -> bool {
        self.calls
            .iter()
            .all(|&(position, reply)| match self.messages[reply].cell(slot) {
                Cell::Number(number) => number == rpcs[position].to as i64,
                _ => true,
            })
    }

    /// Empties a slot such as `from` in `{ from: 2, next: 8 }` if it always has the number of the
    /// server that replied, so that 2 is not taken for an index. A tuple's elements have no names,
    /// so the 1 in server 1's `Stored(1)` stays. It may be an index.
    fn remove_server_numbers(&mut self, rpcs: &[RaftRpc]) {
        for slot in self.schema.integer_slots() {
            if suggests_sender(&self.schema.slot(slot).name)
                && !self.schema.slot(slot).is_positional
                && self.is_always_replier(slot, rpcs)
            {
                for message in &mut self.messages {
                    if let Cell::Number(_) = message.cell(slot) {
                        message.set(slot, Cell::Absent);
                    }
                }
            }
        }
    }

    /// Whether every reply has a flag with its name from Figure 2.
    fn has_figure_2_flag(&self) -> bool {
        self.messages.iter().all(|message| {
            message.cells().any(|(slot, cell)| {
                matches!(cell, Cell::Flag(_))
                    && ["success", "votegranted"].contains(&self.schema.slot(slot).name.as_str())
            })
        })
    }

    /// Whether a reply has a flag or a variant with a name such as `ok`.
    fn has_vague_flag(&self) -> bool {
        let mut cells = self.messages.iter().flat_map(Message::cells);
        cells.any(|(slot, cell)| match cell {
            Cell::Flag(_) => {
                let name = &self.schema.slot(slot).name;
                suggests_success(name) && is_vague_success(name)
            }
            Cell::Variant(variant) => {
                let name = self.variant_name(variant);
                variant_suggestion(&name) == Some(true) && name != "yes" && is_vague_success(&name)
            }
            _ => false,
        })
    }

    fn variant_name(&self, variant: usize) -> String {
        normalize_name(&self.schema.slot(variant).path)
    }

    /// Returns what the name of the innermost variant suggests, unless the reply has a flag too.
    fn suggestion_of_variant(&self, message: &Message) -> Option<bool> {
        let mut innermost = None;
        for (_, cell) in message.cells() {
            match cell {
                Cell::Flag(_) | Cell::None => return None,
                Cell::Variant(variant) => innermost = Some(variant),
                _ => {}
            }
        }
        variant_suggestion(&self.variant_name(innermost?))
    }

    /// Whether a slot has the name of the receiver's term. In a variant such as
    /// `Conflict { term, index }`, that name may mean an entry's term instead.
    fn is_named_term(&self, slot: usize) -> bool {
        let slot = self.schema.slot(slot);
        !slot.is_positional
            && ["term", "currentterm"].contains(&slot.name.as_str())
            && !slot.path.contains('.')
    }

    /// Returns the slots that hold the receiver's term. Each variant of an enum may have its own.
    fn find_term_slots(&self, observations: &Observations<'_>, rpcs: &[RaftRpc]) -> Vec<usize> {
        let is_named = |slot: &usize| self.is_named_term(*slot);
        if let Some(slot) = self.schema.integer_slots().find(is_named) {
            return vec![slot];
        }
        let slots = self.schema.integer_slots();
        slots
            .filter(|slot| self.matches_observed_terms(*slot, observations, rpcs))
            .collect()
    }

    /// Whether a slot of the replies behaves like the term of the server that replied.
    ///
    /// Suppose that `get_state()` returned term 2 before a request of term 3, and term 4 after it.
    /// A reply with less than 2 or more than 4 rules the slot out. Only 3 is a match, because the
    /// server may have reached term 4 later. The slot must match three different terms. One is
    /// enough if its name suggests a term, or if every reply matched.
    fn matches_observed_terms(
        &self,
        slot: usize,
        observations: &Observations<'_>,
        rpcs: &[RaftRpc],
    ) -> bool {
        let mut matched = BTreeSet::new();
        let mut is_exact = true;
        for &(position, reply) in &self.calls {
            let rpc = &rpcs[position];
            let (Cell::Number(number), Some(arrived), Some(answered)) =
                (self.messages[reply].cell(slot), rpc.arrived, rpc.answered)
            else {
                continue;
            };
            if !observations.is_answered(rpc) {
                continue;
            }
            let value = u64::try_from(number).ok();
            let before = observations.term_before(rpc.to, arrived);
            let after = observations.term_after(rpc.to, answered);
            if value < before || after.is_some_and(|after| value > Some(after).max(rpc.term)) {
                return false;
            }
            if value == before.max(rpc.term) {
                matched.insert(number);
            } else {
                is_exact = false;
            }
        }
        let is_named = contains_any(&self.schema.slot(slot).name, &["term", "epoch"]);
        // A server's number can lie between its terms before and after a reply by coincidence.
        if !is_named && !is_exact && self.is_always_replier(slot, rpcs) {
            return false;
        }
        matched.len() >= MIN_MATCHED_TERMS || (!matched.is_empty() && (is_named || is_exact))
    }

    /// Finds the replies to AppendEntries that accept the request, but confirm none of its entries.
    ///
    /// If one reply is `{ success: true, stored: 5 }`, then `{ success: true, stored: 0 }` confirms
    /// nothing. But a `conflict_index` that is 0 in every accepting reply is merely unused.
    fn read_zero_indexes(&self, values: &[ReplyValues], rpcs: &mut [RaftRpc]) {
        let is_accepting =
            |rpc: &RaftRpc| rpc.kind == RpcKind::Append && rpc.is_granted == Some(true);
        let mut used_slots: Vec<usize> = Vec::new();
        for &(position, reply) in &self.calls {
            for slot in &values[reply].index_slots {
                if is_accepting(&rpcs[position]) && !used_slots.contains(slot) {
                    used_slots.push(*slot);
                }
            }
        }
        for &(position, reply) in &self.calls {
            let is_zero = |slot: &usize| !values[reply].index_slots.contains(slot);
            if is_accepting(&rpcs[position]) && used_slots.iter().any(is_zero) {
                rpcs[position].accepted_up_to = Some(0);
            }
        }
    }

    /// Returns the values in each of the distinct replies.
    fn read_values(&self, term_slots: &[usize], numbering: Numbering) -> Vec<ReplyValues> {
        let commit_slot = self.schema.find_named(is_commit_index_name);
        let read = |message: &Message| {
            let mut values = ReplyValues::default();
            let mut flags = [false; 2];
            let mut terms = Vec::new();
            for (slot, cell) in message.cells() {
                let name = &self.schema.slot(slot).name;
                if let Cell::Number(number @ 0..) = cell
                    && number != TOO_LARGE
                    && Some(slot) == commit_slot
                {
                    // If the offset is unknown, 4 is read as 5. A commit index in a reply can only
                    // justify an apply, so a value that is too high blames no server.
                    values.commit = u64::try_from(number + numbering.commit.unwrap_or(1)).ok();
                }
                match cell {
                    Cell::Number(TOO_LARGE) => {}
                    Cell::Flag(flag) if suggests_success(name) => flags[usize::from(flag)] = true,

                    Cell::Number(0) if name == "term" => values.has_zero_term = true,
                    Cell::Number(number @ 1..) => {
                        let number = number as u64;
                        if term_slots.contains(&slot) {
                            terms.push(Some(number));
                        } else if name.contains("term") && !contains_any(name, &["index", "idx"]) {
                            values.possible_term = values.possible_term.or(Some(number));
                        } else {
                            // This may limit what the reply confirms. `match_index: 7` confirms
                            // entry 7, but `next: 7` or `len: 7` may confirm only entry 6.
                            let is_exact = contains_any(name, &["match", "last"])
                                && numbering.index >= Some(0);
                            let index = number - u64::from(!is_exact);
                            values.index_slots.push(slot);
                            values.accepted_up_to = Some(
                                values
                                    .accepted_up_to
                                    .map_or(index, |other| other.min(index)),
                            );
                        }
                    }
                    _ => {}
                }
            }
            values.term = unanimous_value(terms);
            let [has_false, has_true] = flags;
            values.named_flag = (has_false != has_true)
                .then_some(has_true)
                .or_else(|| self.suggestion_of_variant(message));
            values
        };
        self.messages.iter().map(read).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn unused_field_does_not_show_how_replies_count() {
        let confirmed_index_after = |heartbeat: &str| {
            let mut recording = recording_from_script(&format!(
                "10*3+10 0>1 append 1 {heartbeat}; 50 0>1 append 1 5/1 [1,1,1,1] yes ^6"
            ));
            measure_accepted_indexes(&mut recording.rpcs);
            recording.rpcs.last().unwrap().confirmed_index()
        };
        assert_eq!(confirmed_index_after("5/1 yes ^4"), Some(7));
        assert_eq!(confirmed_index_after("1/1 yes ^0"), Some(6));
    }
}
