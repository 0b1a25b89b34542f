//! Matches the clients' RPCs to their operations, and infers the meaning of the replies.
//!
//! Students design the protocol between clerk and server, so its meaning has to be inferred from
//! the values in the messages and from how the clerks react to them.

mod repeats;
mod replies;
mod start_calls;
#[cfg(test)]
mod tests;

pub(crate) use crate::analysis::client_request::{ClientRequest, IdFields};
pub(crate) use repeats::Repeats;
pub(crate) use start_calls::tie_start_calls;

use crate::analysis::decode::entries::{positions_outside_lists, without_length_prefix};
use crate::explain::fast_hash::FastHashMap;
use record::{
    DescriberExt, Field, HistoryEntry, OpKind, Outline, RecordedRpcs, Scalar, Sender, excerpt,
};
use replies::{Reply, classify_replies};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How many of a client's most recent operations a request is compared with. A leftover thread may
/// keep retrying an operation that has already returned.
const MAX_OPERATION_LOOKBACK: usize = 8;

/// The smallest integer that is assumed to be a randomly chosen client ID. A smaller one counts as
/// a client ID only if its field's name suggests that.
const MIN_RANDOM_CLIENT_ID: u128 = 1000;

/// Returns the time at which an operation returned, or `None` if it is still pending.
pub(crate) fn return_time(operation: &HistoryEntry) -> Option<Duration> {
    operation.ret.as_ref().map(|(_, time)| *time)
}

/// Returns the clients' requests in the order in which they were sent, each matched to one of
/// `operations`. The operations must be sorted by invocation time. The RPCs whose numbers satisfy
/// `is_omitted` are skipped.
pub(crate) fn match_client_requests(
    recorded: &RecordedRpcs,
    operations: &[HistoryEntry],
    is_omitted: impl Fn(usize) -> bool,
) -> Vec<ClientRequest> {
    let mut operations_by_client: FastHashMap<&str, Vec<usize>> = FastHashMap::default();
    for (position, operation) in operations.iter().enumerate() {
        operations_by_client
            .entry(&operation.call.who)
            .or_default()
            .push(position);
    }
    let mut late_writes = LateWrites::new(recorded, operations);
    let mut requests = Vec::new();
    let mut replies = Vec::new();
    for (number, rpc) in recorded.iter().enumerate() {
        let Sender::Client(client) = &rpc.sender else {
            continue;
        };
        if is_omitted(number) {
            continue;
        }
        let client_operations = operations_by_client
            .get(&**client)
            .map_or(&[][..], Vec::as_slice);
        let describers = recorded.describers(rpc.method);
        let bytes = rpc.raw_args().unwrap_or_default();
        let args = RequestArgs {
            bytes,
            outline: describers.map_or_else(Outline::default, |describers| {
                describers.args.outline(bytes)
            }),
        };

        // A client runs one operation at a time, so a request normally belongs to the last one that
        // began. An operation can begin and send its first request in the same microsecond.
        let next_micro = Duration::from_micros(rpc.sent().as_micros() as u64 + 1);
        let begun_count = client_operations
            .partition_point(|position| operations[*position].call.at < next_micro);
        let begun = &client_operations[..begun_count];
        let matched_by_value = begun
            .iter()
            .rev()
            .take(MAX_OPERATION_LOOKBACK)
            .find(|position| args.has_written_value(&operations[**position].call.what));
        let matched_by_value = matched_by_value
            .copied()
            .or_else(|| late_writes.find(&args, rpc.sent()));
        let Some(operation) = matched_by_value.or(begun.last().copied()) else {
            continue;
        };
        late_writes.add_request(operation, &args, rpc.sent());

        let what = &operations[operation].call.what;
        // Any other request has an unknown purpose, such as opening a session.
        let is_for_operation = !rpc.has_all_args() || args.has_key(what);
        let reply = describers.zip(rpc.raw_reply()).filter(|_| is_for_operation);
        let reply = reply.map(|(describers, bytes)| describers.reply.outline(bytes));
        let whole_reply = reply.as_ref().filter(|_| rpc.has_whole_reply());
        let other_texts =
            whole_reply.and_then(|reply| list_other_texts(reply, &operations[operation]));
        replies.push(reply.map(|reply| Reply::new(rpc.method, &reply)));
        requests.push(ClientRequest {
            number,
            rpc_id: rpc.id(),
            client: client.to_string(),
            operation,
            server: rpc.server.map(usize::from),
            sent: rpc.sent(),
            arrived: rpc.arrived(),
            answered: rpc.answered(),
            ended: rpc.ended(),
            has_reply: rpc.has_reply,
            other_texts: other_texts.unwrap_or_default(),
            is_matched_by_value: matched_by_value.is_some(),
            id_fields: (rpc.has_all_args() && is_for_operation).then(|| args.id_fields(what)),
            is_auxiliary: !is_for_operation,
            ..ClientRequest::default()
        });
    }
    classify_replies(&mut requests, &replies, operations);
    requests
}

