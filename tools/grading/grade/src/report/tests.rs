//! Tests that go from a scoreboard to each output format.

use super::gradescope::{LatePenalty, Presentation, format_results_json};
use super::reproduce::{failed_seed_instructions, hunt_failure_instructions};
use super::table::{
    describe_provisional_score, format_feedback, format_score_table, remove_score_table,
    remove_total,
};
use crate::hunt_stage::summarize_search;
use crate::options::parse_test_command_line;
use crate::results::{GradingResult, HuntResult, PassedRun, Reason};
use crate::scoring::{Scoreboard, TestProgress};
use harness::PassedLine;
use hunt::{Finding, FinishedSearch, Trial};
use lab::LabPart;
use serde_json::{Value, json};
use std::time::Duration;

const HUNT_PENALTY_POINTS: f64 = 2.0;

/// Returns a scoreboard with a passed test worth 5 points and a failed test worth 2.5.
fn sample_scoreboard() -> Scoreboard {
    let stats = PassedLine {
        seconds: 15.1,
        servers: 5,
        rpcs: 4653,
        rpc_width: 5,
        operations: 126,
    };
    let mut passed = TestProgress::new(&LabPart::Lab3A.tests()[0], 5.0);
    passed.runs.push(Ok(PassedRun {
        stats: Some(stats),
        notes: Vec::new(),
    }));
    let mut failed = TestProgress::new(&LabPart::Lab3A.tests()[9], 2.5);
    failed.runs.push(Err("it: \"hung\"\x1b[2J\nmore".into()));
    passed.build_failure_credit = 0.5;
    failed.build_failure_credit = 0.5;
    Scoreboard {
        tests: vec![passed, failed],
        result: GradingResult {
            files: "the four files".to_string(),
            ..GradingResult::default()
        },
    }
}

fn sample_result() -> GradingResult {
    sample_scoreboard().into_result(HUNT_PENALTY_POINTS)
}

fn build_failure_result() -> GradingResult {
    let mut scoreboard = sample_scoreboard();
    for test in &mut scoreboard.tests {
        test.runs.clear();
    }
    scoreboard.result.build = Some("no\nwhy".into());
    assert_eq!(scoreboard.first_open_test(), None);
    scoreboard.into_result(HUNT_PENALTY_POINTS)
}

/// Returns the sample scoreboard with the result of a hunt. The hunt was planned for 20 s, and
/// actually ran `trials` trials in `seconds` seconds.
fn scoreboard_with_hunt(trials: u64, seconds: u64, finding: Option<Finding>) -> Scoreboard {
    let search_result = FinishedSearch {
        runs: trials,
        took: Duration::from_secs(seconds),
        finding,
        ..FinishedSearch::default()
    };
    let mut scoreboard = sample_scoreboard();
    scoreboard.result.hunt = Some(HuntResult {
        summary: summarize_search(&search_result, Duration::from_secs(20)),
        seconds: Some(seconds as f64),
        bug: search_result
            .finding
            .map(|finding| Reason::from_failure(&finding.failure)),
        taken: 0.0,
    });
    scoreboard
}

fn sample_hunt_failure() -> Finding {
    let trial = |seed, scenario: &str| Trial {
        seed,
        scenario: scenario.parse().unwrap(),
    };
    let mut finding = Finding::new(
        trial(3, "5 servers, 2 clients: loss, crash"),
        harness::Failure::from_message("Election Safety: two leaders\nterm 5"),
    );
    finding.smallest = trial(4, "3 servers, 1 client: crash");
    finding
}

fn undecided_gate_test() -> TestProgress {
    TestProgress {
        is_gate_test: true,
        ..TestProgress::new(&LabPart::Lab3A.extra_tests()[0], 0.0)
    }
}

fn parse_back(result: &GradingResult) -> GradingResult {
    let details = result.to_details_json();
    let scores = result.to_scores_json();
    GradingResult::parse(&format!("other output\n{details}\n{scores}\n")).unwrap()
}

fn to_gradescope(result: &GradingResult, presentation: &Presentation) -> Value {
    let options = parse_test_command_line("");
    serde_json::from_str(&format_results_json(result, &options, presentation)).unwrap()
}

