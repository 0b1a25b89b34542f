//! The settings of a simulated run, and the shell commands that reproduce it.

use record::actions::Steps;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// The environment variable that names the extra cargo configuration with which the current binary
/// was built. `.config/quick.toml` sets it. Another build can give a different run for the same
/// seed, so the commands that reproduce a run must select the same build.
pub const QUICK_CONFIG_ENV_VAR: &str = "HARNESS_QUICK_CONFIG";

/// In a submission that staff have opened, this names the script that runs a program in a sandbox.
const SANDBOX_SCRIPT_ENV_VAR: &str = "HARNESS_SANDBOX_SCRIPT";

/// The variables that add checks to a test. Without them, the replay of a failed run could pass.
const STRICTER_CHECK_ENV_VARS: &[&str] = &["LAB_GRADED", "LAB_STRICT"];

/// The settings for one simulated run of a test.
///
/// For a given binary, the seed, strategy, scenario and steps determine the run completely.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SimulatedRun {
    /// The seed for all random choices.
    pub seed: u64,
    /// The scheduling strategy.
    #[serde(with = "SerializedStrategy")]
    pub strategy: sim::Strategy,
    /// A string that the test can read with `harness::scenario`, such as the hunt's fault
    /// schedule.
    pub scenario: Option<String>,
    /// Timed actions to inject in addition to those that the test performs itself.
    pub steps: Steps,
    /// For a trial of the hunt, the argument of `make hunt` that selects the lab, such as "LAB=2".
    pub hunted: Option<String>,
    /// Whether the user sees the output of this run. If so, it is recorded from the start, and a
    /// failure produces a failure report and prints the commands that reproduce it.
    pub is_shown: bool,
    /// Whether to record RPCs so that the test can run the safety checkers through the harness.
    /// This doubles the running time.
    pub judged: bool,
    /// Where to stop in a debugger.
    pub stop: Option<DebuggerStop>,
    /// Whether to run each simulated thread on its own kernel thread, which debuggers need.
    pub on_kernel_threads: bool,
    /// The file to which the simulator writes its scheduling trace.
    pub trace: Option<PathBuf>,
    /// The file that lists the preemption points that the run reaches. See `sim::Options`.
    pub sites: Option<PathBuf>,
    /// The directory in which `make play` expects the HTML report, even if the test passes. If
    /// this is `None`, the report of a failed test goes to `target/pictures`.
    pub folder: Option<PathBuf>,
}

/// A mirror of `sim::Strategy` for serde, which the simulator does not depend on.
#[derive(Serialize, Deserialize)]
#[serde(remote = "sim::Strategy")]
enum SerializedStrategy {
    Uniform,
    Priorities,
    Pauses,
    SlowPlaces,
}

/// A breakpoint in virtual time. The debugger stops when a matching thread runs at or after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DebuggerStop {
    /// The virtual time since the start of the test.
    pub at: Duration,
    /// The server whose threads match, or `None` for all threads.
    pub server: Option<usize>,
}

impl FromStr for DebuggerStop {
    type Err = ();

    /// Parses a time in seconds, optionally followed by a space and a server number.
    fn from_str(text: &str) -> Result<DebuggerStop, ()> {
        let (seconds, server) = text.split_once(' ').unwrap_or((text, ""));
        let seconds: f64 = seconds.parse().map_err(|_| ())?;
        let at = Duration::try_from_secs_f64(seconds).map_err(|_| ())?;
        let server = match server {
            "" => None,
            number => Some(number.parse().map_err(|_| ())?),
        };
        Ok(DebuggerStop { at, server })
    }
}

/// Returns the shell command that reruns a test with one seed and the default scheduling strategy.
pub fn replay_command(package: &str, test_binary: &str, test: &str, seed: u64) -> String {
    format!(
        "LAB_SIM=1 LAB_SEED={seed} cargo test -p {package} --test {test_binary} -- --exact {test}"
    )
}

/// Returns the shell command that runs `test` alone in real time. `binary_command` starts its
/// binary, and is `None` for the current one.
pub fn real_time_command(binary_command: Option<&str>, test: &str) -> String {
    let mut words = Vec::from_iter(env_settings(STRICTER_CHECK_ENV_VARS));
    words.push(binary_command.map_or_else(current_binary_command, str::to_string));
    words.push(format!("--exact {test}"));
    words.join(" ")
}

