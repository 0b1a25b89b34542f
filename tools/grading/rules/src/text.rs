//! Makes text of the bytes of a source file.

use std::fmt;

/// Why the bytes of a file are no text that the compiler takes. Displays as what follows the file's name in a sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotText {
    /// The line of the first byte that is not UTF-8, from 1 on.
    Line(usize),
    /// It is UTF-16 text, which some editors of Windows write.
    Utf16,
    /// Its lines end with a carriage return alone: the compiler sees a single line.
    OneLine,
}

impl fmt::Display for NotText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotText::Line(line) => write!(f, "is not UTF-8 text (line {line}); save it as UTF-8"),
            NotText::Utf16 => f.write_str("is UTF-16 text, which Rust does not read; save it as UTF-8"),
            NotText::OneLine => {
                f.write_str("has line ends of old Macs (CR alone), which Rust does not know; save it with line ends of Unix (LF)")
            }
        }
    }
}

impl std::error::Error for NotText {}

/// The text of a source file, without the mark that some editors put before it (BOM).
///
/// # Errors
/// If the compiler could not read it.
pub fn decode(mut bytes: Vec<u8>) -> Result<String, NotText> {
    if bytes.starts_with(b"\xef\xbb\xbf") {
        bytes.drain(..3);
    }
    // UTF-16 text begins with a mark of its own. Without it, every other byte of ASCII text is 0.
    if bytes.starts_with(b"\xff\xfe")
        || bytes.starts_with(b"\xfe\xff")
        || bytes.iter().take(2).any(|b| *b == 0)
    {
        return Err(NotText::Utf16);
    }
    let text = String::from_utf8(bytes).map_err(|e| {
        let good = &e.as_bytes()[..e.utf8_error().valid_up_to()];
        NotText::Line(1 + good.iter().filter(|b| **b == b'\n').count())
    })?;
    if text.contains('\r') && !text.contains('\n') {
        Err(NotText::OneLine)
    } else {
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_as_the_compiler_reads_it() {
        let text = "// été\r\nfn f() {}\r\n";
        assert_eq!(decode(text.into()).as_deref(), Ok(text));
        assert_eq!(
            decode(format!("\u{feff}{text}").into()).as_deref(),
            Ok(text)
        );
        assert_eq!(decode(Vec::new()).as_deref(), Ok(""));
    }

    #[test]
    fn what_the_compiler_cannot_read_is_refused_with_its_cause() {
        assert_eq!(
            decode(b"//\n// \xe9t\xe9\n".to_vec()),
            Err(NotText::Line(2))
        );
        let units = |text: &str| text.encode_utf16().collect::<Vec<u16>>();
        for text in ["\u{feff}// a\n", "// a\n"] {
            let little = units(text).into_iter().flat_map(u16::to_le_bytes).collect();
            let big = units(text).into_iter().flat_map(u16::to_be_bytes).collect();
            assert_eq!(
                [decode(little), decode(big)],
                [Err(NotText::Utf16), Err(NotText::Utf16)]
            );
        }
        assert_eq!(decode(b"// a\rfn f() {}\r".to_vec()), Err(NotText::OneLine));
    }
}
