//! The platform layer for Linux and macOS.

use super::types::{ExitCause, StdinEvent, TerminalSize};
use libc::{SIGABRT, SIGKILL};
use std::ffi::c_int;
use std::fs::{DirBuilder, File};
use std::io::{Error, Read, Result};
use std::os::fd::AsRawFd;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt, parent_id};
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

pub use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

/// A child process that leads its own process group.
#[derive(Debug)]
pub struct GroupLeader {
    pid: libc::pid_t,
}

impl GroupLeader {
    /// Wraps the ID of a child process.
    ///
    /// # Errors
    /// Fails for a number that `kill` would take to mean other processes.
    pub fn new(pid: u32) -> Result<GroupLeader> {
        match libc::pid_t::try_from(pid) {
            Ok(pid) if pid > 1 => Ok(GroupLeader { pid }),
            _ => Err(Error::other(format!("{pid} is not a child's process ID"))),
        }
    }

    /// Starts `command` in a new process group.
    ///
    /// # Errors
    /// Returns the system's error.
    pub fn spawn(command: &mut Command) -> Result<GroupLeader> {
        GroupLeader::new(command.process_group(0).spawn()?.id())
    }

    /// Returns the child's process ID.
    pub fn id(&self) -> u32 {
        self.pid.unsigned_abs()
    }

    /// Returns whether the child has exited. It does not reap the child, so the ID cannot be reused
    /// before [`kill_group_and_reap`](Self::kill_group_and_reap) sends a signal to it.
    pub fn has_exited(&self) -> bool {
        let options = libc::WEXITED | libc::WNOHANG | libc::WNOWAIT;
        // SAFETY: an all-zero `siginfo_t` is valid, and the call only writes to it.
        unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            // An error means that the child no longer exists.
            libc::waitid(libc::P_PID, self.pid as libc::id_t, &mut info, options) != 0
                || info.si_signo != 0
        }
    }

    /// Kills every process in the group, and returns the child's exit status if it is known.
    pub fn kill_group_and_reap(&self) -> Option<ExitStatus> {
        let mut status = 0;
        // SAFETY: the pointer is valid for writes.
        let reaped = unsafe {
            // An error means that the group is already empty.
            libc::killpg(self.pid, SIGKILL);
            libc::waitpid(self.pid, &mut status, 0)
        };
        (reaped == self.pid).then(|| ExitStatus::from_raw(status))
    }
}

/// Returns what ended a process, or `None` for any other cause, such as an invalid memory access.
pub fn exit_cause(status: ExitStatus) -> Option<ExitCause> {
    match status.signal() {
        None => Some(ExitCause::Exited),
        Some(SIGABRT) => Some(ExitCause::Aborted),
        Some(SIGKILL) => Some(ExitCause::Killed),
        Some(_) => None,
    }
}

/// Reaps all children that have exited, without waiting for the others.
pub fn reap_exited_children() {
    // SAFETY: the status pointer may be null.
    while unsafe { libc::waitpid(-1, std::ptr::null_mut(), libc::WNOHANG) } > 0 {}
}

/// Returns the current directory of the parent process. Without `/proc`, this is the directory of
/// the shell that started it.
pub fn parent_current_dir() -> Option<PathBuf> {
    match std::fs::read_link(format!("/proc/{}/cwd", parent_id())) {
        Ok(dir) => Some(dir),
        Err(_) => std::env::var_os("PWD").map(PathBuf::from),
    }
}

/// Returns the program and the arguments of the parent process, if they can be read.
pub fn parent_command_line() -> Option<Vec<String>> {
    let parent = parent_id();
    if let Ok(cmdline) = std::fs::read(format!("/proc/{parent}/cmdline")) {
        let cmdline = String::from_utf8_lossy(&cmdline);
        return Some(cmdline.split_terminator('\0').map(str::to_string).collect());
    }
    // Systems other than Linux have no `/proc`.
    let ps = Command::new("ps")
        .args(["-o", "args=", "-p", &parent.to_string()])
        .output()
        .ok()?;
    let cmdline = String::from_utf8_lossy(&ps.stdout);
    Some(cmdline.split_whitespace().map(str::to_string).collect())
}

