//! A `.check` file: commands, and what they must print.

use super::directive::{Directive, parse_directives, set_once};
use super::edit::Edit;
use crate::output::compile_regex;
use anyhow::{Context as _, Result, bail, ensure};

const KEYWORDS: [&str; 12] = [
    "What", "Needs", "Base", "Set", "Edit", "Type", "Refused", "Start", "Until", "Prints", "Lacks",
    "Replays",
];

pub struct Script {
    pub description: String,
    pub steps: Vec<Step>,
}

pub enum Step {
    /// The check is not run unless this command succeeds.
    Require {
        line: String,
    },
    /// Changes into a fresh clone that has this solution.
    EnterClone {
        solution: String,
    },
    SetVariable {
        name: String,
        value: String,
    },
    Edit(Edit),
    Command {
        line: String,
        expectation: Expectation,
        assertions: Vec<Assertion>,
    },
}

pub enum Expectation {
    Succeeds,
    Fails,
    /// The command is stopped once it has printed a line that matches.
    RunsUntil(String),
}

pub enum Assertion {
    Matches(String),
    Lacks(String),
    /// The replay command in the output fails, and prints a line that matches.
    Replays(String),
}

#[derive(Default)]
struct Parser {
    description: Option<String>,
    steps: Vec<Step>,
    /// The command of a `Start` directive whose `Until` has not been read yet.
    started_line: Option<String>,
}

impl Script {
    pub fn parse(text: &str) -> Result<Script> {
        let mut parser = Parser::default();
        for directive in parse_directives(text.lines(), &KEYWORDS)? {
            let context = || format!("line {}", directive.line_number);
            parser.add(&directive).with_context(context)?;
        }
        ensure!(
            parser.started_line.is_none(),
            "the last Start needs an Until on the next line"
        );
        let is_command = |step: &Step| matches!(step, Step::Command { .. });
        ensure!(
            parser.steps.iter().any(is_command),
            "this check asserts nothing. Add a Type, Refused or Start directive."
        );
        Ok(Script {
            description: parser
                .description
                .context("the What directive is missing")?,
            steps: parser.steps,
        })
    }
}

impl Parser {
    fn add(&mut self, directive: &Directive<'_>) -> Result<()> {
        let value = directive.value.to_string();
        if let Some(line) = self.started_line.take() {
            ensure!(directive.keyword == "Until", "expected Until after Start");
            compile_regex(&value)?;
            self.add_command(line, Expectation::RunsUntil(value));
            return Ok(());
        }
        match directive.keyword {
            "What" => set_once(&mut self.description, value)?,
            "Needs" => self.steps.push(Step::Require { line: value }),
            "Base" => self.steps.push(Step::EnterClone { solution: value }),
            "Set" => {
                let (name, value) = value.split_once('=').context("expected Set: NAME=VALUE")?;
                self.steps.push(Step::SetVariable {
                    name: name.to_string(),
                    value: value.to_string(),
                });
            }
            "Edit" => self.steps.push(Step::Edit(Edit::parse(&value)?)),
            "Type" => self.add_command(value, Expectation::Succeeds),
            "Refused" => self.add_command(value, Expectation::Fails),
            "Start" => self.started_line = Some(value),
            "Until" => bail!("Until must directly follow a Start"),
            "Prints" => {
                compile_regex(&value)?;
                self.add_assertion(Assertion::Matches(value))?;
            }
            "Lacks" => self.add_assertion(Assertion::Lacks(value))?,
            "Replays" => {
                compile_regex(&value)?;
                self.add_assertion(Assertion::Replays(value))?;
            }
            keyword => unreachable!("{keyword} is not in KEYWORDS"),
        }
        Ok(())
    }

    fn add_command(&mut self, line: String, expectation: Expectation) {
        self.steps.push(Step::Command {
            line,
            expectation,
            assertions: Vec::new(),
        });
    }

    fn add_assertion(&mut self, assertion: Assertion) -> Result<()> {
        let Some(Step::Command { assertions, .. }) = self.steps.last_mut() else {
            bail!("this directive must follow a command");
        };
        assertions.push(assertion);
        Ok(())
    }
}
