//! A run that fails during the hunt's search must fail in the same way when it is replayed.

use crate::context::Context;
use crate::lab_tools::build_hunt;
use crate::workspace::enter_copy_of;
use anyhow::{Result, ensure};
use xshell::cmd;

const SEED_COUNT: u64 = 60;
const MIN_FAILED_RUNS: usize = 10;
/// The replay wraps its message, so only this much of the first line is compared.
const COMPARED_CHARS: usize = 70;

pub fn check_replays(context: &Context<'_>) -> Result<()> {
    context.shell.set_var("LAB_PICTURE", "0");
    assert_runs_replay(context, "mutants/saved-only-if-length-changes", "raft", &[])?;
    let options = ["--snapshots"];
    assert_runs_replay(context, "mutants/snapshot-erases-vote", "kvraft", &options)
}

fn assert_runs_replay(
    context: &Context<'_>,
    mutant: &str,
    package: &str,
    options: &[&str],
) -> Result<()> {
    enter_copy_of(context, mutant)?;
    let shell = &context.shell;
    let binary = build_hunt(context, package)?;
    let mut failed_count = 0;
    for seed in 1..=SEED_COUNT {
        let seed = seed.to_string();
        let row = context.read(cmd!(
            shell,
            "{binary} {options...} --survey 1 --first-seed {seed} --no-diagnoses"
        ))?;
        if let ["failed", _, _, headline, ..] = row.split('\t').collect::<Vec<_>>()[..] {
            let replay = context.run_failing(cmd!(shell, "{binary} {options...} --seed {seed}"))?;
            replay.assert_contains(&headline.chars().take(COMPARED_CHARS).collect::<String>())?;
            failed_count += 1;
        }
    }
    ensure!(
        failed_count >= MIN_FAILED_RUNS,
        "only {failed_count} runs of {mutant} failed"
    );
    Ok(())
}
