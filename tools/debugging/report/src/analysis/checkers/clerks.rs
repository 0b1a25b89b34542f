//! Checkers for bugs in the key/value clerks, and in the servers' handling of their requests.

use super::diagnosis::Diagnosis;
use super::operation_queries::OperationRequests;
use super::request_ids::{RequestIds, format_id_fields};
use super::thresholds::MIN_REPEATED_RPCS;
use crate::analysis::client_requests::{ClientRequest, IdFields, return_time};
use crate::analysis::event::{Anchor, Event, format_time};
use crate::analysis::handling::HandlerRun;
use crate::analysis::inference::{AdvertisedLog, Analysis};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::roles::RoleChange;
use record::{Focus, HistoryEntry, Invocation, OpKind};
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// Within this time after a client request arrives, a leader has sent its entry to the followers.
const MAX_REPLICATION_DELAY: Duration = Duration::from_secs(10);

/// How long an operation must have waited to count as stuck. The hunt allows it 5 s.
const MIN_STUCK_OPERATION_TIME: Duration = Duration::from_secs(4);

/// How many entries a leader is assumed to have at most that it never sent to any follower.
const MAX_UNSENT_ENTRIES: u64 = 20;

/// How many of the last writes before a wrong get are tested as the one that it missed.
const MAX_MISSED_WRITE_CANDIDATES: usize = 5;

/// How many sequence numbers of a duplicated write a diagnosis lists.
const MAX_LISTED_SEQUENCE_NUMBERS: usize = 5;

/// How many earlier deliveries of a duplicated write a diagnosis lists.
const MAX_LISTED_DELIVERIES: usize = 3;

/// Creates an event in which the client of `operation` performs `action`.
fn client_event(at: Duration, operation: &HistoryEntry, action: &str) -> Event {
    let description = format!("{} {action}", operation.call.who);
    Event::new(
        at,
        Anchor::Focus(Focus::Operation(operation.id)),
        description,
    )
}

/// Creates the event for a server's reply to the operation `call`.
fn server_reply_event(handler: &HandlerRun, call: &Invocation) -> Event {
    let description = format!(
        "server {} answers {} of {}",
        handler.server, call.what, call.who
    );
    Event::new(
        handler.answered,
        Anchor::Message(handler.server),
        description,
    )
}

/// Returns the handler run that completed an operation, if its reply is known to report success.
fn successful_handler(operation: &OperationRequests<'_>) -> Option<HandlerRun> {
    let request = operation
        .final_request()
        .filter(|request| request.is_success == Some(true))?;
    HandlerRun::from_request(request)
}

/// Whether a pending operation has been blocked since `since` for long enough to explain the
/// failure. That must be most of its duration, because a handler may time out after a few seconds.
fn is_stuck_since(analysis: &Analysis<'_>, call: &Invocation, since: Duration) -> bool {
    let blocked_time = analysis.end.saturating_sub(since);
    let total_time = analysis.end.saturating_sub(call.at);
    blocked_time >= MIN_STUCK_OPERATION_TIME && 2 * blocked_time >= total_time
}

/// Finds a write that was lost because it had the same request ID as an earlier write.
pub(super) fn find_reused_request_id(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let ids = RequestIds::new(&analysis.requests);
    let first_sent = |position: usize| {
        let request = analysis
            .requests
            .iter()
            .find(|request| request.operation == position)?;
        Some(request.sent)
    };
    let mut first_write_by_id: HashMap<String, usize> = HashMap::new();
    for (&position, id) in &ids.by_write {
        // A solution without sequence numbers may detect duplicates in some other way.
        if !ids.has_sequence_field(id) {
            continue;
        }
        let original_position = *first_write_by_id
            .entry(format!("{id:?}"))
            .or_insert(position);
        let write = &analysis.operations[position];
        if original_position == position || !is_write_lost(analysis, write) {
            continue;
        }
        let original = &analysis.operations[original_position].call;
        let action = format!(
            "sends {} with the numbers of {}",
            write.call.what, original.what
        );
        let details = format!(
            ", which {} sent at {}: {}",
            original.who,
            format_time(first_sent(original_position)?),
            format_id_fields(id)
        );
        let rule = "A server takes a request with known numbers for a repetition, and does not \
                    execute it.";
        let cause = client_event(first_sent(position)?, write, &action);
        return Some(Diagnosis::new(cause, &details, rule, []));
    }
    None
}

