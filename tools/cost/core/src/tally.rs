//! Counts what the threads of a run do. Of some of it, drawn at random, also notes on which thread and in which line it was done.

use backtrace::Backtrace;
use labrpc::{Contents, Fields, Observer, Request, Step};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// One step in so many is noted with its place, and one request in so many.
const STEPS_PER_NOTE: usize = 32;
const REQUESTS_PER_NOTE: usize = 8;
/// So many allocated bytes lie between two blocks that are noted.
const BYTES_PER_NOTE: usize = 4096;

static TALLY: LazyLock<Tally> = LazyLock::new(Tally::default);

/// What is counted at each place.
#[derive(Clone, Copy)]
pub(crate) enum What {
    Steps,
    /// Nanoseconds in which threads waited.
    Waited,
    Requests,
    Sent,
    Entries,
    /// Bytes that were allocated, and not given back.
    Kept,
}

/// Simulated threads run one at a time, and none loses the processor here: no count is lost, and no thread waits for the lock.
#[derive(Default)]
struct Tally {
    is_on: AtomicBool,
    steps: AtomicUsize,
    steps_left: AtomicUsize,
    notes: Mutex<Notes>,
}

#[derive(Default)]
struct Notes {
    counts: Counts,
    requests_left: usize,
    bytes_left: usize,
    /// Draws how much lies between two notes.
    random: usize,
    /// How the arguments of each method are read.
    fields: HashMap<String, Fields>,
    numbers: HashMap<Place, usize>,
    /// By number.
    places: Vec<(Place, [usize; 6])>,
    /// The place and the weight of each noted block.
    blocks: HashMap<usize, (usize, usize)>,
}

/// What all threads together have done.
#[derive(Clone, Copy, Default)]
pub(crate) struct Counts {
    pub(crate) steps: usize,
    pub(crate) requests: usize,
    /// Bytes of arguments and replies.
    pub(crate) sent: usize,
    pub(crate) entries: usize,
    /// The index of the last entry that a server has sent to another.
    pub(crate) last_index: usize,
    /// Bytes that are allocated now.
    pub(crate) allocated: usize,
}

/// A thread and its return addresses.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Place {
    thread: String,
    addresses: Vec<usize>,
}

/// Where most of something was done.
pub(crate) struct Most {
    /// "server 2's applier".
    pub(crate) thread: String,
    /// What the thread did there, if it waited: "sleeps".
    pub(crate) does: String,
    /// "raft/src/raft.rs:410"
    pub(crate) line: String,
    pub(crate) amount: usize,
}

/// From now on, counts. Servers that are started later are understood.
pub(crate) fn start() {
    sim::outside(|| LazyLock::force(&TALLY));
    labrpc::set_observer(&*TALLY);
    sim::set_meter(&*TALLY);
}

/// From now on, notes places. Forgets those that were noted before.
pub(crate) fn note() {
    sim::outside(|| {
        let mut notes = TALLY.notes();
        notes.blocks.clear();
        notes
            .places
            .iter_mut()
            .for_each(|(_, amounts)| *amounts = [0; 6]);
        TALLY.is_on.store(true, Relaxed);
    });
}

pub(crate) fn counts() -> Counts {
    sim::outside(|| Counts {
        steps: TALLY.steps.load(Relaxed),
        ..TALLY.notes().counts
    })
}

/// The line of the solution in which most was done by threads with such names.
pub(crate) fn most(what: What, is_meant: impl Fn(&str) -> bool) -> Option<Most> {
    sim::outside(|| {
        let notes = TALLY.notes();
        let mut found: HashMap<usize, Vec<sim::Place>> = HashMap::new();
        let mut lines: HashMap<(String, String), HashMap<&str, usize>> = HashMap::new();
        for (place, amounts) in notes
            .places
            .iter()
            .filter(|(place, _)| is_meant(&place.thread))
        {
            let amount = amounts[what as usize];
            if amount == 0 {
                continue;
            }
            for address in &place.addresses {
                found
                    .entry(*address)
                    .or_insert_with(|| sim::places(std::iter::once(*address)));
            }
            let places = place.addresses.iter().flat_map(|address| &found[address]);
            let places: Vec<sim::Place> = places.cloned().collect();
            if let Some(at) = harness::in_solution(&places) {
                *lines
                    .entry(at)
                    .or_default()
                    .entry(&place.thread)
                    .or_default() += amount;
            }
        }
        let all = |threads: &HashMap<&str, usize>| threads.values().sum::<usize>();
        let ((does, line), threads) = lines
            .into_iter()
            .max_by_key(|(at, threads)| (all(threads), at.clone()))?;
        let amount = all(&threads);
        let (thread, _) = threads
            .into_iter()
            .max_by_key(|(thread, amount)| (*amount, *thread))?;
        let thread = match thread.split_once(": ") {
            Some((server, purpose)) => format!("{server}'s {purpose}"),
            None => thread.to_string(),
        };
        Some(Most {
            thread,
            does,
            line,
            amount,
        })
    })
}

