//! Decodes the log entries in an AppendEntries request.
//!
//! In Lab 2, a command is an encoded integer. In Lab 3, only the student's service knows its type,
//! so it is summarized by the strings found in its bytes, such as a key and a value.

use crate::analysis::raft_rpc::SentEntry;
use record::{Field, Outline, Scalar, Token};
use std::mem::discriminant;

/// Iterates over the positions of those fields of a message that are not inside a list.
pub(crate) fn positions_outside_lists(outline: &Outline) -> impl Iterator<Item = usize> + Clone {
    outline.tokens.iter().filter_map(|token| match token {
        Token::Scalar(position) => Some(*position),
        _ => None,
    })
}

/// Returns a request's fields up to the end of its first list.
pub(crate) fn through_first_list(outline: &Outline) -> &[Field] {
    let mut outside_lists = positions_outside_lists(outline);
    outside_lists.find(|position| matches!(outline.fields[*position].value, Scalar::Length(_)));
    &outline.fields[..outside_lists.next().unwrap_or(outline.fields.len())]
}

/// Returns the name of a request's first list, and the fields of its elements. `fields` must come
/// from [`through_first_list`].
fn first_list(fields: &[Field]) -> (&'static str, &[Field]) {
    let is_list = |field: &Field| matches!(field.value, Scalar::Length(_));
    let Some(position) = fields.iter().position(is_list) else {
        return ("", &[]);
    };
    (fields[position].name, &fields[position + 1..])
}

/// Iterates over the fields of each element of a request's first list.
pub(crate) fn split_entries(fields: &[Field]) -> impl Iterator<Item = &[Field]> {
    let (_, list_fields) = first_list(fields);
    // The fields are flattened. A new entry starts wherever the list's first field appears again.
    let signature = |field: &Field| (field.name, field.depth, discriminant(&field.value));
    list_fields.chunk_by(move |_, next| signature(next) != signature(&list_fields[0]))
}

/// Decodes the first list of a request as log entries. Their commands are left empty
/// unless `with_commands` is set.
pub(crate) fn decode_entries(fields: &[Field], with_commands: bool) -> Vec<SentEntry> {
    let (list_name, _) = first_list(fields);
    split_entries(fields)
        .map(|entry| SentEntry {
            term: find_entry_term(entry, list_name),
            command: if with_commands {
                summarize_command(entry)
            } else {
                String::new()
            },
            digest: digest_command(entry),
        })
        .collect()
}

/// Pairs each field of an entry with whether it is inside a list, as the bytes of a command are.
fn mark_list_elements(entry: &[Field]) -> impl Iterator<Item = (&Field, bool)> + Clone {
    entry.iter().scan(None, |list_depth, field| {
        let is_in_list = list_depth.is_some_and(|depth| depth < field.depth);
        if !is_in_list {
            *list_depth = matches!(field.value, Scalar::Length(_)).then_some(field.depth);
        }
        Some((field, is_in_list))
    })
}

/// Iterates over the integers of an entry that are not inside a list, each with its field's name.
fn named_integers(entry: &[Field]) -> impl Iterator<Item = (&'static str, u128)> + Clone {
    mark_list_elements(entry).filter_map(|(field, is_in_list)| match field.value {
        Scalar::Number(number) if !is_in_list => Some((field.name, number)),
        _ => None,
    })
}

/// Returns the integers of an entry that are not inside a list.
pub(super) fn integers_outside_lists(entry: &[Field]) -> Vec<u64> {
    let to_u64 = |(_, number)| u64::try_from(number).unwrap_or(u64::MAX);
    named_integers(entry).map(to_u64).collect()
}

/// Returns the term of an entry, which is an integer with "term" in its name or else the only
/// integer of a tuple. Tuple fields have no names, so they are reported under `list_name`.
fn find_entry_term(entry: &[Field], list_name: &str) -> Option<u64> {
    let mut integers = named_integers(entry);
    let mentions_term = |name: &str| {
        name.as_bytes()
            .windows(4)
            .any(|part| part.eq_ignore_ascii_case(b"term"))
    };
    if let Some((_, term)) = integers.clone().find(|(name, _)| mentions_term(name)) {
        return u64::try_from(term).ok();
    }
    match (integers.next(), integers.next()) {
        (Some((name, term)), None) if name == list_name => u64::try_from(term).ok(),
        _ => None,
    }
}

