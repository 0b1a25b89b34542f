//! What is known of a class, and the report on it: how the scores are spread, which tests fail, and who needs a look.

use crate::students::Student;
use grade::{
    GradingResult, LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS, Reason, escape_html,
    replace_control_chars,
};
use std::collections::BTreeMap;
use std::fmt::Write;

/// The reason of a hand-in whose turn has not come.
pub const NOT_YET: &str = "not graded yet";

/// What stands beside students of the roster without a hand-in.
pub const NOTHING: &str = "nothing was handed in";
pub const UNCERTAIN: &str = "it is not certain which hand-in is theirs";

/// What the build is called among the tests.
const BUILD: &str = "the build";

/// How many reasons are shown for the failures of a test.
const MOST_REASONS: usize = 3;

const PAGE: &str = include_str!("report.html");

/// What is known of a student's hand-in.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Row {
    /// None: there is no score.
    pub verdict: Option<GradingResult>,
    /// Why there is no score, or not all points.
    pub reason: String,
    /// The part of the points that is taken off, because it was late.
    pub taken: f64,
    /// The e-mail addresses of the student.
    pub addresses: Vec<String>,
    /// Whether a text has what the grader has said of the hand-in.
    pub has_text: bool,
}

impl Row {
    /// Without a score, for this reason.
    pub fn unknown(reason: &str) -> Row {
        Row {
            reason: reason.to_string(),
            ..Row::default()
        }
    }

    /// What the output of a grader says.
    pub fn parse(text: &str) -> Row {
        let verdict = GradingResult::parse(text);
        if verdict.is_none() {
            return Row::unknown(text.lines().next_back().unwrap_or_default());
        }
        let row = Row {
            verdict,
            ..Row::default()
        };
        let reason = match row.failed()[..] {
            [] => String::new(),
            [one] => told(one),
            [first, ..] => format!("{} tests failed; {}", row.failed().len(), told(first)),
        };
        Row { reason, ..row }
    }

    /// The points of each test.
    pub fn scores(&self) -> Option<Vec<(&str, f64)>> {
        let tests = self.verdict.as_ref()?.tests.iter();
        Some(
            tests
                .filter_map(|test| Some((&test.name[..], test.score?)))
                .collect(),
        )
    }

    /// What has failed, and why: tests, or the build. If nothing was built, no test has a reason.
    fn failed(&self) -> Vec<(&str, &Reason)> {
        let build = self
            .verdict
            .iter()
            .filter_map(|verdict| Some((BUILD, verdict.build.as_ref()?)));
        build.chain(self.told(false)).collect()
    }

    /// What is said of the tests that have passed, or of the others.
    fn told(&self, have_passed: bool) -> impl Iterator<Item = (&str, &Reason)> {
        let tests = self.verdict.iter().flat_map(|verdict| &verdict.tests);
        let tests = tests.filter(move |test| test.has_passed == have_passed);
        tests.filter_map(|test| Some((&test.name[..], test.reason.as_ref()?)))
    }

    /// Why somebody should look at the hand-in: nothing was built, or its servers can hardly have replicated anything.
    fn doubt(&self) -> Option<String> {
        let mut all = self.told(true).chain(self.failed());
        all.find(|(what, why)| why.look || *what == BUILD).map(told)
    }

    /// With what is known of the student's hand-in. `has_rule`: late days cost points.
    pub fn noted(mut self, student: &Student, has_rule: bool) -> Row {
        let mut notes = Vec::new();
        if student.count > 1 {
            notes.push(format!("the newest of {} hand-ins", student.count));
        }
        match student.late.map(|late| late.days) {
            Some(Some(days)) => {
                let lost = if days > MAX_LATE_DAYS {
                    1.0
                } else {
                    LATE_PENALTY_PERCENT_PER_DAY / 100.0 * f64::from(days)
                };
                self.taken = if has_rule { lost } else { 0.0 };
                let cost = if has_rule {
                    format!(", which costs {:.0} %", 100.0 * lost)
                } else {
                    String::new()
                };
                notes.push(format!(
                    "{days} day{} late{cost}",
                    if days == 1 { "" } else { "s" }
                ));
            }
            Some(None) if has_rule => {
                notes.push("late, and nothing says by how much: no points are taken".to_string())
            }
            Some(None) => notes.push("late".to_string()),
            None => {}
        }
        notes.extend(Some(self.reason).filter(|reason| !reason.is_empty()));
        Row {
            reason: notes.join("; "),
            addresses: student.addresses.clone(),
            has_text: true,
            ..self
        }
    }

