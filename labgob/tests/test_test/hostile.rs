//! Decodes bytes that no encoder wrote. Each attempt must soon return an error (or a value, by chance), and take little
//! memory and little stack. This file's allocator counts the memory.

use super::*;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::alloc::{GlobalAlloc, Layout, System};
use std::collections::LinkedList;
use std::thread;

/// Counts the bytes that each thread has allocated and not freed, and the highest count since the last [`peak_of`].
struct Counting;

thread_local! {
    static LIVE: Cell<isize> = const { Cell::new(0) };
    static PEAK: Cell<isize> = const { Cell::new(0) };
}

fn count(change: isize) {
    LIVE.set(LIVE.get() + change);
    PEAK.set(PEAK.get().max(LIVE.get()));
}

// SAFETY: every call goes to the system's allocator unchanged; counting allocates nothing, as the two cells need
// neither initialisation nor a destructor.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        unsafe { System.dealloc(block, layout) }
    }

    // For a moment the old block and the new one may both exist.
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size as isize);
        count(-(layout.size() as isize));
        unsafe { System.realloc(block, layout, size) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;

fn peak_of<T>(f: impl FnOnce() -> T) -> (T, usize) {
    let before = LIVE.get();
    PEAK.set(before);
    let result = f();
    (result, (PEAK.get() - before) as usize)
}

/// The most bytes of memory for each byte of input, for the types below. `Named` takes the most: two bytes can make a
/// B-tree node, which has room for eleven entries.
const FACTOR: usize = 256;
const SLACK: usize = 1 << 20;

#[track_caller]
fn bounded<T>(input: usize, f: impl FnOnce() -> T) -> T {
    let (result, peak) = peak_of(f);
    assert!(
        peak <= FACTOR * input + SLACK,
        "{peak} bytes of memory for {input} bytes of input"
    );
    result
}

#[derive(Serialize, Deserialize, Debug, Clone, PartialEq)]
struct Append {
    term: u64,
    entries: Vec<(u64, Op)>,
    seen: HashMap<String, i128>,
    letter: char,
    sure: [bool; 2],
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Tree(Vec<Tree>);

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Named(BTreeMap<u8, Named>);

#[derive(Serialize, Deserialize, Debug, PartialEq)]
enum List {
    Nil,
    Cons(Box<List>),
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Chain {
    next: Option<Box<Chain>>,
}

/// A type that is large in memory and takes no byte when encoded.
#[derive(Serialize, Deserialize, Debug, PartialEq, Clone, Default)]
struct Skipped {
    #[serde(skip)]
    cache: [u64; 8],
}

/// The bytes of a value without their length.
fn plain<T: Serialize + ?Sized>(x: &T) -> Vec<u8> {
    let bytes = encode(x).unwrap();
    let length = bytes
        .iter()
        .position(|byte| *byte < 0x80)
        .map_or(0, |last| last + 1);
    bytes[length..].to_vec()
}

/// A value as it is in a stream: its length and then its bytes.
fn framed(value: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut left = value.len();
    while left >= 0x80 {
        bytes.push(left as u8 | 0x80);
        left >>= 7;
    }
    bytes.push(left as u8);
    bytes.extend(value);
    bytes
}

/// Decodes a value from its bytes without their length, as a single value and from a stream.
#[track_caller]
fn decode_plain<T: DeserializeOwned + Debug>(bytes: &[u8]) -> Result<T, Error> {
    let framed = framed(bytes);
    let result = bounded(framed.len(), || decode(&framed));
    let streamed = bounded(framed.len(), || {
        LabDecoder::new(&framed[..]).decode_next::<T>()
    });
    assert_eq!(
        streamed.map_err(|e| e.kind()).err(),
        result.as_ref().map_err(|e: &Error| e.kind()).err()
    );
    result
}

/// Decodes the bytes, with their length before them and without, as a single value and as a stream from another reader; and
/// describes them.
fn try_type<T: DeserializeOwned>(bytes: &[u8]) {
    for bytes in [bytes, &framed(bytes)] {
        let _ = bounded(bytes.len(), || decode::<T>(bytes));
        assert!(bounded(bytes.len(), || describe::<T>(bytes)).len() < 1010);
        bounded(bytes.len(), || {
            let mut d = LabDecoder::new(io::BufReader::with_capacity(16, bytes));
            while let Ok(Some(value)) = d.decode_next_or_end::<T>() {
                drop(value);
            }
        });
    }
}

fn try_types(bytes: &[u8]) {
    try_type::<Append>(bytes);
    try_type::<Tree>(bytes);
    try_type::<Named>(bytes);
    try_type::<Vec<Vec<Vec<()>>>>(bytes);
    try_type::<LinkedList<Skipped>>(bytes);
    try_type::<HashMap<u8, Skipped>>(bytes);
    try_type::<Vec<[u64; 16]>>(bytes);
    try_type::<(Bytes, Option<u128>, BTreeMap<i16, (f32, f64)>)>(bytes);
}

/// bincode's encoding of 2^60, a length that no input has.
const HUGE: &[u8] = &[253, 0, 0, 0, 0, 0, 0, 0, 0x10];

/// The encoding of 2^60 as the length before a value in a stream.
const HUGE_PREFIX: &[u8] = &[0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10];

fn random_bytes(rng: &mut StdRng, most: usize, below: u16) -> Vec<u8> {
    (0..rng.random_range(0..most))
        .map(|_| rng.random_range(0..below) as u8)
        .collect()
}

fn random_op(rng: &mut StdRng) -> Op {
    let text = |rng: &mut StdRng| {
        ["", "a", "Zürich", "some text"]
            .choose(rng)
            .unwrap()
            .to_string()
    };
    match rng.random_range(0..5) {
        0 => Op::Nothing,
        1 => Op::Get(text(rng)),
        2 => Op::Append(text(rng), text(rng)),
        _ => Op::Put {
            key: text(rng),
            value: rng.random::<bool>().then(|| Box::new(random_op(rng))),
        },
    }
}

fn random_append(rng: &mut StdRng) -> Append {
    Append {
        term: rng.random(),
        entries: (0..rng.random_range(0..8))
            .map(|_| (rng.random(), random_op(rng)))
            .collect(),
        seen: (0..rng.random_range(0..4))
            .map(|key| (key.to_string(), rng.random()))
            .collect(),
        letter: rng.random(),
        sure: rng.random(),
    }
}

#[test]
fn random_bytes_do_no_harm() {
    for seed in 0..400 {
        let rng = &mut StdRng::seed_from_u64(seed);
        try_types(&random_bytes(rng, 300, 256));
        // Small bytes are plausible tags and lengths, so that decoding gets further than with random bytes.
        try_types(&random_bytes(rng, 3000, 6));
        // bincode or a collection might believe any of these claims of 2^60 elements, bytes or levels.
        let piece = |_| match rng.random_range(0..3) {
            0 => HUGE.to_vec(),
            1 => HUGE_PREFIX.to_vec(),
            _ => random_bytes(rng, 4, 4),
        };
        try_types(&(0..seed as usize % 60).flat_map(piece).collect::<Vec<_>>());
    }
}

#[test]
fn damaged_values_are_refused() {
    for seed in 0..400 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let append = random_append(rng);
        let mut bytes = plain(&append);
        for end in 0..bytes.len() {
            assert_eq!(
                decode_plain::<Append>(&bytes[..end]).unwrap_err().kind(),
                ErrorKind::Truncated
            );
        }
        let stream = framed(&bytes);
        for end in 1..stream.len() {
            let result = LabDecoder::new(&stream[..end]).decode_next_or_end::<Append>();
            assert_eq!(result.unwrap_err().kind(), ErrorKind::Truncated);
        }
        let longer = [&bytes[..], &[0]].concat();
        assert_eq!(
            decode_plain::<Append>(&longer).unwrap_err().kind(),
            ErrorKind::Malformed
        );
        for _ in 0..3 {
            let at = rng.random_range(0..bytes.len());
            bytes[at] ^= 1 << rng.random_range(0..8);
            try_type::<Append>(&bytes);
        }
    }
}

/// labgob reads and writes bincode's format. For any bytes, it decodes the same value as bincode, or none as bincode.
#[test]
fn the_format_is_that_of_bincode() {
    use bincode::Options;
    let bincode = bincode::DefaultOptions::new();
    for seed in 0..4000 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let append = random_append(rng);
        let encoded = bincode.serialize(&append).unwrap();
        assert_eq!(plain(&append), encoded);
        assert_eq!(decode_plain::<Append>(&encoded).unwrap(), append);
        let bytes = random_bytes(rng, 40, 6);
        assert_eq!(
            decode_plain::<Append>(&bytes).ok(),
            bincode.deserialize(&bytes).ok()
        );
        assert_eq!(
            decode_plain::<Vec<Op>>(&bytes).ok(),
            bincode.deserialize(&bytes).ok()
        );
        assert_eq!(
            decode_plain::<Named>(&bytes).ok(),
            bincode.deserialize(&bytes).ok()
        );
    }
}

/// Runs `f` on a thread with a smaller stack than the default.
fn on_a_small_stack(f: impl FnOnce() + Send + 'static) {
    thread::Builder::new()
        .stack_size(512 << 10)
        .spawn(f)
        .unwrap()
        .join()
        .unwrap();
}

#[track_caller]
fn refused<T: DeserializeOwned + Debug>(bytes: &[u8], why: &str) {
    let error = decode_plain::<T>(bytes).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Malformed);
    assert!(error.to_string().contains(why), "{error}");
}

