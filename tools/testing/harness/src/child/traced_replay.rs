//! Finds out which of the student's lines ran in some segments of a failed simulation.
//!
//! Tracing is far too slow for a whole run, and only the failure shows which segments matter. The
//! failed process therefore replays its run in a second process, which traces just those. It
//! stops at the first checkpoint after them, or else at the failure.

use super::{ipc, lock_ignoring_poison, source_files};
use crate::protocol::{self, RunRequest};
use serde::{Deserialize, Serialize};
use sim::os::OwnedFd;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

/// The CPU time after which the replay gives up, because it delays the failure message. It is not
/// even started for a run that took longer than this without tracing.
const MAX_REPLAY_CPU_TIME: Duration = Duration::from_secs(2);

/// How long to wait for the replay. This matters only if it hangs.
const REPLAY_TIMEOUT: Duration = Duration::from_secs(60);

/// The checkpoints that this run has passed.
static CHECKPOINTS: Mutex<Vec<RunPoint>> = Mutex::new(Vec::new());

/// A checkpoint, or the point at which a run failed. A replay that stops at a point that the
/// original never reached was a different run.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RunPoint {
    pub(super) time: Duration,
    pub(super) segment: usize,
}

#[derive(Serialize, Deserialize)]
pub(super) struct TracedLine {
    pub(super) segment: usize,
    /// The argument for [`sim::symbolize_offset`].
    pub(super) offset: usize,
    pub(super) is_locked: bool,
}

/// The answer of the replay.
#[derive(Serialize, Deserialize)]
struct Trace {
    end: Option<RunPoint>,
    lines: Vec<TracedLine>,
}

/// Replays this process's run, and returns the lines that ran in `segments`, in order. Returns
/// `None` if the run is not to be traced, or if the replay was a different run.
pub(super) fn replay(segments: Vec<usize>, failure: RunPoint) -> Option<Vec<TracedLine>> {
    // The command line of a fork is its parent's, which would start all the tests again.
    if !protocol::was_started_as_child() {
        return None;
    }
    let mut request = ipc::request().filter(|own| !own.is_untrusted())?.clone();
    let run = request.simulation.as_mut()?;
    let is_debugged = run.stop.is_some();
    let is_slow = sim::os::process_cpu_time() > MAX_REPLAY_CPU_TIME;
    if is_debugged || is_slow || segments.is_empty() {
        return None;
    }
    // The replay must not overwrite this run's file.
    run.trace = None;
    request.traced_segments = segments;
    let trace = run_replay(&request).ok()??;
    let end = trace.end?;
    let is_same_run = end == failure || lock_ignoring_poison(&CHECKPOINTS).contains(&end);
    is_same_run.then_some(trace.lines)
}

/// Marks a point at which a replay can stop, and stops if this process is a replay whose segments
/// are all behind it. Call this regularly on a simulated thread.
pub(super) fn pass_checkpoint() {
    let Some(segment) = sim::end_segment() else {
        return;
    };
    let time = record::elapsed();
    let point = RunPoint { time, segment };
    sim::unsimulated(|| {
        lock_ignoring_poison(&CHECKPOINTS).push(point);
        if requested_segments().is_some_and(|all| all.iter().all(|traced| *traced < segment)) {
            answer_if_requested(Some(point));
        }
    });
}

fn run_replay(request: &RunRequest) -> std::io::Result<Option<Trace>> {
    let (mut socket, replay_socket) = sim::os::socket_pair()?;
    sim::os::set_read_timeout(&socket, REPLAY_TIMEOUT)?;
    socket.write_all(&protocol::encode_line(request)?)?;
    // The replay inherits the variable that makes it act as a child.
    let mut process = Command::new(std::env::current_exe()?)
        .args(std::env::args_os().skip(1))
        .stdin(OwnedFd::from(replay_socket))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()?;
    // The other lines are the messages that any child sends.
    let mut lines = BufReader::new(&socket).split(b'\n').map_while(Result::ok);
    let trace = lines.find_map(|line| protocol::decode_line(&line));
    process.kill()?;
    process.wait()?;
    Ok(trace)
}

/// Starts tracing if this process is such a replay. Call this on the simulation's first thread.
pub(super) fn start_tracing_if_requested() {
    if let Some(segments) = requested_segments() {
        // An error only means that the process already has a lower limit.
        let _ = sim::os::limit_cpu_time(MAX_REPLAY_CPU_TIME);
        sim::trace_segments(segments, is_traced_file);
    }
}

/// If this process is such a replay, sends the trace and exits. `end` is `None` for a pass.
pub(super) fn answer_if_requested(end: Option<RunPoint>) {
    if requested_segments().is_none() {
        return;
    }
    let mut lines = Vec::new();
    for line in sim::take_traced_lines() {
        lines.push(TracedLine {
            segment: line.segment,
            offset: line.offset,
            is_locked: line.is_locked,
        });
    }
    if let Ok(line) = protocol::encode_line(&Trace { end, lines }) {
        ipc::send_line_to_parent(&line);
    }
    std::process::exit(0)
}

fn requested_segments() -> Option<&'static [usize]> {
    let segments = &ipc::request()?.traced_segments;
    (!segments.is_empty()).then_some(segments)
}

fn is_traced_file(file: &Path) -> bool {
    source_files::relative_to_workspace(file)
        .and_then(Path::to_str)
        .is_some_and(source_files::is_server_or_clerk_file)
}
