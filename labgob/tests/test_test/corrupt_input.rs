//! Tests the decoder on corrupt input.
//!
//! Each attempt must finish quickly, with an error or occasionally a value, and must use little
//! memory and stack. A counting allocator measures the memory.

use super::*;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::alloc::{GlobalAlloc, Layout, System};
use std::collections::LinkedList;
use std::thread;

/// An allocator that tracks the live and peak bytes of each thread, for [`measure_peak_memory`].
struct CountingAllocator;

thread_local! {
    static LIVE_BYTES: Cell<isize> = const { Cell::new(0) };
    static PEAK_BYTES: Cell<isize> = const { Cell::new(0) };
}

fn record_allocation(change: isize) {
    LIVE_BYTES.set(LIVE_BYTES.get() + change);
    PEAK_BYTES.set(PEAK_BYTES.get().max(LIVE_BYTES.get()));
}

// SAFETY: Every call is forwarded unchanged to the system allocator. The counting does not
// allocate, because the two thread-locals need neither lazy initialization nor a destructor.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        record_allocation(layout.size() as isize);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        record_allocation(-(layout.size() as isize));
        unsafe { System.dealloc(block, layout) }
    }

    // The old and the new block may briefly coexist, so count the new one first.
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        record_allocation(size as isize);
        record_allocation(-(layout.size() as isize));
        unsafe { System.realloc(block, layout, size) }
    }
}

#[global_allocator]
static COUNTING_ALLOCATOR: CountingAllocator = CountingAllocator;

/// Runs `f`, and returns its result and the peak number of bytes that it had allocated.
fn measure_peak_memory<T>(f: impl FnOnce() -> T) -> (T, usize) {
    let before = LIVE_BYTES.get();
    PEAK_BYTES.set(before);
    let result = f();
    (result, (PEAK_BYTES.get() - before) as usize)
}

/// How many bytes of memory the decoder may use for each byte of input, when it decodes the types
/// in this file. `MapTree` needs the most, because two bytes can create a B-tree node with room for
/// eleven entries.
const MAX_MEMORY_PER_INPUT_BYTE: usize = 256;

/// The memory that the decoder may always use, in addition to an amount that grows with the input.
const BASE_MEMORY_ALLOWANCE_BYTES: usize = 1 << 20;

/// Runs `f`, and asserts that it uses no more memory than is allowed for `input_len` bytes of
/// input.
#[track_caller]
fn with_memory_limit<T>(input_len: usize, f: impl FnOnce() -> T) -> T {
    let (result, peak) = measure_peak_memory(f);
    assert!(
        peak <= MAX_MEMORY_PER_INPUT_BYTE * input_len + BASE_MEMORY_ALLOWANCE_BYTES,
        "{peak} bytes of memory for {input_len} bytes of input"
    );
    result
}

