//! Shows lines in columns: one for the time, and one for each server. A text that is too long for its column continues
//! in the next row. If the columns would be too narrow to read, all texts share one wide column, and a digit before the
//! text says which server it is: the further right, the higher its number.

use lines::{LogLine, State, Who};
use textwrap::{Options, WordSplitter};

/// A line of the input.
pub enum Line {
    Log(LogLine),
    /// A further line of the text of the log line before it.
    Continued(String),
    /// Anything else.
    Other(String),
}

impl Line {
    pub fn parse(line: &str) -> Line {
        match lines::continuation(line) {
            Some(text) => Line::Continued(text.to_string()),
            None => match LogLine::parse(line) {
                Some(LogLine {
                    who: Who::Server(MOST_SERVERS..),
                    ..
                })
                | None => Line::Other(line.to_string()),
                Some(line) => Line::Log(line),
            },
        }
    }
}

/// More servers than any log has. A line of a server with a larger number is none of a log.
const MOST_SERVERS: usize = 100;

/// The width of the column of times.
const TIME: usize = 11;

/// The least width of a server's column. If there is not enough room, all servers share one column.
const NARROWEST: usize = 14;

/// The text between columns.
const GAP: &str = " ";

/// The servers' colours, as ANSI codes. All are easy to read on a dark and on a light background.
const COLOURS: [u8; 7] = [36, 33, 35, 32, 34, 31, 96];

#[derive(Clone, Copy)]
pub struct Style {
    pub width: usize,
    pub colours: bool,
}

pub struct View {
    style: Style,
    /// The number of each column's server.
    columns: Vec<usize>,
    /// Whether every server gets a column. Otherwise only the chosen servers have one.
    all: bool,
    /// Whether the columns' names must be shown before the next row.
    unnamed: bool,
    /// The column of the last log line. None: a line without a column.
    last: Option<usize>,
}

impl View {
    /// Shows the servers in `wanted`. If it is empty, shows all servers, at first in `columns` columns.
    pub fn new(style: Style, wanted: &[usize], columns: usize) -> View {
        let all = wanted.is_empty();
        let columns = if all {
            (0..columns).collect()
        } else {
            wanted.to_vec()
        };
        View {
            style,
            columns,
            all,
            unnamed: true,
            last: None,
        }
    }

    /// The rows of a line. Empty if its server is not wanted.
    pub fn show(&mut self, line: &Line) -> String {
        match line {
            Line::Other(text) => format!("{}\n", self.painted(text, 1)),
            Line::Continued(text) => match self.last {
                Some(column) => self.rows("", column, text),
                None => format!("{:TIME$}{GAP}{text}\n", ""),
            },
            Line::Log(log) => self.log(log),
        }
    }

    fn log(
        &mut self,
        LogLine {
            at,
            who,
            state,
            topic,
            text,
            ..
        }: &LogLine,
    ) -> String {
        let at = format!("{:.3}", at.as_secs_f64() * 1e3);
        let Who::Server(server) = *who else {
            self.last = None;
            let text = self.painted(&format!("{who} - {topic}: {text}"), 2);
            return format!("{at:>TIME$}{GAP}{text}\n");
        };
        if self.all && server >= self.columns.len() {
            self.columns = (0..=server).collect();
            self.unnamed = true;
        }
        let Some(column) = self.columns.iter().position(|one| *one == server) else {
            return String::new();
        };
        let mut rows = if std::mem::take(&mut self.unnamed) {
            self.names()
        } else {
            String::new()
        };
        self.last = Some(column);
        let text = without_name(text, server);
        let state = state.map_or(String::new(), |state: State| format!("{state} "));
        rows += &self.rows(&at, column, &format!("{state}{topic}: {text}"));
        rows
    }

    fn names(&self) -> String {
        let Some(wide) = self.wide() else {
            let digits: String = (0..self.columns.len())
                .map(|column| self.digit(column))
                .collect();
            return format!("{:>TIME$}{GAP}{digits}\n", "ms");
        };
        let names = self.columns.iter().enumerate();
        let names = names.map(|(column, server)| {
            let name = format!("{:wide$}", format!("server {server}"));
            format!("{GAP}{}", self.painted(&name, self.colour(column)))
        });
        format!("{:>TIME$}{}\n", "ms", names.collect::<String>().trim_end())
    }

