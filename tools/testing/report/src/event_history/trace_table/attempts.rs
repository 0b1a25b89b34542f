//! The rows of a trace, which show an operation's requests and what the servers did with them.

use super::{Row, threads::locate_thread};
use crate::analysis::citation::CitableRpc;
use crate::analysis::coverage::Count;
use crate::analysis::facts::Role;
use crate::analysis::text::format_seconds;
use crate::event_history::event::{Anchor, Event};
use crate::event_history::summary::Summary;
use crate::event_history::wording::{encoded_size, shorten, without_struct_name};
use crate::explain::client_requests::{ClientRequest, IdFields, format_id_fields, return_time};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, OperationTrace, StartUse};
use record::{Focus, RecordedRpcs, Rpc, ThreadActivity::Handler};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// A handler that returns within this time did not wait for anything.
const MAX_IMMEDIATE_REPLY_TIME: Duration = Duration::from_micros(500);

/// A longer string in a reply is shortened if it has digits, as the tests' values do.
const MAX_VALUE_CHARS: usize = 8;

/// The number of waiting handlers in one row whose lines are compared. Each needs a backtrace.
const MAX_LOCATED_HANDLERS: usize = 20;

/// A row whose requests span more than this says when the last one arrived.
const MAX_BURST_TIME: Duration = Duration::from_secs(1);

/// The largest number of an operation's requests that get a row each because they added an entry,
/// or because their replies had another result than the clerk returned.
const MAX_LISTED_ATTEMPTS: usize = 3;

const NO_REPLY: &str = "has not replied";

/// What attempts must have in common to share a row, besides the words of their outcomes.
#[derive(PartialEq, Eq)]
struct Likeness {
    /// The number of the request, if it gets a row of its own.
    request: Option<usize>,
    is_on_leader: bool,
    start: StartUse,
    is_success: Option<bool>,
}

/// Attempts that share a row.
struct Group<'t, 'a> {
    likeness: Likeness,
    attempts: Vec<&'t Attempt<'a>>,
    outcome: Outcome,
    /// What their outcomes and their IDs have in common.
    summary: Summary,
}

/// How far a request came.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    InFlight,
    NotDelivered,
    Crashed,
    Waiting,
    Replied,
}

/// Returns the rows for the call of an operation, its attempts and its return. The last attempt
/// gets a row of its own. So do the one that completed the operation, the `cited` requests, and the
/// first few that added an entry or had another result.
pub(super) fn describe_operation(
    analysis: &ServiceAnalysis<'_, '_>,
    traced: &OperationTrace<'_>,
    called: &str,
    cited: &[usize],
) -> Vec<Row> {
    let common_id = traced.common_id();
    let called = match (traced.attempts.is_empty(), common_id.is_empty()) {
        (true, _) => format!("{called}; no request was recorded"),
        (false, true) => called.to_string(),
        (false, false) => format!(
            "{called}; its requests have {}",
            format_id_fields(&common_id)
        ),
    };
    let mut rows = vec![call_row(traced, called, 0)];

    let notable = traced.attempts.iter().filter(|attempt| {
        attempt.has_other_result || attempt.entries.iter().any(|entry| entry.term.is_some())
    });
    let mut singles = number_last_attempts(traced, cited);
    let listed = notable.take(MAX_LISTED_ATTEMPTS);
    singles.extend(listed.map(|one| one.request.number));
    // A clerk may try every server, and then only one. A single row would hide that.
    let mut runs = traced
        .attempts
        .chunk_by(|a, b| a.request.server == b.request.server);
    let last_run = runs.next_back().unwrap_or_default();
    let earlier = &traced.attempts[..traced.attempts.len() - last_run.len()];
    let to_groups = |attempts| group_attempts(analysis, attempts, &singles, &common_id);
    for group in [earlier, last_run].into_iter().flat_map(to_groups) {
        let count = traced.count(group.attempts.len());
        rows.push(describe_group(analysis, &group, count));
        if let [attempt] = group.attempts[..] {
            rows.extend(describe_role_change(analysis, attempt));
        }
    }
    rows.extend(return_row(traced));
    rows.sort_by_key(|row| row.event.at);
    rows
}

