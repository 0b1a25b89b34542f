//! Builds the lanes of the timeline: one for the network, one for the RPC counts, and one for each
//! client and server. The report's script draws them.

use super::connectivity::{Connectivity, connectivity_changes};
use crate::analysis::facts::Role;
use crate::analysis::inference::Analysis;
use crate::explain::client_requests;
use crate::report_input::ReportInput;
use line_formats::{LogLine, LogSource};
use record::{CommandStage, Focus, NetworkFaults, OpKind};
use serde::{Serialize, Serializer};
use std::collections::BTreeMap;
use std::time::Duration;

/// A row of the timeline.
#[derive(Serialize)]
pub(super) struct Lane {
    kind: LaneKind,
    name: String,
    /// Sorted by start time.
    items: Vec<Item>,
}

/// The kinds of lanes, in their order from top to bottom.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum LaneKind {
    Network,
    /// A histogram of the RPCs. The script draws it from the RPC table, so it has no items.
    Messages,
    Client,
    Server,
    /// The debug log of threads that belong to no known client or server.
    #[serde(rename = "client")]
    Other,
}

/// Identifies a lane, and sorts lanes by kind and then by name. A trailing number in the name is
/// compared numerically, so that "client 2" precedes "client 10".
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LaneKey {
    kind: LaneKind,
    name_prefix: String,
    name_number: u64,
    name: String,
}

impl LaneKey {
    fn new(kind: LaneKind, name: &str) -> LaneKey {
        let prefix = name.trim_end_matches(|c: char| c.is_ascii_digit());
        LaneKey {
            kind,
            name_prefix: prefix.to_string(),
            name_number: name[prefix.len()..].parse().unwrap_or(0),
            name: name.to_string(),
        }
    }

    fn for_server(server: usize) -> LaneKey {
        LaneKey::new(LaneKind::Server, &server_lane_name(server))
    }
}

/// An event or a period on a lane. The script gets all times in microseconds since the test
/// began.
#[derive(Serialize)]
struct Item {
    /// When the item begins. The time stays exact until it is serialized, because a server's status
    /// can change twice within a microsecond.
    #[serde(rename = "t", serialize_with = "serialize_micros")]
    start: Duration,
    /// `None` if the item is an instant.
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<u64>,
    /// If the item changes a server's status, the time of the next such change. The script draws
    /// the period in between as a band.
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<u64>,
    #[serde(rename = "what")]
    description: String,
    #[serde(flatten)]
    kind: ItemKind,
}

/// The kind of an [`Item`], with the fields that are specific to it.
#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum ItemKind {
    /// A client operation.
    Operation {
        id: u64,
        result: String,
        pending: bool,
        /// The verb, the key and any written value of a key/value operation.
        #[serde(skip_serializing_if = "Option::is_none")]
        words: Option<Vec<String>>,
        /// The numbers of the RPCs that the client sent for this operation.
        rpcs: Vec<usize>,
        /// The number of the RPC whose reply completed the operation.
        #[serde(rename = "answer", skip_serializing_if = "Option::is_none")]
        final_rpc: Option<usize>,
    },
    /// A server's `start` accepted a command at this log index.
    #[serde(rename = "start")]
    CommandStarted { id: u64, index: u64 },
    /// A server applied the command at this log index.
    #[serde(rename = "apply")]
    CommandApplied { id: u64, index: u64 },
    #[serde(rename = "up")]
    ServerStarted,
    #[serde(rename = "down")]
    ServerCrashed,
    /// A server's term or role changed.
    #[serde(rename = "state")]
    RoleChange {
        term: u64,
        #[serde(rename = "leads")]
        is_leader: bool,
        /// `None` if the server is either a follower or a candidate.
        role: Option<&'static str>,
        /// Whether the state is known only from RPCs, because polling had stopped.
        #[serde(rename = "hearsay")]
        is_inferred: bool,
    },
    /// All threads of a server are paused.
    Pause,
    /// From this time on, a server's term and role could not be polled.
    #[serde(rename = "silent")]
    StateUnknown {
        /// The text on the band, which gives the reason.
        #[serde(rename = "unknown")]
        label: &'static str,
    },
    /// A period with one setting of the network's faults.
    #[serde(rename = "mode")]
    NetworkMode {
        #[serde(rename = "bad")]
        has_faults: bool,
    },
    /// A period with one partitioning of the network.
    #[serde(rename = "groups")]
    Partition {
        /// Each server's group, as a letter or "alone", or `None` for a server that is down. The
        /// list itself is `None` if all servers are connected.
        #[serde(rename = "letters")]
        group_labels: Option<Vec<Option<String>>>,
        /// The links within a group that carry no requests, as pairs of sender and receiver.
        blocked: Vec<(usize, usize)>,
    },
    /// A line of the debug log.
    #[serde(rename = "line")]
    LogLine {
        topic: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        level: Option<String>,
    },
    /// The failure itself. It gets an item only if its focus is not already an item.
    Failure,
}

