//! Summarizes a thread's backtrace as the reason why it is waiting and the lab code that it is in.

use super::backtraces::SourceLine;
use super::source_files;
use super::wait_reason::WaitReason;
use std::fmt;
use std::path::Path;

/// The maximum number of callers that are displayed for a thread.
const MAX_DISPLAYED_CALLERS: usize = 3;

/// The workspace folders that are treated as libraries. A thread is reported as being at the line
/// that called into one of them.
const DIRS_TREATED_AS_LIBRARIES: [&str; 2] = ["labrpc/src", "vendor"];

/// Why and where a thread is waiting. Displays as "sleeps at FILE:LINE, called from FILE:LINE".
pub(super) struct ThreadStatus {
    pub(super) wait_reason: WaitReason,
    /// The words that lead to `current_line`. They are "at", unless the thread is at an unknown
    /// line of a function that `current_line` calls.
    pub(super) preposition: String,
    /// The innermost frame that is in the lab's code but not in labrpc, and whose line is known.
    pub(super) current_line: SourceLine,
    /// The other frames in the lab's code, innermost first.
    pub(super) callers: Vec<SourceLine>,
}

/// The file and line of the call to `labrpc::go` that started a task.
type SpawnSite<'a> = (&'a str, u32);

impl ThreadStatus {
    /// Summarizes a backtrace, or returns `None` if it has no frames in the lab's code.
    ///
    /// `spawn_site` is the call to `labrpc::go` that started the thread's task, if it is known.
    pub(super) fn from_frames(
        frames: &[sim::Frame],
        spawn_site: Option<SpawnSite<'_>>,
    ) -> Option<ThreadStatus> {
        let lab_line = |frame: &sim::Frame| {
            let line = SourceLine::from_frame(frame)?;
            let is_library = DIRS_TREATED_AS_LIBRARIES
                .iter()
                .any(|dir| Path::new(&line.file).starts_with(dir));
            (!is_library).then_some(line)
        };
        let innermost = frames.iter().position(|frame| lab_line(frame).is_some())?;
        let (library_frames, lab_frames) = frames.split_at(innermost);
        let preposition = match lab_line(&lab_frames[0])? {
            inner if inner.line > 0 => "at".to_string(),
            inner if inner.function.is_empty() => "in a closure, called from".to_string(),
            inner => format!("in {}, called from", inner.function),
        };
        let lines = lab_frames.iter().filter_map(lab_line);
        let mut lines = lines.filter(|known| known.line > 0);
        let current_line = lines.next()?;
        let mut callers: Vec<SourceLine> = lines.collect();

        // Only a caller can be dropped. Closures that get merged are short and merely call another
        // function, so the innermost line is always reliable.
        if let Some(site) = spawn_site
            && callers
                .last()
                .is_some_and(|line| is_frame_of_merged_closure(line, site))
        {
            callers.pop();
        }
        callers.retain(|line| *line != current_line);
        callers.dedup();
        Some(ThreadStatus {
            wait_reason: WaitReason::from_frames(library_frames),
            preposition,
            current_line,
            callers,
        })
    }

    /// Returns all frames in the lab's code, innermost first.
    pub(super) fn lines(&self) -> impl Iterator<Item = &SourceLine> {
        std::iter::once(&self.current_line).chain(&self.callers)
    }

    /// Returns the innermost few callers. Frames in test files are left out, because they do not
    /// explain why the thread is waiting.
    pub(super) fn displayed_callers(&self) -> impl Iterator<Item = &SourceLine> {
        self.callers
            .iter()
            .filter(|line| !line.file.contains("/tests/"))
            .take(MAX_DISPLAYED_CALLERS)
    }

    /// Formats the current line and its callers, as in "FILE:LINE, called from FILE:LINE".
    pub(super) fn describe_place(&self) -> String {
        let mut text = self.current_line.to_string();
        for caller in self.displayed_callers() {
            text += &format!(", called from {caller}");
        }
        text
    }

    /// Returns the frames in files that students write, innermost first.
    pub(super) fn solution_lines(&self) -> Vec<&SourceLine> {
        self.lines()
            .filter(|line| source_files::is_solution_file(&line.file))
            .collect()
    }
}

