//! Infers which replies of the key/value servers report success.
//!
//! Names prove nothing here, so a meaning comes only from what the clerks did. A clerk retries a
//! write after a rejection and returns after a success, and a get returns the value in a success.

use super::{ClientRequest, return_time};
use labgob::{Outline, Scalar, Token};
use record::{HistoryEntry, excerpt};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// A reply is classified if clerks react to it in one way more than this many times as often as in
/// the other. They occasionally give up after a rejection, or retry because a success came late.
const REPLY_DOMINANCE_RATIO: usize = 20;

/// What a reply has in one place, such as the field `err`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Content {
    Variant(&'static str),
    Flag(bool),
    None,
    /// Any string, number or collection, as opposed to `None`.
    Present,
    Text(String),
    Number(u128),
}

/// The path of a place in a reply, and its content.
type Feature = (String, Content);

/// A reply, flattened.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    method: u8,
    features: Vec<Feature>,
}

impl Reply {
    pub(super) fn new(method: u8, outline: &Outline) -> Reply {
        let mut features = Vec::new();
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
                    features.push((path.clone(), Content::Variant(name)));
                    path += &format!("::{name}");
                }
                Token::None => features.push((path.clone(), Content::None)),
                Token::Scalar(field) => {
                    let contents = match &outline.fields[field].value {
                        Scalar::Bool(flag) => vec![Content::Flag(*flag)],
                        Scalar::Text(text) => vec![Content::Present, Content::Text(text.clone())],
                        Scalar::Number(number) => vec![Content::Present, Content::Number(*number)],
                        Scalar::Bytes(_) | Scalar::Length(_) => vec![Content::Present],
                    };
                    features.extend(contents.into_iter().map(|content| (path.clone(), content)));
                }
            }
        }
        Reply { method, features }
    }

    /// Returns the features that could signal success or rejection. A number counts only at one of
    /// the `code_paths`, because most numbers are terms or hints about the leader.
    fn status(&self, code_paths: &BTreeSet<&str>) -> Vec<&Feature> {
        let is_status = |(path, content): &&Feature| match content {
            Content::Text(text) => !text.contains(|c: char| c.is_ascii_digit()),
            Content::Number(_) => code_paths.contains(path.as_str()),
            _ => true,
        };
        self.features.iter().filter(is_status).collect()
    }

    /// Returns the method and the features other than strings and numbers.
    fn shape(&self) -> (u8, Vec<&Feature>) {
        let features = self.features.iter();
        let features = features
            .filter(|(_, content)| !matches!(content, Content::Text(_) | Content::Number(_)));
        (self.method, features.collect())
    }

    /// Whether the reply has the non-empty value that `get` returned.
    fn has_result_of(&self, get: &HistoryEntry) -> bool {
        self.features.iter().any(|(_, content)| {
            matches!(content, Content::Text(text)
                if !text.is_empty() && get.returned_value() == Some(&excerpt(text)))
        })
    }
}

/// What a clerk did after it received a reply.
struct Reaction<'a> {
    /// The position of the request.
    request: usize,
    operation: &'a HistoryEntry,
    reply: &'a Reply,
    has_returned: bool,
}

impl Reaction<'_> {
    fn is_to_write(&self) -> bool {
        self.operation.call.what.written_value().is_some()
    }
}

/// The features that only successes have, and those that only rejections have.
struct Markers<'a> {
    code_paths: BTreeSet<&'a str>,
    success: BTreeSet<&'a Feature>,
    rejection: BTreeSet<&'a Feature>,
    /// The methods whose replies the markers were learned from.
    methods: BTreeSet<u8>,
}

