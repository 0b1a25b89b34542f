//! Checkers for liveness bugs that keep the servers from electing or keeping a leader.

use super::thresholds::{
    MAX_HEARTBEAT_INTERVAL, MAX_REACTION_TIME, MIN_REPEATED_ROUNDS, MIN_REPEATED_RPCS,
};
use crate::analysis::citation::CitableRpc;
use crate::analysis::coverage::{Count, Source};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::running_max::RunningMax;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Two messages that are sent within this time count as simultaneous.
const SIMULTANEOUS_SEND_WINDOW: Duration = Duration::from_millis(10);

/// A lower bound for the election timeout of any reasonable solution.
const ASSUMED_MIN_ELECTION_TIMEOUT: Duration = Duration::from_millis(75);

/// A candidate that stays in one term for this long is stuck. The tests wait 5 s for a leader.
const MIN_STUCK_CANDIDATE_TIME: Duration = Duration::from_secs(4);

/// A server may ignore candidates for this long after its last contact with a leader.
const MAX_LEADER_LEASE: Duration = Duration::from_secs(1);

/// A reply with a newer term that should have made a leader step down. `later_request_count` counts
/// the requests that the leader still sent in its old term, long after this reply.
struct IgnoredReply<'a> {
    rpc: &'a RaftRpc,
    later_request_count: usize,
}

/// Finds a leader that does not step down after receiving a reply with a newer term.
pub(super) fn find_leader_ignoring_newer_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut ignored_replies: BTreeMap<(usize, u64), IgnoredReply<'_>> = BTreeMap::new();
    for rpc in analysis
        .leader_requests()
        .filter(|rpc| rpc.has_reply && rpc.reply_term > rpc.term)
    {
        let earliest = ignored_replies
            .entry((rpc.from, rpc.term?))
            .or_insert(IgnoredReply {
                rpc,
                later_request_count: 0,
            });
        if rpc.ended < earliest.rpc.ended {
            earliest.rpc = rpc;
        }
    }
    // The latest case is the most likely to explain the failure.
    for request in analysis.leader_requests().rev() {
        let leader = request.from;
        let Some(term) = request.term else {
            continue;
        };
        let Some(ignored) = ignored_replies.get_mut(&(leader, term)) else {
            continue;
        };
        let is_long_after_reply = ignored.rpc.sender_incarnation == request.sender_incarnation
            && ignored
                .rpc
                .ended
                .is_some_and(|ended| ended + MAX_REACTION_TIME <= request.sent);
        if !is_long_after_reply {
            continue;
        }
        ignored.later_request_count += 1;
        if ignored.later_request_count >= MIN_REPEATED_RPCS {
            let summary = format!(
                "no step-down. Server {leader} kept sending as leader after it saw a newer term."
            );
            let rule = "a server that sees a newer term adopts it and becomes a follower (Figure \
                        2, All Servers)";
            let diagnosis = Diagnosis::new(summary, rule)
                .with_offender(leader)
                .lasting_until(last_request_in_term(analysis, request))
                .with_cause(ignored.rpc.cite_result())
                .with_evidence(request.cite_request())
                .help("check the term of every reply, as well as of every request");
            return Some(diagnosis);
        }
    }
    None
}

/// Returns when the sender of `request` last sent a request with the same term.
fn last_request_in_term(analysis: &Analysis<'_>, request: &RaftRpc) -> Duration {
    let mut rpcs = analysis.rpcs.iter();
    let last = rpcs.rfind(|rpc| (rpc.from, rpc.term) == (request.from, request.term));
    last.unwrap_or(request).sent
}

