//! The messages between clients and servers: what labrpc tells of every RPC, with the times.

use labgob::Field;
use labrpc::{Contents, Failure, Fields, Step};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// How many RPCs are kept.
const KEPT: usize = 600_000;

/// The total size in bytes of the arguments and replies that are kept.
const KEPT_BYTES: usize = 32 << 20;

/// How many bytes of one message are kept.
const LONGEST: usize = 1000;

/// Who sends through an end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sender {
    /// The server with this number.
    Server(usize),
    /// A server that has crashed. Some of its threads may still run and send. Its successor is another sender.
    Crashed(usize),
    /// A client, by the name of its lane.
    Client(Arc<str>),
}

impl Sender {
    /// A client with this name.
    pub fn client(name: &str) -> Sender {
        Sender::Client(name.into())
    }

    /// The name, if it is a client.
    pub fn client_name(&self) -> Option<&str> {
        if let Sender::Client(name) = self {
            Some(name)
        } else {
            None
        }
    }
}

/// An RPC.
pub struct Rpc {
    /// Who has sent it.
    pub sender: Sender,
    /// The number of the server that is called, if its name is a number.
    pub server: Option<u8>,
    /// An index into [`Messages::methods`].
    pub method: u8,
    /// Why the request or the reply does not arrive.
    pub failure: Option<Failure>,
    /// Whether reordering has held the reply back.
    pub is_held_back: bool,
    /// Whether the caller got the reply.
    pub has_reply: bool,
    /// When the request left.
    sent: Moment,
    /// When the handler started.
    arrived: Moment,
    /// When the handler returned.
    answered: Moment,
    /// When the caller's wait ended.
    ended: Moment,
    /// None: the bytes are not kept any more, or there is none.
    args: Option<Box<[u8]>>,
    reply: Option<Box<[u8]>>,
}

/// A time since the test began, in nanoseconds; the highest value: never.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Moment(u64);

impl Moment {
    const NEVER: Moment = Moment(u64::MAX);

    fn of(time: Duration) -> Moment {
        Moment(time.as_nanos() as u64)
    }

    fn get(self) -> Option<Duration> {
        (self != Moment::NEVER).then_some(Duration::from_nanos(self.0))
    }
}

impl Rpc {
    /// Whether all of the arguments is kept, and not only their beginning.
    pub fn has_all_args(&self) -> bool {
        self.args.as_ref().is_some_and(|args| args.len() < LONGEST)
    }

    /// The bytes of the arguments that are kept. Equal requests have equal ones.
    pub fn raw_args(&self) -> Option<&[u8]> {
        self.args.as_deref()
    }

    /// The same of the reply.
    pub fn raw_reply(&self) -> Option<&[u8]> {
        self.reply.as_deref()
    }

    /// When the request left.
    pub fn sent(&self) -> Duration {
        Duration::from_nanos(self.sent.0)
    }

    /// When the handler started. None: it has not.
    pub fn arrived(&self) -> Option<Duration> {
        self.arrived.get()
    }

    /// When the handler returned.
    pub fn answered(&self) -> Option<Duration> {
        self.answered.get()
    }

    /// When the caller's wait ended, with a reply or without.
    pub fn ended(&self) -> Option<Duration> {
        self.ended.get()
    }
}

/// A handler of a service.
pub struct Method {
    /// The service and the method: "Raft.AppendEntries".
    pub name: String,
    /// How to describe its arguments and its reply. None: no server has offered it.
    pub contents: Option<Contents>,
    /// How to find the fields of both.
    pub fields: Option<Fields>,
}

/// All messages that are kept.
pub struct Messages {
    /// There is room for all from the first one on: to move them would take long.
    rpcs: VecDeque<Rpc>,
    /// The number of the oldest RPC that is kept.
    first: u64,
    /// The size of the arguments and replies that are kept, and the number of the oldest RPC that may have them.
    bytes: usize,
    first_with_bytes: u64,
    /// The handlers that were offered or called.
    pub methods: Vec<Method>,
    /// The sender of each end. A `HashMap` would draw a random number on a thread's first use of one, and change a simulation by being
    /// recorded.
    ends: BTreeMap<String, Sender>,
}

