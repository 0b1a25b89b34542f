//! Turns backtraces into places: file, line and function.

use crate::options::Frame;
use backtrace::Backtrace;
use std::ffi::c_void;

/// The places of a backtrace, the innermost first.
pub(crate) fn of_backtrace(backtrace: &Backtrace) -> Vec<Frame> {
    of_addresses(backtrace.frames().iter().map(|frame| frame.ip() as usize))
}

/// The places of these addresses of instructions.
pub fn of_addresses(addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
    let mut places = Vec::new();
    for address in addresses {
        backtrace::resolve(address as *mut c_void, |symbol| {
            let function = symbol
                .name()
                .map_or(String::new(), |name| format!("{name:#}"));
            if let (Some(file), Some(line)) = (symbol.filename(), symbol.lineno()) {
                places.push(Frame {
                    file: file.to_path_buf(),
                    line,
                    function,
                });
            }
        });
    }
    places
}
