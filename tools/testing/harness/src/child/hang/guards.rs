//! Reads the source code to find the lock guards that a thread has in scope.
//!
//! Only the simulator knows who holds a lock, and only for `parking_lot`. Otherwise this is the
//! best evidence. It only matches braces, and misses a guard that is not in a plain variable.

use crate::child::source_files::{is_lab_test_file, workspace_dir};
use crate::child::thread_status::ThreadStatus;

/// A variable with a lock guard, such as `state` after `let state = self.state.lock();`.
pub(super) struct Guard {
    pub(super) file: String,
    /// The line that took the lock.
    pub(super) line: usize,
    /// The lock's expression, such as `self.state`.
    pub(super) lock: String,
}

/// Returns the guards in all frames of a thread, innermost first. `holds_lock` is whether it holds
/// a `parking_lot` lock, if the simulator knows.
pub(super) fn find_guards(status: &ThreadStatus, holds_lock: Option<bool>) -> Vec<Guard> {
    let mut guards = Vec::new();
    let mut callee = None;
    for frame in status.lines() {
        if !is_lab_test_file(&frame.file)
            && let Some(workspace) = workspace_dir()
            && let Ok(source) = std::fs::read_to_string(workspace.join(&frame.file))
        {
            let line = frame.line as usize;
            let mut found = find_guards_at(&source, line, frame.function.is_empty(), callee);
            callee = (frame.enclosing_function()).filter(|name| takes_no_guard(&source, name));
            if holds_lock == Some(false) && source.contains("parking_lot") {
                // Only std's locks return a `Result`.
                let is_unwrapped = |code: &str| code.contains(").");
                found.retain(|(line, _)| source.lines().nth(line - 1).is_some_and(is_unwrapped));
            }
            guards.extend(found.into_iter().map(|(line, lock)| Guard {
                file: frame.file.clone(),
                line,
                lock: lock.to_string(),
            }));
        }
    }
    guards
}

/// Whether the function `name` has no guard among its parameters, and so cannot release a lock.
fn takes_no_guard(source: &str, name: &str) -> bool {
    let definition = source.split_once(&format!("fn {name}("));
    let signature = definition.and_then(|(_, rest)| rest.split('{').next());
    signature.is_some_and(|signature| !signature.contains("Guard"))
}

/// Returns the line and the lock of each guard that is in scope at `line_number`.
///
/// The search goes upward through the enclosing blocks, to the start of the function or closure. A
/// guard does not count if a later line may have moved it, as `drop(state)` does. Nor does it count
/// if the current statement passes it on, as to `MutexGuard::unlocked` or a condition variable.
/// `callee` is the function that the statement has called, if that can only borrow the data.
fn find_guards_at(
    source: &str,
    line_number: usize,
    is_in_closure: bool,
    callee: Option<String>,
) -> Vec<(usize, &str)> {
    let lines = Vec::from_iter(source.lines().take(line_number));
    let Some((target, earlier)) = lines.split_last() else {
        return Vec::new();
    };
    let mut guards = Vec::new();
    // A closure of one line has no guards of its own.
    let has_closure = ["move |", "(|", ", |", "  |"].map(|start| target.contains(start));
    if is_in_closure && has_closure.contains(&true) {
        return guards;
    }
    let mut statement = String::new();
    for line in source.lines().skip(earlier.len()) {
        statement += strip_comment(line).trim();
        if !statement.ends_with(['(', ',']) {
            break;
        }
    }
    if let Some(start) = callee.and_then(|name| statement.find(&format!("{name}("))) {
        statement.truncate(start);
    }
    // The number of blocks around the current line that end before the target.
    let mut depth = 0;
    for (index, line) in earlier.iter().enumerate().rev() {
        let code = strip_comment(line).trim();
        let mut opens_block = false;
        for c in code.chars().rev() {
            match c {
                '}' => depth += 1,
                '{' if depth > 0 => depth -= 1,
                '{' => opens_block = true,
                _ => {}
            }
        }
        if depth > 0 {
            continue;
        }
        let is_function = code.split(' ').any(|word| word == "fn");
        if is_function || (opens_block && opens_closure(code)) {
            break;
        }
        if let Some((variable, lock)) = parse_binding(code)
            && !lines[index + 1..].iter().any(|l| may_move(l, variable))
            && !may_move(&statement.replace("&mut ", ""), variable)
        {
            guards.push((index + 1, lock));
        }
    }
    guards
}

