//! Runs a child in a job object, which takes the place of a Unix process group.

use super::status::{check_status, own_handle};
use crate::os::types::ExitCause;
use std::cell::RefCell;
use std::io::{ErrorKind, Result};
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::os::windows::process::CommandExt;
use std::process::{Child, Command, ExitStatus};
use std::ptr::null;
use windows_sys::Win32::Foundation::STATUS_STACK_BUFFER_OVERRUN;
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION,
    JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE, JOBOBJECT_EXTENDED_LIMIT_INFORMATION,
    JobObjectExtendedLimitInformation, SetInformationJobObject, TerminateJobObject,
};
use windows_sys::Win32::System::Threading::CREATE_NEW_PROCESS_GROUP;

/// A child process in a job of its own. Windows kills the job's processes if this process ends.
#[derive(Debug)]
pub struct GroupLeader {
    child: RefCell<Child>,
    job: OwnedHandle,
}

impl GroupLeader {
    /// Always fails, because only a forked child is known by its ID.
    pub fn new(_pid: u32) -> Result<GroupLeader> {
        Err(ErrorKind::Unsupported.into())
    }

    /// Starts `command` in a new job. The child does not receive the console's Ctrl-C.
    ///
    /// # Errors
    /// Returns the system's error.
    pub fn spawn(command: &mut Command) -> Result<GroupLeader> {
        let job = create_job()?;
        let mut child = command.creation_flags(CREATE_NEW_PROCESS_GROUP).spawn()?;
        // SAFETY: both handles are open.
        let status =
            unsafe { AssignProcessToJobObject(job.as_raw_handle(), child.as_raw_handle()) };
        // A child that has already exited cannot join a job, and does not need to.
        if let Err(error) = check_status(status)
            && child.try_wait()?.is_none()
        {
            child.kill()?;
            return Err(error);
        }
        let child = RefCell::new(child);
        Ok(GroupLeader { child, job })
    }

    /// Returns the child's process ID.
    pub fn id(&self) -> u32 {
        self.child.borrow().id()
    }

    /// Returns whether the child has exited.
    pub fn has_exited(&self) -> bool {
        !matches!(self.child.borrow_mut().try_wait(), Ok(None))
    }

    /// Kills every process in the job, and returns the child's exit status if it is known.
    pub fn kill_group_and_reap(&self) -> Option<ExitStatus> {
        // SAFETY: the handle is open.
        check_status(unsafe { TerminateJobObject(self.job.as_raw_handle(), 1) }).ok()?;
        self.child.borrow_mut().wait().ok()
    }
}

fn create_job() -> Result<OwnedHandle> {
    // SAFETY: both pointers may be null, and the call opens a handle.
    let job = unsafe { own_handle(CreateJobObjectW(null(), null())) }?;
    let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
    // Without the second flag, a crashed test could wait for the user to close a dialog.
    limits.BasicLimitInformation.LimitFlags =
        JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE | JOB_OBJECT_LIMIT_DIE_ON_UNHANDLED_EXCEPTION;
    // SAFETY: the pointer and the length describe `limits`, whose type matches the request.
    check_status(unsafe {
        SetInformationJobObject(
            job.as_raw_handle(),
            JobObjectExtendedLimitInformation,
            (&raw const limits).cast(),
            size_of_val(&limits) as u32,
        )
    })?;
    Ok(job)
}

/// Returns what ended a process, or `None` for any other cause, such as an invalid memory access.
pub fn exit_cause(status: ExitStatus) -> Option<ExitCause> {
    match status.code()? {
        // Despite its name, this is the code of every deliberate abort.
        STATUS_STACK_BUFFER_OVERRUN => Some(ExitCause::Aborted),
        // The codes of exceptions are negative.
        0.. => Some(ExitCause::Exited),
        _ => None,
    }
}
