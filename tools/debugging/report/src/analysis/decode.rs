//! What servers say to each other, in the terms of the paper's Figure 2.
//!
//! The names are the student's. What they do not tell is unknown, and an RPC with an unknown name may do anything.

use super::entries::entries;
use super::raft_rpc::{RaftRpc, RpcKind};
use labgob::{Field, Scalar};
use record::{Messages, Rpc, Sender};
use std::collections::VecDeque;
use std::mem::{Discriminant, discriminant};

/// How many RPCs between servers are read: the newest.
const MOST_READ: usize = 60_000;

/// The RPCs between servers that are kept, in the order in which they were sent, and whether these are all of the test, with all that they held.
/// `has_commands`: whether the commands of entries are wanted too.
pub(crate) fn decode_rpcs(messages: &Messages, has_commands: bool) -> (Vec<RaftRpc>, bool) {
    let methods = methods(messages);
    let between = || {
        messages
            .iter()
            .enumerate()
            .filter(|(_, rpc)| is_between_servers(rpc))
    };
    let old = between().count().saturating_sub(MOST_READ);
    let mut decoded = Decoded::default();
    let mut exchanges = Vec::with_capacity(MOST_READ.min(messages.iter().len()));
    exchanges.extend(between().skip(old).filter_map(|(number, rpc)| {
        exchange(messages, number, rpc, &methods, has_commands, &mut decoded)
    }));
    (
        exchanges,
        old == 0 && messages.dropped() == 0 && messages.are_all_described(),
    )
}

fn is_between_servers(rpc: &Rpc) -> bool {
    !matches!(rpc.sender, Sender::Client(_)) && rpc.server.is_some()
}

/// Whether a name has one of these words in it.
fn has(name: &str, words: &[&str]) -> bool {
    words.iter().any(|word| name.contains(word))
}

/// What each method between servers is for, as far as its name tells. `Raft.WouldVote` beside `Raft.RequestVote` asks for no vote, and the same
/// name beside one that nobody knows may ask for none either.
pub(crate) fn methods(messages: &Messages) -> Vec<RpcKind> {
    let names: Vec<String> = messages
        .methods
        .iter()
        .map(|method| plain(&method.name))
        .collect();
    let is_called = |name: &String| {
        messages
            .iter()
            .any(|rpc| is_between_servers(rpc) && names[usize::from(rpc.method)] == *name)
    };
    // A server may pass a client's request on to the leader.
    let is_clients = |method: usize| {
        let is_one = |rpc: &Rpc| {
            matches!(rpc.sender, Sender::Client(_)) && usize::from(rpc.method) == method
        };
        messages.iter().any(is_one)
    };
    let is_vote = |name: &String| name.contains("vote");
    let is_sole = names.iter().filter(|name| is_vote(name)).count() == 1
        && names
            .iter()
            .all(|name| is_vote(name) || is_leaders(name) || !is_called(name));
    let asks = |(method, name): (usize, &String)| match () {
        () if name == "requestvote" => RpcKind::Vote,
        () if is_vote(name) && has(name, &TRIALS) => RpcKind::PreVote,
        () if is_vote(name) && is_sole => RpcKind::Vote,
        () if !is_leaders(name) || is_clients(method) => RpcKind::Unknown,
        () if name.contains("snapshot") => RpcKind::Snapshot,
        () => RpcKind::Append,
    };
    names.iter().enumerate().map(asks).collect()
}

/// The name of a field, or of a method without that of its service, in small letters.
fn plain(name: &str) -> String {
    name.rsplit('.')
        .next()
        .unwrap_or_default()
        .to_lowercase()
        .replace('_', "")
}

/// How many entries an append brings, and the index of the last one; each 0 if it is no append by its name, or if its fields do not tell.
pub fn appended_entries(method: &str, args: Vec<Field>) -> (usize, usize) {
    let name = plain(method);
    if !is_leaders(&name) || name.contains("snapshot") {
        return (0, 0);
    }
    let append = request(RpcKind::Append, args, false);
    (
        append.entry_count.unwrap_or(0) as usize,
        append.last_index().unwrap_or(0) as usize,
    )
}

