//! Finds RPC methods and fields whose names were not recognized, and tells the student how to
//! rename them so that the failure report can show the logs.

use super::decode::request::decode_request;
use super::raft_rpc::{RaftRpc, RpcKind};
use labgob::{Field, Scalar};
use record::{RecordedRpcs, Rpc, Sender};
use std::collections::{BTreeMap, HashSet};

/// How many of each method's most recent RPCs are examined.
const MAX_SAMPLED_RPCS: usize = 100;

/// The RPCs that could not be interpreted, and advice on how to rename their methods and fields.
#[derive(Clone, Default)]
pub(crate) struct NamingHints {
    /// The numbers of the unrecognized RPCs that may carry log entries, because they contain more
    /// than integers.
    opaque_rpcs: HashSet<usize>,
    /// One sentence of advice for each missing name that is needed to reconstruct the logs.
    pub(crate) hints: Vec<String>,
}

impl NamingHints {
    /// Computes the hints for `rpcs`, which must have been decoded from `recorded`.
    pub(crate) fn new(recorded: &RecordedRpcs, rpcs: &[RaftRpc]) -> NamingHints {
        let raw_rpcs: Vec<&Rpc> = recorded.iter().collect();
        let client_methods: HashSet<u8> = recorded
            .iter()
            .filter(|rpc| matches!(rpc.sender, Sender::Client(_)))
            .map(|rpc| rpc.method)
            .collect();
        let opaque_rpcs = rpcs
            .iter()
            .filter(|rpc| rpc.kind == RpcKind::Unknown && !has_only_integers(rpc))
            .filter(|rpc| !client_methods.contains(&raw_rpcs[rpc.number].method))
            .map(|rpc| rpc.number)
            .collect();
        let mut naming = NamingHints {
            opaque_rpcs,
            hints: Vec::new(),
        };

        let mut samples: BTreeMap<u8, Vec<SampledRpc<'_>>> = BTreeMap::new();
        for decoded in rpcs.iter().rev() {
            let raw = raw_rpcs[decoded.number];
            if naming.may_carry_entries(decoded) && raw.has_all_args() {
                let sample = samples.entry(raw.method).or_default();
                if sample.len() < MAX_SAMPLED_RPCS {
                    sample.push(SampledRpc { decoded, raw });
                }
            }
        }
        for (method, rpcs) in samples {
            let method = &recorded.methods[usize::from(method)].name;
            naming.hints.extend(
                MethodSample {
                    recorded,
                    method,
                    rpcs,
                }
                .hints(),
            );
        }
        naming
    }

    /// Whether a request may carry log entries or a snapshot.
    pub(crate) fn may_carry_entries(&self, rpc: &RaftRpc) -> bool {
        match rpc.kind {
            RpcKind::Vote | RpcKind::PreVote => false,
            RpcKind::Append => rpc.entry_count != Some(0) && !has_only_integers(rpc),
            RpcKind::Snapshot => true,
            RpcKind::Unknown => self.opaque_rpcs.contains(&rpc.number),
        }
    }

    /// Whether a request is AppendEntries without entries, or an unknown RPC with an empty list.
    pub(crate) fn is_heartbeat(&self, rpc: &RaftRpc) -> bool {
        match rpc.kind {
            RpcKind::Append => !self.may_carry_entries(rpc),
            RpcKind::Unknown => rpc.entry_count == Some(0),
            RpcKind::Vote | RpcKind::PreVote | RpcKind::Snapshot => false,
        }
    }
}

/// Whether a request is known to consist only of integers.
fn has_only_integers(rpc: &RaftRpc) -> bool {
    rpc.numeric_field_count.is_some_and(|count| count > 0)
}

/// An RPC in both its decoded and its recorded form.
struct SampledRpc<'a> {
    decoded: &'a RaftRpc,
    raw: &'a Rpc,
}

/// The most recent RPCs of one method that may carry log entries and were recorded in full.
struct MethodSample<'a> {
    recorded: &'a RecordedRpcs,
    method: &'a str,
    /// The RPCs, newest first. There is at least one.
    rpcs: Vec<SampledRpc<'a>>,
}

