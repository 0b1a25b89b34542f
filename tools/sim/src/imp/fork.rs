//! Runs a function in a forked child process. This is faster than starting a new process, because
//! the child does not have to load the program or run the self-test.

use super::fiber_pool;
use std::ffi::c_int;
use std::fs::read_dir;
use std::io::{Error, Result};
use std::os::fd::{AsRawFd, OwnedFd};

/// The number of fibers to create before forking, which is about the peak thread count of most hunt
/// trials. Each additional fiber makes the fork slower.
const PREALLOCATED_FIBER_COUNT: usize = 40;

/// Creates fibers in the parent process, so that each forked child does not have to.
pub(crate) fn preallocate_fibers() {
    fiber_pool::preallocate_up_to(PREALLOCATED_FIBER_COUNT);
}

/// Runs `f` in a forked child process, and returns the child's process ID.
///
/// The child has its own process group, and exits when `f` returns. Its stdin is `input`, its
/// stdout and stderr are `output`, and all its other file descriptors are closed.
///
/// # Errors
/// Fails if this process has more than one thread, or if the system call fails.
pub fn fork(input: OwnedFd, output: OwnedFd, f: impl FnOnce()) -> Result<u32> {
    if read_dir("/proc/self/task")?.count() > 1 {
        return Err(Error::other(
            "cannot fork a process that has more than one thread",
        ));
    }
    // SAFETY: this is the only thread, so the child cannot inherit a lock held by another thread.
    match unsafe { libc::fork() } {
        -1 => Err(Error::last_os_error()),
        0 => {
            // SAFETY: this is the child's only thread. The owners of the descriptors that are
            // closed here are in the callers' stack frames, to which this thread never
            // returns.
            unsafe {
                libc::setpgid(0, 0);
                libc::dup2(input.as_raw_fd(), libc::STDIN_FILENO);
                libc::dup2(output.as_raw_fd(), libc::STDOUT_FILENO);
                libc::dup2(output.as_raw_fd(), libc::STDERR_FILENO);
                for fd in open_file_descriptors() {
                    if fd > libc::STDERR_FILENO {
                        libc::close(fd);
                    }
                }
            }
            f();
            std::process::exit(0)
        }
        child_pid => Ok(child_pid as u32),
    }
}

/// Returns this process's open file descriptors. The list also contains the descriptor that was
/// used to read it, which is closed by then.
fn open_file_descriptors() -> Vec<c_int> {
    let Ok(entries) = read_dir("/proc/self/fd") else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}
