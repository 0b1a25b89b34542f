//! Leads a plain `cargo test` to the first task.
//!
//! Cargo tests packages in alphabetical order, so it starts with `kvraft`. Without a leader, every
//! test there fails, and none of those failures says where to begin.

use super::cargo_command::cargo_test;
use crate::environment::VARIABLES;
use anyhow::{Context, Result};
use lab::{Lab, LabPart};

/// Runs the first test of Lab 2, and returns whether it passed. If not, this prints the next step.
pub(super) fn check_raft_elects_a_leader() -> Result<bool> {
    let package = Lab::Two.package();
    let test = LabPart::Lab2A.tests()[0].function;
    let mut cargo = cargo_test(package);
    cargo.args(["--test", "test_test", "--", "--exact", test]);
    for variable in VARIABLES {
        cargo.env_remove(variable.name);
    }
    let mut command_to_repeat = format!("cargo test -p {package} {test}");
    if crate::CAN_SIMULATE {
        cargo.env("LAB_SIM", "1").env("LAB_SEED", "1");
        command_to_repeat = report::replay_command(package, "test_test", test, 1);
    }
    let output = cargo.output().context("cannot start cargo")?;
    if !output.status.success() {
        let next_command = if lab::HAS_MAKE {
            "make next"
        } else {
            "cargo test -p raft 2a"
        };
        eprintln!(
            "\nerror: {test} failed, so the other tests did not run\n  \
             It is the first test of Lab 2, and all later tests need a Raft that passes it.\n  \
             To replay it, run:\n    \
             {command_to_repeat}\n\n\
             next: read docs/lab2.md, and run `{next_command}` after each change\n"
        );
    }
    Ok(output.status.success())
}
