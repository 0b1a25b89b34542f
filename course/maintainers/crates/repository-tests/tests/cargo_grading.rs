//! Checks the settings of `course/grade-with-cargo` that `make rubric` does not write.

use lab::Lab;
use repository_tests::read_file;

/// Returns the value that the script assigns to a variable, without any quotes.
fn read_setting(name: &str) -> String {
    let script = read_file("course/grade-with-cargo");
    let (_, rest) = script.split_once(&format!("\n{name}=")).expect(name);
    let value = rest.lines().next().expect(name);
    value.trim_matches('"').to_string()
}

#[test]
fn the_script_takes_the_submitted_files() {
    let paths = Vec::from_iter(Lab::Three.files().iter().map(|file| file.path));
    assert_eq!(read_setting("LAB_3_FILES"), paths.join(" "));
}

#[test]
fn both_graders_blame_a_submission_at_the_same_number_of_threads() {
    let options = read_file("tools/grading/grade/src/options.rs");
    let share = read_setting("THREAD_SHARE");
    assert!(options.contains(&format!("AMPLE_THREAD_LIMIT: u64 = {share};")));
}

#[test]
fn the_manual_prescribes_enough_processes_for_two_jobs() {
    let share: usize = read_setting("THREAD_SHARE").parse().unwrap();
    let manual = read_file("course/docs/cargo-grading.md");
    assert!(manual.contains(&format!("LIMIT={} ", 2 * share)));
}

#[test]
fn the_reserved_times_of_each_part_fit_in_a_job() {
    let read_seconds = |name| read_setting(name).parse::<u32>().unwrap();
    let script = read_file("course/grade-with-cargo");
    for part in ["2", "2a", "2b", "2c", "3", "3a", "3b"] {
        let min_seconds = match part {
            "2" => read_seconds("MIN_TEST_SECONDS_IN_LAB_2"),
            "3" => read_seconds("MIN_TEST_SECONDS_IN_LAB_3"),
            _ => read_seconds("MIN_TEST_SECONDS"),
        };
        let mut reserved = 0;
        for line in script.lines() {
            if let [_, seconds, test, ..] = Vec::from_iter(line.split_whitespace())[..]
                && let Ok(seconds) = seconds.parse()
                && test.starts_with("test_")
                && test.rsplit('_').next().unwrap().starts_with(part)
            {
                reserved += min_seconds.max(seconds);
            }
        }
        // The rest is for the build.
        let available = read_seconds("JOB_SECONDS") - 60;
        assert!((1..available).contains(&reserved), "{part}: {reserved} s");
    }
}
