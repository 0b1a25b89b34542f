//! The keywords by which the names of methods and fields propose a meaning.
//!
//! The predicates take names that [`normalize_name`] has normalized.

use crate::analysis::raft_rpc::RpcKind;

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

/// Splits the path of a slot into words. For example, `prev.log_term` has three.
pub(super) fn path_words(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    path.split(['.', '_'])
}

/// Whether `name` contains at least one of `keywords`.
pub(super) fn contains_any(name: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| name.contains(keyword))
}

/// Whether a name denotes a commit index.
pub(super) fn is_commit_index_name(name: &str) -> bool {
    name.contains("commit") && !name.contains("term")
}

/// Whether a name denotes `lastLogIndex`, `prevLogIndex` or `lastIncludedIndex`.
pub(super) fn is_index_name(kind: RpcKind, name: &str) -> bool {
    let keyword = match kind {
        RpcKind::Append => "prev",
        RpcKind::Snapshot => "",
        _ => "last",
    };
    let excluded = [
        "term", "chunk", "part", "offset", "count", "len", "next", "first", "commit",
    ];
    name.contains(keyword)
        && contains_any(name, &["index", "idx"])
        && !contains_any(name, &excluded)
}

/// Whether a name denotes `lastLogTerm`, `prevLogTerm` or `lastIncludedTerm`.
pub(super) fn is_index_term_name(name: &str) -> bool {
    name.contains("term") && contains_any(name, &["last", "prev"])
}

/// Whether a name suggests any term or any log index.
pub(super) fn suggests_term_or_index(name: &str) -> bool {
    contains_any(name, &["term", "index", "idx"])
}

/// Whether a name suggests the sender's term.
pub(super) fn suggests_sender_term(name: &str) -> bool {
    name.ends_with("term") && !is_index_term_name(name)
}

/// Whether a name suggests the sender's number.
pub(super) fn suggests_sender(name: &str) -> bool {
    let name = name.strip_suffix("id").unwrap_or(name);
    let endings = [
        "candidate",
        "cand",
        "from",
        "leader",
        "node",
        "peer",
        "sender",
        "server",
    ];
    name.is_empty() || name == "me" || endings.iter().any(|ending| name.ends_with(ending))
}

/// Whether the name of a flag that [suggests success](suggests_success) could also mean only that
/// the request was handled.
pub(super) fn is_vague_success(name: &str) -> bool {
    !contains_any(name, &["grant", "vote", "success", "accept"])
}

/// Whether the name of a reply's flag suggests `success` or `voteGranted`.
pub(super) fn suggests_success(name: &str) -> bool {
    let positive = ["grant", "vote", "success", "accept", "ok", "yes", "agree"];
    let negative = ["not", "den", "refus", "reject", "dis", "un", "already"];
    contains_any(name, &positive) && !contains_any(name, &negative)
}

/// Returns whether the name of a reply's variant suggests that it accepts the request, or `None` if
/// the name suggests nothing.
pub(super) fn variant_suggestion(name: &str) -> Option<bool> {
    let rejecting = [
        "reject",
        "refus",
        "denied",
        "declin",
        "fail",
        "conflict",
        "clash",
        "mismatch",
        "stale",
        "outdated",
        "behind",
        "short",
        "missing",
        "retry",
        "rewind",
        "deny",
        "nack",
        "gap",
        "wrong",
        "diverg",
        "backoff",
        "backup",
        "obsolete",
        "inconsistent",
        "inconsistency",
    ];
    let negations = ["no", "nomatch", "notleader", "notgranted"];
    let accepting = [
        "ok", "yes", "grant", "granted", "accept", "accepted", "success", "appended", "matched",
    ];
    if negations.contains(&name) || (contains_any(name, &rejecting) && !name.starts_with("no")) {
        Some(false)
    } else {
        accepting.contains(&name).then_some(true)
    }
}

/// Whether two names abbreviate an entry's index and its term, as `pli` and `plt` do.
pub(super) fn is_abbreviated_pair(index: &str, term: &str) -> bool {
    let stem = index.strip_suffix('i');
    (2..=3).contains(&index.len()) && stem.is_some() && stem == term.strip_suffix('t')
}

/// Whether the name of a reply's integer suggests a status code.
pub(super) fn suggests_status_code(name: &str) -> bool {
    let names = ["rc", "ret", "res", "result", "err", "error", "ok", "st"];
    names.contains(&name) || name.ends_with("code") || name.ends_with("status")
}
