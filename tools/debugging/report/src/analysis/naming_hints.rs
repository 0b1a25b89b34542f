//! Which names of the RPCs between servers tell nothing, and how a student can make them tell.

use super::decode::request;
use super::raft_rpc::{RaftRpc, RpcKind};
use labgob::{Field, Scalar};
use record::{Messages, Rpc, Sender};
use std::collections::{BTreeMap, HashSet};

/// How many RPCs of a method are looked at: the newest.
const LOOKED_AT: usize = 100;

/// What the names of the RPCs between servers do not tell.
#[derive(Default)]
pub(crate) struct NamingHints {
    /// The numbers of the RPCs that may be anything, and bring more than numbers: entries, perhaps.
    unclear: HashSet<usize>,
    /// For each name that the logs need and lack, a sentence with the cure.
    pub(crate) hints: Vec<String>,
}

impl NamingHints {
    /// Whether a request may bring entries or a snapshot.
    pub(crate) fn may_carry_entries(&self, one: &RaftRpc) -> bool {
        match one.kind {
            RpcKind::Vote | RpcKind::PreVote => false,
            RpcKind::Append => one.entry_count != Some(0) && !holds_numbers(one),
            RpcKind::Snapshot => true,
            RpcKind::Unknown => self.unclear.contains(&one.number),
        }
    }

    /// Whether a request brings a follower nothing.
    pub(crate) fn is_heartbeat(&self, one: &RaftRpc) -> bool {
        let is_empty = one.kind == RpcKind::Unknown && one.entry_count == Some(0);
        is_empty || one.kind == RpcKind::Append && !self.may_carry_entries(one)
    }

    pub(crate) fn new(messages: &Messages, exchanges: &[RaftRpc]) -> NamingHints {
        let rpcs: Vec<&Rpc> = messages.iter().collect();
        let is_clients = |rpc: &&Rpc| matches!(rpc.sender, Sender::Client(_));
        let of_clients: HashSet<u8> = messages
            .iter()
            .filter(is_clients)
            .map(|rpc| rpc.method)
            .collect();
        let is_unclear = |one: &&RaftRpc| {
            one.kind == RpcKind::Unknown
                && !holds_numbers(one)
                && !of_clients.contains(&rpcs[one.number].method)
        };
        let unclear = exchanges
            .iter()
            .filter(is_unclear)
            .map(|one| one.number)
            .collect();
        let mut names = NamingHints {
            unclear,
            hints: Vec::new(),
        };
        // Of each method, the newest requests that may bring something and are kept whole.
        let mut methods: BTreeMap<u8, Vec<&RaftRpc>> = BTreeMap::new();
        for one in exchanges
            .iter()
            .rev()
            .filter(|one| names.may_carry_entries(one))
        {
            let rpc = rpcs[one.number];
            let own = methods.entry(rpc.method).or_default();
            if own.len() < LOOKED_AT && rpc.has_all_args() {
                own.push(one);
            }
        }
        for (method, own) in methods.iter().filter(|(_, own)| !own.is_empty()) {
            let fields = |one: &RaftRpc| messages.args_fields(rpcs[one.number]);
            let reply = |one: &RaftRpc| messages.reply_fields(rpcs[one.number]);
            names.hints.extend(cures(
                &messages.methods[usize::from(*method)].name,
                own,
                fields,
                reply,
            ));
        }
        names
    }
}

/// Whether a request is known to hold numbers alone.
fn holds_numbers(one: &RaftRpc) -> bool {
    one.numbers.is_some_and(|count| count > 0)
}

/// What these requests of a method lack, and their replies.
fn cures(
    method: &str,
    own: &[&RaftRpc],
    args: impl Fn(&RaftRpc) -> Vec<Field>,
    reply: impl Fn(&RaftRpc) -> Vec<Field>,
) -> Vec<String> {
    let asks = own[0].kind;
    if asks == RpcKind::Unknown {
        return vec![format!(
            "Nothing tells what {method} is for. If it brings entries, call it AppendEntries; if it brings a snapshot, InstallSnapshot"
        )];
    }
    let lack = |has: fn(&RaftRpc) -> bool| !own.iter().any(|one| has(one));
    // Fields that say nothing, in the order of the type; not the one that says who sends.
    let unread = |fits: fn(&Scalar) -> bool| {
        let all: Vec<Vec<Field>> = own.iter().map(|one| args(one)).collect();
        let is_senders = |name: &str| {
            let says = |(one, fields): (&&RaftRpc, &Vec<Field>)| {
                fields.iter().any(|field| {
                    field.name == name && field.value == Scalar::Number(one.from as u128)
                })
            };
            // A single sender can have the number of an entry.
            let several = own.iter().any(|one| one.from != own[0].from);
            let is_named = ["leader", "sender", "from", "id", "me"]
                .iter()
                .any(|word| name.contains(word));
            (several || is_named) && own.iter().zip(&all).all(says)
        };
        let first = all.first().cloned().unwrap_or_default();
        let says_nothing = |field: &&Field| {
            let rest = first
                .iter()
                .filter(|other| other.name != field.name || other.depth != field.depth);
            same(
                &request(asks, first.clone(), true),
                &request(asks, rest.cloned().collect(), true),
            )
        };
        let fields = first
            .iter()
            .filter(|field| field.depth == 1 && fits(&field.value));
        let fields = fields
            .filter(|field| !is_senders(field.name))
            .filter(says_nothing);
        fields.map(|field| field.name).collect::<Vec<_>>()
    };
    let is_number = |value: &Scalar| matches!(value, Scalar::Number(_));
    let is_answered = own.iter().any(|one| one.has_reply);
    let index = if asks == RpcKind::Append {
        "prev_log_index"
    } else {
        "last_included_index"
    };
    let numbers = [
        ("term", lack(|one| one.term.is_some())),
        (index, lack(|one| one.index.is_some())),
    ];
    let numbers: Vec<&str> = numbers
        .iter()
        .filter(|(_, lacks)| *lacks)
        .map(|(name, _)| *name)
        .collect();
    let mut cures = Vec::new();
    if !numbers.is_empty() {
        cures.push(cure(method, &numbers, &unread(is_number)));
    }
    if asks == RpcKind::Append && lack(|one| one.entry_count.is_some()) {
        cures.push(cure(
            method,
            &["entries"],
            &unread(|value| matches!(value, Scalar::Bytes(_) | Scalar::Length(_))),
        ));
    }
    if asks == RpcKind::Append && is_answered && lack(|one| one.is_granted.is_some()) {
        let replies = own.iter().filter(|one| one.has_reply).map(|one| reply(one));
        let said = replies
            .flatten()
            .filter(|field| field.depth == 1 && matches!(field.value, Scalar::Bool(_)));
        let said: HashSet<&str> = said.map(|field| field.name).collect();
        cures.push(cure(
            &format!("The reply of {method}"),
            &["success"],
            &said.into_iter().collect::<Vec<_>>(),
        ));
    }
    cures
}