/// One end of a two-way connection between processes.
pub type Socket = UnixStream;

/// Returns both ends of a new connection.
///
/// # Errors
/// Returns the system's error.
pub fn socket_pair() -> Result<(Socket, Socket)> {
    UnixStream::pair()
}

/// Returns the reading and the writing end of a pipe for a child's output.
///
/// # Errors
/// Returns the system's error.
pub fn output_pipe() -> Result<(OwnedFd, OwnedFd)> {
    let (reader, writer) = std::io::pipe()?;
    Ok((reader.into(), writer.into()))
}

/// Sends whatever this process writes to standard error to its standard output instead.
///
/// # Errors
/// Returns the system's error.
pub fn redirect_stderr_to_stdout() -> Result<()> {
    // SAFETY: the call takes only integers, and both descriptors stay open.
    check_status(unsafe { libc::dup2(libc::STDOUT_FILENO, libc::STDERR_FILENO) })
}

/// A pipe or a socket whose reads fail with `WouldBlock` instead of blocking.
#[derive(Debug)]
pub struct NonblockingReader(File);

impl NonblockingReader {
    /// Wraps `source`.
    ///
    /// # Errors
    /// Returns the system's error.
    pub fn new(source: OwnedFd) -> Result<NonblockingReader> {
        let is_on: c_int = 1;
        // SAFETY: this request reads one `int`.
        check_status(unsafe { libc::ioctl(source.as_raw_fd(), libc::FIONBIO, &is_on) })?;
        Ok(NonblockingReader(source.into()))
    }
}

impl Read for NonblockingReader {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        self.0.read(buffer)
    }
}

impl AsFd for NonblockingReader {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Waits at most `timeout` for an event on standard input, which must be a [`Socket`].
pub fn wait_for_stdin(timeout: Duration) -> Option<StdinEvent> {
    if !poll_for_input(&[std::io::stdin().as_fd()], timeout) {
        return None;
    }
    let mut byte = 0_u8;
    // SAFETY: the pointer is valid for writing one byte.
    match unsafe { libc::read(libc::STDIN_FILENO, (&raw mut byte).cast(), 1) } {
        1 => Some(StdinEvent::Input),
        _ => Some(StdinEvent::Closed),
    }
}

/// Blocks until one of `sources` has input or has ended, a signal arrives, or `timeout` has passed.
pub fn wait_for_input(sources: &[BorrowedFd<'_>], timeout: Duration) {
    poll_for_input(sources, timeout);
}

/// Like [`wait_for_input`], but returns whether one of `sources` can be read without blocking.
fn poll_for_input(sources: &[BorrowedFd<'_>], timeout: Duration) -> bool {
    let to_entry = |source: &BorrowedFd<'_>| libc::pollfd {
        fd: source.as_raw_fd(),
        events: libc::POLLIN,
        revents: 0,
    };
    let mut entries: Vec<libc::pollfd> = sources.iter().map(to_entry).collect();
    let millis = c_int::try_from(timeout.as_nanos().div_ceil(1_000_000)).unwrap_or(c_int::MAX);
    // SAFETY: the pointer and the length describe `entries`.
    unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as libc::nfds_t, millis) > 0 }
}

/// Returns the number of bytes that can be read from a pipe or a socket without blocking.
pub fn available_bytes(source: BorrowedFd<'_>) -> Option<u64> {
    let mut count: c_int = 0;
    // SAFETY: this request writes one `int`.
    check_status(unsafe { libc::ioctl(source.as_raw_fd(), libc::FIONREAD, &mut count) }).ok()?;
    u64::try_from(count).ok()
}

/// Returns `path` with `/` as its separator, which it already is on Unix.
pub fn with_forward_slashes(path: &Path) -> PathBuf {
    path.to_path_buf()
}

/// Returns the file of `location`, with `/` as its separator.
pub fn source_file<'a>(location: &'a Location<'_>) -> &'a str {
    location.file()
}

