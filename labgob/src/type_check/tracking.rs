//! Remembers how each value in this process was encoded, so that commands, snapshots and persisted
//! state can be checked when they are decoded. They travel as plain bytes, so they are recognized
//! by their contents.
//!
//! Several types may have produced the same bytes. A value is rejected only if none of them agrees
//! with the reader, so confusing two values can hide a mismatch but cannot invent one. A value's
//! neighbors in a stream are no evidence, because streams may be cut and joined anywhere.

use crate::type_check::fingerprint::{Layout, Name, Writer, mix};
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::panic::Location;
use std::ptr;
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
    /// checked. A value is also checked if the location is unknown, as in `.map(labgob::decode)`.
    pub is_checked: fn(&Location<'_>) -> bool,
    /// Runs the bookkeeping. The full handout uses this to hide it from its simulator.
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

/// Records that `writer` encoded `payload`.
#[inline(never)]
pub(crate) fn record_writer(payload: &[u8], writer: Writer<'_>) {
    let Some(options) = OPTIONS.get() else {
        return;
    };
    let key = payload_key(payload);
    (options.run)(&mut || {
        let mut guard = TABLE.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(table) = &mut *guard {
            table.record(key, writer);
            // Forgetting only some values could leave a wrong writer as the only known one.
            if table.entry_count > MAX_ENTRIES {
                *guard = None;
            }
        }
    });
}

/// Returns the writers that may have encoded `payload`, or none if it is not to be checked.
#[inline(never)]
#[track_caller]
pub(crate) fn find_writers(payload: &[u8]) -> Writers {
    let Some(options) = OPTIONS.get() else {
        return &[];
    };
    let caller = Location::caller();
    if !(options.is_checked)(caller) && !is_unknown_caller(caller) {
        return &[];
    }
    let key = payload_key(payload);
    let mut writers: Writers = &[];
    (options.run)(&mut || {
        if let Some(table) = &*TABLE.lock().unwrap_or_else(PoisonError::into_inner)
            && let Some(known) = table.values.get(&key)
            && known.len() <= MAX_WRITERS
        {
            writers = known;
        }
    });
    writers
}

/// Returns whether `caller` only stands in for code that passed a function of this crate as a
/// value. Rust then reports a location in std, or in this crate if it was a function pointer.
fn is_unknown_caller(caller: &Location<'_>) -> bool {
    #[track_caller]
    fn caller_file() -> &'static str {
        Location::caller().file()
    }
    fn call_as_value(function: impl FnOnce() -> &'static str) -> &'static str {
        function()
    }
    let std_file = call_as_value(caller_file);
    caller.file() == std_file || caller.file().ends_with("labgob.rs")
}

/// The most writers that a value is compared with. A value that has more is not checked.
const MAX_WRITERS: usize = 8;

#[derive(Default)]
struct Table {
    /// The writers of each value, by its [`payload_key`].
    values: HashMap<u64, Writers, BuildHasherDefault<KeyHasher>>,
    /// Many values have the same layout, so each is stored once and never freed.
    layouts: HashMap<u64, &'static Layout, BuildHasherDefault<KeyHasher>>,
    entry_count: usize,
}

/// The writers of a value. The list is never freed, so a decoder can use it without a copy.
pub(crate) type Writers = &'static [Writer<'static>];

impl Table {
    /// Adds a writer of the value with this key, unless it is known or the value has too many.
    fn record(&mut self, key: u64, writer: Writer<'_>) {
        let writers = self.values.entry(key).or_default();
        if writers.len() > MAX_WRITERS {
            return;
        }
        let layout = self.layouts.entry(layout_key(writer.layout));
        let layout = *layout.or_insert_with(|| Box::leak(Box::new(writer.layout.clone())));
        let fingerprint = writer.fingerprint;
        let is_same =
            |known: &Writer<'_>| ptr::eq(known.layout, layout) && known.fingerprint == fingerprint;
        if !writers.iter().any(is_same) {
            let added = Writer {
                layout,
                fingerprint,
            };
            *writers = [*writers, &[added]].concat().leak();
            self.entry_count += 1;
        }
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
    let type_name = layout.type_name;
    let mut key = mix(
        mix(1, type_name.as_ptr().addr() as u64),
        type_name.len() as u64,
    );
    for name in &layout.names {
        let (name, place) = match *name {
            Name::Field { span, name, .. } => {
                (name, u64::from(span.start) << 32 | u64::from(span.end))
            }
            Name::Variant { offset, name, .. } => (name, !u64::from(offset)),
        };
        key = mix(
            mix(key, name.as_ptr().addr() as u64 ^ (name.len() as u64) << 48),
            place,
        );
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
