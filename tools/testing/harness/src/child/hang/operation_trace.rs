//! Traces a pending operation while the test is still running.

use record::Focus;
use report::{Analysis, Recording};

/// Returns the trace of the operation with this ID, unless the recording cannot give one yet.
pub(super) fn format_trace(operation: u64) -> Option<String> {
    record::with_copy_of_rpcs(|| {
        let recording = Recording::capture(record::elapsed(), Some(Focus::Operation(operation)));
        let analysis = Analysis::new(&recording);
        let mut history = report::event_history_of_diagnosed(&analysis, false);
        history.hide_events();
        let text = report::format_event_history(&analysis, &history, None);
        let text = text.trim_matches('\n');
        (!text.is_empty()).then(|| text.to_string())
    })
}
