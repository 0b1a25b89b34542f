//! The history of a test, and the check that it is linearizable (Go: a part of `GenericTestLinearizability`).
//!
//! The tests of kvraft, `make hunt`, `make play` and `make storm` use it. As a crate of its own, it is compiled once for all of them.
#![forbid(unsafe_code)]

use harness::record::Finding;
use linearizability::{
    CheckResult, KvInput, KvModel, KvOp, KvOutput, Operation, PartExplanation, Prefix,
    check_operations_timeout, explain_operations,
};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// How long the checker may take to find where a history stops being linearizable.
const EXPLANATION_LIMIT: Duration = Duration::from_secs(3);

/// How long the checker may take with a history of `make hunt` or `make play`, in virtual time: for ever. These are short, so it takes milliseconds.
const NO_LIMIT: Duration = Duration::from_secs(100_000);

/// The operations of all clients, with their results and times.
pub struct History {
    begun: Instant,
    recorded: Mutex<Recorded>,
}

#[derive(Default)]
struct Recorded {
    operations: Vec<Operation<KvInput, KvOutput>>,
    /// The id of each operation in the record.
    names: Vec<u64>,
    /// The writes of clients that may have them pending when the history is checked, each with its client: it may have been done.
    pending: Vec<(usize, Operation<KvInput, KvOutput>)>,
}

impl Default for History {
    fn default() -> History {
        History::new()
    }
}

impl History {
    /// An empty history that begins now.
    pub fn new() -> History {
        History {
            begun: Instant::now(),
            recorded: Mutex::default(),
        }
    }

    /// Runs an operation and records it. `run` returns a get's value, and the operation's id in the record.
    pub fn record(&self, input: KvInput, run: impl FnOnce(&KvInput) -> (String, u64)) {
        let call = self.now();
        let (value, name) = run(&input);
        let operation = Operation {
            input,
            call,
            output: KvOutput { value },
            ret: self.now(),
        };
        let mut recorded = self.recorded.lock();
        recorded.operations.push(operation);
        recorded.names.push(name);
    }

    /// As [`History::record`], if the history may be checked before the operation has returned. `client` has one operation at a time.
    pub fn record_pending(
        &self,
        client: usize,
        input: KvInput,
        run: impl FnOnce(&KvInput) -> (String, u64),
    ) {
        if input.op != KvOp::Get {
            let output = KvOutput {
                value: String::new(),
            };
            let write = Operation {
                input: input.clone(),
                call: self.now(),
                output,
                ret: i64::MAX,
            };
            self.recorded.lock().pending.push((client, write));
        }
        self.record(input, run);
        self.recorded
            .lock()
            .pending
            .retain(|(other, _)| *other != client);
    }

    /// The time since the history began, in nanoseconds.
    pub fn now(&self) -> i64 {
        self.begun.elapsed().as_nanos() as i64
    }

    /// Whether the history is linearizable, and how many operations it has. [`CheckResult::Unknown`]: the checker needs
    /// longer than `limit`.
    pub fn check(&self, limit: Duration) -> (CheckResult, usize) {
        self.with_all(|operations, _| {
            (
                check_operations_timeout(&KvModel, operations, limit),
                operations.len(),
            )
        })
    }

    /// Fails a simulated run if the history is not linearizable. `since`: since when, if it was linearizable before. A right solution passes,
    /// however it reads (through the log, or with ReadIndex) and however often its clerks send a request: only results count.
    pub fn judge(&self, since: &str) {
        let (result, operations) = self.check(NO_LIMIT);
        match result {
            CheckResult::Ok => {}
            CheckResult::Illegal => harness::fail(&format!(
                "Linearizability: no order of the {operations} operations explains all results{since}{}",
                self.explain()
            )),
            CheckResult::Unknown => panic!("the checker did not decide on {operations} operations"),
        }
    }

    /// Explains why the history is not linearizable, in words and for the picture: how many of its operations some order
    /// explains. Returns an empty text when no picture is wanted, because the explanation takes longer than the check.
    pub fn explain(&self) -> String {
        self.with_all(|operations, names| explain(operations, names, self.begun))
    }

    /// Calls `f` with all operations, and their ids in the record. Those that are pending have none.
    fn with_all<T>(&self, f: impl FnOnce(&[Operation<KvInput, KvOutput>], &[u64]) -> T) -> T {
        let Recorded {
            operations,
            names,
            pending,
        } = &mut *self.recorded.lock();
        let returned = operations.len();
        operations.extend(pending.iter().map(|(_, write)| write.clone()));
        names.resize(operations.len(), u64::MAX);
        let result = f(operations, names);
        operations.truncate(returned);
        names.truncate(returned);
        result
    }
}

