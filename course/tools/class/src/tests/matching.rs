//! Matching submissions to students.

use super::TestClass;

fn list(roster: &str, files: &[&str]) -> TestClass {
    TestClass::with_files(roster, files).after_listing("--no-late-rule")
}

#[test]
fn a_submission_that_may_be_another_students_is_undecided() {
    let anna = "Anna Bell_1_assignsubmission_file_a.tar";
    let ben = "Ben Ek_2_assignsubmission_file_a.tar";
    let other_anna = "Anna Bell_3_assignsubmission_file_a.tar";
    let class = list("Name\nBen Ek\nAnna Bell\nBell Anna\n", &[anna, ben]);
    assert_eq!(class.counted_files(), [ben, "", ""]);
    assert_eq!(class.undecided_count(), 2);

    let class = list("Name\nBen Ek\nAnna Bell\n", &[anna, ben, other_anna]);
    assert_eq!(class.counted_files(), [ben, ""]);
    assert_eq!(class.undecided_count(), 2);
    // The other account stays in the ledger, but no longer counts.
    let class = class.after_listing(&format!("--is '{anna}=Anna Bell'"));
    assert_eq!(class.counted_files(), [ben, anna]);
}

#[test]
fn numbers_that_coincide_with_the_rosters_are_ignored() {
    let anna = "Anna Bell_1_assignsubmission_file_a.tar";
    let ben = "Ben Ek_2_assignsubmission_file_a.tar";
    let class = list("Name,ID\nAnna Bell,7\nBen Ek,8\nCy Fu,1\n", &[anna, ben]);
    assert_eq!(class.counted_files(), [anna, ben, ""]);

    let groups = [
        "Team 1_1_assignsubmission_file_a.tar",
        "Team 2_2_assignsubmission_file_a.tar",
    ];
    let roster = "Identifier,Full name\nParticipant 1,Anna Bell\nParticipant 2,Ben Ek\n";
    let class = list(roster, &groups);
    assert_eq!(class.counted_files(), ["", ""]);
    assert_eq!(class.undecided_count(), 2);
}

#[test]
fn an_assignment_covers_the_whole_account() {
    let roster = "Name,Email\nAnna Bell,a@x.edu\nAnna Bell,b@x.edu\n";
    let files = [1, 2].map(|day| format!("5-7 - Anna Bell - Dec {day}, 2026 1010 PM - a.tar"));
    let assignment = format!("--is '{}=a@x.edu'", files[0]);
    let class = TestClass::with_files(roster, &files).after_listing(&assignment);
    assert_eq!(class.counted_files(), [&files[1], ""]);
    assert_eq!(class.undecided_count(), 0);
}

#[test]
fn sections_and_stray_files_hide_no_submission() {
    let roster = "Name,Login\nAnna Bell,ek\nBen Ek,b\n";
    for files in [
        // A section has the same name as a student.
        ["ek/anna bell.tar", "ek/ben ek.tar"],
        // One student sent the submission by email.
        ["bellanna_1_100_raft.rs", "ben ek.tar"],
    ] {
        assert_eq!(list(roster, &files).counted_files(), files);
    }
    let files = ["anna bell/scores.csv", "anna bell/raft.rs", "b.tar"];
    assert_eq!(list(roster, &files).counted_files(), ["anna bell", "b.tar"]);
    let strangers = ["who_1_100_raft.rs", "x.tar"];
    assert_eq!(list(roster, &strangers).undecided_count(), 2);
}

#[test]
fn ids_match_after_a_spreadsheet_reformats_them() {
    for (ids, files) in [
        (["4000.0", "4001.0"], ["4000.tar", "4001.tar"]),
        (["123", "0456"], ["00123.tar", "456.tar"]),
        (["7", "007"], ["7.tar", "007.tar"]),
        (
            ["student40", "student41"],
            ["student40.tar", "student41.tar"],
        ),
    ] {
        let [anna, ben] = ids;
        let roster = format!("Student ID,Name\n{anna},Anna Bell\n{ben},Ben Ek\n,Total\n");
        assert_eq!(list(&roster, &files).counted_files(), files);
    }
}

#[test]
fn moodles_groups_are_recognized_in_any_language() {
    let rows = "参加者1,Anna Bell,a@x.edu,Submitted,Team B,,5.00,2026-12-04 03:00\n\
                参加者2,Ben Ek,b@x.edu,Submitted,Team B,,5.00,2026-12-04 03:00\n\
                参加者3,Cy Fu,c@x.edu,Submitted,Team A,,5.00,2026-12-04 03:00\n";
    for header in [
        "Identifier,Full name,Email address,Status,Group,Grade,Maximum Grade,Last modified",
        "ID,フルネーム,メールアドレス,ステータス,グループ,評点,最大評点,最終更新日時",
    ] {
        let roster = format!("{header}\n{rows}");
        for (names, expected) in [
            (["Team A_1", "Team B_2"], [1, 1, 0]),
            (["Team B_3", "Team A"], [0, 0, 1]),
            (["Lab 2-Anna Bell_1", "Monday-Ben Ek_2"], [0, 1, 2]),
            (["Anna Bell", "Ben Ek_2"], [0, 1, 2]),
        ] {
            let [first, second] = names.map(|name| format!("{name}_assignsubmission_file_a.tar"));
            let files = [first.as_str(), second.as_str(), ""];
            let class = list(&roster, &files[..2]);
            assert_eq!(class.counted_files(), expected.map(|index| files[index]));
        }
    }
}

#[test]
fn a_hyphenated_name_is_not_a_group_prefix() {
    let files = [
        "Ann-Marie Bell_1_assignsubmission_file_a.tar",
        "Ben Ek_2_assignsubmission_file_a.tar",
    ];
    let class = list("Name\nMarie Bell\nBen Ek\n", &files);
    assert_eq!(class.counted_files(), ["", files[1]]);
}

#[test]
fn a_last_row_with_only_a_full_name_is_a_student() {
    let roster = "identifier,github_username\nAnna Bell,abell\nBen Cole,\nTotal,\n";
    let class = TestClass::with_files(roster, &["abell.tar"]).after_listing("");
    assert_eq!(class.students(), ["Anna Bell", "Ben Cole"]);
}
