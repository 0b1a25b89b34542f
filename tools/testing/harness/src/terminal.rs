//! Texts in the width of a terminal.

use crate::environment::variable;
use rustix::termios::tcgetwinsize;
use std::io::IsTerminal;
use std::os::fd::AsFd;
use textwrap::{Options, WordSplitter};

/// The text as a terminal shows it well: no word is broken, and a failure has a colour. As it is if `to` is no terminal.
pub fn format_for_terminal(text: &str, to: impl AsFd) -> String {
    if !to.as_fd().is_terminal() {
        return text.to_string();
    }
    let width = width(to);
    let lines = text.split_inclusive('\n').map(|line| wrapped(line, width));
    let text: String = lines.collect();
    let has_colours =
        variable("NO_COLOR").is_none() && variable("TERM").is_some_and(|name| name != "dumb");
    if has_colours {
        text.replace("... FAILED after", "... \x1b[31mFAILED\x1b[0m after")
    } else {
        text
    }
}

/// How many columns a terminal has.
pub(crate) fn width(terminal: impl AsFd) -> usize {
    let columns = tcgetwinsize(terminal).map_or(0, |size| usize::from(size.ws_col));
    if columns == 0 { 80 } else { columns }
}

/// A line in parts that are no longer than `width`, if words allow it. Commands stay whole, to be copied.
fn wrapped(line: &str, width: usize) -> String {
    if line.chars().count() <= width
        || ["make ", "LAB_SIM=", "log: ", "picture: "]
            .iter()
            .any(|word| line.trim_start().starts_with(word))
    {
        return line.to_string();
    }
    let begin = line.len() - line.trim_start().len();
    // The text of an event stands behind its number and its time.
    let is_event = line
        .trim_start()
        .split_once(". ")
        .is_some_and(|(number, _)| number.parse::<u32>().is_ok());
    let indent = " ".repeat(if is_event {
        line.find(" s  ").map_or(begin, |at| at + 4)
    } else {
        begin + 2
    });
    let options = Options::new(width)
        .subsequent_indent(&indent)
        .break_words(false);
    textwrap::fill(line, options.word_splitter(WordSplitter::NoHyphenation))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_broken_between_words_and_a_command_is_not() {
        let event = "   3.    0.3577 s  server 2 votes for server 1, which asks for it\n";
        let parts = "   3.    0.3577 s  server 2 votes for\n                   server 1, which\n                   asks for it\n";
        assert_eq!(wrapped(event, 38), parts);
        let command = "  make debug TEST=test_figure8_2c SEED=17 AT=9.2006 SERVER=3\n";
        assert_eq!(wrapped(command, 20), command);
    }
}
