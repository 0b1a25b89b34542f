//! The log of a test as a file.

use super::partitions::partitions;
use super::report_input::ReportInput;
use crate::analysis::inference::Analysis;
use lines::{LogLine, Who};
use record::{Call, Life, Log, Seen};
use std::time::Duration;

/// The log as `RUST_LOG` would have printed it.
pub(super) fn text(
    case: &Analysis<'_>,
    outcome: &ReportInput<'_>,
    Log {
        lines,
        dropped,
        passed_over,
        ..
    }: &Log,
) -> String {
    let mut text = format!("# {} ({})\n", case.test.title, outcome.test);
    if let Some(run) = outcome.run {
        let command = run.replay_command(outcome.test);
        text += &format!(
            "# simulation, seed {}; this replays it:\n#   {command}\n",
            run.seed
        );
    }
    let missing = |count: u64, place: &str| match count {
        0 => String::new(),
        _ => format!("# {count} lines were not kept {place}; RUST_LOG=debug prints all\n"),
    };
    text += &missing(*dropped, "before these");
    let mut events = events(case).into_iter().peekable();
    for (line, passed_over) in lines {
        while let Some(event) = events.next_if(|event| event.at <= line.at) {
            text += &format!("{event}\n");
        }
        text += &format!("{}{line}\n", missing(*passed_over, "here"));
    }
    events.for_each(|event| text += &format!("{event}\n"));
    text += &missing(*passed_over, "here");
    let (at, message) = (
        case.end.as_secs_f64() * 1e3,
        outcome.message.trim().replace('\n', "\n# "),
    );
    let how = if outcome.has_failed {
        "failed"
    } else {
        "passed"
    };
    text + &format!("# {at:.3} {how}: {message}\n")
}

/// What the test did, as lines in the order of their times: operations, crashes and partitions.
fn events(case: &Analysis<'_>) -> Vec<LogLine> {
    let life = |Life { at, server, is_up }: &Life| {
        let what = if *is_up { "starts" } else { "crashes" };
        event(*at, Who::Server(*server), "test", what.to_string())
    };
    let groups = partitions(&case.servers).into_iter();
    let groups = groups.map(|groups| event(groups.at, Who::Other, "network", groups.description));
    let mut events: Vec<LogLine> = case.servers.lives.iter().map(life).chain(groups).collect();
    for Seen {
        call: Call { who, what, at },
        ret,
        ..
    } in &case.operations
    {
        let client = || Who::Client(who.clone());
        events.push(event(
            *at,
            client(),
            "operation",
            format!("{who} calls {what}"),
        ));
        if let Some((result, ret)) = ret {
            let result = if result.is_empty() { "returns" } else { result };
            events.push(event(
                *ret,
                client(),
                "operation",
                format!("{who}: {what} {result}"),
            ));
        }
    }
    events.sort_by_key(|event| event.at);
    events
}

fn event(at: Duration, who: Who, topic: &str, text: String) -> LogLine {
    LogLine {
        at,
        who,
        state: None,
        topic: topic.to_string(),
        level: None,
        text,
    }
}
