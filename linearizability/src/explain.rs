//! Explains why a history is not linearizable. The Go lab has nothing like this.
//!
//! A search that fails has an *obstacle*, which is a return that no order gets past. If the history
//! before it is linearizable, the obstacle is to blame. Otherwise, there is an earlier obstacle.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::linearizability::{Search, convert_operations, finish_next};
use crate::model::{CheckResult, Model, Operation};

/// The result of [`explain_operations`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The result for the whole history.
    pub result: CheckResult,
    /// The parts that are not linearizable, earliest first. Those that name no operation are last.
    pub violations: Vec<Violation>,
}

/// Where one part of a history stops being linearizable. Each number is an index into the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The operations in this part, sorted by call time.
    pub operations: Vec<usize>,
    /// A valid order with all operations that returned before the refused one.
    pub order: Vec<usize>,
    /// The first operation to return a result that contradicts the earlier ones. If time ran out
    /// before that operation was found, this and `order` are empty.
    pub refused: Vec<usize>,
}

/// Like [`check_operations_timeout`](crate::check_operations_timeout), but checks every part, and
/// finds the first wrong result in each one that fails.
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
    let mut result = CheckResult::Ok;
    while let Some((search, outcome)) = finish_next(&mut unstarted, &mut waiting) {
        match (outcome, search.stop_before) {
            (CheckResult::Illegal, _) => waiting.push_back(search.restart_before_obstacle()),
            (CheckResult::Ok, None) => {}
            (CheckResult::Unknown, None) => result = CheckResult::Unknown,
            (CheckResult::Ok, Some(id)) => violations.push(Violation {
                operations: search.part.iter().map(|op| op.index).collect(),
                order: search.order().map(|id| search.part[id].index).collect(),
                refused: vec![search.part[id].index],
            }),
            (CheckResult::Unknown, Some(_)) => violations.push(Violation {
                operations: search.part.iter().map(|op| op.index).collect(),
                order: Vec::new(),
                refused: Vec::new(),
            }),
        }
    }
    violations.sort_by_key(|found| found.refused.first().map_or(i64::MAX, |&i| history[i].ret));
    if !violations.is_empty() {
        result = CheckResult::Illegal;
    }
    Explanation { result, violations }
}