impl Default for Messages {
    fn default() -> Messages {
        Messages::new()
    }
}

impl Messages {
    pub(crate) const fn new() -> Messages {
        Messages {
            rpcs: VecDeque::new(),
            first: 0,
            bytes: 0,
            first_with_bytes: 0,
            methods: Vec::new(),
            ends: BTreeMap::new(),
        }
    }

    /// Notes who sends through an end.
    pub fn end(&mut self, end: &str, sender: Sender) {
        self.ends.insert(end.to_string(), sender);
    }

    /// Notes that a server crashes: what still comes through its ends says nothing of its successor.
    pub fn crash(&mut self, server: usize) {
        let ends = self.ends.values_mut();
        ends.filter(|sender| **sender == Sender::Server(server))
            .for_each(|sender| *sender = Sender::Crashed(server));
    }

    /// A handler, which a server offers or a client calls.
    pub fn method(&mut self, name: &str) -> &mut Method {
        let number = self.number(name);
        &mut self.methods[usize::from(number)]
    }

    /// The number of a method. Those that there are too many of share the last one.
    fn number(&mut self, name: &str) -> u8 {
        let known = self.methods.iter().position(|method| method.name == name);
        let number = known.unwrap_or(self.methods.len()).min(u8::MAX.into());
        if number == self.methods.len() {
            self.methods.push(Method {
                name: name.to_string(),
                contents: None,
                fields: None,
            });
        }
        number as u8
    }

    /// Notes that a request leaves through `end`, and returns the number of the RPC. `task` is the client whose thread sends, if the end is
    /// not a server's.
    pub fn send(
        &mut self,
        at: Duration,
        end: &str,
        server: Option<usize>,
        method: &str,
        args: &[u8],
        task: Option<String>,
    ) -> u64 {
        let sender = match self.ends.get(end) {
            Some(sender @ (Sender::Server(_) | Sender::Crashed(_))) => sender.clone(),
            client => match task {
                Some(name) => Sender::client(&name),
                None => client.cloned().unwrap_or_else(|| Sender::client(end)),
            },
        };
        if self.rpcs.is_empty() {
            self.rpcs.reserve_exact(KEPT);
        }
        if self.rpcs.len() == KEPT {
            self.forget(self.first);
            self.rpcs.pop_front();
            self.first += 1;
        }
        let rpc = Rpc {
            sender,
            server: server.and_then(|server| u8::try_from(server).ok()),
            method: self.number(method),
            failure: None,
            is_held_back: false,
            has_reply: false,
            sent: Moment::of(at),
            arrived: Moment::NEVER,
            answered: Moment::NEVER,
            ended: Moment::NEVER,
            args: Some(self.keep(args)),
            reply: None,
        };
        self.rpcs.push_back(rpc);
        self.first + self.rpcs.len() as u64 - 1
    }

    /// Copies the beginning of these bytes. Makes room for it.
    fn keep(&mut self, bytes: &[u8]) -> Box<[u8]> {
        let bytes = &bytes[..bytes.len().min(LONGEST)];
        self.bytes += bytes.len();
        while self.bytes > KEPT_BYTES {
            self.forget(self.first_with_bytes);
        }
        bytes.into()
    }

    /// Drops what the RPCs up to this one hold.
    fn forget(&mut self, last: u64) {
        while self.first_with_bytes <= last {
            let oldest = self.open(self.first_with_bytes);
            let dropped = oldest.map_or([None, None], |rpc| [rpc.args.take(), rpc.reply.take()]);
            self.bytes -= dropped
                .iter()
                .flatten()
                .map(|bytes| bytes.len())
                .sum::<usize>();
            self.first_with_bytes += 1;
        }
    }

    fn open(&mut self, rpc: u64) -> Option<&mut Rpc> {
        self.rpcs
            .get_mut(usize::try_from(rpc.checked_sub(self.first)?).ok()?)
    }

