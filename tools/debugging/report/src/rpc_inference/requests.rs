//! Infers the kind of each type of request, and which of its integers are Figure 2's arguments.

use super::message_types::{MessageType, Request};
use super::observations::Observations;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::{HashMap, HashSet};
use std::hash::Hash;

/// The number of arguments of RequestVote. A further integer could change the request's meaning.
const MAX_VOTE_INTEGERS: usize = 4;

/// One way to assign meanings to the slots of a leader's request.
#[derive(Clone, Copy)]
struct Layout {
    term: usize,
    /// `prevLogIndex` or `lastIncludedIndex`.
    index: usize,
    index_term: usize,
}

impl Layout {
    fn uses(&self, slot: usize) -> bool {
        [self.term, self.index, self.index_term].contains(&slot)
    }
}

/// Fills in the unknown arguments of the requests in `types`.
pub(super) fn infer_requests(
    types: &[MessageType],
    observations: &Observations<'_>,
    rpcs: &mut [RaftRpc],
) {
    let with_shape = |kind: RpcKind, list_count: usize, blob_count: usize| {
        types.iter().filter(move |MessageType { shape, .. }| {
            [kind, RpcKind::Unknown].contains(&shape.named_kind)
                && (shape.list_count, shape.blob_count) == (list_count, blob_count)
        })
    };
    infer_votes(with_shape(RpcKind::Vote, 0, 0), observations, rpcs);
    for message_type in with_shape(RpcKind::Append, 1, 0) {
        infer_appends(message_type, observations, rpcs);
    }
    // A snapshot is recognized by its last entry, which AppendEntries must have revealed.
    let known_entries = rpcs.iter().flat_map(RaftRpc::known_entries).collect();
    if observations.recording.servers.has_snapshots {
        for message_type in with_shape(RpcKind::Snapshot, 0, 1) {
            infer_snapshots(message_type, &known_entries, observations, rpcs);
        }
    }
}

/// Returns the value that all of `slots` have, or `None` if they disagree or there are none.
fn agreed_value(values: &[u64], slots: impl IntoIterator<Item = usize>) -> Option<u64> {
    let mut candidates = slots.into_iter().map(|slot| values[slot]);
    let first = candidates.next()?;
    candidates.all(|value| value == first).then_some(first)
}

/// Returns the slots whose values satisfy `predicate` in every request.
fn slots_where(
    message_type: &MessageType,
    predicate: impl Fn(&Request, u64) -> bool,
) -> Vec<usize> {
    let requests = &message_type.requests;
    (0..message_type.shape.slots.len())
        .filter(|slot| {
            requests
                .iter()
                .all(|request| predicate(request, request.values[*slot]))
        })
        .collect()
}

/// Finds the type that is RequestVote. Pre-Vote looks the same, so nothing is inferred if two types
/// qualify.
fn infer_votes<'a>(
    types: impl Iterator<Item = &'a MessageType>,
    observations: &Observations<'_>,
    rpcs: &mut [RaftRpc],
) {
    let has_named_votes = rpcs.iter().any(|rpc| rpc.kind == RpcKind::Vote);
    let candidates: Vec<_> = types
        .filter(|MessageType { shape, .. }| {
            shape.named_kind == RpcKind::Vote
                || (!has_named_votes && shape.slots.len() <= MAX_VOTE_INTEGERS)
        })
        .map(|candidate| {
            (
                candidate,
                candidate_term_slots(candidate, observations, rpcs),
            )
        })
        .filter(|(_, term_slots)| !term_slots.is_empty())
        .collect();
    let [(votes, term_slots)] = &candidates[..] else {
        return;
    };
    for request in &votes.requests {
        let term = agreed_value(&request.values, term_slots.iter().copied());
        for position in &request.positions {
            let rpc = &mut rpcs[*position];
            rpc.kind = RpcKind::Vote;
            rpc.term = rpc.term.or(term);
        }
    }
}