/// Returns the package that this test binary belongs to, or `None` if cargo did not start it.
pub fn package_name() -> Option<String> {
    non_empty_env_var("CARGO_PKG_NAME")
}

/// Returns `cargo test`, with the option that selects `config` if there is one.
pub fn cargo_test_command(config: Option<&str>) -> String {
    match config {
        Some(path) => format!("cargo test --config {}", shell_quote(path)),
        None => "cargo test".to_string(),
    }
}

/// Returns `QUICK=1` if this binary was built with `.config/quick.toml`, so that `make` selects the
/// same build.
fn quick_build_make_variable() -> Option<String> {
    non_empty_env_var(QUICK_CONFIG_ENV_VAR).map(|_| "QUICK=1".to_string())
}

/// Returns a shell assignment for each of the environment variables `names` that the user has set.
fn env_settings(names: &[&str]) -> impl Iterator<Item = String> {
    names.iter().filter_map(|name| {
        let value = non_empty_env_var(name)?;
        Some(format!("{name}={}", shell_quote(&value)))
    })
}

fn non_empty_env_var(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}

impl SimulatedRun {
    /// Returns the shell command that reproduces this run of `test`, a test in the current binary.
    pub fn replay_command(&self, test: &str) -> String {
        self.replay_command_for(&current_binary_command(), test)
    }

    /// Like [`replay_command`](Self::replay_command), for a test in the binary that the shell
    /// command `binary_command` starts.
    pub fn replay_command_for(&self, binary_command: &str, test: &str) -> String {
        if let Some(command) = self.hunt_make_command("hunt") {
            return command;
        }
        let seed_settings = ["LAB_SIM=1".to_string(), format!("LAB_SEED={}", self.seed)];
        let other_settings = self
            .strategy_setting()
            .into_iter()
            .chain(self.steps_setting("LAB_STEPS"));
        // In `make play`, the settings that the user changes come first.
        let mut words: Vec<String> = if self.folder.is_some() {
            other_settings.chain(seed_settings).collect()
        } else {
            seed_settings.into_iter().chain(other_settings).collect()
        };
        words.extend(env_settings(STRICTER_CHECK_ENV_VARS));
        // An instrumented binary must be rebuilt in the same way.
        if sim::is_instrumented() {
            words.extend(env_settings(&[
                "RUSTC_WRAPPER",
                "RUSTC_WORKSPACE_WRAPPER",
                "CARGO_TARGET_DIR",
            ]));
        }
        words.push(binary_command.to_string());
        words.push(format!("--exact {test}"));
        words.join(" ")
    }

    /// Returns a shell assignment for each setting that changes this run or its checks, besides the
    /// seed.
    pub fn variable_settings(&self) -> Vec<String> {
        let mut settings = Vec::from_iter(self.strategy_setting());
        settings.extend(self.steps_setting("LAB_STEPS"));
        settings.extend(env_settings(STRICTER_CHECK_ENV_VARS));
        settings
    }

    /// Returns the `make debug` command for this run, to which the caller can append `AT=` and
    /// `SERVER=`. Returns `None` if the run is not shown, or if `make debug` cannot run the test.
    pub fn debug_command(&self, test: &str) -> Option<String> {
        if !self.is_shown {
            return None;
        }
        if let Some(command) = self.hunt_make_command("debug") {
            return Some(command);
        }
        if !is_lab_test_binary() || test.starts_with("play_") {
            return None;
        }
        let mut words = Vec::from_iter(self.steps_setting("LAB_STEPS"));
        words.extend(env_settings(STRICTER_CHECK_ENV_VARS));
        words.push("make debug".to_string());
        words.extend(self.strategy_setting());
        if sim::is_instrumented() {
            words.push("RACES=1".to_string());
        }
        words.extend(quick_build_make_variable());
        words.push(format!("TEST={test} SEED={}", self.seed));
        Some(words.join(" "))
    }

