//! What clients send to servers, and the numbers by which the servers can recognise a client and a request.

use labgob::Scalar;
use record::{Messages, Seen, Sender};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

/// A request of a client for one of its operations.
#[derive(Clone, Debug, Default)]
pub(crate) struct Request {
    /// The RPC's number on the page.
    pub(crate) number: usize,
    /// The client's name.
    pub(crate) client: String,
    /// The operation's place in the list of all operations.
    pub(crate) operation: usize,
    pub(crate) server: Option<usize>,
    pub(crate) sent: Duration,
    pub(crate) arrived: Option<Duration>,
    pub(crate) answered: Option<Duration>,
    /// When the client's wait ended.
    pub(crate) ended: Option<Duration>,
    pub(crate) has_reply: bool,
    /// Whether the reply says that the operation is done. None: the clients have not shown how they understand such a reply.
    pub(crate) is_done: Option<bool>,
    /// Whether the request holds what its operation writes. If not, it may belong to an earlier operation of the client.
    pub(crate) is_sure: bool,
    /// All that the request holds except for the operation's kind, key and value. None: not all of it is known.
    pub(crate) marks: Option<Marks>,
}

/// Names of fields, and what they hold.
pub(crate) type Marks = Vec<(&'static str, Scalar)>;

/// The requests of clients, in the order of time. `operations`: in the order of their calls.
pub(crate) fn requests(messages: &Messages, operations: &[Seen]) -> Vec<Request> {
    let mut of_clients: HashMap<&str, Vec<usize>> = HashMap::new();
    for (i, seen) in operations.iter().enumerate() {
        of_clients.entry(&seen.call.who).or_default().push(i);
    }
    let (mut requests, mut replies) = (Vec::new(), Vec::new());
    for (number, rpc) in messages.iter().enumerate() {
        let Sender::Client(client) = &rpc.sender else {
            continue;
        };
        let Some(own) = of_clients.get(&**client) else {
            continue;
        };
        let fields = if rpc.has_all_args() {
            messages.args_fields(rpc)
        } else {
            Vec::new()
        };
        let has = |text: &str| {
            fields
                .iter()
                .any(|field| matches!(&field.value, Scalar::Text(own) if own == text))
        };
        let is_written = |i: &&usize| {
            operations[**i]
                .call
                .what
                .written()
                .is_some_and(|text| !text.is_empty() && has(text))
        };
        // A client has one operation at a time. It sends the first request of the next in the microsecond in which it ends the last. A thread
        // may go on with an earlier operation.
        let micros = |time: Duration| time.as_micros();
        let begun =
            &own[..own.partition_point(|i| micros(operations[*i].call.at) <= micros(rpc.sent()))];
        let written = begun.iter().rev().take(STRAGGLERS).find(is_written);
        let Some(&operation) = written.or(begun.last()) else {
            continue;
        };
        let what = &operations[operation].call.what;
        let is_own = |value: &Scalar| match value {
            Scalar::Text(text) => {
                let is_kind = ["get", "put", "append"]
                    .iter()
                    .any(|kind| text.eq_ignore_ascii_case(kind));
                is_kind || Some(&**text) == what.key() || Some(&**text) == what.written()
            }
            Scalar::Bool(_) | Scalar::Length(_) => true,
            Scalar::Number(_) | Scalar::Bytes(_) => false,
        };
        let marks = fields.iter().filter(|field| !is_own(&field.value));
        let marks = marks
            .map(|field| (field.name, field.value.clone()))
            .collect();
        replies.push(messages.reply(rpc));
        requests.push(Request {
            number,
            client: client.to_string(),
            operation,
            server: rpc.server.map(usize::from),
            sent: rpc.sent(),
            arrived: rpc.arrived(),
            answered: rpc.answered(),
            ended: rpc.ended(),
            has_reply: rpc.has_reply,
            is_done: None,
            is_sure: written.is_some(),
            marks: rpc.has_all_args().then_some(marks),
        });
    }
    understand(&mut requests, &replies, operations);
    requests
}

/// How many operations back a thread's request may belong.
const STRAGGLERS: usize = 8;

/// Finds out what replies mean: after a refusal of a write, clients ask again; after a success, they return.
fn understand(requests: &mut [Request], replies: &[Option<String>], operations: &[Seen]) {
    let mut tries: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    requests
        .iter()
        .enumerate()
        .for_each(|(i, request)| tries.entry(request.operation).or_default().push(i));
    // For each reply to a write: how often a client has asked again after it, and how often one has returned.
    let mut counts: HashMap<&str, [usize; 2]> = HashMap::new();
    for (operation, own) in tries {
        // A client that asks several servers at once need not wait for the last reply.
        let is_next = |two: &[usize]| {
            requests[two[0]]
                .ended
                .is_some_and(|ended| ended <= requests[two[1]].sent)
        };
        if operations[operation].call.what.written().is_none() || !own.windows(2).all(is_next) {
            continue;
        }
        for i in own.iter().filter(|i| requests[**i].has_reply) {
            let is_last = Some(i) == own.last();
            let has_returned = operations[operation]
                .ret
                .as_ref()
                .is_some_and(|ret| requests[*i].ended <= Some(ret.1));
            if let Some(reply) = replies[*i].as_ref().filter(|_| !is_last || has_returned) {
                counts.entry(reply).or_default()[usize::from(is_last)] += 1;
            }
        }
    }
    // Clients seldom give up after a refusal, or ask again because they have not waited long enough for a success.
    let said = |i: usize| {
        let replies = counts
            .iter()
            .filter(move |(_, counts)| counts[i] > 20 * counts[1 - i]);
        replies
            .flat_map(|(reply, _)| words(reply))
            .collect::<HashSet<&str>>()
    };
    let [no, yes] = [said(0), said(1)];
    let (no, yes) = (&no - &yes, &yes - &no);
    // A client that never asks again may take anything for a success, and one may take a refused get for one that finds nothing.
    for (request, reply) in requests
        .iter_mut()
        .zip(replies)
        .filter(|_| !no.is_empty() && !yes.is_empty())
    {
        let has = |some: &HashSet<&str>| {
            reply
                .iter()
                .flat_map(|all| words(all))
                .any(|one| some.contains(one))
        };
        request.is_done = if has(&no) {
            Some(false)
        } else {
            has(&yes).then_some(true)
        };
    }
}

/// The fields of a reply that can say whether it is a refusal: no numbers, and nothing that may be missing.
fn words(reply: &str) -> impl Iterator<Item = &str> {
    let is_word =
        |field: &&str| !field.contains(|c: char| c.is_ascii_digit()) && !field.ends_with("None");
    reply.split(['{', '}', ',']).map(str::trim).filter(is_word)
}

/// The last request whose reply may have ended an operation.
pub(crate) fn final_request<'a>(tries: &[&'a Request], end: Duration) -> Option<&'a Request> {
    let came = tries
        .iter()
        .filter(|request| request.has_reply && request.ended <= Some(end));
    came.filter(|request| request.is_done != Some(false))
        .max_by_key(|request| request.ended)
        .copied()
}