fn strip_comment(line: &str) -> &str {
    line.split_once("//").map_or(line, |(code, _)| code)
}

fn opens_closure(code: &str) -> bool {
    code.ends_with("| {") || code.contains("| -> ")
}

/// Returns `state` and `self.state` for `let mut state = self.state.lock().unwrap();`.
fn parse_binding(code: &str) -> Option<(&str, &str)> {
    let (pattern, value) = code.strip_suffix(';')?.split_once(" = ")?;
    let variable = pattern.split(':').next()?.rsplit(' ').next()?;
    let value = value.trim_start_matches("&mut ").trim_start_matches('&');
    let (lock, rest) = [".lock()", ".write()", ".read()"]
        .iter()
        .find_map(|call| value.split_once(call))?;
    let is_guard = matches!(rest, "" | ".unwrap()")
        || (rest.starts_with(".expect(") && rest.matches(')').count() == 1 && rest.ends_with(')'));
    let is_path = lock.chars().all(|c| is_in_name(c) || ".[]".contains(c));
    let is_variable = variable != "_" && variable.chars().all(is_in_name);
    (is_guard && is_path && is_variable).then_some((variable, lock))
}

/// Whether `line` has `variable` by itself, and not as in `state.term` or `&mut state`.
fn may_move(line: &str, variable: &str) -> bool {
    let code = strip_comment(line);
    code.match_indices(variable).any(|(start, _)| {
        let before = &code[..start];
        let after = code[start + variable.len()..].trim_start();
        let is_borrowed = before.ends_with("&mut ") || before.ends_with(['&', '*']);
        let is_part = before.ends_with(|c| is_in_name(c) || c == '.');
        !is_borrowed && !is_part && after.starts_with([')', ',', ';'])
    })
}

fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_guard_that_is_still_in_scope_counts() {
        // The thread is at the last line, or at the line that ends with an opening parenthesis.
        // A broken bar stands for a line break.
        let cases = [
            ("let mut s = self.a.lock();¦s.x = 1;¦wait();", "self.a"),
            ("let s = a.lock().unwrap();¦if x {¦    wait(&s);", "a"),
            ("let s = a.lock();¦f(&mut s);¦wait(&mut s.log);", "a"),
            ("let s = a.lock();¦let t = b.lock();¦cv.wait(&mut s);", "b"),
            ("let s = a.lock();¦self.helper(&mut s);", "a"),
            ("let s = a.lock();¦unlocked(&mut s, || helper());", ""),
            ("let s = a.lock();¦unlocked(¦    &mut s,¦    f,¦);", ""),
            ("let s = a.read();¦let t = b.lock();¦wait();", "b a"),
            ("let s = a.lock();¦drop(s);¦s = b.lock();¦wait();", "b"),
            ("let s = a.lock(); // drop(s)¦f(x.s);¦wait();", "a"),
            ("let s = a.lock();¦wait().map(|x| x.y)", "a"),
            ("    let s = a.lock();¦if x {¦return;¦}¦wait();", "a"),
            ("let s = a.lock();", ""),
            ("let s = a.lock();¦drop(s);¦wait();", ""),
            ("let s = a.lock();¦self.finish(s, 1);¦wait();", ""),
            ("let _ = a.lock();¦wait();", ""),
            ("let s = a.lock().term;¦wait();", ""),
            ("let s = *a.lock();¦wait();", ""),
            ("{¦    let s = a.lock();¦}¦wait();", ""),
            ("if x {¦    let s = a.lock();¦} else {¦    wait();", ""),
            ("let s = a.lock();¦go(name, move || {¦    wait();", ""),
            ("let s = a.lock();¦go(name, move || wait());", ""),
            ("let s = a.lock();¦fn inner() {¦    wait();", ""),
        ];
        for (source, expected) in cases {
            let source = source.replace('¦', "\n");
            let call = source.lines().position(|line| line.ends_with('('));
            let line = call.map_or(source.lines().count(), |index| index + 1);
            let callee = Some("helper".to_string());
            let guards = find_guards_at(&source, line, source.contains("move"), callee);
            let locks = Vec::from_iter(guards.into_iter().map(|(_, lock)| lock));
            assert_eq!(locks.join(" "), expected, "{source}");
        }
    }
}