/// Returns the rows for the other operation of a trace. They have only its last attempt, the one
/// that completed it, the `cited` ones, and those whose replies had another result than the clerk
/// returned. The row of the call counts the rest.
pub(super) fn describe_briefly(
    analysis: &ServiceAnalysis<'_, '_>,
    traced: &OperationTrace<'_>,
    called: String,
    cited: &[usize],
) -> Vec<Row> {
    let numbers = number_last_attempts(traced, cited);
    let mut shown = Vec::from_iter(&traced.attempts);
    shown.retain(|one| one.has_other_result || numbers.contains(&one.request.number));
    // The row of a reply has only the ends of a long value, or none of it.
    let result = traced.operation.returned_value().unwrap_or_default();
    let shows_return = shown.iter().any(|one| one.has_other_result)
        || traced.final_attempt().is_none()
        || result.trim_matches('"').len() > MAX_VALUE_CHARS;

    let unlisted_count = traced.attempts.len() - shown.len();
    let mut rows = vec![call_row(traced, called, unlisted_count)];
    for attempt in shown {
        let id = attempt.request.id_fields.clone().unwrap_or_default();
        rows.push(describe_attempt(analysis, attempt, &id));
    }
    rows.extend(return_row(traced).filter(|_| shows_return));
    rows
}

/// Returns the numbers of the last attempt, the one that completed the operation, and `cited`.
fn number_last_attempts(traced: &OperationTrace<'_>, cited: &[usize]) -> BTreeSet<usize> {
    let last = [traced.final_attempt(), traced.attempts.last()];
    let numbers = last.iter().flatten().map(|one| one.request.number);
    numbers.chain(cited.iter().copied()).collect()
}

/// Returns the row for one attempt. It shows the parts of its ID that are not in `common_id`.
pub(super) fn describe_attempt(
    analysis: &ServiceAnalysis<'_, '_>,
    attempt: &Attempt<'_>,
    common_id: &IdFields,
) -> Row {
    let attempts = std::slice::from_ref(attempt);
    let groups = group_attempts(analysis, attempts, &BTreeSet::new(), common_id);
    describe_group(analysis, &groups[0], Count::Exactly(1))
}

/// Returns the row for the return of an operation, unless it is pending.
fn return_row(traced: &OperationTrace<'_>) -> Option<Row> {
    let text = match traced.operation.returned_value() {
        Some(value) => format!("returned {value}"),
        None => "returned".to_string(),
    };
    Some(clerk_row(traced, return_time(traced.operation)?, text))
}

/// Returns the row for the call of an operation, `unlisted_count` of whose attempts have no row.
fn call_row(traced: &OperationTrace<'_>, mut called: String, unlisted_count: usize) -> Row {
    let omitted_count = unlisted_count + traced.omitted_count;
    match omitted_count {
        0 => {}
        1 => called += "; 1 request left out",
        count => called += &format!("; {count} requests left out"),
    }
    Row {
        omitted_count,
        ..clerk_row(traced, traced.operation.call.at, called)
    }
}

fn clerk_row(traced: &OperationTrace<'_>, at: Duration, description: String) -> Row {
    let anchor = Anchor::Focus(Focus::Operation(traced.operation.id));
    Row::new(Event::new(at, anchor, description), "clerk".to_string())
}

/// Groups the attempts that are alike, other than those whose numbers are in `singles`.
fn group_attempts<'t, 'a>(
    analysis: &ServiceAnalysis<'_, '_>,
    attempts: &'t [Attempt<'a>],
    singles: &BTreeSet<usize>,
    common_id: &IdFields,
) -> Vec<Group<'t, 'a>> {
    let mut groups: Vec<Group<'t, 'a>> = Vec::new();
    // A clerk may send thousands of requests, but they have few distinct outcomes.
    let mut summaries: HashMap<String, Summary> = HashMap::new();
    for attempt in attempts {
        let request = attempt.request;
        let outcome = find_outcome(analysis, request);
        let text = record::with_rpcs(|rpcs, _| describe_outcome(rpcs, request, outcome, common_id));
        let summary = summaries
            .entry(text)
            .or_insert_with_key(|text| Summary::new(text));
        let likeness = Likeness {
            request: singles.get(&request.number).copied(),
            is_on_leader: is_on_leader(analysis, attempt),
            start: attempt.start,
            is_success: request.is_success,
        };
        let is_alike = |group: &&mut Group<'_, '_>| {
            group.likeness == likeness && group.summary.has_same_words(summary)
        };
        match groups.iter_mut().find(is_alike) {
            Some(group) => {
                group.attempts.push(attempt);
                group.summary.merge(summary);
            }
            None => groups.push(Group {
                likeness,
                attempts: vec![attempt],
                outcome,
                summary: summary.clone(),
            }),
        }
    }
    groups
}

/// Shortens each string in `reply` that has digits, and so is a value rather than a status.
fn shorten_values(reply: &str) -> String {
    let parts = reply.split('"').enumerate().map(|(position, part)| {
        let is_value = position % 2 == 1 && part.contains(char::is_numeric);
        if is_value {
            shorten(part, MAX_VALUE_CHARS / 2)
        } else {
            part.to_string()
        }
    });
    Vec::from_iter(parts).join("\"")
}

