//! Finds the client operation that each log entry holds, from the recorded calls of `start`.

use crate::analysis::inference::Analysis;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::log_replay::ReplayedLogs;
use std::collections::HashMap;

/// Returns the ID of the operation in each entry of `logs`. It is `None` unless `start` is known to
/// have been called for exactly one. There is no list if the test has no key/value service.
pub(super) fn find_entry_operations(
    analysis: &Analysis<'_>,
    logs: &ReplayedLogs<'_>,
) -> Option<Vec<Option<u64>>> {
    let service = ServiceAnalysis::new(analysis);
    if !service.has_service() {
        return None;
    }
    let mut by_index_and_term = HashMap::new();
    for request in &analysis.requests {
        let operation = (!request.is_auxiliary).then(|| analysis.operations[request.operation].id);
        let calls = request.start_calls.iter();
        for entry in calls.filter_map(|number| service.command_log().entries[*number]) {
            let known = by_index_and_term
                .entry((entry.index, entry.term))
                .or_insert(operation);
            if *known != operation {
                *known = None;
            }
        }
    }
    let mut operations = vec![None; logs.entries.len()];
    for (index, ids) in &logs.ids_by_index {
        for &id in ids {
            let (term, _) = logs.entries[id as usize];
            operations[id as usize] = by_index_and_term
                .get(&(Some(*index), term))
                .copied()
                .flatten();
        }
    }
    Some(operations)
}
