//! Compares the events that a failure prints with the recording, for the lab's own checks.
//!
//! Each recorded event in the scope of the list must be shown, be covered by a row that is true of
//! it, or be counted as left out. This module finds those events by itself, without the story.

use super::EventHistory;
use super::event::Event;
use super::story::{Topic, topic};
use super::subject::Subject;
use super::summary::Summary;
use super::wording::{Detail, describe_entry};
use crate::analysis::citation::{CitableRpc, Citation, RpcStage};
use crate::analysis::inference::Analysis;
use crate::explain::service_analysis::ServiceAnalysis;
use std::collections::HashSet;

/// If this variable is set, a failure says whether its events or its trace passed the comparison.
pub(crate) const VERIFY_ENV_VAR: &str = "REPORT_VERIFY_EVENTS";

/// Compares the trace of `history`, the `printed` events and the printed number of omitted ones
/// with the recording. Returns the number of recorded events in scope.
pub(crate) fn verify(
    analysis: &Analysis<'_>,
    history: &EventHistory,
    printed: &[&Event],
    omitted_count: usize,
) -> Result<usize, String> {
    let request_count = match &history.trace {
        Some(trace) => trace.verify(&ServiceAnalysis::new(analysis))?,
        None => 0,
    };
    for row in printed {
        verify_row(analysis, row)?;
    }
    let Some(subject) = history.subject else {
        return Ok(request_count);
    };
    let recorded = list_recorded_events(analysis, subject.until_failure(analysis));
    let count_missing = |rows: &[&Event]| {
        let entries = rows.iter().flat_map(|row| &row.entries);
        let covered: HashSet<Topic> = entries.map(|entry| topic(*entry)).collect();
        recorded.iter().filter(|one| !covered.contains(one)).count()
    };
    // The failure report has all rows. The terminal may have fewer, and also counts omitted faults.
    let missing_count = count_missing(&Vec::from_iter(&history.events));
    if missing_count != history.omitted_entries.len() {
        let counted = history.omitted_entries.len();
        return Err(format!(
            "{missing_count} events have no row, but {counted} were counted"
        ));
    }
    let unprinted_count = count_missing(printed) + history.omitted_background_count;
    if unprinted_count > omitted_count {
        return Err(format!(
            "{unprinted_count} events are not printed, but the heading says {omitted_count}"
        ));
    }
    Ok(request_count + recorded.len())
}

/// Checks that a row that stands for several entries covers the values of each.
fn verify_row(analysis: &Analysis<'_>, row: &Event) -> Result<(), String> {
    if row.entries.len() < 2 {
        return Ok(());
    }
    for entry in &row.entries {
        let event = describe_entry(analysis, *entry, Detail::Mergeable);
        let event = event.ok_or("a row stands for an event that was not recorded")?;
        let own = Summary::new(&event.description);
        if event.at > row.at || !row.summary.as_ref().is_some_and(|all| all.covers(&own)) {
            return Err(format!("\"{}\" is false of \"{own}\"", row.description));
        }
    }
    Ok(())
}

/// Lists what was recorded on the subject's server in its period. An RPC is one event.
fn list_recorded_events(analysis: &Analysis<'_>, subject: Subject) -> Vec<Topic> {
    use RpcStage::{ReplyReceived, ReplySent, RequestReceived, RequestSent};
    let is_in_scope = |citation: &Citation| {
        citation.server() == Some(subject.server)
            && (subject.begin..=subject.end).contains(&citation.time())
    };
    let find_stage = |rpc: &dyn CitableRpc, stages: &[RpcStage]| {
        let mut citations = stages.iter().filter_map(|stage| rpc.cite_stage(*stage));
        citations.find(is_in_scope)
    };
    let mut citations = Vec::new();
    for rpc in &analysis.rpcs {
        let as_sender = rpc
            .sender_incarnation
            .and(find_stage(rpc, &[RequestSent, ReplyReceived]));
        citations.extend(as_sender.or(find_stage(rpc, &[RequestReceived, ReplySent])));
    }
    for request in &analysis.requests {
        citations.extend(find_stage(request, &[RequestReceived, ReplySent]));
    }
    let events = &analysis.servers;
    citations.extend(events.marks.iter().map(Citation::of_command));
    citations.extend(events.states.iter().map(Citation::of_state));
    citations.extend(events.snapshot_transfers.iter().map(Citation::of_snapshot));
    citations.extend(events.service_events.iter().map(Citation::of_conversion));
    for persist in record::persists_of(subject.server) {
        citations.push(Citation::of_persist(subject.server, persist));
    }
    citations
        .into_iter()
        .filter(is_in_scope)
        .map(topic)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};
    use crate::event_history::event_history;

    #[test]
    fn a_false_row_and_a_silent_omission_are_found() {
        let mut recording = recording_from_script("10*3+10 state 0 0++");
        recording.end = 100 * MILLISECOND;
        let analysis = Analysis::new(&recording);
        let check = |history: &EventHistory| {
            verify(&analysis, history, &Vec::from_iter(&history.events), 0)
        };
        let mut history = event_history(&analysis, false);
        assert_eq!(check(&history), Ok(3));
        assert!(verify(&analysis, &history, &[], 1).is_err());

        let last = "get_state() on server 0 returned term 2, not leader";
        history.events[0].summary = Some(Summary::new(last));
        assert!(check(&history).unwrap_err().contains("is false of"));
        history.events.clear();
        assert!(
            check(&history)
                .unwrap_err()
                .contains("3 events have no row")
        );
    }
}
