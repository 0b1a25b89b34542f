//! Converts a Jepsen history of register operations into operations for the checker.

use crate::edn::{Entry, as_pair, get_field, name_or_empty, read_entries};
use crate::register::{
    RegisterInput, RegisterOperation, RegisterOutput, Registers, Request, ValueId,
};
use clojure_reader::edn::Edn;
use indexmap::IndexSet;
use linearizability::Operation;
use std::collections::HashMap;

/// The return time of an operation that never got a reply.
pub const PENDING_RETURN_TIME: i64 = i64::MAX;

/// The ID of `nil`, which is also the key of the register in a history without keys.
const NIL: ValueId = 0;

/// The time that is assumed to pass between consecutive entries, if the file has no timestamps.
const DEFAULT_ENTRY_INTERVAL_NANOS: i64 = 1000;

/// A parsed history, and the model to check it against.
pub struct History {
    pub registers: Registers,
    pub operations: Vec<RegisterOperation>,
    /// The name of the client that ran each operation.
    pub clients: Vec<String>,
    /// The EDN text of each key and value, indexed by its ID.
    values: IndexSet<String>,
}

impl History {
    /// Sets the value that each register starts with.
    pub fn set_initial_value(&mut self, text: String) {
        self.registers.initial_value = self.values.insert_full(text).0;
    }

    /// Describes the operation at `index`, as in "7: cas 4 5".
    pub fn describe(&self, index: usize) -> String {
        let Operation { input, output, .. } = self.operations[index];
        let key = match input.key {
            NIL => String::new(),
            key => format!("{}: ", self.values[key]),
        };
        let request = match input.request {
            Request::Read => "read".to_string(),
            Request::Write(value) => format!("write {}", self.values[value]),
            Request::CompareAndSet { expected, new } => {
                format!("cas {} {}", self.values[expected], self.values[new])
            }
        };
        match output {
            RegisterOutput::Read(value) => {
                format!("{key}{request} \u{2192} {}", self.values[value])
            }
            RegisterOutput::Written | RegisterOutput::Set(_) => format!("{key}{request}"),
            RegisterOutput::Unknown => format!("{key}{request} \u{2192} ?"),
        }
    }
}

/// Parses a history, which is a series of EDN maps or a single list of them. An error message gives
/// the location of the problem.
///
/// - Entries with equal times are ordered as in the file.
/// - Failed operations are dropped, because they changed nothing.
/// - An operation without a reply may take effect at any time after its call. If it is a read, it
///   is dropped, because it reveals nothing.
/// - Entries of a named process, such as `:nemesis`, are skipped. It is an error if such a process
///   reads or writes.
/// - If the `:value` of reads and writes is a pair, it holds a register's key and the value.
pub fn parse_history(text: &str) -> Result<History, String> {
    let entries = read_entries(text.trim_start_matches('\u{feff}'))?;
    if entries.is_empty() {
        return Err("the history has no operations".to_string());
    }
    let mut builder = HistoryBuilder::new(&entries);
    for (index, entry) in entries.iter().enumerate() {
        builder
            .add_entry(index, &entry.value)
            .map_err(|reason| format!("{}: {reason}", entry.location))?;
    }
    Ok(builder.finish())
}

/// Builds a [`History`] from a file's entries, by pairing each call (`:invoke`) with the entry that
/// completes it.
struct HistoryBuilder {
    /// Whether the file has timestamps, which is the case if any client's entry has a `:time`
    /// field.
    has_times: bool,
    /// Whether each `:value` is a pair of a key and a value.
    has_keys: bool,
    /// The timestamps of the clients' entries that have been added so far, in file order.
    times: Vec<i64>,
    /// The unfinished operation of each process.
    invocations: HashMap<i64, Invocation>,
    /// The operations that have been built so far. Their `call` and `ret` fields hold indexes into
    /// `times`, which [`HistoryBuilder::finish`] replaces with the actual times.
    history: History,
}

/// An operation that has been called but has not completed.
struct Invocation {
    input: RegisterInput,
    /// The index of the call in [`HistoryBuilder::times`].
    time_index: i64,
}

