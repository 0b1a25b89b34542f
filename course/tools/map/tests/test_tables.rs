//! Checks that the manual agrees with the rubric in the `lab` crate on the tests, their points and
//! their durations. Each failure shows the text that the page should contain.

use lab::{GradedTest, LabPart};
use map::{assert_no_problems, read_file, tracked_files};

/// Each assignment page, with the lab whose tests it lists.
const ASSIGNMENT_PAGES: [(&str, LabPart); 2] = [
    ("docs/lab2.md", LabPart::Lab2),
    ("docs/lab3.md", LabPart::Lab3),
];

const BOTH_LABS: [LabPart; 2] = [LabPart::Lab2, LabPart::Lab3];

/// Returns the tests that a lab's assignment page lists, including those of its optional parts.
fn listed_tests(lab: LabPart) -> Vec<GradedTest> {
    match lab {
        LabPart::Lab2 => [lab.tests(), LabPart::Lab2D.tests()].concat(),
        _ => lab.tests().to_vec(),
    }
}

fn total_points<'a>(tests: impl IntoIterator<Item = &'a GradedTest>) -> f64 {
    tests.into_iter().map(|test| test.points).sum()
}

/// Returns the number at the start of a problem name such as "01 initial election".
fn test_number(test: &GradedTest) -> usize {
    let (number, _) = test.problem.split_once(' ').expect("a number and a name");
    number.parse().expect("graded tests have a plain number")
}

/// Splits a row of a Markdown table into its cells. Any other line has no cells.
fn table_cells(line: &str) -> Vec<&str> {
    match line.strip_prefix('|').and_then(|row| row.strip_suffix('|')) {
        Some(row) => row.split('|').map(str::trim).collect(),
        None => Vec::new(),
    }
}

#[test]
fn assignments_list_the_graded_tests_in_order() {
    let mut problems = Vec::new();
    for (page, lab) in ASSIGNMENT_PAGES {
        let text = read_file(page);
        let rows: Vec<Vec<&str>> = text
            .lines()
            .map(table_cells)
            .filter(|cells| cells.len() > 1 && cells[0].parse::<usize>().is_ok())
            .collect();
        for (index, test) in listed_tests(lab).iter().enumerate() {
            let number = test_number(test).to_string();
            let is_listed = rows.get(index).is_some_and(|cells| {
                cells[0] == number && test.function.contains(cells[1].trim_matches('`'))
            });
            if !is_listed {
                problems.push(format!("{page}: row {number} should be {}", test.function));
            }
        }
        if rows.len() > listed_tests(lab).len() {
            problems.push(format!("{page} lists tests that are not in the rubric"));
        }
    }
    assert_no_problems("the lists of tests are out of date", &problems);
}

#[test]
fn manual_lists_every_extra_test_and_whether_it_is_simulated() {
    let page = read_file("docs/tests.md");
    let mut missing = Vec::new();
    for test in BOTH_LABS.into_iter().flat_map(LabPart::extra_tests) {
        let name = test.function.trim_start_matches("test_");
        let name = name.trim_end_matches("_extra");
        let mode = if test.is_simulated { ", simulated" } else { "" };
        let row_start = format!("| `{name}` | {}{mode} |", test.part);
        if !page.contains(&row_start) {
            missing.push(row_start);
        }
    }
    assert_no_problems("docs/tests.md needs rows that start with", &missing);
}

/// Formats one row of an assignment's points table. `group` is a run of consecutive tests that are
/// each worth the same number of points.
fn format_points_row(group: &[GradedTest]) -> String {
    let first = &group[0];
    let mut label = format!("{}: {}", first.part, test_number(first));
    if let [_, .., last] = group {
        label += &format!(" to {}", test_number(last));
    }
    if first.is_extra_credit {
        label += ", bonus tests";
    }
    format!("| {label} | {} | {} |", first.points, total_points(group))
}

