//! Matches the clients' RPCs to their operations, and infers the meaning of the replies.
//!
//! Students design the protocol between clerk and server, so its meaning has to be inferred from
//! the values in the messages and from how the clerks react to them.

use labgob::{Field, Scalar};
use record::{HistoryEntry, OpKind, RecordedRpcs, Sender};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

/// How many of a client's most recent operations a request may belong to. A leftover thread may
/// keep retrying an operation that has already returned.
const MAX_OPERATION_LOOKBACK: usize = 8;

/// A reply is classified if clerks react to it in one way more than this many times as often as in
/// the other. They occasionally give up after a rejection, or retry because a success came late.
const REPLY_DOMINANCE_RATIO: usize = 20;

/// Smaller integers are taken for client IDs only if the name of their field suggests it.
const MIN_RANDOM_CLIENT_ID: u128 = 1000;

/// An RPC that a client sent for one of its operations.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientRequest {
    /// The RPC's position among all recorded RPCs. The failure report identifies it by this
    /// number.
    pub(crate) number: usize,
    /// The client's name.
    pub(crate) client: String,
    /// The position of the operation in the recording's list of operations.
    pub(crate) operation: usize,
    pub(crate) server: Option<usize>,
    /// When the request was sent.
    pub(crate) sent: Duration,
    /// When the handler started.
    pub(crate) arrived: Option<Duration>,
    /// When the handler returned.
    pub(crate) answered: Option<Duration>,
    /// When the client's call returned, with or without a reply.
    pub(crate) ended: Option<Duration>,
    pub(crate) has_reply: bool,
    /// Whether the reply reports success, or `None` if its meaning could not be inferred.
    pub(crate) is_success: Option<bool>,
    /// Whether the request contains the value that its operation writes. If not, it was matched by
    /// time alone and may really belong to an earlier operation.
    pub(crate) is_matched_by_value: bool,
    /// The fields that may identify the request, or `None` if it was not recorded in full.
    pub(crate) id_fields: Option<IdFields>,
}

