//! A `.patch` file: a solution of the lab, whose header states what the lab must make of it.

use super::directive::{Directive, parse_directives, set_once};
use super::edit::Edit;
use crate::output::{Output, compile_regex};
use anyhow::{Context as _, Result, bail, ensure};
use std::path::{Path, PathBuf};

const DEFAULT_BASE: &str = "right/frozen";
const COMMON_KEYWORDS: [&str; 6] = ["What", "Source", "Base", "Workspace", "Edit", "Do"];

#[derive(Default)]
pub struct Solution {
    /// FEATURE/NAME.
    pub name: String,
    pub path: PathBuf,
    pub description: String,
    pub base: Base,
    /// The diff, which may be empty.
    pub diff: String,
    /// The edits that follow the diff.
    pub edits: Vec<Edit>,
    /// Shell commands that run after the edits.
    pub commands: Vec<String>,
    pub tests: Vec<ListedTest>,
    pub hunt_package: Option<String>,
    /// A regular expression for the expected diagnosis.
    pub diagnosis: Option<String>,
    pub skipped_tests: Vec<String>,
    pub grader_options: Vec<String>,
    pub points: Option<Points>,
    pub handins: Vec<Handin>,
    pub play_steps: Option<String>,
    pub required_texts: Vec<String>,
    pub forbidden_texts: Vec<String>,
}

/// What a solution's files and diff are applied to.
#[derive(Default, PartialEq)]
pub enum Base {
    #[default]
    Reference,
    Starter,
    Solution(String),
}

pub struct ListedTest {
    pub package: String,
    pub binary: String,
    pub name: String,
}

pub enum Points {
    Zero,
    All,
    AllBut(f64),
    /// Points for exactly those tests whose names contain the text.
    ForTests(String),
    /// Points for exactly those tests that pass in the student's own run with the same seed.
    AsInCargoTest,
}

/// The expected result of `make handin` for one lab.
pub struct Handin {
    pub lab: String,
    pub is_packed: bool,
    /// A regular expression for a line of the output. It may be empty if the solution is packed.
    pub pattern: String,
}

impl Solution {
    pub fn parse(name: &str, path: &Path, text: &str) -> Result<Solution> {
        let mut solution = Solution {
            name: name.to_string(),
            path: path.to_path_buf(),
            ..Solution::default()
        };
        let is_header = |line: &&str| !line.starts_with("--- ") && !line.starts_with("diff --git ");
        let keywords = [&COMMON_KEYWORDS, keywords_of_feature(solution.feature())?].concat();
        let mut description = None;
        let mut base = None;
        for directive in parse_directives(text.lines().take_while(is_header), &keywords)? {
            let result = match directive.keyword {
                "What" => set_once(&mut description, directive.value.to_string()),
                "Base" | "Workspace" => parse_base(&directive).and_then(|b| set_once(&mut base, b)),
                _ => solution.add(&directive),
            };
            result.with_context(|| format!("line {}", directive.line_number))?;
        }
        solution.description = description.context("the What directive is missing")?;
        solution.base = base.unwrap_or_else(|| Base::Solution(DEFAULT_BASE.to_string()));
        solution.diff = text.split_inclusive('\n').skip_while(is_header).collect();
        solution.require_assertion()?;
        Ok(solution)
    }

    pub fn feature(&self) -> &str {
        self.name.split('/').next().unwrap_or_default()
    }

