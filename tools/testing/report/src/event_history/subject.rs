//! Chooses the server that a failure is about, and the period in which it went wrong.

use crate::analysis::client_request::ClientRequest;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::explain::progress::Stall;
use crate::explain::trace::MIN_STUCK_OPERATION_TIME;
use crate::partitions::partition_changes;
use record::{Focus, HistoryEntry};
use std::time::Duration;

/// The server whose story a failure tells.
#[derive(Clone, Copy)]
pub(crate) struct Subject {
    pub(crate) server: usize,
    /// The last moment at which the server is known to have been right.
    pub(crate) begin: Duration,
    /// The time of the violation.
    pub(super) end: Duration,
}

impl Subject {
    /// Extends the period to the failure, which the test may have noticed long after the violation.
    pub(super) fn until_failure(self, analysis: &Analysis<'_>) -> Subject {
        let failed_at = analysis.servers.stopped_at.unwrap_or(analysis.end);
        let end = self.end.max(failed_at);
        Subject { end, ..self }
    }

    /// Returns the server on which the cause in `diagnosis` happened, if it happened on one.
    pub(super) fn of_diagnosis(analysis: &Analysis<'_>, diagnosis: &Diagnosis) -> Option<Subject> {
        let server = diagnosis.proof.first()?.server()?;
        let times: Vec<Duration> = diagnosis.proof.iter().map(|entry| entry.time()).collect();
        Subject::of_evidence(analysis, server, &times)
    }

    /// Returns the server that had to take the missing step, from the last step that was seen.
    pub(super) fn of_stall(analysis: &Analysis<'_>, stall: &Stall) -> Option<Subject> {
        let times = stall.evidence.iter().map(|citation| citation.time());
        let times = Vec::from_iter(times.chain([analysis.end]));
        Subject::of_evidence(analysis, stall.server?, &times)
    }

    /// Returns `server`, for the period in which the events at `times` prove a violation.
    pub(super) fn of_evidence(
        analysis: &Analysis<'_>,
        server: usize,
        times: &[Duration],
    ) -> Option<Subject> {
        let end = *times.iter().max()?;
        let begin = match *times.iter().min()? {
            first if first < end => first,
            _ => last_delivery_before(analysis, server, end),
        };
        Some(Subject { server, begin, end })
    }

    /// Returns the server that the test's own complaint is about, if there is one.
    pub(super) fn of_failure(analysis: &Analysis<'_>) -> Option<Subject> {
        let since_last_delivery = |server, before, end| Subject {
            server,
            begin: last_delivery_before(analysis, server, before),
            end,
        };
        let end = analysis.end;
        match analysis.focus {
            Some(Focus::Mark(_)) => {
                let command = analysis.focused_command()?;
                // An apply can be the violation, but a `start` is only the thread's last call.
                let end = if command.is_applied() {
                    command.at
                } else {
                    end
                };
                Some(since_last_delivery(command.server, command.at, end))
            }
            // The last delivery may be the violation itself.
            Some(Focus::Server(server)) => {
                let last = last_delivery_before(analysis, server, Duration::MAX);
                Some(since_last_delivery(server, last, end.max(last)))
            }
            Some(Focus::Operation(_)) | None => {
                let server = match analysis.focused_operation() {
                    Some(operation) if !is_wait_for_servers(analysis, operation) => {
                        find_answering_server(analysis, operation)?
                    }
                    _ => find_stuck_server(analysis)?,
                };
                Some(since_last_delivery(server, end, end))
            }
        }
    }
}

/// Whether the failure may be that `operation` took too long. If a clerk's operation returned or
/// had only just begun, the failure is a wrong result or a panic, and no server held it up.
fn is_wait_for_servers(analysis: &Analysis<'_>, operation: &HistoryEntry) -> bool {
    let call = &operation.call;
    call.what.key().is_none()
        || (operation.ret.is_none() && call.at + MIN_STUCK_OPERATION_TIME <= analysis.end)
}

/// Returns the server whose reply completed `operation`, if that is known.
fn find_answering_server(analysis: &Analysis<'_>, operation: &HistoryEntry) -> Option<usize> {
    let is_answer = |request: &&ClientRequest| {
        analysis.operations[request.operation].id == operation.id
            && request.is_success == Some(true)
    };
    analysis.requests.iter().rfind(is_answer)?.server
}

/// Returns the server that holds up a test that waits. That is one that does not respond, or else
/// the one that is furthest behind, or else the last one to accept a command that none has applied,
/// or else the newest leader.
fn find_stuck_server(analysis: &Analysis<'_>) -> Option<usize> {
    if let Some((server, _)) = analysis.unresponsive {
        return Some(server);
    }
    let servers = servers_expected_to_progress(analysis);
    let last_applied = |server: &&usize| {
        let mut commands = analysis.servers.marks.iter();
        let last = commands.rfind(|event| event.server == **server && event.is_applied());
        last.map(|event| event.index)
    };
    let slowest = servers.iter().min_by_key(last_applied)?;
    let fastest = servers.iter().max_by_key(last_applied)?;
    if last_applied(&slowest) < last_applied(&fastest) {
        return Some(*slowest);
    }
    let mut starts = analysis.servers.marks.iter().filter(|e| !e.is_applied());
    if let Some(start) = starts.next_back()
        && Some(start.index) > last_applied(&fastest)
        && servers.contains(&start.server)
    {
        return Some(start.server);
    }
    let changes = analysis.role_changes().iter();
    let leaders = changes.filter(|change| change.is_leader() && servers.contains(&change.server));
    let newest = leaders.max_by_key(|change| change.term);
    Some(newest.map_or(*slowest, |change| change.server))
}

/// Returns the servers that were expected to make progress when the test ended. Those are the
/// running ones, unless they were cut off from a majority.
fn servers_expected_to_progress(analysis: &Analysis<'_>) -> Vec<usize> {
    let (_, partition) = partition_changes(&analysis.servers)
        .pop()
        .unwrap_or_default();
    let mut groups = partition.into_iter();
    let majority = groups.find(|group| analysis.is_majority(group.len()));
    let mut servers = majority.unwrap_or_else(|| (0..analysis.servers.count).collect());
    servers.retain(|server| {
        analysis
            .incarnations
            .running_at(*server, analysis.end)
            .is_some()
    });
    servers
}

/// Returns when `server` last gave its service an entry or a snapshot before `time`, or zero.
fn last_delivery_before(analysis: &Analysis<'_>, server: usize, time: Duration) -> Duration {
    let events = &analysis.servers;
    let commands = events.marks.iter().filter(|event| event.is_applied());
    let snapshots = events
        .snapshot_transfers
        .iter()
        .filter(|event| event.is_delivered);
    let decoded = events
        .service_events
        .iter()
        .filter(|event| !event.is_encoding);
    commands
        .map(|event| (event.server, event.at))
        .chain(snapshots.map(|event| (event.server, event.at)))
        .chain(decoded.map(|event| (event.server, event.at)))
        .filter(|(owner, at)| *owner == server && *at < time)
        .map(|(_, at)| at)
        .max()
        .unwrap_or_default()
}
