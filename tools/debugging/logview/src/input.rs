//! Decodes the input, which may be UTF-8 or UTF-16, and classifies its lines.

use lines::{LogLine, LogSource};
use std::io::{self, BufRead, ErrorKind};

/// The limit on server numbers. A line whose server number is at least this large is not treated as
/// a log message, because no test has that many servers and each server would need a column.
const MAX_SERVERS: usize = 100;

const BYTE_ORDER_MARK: char = '\u{feff}';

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
        if let Some(text) = lines::strip_continuation_prefix(line) {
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

/// Converts two bytes to a UTF-16 code unit, in either little-endian or big-endian order.
type Utf16UnitDecoder = fn([u8; 2]) -> u16;

/// Returns an iterator over the parsed lines of `input`.
pub fn read_lines(mut input: impl BufRead) -> impl Iterator<Item = io::Result<InputLine>> {
    // PowerShell's `>` operator writes UTF-16 with a byte order mark.
    let utf16_decoder: Option<Utf16UnitDecoder> = match input.fill_buf() {
        Ok([0xff, 0xfe, ..]) => Some(u16::from_le_bytes),
        Ok([0xfe, 0xff, ..]) => Some(u16::from_be_bytes),
        _ => None,
    };
    std::iter::from_fn(move || {
        let line = match utf16_decoder {
            Some(decode_unit) => read_utf16_line(&mut input, decode_unit),
            None => read_utf8_line(&mut input),
        };
        match line {
            Ok(line) if line.is_empty() => None,
            Ok(line) => {
                let text = line
                    .trim_start_matches(BYTE_ORDER_MARK)
                    .trim_end_matches('\n');
                Some(Ok(InputLine::parse(text)))
            }
            Err(error) => Some(Err(error)),
        }
    })
}

/// Reads one line, including its newline. Returns an empty string at the end of the input.
fn read_utf8_line(input: &mut impl BufRead) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.read_until(b'\n', &mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// Reads one line, including its newline. Returns an empty string at the end of the input.
fn read_utf16_line(input: &mut impl BufRead, decode_unit: Utf16UnitDecoder) -> io::Result<String> {
    let mut units = Vec::new();
    let mut bytes = [0; 2];
    while units.last() != Some(&u16::from(b'\n')) {
        match input.read_exact(&mut bytes) {
            Ok(()) => units.push(decode_unit(bytes)),
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => break,
            Err(error) => return Err(error),
        }
    }
    Ok(String::from_utf16_lossy(&units))
}