/// The numbers by which clients call themselves, and the clients: a field holds such a number in most requests of a client, and in no other
/// client's.
pub(crate) fn client_ids(requests: &[Request]) -> Vec<(u128, &str)> {
    // For each number in a field: the only client that has sent it, and in how many requests.
    let mut numbers: BTreeMap<(&str, u128), (Option<&str>, usize)> = BTreeMap::new();
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for request in requests {
        *counts.entry(&request.client).or_default() += 1;
        for (name, value) in request.marks.iter().flatten() {
            let Scalar::Number(number) = value else {
                continue;
            };
            let (client, count) = numbers
                .entry((name, *number))
                .or_insert((Some(&request.client), 0));
            *client = client.filter(|client| *client == request.client);
            *count += 1;
        }
    }
    // A client that restarts has another number. A small one can be anything, if its name does not tell.
    let is_id = |name: &str, number: u128| {
        number >= 1000
            || ["client", "clerk"]
                .iter()
                .any(|word| name.to_lowercase().contains(word))
    };
    let own = numbers
        .into_iter()
        .filter_map(|((name, number), (client, count))| {
            client
                .filter(|client| is_id(name, number) && count > 2 && 4 * count > counts[client])
                .map(|client| (number, client))
        });
    own.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use record::{Call, OpKind};

    #[test]
    fn a_reply_means_what_most_clients_take_it_for() {
        let (put, get) = (
            OpKind::Put("k".to_string(), "v".to_string()),
            OpKind::Get("k".to_string()),
        );
        let call = |what: &OpKind| Call {
            who: String::new(),
            what: what.clone(),
            at: Duration::ZERO,
        };
        let ret = Some((String::new(), Duration::ZERO));
        let operations = [&put, &put, &get].map(|what| Seen {
            id: 0,
            call: call(what),
            ret: ret.clone(),
        });
        // The second put gives up, and the get takes a refusal for a result.
        let (no, yes) = ("{ wrong: true }", "{ wrong: false }");
        let tries = [
            vec![no, yes],
            vec![no; 30],
            vec!["{ wrong: true, value: \"\" }"],
        ];
        let ended = Some(Duration::ZERO);
        let request = |operation| Request {
            operation,
            ended,
            has_reply: true,
            ..Request::default()
        };
        let mut requests: Vec<Request> = (0..3)
            .flat_map(|i| vec![request(i); tries[i].len()])
            .collect();
        let replies: Vec<_> = tries
            .concat()
            .iter()
            .map(|reply| Some(reply.to_string()))
            .collect();
        understand(&mut requests, &replies, &operations);
        assert_eq!(
            [1, 31, 32].map(|i| requests[i].is_done),
            [Some(true), Some(false), Some(false)]
        );
    }
}
