//! Encodes the RPCs of a test for the failure report. `js/rpc_table.js` decodes them.
//!
//! A test can have hundreds of thousands of RPCs. To keep the report small, they are stored as one
//! flat array of numbers, and only the RPCs closest to the failure include their payloads.

use super::lanes::{server_lane_name, to_micros};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::partitions::SAME_EVENT_WINDOW;
use labrpc::Failure;
use record::{ClusterEvents, LifecycleEvent, RecordedRpcs, Rpc, Sender};
use serde::Serialize;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

/// The maximum total size of the formatted requests and replies in a report.
const MAX_PAYLOAD_TEXT_BYTES: usize = 6 << 20;

/// The approximate size of the JSON syntax around one RPC's payloads.
const PAYLOAD_JSON_OVERHEAD_BYTES: usize = 40;

/// The value in a table cell for a stage that the RPC never reached, or for an unknown receiver.
const MISSING_VALUE: i64 = -1;

/// The numbers in a row. `sent` counts from the previous RPC, and the later stages from `sent`. A
/// property with few distinct values takes less space as a field of [`RpcOutcome`].
const COLUMNS: &[&str] = &[
    "from", "to", "method", "sent", "arrived", "answered", "ended", "outcome",
];

/// All RPCs of a test, in the form that the report's script reads.
#[derive(Serialize)]
pub(super) struct RpcTable {
    /// A flat JSON array with one row of numbers for each RPC, in the order in which they were
    /// sent. It goes into its own script element.
    #[serde(skip)]
    pub(super) rows_json: String,
    /// The names of the numbers in a row.
    columns: &'static [&'static str],
    /// The lane names that the `from` and `to` columns refer to.
    #[serde(rename = "parties")]
    endpoints: Vec<String>,
    /// Those of `endpoints` that are clients.
    #[serde(skip)]
    pub(super) clients: Vec<String>,
    /// The names that the `method` column refers to.
    methods: Vec<String>,
    /// The values that the `outcome` column refers to.
    outcomes: Vec<RpcOutcome>,
    /// The recording's ID for the RPC with number 0. Steps name an RPC by its ID.
    #[serde(rename = "firstId")]
    first_id: u64,
    /// The ID of each RPC, or nothing if the IDs are consecutive.
    ids: Vec<u64>,
    /// The number of the RPC that `payloads` starts with.
    #[serde(rename = "first")]
    first_with_payloads: usize,
    #[serde(rename = "contents")]
    payloads: VecDeque<RpcPayloads>,
    /// The number of each vote request, with its term if that is known.
    votes: Vec<(usize, Option<u64>)>,
    /// The name by which a step refers to each request. Only `make play` has them.
    #[serde(rename = "requestNames")]
    request_names: Vec<String>,
}

/// How an RPC ended. Many RPCs share the same outcome, so each distinct one is stored once.
#[derive(PartialEq, Eq, Hash, Serialize)]
struct RpcOutcome {
    /// An explanation for the details pane. Empty if the RPC completed normally.
    #[serde(rename = "what")]
    description: String,
    /// Whether the request or the reply was not delivered.
    failed: bool,
    /// Whether the network lost the request or the reply on a link that was working.
    dropped: bool,
    /// Whether the caller received the reply.
    replied: bool,
    /// Whether the request is a heartbeat, which the timeline hides by default.
    heartbeat: bool,
    /// The RPC's name in the Raft paper, or `None` if it was not recognized.
    kind: Option<&'static str>,
    /// The reply's `voteGranted` or `success`, if it was recognized.
    granted: Option<bool>,
    /// The number of entries in an AppendEntries request, if it is known.
    entries: Option<u64>,
    /// The term in the request, if it was recognized.
    term: Option<u64>,
    /// The term in the reply, if it was recognized.
    #[serde(rename = "replyTerm")]
    reply_term: Option<u64>,
}

/// An RPC's request and reply, formatted for display. Either is `None` if it was not recorded.
#[derive(Serialize)]
struct RpcPayloads {
    args: Option<String>,
    reply: Option<String>,
    /// The log index that the report highlights when this RPC is selected.
    index: Option<u64>,
}