impl Item {
    fn new(at: Duration, description: impl Into<String>, kind: ItemKind) -> Item {
        Item {
            start: at,
            end: None,
            until: None,
            description: description.into(),
            kind,
        }
    }

    fn ending_at(self, end: Duration) -> Item {
        Item {
            end: Some(to_micros(end)),
            ..self
        }
    }
}

pub(super) fn to_micros(time: Duration) -> u64 {
    time.as_micros() as u64
}

fn serialize_micros<S: Serializer>(time: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_u64(to_micros(*time))
}

pub(super) fn server_lane_name(server: usize) -> String {
    format!("server {server}")
}

/// Builds all lanes, in their order from top to bottom.
pub(super) fn build_lanes<'a>(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    log_lines: impl Iterator<Item = &'a LogLine>,
    rpc_clients: &[String],
) -> Vec<Lane> {
    let server_count = analysis.servers.count;
    let mut lanes: BTreeMap<LaneKey, Vec<Item>> = BTreeMap::new();
    let mut add_items =
        |lane: LaneKey, items: Vec<Item>| lanes.entry(lane).or_default().extend(items);

    if server_count > 0 {
        add_items(
            LaneKey::new(LaneKind::Network, "network"),
            network_items(analysis),
        );
    }
    if !rpc_clients.is_empty() || !analysis.rpcs.is_empty() {
        add_items(LaneKey::new(LaneKind::Messages, "messages"), Vec::new());
    }
    // A client that sent an RPC needs a lane for the arrow, even if it has no operations.
    for client in rpc_clients {
        add_items(LaneKey::new(LaneKind::Client, client), Vec::new());
    }
    for (client, items) in operation_items(analysis) {
        add_items(LaneKey::new(LaneKind::Client, client), items);
    }
    for server in 0..server_count {
        add_items(LaneKey::for_server(server), server_items(analysis, server));
    }
    for line in log_lines {
        let lane = match &line.who {
            LogSource::Server(server) if *server < server_count => LaneKey::for_server(*server),
            LogSource::Client(name) => LaneKey::new(LaneKind::Client, name),
            LogSource::Server(_) | LogSource::Other => LaneKey::new(LaneKind::Other, "other log"),
        };
        let kind = ItemKind::LogLine {
            topic: line.topic.clone(),
            level: line.level.map(|level| level.to_string()),
        };
        add_items(lane, vec![Item::new(line.at, &line.text, kind)]);
    }
    if input.has_failed
        && let Some(lane) = failure_item_lane(analysis)
    {
        let first_line = input.message.lines().next().unwrap_or_default();
        add_items(
            lane,
            vec![Item::new(analysis.end, first_line, ItemKind::Failure)],
        );
    }

    let mut sorted_lanes = Vec::new();
    for (LaneKey { kind, name, .. }, mut items) in lanes {
        items.sort_by_key(|item| to_micros(item.start));
        sorted_lanes.push(Lane { kind, name, items });
    }
    sorted_lanes
}

/// Returns the lane that gets an item for the failure, or `None` if the focus is already an item.
/// If the focus is unknown, the item is put on a lane called "test".
fn failure_item_lane(analysis: &Analysis<'_>) -> Option<LaneKey> {
    let server_count = analysis.servers.count;
    match analysis.focus {
        Some(Focus::Operation(_)) if analysis.focused_operation().is_some() => None,
        Some(Focus::Mark(_)) if analysis.focused_command().is_some() => None,
        Some(Focus::Server(server)) if server < server_count => Some(LaneKey::for_server(server)),
        _ => Some(LaneKey::new(LaneKind::Client, "test")),
    }
}

