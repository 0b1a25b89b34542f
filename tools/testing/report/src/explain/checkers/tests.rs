//! Runs the scripts in `cases.txt`, which show that each checker finds its bug and ignores similar
//! behavior that is correct.

mod hangs;
mod stalls;
mod truncation;

use super::{
    Checker, Findings, HEURISTIC_CHECKERS, KEY_VALUE_CHECKERS, LIVENESS_CHECKERS, SAFETY_CHECKERS,
    diagnose_failure,
};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::recording::Recording;
use crate::analysis::safety::log_evidence::CheckerInput;
use crate::analysis::test_fixtures::{
    MILLISECOND, expand_script, parse_millis, parse_number, recording_from_script,
};
use crate::analysis::text::{format_time, message_width, wrap_line};
use crate::event_history::trace_table::TraceTable;
use crate::event_history::wording::describe;
use crate::explain::applied_logs::find_snapshot_source;
use crate::explain::client_requests::{ClientRequest, tie_start_calls};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::terminal::verify_printed_events;
use record::{Focus, HistoryEntry, Invocation, OpKind, Scalar};
use std::collections::BTreeSet;
use std::time::Duration;

/// A checker from any of the lists.
type AnyChecker = Checker<Box<dyn Fn(&ServiceAnalysis<'_, '_>) -> Option<Diagnosis>>>;

fn all_checkers() -> impl Iterator<Item = AnyChecker> {
    let raft_checkers = [SAFETY_CHECKERS, HEURISTIC_CHECKERS];
    let raft_checkers = raft_checkers
        .into_iter()
        .chain(LIVENESS_CHECKERS)
        .flatten()
        .map(|checker| AnyChecker {
            name: checker.name,
            check: Box::new(|service| (checker.check)(&CheckerInput::new(service))),
            manual_entry: checker.manual_entry,
        });
    raft_checkers.chain(KEY_VALUE_CHECKERS.iter().map(|checker| AnyChecker {
        name: checker.name,
        check: Box::new(checker.check),
        manual_entry: checker.manual_entry,
    }))
}

/// Adds the client steps of a script, which [`recording_from_script`] ignores, to `recording`.
///
/// - `10 append x1 19`, `20 put x2 -`, `30 get x2 39`: The client invokes this operation on key k.
///   The last word is the time at which it returns, or `-` if it never does. The get returns x2.
///   The value `""` is empty.
/// - `12 ask 1 5 yes`: For its latest operation, the client sends server 1 a request with sequence
///   number 5. After 2 ms, the result is success (`yes`), a rejection (`refused`), a reply of
///   unknown meaning (`unclear`), a lost reply (`lost`), or none (`no`).
///   The result `unusual` is taken for a success,
///   but is unlike the other successes. With `has:x1`, the reply to a get has the value x1.
///   A final `+9` delays the request by 9 ms, and a final `=g`
///   says that the handler calls `start` with the command g. By default it does so with the value
///   of a write, and `=` says that it makes no call.
/// - `15 client 1`: The later steps are those of client 1 instead of client 0. Its ID is the same.
/// - `39 found x1`: The test failed because x1 was missing from a result. With a final `twice`, it
///   failed because x1 was duplicated.
fn add_client_steps(recording: &mut Recording, script: &str) {
    let mut calls = Vec::new();
    let mut client = "client 0".to_string();
    for step in expand_script(script) {
        let words: Vec<&str> = step.split_whitespace().collect();
        let at = parse_millis(words[0]);
        let key = "k".to_string();
        let value = words[2].trim_matches('"').to_string();
        let mut result = String::new();
        let operation = match words[1] {
            "append" => OpKind::Append(key, value),
            "put" => OpKind::Put(key, value),
            "get" => {
                result = format!("→ {value:?}");
                OpKind::Get(key)
            }
            "client" => {
                client = format!("client {value}");
                continue;
            }
            "ask" => {
                let operation = recording.operations.len() - 1;
                let number = recording.rpcs.len() + recording.requests.len();
                let request = parse_client_request(
                    number,
                    at,
                    operation,
                    &recording.operations[operation],
                    &words,
                );
                let named = words.get(5).and_then(|option| option.strip_prefix('='));
                let written = recording.operations[operation].call.what.written_value();
                if let Some(command) = named.or(written).filter(|command| !command.is_empty()) {
                    let arrived = request.arrived.unwrap();
                    calls.push((arrived, parse_number(words[2]), number, command.to_string()));
                }
                recording.requests.push(request);
                continue;
            }
            "found" => {
                recording.test.sought = value;
                recording.test.is_repeated = words.len() > 3;
                continue;
            }
            _ => continue,
        };
        recording.operations.push(HistoryEntry {
            id: recording.operations.len() as u64,
            call: Invocation {
                who: client.clone(),
                what: operation,
                at,
            },
            ret: (words[3] != "-").then(|| (result, parse_millis(words[3]))),
        });
    }
    recording.requests.sort_by_key(|request| request.sent);
    calls.sort();
    for (at, server, number, command) in calls {
        let servers = &mut recording.servers;
        servers.record_start_call(at, server, Some(number as u64), command.as_bytes());
    }
    tie_start_calls(recording);
}

