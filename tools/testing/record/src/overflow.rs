//! Makes a short test's recording look as if its buffers had overflowed, to test the diagnoses.

use crate::recording::{with_cluster_events, with_rpcs};

/// Names a buffer and the percentage to drop from it, such as "rpcs 50".
const DROP_ENV_VAR: &str = "RECORD_DROP_OLDEST";

/// Drops the oldest part of the recording, if one of the lab's own checks asks for that.
pub fn drop_oldest_if_requested() {
    let Ok(request) = std::env::var(DROP_ENV_VAR) else {
        return;
    };
    let (buffer, percent) = request.split_once(' ').unwrap_or_default();
    match (buffer, percent.parse::<usize>()) {
        ("rpcs", Ok(percent @ ..100)) => with_rpcs(|rpcs, _| {
            let count = rpcs.iter().len() * percent / 100;
            for _ in 0..count {
                rpcs.drop_oldest();
            }
        }),
        ("payloads", Ok(percent @ ..100)) => with_rpcs(|rpcs, _| {
            let last = rpcs.iter().nth(rpcs.iter().len() * percent / 100);
            if let Some(last) = last {
                rpcs.evict_payloads_through(last.id());
            }
        }),
        ("events", Ok(percent @ ..100)) => with_cluster_events(|events| {
            events.states.drop_oldest_percent(percent);
            events.marks.drop_oldest_percent(percent);
            events.snapshot_saves.drop_oldest_percent(percent);
            events.snapshot_transfers.drop_oldest_percent(percent);
            events.start_calls.drop_oldest_percent(percent);
            events.service_events.drop_oldest_percent(percent);
            events.decoded_values.drop_oldest_percent(percent);
        }),
        _ => eprintln!("warning: ignoring {DROP_ENV_VAR}, which must be like \"rpcs 50\""),
    }
}
