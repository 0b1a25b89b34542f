//! The platform layer for Windows. An operation that only the simulator or the grader needs fails
//! with [`ErrorKind::Unsupported`].

mod job;
mod parent_process;
mod pipes;
mod status;

pub use job::{GroupLeader, exit_cause};
pub use parent_process::{parent_command_line, parent_current_dir};
pub use pipes::{
    AsFd, BorrowedFd, NonblockingReader, OwnedFd, Socket, available_bytes, output_pipe,
    socket_pair, wait_for_input, wait_for_stdin,
};
pub use std::process::exit as exit_at_once;

use super::types::TerminalSize;
use crate::lock;
use status::check_status;
use std::collections::BTreeMap;
use std::io::{ErrorKind, Result};
use std::os::windows::io::AsRawHandle;
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use windows_sys::Win32::Foundation::{FILETIME, TRUE};
use windows_sys::Win32::Media::timeBeginPeriod;
use windows_sys::Win32::System::Console::{
    CONSOLE_SCREEN_BUFFER_INFO, CTRL_C_EVENT, GetConsoleScreenBufferInfo, STD_ERROR_HANDLE,
    SetConsoleCtrlHandler, SetStdHandle,
};
use windows_sys::Win32::System::ProcessStatus::{K32GetProcessMemoryInfo, PROCESS_MEMORY_COUNTERS};
use windows_sys::Win32::System::SystemInformation::{GlobalMemoryStatusEx, MEMORYSTATUSEX};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, GetProcessTimes};
use windows_sys::core::BOOL;

/// Returns `path` with `/` as its separator.
pub fn with_forward_slashes(path: &Path) -> PathBuf {
    path.to_string_lossy().replace('\\', "/").into()
}

/// Returns the file of `location`, with `/` as its separator.
pub fn source_file<'a>(location: &'a Location<'_>) -> &'a str {
    static CONVERTED_FILES: Mutex<BTreeMap<String, &str>> = Mutex::new(BTreeMap::new());
    let mut files = lock(&CONVERTED_FILES);
    let entry = files.entry(location.file().to_string());
    entry.or_insert_with_key(|file| file.replace('\\', "/").leak())
}

/// Creates a folder for temporary files. It inherits the permissions of its parent, and each user
/// has a private `%TEMP%`.
///
/// # Errors
/// Fails if the folder exists or cannot be created.
pub fn create_temp_dir(path: &Path) -> Result<()> {
    std::fs::create_dir(path)
}

/// Returns the size of `terminal`, or `None` if it is not a console.
pub fn terminal_size(terminal: BorrowedFd<'_>) -> Option<TerminalSize> {
    let mut info = CONSOLE_SCREEN_BUFFER_INFO::default();
    // SAFETY: the handle is open, and the pointer is valid for writes.
    check_status(unsafe { GetConsoleScreenBufferInfo(terminal.as_raw_handle(), &mut info) })
        .ok()?;
    let window = info.srWindow;
    Some(TerminalSize {
        rows: usize::try_from(window.Bottom - window.Top + 1).ok()?,
        columns: usize::try_from(window.Right - window.Left + 1).ok()?,
    })
}

/// Asks for timeouts that are accurate to 1 ms instead of the default 15.6 ms, which is as long as
/// the network's delays.
pub fn request_precise_timers() {
    // SAFETY: the call takes one integer. If it fails, the default remains.
    unsafe { timeBeginPeriod(1) };
}

/// Returns the CPU time that this process has used.
pub fn process_cpu_time() -> Duration {
    let [mut start, mut end, mut kernel, mut user] = [FILETIME::default(); 4];
    // SAFETY: the pointers are valid for writes. A process may always query itself.
    unsafe {
        GetProcessTimes(
            GetCurrentProcess(),
            &mut start,
            &mut end,
            &mut kernel,
            &mut user,
        )
    };
    let to_duration = |time: FILETIME| {
        let ticks = (u64::from(time.dwHighDateTime) << 32) | u64::from(time.dwLowDateTime);
        Duration::from_nanos(ticks * 100)
    };
    to_duration(kernel) + to_duration(user)
}

/// Returns the largest number of bytes that this process has had in physical memory.
pub fn peak_memory() -> Option<u64> {
    let mut counters = PROCESS_MEMORY_COUNTERS::default();
    let size = size_of::<PROCESS_MEMORY_COUNTERS>() as u32;
    // SAFETY: the pointer is valid for writing `size` bytes. A process may always query itself.
    let status = unsafe { K32GetProcessMemoryInfo(GetCurrentProcess(), &mut counters, size) };
    check_status(status).ok()?;
    Some(counters.PeakWorkingSetSize as u64)
}

/// Returns how many bytes of memory the machine can spare.
pub fn available_memory() -> Option<u64> {
    let mut memory = MEMORYSTATUSEX {
        dwLength: size_of::<MEMORYSTATUSEX>() as u32,
        ..MEMORYSTATUSEX::default()
    };
    // SAFETY: the pointer is valid for writes, and the struct states its length.
    check_status(unsafe { GlobalMemoryStatusEx(&mut memory) }).ok()?;
    Some(memory.ullAvailPhys)
}

/// Always fails, because only the grader hides a test's memory.
pub fn make_memory_unreadable() -> Result<()> {
    Err(ErrorKind::Unsupported.into())
}

/// Returns `None`, because Windows does not limit any user's number of threads.
pub fn limited_user_id() -> Option<u32> {
    None
}

/// Returns `None`, because Windows does not limit any user's number of threads.
pub fn user_process_limit() -> Option<u64> {
    None
}

/// Whether Ctrl-C was pressed since [`catch_first_interrupt`] was called.
static WAS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Makes the next Ctrl-C set the result of [`was_interrupted`] instead of ending the process. A
/// second Ctrl-C ends it.
pub fn catch_first_interrupt() {
    extern "system" fn handle_event(event: u32) -> BOOL {
        let is_handled = event == CTRL_C_EVENT && !WAS_INTERRUPTED.swap(true, Ordering::Relaxed);
        is_handled.into()
    }
    // SAFETY: the handler only accesses an atomic.
    unsafe { SetConsoleCtrlHandler(Some(handle_event), TRUE) };
}

/// Returns whether Ctrl-C was pressed after a call of [`catch_first_interrupt`].
pub fn was_interrupted() -> bool {
    WAS_INTERRUPTED.load(Ordering::Relaxed)
}

/// Returns false, because Ctrl-C is never deferred on Windows.
pub fn defer_interrupt() -> bool {
    false
}

/// Does nothing. See [`defer_interrupt`].
pub fn resume_interrupts() {}

/// Sends whatever this process writes to standard error to its standard output instead.
///
/// # Errors
/// Returns the system's error.
pub fn redirect_stderr_to_stdout() -> Result<()> {
    // SAFETY: the handle of standard output stays open until the process exits.
    check_status(unsafe { SetStdHandle(STD_ERROR_HANDLE, std::io::stdout().as_raw_handle()) })
}
