//! Checks the failure messages that students read, using simulations of the sample tests.
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in tests, but not in their helpers"
)]

mod support;

use harness::TestRun;
use std::path::Path;
use support::{RunOutput, SampleBinaryCopy, line_of, run_sample};

const SAMPLE_FILE: &str = "tools/testing/harness/tests/sample/main.rs";

/// The samples whose messages are in `cases/messages.txt`. The diagnoses of the checkers have a
/// snapshot of their own in the `report` crate.
const SNAPSHOT_SAMPLES: [&str; 6] = [
    "panics",
    "panics_in_a_go_statement",
    "panics_with_a_long_value",
    "exchanges_messages",
    "deadlocks",
    "leaves_a_thread_extra",
];

/// Simulates a sample that fails. The binary is a copy, because its reports must not be overwritten
/// by another test's.
fn simulate(binary: &SampleBinaryCopy, test: &str) -> RunOutput {
    let output = binary.run(test, &[("LAB_SIM", "1"), ("LAB_STRICT", "1")]);
    output.assert_failed_with(&[]);
    output
}

/// Returns the first `Why:` line of `text`, with the indented lines after it.
fn diagnosis_in(text: &str) -> String {
    let mut lines = text.lines().skip_while(|line| !line.starts_with("Why: "));
    let summary = lines
        .next()
        .unwrap_or_else(|| panic!("no diagnosis: {text}"));
    let details = lines.take_while(|line| line.starts_with("  "));
    [vec![summary], details.collect()].concat().join("\n")
}

/// Returns the events in `text` on which the diagnosis rests, each on one line.
fn evidence_in(text: &str) -> Vec<String> {
    let unwrapped = text.replace("\n    ", " ");
    let lines = unwrapped.lines().filter(|line| line.starts_with("* "));
    lines
        .map(|line| Vec::from_iter(line.split_whitespace()).join(" "))
        .collect()
}

/// Asserts that the evidence has an event with the text `event`, and with `location` in brackets.
#[track_caller]
fn assert_located(evidence: &[String], event: &str, location: &str) {
    let is_match = |line: &String| line.contains(event) && line.contains(&format!("[{location}"));
    assert!(evidence.iter().any(is_match), "{evidence:#?}");
}

/// Replaces each number that directly follows `marker` with `#`.
fn mask_digits_after(marker: &str, text: &str) -> String {
    let mut parts = text.split(marker);
    let mut masked = parts.next().unwrap_or_default().to_string();
    for part in parts {
        let rest = part.trim_start_matches(|c: char| c.is_ascii_digit());
        masked += marker;
        if rest.len() < part.len() {
            masked += "#";
        }
        masked += rest;
    }
    masked
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn messages_match_the_snapshot() {
    let binary = SampleBinaryCopy::create();
    let mut actual = String::new();
    for test in SNAPSHOT_SAMPLES {
        let output = simulate(&binary, test).text;
        let start = output.find("  ... FAILED after").unwrap();
        let end = output.find("  log: ").unwrap();
        // The commands for a debugger depend on how cargo was started.
        let message = output[start..end].split("  debugger: ").next().unwrap();
        actual += &format!("== {test}\n{message}\n");
    }
    // Line numbers and fractions of a second change with unrelated edits.
    let actual = mask_digits_after(".", &mask_digits_after(".rs:", &actual));
    if actual != include_str!("cases/messages.txt") {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases/messages.txt.new");
        std::fs::write(&path, actual).unwrap();
        panic!(
            "the messages have changed. Review {}, and rename it to messages.txt",
            path.display()
        );
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn diagnosis_shows_the_call_that_sent_the_rpc() {
    let binary = SampleBinaryCopy::create();
    let evidence = evidence_in(&simulate(&binary, "leads_without_votes").text);
    let call = line_of("end.call(method, &TermArgs { term: 5 }, &mut R::default());");
    let caller = line_of("call_voter::<u64>(&net, 0, \"Sample.AppendEntries\");");
    let location = format!(
        "{SAMPLE_FILE}:{call} in call_voter, called from leads_without_votes (main.rs:{caller})"
    );
    assert_located(
        &evidence,
        " s server 0 sent server 2 AppendEntries",
        &location,
    );
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn diagnosis_shows_the_last_persist_before_the_crash() {
    let binary = SampleBinaryCopy::create();
    let evidence = evidence_in(&simulate(&binary, "forgets_its_vote").text);
    let call = line_of("record::state_persisted(server);");
    let caller = line_of("persist(2);");
    let location =
        format!("{SAMPLE_FILE}:{call} in persist, called from forgets_its_vote (main.rs:{caller})");
    assert_located(&evidence, "server 2 persisted for the last", &location);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn diagnosis_shows_the_send_on_the_apply_channel_whichever_side_waited() {
    let binary = SampleBinaryCopy::create();
    let evidence = evidence_in(&simulate(&binary, "applies_out_of_order").text);
    for (index, function) in [(1, "send_first"), (3, "send_third")] {
        let line = line_of(&format!("let _ = apply_ch.send({index});"));
        let event = format!(" s server 0 applied entry {index}");
        let location = format!("{SAMPLE_FILE}:{line} in {function}");
        assert_located(&evidence, &event, &location);
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn release_of_a_lock_is_not_taken_for_a_send() {
    let binary = SampleBinaryCopy::create();
    let text = simulate(&binary, "calls_a_locked_server_between_entries").text;
    assert!(text.contains(" s  server 0 applied entry 3"), "{text}");
    assert_eq!(text.matches("this or an earlier").count(), 1, "{text}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn panic_in_a_call_to_a_server_is_about_that_server() {
    let binary = SampleBinaryCopy::create();
    let text = simulate(&binary, "panics_in_a_call_to_a_server").text;
    assert!(!text.contains("before on server 1"), "{text}");
    assert!(text.contains("before on server 0"), "{text}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn diagnosis_in_real_time_shows_no_call_sites() {
    let evidence = evidence_in(&run_sample("forgets_its_vote", &[]).text).join("\n");
    assert!(evidence.contains("RequestVote"), "{evidence}");
    assert!(!evidence.contains("persisted for the last"), "{evidence}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn report_and_grader_get_the_rule_that_the_terminal_leaves_out() {
    let test = "forgets_its_vote";
    let binary = SampleBinaryCopy::create();
    let output = simulate(&binary, test);
    let in_terminal = diagnosis_in(&output.text);

    let report = output.read_html_report();
    let (_, message_json) = report.split_once("\"message\":").unwrap();
    let mut values = serde_json::Deserializer::from_str(message_json).into_iter::<String>();
    let message = values.next().unwrap().unwrap();
    let in_full = diagnosis_in(&message);
    // The terminal has no room for the rule, but it has every help.
    let kept = Vec::from_iter(in_full.lines().filter(|line| !line.starts_with("  rule: ")));
    assert_eq!(kept.join("\n"), in_terminal);

    let graded_run = TestRun {
        simulation: Some(support::simulation_with_seed(support::DEFAULT_SEED)),
        ..support::graded_run_of_sample(test)
    };
    let failure = harness::run_test(graded_run, &mut |_| {})
        .result
        .unwrap_err();
    // A graded run's lines are narrower.
    let graded = diagnosis_in(&failure.to_string()).replace("\n       ", "");
    assert_eq!(graded, in_full.replace("\n       ", ""));
}