/// Finds a candidate that keeps requesting votes without incrementing its term.
pub(super) fn find_candidate_stuck_in_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut leader_arrivals = Vec::new();
    // When each server first got a reply from each other server in each term.
    let mut first_replies = BTreeMap::new();
    for rpc in &analysis.rpcs {
        if let (true, Some(at)) = (rpc.is_from_leader(), rpc.arrived) {
            leader_arrivals.push((at, at));
        }
        if rpc.has_reply {
            let first = first_replies
                .entry((rpc.term, rpc.from, rpc.to))
                .or_insert(rpc.ended);
            *first = rpc.ended.min(*first);
        }
    }
    let last_leader_arrival = RunningMax::new(leader_arrivals);
    let mut requests_by_election: BTreeMap<(usize, u64), Vec<&RaftRpc>> = BTreeMap::new();
    for rpc in &analysis.rpcs {
        let (RpcKind::Vote, Some(_), Some(term)) = (rpc.kind, rpc.sender_incarnation, rpc.term)
        else {
            continue;
        };
        let candidate = rpc.from;
        let requests = requests_by_election.entry((candidate, term)).or_default();
        requests.push(rpc);
        let first = requests[0];
        if requests.len() < MIN_REPEATED_RPCS || rpc.sent < first.sent + MIN_STUCK_CANDIDATE_TIME {
            continue;
        }
        // While there is a leader, these requests may really be a form of Pre-Vote.
        let has_leader = last_leader_arrival.by(rpc.sent) >= Some(first.sent);
        if has_leader || !analysis.covers(Source::Entries, first.sent) {
            continue;
        }
        // A candidate may stay in its term until it has heard from a majority.
        let reply_deadline = rpc.sent - MIN_STUCK_CANDIDATE_TIME;
        let responders = first_replies
            .range((rpc.term, candidate, 0)..=(rpc.term, candidate, usize::MAX))
            .filter(|(_, ended)| **ended <= Some(reply_deadline));
        if !analysis.is_majority(responders.count() + 1) {
            continue;
        }
        let summary = format!(
            "stuck candidate. Server {candidate} kept requesting votes in term {term} for {:.1} s.",
            (rpc.sent - first.sent).as_secs_f64()
        );
        let rule = "a candidate whose election times out increments its term (Figure 2, \
                    Candidates)";
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(candidate)
            .with_cause(first.cite_request())
            .lasting_until(last_request_in_term(analysis, rpc))
            .with_evidence(rpc.cite_request())
            .help("increment currentTerm at the start of every election, also as a candidate");
        return Some(diagnosis);
    }
    None
}

/// Maps each `(candidate, term)` of an election that was won to the RPC that completed its
/// majority.
type ElectionWins<'a> = BTreeMap<(usize, u64), &'a RaftRpc>;

/// Returns the elections that were won. A reply counts as a vote if it satisfies `is_vote`, and
/// each candidate is assumed to have voted for itself.
pub(crate) fn find_election_wins<'a>(
    analysis: &'a Analysis<'_>,
    is_vote: impl Fn(&RaftRpc) -> bool,
) -> ElectionWins<'a> {
    let mut votes: Vec<&RaftRpc> = analysis
        .rpcs
        .iter()
        .filter(|rpc| rpc.kind == RpcKind::Vote && rpc.to != rpc.from)
        .filter(|rpc| rpc.sender_incarnation.is_some() && rpc.has_reply && is_vote(rpc))
        .collect();
    votes.sort_by_key(|rpc| rpc.ended);
    let mut voters_by_election: BTreeMap<(usize, u64), BTreeSet<usize>> = BTreeMap::new();
    let mut wins = ElectionWins::new();
    for rpc in votes {
        let Some(term) = rpc.term else {
            continue;
        };
        let voters = voters_by_election.entry((rpc.from, term)).or_default();
        voters.insert(rpc.to);
        if analysis.is_majority(voters.len() + 1) {
            wins.entry((rpc.from, term)).or_insert(rpc);
        }
    }
    wins
}

