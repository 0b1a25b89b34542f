//! What the parent (the test binary as a user starts it) and the child (the process of one test) say to each other, over
//! a pair of sockets that is the child's standard input. Each message is one line of JSON.
//!
//! The parent sends one [`Start`]. The child answers with [`Report`]s. The code under test runs in the child and can
//! write to the child's end too. The parent therefore ignores lines that are not a message, and believes a
//! [`Report::Passed`] only if it holds the token.

use lines::PassedLine;
use record::actions::Steps;
use report::{Drawing, Mistake, SimulatedRun};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{BufRead, Read};
use std::path::PathBuf;

/// Set in a child's environment: tells the test binary to wait for a [`Start`], which says everything else.
pub(crate) const CHILD_VARIABLE: &str = "HARNESS_CHILD";

/// The length in bytes at which a line is cut.
pub(crate) const LONGEST_LINE: u64 = 1 << 19;

/// The length in bytes at which a text is cut. It fits into a line, even if JSON writes each byte as six (`\u001f`).
const LONGEST_TEXT: usize = 1 << 16;

/// The parent's order to the child.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Start {
    /// The name of the test's function.
    pub(crate) test: String,
    /// Proves that [`Report::Passed`] comes from the harness.
    pub(crate) token: String,
    /// Whether the child closes its memory to other processes, as graders want.
    pub(crate) sealed: bool,
    /// The workspace that the test binary was compiled in. None: the one in which this crate was compiled.
    pub(crate) workspace: Option<PathBuf>,
    /// None: the test runs in real time.
    pub(crate) simulation: Option<SimulatedRun>,
    /// Whether a simulation records its messages and its log, which only the report of a failure needs. The run is the same without.
    pub(crate) records: bool,
    pub(crate) wishes: Wishes,
    pub(crate) left_threads: LeakPolicy,
}

/// What the environment asks of each test, in real time or in a simulation.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Wishes {
    pub(crate) pictures: Pictures,
    /// Whether to count the threads and to print their peak.
    pub(crate) counts_threads: bool,
    /// Whether threads that are left behind fail a test.
    pub(crate) is_strict: bool,
}

impl Start {
    /// A test in real time, as a student runs it.
    pub(crate) fn new(test: &str, wishes: Wishes) -> Start {
        Start {
            test: test.to_string(),
            token: String::new(),
            sealed: false,
            workspace: None,
            simulation: None,
            records: true,
            left_threads: LeakPolicy::for_test(test, wishes.is_strict),
            wishes,
        }
    }
}

/// When to draw a picture.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Pictures {
    Never,
    /// When the test fails.
    #[default]
    OnFailure,
    Always,
}

/// What to do about threads that are left when a test has killed its servers and cleaned up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeakPolicy {
    /// The test fails.
    Fail,
    /// A warning names the threads.
    Warn,
    /// Nobody looks for them: the process ends at once.
    Ignore,
}

impl LeakPolicy {
    /// What the lab does with a test of this name: an extra test fails. `is_strict`: every test does. A run of `make play` may end while an
    /// operation is pending.
    pub fn for_test(test: &str, is_strict: bool) -> LeakPolicy {
        match test {
            _ if test.starts_with("play_") => LeakPolicy::Ignore,
            _ if is_strict || test.ends_with("_extra") => LeakPolicy::Fail,
            _ => LeakPolicy::Warn,
        }
    }
}

/// A message from the child about its test. The child gives a first verdict before it does what may take long. If the child ends before
/// its last verdict, the first one counts.
#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    /// The test has passed. The first verdict comes when the test's function has returned, before the child looks at the threads that are
    /// left.
    Passed {
        token: String,
        /// The test's last line, if it has one.
        line: Option<PassedLine>,
        is_last: bool,
    },
    /// The test has failed. A failure needs no proof, so the token is not sent. The first verdict comes when a thread has panicked, before
    /// the child looks for the lines where it was: on a busy machine, that takes long.
    Failed {
        /// The reason.
        message: String,
        /// The mistake that is the reason, if it is known.
        mistake: Option<Mistake>,
        /// Whether other processes of the same user had threads that the test wanted.
        lacks_threads: bool,
        is_last: bool,
    },
    /// Something that does not fail the test, and that whoever judges it should know.
    Remark { text: String },
    /// The warning about a thread that panicked after the test passed.
    LatePanic { text: String },
    /// What the test has measured, for the caller of [`run_test`](crate::run_test).
    Measured { figures: String },
    /// What was done to the servers of a test that fails.
    Acts(Steps),
    /// What became of the picture.
    Picture(Drawing),
}

impl Report {
    /// The report as a line. Cuts a text that is too long for one.
    pub(crate) fn encode(mut self) -> serde_json::Result<Vec<u8>> {
        if let Report::Failed { message: text, .. }
        | Report::Remark { text }
        | Report::LatePanic { text } = &mut self
            && text.len() > LONGEST_TEXT
        {
            let end = (0..=LONGEST_TEXT)
                .rev()
                .find(|at| text.is_char_boundary(*at));
            text.truncate(end.unwrap_or(0));
            text.push_str("...");
        }
        encode(&self)
    }
}

/// A message as a line.
pub(crate) fn encode(message: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    Ok(line)
}

/// Reads a line with a message. None: it is none.
pub(crate) fn receive<T: DeserializeOwned>(from: &mut impl BufRead) -> Option<T> {
    let mut line = Vec::new();
    from.take(LONGEST_LINE).read_until(b'\n', &mut line).ok()?;
    decode(&line)
}

/// The message in a line. None: the line is not a message.
pub(crate) fn decode<T: DeserializeOwned>(line: &[u8]) -> Option<T> {
    serde_json::from_slice(line).ok()
}
