//! Tells whether a violation of Raft's rules has anything to do with a test's failure.
//!
//! A solution may have several bugs. A violation that the servers recovered from is still a bug,
//! but it does not explain why a later operation hung or returned a wrong result.

use super::service_analysis::ServiceAnalysis;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::safety::relevance::Relevance;
use record::Focus;
use std::time::Duration;

/// How long Raft may take to recover from a problem. The lab allows this long for an election.
const MAX_RECOVERY_TIME: Duration = Duration::from_secs(5);

/// Whether `finding` ended long before the operation that failed began.
pub(super) fn ended_before_failed_wait(
    analysis: &ServiceAnalysis<'_, '_>,
    finding: &Diagnosis,
) -> bool {
    analysis
        .focused_operation()
        .zip(finding.ended_at())
        .is_some_and(|(failed, ended_at)| ended_at + MAX_RECOVERY_TIME < failed.call.at)
}

/// Whether the recording shows that `violation` is not what the test's failure is about.
pub(super) fn is_unrelated(
    analysis: &ServiceAnalysis<'_, '_>,
    violation: &Diagnosis,
    server_thread_failed: bool,
) -> bool {
    // The failure may be this very violation, or the two leaders that it allowed.
    let may_be_violation = match analysis.focus {
        Some(Focus::Server(_)) => !server_thread_failed,
        Some(Focus::Operation(_) | Focus::Mark(_)) => false,
        None => true,
    };
    match violation.relevance {
        Relevance::LedToFailure => return false,
        Relevance::Harmless if !may_be_violation => return true,
        Relevance::Harmless | Relevance::Unknown => {}
    }
    // If the services disagree about an entry, any earlier violation may have caused that.
    if analysis.has_service() && !analysis.applied_logs().are_known_identical {
        return false;
    }
    let Some(proved_at) = violation.proved_at() else {
        return false;
    };
    let has_recovered = |server| has_applied_command_since(analysis, server, proved_at);
    let mut servers = violation.proof.iter().filter_map(|entry| entry.server());
    match analysis.focus {
        Some(Focus::Operation(_)) => servers.all(has_recovered),
        Some(Focus::Server(failed)) if server_thread_failed => {
            has_recovered(failed) && servers.all(has_recovered)
        }
        Some(Focus::Server(failed)) if analysis.has_service() => {
            servers.all(|server| server != failed || has_recovered(server))
        }
        // A damaged log can go unnoticed for long, so any violation may explain a wrong entry.
        Some(Focus::Server(_) | Focus::Mark(_)) | None => false,
    }
}

/// Whether `server` applied a command that entered a log only after `time`.
fn has_applied_command_since(
    analysis: &ServiceAnalysis<'_, '_>,
    server: usize,
    time: Duration,
) -> bool {
    let logs = analysis.applied_logs();
    if let Some(command) = logs.commands_applied_by(server).last() {
        // A later restart may have undone the recovery, as it does if the log is not persisted.
        let restart = analysis.last_restart(server, command.at, analysis.end);
        return restart.is_none() && logs.sent.first_sent(command.digest) > Some(time);
    }
    let commands = || analysis.servers.marks.iter();
    let Some(applied) = commands().rfind(|event| event.server == server && event.is_applied())
    else {
        return false;
    };
    let first_seen =
        commands().find(|event| event.index == applied.index && event.command == applied.command);
    first_seen.is_some_and(|event| !event.is_applied() && event.at > time)
}