/// Finds a candidate or leader that waits for one server's reply before it contacts the next.
pub(super) fn find_sequential_rpcs(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut requests_by_sender: BTreeMap<(usize, usize), Vec<&RaftRpc>> = BTreeMap::new();
    for rpc in analysis.complete_rpcs()? {
        if let Some(incarnation) = rpc.sender_incarnation {
            requests_by_sender
                .entry((rpc.from, incarnation))
                .or_default()
                .push(rpc);
        }
    }
    let wins = find_election_wins(analysis, |rpc| rpc.is_granted == Some(true));
    requests_by_sender.values().find_map(|requests| {
        (0..requests.len())
            .find_map(|position| diagnose_if_blocking(analysis, &wins, requests, position))
    })
}

/// Returns a diagnosis if `requests[position]` kept its sender from contacting the other servers.
/// `requests` are all RPCs that one incarnation of a server sent.
fn diagnose_if_blocking(
    analysis: &Analysis<'_>,
    wins: &ElectionWins<'_>,
    requests: &[&RaftRpc],
    position: usize,
) -> Option<Diagnosis> {
    let rpc = requests[position];
    let next = requests.get(position + 1);
    let &RaftRpc { from, to, sent, .. } = rpc;
    let term = rpc.term?;
    let ended = rpc.ended.unwrap_or(analysis.end);
    // The RPC must still be pending at the deadline, with no other request sent by then.
    let deadline = sent + 2 * MAX_REACTION_TIME;
    if ended.min(analysis.end) < deadline || next.is_some_and(|next| next.sent < deadline) {
        return None;
    }
    // If nothing at all happened in the meantime, the whole machine may have stalled.
    let observed_period = sent + MAX_REACTION_TIME..deadline;
    let was_machine_running = analysis
        .servers
        .states
        .iter()
        .any(|state| observed_period.contains(&state.at))
        || analysis
            .rpcs
            .iter()
            .any(|other| observed_period.contains(&other.sent));
    if !was_machine_running {
        return None;
    }

    let was_blocked = if rpc.kind == RpcKind::Vote {
        // A candidate must ask every server. If it had already won, it must send heartbeats.
        let asked: BTreeSet<usize> = requests[..=position]
            .iter()
            .filter(|other| other.kind == RpcKind::Vote && other.term == rpc.term)
            .map(|other| other.to)
            .collect();
        let has_won = wins
            .get(&(from, term))
            .is_some_and(|win| win.ended <= Some(sent));
        let has_more_to_send = asked.len() + 1 < analysis.servers.count || has_won;
        // It may stop if it crashes, hears from a rival or a leader, or learns of a newer term.
        let may_end_election = |other: &RaftRpc| {
            (other.to == from && other.term >= rpc.term && other.has_arrived_by(deadline))
                || (other.from == from && other.reply_term > rpc.term && other.sent <= deadline)
        };
        has_more_to_send
            && analysis.incarnations.running_at(from, deadline) == rpc.sender_incarnation
            && !analysis.rpcs.iter().any(may_end_election)
    } else {
        // A leader was blocked if it contacted the next follower just as the call returned.
        rpc.is_from_leader()
            && next.is_some_and(|next| {
                next.is_from_leader()
                    && next.term == rpc.term
                    && next.to != to
                    && (ended..ended + SIMULTANEOUS_SEND_WINDOW).contains(&next.sent)
            })
    };
    let silent_until = next.map_or(ended, |next| next.sent.min(ended));
    was_blocked.then(|| diagnose_blocking_rpc(rpc, silent_until))
}

