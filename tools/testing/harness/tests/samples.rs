//! Runs sample tests as a user would, and reads what they print.

#![allow(dead_code, reason = "each test program needs a part of it")]

use std::path::Path;
use std::process::{Command, Output};
use std::sync::Mutex;
use tempfile::TempDir;

/// Real time, and simulations with both ways of switching threads.
const TIMES: [&[(&str, &str)]; 3] = [
    &[],
    &[("LAB_SIM", "1"), ("LAB_SEED", "7")],
    &[
        ("LAB_SIM", "1"),
        ("LAB_SEED", "7"),
        ("LAB_SIM_SWITCH", "kernel"),
    ],
];

/// The words for how a run ends, with its exit code.
const ENDS: [(&str, i32); 4] = [
    ("passes", 0),
    ("fails", 101),
    ("refuses", 2),
    ("finds nothing", 4),
];

/// Checks all cases of a text; endings.txt says what they mean. Runs four at a time: most of them wait most of the time.
pub fn check_cases(text: &str) {
    // An indented line belongs to the case above it.
    let text = text.replace("\n  ", " | ");
    let cases = Mutex::new(
        text.lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#')),
    );
    let next = || cases.lock().unwrap().next();
    std::thread::scope(|scope| {
        (0..4).for_each(|_| _ = scope.spawn(|| std::iter::from_fn(next).for_each(check_case)));
    });
}

fn check_case(case: &str) {
    let (end, code) = ENDS
        .into_iter()
        .find(|(end, _)| case.starts_with(end))
        .unwrap();
    let mut parts = case[end.len()..].split(" | ");
    let (mark, typed) = parts.next().unwrap().split_once(' ').unwrap();
    let times = match mark {
        "*" if harness::CAN_SIMULATE => &TIMES[..],
        "+" => &TIMES[1..],
        _ => &TIMES[..1],
    };
    let (variables, arguments): (Vec<&str>, Vec<&str>) = typed
        .split(' ')
        .partition(|word| word.contains('=') && !word.starts_with('-'));
    let variables: Vec<(&str, &str)> = variables
        .iter()
        .map(|word| word.split_once('=').unwrap())
        .collect();
    let mut failures = Vec::new();
    for time in times {
        let exact: &[&str] = if arguments.len() == 1 {
            &["--exact"]
        } else {
            &[]
        };
        let mut command = samples(&[exact, &arguments].concat());
        let ended = run(command.envs([time, &variables[..]].concat()));
        let text = &ended.text;
        assert_eq!(ended.code, Some(code), "{case}: {text}");
        for part in parts.clone() {
            let (part, is_said) = part
                .strip_prefix('!')
                .map_or((part, true), |part| (part, false));
            assert_eq!(
                text.contains(&part.replace("\\n", "\n")),
                is_said,
                "{case}: {part:?} in {text}"
            );
        }
        assert!(code != 2 || text.lines().count() == 1, "{case}: {text}");
        if code == 101 && !exact.is_empty() {
            assert!(!text.contains("... Passed"), "{case}: {text}");
            let is_limited = variables.iter().any(|(name, _)| *name == "SAMPLE_LIMIT");
            assert_eq!(
                text.contains("took longer than"),
                is_limited,
                "{case}: {text}"
            );
        }
        if code == 101 && !mark.is_empty() {
            failures.push(ended.failure(arguments[0], !time.is_empty()));
        }
    }
    if let [.., registers, kernel] = &failures[..] {
        assert_eq!(registers, kernel, "{case}: the same run");
    }
}

/// The program with the sample tests, without the variables of whoever runs the tests of the harness.
pub fn samples(arguments: &[&str]) -> Command {
    clean(Command::new(env!("CARGO_BIN_EXE_sample-tests")), arguments)
}

pub fn clean(mut command: Command, arguments: &[&str]) -> Command {
    command.args(arguments).env_remove("RUST_LOG");
    harness::VARIABLES
        .iter()
        .for_each(|variable| _ = command.env_remove(variable.name));
    command
}

/// How a run has ended.
#[derive(PartialEq, Eq)]
pub struct Ended {
    pub code: Option<i32>,
    /// Standard output, and then standard error.
    pub text: String,
}

pub fn run(command: &mut Command) -> Ended {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output().unwrap();
    Ended {
        code: status.code(),
        text: String::from_utf8([stdout, stderr].concat()).unwrap(),
    }
}

/// Runs one test with these variables.
pub fn sample(test: &str, environment: &[(&str, &str)]) -> Ended {
    run(samples(&["--exact", test]).envs(environment.iter().copied()))
}

impl Ended {
    #[track_caller]
    pub fn passes(&self, messages: &[&str]) {
        self.ends_with(0, messages);
    }

    #[track_caller]
    pub fn fails(&self, messages: &[&str]) {
        self.ends_with(101, messages);
    }

    #[track_caller]
    fn ends_with(&self, code: i32, messages: &[&str]) {
        assert_eq!(self.code, Some(code), "{}", self.text);
        for message in messages {
            assert!(
                self.text.contains(message),
                "{message:?} is missing in: {}",
                self.text
            );
        }
    }

    /// Checks what is drawn of a failed test, and how it can be replayed. Returns what is said of the failure. Empty: the process has ended
    /// itself, and nothing is drawn.
    #[track_caller]
    fn failure(&self, test: &str, is_simulated: bool) -> String {
        let text = &self.text;
        if is_simulated {
            let (before, last) = text
                .split_once("this replays it:\n  LAB_SIM=1 LAB_SEED=7 ")
                .unwrap();
            assert!(
                before.contains("test result: FAILED")
                    && last.contains(&format!(" --exact {test}\n"))
            );
            assert!(
                !last.contains("this replays it:"),
                "once, at the end: {text}"
            );
        }
        let Some((_, failure)) = text.split_once("  ... FAILED after ") else {
            return String::new();
        };
        let [log, picture] = self.drawn();
        assert!(picture.contains(&format!("\"name\":\"{test}\"")) && picture.contains("</html>"));
        assert!(
            log.contains("failed: ") && log.contains("this replays it") == is_simulated,
            "{log}"
        );
        failure.split("\n  log: ").next().unwrap().to_string()
    }

    /// The log and the picture of the test that has failed.
    #[track_caller]
    pub fn drawn(&self) -> [String; 2] {
        ["  log: ", "  picture: "].map(|name| {
            let path = self.text.lines().find_map(|line| line.strip_prefix(name));
            std::fs::read_to_string(path.unwrap_or_else(|| panic!("{}", self.text))).unwrap()
        })
    }
}

/// A folder for the pictures of a program, and what runs the copy of the program in it.
pub fn copy() -> (TempDir, impl Fn() -> Command) {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("sample-tests");
    // Not by this process: what another test starts meanwhile has the copy open for a moment too, and a program that is open for
    // writing cannot be run.
    let copied = Command::new("cp")
        .arg(env!("CARGO_BIN_EXE_sample-tests"))
        .arg(&program)
        .status()
        .unwrap();
    assert!(copied.success());
    (folder, move || clean(Command::new(&program), &[]))
}

/// The names of the files in a folder.
pub fn files(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}
