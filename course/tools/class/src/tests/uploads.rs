//! Every upload is a row of the ledger, and the run asks if it is unclear which one counts.

use super::evenings::world::DAY;
use super::{
    LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, pack, pack_raft_source,
};
use std::fs::{self, File};
use std::io::Write;
use zip::write::{SimpleFileOptions, ZipWriter};

/// The Unix time of noon on the day of the deadline.
pub const ON_TIME_UNIX_SECONDS: i64 = 1_796_126_400;
const RAFT_PATH: &str = "raft/src/raft.rs";
const MOODLE_FOLDER: &str = "Ben Cole_2_assignsubmission_file";

pub fn moodle_worksheet(status: &str, time: &str) -> String {
    format!(
        "Identifier,Full name,Status,Grade,Maximum grade,Last modified (submission)\n\
         Participant 2,Ben Cole,{status},,10.00,{time}\n"
    )
}

/// Returns a worksheet whose status says that the upload at `time` was late by `delay`.
pub fn late_worksheet(delay: &str, time: &str) -> String {
    moodle_worksheet(&format!("Submitted - {delay} late"), time)
}

#[test]
fn only_a_commit_that_changes_the_solution_is_late() {
    for (days, path, points) in [
        (2, "README.md", "5"),
        (2, "raft/tests/mine.rs", "5"),
        (2, "kvraft/src/server.rs", "5"),
        (2, RAFT_PATH, "8"),
        (5, RAFT_PATH, "5"),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        let commits = [
            ("Anna", ON_TIME_UNIX_SECONDS - DAY, RAFT_PATH, "/"),
            (
                "Anna",
                ON_TIME_UNIX_SECONDS - DAY,
                ".gitattributes",
                "* export-ignore",
            ),
            ("Anna", ON_TIME_UNIX_SECONDS, RAFT_PATH, "/////"),
            (
                "Anna",
                ON_TIME_UNIX_SECONDS + days * DAY,
                path,
                "//////////",
            ),
        ];
        class.create_history("handins/abell", &commits);
        for args in ["pack-refs --all", "update-ref --no-deref HEAD main"] {
            class.git("handins/abell", args);
            class.run(LATE_RULE_ARGS).unwrap();
            assert_eq!(class.points(), [points, ""], "{path} after {days} days");
        }
    }
}

#[test]
fn uncommitted_changes_raise_a_question_about_their_lateness() {
    let commit = ("Anna", ON_TIME_UNIX_SECONDS, RAFT_PATH, "/////");
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.create_history("handins/abell", &[commit]);
    class.submit("abell/raft/src/raft.rs", 9);
    class.run_expecting_question(LATE_RULE_ARGS, "the changes were not committed");
}

#[test]
fn commits_on_two_branches_have_no_order() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let start = ("Anna", ON_TIME_UNIX_SECONDS - DAY, RAFT_PATH, "/");
    class.create_history(
        "other",
        &[start, ("Ben", ON_TIME_UNIX_SECONDS, RAFT_PATH, "//")],
    );
    let own = ("Anna", ON_TIME_UNIX_SECONDS + 1, RAFT_PATH, "///");
    class.create_history("handins/abell", &[start, own]);
    let clone = "handins/abell";
    class.git(clone, "reset -q");
    class.git(clone, "pull -q --no-rebase --no-commit -s ours ../../other");
    class.submit("abell/raft/src/raft.rs", 9);
    class.git(clone, "commit -q -a -m Merge");
    class.run_expecting_question(LATE_RULE_ARGS, "may be newer");
    class.run_expecting_note("--late-days 9 --attempt latest", "is a late merge");
}

#[test]
fn a_commit_that_a_merge_discarded_is_still_an_attempt() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let start = ("Anna", ON_TIME_UNIX_SECONDS - DAY, RAFT_PATH, "/");
    for (clone, source) in [("other", "/////////"), ("handins/abell", "///")] {
        let commit = ("Anna", ON_TIME_UNIX_SECONDS, RAFT_PATH, source);
        class.create_history(clone, &[start, commit]);
    }
    class.git("handins/abell", "reset -q");
    let pull = "pull -q --no-rebase --no-edit -s ours ../../other";
    class.git("handins/abell", pull);
    class.run_expecting_points("--attempt best", &["9", ""]);
}

