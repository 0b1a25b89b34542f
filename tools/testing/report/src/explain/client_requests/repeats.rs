//! Thins out a clerk's retries, of which a recording can hold several hundred thousand.
//!
//! The requests that one operation sent to one server form a series. Of a long series, the analysis
//! reads the first few, the last, each change of outcome, and a sample of the rest. For example, if
//! a server rejects a request every millisecond for two minutes, it reads about 5,000 of them.

use record::{HistoryEntry, RecordedRpcs, Rpc, Sender};
use std::collections::BTreeMap;
use std::time::Duration;

/// A recording keeps this many repeats before any is left out, so most keep all. The oldest
/// pending operation, which a hang traces, has an allowance of its own.
const MAX_KEPT_REPEATS: usize = 5000;

/// The number of requests at the start of a series that are never repeats.
const SERIES_HEAD_REQUESTS: usize = 20;

/// After this many changes of outcome, a series' replies probably just contain a counter.
const MAX_OUTCOME_CHANGES: usize = 200;

/// The longest time without a kept request, for as long as a series goes on.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// One client's operations, and the series of the latest one that sent a request.
#[derive(Default)]
struct Client<'a> {
    /// The positions of the later operations, with the next one last.
    later_operations: Vec<usize>,
    operation: Option<usize>,
    series_by_server: Vec<Option<Series<'a>>>,
}

struct Series<'a> {
    length: usize,
    outcome_changes: usize,
    next_sample: Duration,
    /// The newest request and its number. Only the next one shows whether it can be left out.
    newest: (usize, &'a Rpc),
    has_outcome_changed: bool,
}

impl<'a> Series<'a> {
    fn new(number: usize, rpc: &'a Rpc) -> Series<'a> {
        Series {
            length: 1,
            outcome_changes: 0,
            next_sample: Duration::ZERO,
            newest: (number, rpc),
            has_outcome_changed: false,
        }
    }

    /// Adds a request. If that makes the previous one a repeat, returns the number of that one.
    fn push(&mut self, number: usize, rpc: &'a Rpc) -> Option<usize> {
        let (previous_number, previous) = self.newest;
        let is_repeat = self.length > SERIES_HEAD_REQUESTS
            && !self.has_outcome_changed
            && rpc.sent() < self.next_sample;
        if !is_repeat {
            self.next_sample = previous.sent() + SAMPLE_INTERVAL;
        }
        self.has_outcome_changed = self.outcome_changes < MAX_OUTCOME_CHANGES
            && (rpc.has_reply != previous.has_reply || rpc.raw_reply() != previous.raw_reply());
        self.outcome_changes += usize::from(self.has_outcome_changed);
        self.length += 1;
        self.newest = (number, rpc);
        is_repeat.then_some(previous_number)
    }
}

/// The requests that the analysis leaves out.
pub(crate) struct Repeats {
    /// Whether each recorded RPC is left out.
    pub(crate) is_omitted: Vec<bool>,
    /// The number of requests that are left out of each operation.
    pub(crate) counts: Vec<usize>,
}

impl Repeats {
    /// Finds the repeats among the requests of `operations`, which are sorted by invocation time.
    pub(crate) fn find(recorded: &RecordedRpcs, operations: &[HistoryEntry]) -> Repeats {
        let mut clients: BTreeMap<&str, Client<'_>> = BTreeMap::new();
        for (position, operation) in operations.iter().enumerate().rev() {
            clients
                .entry(&operation.call.who)
                .or_default()
                .later_operations
                .push(position);
        }
        let mut is_omitted = vec![false; recorded.iter().len()];
        let mut counts = vec![0; operations.len()];
        let oldest_pending = operations
            .iter()
            .position(|operation| operation.ret.is_none());
        let mut repeats_of_oldest = 0;
        let mut other_repeats = 0;
        for (number, rpc) in recorded.iter().enumerate() {
            let (Sender::Client(name), Some(server)) = (&rpc.sender, rpc.server) else {
                continue;
            };
            let Some(client) = clients.get_mut(&**name) else {
                continue;
            };
            while let Some(&next) = client.later_operations.last()
                && operations[next].call.at <= rpc.sent()
            {
                client.operation = client.later_operations.pop();
                client.series_by_server.clear();
            }
            let server = usize::from(server);
            while client.series_by_server.len() <= server {
                client.series_by_server.push(None);
            }
            let Some(series) = &mut client.series_by_server[server] else {
                client.series_by_server[server] = Some(Series::new(number, rpc));
                continue;
            };
            if let (Some(repeat), Some(operation)) = (series.push(number, rpc), client.operation) {
                let repeat_count = if client.operation == oldest_pending {
                    &mut repeats_of_oldest
                } else {
                    &mut other_repeats
                };
                *repeat_count += 1;
                if *repeat_count > MAX_KEPT_REPEATS {
                    is_omitted[repeat] = true;
                    counts[operation] += 1;
                }
            }
        }
        Repeats { is_omitted, counts }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use labrpc::Step;
    use record::{Invocation, OpKind};

    #[test]
    fn long_series_keeps_its_ends_and_each_change_and_counts_the_rest() {
        let mut rpcs = RecordedRpcs::default();
        for id in 0..25_000 {
            let at = Duration::from_millis(id);
            let server = usize::from(id == 9_876);
            rpcs.record_request(at, "client 0", Some(server), "KVServer.Get", &[], None);
            rpcs.record_progress(at, id, Step::Answers(&[u8::from(id == 12_345)]));
        }
        let operations = [0, 15_555].map(|millis| HistoryEntry {
            id: millis,
            call: Invocation {
                who: "client 0".to_string(),
                what: OpKind::Get("k".to_string()),
                at: Duration::from_millis(millis),
            },
            ret: None,
        });
        let Repeats { is_omitted, counts } = Repeats::find(&rpcs, &operations);
        for kept in [0, 4_999, 9_876, 12_345, 15_554, 15_555, 19_999, 24_999] {
            assert!(!is_omitted[kept], "{kept}");
        }
        assert!(
            is_omitted
                .chunks(1000)
                .all(|second| second.contains(&false))
        );
        let omitted_count = is_omitted.iter().filter(|omitted| **omitted).count();
        assert!(omitted_count > 14_900, "{omitted_count}");
        assert_eq!(counts[0] + counts[1], omitted_count);
    }
}