    /// How many requests of this method servers that have not crashed have sent from this time on, as far as they are kept. None:
    /// no message is recorded, since even servers that send none offer their handlers.
    pub(crate) fn requests_since(&self, method: &str, at: Duration) -> Option<usize> {
        let is_one = |rpc: &&Rpc| {
            rpc.sent() >= at
                && self.of(rpc).name == method
                && matches!(rpc.sender, Sender::Server(_))
        };
        (!self.methods.is_empty()).then(|| self.iter().filter(is_one).count())
    }

    /// Notes what happens to an RPC.
    pub fn happens(&mut self, at: Duration, rpc: u64, step: Step<'_>) {
        let at = Moment::of(at);
        let reply = match step {
            // What an RPC holds that is so old is not kept any more.
            Step::Answers(reply) if rpc >= self.first_with_bytes => Some(self.keep(reply)),
            _ => None,
        };
        let Some(rpc) = self.open(rpc) else { return };
        match step {
            Step::Arrives => rpc.arrived = at,
            Step::Answers(_) => (rpc.answered, rpc.reply) = (at, reply),
            Step::IsHeldBack => rpc.is_held_back = true,
            Step::Ends(has_reply) => (rpc.ended, rpc.has_reply) = (at, has_reply),
            // The first reason counts, and none after the call has ended.
            Step::Fails(failure) if rpc.ended == Moment::NEVER => {
                _ = rpc.failure.get_or_insert(failure)
            }
            Step::Fails(_) => {}
        }
    }

    /// The first of the RPCs that a server has sent one right after the other, up to `last`: same sender, same method, and each
    /// left within a millisecond of the end of the one before. Stops at one that had left by `by`. None: there is no such RPC.
    pub fn first_in_a_row<'a>(&'a self, last: &'a Rpc, by: Duration) -> Option<&'a Rpc> {
        const PAUSE: Duration = Duration::from_millis(1);
        let mut first = last;
        while first.sent() > by {
            let leads_to = |rpc: &&Rpc| {
                let is_alike = rpc.sender == first.sender && rpc.method == first.method;
                let is_just_before = |end| {
                    end <= first.sent() && first.sent() - end <= PAUSE && rpc.sent() < first.sent()
                };
                is_alike && rpc.ended().is_some_and(is_just_before)
            };
            first = self.iter().filter(leads_to).max_by_key(|rpc| rpc.ended())?;
        }
        Some(first)
    }

