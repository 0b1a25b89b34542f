//! Inline commands, which are lines such as `SET x "a b"` that people type into `nc` or `telnet`.

/// Splits a line at whitespace, except inside quotes. Returns `None` if a quote is not closed, or
/// if text directly follows a closing quote.
pub(super) fn split_words(line: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut words = Vec::new();
    let mut rest = line.trim_ascii();
    while !rest.is_empty() {
        words.push(take_word(&mut rest)?);
        rest = rest.trim_ascii_start();
    }
    Some(words)
}

fn take_word(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let mut word = Vec::new();
    while let Some(&byte) = rest.split_off_first() {
        match byte {
            b'"' | b'\'' => {
                take_quoted(rest, byte, &mut word)?;
                let is_at_end = rest.first().is_none_or(u8::is_ascii_whitespace);
                return is_at_end.then_some(word);
            }
            _ if byte.is_ascii_whitespace() => break,
            _ => word.push(byte),
        }
    }
    Some(word)
}

/// Appends the text up to the closing `quote` to `word`. Double quotes allow the usual backslash
/// escapes, and single quotes allow only `\'`.
fn take_quoted(rest: &mut &[u8], quote: u8, word: &mut Vec<u8>) -> Option<()> {
    loop {
        match *rest.split_off_first()? {
            b'\\' if quote == b'"' || rest.first() == Some(&quote) => word.push(take_escape(rest)?),
            byte if byte == quote => return Some(()),
            byte => word.push(byte),
        }
    }
}

/// Decodes the escape that follows a backslash.
fn take_escape(rest: &mut &[u8]) -> Option<u8> {
    if let [b'x', high, low, after @ ..] = *rest
        && let Some(high) = char::from(*high).to_digit(16)
        && let Some(low) = char::from(*low).to_digit(16)
    {
        *rest = after;
        return Some((high * 16 + low) as u8);
    }
    Some(match *rest.split_off_first()? {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'a' => 0x07,
        b'b' => 0x08,
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use super::split_words;

    #[test]
    fn quotes_and_escapes_work_as_in_redis() {
        let words = split_words(br#" set  "a b\n\x41\"" 'c\'\n' "" "#).unwrap();
        assert_eq!(words, [&b"set"[..], b"a b\nA\"", b"c'\\n", b""]);
        assert_eq!(split_words(br#"set "a"b"#), None);
        assert_eq!(split_words(b"set 'a"), None);
    }
}