/// The names and values of the request fields other than the operation's kind, key and value. They
/// are typically a client ID and a sequence number.
pub(crate) type IdFields = Vec<(&'static str, Scalar)>;

/// Returns the time at which an operation returned, or `None` if it is still pending.
pub(crate) fn return_time(operation: &HistoryEntry) -> Option<Duration> {
    operation.ret.as_ref().map(|(_, time)| *time)
}

/// Returns the clients' requests in the order in which they were sent, each matched to one of
/// `operations`. The operations must be sorted by invocation time.
pub(crate) fn match_client_requests(
    recorded: &RecordedRpcs,
    operations: &[HistoryEntry],
) -> Vec<ClientRequest> {
    let mut operations_by_client: HashMap<&str, Vec<usize>> = HashMap::new();
    for (position, operation) in operations.iter().enumerate() {
        operations_by_client
            .entry(&operation.call.who)
            .or_default()
            .push(position);
    }
    let mut requests = Vec::new();
    let mut replies = Vec::new();
    for (number, rpc) in recorded.iter().enumerate() {
        let Sender::Client(client) = &rpc.sender else {
            continue;
        };
        let Some(client_operations) = operations_by_client.get(&**client) else {
            continue;
        };
        let fields = if rpc.has_all_args() {
            recorded.args_fields(rpc)
        } else {
            Vec::new()
        };

        // A client runs one operation at a time, so a request normally belongs to the last one that
        // began. An operation can begin and send its first request in the same microsecond.
        let begun_count = client_operations.partition_point(|position| {
            operations[*position].call.at.as_micros() <= rpc.sent().as_micros()
        });
        let begun = &client_operations[..begun_count];
        let matched_by_value = begun
            .iter()
            .rev()
            .take(MAX_OPERATION_LOOKBACK)
            .find(|position| contains_written_value(&fields, &operations[**position].call.what));
        let Some(&operation) = matched_by_value.or(begun.last()) else {
            continue;
        };

        let id_fields = select_id_fields(&fields, &operations[operation].call.what);
        replies.push(recorded.describe_reply(rpc));
        requests.push(ClientRequest {
            number,
            client: client.to_string(),
            operation,
            server: rpc.server.map(usize::from),
            sent: rpc.sent(),
            arrived: rpc.arrived(),
            answered: rpc.answered(),
            ended: rpc.ended(),
            has_reply: rpc.has_reply,
            is_success: None,
            is_matched_by_value: matched_by_value.is_some(),
            id_fields: rpc.has_all_args().then_some(id_fields),
        });
    }
    classify_replies(&mut requests, &replies, operations);
    requests
}

/// Whether `operation` writes a non-empty value that equals one of a request's `fields`.
fn contains_written_value(fields: &[Field], operation: &OpKind) -> bool {
    let Some(value) = operation.written_value() else {
        return false;
    };
    let is_value = |field: &Field| matches!(&field.value, Scalar::Text(text) if text == value);
    !value.is_empty() && fields.iter().any(is_value)
}

/// Returns the fields of a request that do not merely describe `operation`.
fn select_id_fields(fields: &[Field], operation: &OpKind) -> IdFields {
    let describes_operation = |value: &Scalar| match value {
        Scalar::Text(text) => {
            ["get", "put", "append"]
                .iter()
                .any(|kind| text.eq_ignore_ascii_case(kind))
                || operation.key() == Some(text)
                || operation.written_value() == Some(text)
        }
        Scalar::Bool(_) | Scalar::Length(_) => true,
        Scalar::Number(_) | Scalar::Bytes(_) => false,
    };
    fields
        .iter()
        .filter(|field| !describes_operation(&field.value))
        .map(|field| (field.name, field.value.clone()))
        .collect()
}

/// How often clerks reacted to a particular reply by retrying, and how often by returning.
#[derive(Default)]
struct ReactionCounts {
    retried: usize,
    returned: usize,
}

/// Sets `is_success` on each request whose reply can be classified. `replies` has the formatted
/// reply to each request.
///
/// A clerk retries a write after a rejection and returns after a success, so its reactions show
/// which field values mean which.
fn classify_replies(
    requests: &mut [ClientRequest],
    replies: &[Option<String>],
    operations: &[HistoryEntry],
) {
    let mut seen_in_rejections = HashSet::new();
    let mut seen_in_successes = HashSet::new();
    for (reply, counts) in count_reactions(requests, replies, operations) {
        if counts.retried > REPLY_DOMINANCE_RATIO * counts.returned {
            seen_in_rejections.extend(status_fields(reply));
        }
        if counts.returned > REPLY_DOMINANCE_RATIO * counts.retried {
            seen_in_successes.extend(status_fields(reply));
        }
    }
    let rejection_markers = &seen_in_rejections - &seen_in_successes;
    let success_markers = &seen_in_successes - &seen_in_rejections;
    // A clerk that never retries may be treating every reply as a success.
    if rejection_markers.is_empty() || success_markers.is_empty() {
        return;
    }
    for (request, reply) in requests.iter_mut().zip(replies) {
        let Some(reply) = reply else {
            continue;
        };
        if status_fields(reply).any(|field| rejection_markers.contains(field)) {
            request.is_success = Some(false);
        } else if status_fields(reply).any(|field| success_markers.contains(field)) {
            request.is_success = Some(true);
        }
    }
}

/// Counts the clerks' reactions to each distinct reply to a write. Gets are ignored, because a
/// buggy clerk may mistake a rejected get for a missing key.
fn count_reactions<'a>(
    requests: &[ClientRequest],
    replies: &'a [Option<String>],
    operations: &[HistoryEntry],
) -> HashMap<&'a str, ReactionCounts> {
    let mut attempts_by_operation: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (position, request) in requests.iter().enumerate() {
        attempts_by_operation
            .entry(request.operation)
            .or_default()
            .push(position);
    }
    let mut counts: HashMap<&str, ReactionCounts> = HashMap::new();
    for (operation, attempts) in attempts_by_operation {
        let operation = &operations[operation];
        // If a clerk asks several servers at once, the order of its requests reveals nothing.
        let is_sequential = attempts.windows(2).all(|pair| {
            requests[pair[0]]
                .ended
                .is_some_and(|ended| ended <= requests[pair[1]].sent)
        });
        if operation.call.what.written_value().is_none() || !is_sequential {
            continue;
        }
        for &attempt in &attempts {
            let request = &requests[attempt];
            let (true, Some(reply)) = (request.has_reply, &replies[attempt]) else {
                continue;
            };
            if attempts.last() != Some(&attempt) {
                counts.entry(reply).or_default().retried += 1;
            } else if return_time(operation).is_some_and(|time| request.ended <= Some(time)) {
                counts.entry(reply).or_default().returned += 1;
            }
        }
    }
    counts
}