    /// The RPCs that are kept, in the order in which they were sent.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Rpc> + ExactSizeIterator {
        self.rpcs.iter()
    }

    /// How many RPCs are no longer kept.
    pub fn dropped(&self) -> u64 {
        self.first
    }

    /// Whether everything is kept that RPCs have held.
    pub fn are_all_described(&self) -> bool {
        self.first_with_bytes == 0
    }

    /// Describes an RPC's arguments. None: they are not kept any more, or nobody has said how.
    pub fn args(&self, rpc: &Rpc) -> Option<String> {
        self.of(rpc)
            .contents
            .zip(rpc.args.as_deref())
            .map(|(describe, bytes)| (describe.args)(bytes))
    }

    /// Describes an RPC's reply, if the handler has returned.
    pub fn reply(&self, rpc: &Rpc) -> Option<String> {
        self.of(rpc)
            .contents
            .zip(rpc.reply.as_deref())
            .map(|(describe, bytes)| (describe.reply)(bytes))
    }

    /// What the fields of an RPC's arguments hold. Empty: nothing is known of them.
    pub fn args_fields(&self, rpc: &Rpc) -> Vec<Field> {
        let known = self.of(rpc).fields.zip(rpc.args.as_deref());
        known.map_or(Vec::new(), |(read, bytes)| (read.args)(bytes))
    }

    /// The same of its reply.
    pub fn reply_fields(&self, rpc: &Rpc) -> Vec<Field> {
        let known = self.of(rpc).fields.zip(rpc.reply.as_deref());
        known.map_or(Vec::new(), |(read, bytes)| (read.reply)(bytes))
    }

    fn of(&self, rpc: &Rpc) -> &Method {
        &self.methods[usize::from(rpc.method)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: Duration = Duration::from_millis(1);

    fn send(messages: &mut Messages, args: &[u8]) -> u64 {
        messages.send(AT, "0 to 1", Some(1), "Raft.X", args, None)
    }

    #[test]
    fn the_newest_are_kept_and_the_others_counted() {
        let mut messages = Messages::new();
        let contents = Contents {
            args: |bytes| format!("{bytes:?}"),
            reply: |bytes| format!("reply {bytes:?}"),
        };
        messages.method("Raft.X").contents = Some(contents);
        let long = [7; LONGEST + 5];
        let numbers: Vec<u64> = (0..KEPT + 5).map(|_| send(&mut messages, &long)).collect();
        assert!(
            numbers
                .iter()
                .enumerate()
                .all(|(i, number)| i as u64 == *number)
        );
        assert_eq!((messages.iter().count(), messages.dropped()), (KEPT, 5));
        // A step of an RPC that is not kept any more changes nothing.
        messages.happens(AT, 0, Step::Answers(&[1]));
        let last = *numbers.last().unwrap();
        messages.happens(AT, last, Step::Answers(&[2]));
        let rpcs: Vec<&Rpc> = messages.iter().collect();
        assert_eq!(
            rpcs.iter().filter(|rpc| rpc.answered().is_some()).count(),
            1
        );
        let newest = rpcs.last().unwrap();
        assert_eq!(messages.reply(newest).unwrap(), "reply [2]");
        assert_eq!(
            messages.args(newest).unwrap(),
            format!("{:?}", [7; LONGEST])
        );
        assert_eq!(
            messages.args(rpcs[0]),
            None,
            "its bytes made room for others"
        );
        let size = rpcs
            .iter()
            .flat_map(|rpc| [&rpc.args, &rpc.reply])
            .flatten()
            .map(|bytes| bytes.len());
        assert_eq!(size.sum::<usize>(), messages.bytes);
    }

    #[test]
    fn what_a_crashed_server_still_sends_is_not_its_successors() {
        let mut messages = Messages::new();
        messages.end("old", Sender::Server(0));
        messages.send(AT, "old", Some(1), "A", &[], None);
        messages.crash(0);
        messages.end("new", Sender::Server(0));
        for (at, end, method) in [(2, "old", "A"), (2, "new", "B"), (4, "new", "A")] {
            messages.send(at * AT, end, Some(1), method, &[], None);
        }
        let count = |method, at| messages.requests_since(method, at * AT);
        assert_eq!(
            [count("A", 1), count("A", 2), count("B", 2), count("A", 5)],
            [2, 1, 1, 0].map(Some)
        );
    }

    #[test]
    fn rpcs_in_a_row_have_a_first_one() {
        let mut messages = Messages::new();
        messages.end("of 0", Sender::Server(0));
        messages.end("of 1", Sender::Server(1));
        for (end, sent, ended) in [
            ("of 0", 1, 4),
            ("of 0", 10, 20),
            ("of 1", 12, 30),
            ("of 0", 20, 30),
            ("of 0", 31, 0),
        ] {
            let rpc = messages.send(sent * AT, end, Some(2), "Raft.X", &[], None);
            if ended > 0 {
                messages.happens(ended * AT, rpc, Step::Ends(false));
            }
        }
        let last = messages.iter().last().unwrap();
        let first = |by| {
            messages
                .first_in_a_row(last, by * AT)
                .map(|rpc| rpc.sent().as_millis())
        };
        assert_eq!(
            [first(40), first(21), first(10)],
            [Some(31), Some(20), Some(10)]
        );
        assert_eq!(first(9), None, "it paused before the one at 10 ms");
    }

    #[test]
    fn a_call_that_has_ended_does_not_fail() {
        let mut messages = Messages::new();
        let (good, bad) = (send(&mut messages, &[]), send(&mut messages, &[]));
        messages.happens(AT, good, Step::Ends(true));
        for (rpc, failure) in [
            (good, Failure::CutOff),
            (bad, Failure::RequestLost),
            (bad, Failure::CutOff),
        ] {
            messages.happens(AT, rpc, Step::Fails(failure));
        }
        let failures: Vec<_> = messages.iter().map(|rpc| rpc.failure).collect();
        assert_eq!(failures, [None, Some(Failure::RequestLost)]);
    }
}
