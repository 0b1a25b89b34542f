//! Reads histories of registers from Jepsen's EDN.

use crate::register::{Input, Register};
use clojure_reader::edn::{Edn, read};
use clojure_reader::error::Code;
use linearizability::{CasInput, CasOutput, Operation};
use std::collections::HashMap;

/// A history, its registers, and the client of each of its operations.
#[derive(Default)]
pub struct History {
    pub registers: Register,
    pub operations: Vec<Operation<Input, CasOutput>>,
    pub clients: Vec<String>,
}

/// Reads a history: maps, one after the other or in one list. An error says where it is and what is wrong. Entries with equal times are in
/// the order of the file.
///
/// Operations that have failed are left out, because they have changed nothing. Operations without an answer may have taken effect
/// at any time after their call; reads among them are left out, because they tell nothing. What a process does that has a name and no
/// number, such as `:nemesis`, is passed over, unless it reads or writes. If reads and writes have a pair as their `:value`, it is a
/// register's key and the value.
pub fn history(text: &str) -> Result<History, String> {
    let entries = entries(text.trim_start_matches('\u{feff}'))?;
    if entries.is_empty() {
        return Err("it has no operations".to_string());
    }
    let is_client = |entry: &Edn<'_>| matches!(field(entry, "process"), Edn::Int(_));
    let has_times = entries
        .iter()
        .any(|(_, entry)| is_client(entry) && *field(entry, "time") != Edn::Nil);
    let has_keys = entries.iter().any(|(_, entry)| {
        is_client(entry)
            && matches!(name(field(entry, "f")), "read" | "write")
            && pair(field(entry, "value")).is_some()
    });
    // Until all entries are read, the call and the return of an operation are places in `times`.
    let mut times: Vec<i64> = Vec::new();
    let mut open: HashMap<i64, (Input, i64)> = HashMap::new();
    let mut history = History::default();
    for (i, (place, entry)) in entries.iter().enumerate() {
        let wrong = |reason: &str| format!("{place}: {reason}");
        if !matches!(entry, Edn::Map(_)) {
            return Err(wrong(
                "it is not a map such as {:process 0, :type :invoke, :f :read, :value nil}",
            ));
        }
        let process = match field(entry, "process") {
            Edn::Int(process) => *process,
            other
                if !name(other).is_empty()
                    && !matches!(name(field(entry, "f")), "read" | "write" | "cas") =>
            {
                continue;
            }
            _ => return Err(wrong("its :process is not a number")),
        };
        let time = match field(entry, "time") {
            Edn::Int(time) => *time,
            // Without times, the order of the entries is the order of events.
            Edn::Nil if !has_times => i as i64 * 1000,
            _ => {
                return Err(wrong(
                    "its :time is not a whole number, and others have one",
                ));
            }
        };
        let now = times.len() as i64;
        times.push(time);
        let (kind, value) = (name(field(entry, "type")), field(entry, "value"));
        let (key, value) = match pair(value).filter(|_| has_keys) {
            Some((key, value)) => (key, value),
            None if has_keys && kind == "invoke" => {
                return Err(wrong("its :value has no key, and others have one"));
            }
            None => (&Edn::Nil, value),
        };
        let mut number = |value: &Edn<'_>| history.registers.number(value.to_string());
        if kind == "invoke" {
            let ask = match (name(field(entry, "f")), pair(value)) {
                ("read", _) => CasInput::Read,
                ("write", _) => CasInput::Write(number(value)),
                ("cas", Some((expected, new))) => CasInput::CompareAndSet {
                    expected: number(expected),
                    new: number(new),
                },
                _ => return Err(wrong("its :f is not :read, :write or :cas with a pair")),
            };
            if open
                .insert(
                    process,
                    (
                        Input {
                            key: number(key),
                            ask,
                        },
                        now,
                    ),
                )
                .is_some()
            {
                return Err(wrong(
                    "its process has called before, and has had no answer",
                ));
            }
            continue;
        }
        let (input, call) = open
            .remove(&process)
            .ok_or_else(|| wrong("it answers a call that is not there"))?;
        let called = times[call as usize];
        if time < called {
            let what = name(field(entry, "f"));
            return Err(wrong(&format!(
                "the {what} of process {process} returns at {time}, before its call at {called}"
            )));
        }
        let (output, ret) = match (kind, input.ask) {
            ("fail", _) | ("info", CasInput::Read) => continue,
            ("info", _) => (CasOutput::Unknown, i64::MAX),
            ("ok", CasInput::Read) => (CasOutput::Read(Some(number(value))), now),
            ("ok", CasInput::Write(_)) => (CasOutput::Written, now),
            ("ok", CasInput::CompareAndSet { .. }) => (CasOutput::Set(true), now),
            _ => return Err(wrong("its :type is not :invoke, :ok, :fail or :info")),
        };
        history.operations.push(Operation {
            input,
            call,
            output,
            ret,
        });
        history.clients.push(format!("process {process}"));
    }
    // The test has ended before these had an answer.
    for (process, (input, call)) in open
        .into_iter()
        .filter(|(_, (input, _))| input.ask != CasInput::Read)
    {
        history.operations.push(Operation {
            input,
            call,
            output: CasOutput::Unknown,
            ret: i64::MAX,
        });
        history.clients.push(format!("process {process}"));
    }
    make_distinct(&mut times);
    for Operation { call, ret, .. } in &mut history.operations {
        *call = times[*call as usize];
        *ret = times.get(*ret as usize).copied().unwrap_or(i64::MAX);
    }
    Ok(history)
}

