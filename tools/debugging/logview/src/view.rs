//! Lays out log messages in columns: one for the time and one for each server.
//!
//! Long messages wrap within their column. If the columns would be too narrow to read, the view
//! uses a compact layout instead. All messages then share one wide column, and each is preceded by
//! its server's number, indented according to that number.

use crate::input::InputLine;
use line_formats::{LogLine, LogSource};
use textwrap::WordSplitter;

const TIME_COLUMN_WIDTH: usize = 11;

/// If a server's column would be narrower than this, the compact layout is used.
const MIN_COLUMN_WIDTH: usize = 14;

const COLUMN_SEPARATOR: &str = " ";

/// The ANSI color code for each server. All are legible on both dark and light backgrounds.
const SERVER_COLORS: [u8; 7] = [36, 33, 35, 32, 34, 31, 96];
const ANSI_BOLD: u8 = 1;
const ANSI_DIM: u8 = 2;

/// The width of the output, and whether it is colored.
#[derive(Clone, Copy)]
pub struct OutputStyle {
    /// The total width in characters.
    pub width: usize,
    pub use_color: bool,
}

/// Renders input lines, one at a time, as the rows of a table with one column per server.
pub struct ColumnView {
    style: OutputStyle,
    /// The server that each column shows.
    column_servers: Vec<usize>,
    /// Whether to add columns as new servers appear. This is false if the user chose the servers.
    shows_all_servers: bool,
    /// Whether the column headers must be printed before the next row.
    needs_header: bool,
    /// The column of the most recent log message, or `None` if it did not come from a server.
    last_column: Option<usize>,
}

impl ColumnView {
    /// Creates a view of the `selected_servers`. If that list is empty, the view shows all servers,
    /// starting with `server_count` columns.
    pub fn new(style: OutputStyle, selected_servers: &[usize], server_count: usize) -> ColumnView {
        let shows_all_servers = selected_servers.is_empty();
        let column_servers = if shows_all_servers {
            (0..server_count).collect()
        } else {
            selected_servers.to_vec()
        };
        ColumnView {
            style,
            column_servers,
            shows_all_servers,
            needs_header: true,
            last_column: None,
        }
    }

    /// Returns the output rows for `line`. The result is empty for a log message from a server that
    /// is not selected.
    pub fn render(&mut self, line: &InputLine) -> String {
        match line {
            InputLine::Log(log) => self.render_log_line(log),
            InputLine::Continuation(text) => match self.last_column {
                Some(column) => self.render_in_column("", column, text),
                None => format_row("", text),
            },
            InputLine::Other(text) => format!("{}\n", self.colorize(text, ANSI_BOLD)),
        }
    }

    fn render_log_line(&mut self, log: &LogLine) -> String {
        let time = format!("{:.3}", log.at.as_secs_f64() * 1e3);
        let LogSource::Server(server) = log.who else {
            self.last_column = None;
            let text = format!("{} - {}: {}", log.who, log.topic, log.text);
            return format_row(&time, &self.colorize(&text, ANSI_DIM));
        };
        if self.shows_all_servers && server >= self.column_servers.len() {
            self.column_servers = (0..=server).collect();
            self.needs_header = true;
        }
        let Some(column) = self
            .column_servers
            .iter()
            .position(|shown| *shown == server)
        else {
            return String::new();
        };
        let mut rows = String::new();
        if self.needs_header {
            rows += &self.render_header();
            self.needs_header = false;
        }
        self.last_column = Some(column);
        let state = log.state.map_or(String::new(), |state| format!("{state} "));
        let message = strip_server_prefix(&log.text, server);
        rows += &self.render_in_column(&time, column, &format!("{state}{}: {message}", log.topic));
        rows
    }

    fn render_header(&self) -> String {
        let Some(width) = self.column_width() else {
            let digits: String = (0..self.column_servers.len())
                .map(|column| self.server_digit(column))
                .collect();
            return format_row("ms", &digits);
        };
        let mut titles = Vec::new();
        for (column, server) in self.column_servers.iter().enumerate() {
            let title = format!("{:width$}", format!("server {server}"));
            titles.push(self.colorize(&title, self.column_color(column)));
        }
        format_row("ms", titles.join(COLUMN_SEPARATOR).trim_end())
    }

    /// Wraps `text` to fit in `column`, and returns the resulting rows. Only the first row shows
    /// the time.
    fn render_in_column(&self, time: &str, column: usize, text: &str) -> String {
        let (width, indent) = match self.column_width() {
            Some(width) => (width, " ".repeat(column * (width + COLUMN_SEPARATOR.len()))),
            None => (
                self.compact_text_width(),
                self.compact_server_marker(column),
            ),
        };
        let options = textwrap::Options::new(width).word_splitter(WordSplitter::NoHyphenation);
        let mut rows = String::new();
        for (i, piece) in textwrap::wrap(text, options).iter().enumerate() {
            let time = if i == 0 { time } else { "" };
            let piece = self.colorize(piece, self.column_color(column));
            rows += &format_row(time, &format!("{indent}{piece}"));
        }
        rows
    }

