//! Checks what a service received from Raft after the audit restarted it.
//!
//! The recording has a digest of each value that a key/value server decoded or encoded. A restarted
//! server must decode its snapshot, and then the commands that followed it in the real run.

use harness::record::ServiceEvent;
use std::time::Duration;

/// How a restarted service rebuilt its state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplayOutcome {
    /// It applied the first command that its persisted state required.
    BeganCorrectly,
    /// It had no snapshot, and never applied the first command of the log.
    SkippedFirstEntries,
    /// It had a snapshot, and never decoded it.
    SkippedSnapshot,
    /// It restored a snapshot, but never applied the command that follows it.
    SkippedEntriesAfterSnapshot,
    /// The recording does not show what it did.
    Unknown,
}

/// Determines whether a restarted key/value server restored its snapshot and then applied the right
/// command.
///
/// `decoded` has the digests of the values that it decoded after the restart. `real` has the
/// service events of the original run, up to the crash. Call this only after the server has
/// committed a new entry, so that its replay is complete.
pub(super) fn classify_replay(
    real: &[ServiceEvent],
    decoded: &[u64],
    has_snapshot: bool,
) -> ReplayOutcome {
    let Some(first_command) = real.iter().find(|event| !event.is_encoding) else {
        return ReplayOutcome::Unknown;
    };
    if decoded.is_empty() {
        return ReplayOutcome::Unknown;
    }
    if !has_snapshot {
        return if decoded.contains(&first_command.digest) {
            ReplayOutcome::BeganCorrectly
        } else {
            ReplayOutcome::SkippedFirstEntries
        };
    }

    let is_command = |event: &ServiceEvent| event.type_name == first_command.type_name;
    let snapshots: Vec<usize> = (0..real.len())
        .filter(|position| real[*position].is_encoding && !is_command(&real[*position]))
        .collect();
    // A service may use another format than labgob for its snapshots.
    if snapshots.is_empty() {
        return ReplayOutcome::Unknown;
    }
    // Several servers may have encoded the same bytes, and not all at the same index.
    let next_commands: Vec<Option<u64>> = snapshots
        .into_iter()
        .filter(|position| decoded.contains(&real[*position].digest))
        .map(|position| {
            let mut later = real[position + 1..].iter().filter(|e| !e.is_encoding);
            let taken = &real[position];
            let next = later.find(|e| e.server == taken.server && e.thread == taken.thread)?;
            is_command(next).then_some(next.digest)
        })
        .collect();
    if next_commands.is_empty() {
        ReplayOutcome::SkippedSnapshot
    } else if next_commands.iter().flatten().any(|c| decoded.contains(c)) {
        ReplayOutcome::BeganCorrectly
    } else if next_commands.contains(&None) {
        ReplayOutcome::Unknown
    } else {
        ReplayOutcome::SkippedEntriesAfterSnapshot
    }
}

/// Returns the recorded service events up to `time`. The result is empty if the recording has
/// dropped any.
pub(super) fn service_events_until(time: Duration) -> Vec<ServiceEvent> {
    harness::record::with_cluster_events(|events| {
        let events = &events.service_events;
        let is_wanted = |event: &&ServiceEvent| events.dropped() == 0 && event.at <= time;
        events.iter().filter(is_wanted).cloned().collect()
    })
}

/// Returns the digests of the values that `server` has decoded since `time`.
pub(super) fn digests_decoded_since(server: usize, time: Duration) -> Vec<u64> {
    harness::record::with_cluster_events(|events| {
        let events = events.service_events.iter();
        events
            .filter(|event| event.server == server && !event.is_encoding && event.at >= time)
            .map(|event| event.digest)
            .collect()
    })
}

/// Lists the types of the values that `server` has decoded since `time`, in order, as in
/// "1 Store, 4 Op".
pub(super) fn describe_decoded_since(server: usize, time: Duration) -> String {
    let type_names = harness::record::with_cluster_events(|events| {
        let events = events.service_events.iter();
        let decoded = events.filter(|e| e.server == server && !e.is_encoding && e.at >= time);
        Vec::from_iter(decoded.map(ServiceEvent::short_type_name))
    });
    if type_names.is_empty() {
        return "nothing".to_string();
    }
    let runs = type_names.chunk_by(|one, next| one == next);
    let runs = runs.map(|run| format!("{} {}", run.len(), run[0]));
    Vec::from_iter(runs).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const SNAPSHOT: u64 = 100;

    /// Checks `decoded` against a server that applied or encoded the values in `real`.
    fn check(real: &[u64], decoded: &[u64], has_snapshot: bool) -> ReplayOutcome {
        let to_event = |digest: &u64| ServiceEvent {
            at: Duration::ZERO,
            server: 0,
            thread: std::thread::current().id(),
            is_encoding: *digest == SNAPSHOT,
            type_name: if *digest == SNAPSHOT { "State" } else { "Op" },
            digest: *digest,
            file: "",
            line: 0,
        };
        let real: Vec<ServiceEvent> = real.iter().map(to_event).collect();
        classify_replay(&real, decoded, has_snapshot)
    }

    #[test]
    fn replay_without_a_snapshot_begins_with_the_first_command() {
        assert_eq!(
            check(&[1, 2], &[1, 2, 9], false),
            ReplayOutcome::BeganCorrectly
        );
        assert_eq!(
            check(&[1, 2], &[2, 9], false),
            ReplayOutcome::SkippedFirstEntries
        );
        assert_eq!(check(&[1, 2], &[], false), ReplayOutcome::Unknown);
    }

    #[test]
    fn replay_with_a_snapshot_continues_right_after_it() {
        let real = [1, SNAPSHOT, 2, 3];
        let check_real = |decoded| check(&real, decoded, true);
        assert_eq!(check_real(&[SNAPSHOT, 2, 3]), ReplayOutcome::BeganCorrectly);
        assert_eq!(check_real(&[2, 3]), ReplayOutcome::SkippedSnapshot);
        assert_eq!(
            check_real(&[SNAPSHOT, 3]),
            ReplayOutcome::SkippedEntriesAfterSnapshot
        );
    }

    #[test]
    fn ambiguous_snapshots_prove_nothing() {
        // Command 2 changed nothing, so the snapshot may include it.
        let twice = [1, SNAPSHOT, 2, SNAPSHOT, 3];
        assert_eq!(
            check(&twice, &[SNAPSHOT, 3], true),
            ReplayOutcome::BeganCorrectly
        );
        assert_eq!(
            check(&[1, SNAPSHOT], &[SNAPSHOT, 9], true),
            ReplayOutcome::Unknown
        );
        assert_eq!(check(&[1, 2], &[2, 9], true), ReplayOutcome::Unknown);
    }
}
