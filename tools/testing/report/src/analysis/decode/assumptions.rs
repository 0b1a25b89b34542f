//! Lists the meanings that were inferred from a solution's values, because no name gave them.

use super::column::FieldCandidates;
use super::names::{is_commit_index_name, is_index_name, is_index_term_name};
use super::request_type::RequestType;
use crate::analysis::raft_rpc::RpcKind;

/// A meaning that was inferred from values. A finding that depends on it must say so.
#[derive(Clone)]
pub(crate) struct Assumption {
    #[allow(dead_code, reason = "only the `optimized-checkers` crate reads it")]
    pub(crate) kind: RpcKind,
    #[allow(dead_code, reason = "only the `optimized-checkers` crate reads it")]
    pub(crate) meaning: Meaning,
    method: String,
    /// A clause such as "`era` is term".
    claim: String,
}

/// The part of an RPC that an [`Assumption`] establishes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Meaning {
    Kind,
    Term,
    Index,
    IndexTerm,
    Commit,
    EntryTerms,
    ReplyTerm,
    /// Which replies accept the request, or which ones reject it.
    Verdict(bool),
}

/// Returns the note for a finding that depends on `assumptions`, unless there are none.
pub(crate) fn describe_assumptions(mut assumptions: Vec<&Assumption>) -> Option<String> {
    assumptions.sort_by_key(|assumption| &assumption.method);
    let mut clauses = Vec::new();
    for group in assumptions.chunk_by(|one, next| one.method == next.method) {
        let claims: Vec<&str> = group.iter().map(|one| one.claim.as_str()).collect();
        clauses.push(format!("in {}, {}", group[0].method, claims.join(", ")));
    }
    (!clauses.is_empty()).then(|| format!("this assumes that {}", clauses.join("; ")))
}

impl RequestType {
    pub(super) fn assumption(&self, meaning: Meaning, claim: String) -> Assumption {
        Assumption {
            kind: self.kind,
            meaning,
            method: self.display_name(),
            claim,
        }
    }

    /// Lists the meanings of this type of request and of its fields that no name gave.
    pub(super) fn list_assumptions(&self) -> Vec<Assumption> {
        let (index_name, index_term_name) = match self.kind {
            RpcKind::Vote => ("lastLogIndex", "lastLogTerm"),
            RpcKind::Append => ("prevLogIndex", "prevLogTerm"),
            RpcKind::Snapshot => ("lastIncludedIndex", "lastIncludedTerm"),
            RpcKind::PreVote | RpcKind::Unknown => return Vec::new(),
        };
        let columns = &self.columns;
        let mut assumptions = Vec::new();
        let mut assume = |meaning, claim: Option<String>| {
            assumptions.extend(claim.map(|claim| self.assumption(meaning, claim)));
        };
        let kind = format!("the request is {}", self.kind.name());
        assume(Meaning::Kind, self.is_inferred.then_some(kind));
        let term = self.describe_inference(&columns.term, "term", |name| name == "term");
        assume(Meaning::Term, term);
        let is_index = |name: &str| is_index_name(self.kind, name);
        let index = self.describe_inference(&columns.index, index_name, is_index);
        assume(Meaning::Index, index);
        let index_term =
            self.describe_inference(&columns.index_term, index_term_name, is_index_term_name);
        assume(Meaning::IndexTerm, index_term);
        let commit = self.describe_inference(&columns.commit, "leaderCommit", is_commit_index_name);
        assume(Meaning::Commit, commit);
        let has_unnamed_entry_terms = self.requests.iter().any(|request| {
            !request.entry_integers.is_empty()
                && request.entries.iter().any(|entry| entry.term.is_some())
        });
        if has_unnamed_entry_terms {
            let claim = "an unnamed integer is each entry's term".to_string();
            assume(Meaning::EntryTerms, Some(claim));
        }
        assumptions
    }

    /// Says which field is read as the paper's `argument`. Returns `None` if no field is, or if the
    /// field has the paper's name and numbering.
    fn describe_inference(
        &self,
        column: &FieldCandidates,
        argument: &str,
        is_paper_name: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let slots = || column.0.iter().map(|field| self.schema.slot(field.slot));
        let is_named = slots().all(|slot| !slot.is_positional && is_paper_name(&slot.name));
        let difference = match column.offset() {
            Some(1) => " minus 1",
            Some(-1) => " plus 1",
            _ if is_named => return None,
            Some(_) => "",
            None => " or is off by 1 from it",
        };
        let paths: Vec<&str> = slots().map(|slot| slot.path.as_str()).collect();
        Some(format!(
            "`{}` is {argument}{difference}",
            paths.join("` or `")
        ))
    }
}