const TOO_DEEP: &str = "values are nested deeper than 128";

#[test]
fn deep_bytes_do_not_overflow_the_stack() {
    /// Decoding this type recurses without taking any input. No value of the type exists, but a program can ask for one.
    #[derive(Deserialize, Debug)]
    struct Endless(#[expect(dead_code, reason = "never made")] Box<Endless>);

    on_a_small_stack(|| {
        const LEVELS: usize = 1_000_000;
        refused::<Tree>(&[1; LEVELS], TOO_DEEP);
        refused::<List>(&[1; LEVELS], TOO_DEEP);
        refused::<Chain>(&[1; LEVELS], TOO_DEEP);
        refused::<Named>(&[1; LEVELS], TOO_DEEP);
        refused::<Op>(&[3, 0, 1].repeat(LEVELS), TOO_DEEP);
        refused::<Tree>(&HUGE.repeat(LEVELS / 9), TOO_DEEP);
        refused::<Endless>(&[], TOO_DEEP);
    });
}

#[test]
fn depth_up_to_the_limit_is_allowed() {
    let list = |nodes| (1..nodes).fold(List::Nil, |list, _| List::Cons(Box::new(list)));
    on_a_small_stack(move || {
        assert_eq!(decode_plain::<List>(&plain(&list(128))).unwrap(), list(128));
        refused::<List>(&plain(&list(129)), TOO_DEEP);
        // Many values beside each other are not deep: each level is left again.
        let wide: Vec<List> = (0..1000).map(|_| list(100)).collect();
        assert_eq!(decode_plain::<Vec<List>>(&plain(&wide)).unwrap(), wide);
    });
}

#[test]
fn elements_without_bytes_are_counted() {
    const TOO_EMPTY: &str = "more than 4096 elements take no bytes";
    assert_eq!(
        decode_plain::<Vec<()>>(&plain(&vec![(); 4096]))
            .unwrap()
            .len(),
        4096
    );
    assert_eq!(
        decode_plain::<Vec<Skipped>>(&plain(&vec![Skipped::default(); 4096]))
            .unwrap()
            .len(),
        4096
    );
    // Ten million comes before 2^60: without the limit, the former ends and fails the test, and the latter never ends.
    for claim in [&plain(&4097u64)[..], &plain(&10_000_000u64), HUGE] {
        refused::<Vec<()>>(claim, TOO_EMPTY);
        refused::<Vec<Skipped>>(claim, TOO_EMPTY);
        refused::<LinkedList<Skipped>>(claim, TOO_EMPTY);
        refused::<HashMap<(), ()>>(claim, TOO_EMPTY);
    }
    // The limit is for the whole value, not for each sequence in it.
    refused::<Vec<Vec<()>>>(&plain(&vec![vec![(); 100]; 41]), TOO_EMPTY);
    // Elements that take bytes are not counted.
    assert_eq!(
        decode_plain::<Vec<Vec<()>>>(&plain(&vec![vec![(); 0]; 9000]))
            .unwrap()
            .len(),
        9000
    );
}

/// Each level claims 2^60 elements. The memory that all levels together allocate in advance must be bounded by the input.
/// A limit for each level (serde's is a megabyte) would not achieve this.
#[test]
fn claims_are_not_believed() {
    for size in [1, 100, 100_000] {
        let mut bytes = HUGE.repeat(60);
        bytes.resize(bytes.len() + size, 0);
        try_types(&bytes);
        try_types(&[HUGE_PREFIX, &bytes].concat());
        let bytes = framed(&bytes);
        let (_, peak) = peak_of(|| decode::<Vec<[u64; 16]>>(&bytes));
        assert!(peak <= 4 * size_of::<[u64; 16]>() * bytes.len(), "{peak}");
        let (_, peak) = peak_of(|| decode::<Tree>(&bytes));
        assert!(peak <= 4 * size_of::<Tree>() * bytes.len(), "{peak}");
    }
    let (result, peak) = peak_of(|| LabDecoder::new(HUGE_PREFIX).decode_next::<Bytes>());
    assert_eq!(result.unwrap_err().kind(), ErrorKind::Truncated);
    assert!(
        peak < 4096 + 1024,
        "{peak}: more than a page and the error's text"
    );
}

/// If the input holds as many elements as it claims, a collection is allocated once, at its size.
#[test]
fn honest_claims_are_believed() {
    let log: Vec<(u64, Vec<u64>)> = (0..100).map(|term| (term, vec![term; 10])).collect();
    let exact = size_of_val(&log[..]) + 1000 * size_of::<u64>();
    let log = encode(&log).unwrap();
    let (_, peak) = peak_of(|| decode::<Vec<(u64, Vec<u64>)>>(&log).unwrap());
    assert_eq!(peak, exact);
}

/// The encoder and the decoder each keep their buffer for the next value.
#[test]
fn buffers_are_reused() {
    let value = Bytes::from(vec![7; 1000]);
    let mut data = Vec::with_capacity(1 << 20);
    let mut e = LabEncoder::new(&mut data);
    e.encode(&value).unwrap();
    let (_, peak) = peak_of(|| (0..100).for_each(|_| e.encode(&value).unwrap()));
    assert_eq!(peak, 0);
    let mut d = LabDecoder::new(&data[..]);
    d.decode_next::<Bytes>().unwrap();
    let (_, peak) = peak_of(|| (0..100).for_each(|_| drop(d.decode_next::<Bytes>().unwrap())));
    assert!(peak < 1100, "{peak}: more than one value at a time");
}