fn explain(operations: &[Operation<KvInput, KvOutput>], names: &[u64], begun: Instant) -> String {
    if !harness::record::is_on() {
        return String::new();
    }
    let parts = explain_operations(&KvModel, operations, EXPLANATION_LIMIT).parts;
    let began = harness::elapsed().saturating_sub(begun.elapsed());
    let named = |indexes: &[usize]| indexes.iter().map(|i| names[*i]).collect();
    let mut broken: Vec<_> = parts
        .iter()
        .filter(|part| part.result == CheckResult::Illegal)
        .collect();
    // Sort the parts by the time at which they broke.
    broken.sort_by_key(|part| part.prefixes[0].refused.first().map(|i| operations[*i].ret));
    let findings: Vec<Finding> = (broken.into_iter())
        .map(|part| {
            let prefix = &part.prefixes[0];
            Finding {
                order: named(&prefix.order),
                refused: named(&prefix.refused),
                part: named(&part.operations),
                note: describe(operations, part, prefix, began),
            }
        })
        .collect();
    let text = findings
        .iter()
        .map(|finding| format!("\n  {}", finding.note))
        .collect();
    harness::record::found(findings);
    text
}

/// Describes the operation that breaks a part of the history. All operations of a part are on one key. `began` is the
/// time from the beginning of the test to the beginning of the history.
fn describe(
    operations: &[Operation<KvInput, KvOutput>],
    part: &PartExplanation,
    prefix: &Prefix,
    began: Duration,
) -> String {
    let mut value = String::new();
    for KvInput { op, value: new, .. } in prefix.order.iter().map(|i| &operations[*i].input) {
        match op {
            KvOp::Get => {}
            KvOp::Put => value.clone_from(new),
            KvOp::Append => value.push_str(new),
        }
    }
    let (done, all) = (prefix.order.len(), part.operations.len());
    let held = harness::excerpt(&value);
    let key = &operations[part.operations[0]].input.key;
    let explained =
        format!("an order explains {done} of its {all} operations; then it holds {held}");
    let Some(broken) = prefix.refused.first().map(|i| &operations[*i]) else {
        return format!("key {key:?}: no order explains all results: {explained}");
    };
    let at = |time: i64| format!("{:.4} s", began.as_secs_f64() + time as f64 / 1e9);
    let (call, ret, got) = (
        at(broken.call),
        at(broken.ret),
        harness::excerpt(&broken.output.value),
    );
    let part: Vec<&Operation<KvInput, KvOutput>> =
        part.operations.iter().map(|i| &operations[*i]).collect();
    match reason(&part, broken) {
        Some(Reason::Unseen(write)) => {
            harness::record::about_text(&write.input.value);
            let KvInput { op, value, .. } = &write.input;
            let name = format!("{op:?}").to_lowercase();
            format!(
                "key {key:?}: no order explains a get from {call} to {ret} that got {got}: {name}({key:?}, {value:?}) was \
                 acknowledged at {}, before the get was called, and the get does not see it ({explained})",
                at(write.ret)
            )
        }
        Some(Reason::Repeated(value)) => {
            harness::record::about_repeated(value);
            format!(
                "key {key:?}: no order explains a get from {call} to {ret} that got {got}: {value:?} is in it more often than \
                 it was written ({explained})"
            )
        }
        None => format!(
            "key {key:?}: no order explains all results: {explained}, but a get from {call} to {ret} got {got}"
        ),
    }
}

/// Why a get alone breaks the history, whatever the order of the operations.
pub enum Reason<'a> {
    /// It does not see this write, which had been acknowledged before it was called.
    Unseen(&'a Operation<KvInput, KvOutput>),
    /// It sees this value more often than it was written.
    Repeated(&'a str),
}

/// Says why a get breaks the history, if that follows from the get and the writes on its key alone.
pub fn reason<'a>(
    part: &[&'a Operation<KvInput, KvOutput>],
    get: &'a Operation<KvInput, KvOutput>,
) -> Option<Reason<'a>> {
    if get.input.op != KvOp::Get {
        return None;
    }
    let got = &get.output.value;
    let is_seen = |write: &Operation<KvInput, KvOutput>| got.contains(&write.input.value);
    let writes = || {
        part.iter()
            .copied()
            .filter(|operation| operation.input.op != KvOp::Get)
    };
    // The last put between the write and the get, if there is one, or else the write itself: its value must be in what the
    // get got.
    let is_unseen = |write: &&Operation<KvInput, KvOutput>| {
        let can_come_between = |put: &&Operation<KvInput, KvOutput>| {
            put.input.op == KvOp::Put && put.ret >= write.call && put.call <= get.ret
        };
        write.ret < get.call && !is_seen(write) && !writes().filter(can_come_between).any(is_seen)
    };
    if let Some(write) = writes().filter(is_unseen).max_by_key(|write| write.ret) {
        return Some(Reason::Unseen(write));
    }
    // Each value ends with the same letter, and has it nowhere else: there is one way to split what was got into values.
    let values: Vec<&str> = writes()
        .map(|write| write.input.value.as_str())
        .filter(|value| !value.is_empty())
        .collect();
    let end = values.first()?.chars().last()?;
    if !values
        .iter()
        .all(|value| value.ends_with(end) && value.matches(end).count() == 1)
    {
        return None;
    }
    let count = |value: &str| {
        got.split_inclusive(end)
            .filter(|other| *other == value)
            .count()
    };
    let written = |value: &str| values.iter().filter(|other| **other == value).count();
    let repeated = got
        .split_inclusive(end)
        .find(|value| count(value) > written(value).max(1));
    repeated.map(Reason::Repeated)
}
