//! Recognizes the fields of Figure 2 in a request.

use super::entries::decode_entries;
use super::fields::{MessageFields, PRE_VOTE_KEYWORDS, contains_any, is_commit_index_name};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use labgob::{Field, Scalar};

/// The positions of Raft's integers among the top-level fields of a request.
#[derive(Clone, Copy)]
pub(super) struct RequestLayout {
    term: Option<usize>,
    index: Option<usize>,
    index_term: Option<usize>,
    commit: Option<usize>,
}

impl RequestLayout {
    /// Infers the layout from the field names.
    pub(super) fn new(kind: RpcKind, fields: &MessageFields) -> RequestLayout {
        let index_keyword = match kind {
            RpcKind::Append => "prev",
            RpcKind::Snapshot => "",
            _ => "last",
        };
        let excluded_keywords = [
            "term", "chunk", "part", "offset", "count", "len", "next", "first",
        ];
        let is_index = |name: &str| {
            name.contains(index_keyword)
                && contains_any(name, &["index", "idx", "prev"])
                && !contains_any(name, &excluded_keywords)
        };
        let is_index_term =
            |name: &str| name.contains("term") && contains_any(name, &["last", "prev"]);
        let may_be_sender_term = |name: &str| name.ends_with("term") && !is_index_term(name);
        RequestLayout {
            term: fields
                .integer_position(|name| name == "term")
                .or_else(|| fields.integer_position(may_be_sender_term)),
            index: fields.integer_position(is_index),
            index_term: fields.integer_position(is_index_term),
            commit: fields.integer_position(is_commit_index_name),
        }
    }
}

/// Decodes the arguments of a request. The endpoints, times and reply keep their default values.
pub(crate) fn decode_request(kind: RpcKind, args: Vec<Field>, with_commands: bool) -> RaftRpc {
    decode_request_with_layout(kind, args, with_commands, |fields| {
        RequestLayout::new(kind, fields)
    })
}

/// Like [`decode_request`], but gets the layout from `find_layout`, so the caller can cache it.
pub(super) fn decode_request_with_layout(
    kind: RpcKind,
    args: Vec<Field>,
    with_commands: bool,
    find_layout: impl FnOnce(&MessageFields) -> RequestLayout,
) -> RaftRpc {
    // A solution may encode the entries itself and send the bytes, which are not a list of terms.
    let has_opaque_entries = has_integer_list(&args);
    let entries = if kind == RpcKind::Append && !has_opaque_entries {
        decode_entries(&args, with_commands)
    } else {
        Vec::new()
    };
    let is_all_numeric = args
        .iter()
        .all(|field| matches!(field.value, Scalar::Number(_)));
    let numeric_field_count = is_all_numeric.then_some(args.len());

    let fields = MessageFields::new(args);
    let layout = find_layout(&fields);
    // A flag such as `is_heartbeat` may tell the follower to skip the consistency check. Accepting
    // the request then proves nothing about `prevLogIndex`.
    let has_flag_set =
        kind == RpcKind::Append && fields.iter().any(|field| field.value == Scalar::Bool(true));
    let entry_count = fields.iter().find_map(|field| match field.value {
        Scalar::Length(count) if !has_opaque_entries => Some(count as u64),
        _ => None,
    });
    let is_snapshot_chunk = kind == RpcKind::Snapshot
        && fields
            .iter_normalized()
            .any(|(name, _)| contains_any(&name, &["offset", "chunk", "part", "done"]));
    RaftRpc {
        kind: if kind == RpcKind::Vote {
            classify_vote_request(&fields)
        } else {
            kind
        },
        numeric_field_count,
        term: fields.integer_at(layout.term),
        index: if has_flag_set {
            None
        } else {
            fields.integer_at(layout.index)
        },
        index_term: fields.integer_at(layout.index_term),
        entry_count,
        entries: entries.into(),
        is_snapshot_chunk,
        commit: fields.integer_at(layout.commit),
        ..RaftRpc::default()
    }
}

/// Whether a message has a top-level list whose elements are plain integers.
fn has_integer_list(fields: &[Field]) -> bool {
    fields.windows(2).any(|pair| {
        let is_list = pair[0].depth == 1 && matches!(pair[0].value, Scalar::Length(_));
        is_list && pair[1].depth == 2 && matches!(pair[1].value, Scalar::Number(_))
    })
}

/// Decides whether a call of RequestVote asks for a real vote. Any field that is not in Figure 2
/// could turn it into something else, such as Pre-Vote.
fn classify_vote_request(fields: &MessageFields) -> RpcKind {
    let standard_keywords = [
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
    let mut kind = RpcKind::Vote;
    for (name, value) in fields.iter_normalized() {
        let is_pre_vote_flag = || contains_any(&name, &PRE_VOTE_KEYWORDS) || name.contains("pre");
        match value {
            Scalar::Bool(true) if is_pre_vote_flag() => return RpcKind::PreVote,
            Scalar::Bool(false) if is_pre_vote_flag() => {}
            Scalar::Number(_) if name == "me" || contains_any(&name, &standard_keywords) => {}
            _ => kind = RpcKind::Unknown,
        }
    }
    kind
}
