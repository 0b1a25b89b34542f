//! A test's outcome is a stored fact, and points are arithmetic on top of it.

use super::{
    LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, format_build_failure,
    format_log,
};
use crate::course::{self, tests_of};
use crate::tables::reader::parse_table;
use grade::lab::{Handout, LabPart};
use serde_json::{Value, json};
use std::fs;

const HIDDEN_PROBLEM: &str = "hidden secret";

/// Makes the stub grader report these outcomes for `student`, with 5 points for a pass.
fn submit_outcomes(class: &TestClass, student: &str, outcomes: &[(&str, bool)]) {
    let to_score = |&(name, has_passed)| (name, if has_passed { 5.0 } else { 0.0 });
    let scores = Vec::from_iter(outcomes.iter().map(to_score));
    submit_log(class, student, format_log(&scores));
}

/// Makes the stub grader print `log` for `student`. In a run of the hidden test, it prints a secret
/// and fails that test.
fn submit_log(class: &TestClass, student: &str, log: String) {
    class.write(&format!("{student}.log"), log);
    let hidden_log = "the secret\n".to_string() + &format_log(&[(HIDDEN_PROBLEM, 0.0)]);
    class.write("hidden.log", hidden_log);
    let script = format!(
        "case \"$*\" in *--hidden-feedback=full*) log=hidden ;; *) log={student} ;; esac; \
         echo \"$*\" >>\"$class/runs\"; cat \"$class/$log.log\"; exit"
    );
    class.submit_script(&format!("{student}/raft.rs"), &script);
}

fn outcomes_of_2a(passes: [bool; 2]) -> Vec<(&'static str, bool)> {
    let names = tests_of(LabPart::Lab2A).iter().map(|test| test.problem);
    names.zip(passes).collect()
}

fn class_with_passing_student() -> TestClass {
    let class = TestClass::new("");
    submit_outcomes(&class, "anna", &outcomes_of_2a([true, true]));
    class
}

/// Grades with the class's temporary folder as the lab's workspace, and returns the output.
fn grade(class: &TestClass, args: &str, grader_args: &str) -> String {
    let line = format!("--out @results {args} -- --workspace @. {grader_args}");
    class.run_exactly(&line).unwrap()
}

/// Returns the arguments of each run of the stub grader so far.
fn grader_runs(class: &TestClass) -> Vec<String> {
    class.read("runs").lines().map(String::from).collect()
}

#[test]
fn new_points_are_applied_without_testing_again() {
    let class = TestClass::new("");
    submit_outcomes(&class, "anna", &outcomes_of_2a([true, false]));
    for (student, hint) in [
        ("ben", "It does not compile"),
        ("cara", "This is the unchanged starter code."),
    ] {
        submit_log(
            &class,
            student,
            format_build_failure(hint) + "\n{\"scores\":{}}\n",
        );
    }
    grade(&class, "", "--part 2A");
    assert_eq!(class.points(), ["5", "0", "0"]);
    grade(
        &class,
        "",
        "--part 2A --points 7,1 --broken 50 --memory 1000",
    );
    assert_eq!(class.points(), ["7", "4", "0"]);
    let feedback = class.read_result("anna.txt");
    assert_contains(
        &feedback,
        "01 initial election               pass         7\n",
    );
    assert_eq!(grader_runs(&class).len(), 3);
    grade(&class, "--retest", "--part 2A --memory 1000");
    assert_eq!(grader_runs(&class).len(), 6, "the limit is new");
}

#[test]
fn other_conditions_test_again_with_the_same_first_seed() {
    let class = class_with_passing_student();
    grade(&class, "", "--part 2A");
    let first_seed = class
        .read_result("options")
        .lines()
        .last()
        .unwrap()
        .to_string();
    submit_outcomes(&class, "ben", &outcomes_of_2a([true, true]));
    assert_contains(
        &grade(&class, "", "--part 2A --runs 2"),
        "--runs: not set -> 2",
    );
    let runs = grader_runs(&class);
    assert_eq!(runs.len(), 3);
    assert_contains(&runs[2], &format!("--first-seed {first_seed} "));
}

