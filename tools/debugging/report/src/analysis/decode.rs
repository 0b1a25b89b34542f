//! Decodes recorded RPCs into [`RaftRpc`]s.
//!
//! Students choose the names of their methods and fields, so the submodules recognize them by
//! keywords. A wrong guess could lead to a wrong diagnosis, so anything ambiguous stays unknown.

mod cache;
pub(crate) mod entries;
mod fields;
mod methods;
mod reply;
pub(crate) mod request;

use super::raft_rpc::{RaftRpc, RpcKind};
use cache::RecentCache;
use fields::{MessageFields, normalize_name};
use labgob::{Field, Scalar};
use methods::{classify_methods, is_between_servers, is_leader_method};
use record::{RecordedRpcs, Rpc, Sender};
use reply::DecodedReply;
use request::{RequestLayout, decode_request, decode_request_with_layout};
use std::mem::{Discriminant, discriminant};

/// Only this many of the most recent RPCs between servers are decoded.
const MAX_DECODED_RPCS: usize = 60_000;

/// Decodes the recorded RPCs between servers, in the order in which they were sent.
///
/// The second result is true if no RPC of the test, and no payload, is missing. The commands of log
/// entries are left empty unless `with_commands` is set.
pub(crate) fn decode_rpcs(recorded: &RecordedRpcs, with_commands: bool) -> (Vec<RaftRpc>, bool) {
    let mut decoder = Decoder {
        recorded,
        method_kinds: classify_methods(recorded),
        with_commands,
        requests: RecentCache::new(),
        replies: RecentCache::new(),
        layouts: RecentCache::new(),
    };
    let server_rpcs = || {
        recorded
            .iter()
            .enumerate()
            .filter(|(_, rpc)| is_between_servers(rpc))
    };
    let skipped = server_rpcs().count().saturating_sub(MAX_DECODED_RPCS);
    let mut rpcs = Vec::with_capacity(MAX_DECODED_RPCS.min(recorded.iter().len()));
    for (number, rpc) in server_rpcs().skip(skipped) {
        if let Some(decoded) = decoder.decode(number, rpc) {
            rpcs.push(decoded);
        }
    }
    let is_complete = skipped == 0 && recorded.dropped() == 0 && recorded.has_all_payloads();
    (rpcs, is_complete)
}

/// Returns the number of entries in an AppendEntries request, and the index of the last one.
///
/// A value is 0 if `method` is not recognized as AppendEntries, or if `args` has no field for it.
pub fn appended_entries(method: &str, args: Vec<Field>) -> (usize, usize) {
    let name = normalize_name(method);
    if !is_leader_method(&name) || name.contains("snapshot") {
        return (0, 0);
    }
    let request = decode_request(RpcKind::Append, args, false);
    let entry_count = request.entry_count.unwrap_or(0);
    let last_index = request.last_index().unwrap_or(0);
    (entry_count as usize, last_index as usize)
}

/// Identifies a request or reply by its method number and its encoded bytes.
type PayloadKey<'a> = (u8, Option<&'a [u8]>);

/// The name of a field and the type of its value.
type FieldSignature = (&'static str, Discriminant<Scalar>);

/// A cache of request layouts, keyed by the method number and the request's top-level fields.
type LayoutCache = RecentCache<(u8, Vec<FieldSignature>), RequestLayout>;

/// Decodes RPCs and caches the results. A leader sends most requests several times or to several
/// servers, and most replies are identical.
struct Decoder<'a> {
    recorded: &'a RecordedRpcs,
    /// The kind of each method, indexed by method number.
    method_kinds: Vec<RpcKind>,
    with_commands: bool,
    requests: RecentCache<PayloadKey<'a>, RaftRpc>,
    replies: RecentCache<PayloadKey<'a>, DecodedReply>,
    layouts: LayoutCache,
}

impl<'a> Decoder<'a> {
    /// Decodes one RPC, or returns `None` if it is not from one server to another.
    fn decode(&mut self, number: usize, rpc: &'a Rpc) -> Option<RaftRpc> {
        // `Recording::new` replaces the 0 with the real incarnation.
        let (from, sender_incarnation) = match rpc.sender {
            Sender::Server(server) => (server, Some(0)),
            Sender::Crashed(server) => (server, None),
            Sender::Client(_) => return None,
        };

        let request_key = (rpc.method, rpc.raw_args());
        let decode_new_request = || {
            let kind = self.method_kinds[usize::from(rpc.method)];
            let mut request = decode_request_with_layout(
                kind,
                self.recorded.args_fields(rpc),
                self.with_commands,
                |fields| cached_layout(&mut self.layouts, rpc.method, kind, fields),
            );
            if !rpc.has_all_args() {
                // The request was truncated when it was recorded, possibly within its last entry.
                let complete_entries = request.entries.len().saturating_sub(1);
                request.entries = request.entries[..complete_entries].into();
            }
            (request_key, request)
        };
        let request = self
            .requests
            .find_or_insert(|key| *key == request_key, decode_new_request);

        let reply_key = (rpc.method, rpc.raw_reply());
        let decode_new_reply = || {
            (
                reply_key,
                DecodedReply::new(self.recorded.reply_fields(rpc)),
            )
        };
        let reply = self
            .replies
            .find_or_insert(|key| *key == reply_key, decode_new_reply);

        Some(RaftRpc {
            number,
            from,
            sender_incarnation,
            to: rpc.server?.into(),
            sent: rpc.sent(),
            arrived: rpc.arrived(),
            answered: rpc.answered(),
            ended: rpc.ended(),
            has_reply: rpc.has_reply,
            reply_term: reply.receiver_term(request.term),
            reply_commit: reply.commit,
            accepted_up_to: reply.accepted_up_to,
            is_granted: reply.is_granted,
            ..request.clone()
        })
    }
}

