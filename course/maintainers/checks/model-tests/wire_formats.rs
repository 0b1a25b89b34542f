//! Wire formats that students might choose, for testing the decoder.
//!
//! Each format encodes the same RPCs, so the true value of every field is known.

use super::raft_model::command_name;
use super::renamed::Renamed;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use labgob::Bytes;
use labrpc::Describers;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// An RPC as it crosses the network.
pub(super) struct EncodedRpc {
    pub(super) method: &'static str,
    pub(super) describers: Describers,
    pub(super) args: Vec<u8>,
    pub(super) reply: Vec<u8>,
}

/// Encodes an RPC in which every field is known.
pub(super) type WireFormat = fn(&RaftRpc) -> EncodedRpc;

/// The formats, each with its name.
pub(super) const FORMATS: [(&str, WireFormat); 12] = [
    ("Figure 2", encode_figure_2),
    ("-1 for none", |rpc| {
        encode_like_figure_2(rpc, minus_one, minus_one)
    }),
    ("only votes count from 0", |rpc| {
        encode_like_figure_2(rpc, |index| index.saturating_sub(1), |index| index)
    }),
    ("next index", |rpc| {
        encode_like_figure_2(rpc, |index| index + 1, |index| index + 1)
    }),
    ("Option from 0", |rpc| {
        encode_like_figure_2(rpc, option_from_0, option_from_0)
    }),
    ("Option from 1", |rpc| {
        encode_like_figure_2(rpc, option_from_1, option_from_1)
    }),
    ("own names", encode_with_unfamiliar_names),
    ("one method", encode_as_enum),
    ("envelope", encode_as_wrapped_enum),
    ("flag and hint", encode_with_flag_and_hint),
    ("terse", encode_with_abbreviations),
    ("own fields", encode_with_unfamiliar_fields),
];

fn minus_one(index: u64) -> i64 {
    index as i64 - 1
}

fn option_from_0(index: u64) -> Option<u64> {
    index.checked_sub(1)
}

fn option_from_1(index: u64) -> Option<u64> {
    (index > 0).then_some(index)
}

