//! Reduces a backtrace to the frames in the lab's own code, and formats them.

use super::{ipc, source_files};
use backtrace::{Backtrace, BacktraceSymbol};
use std::fmt;
use std::panic::Location;
use std::path::Path;

/// The text that is shown in place of a backtrace that has no frames in the lab's code.
const NO_LAB_FRAMES_NOTE: &str =
    "    (no line of the backtrace is in the lab's code, or the binary has no debug info)\n";

/// A stack frame in the lab's code. Displays as `raft/src/raft.rs:412 request_vote`.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct SourceLine {
    /// The path relative to the workspace.
    pub(super) file: String,
    pub(super) line: u32,
    /// The function's name. It is empty for a closure; see [`function_display_name`].
    pub(super) function: String,
}

impl SourceLine {
    /// Converts a stack frame to its file, line and function. Returns `None` if the frame is in a
    /// library or in the test infrastructure.
    pub(super) fn from_frame(frame: &sim::Frame) -> Option<SourceLine> {
        // A frame without debug information has no file.
        frame.file.file_name()?;
        let file = source_files::relative_to_workspace(&frame.file)?;
        if source_files::is_infrastructure_file(file) {
            return None;
        }
        Some(SourceLine {
            file: file.display().to_string(),
            line: frame.line,
            function: function_display_name(&frame.function).to_string(),
        })
    }

    /// Formats the location without the function, as in `raft/src/raft.rs:412`.
    pub(super) fn file_and_line(&self) -> String {
        format!("{}:{}", self.file, self.line)
    }

    /// Returns the name of the function without its module. For a closure, this is the function
    /// that contains it.
    pub(super) fn enclosing_function(&self) -> Option<String> {
        match self.function.rsplit("::").next() {
            Some("") | None => source_files::read_enclosing_function(&self.file, self.line),
            Some(name) => Some(name.to_string()),
        }
    }

    /// Formats the location as in `raft/src/raft.rs:412 in request_vote`.
    pub(super) fn describe(&self) -> String {
        match self.enclosing_function() {
            Some(function) => format!("{} in {function}", self.file_and_line()),
            None => self.file_and_line(),
        }
    }
}

impl fmt::Display for SourceLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)?;
        if !self.function.is_empty() {
            write!(f, " {}", self.function)?;
        }
        Ok(())
    }
}

/// Returns a function's name without its type arguments, or an empty string for a closure.
///
/// Closure names are unreliable, because the compiler merges closures that have identical machine
/// code and keeps only one of their names.
fn function_display_name(name: &str) -> &str {
    let base_name = match name.split_once('<') {
        Some((base_name, _)) if !base_name.is_empty() => base_name,
        _ => name,
    };
    // A type argument may be a closure too, so only the ends of the name count.
    // Microsoft's debug info writes `closure$0`.
    if base_name.contains("{closure") || base_name.contains("closure$") || name.ends_with('}') {
        return "";
    }
    base_name
}

/// Returns the frames of `backtrace` that have a file and line number, innermost first.
pub(super) fn symbolized_frames(backtrace: &Backtrace) -> Vec<sim::Frame> {
    let symbols = backtrace.frames().iter().flat_map(|frame| frame.symbols());
    symbols.filter_map(frame_from_symbol).collect()
}

fn frame_from_symbol(symbol: &BacktraceSymbol) -> Option<sim::Frame> {
    Some(sim::Frame {
        file: sim::os::with_forward_slashes(symbol.filename()?),
        line: symbol.lineno()?,
        function: symbol
            .name()
            .map_or(String::new(), |name| format!("{name:#}")),
    })
}

/// Returns whether `frame` is in the lab's code, and not in a library or the test infrastructure.
pub(super) fn is_lab_frame(frame: &sim::Frame) -> bool {
    SourceLine::from_frame(frame).is_some()
}

/// Returns whether any of the frames is in the code under test.
pub(super) fn has_solution_frame(frames: &[sim::Frame]) -> bool {
    let mut files = frames
        .iter()
        .filter_map(|frame| source_files::relative_to_workspace(&frame.file));
    files.any(|file| source_files::is_server_or_clerk_file(&source_files::display_path(file)))
}

/// Formats the frames that are in the lab's code, one per line.
pub(super) fn format_lab_frames(frames: &[sim::Frame]) -> String {
    let lines = lab_source_lines(frames);
    if lines.is_empty() {
        NO_LAB_FRAMES_NOTE.to_string()
    } else {
        lines.iter().map(|line| format!("    {line}\n")).collect()
    }
}

/// Formats the location of a panic and its callers in the lab's code, one per line. If neither is
/// known, the result is a note that says so.
pub(super) fn format_panic_backtrace(
    backtrace: &Backtrace,
    location: Option<&Location<'_>>,
) -> String {
    let location = location.map(|at| SourceLine {
        file: source_files::display_path(Path::new(at.file())),
        line: at.line(),
        function: String::new(),
    });
    let test = ipc::request().map_or("", |request| &request.test);
    format_panic_frames(&symbolized_frames(backtrace), location, test)
}