/// Returns the layout of a request. Its field names are examined only if it is not in `cache`.
fn cached_layout(
    cache: &mut LayoutCache,
    method: u8,
    kind: RpcKind,
    fields: &MessageFields,
) -> RequestLayout {
    let signatures = || {
        fields
            .iter()
            .map(|field| (field.name, discriminant(&field.value)))
    };
    *cache.find_or_insert(
        |(cached_method, cached)| {
            *cached_method == method && cached.iter().copied().eq(signatures())
        },
        || {
            (
                (method, signatures().collect()),
                RequestLayout::new(kind, fields),
            )
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Serialize;
    use serde::de::DeserializeOwned;

    fn encoded_fields<T: Serialize + DeserializeOwned>(message: &T) -> Vec<Field> {
        labgob::fields::<T>(&labgob::encode(message).unwrap())
    }

    /// Defines a message type with the given fields, and returns the fields of an instance.
    macro_rules! message {
        ($($name:ident: $type:ty = $value:expr,)*) => {{
            #[derive(serde::Serialize, serde::Deserialize)]
            struct Message { $($name: $type),* }
            encoded_fields(&Message { $($name: $value),* })
        }};
    }

    #[test]
    fn entries_encoded_as_bytes_are_not_read_as_terms() {
        let args = message! {
            term: u64 = 3,
            prev_log_index: u64 = 7,
            prev_log_term: u64 = 2,
            entries: Vec<u8> = vec![9, 8, 7],
        };
        let rpc = decode_request(RpcKind::Append, args, true);
        assert_eq!(rpc.term, Some(3));
        assert_eq!(rpc.last_index(), None);
        assert_eq!(Vec::from_iter(rpc.known_entries()), [(7, 2)]);
    }

    #[test]
    fn append_entries_request_yields_its_indexes_and_terms() {
        let args = message! {
            term: u64 = 3,
            prev_log_index: u64 = 7,
            entries: Vec<(u64, String)> = vec![(3, "x".to_string())],
        };
        let rpc = decode_request(RpcKind::Append, args.clone(), true);
        assert_eq!(rpc.last_index(), Some(8));
        assert_eq!(Vec::from_iter(rpc.known_entries()), [(8, 3)]);
        assert_eq!(appended_entries("Raft.AppendEntries", args.clone()), (1, 8));
        assert_eq!(appended_entries("KVServer.PutAppend", args), (0, 0));
    }

    #[test]
    fn request_with_a_heartbeat_flag_has_no_known_index() {
        let args = message! {
            term: u64 = 3,
            prev_log_index: u64 = 7,
            is_heartbeat: bool = true,
            entries: Vec<(u64, String)> = Vec::new(),
        };
        assert_eq!(
            decode_request(RpcKind::Append, args, true).last_index(),
            None
        );
    }

    #[test]
    fn index_of_minus_one_is_treated_as_unknown() {
        let args = message! {
            term: u64 = 3,
            prev: u64 = u64::MAX,
            entries: Vec<(u64, String)> = vec![(3, "x".to_string())],
        };
        assert_eq!(
            decode_request(RpcKind::Append, args, true)
                .known_entries()
                .count(),
            0
        );
    }

    #[test]
    fn snapshot_chunk_index_is_not_read_as_a_log_index() {
        let args = message! {
            chunk_index: u64 = 4,
            last_included_index: u64 = 7,
            snapshot_term: u64 = 2,
            term: u64 = 3,
        };
        let rpc = decode_request(RpcKind::Snapshot, args, true);
        assert_eq!((rpc.term, rpc.index), (Some(3), Some(7)));
    }

    #[test]
    fn vote_request_with_an_unrecognized_field_has_unknown_kind() {
        let args = message! {
            term: u64 = 3,
            last_log_index: u64 = 7,
            message_type: u64 = 1,
        };
        assert_eq!(
            decode_request(RpcKind::Vote, args, true).kind,
            RpcKind::Unknown
        );
    }

    #[test]
    fn reply_is_granted_only_if_its_success_flags_agree() {
        let is_granted = |fields| DecodedReply::new(fields).is_granted;
        let granted = message! { term: u64 = 3, vote_granted: bool = true, };
        let conflicting = message! { ok: bool = true, vote_granted: bool = false, };
        let rejected = message! { disagrees: bool = true, success: bool = false, };
        assert_eq!(is_granted(granted), Some(true));
        assert_eq!(is_granted(conflicting), None);
        assert_eq!(is_granted(rejected), Some(false));
    }

    #[test]
    fn reply_term_with_an_unusual_name_counts_only_if_it_is_newer() {
        let receiver_term = |fields| DecodedReply::new(fields).receiver_term(Some(4));
        assert_eq!(
            receiver_term(message! { conflict_term: u64 = 3, term: u64 = 4, }),
            Some(4)
        );
        assert_eq!(
            receiver_term(message! { my_term: u64 = 5, done: bool = true, }),
            Some(5)
        );
        assert_eq!(receiver_term(message! { conflict_term: u64 = 3, }), None);
    }
}