pub(super) fn encode<A, R>(method: &'static str, args: &A, reply: &R) -> EncodedRpc
where
    A: Serialize + DeserializeOwned,
    R: Serialize + DeserializeOwned,
{
    EncodedRpc {
        method,
        describers: Describers::for_types::<A, R>(),
        args: labgob::encode(args).unwrap(),
        reply: labgob::encode(reply).unwrap(),
    }
}

/// Defines a message type with the given fields, and creates an instance. `Index` is the type of a
/// log index.
macro_rules! message {
    (<$index:ty> $($name:ident: $type:ty = $value:expr,)*) => {{
        #[derive(Serialize, Deserialize)]
        struct Message<Index> { $($name: $type),* }
        Renamed(Message::<$index> { $($name: $value),* })
    }};
    ($($name:ident: $type:ty = $value:expr),* $(,)?) => {{
        #[derive(Serialize, Deserialize)]
        struct Message { $($name: $type),* }
        Renamed(Message { $($name: $value),* })
    }};
}

pub(super) use message;

#[derive(Serialize, Deserialize)]
struct Entry {
    term: u64,
    command: String,
}

/// Returns the term and the command of each entry.
fn entries(rpc: &RaftRpc) -> impl Iterator<Item = (u64, String)> {
    rpc.indexed_entries().map(|(index, entry)| {
        let term = entry.term.unwrap();
        (term, command_name(index as usize, term))
    })
}

/// Encodes `rpc` with Figure 2's names and numbering.
pub(super) fn encode_figure_2(rpc: &RaftRpc) -> EncodedRpc {
    encode_like_figure_2(rpc, |index| index, |index| index)
}

/// Encodes `rpc` with Figure 2's names. Log indexes are converted with `vote_index` in RequestVote,
/// and with `leader_index` in the other RPCs.
fn encode_like_figure_2<I: Serialize + DeserializeOwned>(
    rpc: &RaftRpc,
    vote_index: fn(u64) -> I,
    leader_index: fn(u64) -> I,
) -> EncodedRpc {
    let term = rpc.term.unwrap();
    let index = rpc.index.unwrap();
    let index_term = rpc.index_term.unwrap();
    let reply = message! {
        term: u64 = rpc.reply_term.unwrap_or(0),
        success: bool = rpc.is_granted == Some(true),
    };
    match rpc.kind {
        RpcKind::Append => {
            let entries = entries(rpc).map(|(term, command)| Renamed(Entry { term, command }));
            let args = message! { <I>
                term: u64 = term,
                prev_log_index: Index = leader_index(index),
                prev_log_term: u64 = index_term,
                entries: Vec<Renamed<Entry>> = entries.collect(),
                leader_commit: Index = leader_index(rpc.commit.unwrap()),
            };
            encode("Raft.AppendEntries", &args, &reply)
        }
        RpcKind::Snapshot => {
            let args = message! { <I>
                term: u64 = term,
                last_included_index: Index = leader_index(index),
                last_included_term: u64 = index_term,
                data: Bytes = Bytes::default(),
            };
            encode("Raft.InstallSnapshot", &args, &reply)
        }
        kind => {
            let args = message! { <I>
                term: u64 = term,
                candidate_id: usize = rpc.from,
                last_log_index: Index = vote_index(index),
                last_log_term: u64 = index_term,
            };
            let method = match kind {
                RpcKind::Vote => "Raft.RequestVote",
                _ => "Raft.PreVote",
            };
            encode(method, &args, &reply)
        }
    }
}

/// The index of an entry, counting from 0, and its term.
type Position = Option<(u64, u64)>;

#[derive(Serialize, Deserialize)]
struct Plea {
    era: u64,
    who: usize,
    tail: Position,
}

#[derive(Serialize, Deserialize)]
struct Parcel {
    era: u64,
    anchor: Position,
    goods: Vec<Good>,
    safe: Option<u64>,
}

#[derive(Serialize, Deserialize)]
struct Good {
    era: u64,
    label: String,
}

#[derive(Serialize, Deserialize)]
struct Image {
    era: u64,
    end: Position,
    bytes: Bytes,
}

#[derive(Serialize, Deserialize)]
enum Request {
    Plea(Plea),
    Parcel(Parcel),
    Image(Image),
}

#[derive(Serialize, Deserialize)]
enum Answer {
    Fine,
    Late(u64),
    Nope,
}

fn to_request(rpc: &RaftRpc) -> Request {
    let era = rpc.term.unwrap();
    let position = option_from_0(rpc.index.unwrap()).zip(rpc.index_term);
    match rpc.kind {
        RpcKind::Append => Request::Parcel(Parcel {
            era,
            anchor: position,
            goods: entries(rpc)
                .map(|(era, label)| Good { era, label })
                .collect(),
            safe: option_from_0(rpc.commit.unwrap()),
        }),
        RpcKind::Snapshot => Request::Image(Image {
            era,
            end: position,
            bytes: Bytes::default(),
        }),
        _ => Request::Plea(Plea {
            era,
            who: rpc.from,
            tail: position,
        }),
    }
}

fn to_answer(rpc: &RaftRpc) -> Answer {
    match rpc.reply_term {
        _ if rpc.is_granted == Some(true) => Answer::Fine,
        Some(term) if rpc.reply_term > rpc.term => Answer::Late(term),
        _ => Answer::Nope,
    }
}

/// Encodes `rpc` with names that are not in the paper. Indexes are optional tuples that count from
/// 0, and replies are enums.
pub(super) fn encode_with_unfamiliar_names(rpc: &RaftRpc) -> EncodedRpc {
    let answer = to_answer(rpc);
    match to_request(rpc) {
        Request::Plea(args) if rpc.kind == RpcKind::PreVote => {
            encode("Raft.WouldVote", &args, &answer)
        }
        Request::Plea(args) => encode("Raft.Beg", &args, &answer),
        Request::Parcel(args) => encode("Raft.Ship", &args, &answer),
        Request::Image(args) => encode("Raft.Restore", &args, &answer),
    }
}

/// Like [`encode_with_unfamiliar_names`], but one method takes an enum of the paper's three
/// requests.
fn encode_as_enum(rpc: &RaftRpc) -> EncodedRpc {
    match rpc.kind {
        RpcKind::PreVote => encode_with_unfamiliar_names(rpc),
        _ => encode("Raft.Handle", &to_request(rpc), &to_answer(rpc)),
    }
}

/// Like [`encode_as_enum`], but the enum is a field of a struct.
fn encode_as_wrapped_enum(rpc: &RaftRpc) -> EncodedRpc {
    if rpc.kind == RpcKind::PreVote {
        return encode_with_unfamiliar_names(rpc);
    }
    let args = message! {
        body: Request = to_request(rpc),
    };
    encode("Raft.Handle", &args, &to_answer(rpc))
}

/// Like [`encode_with_unfamiliar_names`], but a reply has a flag, and a hint that only rejections
/// fill in.
fn encode_with_flag_and_hint(rpc: &RaftRpc) -> EncodedRpc {
    let fits = rpc.is_granted == Some(true);
    let reply = message! {
        fits: bool = fits,
        resume_at: u64 = if fits { 0 } else { rpc.index.unwrap() },
        era: u64 = rpc.reply_term.unwrap_or(0),
    };
    match to_request(rpc) {
        Request::Parcel(args) => encode("Raft.Ship", &args, &reply),
        _ => encode_with_unfamiliar_names(rpc),
    }
}

/// Encodes `rpc` with abbreviated names, signed indexes that count from 0, and status codes. The
/// entries' terms and commands are in separate lists.
fn encode_with_abbreviations(rpc: &RaftRpc) -> EncodedRpc {
    let t = rpc.term.unwrap();
    let index = minus_one(rpc.index.unwrap());
    let index_term = rpc.index_term.unwrap();
    let reply = message! {
        rc: i32 = match to_answer(rpc) {
            Answer::Fine => 0,
            Answer::Late(_) => -1,
            Answer::Nope => -2,
        },
        t: u64 = rpc.reply_term.unwrap_or(0),
    };
    match rpc.kind {
        RpcKind::Append => {
            let args = message! {
                t: u64 = t,
                ci: i64 = minus_one(rpc.commit.unwrap()),
                pi: i64 = index,
                pt: u64 = index_term,
                ts: Vec<u64> = entries(rpc).map(|(term, _)| term).collect(),
                cs: Vec<String> = entries(rpc).map(|(_, command)| command).collect(),
            };
            encode("Raft.AE", &args, &reply)
        }
        RpcKind::Vote => {
            let args = message! {
                id: usize = rpc.from,
                t: u64 = t,
                lt: u64 = index_term,
                li: i64 = index,
            };
            encode("Raft.RV", &args, &reply)
        }
        _ => encode_with_unfamiliar_names(rpc),
    }
}

/// Encodes `rpc` with the paper's methods and replies, but with other names for the arguments. A
/// leader sends its ID too.
pub(super) fn encode_with_unfamiliar_fields(rpc: &RaftRpc) -> EncodedRpc {
    let figure_2 = encode_figure_2(rpc);
    let head = message! {
        era: u64 = rpc.term.unwrap(),
        chief: usize = rpc.from,
        spot: u64 = rpc.index.unwrap(),
        age: u64 = rpc.index_term.unwrap(),
    };
    let goods: Vec<Good> = entries(rpc)
        .map(|(era, label)| Good { era, label })
        .collect();
    let mut encoded = match rpc.kind {
        RpcKind::Append => encode(figure_2.method, &(head, goods, rpc.commit.unwrap()), &()),
        RpcKind::Snapshot => encode(figure_2.method, &(head, Bytes::default()), &()),
        _ => encode(figure_2.method, &head, &()),
    };
    encoded.describers.reply = figure_2.describers.reply;
    encoded.reply = figure_2.reply;
    encoded
}
