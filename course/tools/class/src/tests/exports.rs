//! The formats of the course systems' exports.

use super::{TWO_STUDENT_ROSTER, TestClass, assert_contains};
use crate::cli::Arguments;
use crate::model::lms::{COLLECTED_BY_HAND, COURSE_SYSTEMS};
use crate::model::stable_hash::{hash_contents, hash_files};
use clap::CommandFactory;
use std::fs;

fn students(files: &[impl AsRef<str>]) -> Vec<String> {
    TestClass::with_files("", files)
        .after_listing("")
        .students()
}

#[test]
fn the_help_and_the_guide_name_every_system() {
    let help = Arguments::command().render_long_help().to_string();
    for text in [
        help.as_str(),
        include_str!("../../../../docs/class-reference.md"),
    ] {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        for system in COURSE_SYSTEMS
            .iter()
            .filter(|system| **system != COLLECTED_BY_HAND)
        {
            assert_contains(&text, system.name);
        }
    }
}

#[test]
fn names_with_implausible_numbers_are_not_an_export() {
    for names in [
        ["2026_12_21_anna", "2026_12_21_ben"],
        ["lab3_12_2026_anna", "lab3_12_2026_ben"],
        ["anna_3_2026_x", "ben_3_2026_x"],
        ["a.b", "submission"],
    ] {
        assert_eq!(students(&names.map(|name| format!("{name}.tar"))), names);
    }
}

#[test]
fn without_a_roster_students_are_named_after_their_accounts() {
    for (file, student) in [
        ("a_1_2@example.edu_3_lab3-handin.tar", "a_1_2@example.edu"),
        ("bellanna_123_4567_lab3-handin-1.tar", "bellanna_123"),
        ("bellanna_LATE_123_4567_my_1_2.tar", "bellanna_123"),
        ("bellanna_123_4567_2026_raft.rs", "bellanna_123"),
        ("team_1_123_4567_raft.rs", "team_1_123"),
        ("team_1_LATE_123_4567_raft.rs", "team_1_123"),
        ("LATE_anon_x7Yz1_4567_raft.rs", "anon_x7Yz1"),
        ("bellanna_123_4567_anon_raft.rs", "bellanna_123"),
        ("Anna Bell_123_assignsubmission_file_a.tar", "Anna Bell_123"),
        ("Ek_1_assignsubmission_file_/IMG_1201_1015_1.jpg", "Ek_1"),
        ("submission_101/raft.rs", "submission_101"),
        ("Bell_Anna_anna.bell_123456/lab3-handin.tar", "anna.bell"),
        ("Bell_Anna_anna_bell_123456/lab3-handin.tar", "anna_bell"),
        ("Y__ld__z_Ali_ali.y1_123456/lab3-handin.tar", "ali.y1"),
        ("anna_bell_123456/lab3-handin.tar", "anna_bell_123456"),
        ("L_a_bell_attempt_2026-12-01-23-59-59_a.tar", "L_a_bell"),
        ("anna/raft/src/raft.rs", "anna"),
        ("anna.tar.gz", "anna"),
    ] {
        assert_eq!(students(&[file]), [student]);
    }
    let sections = ["1/anna.tar", "1/ben.tar", "2/anna.tar", "2/cy.tar"];
    assert_eq!(students(&sections), ["anna (1)", "anna (2)", "ben", "cy"]);
    let downloads = ["1/ek_7_100_raft.rs", "2/ek_LATE_7_101_raft.rs"];
    assert_eq!(students(&downloads), ["ek_7"]);
    let clones = ["lab3-anna-b/.git/HEAD", "lab3-ben/.git/HEAD"];
    assert_eq!(students(&clones), ["anna-b", "ben"]);
}

#[test]
fn the_members_of_a_canvas_group_may_share_a_file_number() {
    let files = [
        "bell_1_700_raft.rs",
        "cole_2_700_raft.rs",
        "ek_3_701_raft.rs",
    ];
    assert_eq!(students(&files), ["bell_1", "cole_2", "ek_3"]);

    let class = TestClass::new("Name,ID\nAnna Bell,1\nBen Cole,2\n");
    class.submit("bellanna_1_700_raft.rs", 5);
    class.submit("coleben_LATE_2_700_raft.rs", 5);
    class.run_expecting_points("--no-late-rule", &["5", "5"]);
    assert_eq!(class.days_late(), ["0", "1 or more"]);
    // Ben changed his name before the next download.
    class.submit("colebenny_LATE_2_700_raft.rs", 5);
    class.run("--list").unwrap();
    assert_eq!(class.days_late()[0], "0");

    let with_year = Vec::from_iter((10..21).map(|id| format!("ek_{id}_2026_lab3.tar")));
    assert_eq!(students(&with_year)[0], "ek_10_2026_lab3");
}

#[test]
fn the_name_of_a_canvas_group_may_end_in_a_number() {
    for group in ["Team_1", "Lab_2027", "12"] {
        let rows = format!("Anna Bell,1,\nBen Cole,202,{group}\nCy Dunn,203,{group}\n");
        let class = TestClass::new(&format!("Name,ID,Group\n{rows}"));
        let name = group.to_lowercase();
        class.submit("bellanna_1_699_2026_raft.rs", 1);
        class.submit(&format!("{name}_202_700_raft.rs"), 7);
        class.submit(&format!("{name}_202_701_raft.rs"), 5);
        class.run_expecting_points("--attempt latest", &["1", "5", "5"]);
    }
}

