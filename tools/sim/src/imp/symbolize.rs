//! Resolves code addresses to file names, line numbers and function names.

use crate::options::Frame;
use std::collections::BTreeMap;
use std::ffi::c_void;

/// Resolves code addresses to frames. An address in inlined code yields several frames, and an
/// address without debug information yields none.
pub fn symbolize(addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
    let frames = addresses.flat_map(resolve);
    frames.filter(|frame| frame.line > 0).collect()
}

/// Returns the frames at `address`, including those whose file or line is unknown.
fn resolve(address: usize) -> Vec<Frame> {
    let mut frames = Vec::new();
    backtrace::resolve(address as *mut c_void, |symbol| {
        let function = symbol.name().map(|name| format!("{name:#}"));
        frames.push(Frame {
            file: symbol.filename().map(Into::into).unwrap_or_default(),
            line: symbol.lineno().unwrap_or(0),
            function: function.unwrap_or_default(),
        });
    });
    frames
}

/// Resolves each address only once, for the backtraces of many similar threads. It keeps the frames
/// without a line, because their names show what a thread waits for.
#[derive(Default)]
pub(crate) struct SymbolCache {
    frames: BTreeMap<usize, Vec<Frame>>,
}

impl SymbolCache {
    pub(crate) fn symbolize(&mut self, addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
        let mut frames = Vec::new();
        for address in addresses {
            let cached = self.frames.entry(address);
            frames.extend_from_slice(cached.or_insert_with(|| resolve(address)));
        }
        frames
    }
}
