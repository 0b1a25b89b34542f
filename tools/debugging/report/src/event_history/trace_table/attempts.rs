//! The rows of a trace, which show an operation's requests and what the servers did with them.

use super::{Row, TEXT_END_CHARS, name_operation, threads};
use crate::analysis::facts::Role;
use crate::analysis::text::format_seconds;
use crate::event_history::event::{Anchor, Event};
use crate::event_history::wording::{shorten, without_struct_name};
use crate::explain::client_requests::{ClientRequest, IdFields, format_id_fields, return_time};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, OperationTrace, StartUse};
use record::{Focus, RecordedRpcs};
use std::collections::BTreeSet;
use std::time::Duration;

/// A handler that returns within this time did not wait for anything.
const MAX_IMMEDIATE_REPLY_TIME: Duration = Duration::from_micros(500);

/// A longer string in a reply is shortened if it has digits, as the tests' values do.
const MAX_VALUE_CHARS: usize = 8;

/// How far a request came.
#[derive(Clone, PartialEq, Eq)]
enum Outcome {
    NotDelivered,
    Crashed,
    Waiting,
    Replied(String),
}

/// What attempts must have in common to share a row.
#[derive(PartialEq, Eq)]
struct Likeness {
    /// The number of the request, if it gets a row of its own.
    request: Option<usize>,
    is_on_leader: bool,
    start: StartUse,
    is_success: Option<bool>,
    outcome: Outcome,
}

/// Returns the rows for the call of an operation, its attempts and its return. The last attempt
/// gets a row of its own. So do the one that completed the operation, the `cited` requests, and the
/// first `entry_count` that called `start` on a leader.
pub(super) fn describe_operation(
    analysis: &ServiceAnalysis<'_, '_>,
    traced: &OperationTrace<'_>,
    cited: &[usize],
    entry_count: usize,
) -> Vec<Row> {
    let common_id = traced.common_id();
    let called = match (traced.attempts.is_empty(), common_id.is_empty()) {
        (true, _) => "called; no request was recorded".to_string(),
        (false, true) => "called".to_string(),
        (false, false) => format!("called; its requests have {}", format_id_fields(&common_id)),
    };
    let mut rows = vec![clerk_row(traced, traced.operation.call.at, called)];

    let last = traced
        .final_attempt()
        .into_iter()
        .chain(traced.attempts.last());
    let is_called = |attempt: &&Attempt<'_>| attempt.start == StartUse::Called;
    let with_entries = traced.attempts.iter().filter(is_called);
    let singles = with_entries.take(entry_count).chain(last);
    let mut singles = BTreeSet::from_iter(singles.map(|attempt| attempt.request.number));
    singles.extend(cited);
    for group in group_attempts(analysis, &traced.attempts, &singles) {
        rows.push(describe_group(analysis, &group, &common_id));
        if let ([(attempt, _)], 1..) = (&group[..], entry_count) {
            rows.extend(describe_role_change(analysis, attempt));
        }
    }
    if let Some(at) = return_time(traced.operation) {
        rows.push(clerk_row(traced, at, describe_return(traced)));
    }
    rows.sort_by_key(|row| row.event.at);
    rows
}

/// Returns the rows for the Get that showed a write to be wrong. They have only its last attempt,
/// and the one that completed it.
pub(super) fn describe_witness(
    analysis: &ServiceAnalysis<'_, '_>,
    get: &OperationTrace<'_>,
) -> Vec<Row> {
    let called = format!("{} was called", name_operation(get.operation));
    let mut rows = vec![clerk_row(get, get.operation.call.at, called)];
    let mut attempts = Vec::from_iter(get.final_attempt().into_iter().chain(get.attempts.last()));
    attempts.dedup_by_key(|attempt| attempt.request.number);
    for attempt in attempts {
        let outcome = record::with_rpcs(|rpcs, _| find_outcome(analysis, rpcs, attempt.request));
        let id = attempt.request.id_fields.clone().unwrap_or_default();
        rows.push(describe_group(analysis, &[(attempt, outcome)], &id));
    }
    if let (None, Some(at)) = (get.final_attempt(), return_time(get.operation)) {
        rows.push(clerk_row(get, at, describe_return(get)));
    }
    rows
}

fn describe_return(traced: &OperationTrace<'_>) -> String {
    match traced.operation.returned_value() {
        Some(value) => format!("returned {}", shorten(value, TEXT_END_CHARS)),
        None => "returned".to_string(),
    }
}

