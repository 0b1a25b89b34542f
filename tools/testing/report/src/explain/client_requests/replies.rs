//! Infers which replies of the key/value servers report success.
//!
//! Field names are not reliable here, so the meaning of a reply is inferred from how the clerks
//! reacted to it. A clerk retries a write after a rejection, and returns after a success. A get
//! returns the value from a successful reply.

use super::{ClientRequest, return_time};
use record::{HistoryEntry, Outline, Scalar, Token, excerpt};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// How consistently clerks must react to a kind of reply for it to be classified. It is a success
/// if they returned more than this many times as often as they retried, and a rejection in the
/// opposite case. Clerks occasionally give up after a rejection, or retry because a success came
/// late.
const MIN_REACTION_RATIO: usize = 20;

/// The value of one field of a reply, such as `err`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FieldValue {
    Variant(&'static str),
    Flag(bool),
    None,
    /// The field holds some string, number or collection, and so is not `None`.
    Present,
    Text(String),
    Number(u128),
}

/// The path of a field in a reply, such as `.err`, and its value.
type ReplyField = (String, FieldValue);

/// A key/value server's reply, flattened into a list of fields.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    method: u8,
    fields: Vec<ReplyField>,
}

impl Reply {
    pub(super) fn new(method: u8, outline: &Outline) -> Reply {
        let mut fields = Vec::new();
        let mut path = String::new();
        let mut position = 0;
        let mut enclosing = Vec::new();
        for token in &outline.tokens {
            match *token {
                Token::Enter(name) => {
                    enclosing.push((path.len(), position + 1));
                    path += &name.map_or_else(|| format!(".{position}"), |name| format!(".{name}"));
                    position = 0;
                }
                Token::Leave => {
                    let (length, next_position) = enclosing.pop().unwrap_or_default();
                    path.truncate(length);
                    position = next_position;
                }
                Token::Variant(name) => {
                    fields.push((path.clone(), FieldValue::Variant(name)));
                    path += &format!("::{name}");
                }
                Token::None => fields.push((path.clone(), FieldValue::None)),
                Token::Scalar(field) => {
                    let contents = match &outline.fields[field].value {
                        Scalar::Bool(flag) => vec![FieldValue::Flag(*flag)],
                        Scalar::Text(text) => {
                            vec![FieldValue::Present, FieldValue::Text(text.clone())]
                        }
                        Scalar::Number(number) => {
                            vec![FieldValue::Present, FieldValue::Number(*number)]
                        }
                        Scalar::Bytes(_) | Scalar::Length(_) => vec![FieldValue::Present],
                    };
                    fields.extend(contents.into_iter().map(|content| (path.clone(), content)));
                }
            }
        }
        Reply { method, fields }
    }

    /// Returns the fields that could signal success or rejection. A number is included only if its
    /// path is in `status_code_paths`, because most numbers are terms or hints about the leader.
    fn status_fields(&self, status_code_paths: &BTreeSet<&str>) -> Vec<&ReplyField> {
        let is_status = |(path, content): &&ReplyField| match content {
            FieldValue::Text(text) => !text.contains(|c: char| c.is_ascii_digit()),
            FieldValue::Number(_) => status_code_paths.contains(path.as_str()),
            _ => true,
        };
        self.fields.iter().filter(is_status).collect()
    }

    /// Returns the method and the fields, without the values of strings and numbers. Replies that
    /// differ only in those values have the same shape.
    fn shape(&self) -> (u8, Vec<&ReplyField>) {
        let fields = self.fields.iter();
        let fields = fields
            .filter(|(_, content)| !matches!(content, FieldValue::Text(_) | FieldValue::Number(_)));
        (self.method, fields.collect())
    }

    /// Whether the reply has the non-empty value that `get` returned.
    fn has_result_of(&self, get: &HistoryEntry) -> bool {
        self.fields.iter().any(|(_, content)| {
            matches!(content, FieldValue::Text(text)
                if !text.is_empty() && get.returned_value() == Some(&excerpt(text)))
        })
    }
}

