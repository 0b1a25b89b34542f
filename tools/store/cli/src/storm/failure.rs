//! Explains why a storm failed.

use crate::supervisor::{ClusterConfig, Notice, UnexpectedExit};
use harness::record::{self, Focus};
use history::History;
use line_formats::{LogLine, ServerState};
use report::{Analysis, EventHistory, Recording, ReportInput};
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// How far back a failure message looks for faults. It lists those that were injected within this
/// time before the non-linearizable operation returned.
const RECENT_FAULTS_WINDOW: Duration = Duration::from_secs(3);

/// How many log lines are shown for each server.
const LOG_TAIL_LINES: usize = 6;

/// Describes a server's exit. Quotes its last output that is not a log line, such as a panic.
pub fn describe_exit(config: &ClusterConfig, exit: UnexpectedExit) -> String {
    let log = read_log(config, exit.server);
    let messages: Vec<&str> = log
        .lines()
        .filter(|line| !line.is_empty() && LogLine::parse(line).is_none())
        .collect();
    let mut text = format!("{exit}\n");
    for message in tail(&messages) {
        text += &format!("  {message}\n");
    }
    let path = config.log_path(exit.server);
    text + &format!("Its whole log is in {}.", path.display())
}

/// Writes the failure report for a history that is not linearizable. Returns a message with the
/// violation, the faults before it, and each server's last log lines.
pub fn report_violation(
    config: &ClusterConfig,
    notices: &Receiver<Notice>,
    history: &History,
) -> String {
    let mut text = format!(
        "no order of the operations explains all results{}",
        history.explain()
    );
    let focus = record::failure_focus(None);
    let end = find_return_time(focus).unwrap_or_else(record::elapsed);
    let faults = record::recorded_steps().within(end.saturating_sub(RECENT_FAULTS_WINDOW)..end);
    text += &format!("\nBefore: {faults}\n");
    for server in 0..config.addresses.len() {
        let lines: Vec<LogLine> = read_log(config, server)
            .lines()
            .filter_map(LogLine::parse)
            .take_while(|line| line.at < end)
            .collect();
        for line in tail(&lines) {
            text += &format!("{line}\n");
        }
        for line in lines {
            record::push_log_line(line);
        }
    }
    record_elections(notices);
    let recording = Recording::capture(record::elapsed(), focus);
    let events = EventHistory::default();
    let input = ReportInput::failed("storm", &text, &events);
    let artifacts = report::write_artifacts(&Analysis::new(&recording), &input);
    format!("{text}{artifacts}")
}

/// Returns the time at which the operation that `focus` identifies returned to its client. Returns
/// `None` if `focus` is not a completed operation.
fn find_return_time(focus: Option<Focus>) -> Option<Duration> {
    let operations = record::with_operations(|operations| operations.history());
    let operation = operations
        .into_iter()
        .find(|operation| focus == Some(Focus::Operation(operation.id)))?;
    let (_, returned_at) = operation.ret?;
    Some(returned_at)
}

/// Adds the elections to the recording, so that the timeline shows the leaders.
fn record_elections(notices: &Receiver<Notice>) {
    for notice in notices.try_iter() {
        if let Notice::Elected { server, term, at } = notice {
            let state = ServerState {
                term,
                is_leader: true,
            };
            record::with_cluster_events(|events| events.record_state(at, at, server, state));
        }
    }
}

fn read_log(config: &ClusterConfig, server: usize) -> String {
    let bytes = std::fs::read(config.log_path(server)).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

fn tail<T>(lines: &[T]) -> &[T] {
    &lines[lines.len().saturating_sub(LOG_TAIL_LINES)..]
}
