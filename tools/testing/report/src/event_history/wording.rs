//! Words the entries of the recording. Each sentence is built from the entry alone.

pub(crate) mod message;

use super::event::{Anchor, Event};
use super::summary::cut_middle;
use crate::analysis::citation::{CitableRpc, Citation, Entry, RpcStage};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::text::format_time;
use crate::explain::client_requests::shorten_number;
use message::{format_reply, format_request};
use record::{
    CallSite, CommandEvent, CommandStage, DecodedValue, Focus, HistoryEntry, Invocation,
    ObservedState, Persist, RecordedRpcs, Rpc, Scalar, ServiceEvent, TEST_CLIENT_NAME, Token,
    Wakeup,
};
use std::time::Duration;

/// A summary may shorten the values of a request or a reply that has more characters than this.
const MAX_WHOLE_MESSAGE_CHARS: usize = 140;

/// A long string or list in a command is cut to this many characters at each end.
const VALUE_END_CHARS: usize = 12;

/// How an entry is worded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// For an entry that the failure cites. An RPC has all of its fields, as they were sent.
    Cited,
    /// For any other line of its own. A request between servers has only Figure 2's main values.
    Compact,
    /// For a line that it may share. That has no times, and avoids words that would split it.
    Mergeable,
}

/// Creates the event for a citation, or returns `None` if the recording has no such entry.
pub(crate) fn describe(analysis: &Analysis<'_>, citation: Citation) -> Option<Event> {
    describe_entry(analysis, citation, Detail::Cited)
}

fn find_conversion<'a>(analysis: &'a Analysis<'_>, cited: Citation) -> Option<&'a ServiceEvent> {
    let is_cited =
        |one: &&ServiceEvent| one.at == cited.time() && Some(one.server) == cited.server();
    // Most cited events are recent. Of several with the same time, this returns the first.
    let newest_first = analysis.servers.service_events.iter().rev();
    let from_cited = newest_first.skip_while(|one| !is_cited(one));
    let simultaneous = from_cited.take_while(|one| one.at == cited.time());
    simultaneous.filter(is_cited).last()
}

/// Like [`describe`], in the wording that `detail` selects.
pub(super) fn describe_entry(
    analysis: &Analysis<'_>,
    citation: Citation,
    detail: Detail,
) -> Option<Event> {
    let at = citation.time();
    let events = &analysis.servers;
    let is_cited = |time, server| time == at && Some(server) == citation.server();
    let event = match citation.entry() {
        Entry::Rpc(number, stage) => Exchange::find(analysis, number)?.describe(stage, at, detail),
        Entry::Command(id) => describe_command(events.marks.iter().rfind(|event| event.id == id)?),
        Entry::Call(id) | Entry::Return(id) => {
            let description =
                describe_operation(analysis.operations.iter().find(|op| op.id == id)?);
            Event::new(at, Anchor::Focus(Focus::Operation(id)), description)
        }
        Entry::State => describe_state(events.states.iter().rfind(|s| is_cited(s.at, s.server))?),
        Entry::Snapshot => {
            let mut transfers = events.snapshot_transfers.iter();
            let snapshot = transfers.find(|s| is_cited(s.at, s.server))?;
            let action = if snapshot.is_delivered {
                format!("delivered a snapshot up to index {}", snapshot.index)
            } else {
                format!("was asked for snapshot({})", snapshot.index)
            };
            let site = record::snapshot_delivery_call_site(at);
            describe_action(at, snapshot.server, &action, site)
        }
        Entry::Conversion => describe_conversion(analysis, citation, detail)?,
        Entry::Persist => {
            let server = citation.server()?;
            let site = record::persist_call_site(server, at)?;
            describe_action(at, server, "persisted its state", Some(site))
        }
        Entry::Start => {
            let lives = || events.lives.iter();
            let server = lives()
                .find(|e| e.is_up && is_cited(e.at, e.server))?
                .server;
            let has_crashed = lives().any(|e| !e.is_up && e.server == server && e.at <= at);
            let action = if has_crashed {
                "restarted after a crash"
            } else {
                "started"
            };
            Event {
                anchor: Anchor::Start(server),
                ..describe_action(at, server, action, None)
            }
        }
    };
    Some(Event {
        server: citation.server(),
        index: citation.index(),
        entries: vec![citation],
        ..event
    })
}

/// Creates the event for a save of `server`, which `action` describes.
pub(super) fn describe_persist(server: usize, persist: Persist, action: &str) -> Event {
    Event {
        entries: vec![Citation::of_persist(server, persist)],
        ..describe_action(persist.at, server, action, Some(persist.site))
    }
}