/// Returns the strings in a `reply` to `get`, unless the reply may have its non-empty result.
fn list_other_texts(reply: &Outline, get: &HistoryEntry) -> Option<Vec<String>> {
    let result = get.returned_value()?;
    let mut texts = Vec::new();
    for field in &reply.fields {
        match &field.value {
            Scalar::Text(text) if text.is_empty() || excerpt(text) != result => texts.push(text),
            Scalar::Number(_) | Scalar::Bool(_) => {}
            _ => return None,
        }
    }
    Some(texts.into_iter().cloned().collect())
}

/// The writes that returned before their clerks had sent a request, as they do if a clerk queues
/// them for another thread. Neither the time nor the sender of such a request tells its operation.
struct LateWrites<'a> {
    operations: &'a [HistoryEntry],
    /// The positions of the writes that have no request yet.
    unsent: BTreeSet<usize>,
    /// The write of each late request, by which its retries are recognized.
    by_request: FastHashMap<&'a [u8], usize>,
}

impl<'a> LateWrites<'a> {
    fn new(recorded: &RecordedRpcs, operations: &'a [HistoryEntry]) -> LateWrites<'a> {
        // If requests were dropped, a write that has none may well have been sent.
        let is_unsent = |position: &usize| {
            recorded.has_all_payloads() && operations[*position].call.what.written_value().is_some()
        };
        LateWrites {
            operations,
            unsent: (0..operations.len()).filter(is_unsent).collect(),
            by_request: FastHashMap::default(),
        }
    }

    /// Returns the late write whose key and value are in a request that was sent at `sent`.
    fn find(&self, args: &RequestArgs<'_>, sent: Duration) -> Option<usize> {
        if let Some(position) = self.by_request.get(args.bytes) {
            return Some(*position);
        }
        let unsent = self.unsent.iter().copied();
        let mut begun = unsent.take_while(|position| self.operations[*position].call.at <= sent);
        begun.find(|position| {
            let write = &self.operations[*position];
            let what = &write.call.what;
            write.ends_before(sent)
                && args.has_key(what)
                && what
                    .written_value()
                    .is_some_and(|value| args.contains_string(value))
        })
    }

    fn add_request(&mut self, operation: usize, args: &RequestArgs<'a>, sent: Duration) {
        if self.unsent.remove(&operation) && self.operations[operation].ends_before(sent) {
            self.by_request.insert(args.bytes, operation);
        }
    }
}

/// The arguments of a client's request.
struct RequestArgs<'a> {
    bytes: &'a [u8],
    outline: Outline,
}