/// Moves times that are equal, or come too early then, by as little as possible, so that each is later than those before it.
fn make_distinct(times: &mut [i64]) {
    let mut order: Vec<usize> = (0..times.len()).collect();
    order.sort_by_key(|i| times[*i]);
    let mut last = i64::MIN;
    for i in order {
        last = times[i].max(last.saturating_add(1));
        times[i] = last;
    }
}

/// The text of a single value, in the form in which [`history`] keeps values.
pub fn value(text: &str) -> Result<String, String> {
    match read(text) {
        Ok((value, rest)) if rest.trim().is_empty() => Ok(value.to_string()),
        _ => Err("it must be one value in EDN, such as 0 or nil".to_string()),
    }
}

/// All values of a text, those in a list one by one, each with its place in words.
fn entries(text: &str) -> Result<Vec<(String, Edn<'_>)>, String> {
    let mut entries = Vec::new();
    let mut rest = text;
    loop {
        let before = rest;
        let line =
            |within: usize| text[..text.len() - before.len()].lines().count().max(1) + within - 1;
        let (value, after) = match read(before) {
            Ok(read) => read,
            // Nothing but blanks and comments is left.
            Err(e) if e.code == Code::UnexpectedEOF && e.line.is_none() => return Ok(entries),
            Err(e) => {
                return Err(format!(
                    "line {}: this is no EDN: {:?}",
                    line(e.line.unwrap_or(1)),
                    e.code
                ));
            }
        };
        rest = after;
        match bare(value) {
            Edn::Vector(ref mut values) | Edn::List(ref mut values) => {
                let items = std::mem::take(values).into_iter().enumerate();
                entries.extend(
                    items.map(|(i, value)| (format!("item {} of the list", i + 1), bare(value))),
                );
            }
            value => {
                let blanks = &before[..before.len() - before.trim_start().len()];
                entries.push((
                    format!("line {}", line(1 + blanks.matches('\n').count())),
                    value,
                ));
            }
        }
    }
}

