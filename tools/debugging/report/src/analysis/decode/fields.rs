//! Looks up the fields of a message by keywords in their names.

use labgob::{Field, Scalar};

/// Keywords that mark a method or a flag as part of Pre-Vote rather than of a real election.
pub(super) const PRE_VOTE_KEYWORDS: [&str; 7] = [
    "prevote", "would", "probe", "trial", "poll", "dry", "canvass",
];

/// Lowercases a method or field name, and removes underscores and any service prefix. For example,
/// `Raft.request_vote` becomes `requestvote`.
pub(super) fn normalize_name(name: &str) -> String {
    name.rsplit('.')
        .next()
        .unwrap_or_default()
        .to_lowercase()
        .replace('_', "")
}

/// Whether `name` contains at least one of `keywords`.
pub(super) fn contains_any(name: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| name.contains(keyword))
}

/// Whether a normalized field name denotes a commit index.
pub(super) fn is_commit_index_name(name: &str) -> bool {
    name.contains("commit") && !name.contains("term")
}

/// The top-level fields of a request or reply.
pub(super) struct MessageFields(Vec<Field>);

impl MessageFields {
    pub(super) fn new(mut fields: Vec<Field>) -> MessageFields {
        fields.retain(|field| field.depth == 1);
        MessageFields(fields)
    }

    pub(super) fn iter(&self) -> std::slice::Iter<'_, Field> {
        self.0.iter()
    }

    /// Iterates over the normalized name and the value of each field.
    pub(super) fn iter_normalized(&self) -> impl Iterator<Item = (String, &Scalar)> {
        self.iter()
            .map(|field| (normalize_name(field.name), &field.value))
    }

    /// Returns the position of the first integer field whose normalized name satisfies `is_match`.
    pub(super) fn integer_position(&self, is_match: impl Fn(&str) -> bool) -> Option<usize> {
        self.iter_normalized()
            .position(|(name, value)| matches!(value, Scalar::Number(_)) && is_match(&name))
    }

    /// Returns the value of the integer field at `position`.
    ///
    /// No test reaches `i32::MAX`, so larger values are treated as unknown. They are usually a
    /// wrapped -1, which some solutions use as the last index of an empty log.
    pub(super) fn integer_at(&self, position: Option<usize>) -> Option<u64> {
        match self.0[position?].value {
            Scalar::Number(number) => i32::try_from(number).ok()?.try_into().ok(),
            _ => None,
        }
    }

    /// Returns the value of the first integer field whose normalized name satisfies `is_match`.
    pub(super) fn find_integer(&self, is_match: impl Fn(&str) -> bool) -> Option<u64> {
        self.integer_at(self.integer_position(is_match))
    }
}
