//! Runs one test of the hand-in in a confined process.

use crate::confine::{self, Allowance, Kind};
use crate::foreign;
use crate::lab::{Lab, Part};
use crate::options::Options;
use crate::processes;
use crate::strays;
use crate::verdict::REVIEW_MARKER;
use anyhow::Result;
use harness::{LeftThreads, PassedLine, SimulatedRun, TestFailure, TestPass, TestRun, Trust};
use hunt::{Outcome, Trial};
use rustix::process::{Signal, getuid};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::time::Duration;

/// Whether servers take snapshots in this part of the lab.
pub fn has_snapshots(part: Part) -> bool {
    matches!(part, Part::Lab3 | Part::Lab3B)
}

/// As many processes and threads as a right solution can need: one with a thread for each RPC has up to 255.
const MOST_THREADS: u64 = 300;

/// Adds a remark to a test that passed with fewer RPCs than its operations need. In Lab 3, a client sends a request for each. In Lab 2, a leader
/// may send many commands together, but half of the other servers must get them.
fn doubt(lab: Lab, mut pass: TestPass) -> TestPass {
    if let Some(PassedLine {
        servers,
        rpcs,
        operations,
        ..
    }) = pass.line
    {
        let needed = if lab == Lab::Two {
            operations.min(servers / 2)
        } else {
            operations
        };
        if rpcs < needed {
            pass.remarks
                .insert(0, format!("fewer RPCs than operations: {REVIEW_MARKER}"));
        }
    }
    pass
}

/// How a run ended, and an excerpt of what it printed.
type Ended = (Result<TestPass, TestFailure>, String);

/// What others had that the test wanted: a clause. None: nothing that the failure tells.
pub fn lacked(failure: &TestFailure) -> Option<String> {
    const THREADS: &str = "other processes of the same user had the threads";
    let status = if let TestFailure::Ended { status } = failure {
        *status
    } else {
        None
    };
    let lacked = match failure {
        TestFailure::Failed {
            lacks_threads: true,
            ..
        } => THREADS,
        _ if status?.code() == Some(harness::OTHERS_HAVE_THREADS_CODE) => THREADS,
        // No hand-in can do that to itself.
        _ if status?.signal() == Some(Signal::KILL.as_raw()) => {
            "the system killed it, as it does when the machine's memory is full"
        }
        _ => return None,
    };
    Some(lacked.to_string())
}

/// Runs the tests of one hand-in.
#[derive(Clone, Copy)]
pub struct Runner<'a> {
    pub options: &'a Options,
    /// The workspace that the hand-in was built in.
    pub workspace: &'a Path,
    /// The test binary.
    pub program: &'a Path,
    /// The user that tests run as; None: the grader's own.
    pub user: Option<u32>,
}

