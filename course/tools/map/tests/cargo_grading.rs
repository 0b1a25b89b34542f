//! Checks that `course/grade-with-cargo` agrees with the rubric.

use lab::{Lab, LabPart};
use map::read_file;

/// Returns the value that the script assigns to a variable, without any quotes.
fn read_setting(name: &str) -> String {
    let script = read_file("course/grade-with-cargo").replace("\\\n", "");
    let (_, rest) = script.split_once(&format!("\n{name}=")).expect(name);
    let value = match rest.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => rest.lines().next(),
    };
    value.expect(name).to_string()
}

#[test]
fn the_script_has_the_rubrics_points_tests_and_problems() {
    let mut actual = Vec::new();
    for line in read_setting("TESTS").lines() {
        actual.push(Vec::from_iter(line.split_whitespace()).join(" "));
    }
    let mut expected = Vec::new();
    for test in LabPart::Lab3A.tests() {
        expected.push(format!(
            "{} {} {}",
            test.points, test.function, test.problem
        ));
    }
    assert_eq!(actual, expected, "update TESTS in course/grade-with-cargo");
}

#[test]
fn the_script_takes_the_submitted_files() {
    let paths = Vec::from_iter(Lab::Three.files().iter().map(|file| file.path));
    assert_eq!(read_setting("FILES"), paths.join(" "));
}

#[test]
fn the_scripts_time_limits_suit_every_test() {
    let min_seconds: f64 = read_setting("MIN_TEST_SECONDS").parse().unwrap();
    let max_seconds: f64 = read_setting("MAX_TEST_SECONDS").parse().unwrap();
    for test in LabPart::Lab3A.tests() {
        assert!(1.5 * test.seconds <= min_seconds, "{test:?}");
        assert!(test.limit.as_secs_f64() < max_seconds, "{test:?}");
    }
}
