//! RESP, the Redis protocol (<https://redis.io/docs/latest/develop/reference/protocol-spec/>).
//!
//! Clients send requests and receive a [`Reply`]. Servers send each other plain arrays of byte
//! strings, so both can use the same port. Malformed input is an error of the kind `InvalidData`.

mod inline;
mod reply;

pub(crate) use reply::{Protocol, Reply};
use std::io::{self, BufRead, ErrorKind, Read, Write};

/// The maximum number of strings in an array.
const MAX_ARRAY_LENGTH: i64 = 1 << 16;

/// The maximum length of a string. A snapshot travels as one string.
const MAX_STRING_BYTES: i64 = 1 << 30;

/// The maximum length of a line, such as an inline command.
const MAX_LINE_BYTES: u64 = 64 << 10;

/// The most memory that is allocated for a string before its bytes arrive. A client could otherwise
/// exhaust the memory just by announcing a large length.
const MAX_PREALLOCATED_BYTES: usize = 64 << 10;

/// One request from a client.
#[derive(Debug, PartialEq)]
pub(crate) enum Request {
    /// A command's name and arguments. There is at least one word.
    Words(Vec<Vec<u8>>),
    /// A command that exceeded the size limit. It was read to its end and discarded.
    TooLarge,
}

/// Creates the error for input that violates a protocol.
pub(crate) fn protocol_error(message: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message.into())
}

/// Reads a client's next request, which is an array or an inline command. Skips empty lines and
/// empty arrays, as Redis does.
pub(crate) fn read_request(stream: &mut impl BufRead, max_bytes: usize) -> io::Result<Request> {
    loop {
        let line = read_line(stream)?;
        let words = if line.starts_with(b"*") {
            read_elements(stream, &line, max_bytes)?
        } else {
            let words = inline::split_words(&line);
            Some(words.ok_or_else(|| protocol_error("unbalanced quotes in request"))?)
        };
        match words {
            None => return Ok(Request::TooLarge),
            Some(words) if words.is_empty() => {}
            Some(words) => return Ok(Request::Words(words)),
        }
    }
}

/// Reads an array whose strings total at most `max_bytes`.
pub(crate) fn read_array(stream: &mut impl BufRead, max_bytes: usize) -> io::Result<Vec<Vec<u8>>> {
    let header = read_line(stream)?;
    read_elements(stream, &header, max_bytes)?
        .ok_or_else(|| protocol_error(format!("a message has more than {max_bytes} bytes")))
}

/// Writes an array of strings with a single call, so that a short one fits in one packet.
pub(crate) fn write_array(mut stream: impl Write, strings: &[&[u8]]) -> io::Result<()> {
    let mut message = format!("*{}\r\n", strings.len()).into_bytes();
    for string in strings {
        reply::encode_string(&mut message, string);
    }
    stream.write_all(&message)
}

/// Reads the strings of the array whose first line is `header`.
///
/// Returns `None` if they total more than `max_bytes`. They are still read and discarded, because a
/// client does not read the error reply until it has sent the whole request.
fn read_elements(
    stream: &mut impl BufRead,
    header: &[u8],
    max_bytes: usize,
) -> io::Result<Option<Vec<Vec<u8>>>> {
    let count = parse_length(header, b'*')
        .filter(|count| *count <= MAX_ARRAY_LENGTH)
        .ok_or_else(|| protocol_error("invalid multibulk length"))?;
    let mut strings = Vec::new();
    let mut total_bytes: usize = 0;
    for _ in 0..count {
        let length = parse_length(&read_line(stream)?, b'$')
            .filter(|length| (0..=MAX_STRING_BYTES).contains(length))
            .ok_or_else(|| protocol_error("invalid bulk length"))? as usize;
        total_bytes = total_bytes.saturating_add(length);
        let mut body = stream.take(length as u64);
        if total_bytes <= max_bytes {
            let mut string = Vec::with_capacity(length.min(MAX_PREALLOCATED_BYTES));
            body.read_to_end(&mut string)?;
            strings.push(string);
        } else {
            io::copy(&mut body, &mut io::sink())?;
        }
        // This also detects a stream that ended in the middle of the string.
        let mut terminator = [0; 2];
        stream.read_exact(&mut terminator)?;
        if terminator != *b"\r\n" {
            return Err(protocol_error("a string is longer than its stated length"));
        }
    }
    Ok((total_bytes <= max_bytes).then_some(strings))
}

/// Reads a line, including its terminator.
fn read_line(stream: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    stream.take(MAX_LINE_BYTES).read_until(b'\n', &mut line)?;
    if line.ends_with(b"\n") {
        Ok(line)
    } else if line.len() as u64 == MAX_LINE_BYTES {
        let message = format!("an inline command may have at most {MAX_LINE_BYTES} bytes");
        Err(protocol_error(message))
    } else {
        Err(ErrorKind::UnexpectedEof.into())
    }
}

/// Parses a line such as `$5\r\n`, whose first byte must be `marker`.
fn parse_length(line: &[u8], marker: u8) -> Option<i64> {
    let digits = line.strip_prefix(&[marker])?.strip_suffix(b"\r\n")?;
    if digits.starts_with(b"+") {
        return None;
    }
    str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(words: &[&str]) -> Request {
        Request::Words(words.iter().map(|word| word.as_bytes().to_vec()).collect())
    }

    #[test]
    fn a_truncated_request_is_never_returned() {
        let message = b"*2\r\n$3\r\nGET\r\n$6\r\na\r\n*1x\r\n";
        let request = read_request(&mut &message[..], 9).unwrap();
        assert_eq!(request, words(&["GET", "a\r\n*1x"]));
        for end in 0..message.len() {
            let error = read_request(&mut &message[..end], 9).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::UnexpectedEof, "{end} bytes");
        }
    }

    #[test]
    fn empty_lines_and_empty_arrays_are_skipped() {
        let mut stream = &b"\r\n  \n*0\r\n*-1\r\nGET  x\n"[..];
        assert_eq!(read_request(&mut stream, 9).unwrap(), words(&["GET", "x"]));
    }

    #[test]
    fn the_request_after_an_oversized_one_is_read() {
        let mut stream = &b"*2\r\n$5\r\n01234\r\n$5\r\n56789\r\nPING\r\n"[..];
        assert_eq!(read_request(&mut stream, 9).unwrap(), Request::TooLarge);
        assert_eq!(read_request(&mut stream, 9).unwrap(), words(&["PING"]));
    }

    #[test]
    fn malformed_requests_are_protocol_errors() {
        for request in [
            "*3000000000\r\n",
            "*+1\r\n",
            "*1\r\nfoo\r\n",
            "*1\r\n$-1\r\n",
            "*1\r\n$99999999999999999999\r\n",
            "*1\r\n$1\r\nabc",
            "SET \"x\r\n",
            &"x".repeat(70_000),
        ] {
            let error = read_request(&mut request.as_bytes(), 9).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidData, "{request:?}");
        }
    }
}
