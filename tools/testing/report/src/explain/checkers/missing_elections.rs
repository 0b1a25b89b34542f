//! A checker for a cluster that stays without a leader because an election timer never fires.

use super::thresholds::MAX_ELECTION_TIMEOUT;
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::CommandStage;
use std::time::Duration;

/// Finds a server that does not time out, although its log is more up to date than that of every
/// candidate, so that no other server can become the leader.
pub(super) fn find_server_without_timeout(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    analysis.complete_rpcs()?;
    (0..analysis.servers.count)
        .find_map(|server| diagnose_idle_server(analysis, server))
        .map(|diagnosis| diagnosis.lasting_until(analysis.end))
}

/// Returns a diagnosis if `server` should have started an election by the end of the test.
fn diagnose_idle_server(analysis: &Analysis<'_>, server: usize) -> Option<Diagnosis> {
    let rpcs = &analysis.recording.rpcs;
    let start_time = analysis.incarnation_start_time(server, analysis.end)?;
    let last_reset = rpcs
        .iter()
        .filter_map(|rpc| Some((timer_reset_time(rpc, server)?, rpc)))
        .filter(|(time, _)| *time >= start_time)
        .max_by_key(|(time, _)| *time);
    let idle_since = last_reset.map_or(start_time, |(time, _)| time);
    let idle_time = analysis.end.checked_sub(idle_since)?;
    if idle_time < MAX_ELECTION_TIMEOUT {
        return None;
    }
    let has_blocked_handler = rpcs.iter().any(|rpc| {
        rpc.to == server
            && rpc.answered.is_none()
            && rpc.arrived >= Some(start_time)
            && rpc.has_arrived_by(analysis.end - MAX_ELECTION_TIMEOUT / 2)
    });
    if has_blocked_handler || may_still_lead(rpcs, server, start_time) {
        return None;
    }

    let is_recent_denial = |rpc: &&RaftRpc| {
        matches!(rpc.kind, RpcKind::Vote | RpcKind::PreVote)
            && rpc.arrived > Some(analysis.end - MAX_ELECTION_TIMEOUT)
            && rpc.to == server
            && rpc.is_granted == Some(false)
    };
    let denied: Vec<&RaftRpc> = rpcs.iter().filter(is_recent_denial).collect();
    let last_denial = denied.last()?;
    let own_last_entry = newest_known_entry(analysis, server);
    let has_worse_log = |rpc: &&RaftRpc| {
        let last_entry = rpc.index_term.zip(rpc.index);
        last_entry.is_some() && last_entry < own_last_entry
    };
    if !denied.iter().all(has_worse_log) {
        return None;
    }

    let summary = format!(
        "no timeout. Server {server} requested no votes for {:.1} s, although it had the best log.",
        idle_time.as_secs_f64()
    );
    let rule =
        "a server that hears from no leader and grants no vote starts an election (Figure 2)";
    let last_request = last_reset
        .map(|(_, rpc)| rpc)
        .filter(|rpc| rpc.from == server);
    let was_leader = last_request.is_some_and(RaftRpc::is_from_leader);
    let was_candidate = last_request.is_some() && !was_leader;
    let cause = match last_reset {
        Some((_, rpc)) => rpc.cite_message_of(server),
        None => {
            let mut lives = analysis.servers.lives.iter();
            Citation::of_start(
                lives.rfind(|event| event.server == server && event.at == start_time)?,
            )
        }
    };
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(cause)
        .with_evidence(last_denial.cite_reply())
        .note("its log is ahead of the candidates' logs, so it has to become one itself".into())
        .help(
            "reset the election timer when you grant a vote, but not when you deny one, even if \
             its term is newer",
        )
        .help_if(
            was_leader,
            "make sure that the election timer runs again when a leader steps down",
        )
        .help_if(
            was_candidate,
            "let a candidate time out too, without waiting for the replies to its requests",
        )
        .help_if(
            last_reset.is_none(),
            "start the election timer in `make`, whatever state was restored",
        )
        .help("check that the thread with the election timer is neither blocked nor finished");
    Some(diagnosis)
}

/// If `rpc` gave `server` a reason to reset its election timer, returns the time of that.
fn timer_reset_time(rpc: &RaftRpc, server: usize) -> Option<Duration> {
    if rpc.is_forwarded {
        return None;
    }
    if rpc.from == server {
        return Some(rpc.sent);
    }
    let may_reset = rpc.is_from_leader() || rpc.is_granted != Some(false);
    rpc.answered.filter(|_| rpc.to == server && may_reset)
}

/// Whether `server` may have won an election since `start_time`, and has seen no newer term.
fn may_still_lead(rpcs: &[RaftRpc], server: usize, start_time: Duration) -> bool {
    let winning_term = rpcs
        .iter()
        .filter(|rpc| rpc.from == server && rpc.sent >= start_time)
        .filter(|rpc| rpc.is_from_leader() || rpc.may_have_succeeded_by(Duration::MAX))
        .filter_map(|rpc| rpc.term)
        .max();
    let shows_newer_term = |rpc: &RaftRpc| {
        let is_receiver = rpc.to == server && rpc.kind != RpcKind::PreVote;
        let has_seen_reply = rpc.from == server && rpc.has_reply;
        (is_receiver || has_seen_reply) && rpc.reply_term > winning_term
    };
    winning_term.is_some() && !rpcs.iter().any(shows_newer_term)
}

/// Returns the term and index of the newest entry that `server` created, sent or accepted.
fn newest_known_entry(analysis: &Analysis<'_>, server: usize) -> Option<(u64, u64)> {
    let replicated = analysis
        .rpcs
        .iter()
        .filter(|rpc| rpc.is_from_leader())
        .filter(|rpc| rpc.from == server || (rpc.to == server && rpc.is_accepted()))
        .flat_map(RaftRpc::known_entries)
        .map(|(index, term)| (term, index));
    let commands = analysis.servers.marks.iter();
    let created = commands.filter_map(|command| match command.step {
        CommandStage::Started(term) if command.server == server => Some((term, command.index)),
        _ => None,
    });
    replicated.chain(created).max()
}
