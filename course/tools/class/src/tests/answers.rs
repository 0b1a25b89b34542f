//! A correction keeps applying to the upload that it was written for.

use super::uploads::moodle_worksheet;
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains};
use std::fs;

const FIRST_UPLOAD: &str = "b@x.edu_1_raft.rs";
const SECOND_UPLOAD: &str = "b@x.edu_2_raft.rs";

fn class_with_two_versions() -> TestClass {
    let class = TestClass::new("Name,Email\nAnna Bell,a@x.edu\nBen Cole,b@x.edu\n");
    class.submit(FIRST_UPLOAD, 5);
    class.submit(SECOND_UPLOAD, 2);
    class.after_listing("--attempt latest")
}

#[test]
fn repeating_a_command_does_not_answer_a_new_question() {
    let class = class_with_two_versions();
    class.submit("x/raft.rs", 1);
    let args = format!("--is '{FIRST_UPLOAD}=Ben Cole' --is 'x=Anna Bell'");
    class.run(&args).unwrap();
    class.submit("b@x.edu_3_raft.rs", 9);
    class.run_expecting_question(&args, "but b@x.edu_3_raft.rs is new");
    class.run_expecting_question(&args, "but b@x.edu_3_raft.rs is new");
    assert_eq!(class.points(), ["1", ""]);
}

#[test]
fn an_owner_covers_the_account_and_chooses_no_upload() {
    for (owner, points) in [
        ("Ben Cole", ["", "2"]),
        ("Anna Bell", ["2", ""]),
        ("nobody", ["", ""]),
    ] {
        let class = class_with_two_versions();
        class.append_correction(&[("file", FIRST_UPLOAD), ("owner", owner)]);
        class.run("").unwrap();
        assert_eq!(class.points(), points, "{owner}");
    }
}

#[test]
fn days_late_stay_with_their_upload() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("bcole/raft.rs", 5);
    let class = class.after_listing(LATE_RULE_ARGS);
    // The line is new to the run that also sees the new upload.
    class.append_correction(&[("file", "bcole"), ("days late", "0")]);
    class.submit("bcole/raft.rs", 10);
    class.run_expecting_question("", "bcole is possibly late");
}

#[test]
fn an_answer_follows_a_file_that_the_instructor_moves() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("bcole/raft.rs", 10);
    let class = class.after_listing(LATE_RULE_ARGS);
    class.append_correction(&[("student", "bcole"), ("days late", "2")]);
    class.run("").unwrap();
    fs::create_dir(class.path("handins/late")).unwrap();
    fs::rename(
        class.path("handins/bcole"),
        class.path("handins/late/bcole"),
    )
    .unwrap();
    class.run_expecting_points("", &["", "8"]);
    assert_eq!(class.rows("ledger.csv").len(), 2);
}

#[test]
fn an_extension_to_a_date_is_subtracted_from_corrected_days() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("bcole", "2026-12-01-20-00-00", 10);
    class.write_corrections("student,days late,extension\nbcole,3,2026-12-02\n");
    class.run_expecting_points(LATE_RULE_ARGS, &["", "8"]);
    class.write_corrections("student,days late,extension\nbcole,3,2026-12-02 09:00\n");
    class.run_expecting_question("", "If the extension leaves it 2 days late");
}

#[test]
fn a_date_is_read_as_a_spreadsheet_saves_it_if_it_is_unambiguous() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("bcole", "2026-12-04-10-00-00", 10);
    let extend = |date: &str, due: &str| {
        class.write_corrections(format!("student;extension;Notes\nbcole;{date};by email\n"));
        class.run(&format!("--due {due} --late-rule --list"))
    };
    let dates = "12/3/2026|03/12/2026|03.12.2026|3.12.26|12/3/26|2026/12/03|3-Dec-26|Dec 3, 2026|\
                 Thursday, 3 December 2026|12/3/2026 5:00 PM|03.12.2026 23:59:00";
    for date in dates.split('|') {
        extend(date, "2026-12-01").unwrap();
        assert_eq!(class.days_late(), ["", "1"], "{date}");
    }
    assert_contains(&extend("12/3/2026", "2026-03-01").unwrap_err(), "may be");
    assert_contains(
        &extend("12/3/2026 0:00", "2026-12-01").unwrap_err(),
        "may be",
    );
}