/// Finds servers that never have two RPCs in flight, although one call took long enough to matter.
pub(super) fn find_servers_without_parallel_rpcs(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if analysis.coverage.omits_repeats {
        return None;
    }
    let end_time = |rpc: &RaftRpc| rpc.ended.unwrap_or(analysis.end);
    let mut previous_by_sender = BTreeMap::new();
    let mut receiver_changes = 0;
    let mut slow_rpc = None;
    for rpc in analysis.complete_rpcs()? {
        let Some(incarnation) = rpc.sender_incarnation else {
            continue;
        };
        if let Some(previous) = previous_by_sender.insert((rpc.from, incarnation), rpc) {
            if rpc.sent < end_time(previous) {
                return None;
            }
            receiver_changes += usize::from(rpc.to != previous.to);
        }
        if end_time(rpc) >= rpc.sent + MAX_REACTION_TIME {
            slow_rpc = Some(rpc);
        }
    }
    let rpc = slow_rpc.filter(|_| receiver_changes >= MIN_REPEATED_ROUNDS)?;
    Some(diagnose_blocking_rpc(rpc, end_time(rpc)))
}

/// Explains that the sender of `rpc` waited for its reply, and sent nothing else, until `time`.
fn diagnose_blocking_rpc(rpc: &RaftRpc, time: Duration) -> Diagnosis {
    let from = rpc.from;
    let summary = format!(
        "sequential RPCs. Server {from} sent no other request for {:.1} s while it waited for a \
         reply.",
        time.saturating_sub(rpc.sent).as_secs_f64()
    );
    let rule = "servers send RPCs in parallel, because a reply may never come (section 5.1)";
    Diagnosis::new(summary, rule)
        .with_offender(from)
        .with_cause(rpc.cite_request())
        .help(
            "make each call on its own thread, without holding the lock, and act on each reply \
               as it arrives",
        )
}

/// The term and index of a log's last entry. The derived order is the paper's "more up-to-date".
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LogEnd {
    term: Option<u64>,
    index: Option<u64>,
}

/// Finds a server that denies its vote in term after term without a valid reason.
pub(super) fn find_wrongly_denied_votes(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_rpcs()?;
    let possible_wins = find_election_wins(analysis, |rpc| rpc.is_granted != Some(false));
    let mut histories = BTreeMap::new();
    // For each voter, one unjustified denial per term.
    let mut denials_by_voter: BTreeMap<usize, Vec<&RaftRpc>> = BTreeMap::new();
    for rpc in rpcs {
        if rpc.kind != RpcKind::Vote || !analysis.is_rejected_in_same_term(rpc) {
            continue;
        }
        let (Some(arrived), Some(answered)) = (rpc.arrived, rpc.answered) else {
            continue;
        };
        let candidate_log = LogEnd {
            term: rpc.index_term,
            index: rpc.index,
        };
        let voter = histories
            .entry(rpc.to)
            .or_insert_with(|| VoterHistory::new(analysis, &possible_wins, rpc.to));
        let voter_log = voter.most_up_to_date_possible_log(answered);
        let denials = denials_by_voter.entry(rpc.to).or_default();
        if candidate_log < voter_log
            || denials.last().is_some_and(|last| last.term == rpc.term)
            || voter.possible_vote_terms.contains(&rpc.term)
            || voter.had_recent_leader(arrived, answered)
        {
            continue;
        }
        denials.push(rpc);
        // The voter may have voted for itself and stalled before it sent any request, but not in
        // this many terms.
        if denials.len() >= MIN_REPEATED_ROUNDS
            && rpc.sent >= denials[0].sent + MAX_REACTION_TIME
            && let Some(diagnosis) = diagnose_denied_votes(denials, voter_log)
        {
            return Some(diagnosis);
        }
    }
    None
}

/// The reasons that one server may have had to deny its vote.
struct VoterHistory {
    possible_logs: RunningMax<LogEnd>,
    /// When the server sent a request as the leader, or a leader sent one that reached it.
    leader_contacts: RunningMax<Duration>,
    /// The terms in which the server requested votes, or may have granted its vote.
    possible_vote_terms: BTreeSet<Option<u64>>,
}

