//! Thins out floods of identical retries, which would push their own cause out of the recording.

use super::{RecordedRpcs, Rpc, Sender};
use std::collections::BTreeMap;
use std::time::Duration;

/// The RPCs are examined in batches of this size. The payloads of one batch always fit.
pub(super) const BATCH_SIZE: usize = 10_000;

/// A batch is a flood if it has this many repeats. Other batches are kept whole.
const MIN_REPEATS_IN_FLOOD: usize = BATCH_SIZE / 4;

/// An RPC repeats an identical one only if each of its stages follows within this time. This is
/// well below a heartbeat interval, so a flood still shows when it began and ended.
const MAX_REPEAT_DELAY: Duration = Duration::from_millis(20);

impl RecordedRpcs {
    /// Returns the number of RPCs between servers that were left out because, a moment earlier, a
    /// kept one had the same sender, receiver, request and outcome.
    pub fn omitted_repeats(&self) -> u64 {
        self.next_id - self.dropped - self.rpcs.len() as u64
    }

    /// Keeps all further repeats, for a caller that relies on the positions of RPCs or counts them.
    pub fn keep_repeats(&mut self) {
        self.keeps_repeats = true;
    }

    /// Removes the repeats from the newest batch, if it is a flood.
    pub(super) fn thin_newest_batch(&mut self) {
        let first = self.rpcs.len().saturating_sub(BATCH_SIZE);
        let repeats = mark_repeats(self.rpcs.range(first..));
        if repeats.iter().filter(|is_repeat| **is_repeat).count() < MIN_REPEATS_IN_FLOOD {
            return;
        }
        let batch = Vec::from_iter(self.rpcs.drain(first..));
        for (mut rpc, is_repeat) in batch.into_iter().zip(repeats) {
            if is_repeat {
                self.payload_bytes -= rpc.evict_payloads();
            } else {
                self.rpcs.push_back(rpc);
            }
        }
    }
}

/// Returns for each of `rpcs` whether it repeats an earlier one that is not a repeat itself.
fn mark_repeats<'a>(rpcs: impl Iterator<Item = &'a Rpc>) -> Vec<bool> {
    let mut originals = BTreeMap::new();
    let mut repeats = Vec::new();
    for rpc in rpcs {
        let (Sender::Server(sender), Some(_)) = (&rpc.sender, rpc.ended()) else {
            repeats.push(false);
            continue;
        };
        let key = (
            sender,
            rpc.server,
            rpc.method,
            rpc.has_reply,
            &rpc.reply,
            &rpc.args,
        );
        let is_repeat = originals
            .get(&key)
            .is_some_and(|original: &&Rpc| follows_closely(rpc, original));
        if !is_repeat {
            originals.insert(key, rpc);
        }
        repeats.push(is_repeat);
    }
    repeats
}

/// Whether `rpc` reached the same stages as `original`, each a moment later.
fn follows_closely(rpc: &Rpc, original: &Rpc) -> bool {
    let stages = |rpc: &Rpc| [Some(rpc.sent()), rpc.arrived(), rpc.answered(), rpc.ended()];
    let mut pairs = stages(original).into_iter().zip(stages(rpc));
    pairs.all(|(earlier, later)| {
        earlier <= later && later <= earlier.map(|at| at + MAX_REPEAT_DELAY)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use labrpc::Step;

    #[test]
    fn flood_keeps_its_cause_and_every_different_reply() {
        let mut rpcs = RecordedRpcs::new();
        rpcs.register_endpoint("end", Sender::Server(0));
        let unusual_id = 12_345;
        for id in 0..50_000 {
            let at = Duration::from_micros(100 * id);
            let args = [u8::from(id == 0); 900];
            assert_eq!(
                rpcs.record_request(at, "end", Some(1), "Raft.X", &args, None),
                id
            );
            let reply = [u8::from(id == unusual_id)];
            for step in [Step::Arrives, Step::Answers(&reply), Step::Ends(true)] {
                rpcs.record_progress(at, id, step);
            }
        }
        assert!(rpcs.has_all_payloads());
        assert_eq!(rpcs.get(0).unwrap().raw_args().unwrap()[0], 1);
        assert_eq!(rpcs.get(unusual_id).unwrap().raw_reply().unwrap(), [1]);
        assert!(rpcs.get(2).is_none());
        assert_eq!(rpcs.omitted_repeats() + rpcs.iter().len() as u64, 50_000);
    }
}
