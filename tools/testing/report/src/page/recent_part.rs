//! Limits the failure report of a very long run to the part that leads to the failure.

use crate::analysis::recording::Recording;
use crate::event_history::EventHistory;
use std::time::Duration;

/// The number of RPCs between servers that such a report shows in detail before its first event.
const LEADING_RPCS: usize = 5_000;

/// Returns the time from which the report shows everything, or `None` for the start of the test. A
/// run is cut only if it is too long to have been decoded in full, because otherwise its first RPCs
/// reveal the logs.
pub(super) fn find_start(
    recording: &Recording,
    history: &EventHistory,
    focus_time: Duration,
) -> Option<Duration> {
    if !recording.lacks_early_rpcs {
        return None;
    }
    let trace = history.trace.iter().flat_map(|trace| trace.to_events());
    let events = trace.chain(history.events.iter().cloned());
    let first_shown = events.map(|event| event.at).fold(focus_time, Duration::min);
    let rpcs = &recording.rpcs;
    let position = rpcs.partition_point(|rpc| rpc.sent < first_shown);
    let first = rpcs.get(position.saturating_sub(LEADING_RPCS))?;
    Some(first.sent.min(first_shown))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::coverage::{Source, TEST_START};
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn only_a_run_that_lacks_its_start_is_cut_and_never_after_its_focus() {
        let ms = Duration::from_millis;
        let mut recording = recording_from_script("10*6000+1 0>1 append 2 0/0 yes");
        let history = EventHistory::default();
        assert_eq!(find_start(&recording, &history, ms(6000)), None);

        recording.lacks_early_rpcs = true;
        assert_eq!(find_start(&recording, &history, ms(5)), Some(ms(5)));
        let start = find_start(&recording, &history, ms(6000)).unwrap();
        assert_eq!(start, ms(1000));

        let recent = recording.since(start);
        assert_eq!(recent.rpcs.len(), 5010);
        assert!(!recent.covers(Source::Entries, TEST_START));
    }
}
