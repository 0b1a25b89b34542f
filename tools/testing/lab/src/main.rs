//! Tells the Makefile and scripts what `LAB` means to them: `lab QUESTION LAB`. LAB may be empty. If it is wrong, the exit code is 2.
#![forbid(unsafe_code)]

use lab::Part;
use std::error::Error;
use std::process::ExitCode;

fn main() -> ExitCode {
    let [question, lab] = [1, 2].map(|i| std::env::args().nth(i).unwrap_or_default());
    match Part::chosen(&lab)
        .map_err(Box::from)
        .and_then(|part| answer(&question, part))
    {
        Ok(answer) => println!("{answer}"),
        Err(why) => {
            eprintln!("{why}");
            return ExitCode::from(2);
        }
    }
    ExitCode::SUCCESS
}

fn answer(question: &str, part: Option<Part>) -> Result<String, Box<dyn Error>> {
    use Part::*;
    Ok(match (question, part) {
        // What is graded, and the first part of the names of files.
        ("part", _) => part.unwrap_or(Lab3A).to_string(),
        ("name", _) => format!("lab{}", part.unwrap_or(Lab3)).to_lowercase(),
        ("handin", _) => part.unwrap_or(Lab3).handin(),
        // Which tests cargo runs.
        ("tests", None) => "-p raft -p kvraft --test test_test --no-fail-fast".to_string(),
        ("tests", Some(part @ (Lab2 | Lab3))) => {
            format!("-p {} --test test_test", part.lab().package())
        }
        ("tests", Some(part)) => {
            format!("-p {} --test test_test {part}", part.lab().package()).to_lowercase()
        }
        // What is hunted, in lines of a package and an option.
        ("hunts", None) => "raft\nkvraft --snapshots".to_string(),
        ("hunts", Some(Lab2 | Lab2C)) => "raft".to_string(),
        ("hunts", Some(Lab2A | Lab2B)) => Err(
            "the hunt restarts servers, which is what 2C is about: when 2C is done, type make hunt LAB=2",
        )?,
        ("hunts", Some(Lab3A)) => "kvraft".to_string(),
        ("hunts", Some(Lab3 | Lab3B)) => "kvraft --snapshots".to_string(),
        // Whose cost is measured.
        ("costs", Some(Lab2A)) => Err(
            "a server of 2A has no log that costs anything: when 2B is done, type make cost LAB=2",
        )?,
        ("costs", Some(Lab2 | Lab2B | Lab2C)) => "cost-raft --".to_string(),
        ("costs", Some(Lab3A)) => "cost-kvraft --".to_string(),
        ("costs", _) => "cost-kvraft -- --snapshots".to_string(),
        _ => Err("usage: lab part|name|handin|tests|hunts|costs LAB")?,
    })
}
