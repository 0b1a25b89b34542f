//! Reads the questions in a run's output, and tries their answers as an instructor would.

use super::TestClass;
use crate::results::grade_history;
use std::fs;
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub struct PrintedQuestion {
    /// The subject and the fact.
    pub heading: String,
    pub answers: Vec<PrintedAnswer>,
}

#[derive(Debug)]
pub struct PrintedAnswer {
    /// The condition and the grades.
    pub sentence: String,
    /// The lines for `corrections.csv`, with their indentation.
    pub lines: String,
}

/// Checks the width of the questions in `output`, and puts each of their sentences on one line.
pub fn join_wrapped_sentences(output: &str) -> String {
    let start = output.find("\nQuestions. ").unwrap_or(output.len());
    let (report, questions) = output.split_at(start);
    let mut text = report.to_string();
    for line in questions.lines() {
        let indent = line.len() - line.trim_start().len();
        // A line with a single long file name cannot be wrapped.
        if (2..=6).contains(&indent) && line.trim().contains(' ') {
            assert!(line.chars().count() <= 100, "{line}");
        }
        if indent == 6 {
            text.pop();
            text += &format!(" {}\n", line.trim_start());
        } else {
            text += &format!("{line}\n");
        }
    }
    text
}

pub fn parse_questions(output: &str) -> Vec<PrintedQuestion> {
    let Some((_, text)) = output.split_once("\nQuestions. ") else {
        return Vec::new();
    };
    let mut questions = Vec::new();
    for paragraph in text.split("\n\n").skip(1) {
        let mut lines = paragraph.lines();
        let heading = lines.next().unwrap().trim().to_string();
        let mut answers: Vec<PrintedAnswer> = Vec::new();
        for line in lines {
            if line.starts_with("        ") {
                answers.last_mut().unwrap().lines += &format!("{line}\n");
            } else if let Some(sentence) = line.trim().strip_suffix(':') {
                answers.push(PrintedAnswer {
                    sentence: sentence.to_string(),
                    lines: String::new(),
                });
            }
        }
        assert!(!answers.is_empty(), "{paragraph}");
        questions.push(PrintedQuestion { heading, answers });
    }
    questions
}

impl TestClass {
    /// Pastes the only answer in `output` whose sentence contains `phrase`.
    #[track_caller]
    pub(super) fn answer(&self, output: &str, phrase: &str) {
        let questions = parse_questions(output);
        let answers = questions.iter().flat_map(|question| &question.answers);
        let matches = Vec::from_iter(answers.filter(|one| one.sentence.contains(phrase)));
        assert_eq!(matches.len(), 1, "{phrase}: {questions:#?}");
        self.paste(output, matches[0]);
    }

    fn paste(&self, output: &str, answer: &PrintedAnswer) {
        let text = self.read_result("corrections.csv");
        let (old_header, lines) = text.split_once('\n').unwrap();
        let new_header = output
            .lines()
            .find_map(|line| line.strip_prefix("First change the file's header to: "));
        let header = new_header.unwrap_or(old_header);
        let kept = format!("{header}\n{lines}");
        self.write_corrections(format!("{}\n{}", kept.trim_end(), answer.lines));
    }

    /// Checks that each answer to the `questions` gives its stated grades, and ends its question.
    /// Returns the number of answers, and leaves the results folder as it was.
    pub(super) fn check_answers(&self, output: &str, questions: &[PrintedQuestion]) -> usize {
        let results = self.path("results");
        let mut count = 0;
        for question in questions {
            let saved = read_files(&results);
            for answer in &question.answers {
                self.paste(output, answer);
                let (next_output, result) = self.run_capturing_output("--out @results");
                assert!(next_output.contains("students have a score"), "{result:?}");
                let next = parse_questions(&next_output);
                assert!(
                    next.iter().all(|one| one.heading != question.heading),
                    "{answer:?}"
                );
                let grades = grade_history::read(&results).unwrap();
                let (_, effects) = answer.sentence.rsplit_once(", then ").unwrap();
                for (name, grade) in effects
                    .split("; ")
                    .filter_map(|one| one.split_once(" gets "))
                {
                    assert_eq!(grades.get(name).copied(), grade.parse().ok(), "{answer:?}");
                }
                let current = read_files(&results);
                for (path, _) in current.iter().filter(|file| !saved.contains(file)) {
                    fs::remove_file(path).unwrap();
                }
                for (path, bytes) in saved.iter().filter(|file| !current.contains(file)) {
                    fs::write(path, bytes).unwrap();
                }
                count += 1;
            }
        }
        count
    }
}

/// Reads the files that a later run depends on, which excludes the copies in `sources`.
fn read_files(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() {
            files.push((path.clone(), fs::read(path).unwrap()));
        } else if !path.ends_with("sources") {
            files.extend(read_files(&path));
        }
    }
    files
}