impl Tally {
    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Notes {
    /// A number that is `mean` on average.
    fn draw(&mut self, mean: usize) -> usize {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        1 + (self.random >> 33) % (2 * mean - 1)
    }

    /// The number of the place where the calling thread is.
    fn here(&mut self) -> usize {
        let thread = labrpc::current_task().map(|task| task.to_string());
        let thread = thread
            .or_else(|| std::thread::current().name().map(String::from))
            .unwrap_or_default();
        let addresses = Backtrace::new_unresolved()
            .frames()
            .iter()
            .map(|frame| frame.ip() as usize)
            .collect();
        let place = Place { thread, addresses };
        *self.numbers.entry(place.clone()).or_insert_with(|| {
            self.places.push((place, [0; 6]));
            self.places.len() - 1
        })
    }

    fn add(&mut self, place: usize, what: What, amount: usize) {
        self.places[place].1[what as usize] += amount;
    }
}

impl sim::Meter for Tally {
    fn step(&self) -> Option<usize> {
        self.steps.store(self.steps.load(Relaxed) + 1, Relaxed);
        let left = self.steps_left.load(Relaxed);
        if left > 0 || !self.is_on.load(Relaxed) {
            self.steps_left.store(left.saturating_sub(1), Relaxed);
            return None;
        }
        let mut notes = self.notes();
        self.steps_left
            .store(notes.draw(STEPS_PER_NOTE) - 1, Relaxed);
        let place = notes.here();
        notes.add(place, What::Steps, STEPS_PER_NOTE);
        Some(place)
    }

    fn waited(&self, step: usize, time: Duration) {
        self.notes().add(
            step,
            What::Waited,
            time.as_nanos() as usize * STEPS_PER_NOTE,
        );
    }

    fn allocated(&self, block: usize, size: usize) {
        let mut notes = self.notes();
        notes.counts.allocated += size;
        if !self.is_on.load(Relaxed) {
            return;
        }
        if size < notes.bytes_left {
            notes.bytes_left -= size;
            return;
        }
        notes.bytes_left = notes.draw(BYTES_PER_NOTE);
        let (place, weight) = (notes.here(), size.max(BYTES_PER_NOTE));
        notes.add(place, What::Kept, weight);
        notes.blocks.insert(block, (place, weight));
    }

    fn freed(&self, block: usize, size: usize) {
        let mut notes = self.notes();
        notes.counts.allocated = notes.counts.allocated.saturating_sub(size);
        if let Some((place, weight)) = notes.blocks.remove(&block) {
            notes.places[place].1[What::Kept as usize] -= weight;
        }
    }
}

impl Observer for Tally {
    fn offers(&self, _svc_meth: &str, _contents: Contents) {}

    fn offers_fields(&self, svc_meth: &str, fields: Fields) {
        sim::outside(|| _ = self.notes().fields.insert(svc_meth.to_string(), fields));
    }

    fn sends(&self, Request { svc_meth, args, .. }: Request<'_>) -> u64 {
        sim::outside(|| {
            let mut notes = self.notes();
            let fields = notes
                .fields
                .get(svc_meth)
                .map_or(Vec::new(), |read| (read.args)(args));
            let (entries, last) = harness::appended(svc_meth, fields);
            notes.counts.requests += 1;
            notes.counts.sent += args.len();
            notes.counts.entries += entries;
            notes.counts.last_index = notes.counts.last_index.max(last);
            if notes.requests_left > 0 || !self.is_on.load(Relaxed) {
                notes.requests_left = notes.requests_left.saturating_sub(1);
                return;
            }
            notes.requests_left = notes.draw(REQUESTS_PER_NOTE) - 1;
            let place = notes.here();
            notes.add(place, What::Requests, REQUESTS_PER_NOTE);
            notes.add(place, What::Sent, REQUESTS_PER_NOTE * args.len());
            notes.add(place, What::Entries, REQUESTS_PER_NOTE * entries);
        });
        0
    }

    fn happens(&self, _rpc: u64, step: Step<'_>) {
        if let Step::Answers(reply) = step {
            sim::outside(|| self.notes().counts.sent += reply.len());
        }
    }
}