fn find_outcome(analysis: &ServiceAnalysis<'_, '_>, request: &ClientRequest) -> Outcome {
    let (Some(server), Some(arrived)) = (request.server, request.arrived) else {
        return match request.ended {
            Some(_) => Outcome::NotDelivered,
            None => Outcome::InFlight,
        };
    };
    let end = request.answered.unwrap_or(analysis.end);
    if !request.has_reply
        && !analysis
            .incarnations
            .ran_without_crash(server, arrived, end)
    {
        return Outcome::Crashed;
    }
    match request.answered {
        Some(_) => Outcome::Replied,
        None => Outcome::Waiting,
    }
}

/// Words the outcome of `request`, after the parts of its ID that are not in `common_id`.
fn describe_outcome(
    rpcs: &RecordedRpcs,
    request: &ClientRequest,
    outcome: Outcome,
    common_id: &IdFields,
) -> String {
    let text = match outcome {
        Outcome::InFlight => "request has not arrived".to_string(),
        Outcome::NotDelivered => "request did not arrive".to_string(),
        Outcome::Crashed => "server crashed before it replied".to_string(),
        Outcome::Waiting => NO_REPLY.to_string(),
        Outcome::Replied => {
            let rpc = rpcs.get(request.rpc_id);
            let reply = rpc.and_then(|rpc| rpcs.describe_reply(rpc));
            let reply = without_struct_name(reply.as_deref().unwrap_or("(not recorded)"));
            // The recording has only the start of a long reply.
            let size = rpc.and_then(Rpc::raw_reply).map_or(0, encoded_size);
            let reply = match reply.strip_suffix("...") {
                Some(start) if start.starts_with('{') => {
                    format!("{start}(too long) }} ({size} bytes)")
                }
                Some(_) => format!("{reply} ({size} bytes)"),
                None => reply,
            };
            format!("replied {}", shorten_values(&reply))
        }
    };
    let mut own_id = request.id_fields.clone().unwrap_or_default();
    own_id.retain(|field| !common_id.contains(field));
    if own_id.is_empty() {
        return text;
    }
    format!("({}) {text}", format_id_fields(&own_id))
}

/// Returns the line at which the handlers of all `requests` wait, if that is known.
fn locate_handlers(requests: &[&ClientRequest]) -> Option<String> {
    if requests.len() > MAX_LOCATED_HANDLERS {
        return None;
    }
    let mut places = requests.iter().map(|r| locate_thread(Handler(r.rpc_id)));
    let first = places.next()??;
    places
        .all(|place| place.as_ref() == Some(&first))
        .then_some(first)
}

/// Returns the row for `count` attempts that are alike. It has the time of the first.
fn describe_group(analysis: &ServiceAnalysis<'_, '_>, group: &Group<'_, '_>, count: Count) -> Row {
    let attempts = &group.attempts;
    let first = attempts[0];
    let request = first.request;
    let requests = Vec::from_iter(attempts.iter().map(|attempt| attempt.request));
    let time = |request: &&ClientRequest| request.arrived.unwrap_or(request.sent);
    let mut text = group.summary.to_string();
    if group.outcome == Outcome::Replied {
        text += &describe_delivery(&requests);
    } else if group.outcome == Outcome::Waiting
        && let Some(place) = locate_handlers(&requests)
    {
        text = text.replace(NO_REPLY, &format!("still waits at {place}"));
    }
    if requests.len() > 1 {
        text = format!("{count}x {text}");
    }
    if let Some(last) = requests.iter().map(time).max()
        && last > time(&request) + MAX_BURST_TIME
    {
        text += &format!("; until {}", format_seconds(last));
    }

    let anchor = Anchor::Rpc {
        number: request.number,
        is_reply: request.answered.is_some(),
    };
    let event = Event {
        server: request.server,
        index: first.entries.first().and_then(|entry| entry.index),
        entries: requests.iter().map(|one| one.cite_request()).collect(),
        summary: Some(group.summary.clone()),
        ..Event::new(time(&request), anchor, text)
    };
    let servers = BTreeSet::from_iter(requests.iter().filter_map(|request| request.server));
    let roles = attempts.iter().map(|other| find_role(analysis, other));
    let role = match request.arrived {
        Some(_) => name_role(roles.reduce(merge_roles).flatten()),
        None => "",
    };
    let start = match (first.start, event.index) {
        _ if request.arrived.is_none() => String::new(),
        (StartUse::Called, Some(index)) if attempts.len() == 1 => format!("index {index}"),
        // Until the handler has replied, nothing shows that `start` has returned.
        (StartUse::Refused, _) if group.outcome == Outcome::Replied => "refused".to_string(),
        (StartUse::Called | StartUse::Refused, _) => "called".to_string(),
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
        omitted_count: 0,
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
    let event = Event::new(change.at, Anchor::Role(server), description);
    let mut row = Row::new(event, server.to_string());
    row.event.server = Some(server);
    row.role = name_role(Some(change.role));
    Some(row)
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
