//! The picture of a test: one HTML page that needs nothing else.
//!
//! The page is `page/page.html`, with the script and the data in it; [`script`] says of which files the script consists. The data is
//! JSON; [`data`] says which fields it has. Times are microseconds since the test began.

mod script;

use super::lanes::{Lanes, micros};
use super::report_input::ReportInput;
use super::{logs, messages};
use crate::analysis::client_requests;
use crate::analysis::event::{Anchor, Event};
use crate::analysis::inference::Analysis;
use record::{Finding, Focus, Log};
use script::{PAGE, SCRIPT};
use serde_json::{Value, json};

/// How many lines of the log the page has: those nearest to what the failure is about.
const LINES: usize = 30_000;

/// The whole page.
pub(super) fn html(case: &Analysis<'_>, outcome: &ReportInput<'_>, kept: &Log) -> String {
    let seed = outcome
        .run
        .map_or(String::new(), |run| format!(", seed {}", run.seed));
    let title = escaped(&format!("{}{seed}", case.test.title));
    // A string with "</script>" in it would end the script element that the data stands in.
    let (data, messages) = data(case, outcome, kept);
    let data = data.to_string().replace('<', "\\u003c");
    let page = PAGE.replace("@TITLE@", &title).replace("@SCRIPT@", SCRIPT);
    // Last, because the data may contain anything.
    page.replace("@MESSAGES@", &messages)
        .replace("@DATA@", &data)
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
}

/// The data of the page, and the numbers of its messages.
fn data(case: &Analysis<'_>, outcome: &ReportInput<'_>, kept: &Log) -> (Value, String) {
    let at = match case.focus {
        Some(Focus::Operation(id)) => case
            .operations
            .iter()
            .find(|seen| seen.id == id)
            .map(|seen| seen.call.at),
        Some(Focus::Mark(id)) => case
            .servers
            .marks
            .iter()
            .find(|mark| mark.id == id)
            .map(|mark| mark.at),
        Some(Focus::Server(_)) | None => None,
    };
    let at = at.unwrap_or(case.end);
    let middle = kept.lines.partition_point(|(line, _)| line.at <= at);
    let begin = middle
        .saturating_sub(LINES / 2)
        .min(kept.lines.len().saturating_sub(LINES));
    let lines = kept
        .lines
        .range(begin..kept.lines.len().min(begin + LINES))
        .map(|(line, _)| line);
    let shown = lines.len();
    let (lanes, messages) = record::messages(|messages, _| {
        (
            Lanes::of(case, outcome, lines, messages),
            messages::draw(messages, case, at),
        )
    });
    let ids = client_requests::client_ids(&case.requests).into_iter();
    let ids: Vec<_> = ids.map(|(id, client)| (id.to_string(), client)).collect();
    let logs = logs::replay(case);
    let data = json!({
        "name": outcome.test,
        "description": case.test.title,
        "failed": outcome.has_failed,
        "message": outcome.message.trim(),
        // The commands that replay the run, and that stop it in a debugger if " AT=9.2006 SERVER=3" stands behind it.
        "simulation": outcome.run.map(|run| json!({ "replay": run.replay_command(outcome.test), "debug": run.debug_command(outcome.test) })),
        "end": micros(case.end),
        "remarks": remarks(case, outcome, kept, shown),
        // What the failure is about.
        "focus": case.focus.map(focus),
        "story": outcome.story.events.iter().map(event).collect::<Vec<Value>>(),
        "storyLeftOut": outcome.story.omitted_events,
        // The number of the event that the failure comes from, or null.
        "cause": outcome.story.events.iter().position(|event| event.is_cause),
        "lanes": lanes,
        // See `logs::Logs`.
        "entries": logs.entries,
        "logs": logs.changes,
        // Why some of the logs are not known.
        "unclear": logs.unclear,
        "sought": case.test.sought,
        // [the number by which a client calls itself, the name of its lane]
        "clientIds": ids,
        "findings": case.servers.findings.iter().map(finding).collect::<Vec<Value>>(),
        "messages": messages,
    });
    (data, messages.numbers)
}

fn finding(
    Finding {
        order,
        refused,
        part,
        note,
    }: &Finding,
) -> Value {
    json!({ "order": order, "refused": refused, "part": part, "note": note })
}

/// What a reader of the page has to know about it, in sentences. `shown`: how many lines of the log the page has.
fn remarks(
    case: &Analysis<'_>,
    outcome: &ReportInput<'_>,
    kept: &Log,
    shown: usize,
) -> Vec<String> {
    let mut remarks = Vec::new();
    if let Some(run) = outcome.run {
        let replay = run.replay_command(outcome.test);
        remarks.push(format!(
            "simulation, seed {}: all times are virtual. This replays it:\n  {replay}",
            run.seed
        ));
        remarks.extend(run.play_command(outcome.test).map(|play| {
            format!("This opens it for steps of yours (crash a server, lose a message):\n  {play}")
        }));
    }
    let unkept = kept
        .lines
        .iter()
        .map(|(_, passed_over)| passed_over)
        .sum::<u64>();
    let dropped = [
        (
            record::operations(|operations| operations.dropped()),
            "operations at the beginning are not kept.",
        ),
        (
            record::messages(|messages, _| messages.dropped()),
            "RPCs at the beginning are not kept.",
        ),
        (
            case.servers.marks.dropped(),
            "starts and applies at the beginning are not kept.",
        ),
        (
            unkept + kept.dropped + kept.passed_over,
            "lines of the log were not kept, since that would have slowed the servers; RUST_LOG=debug prints them all.",
        ),
        (
            (kept.lines.len() - shown) as u64,
            "lines of the log are not here, but in the file beside this page: they are farther from the failure.",
        ),
    ];
    remarks.extend(
        dropped
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}")),
    );
    remarks.extend(case.unresponsive.map(|(server, since)| {
        format!(
            "Server {server} has not answered get_state() since {:.6} s. The others were not asked from then on; a term with a question \
             mark is what their messages tell.",
            since.as_secs_f64()
        )
    }));
    remarks
}

fn focus(focus: Focus) -> Value {
    match focus {
        Focus::Operation(id) => json!({ "kind": "operation", "of": id }),
        Focus::Mark(id) => json!({ "kind": "mark", "of": id }),
        Focus::Server(number) => json!({ "kind": "server", "of": number }),
    }
}

/// An event, and which item shows it: the one of a kind, of a server, an operation or a mark, that is nearest to its time.
fn event(
    Event {
        at,
        description: what,
        anchor: place,
        index,
        ..
    }: &Event,
) -> Value {
    let place = match *place {
        Anchor::Focus(about) => focus(about),
        Anchor::Start(server) => json!({ "kind": "up", "of": server }),
        Anchor::Crash(server) => json!({ "kind": "down", "of": server }),
        Anchor::Role(server) => json!({ "kind": "state", "of": server }),
        Anchor::Unresponsive(server) => json!({ "kind": "silent", "of": server }),
        Anchor::Message(server) => json!({ "kind": "message", "of": server }),
        // A message's key.
        Anchor::Rpc {
            number, is_reply, ..
        } => {
            json!({ "kind": "rpc", "of": 2 * number + usize::from(is_reply) })
        }
        Anchor::Partition => json!({ "kind": "groups" }),
        Anchor::Network => json!({ "kind": "mode" }),
    };
    json!({ "t": micros(*at), "what": what, "place": place, "index": index })
}