fn clerk_row(traced: &OperationTrace<'_>, at: Duration, description: String) -> Row {
    let anchor = Anchor::Focus(Focus::Operation(traced.operation.id));
    Row {
        event: Event::new(at, anchor, description),
        place: "clerk".to_string(),
        role: "",
        start: String::new(),
    }
}

/// Groups the attempts that are alike, other than those whose numbers are in `singles`.
fn group_attempts<'t, 'a>(
    analysis: &ServiceAnalysis<'_, '_>,
    attempts: &'t [Attempt<'a>],
    singles: &BTreeSet<usize>,
) -> Vec<Vec<(&'t Attempt<'a>, Outcome)>> {
    let outcomes: Vec<Outcome> = record::with_rpcs(|rpcs, _| {
        let requests = attempts.iter().map(|attempt| attempt.request);
        requests
            .map(|request| find_outcome(analysis, rpcs, request))
            .collect()
    });
    let mut groups: Vec<(Likeness, Vec<_>)> = Vec::new();
    for (attempt, outcome) in attempts.iter().zip(outcomes) {
        let likeness = Likeness {
            request: singles.get(&attempt.request.number).copied(),
            is_on_leader: is_on_leader(analysis, attempt),
            start: attempt.start,
            is_success: attempt.request.is_success,
            outcome: match &outcome {
                Outcome::Replied(reply) => Outcome::Replied(
                    replace_values(reply, |_| String::new()).replace(char::is_numeric, ""),
                ),
                other => other.clone(),
            },
        };
        match groups.iter_mut().find(|(other, _)| *other == likeness) {
            Some((_, group)) => group.push((attempt, outcome)),
            None => groups.push((likeness, vec![(attempt, outcome)])),
        }
    }
    groups.into_iter().map(|(_, group)| group).collect()
}

/// Replaces each string in `reply` that has digits, and so is a value rather than a status.
fn replace_values(reply: &str, replace: fn(&str) -> String) -> String {
    let parts = reply.split('"').enumerate().map(|(position, part)| {
        let is_value = position % 2 == 1 && part.contains(char::is_numeric);
        if is_value {
            replace(part)
        } else {
            part.to_string()
        }
    });
    Vec::from_iter(parts).join("\"")
}

fn find_outcome(
    analysis: &ServiceAnalysis<'_, '_>,
    rpcs: &RecordedRpcs,
    request: &ClientRequest,
) -> Outcome {
    let (Some(server), Some(arrived)) = (request.server, request.arrived) else {
        return Outcome::NotDelivered;
    };
    let incarnation = |time| analysis.incarnations.running_at(server, time);
    let end = request.answered.unwrap_or(analysis.end);
    if !request.has_reply
        && (incarnation(end).is_none() || incarnation(arrived) != incarnation(end))
    {
        return Outcome::Crashed;
    }
    if request.answered.is_none() {
        return Outcome::Waiting;
    }
    let rpc = rpcs.get(request.rpc_id);
    let reply = rpc.and_then(|rpc| rpcs.describe_reply(rpc));
    let reply = without_struct_name(reply.as_deref().unwrap_or("(not recorded)"));
    Outcome::Replied(replace_values(&reply, |value| {
        shorten(value, MAX_VALUE_CHARS / 2)
    }))
}