/// Parses the `words` of an `ask` step.
fn parse_client_request(
    number: usize,
    sent: Duration,
    operation: usize,
    entry: &HistoryEntry,
    words: &[&str],
) -> ClientRequest {
    let is_answered = words[4] != "no";
    let delay = words.get(5).and_then(|option| option.strip_prefix('+'));
    let delay = delay.map_or(Duration::ZERO, parse_millis);
    let ended = sent + 2 * MILLISECOND;
    ClientRequest {
        number,
        rpc_id: number as u64,
        client: entry.call.who.clone(),
        operation,
        server: words[2].parse().ok(),
        sent,
        arrived: Some(sent + delay),
        answered: is_answered.then_some(ended),
        ended: Some(ended),
        has_reply: is_answered && words[4] != "lost",
        is_success: match words[4] {
            "yes" | "unusual" => Some(true),
            "refused" => Some(false),
            word => word.starts_with("has:").then_some(true),
        },
        has_unusual_reply: words[4] == "unusual",
        other_texts: Vec::from_iter(words[4].strip_prefix("has:").map(str::to_string)),
        is_matched_by_value: entry.call.what.written_value().is_some(),
        id_fields: Some(vec![
            ("client".to_string(), Scalar::Number(7)),
            ("seq".to_string(), Scalar::Number(parse_number(words[3]))),
        ]),
        ..ClientRequest::default()
    }
}

/// Builds the recording of a failed test. Unless the script says when, the test fails after 1 s, or
/// after 30 s if it has clients.
fn record_failure(script: &str) -> Recording {
    let mut recording = recording_from_script(script);
    add_client_steps(&mut recording, script);
    if recording.end.is_zero() {
        let has_clients = !recording.operations.is_empty();
        recording.end = Duration::from_secs(if has_clients { 30 } else { 1 });
    }

    // The test fails at the last operation that does not return the missing value.
    let test = &recording.test;
    let returns_missing_value = |operation: &HistoryEntry| {
        let result = operation.returned_value().unwrap_or_default();
        !test.sought.is_empty() && !test.is_repeated && result.contains(&test.sought)
    };
    let failed = recording
        .operations
        .iter()
        .rfind(|one| !returns_missing_value(one));
    recording.focus = failed.map(|operation| Focus::Operation(operation.id));
    recording
}

/// Runs `check` on a script, and returns its diagnosis followed by the trace of the operation or
/// by the events that it cites.
fn diagnose_script(
    check: impl Fn(&ServiceAnalysis<'_, '_>) -> Option<Diagnosis>,
    script: &str,
) -> Option<String> {
    let recording = record_failure(script);
    let analysis = Analysis::new(&recording);
    let service = ServiceAnalysis::new(&analysis);
    let diagnosis = check(&service)?;
    assert_summary_names_offender(&diagnosis);
    let mut text = diagnosis.to_string();
    assert!(text.matches("  help: ").count() <= 3, "{text}");
    if let Some(trace) = TraceTable::of_failure(&service, Some(&diagnosis))
        && trace.replaces_events
    {
        return Some(format!("{text}\n{trace}"));
    }
    let mut citations = Vec::from_iter(diagnosis.citations());
    citations.sort_by_key(|citation| citation.time());
    for citation in citations {
        let event = describe(&analysis, citation).expect("a cited entry is in the recording");
        let prefix = format!("* {}  ", format_time(event.at));
        text += &format!("\n{}", wrap_line(&prefix, &event.description));
    }
    Some(text)
}

