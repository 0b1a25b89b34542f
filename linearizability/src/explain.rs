//! Explains why a history is not linearizable. The Go lab has nothing like this.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::linearizability::{Search, convert_operations, find_illegal, sort_by_return};
use crate::model::{CheckResult, Model, Operation};

/// The result of [`explain_operations`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The result for the whole history.
    pub result: CheckResult,
    /// The parts that were found not to be linearizable, with the earliest violation first.
    pub violations: Vec<Violation>,
}

/// Where one part of a history stops being linearizable. Each number is an index into the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The operations in this part, sorted by call time.
    pub operations: Vec<usize>,
    /// The longest valid order of some of them that was found in time.
    pub order: Vec<usize>,
    /// The operations whose timing would allow them to come next, sorted by return time.
    pub refused: Vec<usize>,
}

/// Like [`check_operations_timeout`](crate::check_operations_timeout), but checks every part, and
/// searches each one that fails again for its longest valid order.
pub fn explain_operations<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limit: Duration,
) -> Explanation {
    let deadline = Instant::now().checked_add(limit);
    let parts = convert_operations(model, history).into_iter();
    let mut unstarted = parts.map(|part| Search::new(model, part, deadline, None));
    let mut waiting = VecDeque::new();
    let mut violations = Vec::new();
    while let Some(search) = find_illegal(&mut unstarted, &mut waiting) {
        if search.longest.is_none() {
            waiting.push_back(Search::new(model, search.part, deadline, Some(Vec::new())));
        } else {
            violations.extend(to_violation(search));
        }
    }
    let is_finished = waiting.is_empty();
    violations.extend(waiting.into_iter().filter_map(to_violation));
    violations.sort_by_key(|violation| violation.refused.first().map(|&i| history[i].ret));
    let result = match violations.first() {
        Some(_) => CheckResult::Illegal,
        None if is_finished => CheckResult::Ok,
        None => CheckResult::Unknown,
    };
    Explanation { result, violations }
}

/// Returns what a search for the longest order has found, or `None` for any other search.
fn to_violation<M: Model>(mut search: Search<'_, M>) -> Option<Violation> {
    search.record_longest();
    let order = search.longest?;
    let part = &search.part;
    let mut is_remaining = vec![true; part.len()];
    for &id in &order {
        is_remaining[id] = false;
    }
    let mut refused = sort_by_return(part);
    refused.retain(|&id| is_remaining[id]);
    let first_return = part[*refused.first()?].ret;
    refused.retain(|&id| part[id].call <= first_return);
    Some(Violation {
        operations: part.iter().map(|operation| operation.index).collect(),
        order: order.iter().map(|&id| part[id].index).collect(),
        refused: refused.iter().map(|&id| part[id].index).collect(),
    })
}