#[test]
fn assignments_state_the_points_of_each_test() {
    for (page, lab) in ASSIGNMENT_PAGES {
        let tests = listed_tests(lab);
        let groups = tests.chunk_by(|a, b| {
            a.part == b.part && a.points == b.points && a.is_extra_credit == b.is_extra_credit
        });
        let expected: Vec<String> = groups.map(format_points_row).collect();

        let text = read_file(page).replace(" <!-- full row -->", "");
        let (_, section) = text.split_once("\n## Points\n").expect("a Points section");
        let (_, rows) = section.split_once("| ---: |\n").expect("a table of points");
        let actual: Vec<&str> = rows.lines().take_while(|row| !row.is_empty()).collect();
        assert_eq!(actual, expected, "the table of points in {page}");
    }
}

/// Formats a part's points as `course/README.md` shows them.
fn describe_points(part: LabPart) -> String {
    let total = total_points(part.tests());
    if part == LabPart::Lab3A {
        let required = part.tests().iter().filter(|test| !test.is_extra_credit);
        format!("{total} ({} is full marks)", total_points(required))
    } else {
        total.to_string()
    }
}

#[test]
fn instructor_guide_states_the_test_count_and_points_of_each_part() {
    let text = read_file("course/README.md");
    let mut row_count = 0;
    for line in text.lines() {
        let [names, _topic, _time, counts, points, _submission] = table_cells(line)[..] else {
            continue;
        };
        let parts: Result<Vec<LabPart>, _> = names
            .split(", ")
            .map(|name| name.trim_matches('`').parse())
            .collect();
        let Ok(parts) = parts else {
            continue;
        };
        let expected_counts: Vec<String> = parts
            .iter()
            .map(|part| part.tests().len().to_string())
            .collect();
        let expected_points: Vec<String> = parts.into_iter().map(describe_points).collect();
        assert_eq!(counts, expected_counts.join(", "), "tests of {names}");
        assert_eq!(points, expected_points.join(", "), "points of {names}");
        row_count += 1;
    }
    assert!(row_count > 4, "found only {row_count} rows for parts");
}

/// Every `grade folder` command in the guide that has grader options passes `--part`. That command
/// ignores the `LAB` variable, so without `--part` it would silently grade 3A.
#[test]
fn class_commands_in_the_instructor_guide_name_the_part() {
    let text = read_file("course/docs/class.md").replace("\\\n", "");
    let mut commands: Vec<String> = text
        .lines()
        .filter(|line| line.contains("-p grade -- folder"))
        .map(str::to_string)
        .collect();
    assert!(!commands.is_empty(), "the guide has no class commands");
    // A command without any options for the grader uses the remembered ones.
    commands.retain(|command| command.contains(" -- --") && !command.contains(" -- --part "));
    assert_no_problems("these commands need --part", &commands);
}

#[test]
fn advertised_run_times_match_the_rubric() {
    let commands = [
        ("make lab2 ", LabPart::Lab2),
        ("make lab3a ", LabPart::Lab3A),
        ("make lab3b ", LabPart::Lab3B),
    ];
    let makefile = read_file("Makefile");
    for (command, part) in commands {
        let line = makefile.lines().find(|line| line.contains(command));
        let line = line.expect("the help lists the command");
        let advertised_minutes: Option<f64> = line
            .trim_end_matches('"')
            .strip_suffix(" minutes")
            .and_then(|start| start.rsplit(' ').next()?.parse().ok());
        let minutes = part.tests().iter().map(|test| test.seconds).sum::<f64>() / 60.0;
        assert!(
            advertised_minutes.is_some_and(|claim| (claim / minutes - 1.0).abs() < 0.25),
            "Makefile: {line:?} should end with about {minutes:.1} minutes"
        );
    }
}

