//! Runs a function in a copy of this process. A copy need not load the program, nor try the simulator.

use super::slots;
use std::ffi::c_int;
use std::fs::read_dir;
use std::io::{Error, Result};
use std::os::fd::{AsRawFd, OwnedFd};

/// How many slots a process has ready before it is copied: about as many as most runs of the hunt have threads at once. Each makes the copy take longer.
const SLOTS: usize = 40;

/// See `crate::prepare_copies`. Only after this, a copy saves time.
pub(crate) fn prepare() {
    slots::make_ready(SLOTS);
}

/// Runs `f` in a copy of this process, in a process group of its own, with `input` as its standard input, and `output` as its standard
/// output and standard error; it has no other open files. The copy ends when `f` returns. Returns its process id.
///
/// # Errors
/// When this process has more than one thread, or cannot be copied.
pub fn copy(input: OwnedFd, output: OwnedFd, f: impl FnOnce()) -> Result<u32> {
    if read_dir("/proc/self/task")?.count() > 1 {
        return Err(Error::other("only a process with one thread can be copied"));
    }
    // SAFETY: there is one thread, so no other one holds a lock that the copy would wait for.
    match unsafe { libc::fork() } {
        -1 => Err(Error::last_os_error()),
        0 => {
            // SAFETY: this is the copy's only thread. What owns the files that are closed here lies further up on its stack, where the
            // thread never returns.
            unsafe {
                libc::setpgid(0, 0);
                for (from, to) in [(&input, 0), (&output, 1), (&output, 2)] {
                    libc::dup2(from.as_raw_fd(), to);
                }
                open_files()
                    .into_iter()
                    .filter(|file| *file > 2)
                    .for_each(|file| {
                        libc::close(file);
                    });
            }
            f();
            std::process::exit(0)
        }
        copy => Ok(copy as u32),
    }
}

/// The numbers of all open files, and of one that was open.
fn open_files() -> Vec<c_int> {
    let files = read_dir("/proc/self/fd").into_iter().flatten().flatten();
    files
        .filter_map(|file| file.file_name().to_str()?.parse().ok())
        .collect()
}