/// Returns an entry's command if it is an integer, and otherwise its strings, joined by spaces.
fn summarize_command(entry: &[Field]) -> String {
    let mut byte_strings = (0..entry.len()).filter_map(|start| leading_bytes(&entry[start..]));
    if let Some(integer) = byte_strings.find_map(|bytes| decode_integer(&bytes)) {
        return integer.to_string();
    }
    let mut strings = Vec::new();
    // A command of type `Vec<u8>` appears as one nested integer per byte.
    let mut loose_bytes = Vec::new();
    for (field, is_in_list) in mark_list_elements(entry) {
        match &field.value {
            Scalar::Number(_) if !is_in_list => {}
            Scalar::Number(number) => loose_bytes.extend(u8::try_from(*number)),
            Scalar::Text(text) => strings.push(text.clone()),
            Scalar::Bytes(bytes) => strings.extend(extract_strings(bytes)),
            Scalar::Bool(_) | Scalar::Length(_) => {}
        }
    }
    strings.extend(extract_strings(&loose_bytes));
    strings.join(" ")
}

/// Returns the digest of an entry's command, which is its first byte string.
fn digest_command(entry: &[Field]) -> Option<u64> {
    (0..entry.len()).find_map(|start| match &entry[start].value {
        Scalar::Bytes(bytes) => digest_encoded(bytes),
        _ => digest_encoded(&leading_bytes(&entry[start..])?),
    })
}

/// Returns the digest of an encoded value without its length prefix.
pub(super) fn digest_encoded(bytes: &[u8]) -> Option<u64> {
    without_length_prefix(bytes).map(record::digest)
}

/// Returns the bytes that an encoded value would have as part of a larger value.
pub(crate) fn without_length_prefix(bytes: &[u8]) -> Option<&[u8]> {
    // The length prefix ends with the first byte whose highest bit is clear.
    let prefix_end = bytes.iter().position(|byte| *byte < 0x80)?;
    Some(&bytes[prefix_end + 1..])
}

/// Returns the first byte string or list of bytes in `fields`.
pub(crate) fn first_bytes(fields: &[Field]) -> Option<Vec<u8>> {
    (0..fields.len()).find_map(|start| leading_bytes(&fields[start..]))
}

/// Returns the byte string or the list of bytes with which `fields` begins, if there is one.
fn leading_bytes(fields: &[Field]) -> Option<Vec<u8>> {
    let to_byte = |field: &Field| match field.value {
        Scalar::Number(number) => u8::try_from(number).ok(),
        _ => None,
    };
    match &fields.first()?.value {
        Scalar::Bytes(bytes) => Some(bytes.clone()),
        Scalar::Length(length) => fields.get(1..=*length)?.iter().map(to_byte).collect(),
        _ => None,
    }
}

/// Returns the integer whose encoding is exactly `bytes`, if there is one.
fn decode_integer(bytes: &[u8]) -> Option<i64> {
    let integer: i64 = labgob::decode(bytes).ok()?;
    (labgob::encode(&integer).ok()? == bytes).then_some(integer)
}

/// Finds the printable strings in a labgob-encoded value of unknown type.
///
/// A short string is preceded by its length in one byte. The bytes 251, 252 and 253 introduce an
/// integer of two, four and eight bytes, which is skipped.
fn extract_strings(mut bytes: &[u8]) -> Vec<String> {
    let mut strings = Vec::new();
    while let Some((&first, rest)) = bytes.split_first() {
        let mut consumed = 0;
        if (251..=253).contains(&first) {
            consumed = 2 << (first - 251);
        } else if let Some(text) = printable_prefix(rest, first)
            && let Some(&next) = text.first()
        {
            // The bytes 1 and 40 look like the string "(". But if 40 printable bytes follow, the 1
            // was an enum's tag, and the 40 is the length of a string.
            let is_enum_tag = next > first && printable_prefix(&rest[1..], next).is_some();
            if !is_enum_tag {
                strings.push(String::from_utf8_lossy(text).into_owned());
                consumed = text.len();
            }
        }
        bytes = rest.get(consumed..).unwrap_or_default();
    }
    strings
}

