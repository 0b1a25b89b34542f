//! Remembers how each value in this process was encoded, so that commands, snapshots and persisted
//! state can be checked when they are decoded. They travel as plain bytes, so they are recognized
//! by their contents.
//!
//! Several types may have produced the same bytes. A value is rejected only if none of them agrees
//! with the reader, so confusing two values can hide a mismatch but cannot invent one.

use crate::writer::{Fingerprint, Layout, Name, Writer, mix};
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::panic::Location;
use std::sync::{Mutex, OnceLock, PoisonError};

/// The number of table entries at which tracking ends, which bounds the memory that it uses.
const MAX_ENTRIES: usize = 100_000;

/// How many bytes at each end of a value identify it, together with its length. Hashing a whole log
/// would slow down every persist.
const SAMPLED_BYTES: usize = 64;

static OPTIONS: OnceLock<TrackingOptions> = OnceLock::new();

/// `None` before tracking starts and after it ends.
static TABLE: Mutex<Option<Table>> = Mutex::new(None);

/// The settings of [`track_types`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct TrackingOptions {
    /// Whether to check the values that the code at this location decodes. By default, all are
    /// checked.
    pub is_checked: fn(&Location<'_>) -> bool,
    /// Runs the bookkeeping. The test harness uses this to keep it out of a simulation.
    pub run: fn(&mut dyn FnMut()),
}

impl Default for TrackingOptions {
    fn default() -> TrackingOptions {
        TrackingOptions {
            is_checked: |_| true,
            run: |bookkeeping| bookkeeping(),
        }
    }
}

/// Makes [`decode`](crate::decode) and [`LabDecoder`](crate::LabDecoder) report
/// [type mismatches](crate#type-mismatches) from now on. Only the first call has an effect.
///
/// Call this only if every value that the process decodes is also encoded by it, after this call.
/// That is true of a test, but not of a server that reads its state from a real disk.
pub fn track_types(options: TrackingOptions) {
    OPTIONS.get_or_init(|| {
        *TABLE.lock().unwrap_or_else(PoisonError::into_inner) = Some(Table::default());
        options
    });
}

/// Returns whether [`track_types`] was called. Like `notify_observer`, this must not be inlined.
#[inline(never)]
pub(crate) fn is_tracking() -> bool {
    OPTIONS.get().is_some()
}

/// The place of an encoder or decoder in its stream, which is identified by the previous value.
///
/// Short values often have the same bytes, as the term `1u64` and the vote `-1i64` do. The previous
/// value tells them apart.
#[derive(Default)]
pub(crate) struct StreamPosition {
    previous_key: Option<u64>,
}

impl StreamPosition {
    /// Records that `payload` was encoded here, and moves past it.
    #[inline(never)]
    pub(crate) fn record(&mut self, payload: &[u8], writer: Writer<'_>) {
        let Some(options) = OPTIONS.get() else {
            return;
        };
        let key = payload_key(payload);
        let previous_key = self.previous_key.replace(key);
        (options.run)(&mut || {
            let mut guard = TABLE.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(table) = &mut *guard {
                table.record(previous_key, key, writer);
                // Forgetting only some values could leave a wrong writer as the only known one.
                if table.entry_count > MAX_ENTRIES {
                    *guard = None;
                }
            }
        });
    }

    /// Returns the writers that may have encoded `payload` here, and moves past it.
    #[inline(never)]
    #[track_caller]
    pub(crate) fn find_writers(&mut self, payload: &[u8]) -> Vec<Writer<'static>> {
        let Some(options) = OPTIONS.get() else {
            return Vec::new();
        };
        let key = payload_key(payload);
        let previous_key = self.previous_key.replace(key);
        if !(options.is_checked)(Location::caller()) {
            return Vec::new();
        }
        // Allocate outside `run`, because the caller frees the vector outside it.
        let mut writers = Vec::with_capacity(MAX_WRITERS);
        (options.run)(&mut || {
            if let Some(table) = &*TABLE.lock().unwrap_or_else(PoisonError::into_inner) {
                let known = table.writers(previous_key, key);
                if known.len() <= MAX_WRITERS {
                    writers.extend_from_slice(known);
                }
            }
        });
        writers
    }
}

/// The most writers that a value is compared with. A value that has more is not checked.
const MAX_WRITERS: usize = 8;

#[derive(Default)]
struct Table {
    /// The values, each under its own key and under the key of it and its predecessor.
    values: HashMap<u64, KnownValue, BuildHasherDefault<KeyHasher>>,
    /// A program has few distinct layouts, so each is stored once and never freed.
    layouts: HashMap<u64, &'static Layout, BuildHasherDefault<KeyHasher>>,
    /// The value that was recorded last. It ends a stream, but that is not counted yet, because the
    /// next value usually continues the stream.
    latest_key: Option<u64>,
    entry_count: usize,
}

