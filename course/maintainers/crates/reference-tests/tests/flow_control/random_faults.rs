//! A seeded property test, in which one follower's messages are lost, late and reordered.
//!
//! Whatever happened before, the follower must catch up soon after the faults end. The leader must
//! also respect the pipeline's limit, and each step asserts the invariants of `Progress`.

use crate::sources::raft::{Event, Request};
use crate::stepped_server::{SteppedServer, reply_event};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

/// The follower with the faulty link. The other followers accept each request at once.
const FOLLOWER: usize = 4;

const TICK_MS: u64 = 10;
const HEARTBEAT_MS: u64 = 100;
const FAULTY_PERIOD_MS: u64 = 2000;

/// The longest time that a lost RPC takes to fail, as with Lab 2's long delays.
const MAX_FAILURE_DELAY_MS: u64 = 7000;

#[test]
fn follower_catches_up_after_lost_late_and_reordered_messages() {
    for seed in 0..500 {
        let mut run = Run::new(seed);
        while run.now_ms < FAULTY_PERIOD_MS {
            run.use_service();
            run.tick();
        }
        // A snapshot has no deadline, so the leader may wait for its RPC. The recovery then takes
        // a few heartbeats and round trips, to find the end of the follower's log and to fill it.
        let start_ms = run.snapshot_return_ms.max(FAULTY_PERIOD_MS);
        let deadline_ms = start_ms + 8 * HEARTBEAT_MS + 5 * run.round_trip_ms;
        while run.follower_last_index < run.leader_last_index {
            assert!(
                run.now_ms < deadline_ms,
                "seed {seed}: the follower has {} of {} entries after {deadline_ms} ms",
                run.follower_last_index,
                run.leader_last_index
            );
            run.tick();
        }
    }
}

/// A leader, a model of the follower, and the link between them.
struct Run {
    seed: u64,
    rng: StdRng,
    leader: SteppedServer,
    now_ms: u64,
    /// The round-trip time without faults. It may exceed the heartbeat interval.
    round_trip_ms: u64,
    leader_last_index: usize,
    /// The follower's log is the leader's up to this index.
    follower_last_index: usize,
    in_flight: Vec<Call>,
    /// The number of requests that the leader sent to the follower.
    sent_count: u64,
    /// The highest `Call::sequence_number` whose reply reached the leader.
    last_answered: u64,
    last_sent_ms: u64,
    /// Whether the leader has learned that its latest request was lost.
    is_retry_allowed: bool,
    /// When the RPC of the faulty period's last snapshot returns.
    snapshot_return_ms: u64,
}

/// An RPC to the follower.
struct Call {
    sequence_number: u64,
    request: Request,
    /// When the follower gets the request, or `None` if it is lost or was already handled.
    arrival_ms: Option<u64>,
    /// When the leader gets `outcome`.
    return_ms: u64,
    is_reply_lost: bool,
    outcome: Event,
}

impl Run {
    /// Creates a leader in its second term, which does not know how many entries the follower has.
    fn new(seed: u64) -> Run {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut leader = SteppedServer::new_leader();
        let old_entry_count = rng.random_range(0..50);
        for _ in 0..old_entry_count {
            leader.start_command();
        }
        // The leader steps down, and is elected again.
        leader.advance_clock(600);
        leader.advance_clock(600);
        leader
            .pending
            .retain(|(_, request)| matches!(request, Request::Vote(_)));
        leader.reply_from([1, 2, 3, 4], Some(true));
        Run {
            seed,
            leader,
            now_ms: 0,
            round_trip_ms: [0, 30, 150, 1000][rng.random_range(0..4)],
            leader_last_index: old_entry_count,
            follower_last_index: rng.random_range(0..=old_entry_count),
            in_flight: Vec::new(),
            sent_count: 0,
            last_answered: 0,
            last_sent_ms: 0,
            is_retry_allowed: false,
            snapshot_return_ms: 0,
            rng,
        }
    }

    /// Sometimes starts a command. In runs with an odd seed, also takes snapshots.
    fn use_service(&mut self) {
        if !self.rng.random_bool(0.3) {
            return;
        }
        let bytes = if self.rng.random_bool(0.05) {
            64 << 10
        } else {
            1
        };
        let (index, _, is_leader) = self.leader.rf.start(&"x".repeat(bytes));
        assert!(is_leader);
        self.leader_last_index = index;
        if self.seed % 2 == 1 && self.rng.random_bool(0.05) {
            // The other followers commit the entry.
            self.tick();
            self.tick();
            self.leader.rf.take_committed();
            self.leader.rf.snapshot(index, vec![0]);
        }
    }