impl Runner<'_> {
    /// A clause if a test may have fewer processes and threads than a right solution can need.
    pub fn lacks_processes(&self) -> Option<String> {
        let room = processes::room(self.id())
            .into_iter()
            .chain([self.options.processes])
            .min()?;
        (room < MOST_THREADS).then(|| {
            format!(
                "a test may have only {room} processes and threads here, and in simulation threads are free"
            )
        })
    }

    /// The user that tests run as.
    fn id(&self) -> u32 {
        self.user.unwrap_or_else(|| getuid().as_raw())
    }

    /// Runs a test once; in simulation if there is a seed.
    pub fn run(&self, function: &str, limit: Duration, seed: Option<u64>) -> Result<Ended> {
        let simulation = seed.map(|seed| SimulatedRun {
            seed,
            ..SimulatedRun::default()
        });
        let ended = self.start(
            function,
            limit,
            simulation,
            LeftThreads::usual(function, false),
        );
        strays::kill_all();
        let (result, output) = ended?;
        Ok((
            result.map(|pass| doubt(self.options.part.lab(), pass)),
            output,
        ))
    }

    /// What the hand-in wastes, in sentences. The program is the one that measures.
    pub fn wastes(&self, limit: Duration) -> Vec<String> {
        let part = self.options.part;
        let package = part.lab().package();
        let run = |simulation| {
            let test = format!("cost_{package}");
            let ended = self.start(&test, limit, Some(simulation), LeftThreads::Ignore);
            ended
                .map_err(|e| e.to_string())?
                .0
                .map_err(|failure| failure.to_string())
        };
        let wastes = cost::wastes(package, has_snapshots(part), 1, run);
        strays::kill_all();
        wastes.unwrap_or_else(|why| vec![format!("nothing was measured: {why}")])
    }

    /// Makes one run of the hunt. Several threads may call this at once. The caller kills what runs leave behind.
    pub fn hunt(&self, trial: &Trial, limit: Duration) -> Result<Outcome> {
        let simulation = SimulatedRun {
            seed: trial.seed,
            strategy: trial.scenario.strategy,
            scenario: Some(trial.scenario.to_string()),
            ..SimulatedRun::default()
        };
        let test = if self.options.part.lab() == Lab::Two {
            "hunt_raft"
        } else {
            "hunt_kvraft"
        };
        let (result, output) = self.start(test, limit, Some(simulation), LeftThreads::Ignore)?;
        Ok(match result {
            // The time was up: that proves nothing.
            Err(hung @ TestFailure::Hung(_)) => Outcome {
                warning: Some(hung.to_string()),
                ..Outcome::default()
            },
            result => Outcome::of(result, output.as_bytes()).0,
        })
    }

    /// Runs a test in a confined process, which can write no file. Returns also what it has printed. An error means that the process
    /// could not be started, which is not the hand-in's fault.
    fn start(
        &self,
        function: &str,
        limit: Duration,
        simulation: Option<SimulatedRun>,
        left_threads: LeftThreads,
    ) -> Result<Ended> {
        // How many processes and threads the user has already that tests run as.
        let others = harness::threads_of_user(self.id());
        let mut command = confine::command(&Allowance {
            kind: Kind::Test,
            memory: self.options.memory << 20,
            processes: others + self.options.processes,
            read: vec![self.program.to_path_buf(), self.workspace.to_path_buf()],
            write: Vec::new(),
            user: self.user,
            program: vec![self.program.into()],
        });
        command.env_clear().current_dir(self.workspace);
        let run = TestRun {
            launch: command.into(),
            test: function,
            limit,
            trust: Trust::Foreign,
            workspace: Some(self.workspace),
            simulation,
            left_threads,
        };
        let mut output = Vec::new();
        match harness::run_test(run, &mut |text| foreign::push(&mut output, text)) {
            Err(failure @ TestFailure::NotStarted(_)) => Err(failure.into()),
            result => Ok((result, String::from_utf8_lossy(&output).into_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::given;
    use std::process::ExitStatus;

    #[test]
    fn a_test_that_may_have_too_few_processes_is_to_be_simulated() {
        let lacks = |words: &str| {
            let (options, workspace, program) = (&given(words), Path::new(""), Path::new(""));
            Runner {
                options,
                workspace,
                program,
                user: Some(64100),
            }
            .lacks_processes()
        };
        assert!(
            lacks("--processes 100")
                .unwrap()
                .starts_with("a test may have only 100 processes")
        );
        assert!(lacks("--processes 299").is_some());
        // Unless this machine itself allows fewer.
        let is_limited = processes::room(64100).is_some_and(|room| room < MOST_THREADS);
        assert_eq!(lacks("").is_some(), is_limited);
    }

    #[test]
    fn commands_of_raft_may_travel_together_and_requests_of_clients_may_not() {
        let is_odd = |lab, rpcs| {
            let line = PassedLine {
                seconds: 0.6,
                servers: 5,
                rpcs,
                rpc_width: 5,
                operations: 50,
            };
            let pass = TestPass {
                line: Some(line),
                remarks: vec!["odd".to_string()],
                figures: None,
            };
            doubt(lab, pass).remarks[0].starts_with("fewer RPCs than operations")
        };
        assert_eq!(
            [1, 2, 49].map(|rpcs| is_odd(Lab::Two, rpcs)),
            [true, false, false]
        );
        assert_eq!(
            [1, 49, 50].map(|rpcs| is_odd(Lab::Three, rpcs)),
            [true, true, false]
        );
    }

    #[test]
    fn what_others_have_is_known_from_the_failure_and_not_from_words() {
        let failed = |lacks_threads| {
            let message = "Other processes have taken the rest".to_string();
            TestFailure::Failed {
                message,
                mistake: None,
                drawing: None,
                acts: Default::default(),
                lacks_threads,
            }
        };
        let lacks = |failure: &TestFailure| lacked(failure).is_some();
        assert!(lacks(&failed(true)) && !lacks(&failed(false)));
        let ended = |status: i32| TestFailure::Ended {
            status: Some(ExitStatus::from_raw(status)),
        };
        assert!(lacks(&ended(harness::OTHERS_HAVE_THREADS_CODE << 8)) && !lacks(&ended(2 << 8)));
        // Killed, or aborted.
        assert!(lacks(&ended(9)) && !lacks(&ended(6)));
    }
}
