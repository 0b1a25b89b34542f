//! The process of one test, seen from outside: starts it, forwards its output, and judges it.
//!
//! The code under test lives in that process too, and may do anything there: print, exit, start processes, hang. A
//! test has passed only if its process says so with a token that only the harness in that process knows. The token and
//! the verdict travel over a pair of sockets; the child's end is its standard input. Unlike a pipe, a socket cannot be
//! opened for reading by its name in /proc. The environment, the arguments and the files hold nothing that helps a
//! cheat.

use super::stream::Stream;
use crate::protocol::{self, CHILD_VARIABLE, LeakPolicy, Pictures, Report, Start, Wishes};
use crate::test::Test;
use lines::PassedLine;
use record::actions::Steps;
use report::{Drawing, Mistake, SimulatedRun};
use rustix::event::{PollFd, Timespec, poll};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, WaitOptions, kill_process_group, waitid, waitpid,
};
use std::fmt;
use std::io::{ErrorKind, PipeReader, PipeWriter, Write, pipe};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// How long a child may take to end once it has reported; then it is killed. The verdict stands already. Tools that
/// measure coverage write their files when a process ends.
const EXIT_GRACE: Duration = Duration::from_secs(1);

/// How long a child may take to draw a picture and to end. The verdict stands already: on an overloaded machine, only
/// the picture may be lost.
const DRAW_GRACE: Duration = Duration::from_secs(30);

/// How many remarks about a test are kept: the code under test can make some too.
const MOST_REMARKS: usize = 4;

/// How many bytes of a simulation's output are kept until it is known whether the test has passed.
const MOST_HELD: usize = 64 << 20;

/// How often to look whether the child has ended. Its output may stay open after that: a process that it started may
/// hold the writing end.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// How often to look once the child has closed its output and its socket: it is about to end.
const LAST_LOOK_INTERVAL: Duration = Duration::from_millis(1);

/// Whose code runs in the test's process.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum TrustLevel {
    /// The user's own: standard error stays where it is, and debuggers can attach.
    Own,
    /// The user's own, in one of many processes at a time: standard error is part of the output.
    OneOfMany,
    /// Another person's: standard error is part of the output, no picture is drawn, and no process of the same user can
    /// read the test's memory (on Linux).
    Foreign,
}

/// Where a test's process comes from.
pub enum Launcher {
    /// This command starts the test binary. [`run_test`] adds standard input and standard output.
    Program(Command),
    /// It is a copy of this process, which has these tests, and no other threads (see [`prepare_to_fork`](crate::prepare_to_fork)).
    Copy(&'static [Test]),
}

impl From<Command> for Launcher {
    fn from(command: Command) -> Launcher {
        Launcher::Program(command)
    }
}

impl Launcher {
    /// Starts the process, in a group of its own.
    fn start(
        &mut self,
        input: OwnedFd,
        output: PipeWriter,
        trust: TrustLevel,
    ) -> std::io::Result<Pid> {
        let command = match self {
            Launcher::Program(command) => command,
            Launcher::Copy(tests) => {
                let copy = sim::copy(input, output.into(), || {
                    crate::child::run(lab::LIMIT, tests);
                })?;
                return Pid::from_raw(copy as i32).ok_or(ErrorKind::Other.into());
            }
        };
        if trust != TrustLevel::Own {
            command.stderr(output.try_clone()?);
        }
        let child = command
            .env(CHILD_VARIABLE, "1")
            .stdin(input)
            .stdout(output)
            .process_group(0)
            .spawn();
        // This process's copies of the child's ends end here.
        command.stdin(Stdio::null()).stdout(Stdio::null());
        if trust != TrustLevel::Own {
            command.stderr(Stdio::null());
        }
        Ok(Pid::from_child(&child?))
    }
}

/// The arguments of [`run_test`].
pub struct TestRun<'a> {
    /// Where its process comes from.
    pub launch: Launcher,
    /// The name of the test's function.
    pub test: &'a str,
    /// The time after which the process is killed if it has not reported. The test has a limit of its own
    /// ([`lab::Test::limit`]), whose message says what hangs: this limit should be longer.
    pub limit: Duration,
    /// Whose code it is.
    pub trust: TrustLevel,
    /// The workspace that the test binary was compiled in. None: the one in which this crate was compiled.
    pub workspace: Option<&'a Path>,
    /// None: the test runs in real time.
    pub simulation: Option<SimulatedRun>,
    /// What to do about threads of killed servers.
    pub left_threads: LeakPolicy,
}

