//! `make cost` must identify the inefficiency in each correct but wasteful solution.

use crate::case::Solution;
use crate::context::Context;
use crate::output::Output;
use anyhow::Result;
use xshell::cmd;

pub fn check(context: &Context<'_>, solution: &Solution) -> Result<()> {
    let seed = context.settings.seed_count.unwrap_or(1).to_string();
    let report = context.read(cmd!(
        context.shell,
        "cargo run -q -p cost-kvraft -- --snapshots --seed {seed}"
    ))?;
    for line in report.lines() {
        println!("  {line}");
    }
    // Search only the notes, which follow the table after a blank line.
    let notes = Output::from_text(report.split_once("\n\n").unwrap_or_default().1);
    solution.assert_texts(&notes)
}