    /// Returns the `make play` command that opens this run in a browser, where the user can inject
    /// faults. Returns `None` if the run is already in `make play`, is a trial of the hunt, or is
    /// one that `make play` cannot reproduce.
    pub fn play_command(&self, test: &str) -> Option<String> {
        let is_play_or_hunt = self.folder.is_some() || self.hunted.is_some();
        if is_play_or_hunt || !is_lab_test_binary() || sim::is_instrumented() {
            return None;
        }
        let mut words = vec!["make play".to_string()];
        words.extend(self.strategy_setting());
        words.extend(quick_build_make_variable());
        words.push(match test.strip_prefix("play_") {
            Some(lab) => format!("LAB={} LAB_SEED={}", lab.to_uppercase(), self.seed),
            None => format!("TEST={test} SEED={}", self.seed),
        });
        words.extend(self.steps_setting("STEPS"));
        Some(words.join(" "))
    }

    /// If this run is a trial of the hunt, returns the command that reproduces it with the make
    /// target `target`, which is "hunt", "play" or "debug".
    pub fn hunt_make_command(&self, target: &str) -> Option<String> {
        let lab = self.hunted.as_ref()?;
        let scenario = self.scenario.as_ref()?;
        let mut words = vec![format!("make {target} {lab}")];
        // Without this variable, an inferred finding could end the replay early.
        words.extend(env_settings(&["LAB_INFERRED"]));
        words.push(format!("LAB_SEED={} SCENARIO='{scenario}'", self.seed));
        Some(words.join(" "))
    }

    /// Returns a shell assignment of the steps to `variable`, or `None` if there are no steps.
    fn steps_setting(&self, variable: &str) -> Option<String> {
        if self.steps.as_slice().is_empty() {
            return None;
        }
        Some(format!(
            "{variable}={}",
            shell_quote(&self.steps.to_string())
        ))
    }

    /// Returns the shell assignment that selects the strategy, or `None` for the default strategy.
    fn strategy_setting(&self) -> Option<String> {
        if self.strategy == sim::Strategy::default() {
            return None;
        }
        let (name, _) = sim::Strategy::ALL
            .iter()
            .find(|(_, strategy)| *strategy == self.strategy)?;
        Some(format!("LAB_STRATEGY={name}"))
    }
}

/// Returns a command that runs the current test binary, to which test arguments can be appended. It
/// uses `cargo test` if cargo started the binary, and the binary's path otherwise.
fn current_binary_command() -> String {
    let path = std::env::current_exe().unwrap_or_default();
    let file_name = path.file_name().unwrap_or_default().to_string_lossy();
    // Cargo names a test binary after its target, followed by a hyphen and a hash.
    let is_hash =
        |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if let Some(package) = package_name()
        && let Some((target, hash)) = file_name.rsplit_once('-')
        && is_hash(hash)
    {
        let needs_feature = sim::is_instrumented() && non_empty_env_var("RUSTC_WRAPPER").is_some();
        let features = if needs_feature {
            " --features races"
        } else {
            ""
        };
        let cargo = cargo_test_command(non_empty_env_var(QUICK_CONFIG_ENV_VAR).as_deref());
        return format!("{cargo} -p {package}{features} --test {target} --");
    }
    let binary = shell_quote(&path.display().to_string());
    match non_empty_env_var(SANDBOX_SCRIPT_ENV_VAR) {
        Some(script) => format!("{script} {binary}"),
        None => binary,
    }
}

/// Whether the current binary tests the student's `raft` or `kvraft` crate, as opposed to a tool.
fn is_lab_test_binary() -> bool {
    package_name()
        .is_some_and(|package| ["raft", "kvraft"].contains(&package.trim_start_matches("hunt-")))
}

/// Quotes `text` if necessary, so that a shell reads it as a single word.
pub fn shell_quote(text: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_./:=+,@%".contains(c);
    if text.chars().all(is_safe) {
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
    fn shell_reads_quoted_text_as_one_word() {
        assert_eq!(shell_quote("/home/me/lab/target"), "/home/me/lab/target");
        assert_eq!(shell_quote("/a b"), "'/a b'");
        for text in ["/a b/c", "it's", "$HOME `x` \"y\" \\ * ~ # ; é", "''"] {
            let script = format!("printf %s {}", shell_quote(text));
            let output = Command::new("sh").arg("-c").arg(script).output().unwrap();
            assert_eq!(String::from_utf8_lossy(&output.stdout), text);
        }
    }
}