impl MethodSample<'_> {
    /// Returns advice for each required name that none of the sampled RPCs has.
    fn hints(&self) -> Vec<String> {
        let method = self.method;
        let kind = self.rpcs[0].decoded.kind;
        if kind == RpcKind::Unknown {
            return vec![format!(
                "The purpose of {method} is unclear from its name. Call it AppendEntries if it \
                 carries entries, or InstallSnapshot if it carries a snapshot"
            )];
        }
        let is_append = kind == RpcKind::Append;
        let mut hints = Vec::new();

        let mut missing_integers = Vec::new();
        if self.all(|rpc| rpc.term.is_none()) {
            missing_integers.push("term");
        }
        if self.all(|rpc| rpc.index.is_none()) {
            missing_integers.push(if is_append {
                "prev_log_index"
            } else {
                "last_included_index"
            });
        }
        if !missing_integers.is_empty() {
            let candidates = self.unused_fields(|value| matches!(value, Scalar::Number(_)));
            hints.push(format_hint(method, &missing_integers, &candidates));
        }

        if is_append && self.all(|rpc| rpc.entry_count.is_none()) {
            let candidates =
                self.unused_fields(|value| matches!(value, Scalar::Bytes(_) | Scalar::Length(_)));
            hints.push(format_hint(method, &["entries"], &candidates));
        }

        let has_replies = !self.all(|rpc| !rpc.has_reply);
        if is_append && has_replies && self.all(|rpc| rpc.is_granted.is_none()) {
            let subject = format!("The reply of {method}");
            hints.push(format_hint(
                &subject,
                &["success"],
                &self.reply_flag_names(),
            ));
        }
        hints
    }

    /// Whether every sampled RPC satisfies `predicate`.
    fn all(&self, predicate: fn(&RaftRpc) -> bool) -> bool {
        self.rpcs.iter().all(|rpc| predicate(rpc.decoded))
    }

    /// Returns the names of the top-level request fields that satisfy `has_type` and that the
    /// decoder does not use, in declaration order. A field with the sender's ID is left out.
    fn unused_fields(&self, has_type: fn(&Scalar) -> bool) -> Vec<&'static str> {
        let requests: Vec<Vec<Field>> = self
            .rpcs
            .iter()
            .map(|rpc| self.recorded.args_fields(rpc.raw))
            .collect();
        let newest = &requests[0];
        let decode = |fields: Vec<Field>| {
            let rpc = decode_request(self.rpcs[0].decoded.kind, fields, true);
            (
                rpc.term,
                rpc.index,
                rpc.index_term,
                rpc.entry_count,
                rpc.commit,
            )
        };
        // A field is unused if the request decodes to the same values without it.
        let is_unused = |field: &Field| {
            let mut without_field = newest.clone();
            without_field.retain(|other| other.name != field.name || other.depth != field.depth);
            decode(without_field) == decode(newest.clone())
        };
        newest
            .iter()
            .filter(|field| field.depth == 1 && has_type(&field.value))
            .filter(|field| !self.is_sender_id(field.name, &requests) && is_unused(field))
            .map(|field| field.name)
            .collect()
    }

    /// Whether the field `name` holds the sender's ID. `requests` has the fields of each sampled
    /// request.
    fn is_sender_id(&self, name: &str, requests: &[Vec<Field>]) -> bool {
        let always_equals_sender = self.rpcs.iter().zip(requests).all(|(rpc, fields)| {
            let sender = Scalar::Number(rpc.decoded.from as u128);
            fields
                .iter()
                .any(|field| field.name == name && field.value == sender)
        });
        // If there is only one sender, an index or a term could equal its ID by coincidence.
        let first_sender = self.rpcs[0].decoded.from;
        let has_several_senders = self.rpcs.iter().any(|rpc| rpc.decoded.from != first_sender);
        let has_sender_name = ["leader", "sender", "from", "id", "me"]
            .iter()
            .any(|keyword| name.contains(keyword));
        always_equals_sender && (has_several_senders || has_sender_name)
    }

    /// Returns the distinct names of the top-level Boolean fields in the sampled replies.
    fn reply_flag_names(&self) -> Vec<&'static str> {
        let names: HashSet<&str> = self
            .rpcs
            .iter()
            .filter(|rpc| rpc.decoded.has_reply)
            .flat_map(|rpc| self.recorded.reply_fields(rpc.raw))
            .filter(|field| field.depth == 1 && matches!(field.value, Scalar::Bool(_)))
            .map(|field| field.name)
            .collect();
        names.into_iter().collect()
    }
}

