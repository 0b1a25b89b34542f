//! Infers the request IDs that a solution uses for duplicate detection.

use crate::explain::client_requests::{ClientRequest, IdFields};
use record::HistoryEntry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem::discriminant;

/// The fields by which a server can recognize a retry of each write.
pub(super) struct RequestIds {
    /// The fields that were the same in all requests for a write, keyed by the write's position in
    /// the list of operations.
    pub(super) by_write: BTreeMap<usize, IdFields>,
    /// The names of the fields whose values changed between two writes of the same kind by one
    /// client. A field that only distinguishes a Put from an Append is therefore not among them.
    pub(super) varying_fields: BTreeSet<String>,
}

impl RequestIds {
    pub(super) fn new(requests: &[ClientRequest], operations: &[HistoryEntry]) -> RequestIds {
        let mut by_write: BTreeMap<usize, IdFields> = BTreeMap::new();
        let mut varying_fields = BTreeSet::new();
        // The operation and value with which each client last sent each field for each kind of
        // write.
        let mut last_sent = HashMap::new();
        for request in requests
            .iter()
            .filter(|request| is_for_write(request, operations))
        {
            let Some(fields) = &request.id_fields else {
                continue;
            };
            let stable_fields = by_write
                .entry(request.operation)
                .or_insert_with(|| fields.clone());
            stable_fields.retain(|field| fields.contains(field));
            let kind = discriminant(&operations[request.operation].call.what);
            for (name, value) in fields {
                let previous =
                    last_sent.insert((&request.client, kind, name), (request.operation, value));
                if let Some((previous_operation, previous_value)) = previous
                    && previous_operation != request.operation
                    && previous_value != value
                {
                    varying_fields.insert(name.clone());
                }
            }
        }
        RequestIds {
            by_write,
            varying_fields,
        }
    }

    /// Whether the field `name` distinguishes a client's writes, judging by its values or its name.
    pub(super) fn is_sequence_field(&self, name: &str) -> bool {
        let has = |keyword: &str| name.to_lowercase().contains(keyword);
        self.varying_fields.contains(name)
            || has("seq")
            || has("serial")
            || (has("req") && (has("id") || has("num")))
    }

    /// Whether any of `fields` is a sequence number.
    pub(super) fn has_sequence_field(&self, fields: &IdFields) -> bool {
        fields.iter().any(|(name, _)| self.is_sequence_field(name))
    }
}

/// Whether `request` is known to be for a write. An empty value cannot be found in a request.
pub(super) fn is_for_write(request: &ClientRequest, operations: &[HistoryEntry]) -> bool {
    let value = operations[request.operation].call.what.written_value();
    request.is_matched_by_value || (value == Some("") && !request.is_auxiliary)
}