#[derive(Default)]
struct KnownValue {
    writers: Writers,
    /// How many streams end with this value. Any other stream may have been appended to those.
    stream_ends: u64,
}

/// The writers of a value. Nearly all values have one, which needs no allocation.
#[derive(Default)]
enum Writers {
    #[default]
    None,
    One(Writer<'static>),
    Several(Vec<Writer<'static>>),
}

impl Writers {
    fn as_slice(&self) -> &[Writer<'static>] {
        match self {
            Writers::None => &[],
            Writers::One(writer) => std::slice::from_ref(writer),
            Writers::Several(writers) => writers,
        }
    }

    fn push(&mut self, writer: Writer<'static>) {
        match self {
            Writers::None => *self = Writers::One(writer),
            Writers::One(first) => *self = Writers::Several(vec![*first, writer]),
            Writers::Several(writers) => writers.push(writer),
        }
    }
}

impl Table {
    fn record(&mut self, previous_key: Option<u64>, key: u64, writer: Writer<'_>) {
        let layout = self.layouts.entry(layout_key(writer.layout));
        let writer = Writer {
            layout: layout.or_insert_with(|| Box::leak(Box::new(writer.layout.clone()))),
            fingerprint: writer.fingerprint,
        };
        // A pair is always added together with its second value.
        let is_known = previous_key.is_some_and(|first| !self.add_writer(mix(first, key), writer));
        if !is_known {
            self.add_writer(key, writer);
        }
        self.move_stream_end(previous_key, key);
    }

    /// Notes that the stream which ended with `previous_key`, or a new one, now ends with `key`.
    fn move_stream_end(&mut self, previous_key: Option<u64>, key: u64) {
        let latest_key = self.latest_key.replace(key);
        if latest_key == previous_key {
            return;
        }
        if let Some(latest) = latest_key.and_then(|key| self.values.get_mut(&key)) {
            latest.stream_ends += 1;
        }
        if let Some(previous) = previous_key.and_then(|key| self.values.get_mut(&key)) {
            previous.stream_ends = previous.stream_ends.saturating_sub(1);
        }
    }

    /// Returns whether the writer was added. It is not if it is known, or if the list is full.
    fn add_writer(&mut self, key: u64, writer: Writer<'static>) -> bool {
        let value = self.values.entry(key).or_default();
        let identity = |writer: &Writer<'_>| -> (*const Layout, Fingerprint) {
            (writer.layout, writer.fingerprint)
        };
        let mut known = value.writers.as_slice().iter().map(identity);
        if known.len() > MAX_WRITERS || known.any(|known| known == identity(&writer)) {
            return false;
        }
        value.writers.push(writer);
        self.entry_count += 1;
        true
    }

    fn writers(&self, previous_key: Option<u64>, key: u64) -> &[Writer<'static>] {
        let in_same_stream = previous_key.and_then(|previous_key| {
            let previous = self.values.get(&previous_key)?;
            let pair = self.values.get(&mix(previous_key, key))?;
            let ends_a_stream = previous.stream_ends > 0 || self.latest_key == Some(previous_key);
            (!ends_a_stream).then_some(pair)
        });
        let value = in_same_stream.or_else(|| self.values.get(&key));
        value.map_or(&[], |value| value.writers.as_slice())
    }
}

fn payload_key(payload: &[u8]) -> u64 {
    let (head, rest) = payload.split_at(payload.len().min(SAMPLED_BYTES));
    let tail = &rest[rest.len().saturating_sub(SAMPLED_BYTES)..];
    let key = mix(1, payload.len() as u64);
    mix_bytes(mix_bytes(key, head), tail)
}

fn mix_bytes(mut key: u64, mut bytes: &[u8]) -> u64 {
    while let Some((word, rest)) = bytes.split_first_chunk() {
        key = mix(key, u64::from_le_bytes(*word));
        bytes = rest;
    }
    let last_word = bytes
        .iter()
        .fold(0, |word, byte| word << 8 | u64::from(*byte));
    mix(key, last_word)
}

fn layout_key(layout: &Layout) -> u64 {
    let add = |key, text: &str| mix(mix(key, text.as_ptr().addr() as u64), text.len() as u64);
    let mut key = add(1, layout.type_name);
    for name in &layout.names {
        key = match *name {
            Name::Field { owner, name } => add(add(key, owner), name),
            Name::Variant { index, name } => add(mix(key, index.into()), name),
        };
    }
    key
}

/// The hasher for keys that are hashes already. The default one would also draw from the thread's
/// random keys, and so change the iteration order of a simulated server's own maps.
#[derive(Default)]
struct KeyHasher(u64);

impl Hasher for KeyHasher {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = mix(self.0, u64::from(*byte));
        }
    }

    fn write_u64(&mut self, key: u64) {
        self.0 = key ^ key >> 32;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