/// Creates the event in which `server` first decoded a value after its start at time `started_at`.
pub(super) fn describe_first_decode(server: usize, started_at: Duration) -> Option<Event> {
    let (at, site) = record::first_decode(server, started_at)?;
    let action = "first read a value with labgob in Raft";
    Some(describe_action(at, server, action, Some(site)))
}

/// Creates the event in which `server` woke a thread at one end of the apply channel.
pub(super) fn describe_wakeup(server: usize, wakeup: Wakeup) -> Event {
    let action = "woke a thread that applies entries";
    describe_action(wakeup.at, server, action, Some(wakeup.site))
}

fn describe_action(
    at: Duration,
    server: usize,
    action: &str,
    call_site: Option<&'static CallSite>,
) -> Event {
    let event = Event::on_server(at, server, format!("server {server} {action}"));
    Event { call_site, ..event }
}

/// Describes a server's term and role. Only the poller's observations have the time of the call.
/// A test also learns of a leader from `start`, and does not record which function it called.
fn describe_state(state: &ObservedState) -> Event {
    let &ObservedState {
        at, server, term, ..
    } = state;
    let role = if state.is_leader {
        "leader"
    } else {
        "not leader"
    };
    if state.asked.is_zero() {
        let text = format!("server {server} told the test that it was {role} in term {term}");
        return Event::new(at, Anchor::Role(server), text);
    }
    let text = format!("get_state() on server {server} returned term {term}, {role}");
    Event {
        called_function: Some("raft::raft::Raft::get_state"),
        ..Event::new(at, Anchor::Role(server), text)
    }
}

fn describe_command(event: &CommandEvent) -> Event {
    let CommandEvent {
        server,
        index,
        command,
        ..
    } = event;
    let anchor = Anchor::Focus(Focus::Mark(event.id));
    match event.step {
        CommandStage::Started(term) => {
            let text =
                format!("start({command}) on server {server} returned index {index}, term {term}");
            Event {
                called_function: Some("raft::raft::Raft::start"),
                ..Event::new(event.at, anchor, text)
            }
        }
        CommandStage::Applied => {
            let text = format!("server {server} applied entry {index} (command {command})");
            Event {
                call_site: record::apply_call_site(event.id),
                ..Event::new(event.at, anchor, text)
            }
        }
    }
}

/// Describes the return of `operation`, or its call if it is pending.
fn describe_operation(operation: &HistoryEntry) -> String {
    let Invocation { who, what, at } = &operation.call;
    let at = format_time(*at);
    let is_test = who == TEST_CLIENT_NAME;
    match (&operation.ret, operation.returned_value()) {
        (None, _) if is_test => format!("the test began to wait for {what}"),
        (None, _) => format!("{who} called {what}, which had not returned by the end"),
        (_, Some(value)) => format!("{who}'s {what}, called at {at}, returned {value}"),
        (_, None) if is_test => format!("the test saw {what}"),
        (_, None) => format!("{who}'s {what}, called at {at}, returned"),
    }
}

/// Shows the command that a service decoded, or names the type of any other value.
fn describe_conversion(analysis: &Analysis<'_>, cited: Citation, detail: Detail) -> Option<Event> {
    let conversion = find_conversion(analysis, cited)?;
    let find_command = || {
        let mut calls = analysis.servers.start_calls.iter();
        calls.rfind(|call| call.digest == conversion.digest)?;
        let values = analysis.servers.decoded_values.iter();
        let mut later = values.filter(|v| v.thread == conversion.thread && v.at >= conversion.at);
        let outer = later.next()?;
        let inner = later.next().filter(|value| value.is_nested);
        Some(inner.unwrap_or(outer))
    };
    let type_name = conversion.short_type_name();
    let entry = cited
        .index()
        .map_or(String::new(), |index| format!(" (sent at index {index})"));
    let action = match (detail != Detail::Mergeable).then(find_command).flatten() {
        _ if conversion.is_encoding => format!("encoded a value of type {type_name}"),
        None => format!("decoded a value of type {type_name}{entry}"),
        Some(command) => format!("decoded {}{entry}", describe_value(command)),
    };
    let text = format!("server {}'s service {action}", conversion.server);
    let mut event = Event::on_server(conversion.at, conversion.server, text);
    event.call_site = record::conversion_call_site(conversion.at);
    if event.call_site.is_none() {
        let place = format!("{}:{}", conversion.file, conversion.line);
        event.source_locations.push(place);
    }
    Some(event)
}