/// What a clerk did after it received a reply.
struct ClerkReaction<'a> {
    /// The position of the request.
    request: usize,
    operation: &'a HistoryEntry,
    reply: &'a Reply,
    has_returned: bool,
}

/// The field values that appear only in successful replies, and those that appear only in
/// rejections.
struct StatusMarkers<'a> {
    status_code_paths: BTreeSet<&'a str>,
    success: BTreeSet<&'a ReplyField>,
    rejection: BTreeSet<&'a ReplyField>,
    /// The methods whose replies the markers were learned from.
    methods: BTreeSet<u8>,
}

impl<'a> StatusMarkers<'a> {
    /// Infers the markers from how clerks reacted to the replies to `writes`. Gets are not used,
    /// because a buggy clerk may mistake a rejected get for a missing key.
    fn learn(
        writes: &[&ClerkReaction<'a>],
        status_code_paths: BTreeSet<&'a str>,
    ) -> Option<StatusMarkers<'a>> {
        let mut reactions_by_status: BTreeMap<Vec<&ReplyField>, Vec<bool>> = BTreeMap::new();
        for reaction in writes {
            let reactions =
                reactions_by_status.entry(reaction.reply.status_fields(&status_code_paths));
            reactions.or_default().push(reaction.has_returned);
        }
        let mut in_successes = BTreeSet::new();
        let mut in_rejections = BTreeSet::new();
        for (status, reactions) in reactions_by_status {
            let returned = reactions.iter().filter(|returned| **returned).count();
            let retried = reactions.len() - returned;
            if retried > MIN_REACTION_RATIO * returned {
                in_rejections.extend(status);
            } else if returned > MIN_REACTION_RATIO * retried {
                in_successes.extend(status);
            }
        }
        let markers = StatusMarkers {
            status_code_paths,
            success: &in_successes - &in_rejections,
            rejection: &in_rejections - &in_successes,
            methods: writes.iter().map(|write| write.reply.method).collect(),
        };
        // A clerk that never retries may be treating every reply as a success.
        (!markers.success.is_empty() && !markers.rejection.is_empty()).then_some(markers)
    }

    fn is_success(&self, reply: &Reply) -> Option<bool> {
        let mut status = reply.status_fields(&self.status_code_paths);
        // In the reply of another method, these may describe a key that is or is not there.
        if !self.methods.contains(&reply.method) {
            status.retain(|(path, content)| match content {
                FieldValue::None | FieldValue::Present => false,
                FieldValue::Text(text) => !text.is_empty(),
                FieldValue::Flag(_) | FieldValue::Number(_) => path.contains(char::is_alphabetic),
                FieldValue::Variant(_) => true,
            });
        }
        let has_any = |markers: &BTreeSet<&ReplyField>| status.iter().any(|f| markers.contains(f));
        if has_any(&self.rejection) {
            Some(false)
        } else {
            has_any(&self.success).then_some(true)
        }
    }
}

/// Sets `is_success` on each request whose reply can be classified.
///
/// `replies[i]` is the reply to `requests[i]`. It is `None` if there was no reply, or if the
/// request's purpose is unknown.
pub(super) fn classify_replies(
    requests: &mut [ClientRequest],
    replies: &[Option<Reply>],
    operations: &[HistoryEntry],
) {
    let reactions = collect_reactions(requests, replies, operations);
    let is_for_write = |r: &&ClerkReaction<'_>| r.operation.call.what.written_value().is_some();
    let (writes, gets): (Vec<_>, Vec<_>) = reactions.iter().partition(is_for_write);
    let markers = StatusMarkers::learn(&writes, BTreeSet::new())
        .or_else(|| StatusMarkers::learn(&writes, find_status_code_paths(&writes)));
    if let Some(markers) = markers {
        for (request, reply) in requests.iter_mut().zip(replies) {
            request.is_success = reply.as_ref().and_then(|reply| markers.is_success(reply));
        }
        mark_unusual_replies(requests, &writes, &markers.status_code_paths);
    }

    // A get with an empty result succeeded if its reply looks like one that delivered a value, and
    // unlike any that was retried.
    let delivers_value = |get: &ClerkReaction<'_>| get.reply.has_result_of(get.operation);
    let mut success_shapes = BTreeSet::new();
    let mut retried_shapes = BTreeSet::new();
    for get in &gets {
        if !get.has_returned {
            retried_shapes.insert(get.reply.shape());
        } else if delivers_value(get) {
            success_shapes.insert(get.reply.shape());
        }
    }
    for get in gets.iter().filter(|get| get.has_returned) {
        let shape = get.reply.shape();
        let looks_successful = success_shapes.contains(&shape)
            && !retried_shapes.is_empty()
            && !retried_shapes.contains(&shape);
        let is_success = &mut requests[get.request].is_success;
        if delivers_value(get) || (is_success.is_none() && looks_successful) {
            *is_success = Some(true);
        }
    }
}

