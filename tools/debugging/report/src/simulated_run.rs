//! A simulated run, from the command line to the page: what makes it what it is, and the commands that make it again.

use record::actions::Steps;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// A simulated run of a test. With the same code, another run with the same seed, strategy, scenario and steps goes the same way.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SimulatedRun {
    /// The seed.
    pub seed: u64,
    /// The strategy.
    #[serde(with = "Strategy")]
    pub strategy: sim::Strategy,
    /// What the test reads with `harness::scenario`.
    pub scenario: Option<String>,
    /// What is done to the run, beside what the test does.
    pub steps: Steps,
    /// What `make hunt` is told to make the run: "LAB=2". None: it is no run of a hunt.
    pub hunted: Option<String>,
    /// Whether the user sees this very run. It is then recorded at once, a picture of a failure is drawn, and the commands that make it again
    /// are told.
    pub is_shown: bool,
    /// Whether the test can call `harness::check_rules`, for which the run takes twice as long.
    pub judged: bool,
    /// Where a debugger stops.
    pub stop: Option<DebuggerStop>,
    /// Whether each simulated thread is a kernel thread, for debuggers.
    pub on_kernel_threads: bool,
    /// The file for the trace.
    pub trace: Option<PathBuf>,
    /// The file with the sites that the run reaches, as in `sim::Options`.
    pub sites: Option<PathBuf>,
    /// The folder in which `make play` looks for the run's picture, which is drawn even if the test passes. None: the usual one, for a test that
    /// fails.
    pub folder: Option<PathBuf>,
}

/// Encodes the simulator's type, which has no encoding.
#[derive(Serialize, Deserialize)]
#[serde(remote = "sim::Strategy")]
enum Strategy {
    Uniform,
    Priorities,
    Pauses,
    SlowPlaces,
}

/// The virtual time from which on a debugger stops the threads of a server, or all threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DebuggerStop {
    /// The time.
    pub at: Duration,
    /// The number of the server. None: all threads.
    pub server: Option<usize>,
}

impl FromStr for DebuggerStop {
    type Err = ();

    /// Reads a number of seconds and, behind a space, the number of a server.
    fn from_str(text: &str) -> Result<DebuggerStop, ()> {
        let (at, server) = text.split_once(' ').unwrap_or((text, ""));
        let at = at
            .parse()
            .ok()
            .and_then(|at| Duration::try_from_secs_f64(at).ok())
            .ok_or(())?;
        let server = if server.is_empty() {
            None
        } else {
            Some(server.parse().map_err(|_| ())?)
        };
        Ok(DebuggerStop { at, server })
    }
}

/// The command that runs one seed of a test again, by the uniform strategy.
pub fn replay_command(package: &str, test_binary: &str, test: &str, seed: u64) -> String {
    format!(
        "LAB_SIM=1 LAB_SEED={seed} cargo test -p {package} --test {test_binary} -- --exact {test}"
    )
}

/// The package whose test program this is. None: cargo has not started it.
pub fn package_name() -> Option<String> {
    variable("CARGO_PKG_NAME")
}

fn variable(name: &str) -> Option<String> {
    std::env::var_os(name)
        .map(|value| value.to_string_lossy().into_owned())
        .filter(|value| !value.is_empty())
}

impl SimulatedRun {
    /// The command that makes this run of a test of this program again.
    pub fn replay_command(&self, test: &str) -> String {
        if let Some(command) = self.hunt_make_command("hunt") {
            return command;
        }
        let mut words = vec!["LAB_SIM=1".to_string(), format!("LAB_SEED={}", self.seed)];
        // A page of `make play` begins with what its reader changes.
        let place = if self.folder.is_some() {
            0
        } else {
            words.len()
        };
        words.splice(
            place..place,
            self.by().into_iter().chain(self.script("LAB_STEPS")),
        );
        // The program must be built as this one was.
        if sim::is_instrumented() {
            let build = [
                "RUSTC_WRAPPER",
                "RUSTC_WORKSPACE_WRAPPER",
                "CARGO_TARGET_DIR",
            ];
            words.extend(
                build
                    .iter()
                    .filter_map(|name| Some(format!("{name}={}", quoted(&variable(name)?)))),
            );
        }
        let is_wrapped = sim::is_instrumented() && variable("RUSTC_WRAPPER").is_some();
        let features = if is_wrapped { " --features races" } else { "" };
        let program = std::env::current_exe().unwrap_or_default();
        let file = program
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        // Cargo sets CARGO_PKG_NAME for the tests that it runs, and names the file after the test binary and a hash.
        let is_hash = |text: &str| text.len() == 16 && text.bytes().all(|b| b.is_ascii_hexdigit());
        match (
            package_name(),
            file.rsplit_once('-').filter(|(_, hash)| is_hash(hash)),
        ) {
            (Some(package), Some((binary, _))) => {
                words.push(format!(
                    "cargo test -p {package}{features} --test {binary} --"
                ));
            }
            _ => words.push(quoted(&program.display().to_string())),
        }
        words.push(format!("--exact {test}"));
        words.join(" ")
    }