/// Whether two readings of a request say the same of logs.
fn same(one: &RaftRpc, other: &RaftRpc) -> bool {
    let said = |one: &RaftRpc| {
        (
            one.term,
            one.index,
            one.index_term,
            one.entry_count,
            one.commit,
        )
    };
    said(one) == said(other)
}

/// How to name one field, or two, as Figure 2 does. `unread`: the fields that they can be.
fn cure(whose: &str, names: &[&str], unread: &[&str]) -> String {
    let lacks = format!("{whose} has no field {}", names.join(" and no "));
    let rename = |name: &str| format!("#[serde(rename = \"{name}\")]");
    match (names, unread.join("`, `")) {
        (_, unread) if unread.is_empty() => format!("{lacks}: add what is missing"),
        ([one, other], unread) => format!(
            "{lacks}. If they are among `{unread}`, write {} above the one, and {} above the other",
            rename(one),
            rename(other)
        ),
        (_, unread) => {
            let unread = unread.replace("`, `", "` or `");
            format!(
                "{lacks}. If `{unread}` is it, write {} above that field",
                rename(names[0])
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::decode::decode_rpcs;
    use crate::analysis::test_fixtures::recording_from_script;
    use labrpc::{Fields, Step};
    use std::time::Duration;

    /// What is said of a method whose messages have these fields.
    fn said(
        method: &str,
        args: fn(&[u8]) -> Vec<Field>,
        reply: fn(&[u8]) -> Vec<Field>,
    ) -> Vec<String> {
        let (mut messages, at) = (Messages::default(), Duration::ZERO);
        messages.method(method).fields = Some(Fields { args, reply });
        messages.end("2 to 1", Sender::Server(2));
        let rpc = messages.send(at, "2 to 1", Some(1), method, &[], None);
        for step in [Step::Arrives, Step::Answers(&[]), Step::Ends(true)] {
            messages.happens(at, rpc, step);
        }
        NamingHints::new(&messages, &decode_rpcs(&messages, true).0).hints
    }

    fn field(name: &'static str, value: Scalar) -> Field {
        Field {
            name,
            depth: 1,
            value,
        }
    }

    #[test]
    fn a_field_that_is_not_understood_is_named_with_the_cure() {
        fn request(names: [&'static str; 2]) -> Vec<Field> {
            let own = names.map(|name| field(name, Scalar::Number(7)));
            let sender = field("leader", Scalar::Number(2));
            [
                vec![sender],
                own.to_vec(),
                vec![field("entries", Scalar::Length(1))],
            ]
            .concat()
        }
        let good = |_: &[u8]| vec![field("success", Scalar::Bool(true))];
        assert_eq!(
            said(
                "Raft.AppendEntries",
                |_| request(["term", "prev_log_index"]),
                good
            ),
            [""; 0]
        );
        assert_eq!(
            said("Raft.AppendEntries", |_| request(["term", "before"]), good),
            [
                "Raft.AppendEntries has no field prev_log_index. If `before` is it, write #[serde(rename = \"prev_log_index\")] above that field"
            ]
        );
        assert_eq!(
            said(
                "Raft.AppendEntries",
                |_| request(["term", "prev_log_index"]),
                |_| vec![field("fine", Scalar::Bool(true))]
            ),
            [
                "The reply of Raft.AppendEntries has no field success. If `fine` is it, write #[serde(rename = \"success\")] above that field"
            ]
        );
        let both = said("Raft.AppendEntries", |_| request(["time", "before"]), good);
        assert_eq!(
            both,
            [
                "Raft.AppendEntries has no field term and no prev_log_index. If they are among `time`, `before`, write \
                 #[serde(rename = \"term\")] above the one, and #[serde(rename = \"prev_log_index\")] above the other"
            ]
        );
        let unclear = said("Raft.Sync", |_| request(["term", "prev_log_index"]), good);
        assert!(unclear[0].contains("call it AppendEntries"), "{unclear:?}");
    }

    #[test]
    fn what_is_no_longer_kept_has_no_other_names() {
        let has_names = |numbers, term| {
            let mut trace = recording_from_script("1 0>1 append 2 5/2 yes");
            let one = &mut trace.rpcs[0];
            (one.numbers, one.term, one.is_granted) = (Some(numbers), term, None);
            trace.has_names()
        };
        assert_eq!(
            [
                has_names(0, None),
                has_names(3, None),
                has_names(3, Some(2))
            ],
            [true, false, false]
        );
    }
}
