//! Resolves code addresses to file names, line numbers and function names.

use crate::options::Frame;
use backtrace::Backtrace;
use std::ffi::c_void;

/// Returns the symbolized frames of a backtrace, with the innermost frame first.
pub(crate) fn symbolize_backtrace(backtrace: &Backtrace) -> Vec<Frame> {
    symbolize(backtrace.frames().iter().map(|frame| frame.ip() as usize))
}

/// Resolves code addresses to frames. An address in inlined code yields several frames, and an
/// address without debug information yields none.
pub fn symbolize(addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
    let mut frames = Vec::new();
    for address in addresses {
        backtrace::resolve(address as *mut c_void, |symbol| {
            let function = symbol
                .name()
                .map_or(String::new(), |name| format!("{name:#}"));
            if let Some(file) = symbol.filename()
                && let Some(line) = symbol.lineno()
            {
                frames.push(Frame {
                    file: file.to_path_buf(),
                    line,
                    function,
                });
            }
        });
    }
    frames
}
