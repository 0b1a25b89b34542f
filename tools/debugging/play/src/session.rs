//! Simulates a run of the chosen test, and turns its report into an interactive page.

use crate::rebuilder::{BuildTarget, Rebuilder};
use anyhow::{Result, bail};
use cluster::{InvalidStep, Steps};
use harness::record::VoteLayout;
use harness::{FailureKind, LeakPolicy, SimulatedRun, TestRun, TrustLevel};
use hunt::{Scenario, Trial};
use lab::LabPart;
use serde_json::json;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The real time that one run may take. The simulator itself stops a stuck run after 10 s.
const RUN_TIMEOUT: Duration = Duration::from_secs(60);

/// The latest time of a step in an idle cluster. The run goes on for a few seconds after its last
/// step, and must end within the tests' time limit.
const MAX_IDLE_STEP_TIME: Duration = lab::DEFAULT_TIME_LIMIT.saturating_sub(Duration::from_secs(5));

/// The script of the controls. Its files share one closure, and only the last one changes the page
/// when it is loaded.
const CONTROLS_SCRIPT: &str = concat!(
    "(() => {\n",
    include_str!("runs.js"),
    include_str!("actions.js"),
    include_str!("action_menu.js"),
    include_str!("steps_panel.js"),
    include_str!("step_bar.js"),
    include_str!("answers.js"),
    include_str!("exercises.js"),
    include_str!("page.js"),
    "})();\n",
);

/// The inputs that determine a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunParameters {
    pub seed: u64,
    /// The user's steps.
    pub steps: Steps,
    /// The steps that the page adds by itself, to extend the run or to ask the service. They are
    /// not listed, and do not count toward the limit on steps.
    pub page_steps: Steps,
}

impl RunParameters {
    fn all_steps(&self) -> Steps {
        self.steps.merge(&self.page_steps)
    }

    /// Encodes the seed and the user's steps as the query of the page's URL, including the `?`.
    pub fn to_url_query(&self) -> String {
        // Spaces and `|` are the only characters in valid steps that need encoding.
        let steps = self
            .steps
            .to_string()
            .replace("; ", ";")
            .replace(' ', "+")
            .replace('|', "%7C");
        format!("?seed={}&steps={steps}", self.seed)
    }
}

/// The error for a step that does not fit the run. Trying the same steps again cannot help.
#[derive(Debug)]
pub struct RejectedStep(String);

impl fmt::Display for RejectedStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The settings that stay fixed while `make play` is running: which test to simulate, and the
/// binary that contains it. Each page request simulates this test with its own seed and steps.
pub struct Session {
    pub binary: Rebuilder,
    /// The package with the student's code, which is `raft` or `kvraft`.
    lab_package: &'static str,
    /// The name of the test function in `binary`.
    test: String,
    mode: SessionMode,
    learned: Mutex<Learned>,
}

/// What a preliminary run has shown about one version of the student's code.
#[derive(Default)]
struct Learned {
    source_stamp: String,
    /// The contents of the file [`VoteLayout::FILE_NAME`].
    vote_layout: Option<Vec<u8>>,
}

/// What the cluster does during a run, in addition to performing the steps that the user adds.
pub enum SessionMode {
    /// The cluster has no workload, and performs only the user's steps.
    IdleCluster,
    /// One of the lab's tests runs as written.
    LabTest,
    /// A trial from `make hunt` runs, and the user's steps replace those of its scenario.
    HuntTrial {
        /// The argument that selects the lab for `make hunt`, such as "LAB=3B".
        lab_argument: String,
        scenario: Scenario,
    },
}

impl SessionMode {
    /// Checks what can be known about the steps without running them.
    fn check_steps(&self, run: &RunParameters) -> Result<(), InvalidStep> {
        run.steps.check_count()?;
        let steps = run.all_steps();
        match (self, steps.as_slice().last()) {
            (SessionMode::IdleCluster, Some(last)) if last.at > MAX_IDLE_STEP_TIME => {
                let reason = format!("the latest time is {} s", MAX_IDLE_STEP_TIME.as_secs());
                Err(last.to_error(&reason))
            }
            (SessionMode::HuntTrial { scenario, .. }, _) => {
                steps.check_server_numbers(scenario.servers)
            }
            // The other runs check the steps once they know their number of servers.
            _ => Ok(()),
        }
    }
}