/// Describes a command so that it usually fits on a line. Long strings, IDs and lists of bytes are
/// shortened, and the structs inside it lose their names.
pub(super) fn describe_value(value: &DecodedValue) -> String {
    let text = value.describe();
    let tokens = value.outline().tokens;
    let is_named = |token: &Token, word: &str| matches!(token, Token::Variant(v) if *v == word);
    let mut short = String::new();
    let mut rest = text.as_str();
    while let Some(first) = rest.chars().next() {
        let end = |is_inside: fn(char) -> bool| rest[1..].find(|c| !is_inside(c));
        let length = match first {
            '"' => end(|c| c != '"').map(|end| end + 2),
            '[' => end(|c| c.is_ascii_digit() || ", ".contains(c)).map(|end| end + 1),
            _ if first.is_ascii_alphanumeric() => {
                end(|c| c.is_alphanumeric() || c == '_').map(|end| end + 1)
            }
            _ => Some(first.len_utf8()),
        };
        let word;
        (word, rest) = rest.split_at(length.unwrap_or(rest.len()));
        // An outline has no variants for the elements of a list.
        let may_be_variant = short.contains('[') || tokens.iter().any(|t| is_named(t, word));
        let is_inner_struct = !short.is_empty() && !may_be_variant;
        match first {
            '"' | '[' => short += &cut_middle(word, VALUE_END_CHARS),
            '0'..='9' => short += &shorten_number(word),
            _ if is_inner_struct && first.is_uppercase() && rest.starts_with(" {") => {
                rest = &rest[1..];
            }
            _ => short += word,
        }
    }
    short
}

/// An RPC from a server or from a client.
struct Exchange<'a> {
    number: usize,
    caller: String,
    receiver: String,
    stages: &'a dyn CitableRpc,
    has_ended: bool,
    /// The RPC in the terms of Figure 2, if it is between servers.
    decoded: Option<&'a RaftRpc>,
}

impl<'a> Exchange<'a> {
    fn find(analysis: &'a Analysis<'_>, number: usize) -> Option<Exchange<'a>> {
        if let Some(rpc) = analysis.rpc(number) {
            return Some(Exchange {
                number,
                caller: format!("server {}", rpc.from),
                receiver: format!("server {}", rpc.to),
                stages: rpc,
                has_ended: rpc.ended.is_some(),
                decoded: Some(rpc),
            });
        }
        let request = analysis.requests.iter().rfind(|r| r.number == number)?;
        Some(Exchange {
            number,
            caller: request.client.clone(),
            receiver: match request.server {
                Some(server) => format!("server {server}"),
                None => "a server".to_string(),
            },
            stages: request,
            has_ended: request.ended.is_some(),
            decoded: None,
        })
    }

    fn describe(&self, stage: RpcStage, at: Duration, detail: Detail) -> Event {
        let Exchange {
            number,
            caller,
            receiver,
            ..
        } = self;
        let request = record::with_rpcs(|rpcs, _| self.describe_request(rpcs, detail));
        let reply = self.describe_reply(detail);
        let mention = |verb: &str, earlier: Duration| match format_time(earlier) {
            time if time == format_time(at) || detail == Detail::Mergeable => String::new(),
            time => format!(", {verb} at {time}"),
        };
        let has_reached = |stage| self.stages.cite_stage(stage).is_some();
        let description = match stage {
            RpcStage::RequestSent => {
                let is_final = self.has_ended && detail != Detail::Mergeable;
                let outcome = match has_reached(RpcStage::RequestReceived) {
                    false if is_final => ", which did not arrive",
                    false => ", which had not arrived by the end",
                    true if has_reached(RpcStage::ReplyReceived) => "",
                    true if is_final => ", and got no reply",
                    true => ", and had no reply by the end",
                };
                format!("{caller} sent {receiver} {request}{outcome}")
            }
            RpcStage::RequestReceived if has_reached(RpcStage::ReplySent) => {
                format!("{receiver} received {request} from {caller}")
            }
            RpcStage::RequestReceived => {
                format!(
                    "{receiver} received {request} from {caller}, and had not replied by the end"
                )
            }
            RpcStage::ReplySent => {
                let arrival = mention("received", self.stages.cite_arrival().time());
                format!("{receiver} replied {reply} to {caller}'s {request}{arrival}")
            }
            RpcStage::ReplyReceived => {
                let sending = mention("sent", self.stages.cite_request().time());
                format!("{caller} got {reply} from {receiver} for {request}{sending}")
            }
        };
        let anchor = Anchor::Rpc {
            number: *number,
            is_reply: matches!(stage, RpcStage::ReplySent | RpcStage::ReplyReceived),
        };
        let mut event = Event::new(at, anchor, description);
        if matches!(stage, RpcStage::RequestReceived | RpcStage::ReplySent) {
            event.handled_rpc = Some(*number);
            event.called_function = record::with_rpcs(|rpcs, _| rpcs.handler_path(*number));
        } else {
            event.call_site = rpc_id(*number).and_then(record::request_call_site);
        }
        event
    }

    /// Describes a cited request as it was sent. Any other one is in the paper's terms, if that
    /// keeps the values that were sent.
    fn describe_request(&self, rpcs: &RecordedRpcs, detail: Detail) -> String {
        let raw = rpcs.iter().nth(self.number);
        let decoded = self.decoded.filter(|rpc| {
            let needs_own_names = |raw| detail == Detail::Cited || may_have_wrong_type(rpcs, raw);
            !rpc.is_converted && !rpc.contradicts_kind && !raw.is_some_and(needs_own_names)
        });
        let describe_payload = || describe_payload(rpcs, raw?);
        if let Some(text) = decoded.and_then(|rpc| describe_fields(rpc, detail, describe_payload)) {
            return text;
        }
        let Some(raw) = raw else {
            return "request".to_string();
        };
        let name = &rpcs.methods[usize::from(raw.method)].name;
        let method = name.rsplit('.').next().unwrap_or(name);
        let args = match detail {
            Detail::Mergeable => format_for_merging(rpcs.describe_args(raw), raw.raw_args()),
            _ => format_request(rpcs, raw),
        };
        format!("{method} {}", args.as_deref().unwrap_or("(not recorded)"))
    }

    fn describe_reply(&self, detail: Detail) -> String {
        let reply = record::with_rpcs(|rpcs, _| {
            let raw = rpcs.iter().nth(self.number)?;
            match detail {
                Detail::Mergeable => format_for_merging(rpcs.describe_reply(raw), raw.raw_reply()),
                _ => format_reply(rpcs, raw),
            }
        });
        match (reply, self.decoded.and_then(|rpc| rpc.is_granted)) {
            (Some(reply), _) => reply,
            (None, Some(true)) => "yes".to_string(),
            (None, Some(false)) => "no".to_string(),
            (None, None) => "(not recorded)".to_string(),
        }
    }
}