/// Creates a folder for temporary files, which only this user can access.
///
/// # Errors
/// Fails if the folder exists or cannot be created.
pub fn create_temp_dir(path: &Path) -> Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

/// Returns the size of `terminal`, or `None` if it is not a terminal.
pub fn terminal_size(terminal: BorrowedFd<'_>) -> Option<TerminalSize> {
    // SAFETY: an all-zero `winsize` is valid, and this request writes one.
    let size = unsafe {
        let mut size: libc::winsize = std::mem::zeroed();
        check_status(libc::ioctl(
            terminal.as_raw_fd(),
            libc::TIOCGWINSZ,
            &mut size,
        ))
        .ok()?;
        size
    };
    Some(TerminalSize {
        rows: size.ws_row.into(),
        columns: size.ws_col.into(),
    })
}

/// Asks for timeouts that are accurate to about 1 ms, which they already are on Unix.
pub fn request_precise_timers() {}

/// Returns the CPU time that this process has used.
pub fn process_cpu_time() -> Duration {
    cpu_time_of_clock(libc::CLOCK_PROCESS_CPUTIME_ID)
}

/// Reads the CPU clock of a process or a thread. A signal handler may call this.
pub(crate) fn cpu_time_of_clock(clock: libc::clockid_t) -> Duration {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: the pointer is valid for writes.
    unsafe { libc::clock_gettime(clock, &mut time) };
    Duration::new(time.tv_sec.max(0) as u64, time.tv_nsec.max(0) as u32)
}

/// Returns the largest number of bytes that this process has had in physical memory.
pub fn peak_memory() -> Option<u64> {
    // SAFETY: an all-zero `rusage` is valid, and the call only writes to it.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        check_status(libc::getrusage(libc::RUSAGE_SELF, &mut usage)).ok()?;
        usage
    };
    let unit_bytes = if cfg!(target_os = "macos") { 1 } else { 1024 };
    Some(u64::try_from(usage.ru_maxrss).ok()? * unit_bytes)
}

/// Makes a write beyond the limit on file sizes (`ulimit -f`) fail, instead of killing the process.
/// This stays in effect after `exec`.
pub fn ignore_file_size_signal() {
    // SAFETY: the call takes only integers.
    unsafe { libc::signal(libc::SIGXFSZ, libc::SIG_IGN) };
}

/// Returns how many bytes of memory the machine can spare, regardless of any cgroup's limit. If the
/// system does not tell, as on macOS, the budget is half of the physical memory.
pub fn available_memory() -> Option<u64> {
    let meminfo = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    if let Some((_, rest)) = meminfo.split_once("MemAvailable:") {
        let kib: u64 = rest.split_whitespace().next()?.parse().ok()?;
        return Some(kib << 10);
    }
    // SAFETY: the call takes one integer.
    let query = |name| u64::try_from(unsafe { libc::sysconf(name) }).ok();
    Some(query(libc::_SC_PHYS_PAGES)? * query(libc::_SC_PAGESIZE)? / 2)
}

/// Returns the real user ID of this process.
pub fn user_id() -> u32 {
    // SAFETY: the call takes no arguments.
    unsafe { libc::getuid() }
}

/// Returns this user's ID if [`user_process_limit`] applies to it. Root is exempt.
pub fn limited_user_id() -> Option<u32> {
    Some(user_id()).filter(|user| *user != 0)
}

/// Exits without running any cleanup, which could wait for a lock that a stuck thread holds.
pub fn exit_at_once(code: i32) -> ! {
    // SAFETY: the call takes one integer.
    unsafe { libc::_exit(code) }
}

/// Returns the limit on the user's processes and threads (`ulimit -u`), if there is one.
pub fn user_process_limit() -> Option<u64> {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: the pointer is valid for writes.
    check_status(unsafe { libc::getrlimit(libc::RLIMIT_NPROC, &mut limit) }).ok()?;
    if limit.rlim_cur == libc::RLIM_INFINITY {
        return None;
    }
    Some(limit.rlim_cur as _)
}