impl Session {
    /// Creates a session that simulates `test`, and chooses the binary that has it.
    pub fn new(lab_package: &'static str, test: &str, mode: SessionMode) -> Result<Session> {
        let target = match mode {
            SessionMode::IdleCluster => BuildTarget::CargoTest {
                package: format!("hunt-{lab_package}"),
                name: "play",
            },
            SessionMode::LabTest => BuildTarget::CargoTest {
                package: lab_package.to_string(),
                name: "test_test",
            },
            SessionMode::HuntTrial { .. } => BuildTarget::Hunt {
                package: lab_package,
            },
        };
        Ok(Session {
            binary: Rebuilder::new(target)?,
            lab_package,
            test: test.to_string(),
            mode,
            learned: Mutex::default(),
        })
    }

    /// Creates a session for the lab test with this function name.
    pub fn for_lab_test(test: &str) -> Result<Session> {
        let contains_test = |part: &LabPart| {
            let mut tests = part.tests().iter().chain(part.extra_tests());
            tests.any(|candidate| candidate.function == test)
        };
        let Some(part) = [LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3]
            .into_iter()
            .find(contains_test)
        else {
            bail!(
                "TEST={test}: no test has exactly this name.\n\
                 To list the tests, run `cargo test -p raft -p kvraft -- --list`."
            );
        };
        Session::new(part.lab().package(), test, SessionMode::LabTest)
    }

    /// Simulates a run, and returns the HTML of its report with the controls added.
    pub fn render_page(&self, run: &RunParameters) -> Result<String> {
        if let Err(error) = self.mode.check_steps(run) {
            bail!(RejectedStep(error.to_string()));
        }
        let source_stamp = self.binary.source_stamp();
        let folder = tempfile::tempdir()?;
        if let Some(layout) = self.learn_vote_layout(&source_stamp)? {
            fs::write(folder.path().join(VoteLayout::FILE_NAME), layout)?;
        }
        let report = self.simulate(run, folder.path())?;
        let controls = self.controls_html(run, &source_stamp);
        // The report's data cannot contain "</html>", because "<" is escaped there.
        Ok(report.replace("</html>", &format!("{controls}\n</html>")))
    }

    /// Returns what a run with several elections shows about the fields of the student's
    /// RequestVote. That run is simulated once for each version of the code.
    fn learn_vote_layout(&self, source_stamp: &str) -> Result<Option<Vec<u8>>> {
        if !matches!(self.mode, SessionMode::IdleCluster) {
            return Ok(None);
        }
        let mut learned = self.learned.lock().unwrap_or_else(PoisonError::into_inner);
        if learned.source_stamp != source_stamp {
            self.binary.build(Stdio::piped())?;
            let folder = tempfile::tempdir()?;
            let run = RunParameters {
                seed: 1,
                steps: self.steps_with_elections().parse()?,
                ..RunParameters::default()
            };
            // Unfinished code may fail this run, and its votes are then read without it.
            let _ = self.simulate(&run, folder.path());
            *learned = Learned {
                source_stamp: source_stamp.to_string(),
                vote_layout: fs::read(folder.path().join(VoteLayout::FILE_NAME)).ok(),
            };
        }
        Ok(learned.vote_layout.clone())
    }

    /// Returns steps in which the candidates, their terms and their logs all differ.
    fn steps_with_elections(&self) -> String {
        let mut steps = String::new();
        for (second, leader) in [0, 4, 1].into_iter().enumerate() {
            steps += &format!("{second} elect {leader};");
            for command in 1..=3 {
                steps += &match self.lab_package {
                    "raft" => format!("{second}.8 start {leader} 1{second}{command};"),
                    _ => format!("{second}.8 put {command} x {second}{command};"),
                };
            }
        }
        steps
    }

