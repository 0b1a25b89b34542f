//! Reads the parent's command line and folder, which Windows keeps in the parent's own memory.

use super::status::{check_status, own_handle};
use std::ffi::OsString;
use std::os::windows::ffi::OsStringExt;
use std::os::windows::io::{AsRawHandle, OwnedHandle};
use std::path::PathBuf;
use std::ptr::null_mut;
use std::slice;
use windows_sys::Wdk::System::Threading::{NtQueryInformationProcess, ProcessBasicInformation};
use windows_sys::Win32::Foundation::{FALSE, HANDLE, LocalFree, STATUS_SUCCESS, UNICODE_STRING};
use windows_sys::Win32::System::Diagnostics::Debug::ReadProcessMemory;
use windows_sys::Win32::System::Threading::{
    GetCurrentProcess, OpenProcess, PROCESS_BASIC_INFORMATION, PROCESS_QUERY_INFORMATION,
    PROCESS_VM_READ, RTL_USER_PROCESS_PARAMETERS,
};
use windows_sys::Win32::UI::Shell::CommandLineToArgvW;

/// Where the current directory is among the reserved words of a process's parameters.
const CURRENT_DIR_WORD_INDEX: usize = 5;

/// Returns the program and the arguments of the parent process, if they can be read.
pub fn parent_command_line() -> Option<Vec<String>> {
    let parent = Process::open_parent()?;
    split_command_line(parent.read_string(parent.read_parameters()?.CommandLine)?)
}

/// Returns the current directory of the parent process, if it can be read.
pub fn parent_current_dir() -> Option<PathBuf> {
    let parent = Process::open_parent()?;
    let words = &parent.read_parameters()?.Reserved2[CURRENT_DIR_WORD_INDEX..];
    // SAFETY: a `UNICODE_STRING` takes two words, and any bytes are a valid one.
    let dir = unsafe { words.as_ptr().cast::<UNICODE_STRING>().read() };
    Some(OsString::from_wide(&parent.read_string(dir)?).into())
}

struct Process(OwnedHandle);

impl Process {
    fn open_parent() -> Option<Process> {
        // SAFETY: the call takes no arguments.
        let info = query_process(unsafe { GetCurrentProcess() })?;
        let parent_id = u32::try_from(info.InheritedFromUniqueProcessId).ok()?;
        let access = PROCESS_QUERY_INFORMATION | PROCESS_VM_READ;
        // SAFETY: the call takes only integers, and opens a handle.
        let handle = unsafe { own_handle(OpenProcess(access, FALSE, parent_id)) };
        handle.ok().map(Process)
    }

    fn read_parameters(&self) -> Option<RTL_USER_PROCESS_PARAMETERS> {
        let info = query_process(self.0.as_raw_handle())?;
        // SAFETY: both structs contain only integers and nullable pointers.
        unsafe {
            let environment_block = self.read_array(info.PebBaseAddress, 1)?.pop()?;
            self.read_array(environment_block.ProcessParameters, 1)?
                .pop()
        }
    }

    fn read_string(&self, string: UNICODE_STRING) -> Option<Vec<u16>> {
        // SAFETY: any two bytes are a valid `u16`.
        unsafe { self.read_array(string.Buffer, usize::from(string.Length) / size_of::<u16>()) }
    }

    /// Copies `count` values from `address` in the process's memory.
    ///
    /// # Safety
    /// Any bytes must be a valid `T`.
    unsafe fn read_array<T: Copy + Default>(
        &self,
        address: *const T,
        count: usize,
    ) -> Option<Vec<T>> {
        let mut values = vec![T::default(); count];
        let size = size_of_val(values.as_slice());
        let buffer = values.as_mut_ptr().cast();
        let process = self.0.as_raw_handle();
        // SAFETY: `buffer` and `size` describe `values`, and the system checks `address`.
        let status =
            unsafe { ReadProcessMemory(process, address.cast(), buffer, size, null_mut()) };
        check_status(status).ok()?;
        Some(values)
    }
}

fn query_process(process: HANDLE) -> Option<PROCESS_BASIC_INFORMATION> {
    let mut info = PROCESS_BASIC_INFORMATION::default();
    let size = size_of_val(&info) as u32;
    let buffer = (&raw mut info).cast();
    // SAFETY: `buffer` and `size` describe `info`, whose type matches the request.
    let status = unsafe {
        NtQueryInformationProcess(process, ProcessBasicInformation, buffer, size, null_mut())
    };
    (status == STATUS_SUCCESS).then_some(info)
}

fn split_command_line(mut line: Vec<u16>) -> Option<Vec<String>> {
    line.push(0);
    let mut count = 0;
    // SAFETY: the line ends with a zero, and `count` is valid for writes.
    let list = unsafe { CommandLineToArgvW(line.as_ptr(), &mut count) };
    if list.is_null() {
        return None;
    }
    let mut arguments = Vec::new();
    // SAFETY: the list has `count` strings that end with a zero. They are copied before it is
    // freed.
    unsafe {
        for &argument in slice::from_raw_parts(list, count as usize) {
            let text = slice::from_raw_parts(argument, libc::wcslen(argument));
            arguments.push(String::from_utf16_lossy(text));
        }
        LocalFree(list.cast());
    }
    Some(arguments)
}
