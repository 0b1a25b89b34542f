//! Formats a test's debug log as a text file.

use crate::analysis::inference::Analysis;
use crate::event_history::faults::partition_events;
use crate::event_history::holds::{hold_duration, list_holds};
use crate::report_input::ReportInput;
use line_formats::{LogLine, LogSource};
use record::{Invocation, LogBuffer};
use std::time::Duration;

/// Returns the contents of the log file. It has the lines that `RUST_LOG` would have printed,
/// merged with the test's operations and faults.
pub(crate) fn format_log_file(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    log: &LogBuffer,
) -> String {
    let mut text = format!("# {} ({})\n", analysis.test.title, input.test);
    if let Some(run) = input.run {
        let command = run.replay_command(input.test);
        text += &format!(
            "# simulation, seed {}; this replays it:\n#   {command}\n",
            run.seed
        );
    }
    text += &dropped_lines_note(log.dropped, "before these");

    let mut test_lines = test_event_lines(analysis, input).into_iter().peekable();
    for (line, dropped_before) in &log.lines {
        while let Some(test_line) = test_lines.next_if(|test_line| test_line.at <= line.at) {
            text += &format!("{test_line}\n");
        }
        text += &dropped_lines_note(*dropped_before, "here");
        text += &format!("{line}\n");
    }
    for test_line in test_lines {
        text += &format!("{test_line}\n");
    }
    text += &dropped_lines_note(log.passed_over, "here");

    let end_millis = analysis.end.as_secs_f64() * 1e3;
    let result = if input.has_failed { "failed" } else { "passed" };
    let message = input.message.trim().replace('\n', "\n# ");
    text + &format!("# {end_millis:.3} {result}: {message}\n")
}

/// Returns a comment line that says that `count` log lines are missing, or "" if none are.
fn dropped_lines_note(count: u64, position: &str) -> String {
    match count {
        0 => String::new(),
        _ => format!("# {count} lines were not kept {position}; RUST_LOG=debug prints all\n"),
    }
}

/// Returns log lines for the test's operations, faults and commands, in chronological order.
fn test_event_lines(analysis: &Analysis<'_>, input: &ReportInput<'_>) -> Vec<LogLine> {
    let mut lines = Vec::new();
    let mut add = |at: Duration, who: LogSource, topic: &str, text: String| {
        lines.push(LogLine {
            at,
            who,
            state: None,
            topic: topic.to_string(),
            level: None,
            text,
        });
    };
    for event in analysis.servers.lives.iter() {
        let server = LogSource::Server(event.server);
        let text = if event.is_up { "starts" } else { "crashes" };
        add(event.at, server, "test", text.to_string());
    }
    for event in partition_events(&analysis.servers) {
        add(event.at, LogSource::Other, "network", event.description);
    }
    for hold in list_holds(analysis) {
        add(hold.at, LogSource::Other, "fault", hold.description);
    }
    for step in analysis.steps.as_slice() {
        if hold_duration(step).is_none()
            && let Some(text) = step.act.describe()
        {
            add(step.at, LogSource::Other, "fault", text);
        }
    }
    for operation in &analysis.operations {
        let Invocation { who, what, at } = &operation.call;
        let client = || LogSource::Client(who.clone());
        add(*at, client(), "operation", format!("{who} calls {what}"));
        if let Some((_, returned_at)) = &operation.ret {
            let text = match operation.returned_value() {
                Some(value) => format!("{who}: {what} returns {value}"),
                None => format!("{who}: {what} returns"),
            };
            add(*returned_at, client(), "operation", text);
        }
    }
    if let Some(commands) = &input.story.commands {
        for (at, text) in commands.all_rows() {
            add(at, LogSource::Server(commands.server), "decoded", text);
        }
    }
    lines.sort_by_key(|line| line.at);
    lines
}