#[test]
fn reading_files_piece_by_piece_does_not_change_their_hash() {
    let class = TestClass::new("");
    let long = "0123456789".repeat(10_001);
    class.write("long", &long);
    class.write("short", "abc");
    let paths = ["long", "missing", "short"].map(|name| class.path(name));
    assert_eq!(hash_files(&paths), hash_contents([&long, "", "abc"]));
}

#[test]
fn brightspace_is_told_to_accept_extra_credit() {
    let header = "Username,Lab 3A Points Grade <Numeric MaxPoints:45>,End-of-Line Indicator";
    let class = TestClass::with_files(&format!("{header}\n#abell,,#\n"), &["abell.tar"]);
    let list = |args: &str| class.run_exactly(args).unwrap();
    let output = list("--roster @roster.csv --list -- --part 3A");
    assert_contains(&output, "Can Exceed");
    let output = list("--roster @roster.csv --list --out-of 45 -- --part 3A");
    assert!(!output.contains("Can Exceed"), "{output}");
}

#[test]
fn a_student_named_late_is_not_a_late_folder() {
    let files = ["Anna Late/solution.tar", "Ben Ek/solution.tar"];
    let class = TestClass::with_files("", &files).after_listing("");
    assert_eq!(class.students(), ["Anna Late", "Ben Ek"]);
    assert_eq!(class.days_late(), ["unknown"; 2]);
}

#[test]
fn the_last_ilias_upload_counts_and_its_prefix_marks_it_late() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("Bell_Anna_abell_1001/raft.rs", 1);
    class.submit("Bell_Anna_abell_1001/raft (2).rs", 2);
    class.submit("Bell_Anna_abell_1001/raft (10).rs", 3);
    class.submit("Bell_Anna_abell_1001/Late Submission - notes.pdf", 0);
    class.submit("Cole_Ben_bcole_1002/raft.rs", 4);
    class.submit("Cole_Ben_bcole_1002/Late Submission - raft (2).rs", 10);
    assert!(class.run("--late-rule").is_err());
    assert_eq!(class.points(), ["3", ""]);
    class.write_corrections("student,days late\nbcole,1\n");
    class.run_expecting_points("", &["3", "9"]);
    assert_eq!(class.read_result("sources/Ben Cole/raft.rs").len(), 10);

    let files = ["Bell_Anna_abell_1001/Remise tardive - lab3.tar"];
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &files).after_listing("");
    assert_eq!(class.days_late(), ["unknown", ""]);
}

#[test]
fn an_ilias_team_shares_its_uploads() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("Lab/Team 12/Bell_Anna_abell_1001/raft.rs", 5);
    fs::create_dir(class.path("handins/Lab/Team 12/Cole_Ben_bcole_1002")).unwrap();
    class.run_expecting_points("", &["5", "5"]);

    // The export does not show which member uploaded last.
    class.submit("Lab/Team 12/Cole_Ben_bcole_1002/raft.rs", 7);
    assert!(class.run("").is_err());
    assert_eq!(class.points(), ["", ""]);
    let choice = "Lab/Team 12/Bell_Anna_abell_1001/raft.rs=Anna Bell + Ben Cole";
    class.run_expecting_points(&format!("--is '{choice}'"), &["5", "5"]);
}

#[test]
fn submittys_git_submissions_are_in_the_checkout_folder() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let settings = r#"{"active_version": 1, "history": [{"version": 1, "time": ""}]}"#;
    for login in ["abell", "bcole"] {
        let path = format!("handins/submissions/{login}/user_assignment_settings.json");
        class.write(&path, settings);
        class.submit(&format!("submissions/{login}/1/.submit.VCS_CHECKOUT"), 0);
    }
    class.submit("checkout/abell/1/raft/src/raft.rs", 5);
    class.submit("checkout/abell/2/raft/src/raft.rs", 6);
    assert!(class.run("").is_err());
    assert_eq!(class.points(), ["5", ""]);
    class.submit("checkout/bcole/1/raft/src/raft.rs", 7);
    class.run_expecting_points("", &["5", "7"]);
}

#[test]
fn gradescopes_metadata_is_read_as_yaml() {
    let files = ["submission_1/raft.rs", "submission_2/raft.rs"];
    let class = TestClass::with_files("Email\na@x.edu\nb@x.edu\n", &files);
    // Student A left the group, and another member left the course.
    let metadata = "---\r\nsubmission_1:\r\n    :submitters: [{\":email\": a@x.edu}, \
        {\":email\": 'b@x.edu'}, {\":email\": gone@x.edu}]\r\n    \
        :created_at: &1 2026-12-01 10:00:00 Z\r\nsubmission_2:\r\n  :submitters:\r\n  \
        - :email: >-\r\n      a@x.edu\r\n  :created_at: 2026-12-02 10:00:00.5 -08:00\r\n";
    class.write("handins/submission_metadata.yml", metadata);
    let class = class.after_listing("");
    assert_eq!(class.counted_files(), ["submission_2", "submission_1"]);
    class.write("handins/submission_metadata.yml", "submission_1: [");
    assert_contains(&class.run("").unwrap_err(), "is damaged");
}

#[test]
fn an_upload_keeps_its_author_after_gradescopes_metadata_drops_it() {
    let class = TestClass::new("Name,Email\nAnna Bell,a@x.edu\n");
    for (number, points) in [(1, 5), (2, 10)] {
        class.submit(&format!("submission_{number}/raft.rs"), points);
        let metadata = format!(
            "submission_{number}: {{':submitters': [{{':email': a@x.edu}}], \
             ':created_at': 2026-12-01 1{number}:00:00 Z}}"
        );
        class.write("handins/submission_metadata.yml", metadata);
        class.run_expecting_points("", &[&points.to_string()]);
    }
}