    /// Returns the width of each server's column, or `None` if the compact layout is needed.
    fn column_width(&self) -> Option<usize> {
        let column_count = self.column_servers.len().max(1);
        let overhead = TIME_COLUMN_WIDTH + column_count * COLUMN_SEPARATOR.len();
        let width = self.style.width.saturating_sub(overhead) / column_count;
        (width >= MIN_COLUMN_WIDTH).then_some(width)
    }

    /// Returns the width of the column that all messages share in the compact layout.
    fn compact_text_width(&self) -> usize {
        let overhead = TIME_COLUMN_WIDTH + 2 * COLUMN_SEPARATOR.len() + self.column_servers.len();
        self.style
            .width
            .saturating_sub(overhead)
            .max(MIN_COLUMN_WIDTH)
    }

    /// Returns the prefix that identifies a row's server in the compact layout.
    fn compact_server_marker(&self, column: usize) -> String {
        let before = " ".repeat(column);
        let after = " ".repeat(self.column_servers.len() - column - 1);
        format!(
            "{before}{}{after}{COLUMN_SEPARATOR}",
            self.server_digit(column)
        )
    }

    /// Returns a one-digit label for the server that `column` shows, in that server's color. The
    /// label is the last digit of the server's number.
    fn server_digit(&self, column: usize) -> String {
        let digit = self.column_servers[column] % 10;
        self.colorize(&digit.to_string(), self.column_color(column))
    }

    fn column_color(&self, column: usize) -> u8 {
        SERVER_COLORS[self.column_servers[column] % SERVER_COLORS.len()]
    }

    fn colorize(&self, text: &str, ansi_code: u8) -> String {
        if self.style.use_color && !text.is_empty() {
            format!("\x1b[{ansi_code}m{text}\x1b[0m")
        } else {
            text.to_string()
        }
    }
}

/// Returns one line of output, with `time` in the time column and `text` after it.
fn format_row(time: &str, text: &str) -> String {
    format!("{time:>TIME_COLUMN_WIDTH$}{COLUMN_SEPARATOR}{text}\n")
}

/// Removes a prefix such as "server 2:" from a message, because the column already identifies the
/// server. A log level in front of the prefix is kept.
fn strip_server_prefix(message: &str, server: usize) -> String {
    let name = format!("server {server}");
    for level in ["", "WARN: ", "ERROR: "] {
        if let Some(rest) = message.strip_prefix(level)
            && let Some(rest) = rest.strip_prefix(&name)
            && let Some(rest) = rest.strip_prefix([':', ','])
        {
            return format!("{level}{}", rest.trim_start());
        }
    }
    message.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Renders `log` without color, showing all servers and starting with `server_count` columns.
    fn render_log(width: usize, server_count: usize, log: &str) -> String {
        let style = OutputStyle {
            width,
            use_color: false,
        };
        let mut view = ColumnView::new(style, &[], server_count);
        log.lines()
            .map(|line| view.render(&InputLine::parse(line)))
            .collect()
    }

    const SAMPLE_LOG: &str = "\
Test (2A): initial election ...
   317.426 S1  F0   RequestVote    server 1, term 1: votes for 0
   322.401 S0  L1   ticker         server 0, term 1: elected leader with the votes of a majority
             | second line
   323.000 C   -    client         sends a get
";

    #[test]
    fn each_server_has_its_own_column() {
        assert_eq!(
            render_log(75, 3, SAMPLE_LOG),
            "\
Test (2A): initial election ...
         ms server 0             server 1             server 2
    317.426                      F0 RequestVote: term
                                 1: votes for 0
    322.401 L1 ticker: term 1:
            elected leader with
            the votes of a
            majority
            second line
    323.000 C - client: sends a get
"
        );
    }

    #[test]
    fn columns_are_added_as_new_servers_appear() {
        let output = render_log(75, 1, SAMPLE_LOG);
        assert_eq!(output.matches("server 0").count(), 1, "{output}");

        // The header is repeated when a column is added.
        let output = render_log(120, 1, "     1.000 S0  -    a b\n     2.000 S4  -    a b\n");
        assert_eq!(output.matches("server 0").count(), 2, "{output}");
        assert!(output.contains("server 4"), "{output}");

        let output = render_log(75, 1, "     1.000 S0  -    a b\n     2.000 S1  -    a b\n");
        assert!(output.contains("server 1"), "{output}");
    }

    #[test]
    fn an_implausible_server_number_gets_no_column() {
        let log = "     1.000 S4000000000  -    a b\n     2.000 S1  -    a b\n";
        let output = render_log(75, 1, log);
        assert!(
            output.starts_with("     1.000 S4000000000  -    a b\n"),
            "{output}"
        );
        assert!(output.contains("server 1"), "{output}");
    }

    #[test]
    fn servers_share_one_column_in_a_narrow_terminal() {
        let log = "\
     1.500 S6  F0   RequestVote    server 6, term 1: votes for server 0, whose log is \
     at least as up-to-date
     2.000 S0  L1   ticker         elected
";
        let expected_rows = [
            "         ms 0123456",
            "      1.500       6 F0 RequestVote: term 1: votes for server 0, whose log is at",
            "                  6 least as up-to-date",
            "      2.000 0       L1 ticker: elected",
        ];
        let output = render_log(80, 7, log);
        assert_eq!(output.lines().collect::<Vec<_>>(), expected_rows);
    }
}