/// Formats the advice that `subject` lacks one or two `missing` fields of Figure 2. `candidates`
/// are the existing fields that the student may have meant.
fn format_hint(subject: &str, missing: &[&str], candidates: &[&str]) -> String {
    let problem = format!("{subject} has no field named {}", missing.join(" or "));
    let attribute = |name: &str| format!("#[serde(rename = \"{name}\")]");
    if candidates.is_empty() {
        format!("{problem}. Add the missing data, using the names from Figure 2")
    } else if let [first, second] = missing {
        format!(
            "{problem}. If two of `{}` hold these values, add {} to one and {} to the other",
            candidates.join("`, `"),
            attribute(first),
            attribute(second)
        )
    } else {
        format!(
            "{problem}. If `{}` holds this value, add {} to that field",
            candidates.join("` or `"),
            attribute(missing[0])
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::decode::decode_rpcs;
    use crate::analysis::test_fixtures::recording_from_script;
    use labrpc::{Fields, Step};
    use std::time::Duration;

    /// Records one RPC whose request and reply have these fields, and returns the hints for it.
    fn hints_for(
        method: &str,
        args: fn(&[u8]) -> Vec<Field>,
        reply: fn(&[u8]) -> Vec<Field>,
    ) -> Vec<String> {
        let mut recorded = RecordedRpcs::default();
        recorded.method_mut(method).fields = Some(Fields { args, reply });
        recorded.register_endpoint("2 to 1", Sender::Server(2));
        let rpc = recorded.record_request(Duration::ZERO, "2 to 1", Some(1), method, &[], None);
        for step in [Step::Arrives, Step::Answers(&[]), Step::Ends(true)] {
            recorded.record_progress(Duration::ZERO, rpc, step);
        }
        let (rpcs, _) = decode_rpcs(&recorded, true);
        NamingHints::new(&recorded, &rpcs).hints
    }

    fn top_level_field(name: &'static str, value: Scalar) -> Field {
        Field {
            name,
            depth: 1,
            value,
        }
    }

    /// Returns the fields of an AppendEntries request that uses these names for its term and index.
    fn append_fields(term_name: &'static str, index_name: &'static str) -> Vec<Field> {
        vec![
            top_level_field("leader", Scalar::Number(2)),
            top_level_field(term_name, Scalar::Number(7)),
            top_level_field(index_name, Scalar::Number(7)),
            top_level_field("entries", Scalar::Length(1)),
        ]
    }

    #[test]
    fn unrecognized_names_produce_renaming_hints() {
        let method = "Raft.AppendEntries";
        let standard_args = |_: &[u8]| append_fields("term", "prev_log_index");
        let standard_reply = |_: &[u8]| vec![top_level_field("success", Scalar::Bool(true))];
        assert_eq!(hints_for(method, standard_args, standard_reply), [""; 0]);
        assert_eq!(
            hints_for(method, |_| append_fields("term", "before"), standard_reply),
            [
                "Raft.AppendEntries has no field named prev_log_index. If `before` holds this \
                 value, add #[serde(rename = \"prev_log_index\")] to that field"
            ]
        );
        assert_eq!(
            hints_for(method, standard_args, |_| vec![top_level_field(
                "fine",
                Scalar::Bool(true)
            )]),
            [
                "The reply of Raft.AppendEntries has no field named success. If `fine` holds this \
                 value, add #[serde(rename = \"success\")] to that field"
            ]
        );
        assert_eq!(
            hints_for(method, |_| append_fields("time", "before"), standard_reply),
            [
                "Raft.AppendEntries has no field named term or prev_log_index. If two of `time`, \
                 `before` hold these values, add #[serde(rename = \"term\")] to one and \
                 #[serde(rename = \"prev_log_index\")] to the other"
            ]
        );
        let hints = hints_for("Raft.Sync", standard_args, standard_reply);
        assert!(hints[0].contains("Call it AppendEntries"), "{hints:?}");
    }

    #[test]
    fn discarded_payloads_do_not_count_as_unrecognized_names() {
        let has_recognized_names = |field_count, term| {
            let mut recording = recording_from_script("1 0>1 append 2 5/2 yes");
            let rpc = &mut recording.rpcs[0];
            rpc.numeric_field_count = Some(field_count);
            rpc.term = term;
            rpc.is_granted = None;
            recording.has_recognized_names()
        };
        assert!(has_recognized_names(0, None));
        assert!(!has_recognized_names(3, None));
        assert!(!has_recognized_names(3, Some(2)));
    }
}