impl<'a> Markers<'a> {
    /// Learns from the reactions to `writes`. Gets do not count, because a buggy clerk may mistake
    /// a rejected get for a missing key.
    fn learn(writes: &[&Reaction<'a>], code_paths: BTreeSet<&'a str>) -> Option<Markers<'a>> {
        let mut reactions_by_status: BTreeMap<Vec<&Feature>, Vec<bool>> = BTreeMap::new();
        for reaction in writes {
            let reactions = reactions_by_status.entry(reaction.reply.status(&code_paths));
            reactions.or_default().push(reaction.has_returned);
        }
        let mut in_successes = BTreeSet::new();
        let mut in_rejections = BTreeSet::new();
        for (status, reactions) in reactions_by_status {
            let returned = reactions.iter().filter(|returned| **returned).count();
            let retried = reactions.len() - returned;
            if retried > REPLY_DOMINANCE_RATIO * returned {
                in_rejections.extend(status);
            } else if returned > REPLY_DOMINANCE_RATIO * retried {
                in_successes.extend(status);
            }
        }
        let markers = Markers {
            code_paths,
            success: &in_successes - &in_rejections,
            rejection: &in_rejections - &in_successes,
            methods: writes.iter().map(|write| write.reply.method).collect(),
        };
        // A clerk that never retries may be treating every reply as a success.
        (!markers.success.is_empty() && !markers.rejection.is_empty()).then_some(markers)
    }

    fn is_success(&self, reply: &Reply) -> Option<bool> {
        let mut status = reply.status(&self.code_paths);
        // In the reply of another method, these may describe a key that is or is not there.
        if !self.methods.contains(&reply.method) {
            status.retain(|(path, content)| match content {
                Content::None | Content::Present => false,
                Content::Text(text) => !text.is_empty(),
                Content::Flag(_) | Content::Number(_) => path.contains(char::is_alphabetic),
                Content::Variant(_) => true,
            });
        }
        let has_any = |markers: &BTreeSet<&Feature>| status.iter().any(|f| markers.contains(f));
        if has_any(&self.rejection) {
            Some(false)
        } else {
            has_any(&self.success).then_some(true)
        }
    }
}

/// Sets `is_success` on each request whose reply can be classified. `replies` has the reply to each
/// request, unless there is none or the request is not known to be for its operation.
pub(super) fn classify_replies(
    requests: &mut [ClientRequest],
    replies: &[Option<Reply>],
    operations: &[HistoryEntry],
) {
    let reactions = collect_reactions(requests, replies, operations);
    let (writes, gets): (Vec<_>, Vec<_>) = reactions.iter().partition(|r| r.is_to_write());
    let markers = Markers::learn(&writes, BTreeSet::new())
        .or_else(|| Markers::learn(&writes, find_code_paths(&writes)));
    if let Some(markers) = markers {
        for (request, reply) in requests.iter_mut().zip(replies) {
            request.is_success = reply.as_ref().and_then(|reply| markers.is_success(reply));
        }
        mark_unusual_replies(requests, &writes, &markers.code_paths);
    }

    // A get with an empty result succeeded if its reply looks like one that delivered a value, and
    // unlike any that was retried.
    let delivers_value = |get: &Reaction<'_>| get.reply.has_result_of(get.operation);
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

/// Marks each request that completed one of `writes` with another status than most such requests.
fn mark_unusual_replies(
    requests: &mut [ClientRequest],
    writes: &[&Reaction<'_>],
    code_paths: &BTreeSet<&str>,
) {
    let mut requests_by_status: BTreeMap<Vec<&Feature>, Vec<usize>> = BTreeMap::new();
    for write in writes.iter().filter(|write| write.has_returned) {
        let status = write.reply.status(code_paths);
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

/// Returns the paths at which all replies that completed one of `writes` have the same number.
fn find_code_paths<'a>(writes: &[&Reaction<'a>]) -> BTreeSet<&'a str> {
    let mut numbers: BTreeMap<&str, BTreeSet<u128>> = BTreeMap::new();
    for write in writes.iter().filter(|write| write.has_returned) {
        for (path, content) in &write.reply.features {
            if let Content::Number(number) = content {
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
) -> Vec<Reaction<'a>> {
    let mut attempts_by_operation: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (position, request) in requests.iter().enumerate() {
        attempts_by_operation
            .entry(request.operation)
            .or_default()
            .push(position);
    }
    let mut reactions = Vec::new();
    for (operation, attempts) in attempts_by_operation {
        let operation = &operations[operation];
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
                reactions.push(Reaction {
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
