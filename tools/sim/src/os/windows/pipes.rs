//! Connects a parent and its child with named pipes.
//!
//! No handle here is inheritable, so a child that another thread starts cannot keep a pipe open. A
//! child gets its ends only as standard streams, which std passes on while it holds a lock.

pub use std::os::windows::io::{BorrowedHandle as BorrowedFd, OwnedHandle as OwnedFd};

use super::status::{check_status, own_handle};
use crate::os::types::StdinEvent;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{ErrorKind, Read, Result};
use std::os::windows::io::{AsHandle, AsRawHandle};
use std::ptr::{null, null_mut};
use std::time::{Duration, Instant};
use windows_sys::Win32::Storage::FileSystem::{FILE_FLAG_FIRST_PIPE_INSTANCE, PIPE_ACCESS_DUPLEX};
use windows_sys::Win32::System::Pipes::{
    CreateNamedPipeW, PIPE_REJECT_REMOTE_CLIENTS, PeekNamedPipe,
};

/// The capacity of a pipe. It is large, so that a test rarely waits for its parent's next poll.
const PIPE_BUFFER_BYTES: u32 = 1 << 18;

/// How often to look for input. Windows cannot wait for a pipe without reading from it.
const INPUT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// [`AsHandle`] under its Unix name.
pub trait AsFd: AsHandle {
    /// Borrows the handle.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.as_handle()
    }
}

impl<T: AsHandle> AsFd for T {}

/// One end of a two-way connection between processes.
pub type Socket = File;

/// Returns both ends of a new connection.
///
/// # Errors
/// Returns the system's error.
pub fn socket_pair() -> Result<(Socket, Socket)> {
    let random = RandomState::new().hash_one(std::process::id());
    let name = format!(r"\\.\pipe\lab-{random:016x}");
    let wide_name: Vec<u16> = name.encode_utf16().chain([0]).collect();
    let max_connections = 1;
    // SAFETY: the name ends with a zero, the attributes may be null, and the call opens a handle.
    let server = unsafe {
        own_handle(CreateNamedPipeW(
            wide_name.as_ptr(),
            PIPE_ACCESS_DUPLEX | FILE_FLAG_FIRST_PIPE_INSTANCE,
            PIPE_REJECT_REMOTE_CLIENTS,
            max_connections,
            PIPE_BUFFER_BYTES,
            PIPE_BUFFER_BYTES,
            0,
            null(),
        ))
    }?;
    let client = File::options().read(true).write(true).open(name)?;
    Ok((server.into(), client))
}

/// Returns the reading and the writing end of a pipe for a child's output.
///
/// # Errors
/// Returns the system's error.
pub fn output_pipe() -> Result<(OwnedFd, OwnedFd)> {
    let (reader, writer) = socket_pair()?;
    Ok((reader.into(), writer.into()))
}

/// A pipe whose reads fail with [`ErrorKind::WouldBlock`] instead of blocking.
#[derive(Debug)]
pub struct NonblockingReader(File);

impl NonblockingReader {
    /// Wraps `source`, which must have no other reader. This cannot fail on Windows.
    pub fn new(source: OwnedFd) -> Result<NonblockingReader> {
        Ok(NonblockingReader(source.into()))
    }
}

impl Read for NonblockingReader {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        if would_block(self.as_fd()) {
            return Err(ErrorKind::WouldBlock.into());
        }
        self.0.read(buffer)
    }
}

impl AsHandle for NonblockingReader {
    fn as_handle(&self) -> BorrowedFd<'_> {
        self.0.as_handle()
    }
}

/// Returns the number of bytes that can be read without blocking, or `None` if the pipe has ended.
pub fn available_bytes(source: BorrowedFd<'_>) -> Option<u64> {
    let pipe = source.as_raw_handle();
    let mut count = 0;
    // SAFETY: the handle is open, `count` is valid for writes, and the other pointers may be null.
    let status = unsafe { PeekNamedPipe(pipe, null_mut(), 0, null_mut(), &mut count, null_mut()) };
    check_status(status).ok()?;
    Some(count.into())
}

fn would_block(source: BorrowedFd<'_>) -> bool {
    available_bytes(source) == Some(0)
}

/// Blocks until one of `sources` has input or has ended, or `timeout` has passed.
pub fn wait_for_input(sources: &[BorrowedFd<'_>], timeout: Duration) {
    let started = Instant::now();
    while let Some(remaining) = timeout.checked_sub(started.elapsed())
        && sources.iter().copied().all(would_block)
    {
        std::thread::sleep(remaining.min(INPUT_POLL_INTERVAL));
    }
}

/// Waits for `timeout`, and reports whether the other end of standard input, which must be a
/// [`Socket`], is closed. Input is not reported.
pub fn wait_for_stdin(timeout: Duration) -> Option<StdinEvent> {
    // A pending read would block every write to the same end of the pipe.
    std::thread::sleep(timeout);
    let is_closed = available_bytes(std::io::stdin().as_fd()).is_none();
    is_closed.then_some(StdinEvent::Closed)
}
