//! Resolves code addresses to file names, line numbers and function names.

use crate::options::Frame;
use std::collections::BTreeMap;
use std::ffi::c_void;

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

/// Resolves each address only once, for the backtraces of many similar threads.
#[derive(Default)]
pub(crate) struct SymbolCache {
    frames: BTreeMap<usize, Vec<Frame>>,
}

impl SymbolCache {
    pub(crate) fn symbolize(&mut self, addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
        let mut frames = Vec::new();
        for address in addresses {
            let resolve = || symbolize(std::iter::once(address));
            frames.extend_from_slice(self.frames.entry(address).or_insert_with(resolve));
        }
        frames
    }
}
