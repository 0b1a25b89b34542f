//! Checks that the servers can replace their leader. With the grader's `--require-failover`, each
//! test ends with this check.

use crate::config::Config;
use std::time::Duration;

/// How long a majority may take to elect a leader. Most solutions need less than a second.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(10);

/// How many times the check is attempted before it fails. Lab 3 allows the same number.
const MAX_FAILOVER_ATTEMPTS: usize = 3;

impl Config {
    /// Disconnects one minority after another, and checks that the remaining majority elects a
    /// leader each time.
    pub fn check_failover(&self) {
        let attempt = || {
            self.cluster.with_each_majority(|servers| {
                match self.cluster.wait_for_leader(servers, FAILOVER_TIMEOUT) {
                    Some(_) => Ok(()),
                    None => Err(servers.to_vec()),
                }
            })
        };
        let mut result = attempt();
        for _ in 1..MAX_FAILOVER_ATTEMPTS {
            if result.is_err() {
                result = attempt();
            }
        }
        if let Err(servers) = result {
            panic!(
                "no leader was seen, but a majority must replace its leader\n  \
                 servers {servers:?} could reach each other for {} s",
                FAILOVER_TIMEOUT.as_secs()
            );
        }
    }
}
