//! Formats the warnings of the tests that passed, whose other output `make next` hides.

use harness::{TestWarning, wrap_message};

/// Returns each warning with the tests that gave it. Warnings that differ only in their numbers,
/// such as those about the same leaked threads, are shown once.
pub fn format_warnings(warnings: &[TestWarning]) -> String {
    let mut groups: Vec<Vec<&TestWarning>> = Vec::new();
    for warning in warnings {
        match groups
            .iter_mut()
            .find(|group| differ_only_in_numbers(group[0], warning))
        {
            Some(group) => group.push(warning),
            None => groups.push(vec![warning]),
        }
    }
    let mut text = String::new();
    for group in groups {
        let mut tests: Vec<&str> = group.iter().map(|warning| warning.test.as_str()).collect();
        tests.dedup();
        text += &wrap_message(&format!("warning: {}\n", group[0].text.trim_end()));
        text += &wrap_message(&format!("  note: from {}\n", tests.join(", ")));
        if !group[0].replay_command.is_empty() {
            text += &format!("  To replay it, run:\n    {}\n", group[0].replay_command);
        }
        text += "\n";
    }
    text
}

/// Returns the start of the first warning, or "" if there is none. More would bury a failure.
pub fn format_first_warning(warnings: &[TestWarning]) -> String {
    let Some(first) = warnings.first() else {
        return String::new();
    };
    let headline = first.text.lines().next().unwrap_or_default();
    let mut text = wrap_message(&format!("warning: in {}, {headline}\n", first.test));
    if !first.replay_command.is_empty() {
        text += &format!("  {}\n", first.replay_command);
    }
    text
}

/// Returns a line for the summary that points to the warnings, or "" if there are none.
pub fn warning_reminder(warnings: &[TestWarning]) -> String {
    let mut tests: Vec<&str> = warnings
        .iter()
        .map(|warning| warning.test.as_str())
        .collect();
    tests.dedup();
    match tests[..] {
        [] => String::new(),
        [test] => format!("note: {test} passed with a warning (see above)\n"),
        _ => format!(
            "note: {} tests passed with warnings (see above)\n",
            tests.len()
        ),
    }
}

fn differ_only_in_numbers(a: &TestWarning, b: &TestWarning) -> bool {
    let without_digits = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
    without_digits(&a.text) == without_digits(&b.text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_warning_is_shown_once_with_its_tests() {
        let warning = |test: &str, text: &str| TestWarning {
            test: test.to_string(),
            text: text.to_string(),
            replay_command: format!("replay {test}"),
        };
        let warnings = [
            warning("a", "3 threads leaked\n  ticker"),
            warning("a", "term changed"),
            warning("b", "15 threads leaked\n  ticker"),
            warning("c", "3 threads leaked\n  applier"),
        ];
        let expected = "\
warning: 3 threads leaked
  ticker
  note: from a, b
  To replay it, run:
    replay a

warning: term changed
  note: from a
  To replay it, run:
    replay a

warning: 3 threads leaked
  applier
  note: from c
  To replay it, run:
    replay c

";
        assert_eq!(format_warnings(&warnings), expected);
        assert_eq!(
            warning_reminder(&warnings),
            "note: 3 tests passed with warnings (see above)\n"
        );
        assert_eq!(warning_reminder(&[]), "");
    }
}
