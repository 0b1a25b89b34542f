//! Converts the return values of Windows functions to results.

use std::io::{Error, Result};
use std::os::windows::io::{FromRawHandle, OwnedHandle};
use windows_sys::Win32::Foundation::{FALSE, HANDLE, INVALID_HANDLE_VALUE};
use windows_sys::core::BOOL;

pub(super) fn check_status(status: BOOL) -> Result<()> {
    if status == FALSE {
        return Err(Error::last_os_error());
    }
    Ok(())
}

/// Takes ownership of a new handle.
///
/// # Safety
/// `handle` must be the result of a call that has just tried to open a handle.
pub(super) unsafe fn own_handle(handle: HANDLE) -> Result<OwnedHandle> {
    if handle.is_null() || handle == INVALID_HANDLE_VALUE {
        return Err(Error::last_os_error());
    }
    // SAFETY: the handle is open, and has no other owner.
    Ok(unsafe { OwnedHandle::from_raw_handle(handle) })
}
