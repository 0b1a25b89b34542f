//! Parses the Jepsen-style history files in Porcupine's test data.

use crate::cas::{CasInput, CasOutput};
use linearizability::{Event, KvInput, KvOp, KvOutput};
use std::collections::BTreeMap;

/// Parses a history of operations on a compare-and-set register.
pub fn parse_register_history(text: &str) -> Vec<Event<CasInput, CasOutput>> {
    build_history(
        text.lines().filter_map(parse_register_line),
        CasOutput::Unknown,
    )
}

/// Parses a history of operations on a key/value store.
pub fn parse_kv_history(text: &str) -> Vec<Event<KvInput, KvOutput>> {
    let pending_output = KvOutput {
        value: String::new(),
    };
    build_history(text.lines().filter_map(parse_kv_line), pending_output)
}

/// One line of a history file, in which a client process invokes or completes an operation.
struct HistoryLine<'a, I, O> {
    process: &'a str,
    event: ProcessEvent<I, O>,
}

/// An invocation or a completion that has not been assigned an operation ID yet.
enum ProcessEvent<I, O> {
    Call(I),
    Return(O),
}

/// Converts parsed lines to the checker's events, giving each call and its return the same
/// operation ID. An operation that never completed gets a return event with `pending_output` at the
/// end of the history.
fn build_history<'a, I, O: Clone>(
    lines: impl Iterator<Item = HistoryLine<'a, I, O>>,
    pending_output: O,
) -> Vec<Event<I, O>> {
    let mut events = Vec::new();
    let mut pending_ids = BTreeMap::new();
    for (line_number, line) in (0..).zip(lines) {
        match line.event {
            ProcessEvent::Call(input) => {
                pending_ids.insert(line.process, line_number);
                events.push(Event::Call {
                    id: line_number,
                    input,
                });
            }
            ProcessEvent::Return(output) => {
                let id = pending_ids
                    .remove(line.process)
                    .expect("every return follows a call");
                events.push(Event::Return { id, output });
            }
        }
    }
    for id in pending_ids.into_values() {
        events.push(Event::Return {
            id,
            output: pending_output.clone(),
        });
    }
    events
}

/// Parses a line such as `INFO  jepsen.util - 2 :invoke :cas [3 0]`.
fn parse_register_line(line: &str) -> Option<HistoryLine<'_, CasInput, CasOutput>> {
    let (_, message) = line.split_once(" - ")?;
    let words: Vec<&str> = message.split_whitespace().collect();
    let [process, status, operation, ..] = words[..] else {
        return None;
    };
    let number_at = |i: usize| words.get(i)?.trim_matches(['[', ']']).parse().ok();
    let event = match (status, operation) {
        (":invoke", ":read") => ProcessEvent::Call(CasInput::Read),
        (":invoke", ":write") => ProcessEvent::Call(CasInput::Write(number_at(3)?)),
        (":invoke", ":cas") => ProcessEvent::Call(CasInput::CompareAndSet {
            expected: number_at(3)?,
            new: number_at(4)?,
        }),
        (":ok", ":read") => ProcessEvent::Return(CasOutput::Read(number_at(3))),
        (":ok", ":write") => ProcessEvent::Return(CasOutput::Written),
        (":ok", ":cas") => ProcessEvent::Return(CasOutput::Set(true)),
        (":fail", ":cas") => ProcessEvent::Return(CasOutput::Set(false)),
        (":fail", ":read") => ProcessEvent::Return(CasOutput::Unknown),
        _ => return None,
    };
    Some(HistoryLine { process, event })
}

/// Parses a line such as `{:process 9, :type :invoke, :f :append, :key "0", :value "x 9 0 y"}`.
fn parse_kv_line(line: &str) -> Option<HistoryLine<'_, KvInput, KvOutput>> {
    let field = |name: &str| {
        let (_, rest) = line.split_once(name)?;
        Some(rest.split([',', '}']).next()?.trim_matches([' ', '"']))
    };
    let value = field(":value ")?.to_string();
    let event = if field(":type ")? == ":invoke" {
        let op = match field(":f ")? {
            ":get" => KvOp::Get,
            ":put" => KvOp::Put,
            _ => KvOp::Append,
        };
        let key = field(":key ")?.to_string();
        ProcessEvent::Call(KvInput { op, key, value })
    } else {
        ProcessEvent::Return(KvOutput { value })
    };
    Some(HistoryLine {
        process: field(":process ")?,
        event,
    })
}