impl RpcTable {
    /// Encodes all recorded RPCs. Payloads are included for those sent around `focus_time`, but not
    /// before `start`.
    pub(super) fn new(
        rpcs: &RecordedRpcs,
        analysis: &Analysis<'_>,
        focus_time: Duration,
        start: Duration,
    ) -> RpcTable {
        let mut endpoints = Endpoints::default();
        // Each distinct outcome, with its index in `RpcTable::outcomes`.
        let mut outcomes: HashMap<RpcOutcome, usize> = HashMap::new();
        let mut rows_json = "[".to_string();
        let mut previous_sent = 0;
        let mut decoded_rpcs = &analysis.rpcs[..];
        // Most RPCs of a long test completed normally and were not decoded, and share one outcome.
        let mut plain_outcome = None;
        for (number, rpc) in rpcs.iter().enumerate() {
            let from = match &rpc.sender {
                Sender::Server(server) | Sender::Crashed(server) => endpoints.of_server(*server),
                Sender::Client(name) => endpoints.of_client(name),
            };
            let to = match rpc.server {
                Some(server) => endpoints.of_server(server.into()),
                None => MISSING_VALUE,
            };
            let mut intern = |decoded| {
                let outcome = RpcOutcome::new(rpc, decoded, &analysis.servers);
                let next_index = outcomes.len();
                *outcomes.entry(outcome).or_insert(next_index)
            };
            let outcome = match decoded_rpcs {
                [decoded, later @ ..] if decoded.number == number => {
                    decoded_rpcs = later;
                    intern(Some(decoded))
                }
                _ if is_normal(rpc) => *plain_outcome.get_or_insert_with(|| intern(None)),
                _ => intern(None),
            };
            let sent = to_micros(rpc.sent());
            let micros_after_sent = |time: Option<Duration>| match time {
                Some(time) => (to_micros(time) - sent) as i64,
                None => MISSING_VALUE,
            };
            // Unlike `write!`, `format!` runs only optimized code of the standard library.
            rows_json += &format!(
                "{from},{to},{},{},{},{},{},{outcome},",
                rpc.method,
                sent - previous_sent,
                micros_after_sent(rpc.arrived()),
                micros_after_sent(rpc.answered()),
                micros_after_sent(rpc.ended()),
            );
            previous_sent = sent;
        }
        rows_json.truncate(rows_json.trim_end_matches(',').len());
        rows_json.push(']');
        let mut outcomes = Vec::from_iter(outcomes);
        outcomes.sort_by_key(|(_, index)| *index);

        let (first_with_payloads, payloads) = payloads_around(rpcs, analysis, focus_time, start);
        let votes = analysis
            .rpcs
            .iter()
            .filter(|rpc| matches!(rpc.kind, RpcKind::Vote | RpcKind::PreVote))
            .map(|rpc| (rpc.number, rpc.term))
            .collect();
        RpcTable {
            rows_json,
            columns: COLUMNS,
            endpoints: endpoints.names,
            clients: endpoints.clients.into_keys().map(String::from).collect(),
            methods: rpcs
                .methods
                .iter()
                .map(|method| method.name.clone())
                .collect(),
            outcomes: outcomes.into_iter().map(|(outcome, _)| outcome).collect(),
            first_id: rpcs.dropped(),
            ids: match rpcs.omitted_repeats() {
                0 => Vec::new(),
                _ => rpcs.iter().map(|rpc| rpc.id()).collect(),
            },
            first_with_payloads,
            payloads,
            votes,
            request_names: Vec::new(),
        }
    }

    /// Adds the names of all requests, unless some are no longer in the recording.
    pub(super) fn add_request_names(&mut self, rpcs: &RecordedRpcs) {
        if rpcs.has_all_payloads() && rpcs.omitted_repeats() == 0 {
            self.request_names = rpcs.iter().map(|rpc| rpcs.request_name(rpc)).collect();
        }
    }
}

impl RpcOutcome {
    fn new(rpc: &Rpc, decoded: Option<&RaftRpc>, cluster: &ClusterEvents) -> RpcOutcome {
        let mut description = String::new();
        if let Some(to) = rpc.server
            && !is_normal(rpc)
        {
            let from = match &rpc.sender {
                Sender::Server(server) | Sender::Crashed(server) => server_lane_name(*server),
                Sender::Client(name) => name.to_string(),
            };
            description = describe_outcome(rpc, &from, &server_lane_name(to.into()), cluster);
        }
        RpcOutcome {
            description,
            failed: rpc.server.is_some() && rpc.failure.is_some(),
            dropped: matches!(rpc.failure, Some(Failure::RequestLost | Failure::ReplyLost)),
            replied: rpc.has_reply,
            heartbeat: decoded.is_some_and(|decoded| decoded.is_heartbeat()),
            kind: decoded
                .filter(|decoded| decoded.kind != RpcKind::Unknown)
                .map(|decoded| decoded.kind.name()),
            granted: decoded.and_then(|decoded| decoded.is_granted),
            entries: decoded.and_then(|decoded| decoded.entry_count),
            term: decoded.and_then(|decoded| decoded.term),
            reply_term: decoded.and_then(|decoded| decoded.reply_term),
        }
    }
}