/// On Linux, keeps every user except root from reading this process's memory through `/proc` or
/// with a debugger.
///
/// # Errors
/// Returns the system's error.
pub fn make_memory_unreadable() -> Result<()> {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    // SAFETY: this operation takes one integer.
    check_status(unsafe { libc::prctl(libc::PR_SET_DUMPABLE, 0 as libc::c_ulong) })?;
    Ok(())
}

/// Marks every file descriptor except stdin, stdout and stderr to be closed on `exec`, so that the
/// next program inherits none of them.
///
/// They stay open until then, because values such as a `File` may own them.
///
/// # Errors
/// Fails if the descriptors cannot be listed.
#[cfg(all(target_os = "linux", not(as_macos)))]
pub fn close_inherited_fds() -> Result<()> {
    for entry in std::fs::read_dir("/proc/self/fd")? {
        let name = entry?.file_name();
        let fd: c_int = name.to_string_lossy().parse().map_err(Error::other)?;
        if fd > libc::STDERR_FILENO {
            // SAFETY: the call takes only integers, and leaves the descriptor open. It fails only
            // if another thread has just closed the descriptor.
            unsafe { libc::fcntl(fd, libc::F_SETFD, libc::FD_CLOEXEC) };
        }
    }
    Ok(())
}

/// Whether SIGINT has arrived since [`catch_first_interrupt`] was called.
static WAS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Makes the next Ctrl-C set the result of [`was_interrupted`] instead of ending the process. A
/// second Ctrl-C ends it.
pub fn catch_first_interrupt() {
    extern "C" fn handle_interrupt(_signal: c_int) {
        WAS_INTERRUPTED.store(true, Ordering::Relaxed);
    }
    // SAFETY: an all-zero `sigaction` is valid, and the handler only stores to an atomic. The call
    // cannot fail, because SIGINT can be caught.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handle_interrupt as *const () as usize;
        action.sa_flags = libc::SA_RESETHAND | libc::SA_RESTART;
        libc::sigaction(libc::SIGINT, &action, std::ptr::null_mut());
    }
}

/// Returns whether Ctrl-C was pressed after a call of [`catch_first_interrupt`].
pub fn was_interrupted() -> bool {
    WAS_INTERRUPTED.load(Ordering::Relaxed)
}

/// Like [`catch_first_interrupt`], but does nothing and returns false if the program already
/// handles or ignores Ctrl-C. Otherwise, the caller must follow up with [`resume_interrupts`].
pub fn defer_interrupt() -> bool {
    // SAFETY: an all-zero `sigaction` is valid, and the call only writes to it.
    let handler = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGINT, std::ptr::null(), &mut action);
        action.sa_sigaction
    };
    let is_unhandled = handler == libc::SIG_DFL && !was_interrupted();
    if is_unhandled {
        catch_first_interrupt();
    }
    is_unhandled
}

/// Undoes [`defer_interrupt`], and ends the process if Ctrl-C was pressed in the meantime.
pub fn resume_interrupts() {
    // SAFETY: the calls take only integers.
    unsafe {
        libc::signal(libc::SIGINT, libc::SIG_DFL);
        if was_interrupted() {
            libc::raise(libc::SIGINT);
        }
    }
}

fn check_status(status: c_int) -> Result<()> {
    if status == -1 {
        return Err(Error::last_os_error());
    }
    Ok(())
}

#[cfg(all(test, target_os = "linux", not(as_macos)))]
mod tests {
    use super::*;

    #[test]
    fn an_open_file_stays_usable_but_is_not_inherited() {
        let mut file = File::open("/dev/zero").unwrap();
        let fd = file.as_raw_fd();
        // SAFETY: the call takes only integers. It makes the descriptor inheritable.
        check_status(unsafe { libc::fcntl(fd, libc::F_SETFD, 0) }).unwrap();
        let is_inherited = || {
            let script = format!("test -c /proc/self/fd/{fd}");
            let status = Command::new("sh").args(["-c", &script]).status();
            status.unwrap().success()
        };
        assert!(is_inherited());

        close_inherited_fds().unwrap();
        assert!(!is_inherited());
        file.read_exact(&mut [0]).unwrap();
    }
}
