//! The checker: splits a history into parts, and searches each part.
//!
//! Go counterpart: `linearizability/linearizability.go`.

use std::time::{Duration, Instant};

use crate::model::{CheckResult, Event, Explanation, Model, Operation, PartExplanation, Prefix};
use crate::part::{Part, check_events_are_paired};
use crate::search::{Search, has_passed};

/// How many steps the first turn of a search may take, in addition to the steps that the search takes if it never turns back.
/// Most searches need no more.
const FIRST_STEPS: usize = 512;

/// Each further turn may take this many times as many steps.
const MORE_STEPS: usize = 8;

/// Checks whether a history of operations is linearizable. The operations may be listed in any order. There is no time
/// limit.
///
/// An operation that never returned can be given `i64::MAX` as its return time, if the model allows any output for it
/// (see [`Event`]).
///
/// # Panics
///
/// If an operation returns before it is called. The message names the operation's index. A panic of the model is passed
/// on.
#[must_use]
pub fn check_operations<M: Model>(model: &M, history: &[Operation<M::Input, M::Output>]) -> bool {
    check_operations_timeout(model, history, Duration::MAX) == CheckResult::Ok
}

/// Like [`check_operations`], but gives up with [`CheckResult::Unknown`] once `limit` has passed.
///
/// The limit is for the whole check, however many parts the history has. The check looks at the clock at each step of the
/// model, and can exceed the limit by the time that a step takes. A limit of zero is no time at all. (In the Go library,
/// zero means no limit.)
///
/// # Panics
///
/// As for [`check_operations`].
pub fn check_operations_timeout<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limit: Duration,
) -> CheckResult {
    let deadline = Instant::now().checked_add(limit);
    check(model, &parts_of_operations(model, history), deadline)
}

/// Checks whether a history of events is linearizable. The events are listed in the order in which they happened. There
/// is no time limit.
///
/// # Panics
///
/// If an id is called or returns twice, returns before it is called, or never returns. The message names the id and
/// the event's index. A panic of the model is passed on.
#[must_use]
pub fn check_events<M: Model>(model: &M, history: &[Event<M::Input, M::Output>]) -> bool {
    check_events_timeout(model, history, Duration::MAX) == CheckResult::Ok
}

/// Like [`check_events`], but gives up with [`CheckResult::Unknown`] once `limit` has passed. The limit works as for
/// [`check_operations_timeout`].
///
/// # Panics
///
/// As for [`check_events`].
pub fn check_events_timeout<M: Model>(
    model: &M,
    history: &[Event<M::Input, M::Output>],
    limit: Duration,
) -> CheckResult {
    let deadline = Instant::now().checked_add(limit);
    check(model, &parts_of_events(model, history), deadline)
}

/// Explains why a history of operations is not linearizable: finds the longest orders of its operations that explain
/// their answers, and the operations that could not come next.
///
/// Every part is searched to its end, even if another part is known to be illegal, so this takes longer than a check.
/// Once `limit` has passed, the function returns what it has found so far. [`Duration::MAX`] means no limit.
///
/// # Panics
///
/// As for [`check_operations`].
pub fn explain_operations<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limit: Duration,
) -> Explanation {
    let deadline = Instant::now().checked_add(limit);
    explain(model, &parts_of_operations(model, history), deadline)
}

/// Like [`explain_operations`], for a history of events. The index of an operation is the index of its call.
///
/// # Panics
///
/// As for [`check_events`].
pub fn explain_events<M: Model>(
    model: &M,
    history: &[Event<M::Input, M::Output>],
    limit: Duration,
) -> Explanation {
    let deadline = Instant::now().checked_add(limit);
    explain(model, &parts_of_events(model, history), deadline)
}

/// The parts of a history of operations.
fn parts_of_operations<'a, M: Model>(
    model: &M,
    history: &'a [Operation<M::Input, M::Output>],
) -> Vec<Part<'a, M::Input, M::Output>> {
    for (index, operation) in history.iter().enumerate() {
        let Operation { call, ret, .. } = operation;
        assert!(
            call <= ret,
            "malformed history: operation {index} returns at {ret}, before its call at {call}"
        );
    }
    model
        .partition(history)
        .into_iter()
        .map(|part| Part::from_operations(history, part))
        .collect()
}