fn gradescope_results(result: &GradingResult, scale: f64) -> Value {
    let presentation = Presentation {
        scale,
        late_penalty: None,
        delays_hidden_results: false,
        other_copies_note: None,
        extra_credit_note: None,
    };
    to_gradescope(result, &presentation)
}

#[test]
fn gradescope_deducts_for_lateness_and_can_delay_hidden_results() {
    let mut result = sample_result();
    result.tests[0].name = "hidden secret".to_string();
    result.review_notes = vec!["hidden secret: no RPCs".to_string()];
    let presentation = Presentation {
        scale: 2.0,
        late_penalty: Some(LatePenalty {
            days: 1,
            percent: 50.0,
        }),
        delays_hidden_results: true,
        other_copies_note: None,
        extra_credit_note: Some("Full marks are 5 points.".to_string()),
    };
    let json = to_gradescope(&result, &presentation);
    assert_eq!(json["score"].as_f64(), Some(result.total_points()));
    assert_eq!(json["tests"][0]["visibility"], "after_due_date");
    assert_eq!(json["tests"][1]["visibility"], "visible");
    let output = json["output"].as_str().unwrap();
    assert!(output.contains("1 day late, which costs 50%"), "{output}");
    assert!(output.contains("Full marks are 5 points."), "{output}");
    let total = format!(" of {} points", result.max_points());
    assert!(
        !output.contains("secret") && !output.contains(&total),
        "{output}"
    );
}

#[test]
fn autolab_can_parse_the_scores_line() {
    let line = sample_result().to_scores_json();
    assert_eq!(
        line,
        r#"{"scores":{"01 one client":5,"10 restarts one client":0}}"#
    );
    // Autolab adds quotes around any word that precedes a colon, which would corrupt the JSON.
    for (colon, _) in line.match_indices(':') {
        assert!(line[..colon].ends_with('"'), "{line}");
    }
}

#[test]
fn a_build_failure_earns_the_configured_credit() {
    assert_eq!(
        build_failure_result().to_scores_json(),
        r#"{"scores":{"01 one client":2.5,"10 restarts one client":1.25}}"#
    );
}

#[test]
fn feedback_has_one_total_and_a_command_for_each_failed_test() {
    let run = "cargo test -p kvraft --test test_test -- --exact test_persist_one_client_3a";
    let simulated = "simulated with seed 7: it hung";
    let [full, extra] = [false, true].map(|is_bonus| {
        let tests = LabPart::Lab3A.tests().iter();
        let counted = tests.filter(|test| test.is_extra_credit == is_bonus);
        counted.map(|test| test.points).sum::<f64>()
    });
    for (args, failure, settings) in [
        ("", "it hung", "LAB_GRADED=1 "),
        ("", simulated, "LAB_GRADED=1 LAB_SIM=1 LAB_SEED=7 "),
        ("--require-failover", "it hung", "LAB_GRADED=failover "),
        ("--minimal", simulated, ""),
    ] {
        let mut result = sample_result();
        result.tests[1].reason = Some(failure.into());
        let text = format_feedback(&result, &parse_test_command_line(args));
        let ending = format!(
            "\n5 of 7.5 points\n\
             Full marks are {full} points. The other {extra} are extra credit.\n\n\
             To repeat a failed test, run its command in your copy of the lab:\n  {settings}{run}\n"
        );
        assert!(text.ends_with(&ending), "{text}");
    }
}

#[test]
fn the_total_and_the_table_can_be_removed_from_an_output() {
    let mut result = sample_result();
    result.wastes = vec!["too many RPCs".to_string()];
    let progress = "    | 9 of 9 points\n";
    let output = progress.to_string() + &format_feedback(&result, &parse_test_command_line(""));
    let (before_total, _) = output.split_once("5 of 7.5 points").unwrap();
    assert_eq!(remove_total(&output), before_total);
    assert_eq!(
        remove_score_table(&output),
        format!("{progress}cost (not graded): too many RPCs\n")
    );
}

#[test]
fn a_review_note_belongs_to_the_submission_whichever_run_asked_for_it() {
    let mut scoreboard = sample_scoreboard();
    scoreboard.result.review_notes = vec!["it has a static".to_string()];
    let flagged = PassedRun {
        stats: None,
        notes: vec![Reason::needing_review("no RPCs")],
    };
    scoreboard.tests[1].runs.insert(0, Ok(flagged));
    scoreboard.tests[1].required_passes = 2;
    let result = scoreboard.into_result(HUNT_PENALTY_POINTS);
    let notes = ["it has a static", "10 restarts one client: no RPCs"];
    assert_eq!(parse_back(&result).review_notes, notes);
    let output = gradescope_results(&result, 1.0)["output"].to_string();
    assert!(output.contains(notes[0]), "{output}");
}

