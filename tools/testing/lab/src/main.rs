//! Answers queries from the Makefile and from scripts.
//!
//! `lab QUERY LAB` prints one fact about a value of the `LAB` variable, which may be empty.
//! `lab needs-simulation TARGET` prints "yes" if this system can run a `make` target that uses the
//! simulator. `lab executable TARGET` reads cargo's JSON messages, and prints the path of the
//! target's executable. `lab has-service` guesses whether the student has started Lab 3, and prints
//! "true" or "false". `lab handout` prints which handout to pack, "full" or "minimal". On any
//! error, the message goes to stderr and the exit code is 2.
#![forbid(unsafe_code)]

use lab::{CargoMessages, LabPart, SIMULATION_NEEDS_LINUX};
use std::error::Error;
use std::process::ExitCode;

const USAGE: &str = "\
usage: lab part|name|handin|tests|hunts|costs LAB
       lab needs-simulation|executable TARGET
       lab has-service|handout";

/// Whether the simulator supports this platform. This duplicates the condition of `sim::SUPPORTED`,
/// so that this program does not have to depend on the simulator.
const IS_SIMULATION_SUPPORTED: bool = cfg!(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64"),
    target_env = "gnu",
    not(as_macos)
));

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let query = arguments.next().unwrap_or_default();
    let argument = arguments.next().unwrap_or_default();
    match answer_query(&query, &argument) {
        Ok(answer) => {
            println!("{answer}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}

fn answer_query(query: &str, argument: &str) -> Result<String, Box<dyn Error>> {
    if query == "needs-simulation" {
        require_simulation(argument, IS_SIMULATION_SUPPORTED)?;
        return Ok("yes".to_string());
    }
    if query == "has-service" {
        return Ok(lab::has_service_code(&lab::workspace_root()?).to_string());
    }
    if query == "handout" {
        let is_minimal = lab::COURSE_HANDOUT == lab::Handout::Minimal;
        return Ok(if is_minimal { "minimal" } else { "full" }.to_string());
    }
    if query == "executable" {
        let messages = CargoMessages::parse(&std::io::read_to_string(std::io::stdin())?);
        return match messages.executable_path(argument) {
            Some(path) => Ok(path.display().to_string()),
            None => Err(format!("cargo did not report a binary for {argument}").into()),
        };
    }
    let part = LabPart::from_lab_variable(argument)?;
    let answer = match query {
        // The part to grade.
        "part" => part.unwrap_or(LabPart::Lab3A).to_string(),
        // The prefix of the names of generated files.
        "name" => format!("lab{}", part.unwrap_or(LabPart::Lab3)).to_lowercase(),
        "handin" => part.unwrap_or(LabPart::Lab3).submission_file_name(),
        "tests" => cargo_test_arguments(part),
        "hunts" => list_hunts(part)?,
        "costs" => cost_tool_arguments(part)?.to_string(),
        _ => return Err(USAGE.into()),
    };
    Ok(answer)
}

/// Returns an error if `is_supported` is false. The message explains how to run `make TARGET` on a
/// system that the simulator does not support.
fn require_simulation(target: &str, is_supported: bool) -> Result<(), String> {
    if is_supported {
        Ok(())
    } else {
        Err(format!("make {target}: {SIMULATION_NEEDS_LINUX}"))
    }
}

/// Returns the arguments that make `cargo test` run the tests of `part`. If `part` is `None`, they
/// select the tests of both labs.
fn cargo_test_arguments(part: Option<LabPart>) -> String {
    let Some(part) = part else {
        return "-p raft -p kvraft --test test_test --no-fail-fast".to_string();
    };
    let whole_lab = format!("-p {} --test test_test", part.lab().package());
    match part {
        LabPart::Lab2 => format!("{whole_lab} -- --skip _2d"),
        LabPart::Lab3 => whole_lab,
        _ => format!("{whole_lab} {}", part.as_str().to_lowercase()),
    }
}

/// Returns the arguments of the hunt for `part`, or of one for each lab if `part` is `None`. Each
/// line has the package to test, followed by any options.
fn list_hunts(part: Option<LabPart>) -> Result<String, Box<dyn Error>> {
    let parts = match part {
        Some(part) => vec![part],
        None => vec![LabPart::Lab2, LabPart::Lab3],
    };
    let lines: Result<Vec<_>, _> = parts.into_iter().map(hunt_command_arguments).collect();
    Ok(lines?.join("\n"))
}

fn hunt_command_arguments(part: LabPart) -> Result<&'static str, &'static str> {
    match part {
        LabPart::Lab2A | LabPart::Lab2B => Err("`make hunt` restarts servers, so it needs \
            persistence. Finish 2C, then run `make hunt LAB=2`."),
        LabPart::Lab2 | LabPart::Lab2C => Ok("raft"),
        LabPart::Lab3A => Ok("kvraft"),
        LabPart::Lab2D => Ok("raft --snapshots"),
        _ => Ok("kvraft --snapshots"),
    }
}

/// Returns the arguments that follow `cargo run --package` in `make cost`.
fn cost_tool_arguments(part: Option<LabPart>) -> Result<&'static str, &'static str> {
    match part {
        Some(LabPart::Lab2A) => {
            Err("`make cost` needs log replication. Finish 2B, then run `make cost LAB=2`.")
        }
        Some(LabPart::Lab2 | LabPart::Lab2B | LabPart::Lab2C | LabPart::Lab2D) => {
            Ok("cost-raft --")
        }
        Some(LabPart::Lab3A) => Ok("cost-kvraft --"),
        _ => Ok("cost-kvraft -- --snapshots"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_system_is_pointed_to_the_dev_container() {
        assert_eq!(require_simulation("hunt", true), Ok(()));
        let error = require_simulation("hunt", false).unwrap_err();
        assert!(error.starts_with("make hunt: simulation needs Linux"));
        assert!(error.contains("Reopen in Container"));
    }
}
