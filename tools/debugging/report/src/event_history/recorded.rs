//! The entries of the recording that a server's story is made of, and the words for each.
//!
//! An entry is only a reference into the recording, so a story cannot state anything else.

use crate::analysis::client_request::ClientRequest;
use crate::analysis::event::{Anchor, Event, format_time};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::{
    CommandEvent, CommandStage, ObservedState, Persist, RecordedRpcs, Rpc, ServiceEvent,
    SnapshotTransfer, excerpt,
};
use std::time::Duration;

/// The length at which the text of a request or reply is truncated.
const MAX_MESSAGE_CHARS: usize = 120;

/// Something that one server did.
#[derive(Clone, Copy)]
pub(super) enum Recorded<'a> {
    Sent(&'a RaftRpc),
    Received(&'a RaftRpc),
    ReceivedFromClient(&'a ClientRequest),
    Persisted(Persist),
    Command(&'a CommandEvent),
    Snapshot(&'a SnapshotTransfer),
    /// A call of labgob in the key/value service.
    Converted(&'a ServiceEvent),
    State(&'a ObservedState),
}

impl Recorded<'_> {
    pub(super) fn time(self) -> Duration {
        match self {
            Recorded::Sent(rpc) => rpc.sent,
            Recorded::Received(rpc) => rpc.arrived.unwrap_or(rpc.sent),
            Recorded::ReceivedFromClient(request) => request.arrived.unwrap_or(request.sent),
            Recorded::Persisted(persist) => persist.at,
            Recorded::Command(command) => command.at,
            Recorded::Snapshot(snapshot) => snapshot.at,
            Recorded::Converted(conversion) => conversion.at,
            Recorded::State(state) => state.at,
        }
    }

    /// Creates the event for this entry of `server`.
    pub(super) fn to_event(
        self,
        server: usize,
        analysis: &Analysis<'_>,
        rpcs: &RecordedRpcs,
    ) -> Event {
        let at = self.time();
        let plain_event = |action: String| {
            let description = format!("server {server} {action}");
            Event::new(at, Anchor::Message(server), description)
        };
        match self {
            Recorded::Sent(rpc) => {
                let request = describe_request(rpcs, rpc);
                let outcome = match rpc.ended.filter(|_| rpc.has_reply) {
                    Some(ended) => format!("got {}", describe_reply(rpcs, rpc.number, at, ended)),
                    None => "got no reply".to_string(),
                };
                let to = rpc.to;
                rpc.request_event(format!(
                    "server {server} sent server {to} {request}, and {outcome}"
                ))
            }
            Recorded::Received(rpc) => {
                let request = describe_request(rpcs, rpc);
                let outcome = describe_handling(rpcs, rpc.number, at, rpc.answered);
                let from = rpc.from;
                Event {
                    called_function: rpcs.handler_path(rpc.number),
                    ..plain_event(format!(
                        "received {request} from server {from}, and {outcome}"
                    ))
                }
            }
            Recorded::ReceivedFromClient(request) => {
                let raw = raw_rpc(rpcs, request.number);
                let text = raw.map_or("a request".into(), |raw| describe_raw_request(rpcs, raw));
                let outcome = describe_handling(rpcs, request.number, at, request.answered);
                let client = &request.client;
                Event {
                    called_function: rpcs.handler_path(request.number),
                    ..plain_event(format!("received {text} from {client}, and {outcome}"))
                }
            }
            Recorded::Persisted(persist) => Event {
                call_site: Some(persist.site),
                ..plain_event("persisted its state".to_string())
            },
            Recorded::Command(command) => command_event(command),
            Recorded::Snapshot(snapshot) if snapshot.is_delivered => Event {
                call_site: record::snapshot_delivery_call_site(at),
                ..plain_event(format!(
                    "delivered a snapshot up to index {}",
                    snapshot.index
                ))
            },
            Recorded::Snapshot(snapshot) => {
                plain_event(format!("was asked for snapshot({})", snapshot.index))
            }
            Recorded::Converted(conversion) => {
                Event::for_service(conversion, &describe_conversion(analysis, conversion))
            }
            Recorded::State(state) => {
                let ObservedState {
                    term, is_leader, ..
                } = state;
                let description =
                    format!("get_state() on server {server} returned ({term}, {is_leader})");
                Event::new(at, Anchor::Role(server), description)
            }
        }
    }
}

/// Creates the event in which a server started or applied a command.
pub(super) fn command_event(event: &CommandEvent) -> Event {
    let CommandEvent {
        server,
        index,
        command,
        ..
    } = event;
    let description = match event.step {
        CommandStage::Started(term) => {
            format!("start({command}) on server {server} returned index {index}, term {term}")
        }
        CommandStage::Applied => {
            format!("server {server} applied entry {index} (command {command})")
        }
    };
    Event::for_command(event, description).with_index(*index)
}

/// Says what the handler of RPC `number`, which began at time `arrived`, replied.
fn describe_handling(
    rpcs: &RecordedRpcs,
    number: usize,
    arrived: Duration,
    answered: Option<Duration>,
) -> String {
    match answered {
        Some(answered) => format!(
            "replied {}",
            describe_reply(rpcs, number, arrived, answered)
        ),
        None => "had not replied when the test ended".to_string(),
    }
}

/// Describes the reply to RPC `number`. Its `time` is left out if it looks like that of the event.
fn describe_reply(
    rpcs: &RecordedRpcs,
    number: usize,
    event_time: Duration,
    time: Duration,
) -> String {
    let raw = raw_rpc(rpcs, number);
    let mut text = match raw.and_then(|raw| rpcs.describe_reply(raw)) {
        Some(reply) => truncate_message(reply),
        None => "(not recorded)".to_string(),
    };
    if format_time(time) != format_time(event_time) {
        text += &format!(" at {}", format_time(time));
    }
    text
}

/// Names the value that a service encoded or decoded. A command is shown as the strings in it.
fn describe_conversion(analysis: &Analysis<'_>, conversion: &ServiceEvent) -> String {
    let type_name = conversion.type_name;
    let (path, _) = type_name.split_once('<').unwrap_or((type_name, ""));
    let type_name = path.rsplit("::").next().unwrap_or(path);
    if conversion.is_encoding {
        return format!("encoded a value of type {type_name}");
    }
    let earlier_rpcs = analysis
        .rpcs
        .iter()
        .rev()
        .skip_while(|rpc| rpc.sent > conversion.at);
    let mut entries = earlier_rpcs.flat_map(|rpc| rpc.entries.iter());
    match entries.find(|entry| entry.digest == Some(conversion.digest)) {
        Some(entry) => format!("decoded the command {}", excerpt(&entry.command)),
        None => format!("decoded a value of type {type_name}"),
    }
}

pub(super) fn raw_rpc(recorded: &RecordedRpcs, number: usize) -> Option<&Rpc> {
    recorded.iter().nth(number)
}

fn describe_raw_request(recorded: &RecordedRpcs, rpc: &Rpc) -> String {
    let method = &recorded.methods[usize::from(rpc.method)].name;
    match recorded.describe_args(rpc) {
        Some(args) => format!("{method} {}", truncate_message(args)),
        None => method.clone(),
    }
}

/// Describes a request with Figure 2's names if it was decoded, and otherwise with the solution's
/// own names.
pub(super) fn describe_request(recorded: &RecordedRpcs, rpc: &RaftRpc) -> String {
    let name = rpc.kind.name();
    let (Some(term), Some(index)) = (rpc.term, rpc.index) else {
        return raw_rpc(recorded, rpc.number).map_or_else(
            || name.to_string(),
            |raw| describe_raw_request(recorded, raw),
        );
    };
    let entry = match rpc.kind {
        RpcKind::Snapshot => "lastIncluded",
        RpcKind::Append => "prevLog",
        _ => "lastLog",
    };
    let mut fields = vec![format!("term {term}"), format!("{entry}Index {index}")];
    fields.extend(rpc.index_term.map(|term| format!("{entry}Term {term}")));
    if rpc.kind == RpcKind::Append {
        fields.extend(rpc.entry_count.map(|count| match count {
            0 => "no entries".to_string(),
            _ => format!("entries up to {}", index + count),
        }));
        fields.extend(rpc.commit.map(|commit| format!("leaderCommit {commit}")));
    }
    format!("{name} ({})", fields.join(", "))
}

pub(super) fn truncate_message(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(MAX_MESSAGE_CHARS) {
        text.truncate(end);
        text += "...";
    }
    text
}