#[test]
fn a_gate_test_has_no_score_and_zeroes_the_total_if_it_fails() {
    let failure_ending = "\nThe score is zero because the extra test \
                          \"x1 append outlives its leader\" failed.\n0 of 7.5 points\n";
    for (gate_result, first_score, table_ending) in [
        (Ok(PassedRun::default()), 5, "\n5 of 7.5 points\n"),
        (Err("it hung".into()), 0, failure_ending),
    ] {
        let mut scoreboard = sample_scoreboard();
        assert_eq!(scoreboard.first_open_test(), None);
        scoreboard.tests.push(undecided_gate_test());
        let open = scoreboard.first_open_test().unwrap();
        assert_eq!(open.name, "x1 append outlives its leader");

        scoreboard.tests[2].runs.push(gate_result);
        let result = scoreboard.into_result(HUNT_PENALTY_POINTS);
        let scores = json!({ "01 one client": first_score, "10 restarts one client": 0 });
        assert_eq!(
            result.to_scores_json(),
            json!({ "scores": scores }).to_string()
        );
        let table = format_score_table(&result);
        assert!(table.contains(" gate\n"), "{table}");
        assert!(table.ends_with(table_ending), "{table}");
    }
}

#[test]
fn an_open_test_makes_the_score_provisional_and_leaves_the_other_points() {
    let mut scoreboard = sample_scoreboard();
    scoreboard.tests[1].runs.clear();
    scoreboard.tests[1].open_causes = vec!["it crashed twice".to_string()];
    let mut gate = undecided_gate_test();
    gate.allowed_failures = 1;
    gate.runs.push(Err("it hung".into()));
    scoreboard.tests.push(gate);
    let result = scoreboard.into_result(HUNT_PENALTY_POINTS);
    assert_eq!(result.to_scores_json(), r#"{"scores":{"01 one client":5}}"#);
    let results = gradescope_results(&result, 1.0);
    assert_eq!(results["score"], 5);
    assert_eq!(
        results["tests"][1]["output"],
        "This test is still open: it crashed twice"
    );
    let output = results["output"].as_str().unwrap();
    let start = "This score is provisional, because these tests are still open:\n  \
                 10 restarts one client\n  x1 append outlives its leader\n";
    assert!(output.starts_with(start), "{output}");
    assert!(output.contains(" open  "), "{output}");
    assert!(output.contains("to regrade this submission"), "{output}");
    assert!(!output.contains("again"), "{output}");
    assert!(
        !output.contains("FAIL") && !output.contains("zero"),
        "{output}"
    );
}

#[test]
fn autolab_gets_only_the_points_that_no_open_test_can_raise() {
    // Each letter is a test of 5 points that passed, failed or is open. `G` is a failed gate.
    for (outcomes, has_hunt_bug, expected) in [
        ("pfo", false, json!([5, 0, null])),
        ("ooo", false, json!([null, null, null])),
        ("opp", true, json!([null, 5, 3])),
        ("ppo", true, json!([5, null, null])),
        ("pfoG", false, json!([0, 0, 0])),
    ] {
        let mut scoreboard = scoreboard_with_hunt(1, 20, has_hunt_bug.then(sample_hunt_failure));
        scoreboard.tests.clear();
        let tests = LabPart::Lab3A.tests();
        for (outcome, test) in outcomes.chars().zip(tests) {
            let mut progress = match outcome {
                'G' => undecided_gate_test(),
                _ => TestProgress::new(test, 5.0),
            };
            match outcome {
                'p' => progress.runs.push(Ok(PassedRun::default())),
                'o' => {}
                _ => progress.runs.push(Err("it hung".into())),
            }
            scoreboard.tests.push(progress);
        }
        let line = scoreboard.into_result(HUNT_PENALTY_POINTS).to_scores_json();
        let line: Value = serde_json::from_str(&line).unwrap();
        let scores = tests[..3].iter().map(|test| &line["scores"][test.problem]);
        assert_eq!(json!(Vec::from_iter(scores)), expected, "{outcomes}");
    }
}

#[test]
fn an_open_test_without_points_leaves_the_score_final() {
    let mut scoreboard = sample_scoreboard();
    let test = &LabPart::Lab3A.extra_tests()[0];
    scoreboard.tests.push(TestProgress::new(test, 0.0));
    let result = scoreboard.into_result(HUNT_PENALTY_POINTS);
    assert_eq!(describe_provisional_score(&result), None);
}

#[test]
fn only_a_test_that_failed_in_the_end_gets_the_note_about_a_busy_machine() {
    let mut scoreboard = sample_scoreboard();
    for test in &mut scoreboard.tests {
        test.has_failed_on_busy_machine = true;
    }
    let result = scoreboard.into_result(HUNT_PENALTY_POINTS);
    let [note] = &parse_back(&result).review_notes[..] else {
        panic!("{:?}", result.review_notes);
    };
    assert!(note.ends_with("again: 10 restarts one client"), "{note}");
}

#[test]
fn gradescope_shows_the_output_of_failed_tests() {
    let mut scoreboard = sample_scoreboard();
    scoreboard.tests[1].runs = vec![Err(Reason {
        output: "Test: one (3A) ...\nit: \"hung\"\x1b[2J".to_string(),
        ..Reason::default()
    })];
    let results = gradescope_results(&scoreboard.into_result(HUNT_PENALTY_POINTS), 1.0);
    assert_eq!(results["score"], 5);
    let passed = &results["tests"][0];
    assert_eq!(passed["score"], 5);
    assert_eq!(passed["output"], "");
    let failed = &results["tests"][1];
    assert_eq!(failed["max_score"], 2.5);
    assert_eq!(failed["status"], "failed");
    assert_eq!(
        failed["output"],
        "Test: one (3A) ...\nit: \"hung\"\u{fffd}[2J\n\nTo repeat this test, run:\n  LAB_GRADED=1 \
         cargo test -p kvraft --test test_test -- --exact test_persist_one_client_3a"
    );
}

#[test]
fn gradescope_points_are_scaled_and_rounded() {
    let results = gradescope_results(&sample_result(), 100.0 / 45.0);
    assert_eq!(results["score"], 11.11);
    assert_eq!(results["tests"][0]["max_score"], 11.11);
    assert!(!results["output"].to_string().contains(" of 7.5 points"));
}

#[test]
fn gradescope_shows_a_build_failure_once_as_plain_text() {
    let results = gradescope_results(&build_failure_result(), 1.0);
    assert_eq!(results["output"], "    | no\n    | why\n");
    assert_eq!(results["output_format"], "text");
    assert_eq!(results["tests"][1]["output"], "");
}

#[test]
fn every_format_shows_a_bug_from_the_hunt_and_its_penalty() {
    let scoreboard = scoreboard_with_hunt(7, 2, Some(sample_hunt_failure()));
    let result = scoreboard.clone().into_result(HUNT_PENALTY_POINTS);
    let expected_table = "\
test                              result seconds     RPCs operations points
01 one client                     pass      15.1     4653        126      5
10 restarts one client            FAIL                                    0
    it: \"hung\"\u{fffd}[2J
hunt                              FAIL       2.0                         -2
    run 8 failed after 2.0 s
    Election Safety: two leaders
The hunt found a bug, so 2 points were deducted from the last tests that earned any.
3 of 7.5 points
";
    assert_eq!(format_score_table(&result), expected_table);
    assert_eq!(
        result.to_scores_json(),
        r#"{"scores":{"01 one client":3,"10 restarts one client":0}}"#
    );
    let bug = parse_back(&result).hunt.unwrap().bug.unwrap();
    assert_eq!(bug.text, "Election Safety: two leaders");
    let results = gradescope_results(&result, 1.0);
    assert_eq!(results["tests"][2]["status"], "failed");

    let without_penalty = format_score_table(&scoreboard.into_result(0.0));
    assert!(without_penalty.ends_with("two leaders\n5 of 7.5 points\n"));
}

#[test]
fn the_table_counts_the_passes_of_a_repeated_test() {
    for (required_passes, expected_status) in [(1, "pass 1/2"), (2, "FAIL 1/2")] {
        let mut scoreboard = sample_scoreboard();
        scoreboard.tests[0].runs.push(Err("it hung".into()));
        scoreboard.tests[0].required_passes = required_passes;
        let table = format_score_table(&scoreboard.into_result(HUNT_PENALTY_POINTS));
        assert!(table.contains(expected_status), "{table}");
    }
}

#[test]
fn the_table_does_not_repeat_a_build_failure() {
    let table = format_score_table(&build_failure_result());
    assert!(table.contains(" -  "), "{table}");
    assert!(!table.contains("why"), "{table}");
}

#[test]
fn the_json_can_be_parsed_back() {
    let reason = Reason {
        rule: Some("A server votes once in a term.".to_string()),
        ..Reason::needing_review("it hung\nWhy: it voted twice")
    };
    let mut scoreboard = scoreboard_with_hunt(7, 2, Some(sample_hunt_failure()));
    scoreboard.tests[1].runs = vec![Err(reason.clone())];
    scoreboard.tests.push(undecided_gate_test());
    let parsed = parse_back(&scoreboard.into_result(HUNT_PENALTY_POINTS));
    let scores: Vec<_> = parsed.tests.iter().map(|test| test.score).collect();
    assert_eq!(scores, [Some(3.0), Some(0.0), None]);
    let passes: Vec<_> = parsed.tests.iter().map(|test| test.has_passed).collect();
    assert_eq!(passes, [true, false, false]);
    let expected_reason = Reason {
        text: "it hung. Why: it voted twice".to_string(),
        output: String::new(),
        ..reason
    };
    assert_eq!(parsed.tests[1].reason, Some(expected_reason));
    assert_eq!(
        parse_back(&build_failure_result()).build.unwrap().text,
        "no"
    );
}

#[test]
fn a_clean_or_skipped_hunt_costs_no_points() {
    let mut skipped = sample_scoreboard();
    skipped.result.hunt = Some(HuntResult::skipped("time ran out"));
    for (scoreboard, summary, test_count) in [
        (
            scoreboard_with_hunt(90, 20, None),
            "no failures in 90 runs (20.0 s)\n",
            3,
        ),
        (
            scoreboard_with_hunt(90, 5, None),
            "(5.0 s); there was no time for the full 20 s\n",
            3,
        ),
        (skipped, "the hunt was skipped: time ran out\n", 2),
    ] {
        let result = scoreboard.into_result(HUNT_PENALTY_POINTS);
        let table = format_score_table(&result);
        assert!(table.contains(summary), "{table}");
        assert!(table.ends_with("5 of 7.5 points\n"), "{table}");
        let results = gradescope_results(&result, 1.0);
        assert_eq!(results["tests"].as_array().unwrap().len(), test_count);
    }
}

/// Asserts that every line of `text` is indented, and that one of them is `expected`.
#[track_caller]
fn assert_has_indented_line(text: &str, expected: &str) {
    assert!(text.lines().all(|line| line.starts_with("    ")), "{text}");
    assert!(
        text.lines().any(|line| line.trim() == expected),
        "no {expected:?} in:\n{text}"
    );
}

#[test]
fn a_failed_seed_comes_with_its_replay_command() {
    for (args, graded) in [("", "1"), ("--require-failover", "failover")] {
        assert_has_indented_line(
            &failed_seed_instructions(&parse_test_command_line(args), "test_basic_3a", 17),
            &format!(
                "LAB_GRADED={graded} LAB_SIM=1 LAB_SEED=17 cargo test -p kvraft --test test_test \
                 -- --exact test_basic_3a"
            ),
        );
    }
}

#[test]
fn a_hunt_failure_comes_with_its_scenario_and_replay_commands() {
    let scenario = "3 servers, 1 client, 1000 ms, uniform: crash";
    for (part, lab_arg) in [(LabPart::Lab3A, "LAB=3A"), (LabPart::Lab2, "LAB=2")] {
        let text = hunt_failure_instructions(part, &sample_hunt_failure());
        assert_has_indented_line(&text, scenario);
        let hunt_command = format!("make hunt {lab_arg} SCENARIO='{scenario}'");
        assert_has_indented_line(&text, &hunt_command);
        let replay_command = format!("make hunt {lab_arg} LAB_SEED=4 SCENARIO='{scenario}'");
        assert_has_indented_line(&text, &replay_command);
    }
}