/// Whether the caller got its reply without any fault of the network.
fn is_normal(rpc: &Rpc) -> bool {
    rpc.has_reply && rpc.failure.is_none() && !rpc.is_held_back
}

/// Assigns consecutive indexes to the lanes of senders and receivers.
#[derive(Default)]
struct Endpoints<'a> {
    names: Vec<String>,
    servers: Vec<Option<i64>>,
    clients: BTreeMap<&'a str, i64>,
}

impl<'a> Endpoints<'a> {
    fn of_server(&mut self, server: usize) -> i64 {
        if self.servers.len() <= server {
            self.servers.resize(server + 1, None);
        }
        *self.servers[server].get_or_insert_with(|| {
            self.names.push(server_lane_name(server));
            self.names.len() as i64 - 1
        })
    }

    fn of_client(&mut self, name: &'a str) -> i64 {
        *self.clients.entry(name).or_insert_with(|| {
            self.names.push(name.to_string());
            self.names.len() as i64 - 1
        })
    }
}

/// Explains how an RPC ended, or returns an empty string if it completed normally. `from` and `to`
/// are the names of its sender and receiver.
fn describe_outcome(rpc: &Rpc, from: &str, to: &str, cluster: &ClusterEvents) -> String {
    let mut text = match rpc.failure {
        Some(failure) => format!(
            "\u{2717} {}",
            describe_failure(failure, rpc, from, to, cluster)
        ),
        None if rpc.has_reply => String::new(),
        None => match (rpc.arrived(), rpc.answered(), rpc.ended()) {
            (_, Some(_), None) => "The reply was in flight when the test ended.".to_string(),
            (Some(_), None, _) => {
                format!("\u{2717} Its handler on {to} had not returned when the test ended.")
            }
            (None, None, None) => "The request was in flight when the test ended.".to_string(),
            (_, Some(_), Some(_)) | (None, None, Some(_)) => String::new(),
        },
    };
    if rpc.is_held_back {
        if !text.is_empty() {
            text.push(' ');
        }
        text.push_str("Long reordering delayed the reply.");
    }
    text
}

fn describe_failure(
    failure: Failure,
    rpc: &Rpc,
    from: &str,
    to: &str,
    cluster: &ClusterEvents,
) -> String {
    match failure {
        Failure::Disconnected => format!("Not delivered: {from} was disconnected from {to}."),
        Failure::NoServer => format!("{to} was down."),
        Failure::RequestLost => "The network lost the request.".to_string(),
        Failure::ReplyLost => format!(
            "The network lost the reply. The request was handled by {to}, but {from} cannot know \
             that."
        ),
        Failure::CutOff => describe_cut_off(rpc, from, to, cluster),
    }
}

/// Explains why a call returned without a reply after its request had been sent.
fn describe_cut_off(rpc: &Rpc, from: &str, to: &str, cluster: &ClusterEvents) -> String {
    let happened_during_call = |stage: Option<Duration>| {
        stage.is_some_and(|time| rpc.ended().is_none_or(|ended| time <= ended))
    };
    let reason = match find_interrupting_crash(rpc, cluster) {
        Some(crash) => {
            let seconds = crash.at.as_secs_f64();
            format!("server {} crashed at {seconds:.6} s", crash.server)
        }
        None if !happened_during_call(rpc.arrived()) => {
            return format!("{from} gave up on the request before {to} received it.");
        }
        None => format!("{from} and {to} were disconnected from each other"),
    };
    if happened_during_call(rpc.answered()) {
        format!("The reply was cut off: {reason}.")
    } else {
        format!("Cut off while {to} handled it: {reason}.")
    }
}

