//! What the entries of an append hold. A command is the bytes of a type that only the student's service knows: the texts in them are told,
//! such as a key and a value.

use labgob::{Field, Scalar};
use std::mem::discriminant;

/// The terms and commands of the entries in the first list of a message, as far as they are kept. None: nothing says which number is the
/// term. Without `has_commands`, all commands are "".
pub(crate) fn entries(fields: &[Field], has_commands: bool) -> Vec<(Option<u64>, String)> {
    let is_list = |field: &Field| field.depth == 1 && matches!(field.value, Scalar::Length(_));
    let Some(list) = fields.iter().position(is_list) else {
        return Vec::new();
    };
    let entries = &fields[list + 1..];
    let entries = &entries[..entries.iter().take_while(|field| field.depth > 1).count()];
    // An entry begins where the first field of the first one comes again.
    let place = |field: &Field| (field.name, field.depth, discriminant(&field.value));
    entries
        .chunk_by(|_, next| place(next) != place(&entries[0]))
        .map(|entry| {
            let command = if has_commands {
                command(entry)
            } else {
                String::new()
            };
            (term(entry, fields[list].name), command)
        })
        .collect()
}

/// The depth of an entry's own fields.
fn depth(entry: &[Field]) -> Option<usize> {
    entry.iter().map(|field| field.depth).min()
}

/// `list`: the name of the list, by which fields go that have no name of their own.
fn term(entry: &[Field], list: &str) -> Option<u64> {
    let depth = depth(entry);
    let mut numbers = entry.iter().filter_map(|field| match field.value {
        Scalar::Number(number) if Some(field.depth) == depth => Some((field.name, number)),
        _ => None,
    });
    let is_term = |name: &str| {
        name.as_bytes()
            .windows(4)
            .any(|part| part.eq_ignore_ascii_case(b"term"))
    };
    let named = numbers.clone().find(|(name, _)| is_term(name));
    let term = named.or_else(|| {
        numbers
            .next()
            .filter(|(name, _)| *name == list && numbers.next().is_none())
    });
    term.and_then(|(_, term)| u64::try_from(term).ok())
}

fn command(entry: &[Field]) -> String {
    let depth = depth(entry);
    let (mut listed, mut said) = (Vec::new(), Vec::new());
    for field in entry {
        match &field.value {
            Scalar::Number(_) if Some(field.depth) == depth => {}
            // A command can be a list of bytes.
            Scalar::Number(number) => listed.extend(u8::try_from(*number)),
            Scalar::Text(text) => said.push(text.clone()),
            Scalar::Bytes(bytes) => said.extend(texts(bytes)),
            Scalar::Bool(_) | Scalar::Length(_) => {}
        }
    }
    said.extend(texts(&listed));
    said.join(" ")
}

/// The texts in the bytes of a value that labgob has encoded. Before each stands its length in one byte; 251, 252 and 253 stand before a
/// number of two, four and eight bytes.
fn texts(mut bytes: &[u8]) -> Vec<String> {
    let mut found = Vec::new();
    while let Some((first, rest)) = bytes.split_first() {
        let long = usize::from(*first);
        // The number of an enum's variant is no length, if a longer text follows it.
        let text = text_of(rest, long).filter(|text| match text.first() {
            Some(next) if usize::from(*next) > long => {
                text_of(&rest[1..], usize::from(*next)).is_none()
            }
            _ => true,
        });
        let skipped = match (first, text) {
            (251..=253, _) => 2 << (first - 251),
            (1.., Some(text)) => {
                found.push(String::from_utf8_lossy(text).into_owned());
                long
            }
            _ => 0,
        };
        bytes = rest.get(skipped..).unwrap_or_default();
    }
    found
}

/// The first `long` bytes, if they are a text.
fn text_of(bytes: &[u8], long: usize) -> Option<&[u8]> {
    bytes
        .get(..long)
        .filter(|text| text.iter().all(|byte| matches!(byte, b' '..=b'~')))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::{Deserialize, Serialize};

    #[test]
    fn a_variant_is_no_text() {
        let value = "x 0 12 y ".repeat(6);
        let command = labgob::encode(&(5, "k", 1_u8, &value)).unwrap();
        assert_eq!(texts(&command), ["k", &value]);
    }

    #[test]
    fn entries_of_all_shapes_are_read() {
        #[derive(Serialize, Deserialize)]
        struct Args<E> {
            term: u64,
            log: Vec<E>,
            leader_commit: u64,
        }
        #[derive(Serialize, Deserialize)]
        struct Entry {
            command: labgob::Bytes,
            index: u64,
            term: u64,
        }
        #[derive(Serialize, Deserialize)]
        struct Indexed {
            index: u64,
        }
        fn read<E: Serialize + Deserialize<'static>>(entry: fn(u64, Vec<u8>) -> E) {
            let command = |value| labgob::encode(&(u64::MAX - 1, 300, "x", 7, value)).unwrap();
            let log = vec![entry(2, command("a \"b\"")), entry(300, command("y"))];
            let bytes = labgob::encode(&Args {
                term: 300,
                log,
                leader_commit: 1,
            })
            .unwrap();
            let expected = [
                (Some(2), "x a \"b\"".to_string()),
                (Some(300), "x y".to_string()),
            ];
            assert_eq!(entries(&labgob::fields::<Args<E>>(&bytes), true), expected);
        }
        read(|term, command| Entry {
            command: command.into(),
            index: 9,
            term,
        });
        read(|term, command| (term, labgob::Bytes::from(command)));
        read(|term, command| (command, term));
        // The only number has a name, and may be anything.
        let bytes = labgob::encode(&Args {
            term: 3,
            log: vec![Indexed { index: 9 }],
            leader_commit: 1,
        })
        .unwrap();
        assert_eq!(
            entries(&labgob::fields::<Args<Indexed>>(&bytes), true),
            [(None, String::new())]
        );
    }
}
