//! What the pages say of the graded tests is what the table of these tests says (`tools/testing/lab/src/rubric.rs`). Each failure has the line
//! that must stand in the page.

use lab::{Part, Test};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap_or_else(|e| panic!("{page}: {e}"))
}

/// The assignments, each with the parts whose tests it lists.
const ASSIGNMENTS: [(&str, &[Part]); 2] = [
    ("docs/lab2.md", &[Part::Lab2]),
    ("docs/lab3.md", &[Part::Lab3A, Part::Lab3B]),
];

/// The sum of their points.
fn points(tests: &[Test]) -> f64 {
    tests.iter().map(|test| test.points).sum()
}

/// The number in the name of a test: "01 initial election".
fn number(test: &Test) -> usize {
    test.problem
        .split(' ')
        .next()
        .and_then(|number| number.parse().ok())
        .expect("the name has a number")
}

#[test]
fn the_assignments_list_the_tests() {
    let mut faults = String::new();
    for (page, parts) in ASSIGNMENTS {
        let text = read(page);
        let listed: Vec<(usize, &str)> = text
            .lines()
            .filter_map(|line| {
                let mut cells = line.strip_prefix("| ")?.split(" | ");
                Some((cells.next()?.parse().ok()?, cells.next()?.trim_matches('`')))
            })
            .collect();
        let tests: Vec<&Test> = parts.iter().flat_map(|part| part.tests()).collect();
        for (i, test) in tests.iter().enumerate() {
            let (number, function) = (number(test), test.function);
            let is_listed = listed
                .get(i)
                .is_some_and(|(n, name)| *n == number && function.contains(name));
            if !is_listed {
                faults +=
                    &format!("{page}: row {number} of the tests must be that of {function}\n");
            }
        }
        if listed.len() > tests.len() {
            faults += &format!("{page} lists tests that the table has not\n");
        }
        for test in parts
            .iter()
            .flat_map(|part| part.extra_tests())
            .filter(|_| page == "docs/lab3.md")
        {
            let name = test
                .function
                .trim_start_matches("test_")
                .trim_end_matches("_extra");
            assert!(
                text.contains(&format!("| `{name}`")),
                "{page}: the extra test `{name}` has no row"
            );
        }
    }
    assert!(faults.is_empty(), "{faults}");
}

#[test]
fn the_assignments_say_what_the_tests_are_worth() {
    let mut faults = String::new();
    for (page, parts) in ASSIGNMENTS {
        let tests = parts
            .iter()
            .flat_map(|part| part.tests())
            .collect::<Vec<&Test>>();
        let alike = |a: &&Test, b: &&Test| {
            (a.part, a.points, a.is_extra_credit) == (b.part, b.points, b.is_extra_credit)
        };
        let rows = tests.chunk_by(alike).map(|alike| {
            let (first, last) = (alike[0], alike[alike.len() - 1]);
            let credit = if first.is_extra_credit {
                ", extra credit"
            } else {
                ""
            };
            let (each, all) = (first.points, first.points * alike.len() as f64);
            let to = if alike.len() > 1 {
                format!(" to {}", number(last))
            } else {
                String::new()
            };
            format!(
                "| {}: {}{to}{credit} | {each} | {all} |\n",
                first.part,
                number(first)
            )
        });
        let rows: String = rows.collect();
        let text = read(page);
        let (_, section) = text
            .split_once("\n## Points\n")
            .expect("the section of the points");
        let stands = section
            .split_once("| ---: |\n")
            .map_or("", |(_, rest)| rest);
        let stands = stands.split("\n\n").next().unwrap_or_default().trim_end();
        if stands != rows.trim_end() {
            faults += &format!("{page}, section Points, must have these rows:\n{rows}");
        }
    }
    assert!(faults.is_empty(), "{faults}");
}

#[test]
fn instructors_read_how_many_tests_and_points_a_part_has() {
    let page = "course/docs/instructor.md";
    let text = read(page);
    let (mut count, mut faults) = (0, String::new());
    for line in text.lines() {
        let cells: Vec<&str> = line.split(" | ").collect();
        let words = cells[0].trim_start_matches("| ").split(", ");
        let parts: Option<Vec<Part>> = words
            .map(|word| word.strip_prefix('`')?.strip_suffix('`')?.parse().ok())
            .collect();
        let (Some(parts), [part, what, _, _, handin]) = (parts, &cells[..]) else {
            continue;
        };
        let all = |say: &dyn Fn(&[Test]) -> String| {
            parts
                .iter()
                .map(|part| say(part.tests()))
                .collect::<Vec<String>>()
                .join(", ")
        };
        let worth = all(&|tests| {
            let full: f64 = tests
                .iter()
                .filter(|test| !test.is_extra_credit)
                .map(|test| test.points)
                .sum();
            let note = format!("{}; {full} are full marks", points(tests));
            if parts == [Part::Lab3A] {
                note
            } else {
                points(tests).to_string()
            }
        });
        let row = [
            part,
            what,
            &*all(&|tests| tests.len().to_string()),
            &worth,
            handin,
        ]
        .join(" | ");
        if row != line {
            faults += &format!("{page} must have this row:\n{row}\n");
        }
        count += 1;
    }
    assert!(faults.is_empty(), "{faults}");
    assert!(count > 4, "{page} has {count} rows for parts of the lab");
}

