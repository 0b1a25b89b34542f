//! A snapshot of the data that the `record` crate collected during a test.

use super::client_request::ClientRequest;
use super::coverage::{Count, Coverage, Source, TEST_START};
use super::decode::assumptions::Assumption;
use super::decode::{DecodingGap, VoteReader, decode_rpcs};
use super::incarnations::Incarnations;
use super::raft_rpc::RaftRpc;
use record::actions::Steps;
use record::{ClusterEvents, CommandEvent, Focus, HistoryEntry, RecordedRpcs, TestInfo};
use std::time::Duration;

/// Everything that was recorded during a test, with the RPCs decoded.
#[derive(Clone, Default)]
pub struct Recording {
    pub(crate) servers: ClusterEvents,
    pub(crate) incarnations: Incarnations,
    /// The RPCs between servers, in the order in which they were sent.
    pub(crate) rpcs: Vec<RaftRpc>,
    /// Whether the run was too long for `rpcs` to go back to its start, with all contents.
    pub(crate) lacks_early_rpcs: bool,
    pub(crate) coverage: Coverage,
    /// Whether the recognized RPCs mean what they seem to, whatever the others are for. The safety
    /// checkers may then fail a run. Those that argue from the absence of a message also ask
    /// [`covers`](Self::covers).
    pub(crate) can_prove_violations: bool,
    /// The parts of the solution's RPCs that could not be decoded.
    pub(crate) gaps: Vec<DecodingGap>,
    /// The meanings that were inferred from the values in the solution's RPCs.
    pub(crate) assumptions: Vec<Assumption>,
    /// Decodes RequestVote messages that are sent after the recording, if their format is known.
    #[allow(dead_code, reason = "only the `optimized-checkers` crate reads it")]
    pub(crate) vote_reader: Option<VoteReader>,
    pub(crate) vote_layout: Option<record::VoteLayout>,
    /// The clients' operations, in the order in which they were invoked.
    pub(crate) operations: Vec<HistoryEntry>,
    /// The clients' RPCs, in the order in which they were sent.
    pub(crate) requests: Vec<ClientRequest>,
    /// For each operation, the number of its recorded retries that are not in `requests`.
    pub(crate) omitted_request_counts: Vec<usize>,
    /// The actions that were applied to the servers and the network, with their times.
    pub(crate) steps: Steps,
    pub(crate) test: TestInfo,
    /// The operation, command or server that the failure concerns.
    pub(crate) focus: Option<Focus>,
    /// When the test passed or failed.
    pub(crate) end: Duration,
    /// The server whose `get_state()` never returned, and the time of that call.
    pub(crate) unresponsive: Option<(usize, Duration)>,
    /// The servers on which the service was waiting for a lock or for `start` at the end.
    pub(crate) locked_out_handlers: Vec<usize>,
    /// Whether the machine's delays can explain a lack of progress.
    pub(crate) is_late: bool,
    /// Why the servers' events and the RPCs were left out, if they were.
    pub(crate) out_of_scope: Option<record::OutOfScope>,
}

impl Recording {
    /// Calls `f` with a recording that has only the data for the safety checkers, which is the
    /// cluster's events and the RPCs between servers without their commands.
    ///
    /// No other thread may run during this call. Copying the cluster's events would be slow, so
    /// they are taken out of the recorder and put back afterward.
    pub(crate) fn with_server_data<T>(f: impl FnOnce(&Recording) -> T) -> T {
        let servers = record::with_cluster_events(std::mem::take);
        let recording =
            record::with_rpcs(|recorded, _| Recording::from_recorded(servers, recorded, false));
        let result = f(&recording);
        record::with_cluster_events(|servers| *servers = recording.servers);
        result
    }

    /// Decodes the RPCs between servers. The commands of log entries are left empty unless
    /// `with_commands` is set.
    pub(crate) fn from_recorded(
        servers: ClusterEvents,
        recorded: &RecordedRpcs,
        with_commands: bool,
    ) -> Recording {
        let decoded = decode_rpcs(recorded, &servers, with_commands);
        let mut recording = Recording::new(servers, decoded.rpcs, decoded.has_all_rpcs);
        recording.coverage.omits_repeats = recorded.omitted_repeats() > 0;
        let are_kinds_known = recording.covers(Source::RaftRpcs, TEST_START)
            || (decoded.has_all_rpcs && decoded.are_kinds_named);
        // If a request that was guessed to be AppendEntries did not come from its term's leader,
        // either there were two leaders or the guess is wrong.
        let has_two_readings = recording.rpcs.iter().any(|rpc| rpc.contradicts_kind);
        Recording {
            can_prove_violations: are_kinds_known && !has_two_readings,
            gaps: decoded.gaps,
            assumptions: decoded.assumptions,
            vote_reader: decoded.vote_reader,
            vote_layout: decoded.vote_layout,
            ..recording
        }
    }