    /// The beginning of the command that replays it in a debugger; the time and the server are missing. None: the command does not know this
    /// program.
    pub fn debug_command(&self, test: &str) -> Option<String> {
        let of_test = || {
            let races = if sim::is_instrumented() {
                "RACES=1 "
            } else {
                ""
            };
            let by = self.by().map_or(String::new(), |by| by + " ");
            let steps = self
                .script("LAB_STEPS")
                .map_or(String::new(), |steps| steps + " ");
            let is_known = is_of_the_lab() && !test.starts_with("play_");
            is_known.then(|| {
                format!(
                    "{steps}make debug {by}{races}TEST={test} SEED={}",
                    self.seed
                )
            })
        };
        self.hunt_make_command("debug")
            .or_else(of_test)
            .filter(|_| self.is_shown)
    }

    /// The command that opens it in a browser, for steps. None: it is open there, or the command does not know this program.
    pub fn play_command(&self, test: &str) -> Option<String> {
        let run = match test.strip_prefix("play_") {
            Some(lab) => format!("LAB={} LAB_SEED={}", lab.to_uppercase(), self.seed),
            None => format!("TEST={test} SEED={}", self.seed),
        };
        let words: Vec<String> = [self.by(), Some(run), self.script("STEPS")]
            .into_iter()
            .flatten()
            .collect();
        let is_open = self.folder.is_some() || self.hunted.is_some();
        (is_of_the_lab() && !sim::is_instrumented() && !is_open)
            .then(|| format!("make play {}", words.join(" ")))
    }

    /// The command by which `make` makes this run of a hunt: its target is "hunt", "play" or "debug". None: it is no run of a hunt.
    pub fn hunt_make_command(&self, target: &str) -> Option<String> {
        let (lab, scenario) = (self.hunted.as_ref()?, self.scenario.as_ref()?);
        Some(format!(
            "make {target} {lab} LAB_SEED={} SCENARIO='{scenario}'",
            self.seed
        ))
    }

    /// The steps as a shell's setting of a variable. None: there are none.
    fn script(&self, variable: &str) -> Option<String> {
        (!self.steps.list().is_empty())
            .then(|| format!("{variable}={}", quoted(&self.steps.to_string())))
    }

    /// The variable that chooses a strategy other than the usual one.
    fn by(&self) -> Option<String> {
        let mut all = sim::Strategy::ALL
            .iter()
            .filter(|(_, one)| *one != sim::Strategy::default());
        all.find(|(_, one)| *one == self.strategy)
            .map(|(name, _)| format!("LAB_STRATEGY={name}"))
    }
}

/// Whether this program tests what students write.
fn is_of_the_lab() -> bool {
    package_name()
        .is_some_and(|package| ["raft", "kvraft"].contains(&package.trim_start_matches("hunt-")))
}

/// A text as one word of a shell's command line.
fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=+,@%".contains(c);
    if text.chars().all(is_plain) {
        text.to_string()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn a_shell_reads_a_quoted_text_as_one_word() {
        assert_eq!(quoted("/home/me/lab/target"), "/home/me/lab/target");
        assert_eq!(quoted("/a b"), "'/a b'");
        for text in ["/a b/c", "it's", "$HOME `x` \"y\" \\ * ~ # ; é", "''"] {
            let output = Command::new("sh")
                .arg("-c")
                .arg(format!("printf %s {}", quoted(text)))
                .output();
            assert_eq!(String::from_utf8_lossy(&output.unwrap().stdout), text);
        }
    }
}