/// Whether the test found the value of `write` missing, or the write returned without ever having
/// been in a log.
fn is_write_lost(analysis: &Analysis<'_>, write: &HistoryEntry) -> bool {
    if !analysis.test.is_repeated && analysis.writes_focused_text(write) {
        return true;
    }
    let (Some(value), Some(returned_at)) = (write.call.what.written_value(), return_time(write))
    else {
        return false;
    };
    analysis.is_complete
        && analysis
            .possible_replicas(value, returned_at)
            .is_some_and(|replicas| replicas.is_empty())
}

/// Finds a clerk that returned from an operation before any server had reported success.
pub(super) fn find_return_without_success(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    analysis.related_operations_where(|_| true).find_map(|related| {
        let OperationRequests { operation, requests } = &related;
        let returned_at = return_time(operation)?;
        if requests.is_empty() || related.final_request().is_some() {
            return None;
        }
        let rejection_count = requests
            .iter()
            .filter(|request| request.has_reply && request.ended <= Some(returned_at))
            .count();
        let action = format!("returns too early from {}", operation.call.what);
        let details = format!(
            ": of its {} requests, {rejection_count} were refused, and the others not answered by \
             then",
            requests.len()
        );
        let rule = "A clerk goes on until a server says that its own request is done.";
        Some(Diagnosis::new(client_event(returned_at, operation, &action), &details, rule, []))
    })
}

/// Finds a server that acknowledged a write before a majority could have had it in their logs.
pub(super) fn find_acknowledged_uncommitted_write(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.is_complete {
        return None;
    }
    analysis.related_writes().find_map(|write| {
        let call = &write.operation.call;
        let handler = successful_handler(&write)?;
        let mut replicas =
            analysis.possible_replicas(call.what.written_value()?, handler.answered)?;
        // The server itself may have the entry without ever having sent it.
        replicas.insert(handler.server);
        if analysis.is_majority(replicas.len()) {
            return None;
        }
        let details = format!(
            "{}, although at most {} of the {} servers had it in their logs by then",
            handler.role_phrase(analysis.role_changes()),
            replicas.len(),
            analysis.servers.count
        );
        let rule = "A server answers a write only once it has executed this very write, and \
                    executes it only once a majority has it.";
        Some(Diagnosis::new(
            server_reply_event(&handler, call),
            &details,
            rule,
            [],
        ))
    })
}

/// A client request that reached a server.
struct DeliveredRequest<'a> {
    request: &'a ClientRequest,
    server: usize,
    arrived: Duration,
}

/// Finds a write that took effect twice, and blames either the clerk for changing the request ID in
/// a retry or the server for not detecting the duplicate.
pub(super) fn find_write_applied_twice(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let write = if analysis.test.is_repeated {
        analysis
            .related_operations_where(|write| analysis.writes_focused_text(write))
            .last()?
    } else {
        find_value_read_twice(analysis).or_else(|| find_reapplied_put(analysis))?
    };
    let mut deliveries = Vec::new();
    for &request in write
        .requests
        .iter()
        .filter(|request| request.is_matched_by_value)
    {
        if let (Some(server), Some(arrived)) = (request.server, request.arrived) {
            deliveries.push(DeliveredRequest {
                request,
                server,
                arrived,
            });
        }
    }
    if deliveries.len() < 2 {
        return None;
    }
    // A request that the clerk has given up on may be the last to arrive.
    deliveries.sort_by_key(|delivery| delivery.arrived);
    let ids = RequestIds::new(&analysis.requests);
    let stable_id = ids.by_write.get(&deliveries[0].request.operation)?;
    if ids.has_sequence_field(stable_id) {
        diagnose_undetected_duplicate(analysis, &write, &deliveries, &ids, stable_id)
    } else {
        diagnose_changed_request_id(write.operation, &deliveries, &ids, stable_id)
    }
}

