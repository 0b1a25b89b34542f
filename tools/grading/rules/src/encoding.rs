//! Decodes the bytes of a source file, and explains encodings that the compiler cannot read.

use std::fmt;

const UTF8_BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The reason why the compiler cannot read a file. Its message is meant to follow the file's name,
/// as in "raft.rs is not UTF-8 text".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EncodingError {
    /// The file is not valid UTF-8. The number is the first line that has an invalid byte. Lines
    /// are numbered from 1.
    Line(usize),
    /// The file is UTF-16, which some Windows editors produce.
    Utf16,
    /// The file's lines end with a bare carriage return, so the compiler sees only one line.
    OneLine,
}

impl fmt::Display for EncodingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EncodingError::Line(line) => {
                write!(f, "is not UTF-8 text (line {line}); save it as UTF-8")
            }
            EncodingError::Utf16 => {
                f.write_str("is UTF-16 text, which Rust cannot read; save it as UTF-8")
            }
            EncodingError::OneLine => f.write_str(
                "has CR line endings, which Rust does not recognize; save it with LF line endings",
            ),
        }
    }
}

impl std::error::Error for EncodingError {}

/// Converts the bytes of a source file to text, removing any byte order mark.
///
/// # Errors
/// Fails if the compiler would be unable to read the file.
pub fn decode_source(mut bytes: Vec<u8>) -> Result<String, EncodingError> {
    if bytes.starts_with(UTF8_BYTE_ORDER_MARK) {
        bytes.drain(..UTF8_BYTE_ORDER_MARK.len());
    }
    // UTF-16 starts with its own byte order mark, or with an ASCII character that has a zero byte.
    let has_utf16_mark = bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff");
    if has_utf16_mark || bytes.iter().take(2).any(|byte| *byte == 0) {
        return Err(EncodingError::Utf16);
    }
    let text = String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let newlines = valid.iter().filter(|byte| **byte == b'\n').count();
        EncodingError::Line(newlines + 1)
    })?;
    if text.contains('\r') && !text.contains('\n') {
        return Err(EncodingError::OneLine);
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf8_is_decoded_without_its_byte_order_mark() {
        let text = "// été\r\nfn f() {}\r\n";
        assert_eq!(decode_source(text.into()).as_deref(), Ok(text));
        assert_eq!(
            decode_source(format!("\u{feff}{text}").into()).as_deref(),
            Ok(text)
        );
        assert_eq!(decode_source(Vec::new()).as_deref(), Ok(""));
    }

    #[test]
    fn unreadable_encodings_are_identified() {
        assert_eq!(
            decode_source(b"//\n// \xe9t\xe9\n".to_vec()),
            Err(EncodingError::Line(2))
        );
        let units = |text: &str| text.encode_utf16().collect::<Vec<u16>>();
        for text in ["\u{feff}// a\n", "// a\n"] {
            let little = units(text).into_iter().flat_map(u16::to_le_bytes).collect();
            let big = units(text).into_iter().flat_map(u16::to_be_bytes).collect();
            assert_eq!(
                [decode_source(little), decode_source(big)],
                [Err(EncodingError::Utf16), Err(EncodingError::Utf16)]
            );
        }
        assert_eq!(
            decode_source(b"// a\rfn f() {}\r".to_vec()),
            Err(EncodingError::OneLine)
        );
    }
}
