//! Compares a trace with the recorded requests of its operations, for the lab's own checks.

use super::attempts::describe_attempt;
use super::{Row, TraceTable};
use crate::analysis::citation::CitableRpc;
use crate::explain::service_analysis::ServiceAnalysis;
use std::collections::HashMap;

impl TraceTable {
    /// Checks that each request is in a row that is true of it, or is counted as left out. Returns
    /// the number of requests.
    pub(in crate::event_history) fn verify(
        &self,
        analysis: &ServiceAnalysis<'_, '_>,
    ) -> Result<usize, String> {
        let trace = analysis.shown_trace().ok_or("the failure has no trace")?;
        let mut rows = HashMap::new();
        for row in &self.rows {
            rows.extend(row.event.entries.iter().map(|one| (one.entry(), row)));
        }
        let mut request_count = 0;
        let mut missing_count = 0;
        for traced in trace.operations() {
            missing_count += traced.omitted_count;
            let id = traced.operation.id;
            let common_id = traced.common_id();
            let mut attempts = traced.attempts.iter().peekable();
            let requests = analysis.requests.iter();
            for request in requests.filter(|r| analysis.operations[r.operation].id == id) {
                request_count += 1;
                let (Some(row), Some(attempt)) = (
                    rows.get(&request.cite_request().entry()),
                    attempts.next_if(|attempt| attempt.request.number == request.number),
                ) else {
                    missing_count += 1;
                    continue;
                };
                let own = describe_attempt(analysis, attempt, &common_id);
                if row.event.entries.len() > 1 && !covers(row, &own) {
                    let (row, own) = (&row.event.description, &own.event.description);
                    return Err(format!("the row \"{row}\" is false of \"{own}\""));
                }
            }
        }
        let counted: usize = self.rows.iter().map(|row| row.omitted_count).sum();
        if counted != missing_count {
            return Err(format!(
                "{missing_count} requests have no row, but {counted} were counted"
            ));
        }
        Ok(request_count)
    }
}

/// Whether each cell of `row` is true of the one request in `single`.
fn covers(row: &Row, single: &Row) -> bool {
    let has_server = row.place == "all" || row.place.split(',').any(|one| one == single.place);
    let has_role = match row.role {
        "unknown" => true,
        "not leader" => !matches!(single.role, "leader" | "unknown"),
        role => role == single.role,
    };
    let has_start =
        row.start == single.start || (row.start == "called" && single.start.starts_with("index"));
    let summaries = row
        .event
        .summary
        .as_ref()
        .zip(single.event.summary.as_ref());
    (has_server || single.event.server.is_none())
        && has_role
        && has_start
        && summaries.is_some_and(|(all, own)| all.covers(own))
}