/// Returns a write with a unique value that appears more than once in the result of a wrong get.
fn find_value_read_twice<'a>(analysis: &'a Analysis<'_>) -> Option<OperationRequests<'a>> {
    let wrong_results: Vec<&str> = analysis
        .operations
        .iter()
        .filter(|operation| analysis.has_wrong_result(operation))
        .filter_map(|operation| operation.ret.as_ref())
        .map(|(result, _)| result.as_str())
        .collect();
    analysis.related_writes().find(|write| {
        let value = write
            .operation
            .call
            .what
            .written_value()
            .unwrap_or_default();
        analysis.has_unique_value(write.operation)
            && wrong_results
                .iter()
                .any(|result| result.matches(value).count() > 1)
    })
}

/// Returns a put whose value a wrong get returned even though a later put had overwritten it,
/// because a second copy of the first put follows the later one in the log.
fn find_reapplied_put<'a>(analysis: &'a Analysis<'_>) -> Option<OperationRequests<'a>> {
    let puts = || {
        analysis
            .related_operations_where(|operation| matches!(operation.call.what, OpKind::Put(..)))
    };
    let last_log_index = |put: &HistoryEntry| {
        analysis
            .appends_containing(put.call.what.written_value()?)
            .map(|(_, index)| index)
            .max()
    };
    analysis
        .related_operations_where(|get| analysis.has_wrong_result(get))
        .find_map(|get| {
            let handler = HandlerRun::from_request(get.final_request()?)?;
            let (result, _) = get.operation.ret.as_ref()?;
            // The result is formatted with the value in double quotes.
            let value_read = result.split('"').nth(1)?;
            let get_call = &get.operation.call;
            let precedes_get = |put: &HistoryEntry| {
                put.call.what.key() == get_call.what.key() && put.ends_before(get_call.at)
            };
            puts().find(|candidate| {
                let put = candidate.operation;
                let value = put.call.what.written_value().unwrap_or_default();
                if !precedes_get(put)
                    || !value_read.starts_with(value)
                    || !analysis.has_unique_value(put)
                {
                    return false;
                }
                let Some(put_index) = last_log_index(put) else {
                    return false;
                };
                let is_overwritten_by_copy = |later: &HistoryEntry| {
                    precedes_get(later)
                        && put.ends_before(later.call.at)
                        && last_log_index(later).is_some_and(|later_index| later_index < put_index)
                };
                puts().any(|later| is_overwritten_by_copy(later.operation))
                    && analysis.knows_committed(handler.server, put_index, handler.answered)
            })
        })
}

