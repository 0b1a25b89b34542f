//! Finds the client operation that each log entry holds, from the recorded calls of `start`.

use crate::analysis::inference::Analysis;
use crate::event_history::EventHistory;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::log_replay::ReplayedLogs;

/// Returns the ID of the operation in each entry of `logs`. It is `None` unless `start` is known to
/// have been called for exactly one. There is no list if the test has no key/value service.
pub(super) fn find_entry_operations(
    analysis: &Analysis<'_>,
    history: &EventHistory,
    logs: &ReplayedLogs<'_>,
) -> Option<Vec<Option<u64>>> {
    let service = ServiceAnalysis::new(analysis);
    if !service.has_service() {
        return None;
    }
    let by_index_and_term = history
        .entry_operations
        .clone()
        .unwrap_or_else(|| service.entry_operations());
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
