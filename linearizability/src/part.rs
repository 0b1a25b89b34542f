//! A part of a history, prepared for the search.

use std::collections::HashMap;
use std::ptr;

use crate::model::{Event, Operation};
use crate::seen::FastMap;

/// The operations of a part, numbered in the order of their calls, and the order of their calls and returns.
pub(crate) struct Part<'a, I, O> {
    /// The input and the output of each operation, by number.
    pub(crate) operations: Vec<(&'a I, &'a O)>,
    /// The index of each operation in the whole history. In a history of events, the index of its call.
    pub(crate) indexes: Vec<usize>,
    /// The operations in the order of their returns.
    pub(crate) returns: Vec<u32>,
    /// For each return, in the order of returns, how many operations were called before it.
    pub(crate) called: Vec<u32>,
}

impl<'a, I, O> Part<'a, I, O> {
    /// `part` refers to items of `history`.
    pub(crate) fn from_operations(
        history: &'a [Operation<I, O>],
        part: Vec<&'a Operation<I, O>>,
    ) -> Part<'a, I, O> {
        let named = |operation: &'a Operation<I, O>| {
            let Operation {
                input,
                call,
                output,
                ret,
            } = operation;
            (
                index_in(history, operation),
                Operation {
                    input,
                    call: *call,
                    output,
                    ret: *ret,
                },
            )
        };
        Part::new(part.into_iter().map(named).collect())
    }

    /// `part` refers to events of `history`.
    pub(crate) fn from_events(
        history: &'a [Event<I, O>],
        part: &[&'a Event<I, O>],
    ) -> Part<'a, I, O> {
        let mut operations = paired("partition_event", part);
        operations
            .iter_mut()
            .for_each(|(index, _)| *index = index_in(history, part[*index]));
        Part::new(operations)
    }

    /// Operations with their indexes in the whole history.
    fn new(mut part: Vec<(usize, Operation<&'a I, &'a O>)>) -> Part<'a, I, O> {
        part.sort_by_key(|(_, operation)| operation.call);
        let mut returns: Vec<u32> = (0..number_of(part.len())).collect();
        returns.sort_by_key(|&number| part[number as usize].1.ret);
        // Intervals are closed: a call comes before a return at the same time, and the two operations overlap.
        let mut calls = 0;
        let called = returns.iter().map(|&number| {
            let ret = part[number as usize].1.ret;
            calls += part[calls..]
                .iter()
                .take_while(|(_, other)| other.call <= ret)
                .count();
            number_of(calls)
        });
        Part {
            called: called.collect(),
            operations: part
                .iter()
                .map(|(_, operation)| (operation.input, operation.output))
                .collect(),
            indexes: part.iter().map(|(index, _)| *index).collect(),
            returns,
        }
    }

    /// The number of operations.
    pub(crate) fn len(&self) -> usize {
        self.operations.len()
    }

    /// For each operation, by number, how many operations were called before it returns.
    pub(crate) fn called_before_return(&self) -> Vec<u32> {
        let mut called = vec![0; self.len()];
        for (&number, &count) in self.returns.iter().zip(&self.called) {
            called[number as usize] = count;
        }
        called
    }

    /// A seat for each operation, by number, and the number of seats. Two operations that run at the same time have
    /// different seats. Each of the last `optional` operations to return has a seat that no other operation has. There are
    /// as few seats as possible.
    pub(crate) fn seats(&self, optional: usize) -> (Vec<u32>, usize) {
        const NONE: u32 = u32::MAX;
        let mut seats = vec![NONE; self.len()];
        let (passing, lasting) = self.returns.split_at(self.len() - optional);
        let mut count = 0;
        let mut add = || {
            count += 1;
            count - 1
        };
        lasting
            .iter()
            .for_each(|&number| seats[number as usize] = add());
        let (mut free, mut seated) = (Vec::new(), 0);
        for (&number, &called) in passing.iter().zip(&self.called) {
            for seat in &mut seats[seated..called as usize] {
                if *seat == NONE {
                    *seat = free.pop().unwrap_or_else(&mut add);
                }
            }
            seated = called as usize;
            free.push(seats[number as usize]);
        }
        (seats, count as usize)
    }
}

/// Checks that each operation is called once and later returns once.
///
/// # Panics
/// If not. The message names the event and the id.
pub(crate) fn check_events_are_paired<I, O>(history: &[Event<I, O>]) {
    paired("history", &history.iter().collect::<Vec<_>>());
}

/// The operations of these events, each with the position of its call. Positions serve as times. Panics if an event lacks its
/// counterpart; `what` is the name of the events.
fn paired<'a, I, O>(
    what: &str,
    events: &[&'a Event<I, O>],
) -> Vec<(usize, Operation<&'a I, &'a O>)> {
    let mut numbers: FastMap<u64, usize> = HashMap::default();
    let mut operations = Vec::with_capacity(events.len() / 2);
    for (position, event) in events.iter().enumerate() {
        match event {
            Event::Call { id, input } => {
                let earlier = numbers.insert(*id, operations.len());
                assert!(
                    earlier.is_none(),
                    "malformed {what}: event {position} calls id {id} again"
                );
                operations.push((position, id, input, None));
            }
            Event::Return { id, output } => {
                let Some(&number) = numbers.get(id) else {
                    panic!("malformed {what}: event {position} returns id {id} before it is called")
                };
                let earlier = operations[number].3.replace((output, position as i64));
                assert!(
                    earlier.is_none(),
                    "malformed {what}: event {position} returns id {id} again"
                );
            }
        }
    }
    let finished = |(position, id, input, answer): (usize, _, _, Option<_>)| {
        let Some((output, ret)) = answer else {
            panic!("malformed {what}: event {position} calls id {id}, which never returns")
        };
        (
            position,
            Operation {
                input,
                call: position as i64,
                output,
                ret,
            },
        )
    };
    operations.into_iter().map(finished).collect()
}

/// The number of an operation. 32 bits halve the memory that the search touches.
fn number_of(index: usize) -> u32 {
    u32::try_from(index).expect("a part of a history has fewer than 2^32 operations")
}

/// The index of an item of a slice.
fn index_in<T>(slice: &[T], item: &T) -> usize {
    let index = ptr::from_ref(item)
        .addr()
        .wrapping_sub(slice.as_ptr().addr())
        / size_of::<T>();
    assert!(
        index < slice.len(),
        "a partition gives what is not in the history"
    );
    index
}