/// Whether the handler may be unable to decode the request. A solution may also send a compatible
/// type, such as a struct of references, and the method's other requests are then answered.
fn may_have_wrong_type(rpcs: &RecordedRpcs, rpc: &Rpc) -> bool {
    let is_answered = |other: &Rpc| other.method == rpc.method && other.answered().is_some();
    rpc.foreign_type().is_some() && (rpc.arrived().is_some() || !rpcs.iter().any(is_answered))
}

/// Keeps the whole `text` of a request or a reply, because a summary shortens values only after it
/// has compared them. Adds the message's size if a value may then be left out.
fn format_for_merging(text: Option<String>, bytes: Option<&[u8]>) -> Option<String> {
    let whole = without_struct_name(&text?);
    let is_long = whole.chars().count() > MAX_WHOLE_MESSAGE_CHARS;
    if is_long || whole.ends_with("...") || whole.contains('[') {
        return Some(format!("{whole} ({} bytes)", encoded_size(bytes?)));
    }
    Some(whole)
}

/// Reads the size of a value from its length prefix, which even a truncated recording has.
pub(super) fn encoded_size(bytes: &[u8]) -> usize {
    // Each byte of the prefix has seven bits, and the last one has its highest bit clear.
    let prefix = bytes.split_inclusive(|byte| *byte < 0x80).next();
    let digits = prefix.unwrap_or_default().iter().rev();
    digits.fold(0, |size, byte| size << 7 | usize::from(byte & 0x7f))
}

/// Describes the size of the longest field in a request, such as a snapshot.
fn describe_payload(rpcs: &RecordedRpcs, rpc: &Rpc) -> Option<String> {
    let size = encoded_size(rpc.raw_args()?);
    if !rpc.has_all_args() {
        return Some(format!("{size} bytes in all"));
    }
    let fields = rpcs.args_fields(rpc);
    let sizes = fields.iter().filter_map(|field| match &field.value {
        Scalar::Bytes(bytes) => Some((bytes.len(), format!("{} bytes", bytes.len()))),
        Scalar::Text(text) => Some((text.len(), format!("{} bytes", text.len()))),
        Scalar::Length(count) => Some((*count, format!("length {count}"))),
        Scalar::Bool(_) | Scalar::Number(_) => None,
    });
    Some(
        sizes
            .max()
            .map_or("no data".to_string(), |(_, size)| format!("data of {size}")),
    )
}

