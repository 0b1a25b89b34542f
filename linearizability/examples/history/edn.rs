//! Helper functions for reading EDN, the Clojure data format in which Jepsen stores histories.

use clojure_reader::edn::{Edn, read};
use clojure_reader::error::Code;

/// One entry of a history file.
pub struct Entry<'a> {
    /// The entry's location for error messages, such as "line 3".
    pub location: String,
    pub value: Edn<'a>,
}

/// Parses `text` and returns one entry for each top-level EDN value. A top-level list or vector
/// yields one entry for each of its items instead.
pub fn read_entries(text: &str) -> Result<Vec<Entry<'_>>, String> {
    let mut entries = Vec::new();
    let mut unread = text;
    loop {
        let consumed = &text[..text.len() - unread.len()];
        // Converts a line number within `unread` to one within `text`. Both count from 1.
        let absolute_line = |line: usize| consumed.lines().count().max(1) + line - 1;
        let (value, rest) = match read(unread) {
            Ok(value_and_rest) => value_and_rest,
            // Only whitespace and comments are left.
            Err(e) if e.code == Code::UnexpectedEOF && e.line.is_none() => return Ok(entries),
            Err(e) => {
                let line = absolute_line(e.line.unwrap_or(1));
                return Err(format!("line {line}: invalid EDN: {:?}", e.code));
            }
        };
        match strip_tags(value) {
            Edn::Vector(ref mut items) | Edn::List(ref mut items) => {
                for (index, item) in std::mem::take(items).into_iter().enumerate() {
                    entries.push(Entry {
                        location: format!("item {} of the list", index + 1),
                        value: strip_tags(item),
                    });
                }
            }
            value => {
                let leading_whitespace = &unread[..unread.len() - unread.trim_start().len()];
                let line = absolute_line(1 + leading_whitespace.matches('\n').count());
                entries.push(Entry {
                    location: format!("line {line}"),
                    value,
                });
            }
        }
        unread = rest;
    }
}

/// Parses a single EDN value and prints it in canonical form, so that it can be compared with the
/// values in a history.
pub fn normalize_value(text: &str) -> Result<String, String> {
    match read(text) {
        Ok((value, rest)) if rest.trim().is_empty() => Ok(value.to_string()),
        _ => Err("expected a single EDN value, such as 0 or nil".to_string()),
    }
}

/// Removes any tags, such as `#jepsen.history.Op`, from a value.
fn strip_tags(mut value: Edn<'_>) -> Edn<'_> {
    while let Edn::Tagged(_, inner) = &mut value {
        value = std::mem::replace(inner, Edn::Nil);
    }
    value
}

/// Looks up `name` in a map whose keys may be keywords, symbols or strings. Returns `nil` if the
/// key is missing or `map` is not a map.
pub fn get_field<'a, 'e>(map: &'a Edn<'e>, name: &str) -> &'a Edn<'e> {
    static NIL_VALUE: Edn<'static> = Edn::Nil;
    let Edn::Map(fields) = map else {
        return &NIL_VALUE;
    };
    fields
        .iter()
        .find(|(key, _)| name_or_empty(key) == name)
        .map_or(&NIL_VALUE, |(_, value)| value)
}

/// Returns the text of a keyword, symbol or string, and an empty string for any other value.
pub fn name_or_empty<'a>(value: &'a Edn<'_>) -> &'a str {
    match value {
        Edn::Key(name) | Edn::Symbol(name) | Edn::Str(name) => name,
        _ => "",
    }
}

/// Returns the two items of a list or vector that has exactly two.
pub fn as_pair<'a, 'e>(value: &'a Edn<'e>) -> Option<(&'a Edn<'e>, &'a Edn<'e>)> {
    match value {
        Edn::Vector(items) | Edn::List(items) if items.len() == 2 => Some((&items[0], &items[1])),
        _ => None,
    }
}