/// What is known of a test that has passed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TestPass {
    /// The test's last line; None if the test has set none.
    pub line: Option<PassedLine>,
    /// What looks odd, and fails nothing: what the test has noted with [`remark`](crate::remark), and which threads its
    /// process had if it did not end. The code under test can add remarks.
    pub remarks: Vec<String>,
    /// What the test has given to [`measured`](crate::measured). The code under test can do so too.
    pub figures: Option<String>,
}

/// Why a test has failed. Displays as the whole reason.
#[derive(Debug)]
pub enum TestFailure {
    /// The test's process could not be started.
    NotStarted(std::io::Error),
    /// The test said why.
    Failed {
        /// The reason.
        message: String,
        /// The mistake that is the reason, if it is known.
        mistake: Option<Box<Mistake>>,
        /// What became of its picture.
        drawing: Option<Drawing>,
        /// What was done to its servers.
        acts: Steps,
        /// Whether other processes of the same user had threads that the test wanted.
        lacks_threads: bool,
    },
    /// The process ended before the test did.
    Ended {
        /// The exit code or the signal. None: it is not known.
        status: Option<ExitStatus>,
    },
    /// There was no result within this time.
    Hung(Duration),
}

impl fmt::Display for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TestFailure::NotStarted(e) => write!(f, "cannot start a process for the test: {e}"),
            TestFailure::Failed {
                message,
                drawing: None,
                ..
            } => f.write_str(message),
            TestFailure::Failed {
                message,
                drawing: Some(drawing),
                ..
            } => write!(f, "{message}\n{drawing}"),
            TestFailure::Ended { status } => {
                let words =
                    status.map_or("status unknown".to_string(), |status| status.to_string());
                write!(
                    f,
                    "its process ended ({words}) before the test did.{}",
                    question(*status)
                )
            }
            TestFailure::Hung(limit) => {
                write!(
                    f,
                    "it hung: no result {} s after the start; killed",
                    limit.as_secs()
                )
            }
        }
    }
}

impl std::error::Error for TestFailure {}

impl TestFailure {
    /// Whether the test said why: then it can say more if it runs again and is recorded.
    pub(super) fn is_told(&self) -> bool {
        matches!(self, TestFailure::Failed { .. })
    }

    /// What is left to say below the test's output. Of a test's own message, which stands there, the first lines are repeated.
    pub(super) fn in_short(&self) -> String {
        match self {
            TestFailure::Failed {
                message, drawing, ..
            } => {
                let drawing = drawing
                    .as_ref()
                    .map_or(String::new(), |drawing| format!("\n{drawing}"));
                report::head(message) + &drawing
            }
            why => why.to_string(),
        }
    }
}

/// Asks what can have ended a process with this status.
fn question(status: Option<ExitStatus>) -> &'static str {
    match status
        .and_then(|status| status.signal())
        .and_then(Signal::from_named_raw)
    {
        None => " If nothing above says why: does something call std::process::exit?",
        Some(Signal::ABORT) => {
            " If nothing above says why: does something call std::process::abort?"
        }
        Some(Signal::KILL) => " If nothing above says why: was it a debugger, or a lack of memory?",
        Some(_) => "",
    }
}