#[test]
fn an_update_is_tested_only_on_request() {
    let class = class_with_passing_student();
    class.write(".release", "old\n");
    grade(&class, "", "--part 2A");

    class.write(".release", "new\n");
    submit_outcomes(&class, "anna", &outcomes_of_2a([true, false]));
    assert_contains(
        &grade(&class, "", "--part 2A"),
        "release new, pass --retest",
    );
    assert_eq!(class.points(), ["10"]);
    assert_contains(&class.read_result("report.html"), "Release<td>old");
    let (output, _) = class.run_capturing_output("--out @results --retest");
    assert_contains(&output, "anna: 10 -> 5");
    // Repeating the command resumes, like any other.
    assert!(!grade(&class, "--retest", "--part 2A").contains("pass --retest"));
    assert_eq!(grader_runs(&class).len(), 2);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn a_test_that_an_update_adds_counts_only_on_request() {
    let tests = tests_of(LabPart::Lab2C)
        .iter()
        .chain(LabPart::Lab2C.default_extra_tests());
    let outcomes: Vec<(&str, bool)> = tests.map(|test| (test.problem, true)).collect();
    let class = TestClass::new("");
    submit_outcomes(&class, "anna", &outcomes);
    grade(&class, "", "--part 2C --extra 5");
    // Pretend that the release which graded the class lacked one test.
    let mut rubric: Vec<Value> = serde_json::from_str(&class.read_result("rubric.json")).unwrap();
    rubric.retain(|row| row["function"] != "test_late_votes_extra");
    class.write("results/rubric.json", json!(rubric).to_string());

    let total = |missing_count: usize| (5 * (outcomes.len() - missing_count)).to_string();
    grade(&class, "", "--part 2C --extra 5 --broken 10");
    assert_eq!(class.points(), [total(1)]);
    grade(&class, "--retest", "--part 2C --extra 5");
    assert_eq!(class.points(), [total(0)]);
}

#[test]
fn adding_a_hidden_test_runs_only_that_test_and_its_output_can_stay_secret() {
    let class = class_with_passing_student();
    grade(&class, "", "--part 2A");
    class.write("hidden/mine.rs", "pub fn test_secret_2a() {}");
    for (feedback, is_shown) in [("result", false), ("full", true), ("result", false)] {
        let args = format!("--part 2A --hidden @hidden --hidden-feedback {feedback}");
        grade(&class, "", &args);
        let text = class.read_result("anna.txt");
        assert_contains(&text, "Tests: 10 of 15 points");
        assert_eq!(text.contains("the secret"), is_shown, "{text}");
    }
    let runs = grader_runs(&class);
    assert_eq!(runs.len(), 2);
    assert_contains(
        &runs[1],
        "--skip=test_initial_election_2a,test_re_election_2a ",
    );
}

#[test]
fn a_build_that_fails_only_for_an_added_test_gives_no_grade() {
    let class = class_with_passing_student();
    grade(&class, "", "--part 2A");
    class.write("hidden/mine.rs", "pub fn test_secret_2a() {}");
    let broken = format_build_failure("It took too long");
    class.write("hidden.log", format!("{broken}\n{{\"scores\":{{}}}}\n"));
    let args = "--out @results -- --part 2A --hidden @hidden";
    assert_contains(&class.run_exactly(args).unwrap_err(), "The grader failed");
    assert_eq!(class.points(), [""]);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn a_stored_bug_of_the_hunt_and_a_stored_failure_of_a_gate_cost_what_the_policy_says() {
    let class = TestClass::new("");
    let [regular, extra] = ["test_persist1_2c", "test_late_votes_extra"].map(|function| {
        let mut tests = tests_of(LabPart::Lab2C)
            .iter()
            .chain(LabPart::Lab2C.default_extra_tests());
        tests
            .find(|test| test.function == function)
            .unwrap()
            .problem
    });
    let feedback = json!({
        "Tests": {regular: {"passed": true}, extra: {"passed": false, "hint": "it failed"}},
        "Hunt": {"hunt": {"passed": false, "hint": "an entry was lost"}},
    });
    let scores = json!({"scores": {regular: 5, extra: 0}});
    submit_log(&class, "anna", format!("{feedback}\n{scores}\n"));
    for (policy, points) in [
        ("--extra 1 --hunt 1", "5"),
        ("--extra 1 --hunt 1 --hunt-points 2", "3"),
        ("--extra 1", "5"),
        ("--extra gate", "0"),
    ] {
        let args = format!("--part 2C --tests persist1,late_votes {policy}");
        grade(&class, "--forget hunt", &args);
        assert_eq!(class.points(), [points], "{policy}");
    }
    assert_eq!(grader_runs(&class).len(), 1);
}

#[test]
fn a_hidden_test_counts_in_the_credit_for_code_that_does_not_compile() {
    let class = TestClass::new("");
    let broken = format_build_failure("It does not compile");
    let scores = json!({"scores": {"one": 2.5, "two": 2.5}});
    submit_log(&class, "anna", format!("{broken}\n{scores}\n"));
    class.write("hidden/mine.rs", "pub fn test_secret_2a() {}");
    grade(&class, "", "--part 2A --hidden @hidden --broken 50");
    assert_eq!(class.points(), ["7.5"]);
}

#[test]
fn options_after_the_dashes_are_remembered_until_they_are_replaced_or_reset() {
    let class = class_with_passing_student();
    class.write("hidden/mine.rs", "pub fn test_secret_2a() {}");
    let first = "--part 2A --hidden @hidden --hidden-points=1 --broken 10 --runs 2";
    grade(&class, "--list", first);
    assert_contains(&grade(&class, "", "--part 2A"), "No settings changed");
    assert_contains(&class.read_result("anna.txt"), "Tests: 10 of 11 points");

    let output = grade(&class, "--forget hidden", "--broken-of-full-marks 20");
    for change in ["--broken: 10 -> not set", "--hidden-points: 1 -> not set"] {
        assert_contains(&output, change);
    }
    assert_contains(&class.read_result("anna.txt"), "Tests: 10 of 10 points");
    let error = class.run_exactly("--out @results -- --time simulated");
    assert_contains(&error.unwrap_err(), "pass --forget runs");
}

#[test]
fn another_first_seed_lasts_for_one_run() {
    let class = class_with_passing_student();
    grade(&class, "", "--part 2A --first-seed 5");
    assert_contains(&grade(&class, "", ""), "No settings changed");
    assert_contains(&grade(&class, "", "--first-seed 6"), "--first-seed: 5 -> 6");
    assert_contains(&grade(&class, "", ""), "--first-seed: 6 -> not set");
    assert_eq!(
        grader_runs(&class).len(),
        2,
        "the first results apply again"
    );

    grade(&class, "--forget first-seed", "--first-seed 6");
    assert_contains(&grade(&class, "", ""), "No settings changed");
}

#[test]
fn feedback_has_one_total_no_json_and_a_command_for_each_failed_test() {
    let class = TestClass::new("");
    let [first, second] = [0, 1].map(|index| tests_of(LabPart::Lab2A)[index].problem);
    let tests = json!({"Tests": {first: {"passed": true}, second: {"hint": "no leader"}}});
    let scores = json!({"scores": {first: 5, second: 0}});
    submit_log(
        &class,
        "anna",
        format!("log\n5 of 10 points\n{tests}\n{scores}\n"),
    );
    for (points, total) in [("5,5", "5 of 10"), ("7,1", "7 of 8")] {
        grade(&class, "", &format!("--part 2A --points {points}"));
        let text = class.read_result("anna.txt");
        let totals = Vec::from_iter(
            text.lines()
                .filter(|line| line.contains(" of ") && line.ends_with(" points")),
        );
        assert_eq!(totals, [format!("Tests: {total} points")], "{text}");
        assert!(
            !text.contains('{') && !text.contains("test_initial"),
            "{text}"
        );
        assert_contains(&text, " --exact test_re_election_2a\n");
    }
}

#[test]
fn a_review_note_reaches_the_scores_whichever_tests_count() {
    let [first, second] = [0, 1].map(|index| tests_of(LabPart::Lab2A)[index].problem);
    let passed = json!({"passed": true});
    let flagged = json!({"passed": true, "remark": "a static", "look": true});
    let current = json!({"Tests": {first: passed, second: passed}, "Review": ["a static"]});
    let earlier = json!({"Tests": {first: flagged, second: passed}});
    for details in [current, earlier] {
        let class = class_with_passing_student();
        let scores = json!({"scores": {first: 5, second: 5}});
        submit_log(&class, "anna", format!("{details}\n{scores}\n"));
        for args in ["--part 2A", "--tests re_election"] {
            grade(&class, "", args);
            let reason = class.rows("scores.csv")[0].last().unwrap().clone();
            assert!(reason.starts_with("needs review: "), "{reason}");
            assert!(reason.ends_with("a static"), "{reason}");
        }
    }
}

/// Returns a class in which Ben's points depend on the handout.
fn class_with_broken_rule() -> TestClass {
    let class = class_with_passing_student();
    class.write("question", format!("{}\n", grade::HANDOUT_QUESTION));
    let script = "case \"$*\" in *--minimal*) points=7 ;; *--full-handout*) points=0 ;; \
                  *) cat \"$class/question\"; exit 1 ;; esac";
    class.submit_script("ben/raft.rs", script);
    class
}

#[test]
fn a_broken_rule_gives_no_grade_until_the_handout_is_known() {
    let class = class_with_broken_rule();
    let error = class.run("").unwrap_err();
    assert_contains(&error, "Run again with --minimal or --full-handout, or");
    assert_eq!(class.points(), ["10", ""]);

    class.run_expecting_points("--full-handout", &["10", "0"]);
    assert_eq!(
        grader_runs(&class).len(),
        1,
        "the other results still apply"
    );
    class.run_expecting_points("--again ben", &["10", "0"]);
    class.run_expecting_points("--minimal", &["10", "7"]);
    let error = class.run("--minimal --full-handout").unwrap_err();
    assert_contains(&error, "cannot be used with");
}

#[test]
fn a_results_folder_keeps_the_late_policy_of_its_first_grading() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-03-10-00-00", 10);
    let class = class.after_listing(LATE_RULE_ARGS);
    course::edit_policy(|policy| policy.late_percent = 20.0);
    assert_contains(&class.run("").unwrap(), "No settings changed");
    assert_eq!(class.points(), ["6", ""]);

    course::edit_policy(|policy| policy.late_percent = 5.0);
    course::edit_policy(|policy| policy.late_days = 1);
    for args in ["", "--retest", "--forget late-rule --late-rule"] {
        class.run_expecting_points(args, &["6", ""]);
    }
    class.run_expecting_points("--forget late-percent", &["9", ""]);
    class.run_expecting_points("--forget late-days", &["0", ""]);
}

#[test]
fn a_results_folder_keeps_the_first_handout_that_the_course_chose() {
    let class = class_with_broken_rule();
    class.run("").unwrap_err();
    course::edit_policy(|policy| policy.handout = Handout::Minimal);
    class.run_expecting_points("", &["10", "7"]);
    course::edit_policy(|policy| policy.handout = Handout::Full);
    for args in ["", "--retest"] {
        class.run_expecting_points(args, &["10", "7"]);
    }
    class.run_expecting_points("--forget minimal", &["10", "0"]);
    class.run_expecting_points("--minimal", &["10", "7"]);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn every_output_says_what_full_marks_are_if_extra_tests_earn_points() {
    let part = LabPart::Lab2C;
    let tests = tests_of(part).iter().chain(part.default_extra_tests());
    let class = TestClass::new("");
    let outcomes = Vec::from_iter(tests.map(|test| (test.problem, true)));
    submit_outcomes(&class, "anna", &outcomes);
    let output = grade(&class, "", "--part 2C --extra 1");
    assert_contains(&output, "where full marks are 40.");
    for name in ["anna.txt", "report.html"] {
        assert_contains(&class.read_result(name), "Full marks are 40 points.");
    }
    let workbook = fs::read(class.path("results/scores.xlsx")).unwrap();
    let header = &parse_table(&workbook, |_| 0).unwrap().rows[0];
    assert_eq!(header[1], "points (full marks: 40)");
}
