//! Long texts, shortened.

/// How many bytes of a text's beginning are kept.
const HEAD: usize = 24;

/// How many bytes of a text's end are kept.
const TAIL: usize = 56;

/// A text in quotes. A long text is shortened to its beginning and its end.
pub fn excerpt(text: &str) -> String {
    behind("", text)
}

/// `first`, and then the excerpt of a text.
pub(crate) fn behind(first: &str, text: &str) -> String {
    const OTHER_PARTS: usize = 32;
    let bytes = text.len();
    let mut told = String::with_capacity(first.len() + bytes.min(HEAD + TAIL) + OTHER_PARTS);
    told.push_str(first);
    if bytes <= HEAD + TAIL {
        quote(text, &mut told);
        return told;
    }
    // A character that does not fit wholly into the head or into the tail is left out.
    let is_boundary = |at: &usize| text.is_char_boundary(*at);
    let head = (0..=HEAD).rev().find(is_boundary).unwrap_or(0);
    let tail = (bytes - TAIL..bytes).find(is_boundary).unwrap_or(bytes);
    quote(&text[..head], &mut told);
    told.push_str(" ... ");
    quote(&text[tail..], &mut told);
    told + &format!(" ({bytes} bytes)")
}

/// Adds a text as `{:?}` writes it. The result of each get is quoted, and few need an escape.
fn quote(text: &str, told: &mut String) {
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
    match text.bytes().all(is_plain) {
        true => told.extend(["\"", text, "\""]),
        false => told.push_str(&format!("{text:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_quoted_as_rust_does_it() {
        for text in ('\0'..'\u{200}').map(|c| format!("a{c}b")) {
            assert_eq!(excerpt(&text), format!("{text:?}"));
        }
        let (head, tail) = ("h".repeat(HEAD), "\n".repeat(TAIL));
        assert_eq!(
            excerpt(&format!("{head}left out{tail}")),
            format!("{head:?} ... {tail:?} (88 bytes)")
        );
    }
}