/// A value without its tag, such as `#jepsen.history.Op`.
fn bare(mut value: Edn<'_>) -> Edn<'_> {
    while let Edn::Tagged(_, inner) = &mut value {
        value = std::mem::replace(inner, Edn::Nil);
    }
    value
}

/// What a map holds under this name, which may be a keyword, a symbol or a string.
fn field<'a, 'e>(entry: &'a Edn<'e>, wanted: &str) -> &'a Edn<'e> {
    static NOTHING: Edn<'static> = Edn::Nil;
    let Edn::Map(fields) = entry else {
        return &NOTHING;
    };
    fields
        .iter()
        .find(|(key, _)| name(key) == wanted)
        .map_or(&NOTHING, |(_, value)| value)
}

fn name<'a>(value: &'a Edn<'_>) -> &'a str {
    match value {
        Edn::Key(name) | Edn::Symbol(name) | Edn::Str(name) => name,
        _ => "",
    }
}

fn pair<'a, 'e>(value: &'a Edn<'e>) -> Option<(&'a Edn<'e>, &'a Edn<'e>)> {
    match value {
        Edn::Vector(values) | Edn::List(values) if values.len() == 2 => {
            Some((&values[0], &values[1]))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use linearizability::check_operations;

    const STALE: &str = "\
{:process 0, :type :invoke, :f :write, :value 1, :time 1000, :index 0}
{:process :nemesis, :type :info, :f :start, :value {:cut #{\"n1\" \"a \\\"b\\\"\"}, :for 1.5}, :time 1500}
{:process 0, :type :ok, :f :write, :value 1, :time 2000}
#jepsen.history.Op{:process 1, :type :invoke, :f :cas, :value [1 2], :time 3000}
{:process 1, :type :ok, :f :cas, :value [1 2], :time 4000}
{:process 2, :type :invoke, :f :write, :value 9, :time 4100}
{:process 2, :type :info, :f :write, :value 9, :error \"timed out\", :time 4200}
{:process 0, :type :invoke, :f :read, :value nil, :time 5000}
{:process 0, :type :ok, :f :read, :value 1, :time 6000}
";

    fn is_linearizable(text: &str) -> bool {
        let History {
            registers,
            operations,
            ..
        } = history(text).unwrap();
        check_operations(&registers, &operations)
    }

    #[test]
    fn a_stale_read_is_found_however_the_file_is_written() {
        let History {
            operations,
            clients,
            ..
        } = history(STALE).unwrap();
        assert_eq!(
            clients,
            ["process 0", "process 1", "process 2", "process 0"]
        );
        assert_eq!(operations[2].ret, i64::MAX);
        let list = format!("[{STALE}]");
        for text in [
            STALE,
            &list,
            &format!("\u{feff}{STALE}"),
            &STALE.replace('\n', "\r\n"),
            &STALE.replace('\n', " "),
        ] {
            assert!(!is_linearizable(text), "{text}");
            // What has no answer may have taken effect.
            assert!(
                is_linearizable(&text.replace(":f :read, :value 1", ":f :read, :value 9")),
                "{text}"
            );
        }
    }

    #[test]
    fn equal_times_are_in_the_order_of_the_file() {
        // The read is called after the write has returned.
        let text = "{:process 0, :type :invoke, :f :write, :value 1, :time 5} {:process 0, :type :ok, :f :write, :value 1, :time 6}
            {:process 1, :type :invoke, :f :read, :value nil, :time 6} {:process 1, :type :ok, :f :read, :value nil, :time 6}";
        assert!(!is_linearizable(text));
        // Here it is called before.
        assert!(is_linearizable(
            &text.replace(":time 5", ":time 6").replacen(
                "{:process 0, :type :ok, :f :write, :value 1, :time 6}",
                "",
                1
            )
        ));
        let mut times = [7, 3, 3, i64::MAX, 4, 3, i64::MAX];
        make_distinct(&mut times);
        assert_eq!(times, [7, 3, 4, i64::MAX, 6, 5, i64::MAX]);
    }

    #[test]
    fn a_register_can_hold_another_value_than_nil_at_the_start() {
        let text = "{:process 0, :type :invoke, :f :cas, :value [0 3]} {:process 0, :type :ok, :f :cas, :value [0 3]}";
        let History {
            mut registers,
            operations,
            ..
        } = history(text).unwrap();
        assert!(!check_operations(&registers, &operations));
        registers = registers.starting_with(value(" 0 ").unwrap());
        assert!(check_operations(&registers, &operations));
        assert_eq!(value("[1 \"a b\"]").unwrap(), "[1 \"a b\"]");
        for wrong in ["", "0 1", "[0"] {
            assert!(value(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn names_may_be_symbols_or_strings() {
        for mark in ["", "\""] {
            let spelt = |text: String| {
                let names = ["process", "type", "f", "value", "time"].iter();
                names.fold(text, |text, name| {
                    text.replace(&format!(":{name} "), &format!("{mark}{name}{mark} "))
                })
            };
            assert!(!is_linearizable(&spelt(STALE.to_string())));
            assert!(is_linearizable(&spelt(
                STALE.replace(":f :read, :value 1", ":f :read, :value 9")
            )));
        }
    }

    #[test]
    fn a_value_is_anything() {
        for value in [
            "-1",
            "123456789012345678901234567890",
            ":a",
            "\"a b\"",
            "nil",
        ] {
            let text = STALE.replace("[1 2]", &format!("[1 {value}]"));
            assert!(is_linearizable(&text.replace(
                ":f :read, :value 1",
                &format!(":f :read, :value {value}")
            )));
            assert!(!is_linearizable(&text));
        }
    }

    /// Each key has a register of its own.
    #[test]
    fn keys_are_independent() {
        let text = "{:process 0, :type :invoke, :f :write, :value [7 4]} {:process 0, :type :ok, :f :write, :value [7 4]}
            {:process 1, :type :invoke, :f :cas, :value [7 [4 5]]} {:process 1, :type :ok, :f :cas, :value [7 [4 5]]}
            {:process 1, :type :invoke, :f :read, :value [8 nil]} {:process 1, :type :ok, :f :read, :value [8 nil]}
            {:process 1, :type :invoke, :f :read, :value [7 nil]} {:process 1, :type :ok, :f :read, :value [7 5]}";
        assert!(is_linearizable(text));
        assert!(
            !is_linearizable(&text.replace("[7 5]", "[7 4]"))
                && !is_linearizable(&text.replace("[7 5]", "[7 nil]"))
        );
    }

    #[test]
    fn what_is_no_history_is_named() {
        for (text, what) in [
            (
                "\n{:process 0, :type :ok, :f :read, :value 1}",
                "line 2: it answers a call that is not there",
            ),
            (
                "{:process 3, :type :invoke, :f :write, :value 1, :time 5}\n{:process 3, :type :ok, :f :write, :value 1, :time 4}",
                "line 2: the write of process 3 returns at 4, before its call at 5",
            ),
            ("[]", "it has no operations"),
            ("nonsense", "line 1: it is not a map"),
            (
                "; a comment\n\n{:process 0, :type :invoke,",
                "line 3: this is no EDN: UnexpectedEOF",
            ),
            (
                "{:process 0, :type :invoke, :f :pop, :value 1}",
                "line 1: its :f is not",
            ),
            (
                "[{:process 0, :type :invoke, :f :pop, :value 1}]",
                "item 1 of the list: its :f is not",
            ),
            (
                "{:process \"0\", :type :invoke, :f :read}",
                "line 1: its :process is not a number",
            ),
            (
                "{:type :invoke, :f :read}",
                "line 1: its :process is not a number",
            ),
            (
                "{:process 0, :type :invoke, :f :read, :time 1.5}",
                "line 1: its :time is not a whole number",
            ),
        ] {
            let error = history(text).err().unwrap();
            assert!(error.starts_with(what), "{error}");
        }
    }
}