/// Returns the row for attempts that are alike. It shows the parts of their IDs that are not in
/// `common_id`.
fn describe_group(
    analysis: &ServiceAnalysis<'_, '_>,
    group: &[(&Attempt<'_>, Outcome)],
    common_id: &IdFields,
) -> Row {
    let (first, outcome) = &group[0];
    let request = first.request;
    let requests = || group.iter().map(|(attempt, _)| attempt.request);
    let mut text = match outcome {
        Outcome::NotDelivered if request.ended.is_none() => "request has not arrived".to_string(),
        Outcome::NotDelivered => "request did not arrive".to_string(),
        Outcome::Crashed => "server crashed before it replied".to_string(),
        Outcome::Waiting => match threads::locate_handler(request.rpc_id) {
            Some(place) => format!("still waits at {place}"),
            None => "has not replied".to_string(),
        },
        Outcome::Replied(reply) => {
            let is_exact = group.iter().all(|(_, other)| other == outcome);
            let verb = if is_exact { "replied" } else { "replied like" };
            let delivery = describe_delivery(&Vec::from_iter(requests()));
            format!("{verb} {reply}{delivery}")
        }
    };
    let mut own_id = request.id_fields.clone().unwrap_or_default();
    own_id.retain(|field| !common_id.contains(field));
    if !own_id.is_empty() {
        let has_same_id = requests().all(|other| other.id_fields == request.id_fields);
        let others = if has_same_id { "" } else { " and others" };
        text = format!("({}{others}) {text}", format_id_fields(&own_id));
    }
    if group.len() > 1 {
        text = format!("{}x {text}", group.len());
    }

    let anchor = Anchor::Rpc {
        number: request.number,
        is_reply: request.answered.is_some(),
    };
    let event = Event {
        server: request.server,
        index: first.entries.first().and_then(|entry| entry.index),
        ..Event::new(request.arrived.unwrap_or(request.sent), anchor, text)
    };
    let servers = BTreeSet::from_iter(requests().filter_map(|request| request.server));
    let roles = group.iter().map(|(other, _)| find_role(analysis, other));
    let role = match request.arrived {
        Some(_) => name_role(roles.reduce(merge_roles).flatten()),
        None => "",
    };
    let start = match (first.start, event.index) {
        _ if request.arrived.is_none() => String::new(),
        (StartUse::Called, Some(index)) if group.len() == 1 => format!("index {index}"),
        (StartUse::Called, _) => "called".to_string(),
        (StartUse::Refused, _) => "refused".to_string(),
        (StartUse::NotCalled, _) => "not called".to_string(),
        (StartUse::RefusedOrNotCalled, _) => "no entry".to_string(),
        (StartUse::Unknown, _) => "unknown".to_string(),
    };
    Row {
        event,
        place: match servers.len() {
            count if count == analysis.servers.count => "all".to_string(),
            _ => Vec::from_iter(servers.iter().map(usize::to_string)).join(","),
        },
        role,
        start,
    }
}

/// Says when the handlers of `requests` replied, and how many of the replies were lost.
fn describe_delivery(requests: &[&ClientRequest]) -> String {
    let is_immediate =
        |r: &&ClientRequest| r.answered < r.arrived.map(|at| at + MAX_IMMEDIATE_REPLY_TIME);
    let time = match (requests, requests[0].answered) {
        _ if requests.iter().all(is_immediate) => " at once".to_string(),
        ([_], Some(answered)) => format!(" at {}", format_seconds(answered)),
        _ => String::new(),
    };
    let is_lost = |request: &&&ClientRequest| !request.has_reply && request.ended.is_some();
    match requests.iter().filter(is_lost).count() {
        0 => time,
        _ if requests.len() == 1 => format!("{time}; lost"),
        lost_count => format!("{time}; {lost_count} lost"),
    }
}

/// Returns a row if the server became or stopped being the leader while the handler waited.
fn describe_role_change(analysis: &ServiceAnalysis<'_, '_>, attempt: &Attempt<'_>) -> Option<Row> {
    let request = attempt.request;
    let server = request.server?;
    let arrived = request.arrived?;
    let incarnation = |time| analysis.incarnations.running_at(server, time);
    let was_leader = is_on_leader(analysis, attempt);
    let mut changes =
        analysis.role_changes_of(server, arrived, request.answered.unwrap_or(analysis.end));
    let change = changes
        .find(|c| c.is_leader() != was_leader && incarnation(c.at) == incarnation(arrived))?;
    let verb = if was_leader {
        "stopped leading"
    } else {
        "became leader"
    };
    let description = format!("({verb} while that handler waited)");
    Some(Row {
        event: Event {
            anchor: Anchor::Role(server),
            ..Event::on_server(change.at, server, description)
        },
        place: server.to_string(),
        role: name_role(Some(change.role)),
        start: String::new(),
    })
}

pub(super) fn is_on_leader(analysis: &ServiceAnalysis<'_, '_>, attempt: &Attempt<'_>) -> bool {
    find_role(analysis, attempt) == Some(Role::Leader)
}

/// Returns the role of the attempt's server when the request arrived, if that is known.
fn find_role(analysis: &ServiceAnalysis<'_, '_>, attempt: &Attempt<'_>) -> Option<Role> {
    if attempt.entries.iter().any(|entry| entry.index.is_some()) {
        return Some(Role::Leader);
    }
    let change = analysis.role_at(attempt.request.server?, attempt.request.arrived?)?;
    Some(change.role)
}

/// Returns what is known of both roles. A leader never shares a row with a server in another role.
fn merge_roles(first: Option<Role>, second: Option<Role>) -> Option<Role> {
    if first? == second? {
        first
    } else {
        Some(Role::NonLeader)
    }
}

fn name_role(role: Option<Role>) -> &'static str {
    match role {
        Some(Role::Leader) => "leader",
        Some(Role::Candidate) => "candidate",
        Some(Role::Follower) => "follower",
        Some(Role::NonLeader) => "not leader",
        None => "unknown",
    }
}
