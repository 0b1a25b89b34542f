//! Every hang shows the trace of its operation, and only figures that the recording establishes.

use super::{ServiceAnalysis, TraceTable, record_failure};
use crate::{Analysis, event_history, event_history_of_diagnosed, format_event_history};

/// Server 1 is the leader, and the client's put never returns.
const PENDING_PUT: &str = "1 1>0 vote 2 0/0 yes; 5 1>0 append 2 0/0 yes; 10 put x -";

fn format_trace(analysis: &Analysis<'_>) -> String {
    let table = TraceTable::of_failure(&ServiceAnalysis::new(analysis), None);
    table.expect("a hang has a trace").to_string()
}

#[test]
fn trace_is_shown_whatever_the_diagnosis_is() {
    let no_leader = "10 put x -; 12*40+10 ask 1 5 refused".to_string();
    let open_entry = format!("{PENDING_PUT}; 12 ask 1 5 no; 29990 1>0 append 2 0/0 yes");
    let bug_in_raft = format!("{no_leader}; 100*30+10 0>1 vote 4++ 0/0 no");
    let decoded =
        format!("{PENDING_PUT}; 12 ask 1 5 no; 13 1>0 append 2 0/0 [2:x] yes; 21 executes 1 x");
    for (script, has_evidence) in [(decoded, false), (open_entry, true), (bug_in_raft, true)] {
        let recording = record_failure(&script);
        let analysis = Analysis::new(&recording);
        let trace = format_trace(&analysis);
        let text = format_event_history(&analysis, &event_history(&analysis, false), None);
        assert!(text.contains(&trace), "{text}");
        assert_eq!(text.contains("\nWhat happened"), has_evidence, "{text}");

        let mut history = event_history_of_diagnosed(&analysis, false);
        history.hide_events();
        assert_eq!(
            format_event_history(&analysis, &history, None).trim(),
            trace
        );
    }
}

#[test]
fn clerk_that_fails_without_a_long_wait_is_not_blamed_on_a_server() {
    let suspect = |end: &str| {
        let recording = record_failure(&format!(
            "{PENDING_PUT}; 12 ask 0 5 refused; {end} test fails"
        ));
        event_history(&Analysis::new(&recording), false).suspect_server()
    };
    assert_eq!(suspect("20"), None);
    assert!(suspect("20000").is_some());
}

#[test]
fn handler_that_waits_for_a_lock_is_not_blamed() {
    let new_leader = "15 0>2 vote 3 0/0 yes; 20 0>1 append 3 0/0 yes";
    let script = format!("{PENDING_PUT}; 12 ask 1 5 no; {new_leader}");
    let mut recording = record_failure(&script);
    for (servers, is_blamed) in [(vec![], true), (vec![1], false)] {
        recording.set_locked_out_handlers(servers);
        let stall = event_history(&Analysis::new(&recording), false).stall;
        assert_eq!(stall.unwrap().help.is_some(), is_blamed);
    }
}

#[test]
fn failure_without_a_focus_follows_the_oldest_stuck_operation() {
    let format = |end: &str| {
        let mut recording = record_failure(&format!("10 put x -; 20 put y -; {end} test fails"));
        recording.focus = None;
        let analysis = Analysis::new(&recording);
        format_event_history(&analysis, &event_history(&analysis, false), None)
    };
    assert!(format("9000").contains(r#"Trace of client 0's put("k", "x")"#));
    assert!(!format("30").contains("Trace of"));
}
