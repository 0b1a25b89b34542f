//! Text that a student's code printed, or that a compiler printed about it.
//!
//! It is shown with a bar in front of each line, cut to a size, and without control characters: no line of it can be
//! taken for one of the grader's. Long lines are not wrapped.

/// How many bytes are shown of a failed test's output, and of the reason why it failed.
const SHOWN: usize = 4000;

/// How many characters are shown of a line in the table.
const SHOWN_LINE: usize = 400;

/// The text with a bar in front of each line.
pub fn quoted(text: &str) -> String {
    shown(text)
        .lines()
        .fold(String::new(), |all, line| all + "    | " + line + "\n")
}

/// As [`quoted`], without the bars: for a place where nothing else stands.
pub fn shown(text: &str) -> String {
    shortened(text, SHOWN)
}

/// The beginning and the end of a text, at most about `size` bytes in all, without control characters.
pub fn shortened(text: &str, size: usize) -> String {
    let text = clean(text);
    if text.len() <= size {
        return text;
    }
    let head = char_boundary(&text, size / 4);
    let tail = char_boundary(&text, text.len() - size * 3 / 4);
    format!(
        "{}\n[the middle is left out]\n{}",
        &text[..head],
        &text[tail..]
    )
}

/// The first line of a text, cut to a size. If the second one says why, this is the second one here too.
pub fn first_line(text: &str) -> String {
    let mut lines = text.trim_start().lines().map(|line| {
        let line = clean(line);
        match line.char_indices().nth(SHOWN_LINE) {
            Some((end, _)) => format!("{} ...", &line[..end]),
            None => line,
        }
    });
    let first = lines.next().unwrap_or_default();
    match lines.next() {
        Some(why) if why.starts_with(harness::WHY) => format!("{first}\n{why}"),
        _ => first,
    }
}

/// The text with a blank for each control character.
pub fn replace_control_chars(text: &str) -> String {
    text.replace(is_control, " ")
}

/// The text on one line, as HTML and XML have it.
pub fn escape_html(text: &str) -> String {
    replace_control_chars(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
}

/// Whether a character moves the cursor, changes the order or the lines in which others are shown, or makes a page or a workbook unreadable.
fn is_control(c: char) -> bool {
    let turns_text = matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    c.is_control() || turns_text || matches!(c, '\u{fffe}' | '\u{ffff}')
}

/// The last place at or before `index` where the text can be cut (`str::floor_char_boundary` needs Rust 1.91).
fn char_boundary(text: &str, index: usize) -> usize {
    (0..=index)
        .rev()
        .find(|i| text.is_char_boundary(*i))
        .unwrap_or(0)
}

fn clean(text: &str) -> String {
    text.chars()
        .map(|c| {
            if is_control(c) && c != '\n' && c != '\t' {
                '\u{fffd}'
            } else {
                c
            }
        })
        .collect()
}

/// Adds to a test's output, whose size has no bound: the middle of a long one is dropped.
pub fn push(output: &mut Vec<u8>, text: &[u8]) {
    output.extend_from_slice(text);
    // Moving the end takes time, so this waits until there is much to drop.
    if output.len() > 64 * SHOWN {
        output.drain(SHOWN..output.len() - SHOWN);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_text_cannot_be_taken_for_ours() {
        let text = quoted("{\"scores\": {}}\r\n\n{\"scores\": {}}");
        assert!(
            text.lines().all(|line| line.starts_with("    | ")),
            "{text}"
        );
        assert!(!text.contains('\r'));
        assert_eq!(
            first_line("a\u{202e}b\u{2028}c\nmore"),
            "a\u{fffd}b\u{fffd}c"
        );
        assert_eq!(
            first_line("it hung\nWhy: it waits\nmore"),
            "it hung\nWhy: it waits"
        );
        assert!(quoted(&"\u{e9}\n".repeat(100_000)).len() < 4 * SHOWN);
    }

    #[test]
    fn the_beginning_and_the_end_of_any_output_are_shown() {
        let mut output = Vec::new();
        push(&mut output, b"begin\n");
        (0..100_000).for_each(|_| push(&mut output, b"tick tick tick\n"));
        push(&mut output, b"end\n");
        assert!(output.len() <= 64 * SHOWN);
        let text = shown(&String::from_utf8(output).unwrap());
        assert!(
            text.starts_with("begin\n") && text.ends_with("end\n") && text.len() < 2 * SHOWN,
            "{text}"
        );
        assert!(text.contains("[the middle is left out]"));
    }
}
