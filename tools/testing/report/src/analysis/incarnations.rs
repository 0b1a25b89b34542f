//! The lifetimes of the servers.

use record::ClusterEvents;
use std::ops::Range;
use std::time::Duration;

/// The periods during which each server was running. An incarnation lasts from a start to the next
/// crash, and each server's incarnations are numbered from 0.
#[derive(Clone, Default)]
pub(crate) struct Incarnations(Vec<Vec<Range<Duration>>>);

impl Incarnations {
    pub(super) fn new(servers: &ClusterEvents) -> Incarnations {
        let mut by_server = vec![Vec::new(); servers.count];
        for event in servers.lives.iter() {
            let Some(periods) = by_server.get_mut(event.server) else {
                continue;
            };
            if event.is_up {
                periods.push(event.at..Duration::MAX);
            } else if let Some(current) = periods.last_mut() {
                current.end = event.at;
            }
        }
        Incarnations(by_server)
    }

    /// Returns the incarnation of `server` that was running at `time`, or `None` if it was down.
    pub(crate) fn running_at(&self, server: usize, time: Duration) -> Option<usize> {
        let periods = self.0.get(server)?;
        let incarnation = periods
            .partition_point(|period| period.start <= time)
            .checked_sub(1)?;
        (time < periods[incarnation].end).then_some(incarnation)
    }

    /// Whether `server` ran from time `begin` to time `end` without crashing.
    pub(crate) fn ran_without_crash(&self, server: usize, begin: Duration, end: Duration) -> bool {
        let incarnation = self.running_at(server, begin);
        incarnation.is_some() && incarnation == self.running_at(server, end)
    }

    /// Returns the time at which an incarnation of `server` started.
    pub(crate) fn start_time(&self, server: usize, incarnation: usize) -> Duration {
        self.0[server][incarnation].start
    }
}
