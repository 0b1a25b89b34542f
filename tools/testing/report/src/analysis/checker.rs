//! Defines what a checker is, and how one of several diagnoses is chosen.

use super::diagnosis::Diagnosis;
use super::safety::log_evidence::CheckerInput;

type CheckFn = fn(&CheckerInput<'_, '_>) -> Option<Diagnosis>;

/// A named function that looks for one kind of bug.
pub(crate) struct Checker<F = CheckFn> {
    /// The function's path. It heads the checker's test cases in `cases.txt`, and the hunt's
    /// survey prints it.
    pub(crate) name: &'static str,
    pub(crate) check: F,
    /// The line that describes the bug in docs/reference/diagnoses.md.
    #[cfg(test)]
    pub(crate) manual_entry: &'static str,
}

/// Builds a list of [`Checker`]s from lines of the form `module::function: "manual entry",`.
macro_rules! checkers {
    ($($module:ident::$function:ident: $manual_entry:literal,)*) => {
        &[$(Checker {
            name: concat!(stringify!($module), "::", stringify!($function)),
            // The closure lets a function take the `&Analysis` that the input dereferences to.
            check: |input| $module::$function(input),
            #[cfg(test)]
            manual_entry: $manual_entry,
        }),*]
    };
}

pub(crate) use checkers;

impl<F> Checker<F> {
    pub(crate) fn run<I>(&self, input: &I) -> Option<Diagnosis>
    where
        F: Fn(&I) -> Option<Diagnosis>,
    {
        let mut diagnosis = (self.check)(input)?;
        diagnosis.checker_name = self.name;
        Some(diagnosis)
    }
}

/// Returns the most relevant of `diagnoses`. Of several, it returns the one whose evidence was
/// complete first.
pub(crate) fn best_diagnosis(diagnoses: impl Iterator<Item = Diagnosis>) -> Option<Diagnosis> {
    diagnoses.min_by_key(|diagnosis| (diagnosis.relevance, diagnosis.proved_at()))
}