/// Sets `has_unusual_reply` on each request that completed a write with a status other than the
/// most common one.
fn mark_unusual_replies(
    requests: &mut [ClientRequest],
    writes: &[&ClerkReaction<'_>],
    status_code_paths: &BTreeSet<&str>,
) {
    let mut requests_by_status: BTreeMap<Vec<&ReplyField>, Vec<usize>> = BTreeMap::new();
    for write in writes.iter().filter(|write| write.has_returned) {
        let status = write.reply.status_fields(status_code_paths);
        requests_by_status
            .entry(status)
            .or_default()
            .push(write.request);
    }
    let mut groups: Vec<Vec<usize>> = requests_by_status.into_values().collect();
    // Of two equally common statuses, the earlier one is usual, because tests start without faults.
    groups.sort_by_key(|group| (Reverse(group.len()), group[0]));
    for &position in groups.iter().skip(1).flatten() {
        requests[position].has_unusual_reply = true;
    }
}

/// Returns the paths of the integer fields that may be status codes. Such a field has the same
/// value in every reply that completed one of `writes`.
fn find_status_code_paths<'a>(writes: &[&ClerkReaction<'a>]) -> BTreeSet<&'a str> {
    let mut numbers: BTreeMap<&str, BTreeSet<u128>> = BTreeMap::new();
    for write in writes.iter().filter(|write| write.has_returned) {
        for (path, content) in &write.reply.fields {
            if let FieldValue::Number(number) = content {
                numbers.entry(path).or_default().insert(*number);
            }
        }
    }
    numbers.retain(|_, numbers| numbers.len() == 1);
    numbers.into_keys().collect()
}

/// Returns the clerks' reactions to all replies that they received.
fn collect_reactions<'a>(
    requests: &[ClientRequest],
    replies: &'a [Option<Reply>],
    operations: &'a [HistoryEntry],
) -> Vec<ClerkReaction<'a>> {
    let mut attempts_by_operation = vec![Vec::new(); operations.len()];
    for (position, request) in requests.iter().enumerate() {
        attempts_by_operation[request.operation].push(position);
    }
    let mut reactions = Vec::new();
    for (operation, attempts) in operations.iter().zip(attempts_by_operation) {
        // If a clerk asks several servers at once, the order of its requests reveals nothing.
        let is_sequential = attempts.windows(2).all(|pair| {
            requests[pair[0]]
                .ended
                .is_some_and(|ended| ended <= requests[pair[1]].sent)
        });
        for &attempt in &attempts {
            let request = &requests[attempt];
            let (true, Some(reply)) = (request.has_reply, &replies[attempt]) else {
                continue;
            };
            let is_in_time = return_time(operation).is_some_and(|time| request.ended <= Some(time));
            let is_last = attempts.last() == Some(&attempt);
            let has_returned =
                is_in_time && ((is_sequential && is_last) || reply.has_result_of(operation));
            if has_returned || (is_sequential && !is_last) {
                reactions.push(ClerkReaction {
                    request: attempt,
                    operation,
                    reply,
                    has_returned,
                });
            }
        }
    }
    reactions
}
