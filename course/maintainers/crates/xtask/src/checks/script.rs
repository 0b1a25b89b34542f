//! Runs a `.check` file.

use crate::case::{Assertion, Expectation, Script, Step};
use crate::context::Context;
use crate::failure::run_replay_command;
use crate::output::Output;
use crate::workspace::{enter_clone, use_mock_docker};
use anyhow::Result;

pub fn run_script(context: &Context<'_>, name: &str, script: &Script) -> Result<()> {
    if name.starts_with("manual/") {
        // In a clone, the manual's commands cannot replace an instructor's files, such as
        // `results`.
        enter_clone(context, context.repository.solution("right/reference")?)?;
        use_mock_docker(context)?;
    }
    for step in &script.steps {
        match step {
            Step::Require { line } => context.require(line)?,
            Step::EnterClone { solution } => {
                enter_clone(context, context.repository.solution(solution)?)?;
                // Without this, a program would use the real workspace, where its binary is.
                let clone = context.shell.current_dir();
                context.shell.set_var("CARGO_MANIFEST_DIR", clone);
            }
            Step::SetVariable { name, value } => context.shell.set_var(name, value),
            Step::Edit(edit) => edit.apply(&context.shell)?,
            Step::Command {
                line,
                expectation,
                assertions,
            } => {
                let output = run_command(context, line, expectation)?;
                for assertion in assertions {
                    check_assertion(context, &output, assertion)?;
                }
            }
        }
    }
    Ok(())
}

fn run_command(context: &Context<'_>, line: &str, expectation: &Expectation) -> Result<Output> {
    match expectation {
        Expectation::Succeeds => context.run(context.bash(line)),
        // Without `-e`, an early command of the line that fails does not decide the exit code.
        Expectation::Fails => context.run_failing(context.shell.cmd("bash").args(["-c", line])),
        Expectation::RunsUntil(pattern) => {
            let mut process = context.start_interactive(context.bash(line))?;
            process.wait_for_line(pattern)?;
            process.output()
        }
    }
}

fn check_assertion(context: &Context<'_>, output: &Output, assertion: &Assertion) -> Result<()> {
    match assertion {
        Assertion::Matches(pattern) => {
            output.assert_matches(pattern)?;
        }
        Assertion::Lacks(text) => output.assert_lacks(text)?,
        Assertion::Replays(pattern) => {
            output.assert_matches(pattern)?;
            run_replay_command(context, output)?.assert_matches(pattern)?;
        }
    }
    Ok(())
}
