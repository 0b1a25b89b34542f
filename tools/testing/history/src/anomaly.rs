//! Recognizes two common ways in which a get can be wrong: a stale read and a duplicated write.

use linearizability::{KvInput, KvOp, KvOutput, Operation};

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
    if let Some(write) = find_unseen_write(&writes, get) {
        return Some(ReadAnomaly::Unseen(write));
    }
    find_repeated_value(&writes, &get.output.value).map(ReadAnomaly::Repeated)
}

/// Returns the latest write that `get` must have seen but did not.
///
/// If a write returned before the get was called, the result must contain either its value or the
/// value of a put that could have overwritten it.
fn find_unseen_write<'a>(writes: &[&'a KvOperation], get: &KvOperation) -> Option<&'a KvOperation> {
    let is_seen = |write: &KvOperation| get.output.value.contains(&write.input.value);
    let may_be_overwritten = |write: &KvOperation| {
        writes.iter().any(|other| {
            let fits_between = other.ret >= write.call && other.call <= get.ret;
            other.input.op == KvOp::Put && fits_between && is_seen(other)
        })
    };
    writes
        .iter()
        .copied()
        .filter(|write| write.ret < get.call && !is_seen(write) && !may_be_overwritten(write))
        .max_by_key(|write| write.ret)
}

/// Returns a value that occurs several times in `result`, and more times than it was written.
///
/// This requires splitting `result` into the written values. For the split to be unambiguous, every
/// value must end with the same character, and must contain that character only once. If the values
/// are not of that form, this returns `None`.
fn find_repeated_value<'a>(writes: &[&KvOperation], result: &'a str) -> Option<&'a str> {
    let values: Vec<&str> = writes
        .iter()
        .map(|write| write.input.value.as_str())
        .filter(|value| !value.is_empty())
        .collect();
    let terminator = values.first()?.chars().last()?;
    let is_terminated =
        |value: &&str| value.ends_with(terminator) && value.matches(terminator).count() == 1;
    if !values.iter().all(is_terminated) {
        return None;
    }
    let values_read = || result.split_inclusive(terminator);
    values_read().find(|value| {
        let times_read = values_read().filter(|other| other == value).count();
        let times_written = values.iter().filter(|other| *other == value).count();
        times_read > times_written.max(1)
    })
}
