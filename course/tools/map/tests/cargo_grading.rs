//! Checks that `course/grade-with-cargo` agrees with the rubric.

use lab::{GradedTest, Lab, LabPart};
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

/// Returns the seconds that the script should reserve for `test`. They exceed the time of the
/// slowest correct design by a tenth, up to the test's limit, and include three to start the test.
fn seconds_to_reserve(test: &GradedTest) -> f64 {
    let times = read_file("tools/grading/grade/src/slowest-times.txt");
    let prefix = format!("{} ", test.function);
    let slowest = times.lines().find_map(|line| line.strip_prefix(&prefix));
    let slowest = slowest.map_or(test.seconds, |text| text.parse().expect("a number"));
    (1.1 * slowest).ceil().min(test.limit.as_secs_f64()) + 3.0
}

#[test]
fn the_script_has_the_rubrics_points_tests_and_problems() {
    let mut actual = Vec::new();
    for line in read_setting("TESTS").lines() {
        actual.push(Vec::from_iter(line.split_whitespace()).join(" "));
    }
    let mut expected = Vec::new();
    for test in [LabPart::Lab2.tests(), LabPart::Lab3.tests()].concat() {
        // This is how the script's BONUS_TESTS recognizes them.
        let is_bonus = test.function.starts_with("test_persist_");
        assert_eq!(test.is_extra_credit, is_bonus, "{test:?}");
        let seconds = seconds_to_reserve(&test);
        expected.push(format!(
            "{} {seconds} {} {}",
            test.points, test.function, test.problem
        ));
    }
    assert_eq!(actual, expected, "update TESTS in course/grade-with-cargo");
}

#[test]
fn the_script_takes_the_submitted_files() {
    let paths = Vec::from_iter(Lab::Three.files().iter().map(|file| file.path));
    assert_eq!(read_setting("LAB_3_FILES"), paths.join(" "));
}

#[test]
fn the_manual_prescribes_enough_processes_for_two_jobs() {
    let share: usize = read_setting("THREAD_SHARE").parse().unwrap();
    let manual = read_file("course/docs/autograders.md");
    assert!(manual.contains(&format!("LIMIT={} ", 2 * share)));
}

#[test]
fn the_scripts_time_limits_suit_every_test() {
    let read_seconds = |name| read_setting(name).parse::<f64>().unwrap();
    for name in ["2", "2A", "2B", "2C", "3", "3A", "3B"] {
        let min_seconds = match name {
            "2" => read_seconds("MIN_TEST_SECONDS_IN_LAB_2"),
            "3" => read_seconds("MIN_TEST_SECONDS_IN_LAB_3"),
            _ => read_seconds("MIN_TEST_SECONDS"),
        };
        let mut reserved = 0.0;
        for test in name.parse::<LabPart>().unwrap().tests() {
            reserved += min_seconds.max(seconds_to_reserve(test));
            assert!(test.limit.as_secs_f64() < read_seconds("MAX_TEST_SECONDS"));
        }
        // The rest is for the build, and for a test that hangs until its own limit.
        assert!(reserved < read_seconds("JOB_SECONDS") - 150.0, "{name}");
    }
}