/// Returns the first `length` bytes if they exist and are all printable ASCII.
fn printable_prefix(bytes: &[u8], length: u8) -> Option<&[u8]> {
    let prefix = bytes.get(..usize::from(length))?;
    prefix
        .iter()
        .all(|byte| matches!(byte, b' '..=b'~'))
        .then_some(prefix)
}

#[cfg(test)]
mod tests {
    use super::*;
    use labgob::Describer;
    use record::DescriberExt;
    use serde::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    struct AppendArgs<E> {
        term: u64,
        log: Vec<E>,
        leader_commit: u64,
    }

    /// Encodes a request with these entries, and decodes the entries again.
    fn round_trip<E: Serialize + Deserialize<'static>>(log: Vec<E>) -> Vec<SentEntry> {
        let args = AppendArgs {
            term: 300,
            log,
            leader_commit: 1,
        };
        let bytes = labgob::encode(&args).unwrap();
        decode_entries(
            through_first_list(&Describer::for_type::<AppendArgs<E>>().outline(&bytes)),
            true,
        )
    }

    /// A test labels the commands that it starts with `to_string`. A different label for the same
    /// command in an RPC would look like a safety violation.
    #[test]
    fn integer_command_of_any_size_is_labeled_as_itself_in_every_kind_of_entry() {
        #[derive(Serialize, Deserialize)]
        enum Payload {
            Blank,
            Command(Vec<u8>),
        }
        let around_powers_of_two = (0..63).flat_map(|bit| [(1 << bit) - 1, 1 << bit, -(1 << bit)]);
        let integers = (-300..300)
            .chain(around_powers_of_two)
            .chain([i64::MIN, i64::MAX]);
        for integer in integers {
            let bytes = || labgob::encode(&integer).unwrap();
            let decoded = [
                round_trip(vec![(7_u64, bytes())]),
                round_trip(vec![(7_u64, Some(bytes()))]),
                round_trip(vec![(7_u64, labgob::Bytes::from(bytes()))]),
                round_trip(vec![(7_u64, Payload::Command(bytes()))]),
            ];
            for entries in decoded {
                assert_eq!(entries[0].command, integer.to_string());
            }
        }
    }

    #[test]
    fn enum_tag_is_not_read_as_a_string_length() {
        let value = "x 0 12 y ".repeat(6);
        let command = labgob::encode(&(5, "k", 1_u8, &value)).unwrap();
        assert_eq!(extract_strings(&command), ["k", &value]);
    }

    #[test]
    fn struct_and_tuple_entries_are_decoded() {
        #[derive(Serialize, Deserialize)]
        struct StructEntry {
            command: labgob::Bytes,
            index: u64,
            term: u64,
        }
        fn assert_decodes<E: Serialize + Deserialize<'static>>(new_entry: fn(u64, Vec<u8>) -> E) {
            let command = |value| labgob::encode(&(u64::MAX - 1, 300, "x", 7, value)).unwrap();
            let log = vec![
                new_entry(2, command("a \"b\"")),
                new_entry(300, command("y")),
            ];
            let entries = round_trip(log);
            let summaries: Vec<_> = entries
                .iter()
                .map(|entry| (entry.term, entry.command.as_str()))
                .collect();
            assert_eq!(summaries, [(Some(2), "x a \"b\""), (Some(300), "x y")]);
            assert_eq!(entries[1].digest, Some(record::digest(&command("y")[1..])));
        }
        assert_decodes(|term, command| StructEntry {
            command: command.into(),
            index: 9,
            term,
        });
        assert_decodes(|term, command| (term, labgob::Bytes::from(command)));
        assert_decodes(|term, command| (command, term));

        #[derive(Serialize, Deserialize)]
        struct Term(u64);
        #[derive(Serialize, Deserialize)]
        struct TypedEntry {
            term: Term,
            command: Vec<u8>,
        }
        assert_decodes(|term, command| TypedEntry {
            term: Term(term),
            command,
        });
    }

    #[test]
    fn integer_with_another_name_is_not_read_as_the_entry_term() {
        #[derive(Serialize, Deserialize)]
        struct EntryWithoutTerm {
            index: u64,
        }
        let entries = round_trip(vec![EntryWithoutTerm { index: 9 }]);
        assert_eq!(entries.len(), 1);
        assert_eq!((entries[0].term, entries[0].digest), (None, None));
        assert_eq!(entries[0].command, "");
    }
}