/// Returns an item for each client operation, grouped by the name of its client.
fn operation_items<'a>(analysis: &'a Analysis<'_>) -> BTreeMap<&'a str, Vec<Item>> {
    let mut requests_by_operation = vec![Vec::new(); analysis.operations.len()];
    for request in &analysis.requests {
        requests_by_operation[request.operation].push(request);
    }
    let mut items: BTreeMap<&str, Vec<Item>> = BTreeMap::new();
    for (operation, requests) in analysis.operations.iter().zip(requests_by_operation) {
        let pending = operation.ret.is_none();
        let (result, end) = operation
            .ret
            .clone()
            .unwrap_or((String::new(), analysis.end));
        let final_request = if pending {
            None
        } else {
            client_requests::final_request(&requests, end)
        };
        let kind = ItemKind::Operation {
            id: operation.id,
            result,
            pending,
            words: operation_words(&operation.call.what),
            rpcs: requests.iter().map(|request| request.number).collect(),
            final_rpc: final_request.map(|request| request.number),
        };
        let call = &operation.call;
        let item = Item::new(call.at, call.what.to_string(), kind).ending_at(end);
        items.entry(&call.who).or_default().push(item);
    }
    items
}

fn operation_words(operation: &OpKind) -> Option<Vec<String>> {
    Some(match operation {
        OpKind::Get(key) => vec!["get".to_string(), key.clone()],
        OpKind::Put(key, value) => vec!["put".to_string(), key.clone(), value.clone()],
        OpKind::Append(key, value) => vec!["append".to_string(), key.clone(), value.clone()],
        OpKind::Other(_) => return None,
    })
}

/// Returns the items on a server's lane, except for the lines of the debug log.
fn server_items(analysis: &Analysis<'_>, server: usize) -> Vec<Item> {
    let cluster = &analysis.servers;
    let mut items = server_status_items(analysis, server);
    for event in cluster.marks.iter().filter(|event| event.server == server) {
        let id = event.id;
        let index = event.index;
        let kind = match event.step {
            CommandStage::Started(_) => ItemKind::CommandStarted { id, index },
            CommandStage::Applied => ItemKind::CommandApplied { id, index },
        };
        items.push(Item::new(event.since, event.to_string(), kind).ending_at(event.at));
    }
    for pause in cluster.pauses.iter().filter(|pause| pause.server == server) {
        let end = pause.until.min(analysis.end);
        items.push(Item::new(pause.from, "is paused", ItemKind::Pause).ending_at(end));
    }
    items
}

/// Returns the items that are drawn as bands: a server's starts, crashes, terms and roles.
fn server_status_items(analysis: &Analysis<'_>, server: usize) -> Vec<Item> {
    let mut items = Vec::new();
    let lifecycle_events = analysis.servers.lives.iter();
    for event in lifecycle_events.filter(|event| event.server == server) {
        items.push(if event.is_up {
            Item::new(event.at, "starts", ItemKind::ServerStarted)
        } else {
            Item::new(event.at, "crashes", ItemKind::ServerCrashed)
        });
    }

    // Servers are polled one after another, so one unresponsive server stops all polling.
    let is_unresponsive = analysis
        .unresponsive
        .is_some_and(|(stuck, _)| stuck == server);
    if let Some((stuck_server, since)) = analysis.unresponsive {
        items.push(if is_unresponsive {
            let label = "unknown: does not answer";
            Item::new(
                since,
                "stops answering get_state()",
                ItemKind::StateUnknown { label },
            )
        } else {
            let label = "unknown: not polled";
            let description =
                format!("is no longer polled, because server {stuck_server} does not answer");
            Item::new(since, description, ItemKind::StateUnknown { label })
        });
    }

    let role_changes = analysis.role_changes().iter();
    for change in role_changes.filter(|change| change.server == server) {
        let kind = ItemKind::RoleChange {
            term: change.term,
            is_leader: change.is_leader(),
            role: match change.role {
                Role::Leader => Some("leader"),
                Role::Candidate => Some("candidate"),
                Role::Follower => Some("follower"),
                Role::NonLeader => None,
            },
            is_inferred: analysis
                .unresponsive
                .is_some_and(|(_, since)| change.at >= since),
        };
        items.push(Item::new(change.at, change.describe(), kind));
    }

    items.sort_by_key(|item| item.start);
    let mut next_change = to_micros(analysis.end);
    for item in items.iter_mut().rev() {
        // An unresponsive server's messages may be stale, so a state inferred from them gets no
        // band.
        let is_inferred = matches!(
            item.kind,
            ItemKind::RoleChange {
                is_inferred: true,
                ..
            }
        );
        if !(is_unresponsive && is_inferred) {
            item.until = Some(next_change);
            next_change = to_micros(item.start);
        }
    }
    items
}