/// Formats the frames of a panic in all crates, if `RUST_BACKTRACE` asks for them. As in std, the
/// frames that raise the panic and start the thread are left out unless its value is `full`.
pub(super) fn format_requested_backtrace(backtrace: &Backtrace) -> String {
    let Some(style) = std::env::var_os("RUST_BACKTRACE").filter(|style| style != "0") else {
        return String::new();
    };
    let mut frames = symbolized_frames(backtrace);
    if style != "full" {
        let find = |frames: &[sim::Frame], marker: &str| {
            let mut frames = frames.iter();
            frames.position(|frame| frame.function.contains(marker))
        };
        if let Some(position) = find(&frames, "__rust_end_short_backtrace") {
            frames.drain(..=position);
        }
        if let Some(position) = find(&frames, "__rust_begin_short_backtrace") {
            frames.truncate(position);
        }
    }
    let mut text = "stack backtrace:\n".to_string();
    for (number, frame) in frames.iter().enumerate() {
        let file = source_files::display_path(&frame.file);
        // Only the end of a path in std or in another package means anything to the reader.
        let (_, short_file) = file.rsplit_once("/library/").unwrap_or(("", &file));
        let function = function_display_name(&frame.function);
        let line = format!("{number:4}: {short_file}:{} {function}", frame.line);
        text += line.trim_end();
        text += "\n";
    }
    text
}

/// Formats the frames of a panic in the lab's code. `test` is the name of the running test.
fn format_panic_frames(frames: &[sim::Frame], location: Option<SourceLine>, test: &str) -> String {
    let mut lines = lab_source_lines(frames);
    if let Some(location) = location {
        // A function with `#[track_caller]` reports its caller's line, so skip that function.
        let is_location = |line: &SourceLine| line.file_and_line() == location.file_and_line();
        match lines.iter().position(is_location) {
            Some(position) => drop(lines.drain(..position)),
            None => lines.insert(0, location),
        }
    }
    if lines.is_empty() {
        return NO_LAB_FRAMES_NOTE.to_string();
    }
    // A shared test helper explains the problem in its message, and the bug is never in the helper.
    lines.retain(|line| !source_files::is_test_helper_file(&line.file));

    let mut text = String::new();
    let mut shown_functions = Vec::new();
    for line in lines {
        // A function and its closures have several frames. In a test, the innermost one is enough.
        let own_line = source_files::is_solution_file(&line.file).then_some(line.line);
        let function = (line.file.clone(), line.enclosing_function(), own_line);
        if function.1.is_some() && shown_functions.contains(&function) {
            continue;
        }
        // Of the callers in the lab's tests, only the running test is of interest. Another test can
        // appear here, because the compiler merges functions with identical code.
        let is_test = function.1.as_deref() == Some(test);
        if !text.is_empty() && source_files::is_lab_test_file(&line.file) && !is_test {
            continue;
        }
        // Every handler is called by labrpc, and the hunt's own calls explain nothing either.
        let is_tool = line.file.starts_with("labrpc/src/") || line.file.starts_with("tools/hunt/");
        if !text.is_empty() && is_tool {
            continue;
        }
        let label = if text.is_empty() { "at" } else { "called from" };
        text += &format!("  {label} {}\n", line.describe());
        shown_functions.push(function);
    }
    text
}

fn lab_source_lines(frames: &[sim::Frame]) -> Vec<SourceLine> {
    frames.iter().filter_map(SourceLine::from_frame).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(file: &str, line: u32, function: &str) -> sim::Frame {
        sim::Frame {
            file: source_files::workspace_dir().unwrap().join(file),
            line,
            function: function.to_string(),
        }
    }

    #[test]
    fn function_that_takes_a_closure_keeps_its_name() {
        for (name, expected) in [
            ("retry<(), client::put::{closure_env#0}>", "retry"),
            ("{closure#0}<u8>", ""),
            ("raft::raft::impl$3::start::closure$0", ""),
            ("Clerk<T>::put::{{closure}}", ""),
        ] {
            assert_eq!(function_display_name(name), expected);
        }
    }

    #[test]
    fn panic_backtrace_has_every_line_of_the_solution() {
        let frames = [7, 8, 8, 9].map(|line| frame("raft/src/raft.rs", line, "get"));
        assert_eq!(format_panic_frames(&frames, None, "").lines().count(), 3);
    }

    #[test]
    fn panic_backtrace_omits_shared_test_helpers() {
        let files = [
            "raft/tests/config.rs",
            "raft/src/raft.rs",
            "raft/tests/test_test.rs",
        ];
        let frames = files.map(|file| frame(file, 7, "test_f"));
        assert_eq!(
            format_panic_frames(&frames, None, "test_f"),
            "  at raft/src/raft.rs:7 in test_f\n  called from raft/tests/test_test.rs:7 in test_f\n"
        );
        assert_eq!(format_panic_frames(&frames[..1], None, "test_f"), "");
        assert_eq!(
            format_panic_frames(&frames, None, "test_other"),
            "  at raft/src/raft.rs:7 in test_f\n"
        );
    }
}