    /// Advances the clock, and delivers the messages that are due.
    fn tick(&mut self) {
        self.now_ms += TICK_MS;
        self.leader.advance_clock(TICK_MS);
        let mut events = Vec::new();
        for (peer, request) in std::mem::take(&mut self.leader.pending) {
            if peer == FOLLOWER {
                self.check_limit();
                self.send(request);
            } else {
                events.push(reply_event(peer, &request, Some(true)));
            }
        }
        for mut call in std::mem::take(&mut self.in_flight) {
            if call.arrival_ms.take_if(|ms| *ms <= self.now_ms).is_some() {
                let reply = self.handle(&call.request);
                if !call.is_reply_lost {
                    call.outcome = reply;
                }
            }
            if self.now_ms < call.return_ms {
                self.in_flight.push(call);
                continue;
            }
            if call.is_reply_lost {
                let is_transfer = is_transfer(&call.request);
                self.is_retry_allowed |= is_transfer || call.sequence_number == self.sent_count;
            } else {
                self.last_answered = self.last_answered.max(call.sequence_number);
            }
            events.push(call.outcome);
        }
        self.leader.step(events);
    }

    /// Checks that only heartbeats and retries join a full pipeline.
    fn check_limit(&self) {
        // The test may notice a request one tick after it was sent.
        let is_heartbeat_due = self.now_ms + TICK_MS >= self.last_sent_ms + HEARTBEAT_MS;
        assert!(
            self.sent_count - self.last_answered < 8 || is_heartbeat_due || self.is_retry_allowed,
            "seed {}: a request exceeds the pipeline's limit at {} ms",
            self.seed,
            self.now_ms
        );
    }

    /// Decides what happens to a request and to its reply.
    fn send(&mut self, request: Request) {
        self.sent_count += 1;
        self.last_sent_ms = self.now_ms;
        self.is_retry_allowed = false;
        let mut call = Call {
            sequence_number: self.sent_count,
            outcome: reply_event(FOLLOWER, &request, None),
            request,
            arrival_ms: Some(self.now_ms + self.round_trip_ms / 2),
            return_ms: self.now_ms + self.round_trip_ms,
            is_reply_lost: false,
        };
        if self.now_ms < FAULTY_PERIOD_MS {
            let request_delay_ms = self.random_delay_ms(300);
            call.arrival_ms = call.arrival_ms.map(|ms| ms + request_delay_ms);
            call.return_ms += request_delay_ms + self.random_delay_ms(2000);
            call.is_reply_lost = self.rng.random_bool(0.3);
        }
        if call.is_reply_lost {
            call.return_ms += self.random_delay_ms(MAX_FAILURE_DELAY_MS);
            if self.rng.random_bool(0.5) {
                call.arrival_ms = None;
            }
        }
        if self.now_ms < FAULTY_PERIOD_MS && matches!(call.request, Request::Snapshot(..)) {
            self.snapshot_return_ms = call.return_ms;
        }
        self.in_flight.push(call);
    }

    /// Returns a delay of up to `max_ms` half of the time, and otherwise 0.
    fn random_delay_ms(&mut self, max_ms: u64) -> u64 {
        if self.rng.random_bool(0.5) {
            self.rng.random_range(0..=max_ms)
        } else {
            0
        }
    }

    /// Handles a request as the follower, and returns the reply.
    fn handle(&mut self, request: &Request) -> Event {
        let accepted_index = match request {
            Request::Append(args, _) if args.prev_log_index > self.follower_last_index => None,
            Request::Append(args, _) => Some(args.prev_log_index + args.entries.len()),
            Request::Snapshot(args, _) => Some(args.last_included_index),
            Request::Vote(_) => panic!("seed {}: the leader stepped down", self.seed),
        };
        self.follower_last_index = self.follower_last_index.max(accepted_index.unwrap_or(0));
        let mut event = reply_event(FOLLOWER, request, Some(accepted_index.is_some()));
        if let Event::Append {
            reply: Some(reply), ..
        } = &mut event
        {
            reply.conflict_index = self.follower_last_index + 1;
        }
        event
    }
}

/// Whether the request is a snapshot or a large batch.
fn is_transfer(request: &Request) -> bool {
    match request {
        Request::Append(args, _) => args
            .entries
            .iter()
            .any(|entry| entry.command.len() >= 64 << 10),
        Request::Snapshot(..) => true,
        Request::Vote(_) => false,
    }
}
