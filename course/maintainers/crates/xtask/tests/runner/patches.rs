//! The headers of `.patch` files.

use crate::repository::{Repository, Run};

const DIFF: &str = "--- a/raft/src/raft.rs
+++ b/raft/src/raft.rs
@@ -1 +1 @@
-correct
+broken
";

/// Stands in for cargo. Only `test_catches` fails, and only if the diff has been applied.
const TESTS: &str = r#"
case "$*" in *test_catches) grep -q broken raft/src/raft.rs || exit 0 ;; *) exit 0 ;; esac
echo '  ... FAILED after 1.0 s -- two leaders'
echo 'Why: double vote'
printf 'To replay it, run:\n  %s\n' "$(cat replay)"
echo '{"type":"test","event":"failed","name":"test_catches","stdout":"two leaders"}'
exit 101"#;

/// Stands in for the grader, which gives 5 of 10 points.
const GRADER: &str = r#"
while [ $# -gt 0 ]; do [ "$1" = --gradescope ] && results=$2; options="$options $1"; shift; done
[ -n "$results" ] || exit 0
echo '{"score":5,"tests":[{"name":"basic","score":5,"max_score":5},
  {"name":"hard","score":0,"max_score":5}]}' >"$results"
echo "first sentence, with$options"
echo '{"scores":{"basic":5,"hard":0}}'"#;

fn repository_with_tests() -> Repository {
    let repository = Repository::new();
    repository.write("replay", "cargo test test_catches");
    repository.write_script("tools/hunt/build", "echo \"$PWD/bin/hunt\"");
    repository.write_script("bin/hunt", "echo 'hunt: 400 runs in 1 s, some unreadable'");
    repository.write_script("bin/cargo", TESTS);
    repository
}

fn check_mutant(repository: &Repository, headers: &str) -> Run {
    let patch = format!("What: A bug.\n{headers}\n{DIFF}");
    repository.check("mutants/bug.patch", &patch)
}

#[test]
fn a_listed_test_must_catch_a_mutant() {
    let repository = repository_with_tests();
    check_mutant(&repository, "Run: raft test_catches\nWhy: double").assert_passes();
    check_mutant(&repository, "Run: raft test_misses\nWhy: double").assert_fails("not caught");
}

#[test]
fn the_hunt_must_catch_a_mutant() {
    let repository = repository_with_tests();
    check_mutant(&repository, "Hunt: raft").assert_fails("not caught");
    let failure = r"hunt: run 1 failed\n\ntwo leaders\nTo replay it, run:\n  hunt\n";
    repository.write_script("bin/hunt", &format!("printf '{failure}'; exit 1"));
    check_mutant(&repository, "Hunt: raft").assert_passes();
    repository.write_script("bin/hunt", "exit 2");
    check_mutant(&repository, "Hunt: raft").assert_fails("the hunt could not run");
}

#[test]
fn a_mutant_must_get_the_diagnosis_of_its_header() {
    let repository = repository_with_tests();
    check_mutant(&repository, "Run: raft test_catches\nWhy: lost entry")
        .assert_fails("The diagnosis was: double vote");
    check_mutant(&repository, "Run: raft test_catches").assert_fails("expected no diagnosis");
}

#[test]
fn a_header_may_allow_no_diagnosis_but_never_another_one() {
    let repository = repository_with_tests();
    let failure = r"hunt: run 1 failed\n\ntwo leaders\nTo replay it, run:\n  hunt\n";
    repository.write_script("bin/hunt", &format!("printf '{failure}'; exit 1"));
    check_mutant(&repository, "Hunt: raft\nWhy: lost").assert_fails("The diagnosis was: none");
    check_mutant(&repository, "Hunt: raft\nWhy: lost|(none)").assert_passes();
    check_mutant(&repository, "Run: raft test_catches\nWhy: lost|(none)")
        .assert_fails("The diagnosis was: double vote");
}

#[test]
fn the_replay_command_of_a_mutant_must_fail() {
    let repository = repository_with_tests();
    repository.write("replay", "cargo test test_misses");
    check_mutant(&repository, "Run: raft test_catches\nWhy: double")
        .assert_fails("expected this command to fail");
}

#[test]
fn the_message_of_a_mutant_is_saved_even_if_its_diagnosis_is_unexpected() {
    let repository = repository_with_tests();
    check_mutant(&repository, "Run: raft test_catches").assert_fails("expected no diagnosis");
    let message = std::fs::read_to_string(repository.path().join("target/diagnoses/bug.txt"));
    assert!(message.unwrap().contains("Why: double vote"));
}

