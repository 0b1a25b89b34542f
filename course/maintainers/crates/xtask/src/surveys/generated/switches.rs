//! Puts all mutations of a file into one source text, so that one build serves for every mutant.
//!
//! Each mutated line becomes a `match` on the number in [`SELECTOR_VARIABLE`]. Every line keeps its
//! number and its function, so a failure shows the same places as with the mutation alone.

use super::mutations::{Mutation, SourceFile};

/// The environment variable that selects a mutation. Without it, the code behaves as the original.
pub const SELECTOR_VARIABLE: &str = "GENERATED_MUTANT";

/// Returns the text of `file`, with a switch for each of `mutations` that belongs to it. A
/// mutation's number is its position in that list.
pub fn add_switches(file: &SourceFile, mutations: &[Mutation<'_>]) -> String {
    let mut text = String::new();
    for (position, line) in file.lines().enumerate() {
        let mut variants = Vec::new();
        for (number, mutation) in mutations.iter().enumerate() {
            if mutation.file.path == file.path && mutation.position == position {
                variants.push((number, &*mutation.new_code));
            }
        }
        text += &switch_line(line, &variants);
        text.push('\n');
    }
    // A shared cache would need an atomic operation, at which the hunt could preempt the thread.
    text + &format!(
        "thread_local! {{ static MUTANT: Option<usize> = \
         std::env::var({SELECTOR_VARIABLE:?}).ok().and_then(|text| text.parse().ok()); }}\n"
    )
}

fn switch_line(line: &str, variants: &[(usize, &str)]) -> String {
    if variants.is_empty() {
        return line.to_string();
    }
    let code = line.trim_start();
    let indent = &line[..line.len() - code.len()];
    let (prefix, suffix) = split_off_syntax(code);
    let arm = |code: &str| format!("{{ {} }}", &code[prefix.len()..code.len() - suffix.len()]);
    let mut arms = String::new();
    for (number, variant) in variants {
        arms += &format!("Some({number}) => {} ", arm(variant));
    }
    let original = arm(code);
    format!("{indent}{prefix}match MUTANT.with(|n| *n) {{ {arms}_ => {original} }}{suffix}")
}

/// Returns the text before and after the expression or statement in a line of code.
fn split_off_syntax(code: &str) -> (&str, &str) {
    let through = |token: &str| code.find(token).map(|start| &code[..start + token.len()]);
    let (prefix, suffix) = if code.ends_with(" {") {
        (through("if ").or(through("while ")), " {")
    } else if code.starts_with("let ") {
        (through(" = "), ";")
    } else if code.ends_with(',') {
        (through(" => ").or(through(": ")), ",")
    } else if code.contains("(|") && code.ends_with(')') {
        // Each closure has a type of its own, so the switch must be inside it.
        (through("| "), ")")
    } else {
        (None, "")
    };
    (prefix.unwrap_or_default(), suffix)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_switch_replaces_the_expression_or_statement_of_its_line() {
        for (line, variant, expected) in [
            ("  if a {", "if true {", "  if ?{ true } _ => { a } } {"),
            (
                "let x = a + 1;",
                "let x = a;",
                "let x = ?{ a } _ => { a + 1 } };",
            ),
            ("x: true,", "x: false,", "x: ?{ false } _ => { true } },"),
            ("f(|x| x + 1)", "f(|x| x)", "f(|x| ?{ x } _ => { x + 1 } })"),
            ("run();", "", "?{  } _ => { run(); } }"),
        ] {
            let expected = expected.replace('?', "match MUTANT.with(|n| *n) { Some(7) => ");
            assert_eq!(switch_line(line, &[(7, variant)]), expected);
        }
    }
}
