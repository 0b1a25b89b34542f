//! A later upload never lowers a grade unless someone decided that it should.

use super::{LATE_RULE_ARGS, ON_TIME, TWO_STUDENT_ROSTER, TestClass, assert_contains};
use crate::ledger::choice::sabotage;

#[test]
fn an_earlier_attempt_is_tested_only_if_it_could_earn_more() {
    for (latest, expected_tests) in [(10, 1), (8, 2)] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", "2026-12-01-08-00-00", 3);
        class.submit_to_blackboard("abell", ON_TIME, latest);
        let output = class.run(LATE_RULE_ARGS).unwrap();
        assert_contains(&output, &format!("Anna Bell: {latest} points\n"));
        assert_eq!(class.stored_logs().len(), expected_tests);
    }
}

#[test]
fn a_copy_of_an_upload_that_was_too_late_does_not_reopen_a_choice() {
    let chosen = "bellanna_1_100_raft.rs";
    let too_late = "bellanna_LATE_1_101_raft-1.rs";
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit(chosen, 7);
    let class = class.after_listing(LATE_RULE_ARGS);
    class.append_correction(&[("file", chosen), ("counts", "yes")]);
    class.run("").unwrap();
    class.submit(too_late, 9);
    class.append_correction(&[("file", too_late), ("days late", "5")]);
    class.run("").unwrap();

    class.submit("bellanna_LATE_1_102_raft-2.rs", 9);
    class.run_expecting_points("", &["7", ""]);
}

#[test]
fn a_question_about_a_new_upload_offers_the_original_instead_of_its_late_copy() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-08-00-00", 3);
    let class = class.after_listing(LATE_RULE_ARGS);
    let chosen = &class.counted_files()[0];
    class.append_correction(&[("file", chosen), ("counts", "yes")]);
    class.run("").unwrap();

    class.submit_to_blackboard("abell", ON_TIME, 10);
    class.submit_to_blackboard("abell", "2026-12-02-08-00-00", 10);
    class.run_expecting_question("", "(on time) counts, then Anna Bell gets 10:");
}

#[test]
fn a_changed_roster_and_a_file_by_email_leave_the_others_alone() {
    let class = TestClass::new("Name,Login\nAnna Bell,abell\nBen Cole,bcole\nCara Dunn,cdunn\n");
    class.submit("bellanna_1_100_raft.rs", 7);
    let class = class.after_listing(LATE_RULE_ARGS);
    class.append_correction(&[("student", "Ben Cole"), ("extension", "2")]);
    class.append_correction(&[("student", "Cara Dunn"), ("adjustment", "3")]);
    class.write(
        "roster.csv",
        "Name,Login\nAnna Bell,abell\nCara Ortiz,cdunn\n",
    );
    class.submit_solution("x.tar", 1);
    let output = class.run_expecting_question("", "Ben Cole is no longer on the roster");
    assert_contains(&output, "  x.tar: it matches no student");
    assert_eq!(class.points(), ["7", "3"]);
}

#[test]
fn a_login_identifies_a_student_who_goes_by_another_first_name() {
    let class = TestClass::new("Name,Login\nAnnabel Bell,abell\nBenjamin T. Cole,bcole\n");
    class.submit_to_blackboard("abell", ON_TIME, 7);
    class.submit_to_blackboard("bcole", ON_TIME, 8);
    class.run_expecting_points("", &["7", "8"]);
}

#[test]
fn the_review_doubts_a_worse_upload_unless_the_rule_selects_it() {
    // Each upload is a day of December and its points. The deadline is the end of the first day.
    // The worse upload is graded by force, so that only the review can object.
    for (rule, uploads, is_doubted) in [
        ("latest", [(1, 9), (2, 5)], false),
        ("latest", [(1, 5), (2, 9)], true),
        ("latest", [(1, 9), (9, 5)], true),
        ("on-time", [(1, 5), (2, 9)], false),
        ("on-time", [(1, 0), (2, 9)], true),
        ("on-time", [(1, 9), (2, 5)], true),
        ("best", [(1, 9), (2, 5)], true),
        ("best", [(1, 5), (2, 9)], true),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        for (day, points) in uploads {
            class.submit_to_blackboard("abell", &format!("2026-12-0{day}-20-00-00"), points);
        }
        // The ledger lists the newer upload first.
        sabotage::POSITION.set(Some(usize::from(uploads[0].1 < uploads[1].1)));
        let args = format!("{LATE_RULE_ARGS} --attempt {rule}");
        let (output, _) = class.try_run(&args);
        sabotage::POSITION.set(None);
        let has_doubt = output.contains("another upload earns more");
        assert_eq!(has_doubt, is_doubted, "{rule} {uploads:?}");
    }
}