impl VoterHistory {
    fn new(
        analysis: &Analysis<'_>,
        possible_wins: &ElectionWins<'_>,
        server: usize,
    ) -> VoterHistory {
        // A leader may have any number of entries that it never sent.
        let leader_log = |term| LogEnd {
            term,
            index: Some(u64::MAX),
        };
        let mut logs = Vec::new();
        let mut contacts = Vec::new();
        let mut possible_vote_terms = BTreeSet::new();
        for rpc in analysis
            .rpcs
            .iter()
            .filter(|rpc| rpc.from == server || rpc.to == server)
        {
            let is_own = rpc.from == server;
            if rpc.kind == RpcKind::Vote && (is_own || rpc.is_granted != Some(false)) {
                possible_vote_terms.insert(rpc.term);
            }
            if !rpc.is_from_leader() {
                continue;
            }
            if is_own || rpc.arrived.is_some() {
                contacts.push((rpc.sent, rpc.sent));
            }
            if is_own {
                logs.push((rpc.sent, leader_log(rpc.term)));
            } else if rpc.may_carry_entries() {
                let term = rpc.max_last_term();
                let index = Some(rpc.last_index().unwrap_or(u64::MAX));
                logs.push((rpc.sent, LogEnd { term, index }));
            }
        }
        // The server may also have won an election and appended entries without sending anything.
        for win in possible_wins.values().filter(|win| win.from == server) {
            logs.push((win.ended.unwrap_or_default(), leader_log(win.term)));
        }
        VoterHistory {
            possible_logs: RunningMax::new(logs),
            leader_contacts: RunningMax::new(contacts),
            possible_vote_terms,
        }
    }

    /// Returns an upper bound for how up to date the server's log can be at `time`.
    fn most_up_to_date_possible_log(&self, time: Duration) -> LogEnd {
        let empty_log = LogEnd {
            term: Some(0),
            index: Some(0),
        };
        self.possible_logs.by(time).unwrap_or(empty_log)
    }

    /// Whether the server was a leader, or heard from one, shortly before or while it handled a
    /// RequestVote between `arrived` and `answered`. It may then ignore the candidate.
    fn had_recent_leader(&self, arrived: Duration, answered: Duration) -> bool {
        let last_contact = self.leader_contacts.by(answered);
        last_contact.is_some_and(|at| at + MAX_LEADER_LEASE >= arrived)
    }
}

/// Explains that one server wrongly denied its vote in each of `denials`. Its own log was no more
/// up to date than `voter_log`.
fn diagnose_denied_votes(denials: &[&RaftRpc], voter_log: LogEnd) -> Option<Diagnosis> {
    let first = *denials.first()?;
    let last = *denials.last()?;
    let voter = last.to;
    let summary = format!(
        "denied votes. Server {voter} denied its vote without a reason, term \
                           after term."
    );
    let rule = "a server grants its vote if it has not voted in the term and the candidate's log \
                is at least as up-to-date (Figure 2, RequestVote)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(voter)
        .with_cause(last.cite_reply())
        .with_evidence(first.cite_reply())
        .note(format!(
            "it did so in at least {} terms in which it neither granted nor requested a vote",
            denials.len()
        ))
        .note(format!(
            "its own log was no more up-to-date: its last term was at most {}",
            voter_log.term?
        ))
        .help("check each condition under which the reply denies the vote; equal logs get a vote")
        .help("clear votedFor whenever the term increases, and at no other time")
        .help_if(
            voter_log.term > Some(0),
            "compare the last terms first, and the last indexes only if those are equal",
        );
    Some(diagnosis)
}

/// An RPC that reset a server's election timer, or that showed that the timer had expired.
struct TimerEvent<'a> {
    at: Duration,
    server: usize,
    incarnation: usize,
    rpc: &'a RaftRpc,
}

/// A period in which a server was the leader, or heard from a leader without a long gap.
struct LeaderContact<'a> {
    since: Duration,
    /// The time of `last_rpc`.
    last_at: Duration,
    last_rpc: &'a RaftRpc,
}

