//! Formats a request or a reply as it was sent, with every field under the solution's own name.
//!
//! Only values are shortened. A long string keeps its two ends, a byte string only its size, and a
//! list its first and last elements:
//!
//! ```text
//! { term: 2, entries: [{ term: 1, command: 2 bytes }, (3 more), { term: 2, command: 2 bytes }] }
//! ```

use super::{encoded_size, without_struct_name};
use crate::event_history::summary::cut_middle;
use labgob::{Container, Describer, Event, Listener};
use record::{RecordedRpcs, Rpc};

/// A long string is cut to this many characters at each end.
const STRING_END_CHARS: usize = 30;

/// Formats the request of `rpc`, or returns `None` if it was not recorded.
pub fn format_request(rpcs: &RecordedRpcs, rpc: &Rpc) -> Option<String> {
    if rpc.foreign_type().is_some() {
        // The handler's type would give the fields wrong names, so this only names the type.
        return rpcs.describe_args(rpc);
    }
    let describer = rpcs.describers(rpc.method)?.args;
    Some(format_message(describer, rpc.raw_args()?))
}

/// Formats the reply of `rpc`, or returns `None` if there is none or it was not recorded.
pub fn format_reply(rpcs: &RecordedRpcs, rpc: &Rpc) -> Option<String> {
    let describer = rpcs.describers(rpc.method)?.reply;
    Some(format_message(describer, rpc.raw_reply()?))
}

/// Formats the message that is encoded in `bytes`, which may be only its start.
pub fn format_message(describer: Describer, bytes: &[u8]) -> String {
    let message: MessageText = describer.inspect(bytes);
    let text = without_struct_name(&message.text);
    let size = encoded_size(bytes);
    if message.is_incomplete && size > bytes.len() {
        format!("{text} (only the start of its {size} bytes was recorded)")
    } else if message.is_incomplete || message.has_cut_string {
        format!("{text} ({size} bytes)")
    } else {
        text
    }
}

#[derive(Default)]
struct MessageText {
    text: String,
    /// The containers that have begun but not ended, with the outermost first.
    open: Vec<OpenContainer>,
    has_cut_string: bool,
    /// Whether the bytes ended early, or were invalid.
    is_incomplete: bool,
}

#[derive(Default)]
struct OpenContainer {
    /// The number of elements, if this is a list or a map.
    length: Option<usize>,
    /// The length of the text after the first element of a list or a map, once a second has begun.
    first_end: Option<usize>,
}

impl MessageText {
    /// Begins an element. In a list or a map, it replaces the previous one, but never the first.
    fn begin_element(&mut self, index: usize, name: Option<&str>) {
        if let Some(list) = self.open.last_mut().filter(|open| open.length.is_some()) {
            match (index, list.first_end) {
                (1, _) => list.first_end = Some(self.text.len()),
                (2.., Some(first_end)) => {
                    self.text.truncate(first_end);
                    self.text += &format!(", ({} more)", index - 1);
                }
                _ => {}
            }
        }
        if index > 0 {
            self.text += ", ";
        }
        if let Some(name) = name {
            self.text += &format!("{name}: ");
        }
    }

    /// Ends the text where the bytes end. An unfinished list still shows how long it is.
    fn end_early(&mut self) {
        self.is_incomplete = true;
        let mut lists = self.open.iter();
        match lists.find_map(|list| list.length.zip(list.first_end)) {
            Some((length, first_end)) => {
                self.text.truncate(first_end);
                self.text += &format!(", ({} more) ...", length - 1);
            }
            None => self.text += "...",
        }
    }
}

impl Listener for MessageText {
    fn on_event(&mut self, event: Event<'_>) {
        let brackets = |container| match container {
            Container::Struct => (" { ", " }"),
            Container::Tuple => ("(", ")"),
            Container::List => ("[", "]"),
            Container::Map => ("{", "}"),
        };
        let text = &mut self.text;
        match event {
            Event::Bool(value) => *text += &value.to_string(),
            Event::Unsigned(value) => *text += &value.to_string(),
            Event::Signed(value) => *text += &value.to_string(),
            Event::OtherPrimitive(value) => *text += &format!("{value:?}"),
            Event::Text(value) => {
                let short = cut_middle(value, STRING_END_CHARS);
                self.has_cut_string |= short != value;
                *text += &format!("{short:?}");
            }
            Event::Bytes(bytes) => *text += &format!("{} bytes", bytes.len()),
            Event::Unit(name) | Event::Variant(name) => *text += name,
            Event::None => *text += "None",
            Event::Open(name, container) => {
                // An inner struct's field says what it is. A variant's struct has no name.
                if container == Container::Struct && !name.is_empty() && !text.is_empty() {
                    *text += "{ ";
                } else {
                    *text += name;
                    *text += brackets(container).0;
                }
                self.open.push(OpenContainer::default());
            }
            Event::Length(length) => {
                if let Some(list) = self.open.last_mut() {
                    list.length = Some(length);
                }
            }
            Event::Element(index, name) => self.begin_element(index, name),
            Event::MapValue => *text += ": ",
            Event::Close(container) => {
                *text += brackets(container).1;
                self.open.pop();
            }
            Event::Invalid => self.end_early(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use labgob::Bytes;
    use serde::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    struct Entry {
        era: u64,
        command: Bytes,
    }

    #[derive(Serialize, Deserialize)]
    enum Hint {
        Skip { to: Option<i64> },
    }

    #[derive(Serialize, Deserialize)]
    struct PushArgs {
        note: String,
        hint: Hint,
        log: Vec<Entry>,
        done: bool,
    }

    /// Formats the first 1000 bytes of a request, as the recording keeps them.
    fn format(note: &str, entry_count: u64) -> String {
        let new_entry = |era| Entry {
            era,
            command: vec![7; 20].into(),
        };
        let args = PushArgs {
            note: note.to_string(),
            hint: Hint::Skip { to: Some(-1) },
            log: (1..=entry_count).map(new_entry).collect(),
            done: true,
        };
        let bytes = labgob::encode(&args).unwrap();
        let recorded = &bytes[..bytes.len().min(1000)];
        format_message(Describer::for_type::<PushArgs>(), recorded)
    }

    #[test]
    fn long_values_displace_no_field() {
        let ends = "n".repeat(STRING_END_CHARS);
        assert_eq!(
            format(&"n".repeat(200), 5),
            format!(
                "{{ note: \"{ends}...{ends}\", hint: Skip {{ to: Some(-1) }}, log: [{{ era: 1, \
                 command: 20 bytes }}, (3 more), {{ era: 5, command: 20 bytes }}], done: true }} \
                 (316 bytes)"
            )
        );
        assert!(
            format("", 2).ends_with("20 bytes }, { era: 2, command: 20 bytes }], done: true }")
        );
    }

    #[test]
    fn truncated_message_says_so_and_keeps_the_length_of_its_list() {
        let end = "log: [{ era: 1, command: 20 bytes }, (99 more) ... (only the start of its 2206 \
                   bytes was recorded)";
        let text = format("", 100);
        assert!(text.ends_with(end), "{text}");
    }
}
