//! A checker for election timeouts that are not random enough.

use super::thresholds::MIN_REPEATED_ROUNDS;
use crate::analysis::citation::CitableRpc;
use crate::analysis::coverage::Source;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::BTreeMap;
use std::time::Duration;

/// Elections that start within this time of each other count as simultaneous. With random timeouts,
/// a majority rarely starts simultaneously, and practically never in [`MIN_REPEATED_ROUNDS`] terms
/// in a row.
const SIMULTANEOUS_START_WINDOW: Duration = Duration::from_millis(10);

/// How many consecutive terms must have a split vote if only a minority of the servers start their
/// elections simultaneously, for example on one side of a partition. The limit is higher than for a
/// majority, because this happens by chance more often.
const MIN_MINORITY_SPLIT_VOTE_TERMS: usize = 2 * MIN_REPEATED_ROUNDS;

/// Split votes that are further apart than this do not form a streak. All servers may have been
/// paused in between, which makes their timers expire together.
const MAX_SPLIT_VOTE_INTERVAL: Duration = Duration::from_millis(600);

/// The start of the election in one term.
#[derive(Default)]
struct ElectionRound<'a> {
    /// The first RequestVote of each candidate, in the order in which they were sent.
    first_requests: Vec<&'a RaftRpc>,
    has_leader: bool,
}

impl<'a> ElectionRound<'a> {
    /// Returns the first requests of the largest group of candidates that started simultaneously.
    fn simultaneous_requests(&self) -> &[&'a RaftRpc] {
        let groups = (0..self.first_requests.len()).rev().map(|first| {
            let later = &self.first_requests[first..];
            let end = later[0].sent + SIMULTANEOUS_START_WINDOW;
            &later[..later.partition_point(|rpc| rpc.sent <= end)]
        });
        groups.max_by_key(|group| group.len()).unwrap_or_default()
    }
}

/// Finds a series of terms in which several servers became candidates at the same time, which
/// suggests that their election timeouts are not random enough.
pub(super) fn find_repeated_split_votes(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rounds = collect_rounds(analysis)?;
    let majority = (analysis.servers.count / 2 + 1).max(2);
    let (subject, streak) = find_split_vote_streak(&rounds, majority, MIN_REPEATED_ROUNDS)
        .map(|streak| ("Most", streak))
        .or_else(|| {
            Some((
                "Several",
                find_split_vote_streak(&rounds, 2, MIN_MINORITY_SPLIT_VOTE_TERMS)?,
            ))
        })?;

    let (first_term, first_round) = streak.first()?;
    let (last_term, last_round) = streak.last()?;
    let requests = first_round.simultaneous_requests();
    if !analysis.covers(Source::Entries, requests[0].sent) {
        return None;
    }
    let candidates: Vec<String> = requests.iter().map(|rpc| rpc.from.to_string()).collect();
    let summary = format!(
        "split votes. {subject} servers became candidates at the same time, term after term."
    );
    let rule = "election timeouts are random, so that split votes are rare (section 5.2)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_cause(requests[0].cite_request())
        .with_evidence(requests[1].cite_request())
        .lasting_until(last_round.simultaneous_requests().last()?.sent)
        .note(format!(
            "servers {} did so in term {first_term}, and none acted as leader up to \
             term {last_term}",
            candidates.join(", ")
        ))
        .help("pick a new random timeout for each election, from a range of at least 150 ms");
    Some(diagnosis)
}

/// Returns each term with its election, or `None` if the term of a request is unknown.
fn collect_rounds<'a>(analysis: &'a Analysis<'_>) -> Option<Vec<(u64, ElectionRound<'a>)>> {
    let mut rounds: BTreeMap<u64, ElectionRound<'_>> = BTreeMap::new();
    for rpc in &analysis.rpcs {
        if rpc.sender_incarnation.is_none() {
            continue;
        }
        if rpc.is_from_leader() {
            rounds.entry(rpc.term?).or_default().has_leader = true;
        } else if rpc.kind == RpcKind::Vote {
            let requests = &mut rounds.entry(rpc.term?).or_default().first_requests;
            if requests.iter().all(|other| other.from != rpc.from) {
                requests.push(rpc);
            }
        }
    }
    Some(rounds.into_iter().collect())
}

/// Returns the longest series of terms with a split vote, or `None` if it is shorter than
/// `min_terms`. A term has a split vote if at least `min_candidates` servers became candidates
/// simultaneously and none of them won.
fn find_split_vote_streak<'r, 'a>(
    rounds: &'r [(u64, ElectionRound<'a>)],
    min_candidates: usize,
    min_terms: usize,
) -> Option<&'r [(u64, ElectionRound<'a>)]> {
    let is_split = |round: &ElectionRound<'_>| {
        !round.has_leader && round.simultaneous_requests().len() >= min_candidates
    };
    let start_time = |round: &ElectionRound<'_>| round.simultaneous_requests()[0].sent;
    rounds
        .chunk_by(|(_, round), (_, next)| {
            is_split(round)
                && is_split(next)
                && start_time(next) < start_time(round) + MAX_SPLIT_VOTE_INTERVAL
        })
        .max_by_key(|streak| streak.len())
        .filter(|streak| streak.len() >= min_terms)
}