/// Returns the items on the network's lane: a row of fault settings and a row of partitions.
fn network_items(analysis: &Analysis<'_>) -> Vec<Item> {
    let cluster = &analysis.servers;
    let mut modes: Vec<Item> = cluster
        .networks
        .iter()
        .map(|(at, faults)| network_mode_item(*at, *faults))
        .collect();
    let mut partitions: Vec<Item> = connectivity_changes(cluster)
        .into_iter()
        .map(|(at, connectivity)| partition_item(at, connectivity, cluster.count))
        .collect();
    extend_each_to_next(&mut modes, analysis.end);
    extend_each_to_next(&mut partitions, analysis.end);
    modes.append(&mut partitions);
    modes
}

fn network_mode_item(at: Duration, faults: NetworkFaults) -> Item {
    let description = match (faults.is_unreliable, faults.reorders) {
        (false, false) => "reliable",
        (false, true) => "reliable, long reordering",
        (true, false) => "unreliable",
        (true, true) => "unreliable, long reordering",
    };
    let has_faults = faults.is_unreliable || faults.reorders;
    Item::new(at, description, ItemKind::NetworkMode { has_faults })
}

fn partition_item(at: Duration, connectivity: Connectivity, server_count: usize) -> Item {
    let description = connectivity.describe();
    let Connectivity { groups, blocked } = connectivity;
    let group_label = |server: usize| {
        let index = groups.iter().position(|group| group.contains(&server))?;
        Some(if groups[index].len() == 1 {
            "alone".to_string()
        } else {
            char::from(b'A' + index as u8).to_string()
        })
    };
    let group_labels = (!groups.is_empty()).then(|| (0..server_count).map(group_label).collect());
    Item::new(
        at,
        description,
        ItemKind::Partition {
            group_labels,
            blocked,
        },
    )
}

/// Makes each item end where the next one starts, and the last one at `test_end`.
fn extend_each_to_next(items: &mut [Item], test_end: Duration) {
    let mut next_start = to_micros(test_end);
    for item in items.iter_mut().rev() {
        item.end = Some(next_start);
        next_start = to_micros(item.start);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::recording::Recording;
    use crate::analysis::test_fixtures::recording_from_script;

    /// A nanosecond after server 0 is seen as the leader in [`recording_with_a_leader`].
    const JUST_AFTER_THE_POLL: Duration = Duration::from_nanos(10_000_001);

    fn recording_with_a_leader() -> Recording {
        recording_from_script("10 state 0 1 leader; 2000 test fails")
    }

    /// Returns the description of the band that is drawn for server 0 when the test ends.
    fn last_band(recording: &Recording) -> String {
        let items = server_status_items(&Analysis::new(recording), 0);
        let end = Some(to_micros(recording.end));
        let band = items.into_iter().find(|item| item.until == end);
        band.unwrap().description
    }

    #[test]
    fn crash_within_a_microsecond_of_a_poll_ends_the_role() {
        let mut recording = recording_with_a_leader();
        let servers = &mut recording.servers;
        servers.record_lifecycle(JUST_AFTER_THE_POLL, 0, false);
        assert_eq!(last_band(&recording), "crashes");
    }

    #[test]
    fn hang_within_a_microsecond_of_a_poll_ends_the_role() {
        let mut recording = recording_with_a_leader();
        recording.unresponsive = Some((1, JUST_AFTER_THE_POLL));
        assert_eq!(
            last_band(&recording),
            "is no longer polled, because server 1 does not answer"
        );
    }
}
