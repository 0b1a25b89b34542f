//! The hunt must read RPCs in each of the formats of `course/maintainers/checks/wire-formats`.

use super::right::assert_hunt_passes;
use crate::context::Context;
use crate::workspace::enter_copy;
use anyhow::Result;
use xshell::cmd;

const HUNT_RUNS: u64 = 100;

/// The values of `WIRE_FORMAT` that the adapters accept.
pub const WIRE_FORMATS: [&str; 9] = [
    "figure-2",
    "own-names",
    "lengths",
    "zero-based",
    "minus-one",
    "option",
    "enum-replies",
    "one-raft-rpc",
    "one-service-rpc",
];

/// Routes the RPCs of the solution in the current folder through the adapters.
pub fn install_adapters(context: &Context<'_>) -> Result<()> {
    let adapt = context
        .root
        .join("course/maintainers/checks/wire-formats/adapt");
    context.run(cmd!(context.shell, "{adapt}"))?;
    Ok(())
}

pub fn check_correct_solution(context: &Context<'_>) -> Result<()> {
    let solution = context.repository.solution("right/frozen")?;
    enter_copy(context, solution)?;
    install_adapters(context)?;
    for format in WIRE_FORMATS {
        println!("  {format}:");
        context.shell.set_var("WIRE_FORMAT", format);
        for package in ["raft", "kvraft"] {
            let output = assert_hunt_passes(context, solution, package, HUNT_RUNS)?;
            output.assert_lacks("could not check")?;
        }
    }
    Ok(())
}