/// The server that the failure report marks must be the one that the summary blames.
fn assert_summary_names_offender(diagnosis: &Diagnosis) {
    let summary = diagnosis.summary.to_lowercase();
    let nouns = ["server", "leader"];
    let is_consistent = match diagnosis.offender {
        Some(server) => nouns
            .iter()
            .any(|noun| summary.contains(&format!("{noun} {server}"))),
        None => !nouns
            .iter()
            .any(|noun| summary.contains(&format!(". {noun} "))),
    };
    assert!(is_consistent, "{:?}: {summary}", diagnosis.offender);
}

/// Compares the diagnoses of all cases with `diagnoses.txt`, which shows what students read.
fn assert_matches_snapshot(actual: &str) {
    for line in actual.lines() {
        assert!(line.chars().count() <= message_width(), "too long: {line}");
    }
    if actual != include_str!("diagnoses.txt") {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/src/explain/checkers/diagnoses.txt"
        );
        std::fs::write(format!("{path}.new"), actual).unwrap();
        panic!("the diagnoses changed. Review {path}.new, and rename it to diagnoses.txt.");
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn each_checker_gives_the_expected_diagnosis_for_its_scripts() {
    let cases = include_str!("cases.txt").replace(";\n", "; ");
    let mut current_checker = None;
    let mut tested_checkers = BTreeSet::new();
    let mut failures = Vec::new();
    let mut rendered = Vec::new();
    for line in cases
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let Some((script, expected)) = line.split_once(" ->") else {
            current_checker = all_checkers().find(|checker| checker.name == line);
            continue;
        };
        let checker = current_checker
            .as_ref()
            .unwrap_or_else(|| panic!("no known checker above: {line}"));
        tested_checkers.insert(checker.name);
        let actual = diagnose_script(&checker.check, script);
        if let Some(text) = &actual
            && !rendered.contains(text)
        {
            rendered.push(text.clone());
        }
        let expected = expected.trim();
        let is_expected = match &actual {
            Some(text) => !expected.is_empty() && text.contains(expected),
            None => expected.is_empty(),
        };
        if !is_expected {
            failures.push(format!("{}: {line}\n{actual:?}", checker.name));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    assert_matches_snapshot(&(rendered.join("\n\n") + "\n"));
    for checker in all_checkers() {
        assert!(
            tested_checkers.contains(checker.name),
            "{} has no test cases",
            checker.name
        );
    }
}

#[test]
fn events_and_traces_account_for_everything_that_was_recorded() {
    let cases = include_str!("cases.txt").replace(";\n", "; ");
    let lines = cases.lines().filter(|line| !line.starts_with('#'));
    for (script, _) in lines.filter_map(|line| line.split_once(" ->")) {
        let recording = record_failure(script);
        let analysis = Analysis::new(&recording);
        let mut history = crate::event_history(&analysis, false);
        for max_lines in [usize::MAX, 4] {
            crate::line_limit::cut_events(&mut history, |_| true, max_lines);
            if let Err(problem) = verify_printed_events(&analysis, &history) {
                panic!("{problem}\n{script}");
            }
        }
    }
}

#[test]
fn manual_lists_every_checker() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../docs/reference/diagnoses.md"
    );
    let manual = std::fs::read_to_string(path).unwrap();
    let missing: Vec<String> = all_checkers()
        .map(|checker| format!("- {}", checker.manual_entry))
        .filter(|line| !manual.contains(line))
        .collect();
    assert!(
        missing.is_empty(),
        "add these lines to docs/reference/diagnoses.md:\n{}",
        missing.join("\n")
    );
}