    /// The sum of the points.
    pub fn points(&self) -> Option<f64> {
        // Products of decimal numbers are not exact.
        self.verdict
            .as_ref()
            .map(|verdict| (verdict.total_points() * (1.0 - self.taken) * 1e6).round() / 1e6)
    }
}

/// What has failed, and why, in one line.
fn told((what, why): (&str, &Reason)) -> String {
    if what == BUILD {
        why.single_line_text()
    } else {
        format!("{what}: {}", why.single_line_text())
    }
}

/// The report, which is a text or a page.
pub struct Report {
    title: String,
    /// How many hand-ins have a score.
    graded: usize,
    summary: String,
    tables: [Table; 3],
}

struct Table {
    title: &'static str,
    columns: &'static [&'static str],
    rows: Vec<Vec<Cell>>,
}

enum Cell {
    Text(String),
    /// The page links to what the grader has said of the student.
    Student(String),
    /// So many of the hand-ins that have a score.
    Count(usize),
}

impl Report {
    /// `worth`: the points that can be earned.
    pub fn new(rows: &[(String, Row)], worth: f64, title: String) -> Report {
        let mut points: Vec<f64> = rows.iter().filter_map(|(_, row)| row.points()).collect();
        points.sort_by(f64::total_cmp);
        let all = rows
            .iter()
            .filter(|(_, row)| ![NOTHING, UNCERTAIN].contains(&&row.reason[..]))
            .count();
        let graded = points.len();
        let mut summary = format!("{graded} of {all} hand-ins have a score.");
        if graded > 0 {
            let mean = points.iter().sum::<f64>() / graded as f64;
            let median = (points[graded / 2] + points[(graded - 1) / 2]) / 2.0;
            summary += &format!(" Mean {mean:.1}, median {median} of {worth} points.");
        }
        let tenth = |points: f64| (points / worth * 10.0 + 1e-9) as usize;
        let scores = (0..=10).rev().map(|i| {
            let count = points.iter().filter(|points| tenth(**points) == i).count();
            vec![
                Cell::Text((worth * i as f64 / 10.0).to_string()),
                Cell::Count(count),
            ]
        });

        let mut failed: BTreeMap<&str, BTreeMap<String, usize>> = BTreeMap::new();
        for (test, why) in rows.iter().flat_map(|(_, row)| row.failed()) {
            *failed
                .entry(test)
                .or_default()
                .entry(kind(why))
                .or_default() += 1;
        }
        let mut failed: Vec<_> = failed
            .into_iter()
            .map(|(test, reasons)| (reasons.values().sum(), test, reasons))
            .collect();
        failed.sort_by_key(|(count, ..)| std::cmp::Reverse(*count));
        let tests = failed
            .into_iter()
            .flat_map(|(count, test, reasons): (usize, _, _)| {
                let mut reasons: Vec<(String, usize)> = reasons.into_iter().collect();
                reasons.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
                reasons.truncate(MOST_REASONS);
                reasons
                    .into_iter()
                    .enumerate()
                    .map(move |(i, (why, times))| {
                        let head = if i == 0 {
                            [Cell::Text(test.to_string()), Cell::Count(count)]
                        } else {
                            [(); 2].map(|()| Cell::Text(String::new()))
                        };
                        head.into_iter()
                            .chain([Cell::Text(format!("{times} × {why}"))])
                            .collect()
                    })
            });

        let looks = rows.iter().filter_map(|(student, row)| {
            let is_odd = row.verdict.is_none() && ![NOT_YET, NOTHING].contains(&&row.reason[..]);
            let why = row.doubt().or_else(|| is_odd.then(|| row.reason.clone()))?;
            let name = if row.has_text {
                Cell::Student
            } else {
                Cell::Text
            };
            Some(vec![name(student.clone()), Cell::Text(why)])
        });
        let tables = [
            Table {
                title: "Scores",
                columns: &["points from", "hand-ins"],
                rows: scores.collect(),
            },
            Table {
                title: "What fails",
                columns: &["test", "hand-ins", "why"],
                rows: tests.collect(),
            },
            Table {
                title: "Who needs a look",
                columns: &["hand-in", "why"],
                rows: looks.collect(),
            },
        ];
        Report {
            title,
            graded,
            summary,
            tables,
        }
    }

