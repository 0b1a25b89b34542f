//! Reduces the lines that a traced replay ran to a short list of the student's functions.

use super::backtraces::SourceLine;
use super::source_files;
use super::traced_replay::TracedLine;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The number of functions that are listed. A student reads them all.
const MAX_LISTED_FUNCTIONS: usize = 5;

/// A function is listed only if this many of its lines ran. That leaves out getters. It also leaves
/// out short closures, whose lines may be wrong because the compiler merges identical ones.
const MIN_EXECUTED_LINES: usize = 2;

/// The definition of a function.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Function {
    file: String,
    line: usize,
    name: String,
}

/// A line in the body of a function.
struct Line {
    function: Function,
    number: u32,
    /// Whether the traced code belongs to a function that this line calls.
    is_inlined_call: bool,
}

/// The lines of one function that ran.
#[derive(Default)]
struct Execution {
    lines: BTreeSet<u32>,
    /// The lines that ran while their thread held a lock, and so could use a server's state.
    locked_lines: BTreeSet<u32>,
    /// The position of the function's last line in the trace.
    last_position: usize,
}

/// Lists the functions in `folder` that did the most in `trace`, each as in "count_vote
/// (raft.rs:419)". The first is the one in which the most lines ran under a lock.
pub(super) fn list_functions(trace: &[TracedLine], folder: &str) -> Vec<String> {
    let mut resolved = BTreeMap::new();
    let mut executions: BTreeMap<Function, Execution> = BTreeMap::new();
    for (position, traced) in trace.iter().enumerate() {
        let lines = resolved
            .entry(traced.offset)
            .or_insert_with(|| resolve(traced.offset));
        for line in lines {
            let execution = executions.entry(line.function.clone()).or_default();
            execution.lines.insert(line.number);
            // The lock may have been taken after an inlined call began.
            if traced.is_locked && !line.is_inlined_call {
                execution.locked_lines.insert(line.number);
            }
            execution.last_position = position;
        }
    }
    executions.retain(|function, _| function.file.starts_with(folder));
    select_functions(executions).iter().map(describe).collect()
}

fn select_functions(executions: BTreeMap<Function, Execution>) -> Vec<Function> {
    let mut executions = Vec::from_iter(executions);
    executions.retain(|(_, execution)| execution.lines.len() >= MIN_EXECUTED_LINES);
    executions.sort_by_key(|(_, execution)| {
        Reverse((
            execution.locked_lines.len(),
            execution.lines.len(),
            execution.last_position,
        ))
    });
    executions.truncate(MAX_LISTED_FUNCTIONS);
    Vec::from_iter(executions.into_iter().map(|(function, _)| function))
}

/// Returns the line that the code at `offset` was compiled from, and the calls into which it was
/// inlined. Lines outside the body of a student's function are left out.
fn resolve(offset: usize) -> Vec<Line> {
    let mut lines = Vec::new();
    for (depth, frame) in sim::symbolize_offset(offset).iter().enumerate() {
        if let Some(source) = SourceLine::from_frame(frame)
            && let Some(function) = find_function(&source)
        {
            lines.push(Line {
                function,
                number: source.line,
                is_inlined_call: depth > 0,
            });
        }
    }
    lines
}

/// Returns the student's function whose body has this line.
fn find_function(source: &SourceLine) -> Option<Function> {
    if !source_files::is_server_or_clerk_file(&source.file) {
        return None;
    }
    let (name, line) = source_files::read_enclosing_definition(&source.file, source.line)?;
    // The definition is found by its indentation, so the debug information must confirm it.
    let is_confirmed = source.enclosing_function().as_ref() == Some(&name);
    let file = source.file.clone();
    is_confirmed.then_some(Function { file, line, name })
}

fn describe(function: &Function) -> String {
    let file_name = function.file.rsplit('/').next().unwrap_or_default();
    format!("{} ({file_name}:{})", function.name, function.line)
}