#[test]
fn rewriting_the_history_after_the_deadline_does_not_make_the_code_late() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let clone = "handins/abell";
    let commit = |time| [("Anna", time, RAFT_PATH, "/////")];
    class.create_history(clone, &commit(ON_TIME_UNIX_SECONDS));
    let class = class.after_listing(&format!("{LATE_RULE_ARGS} --attempt=latest"));
    fs::remove_dir_all(class.path(clone)).unwrap();
    class.create_history(clone, &commit(ON_TIME_UNIX_SECONDS + DAY));
    class.run_expecting_points("", &["5", ""]);
}

#[test]
fn two_versions_in_one_folder_are_two_rows() {
    for names in [
        ["a.tar", "a (1).tar"],
        ["raft.rs", "raft (1).rs"],
        ["raft.rs", "x/a.tar"],
    ] {
        let class = TestClass::new(&moodle_worksheet("Submitted", "2026-12-01 20:00"));
        let files = names.map(|name| format!("{MOODLE_FOLDER}/{name}"));
        class.submit_solution(&files[0], 3);
        class.submit_solution(&files[1], 7);
        class.run_expecting_question("", "may be newer");
        assert_eq!(class.undecided_count(), 2);
        class.append_correction(&[("file", &files[1]), ("counts", "yes")]);
        class.run_expecting_points(LATE_RULE_ARGS, &["7"]);
    }
}

#[test]
fn a_question_about_the_order_offers_the_original_instead_of_its_late_copy() {
    let class = TestClass::new(&moodle_worksheet("Submitted", "2026-12-01 20:00"));
    class.submit_solution(&format!("{MOODLE_FOLDER}/a.tar"), 3);
    class.submit_solution(&format!("{MOODLE_FOLDER}/b.tar"), 7);
    let class = class.after_listing(LATE_RULE_ARGS);
    let late = late_worksheet("10 hours 1 min", "2026-12-02 10:00");
    class.write("roster.csv", late);
    class.submit_solution(&format!("{MOODLE_FOLDER}/copy of b.tar"), 7);
    let output = class.run_expecting_question("", "/b.tar (on time) counts");
    assert!(!output.contains("day late"), "{output}");
}

#[test]
fn an_archive_without_a_solution_does_not_replace_one() {
    let class = TestClass::new(&moodle_worksheet("Submitted", "2026-12-01 20:00"));
    class.submit_solution(&format!("{MOODLE_FOLDER}/a.tar"), 7);
    let logs = pack(&[("log.txt", "")]);
    class.write(&format!("handins/{MOODLE_FOLDER}/logs.tar"), &logs);
    class.run_expecting_points(LATE_RULE_ARGS, &["7"]);

    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_solution("coleben_2_100_a.tar", 7);
    class.write("handins/coleben_2_101_logs.tar", &logs);
    // The loose files of one upload belong together.
    class.submit("bellanna_1_102_raft.rs", 3);
    class.submit("bellanna_1_103_client.rs", 1);
    class.run_expecting_points("", &["3", "7"]);
}

#[test]
fn a_draft_counts_only_if_the_instructor_says_so() {
    let worksheet = moodle_worksheet("Draft (not submitted)", "2026-12-01 20:00");
    let class = TestClass::new(&worksheet);
    class.submit(&format!("{MOODLE_FOLDER}/raft.rs"), 7);
    let output = class.run_expecting_question(LATE_RULE_ARGS, "is not submitted");
    assert_contains(&output, "it counts, then Ben Cole gets 7");
    assert_contains(&output, "it does not count, then Ben Cole gets no grade");
}

#[test]
fn an_upload_that_is_mentioned_but_missing_raises_a_question() {
    let submitty = r#"{"active_version": 2, "history": []}"#;
    let gradescope = "submission_1: {':submitters': [{':name': Anna Bell}]}\n\
                      submission_2: {':submitters': [{':name': Ben Cole}]}";
    let receipt = "Lab_bcole_attempt_2026-12-01-20-00-00.txt";
    for (other_file, metadata, text) in [
        ("bcole/1", "bcole/user_assignment_settings.json", submitty),
        ("submission_1", "submission_metadata.yml", gradescope),
        ("abell", receipt, "Name: Ben Cole (bcole)\n"),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit(&format!("{other_file}/raft.rs"), 1);
        class.write(&format!("handins/{metadata}"), text);
        let output = class.run_expecting_question("", "download it instead");
        let mut lines = output.lines();
        let question = lines.rfind(|line| line.starts_with("  Ben Cole: "));
        assert_contains(question.unwrap(), "may count, but it is missing");
    }
}