/// Runs one test of a test binary in a process group of its own, passes its output to `output` as it comes, and in the
/// end kills the processes that are left in the group. A test that has said that it has passed has passed, whatever its
/// process does afterwards.
///
/// A simulation is recorded only when it has failed, in a second run: a run is the same with a record and without.
///
/// # Errors
/// When the test has not passed; the error says why.
pub fn run_test(run: TestRun<'_>, output: &mut dyn FnMut(&[u8])) -> Result<TestPass, TestFailure> {
    let TestRun {
        mut launch,
        test,
        limit,
        trust,
        workspace,
        simulation,
        left_threads,
    } = run;
    let is_recorded = simulation
        .as_ref()
        .is_none_or(|simulation| simulation.is_shown);
    let is_judged = simulation
        .as_ref()
        .is_some_and(|simulation| simulation.judged);
    let is_drawn = simulation
        .as_ref()
        .is_some_and(|simulation| simulation.folder.is_some());
    let simulation = simulation.map(|run| SimulatedRun {
        on_kernel_threads: run.stop.is_some(),
        ..run
    });
    let workspace = workspace.map(Path::to_path_buf);
    let pictures = match is_recorded {
        true if is_drawn => Pictures::Always,
        true => Pictures::OnFailure,
        false => Pictures::Never,
    };
    let wishes = Wishes {
        pictures,
        ..Wishes::default()
    };
    let start = Start {
        workspace,
        simulation,
        left_threads,
        ..Start::new(test, wishes)
    };
    let mut run = |records: bool, limit: Duration, output: &mut dyn FnMut(&[u8])| {
        let start = Start {
            records,
            ..start.clone()
        };
        self::run(&mut launch, trust, start, limit, output)
    };
    if is_recorded {
        return run(true, limit, output);
    }
    let begun = Instant::now();
    // The first run's output is held back, because the second one's replaces it.
    let (mut held, mut is_held) = (Vec::new(), true);
    let first = run(is_judged, limit, &mut |text| {
        held.extend_from_slice(text);
        if held.len() > MOST_HELD {
            output(&std::mem::take(&mut held));
            is_held = false;
        }
    });
    let is_told =
        |result: &Result<TestPass, TestFailure>| result.as_ref().is_err_and(TestFailure::is_told);
    if is_held && !is_judged && is_told(&first) {
        let mut text = Vec::new();
        let left = limit.saturating_sub(begun.elapsed());
        let second = run(true, left, &mut |more| text.extend_from_slice(more));
        if is_told(&second) {
            output(&text);
            return second;
        }
        // The first failure counts all the same.
        held.extend_from_slice(format!("{WENT_ANOTHER_WAY}\n").as_bytes());
    }
    output(&held);
    first
}

/// What is printed if a simulation fails, and does not fail again while it is recorded.
pub(super) const WENT_ANOTHER_WAY: &str =
    "  what led to this is not known: a second run with this seed, to record it, went another way";

