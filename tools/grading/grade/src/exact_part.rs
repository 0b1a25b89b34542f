//! Remembers whether `--part` named 2D.
//!
//! The public field `Options::part` has a type that cannot express 2D, and clap's derive fills in
//! only one field from each option. So this type reads the option's text a second time.

use clap::{ArgMatches, Args, Command, Error, FromArgMatches};
use lab::{LabPart, Part};

/// The value of `--part`, if it is valid.
#[derive(Clone)]
pub(crate) struct ExactPart(Option<LabPart>);

impl ExactPart {
    /// Returns the part that `part` was parsed from, or `part` itself if a program has changed it.
    pub(crate) fn refine(&self, part: Part) -> LabPart {
        let exact = self.0.filter(|exact| exact.nearest_original() == part);
        exact.unwrap_or(part.into())
    }
}

impl FromArgMatches for ExactPart {
    fn from_arg_matches(matches: &ArgMatches) -> Result<ExactPart, Error> {
        let text = matches.get_raw("part").and_then(Iterator::last);
        Ok(ExactPart(text.and_then(|text| text.to_str()?.parse().ok())))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.0 = ExactPart::from_arg_matches(matches)?.0.or(self.0);
        Ok(())
    }
}

impl Args for ExactPart {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
