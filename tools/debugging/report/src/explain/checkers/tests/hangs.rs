//! Every hang shows the trace of its operation, and only figures that the recording establishes.

use super::{ServiceAnalysis, TraceTable, record_failure};
use crate::{Analysis, event_history, event_history_of_diagnosed, format_event_history};

/// Server 1 is the leader, and the client's put never returns.
const PENDING_PUT: &str = "1 1>0 vote 2 0/0 yes; 5 1>0 append 2 0/0 yes; 10 put x -";

fn format_trace(analysis: &Analysis<'_>) -> String {
    let table = TraceTable::of_failure(&ServiceAnalysis::new(analysis), None);
    table.expect("a hang has a trace").to_string()
}

/// Returns the trace of the pending put as one line.
fn trace(steps: &str) -> String {
    let recording = record_failure(&format!("{PENDING_PUT}; {steps}"));
    let text = format_trace(&Analysis::new(&recording));
    Vec::from_iter(text.split_whitespace()).join(" ")
}

#[test]
fn trace_is_shown_whatever_the_diagnosis_is() {
    let no_leader = "10 put x -; 12*40+10 ask 1 5 refused".to_string();
    let open_entry = format!("{PENDING_PUT}; 12 ask 1 5 no; 29990 1>0 append 2 0/0 yes");
    let bug_in_raft = format!("{no_leader}; 100*30+10 0>1 vote 4++ 0/0 no");
    for (script, has_evidence) in [(no_leader, false), (open_entry, false), (bug_in_raft, true)] {
        let recording = record_failure(&script);
        let analysis = Analysis::new(&recording);
        let trace = format_trace(&analysis);
        let text = format_event_history(&analysis, &event_history(&analysis, false), None);
        assert!(text.contains(&trace), "{text}");
        assert_eq!(text.contains("\n* "), has_evidence, "{text}");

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
fn index_of_a_repeated_command_is_not_guessed() {
    // The RPCs show all of the copies, the first two, or the last two.
    for appends in [
        "13*30+10 1>0 append 2 0++/2 [2:x] yes",
        "13*2+10 1>0 append 2 0++/2 [2:x] yes",
        "293*2+10 1>0 append 2 28++/2 [2:x] yes",
    ] {
        let text = trace(&format!(
            "12*30+10 ask 1 5 refused; {appends}; 16*30+10 executes 1 x"
        ));
        assert!(
            text.contains("server 1 has been seen to receive 30 commands (the last at 0.3060)"),
            "{text}"
        );
        assert!(!text.contains("up to index"), "{text}");
    }
}

#[test]
fn server_that_decoded_nothing_may_still_have_received_an_entry() {
    let text = trace("12 ask 1 5 no; 13 1>0 append 2 0/0 [2:x] yes; 20 executes 0 x");
    assert!(
        text.contains("server 1 had not been seen to receive it by the end"),
        "{text}"
    );
    assert!(
        text.contains("has not been seen to receive a command"),
        "{text}"
    );
    assert!(text.contains("server 0 has received index 1"), "{text}");
    assert!(!text.contains("server 1 received"), "{text}");
}

#[test]
fn calls_of_start_with_unknown_results_are_not_entries() {
    let mut recording = record_failure(&format!("{PENDING_PUT}; 12*9+10 ask 2 5 refused"));
    recording.unresponsive = Some((1, std::time::Duration::ZERO));
    let text = format_trace(&Analysis::new(&recording));
    let note = "\n  9 calls of start() added no entry that a recorded RPC shows\n";
    assert!(text.contains(note), "{text}");
    assert!(!text.contains("entries"), "{text}");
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