/// Returns the slots that can be a candidate's term. Every leader sent its term in such a slot
/// before it won, and none kept sending it afterward.
fn candidate_term_slots(
    message_type: &MessageType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> Vec<usize> {
    let mut slots = slots_where(message_type, |request, term| {
        let last_sent = rpcs[request.positions[request.positions.len() - 1]].sent;
        let has_already_won = observations
            .state_before(request.from, last_sent)
            .is_some_and(|state| state.is_leader && state.term == term);
        let first_sent = rpcs[request.positions[0]].sent;
        let max_term = observations.max_term(request.from, first_sent);
        term > 0 && !has_already_won && max_term.is_none_or(|max| term <= max)
    });
    // The RPCs of earlier elections may have been dropped.
    let leaders = observations.leaders.values();
    let leaders: Vec<_> = leaders.filter(|state| state.at > rpcs[0].sent).collect();
    slots.retain(|slot| {
        let requests = message_type.requests.iter();
        let candidacies: HashSet<_> = requests
            .map(|request| (request.from, request.values[*slot]))
            .collect();
        !leaders.is_empty()
            && leaders
                .iter()
                .all(|leader| candidacies.contains(&(leader.server, leader.term)))
    });
    slots
}

/// Returns the slots that can be a term in which the sender is the leader.
fn leader_term_slots(
    message_type: &MessageType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> Vec<usize> {
    let mut slots = slots_where(message_type, |request, term| {
        if let Some(leader) = observations.leader_of(term) {
            return leader == request.from;
        }
        // A leader can come and go between two calls of `get_state()`.
        let sent = rpcs[request.positions[0]].sent;
        let earlier_state = observations.state_before(request.from, sent);
        let max_term = observations.max_term(request.from, sent);
        term > 0
            && earlier_state.is_none_or(|state| state.term <= term)
            && max_term.is_none_or(|max| term <= max)
    });
    slots.retain(|slot| {
        let mut requests = message_type.requests.iter();
        requests.any(|request| observations.leader_of(request.values[*slot]).is_some())
    });
    slots
}

/// Returns all layouts whose term is in one of `term_slots`. If any slot always holds the sender's
/// number, each layout leaves such a slot for `leaderId`.
fn possible_layouts(message_type: &MessageType, term_slots: &[usize]) -> Vec<Layout> {
    let slot_count = message_type.shape.slots.len();
    let id_slots = slots_where(message_type, |request, value| value == request.from as u64);
    let mut layouts = Vec::new();
    for &term in term_slots {
        for index in (0..slot_count).filter(|slot| *slot != term) {
            for index_term in (0..slot_count).filter(|slot| ![term, index].contains(slot)) {
                let layout = Layout {
                    term,
                    index,
                    index_term,
                };
                if id_slots.is_empty() || id_slots.iter().any(|slot| !layout.uses(*slot)) {
                    layouts.push(layout);
                }
            }
        }
    }
    layouts
}

/// Fills in the values on which all `layouts` agree.
fn apply_layouts(rpc: &mut RaftRpc, request: &Request, layouts: &[Layout]) {
    let agreed =
        |slot: fn(&Layout) -> usize| agreed_value(&request.values, layouts.iter().map(slot));
    rpc.term = rpc.term.or(agreed(|layout| layout.term));
    rpc.index = rpc.index.or(agreed(|layout| layout.index));
    rpc.index_term = rpc.index_term.or(agreed(|layout| layout.index_term));
}

/// Treats a type with a list as AppendEntries, if only leaders send it.
fn infer_appends(appends: &MessageType, observations: &Observations<'_>, rpcs: &mut [RaftRpc]) {
    let term_slots = leader_term_slots(appends, observations, rpcs);
    if term_slots.is_empty() {
        return;
    }
    let entry_slots = entry_term_slots(appends, &term_slots, observations);
    let mut layouts = possible_layouts(appends, &term_slots);
    layouts.retain(|layout| describes_consistent_logs(appends, layout, &entry_slots, observations));
    // A flag such as `is_heartbeat` may tell the follower to skip the consistency check.
    if appends.shape.flags.contains(&true) {
        layouts.clear();
    }
    let commit_slots = commit_slots(appends, &layouts);

    for request in &appends.requests {
        let mut entries = request.entries.clone();
        for (entry, values) in entries.iter_mut().zip(&request.entry_values) {
            entry.term = entry.term.or(agreed_value(values, entry_slots.clone()));
        }
        for position in &request.positions {
            let rpc = &mut rpcs[*position];
            rpc.kind = RpcKind::Append;
            rpc.entries = entries.as_slice().into();
            apply_layouts(rpc, request, &layouts);
            rpc.term = rpc
                .term
                .or(agreed_value(&request.values, term_slots.clone()));
            rpc.commit = rpc
                .commit
                .or(agreed_value(&request.values, commit_slots.clone()));
        }
    }
}

/// Returns the positions among an entry's integers that can be its term.
fn entry_term_slots(
    appends: &MessageType,
    term_slots: &[usize],
    observations: &Observations<'_>,
) -> Vec<usize> {
    let all_entries = appends
        .requests
        .iter()
        .flat_map(|request| &request.entry_values);
    let slot_count = all_entries.map(Vec::len).min().unwrap_or(0);
    let can_be_term = |slot: usize, request: &Request| {
        let leader_terms = term_slots.iter().map(|slot| request.values[*slot]);
        let possible_terms = 1..=leader_terms.max().unwrap_or(0);
        let mut entries = request.entries.iter().zip(&request.entry_values);
        entries.all(|(entry, values)| {
            possible_terms.contains(&values[slot])
                && observations.allows_start(&entry.command, |start| start.term == values[slot])
        })
    };
    (0..slot_count)
        .filter(|slot| {
            appends
                .requests
                .iter()
                .all(|request| can_be_term(*slot, request))
        })
        .collect()
}

/// Whether, with this layout, each leader has a single entry at each index, and each command is at
/// an index that `start` returned for it.
fn describes_consistent_logs(
    appends: &MessageType,
    layout: &Layout,
    entry_slots: &[usize],
    observations: &Observations<'_>,
) -> bool {
    // Both maps are keyed by the leader's term and the log index.
    let mut terms = HashMap::new();
    let mut commands = HashMap::new();
    appends.requests.iter().all(|request| {
        let leader_term = request.values[layout.term];
        let prev_index = request.values[layout.index];
        let prev_term = request.values[layout.index_term];
        let is_valid_start = prev_index < u64::MAX
            && (prev_index == 0) == (prev_term == 0)
            && prev_term <= leader_term
            && is_only_value(&mut terms, (leader_term, prev_index), prev_term);
        if !is_valid_start {
            return false;
        }
        let entries = request.entries.iter().zip(&request.entry_values);
        (prev_index + 1..)
            .zip(entries)
            .all(|(index, (entry, values))| {
                let key = (leader_term, index);
                let term = agreed_value(values, entry_slots.iter().copied());
                observations.allows_start(&entry.command, |start| start.index == index)
                    && is_only_value(&mut commands, key, &entry.command)
                    && term.is_none_or(|term| {
                        term >= prev_term && is_only_value(&mut terms, key, term)
                    })
            })
    })
}

/// Stores `value` under a new key, and returns whether it equals the key's first value.
fn is_only_value<K: Eq + Hash, V: Copy + Eq>(map: &mut HashMap<K, V>, key: K, value: V) -> bool {
    *map.entry(key).or_insert(value) == value
}

/// Returns the slots that can be `leaderCommit`. It is 0 until an entry has been sent, and it is
/// not the slot for `leaderId`.
fn commit_slots(appends: &MessageType, layouts: &[Layout]) -> Vec<usize> {
    let id_slots = slots_where(appends, |request, value| value == request.from as u64);
    let is_possible = |slot: usize, layout: &Layout| {
        let mut highest_sent_index = 0;
        let commits_only_sent_entries = appends.requests.iter().all(|request| {
            let last_index = request.values[layout.index] + request.entries.len() as u64;
            highest_sent_index = highest_sent_index.max(last_index);
            request.values[slot] <= highest_sent_index
        });
        !layout.uses(slot) && id_slots != [slot] && commits_only_sent_entries
    };
    (0..appends.shape.slots.len())
        .filter(|slot| layouts.iter().any(|layout| is_possible(*slot, layout)))
        .collect()
}

/// Treats a type with a byte string as InstallSnapshot, if only leaders send it and it always names
/// one of `known_entries`, which are pairs of an index and a term.
fn infer_snapshots(
    snapshots: &MessageType,
    known_entries: &HashSet<(u64, u64)>,
    observations: &Observations<'_>,
    rpcs: &mut [RaftRpc],
) {
    let term_slots = leader_term_slots(snapshots, observations, rpcs);
    let mut layouts = possible_layouts(snapshots, &term_slots);
    layouts.retain(|layout| {
        snapshots.requests.iter().all(|Request { values, .. }| {
            values[layout.index_term] <= values[layout.term]
                && known_entries.contains(&(values[layout.index], values[layout.index_term]))
        })
    });
    if layouts.is_empty() {
        return;
    }
    for request in &snapshots.requests {
        for position in &request.positions {
            rpcs[*position].kind = RpcKind::Snapshot;
            apply_layouts(&mut rpcs[*position], request, &layouts);
        }
    }
}