/// Returns whether a task's outermost stack frame has a misleading location. This happens when the
/// compiler merges two closures with identical code and keeps only one location.
///
/// The frame should be in the closure that was passed to `labrpc::go`, so it should be in the same
/// file as that call and not above it.
fn is_frame_of_merged_closure(outermost: &SourceLine, (file, line): SpawnSite<'_>) -> bool {
    let file = Path::new(file);
    let site_file = source_files::relative_to_workspace(file).unwrap_or(file);
    let follows_call = Path::new(&outermost.file) == site_file && outermost.line >= line;
    outermost.function.is_empty() && !follows_call
}

impl fmt::Display for ThreadStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.describe_place();
        write!(f, "{} {} {place}", self.wait_reason, self.preposition)
    }
}

/// The innermost line of the student's code in a thread's backtrace.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SolutionLocation {
    /// Why the thread is waiting at that line.
    pub wait_reason: WaitReason,
    /// The file and line number, such as `raft/src/raft.rs:410`.
    pub source_line: String,
}

/// Finds the innermost frame that is in a file that students write, if there is one.
pub fn solution_location(frames: &[sim::Frame]) -> Option<SolutionLocation> {
    let status = ThreadStatus::from_frames(frames, None)?;
    let source_line = status.solution_lines().first()?.file_and_line();
    Some(SolutionLocation {
        wait_reason: status.wait_reason,
        source_line,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(file: &str, line: u32, function: &str) -> sim::Frame {
        sim::Frame {
            file: file.into(),
            line,
            function: function.to_string(),
        }
    }

    fn format_status(frames: &[sim::Frame], spawn_site: Option<SpawnSite<'_>>) -> String {
        ThreadStatus::from_frames(frames, spawn_site)
            .unwrap()
            .to_string()
    }

    #[test]
    fn status_shows_the_wait_reason_and_the_callers() {
        let frames = [
            frame("/registry/parking_lot/src/raw_mutex.rs", 9, "lock_slow"),
            frame("/lab/raft/src/raft.rs", 412, "lock<raft::State>"),
            frame("/lab/raft/src/raft.rs", 300, "raft::Raft::request_vote"),
            frame(
                "/lab/raft/src/raft.rs",
                120,
                "raft::Raft::make::{{closure}}",
            ),
            frame("/lab/labrpc/src/labrpc.rs", 40, "labrpc::Service::dispatch"),
        ];
        assert_eq!(
            format_status(&frames, None),
            "waits for a lock at raft/src/raft.rs:412 lock, \
             called from raft/src/raft.rs:300 raft::Raft::request_vote, \
             called from raft/src/raft.rs:120"
        );
    }

    #[test]
    fn wait_without_a_line_is_not_placed_at_its_caller() {
        let frames = [
            frame("", 0, "parking_lot::condvar::Condvar::wait_until_internal"),
            frame("/lab/raft/src/raft.rs", 0, "replicate"),
            frame("/lab/raft/src/raft.rs", 175, "{closure#0}"),
        ];
        assert_eq!(
            format_status(&frames, None),
            "waits on a condition variable in replicate, called from raft/src/raft.rs:175"
        );
    }

    #[test]
    fn status_limits_the_number_of_callers() {
        let frames = Vec::from_iter((1..9).map(|line| frame("/lab/raft/src/raft.rs", line, "f")));
        let callers = format_status(&frames, None).matches("called from").count();
        assert_eq!(callers, MAX_DISPLAYED_CALLERS);
    }

    #[test]
    fn frame_of_a_merged_closure_is_dropped() {
        let file = "/lab/kvraft/src/server.rs";
        let frames = [
            frame(file, 99, "kvraft::server::KVServer::apply"),
            frame(file, 517, "kvraft::server::another::{{closure}}"),
        ];
        let without_closure = "runs at kvraft/src/server.rs:99 kvraft::server::KVServer::apply";
        let with_closure = format!("{without_closure}, called from kvraft/src/server.rs:517");
        let in_other_file = Some(("/lab/raft/src/raft.rs", 44));
        let after_closure = Some(("kvraft/src/server.rs", 600));
        let before_closure = Some(("kvraft/src/server.rs", 515));

        assert_eq!(format_status(&frames, in_other_file), without_closure);
        assert_eq!(format_status(&frames, after_closure), without_closure);
        assert_eq!(format_status(&frames, before_closure), with_closure);
        assert_eq!(format_status(&frames, None), with_closure);
        // The innermost line is kept, because the student may call `go` through a wrapper.
        assert_eq!(
            format_status(&frames[1..], in_other_file),
            "runs at kvraft/src/server.rs:517"
        );
    }
}