    /// Returns the name without the feature.
    pub fn short_name(&self) -> &str {
        self.name.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the package whose hunt or tests are meant to catch a mutant.
    pub fn package(&self) -> Option<&str> {
        let test = self.tests.iter().rfind(|test| test.is_in_handout());
        let test_package = test.map(|test| test.package.as_str());
        self.hunt_package.as_deref().or(test_package)
    }

    pub fn supports_snapshots(&self) -> bool {
        !self.skipped_tests.iter().any(|word| word == "3b")
    }

    /// Returns whether the diff changes a file whose path starts with `prefix`.
    pub fn changes(&self, prefix: &str) -> bool {
        let header = format!("+++ b/{prefix}");
        self.diff.lines().any(|line| line.starts_with(&header))
    }

    /// Fails unless the output agrees with the `Says` and `Lacks` headers.
    pub fn assert_texts(&self, output: &Output) -> Result<()> {
        for text in &self.required_texts {
            output.assert_contains(text)?;
        }
        for text in &self.forbidden_texts {
            output.assert_lacks(text)?;
        }
        Ok(())
    }

    fn add(&mut self, directive: &Directive<'_>) -> Result<()> {
        let value = directive.value.to_string();
        let words = directive.value.split_whitespace().map(String::from);
        match directive.keyword {
            "Source" => {}
            "Edit" => self.edits.push(Edit::parse(&value)?),
            "Do" => self.commands.push(value),
            "Run" => self.tests.push(ListedTest::parse(&value)?),
            "Hunt" => {
                ensure!(
                    value == "raft" || value == "kvraft",
                    "expected Hunt: raft, or Hunt: kvraft"
                );
                set_once(&mut self.hunt_package, value)?;
            }
            "Why" => {
                compile_regex(&value)?;
                set_once(&mut self.diagnosis, value)?;
            }
            "Skip" => self.skipped_tests.extend(words),
            "Grade" => self.grader_options.extend(words),
            "Points" => set_once(&mut self.points, Points::parse(&value)?)?,
            "Handin" => self.handins.push(Handin::parse(&value)?),
            "Steps" => set_once(&mut self.play_steps, value)?,
            "Says" => self.required_texts.push(value),
            "Lacks" => self.forbidden_texts.push(value),
            keyword => unreachable!("{keyword} is not a keyword"),
        }
        Ok(())
    }

    fn require_assertion(&self) -> Result<()> {
        let has_tests = !self.tests.is_empty();
        let has_texts = !self.required_texts.is_empty();
        let (has_assertion, needed) = match self.feature() {
            "mutants" => (has_tests || self.hunt_package.is_some(), "Run or Hunt"),
            "grader" => (self.points.is_some(), "Points"),
            "handin" => (!self.handins.is_empty(), "Handin"),
            "cost" => (has_texts, "Says"),
            "play" => (has_tests || has_texts, "Run or Says"),
            // A correct solution must always pass the tests.
            _ => return Ok(()),
        };
        ensure!(
            has_assertion,
            "this check asserts nothing. Add a {needed} directive."
        );
        Ok(())
    }
}

/// Returns the directives that a feature's check uses, so that no directive is ever ignored.
fn keywords_of_feature(feature: &str) -> Result<&'static [&'static str]> {
    Ok(match feature {
        "mutants" => &["Run", "Hunt", "Why"],
        "right" => &["Skip", "Lacks"],
        "grader" => &["Grade", "Points", "Says", "Lacks"],
        "handin" => &["Handin", "Says"],
        "cost" => &["Says"],
        "play" => &["Run", "Steps", "Says"],
        _ => bail!(
            "nothing checks a patch in this folder. \
             Move it to mutants, right, grader, handin, cost or play."
        ),
    })
}

fn parse_base(directive: &Directive<'_>) -> Result<Base> {
    Ok(match (directive.keyword, directive.value) {
        ("Base", name) => Base::Solution(name.to_string()),
        (_, "reference") => Base::Reference,
        (_, "starter") => Base::Starter,
        _ => bail!("expected Workspace: reference, or Workspace: starter"),
    })
}

impl ListedTest {
    fn parse(value: &str) -> Result<ListedTest> {
        let [target, name] = value.split_whitespace().collect::<Vec<_>>()[..] else {
            bail!("expected Run: PACKAGE TEST, or Run: PACKAGE/BINARY TEST");
        };
        let (package, binary) = target.split_once('/').unwrap_or((target, "test_test"));
        Ok(ListedTest {
            package: package.to_string(),
            binary: binary.to_string(),
            name: name.to_string(),
        })
    }

    /// Returns the options with which cargo selects the test's binary.
    pub fn cargo_options(&self) -> [&str; 4] {
        ["-p", &self.package, "--test", &self.binary]
    }

    pub fn is_in_handout(&self) -> bool {
        self.package == "raft" || self.package == "kvraft"
    }
}

impl Points {
    fn parse(value: &str) -> Result<Points> {
        if let Some(Ok(lost_points)) = value.strip_prefix("all but ").map(str::parse) {
            return Ok(Points::AllBut(lost_points));
        }
        if let Some(text) = value.strip_prefix("for ") {
            return Ok(Points::ForTests(text.to_string()));
        }
        match value {
            "0" => Ok(Points::Zero),
            "all" => Ok(Points::All),
            "as in cargo test" => Ok(Points::AsInCargoTest),
            _ => bail!("expected Points: 0, all, all but N, for TEXT, or as in cargo test"),
        }
    }
}

impl Handin {
    fn parse(value: &str) -> Result<Handin> {
        let (lab, is_packed, pattern) = match value.splitn(3, ' ').collect::<Vec<_>>()[..] {
            [lab, "packed"] => (lab, true, ""),
            [lab, "packed", pattern] => (lab, true, pattern),
            [lab, "refused", pattern] => (lab, false, pattern),
            _ => bail!("expected Handin: LAB packed [REGEX], or Handin: LAB refused REGEX"),
        };
        compile_regex(pattern)?;
        Ok(Handin {
            lab: lab.to_string(),
            is_packed,
            pattern: pattern.to_string(),
        })
    }
}
