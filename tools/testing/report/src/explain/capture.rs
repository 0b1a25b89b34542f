//! Takes the [`Recording`] of a whole test.
//!
//! This is outside `analysis`, because the `optimized-checkers` crate never calls it. rustc would
//! still compile the public method there, and optimize all the code that it uses.

use crate::analysis::coverage::Source;
use crate::analysis::recording::Recording;
use crate::explain::client_requests::{Repeats, match_client_requests, tie_start_calls};
use crate::explain::fast_hash::FastHashSet;
use record::{Focus, OutOfScope};
use std::time::Duration;

impl Recording {
    /// Copies and decodes the data of the current test, which passed or failed at time `end`.
    /// `focus` is the operation, command or server that the failure concerns.
    ///
    /// If the test is [out of scope](record::out_of_scope), this copies only what its clients saw.
    pub fn capture(end: Duration, focus: Option<Focus>) -> Recording {
        if let Some(reason) = record::out_of_scope() {
            return Recording::capture_clients(end, focus, reason);
        }
        record::drop_oldest_if_requested();
        record::with_rpcs(|recorded, _| recorded.keep_repeats());
        // The servers may still be running, and would block while the recorder is locked.
        let recorded = &record::with_rpcs(|recorded, _| recorded.clone());
        let servers = record::with_cluster_events(|events| events.clone());
        let operations = record::with_operations(|operations| operations.history());
        let mut recording = Recording::from_recorded(servers, recorded, true);
        let Repeats { is_omitted, counts } = Repeats::find(recorded, &operations);
        recording.requests =
            match_client_requests(recorded, &operations, |number| is_omitted[number]);
        recording.omitted_request_counts = counts;
        if !recorded.has_all_payloads() {
            let first_whole = recorded.iter().find(|rpc| rpc.raw_args().is_some());
            let until = first_whole.map_or(Duration::MAX, |rpc| rpc.sent());
            recording.coverage.add_gap(Source::Requests, until);
        }
        let mut recording = Recording {
            operations,
            steps: record::recorded_steps(),
            test: record::test_info(),
            focus,
            end,
            unresponsive: record::unresponsive_server(),
            ..recording
        };
        if recording.unresponsive.is_some() {
            recording.coverage.add_gap(Source::States, Duration::MAX);
        }
        if recording.has_commands_of_handlers() {
            let coverage = &mut recording.coverage;
            coverage.add_gap(Source::Conversions, Duration::MAX);
        }
        tie_start_calls(&mut recording);
        recording
    }

    /// Records the servers on which the key/value service is waiting for a lock or for `start`.
    pub fn set_locked_out_handlers(&mut self, servers: Vec<usize>) {
        self.locked_out_handlers = servers;
    }

    /// Records whether the machine's delays can explain a lack of progress.
    pub fn set_late(&mut self, is_late: bool) {
        self.is_late = is_late;
    }

    /// Whether a handler decoded a command that none of its server's own threads did. Their
    /// conversions then do not show all that the service received.
    fn has_commands_of_handlers(&self) -> bool {
        let servers = &self.servers;
        let started = FastHashSet::from_iter(servers.start_calls.iter().map(|call| call.digest));
        let events = servers.service_events.iter();
        let seen = FastHashSet::from_iter(events.map(|event| (event.server, event.digest)));
        servers.decoded_values.iter().any(|value| {
            started.contains(&value.digest)
                && !seen.contains(&(value.server, value.digest))
                && self.covers(Source::Conversions, value.at)
        })
    }

    fn capture_clients(end: Duration, focus: Option<Focus>, reason: OutOfScope) -> Recording {
        let mut recording = Recording {
            operations: record::with_operations(|operations| operations.history()),
            test: record::test_info(),
            focus: focus.filter(|focus| matches!(focus, Focus::Operation(_))),
            end,
            out_of_scope: Some(reason),
            ..Recording::default()
        };
        recording.omitted_request_counts = vec![0; recording.operations.len()];
        recording.servers.findings = record::with_cluster_events(|events| events.findings.clone());
        recording
    }
}