    pub fn text(&self) -> String {
        let mut text = format!("{}\n", self.summary);
        for Table {
            title,
            columns,
            rows,
        } in self.tables.iter().filter(|table| !table.rows.is_empty())
        {
            let cells = |row: &Vec<Cell>| -> Vec<String> {
                let shown = row.iter().map(|cell| match cell {
                    Cell::Text(text) | Cell::Student(text) => replace_control_chars(text),
                    Cell::Count(count) => format!("{count:>3} {}", "#".repeat((*count).min(60))),
                });
                shown.collect()
            };
            let rows: Vec<Vec<String>> = rows.iter().map(cells).collect();
            let head: Vec<String> = columns.iter().map(|name| name.to_string()).collect();
            let widest = |i: usize| {
                rows.iter()
                    .chain([&head])
                    .map(|row| row[i].chars().count())
                    .max()
            };
            let widths: Vec<usize> = (0..columns.len()).map_while(widest).collect();
            let _ = writeln!(text, "\n{title}");
            for row in [&head].into_iter().chain(&rows) {
                let cells = row
                    .iter()
                    .zip(&widths)
                    .map(|(cell, width)| format!("{cell:<width$}"));
                let _ = writeln!(
                    text,
                    "  {}",
                    cells.collect::<Vec<_>>().join("  ").trim_end()
                );
            }
        }
        text
    }

    /// The page, which needs no other file.
    pub fn html(&self) -> String {
        let mut tables = String::new();
        for Table {
            title,
            columns,
            rows,
        } in self.tables.iter().filter(|table| !table.rows.is_empty())
        {
            let head: String = columns.iter().map(|name| format!("<th>{name}")).collect();
            let _ = write!(tables, "<h2>{title}</h2>\n<table>\n<tr>{head}\n");
            for row in rows {
                let cells = row.iter().map(|cell| match cell {
                    Cell::Text(text) => format!("<td>{}", escape_html(text)),
                    Cell::Student(name) => {
                        format!(
                            "<td><a href=\"{}.txt\">{}</a>",
                            address(name),
                            escape_html(name)
                        )
                    }
                    Cell::Count(count) => {
                        let width = 12.0 * *count as f64 / self.graded.max(1) as f64;
                        format!("<td class=count>{count}<i style=\"width:{width:.2}em\"></i>")
                    }
                });
                let _ = writeln!(tables, "<tr>{}", cells.collect::<String>());
            }
            tables += "</table>\n";
        }
        PAGE.replace("@TITLE@", &self.title)
            .replace("@SUMMARY@", &self.summary)
            .replace("@TABLES@", &tables)
    }
}

/// What a message says of every hand-in with the same mistake: without the names and numbers of one run.
fn kind(Reason { text, rule, .. }: &Reason) -> String {
    if let Some(rule) = rule {
        return rule.clone();
    }
    let message = text.lines().next().unwrap_or_default();
    // simulated with seed 7: thread "client thread 0": get wrong value, key 0: "x 0 1 y" is missing
    let unquoted = message
        .split('"')
        .enumerate()
        .map(|(i, part)| if i % 2 == 0 { part } else { "0" });
    let unquoted: String = unquoted.collect();
    let parts = unquoted.split(": ").skip_while(|part| {
        ["simulated with seed ", "thread "]
            .iter()
            .any(|begin| part.starts_with(begin))
    });
    let parts: Vec<&str> = parts.collect();
    // "deadlock" or "apply error" alone says too little.
    let is_short = parts
        .first()
        .is_some_and(|part| part.split(' ').count() < 3);
    let what = parts[..parts.len().min(1 + usize::from(is_short))].join(": ");
    let mut words: Vec<&str> = what.split(' ').collect();
    // "UTF-8" is no number.
    let is_number = |word: &str| {
        word.contains(|c: char| c.is_ascii_digit())
            && !word.contains(|c: char| c.is_ascii_uppercase())
    };
    words
        .iter_mut()
        .filter(|word| is_number(word))
        .for_each(|word| *word = "…");
    words.dedup();
    words.join(" ")
}

