//! The list of all checks, and the patterns that select from it.

use crate::case::{self, Base, Script, Solution, Step};
use crate::checks::{self, FUNCTION_CHECKS};
use crate::context::{Context, Repository};
use crate::output::compile_regex;
use anyhow::{Context as _, Result, bail, ensure};
use regex_lite::Regex;

pub struct Check<'a> {
    /// FEATURE/NAME.
    pub name: String,
    pub description: String,
    definition: Definition<'a>,
}

enum Definition<'a> {
    Script(Script),
    Solution(&'a Solution),
    Function(fn(&Context<'_>) -> Result<()>),
}

impl Check<'_> {
    pub fn run(&self, context: &Context<'_>) -> Result<()> {
        match &self.definition {
            Definition::Script(script) => checks::run_script(context, &self.name, script),
            Definition::Solution(solution) => checks::check_solution(context, solution),
            Definition::Function(function) => function(context),
        }
    }

    fn feature_and_base(&self) -> (String, Option<String>) {
        let feature = self.name.split('/').next().unwrap_or_default();
        let base = match self.definition {
            Definition::Solution(Solution {
                base: Base::Solution(name),
                ..
            }) => Some(name.clone()),
            _ => None,
        };
        (feature.to_string(), base)
    }
}

pub struct Catalog<'a> {
    /// Sorted by feature, base and name. Solutions with the same base are adjacent, so that cargo
    /// compiles only their differences, such as the switches that they set.
    pub checks: Vec<Check<'a>>,
}

impl<'a> Catalog<'a> {
    pub fn load(repository: &'a Repository) -> Result<Catalog<'a>> {
        let mut checks = Vec::new();
        for solution in repository.solutions.iter() {
            checks.push(Check {
                name: solution.name.clone(),
                description: solution.description.clone(),
                definition: Definition::Solution(solution),
            });
        }
        for (name, script) in case::load_scripts(&repository.root)? {
            for step in &script.steps {
                if let Step::EnterClone { solution } = step {
                    let context = || format!("the base of {name}");
                    repository.solution(solution).with_context(context)?;
                }
            }
            checks.push(Check {
                name,
                description: script.description.clone(),
                definition: Definition::Script(script),
            });
        }
        for check in FUNCTION_CHECKS {
            checks.push(Check {
                name: check.name.to_string(),
                description: check.description.to_string(),
                definition: Definition::Function(check.function),
            });
        }
        checks.sort_by(|a, b| a.name.cmp(&b.name));
        if let Some(pair) = checks.windows(2).find(|pair| pair[0].name == pair[1].name) {
            bail!("two checks are named {}. Rename one of them.", pair[0].name);
        }
        checks.sort_by_key(Check::feature_and_base);
        Ok(Catalog { checks })
    }

    /// Returns the checks that match, once each and in the order of the patterns. It is an error if
    /// a pattern matches nothing.
    pub fn select(&self, patterns: &[String]) -> Result<Vec<&Check<'a>>> {
        let mut selected: Vec<&Check<'a>> = Vec::new();
        for pattern in patterns {
            let regex = compile_glob(pattern)?;
            let mut has_match = false;
            for check in &self.checks {
                if regex.is_match(&check.name) {
                    has_match = true;
                    if !selected.iter().any(|other| other.name == check.name) {
                        selected.push(check);
                    }
                }
            }
            ensure!(
                has_match,
                "no check matches \"{pattern}\". Run course/check --list to see them all."
            );
        }
        Ok(selected)
    }
}

/// Compiles a glob that must match the feature, the rest of the name, or both. Its only wildcard is
/// `*`.
fn compile_glob(glob: &str) -> Result<Regex> {
    let pattern = regex_lite::escape(glob).replace(r"\*", ".*");
    compile_regex(&format!("(^|/){pattern}(/|$)"))
}