#[test]
fn a_line_without_an_effect_gets_a_notice() {
    let header = "student,file,days late,extension,excused,adjustment,comment,counts";
    for (lines, notice) in [
        (
            "Ben Cole,,,,,-2\nBen Cole,,,,,1",
            "because line 3 replaces it",
        ),
        ("Ben Cole,,,,,1\nBen Cole,,,,yes", "excuses Ben Cole"),
        ("Ben Cole,,1", "with --no-late-rule"),
        ("Ben Cole,,,1", "with --no-late-rule"),
        (",,,,,,Well done", "no student gets"),
    ] {
        let class = class_with_two_versions();
        class.write_corrections(format!("{header}\n{lines}\n"));
        let (output, _) = class.try_run("--no-late-rule");
        let (_, notices) = output.split_once("Check these edits:\n").unwrap();
        assert!(
            notices.starts_with("  corrections.csv line 2: "),
            "{notices}"
        );
        assert_contains(notices, notice);
        assert_contains(&class.read_result("report.html"), notice);
    }
}

#[test]
fn an_edit_to_a_generated_file_is_kept_and_reported() {
    for name in ["ledger.csv", "grades.csv", "scores.csv", "Ben Cole.txt"] {
        let class = class_with_two_versions();
        class.run("").unwrap();
        assert!(!class.run("").unwrap().contains("Check these edits"));
        let edited = class.read_result(name) + "my edit";
        class.write(&format!("results/{name}"), &edited);
        let notice = format!("Your edit to {name} was discarded");
        assert_contains(&class.run("").unwrap(), &notice);
        assert_eq!(
            class.read_result(&format!("discarded-edits/{name}")),
            edited
        );
    }
}

#[test]
fn a_results_folder_belongs_to_one_part() {
    let class = TestClass::with_files("", &["anna/raft.rs"]).after_listing("");
    let run = |args: &str| class.run_exactly(&format!("--out @results {args}"));
    assert_contains(&run("").unwrap(), " -- --part 2A\n");
    assert_contains(&run("-- --part 2B").unwrap_err(), "belongs to Lab 2A");
    run("--forget part -- --part 2B").unwrap();
    run("").unwrap();
}

#[test]
fn a_line_of_an_earlier_release_whose_effect_changed_raises_a_question() {
    for (line, keeps_its_grade) in [
        (format!("Ben Cole,{FIRST_UPLOAD}"), false),
        (format!("nobody,{SECOND_UPLOAD}"), false),
        (format!("Ben Cole,{SECOND_UPLOAD}"), true),
        (format!("Anna Bell,{FIRST_UPLOAD}"), true),
    ] {
        let class = class_with_two_versions();
        class.write_corrections(format!("student,file\n{line}\n"));
        if !keeps_its_grade {
            let output = class.run_expecting_question("", "an earlier release graded");
            assert_contains(&output, "header to: student,file,counts");
            class.write_corrections(format!(
                "student,file,counts\n{line}\n,{SECOND_UPLOAD},yes\n"
            ));
        }
        class.run("").unwrap();
        assert_eq!(class.points().concat(), "2", "{line}");
    }
}

#[test]
fn answers_in_a_folder_without_a_journal_stay_with_their_uploads() {
    for is_replaced in [false, true] {
        let class = TestClass::new(&moodle_worksheet("Submitted", "2026-12-01 20:00"));
        let file = "Ben Cole_2_assignsubmission_file/raft.rs";
        class.submit(file, 5);
        class.run(LATE_RULE_ARGS).unwrap();
        for corrections in ["", "student,days late\nBen Cole,0\n"] {
            class.submit(file, 5);
            class.write_corrections(corrections);
            fs::remove_file(class.path("results/journal.json")).unwrap();
            class.write("results/sources/Ben Cole/raft.rs", "/////");
            let ledger = "student,file,time,days late,counts\n\
                          Ben Cole,Ben Cole_2_assignsubmission_file,,0,yes\n";
            class.write("results/ledger.csv", ledger);
            class.submit(file, if is_replaced { 9 } else { 5 });
            assert_eq!(class.run("").is_err(), is_replaced);
            assert_eq!(class.points(), [if is_replaced { "" } else { "5" }]);
        }
    }
}

#[test]
fn a_folder_without_settings_names_the_options_that_it_needs() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("bcole", "2026-12-03-10-00-00", 10);
    class.write("results/options", "[\"--part\", \"2A\"]\n4242\n");
    let scores = "hand-in,points,reason\nBen Cole,8,\"2 days late, which costs 20 %\"\n";
    class.write("results/scores.csv", scores);
    class.write("results/grades.csv", "Name,Lab 2A\nBen Cole,80\n");
    let error = class.run_exactly("--out @results").unwrap_err();
    for option in ["--late-rule", "--roster", "--out-of"] {
        assert_contains(&error, option);
    }
    assert_eq!(class.read_result("scores.csv"), scores);
    class
        .run(&format!("{LATE_RULE_ARGS} --out-of 100"))
        .unwrap();
    assert_eq!(class.column("grades.csv", 2), ["", "80"]);
}