/// The parts of a history of events.
fn parts_of_events<'a, M: Model>(
    model: &M,
    history: &'a [Event<M::Input, M::Output>],
) -> Vec<Part<'a, M::Input, M::Output>> {
    // The model's partition may rely on a well-formed history.
    check_events_are_paired(history);
    model
        .partition_event(history)
        .iter()
        .map(|part| Part::from_events(history, part))
        .collect()
}

/// Checks the parts, until one is illegal.
fn check<M: Model>(
    model: &M,
    parts: &[Part<'_, M::Input, M::Output>],
    deadline: Option<Instant>,
) -> CheckResult {
    let mut searches: Vec<_> = parts
        .iter()
        .map(|part| Search::new(model, part, deadline))
        .collect();
    worst(&run_by_turns(&mut searches, deadline, true))
}

/// Finds the longest orders of each part.
fn explain<M: Model>(
    model: &M,
    parts: &[Part<'_, M::Input, M::Output>],
    deadline: Option<Instant>,
) -> Explanation {
    let mut searches: Vec<_> = parts
        .iter()
        .map(|part| Search::new(model, part, deadline))
        .collect();
    let results = run_by_turns(&mut searches, deadline, false);
    let mut explanations: Vec<_> = (parts.iter().zip(&searches).zip(&results))
        .map(|((part, search), &result)| PartExplanation {
            result,
            operations: part.indexes.clone(),
            prefixes: vec![prefix(part, &search.order())],
            exact: result == CheckResult::Ok,
        })
        .collect();

    let is_illegal = |part: &usize| results[*part] == CheckResult::Illegal;
    let illegal: Vec<usize> = (0..parts.len()).filter(is_illegal).collect();
    let mut searches: Vec<_> = illegal
        .iter()
        .map(|&part| Search::for_longest(model, &parts[part], deadline))
        .collect();
    let ends = run_by_turns(&mut searches, deadline, false);
    for ((part, search), end) in illegal.into_iter().zip(searches).zip(ends) {
        let longest = search.into_longest();
        explanations[part].prefixes = longest
            .iter()
            .map(|order| prefix(&parts[part], order))
            .collect();
        explanations[part].exact = end == CheckResult::Illegal;
    }
    Explanation {
        result: worst(&results),
        parts: explanations,
    }
}

/// The verdict on a history whose parts have these results.
fn worst(results: &[CheckResult]) -> CheckResult {
    let is_worst = |result: &CheckResult| results.contains(result);
    [CheckResult::Illegal, CheckResult::Unknown]
        .into_iter()
        .find(is_worst)
        .unwrap_or(CheckResult::Ok)
}

/// Runs searches by turns, until each has ended or the deadline has passed; with `until_illegal`, also until one finds that its
/// part is illegal. Without turns, a hard part would hide an illegal part behind it.
fn run_by_turns<M: Model>(
    searches: &mut [Search<'_, M>],
    deadline: Option<Instant>,
    until_illegal: bool,
) -> Vec<CheckResult> {
    let mut results = vec![CheckResult::Unknown; searches.len()];
    let mut steps = FIRST_STEPS;
    while results.contains(&CheckResult::Unknown) && !has_passed(deadline) {
        let left = searches
            .iter_mut()
            .zip(&mut results)
            .filter(|(_, result)| **result == CheckResult::Unknown);
        for (search, result) in left {
            *result = search.run(steps.saturating_add(search.shortest()));
            if until_illegal && *result == CheckResult::Illegal {
                return results;
            }
        }
        steps = steps.saturating_mul(MORE_STEPS);
    }
    results
}

/// An order in terms of the whole history, and the operations that could have come next.
fn prefix<I, O>(part: &Part<'_, I, O>, order: &[u32]) -> Prefix {
    let mut open = vec![true; part.len()];
    order
        .iter()
        .for_each(|&number| open[number as usize] = false);
    let index_of = |number: &u32| part.indexes[*number as usize];
    let front = part
        .returns
        .iter()
        .position(|&number| open[number as usize]);
    let refused = front.map_or(Vec::new(), |front| {
        part.returns[front..]
            .iter()
            .filter(|&&number| open[number as usize] && number < part.called[front])
            .map(index_of)
            .collect()
    });
    Prefix {
        order: order.iter().map(index_of).collect(),
        refused,
    }
}
