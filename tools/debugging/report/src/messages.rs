//! The messages on the page. There can be hundreds of thousands, so that their times are one long list of numbers, and only
//! those nearest to the failure have their contents on the page.

use super::lanes::{micros, server};
use super::partitions::SAME_EVENT_WINDOW;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::RpcKind;
use labrpc::Failure;
use record::{Life, Messages, Rpc, Sender, Servers};
use serde::Serialize;
use std::collections::{HashMap, VecDeque};
use std::fmt::Write;
use std::hash::Hash;
use std::time::Duration;

/// The total size in bytes of the contents on a page.
const CONTENTS: usize = 6 << 20;

/// The messages of a page.
#[derive(Serialize)]
pub(super) struct Drawn {
    /// A JSON list with a row of numbers for each RPC, in the order of sending.
    #[serde(skip)]
    pub(super) numbers: String,
    /// What the numbers of a row are.
    columns: Vec<&'static str>,
    /// Who sends and receives, by the names of their lanes.
    parties: Vec<String>,
    methods: Vec<String>,
    outcomes: Vec<Outcome>,
    /// The number of the first RPC with contents.
    first: usize,
    contents: VecDeque<Contents>,
    /// The numbers of the requests for votes, each with its term, if that is known.
    votes: Vec<(usize, Option<u64>)>,
}

/// What became of an RPC.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize)]
struct Outcome {
    /// Empty: it went well.
    what: String,
    failed: bool,
    /// Whether the caller got the reply.
    replied: bool,
    /// Whether it brings nothing to a follower but word of its leader.
    heartbeat: bool,
}

/// What an RPC holds. None: it is not kept, or there is none.
#[derive(Serialize)]
struct Contents {
    args: Option<String>,
    reply: Option<String>,
    /// The first index in the logs that the request is about.
    index: Option<u64>,
}

/// Draws the messages. The contents are those of RPCs that were sent at about the time `at`.
pub(super) fn draw(messages: &Messages, case: &Analysis<'_>, at: Duration) -> Drawn {
    let rpcs: Vec<&Rpc> = messages.iter().collect();
    let (mut parties, mut outcomes, mut columns) =
        (Numbered::default(), Numbered::default(), Vec::new());
    let mut numbers = "[".to_string();
    let mut before = 0;
    for (number, rpc) in rpcs.iter().enumerate() {
        let from = match &rpc.sender {
            Sender::Server(i) | Sender::Crashed(i) => server(*i),
            Sender::Client(name) => name.to_string(),
        };
        let to = rpc.server.map(|i| server(i.into()));
        let outcome = to.as_ref().map_or(Outcome::default(), |to| {
            outcome(rpc, [&from, to], &case.servers)
        });
        let exchange = case.rpc(number);
        let heartbeat = exchange.is_some_and(|one| case.naming.is_heartbeat(one));
        let sent = micros(rpc.sent());
        let since = |time: Option<Duration>| time.map_or(-1, |time| (micros(time) - sent) as i64);
        // Each with its name on the page. Times are microseconds; -1: never, or nobody. What few RPCs differ in belongs to `Outcome`.
        let row = [
            ("from", parties.number(from)),
            ("to", to.map_or(-1, |to| parties.number(to))),
            ("method", rpc.method.into()),
            // Since the RPC before it left.
            ("sent", (sent - before) as i64),
            // Since it left: the start of its handler, the handler's return, and the end of the call.
            ("arrived", since(rpc.arrived())),
            ("answered", since(rpc.answered())),
            ("ended", since(rpc.ended())),
            (
                "outcome",
                outcomes.number(Outcome {
                    replied: rpc.has_reply,
                    heartbeat,
                    ..outcome
                }),
            ),
        ];
        for (name, value) in row {
            let comma = if numbers.len() > 1 { "," } else { "" };
            // Writing to a String does not fail.
            let _ = write!(numbers, "{comma}{value}");
            if number == 0 {
                columns.push(name);
            }
        }
        before = sent;
    }
    numbers.push(']');
    let (first, contents) = contents(messages, case, &rpcs, at);
    let votes = case
        .rpcs
        .iter()
        .filter(|one| matches!(one.kind, RpcKind::Vote | RpcKind::PreVote));
    Drawn {
        numbers,
        columns,
        parties: parties.list(),
        methods: messages
            .methods
            .iter()
            .map(|method| method.name.clone())
            .collect(),
        outcomes: outcomes.list(),
        first,
        contents,
        votes: votes.map(|one| (one.number, one.term)).collect(),
    }
}

/// Different things, each with a number.
struct Numbered<T>(HashMap<T, usize>);

impl<T> Default for Numbered<T> {
    fn default() -> Numbered<T> {
        Numbered(HashMap::new())
    }
}

impl<T: Eq + Hash> Numbered<T> {
    fn number(&mut self, one: T) -> i64 {
        let next = self.0.len();
        *self.0.entry(one).or_insert(next) as i64
    }

    /// All of them, in the order of their numbers.
    fn list(self) -> Vec<T> {
        let mut all: Vec<(T, usize)> = self.0.into_iter().collect();
        all.sort_by_key(|(_, number)| *number);
        all.into_iter().map(|(one, _)| one).collect()
    }
}