    /// Creates a recording without client data, and fills in the incarnations of each RPC.
    /// `has_all_rpcs` is whether `rpcs` covers the whole test.
    pub(crate) fn new(
        servers: ClusterEvents,
        mut rpcs: Vec<RaftRpc>,
        has_all_rpcs: bool,
    ) -> Recording {
        let incarnations = Incarnations::new(&servers);
        for rpc in &mut rpcs {
            if rpc.sender_incarnation.is_some() {
                rpc.sender_incarnation = incarnations.running_at(rpc.from, rpc.sent);
            }
            // A request is delivered to the incarnation that was running when it was sent.
            rpc.receiver_incarnation = rpc.answered.and_then(|answered| {
                let receiver = incarnations.running_at(rpc.to, rpc.sent);
                let replied_before_crash =
                    rpc.has_reply || incarnations.running_at(rpc.to, answered) == receiver;
                if replied_before_crash { receiver } else { None }
            });
        }
        Recording {
            lacks_early_rpcs: !has_all_rpcs,
            coverage: Coverage::new(&servers, &rpcs, has_all_rpcs),
            servers,
            incarnations,
            rpcs,
            ..Recording::default()
        }
    }

    /// Whether, from the time `since` on, an event of `source` that is not recorded did not happen.
    pub(crate) fn covers(&self, source: Source, since: Duration) -> bool {
        self.coverage.count(source, since, 0).is_zero()
    }

    /// Whether some of the clients' recorded retries are not in `requests`.
    pub(crate) fn omits_requests(&self) -> bool {
        self.omitted_request_counts.iter().any(|count| *count > 0)
    }

    /// Counts Raft's RPCs that were sent from the time `since` on, and that satisfy `is_match`.
    pub(crate) fn count_rpcs(&self, since: Duration, is_match: impl Fn(&RaftRpc) -> bool) -> Count {
        let matches = self
            .rpcs
            .iter()
            .filter(|rpc| rpc.sent >= since && is_match(rpc));
        self.coverage
            .count(Source::RaftRpcs, since, matches.count())
    }

    /// Returns the recording without the RPCs between servers that were sent before `start`, and
    /// without the operations that had returned by then.
    pub(crate) fn since(&self, start: Duration) -> Recording {
        let mut operations = Vec::new();
        let mut new_positions = Vec::new();
        for operation in &self.operations {
            let is_kept = !operation.ends_before(start);
            new_positions.push(is_kept.then_some(operations.len()));
            if is_kept {
                operations.push(operation.clone());
            }
        }
        let requests = self.requests.iter().filter_map(|request| {
            Some(ClientRequest {
                operation: new_positions[request.operation]?,
                ..request.clone()
            })
        });
        let mut omitted_request_counts = self.omitted_request_counts.clone();
        let mut positions = new_positions.iter();
        omitted_request_counts.retain(|_| positions.next().is_some_and(Option::is_some));
        let mut coverage = self.coverage.clone();
        for source in Source::SERVER_RPCS.into_iter().chain([Source::Requests]) {
            coverage.add_gap(source, start);
        }
        Recording {
            servers: self.servers.clone(),
            incarnations: self.incarnations.clone(),
            locked_out_handlers: self.locked_out_handlers.clone(),
            is_late: self.is_late,
            rpcs: self.rpcs[self.rpcs.partition_point(|rpc| rpc.sent < start)..].to_vec(),
            lacks_early_rpcs: true,
            coverage,
            can_prove_violations: false,
            gaps: self.gaps.clone(),
            assumptions: self.assumptions.clone(),
            vote_reader: self.vote_reader.clone(),
            vote_layout: self.vote_layout.clone(),
            operations,
            requests: requests.collect(),
            omitted_request_counts,
            steps: self.steps.clone(),
            test: self.test.clone(),
            ..*self
        }
    }

    /// Returns the RPC with this number, unless it is not between servers or was too old to decode.
    pub(crate) fn rpc(&self, number: usize) -> Option<&RaftRpc> {
        let position = self
            .rpcs
            .binary_search_by_key(&number, |rpc| rpc.number)
            .ok()?;
        Some(&self.rpcs[position])
    }

    /// Iterates over the requests that running leaders sent.
    pub(crate) fn leader_requests(&self) -> impl DoubleEndedIterator<Item = &RaftRpc> {
        let rpcs = self.rpcs.iter();
        rpcs.filter(|rpc| rpc.is_from_leader() && rpc.sender_incarnation.is_some())
    }

    /// Returns the operation that the failure concerns, if there is one.
    pub(crate) fn focused_operation(&self) -> Option<&HistoryEntry> {
        let mut operations = self.operations.iter();
        operations.find(|operation| self.focus == Some(Focus::Operation(operation.id)))
    }

    /// Returns the start or apply that the failure concerns, if there is one.
    pub(crate) fn focused_command(&self) -> Option<&CommandEvent> {
        let mut commands = self.servers.marks.iter();
        commands.find(|event| self.focus == Some(Focus::Mark(event.id)))
    }

    /// Whether the cluster was still running at `time`. Afterward, a killed server may report
    /// anything, and the hunt's audit starts other servers with the same numbers.
    pub(crate) fn is_before_shutdown(&self, time: Duration) -> bool {
        self.servers.stopped_at.is_none_or(|stopped| time < stopped)
    }

    /// Whether `count` servers are a majority of the cluster.
    pub(crate) fn is_majority(&self, count: usize) -> bool {
        2 * count > self.servers.count
    }

    /// Whether `operation` writes the text that the test found missing or duplicated.
    pub(crate) fn writes_reported_value(&self, operation: &HistoryEntry) -> bool {
        let text = self.test.sought.as_str();
        !text.is_empty() && operation.call.what.written_value() == Some(text)
    }
}