#[test]
fn a_survey_fails_if_it_misses_an_expected_diagnosis() {
    let repository = repository_with_tests();
    repository.write_script("course/maintainers/checks/wire-formats/adapt", "true");
    check_mutant(&repository, "Run: raft test_catches\nWhy: double");
    repository.run("survey styles").assert_passes();
    check_mutant(&repository, "Run: raft test_catches\nWhy: lost entry");
    repository.run("survey styles").assert_fails("unexpected");
    check_mutant(&repository, "Run: raft test_misses\nWhy: double");
    repository
        .run("survey styles")
        .assert_fails("10 did not fail");
}

#[test]
fn a_correct_solution_must_pass_the_tests_that_it_does_not_skip() {
    let repository = repository_with_tests();
    let tests = r#"case "$*" in *--no-run | *--skip=3b) echo '{"passed":1}' ;; *) exit 1 ;; esac"#;
    repository.write_script("bin/cargo", tests);
    let check = |headers| repository.check("right/other.patch", &format!("What: Fine.\n{headers}"));
    check("Skip: 3b").assert_passes();
    check("Skip: 2c").assert_fails("not all tests passed");
    check("Skip: 3b\nLacks: unreadable").assert_fails("not to contain: unreadable");
    repository.write_script("bin/hunt", "echo 'hunt: 399 runs in 1800 s'");
    check("Skip: 3b\nLacks: unreadable").assert_fails("hunt: 400 runs");
    repository.write_script("bin/cargo", "true");
    check("Skip: 3b").assert_fails("no test ran");
}

fn check_submission(headers: &str) -> Run {
    let repository = Repository::new();
    repository.write_script("course/starter/pack-tar.sh", "true");
    repository.write_script("bin/cargo", GRADER);
    repository.check("grader/one.patch", &format!("What: Half.\n{headers}"))
}

#[test]
fn the_score_must_agree_with_points() {
    check_submission("Points: all but 5").assert_passes();
    check_submission("Points: for basic").assert_passes();
    for points in ["0", "all", "all but 4", "for hard"] {
        check_submission(&format!("Points: {points}")).assert_fails("got 5 points");
    }
}

#[test]
fn every_says_and_lacks_counts() {
    let headers = "Points: for basic\nGrade: --part 3A\nSays: first sentence\nSays: --part 3A\n";
    check_submission(headers).assert_passes();
    check_submission(&format!("{headers}Says: second")).assert_fails("to contain: second");
    check_submission(&format!("{headers}Lacks: first")).assert_fails("not to contain: first");
}

#[test]
fn make_handin_must_agree_with_handin() {
    let repository = Repository::new();
    let refusal = "echo 'handin: it is empty; nothing was packed'; exit 2";
    repository.write_script("bin/make", refusal);
    let check = |result| {
        let patch = format!("What: Empty.\nHandin: 3 {result}");
        repository.check("handin/empty.patch", &patch)
    };
    check("refused it is empty").assert_passes();
    check("refused it is missing").assert_fails("expected a line that matches");
    check("packed").assert_fails("this command failed");
}

#[test]
fn make_cost_must_print_says_among_its_notes() {
    let repository = Repository::new();
    repository.write_script("bin/cargo", r"printf 'table\n\nnote\n'");
    let check = |text| repository.check("cost/slow.patch", &format!("What: Slow.\nSays: {text}"));
    check("note").assert_passes();
    check("table").assert_fails("to contain: table");
}

#[test]
fn a_solution_must_apply() {
    let repository = Repository::new();
    repository.write_script("bin/cargo", "echo; echo; cat raft/src/raft.rs");
    let check = |rest: &str| {
        let patch = format!("What: Slow.\nSays: broken\n{rest}");
        repository.check("cost/slow.patch", &patch)
    };
    check(DIFF).assert_passes();
    check("Do: echo broken >raft/src/raft.rs").assert_passes();
    check("Edit: raft/src/raft.rs s/correct/broken/").assert_passes();
    check("Edit: raft/src/raft.rs s/renamed/broken/").assert_fails("changes nothing");
    check("Do: false").assert_fails("this command failed: false");
    check(&DIFF.replace("correct", "other")).assert_fails("does not apply");
}

#[test]
fn a_malformed_header_is_rejected() {
    for (file, headers, message) in [
        ("grader/a.patch", "Point: 0", "\"Point\" is not a directive"),
        ("grader/a.patch", "Points: most", "expected Points: 0"),
        ("grader/a.patch", "Says: text", "asserts nothing"),
        ("mutants/a.patch", "Why: text", "asserts nothing"),
        ("mutants/a.patch", "Says: x", "\"Says\" is not a directive"),
        ("right/a.patch", "Base: right/a", "form a cycle"),
        ("right/a.patch", "Workspace: x", "expected Workspace"),
        ("other/a.patch", "", "nothing checks a patch in this folder"),
    ] {
        let run = Repository::new().check(file, &format!("What: Wrong.\n{headers}"));
        run.assert_is_rejected(message);
    }
}