/// Splits a formatted reply into the variants and `name: value` parts that could signal success or
/// rejection. Parts that contain a digit or are `None` are skipped.
fn status_fields(reply: &str) -> impl Iterator<Item = &str> {
    reply
        .split(['{', '}', '(', ')', ','])
        .map(str::trim)
        .filter(|field| !field.contains(|c: char| c.is_ascii_digit()) && !field.ends_with("None"))
}

/// Returns the request whose reply completed an operation that returned at `returned_at`. This is
/// the last of its `attempts` to get a reply by then that was not a known rejection.
pub(crate) fn final_request<'a>(
    attempts: &[&'a ClientRequest],
    returned_at: Duration,
) -> Option<&'a ClientRequest> {
    attempts
        .iter()
        .filter(|request| request.has_reply && request.ended <= Some(returned_at))
        .filter(|request| request.is_success != Some(false))
        .max_by_key(|request| request.ended)
        .copied()
}

/// How often one value appeared in one request field.
struct ValueUsage<'a> {
    /// The client that sent the value, or `None` if several clients did.
    sole_client: Option<&'a str>,
    request_count: usize,
}

/// Infers the IDs by which clients identify themselves, and returns each with its client's name.
///
/// An ID is an integer that appears in many of one client's requests and in no other client's.
pub(crate) fn client_ids(requests: &[ClientRequest]) -> Vec<(u128, &str)> {
    let mut usages: BTreeMap<(&str, u128), ValueUsage<'_>> = BTreeMap::new();
    let mut requests_per_client: HashMap<&str, usize> = HashMap::new();
    for request in requests {
        let client = request.client.as_str();
        *requests_per_client.entry(client).or_default() += 1;
        for (name, value) in request.id_fields.iter().flatten() {
            let Scalar::Number(number) = value else {
                continue;
            };
            let usage = usages.entry((name, *number)).or_insert(ValueUsage {
                sole_client: Some(client),
                request_count: 0,
            });
            if usage.sole_client != Some(client) {
                usage.sole_client = None;
            }
            usage.request_count += 1;
        }
    }
    let mut ids = Vec::new();
    for ((name, number), usage) in usages {
        let Some(client) = usage.sole_client else {
            continue;
        };
        let name = name.to_lowercase();
        let looks_like_id =
            number >= MIN_RANDOM_CLIENT_ID || name.contains("client") || name.contains("clerk");
        // A quarter of the requests is enough, because a client gets a new ID when it restarts.
        let is_frequent =
            usage.request_count > 2 && 4 * usage.request_count > requests_per_client[client];
        if looks_like_id && is_frequent {
            ids.push((number, client));
        }
    }
    ids
}

#[cfg(test)]
mod tests {
    use super::*;
    use record::Invocation;

    #[test]
    fn replies_are_classified_by_how_clerks_usually_react() {
        let put = OpKind::Put("k".to_string(), "v".to_string());
        let get = OpKind::Get("k".to_string());
        let operations = [put.clone(), put, get].map(|what| HistoryEntry {
            id: 0,
            call: Invocation {
                who: String::new(),
                what,
                at: Duration::ZERO,
            },
            ret: Some((String::new(), Duration::ZERO)),
        });
        let rejection = "{ wrong: true }";
        let success = "{ wrong: false }";
        // The second put gives up, and the get mistakes a rejection for a result.
        let replies_by_operation = [
            vec![rejection, success],
            vec![rejection; 30],
            vec!["{ wrong: true, value: \"\" }"],
        ];
        let mut requests = Vec::new();
        let mut replies = Vec::new();
        for (operation, operation_replies) in replies_by_operation.iter().enumerate() {
            for reply in operation_replies {
                requests.push(ClientRequest {
                    operation,
                    ended: Some(Duration::ZERO),
                    has_reply: true,
                    ..ClientRequest::default()
                });
                replies.push(Some(reply.to_string()));
            }
        }
        classify_replies(&mut requests, &replies, &operations);
        assert_eq!(requests[1].is_success, Some(true));
        assert_eq!(requests[31].is_success, Some(false));
        assert_eq!(requests[32].is_success, Some(false));
    }
}
