//! Groups requests by their structure, and splits each into its integers and its log entries.

use crate::analysis::decode::entries::{decode_entries, split_entries};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use labgob::{Field, Scalar};
use record::RecordedRpcs;
use std::collections::{BTreeSet, HashMap};

/// The requests of one method that have the same structure.
pub(super) struct MessageType {
    pub(super) shape: Shape,
    /// The distinct requests. There is at least one.
    pub(super) requests: Vec<Request>,
}

/// The structure of a request. A slot is the position of an integer outside any list.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Shape {
    method: u8,
    /// The kind that the method's name indicates.
    pub(super) named_kind: RpcKind,
    /// The name of the field in each slot.
    pub(super) slots: Vec<&'static str>,
    /// The values of the Boolean fields, because a flag can change a request's meaning.
    pub(super) flags: Vec<bool>,
    /// The number of lists. An empty list of bytes counts as a list too.
    pub(super) list_count: usize,
    /// The number of strings and byte strings.
    pub(super) blob_count: usize,
}

/// A request that one server sent one or more times.
pub(super) struct Request {
    pub(super) from: usize,
    /// The positions of its copies in the list of decoded RPCs, in ascending order.
    pub(super) positions: Vec<usize>,
    /// The value in each slot. A negative or huge integer is `u64::MAX`.
    pub(super) values: Vec<u64>,
    pub(super) entries: Vec<SentEntry>,
    /// The integers in each entry, apart from those in its command.
    pub(super) entry_values: Vec<Vec<u64>>,
}

/// Groups the fully recorded requests of `methods` by their type.
pub(super) fn group_by_type(
    rpcs: &[RaftRpc],
    recorded: &RecordedRpcs,
    methods: &BTreeSet<u8>,
) -> Vec<MessageType> {
    let raw_rpcs: Vec<_> = recorded.iter().collect();
    let mut types: Vec<MessageType> = Vec::new();
    // The type of each distinct request, and its position within that type.
    let mut seen: HashMap<_, (usize, usize)> = HashMap::new();
    for (position, rpc) in rpcs.iter().enumerate() {
        let raw = raw_rpcs[rpc.number];
        if !methods.contains(&raw.method) || !raw.has_all_args() {
            continue;
        }
        let key = (raw.method, rpc.from, raw.raw_args());
        let (type_index, request_index) = *seen.entry(key).or_insert_with(|| {
            let (shape, request) = split_request(raw.method, rpc, &recorded.args_fields(raw));
            let existing = types.iter().position(|other| other.shape == shape);
            let type_index = existing.unwrap_or_else(|| {
                let requests = Vec::new();
                types.push(MessageType { shape, requests });
                types.len() - 1
            });
            types[type_index].requests.push(request);
            (type_index, types[type_index].requests.len() - 1)
        });
        let request = &mut types[type_index].requests[request_index];
        request.positions.push(position);
    }
    types
}

fn split_request(method: u8, rpc: &RaftRpc, fields: &[Field]) -> (Shape, Request) {
    let mut shape = Shape {
        method,
        named_kind: rpc.kind,
        slots: Vec::new(),
        flags: Vec::new(),
        list_count: 0,
        blob_count: 0,
    };
    let mut values = Vec::new();
    let mut remaining = fields;
    while let Some((field, rest)) = remaining.split_first() {
        remaining = rest;
        match field.value {
            Scalar::Number(number) => {
                shape.slots.push(field.name);
                values.push(to_u64(number));
            }
            Scalar::Bool(flag) => shape.flags.push(flag),
            Scalar::Text(_) | Scalar::Bytes(_) => shape.blob_count += 1,
            Scalar::Length(length) => {
                let is_byte_list = length > 0
                    && rest.first().is_some_and(|first| {
                        first.depth == field.depth + 1 && matches!(first.value, Scalar::Number(_))
                    });
                // Only a list at the top level can be decoded as entries.
                if is_byte_list || field.depth > 1 {
                    shape.blob_count += 1;
                } else {
                    shape.list_count += 1;
                }
                // An empty list has no contents, even if a nested field comes next.
                let is_inside = |inner: &&Field| length > 0 && inner.depth > field.depth;
                remaining = &rest[rest.iter().take_while(is_inside).count()..];
            }
        }
    }
    let has_entries = shape.list_count == 1 && rpc.entry_count > Some(0);
    let mut request = Request {
        from: rpc.from,
        positions: Vec::new(),
        values,
        entries: Vec::new(),
        entry_values: Vec::new(),
    };
    if has_entries {
        request.entries = decode_entries(fields, true);
        request.entry_values = split_entries(fields).map(direct_integers).collect();
    }
    (shape, request)
}

/// Returns the integers that are direct fields of an entry.
fn direct_integers(entry: &[Field]) -> Vec<u64> {
    let depth = entry.iter().map(|field| field.depth).min();
    entry
        .iter()
        .filter_map(|field| match field.value {
            Scalar::Number(number) if Some(field.depth) == depth => Some(to_u64(number)),
            _ => None,
        })
        .collect()
}

fn to_u64(number: u128) -> u64 {
    i32::try_from(number).map_or(u64::MAX, |number| number as u64)
}