#[test]
fn the_worksheets_time_is_found_in_any_column() {
    let roster = "Identifier,Last modified (submission),Full name,Status,Grade,Maximum grade\n\
                  Participant 1,2026-12-01 20:00,Anna Bell,Submitted,,10\n\
                  Participant 2,2026-12-01 20:00,Ben Cole,Submitted,,10\n";
    let class = TestClass::new(roster);
    class.submit(&format!("{MOODLE_FOLDER}/raft.rs"), 7);
    class.run_expecting_question("", "Anna Bell's upload of 2026-12-01 20:00 may count");
}

#[test]
fn submittys_active_version_counts() {
    for (active, points) in [(0, ""), (1, "1"), (2, "2")] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        let settings = format!(r#"{{"active_version": {active}, "history": []}}"#);
        class.write("handins/abell/user_assignment_settings.json", settings);
        class.submit("abell/1/raft.rs", 1);
        class.submit("abell/2/raft.rs", 2);
        class.run_expecting_points("", &[points, ""]);
        assert_eq!(class.rows("ledger.csv").len(), 3);
    }
}

#[test]
fn a_canvas_group_shares_its_upload() {
    let roster = "Name,ID,Group\nAnna Bell,1,\nBen Cole,2,\nDev Eng,3,Team 1\nEva Falk,4,Team 1\n";
    for (id, expected) in [(3, ["1", "2", "5", "5"]), (2, ["1", "", "", ""])] {
        let class = TestClass::new(&format!("{roster}Cara Dunn,5,\n"));
        class.submit("bellanna_1_101_raft.rs", 1);
        class.submit("coleben_2_102_raft.rs", 2);
        class.submit("dunncara_5_105_raft.rs", 2);
        // With Ben's ID, the names are inconsistent, so it is unclear whose the files are.
        class.submit(&format!("team1_{id}_103_raft.rs"), 5);
        assert_eq!(class.run("").is_ok(), id == 3);
        assert_eq!(class.points()[1..4], expected[1..]);
    }
}

#[test]
fn the_zip_file_of_the_export_is_not_a_submission() {
    let class = TestClass::new("");
    fs::create_dir(class.path("handins")).unwrap();
    let mut zip = ZipWriter::new(File::create(class.path("handins/all.zip")).unwrap());
    for (name, points) in [
        ("a@x.edu_1_a.tar", 1),
        ("b@x.edu_1_a.tar", 2),
        ("b@x.edu_2_a.tar", 3),
    ] {
        class.submit_solution(name, points);
        zip.start_file(name, SimpleFileOptions::default()).unwrap();
        zip.write_all(&pack_raft_source(&"/".repeat(points)))
            .unwrap();
    }
    zip.finish().unwrap();
    assert_contains(&class.run("").unwrap(), "Ignored files (1): all.zip");
    assert_eq!(class.points(), ["1", "3"]);
    fs::remove_file(class.path("handins/b@x.edu_2_a.tar")).unwrap();
    assert_contains(&class.run("").unwrap_err(), "all.zip is in the way");
}

#[test]
fn a_rebased_commit_is_late_only_if_the_instructor_says_so() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let commits = [
        ("Anna", ON_TIME_UNIX_SECONDS - DAY, RAFT_PATH, "/"),
        ("Anna", ON_TIME_UNIX_SECONDS, RAFT_PATH, "/////"),
    ];
    class.create_history("handins/abell", &commits);
    class.git("handins/abell", "reset -q");
    class.git("handins/abell", "rebase -q --force-rebase HEAD~1");
    let args = format!("{LATE_RULE_ARGS} --attempt on-time");
    let question = "it was committed on time, and rebased or amended 9 days late";
    class.run_expecting_question(&args, question);
    class.append_correction(&[("student", "abell"), ("days late", "0")]);
    class.run_expecting_points("", &["5", ""]);
}