/// Describes a decoded request. An entry is written as "index/term".
fn describe_fields(
    rpc: &RaftRpc,
    detail: Detail,
    describe_payload: impl Fn() -> Option<String>,
) -> Option<String> {
    let name_entry = |index: u64, term: Option<u64>| match term {
        Some(term) => format!("{index}/{term}"),
        None => format!("{index}/?"),
    };
    let index = rpc.index?;
    let label = match rpc.kind {
        RpcKind::Snapshot => "lastIncluded",
        RpcKind::Append => "prevLog",
        RpcKind::Vote | RpcKind::PreVote => "lastLog",
        RpcKind::Unknown => return None,
    };
    let mut fields = vec![
        format!("term {}", rpc.term?),
        format!("{label} {}", name_entry(index, rpc.index_term_as_sent())),
    ];
    if rpc.kind == RpcKind::Append {
        let name_new_entry = |count: u64| {
            let entry = rpc.entries.get(count as usize - 1);
            name_entry(index + count, entry.and_then(|entry| entry.term))
        };
        fields.extend(rpc.entry_count.map(|count| match count {
            0 => "no entries".to_string(),
            _ if detail == Detail::Mergeable => format!("last entry {}", name_new_entry(count)),
            1 => format!("entry {}", name_new_entry(1)),
            _ => format!("entries {} to {}", name_new_entry(1), name_new_entry(count)),
        }));

        fields.extend(rpc.commit.map(|commit| format!("commit {commit}")));
    }
    if rpc.may_carry_entries() && (rpc.kind == RpcKind::Snapshot || rpc.entry_count.is_none()) {
        fields.extend(describe_payload());
    }
    Some(format!("{} ({})", rpc.kind.name(), fields.join(", ")))
}

/// Leaves out the name of a message's struct, if it says nothing.
pub(super) fn without_struct_name(message: &str) -> String {
    match message.split_once(" { ") {
        Some((name, fields)) if name.ends_with("Args") || name.ends_with("Reply") => {
            format!("{{ {fields}")
        }
        _ => message.to_string(),
    }
}

/// Leaves out the name of a message's struct, and all but `end_chars` characters at each end.
pub(super) fn shorten(message: &str, end_chars: usize) -> String {
    cut_middle(&without_struct_name(message), end_chars)
}

/// Converts a position among the RPCs that are still recorded to the RPC's ID.
pub(super) fn rpc_id(number: usize) -> Option<u64> {
    record::with_rpcs(|rpcs, _| Some(rpcs.iter().nth(number)?.id()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;
    use labrpc::Describers;

    #[test]
    fn merged_message_has_its_size_if_a_value_may_be_left_out() {
        let format = |text: &str| format_for_merging(Some(text.to_string()), Some(&[2, 1, 7]));
        assert_eq!(format("(1, 7)").unwrap(), "(1, 7)");
        assert_eq!(format("[7]").unwrap(), "[7] (2 bytes)");
    }

    #[test]
    fn cited_request_has_every_field_under_its_own_name() {
        #[derive(serde::Serialize, serde::Deserialize)]
        struct BallotArgs {
            era: u64,
            who: usize,
            tip: (u64, u64),
        }
        let args = BallotArgs {
            era: 4,
            who: 1,
            tip: (7, 2),
        };
        let args = labgob::encode(&args).unwrap();
        let mut rpcs = RecordedRpcs::default();
        rpcs.register_describers("Raft.Ballot", Describers::for_types::<BallotArgs, bool>());
        rpcs.record_request(
            Duration::ZERO,
            "0 to 1",
            Some(1),
            "Raft.Ballot",
            &args,
            None,
        );
        let recording = recording_from_script("0 0>1 vote 4 7/2 yes");
        let analysis = Analysis::new(&recording);
        let exchange = Exchange::find(&analysis, 0).unwrap();
        assert_eq!(
            exchange.describe_request(&rpcs, Detail::Cited),
            "Ballot { era: 4, who: 1, tip: (7, 2) }"
        );
        assert_eq!(
            exchange.describe_request(&rpcs, Detail::Compact),
            "RequestVote (term 4, lastLog 7/2)"
        );
    }
}