#[test]
fn liveness_checkers_are_skipped_when_a_server_thread_panicked() {
    let diagnose = |server_thread_failed| {
        diagnose_script(
            |input| diagnose_failure(input, server_thread_failed).cause,
            "100*30+10 0>1 vote 4++ 0/0 no",
        )
    };
    let text = diagnose(false).unwrap();
    assert!(text.contains("hasty elections"), "{text}");
    assert!(diagnose(true).is_none());
}

/// Runs all checkers on a script that fails after 1 s.
fn run_all_checkers(script: &str, focus: Focus, server_thread_failed: bool) -> Findings {
    let mut recording = recording_from_script(script);
    recording.end = Duration::from_secs(1);
    recording.focus = Some(focus);
    let analysis = Analysis::new(&recording);
    diagnose_failure(&ServiceAnalysis::new(&analysis), server_thread_failed)
}

/// Diagnoses a script whose failure concerns `server`.
fn diagnose_failure_of(server: usize, script: &str) -> String {
    let findings = run_all_checkers(script, Focus::Server(server), false);
    findings.cause.unwrap().to_string()
}

/// Servers 0 and 2 both lead term 15, because server 1 votes for both.
const TWO_LEADERS_SCRIPT: &str = "500 0>1 vote 15 0/0 yes; 505 0>1 append 15 0/0 yes; \
    530 2>1 vote 15 0/0 yes; 535 2>1 append 15 0/0 yes";

#[test]
fn violation_that_elected_the_two_leaders_beats_earlier_ones() {
    let earlier_violations = [
        "10 0>1 vote 1 0/0 yes; 12 down 1; 14 up 1; 20 2>1 vote 1 0/0 yes",
        "10 0>1 vote 1 0/0 yes; 15 0>1 append 1 0/0 yes; 20 2>1 vote 1 0/0 yes; \
         25 2>1 append 1 0/0 yes",
        "10 0>1 vote 2 0/0 yes; 20 2>1 vote 3 0/0 no; 25 2>1 append 3 0/0 yes",
        "10 0>2 vote 4 0/0 yes; 20 1>2 vote 3 0/0 yes",
    ];
    for earlier in earlier_violations {
        assert!(!diagnose_failure_of(2, earlier).contains("term 15"));
        let text = diagnose_failure_of(2, &format!("{earlier}; {TWO_LEADERS_SCRIPT}"));
        let expected = "Why: double vote. Server 1 voted for two candidates in term 15.\n";
        assert!(text.starts_with(expected), "{earlier}\n{text}");
    }
}

#[test]
fn lost_term_beats_the_double_vote_that_it_allowed() {
    let script = format!("{TWO_LEADERS_SCRIPT}; 510 down 1; 515 up 1; 520 1>2 vote 3 0/0 no");
    let text = diagnose_failure_of(2, &script);
    assert!(text.starts_with("Why: term lost. Server 1"), "{text}");
}

#[test]
fn harmless_double_vote_explains_a_failure_only_if_nothing_else_does() {
    let double_vote = "10 0>1 vote 1 0/0 yes; 20 2>1 vote 1 0/0 yes";
    assert!(diagnose_failure_of(0, double_vote).contains("did no harm"));
    let text = diagnose_failure_of(0, &format!("{double_vote}; 100*30+10 0>1 vote 4++ 0/0 no"));
    assert!(text.contains("hasty elections"), "{text}");
}

#[test]
fn violation_explains_a_wait_only_until_its_server_has_recovered() {
    let diagnose = |later_steps: &str| {
        let script = format!("10 0>1 append 2 0/0 yes; 20 2>1 append 1 0/0 yes; {later_steps}");
        let findings = run_all_checkers(&script, Focus::Operation(0), false);
        let is_stale_term = |diagnosis: &Diagnosis| diagnosis.summary.starts_with("stale term");
        let is_cause = findings.cause.is_some_and(|cause| is_stale_term(&cause));
        (is_cause, findings.unrelated.iter().any(is_stale_term))
    };
    let replicated = "35 0>1 append 2 0/0 [2] yes; 38 0>1 append 2 1/2 c1 yes; 40 apply 1 1 x";
    assert_eq!(
        diagnose(&format!("30 start 0 1 x 2; {replicated}")),
        (false, true)
    );
    // The command is older than the violation.
    assert_eq!(
        diagnose(&format!("15 start 0 1 x 2; {replicated}")),
        (true, false)
    );
    assert_eq!(diagnose("30 start 0 1 x 2"), (true, false));
    let executed = "35 0>1 append 2 0/0 [2:x] yes; 40 executes 1 x";
    assert_eq!(diagnose(executed), (false, true));
    assert_eq!(
        diagnose(&format!("{executed}; 50 down 1; 60 up 1; 70 test fails")),
        (true, false)
    );
}