/// Explains that the clerk retried `write` with a different sequence number. `stable_id` has the
/// fields that stayed the same, and there are at least two `deliveries`.
fn diagnose_changed_request_id(
    write: &HistoryEntry,
    deliveries: &[DeliveredRequest<'_>],
    ids: &RequestIds,
    stable_id: &IdFields,
) -> Option<Diagnosis> {
    let last_fields = deliveries.last()?.request.id_fields.as_ref()?;
    let (sequence_field, _) = last_fields
        .iter()
        .find(|(name, _)| ids.is_sequence_field(name))?;
    // If no client made two writes, the real sequence number may be one of the stable fields.
    if ids.varying_fields.is_empty() && stable_id.len() > 1 {
        return None;
    }
    let mut sequence_numbers: IdFields = deliveries
        .iter()
        .flat_map(|delivery| delivery.request.id_fields.iter().flatten())
        .filter(|(name, _)| name == sequence_field)
        .cloned()
        .collect();
    sequence_numbers.dedup();
    sequence_numbers.truncate(MAX_LISTED_SEQUENCE_NUMBERS);
    let retry_time = deliveries[0].request.sent.max(deliveries[1].request.sent);
    let action = format!(
        "sends {} again with another {sequence_field}",
        write.call.what
    );
    let details = format!(": its requests had {}", format_id_fields(&sequence_numbers));
    let rule = "A server takes requests with different numbers for different requests, and \
                executes each.";
    Some(Diagnosis::new(
        client_event(retry_time, write, &action),
        &details,
        rule,
        [],
    ))
}

/// Explains that a server applied `write` twice although all its `deliveries` had the request ID
/// `stable_id`.
fn diagnose_undetected_duplicate(
    analysis: &Analysis<'_>,
    write: &OperationRequests<'_>,
    deliveries: &[DeliveredRequest<'_>],
    ids: &RequestIds,
    stable_id: &IdFields,
) -> Option<Diagnosis> {
    let call = &write.operation.call;
    // Another client with the same client ID may have overwritten the server's record of this one.
    let client_id: IdFields = stable_id
        .iter()
        .filter(|(name, _)| !ids.is_sequence_field(name))
        .cloned()
        .collect();
    let is_client_id_shared = ids.by_write.iter().any(|(position, other_id)| {
        analysis.operations[*position].call.who != call.who
            && client_id.iter().all(|field| other_id.contains(field))
    });
    if !client_id.is_empty() && is_client_id_shared {
        return None;
    }

    let (
        &DeliveredRequest {
            server, arrived, ..
        },
        earlier,
    ) = deliveries.split_last()?;
    let earlier: Vec<String> = earlier
        .iter()
        .take(MAX_LISTED_DELIVERIES)
        .map(|delivery| {
            format!(
                "server {} at {}",
                delivery.server,
                format_time(delivery.arrived)
            )
        })
        .collect();
    let mut details = format!(
        ", and is executed twice, although its {} requests had the same numbers ({}): before, it \
         had reached {}",
        write.requests.len(),
        format_id_fields(stable_id),
        earlier.join(", "),
    );
    if let Some(restart) = analysis.last_restart(server, write.requests[0].sent, analysis.end) {
        details += &format!("; server {server} restarted at {}", format_time(restart));
    }
    if let Some(snapshot) = analysis.last_installed_snapshot(server, analysis.end)
        && let (Some(index), Some(installed_at)) = (snapshot.index, snapshot.answered)
    {
        details += &format!(
            "; server {server} installed a snapshot of server {} up to index {index} at {}",
            snapshot.from,
            format_time(installed_at)
        );
    }
    let cause = format!("{} of {} reaches server {server}", call.what, call.who);
    let cause = Event::new(
        arrived,
        Anchor::Focus(Focus::Operation(write.operation.id)),
        cause,
    );
    let rule = "A server remembers the number of the last request that it has executed for each \
                client, also after a restart or a snapshot, and executes none twice.";
    Some(Diagnosis::new(cause, &details, rule, []))
}

/// Finds a get whose result missed a write that had been acknowledged before the get began.
pub(super) fn find_stale_read(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.is_complete {
        return None;
    }
    let is_wrong_get = |operation: &HistoryEntry| {
        matches!(operation.call.what, OpKind::Get(_)) && analysis.has_wrong_result(operation)
    };
    analysis
        .related_operations_where(is_wrong_get)
        .find_map(|related| {
            let handler = successful_handler(&related)?;
            let get = related.operation;
            let earlier_writes: Vec<&HistoryEntry> = analysis
                .related_writes()
                .map(|write| write.operation)
                .filter(|write| write.call.what.key() == get.call.what.key())
                .filter(|write| write.ends_before(get.call.at))
                .collect();
            diagnose_read_on_stale_server(analysis, get, &handler, &earlier_writes)
                .or_else(|| diagnose_missing_value(analysis, get, &handler, &earlier_writes))
        })
}

/// Returns a diagnosis if the server that answered `get` could not have known that one of the
/// `earlier_writes` was committed.
fn diagnose_read_on_stale_server(
    analysis: &Analysis<'_>,
    get: &HistoryEntry,
    handler: &HandlerRun,
    earlier_writes: &[&HistoryEntry],
) -> Option<Diagnosis> {
    let &HandlerRun {
        server,
        arrived,
        answered,
    } = handler;
    let role_changes = || {
        let changes = analysis.role_changes().iter();
        changes.filter(|change| change.server == server && change.at <= answered)
    };
    let was_leader = role_changes()
        .rfind(|change| change.at <= arrived)
        .is_some_and(RoleChange::is_leader)
        || role_changes().any(|change| change.at > arrived && change.is_leader());
    // A leader can hold the get until it has caught up. Any other server cannot tell that it is
    // behind, so only its knowledge when the get arrived counts.
    let knowledge_time = if was_leader { answered } else { arrived };
    let missed = earlier_writes
        .iter()
        .rev()
        .take(MAX_MISSED_WRITE_CANDIDATES)
        .find(|write| {
            analysis
                .committed_index(write)
                .is_some_and(|index| !analysis.may_know_committed(server, index, knowledge_time))
        })?;
    let details = format!(
        " without {} of {}, which was acknowledged at {}, and which it did not know to be \
         committed{}",
        missed.call.what,
        missed.call.who,
        format_time(return_time(missed)?),
        handler.role_phrase(analysis.role_changes())
    );
    let rule = "A get returns what was acknowledged before it was called: the server puts the get \
                into the log too, or asks a majority whether it still leads.";
    Some(Diagnosis::new(
        server_reply_event(handler, &get.call),
        &details,
        rule,
        [],
    ))
}

/// Returns a diagnosis if `get` lacks the value that the test found missing, because a snapshot
/// omitted it or because the server read its state too early.
fn diagnose_missing_value(
    analysis: &Analysis<'_>,
    get: &HistoryEntry,
    handler: &HandlerRun,
    earlier_writes: &[&HistoryEntry],
) -> Option<Diagnosis> {
    let &HandlerRun {
        server,
        arrived,
        answered,
    } = handler;
    let missing_value = analysis.test.sought.as_str();
    let returns_value = |operation: &HistoryEntry| {
        operation
            .ret
            .as_ref()
            .is_some_and(|(result, _)| result.contains(missing_value))
    };
    if analysis.test.is_repeated || returns_value(get) {
        return None;
    }
    let write = earlier_writes
        .iter()
        .rfind(|write| write.call.what.written_value() == Some(missing_value))?;
    let index = analysis.committed_index(write)?;
    let Invocation {
        who: client,
        what: operation,
        ..
    } = &write.call;
    let may_have_applied_by = |time| analysis.may_know_committed(server, index, time);

    if let Some(snapshot) = analysis.last_installed_snapshot(server, answered)
        && snapshot.index >= Some(index)
        && !may_have_applied_by(snapshot.sent)
    {
        // If no get ever returned the value, all servers may have dropped the write as a duplicate.
        if !analysis.operations.iter().any(returns_value) {
            return None;
        }
        let cause = format!(
            "server {server} installs a snapshot of server {} up to index {}",
            snapshot.from, snapshot.index?
        );
        let details =
            format!(", and lacks {operation} of {client} afterwards, which is entry {index}");
        let rule = "A snapshot holds what all entries up to its end have done, and a server that \
                    installs it has all this, also after a restart.";
        let cause = snapshot.reply_event(cause).with_index(index);
        return Some(Diagnosis::new(cause, &details, rule, []));
    }
    if may_have_applied_by(arrived) {
        return None;
    }
    let details = format!(
        " without {operation} of {client}, which is entry {index}; it heard only after {} that \
         this is committed",
        format_time(arrived)
    );
    let rule = "The server has read the value when the get came, and not when it executed the \
                get's own entry; or it has not executed this write.";
    let cause = server_reply_event(handler, &get.call).with_index(index);
    Some(Diagnosis::new(cause, &details, rule, []))
}

/// Finds a clerk that keeps retrying the same servers and never tries the leader.
pub(super) fn find_clerk_never_trying_leader(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.is_complete {
        return None;
    }
    let elections = analysis
        .role_changes()
        .iter()
        .filter(|change| change.is_leader());
    let &RoleChange {
        server: leader,
        at: elected_at,
        ..
    } = elections.max_by_key(|change| change.term)?;
    let leader_incarnation = |time| analysis.incarnations.running_at(leader, time);
    if leader_incarnation(elected_at) != leader_incarnation(analysis.end) {
        return None;
    }
    analysis.related_operations_where(|operation| operation.ret.is_none()).find_map(|pending| {
        let OperationRequests { operation, requests } = pending;
        let last_reasonable = requests
            .iter()
            .rposition(|request| request.sent < elected_at || request.server == Some(leader));
        let futile_requests = &requests[last_reasonable.map_or(0, |position| position + 1)..];
        let since = futile_requests.first()?.sent;
        let servers: BTreeSet<usize> =
            futile_requests.iter().map(|request| request.server).collect::<Option<_>>()?;
        // A clerk may pick servers at random, so the threshold grows with the number it tried.
        if futile_requests.len() < MIN_REPEATED_RPCS * servers.len()
            || !is_stuck_since(analysis, &operation.call, since)
        {
            return None;
        }
        let reply_count = futile_requests.iter().filter(|request| request.has_reply).count();
        let names: Vec<String> = servers.iter().map(|server| format!("server {server}")).collect();
        let names = names.join(" and ");
let action = format!("begins to send {} to {names} alone", operation.call.what);
        let details = format!(
            ": it has done so {} times, and got {reply_count} replies; server {leader} leads since \
             {}",
            futile_requests.len(),
            format_time(elected_at)
        );
        let rule = "A clerk tries the next server when one does not answer, or does not lead.";
        Some(Diagnosis::new(client_event(since, operation, &action), &details, rule, []))
    })
}

/// Finds a handler that keeps waiting after its entry has been either committed or lost.
pub(super) fn find_stuck_handler(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.is_complete {
        return None;
    }
    analysis.related_operations_where(|operation| operation.ret.is_none()).find_map(|pending| {
        let call = &pending.operation.call;
        let request = pending.requests.last().filter(|request| request.answered.is_none())?;
        let server = request.server?;
        let arrived = request.arrived?;
        let cause = find_commit_as_follower(analysis, server, arrived)
            .or_else(|| find_commit_as_leader(analysis, server, arrived))?;
        let incarnation = |time| analysis.incarnations.running_at(server, time);
        let has_crashed = incarnation(arrived) != incarnation(analysis.end);
if has_crashed || !is_stuck_since(analysis, call, cause.at) {
            return None;
        }
        let details = format!(
            ", and does not answer {} of {} even then, which has waited there since {}",
            call.what,
            call.who,
            format_time(arrived)
        );
        let rule = "Raft sends its service each committed entry, in order. A handler waits until \
                    its own entry is executed, also as a repetition. It gives up when its server \
                    no longer leads, or when another command stands at its index.";
        Some(Diagnosis::new(cause, &details, rule, []))
    })
}

/// Returns the event in which `server`, as a follower, learned the fate of a client request that
/// reached it at time `arrived`. Its leader had then committed either its whole log, or at least
/// every index that the request's entry could have.
fn find_commit_as_follower(
    analysis: &Analysis<'_>,
    server: usize,
    arrived: Duration,
) -> Option<Event> {
    let log_end = |log: &AdvertisedLog<'_>| log.last_key().copied().unwrap_or(0);
    let own_logs = analysis
        .leader_logs
        .iter()
        .filter(|((_, leader), _)| *leader == server);
    let max_request_index =
        own_logs.map(|(_, log)| log_end(log)).max().unwrap_or(0) + MAX_UNSENT_ENTRIES;
    let has_committed_enough = |rpc: &RaftRpc| {
        // A leader cannot commit anything until it has an entry from its own term.
        let committable_index = analysis
            .sender_log(rpc)
            .filter(|log| log.iter().any(|(_, entry)| Some(entry.term) == rpc.term))
            .map_or(0, log_end);
        rpc.commit >= Some(committable_index.min(max_request_index))
    };
    let append = analysis.rpcs.iter().find(|rpc| {
        rpc.to == server
            && rpc.kind == RpcKind::Append
            && rpc.is_accepted()
            && rpc.arrived >= Some(arrived)
            && has_committed_enough(rpc)
    })?;
    let term = append.term.unwrap_or(0);
    Some(append.reply_event(format!(
        "server {server} follows leader {} of term {term}",
        append.from
    )))
}

/// Returns the event in which `server`, still the leader of the same term, announced a commit index
/// that must cover the entry of a client request that reached it at time `arrived`.
fn find_commit_as_leader(
    analysis: &Analysis<'_>,
    server: usize,
    arrived: Duration,
) -> Option<Event> {
    let requests = || {
        analysis
            .rpcs
            .iter()
            .filter(|rpc| rpc.from == server && rpc.is_from_leader())
    };
    let term = requests().rfind(|rpc| rpc.sent <= arrived)?.term;
    let replicated_by = arrived + MAX_REPLICATION_DELAY;
    let last_index = requests()
        .filter(|rpc| rpc.sent <= replicated_by)
        .map(|rpc| rpc.last_index().unwrap_or(u64::MAX))
        .max()?;
    let announcement = requests().find(|rpc| {
        rpc.sent > replicated_by && rpc.term == term && rpc.commit >= Some(last_index)
    })?;
    Some(announcement.request_event(format!(
        "leader {server} knows that entry {last_index} and all before it are committed"
    )))
}
