//! Decodes the input, which may be UTF-8 or UTF-16, and classifies its lines.

use encoding_rs_io::DecodeReaderBytes;
use line_formats::{LogLine, LogSource};
use std::io::{self, BufRead, BufReader};

/// The limit on server numbers. A line whose server number is at least this large is not treated as
/// a log message, because no test has that many servers and each server would need a column.
const MAX_SERVERS: usize = 100;

/// One parsed line of input.
pub enum InputLine {
    /// The first line of a log message.
    Log(LogLine),
    /// A later line of a multi-line log message.
    Continuation(String),
    /// Any other output, such as the test's result.
    Other(String),
}

impl InputLine {
    pub fn parse(line: &str) -> InputLine {
        if let Some(text) = line_formats::strip_continuation_prefix(line) {
            return InputLine::Continuation(text.to_string());
        }
        match LogLine::parse(line) {
            Some(log) if !matches!(log.who, LogSource::Server(MAX_SERVERS..)) => {
                InputLine::Log(log)
            }
            _ => InputLine::Other(line.to_string()),
        }
    }
}

/// Returns an iterator over the parsed lines of `input`, which may end in LF, CRLF or CR.
pub fn read_lines(input: impl BufRead) -> impl Iterator<Item = io::Result<InputLine>> {
    // PowerShell's `>` operator writes UTF-16 with a byte order mark.
    let lines = BufReader::new(DecodeReaderBytes::new(input)).split(b'\n');
    lines.flat_map(|bytes| match bytes {
        Ok(bytes) => {
            let text = String::from_utf8_lossy(&bytes);
            let lines = text.trim_end_matches('\r').split('\r');
            lines.map(|line| Ok(InputLine::parse(line))).collect()
        }
        Err(error) => vec![Err(error)],
    })
}