#[test]
fn violation_that_is_also_seen_has_its_evidence() {
    let mut recording = recording_from_script(
        "10 0>1 append 2 0/0 yes; 20 2>1 append 1 0/0 yes; 30 start 0 1 x 2; \
         35 0>1 append 2 0/0 [2] yes; 38 0>1 append 2 1/2 c1 yes; 40 apply 1 1 x; 1000 test fails",
    );
    recording.focus = Some(Focus::Operation(0));
    let mut failure = crate::Failure::default();
    failure.add_findings(&crate::event_history(&Analysis::new(&recording), false));
    let starts = [
        "Also seen: stale term",
        "  0.0110 s  server 1",
        "  0.0210 s  server 1",
    ];
    let lines = failure
        .notes
        .lines()
        .filter(|line| !line.starts_with("   "));
    assert!(
        lines
            .map(|line| &line[..20])
            .eq(starts.map(|start| &start[..20])),
        "{}",
        failure.notes
    );
}

#[test]
fn violation_explains_a_panic_only_until_its_server_has_recovered() {
    let is_also_seen = |later_steps: &str, focus, server_thread_failed| {
        let script = format!(
            "10 0>1 append 2 0/0 yes; 20 2>1 append 1 0/0 yes; 30 start 0 1 x 2; \
             35 0>1 append 2 0/0 [2] yes; 38 0>1 append 2 1/2 c1 yes; {later_steps}"
        );
        let findings = run_all_checkers(&script, focus, server_thread_failed);
        let mut summaries = findings.unrelated.iter().map(|finding| &finding.summary);
        summaries.any(|summary| summary.starts_with("stale term"))
    };
    assert!(is_also_seen("40 apply 1 1 x", Focus::Server(1), true));
    assert!(!is_also_seen("40 apply 0 1 x", Focus::Server(1), true));
    assert!(!is_also_seen(
        "40 apply 1 1 x; 50 apply 1 2 y",
        Focus::Mark(2),
        false
    ));
}

#[test]
fn lack_of_progress_explains_a_wait_only_if_it_lasted_until_then() {
    for (request_count, is_cause) in [(30, false), (300, true)] {
        let mut recording = recording_from_script(&format!(
            "10 0>1 append 2 0/0 no @5; 1500*{request_count}+100 0>1 append 2 0/0 no @5; \
             1 0>2 vote 2 0/0 yes; 40000 test fails"
        ));
        add_client_steps(&mut recording, "30000 put x -");
        recording.focus = Some(Focus::Operation(0));
        let findings = diagnose_failure(&ServiceAnalysis::new(&Analysis::new(&recording)), false);
        let is_expected = |finding: Diagnosis| finding.summary.starts_with("no step-down");
        assert_eq!(findings.cause.is_some_and(is_expected), is_cause);
    }
}

#[test]
fn snapshot_comes_from_the_server_that_kept_or_sent_it() {
    for (steps, expected) in [
        ("40 restores 0 s", Some(0)),
        ("30 0>2 snapshot 1 5/1 yes; 40 restores 2 s", Some(0)),
        ("40 restores 2 s", None),
    ] {
        let recording = recording_from_script(&format!("10 encodes 0 s; 20 encodes 1 s; {steps}"));
        let restored = recording.servers.service_events.iter().last().unwrap();
        let source = find_snapshot_source(&recording, restored);
        assert_eq!(source.map(|event| event.server), expected, "{steps}");
    }
}