#[derive(Serialize, Deserialize, Debug, Clone, PartialEq)]
struct SampleMessage {
    term: u64,
    entries: Vec<(u64, Op)>,
    seen: HashMap<String, i128>,
    letter: char,
    flags: [bool; 2],
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct VecTree(Vec<VecTree>);

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct MapTree(BTreeMap<u8, MapTree>);

#[derive(Serialize, Deserialize, Debug, PartialEq)]
enum ConsList {
    Nil,
    Cons(Box<ConsList>),
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct OptionChain {
    next: Option<Box<OptionChain>>,
}

/// A type that is large in memory but encodes to zero bytes.
#[derive(Serialize, Deserialize, Debug, PartialEq, Clone, Default)]
struct StructWithOnlySkippedFields {
    #[serde(skip)]
    cache: [u64; 8],
}

/// Prepends a length prefix to an encoded value.
fn add_length_prefix(value: &[u8]) -> Vec<u8> {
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

/// Adds a length prefix to `bytes` and decodes the result. Also asserts that `decode` and
/// `LabDecoder` agree on the kind of error.
#[track_caller]
fn decode_payload<T: DeserializeOwned + Debug>(bytes: &[u8]) -> Result<T, Error> {
    let framed = add_length_prefix(bytes);
    let result = with_memory_limit(framed.len(), || decode(&framed));
    let streamed = with_memory_limit(framed.len(), || {
        LabDecoder::new(&framed[..]).decode_next::<T>()
    });
    assert_eq!(
        streamed.map_err(|e| e.kind()).err(),
        result.as_ref().map_err(|e: &Error| e.kind()).err()
    );
    result
}

/// Asserts that `decode`, `describe` and `LabDecoder` stay within the memory limit when they read
/// `bytes` as a `T`, both with and without a valid length prefix.
fn assert_decoding_memory_is_bounded<T: DeserializeOwned>(bytes: &[u8]) {
    for bytes in [bytes, &add_length_prefix(bytes)] {
        let _ = with_memory_limit(bytes.len(), || decode::<T>(bytes));
        with_memory_limit(bytes.len(), || describe::<T>(bytes));
        with_memory_limit(bytes.len(), || {
            let mut decoder = LabDecoder::new(io::BufReader::with_capacity(16, bytes));
            while let Ok(Some(value)) = decoder.decode_next_or_end::<T>() {
                drop(value);
            }
        });
    }
}

fn assert_memory_is_bounded_for_all_types(bytes: &[u8]) {
    assert_decoding_memory_is_bounded::<SampleMessage>(bytes);
    assert_decoding_memory_is_bounded::<VecTree>(bytes);
    assert_decoding_memory_is_bounded::<MapTree>(bytes);
    assert_decoding_memory_is_bounded::<Vec<Vec<Vec<()>>>>(bytes);
    assert_decoding_memory_is_bounded::<LinkedList<StructWithOnlySkippedFields>>(bytes);
    assert_decoding_memory_is_bounded::<HashMap<u8, StructWithOnlySkippedFields>>(bytes);
    assert_decoding_memory_is_bounded::<Vec<[u64; 16]>>(bytes);
    assert_decoding_memory_is_bounded::<(Bytes, Option<u128>, BTreeMap<i16, (f32, f64)>)>(bytes);
}

/// An impossibly large collection length, 2^60, in bincode's format.
const HUGE_COLLECTION_LENGTH: &[u8] = &[253, 0, 0, 0, 0, 0, 0, 0, 0x10];

/// An impossibly large value length, 2^60, encoded as the length prefix of a value in a stream.
const HUGE_LENGTH_PREFIX: &[u8] = &[0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10];

fn random_bytes(rng: &mut StdRng, max_len: usize, below: u16) -> Vec<u8> {
    (0..rng.random_range(0..max_len))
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

fn random_message(rng: &mut StdRng) -> SampleMessage {
    SampleMessage {
        term: rng.random(),
        entries: (0..rng.random_range(0..8))
            .map(|_| (rng.random(), random_op(rng)))
            .collect(),
        seen: (0..rng.random_range(0..4))
            .map(|key| (key.to_string(), rng.random()))
            .collect(),
        letter: rng.random(),
        flags: rng.random(),
    }
}

#[test]
fn random_input_stays_within_the_memory_limit() {
    for seed in 0..400 {
        let rng = &mut StdRng::seed_from_u64(seed);
        assert_memory_is_bounded_for_all_types(&random_bytes(rng, 300, 256));
        // Small bytes are plausible tags and lengths, so decoding gets further than with arbitrary
        // ones.
        assert_memory_is_bounded_for_all_types(&random_bytes(rng, 3000, 6));
        // Scatter huge lengths through the input, where they may be read as element or byte counts.
        let piece = |_| match rng.random_range(0..3) {
            0 => HUGE_COLLECTION_LENGTH.to_vec(),
            1 => HUGE_LENGTH_PREFIX.to_vec(),
            _ => random_bytes(rng, 4, 4),
        };
        assert_memory_is_bounded_for_all_types(
            &(0..seed as usize % 60).flat_map(piece).collect::<Vec<_>>(),
        );
    }
}

#[test]
fn truncated_and_padded_values_are_rejected() {
    for seed in 0..400 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let message = random_message(rng);
        let mut bytes = encode_payload(&message);
        for end in 0..bytes.len() {
            assert_eq!(
                decode_payload::<SampleMessage>(&bytes[..end])
                    .unwrap_err()
                    .kind(),
                ErrorKind::Truncated
            );
        }
        let stream = add_length_prefix(&bytes);
        for end in 1..stream.len() {
            let result = LabDecoder::new(&stream[..end]).decode_next_or_end::<SampleMessage>();
            assert_eq!(result.unwrap_err().kind(), ErrorKind::Truncated);
        }
        let longer = [&bytes[..], &[0]].concat();
        assert_eq!(
            decode_payload::<SampleMessage>(&longer).unwrap_err().kind(),
            ErrorKind::Malformed
        );
        for _ in 0..3 {
            let at = rng.random_range(0..bytes.len());
            bytes[at] ^= 1 << rng.random_range(0..8);
            assert_decoding_memory_is_bounded::<SampleMessage>(&bytes);
        }
    }
}

/// labgob reads and writes bincode's format. For any input, both decode the same value or both
/// fail.
#[test]
fn the_payload_format_matches_bincode() {
    use bincode::Options;
    let bincode = bincode::DefaultOptions::new();
    for seed in 0..4000 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let message = random_message(rng);
        let encoded = bincode.serialize(&message).unwrap();
        assert_eq!(encode_payload(&message), encoded);
        assert_eq!(decode_payload::<SampleMessage>(&encoded).unwrap(), message);
        let bytes = random_bytes(rng, 40, 6);
        assert_eq!(
            decode_payload::<SampleMessage>(&bytes).ok(),
            bincode.deserialize(&bytes).ok()
        );
        assert_eq!(
            decode_payload::<Vec<Op>>(&bytes).ok(),
            bincode.deserialize(&bytes).ok()
        );
        assert_eq!(
            decode_payload::<MapTree>(&bytes).ok(),
            bincode.deserialize(&bytes).ok()
        );
    }
}

/// Runs `f` on a thread with a smaller stack than the default.
fn run_with_small_stack(f: impl FnOnce() + Send + 'static) {
    thread::Builder::new()
        .stack_size(512 << 10)
        .spawn(f)
        .unwrap()
        .join()
        .unwrap();
}

#[track_caller]
fn assert_rejected<T: DeserializeOwned + Debug>(bytes: &[u8], reason: &str) {
    let error = decode_payload::<T>(bytes).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Malformed);
    assert!(error.to_string().contains(reason), "{error}");
}

const TOO_DEEP_MESSAGE: &str = "values are nested deeper than 128";

#[test]
fn deeply_nested_input_does_not_overflow_the_stack() {
    /// A type that contains itself, so decoding it recurses without consuming input. No value of
    /// this type can exist, but a program can still try to decode one.
    #[derive(Deserialize, Debug)]
    struct InfiniteType(#[expect(dead_code, reason = "never constructed")] Box<InfiniteType>);

    run_with_small_stack(|| {
        const NESTING_DEPTH: usize = 1_000_000;
        assert_rejected::<VecTree>(&[1; NESTING_DEPTH], TOO_DEEP_MESSAGE);
        assert_rejected::<ConsList>(&[1; NESTING_DEPTH], TOO_DEEP_MESSAGE);
        assert_rejected::<OptionChain>(&[1; NESTING_DEPTH], TOO_DEEP_MESSAGE);
        assert_rejected::<MapTree>(&[1; NESTING_DEPTH], TOO_DEEP_MESSAGE);
        assert_rejected::<Op>(&[3, 0, 1].repeat(NESTING_DEPTH), TOO_DEEP_MESSAGE);
        assert_rejected::<VecTree>(
            &HUGE_COLLECTION_LENGTH.repeat(NESTING_DEPTH / 9),
            TOO_DEEP_MESSAGE,
        );
        assert_rejected::<InfiniteType>(&[], TOO_DEEP_MESSAGE);
    });
}

#[test]
fn nesting_up_to_the_limit_is_allowed() {
    let list = |nodes| (1..nodes).fold(ConsList::Nil, |list, _| ConsList::Cons(Box::new(list)));
    run_with_small_stack(move || {
        assert_eq!(
            decode_payload::<ConsList>(&encode_payload(&list(128))).unwrap(),
            list(128)
        );
        assert_rejected::<ConsList>(&encode_payload(&list(129)), TOO_DEEP_MESSAGE);
        // Siblings do not add to the depth.
        let wide: Vec<ConsList> = (0..1000).map(|_| list(100)).collect();
        assert_eq!(
            decode_payload::<Vec<ConsList>>(&encode_payload(&wide)).unwrap(),
            wide
        );
    });
}

#[test]
fn the_number_of_empty_elements_is_limited() {
    const TOO_MANY_EMPTY_MESSAGE: &str = "more than 4096 elements take no bytes";
    assert_eq!(
        decode_payload::<Vec<()>>(&encode_payload(&vec![(); 4096]))
            .unwrap()
            .len(),
        4096
    );
    assert_eq!(
        decode_payload::<Vec<StructWithOnlySkippedFields>>(&encode_payload(&vec![
            StructWithOnlySkippedFields::default();
            4096
        ]))
        .unwrap()
        .len(),
        4096
    );
    // Try ten million before 2^60. If the limit were missing, the former would fail the test, while
    // the latter would hang it.
    for claimed_len in [
        &encode_payload(&4097u64)[..],
        &encode_payload(&10_000_000u64),
        HUGE_COLLECTION_LENGTH,
    ] {
        assert_rejected::<Vec<()>>(claimed_len, TOO_MANY_EMPTY_MESSAGE);
        assert_rejected::<Vec<StructWithOnlySkippedFields>>(claimed_len, TOO_MANY_EMPTY_MESSAGE);
        assert_rejected::<LinkedList<StructWithOnlySkippedFields>>(
            claimed_len,
            TOO_MANY_EMPTY_MESSAGE,
        );
        assert_rejected::<HashMap<(), ()>>(claimed_len, TOO_MANY_EMPTY_MESSAGE);
    }
    // The limit is for the whole value, not for each sequence in it.
    assert_rejected::<Vec<Vec<()>>>(
        &encode_payload(&vec![vec![(); 100]; 41]),
        TOO_MANY_EMPTY_MESSAGE,
    );
    // Elements that take bytes are not counted.
    assert_eq!(
        decode_payload::<Vec<Vec<()>>>(&encode_payload(&vec![vec![(); 0]; 9000]))
            .unwrap()
            .len(),
        9000
    );
}

/// The decoder's memory use is bounded by the length of the input, even if collections at every
/// nesting level claim to have 2^60 elements. A limit for each collection, such as serde's 1 MiB,
/// would not ensure that.
#[test]
fn huge_lengths_do_not_cause_huge_allocations() {
    for size in [1, 100, 100_000] {
        let mut bytes = HUGE_COLLECTION_LENGTH.repeat(60);
        bytes.resize(bytes.len() + size, 0);
        assert_memory_is_bounded_for_all_types(&bytes);
        assert_memory_is_bounded_for_all_types(&[HUGE_LENGTH_PREFIX, &bytes].concat());
        let bytes = add_length_prefix(&bytes);
        let (_, peak) = measure_peak_memory(|| decode::<Vec<[u64; 16]>>(&bytes));
        assert!(peak <= 4 * size_of::<[u64; 16]>() * bytes.len(), "{peak}");
        let (_, peak) = measure_peak_memory(|| decode::<VecTree>(&bytes));
        assert!(peak <= 4 * size_of::<VecTree>() * bytes.len(), "{peak}");
    }
    let (result, peak) =
        measure_peak_memory(|| LabDecoder::new(HUGE_LENGTH_PREFIX).decode_next::<Bytes>());
    assert_eq!(result.unwrap_err().kind(), ErrorKind::Truncated);
    assert!(
        peak < 4096 + 1024,
        "{peak}: more than a page and the error's text"
    );
}

/// If a collection's length is valid, it is allocated once, with exactly the right capacity.
#[test]
fn valid_collections_are_allocated_at_their_exact_size() {
    let log: Vec<(u64, Vec<u64>)> = (0..100).map(|term| (term, vec![term; 10])).collect();
    let exact = size_of_val(&log[..]) + 1000 * size_of::<u64>();
    let log = encode(&log).unwrap();
    let (_, peak) = measure_peak_memory(|| decode::<Vec<(u64, Vec<u64>)>>(&log).unwrap());
    assert_eq!(peak, exact);
}

/// The encoder and the decoder reuse their buffers, instead of allocating a new one for each value.
#[test]
fn buffers_are_reused() {
    let value = Bytes::from(vec![7; 1000]);
    let mut data = Vec::with_capacity(1 << 20);
    let mut encoder = LabEncoder::new(&mut data);
    encoder.encode(&value).unwrap();
    let (_, peak) = measure_peak_memory(|| {
        for _ in 0..100 {
            encoder.encode(&value).unwrap();
        }
    });
    assert_eq!(peak, 0);
    let mut decoder = LabDecoder::new(&data[..]);
    decoder.decode_next::<Bytes>().unwrap();
    let (_, peak) = measure_peak_memory(|| {
        for _ in 0..100 {
            decoder.decode_next::<Bytes>().unwrap();
        }
    });
    assert!(peak < 1100, "{peak}: more than one value at a time");
}
