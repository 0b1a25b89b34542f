//! Recognizes the fields of Figure 2 in a reply.

use super::fields::{MessageFields, contains_any, is_commit_index_name};
use labgob::{Field, Scalar};

/// The values that were recognized in a reply.
pub(super) struct DecodedReply {
    /// The field named `term` or `current_term`, unless it is 0.
    current_term: Option<u64>,
    /// The first field with "term" anywhere in its name.
    any_term: Option<u64>,
    pub(super) commit: Option<u64>,
    pub(super) accepted_up_to: Option<u64>,
    pub(super) is_granted: Option<bool>,
}

impl DecodedReply {
    pub(super) fn new(fields: Vec<Field>) -> DecodedReply {
        let accepted_up_to = fields.iter().filter_map(min_accepted_index).min();
        let fields = MessageFields::new(fields);
        DecodedReply {
            current_term: fields
                .find_integer(|name| ["term", "currentterm"].contains(&name))
                .filter(|term| *term > 0),
            any_term: fields.find_integer(|name| name.contains("term")),
            commit: fields.find_integer(is_commit_index_name),
            accepted_up_to,
            is_granted: find_success_flag(&fields),
        }
    }

    /// Returns the current term of the server that sent this reply.
    ///
    /// A field with another name, such as `conflict_term`, may be the term of a log entry. It
    /// counts only if it is newer than `request_term`, which the term of a conflicting entry
    /// cannot be.
    pub(super) fn receiver_term(&self, request_term: Option<u64>) -> Option<u64> {
        self.current_term
            .or(self.any_term.filter(|term| Some(*term) > request_term))
    }
}

/// Assumes that a reply field reports how much the follower accepted, and returns the lowest last
/// index that it could mean. The field could be that index, the next index, or the log's length.
fn min_accepted_index(field: &Field) -> Option<u64> {
    let Scalar::Number(number) = field.value else {
        return None;
    };
    let name = field.name.to_lowercase();
    if number == 0 || contains_any(&name, &["term", "commit"]) {
        return None;
    }
    let index = if contains_any(&name, &["match", "last"]) {
        number
    } else {
        number - 1
    };
    u64::try_from(index).ok()
}

/// Returns the value of a reply's `success` or `voteGranted` flag, or `None` if no such flag is
/// recognized or if several disagree. Flags with negative names, such as `rejected`, are ignored.
fn find_success_flag(fields: &MessageFields) -> Option<bool> {
    let positive_keywords = ["grant", "vote", "success", "accept", "ok", "yes", "agree"];
    let negative_keywords = ["not", "den", "refus", "reject", "dis", "un", "already"];
    let is_success_name = |name: &str| {
        !contains_any(name, &negative_keywords) && contains_any(name, &positive_keywords)
    };
    let mut flags = fields
        .iter_normalized()
        .filter_map(|(name, value)| match value {
            Scalar::Bool(flag) if is_success_name(&name) => Some(*flag),
            _ => None,
        });
    let first = flags.next()?;
    flags.all(|flag| flag == first).then_some(first)
}