/// What became of an RPC, and why. The names are those of the sender and the receiver.
fn outcome(rpc: &Rpc, [from, to]: [&str; 2], servers: &Servers) -> Outcome {
    let has_answered = rpc
        .answered()
        .is_some_and(|at| rpc.ended().is_none_or(|ended| at <= ended));
    let is_late = rpc
        .arrived()
        .is_none_or(|arrived| rpc.ended().is_some_and(|ended| ended < arrived));
    let is_given_up = is_late && crash(rpc, servers).is_none();
    let failure = rpc.failure.map(|failure| match failure {
        Failure::Disconnected => format!("Cut off: {from} was disconnected from {to} when it left."),
        Failure::NoServer => format!("{to} was down."),
        Failure::RequestLost => "The network lost the request.".to_string(),
        Failure::ReplyLost => {
            format!("The network lost the reply: {to} has handled the request, and {from} does not know it.")
        }
        Failure::CutOff if is_given_up => format!("{from} gave up on the request before {to} got it."),
        Failure::CutOff => {
            let what = if has_answered {
                "The reply was cut off"
            } else {
                &*format!("Cut off while {to} handled it")
            };
            let why = crash(rpc, servers)
                .unwrap_or_else(|| format!("{from} and {to} were disconnected from each other"));
            format!("{what}: {why}.")
        }
    });
    let mut what = match failure {
        Some(why) => format!("\u{2717} {why}"),
        None if rpc.has_reply || rpc.ended().is_some() && rpc.answered().is_some() => String::new(),
        None if rpc.answered().is_some() => {
            "The reply was on its way when the test ended.".to_string()
        }
        None if rpc.arrived().is_some() => {
            format!("\u{2717} Its handler on {to} had not returned when the test ended.")
        }
        None if rpc.ended().is_none() => {
            "The request was on its way when the test ended.".to_string()
        }
        None => String::new(),
    };
    if rpc.is_held_back {
        what = format!("{what} Reordering held the reply back.")
            .trim_start()
            .to_string();
    }
    Outcome {
        what,
        failed: rpc.failure.is_some(),
        ..Outcome::default()
    }
}

/// The crash of the receiver or of the sender that has cut an RPC off.
fn crash(rpc: &Rpc, servers: &Servers) -> Option<String> {
    let sender = match rpc.sender {
        Sender::Server(server) | Sender::Crashed(server) => Some(server),
        Sender::Client(_) => None,
    };
    let ends = [rpc.server.map(usize::from), sender];
    let stop = rpc
        .answered()
        .into_iter()
        .chain(rpc.ended())
        .min()
        .map_or(Duration::MAX, |at| at + SAME_EVENT_WINDOW);
    let is_it = |life: &&Life| {
        !life.is_up && ends.contains(&Some(life.server)) && (rpc.sent()..=stop).contains(&life.at)
    };
    let crash = servers.lives.iter().find(is_it)?;
    Some(format!(
        "server {} crashed at {:.6} s",
        crash.server,
        crash.at.as_secs_f64()
    ))
}

/// The contents of the RPCs that are nearest to a time, and the number of the first of them.
fn contents(
    messages: &Messages,
    case: &Analysis<'_>,
    rpcs: &[&Rpc],
    at: Duration,
) -> (usize, VecDeque<Contents>) {
    let mut first = rpcs.partition_point(|rpc| rpc.sent() <= at);
    let (mut contents, mut size) = (VecDeque::new(), 0);
    let away = |number: usize| {
        rpcs.get(number)
            .map_or(Duration::MAX, |rpc| rpc.sent().abs_diff(at))
    };
    let describe = |number: usize| {
        let first = case.rpc(number).and_then(|one| {
            // An append begins behind the entry that it follows.
            Some(one.index? + u64::from(one.kind == RpcKind::Append))
        });
        Contents {
            args: messages.args(rpcs[number]),
            reply: messages.reply(rpcs[number]),
            index: first,
        }
    };
    while size < CONTENTS && contents.len() < rpcs.len() {
        let next = first + contents.len();
        let is_earlier = first > 0 && away(first - 1) <= away(next);
        let one = describe(if is_earlier { first - 1 } else { next });
        size += 40
            + [&one.args, &one.reply]
                .into_iter()
                .flatten()
                .map(String::len)
                .sum::<usize>();
        if is_earlier {
            first -= 1;
            contents.push_front(one);
        } else {
            contents.push_back(one);
        }
    }
    (first, contents)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::MILLISECOND;
    use labrpc::Step;

    #[test]
    fn a_crash_is_named_that_cuts_an_rpc_off() {
        let mut messages = Messages::default();
        messages.end("0 to 1", Sender::Server(0));
        let rpc = messages.send(10 * MILLISECOND, "0 to 1", Some(1), "Raft.X", &[], None);
        messages.happens(11 * MILLISECOND, rpc, Step::Arrives);
        messages.happens(20 * MILLISECOND, rpc, Step::Fails(Failure::CutOff));
        messages.happens(21 * MILLISECOND, rpc, Step::Ends(false));
        let said = |at: u32, server| {
            let rpc = messages.iter().next().unwrap();
            let mut servers = Servers::default();
            servers.live(Duration::ZERO, server, true);
            servers.live(at * MILLISECOND, server, false);
            outcome(rpc, ["server 0", "server 1"], &servers).what
        };
        let begin = "\u{2717} Cut off while server 1 handled it: server";
        assert_eq!(said(20, 1), format!("{begin} 1 crashed at 0.020000 s."));
        assert_eq!(said(15, 0), format!("{begin} 0 crashed at 0.015000 s."));
        for (at, server) in [(20, 2), (9, 1), (30, 0)] {
            assert_eq!(
                said(at, server),
                format!("{begin} 0 and server 1 were disconnected from each other.")
            );
        }
    }
}
