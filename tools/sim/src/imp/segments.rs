//! Divides the execution of each thread into [`Segment`]s, and traces the code of chosen ones.
//!
//! Segments are numbered in the order in which they begin, so a replay numbers them the same way.
//! One run can therefore choose the segments that the next run traces.

use super::executable::Executable;
use super::line_traps::LineTraps;
use super::symbolize::symbolize;
use super::thread::{current_in_any_mode, unsimulated};
use crate::lock;
use crate::options::{Frame, Segment, TracedLine};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_ENABLED: AtomicBool = AtomicBool::new(false);

/// The lock is never contended, because only the running thread takes it.
static RECORDER: Mutex<Recorder> = Mutex::new(Recorder {
    segments: Vec::new(),
    threads: Vec::new(),
    tracer: None,
});

pub(super) struct Recorder {
    segments: Vec<Segment>,
    /// The position of each thread, indexed by its ID.
    threads: Vec<Position>,
    tracer: Option<Tracer>,
}

#[derive(Clone, Copy)]
enum Position {
    /// The thread is in the segment with this number.
    Inside(usize),
    /// The thread will begin a segment with this origin when it next runs.
    Between { origin: Option<usize> },
}

struct Tracer {
    traps: &'static LineTraps,
    load_bias: usize,
    wanted_segments: Vec<usize>,
    /// The segment for which the traps are set.
    current_segment: Option<usize>,
    lines: Vec<TracedLine>,
}

impl Tracer {
    /// Records that the code that runs from now on is part of `segment`.
    fn switch_to(&mut self, segment: Option<usize>) {
        if let Some(previous) = self.current_segment.take() {
            for hit in self.traps.clear() {
                self.lines.push(TracedLine {
                    segment: previous,
                    offset: hit.address - self.load_bias,
                    is_locked: hit.is_locked,
                });
            }
        }
        if segment.is_some_and(|number| self.wanted_segments.contains(&number)) {
            self.current_segment = segment;
            self.traps.set();
        }
    }
}

impl Recorder {
    fn position(&mut self, thread: usize) -> &mut Position {
        if thread >= self.threads.len() {
            let not_started = Position::Between { origin: None };
            self.threads.resize(thread + 1, not_started);
        }
        &mut self.threads[thread]
    }

    /// Records that `thread` runs from now on, and returns its segment.
    pub(super) fn run(&mut self, thread: usize) -> usize {
        let number = match *self.position(thread) {
            Position::Inside(number) => number,
            Position::Between { origin } => {
                self.segments.push(Segment { thread, origin });
                self.segments.len() - 1
            }
        };
        *self.position(thread) = Position::Inside(number);
        if let Some(tracer) = &mut self.tracer {
            tracer.switch_to(Some(number));
        }
        number
    }

    /// Records that the running thread begins to wait for something other than a lock.
    pub(super) fn wait(&mut self, thread: usize) {
        *self.position(thread) = Position::Between { origin: None };
    }

    /// Records that the running thread, `waker`, wakes or spawns the thread `woken`.
    pub(super) fn wake(&mut self, waker: usize, woken: usize) {
        if let Position::Between { .. } = self.position(woken) {
            let origin = Some(self.split(waker));
            *self.position(woken) = Position::Between { origin };
        }
    }

    /// Lets the running thread continue in a new segment, and returns the one that has ended.
    fn split(&mut self, thread: usize) -> usize {
        let ended = self.run(thread);
        let origin = Some(ended);
        *self.position(thread) = Position::Between { origin };
        self.run(thread);
        ended
    }
}

/// Calls `f` in unsimulated mode, if segments are being recorded. Only the running thread may call
/// this.
#[inline]
pub(super) fn with_recorder<T>(f: impl FnOnce(&mut Recorder) -> T) -> Option<T> {
    #[cold]
    #[inline(never)]
    fn call<T>(f: impl FnOnce(&mut Recorder) -> T) -> T {
        unsimulated(|| f(&mut lock(&RECORDER)))
    }
    IS_ENABLED.load(Ordering::Relaxed).then(|| call(f))
}

/// Starts dividing the execution of each thread into [`Segment`]s. This does not affect the run.
/// It does nothing if the calling thread is not simulated.
pub fn record_segments() {
    if let Some(me) = current_in_any_mode() {
        IS_ENABLED.store(true, Ordering::Relaxed);
        with_recorder(|recorder| recorder.run(me.id));
    }
}

/// Ends the calling thread's segment, and returns its number. Returns `None` if segments are not
/// being recorded, or if the thread is not simulated.
#[inline]
pub fn end_segment() -> Option<usize> {
    if !IS_ENABLED.load(Ordering::Relaxed) {
        return None;
    }
    let me = current_in_any_mode()?;
    with_recorder(|recorder| recorder.split(me.id))
}

/// Returns the segments so far, indexed by their numbers. Call this inside
/// [`unsimulated`](crate::unsimulated).
pub fn recorded_segments() -> Vec<Segment> {
    let segments = current_in_any_mode().and_then(|_| with_recorder(|all| all.segments.clone()));
    segments.unwrap_or_default()
}

/// Starts recording which lines of the wanted files run in the segments with these numbers. Call
/// this at most once, after [`record_segments`]. It does not affect the run.
///
/// Nothing is recorded if the program has no debug information, or if the system does not allow it
/// to change its own code.
pub fn trace_segments(numbers: &[usize], is_wanted_file: fn(&Path) -> bool) {
    with_recorder(|recorder| {
        recorder.tracer = LineTraps::install(is_wanted_file).map(|traps| Tracer {
            traps,
            load_bias: Executable::locate().load_bias,
            wanted_segments: numbers.to_vec(),
            current_segment: None,
            lines: Vec::new(),
        });
    });
}

/// Stops the recording that [`trace_segments`] started, and returns the lines in the order in which
/// they ran. The repetitions of a loop may be left out. Call this inside
/// [`unsimulated`](crate::unsimulated).
pub fn take_traced_lines() -> Vec<TracedLine> {
    let take_tracer = |_| with_recorder(|recorder| recorder.tracer.take())?;
    let Some(mut tracer) = current_in_any_mode().and_then(take_tracer) else {
        return Vec::new();
    };
    tracer.switch_to(None);
    tracer.lines
}

/// Resolves the [`TracedLine::offset`] from any process that ran this executable. The result has
/// several frames if the line was inlined, with the innermost one first.
pub fn symbolize_offset(offset: usize) -> Vec<Frame> {
    // `symbolize` expects return addresses, and so looks up the byte before each.
    symbolize([Executable::locate().load_bias + offset + 1].into_iter())
}