#[test]
fn the_promised_minutes_are_those_of_the_tests() {
    for (page, ends) in [("Makefile", " minutes\""), ("README.md", " minutes")] {
        let text = read(page);
        for (target, part) in [
            ("make lab2 ", Part::Lab2),
            ("make lab3a ", Part::Lab3A),
            ("make lab3b ", Part::Lab3B),
        ] {
            let Some(line) = text.lines().find(|line| line.contains(target)) else {
                continue;
            };
            let promised = line
                .strip_suffix(ends)
                .and_then(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
            let usual = part.tests().iter().map(|test| test.seconds).sum::<f64>() / 60.0;
            let is_near = promised.is_some_and(|promised| (promised / usual - 1.0).abs() < 0.25);
            assert!(
                is_near,
                "{page}: {line:?} must promise about {usual:.1} minutes"
            );
        }
    }
}

#[test]
fn the_page_about_tests_has_the_time_limits() {
    let own = [Part::Lab2, Part::Lab3]
        .into_iter()
        .flat_map(|lab| lab.tests().iter().chain(lab.extra_tests()));
    let own = own.filter(|test| test.limit != lab::LIMIT);
    let own = own.map(|test| {
        format!(
            "`{}` may take {} seconds",
            test.function,
            test.limit.as_secs()
        )
    });
    let usual = format!("longer than {} seconds fails", lab::LIMIT.as_secs());
    let page = read("docs/tests.md").replace('\n', " ");
    for limit in own.chain([usual]) {
        assert!(page.contains(&limit), "docs/tests.md must say: {limit}");
    }
}

/// The pages and the makefiles, a path in each line.
fn pages() -> String {
    let pages = Command::new("git")
        .args(["ls-files", "*.md", "*akefile", "*.mk"])
        .current_dir(root())
        .output();
    String::from_utf8(pages.expect("git runs").stdout).expect("names are text")
}

#[test]
fn no_other_page_has_the_time_limit() {
    let limits =
        ["s", "seconds", "virtual"].map(|unit| format!(" {} {unit}", lab::LIMIT.as_secs()));
    for page in pages().lines().filter(|page| *page != "docs/tests.md") {
        let text = read(page).replace('\n', " ");
        let has_limit = limits.iter().any(|limit| text.contains(limit));
        assert!(
            !has_limit,
            "{page}: tests can have limits of their own; link to docs/tests.md, which has all"
        );
    }
}

#[test]
fn a_graded_test_that_the_go_lab_lacks_is_a_difference() {
    let (go, differences) = (
        read("course/tools/map/go-names.txt").to_lowercase(),
        read("docs/differences.md"),
    );
    for Test { function, .. } in [Part::Lab2, Part::Lab3].into_iter().flat_map(Part::tests) {
        // Go's TestOnePartition3A prints three titles, and is three tests here.
        let name = if function.starts_with("test_one_partition_") {
            "test_one_partition_3a"
        } else {
            function
        };
        let is_gos = go
            .split([' ', '\n', '='])
            .any(|other| other == name.replace('_', ""));
        assert!(
            is_gos || differences.contains(function),
            "docs/differences.md must name {function}"
        );
    }
}

/// The numbers of tests change, and no reader needs them.
#[test]
fn no_page_counts_the_tests() {
    const NUMBERS: &str = "five six seven eight nine ten twelve fifteen seventeen eighteen twenty";
    let pages = pages();
    let mut faults = Vec::new();
    for page in pages.lines() {
        for line in read(page).lines() {
            let lower = line.to_lowercase();
            let words: Vec<&str> = lower.split(|c: char| !c.is_alphanumeric()).collect();
            // "All fifteen tests", "twelve extra tests", "tests 10 to 17".
            let is_count = |words: &[&str]| {
                NUMBERS.split(' ').any(|number| number == words[0]) && words[1..].contains(&"tests")
                    || words[0] == "tests" && words[1].parse::<usize>().is_ok() && words[2] == "to"
            };
            if words.windows(3).any(is_count) {
                faults.push(format!("{page}: {line}"));
            }
        }
    }
    assert!(
        faults.is_empty(),
        "say this without the numbers of tests:\n  {}",
        faults.join("\n  ")
    );
}