/// Finds a crash of the sender or the receiver between the request and the end of its handling.
fn find_interrupting_crash<'a>(
    rpc: &Rpc,
    cluster: &'a ClusterEvents,
) -> Option<&'a LifecycleEvent> {
    let sender = match rpc.sender {
        Sender::Server(server) | Sender::Crashed(server) => Some(server),
        Sender::Client(_) => None,
    };
    let participants = [rpc.server.map(usize::from), sender];
    let handled_or_ended = rpc.answered().into_iter().chain(rpc.ended()).min();
    let latest = handled_or_ended.map_or(Duration::MAX, |time| time + SAME_EVENT_WINDOW);
    cluster.lives.iter().find(|event| {
        !event.is_up
            && participants.contains(&Some(event.server))
            && (rpc.sent()..=latest).contains(&event.at)
    })
}

/// Formats the payloads of the RPCs that were sent closest to `time` and not before `start`, until
/// the size limit is reached. Returns the number of the first of them, and their payloads in order.
fn payloads_around(
    recorded: &RecordedRpcs,
    analysis: &Analysis<'_>,
    time: Duration,
    start: Duration,
) -> (usize, VecDeque<RpcPayloads>) {
    let rpcs: Vec<&Rpc> = recorded.iter().collect();
    let distance = |number: usize| {
        rpcs.get(number)
            .map_or(Duration::MAX, |rpc| rpc.sent().abs_diff(time))
    };
    let mut first = rpcs.partition_point(|rpc| rpc.sent() <= time);
    let lowest = rpcs[..first].partition_point(|rpc| rpc.sent() < start);
    let mut window = VecDeque::new();
    let mut total_bytes = 0;
    while total_bytes < MAX_PAYLOAD_TEXT_BYTES && window.len() < rpcs.len() - lowest {
        // Grow the window on the side whose next RPC is closer to `time`.
        let next = first + window.len();
        let grows_backward = first > lowest && distance(first - 1) <= distance(next);
        let number = if grows_backward { first - 1 } else { next };
        let payloads = RpcPayloads {
            args: recorded.describe_args(rpcs[number]),
            reply: recorded.describe_reply(rpcs[number]),
            index: highlighted_log_index(analysis, number),
        };
        total_bytes += PAYLOAD_JSON_OVERHEAD_BYTES
            + payloads.args.as_ref().map_or(0, String::len)
            + payloads.reply.as_ref().map_or(0, String::len);
        if grows_backward {
            first -= 1;
            window.push_front(payloads);
        } else {
            window.push_back(payloads);
        }
    }
    (first, window)
}

/// Returns the index of the first new entry for AppendEntries, and the last log index or last
/// included index for the other Raft RPCs.
fn highlighted_log_index(analysis: &Analysis<'_>, rpc_number: usize) -> Option<u64> {
    let rpc = analysis.rpc(rpc_number)?;
    let index = rpc.index?;
    Some(if rpc.kind == RpcKind::Append {
        index + 1
    } else {
        index
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use labrpc::Step;

    #[test]
    fn outcome_names_the_crash_that_cut_off_an_rpc() {
        let ms = Duration::from_millis;
        let mut rpcs = RecordedRpcs::default();
        rpcs.register_endpoint("0 to 1", Sender::Server(0));
        let id = rpcs.record_request(ms(10), "0 to 1", Some(1), "Raft.X", &[], None);
        rpcs.record_progress(ms(11), id, Step::Arrives);
        rpcs.record_progress(ms(20), id, Step::Fails(Failure::CutOff));
        rpcs.record_progress(ms(21), id, Step::Ends(false));
        let rpc = rpcs.iter().next().unwrap();
        let outcome_with_crash = |crash_ms, server| {
            let mut cluster = ClusterEvents::default();
            cluster.record_lifecycle(Duration::ZERO, server, true);
            cluster.record_lifecycle(ms(crash_ms), server, false);
            describe_outcome(rpc, "server 0", "server 1", &cluster)
        };

        let prefix = "\u{2717} Cut off while server 1 handled it: server";
        assert_eq!(
            outcome_with_crash(20, 1),
            format!("{prefix} 1 crashed at 0.020000 s.")
        );
        assert_eq!(
            outcome_with_crash(15, 0),
            format!("{prefix} 0 crashed at 0.015000 s.")
        );
        // These crashes hit another server, or happen before or after the RPC.
        for (crash_ms, server) in [(20, 2), (9, 1), (30, 0)] {
            assert_eq!(
                outcome_with_crash(crash_ms, server),
                format!("{prefix} 0 and server 1 were disconnected from each other.")
            );
        }
    }
}
