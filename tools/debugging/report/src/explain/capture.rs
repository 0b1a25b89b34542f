//! Takes the [`Recording`] of a whole test.
//!
//! This is outside `analysis`, because the `judge` crate never calls it. rustc would still compile
//! the public method there, and optimize all the code that it uses.

use crate::analysis::recording::Recording;
use crate::explain::client_requests::{match_client_requests, tie_start_calls};
use record::Focus;
use std::time::Duration;

impl Recording {
    /// Copies and decodes the data of the current test, which passed or failed at time `end`.
    /// `focus` is the operation, command or server that the failure concerns.
    pub fn capture(end: Duration, focus: Option<Focus>) -> Recording {
        let servers = record::with_cluster_events(|events| events.clone());
        let operations = record::with_operations(|operations| operations.history());
        let recording = record::with_rpcs(|recorded, _| Recording {
            requests: match_client_requests(recorded, &operations),
            ..Recording::from_recorded(servers, recorded, true)
        });
        let mut recording = Recording {
            operations,
            steps: record::recorded_steps(),
            test: record::test_info(),
            focus,
            end,
            unresponsive: record::unresponsive_server(),
            ..recording
        };
        tie_start_calls(&mut recording, record::with_rpcs(|rpcs, _| rpcs.dropped()));
        recording
    }
}