    fn rows(&self, at: &str, column: usize, text: &str) -> String {
        let columns = self.columns.len();
        let (wide, indent) = match self.wide() {
            Some(wide) => (wide, " ".repeat(column * (wide + GAP.len()))),
            None => {
                let room = self
                    .style
                    .width
                    .saturating_sub(TIME + 2 * GAP.len() + columns);
                let [before, after] = [column, columns - column - 1].map(|count| " ".repeat(count));
                (
                    room.max(NARROWEST),
                    format!("{before}{}{after}{GAP}", self.digit(column)),
                )
            }
        };
        let room = Options::new(wide).word_splitter(WordSplitter::NoHyphenation);
        let mut rows = String::new();
        for (i, piece) in textwrap::wrap(text, room).iter().enumerate() {
            let at = if i == 0 { at } else { "" };
            rows += &format!(
                "{at:>TIME$}{GAP}{indent}{}\n",
                self.painted(piece, self.colour(column))
            );
        }
        rows
    }

    /// The width of a server's column. None: the servers share one column.
    fn wide(&self) -> Option<usize> {
        let columns = self.columns.len().max(1);
        let room = self.style.width.saturating_sub(TIME + columns * GAP.len());
        Some(room / columns).filter(|wide| *wide >= NARROWEST)
    }

    /// The last digit of a column's server.
    fn digit(&self, column: usize) -> String {
        self.painted(
            &(self.columns[column] % 10).to_string(),
            self.colour(column),
        )
    }

    fn colour(&self, column: usize) -> u8 {
        COLOURS[self.columns[column] % COLOURS.len()]
    }

    fn painted(&self, text: &str, colour: u8) -> String {
        if self.style.colours && !text.is_empty() {
            format!("\x1b[{colour}m{text}\x1b[0m")
        } else {
            text.to_string()
        }
    }
}

/// The text of a line without a "server 2: " at its beginning, behind its level: its column names the server already.
fn without_name(text: &str, server: usize) -> String {
    let name = format!("server {server}");
    let rest = |level: &&str| {
        text.strip_prefix(level)?
            .strip_prefix(&name)?
            .strip_prefix([':', ','])
    };
    let levels = ["", "WARN: ", "ERROR: "].into_iter();
    let shortened = levels
        .filter_map(|level| Some(format!("{level}{}", rest(&level)?.trim_start())))
        .next();
    shortened.unwrap_or(text.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(style: Style, servers: &[usize], columns: usize, log: &str) -> String {
        let mut view = View::new(style, servers, columns);
        log.lines()
            .map(|line| view.show(&Line::parse(line)))
            .collect()
    }

    const PLAIN: Style = Style {
        width: 75,
        colours: false,
    };

    const LOG: &str = "\
Test (2A): initial election ...
   317.426 S1  F0   RequestVote    server 1, term 1: votes for 0
   322.401 S0  L1   ticker         server 0, term 1: leader of all the others that there are
             | and of more
   323.000 C   -    client         asks
";

    #[test]
    fn a_server_has_a_column() {
        assert_eq!(
            shown(PLAIN, &[], 3, LOG),
            "\
Test (2A): initial election ...
         ms server 0             server 1             server 2
    317.426                      F0 RequestVote: term
                                 1: votes for 0
    322.401 L1 ticker: term 1:
            leader of all the
            others that there
            are
            and of more
    323.000 C - client: asks
"
        );
    }

    #[test]
    fn columns_grow_while_nobody_knows_how_many_there_are() {
        let text = shown(PLAIN, &[], 1, LOG);
        assert_eq!(text.matches("server 0").count(), 1, "{text}");
        let late = "     1.000 S0  -    a b\n     2.000 S4  -    a b\n";
        let text = shown(
            Style {
                width: 120,
                ..PLAIN
            },
            &[],
            1,
            late,
        );
        assert_eq!(text.matches("server 0").count(), 2, "{text}");
        assert!(text.contains("server 4"), "{text}");
        let next = "     1.000 S0  -    a b\n     2.000 S1  -    a b\n";
        assert!(shown(PLAIN, &[], 1, next).contains("server 1"));
    }

    #[test]
    fn a_server_that_cannot_be_gets_no_column() {
        let log = "     1.000 S4000000000  -    a b\n     2.000 S1  -    a b\n";
        let text = shown(PLAIN, &[], 1, log);
        assert!(
            text.starts_with("     1.000 S4000000000  -    a b\n") && text.contains("server 1"),
            "{text}"
        );
    }

    #[test]
    fn many_servers_share_a_column_in_a_narrow_terminal() {
        let log = "\
     1.500 S6  F0   RequestVote    server 6, term 1: votes for server 0, which has all that this server has
     2.000 S0  L1   ticker         leads
";
        let text = shown(
            Style {
                width: 80,
                colours: false,
            },
            &[],
            7,
            log,
        );
        let rows = [
            "         ms 0123456",
            "      1.500       6 F0 RequestVote: term 1: votes for server 0, which has all",
            "                  6 that this server has",
            "      2.000 0       L1 ticker: leads",
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), rows);
    }
}