impl RequestArgs<'_> {
    /// Whether `text` is one of the request's strings, even if the clerk encoded it into bytes.
    fn contains_string(&self, text: &str) -> bool {
        let mut is_opaque = false;
        for field in &self.outline.fields {
            match &field.value {
                Scalar::Text(other) if other == text => return true,
                Scalar::Bytes(_) | Scalar::Length(_) => is_opaque = true,
                _ => {}
            }
        }
        is_opaque && find_encoded(self.bytes, text).is_some()
    }

    fn has_key(&self, operation: &OpKind) -> bool {
        operation.key().is_none_or(|key| self.contains_string(key))
    }

    /// Whether the request has the key and the non-empty value that `operation` writes.
    fn has_written_value(&self, operation: &OpKind) -> bool {
        let value = operation.written_value().unwrap_or_default();
        !value.is_empty() && self.contains_string(value) && self.has_key(operation)
    }

    /// Returns the fields that may form the request's ID. Those are the numbers and strings outside
    /// any list, except for the kind, key and value of `operation`. The elements of a tuple are
    /// named by their positions, as in `id.0`.
    fn id_fields(&self, operation: &OpKind) -> IdFields {
        let is_id = |field: &&Field| match &field.value {
            Scalar::Text(text) => {
                let mut kinds = ["get", "put", "append"].iter();
                !kinds.any(|kind| text.eq_ignore_ascii_case(kind))
                    && operation.key() != Some(text)
                    && operation.written_value() != Some(text)
            }
            Scalar::Number(_) => true,
            Scalar::Bool(_) | Scalar::Length(_) | Scalar::Bytes(_) => false,
        };
        let outside_lists =
            positions_outside_lists(&self.outline).map(|at| &self.outline.fields[at]);
        let fields: Vec<&Field> = outside_lists.filter(is_id).collect();
        let mut named = IdFields::new();
        for (position, field) in fields.iter().enumerate() {
            let count_in =
                |fields: &[&Field]| fields.iter().filter(|f| f.name == field.name).count();
            let name = match (field.name, count_in(&fields)) {
                ("", _) => format!("field.{}", count_in(&fields[..position])),
                (name, 1) => name.to_string(),
                (name, _) => format!("{name}.{}", count_in(&fields[..position])),
            };
            named.push((name, field.value.clone()));
        }
        named
    }
}

/// Returns the length of the encoding of `value`, if it is a part of the encoded value `whole`.
fn find_encoded(whole: &[u8], value: &(impl Serialize + ?Sized)) -> Option<usize> {
    let encoded = labgob::encode(value).ok()?;
    let part = without_length_prefix(&encoded).filter(|part| !part.is_empty())?;
    let is_found = whole.windows(part.len()).any(|window| window == part);
    is_found.then_some(part.len())
}

/// Returns the request whose reply completed an operation that returned at `returned_at`. This is
/// the last of its `attempts` to get a reply by then that was not a known rejection.
///
/// A reply of unknown meaning completed nothing if the clerk went on to make another whole call.
pub(crate) fn final_request<'a>(
    attempts: &[&'a ClientRequest],
    returned_at: Duration,
) -> Option<&'a ClientRequest> {
    let last_call = attempts.iter().rfind(|request| {
        !request.is_auxiliary && request.ended.is_some_and(|ended| ended <= returned_at)
    });
    let was_retried = |request: &ClientRequest| {
        last_call
            .is_some_and(|last| last.number != request.number && request.ended <= Some(last.sent))
    };
    attempts
        .iter()
        .filter(|request| request.has_reply && request.ended <= Some(returned_at))
        .filter(|request| request.is_success.unwrap_or_else(|| !was_retried(request)))
        .max_by_key(|request| request.ended)
        .copied()
}

/// Formats the fields of a request ID, as in "client ..3155, seq 5".
pub(crate) fn format_id_fields(fields: &[(String, Scalar)]) -> String {
    let formatted = fields.iter().map(|(name, value)| match value {
        // A negative integer was sign-extended.
        Scalar::Number(n) => format!("{name} {}", shorten_number(&(*n as i128).to_string())),
        Scalar::Text(text) => format!("{name} {text:?}"),
        other => format!("{name} {other:?}"),
    });
    formatted.collect::<Vec<_>>().join(", ")
}

/// Returns only the last digits of a long number, as in "..3155".
pub(crate) fn shorten_number(digits: &str) -> String {
    match digits.len() {
        length @ 7.. => format!("..{}", &digits[length - 4..]),
        _ => digits.to_string(),
    }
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
    let mut requests_per_client: FastHashMap<&str, usize> = FastHashMap::default();
    for request in requests {
        let client = request.client.as_str();
        *requests_per_client.entry(client).or_default() += 1;
        for (name, value) in request.id_fields.iter().flatten() {
            let Scalar::Number(number) = value else {
                continue;
            };
            let usage = usages
                .entry((name.as_str(), *number))
                .or_insert(ValueUsage {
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
