//! The subcommands of `course/maintainers/survey`, which measure many solutions and print Markdown
//! tables.

pub mod costs;
pub mod draw;
pub mod generated;
pub mod styles;
pub mod times;

use crate::case::Solution;
use crate::context::{Context, Repository};
use crate::runner::{self, Outcome};
use anyhow::Result;

/// The results of a survey, one for each solution that could be measured.
struct Measurements<T> {
    values: Vec<T>,
    is_complete: bool,
}

impl<T> Measurements<T> {
    /// A survey passes if it measured every solution, and its results are as expected.
    fn outcome(&self, is_as_expected: bool) -> Outcome {
        if self.is_complete && is_as_expected {
            Outcome::Passed
        } else {
            Outcome::Failed
        }
    }
}

fn select_mutants<'a>(repository: &'a Repository, names: &[String]) -> Result<Vec<&'a Solution>> {
    runner::require_several_seeds(repository)?;
    repository.solutions.select("mutants", names)
}

/// Measures each solution in a fresh context. A solution that cannot be measured is reported.
fn measure_each<T>(
    repository: &Repository,
    solutions: &[&Solution],
    measure: impl Fn(&Context<'_>, &Solution) -> Result<T>,
) -> Result<Measurements<T>> {
    let _lock = repository.lock_scratch_folder()?;
    let mut values = Vec::new();
    for solution in solutions {
        let result = runner::attempt(repository, |context| {
            context.shell.set_var("LAB_PICTURE", "0");
            measure(context, solution)
        })?;
        match result {
            Some(value) => values.push(value),
            None => println!("  {} could not be measured", solution.name),
        }
    }
    Ok(Measurements {
        is_complete: values.len() == solutions.len(),
        values,
    })
}