#[test]
fn tests_page_states_every_time_limit() {
    let mut sentences = vec![format!(
        "longer than {} seconds fails",
        lab::DEFAULT_TIME_LIMIT.as_secs()
    )];
    for lab in BOTH_LABS {
        for test in lab.tests().iter().chain(lab.extra_tests()) {
            if test.limit != lab::DEFAULT_TIME_LIMIT {
                let seconds = test.limit.as_secs();
                sentences.push(format!("`{}` may take {seconds} seconds", test.function));
            }
        }
    }
    let page = read_file("docs/tests.md").replace('\n', " ");
    sentences.retain(|sentence| !page.contains(sentence));
    assert_no_problems("docs/tests.md should say", &sentences);
}

/// Lists the files that people read as documentation, including the help text in makefiles.
fn documentation_files() -> Vec<String> {
    tracked_files(&["*.md", "*akefile", "*.mk"])
}

/// Only docs/tests.md states the default time limit. Elsewhere the number could mislead, because a
/// test can have its own limit, and only docs/tests.md lists those exceptions. The minimal
/// handout has neither that page nor any exception, so its README states the limit too.
#[test]
fn no_other_page_states_the_time_limit() {
    let phrases = ["s", "seconds", "virtual"]
        .map(|unit| format!(" {} {unit}", lab::DEFAULT_TIME_LIMIT.as_secs()));
    let mut pages = documentation_files();
    pages.retain(|page| {
        let text = read_file(page).replace('\n', " ");
        phrases.iter().any(|phrase| text.contains(phrase))
    });
    assert_eq!(pages, ["course/minimal/README.md", "docs/tests.md"]);
}

#[test]
fn graded_tests_that_the_go_lab_lacks_are_listed_as_differences() {
    let go_names = read_file("course/tools/map/go-names.txt").to_lowercase();
    let differences = read_file("docs/differences.md");
    for test in BOTH_LABS.into_iter().flat_map(LabPart::tests) {
        let go_name = lab::go_test_name(test.function).to_lowercase();
        let is_in_go_lab = go_names.split([' ', '\n', '=']).any(|name| name == go_name);
        assert!(
            is_in_go_lab || differences.contains(test.function),
            "docs/differences.md should mention {}",
            test.function
        );
    }
}

/// Returns the number of tests that three consecutive words state, as in "fifteen graded tests".
fn parse_test_count(words: &[&str]) -> Option<usize> {
    const FIVE_TO_TWENTY: &str = "five six seven eight nine ten eleven twelve thirteen fourteen \
                                  fifteen sixteen seventeen eighteen nineteen twenty";
    let mut numbers = FIVE_TO_TWENTY.split(' ').zip(5..);
    let (_, count) = numbers.find(|(word, _)| *word == words[0])?;
    words[1..].contains(&"tests").then_some(count)
}

/// Returns whether three consecutive words start a range of tests, as in "tests 10 to".
fn is_test_range(words: &[&str]) -> bool {
    words[0] == "tests" && words[1].parse::<usize>().is_ok() && words[2] == "to"
}

/// A line that counts tests must name their part, so that the count can be checked.
#[test]
fn prose_counts_the_tests_as_the_rubric_does() {
    let mut problems = Vec::new();
    for page in documentation_files() {
        for line in read_file(&page).lines() {
            let lowercase = line.to_lowercase();
            let words: Vec<&str> = lowercase.split(|c: char| !c.is_alphanumeric()).collect();
            let expected: Vec<usize> = words
                .iter()
                .filter_map(|word| word.parse::<LabPart>().ok())
                .map(|part| part.tests().len())
                .collect();
            let mut counts = words.windows(3).filter_map(parse_test_count);
            if counts.any(|count| !expected.contains(&count)) {
                problems.push(format!("{page}: the rubric has {expected:?}: {line}"));
            }
            if words.windows(3).any(is_test_range) {
                problems.push(format!("{page}: a range cannot be checked: {line}"));
            }
        }
    }
    assert_no_problems("name the part and its number of tests", &problems);
}
