//! Reads and forges RequestVote RPCs, whose types only the solution knows.

use crate::analysis::decode::request::decode_request;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::promises::VotePromise;
use labgob::{Field, Scalar};
use record::RecordedRpcs;

/// The method and the field names of a solution's RequestVote.
pub struct VoteFormat {
    /// The names of the service and the method, such as "Raft.RequestVote".
    pub method: String,
    /// The field with the candidate's number, if it could be identified.
    pub(crate) candidate_field: Option<&'static str>,
}

/// The state that a RequestVote reveals about its sender.
#[derive(Clone, Copy, Debug)]
pub struct Candidacy {
    /// The term of the election, or `None` for a Pre-Vote request.
    pub term: Option<u64>,
    /// The index of the sender's last entry, if the field was recognized.
    pub last_log_index: Option<u64>,
    /// The term of that entry, if the field was recognized.
    pub last_log_term: Option<u64>,
}

/// A recorded RequestVote in which another server has replaced the candidate.
pub struct RivalRequest {
    /// The encoded request.
    pub args: Vec<u8>,
    /// The encoded reply with which the original request was granted.
    pub granting_reply: Vec<u8>,
}

impl VoteFormat {
    /// Infers the format from a trial's RPCs. Returns `None` if none of them is a RequestVote.
    pub(crate) fn from_rpcs(rpcs: &[RaftRpc]) -> Option<VoteFormat> {
        let votes = || rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Vote);
        let first_vote = votes().next()?;
        // The candidate's field is the only one that has the sender's number in every request.
        let mut names = fields_with_sender(first_vote);
        let mut previous_sender = first_vote.from;
        for rpc in votes() {
            if rpc.from != previous_sender {
                let matching = fields_with_sender(rpc);
                names.retain(|name| matching.contains(name));
                previous_sender = rpc.from;
            }
        }
        Some(VoteFormat {
            method: method_name(first_vote),
            candidate_field: (names.len() == 1).then(|| names[0]),
        })
    }

    /// Decodes a request that a server sent. Returns `None` unless it asks for a vote or a
    /// Pre-Vote.
    pub fn read_candidacy(&self, method: &str, args: &[u8]) -> Option<Candidacy> {
        let kind = if method == self.method {
            RpcKind::Vote
        } else if method.to_lowercase().contains("vote") {
            RpcKind::PreVote
        } else {
            return None;
        };
        let fields = record::with_rpcs(|recorded, _| decode_args(recorded, method, args));
        let request = decode_request(kind, fields, false);
        (request.kind != RpcKind::Unknown).then_some(Candidacy {
            term: request.term.filter(|_| request.kind == RpcKind::Vote),
            last_log_index: request.index,
            last_log_term: request.index_term,
        })
    }

    /// Returns the request that `vote.rival` would have sent if it had the candidate's log.
    pub fn forge_rival_request(&self, vote: &VotePromise) -> Option<RivalRequest> {
        let candidate_field = self.candidate_field?;
        record::with_rpcs(|recorded, _| {
            let rpc = recorded.iter().nth(vote.rpc_number)?;
            let original = rpc.raw_args()?;
            let mut expected_fields = recorded.args_fields(rpc);
            let field = expected_fields
                .iter_mut()
                .find(|field| field.name == candidate_field)?;
            field.value = Scalar::Number(vote.rival as u128);

            // A server's number takes one byte, which is twice the number if its type is signed.
            for factor in [1, 2] {
                for (position, byte) in original.iter().enumerate() {
                    if usize::from(*byte) != factor * vote.candidate {
                        continue;
                    }
                    let mut args = original.to_vec();
                    args[position] = u8::try_from(factor * vote.rival).ok()?;
                    if decode_args(recorded, &self.method, &args) == expected_fields {
                        let granting_reply = rpc.raw_reply()?.to_vec();
                        return Some(RivalRequest {
                            args,
                            granting_reply,
                        });
                    }
                }
            }
            None
        })
    }
}

/// Returns the names of the service and the method that `rpc` called.
pub(crate) fn method_name(rpc: &RaftRpc) -> String {
    record::with_rpcs(|recorded, _| {
        let original = recorded.iter().nth(rpc.number);
        let method = original.map(|original| &recorded.methods[usize::from(original.method)]);
        method.map(|method| method.name.clone()).unwrap_or_default()
    })
}

/// Returns the fields of a request that have the sender's number and a name that fits that meaning.
fn fields_with_sender(rpc: &RaftRpc) -> Vec<&'static str> {
    let fields = record::with_rpcs(|recorded, _| {
        let original = recorded.iter().nth(rpc.number);
        original.map(|original| recorded.args_fields(original))
    });
    let sender = Scalar::Number(rpc.from as u128);
    fields
        .into_iter()
        .flatten()
        .filter(|field| field.value == sender && may_name_candidate(field.name))
        .map(|field| field.name)
        .collect()
}

fn may_name_candidate(name: &str) -> bool {
    let name = name.to_lowercase().replace('_', "");
    let name = name.strip_suffix("id").unwrap_or(&name);
    [
        "",
        "candidate",
        "cand",
        "from",
        "me",
        "node",
        "peer",
        "sender",
        "server",
    ]
    .contains(&name)
}

fn decode_args(recorded: &RecordedRpcs, method: &str, args: &[u8]) -> Vec<Field> {
    let method = recorded.methods.iter().find(|known| known.name == method);
    match method.and_then(|method| method.fields) {
        Some(decoders) => (decoders.args)(args),
        None => Vec::new(),
    }
}