/// Runs a test once. `start` need not have a token. As [`run_test`].
pub(super) fn run(
    launch: &mut Launcher,
    trust: TrustLevel,
    start: Start,
    limit: Duration,
    output: &mut dyn FnMut(&[u8]),
) -> Result<TestPass, TestFailure> {
    let deadline = Instant::now() + limit;
    // The code under test could find the token in its process's memory, but nowhere else.
    let token = format!("{:032x}", rand::random::<u128>());
    let sealed = trust == TrustLevel::Foreign;
    if let (Some(_), Launcher::Program(command)) = (&start.simulation, &mut *launch) {
        // A library that is loaded first, such as another allocator, makes calls that are no part of the simulation.
        command.env_remove("LD_PRELOAD");
    }
    let mut start = Start {
        token: token.clone(),
        sealed,
        ..start
    };
    if !start.records {
        start.wishes.pictures = Pictures::Never;
    }
    let is_hunt_trial = start
        .simulation
        .as_ref()
        .is_some_and(|run| run.hunted.is_some());
    let start = protocol::encode(&start);
    let start = start.map_err(|e| TestFailure::NotStarted(e.into()))?;
    let mut process =
        Process::start(launch, trust, &start, token).map_err(TestFailure::NotStarted)?;
    let has_ended = process.follow(deadline, Heard::is_over, output);
    if !has_ended && process.heard.is_over() {
        let has_passed = matches!(process.heard.verdict, Some((Ok(_), _)));
        let grace = if has_passed || sealed {
            EXIT_GRACE
        } else {
            DRAW_GRACE
        };
        if !process.follow(Instant::now() + grace, |_| false, output) && has_passed {
            let seconds = grace.as_secs();
            process.remark(
                format!(
                    "the test has passed, but {seconds} s later its process had not ended; killed"
                ),
                output,
            );
        }
    }
    let status = process.end(output);
    match process.heard.verdict.take() {
        Some((Ok(line), is_last)) => {
            if !is_last {
                if let Some(line) = &line {
                    output(format!("{line}\n").as_bytes());
                }
                let how = match status {
                    Some(status) if has_ended => format!("ended ({status})"),
                    _ => "had to be killed".to_string(),
                };
                let while_waiting = "while the harness waited for the threads that were left";
                process.remark(
                    format!("the test has passed, but its process {how} {while_waiting}"),
                    output,
                );
            }
            if is_hunt_trial {
                process.heard.remarks.extend(process.heard.late_panic);
            }
            Ok(TestPass {
                line,
                remarks: process.heard.remarks,
                figures: process.heard.figures,
            })
        }
        Some((Err((message, mistake, lacks_threads)), is_last)) => {
            // The child prints its message before it reports it.
            if !is_last {
                output(format!("  ... FAILED -- {message}\n").as_bytes());
            }
            let drawing = process.heard.drawing.filter(|_| !sealed);
            let mistake = mistake.map(Box::new);
            Err(TestFailure::Failed {
                message,
                mistake,
                drawing,
                acts: process.heard.acts,
                lacks_threads,
            })
        }
        None if has_ended => Err(TestFailure::Ended { status }),
        None => Err(TestFailure::Hung(limit)),
    }
}

/// Prints a test's output.
pub(super) fn print(text: &[u8]) {
    let mut stdout = std::io::stdout();
    // When nobody reads our output any more, the verdict still counts.
    let _ = stdout.write_all(text).and_then(|()| stdout.flush());
}

/// The test's last line, if it has passed, and if it has one; or the message of its failure, the mistake that is the reason, and whether it lacked threads.
type Verdict = Result<Option<PassedLine>, (String, Option<Mistake>, bool)>;

/// What the child has reported.
#[derive(Default)]
struct Heard {
    token: String,
    /// With whether it is a last one. The first last verdict counts. If there is none, a failure counts more than a pass.
    verdict: Option<(Verdict, bool)>,
    remarks: Vec<String>,
    late_panic: Option<String>,
    figures: Option<String>,
    acts: Steps,
    /// What became of the child's picture.
    drawing: Option<Drawing>,
}

impl Heard {
    /// Whether there is a last verdict.
    fn is_over(&self) -> bool {
        matches!(self.verdict, Some((_, true)))
    }

    /// Takes a line that came from the child's socket. The code under test can write there too.
    fn line(&mut self, line: &[u8]) {
        let (verdict, is_last) = match protocol::decode(line) {
            // Anybody in the process can say that the test has passed; only its harness knows the token.
            Some(Report::Passed {
                token,
                line,
                is_last,
            }) if token == self.token => (Ok(line), is_last),
            Some(Report::Failed {
                message,
                mistake,
                lacks_threads,
                is_last,
            }) => (Err((message, mistake, lacks_threads)), is_last),
            Some(Report::Remark { text }) if self.remarks.len() < MOST_REMARKS => {
                return self.remarks.push(text);
            }
            Some(Report::LatePanic { text }) => {
                self.late_panic.get_or_insert(text);
                return;
            }
            Some(Report::Measured { figures }) => return self.figures = Some(figures),
            Some(Report::Acts(acts)) => return self.acts = acts,
            Some(Report::Picture(drawing)) => return self.drawing = Some(drawing),
            Some(Report::Remark { .. } | Report::Passed { .. }) | None => return,
        };
        let has_failed = matches!(self.verdict, Some((Err(_), _)));
        if !self.is_over() && (is_last || !has_failed) {
            self.verdict = Some((verdict, is_last));
        }
    }
}

