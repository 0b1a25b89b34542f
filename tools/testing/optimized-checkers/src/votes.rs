//! Reads and forges RequestVote RPCs, whose types only the solution knows.

use crate::analysis::decode::VoteReader;
use crate::analysis::decode::assumptions::{Assumption, Meaning, describe_assumptions};
use crate::analysis::durability::VotePromise;
use crate::analysis::raft_rpc::RpcKind;

/// The method and the layout of a solution's RequestVote.
pub struct VoteFormat {
    /// The names of the service and the method, such as "Raft.RequestVote".
    pub method: String,
    reader: VoteReader,
    assumptions: Vec<Assumption>,
}

/// The state that a RequestVote reveals about its sender.
#[derive(Clone, Copy, Debug)]
pub struct Candidacy {
    /// The term of the election, or `None` for a Pre-Vote request.
    pub term: Option<u64>,
    /// The index of the sender's last entry, if it is known.
    pub last_log_index: Option<u64>,
    /// The term of that entry, if it is known.
    pub last_log_term: Option<u64>,
}

/// A copy of a recorded RequestVote that names a different candidate. The audit sends it to a
/// restarted server, to test whether that server remembers its vote.
pub struct RivalRequest {
    /// The encoded request.
    pub args: Vec<u8>,
    /// The encoded reply with which the original request was granted.
    pub granting_reply: Vec<u8>,
}

impl VoteFormat {
    pub(crate) fn new(reader: VoteReader, assumptions: Vec<Assumption>) -> VoteFormat {
        VoteFormat {
            method: reader.method.clone(),
            reader,
            assumptions,
        }
    }

    /// Returns the note for a finding that a server forgot its vote, if that depends on a guess.
    ///
    /// If `Raft.RequestVote` has its term in a field `era`, the note is "this assumes that in
    /// Raft.RequestVote, `era` is term". A guess about `lastLogIndex` is left out, because the
    /// server must remember its vote whatever that field means.
    pub fn describe_vote_assumptions(&self) -> Option<String> {
        self.describe_assumptions(|one| one.kind == RpcKind::Vote && is_about_terms(one))
    }

    /// Like [`describe_vote_assumptions`](Self::describe_vote_assumptions), for a forgotten term. A
    /// server also adopts terms from other RPCs, so the guesses about those count too.
    pub fn describe_term_assumptions(&self) -> Option<String> {
        self.describe_assumptions(is_about_terms)
    }

    /// Like [`describe_vote_assumptions`](Self::describe_vote_assumptions), for a lost entry. It
    /// has all guesses, because almost any field can decide whether a server must keep an entry.
    pub fn describe_entry_assumptions(&self) -> Option<String> {
        self.describe_assumptions(|_| true)
    }

    fn describe_assumptions(&self, is_needed: fn(&Assumption) -> bool) -> Option<String> {
        let needed = self.assumptions.iter().filter(|one| is_needed(one));
        describe_assumptions(needed.collect())
    }

    /// Decodes a request that a server sent. Returns `None` unless it asks for a vote or a
    /// Pre-Vote.
    pub fn read_candidacy(&self, method: &str, args: &[u8]) -> Option<Candidacy> {
        let request = record::with_rpcs(|recorded, _| self.reader.read(recorded, method, args))?;
        Some(Candidacy {
            term: request.term.filter(|_| request.kind == RpcKind::Vote),
            last_log_index: request.index,
            last_log_term: request.index_term,
        })
    }

    /// Returns the request that `vote.rival` would have sent if it had the candidate's log. For
    /// rival 2, `{ term: 3, candidate_id: 0, .. }` becomes `{ term: 3, candidate_id: 2, .. }`.
    pub fn forge_rival_request(&self, vote: &VotePromise) -> Option<RivalRequest> {
        record::with_rpcs(|recorded, _| {
            let rpc = recorded.iter().nth(vote.rpc_number)?;
            let original = rpc.raw_args()?;
            Some(RivalRequest {
                args: self
                    .reader
                    .replace_candidate(recorded, original, vote.rival)?,
                granting_reply: rpc.raw_reply()?.to_vec(),
            })
        })
    }
}

/// Whether `assumption` is needed to tell that a server accepted a request of some term.
fn is_about_terms(assumption: &Assumption) -> bool {
    matches!(
        assumption.meaning,
        Meaning::Kind | Meaning::Term | Meaning::Verdict(true)
    )
}