/// Whether only leaders send an RPC with this name. `AppendReply` and `RequestSnapshot` may come from followers.
fn is_leaders(name: &str) -> bool {
    let what = ["append", "heartbeat", "snapshot"];
    let more = [
        "entries", "entry", "install", "request", "handle", "chunk", "send", "logs", "log", "rpc",
        "on", "s",
    ];
    let rest = what
        .iter()
        .chain(&more)
        .fold(name.to_string(), |rest, word| rest.replace(word, ""));
    rest.is_empty() && has(name, &what) && !(name.contains("snapshot") && name.contains("request"))
}

/// Words that say that a request for votes only asks who would vote.
const TRIALS: [&str; 7] = [
    "prevote", "would", "probe", "trial", "poll", "dry", "canvass",
];

/// What was read already: a leader sends most requests to several servers, or again and again, and most replies say the same.
#[derive(Default)]
struct Decoded<'a> {
    requests: Recent<(u8, Option<&'a [u8]>), RaftRpc>,
    replies: Recent<(u8, Option<&'a [u8]>), Reply>,
    /// Which fields hold the numbers, by the method and the own fields of a request.
    forms: Recent<(u8, Vec<Form>), Numbers>,
}

/// The last few values that were made, with their keys. Older ones are seldom needed again.
struct Recent<K, V>(VecDeque<(K, V)>);

impl<K, V> Default for Recent<K, V> {
    fn default() -> Recent<K, V> {
        Recent(VecDeque::new())
    }
}

impl<K, V> Recent<K, V> {
    const KEPT: usize = 16;

    /// The value of the newest key that `is_key`; if there is none, the one that `make` returns.
    fn get(&mut self, is_key: impl Fn(&K) -> bool, make: impl FnOnce() -> (K, V)) -> &V {
        let place = self
            .0
            .iter()
            .position(|(key, _)| is_key(key))
            .unwrap_or_else(|| {
                self.0.truncate(Self::KEPT - 1);
                self.0.push_front(make());
                0
            });
        &self.0[place].1
    }
}

/// The name of a field, and what kind of value it has.
type Form = (&'static str, Discriminant<Scalar>);

/// What a reply says.
struct Reply {
    /// The number that is called `term`, and the first one whose name has this word in it.
    terms: [Option<u64>; 2],
    commit: Option<u64>,
    taken: Option<u64>,
    is_granted: Option<bool>,
}

impl Reply {
    fn read(fields: Vec<Field>) -> Reply {
        let taken = taken(&fields);
        let said = Said::new(fields);
        let terms = [
            said.number(|name| ["term", "currentterm"].contains(&name))
                .filter(|term| *term > 0),
            said.number(|name| name.contains("term")),
        ];
        Reply {
            terms,
            commit: said.number(is_commit),
            taken,
            is_granted: said.says_yes(),
        }
    }

    /// The term in which the sender was. Replies may hold terms of entries too, with longer names; but no entry is of a later term.
    fn term(&self, asked_in: Option<u64>) -> Option<u64> {
        self.terms[0].or(self.terms[1].filter(|term| Some(*term) > asked_in))
    }
}

fn exchange<'a>(
    messages: &Messages,
    number: usize,
    rpc: &'a Rpc,
    methods: &[RpcKind],
    has_commands: bool,
    decoded: &mut Decoded<'a>,
) -> Option<RaftRpc> {
    let (from, life) = match rpc.sender {
        Sender::Server(server) => (server, Some(0)),
        Sender::Crashed(server) => (server, None),
        Sender::Client(_) => return None,
    };
    let Decoded {
        requests,
        replies,
        forms,
    } = decoded;
    let mut read_request = || {
        let asks = methods[usize::from(rpc.method)];
        let numbers = |args: &Said| {
            let form = || {
                args.own
                    .iter()
                    .map(|field| (field.name, discriminant(&field.value)))
            };
            let is_same = |(method, last): &(u8, Vec<Form>)| {
                *method == rpc.method && last.iter().copied().eq(form())
            };
            *forms.get(is_same, || {
                ((rpc.method, form().collect()), Numbers::of(asks, args))
            })
        };
        let mut request = read(asks, messages.args_fields(rpc), has_commands, numbers);
        // The record has the beginning of a long request: the last entry there may be a part of one.
        if !rpc.has_all_args() {
            request.entries = request
                .entries
                .split_last()
                .map_or([].into(), |(_, whole)| whole.into());
        }
        request
    };
    let (asked, answered) = ((rpc.method, rpc.raw_args()), (rpc.method, rpc.raw_reply()));
    let request = requests.get(|key| *key == asked, || (asked, read_request()));
    let reply = replies.get(
        |key| *key == answered,
        || (answered, Reply::read(messages.reply_fields(rpc))),
    );
    Some(RaftRpc {
        number,
        from,
        life,
        to: rpc.server?.into(),
        sent: rpc.sent(),
        arrived: rpc.arrived(),
        answered: rpc.answered(),
        ended: rpc.ended(),
        has_reply: rpc.has_reply,
        reply_term: reply.term(request.term),
        reply_commit: reply.commit,
        taken: reply.taken,
        is_granted: reply.is_granted,
        ..request.clone()
    })
}

/// Which of a request's own fields hold these numbers, as far as the names tell.
#[derive(Clone, Copy)]
struct Numbers {
    term: Option<usize>,
    index: Option<usize>,
    index_term: Option<usize>,
    commit: Option<usize>,
}

impl Numbers {
    fn of(asks: RpcKind, args: &Said) -> Numbers {
        let place = match asks {
            RpcKind::Append => "prev",
            RpcKind::Snapshot => "",
            _ => "last",
        };
        let others = [
            "term", "chunk", "part", "offset", "count", "len", "next", "first",
        ];
        let is_index = |name: &str| {
            name.contains(place) && has(name, &["index", "idx", "prev"]) && !has(name, &others)
        };
        let is_term_of_index = |name: &str| name.contains("term") && has(name, &["last", "prev"]);
        let may_be_term = |name: &str| name.ends_with("term") && !is_term_of_index(name);
        Numbers {
            term: args
                .place(|name| name == "term")
                .or_else(|| args.place(may_be_term)),
            index: args.place(is_index),
            index_term: args.place(is_term_of_index),
            commit: args.place(is_commit),
        }
    }
}

/// What the arguments of a request say; the rest is not known yet.
pub(crate) fn request(asks: RpcKind, args: Vec<Field>, has_commands: bool) -> RaftRpc {
    read(asks, args, has_commands, |args| Numbers::of(asks, args))
}

fn read(
    asks: RpcKind,
    args: Vec<Field>,
    has_commands: bool,
    numbers: impl FnOnce(&Said) -> Numbers,
) -> RaftRpc {
    // Entries may be encoded, as a list of bytes.
    let is_encoded = args.windows(2).any(|two| {
        matches!(
            (&two[0].value, &two[1].value),
            (Scalar::Length(_), Scalar::Number(_))
        ) && [two[0].depth, two[1].depth] == [1, 2]
    });
    let is_append = asks == RpcKind::Append && !is_encoded;
    let entries = if is_append {
        entries(&args, has_commands)
    } else {
        Vec::new()
    };
    let is_number = |field: &Field| matches!(field.value, Scalar::Number(_));
    let count = args.iter().all(is_number).then_some(args.len());
    let args = Said::new(args);
    let Numbers {
        term,
        index,
        index_term,
        commit,
    } = numbers(&args);
    // A heartbeat with a mark of its own may be accepted by a follower that does not compare logs.
    let is_marked = asks == RpcKind::Append
        && args
            .own
            .iter()
            .any(|field| field.value == Scalar::Bool(true));
    RaftRpc {
        numbers: count,
        kind: if asks == RpcKind::Vote {
            args.asks_for_vote()
        } else {
            asks
        },
        term: args.at(term),
        index: args.at(index).filter(|_| !is_marked),
        index_term: args.at(index_term),
        entry_count: args.own.iter().find_map(|field| match field.value {
            Scalar::Length(count) if !is_encoded => Some(count as u64),
            _ => None,
        }),
        entries: entries.into(),
        commit: args.at(commit),
        ..RaftRpc::default()
    }
}

fn is_commit(name: &str) -> bool {
    name.contains("commit") && !name.contains("term")
}

/// See [`RaftRpc::taken`]. A number can be the last index, the one after it, or how many entries there are.
fn taken(reply: &[Field]) -> Option<u64> {
    let last = |field: &Field| {
        let name = field.name.to_lowercase();
        match field.value {
            Scalar::Number(number) if number > 0 && !has(&name, &["term", "commit"]) => {
                u64::try_from(number - u128::from(!has(&name, &["match", "last"]))).ok()
            }
            _ => None,
        }
    };
    reply.iter().filter_map(last).min()
}

/// A message's own fields.
struct Said {
    own: Vec<Field>,
}

impl Said {
    fn new(mut fields: Vec<Field>) -> Said {
        fields.retain(|field| field.depth == 1);
        Said { own: fields }
    }

    /// The fields with their names in small letters.
    fn named(&self) -> impl Iterator<Item = (String, &Scalar)> {
        self.own
            .iter()
            .map(|field| (plain(field.name), &field.value))
    }

    /// The place of the first number whose name is such a one.
    fn place(&self, is_name: impl Fn(&str) -> bool) -> Option<usize> {
        self.named()
            .position(|(name, value)| matches!(value, Scalar::Number(_)) && is_name(&name))
    }

    /// The number at a place. None: there is none, or it is greater than any test reaches, as -1 is, which may stand for the end of an empty log.
    fn at(&self, place: Option<usize>) -> Option<u64> {
        match self.own[place?].value {
            Scalar::Number(number) => i32::try_from(number).ok()?.try_into().ok(),
            _ => None,
        }
    }

    fn number(&self, is_name: impl Fn(&str) -> bool) -> Option<u64> {
        self.at(self.place(is_name))
    }

    /// What a request for votes is for: a field that Figure 2 lacks may say that it asks for none.
    fn asks_for_vote(&self) -> RpcKind {
        let paper = [
            "term",
            "candidate",
            "id",
            "last",
            "index",
            "server",
            "from",
            "node",
            "peer",
            "commit",
        ];
        let of = |(name, value): (String, &Scalar)| match value {
            Scalar::Bool(true) if has(&name, &TRIALS) || name.contains("pre") => RpcKind::PreVote,
            Scalar::Bool(false) if has(&name, &TRIALS) || name.contains("pre") => RpcKind::Vote,
            Scalar::Number(_) if name == "me" || has(&name, &paper) => RpcKind::Vote,
            _ => RpcKind::Unknown,
        };
        let all: Vec<RpcKind> = self.named().map(of).collect();
        [RpcKind::PreVote, RpcKind::Unknown]
            .into_iter()
            .find(|asks| all.contains(asks))
            .unwrap_or(RpcKind::Vote)
    }

    /// Whether a reply says yes. None: no field is known to say it, or one says yes and another one no.
    fn says_yes(&self) -> Option<bool> {
        let mut said = self.named().filter_map(|(name, value)| match value {
            Scalar::Bool(_)
                if has(
                    &name,
                    &["not", "den", "refus", "reject", "dis", "un", "already"],
                ) =>
            {
                None
            }
            Scalar::Bool(yes)
                if has(
                    &name,
                    &["grant", "vote", "success", "accept", "ok", "yes", "agree"],
                ) =>
            {
                Some(*yes)
            }
            _ => None,
        });
        let first = said.next()?;
        said.all(|other| other == first).then_some(first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Serialize;
    use serde::de::DeserializeOwned;

    fn read<T: Serialize + DeserializeOwned>(asks: RpcKind, args: &T) -> RaftRpc {
        request(
            asks,
            labgob::fields::<T>(&labgob::encode(args).unwrap()),
            true,
        )
    }

    macro_rules! message {
        ($($name:ident: $type:ty = $value:expr),*) => {{
            #[derive(serde::Serialize, serde::Deserialize)]
            struct Message { $($name: $type),* }
            Message { $($name: $value),* }
        }};
    }

    #[test]
    fn what_a_request_says_is_not_guessed() {
        // Entries that the student has encoded are no list of terms.
        let args = message!(term: u64 = 3, prev_log_index: u64 = 7, prev_log_term: u64 = 2, entries: Vec<u8> = vec![9, 8, 7]);
        let one = read(RpcKind::Append, &args);
        assert_eq!(
            (one.term, one.last_index(), one.known().collect()),
            (Some(3), None, vec![(7, 2)])
        );
        let args = message!(term: u64 = 3, prev_log_index: u64 = 7, entries: Vec<(u64, String)> = vec![(3, "x".to_string())]);
        let one = read(RpcKind::Append, &args);
        assert_eq!(
            (one.last_index(), one.known().collect()),
            (Some(8), vec![(8, 3)])
        );
        let told = |method, args: &_| {
            fn fields<T: Serialize + DeserializeOwned>(args: &T) -> Vec<Field> {
                labgob::fields::<T>(&labgob::encode(args).unwrap())
            }
            appended_entries(method, fields(args))
        };
        assert_eq!(told("Raft.AppendEntries", &args), (1, 8));
        assert_eq!(told("KVServer.PutAppend", &args), (0, 0));
        // This one may ask for something else than to compare logs.
        let args = message!(term: u64 = 3, prev_log_index: u64 = 7, is_heartbeat: bool = true, entries: Vec<(u64, String)> = Vec::new());
        assert_eq!(read(RpcKind::Append, &args).last_index(), None);
        // An empty log ends with entry -1; no name tells an index.
        let args = message!(term: u64 = 3, prev: u64 = u64::MAX, entries: Vec<(u64, String)> = vec![(3, "x".to_string())]);
        assert_eq!(read(RpcKind::Append, &args).known().count(), 0);
        let args = message!(chunk_index: u64 = 4, last_included_index: u64 = 7, snapshot_term: u64 = 2, term: u64 = 3);
        let one = read(RpcKind::Snapshot, &args);
        assert_eq!((one.term, one.index), (Some(3), Some(7)));
        let args = message!(term: u64 = 3, last_log_index: u64 = 7, message_type: u64 = 1);
        assert_eq!(read(RpcKind::Vote, &args).kind, RpcKind::Unknown);
    }

    #[test]
    fn a_reply_says_yes_if_all_its_fields_do() {
        fn says<T: Serialize + DeserializeOwned>(reply: &T) -> Option<bool> {
            Said::new(labgob::fields::<T>(&labgob::encode(reply).unwrap())).says_yes()
        }
        assert_eq!(
            says(&message!(term: u64 = 3, vote_granted: bool = true)),
            Some(true)
        );
        assert_eq!(
            says(&message!(ok: bool = true, vote_granted: bool = false)),
            None
        );
        assert_eq!(
            says(&message!(disagrees: bool = true, success: bool = false)),
            Some(false)
        );
    }

    #[test]
    fn a_reply_tells_a_newer_term_by_any_name() {
        fn term<T: Serialize + DeserializeOwned>(reply: &T) -> Option<u64> {
            Reply::read(labgob::fields::<T>(&labgob::encode(reply).unwrap())).term(Some(4))
        }
        assert_eq!(
            term(&message!(conflict_term: u64 = 3, term: u64 = 4)),
            Some(4)
        );
        assert_eq!(
            term(&message!(my_term: u64 = 5, done: bool = true)),
            Some(5)
        );
        assert_eq!(term(&message!(conflict_term: u64 = 3)), None);
    }

    #[test]
    fn a_name_says_what_only_leaders_send() {
        for name in [
            "appendentries",
            "heartbeat",
            "installsnapshot",
            "requestappend",
        ] {
            assert!(is_leaders(name), "{name}");
        }
        for name in [
            "putappend",
            "appendentriesreply",
            "requestsnapshot",
            "appendack",
            "install",
        ] {
            assert!(!is_leaders(name), "{name}");
        }
    }
}
