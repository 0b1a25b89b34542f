//! Supervises a running child: forwards its output, reads its messages, and finally kills it.

use super::child_results::ChildResults;
use super::launcher::{Launcher, TrustLevel};
use super::line_reader::LineReader;
use crate::protocol::{self, RunRequest};
use rustix::event::{PollFd, Timespec, poll};
use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, WaitOptions, kill_process_group, waitid, waitpid,
};
use std::io::{PipeReader, Write, pipe};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

/// How often to check whether the child has exited. Waiting for EOF is not enough, because a
/// process that the child started may keep the pipe open.
const CHILD_EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How often to check whether the child has exited, once it has closed its pipe and socket. The
/// interval is short because the child is then about to exit.
const CHILD_EXIT_POLL_INTERVAL_AFTER_EOF: Duration = Duration::from_millis(1);

/// The process that runs one test.
pub(super) struct ChildProcess {
    pid: Pid,
    output: LineReader<PipeReader>,
    /// The socket on which the child sends its messages. It must stay open, because the child
    /// takes EOF to mean that the parent has died.
    socket: LineReader<UnixStream>,
    pub(super) results: ChildResults,
}

impl ChildProcess {
    /// Starts a child and sends it `request`.
    pub(super) fn spawn(
        launcher: &mut Launcher,
        trust: TrustLevel,
        request: &RunRequest,
    ) -> std::io::Result<ChildProcess> {
        let (mut socket, child_socket) = UnixStream::pair()?;
        let (output, child_output) = pipe()?;
        // The request fits in the socket's buffer, so it can be sent before the child exists.
        socket.write_all(&protocol::encode_line(request)?)?;
        let output = LineReader::new(output)?;
        let socket = LineReader::new(socket)?;
        let pid = launcher.spawn(child_socket.into(), child_output, trust)?;
        Ok(ChildProcess {
            pid,
            output,
            socket,
            results: ChildResults::new(request.token.clone()),
        })
    }

    /// Forwards the child's output and reads its messages until the child exits, `should_stop`
    /// returns true, or the deadline passes. Returns whether the child has exited.
    ///
    /// Input may remain unread afterward. [`kill_and_drain`](Self::kill_and_drain) reads it.
    pub(super) fn supervise_until(
        &mut self,
        deadline: Instant,
        should_stop: fn(&ChildResults) -> bool,
        on_output: &mut dyn FnMut(&[u8]),
    ) -> bool {
        loop {
            if self.has_exited() {
                return true;
            }
            let remaining = deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() || should_stop(&self.results) {
                return false;
            }
            self.wait_for_input(remaining);
            // Read only one chunk from each, because the child may never stop writing.
            self.output.read_chunk(on_output);
            self.socket
                .read_chunk(&mut |line| self.results.handle_line(line));
        }
    }

    /// Blocks until there is input or it is time to check whether the child has exited.
    fn wait_for_input(&self, max_wait: Duration) {
        let poll_fds = [self.output.poll_fd(), self.socket.poll_fd()];
        let mut open_fds: Vec<PollFd<'_>> = poll_fds.into_iter().flatten().collect();
        let interval = if open_fds.is_empty() {
            CHILD_EXIT_POLL_INTERVAL_AFTER_EOF
        } else {
            CHILD_EXIT_POLL_INTERVAL
        };
        let timeout = Timespec::try_from(interval.min(max_wait)).ok();
        // Errors such as EINTR are harmless, because the caller loops.
        let _ = poll(&mut open_fds, timeout.as_ref());
    }

    /// Returns whether the child has exited. It does not reap the child, so the process group ID
    /// cannot be reused before [`kill_and_drain`](Self::kill_and_drain) sends a signal to it.
    fn has_exited(&self) -> bool {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        // An error means that the child no longer exists.
        !matches!(waitid(WaitId::Pid(self.pid), options), Ok(None))
    }

    /// Kills the child's process group, reaps the child, and reads the rest of its output and
    /// messages. Returns the child's exit status, if it is known.
    pub(super) fn kill_and_drain(
        &mut self,
        on_output: &mut dyn FnMut(&[u8]),
    ) -> Option<ExitStatus> {
        // An error means that the group is already empty.
        let _ = kill_process_group(self.pid, Signal::KILL);
        let reaped = waitpid(Some(self.pid), WaitOptions::empty()).ok().flatten();
        self.output.drain(on_output);
        self.socket
            .drain(&mut |line| self.results.handle_line(line));
        reaped.map(|(_, status)| ExitStatus::from_raw(status.as_raw()))
    }
}