/// A file's name as a part of an address.
fn address(name: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let encoded = |byte| {
        if plain(byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    name.bytes().map(encoded).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::verdict;
    use grade::REVIEW_MARKER;

    #[test]
    fn scores_and_reasons_are_those_of_the_last_lines() {
        let feedback = |build: &str, tests: &str| {
            format!(
                "{{\"Build\":{{\"the four files\":{build}}},\"Tests\":{{{tests}}}}}\n{{\"scores\":{{\"a\":5,\"b\":2.5}}}}\n"
            )
        };
        let failed = |why: &str| format!("{{\"passed\":false,\"hint\":\"{why}\"}}");
        let passed = "{\"passed\":true}";
        for (text, reason, count) in [
            (feedback(passed, &format!("\"a\":{passed}")), "", 0),
            (
                feedback(&failed("raft.rs, line 3: no"), "\"a\":{\"passed\":false}"),
                "raft.rs, line 3: no",
                1,
            ),
            (
                feedback(
                    passed,
                    &format!("\"a\":{},\"b\":{}", failed("x"), failed("y")),
                ),
                "2 tests failed; a: x",
                2,
            ),
        ] {
            let row = Row::parse(&text);
            assert_eq!(
                (row.points(), &row.reason[..], row.failed().len()),
                (Some(7.5), reason, count)
            );
        }
        let doubtful = feedback(
            passed,
            &format!("\"a\":{{\"passed\":true,\"remark\":\"odd: {REVIEW_MARKER}\"}}"),
        );
        assert_eq!(
            Row::parse(&doubtful).doubt().unwrap(),
            format!("a: odd: {REVIEW_MARKER}")
        );
        let without_leader = feedback(
            passed,
            &format!(
                "\"a\":{}",
                failed(&format!("nobody leads: {REVIEW_MARKER}"))
            ),
        );
        assert_eq!(
            Row::parse(&without_leader).doubt().unwrap(),
            format!("a: nobody leads: {REVIEW_MARKER}")
        );
        assert_eq!(
            Row::parse("{\"scores\":{\"a\":9}}\nthe grader failed\n"),
            Row::unknown("the grader failed")
        );
    }

    #[test]
    fn the_same_mistake_of_two_students_reads_the_same() {
        for (message, is) in [
            (
                "simulated with seed 7: thread \"client thread 0\": get wrong value, key 0: \"x\" is missing",
                "get wrong value, key …",
            ),
            (
                "\"raft.rs\" is not UTF-8 text (line 7)",
                "… is not UTF-8 text (line …",
            ),
            (
                "thread \"a\": the servers [0, 2] reach nobody",
                "the servers … reach nobody",
            ),
        ] {
            assert_eq!(kind(&message.into()), is);
        }
        let rule = Some("A rule.".to_string());
        assert_eq!(
            kind(&Reason {
                rule,
                .."it hung".into()
            }),
            "A rule."
        );
    }

    #[test]
    fn text_and_page_say_the_same_and_names_stay_text() {
        let failed = |points, reason: Option<Reason>| {
            let mut verdict = verdict(&[("a", points)]);
            verdict.tests[0].reason = reason;
            Row {
                verdict: Some(verdict),
                ..Row::default()
            }
        };
        let hung = || Some("it hung here: 7 s".into());
        let rows = [
            ("anna", failed(5.0, None)),
            (
                "b<script>\u{202e}#",
                failed(
                    0.0,
                    Some(Reason {
                        look: true,
                        .."it hung here: 7 s".into()
                    }),
                ),
            ),
            ("cara", failed(0.0, hung())),
            ("dora", Row::unknown("the <grader> failed")),
            ("emil", Row::unknown(NOT_YET)),
            ("fia", Row::unknown(NOTHING)),
        ];
        let rows = rows.map(|(name, row)| {
            (
                name.to_string(),
                Row {
                    has_text: true,
                    ..row
                },
            )
        });
        let report = Report::new(&rows, 5.0, "Lab 3A".to_string());
        let (text, page) = (report.text(), report.html());
        for line in [
            "3 of 5 hand-ins have a score. Mean 1.7, median 0 of 5 points.",
            "  5              1 #",
            "  a       2 ##    2 × it hung here",
            "  b<script> #  a: it hung here: 7 s",
            "  dora         the <grader> failed",
        ] {
            assert!(text.lines().any(|other| other == line), "{line}\n{text}");
        }
        assert!(
            !text.contains("emil") && !page.contains("emil") && !page.contains("<script>"),
            "{page}"
        );
        assert!(
            page.contains(
                "<a href=\"b%3Cscript%3E%E2%80%AE%23.txt\">b&lt;script> #</a><td>a: it hung here: 7 s"
            ),
            "{page}"
        );
    }
}