impl HistoryBuilder {
    fn new(entries: &[Entry<'_>]) -> HistoryBuilder {
        let mut has_times = false;
        let mut has_keys = false;
        for Entry { value: entry, .. } in entries {
            if matches!(get_field(entry, "process"), Edn::Int(_)) {
                has_times |= *get_field(entry, "time") != Edn::Nil;
                has_keys |= matches!(name_or_empty(get_field(entry, "f")), "read" | "write")
                    && as_pair(get_field(entry, "value")).is_some();
            }
        }
        HistoryBuilder {
            has_times,
            has_keys,
            times: Vec::new(),
            invocations: HashMap::new(),
            history: History {
                registers: Registers { initial_value: NIL },
                operations: Vec::new(),
                clients: Vec::new(),
                values: IndexSet::from(["nil".to_string()]),
            },
        }
    }

    /// Adds `entry`, which is at position `index` in the file.
    fn add_entry(&mut self, index: usize, entry: &Edn<'_>) -> Result<(), String> {
        if !matches!(entry, Edn::Map(_)) {
            let example = "{:process 0, :type :invoke, :f :read, :value nil}";
            return Err(format!("expected a map such as {example}"));
        }
        let function = name_or_empty(get_field(entry, "f"));
        let is_register_operation = matches!(function, "read" | "write" | "cas");
        let process = match get_field(entry, "process") {
            Edn::Int(process) => *process,
            named if !name_or_empty(named).is_empty() && !is_register_operation => return Ok(()),
            _ => return Err(":process must be a number".to_string()),
        };
        let time = match get_field(entry, "time") {
            Edn::Int(time) => *time,
            Edn::Nil if !self.has_times => index as i64 * DEFAULT_ENTRY_INTERVAL_NANOS,
            _ => return Err(":time must be an integer, because other entries have one".to_string()),
        };
        let time_index = self.times.len() as i64;
        self.times.push(time);

        let entry_type = name_or_empty(get_field(entry, "type"));
        let value = get_field(entry, "value");
        let (key, value) = match as_pair(value) {
            Some(key_and_value) if self.has_keys => key_and_value,
            None if self.has_keys && entry_type == "invoke" => {
                return Err(":value must have a key, because other entries have one".to_string());
            }
            _ => (&Edn::Nil, value),
        };

        if entry_type == "invoke" {
            let input = self.parse_input(function, key, value)?;
            let invocation = Invocation { input, time_index };
            if self.invocations.insert(process, invocation).is_some() {
                return Err(format!(
                    "process {process} already has an unfinished operation"
                ));
            }
            return Ok(());
        }

        let Some(invocation) = self.invocations.remove(&process) else {
            return Err(format!("process {process} has no operation to complete"));
        };
        let call_time = self.times[invocation.time_index as usize];
        if time < call_time {
            return Err(format!(
                "the {function} of process {process} returns at {time}, before its call at \
                 {call_time}"
            ));
        }
        let (output, ret) = match (entry_type, invocation.input.request) {
            ("fail", _) | ("info", Request::Read) => return Ok(()),
            ("info", _) => (RegisterOutput::Unknown, PENDING_RETURN_TIME),
            ("ok", Request::Read) => (RegisterOutput::Read(self.intern(value)), time_index),
            ("ok", Request::Write(_)) => (RegisterOutput::Written, time_index),
            ("ok", Request::CompareAndSet { .. }) => (RegisterOutput::Set(true), time_index),
            _ => return Err(":type must be :invoke, :ok, :fail or :info".to_string()),
        };
        self.push_operation(process, invocation, output, ret);
        Ok(())
    }

    fn parse_input(
        &mut self,
        function: &str,
        key: &Edn<'_>,
        value: &Edn<'_>,
    ) -> Result<RegisterInput, String> {
        let request = match (function, as_pair(value)) {
            ("read", _) => Request::Read,
            ("write", _) => Request::Write(self.intern(value)),
            ("cas", Some((expected, new))) => Request::CompareAndSet {
                expected: self.intern(expected),
                new: self.intern(new),
            },
            _ => return Err(":f must be :read, :write, or :cas with a pair of values".to_string()),
        };
        let key = self.intern(key);
        Ok(RegisterInput { key, request })
    }

    /// Returns the ID of a key or value, and assigns one if it is new.
    fn intern(&mut self, value: &Edn<'_>) -> ValueId {
        self.history.values.insert_full(value.to_string()).0
    }

    fn push_operation(
        &mut self,
        process: i64,
        invocation: Invocation,
        output: RegisterOutput,
        ret: i64,
    ) {
        self.history.operations.push(Operation {
            input: invocation.input,
            call: invocation.time_index,
            output,
            ret,
        });
        self.history.clients.push(format!("process {process}"));
    }

    /// Completes the history and returns it. Writes that never got a reply are added as pending
    /// operations, and each operation's `call` and `ret` are converted from indexes to times.
    fn finish(mut self) -> History {
        for (process, invocation) in std::mem::take(&mut self.invocations) {
            if invocation.input.request != Request::Read {
                self.push_operation(
                    process,
                    invocation,
                    RegisterOutput::Unknown,
                    PENDING_RETURN_TIME,
                );
            }
        }
        make_times_distinct(&mut self.times);
        for operation in &mut self.history.operations {
            operation.call = self.times[operation.call as usize];
            if operation.ret != PENDING_RETURN_TIME {
                operation.ret = self.times[operation.ret as usize];
            }
        }
        self.history
    }
}

/// Makes all timestamps distinct, by increasing them as little as possible. Their relative order is
/// preserved. Of two equal timestamps, the one that comes first in the slice stays the smaller.
fn make_times_distinct(times: &mut [i64]) {
    let mut order: Vec<usize> = (0..times.len()).collect();
    order.sort_by_key(|&index| times[index]);
    let mut previous = i64::MIN;
    for index in order {
        times[index] = times[index].max(previous.saturating_add(1));
        previous = times[index];
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edn::normalize_value;
    use linearizability::check_operations;

    const STALE_READ_HISTORY: &str = "\
{:process 0, :type :invoke, :f :write, :value 1, :time 1000, :index 0}
{:process :nemesis, :type :info, :f :start, :time 1500, \
 :value {:cut #{\"n1\" \"a \\\"b\\\"\"}, :for 1.5}}
{:process 0, :type :ok, :f :write, :value 1, :time 2000}
#jepsen.history.Op{:process 1, :type :invoke, :f :cas, :value [1 2], :time 3000}
{:process 1, :type :ok, :f :cas, :value [1 2], :time 4000}
{:process 2, :type :invoke, :f :write, :value 9, :time 4100}
{:process 2, :type :info, :f :write, :value 9, :error \"timed out\", :time 4200}
{:process 0, :type :invoke, :f :read, :value nil, :time 5000}
{:process 0, :type :ok, :f :read, :value 1, :time 6000}
";

    fn is_linearizable(text: &str) -> bool {
        let history = parse_history(text).unwrap();
        check_operations(&history.registers, &history.operations)
    }

    #[test]
    fn a_stale_read_is_found_in_every_file_layout() {
        let history = parse_history(STALE_READ_HISTORY).unwrap();
        assert_eq!(
            history.clients,
            ["process 0", "process 1", "process 2", "process 0"]
        );
        assert_eq!(history.operations[2].ret, i64::MAX);
        let list = format!("[{STALE_READ_HISTORY}]");
        for text in [
            STALE_READ_HISTORY,
            &list,
            &format!("\u{feff}{STALE_READ_HISTORY}"),
            &STALE_READ_HISTORY.replace('\n', "\r\n"),
            &STALE_READ_HISTORY.replace('\n', " "),
        ] {
            assert!(!is_linearizable(text), "{text}");
            // A write without a reply may have taken effect.
            assert!(
                is_linearizable(&text.replace(":f :read, :value 1", ":f :read, :value 9")),
                "{text}"
            );
        }
    }

    #[test]
    fn entries_with_equal_times_keep_their_file_order() {
        // The read is called after the write has returned.
        let text = "{:process 0, :type :invoke, :f :write, :value 1, :time 5} \
            {:process 0, :type :ok, :f :write, :value 1, :time 6}
            {:process 1, :type :invoke, :f :read, :value nil, :time 6} \
            {:process 1, :type :ok, :f :read, :value nil, :time 6}";
        assert!(!is_linearizable(text));
        // Without its reply, the write may take effect after the read.
        assert!(is_linearizable(
            &text.replace(":time 5", ":time 6").replacen(
                "{:process 0, :type :ok, :f :write, :value 1, :time 6}",
                "",
                1
            )
        ));
        let mut times = [7, 3, 3, i64::MAX, 4, 3, i64::MAX];
        make_times_distinct(&mut times);
        assert_eq!(times, [7, 3, 4, i64::MAX, 6, 5, i64::MAX]);
    }

    #[test]
    fn the_initial_value_can_be_changed() {
        let text = "{:process 0, :type :invoke, :f :cas, :value [0 3]} \
            {:process 0, :type :ok, :f :cas, :value [0 3]}";
        assert!(!is_linearizable(text));
        let mut history = parse_history(text).unwrap();
        history.set_initial_value(normalize_value(" 0 ").unwrap());
        assert!(check_operations(&history.registers, &history.operations));
        assert_eq!(normalize_value("[1 \"a b\"]").unwrap(), "[1 \"a b\"]");
        for invalid in ["", "0 1", "[0"] {
            assert!(normalize_value(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn map_keys_may_be_symbols_or_strings() {
        for quote in ["", "\""] {
            let respell = |text: String| {
                let names = ["process", "type", "f", "value", "time"].iter();
                names.fold(text, |text, name| {
                    text.replace(&format!(":{name} "), &format!("{quote}{name}{quote} "))
                })
            };
            assert!(!is_linearizable(&respell(STALE_READ_HISTORY.to_string())));
            assert!(is_linearizable(&respell(
                STALE_READ_HISTORY.replace(":f :read, :value 1", ":f :read, :value 9")
            )));
        }
    }

    #[test]
    fn registers_can_hold_any_edn_value() {
        for value in [
            "-1",
            "123456789012345678901234567890",
            ":a",
            "\"a b\"",
            "nil",
        ] {
            let text = STALE_READ_HISTORY.replace("[1 2]", &format!("[1 {value}]"));
            assert!(is_linearizable(&text.replace(
                ":f :read, :value 1",
                &format!(":f :read, :value {value}")
            )));
            assert!(!is_linearizable(&text));
        }
    }

    /// Operations on different keys do not affect each other, because each key has its own
    /// register.
    #[test]
    fn keys_are_independent() {
        let text = "{:process 0, :type :invoke, :f :write, :value [7 4]} \
            {:process 0, :type :ok, :f :write, :value [7 4]}
            {:process 1, :type :invoke, :f :cas, :value [7 [4 5]]} \
            {:process 1, :type :ok, :f :cas, :value [7 [4 5]]}
            {:process 1, :type :invoke, :f :read, :value [8 nil]} \
            {:process 1, :type :ok, :f :read, :value [8 nil]}
            {:process 1, :type :invoke, :f :read, :value [7 nil]} \
            {:process 1, :type :ok, :f :read, :value [7 5]}";
        assert!(is_linearizable(text));
        assert!(!is_linearizable(&text.replace("[7 5]", "[7 4]")));
        assert!(!is_linearizable(&text.replace("[7 5]", "[7 nil]")));
    }

    #[test]
    fn parse_errors_give_the_location_and_cause() {
        for (text, expected_prefix) in [
            (
                "\n{:process 0, :type :ok, :f :read, :value 1}",
                "line 2: process 0 has no operation to complete",
            ),
            (
                "{:process 3, :type :invoke, :f :write, :value 1, :time 5}\n\
                 {:process 3, :type :ok, :f :write, :value 1, :time 4}",
                "line 2: the write of process 3 returns at 4, before its call at 5",
            ),
            ("[]", "the history has no operations"),
            ("nonsense", "line 1: expected a map"),
            (
                "; a comment\n\n{:process 0, :type :invoke,",
                "line 3: invalid EDN: UnexpectedEOF",
            ),
            (
                "{:process 0, :type :invoke, :f :pop, :value 1}",
                "line 1: :f must be",
            ),
            (
                "[{:process 0, :type :invoke, :f :pop, :value 1}]",
                "item 1 of the list: :f must be",
            ),
            (
                "{:process \"0\", :type :invoke, :f :read}",
                "line 1: :process must be a number",
            ),
            (
                "{:type :invoke, :f :read}",
                "line 1: :process must be a number",
            ),
            (
                "{:process 0, :type :invoke, :f :read, :time 1.5}",
                "line 1: :time must be an integer",
            ),
        ] {
            let error = parse_history(text).err().unwrap();
            assert!(error.starts_with(expected_prefix), "{error}");
        }
    }
}