    /// Simulates a run, and returns the HTML of its report whether it passed or failed.
    fn simulate(&self, run: &RunParameters, report_folder: &Path) -> Result<String> {
        let mut command = Command::new(self.binary.build(Stdio::piped())?);
        // Cargo would set this variable. The report's replay command takes the package from it.
        command.env("CARGO_PKG_NAME", self.binary.package());
        // The page does not make these checks, so its replay command must not ask for them.
        command.env_remove("LAB_STRICT").env_remove("LAB_GRADED");
        let test_run = TestRun {
            launch: command.into(),
            test: &self.test,
            limit: RUN_TIMEOUT,
            trust: TrustLevel::OneOfMany,
            workspace: None,
            simulation: Some(SimulatedRun {
                is_shown: true,
                folder: Some(report_folder.to_path_buf()),
                ..self.simulation_settings(run)?
            }),
            left_threads: LeakPolicy::Ignore,
            grading: None,
        };
        let mut output = Vec::new();
        let test = harness::run_test(test_run, &mut |text| output.extend_from_slice(text));
        if let Some(failure) = test.failure()
            && failure.kind == FailureKind::InvalidStep
        {
            bail!(RejectedStep(failure.headline.clone()));
        }
        let Some(report) = find_html_file(report_folder)? else {
            let reason = match test.result {
                Ok(_) => "the file could not be written".to_string(),
                Err(failure) => failure.to_string(),
            };
            let output = String::from_utf8_lossy(&output);
            bail!("the run produced no report: {reason}\n{output}");
        };
        Ok(fs::read_to_string(report)?)
    }

    fn simulation_settings(&self, run: &RunParameters) -> Result<SimulatedRun> {
        let seed = run.seed;
        let steps = run.all_steps();
        Ok(match &self.mode {
            SessionMode::HuntTrial {
                lab_argument,
                scenario,
            } => {
                let scenario = Scenario {
                    steps,
                    ..scenario.clone()
                };
                Trial { seed, scenario }.to_simulated_run(lab_argument)
            }
            SessionMode::IdleCluster | SessionMode::LabTest => SimulatedRun {
                seed,
                strategy: harness::strategy_from_env()?,
                steps,
                judged: matches!(self.mode, SessionMode::IdleCluster),
                ..SimulatedRun::default()
            },
        })
    }

    /// Returns the HTML that adds the fault-injection controls to a report. It consists of a style
    /// sheet, the run's settings and the exercises as JSON, the elements and a script.
    fn controls_html(&self, run: &RunParameters, source_stamp: &str) -> String {
        let steps = run.steps.to_string();
        let steps: Vec<&str> = steps.split_terminator("; ").collect();
        // Selects the controls that submit commands: a button that calls `start` on a Raft server,
        // or a form for key/value operations. A hunt trial has neither, as it runs its own clients.
        let commands = match (&self.mode, self.lab_package) {
            (SessionMode::HuntTrial { .. }, _) => None,
            (_, "raft") => Some("start"),
            _ => Some("operate"),
        };
        let settings = json!({
            "seed": run.seed,
            "steps": steps,
            "test": self.test,
            "isLabTest": matches!(self.mode, SessionMode::LabTest),
            "commands": commands,
            // Only an idle cluster runs for as long as its steps say.
            "isExtensible": matches!(self.mode, SessionMode::IdleCluster),
            "maxStepSeconds": MAX_IDLE_STEP_TIME.as_secs(),
            "build": source_stamp,
        });
        format!(
            "<style>{}</style>\n\
             <script type=\"application/json\" id=\"play\">{settings}</script>\n\
             <script type=\"application/json\" id=\"exercises\">{}</script>\n\
             {}<script>{CONTROLS_SCRIPT}</script>",
            include_str!("page.css"),
            include_str!("exercises.json"),
            include_str!("controls.html"),
        )
    }
}

fn find_html_file(folder: &Path) -> Result<Option<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
    Ok(paths.find(|path| path.extension() == Some("html".as_ref())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_must_fit_the_servers_of_a_scenario() {
        let mode = SessionMode::HuntTrial {
            lab_argument: "LAB=2".to_string(),
            scenario: "3 servers".parse().unwrap(),
        };
        let check = |steps: &str| {
            mode.check_steps(&RunParameters {
                steps: steps.parse().unwrap(),
                ..RunParameters::default()
            })
        };
        assert_eq!(check("1 crash 2"), Ok(()));
        let error = check("1 crash 3").unwrap_err().to_string();
        assert!(error.ends_with("the servers are 0 to 2"), "{error}");
    }
}