struct Process {
    id: Pid,
    output: Stream<PipeReader>,
    /// Stays open: its end tells the child that its parent is gone.
    channel: Stream<UnixStream>,
    heard: Heard,
}

impl Process {
    fn start(
        launch: &mut Launcher,
        trust: TrustLevel,
        start: &[u8],
        token: String,
    ) -> std::io::Result<Process> {
        let (mut channel, childs) = UnixStream::pair()?;
        let (stdout, writer) = pipe()?;
        // The order waits in the socket, which has room for it, until the child reads it.
        channel.write_all(start)?;
        let (output, channel) = (Stream::new(stdout)?, Stream::new(channel)?);
        let id = launch.start(childs.into(), writer, trust)?;
        Ok(Process {
            id,
            output,
            channel,
            heard: Heard {
                token,
                ..Heard::default()
            },
        })
    }

    /// Passes on what the child prints and reports, until it has ended (true), or until `is_enough` or the deadline
    /// (false). Something may be left to read then: [`end`](Process::end) reads it.
    fn follow(
        &mut self,
        deadline: Instant,
        is_enough: fn(&Heard) -> bool,
        output: &mut dyn FnMut(&[u8]),
    ) -> bool {
        loop {
            if self.has_ended() {
                return true;
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() || is_enough(&self.heard) {
                return false;
            }
            self.wait_for_text(left);
            // A piece of each at a time: the child may write without end.
            self.output.read(output);
            self.channel.read(&mut |line| self.heard.line(line));
        }
    }

    /// Waits until there is something to read, or until it is time to look whether the child has ended.
    fn wait_for_text(&self, longest: Duration) {
        let mut open: Vec<PollFd<'_>> = [self.output.poll_fd(), self.channel.poll_fd()]
            .into_iter()
            .flatten()
            .collect();
        let interval = if open.is_empty() {
            LAST_LOOK_INTERVAL
        } else {
            LOOK_INTERVAL
        };
        let timeout = Timespec::try_from(interval.min(longest)).ok();
        // Ignore an error, such as an interruption by a signal: the caller looks again.
        let _ = poll(&mut open, timeout.as_ref());
    }

    /// Whether the child has ended. Does not reap it: until it is reaped, no other process or group can get its
    /// number, which `end` uses.
    fn has_ended(&self) -> bool {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        // An error means that there is no such child.
        !matches!(waitid(WaitId::Pid(self.id), options), Ok(None))
    }

    /// Notes and prints something that looks odd, and fails nothing.
    fn remark(&mut self, text: String, output: &mut dyn FnMut(&[u8])) {
        output(format!("warning: {text}\n").as_bytes());
        self.heard.remarks.push(text);
    }

    /// Kills the child and the other processes that are left in its group. Then passes on the rest of what the child
    /// wrote: it has ended, and therefore all of it is there. Returns the child's exit status, if it is known.
    fn end(&mut self, output: &mut dyn FnMut(&[u8])) -> Option<ExitStatus> {
        // An error means that no process is left in the group.
        let _ = kill_process_group(self.id, Signal::KILL);
        let status = waitpid(Some(self.id), WaitOptions::empty()).ok().flatten();
        let status = status.map(|(_, status)| ExitStatus::from_raw(status.as_raw()));
        self.output.read_the_rest(output);
        self.channel
            .read_the_rest(&mut |line| self.heard.line(line));
        status
    }
}
