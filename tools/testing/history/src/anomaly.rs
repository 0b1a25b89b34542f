//! Recognizes two common ways in which a get can be wrong: a stale read and a duplicated write.

use linearizability::{KvInput, KvOp, KvOutput, Operation};
use std::collections::HashMap;

pub(crate) type KvOperation = Operation<KvInput, KvOutput>;

/// A reason why a get's result is wrong in every possible order of the operations.
pub enum ReadAnomaly<'a> {
    /// The result is missing this write, which was acknowledged before the get was called.
    Unseen(&'a KvOperation),
    /// The result contains this value more times than it was written.
    Repeated(&'a str),
}

/// Checks whether `get` missed an acknowledged write or read a duplicated value. `same_key` holds
/// all operations on the get's key. A result of `None` does not prove that the get is correct.
pub fn find_read_anomaly<'a>(
    same_key: &[&'a KvOperation],
    get: &'a KvOperation,
) -> Option<ReadAnomaly<'a>> {
    if get.input.op != KvOp::Get {
        return None;
    }
    let mut writes = same_key.to_vec();
    writes.retain(|operation| operation.input.op != KvOp::Get);
    writes.sort_by_key(|write| write.ret);
    let values_read = split_into_values(&writes, &get.output.value);
    let times_read = count_values(values_read.iter().copied());
    // The table only saves a search of the whole result for each write.
    let is_seen = |value: &str| times_read.contains_key(value) || get.output.value.contains(value);
    if let Some(write) = find_unseen_write(&writes, get, is_seen) {
        return Some(ReadAnomaly::Unseen(write));
    }
    let times_written = count_values(writes.iter().map(|write| write.input.value.as_str()));
    let is_repeated = |value: &&str| times_read[value] > *times_written.get(value).unwrap_or(&1);
    let repeated = values_read.into_iter().find(is_repeated);
    repeated.map(ReadAnomaly::Repeated)
}

/// Returns the latest write that `get` must have seen but did not. `writes` is sorted by return.
///
/// If a write returned before the get was called, the result must contain either its value or the
/// value of a put that could have overwritten it.
fn find_unseen_write<'a>(
    writes: &[&'a KvOperation],
    get: &KvOperation,
    is_seen: impl Fn(&str) -> bool,
) -> Option<&'a KvOperation> {
    let last_seen_put = writes
        .iter()
        .rfind(|put| put.input.op == KvOp::Put && put.call <= get.ret && is_seen(&put.input.value));
    writes.iter().copied().rfind(|write| {
        let may_be_overwritten = last_seen_put.is_some_and(|put| put.ret >= write.call);
        write.ret < get.call && !may_be_overwritten && !is_seen(&write.input.value)
    })
}

/// Splits `result` into the written values.
///
/// For the split to be unambiguous, every value must end with the same character, and must contain
/// that character only once. If the values are not of that form, this returns nothing.
fn split_into_values<'a>(writes: &[&KvOperation], result: &'a str) -> Vec<&'a str> {
    let values = writes.iter().map(|write| write.input.value.as_str());
    let Some(terminator) = values.clone().find_map(|value| value.chars().last()) else {
        return Vec::new();
    };
    let is_terminated =
        |value: &str| value.ends_with(terminator) && value.matches(terminator).count() == 1;
    if !values.filter(|value| !value.is_empty()).all(is_terminated) {
        return Vec::new();
    }
    result.split_inclusive(terminator).collect()
}

fn count_values<'a>(values: impl Iterator<Item = &'a str>) -> HashMap<&'a str, usize> {
    let mut counts = HashMap::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    counts
}