/// Finds followers that start elections right after a heartbeat, and so do not reset their timers.
pub(super) fn find_missing_timer_reset(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    // An unknown RPC could be a leadership transfer, which starts an election immediately.
    if analysis.rpcs.iter().any(|rpc| rpc.kind == RpcKind::Unknown) {
        return None;
    }
    let mut contacts: BTreeMap<(usize, usize), LeaderContact<'_>> = BTreeMap::new();
    // The RequestVote that started each early election, and the AppendEntries just before it.
    let mut early_elections = Vec::new();
    for TimerEvent {
        at,
        server,
        incarnation,
        rpc,
    } in collect_timer_events(analysis)
    {
        let contact = contacts
            .entry((server, incarnation))
            .or_insert(LeaderContact {
                since: at,
                last_at: at,
                last_rpc: rpc,
            });
        if rpc.kind == RpcKind::Vote {
            let follows_append = contact.last_rpc.to == server
                && contact.last_rpc.term < rpc.term
                && at < contact.last_at + ASSUMED_MIN_ELECTION_TIMEOUT;
            // After a shorter period of contact, a stalled thread may act on an earlier timeout.
            if follows_append && contact.since + MAX_REACTION_TIME <= at {
                early_elections.push((rpc, contact.last_rpc));
            }
            continue;
        }
        // A handler may stall before it resets the timer, so assume that it did so at its end.
        let reset_at = if rpc.to == server { rpc.answered? } else { at };
        if reset_at > contact.last_at + MAX_HEARTBEAT_INTERVAL {
            contact.since = at;
        }
        contact.last_at = at;
        contact.last_rpc = rpc;
    }
    if early_elections.len() < 2 {
        return None;
    }

    let (vote, append) = early_elections[0];
    let server = vote.from;

    let summary = format!(
        "needless election. Server {server} started an election right after it got AppendEntries."
    );
    let rule = "a follower starts an election only after a whole timeout without AppendEntries \
                from the leader (Figure 2, Followers)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(vote.cite_request())
        .with_evidence(append.cite_reply())
        .lasting_until(early_elections.last()?.0.sent)
        .note(format!(
            "{} elections started this soon after AppendEntries",
            Count::AtLeast(early_elections.len())
        ))
        .help("reset the election timer on every AppendEntries from the current leader")
        .help("make the election timeout several times as long as the heartbeat interval");
    Some(diagnosis)
}

/// Returns, in chronological order, the first RequestVote of each election, each request that a
/// leader sent, and each AppendEntries that should have reset its receiver's election timer.
fn collect_timer_events<'a>(analysis: &'a Analysis<'_>) -> Vec<TimerEvent<'a>> {
    let at_sender = |rpc: &'a RaftRpc| {
        Some(TimerEvent {
            at: rpc.sent,
            server: rpc.from,
            incarnation: rpc.sender_incarnation?,
            rpc,
        })
    };
    let at_receiver = |rpc: &'a RaftRpc| {
        let incarnation = rpc.receiver_incarnation?;
        Some(TimerEvent {
            at: rpc.arrived?,
            server: rpc.to,
            incarnation,
            rpc,
        })
    };
    let mut events = Vec::new();
    let mut elections = BTreeSet::new();
    for rpc in &analysis.rpcs {
        if rpc.kind == RpcKind::Vote && elections.insert((rpc.from, rpc.term)) {
            events.extend(at_sender(rpc));
        }
    }
    // A leader's election timer does not run.
    for rpc in analysis.rpcs.iter().filter(|rpc| rpc.is_from_leader()) {
        events.extend(at_sender(rpc));
    }
    // AppendEntries from a stale term does not reset the timer.
    let resets_timer = |rpc: &&RaftRpc| {
        rpc.kind == RpcKind::Append && (rpc.is_accepted() || analysis.is_rejected_in_same_term(rpc))
    };
    for rpc in analysis.rpcs.iter().filter(resets_timer) {
        events.extend(at_receiver(rpc));
    }
    events.sort_by_key(|event| event.at);
    events
}
