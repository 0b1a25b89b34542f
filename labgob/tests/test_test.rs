//! Tests of labgob's encoder and decoder.
//!
//! The first three are ports of Go's tests. Two of those check Go's warnings, and their ports show
//! that the mistakes behind the warnings cannot happen here.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows unwrap in tests, but not in the functions that they call"
)]

use labgob::{Bytes, LabDecoder, LabEncoder, decode, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::fmt::Debug;
use std::net::Ipv4Addr;
use std::num::NonZeroU32;
use std::time::Duration;

/// Encodes a value without its length prefix.
fn encode_payload<T: Serialize + ?Sized>(x: &T) -> Vec<u8> {
    let bytes = encode(x).unwrap();
    let prefix_len = bytes.iter().take_while(|byte| **byte >= 0x80).count() + 1;
    bytes[prefix_len..].to_vec()
}

/// Asserts that `x` survives encoding and decoding, both as a single value and in a stream.
#[track_caller]
fn assert_round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(x: T) {
    // labgob has a serializer of its own, which must write what bincode's would.
    let payload = bincode::Options::serialize(bincode::DefaultOptions::new(), &x).unwrap();
    assert_eq!(encode_payload(&x), payload, "{x:?}");

    let bytes = encode(&x).unwrap();
    assert_eq!(decode::<T>(&bytes).unwrap(), x);
    assert_eq!(LabDecoder::new(&bytes[..]).decode_next::<T>().unwrap(), x);
    let mut data = Vec::new();
    let mut encoder = LabEncoder::new(&mut data);
    encoder.encode(&x).unwrap();
    encoder.encode(&x).unwrap();
    assert_eq!(
        data,
        [&bytes[..], &bytes[..]].concat(),
        "encode and LabEncoder should write the same bytes"
    );
    assert_eq!(decode::<T>(&data[..data.len() / 2]).unwrap(), x);
    let mut decoder = LabDecoder::new(&data[..]);
    assert_eq!(decoder.decode_next::<T>().unwrap(), x);
    assert_eq!(decoder.decode_next_or_end::<T>().unwrap(), Some(x));
    assert_eq!(decoder.decode_next_or_end::<T>().unwrap(), None);
}

#[derive(Serialize, Deserialize, Debug, PartialEq, Clone, Default)]
struct LogEntry {
    term: u64,
    command: Bytes,
}

#[derive(Serialize, Deserialize, Debug, PartialEq, Clone)]
enum Op {
    Nothing,
    Get(String),
    Append(String, String),
    Put { key: String, value: Option<Box<Op>> },
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Unit;

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Newtype(i32);

/// Values of every kind survive a round trip.
#[test]
fn test_gob() {
    for n in [
        0,
        1,
        250,
        251,
        255,
        256,
        65_535,
        65_536,
        u32::MAX as u64,
        1 << 32,
        u64::MAX,
    ] {
        assert_round_trip(n);
        assert_round_trip((
            n as u8,
            n as u16,
            n as u32,
            n as usize,
            n as u128,
            u128::MAX - n as u128,
        ));
        assert_round_trip((
            n as i8,
            n as i16,
            n as i32,
            n as i64,
            n as isize,
            i128::MIN + n as i128,
        ));
        assert_round_trip((-(n as i128), (n as i64).wrapping_neg()));
    }
    for x in [0.0, -0.0, 1.5, f64::MIN_POSITIVE, f64::MAX, f64::INFINITY] {
        assert_round_trip((x, x as f32));
        assert_eq!(
            decode::<f64>(&encode(&x).unwrap()).unwrap().to_bits(),
            x.to_bits()
        );
    }
    assert!(decode::<f64>(&encode(&f64::NAN).unwrap()).unwrap().is_nan());
    assert_round_trip((true, false));
    for letter in ['a', '\0', 'é', '€', '🦀', char::MAX] {
        assert_round_trip(letter);
    }
    for text in ["", "x 0 1 y", "Zürich 🦀"] {
        assert_round_trip(String::from(text));
        assert_round_trip(Bytes::from(text.as_bytes()));
    }
    assert_round_trip((
        None::<u8>,
        Some(7),
        Some(None::<String>),
        Some(Some(String::new())),
    ));
    assert_round_trip(((), Unit, Newtype(-1)));
    let get = Op::Get("k".into());
    let put = Op::Put {
        key: "k".into(),
        value: Some(Box::new(get.clone())),
    };
    let ops = vec![
        Op::Nothing,
        get,
        Op::Append("k".into(), "v".into()),
        put,
        Op::Put {
            key: "".into(),
            value: None,
        },
    ];
    assert_round_trip(ops);
    assert_round_trip(vec![(); 1000]);
    assert_round_trip(([1u64, 2, 3], [String::new(), "b".into()], [0u8; 0]));
    assert_round_trip(VecDeque::from([BTreeSet::from([3, 1, 2]), BTreeSet::new()]));
    assert_round_trip((
        Ipv4Addr::LOCALHOST,
        Duration::from_millis(1500),
        NonZeroU32::MIN,
        Ok::<u8, String>(3),
    ));
    let entry = LogEntry {
        term: 3,
        command: Bytes::from(vec![0, 255, 7]),
    };
    assert_round_trip(HashMap::from([
        ("a".to_string(), entry.clone()),
        (String::new(), LogEntry::default()),
    ]));
    assert_round_trip(BTreeMap::from([
        (i64::MIN, vec![]),
        (0, vec![None, Some(1)]),
    ]));
    assert_round_trip(entry);
}

/// Every field is encoded, even if it is lowercase, private or named after a keyword. Go instead
/// omits fields with lowercase names and warns about them.
#[test]
fn test_capital() {
    mod private {
        use serde::{Deserialize, Serialize};

        #[derive(Serialize, Deserialize, Debug, PartialEq)]
        pub struct Args {
            yes: i32,
            no: i32,
            r#type: (String, bool),
        }

        pub fn sample_args() -> Args {
            Args {
                yes: 1,
                no: 2,
                r#type: ("no".into(), true),
            }
        }
    }
    assert_round_trip(private::sample_args());
}

/// Decoding into a variable replaces its whole value. In Go, a field that was encoded as zero keeps
/// the variable's old value, which causes a warning.
#[test]
fn test_default() {
    #[derive(Serialize, Deserialize, Debug, PartialEq, Default, Clone)]
    struct Reply {
        err: String,
        term: u64,
        value: Option<u8>,
        list: Vec<u8>,
        map: BTreeMap<u8, LogEntry>,
    }
    let dirty = Reply {
        err: "ErrNoKey".into(),
        term: 77,
        value: Some(1),
        list: vec![1, 2, 3],
        map: BTreeMap::from([(1, LogEntry::default())]),
    };
    let sent = Reply {
        list: vec![9],
        ..Reply::default()
    };
    let mut data = Vec::new();
    LabEncoder::new(&mut data).encode(&sent).unwrap();
    let mut reply = dirty.clone();
    LabDecoder::new(&data[..]).decode(&mut reply).unwrap();
    assert_eq!(reply, sent);

    // If the last byte is missing, the target must stay completely unchanged.
    let mut reply = dirty.clone();
    LabDecoder::new(&data[..data.len() - 1])
        .decode(&mut reply)
        .unwrap_err();
    assert_eq!(reply, dirty);
}

// Only the full handout has the rest of this file.

#[path = "test_test/corrupt_input.rs"]
mod corrupt_input;

use labgob::{Error, ErrorKind, describe};
use serde::Serializer;
use serde::ser::SerializeMap;
use std::cell::Cell;
use std::io::{self, Read, Write};

#[test]
fn a_stream_decodes_in_the_order_of_encoding() {
    let mut data = Vec::new();
    let mut encoder = LabEncoder::new(&mut data);
    encoder.encode(&7u64).unwrap();
    encoder.encode(&Some(2usize)).unwrap();
    // This value is longer than the ones after it, so stale bytes in the reused buffers would show.
    encoder.encode("a string of some length").unwrap();
    encoder.encode(&()).unwrap();
    encoder.encode(&[LogEntry::default()][..]).unwrap();

    let mut term = 0u64;
    let mut voted_for = None::<usize>;
    let mut decoder = LabDecoder::new(&data[..]);
    decoder.decode(&mut term).unwrap();
    decoder.decode(&mut voted_for).unwrap();
    assert_eq!((term, voted_for), (7, Some(2)));
    assert_eq!(
        decoder.decode_next::<String>().unwrap(),
        "a string of some length"
    );
    decoder.decode_next::<()>().unwrap();
    assert_eq!(
        decoder.decode_next::<Vec<LogEntry>>().unwrap(),
        [LogEntry::default()]
    );
    for _ in 0..2 {
        assert_eq!(decoder.decode_next_or_end::<u64>().unwrap(), None);
    }
    let text = "decode u64 (value 6 of the stream): the input has no more values";
    assert_error(decoder.decode_next::<u64>(), ErrorKind::Truncated, text);
}

/// A value that fails to decode is skipped entirely, so the next one can still be read.
#[test]
fn decoding_continues_after_a_value_of_the_wrong_type() {
    let mut data = Vec::new();
    let mut encoder = LabEncoder::new(&mut data);
    encoder.encode(&(1u64, 2u64)).unwrap();
    encoder.encode(&3u64).unwrap();
    let mut decoder = LabDecoder::new(&data[..]);
    assert_eq!(
        decoder.decode_next::<u64>().unwrap_err().kind(),
        ErrorKind::Malformed
    );
    assert_eq!(decoder.decode_next::<u64>().unwrap(), 3);
}

/// A reader that returns one byte at a time, and fails with `Interrupted` before each byte.
struct OneByteReader<'a> {
    rest: &'a [u8],
    taken: &'a Cell<usize>,
    interrupt: bool,
}

impl Read for OneByteReader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.interrupt = !self.interrupt;
        if self.interrupt {
            return Err(io::ErrorKind::Interrupted.into());
        }
        let len = self.rest.len().min(out.len()).min(1);
        let n = self.rest.read(&mut out[..len])?;
        self.taken.set(self.taken.get() + n);
        Ok(n)
    }
}

#[test]
fn the_decoder_handles_short_reads_and_never_reads_ahead() {
    let long = "x".repeat(300);
    let mut data = Vec::new();
    LabEncoder::new(&mut data).encode(&long).unwrap();
    let first = data.len();
    LabEncoder::new(&mut data).encode(&(1u8, 2u64)).unwrap();

    let taken = Cell::new(0);
    let mut decoder = LabDecoder::new(OneByteReader {
        rest: &data,
        taken: &taken,
        interrupt: false,
    });
    assert_eq!(decoder.decode_next::<String>().unwrap(), long);
    assert_eq!(taken.get(), first);
    assert_eq!(decoder.decode_next::<(u8, u64)>().unwrap(), (1, 2));
    assert_eq!(decoder.decode_next_or_end::<u8>().unwrap(), None);
}

/// Known values encode to exactly these bytes. The format must not change, because Lab 3B checks
/// the size of the persisted state, and old persisted state must stay readable.
#[test]
fn the_wire_format_is_stable() {
    let stream = |len: usize| {
        let mut data = Vec::new();
        LabEncoder::new(&mut data)
            .encode(&Bytes::from(vec![b'b'; len]))
            .unwrap();
        data
    };
    assert_eq!(stream(0), [1, 0]);
    assert_eq!(stream(3), [4, 3, b'b', b'b', b'b']);
    assert_eq!(stream(126)[..2], [127, 126]);
    assert_eq!(stream(127)[..3], [0x80, 0x01, 127]);
    assert_eq!(stream(300)[..6], [0xaf, 0x02, 251, 44, 1, b'b']);
    assert_eq!(
        encode(&(1u64, Some(250usize), "ab", true)).unwrap(),
        [7, 1, 1, 250, 2, b'a', b'b', 1]
    );
    assert_eq!(encode(&Op::Get("k".into())).unwrap(), [3, 1, 1, b'k']);
    assert_eq!(
        encode(&LogEntry {
            term: 5,
            command: Bytes::from(vec![9])
        })
        .unwrap(),
        [3, 5, 1, 9]
    );
    assert_eq!(encode(&Bytes::from(vec![b'b'; 300])).unwrap(), stream(300));
}

#[test]
fn invalid_length_prefixes_are_rejected() {
    let decode = |data: &[u8]| {
        LabDecoder::new(data)
            .decode_next_or_end::<u8>()
            .map_err(|e| e.kind())
    };
    assert_eq!(decode(&[1, 7]), Ok(Some(7)));
    let overlong: &[u8] = &[0x81, 0x00, 7];
    let beyond_64_bits: &[u8] = &[
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02, 7,
    ];
    let without_end: &[u8] = &[0x80; 20];
    for data in [overlong, beyond_64_bits, without_end] {
        assert_eq!(decode(data), Err(ErrorKind::Malformed), "{data:?}");
    }
    let largest: &[u8] = &[
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01, 7,
    ];
    for data in [largest, &[0x80]] {
        assert_eq!(decode(data), Err(ErrorKind::Truncated), "{data:?}");
    }
}

/// Asserts that `result` is an error with this kind and message. Also asserts that the error's
/// `Debug` output, which `unwrap` prints, includes both.
#[track_caller]
fn assert_error<T: Debug>(result: Result<T, Error>, kind: ErrorKind, text: &str) {
    let error = result.unwrap_err();
    assert_eq!(
        (error.kind(), error.to_string()),
        (kind, format!("labgob cannot {text}"))
    );
    assert_eq!(format!("{error:?}"), format!("{kind:?}: {error}"));
}

#[test]
fn decoding_errors_name_the_type_offset_and_cause() {
    use ErrorKind::{Malformed, Truncated};
    #[track_caller]
    fn assert_decode_error<T: DeserializeOwned + Debug>(
        bytes: &[u8],
        kind: ErrorKind,
        reason: &str,
    ) {
        let name = std::any::type_name::<T>();
        let text = format!("decode {name}: {reason}; were these bytes encoded from another type?");
        // Prepend the length prefix.
        assert_error(
            decode::<T>(&[&[bytes.len() as u8], bytes].concat()),
            kind,
            &text,
        );
    }
    assert_decode_error::<(u8, String)>(
        &[1],
        Truncated,
        "the input ended after 0 of 1 bytes, at byte 1 of 1",
    );
    assert_decode_error::<(u8, String)>(
        &[1, 17, b'a'],
        Truncated,
        "the input ended after 1 of 17 bytes, at byte 2 of 3",
    );
    assert_decode_error::<char>(
        &[0xe2, 0x82],
        Truncated,
        "the input ended after 1 of 2 bytes, at byte 1 of 2",
    );
    assert_decode_error::<u8>(
        &[1, 0, 0],
        Malformed,
        "bytes are left over after the value, at byte 1 of 3",
    );
    assert_decode_error::<bool>(
        &[7],
        Malformed,
        "a bool must be 0 or 1, but is 7, at byte 1 of 1",
    );
    assert_decode_error::<char>(&[0xff], Malformed, "a char is not UTF-8, at byte 1 of 1");
    let reason = "the tag of an Option must be 0 or 1, but is 2, at byte 1 of 2";
    assert_decode_error::<Option<u8>>(&[2, 0], Malformed, reason);
    let reason =
        "a string is not UTF-8 (invalid utf-8 sequence of 1 bytes from index 0), at byte 2 of 2";
    assert_decode_error::<String>(&[1, 0xff], Malformed, reason);
    let reason = "invalid value: integer `9`, expected variant index 0 <= i < 4, at byte 1 of 1";
    assert_decode_error::<Op>(&[9], Malformed, reason);
}

#[test]
fn length_prefix_errors_explain_the_cause() {
    use ErrorKind::{Malformed, Truncated};
    let invalid_prefix = "the length prefix is invalid, so this is not labgob data";
    for (bytes, kind, reason) in [
        (&[][..], Truncated, "the input is empty"),
        (
            &[9, 7],
            Truncated,
            "the input ended after 1 of the value's 9 bytes",
        ),
        (
            &[0x80],
            Truncated,
            "the input ended inside the value's length prefix",
        ),
        (&[0x81, 0], Malformed, invalid_prefix),
    ] {
        assert_error(decode::<u64>(bytes), kind, &format!("decode u64: {reason}"));
        let text = format!("decode u64 (value 1 of the stream): {reason}");
        assert_error(LabDecoder::new(bytes).decode_next::<u64>(), kind, &text);
    }
    let text = "decode u64: 3 bytes are left over after the value; to read several values, use a \
                LabDecoder";
    assert_error(decode::<u64>(&[1, 7, 2, 1, b'x']), Malformed, text);
}

/// A reader and writer that always fails.
struct FailingStream;

impl Read for FailingStream {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::other("the cable is cut"))
    }
}

impl Write for FailingStream {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        Err(io::Error::other("the cable is cut"))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn io_errors_are_propagated() {
    let reading = LabDecoder::new(FailingStream)
        .decode_next::<u8>()
        .unwrap_err();
    let within = LabDecoder::new([3, 1].chain(FailingStream))
        .decode_next::<u8>()
        .unwrap_err();
    let writing = LabEncoder::new(FailingStream).encode(&7u8).unwrap_err();
    for error in [reading, within, writing] {
        assert_eq!(error.kind(), ErrorKind::Io);
        assert!(error.to_string().ends_with(": the cable is cut"), "{error}");
        // `?` performs this conversion in a function that returns a boxed error.
        let error: Box<dyn std::error::Error + Send + Sync> = error.into();
        assert_eq!(error.source().unwrap().to_string(), "the cable is cut");
    }
}

struct UnknownLengthMap;

impl Serialize for UnknownLengthMap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_map(None)?.end()
    }
}

#[test]
fn errors_for_unsupported_types_name_the_type() {
    let mut data = Vec::new();
    let error = LabEncoder::new(&mut data)
        .encode(&(1u8, UnknownLengthMap))
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unsupported);
    let text = "UnknownLengthMap): it contains a sequence or map of unknown length";
    assert!(error.to_string().contains(text), "{error}");
    assert!(data.is_empty(), "a partial value was written: {data:?}");

    #[derive(Deserialize, Debug)]
    #[serde(untagged)]
    enum Untagged {
        Number(#[expect(dead_code, reason = "never constructed")] u8),
    }
    let name = std::any::type_name::<Untagged>();
    let text = format!(
        "decode {name}: the type needs a self-describing format (because of serde's untagged, \
         tag or flatten), at byte 0 of 1"
    );
    assert_error(decode::<Untagged>(&[1, 1]), ErrorKind::Unsupported, &text);
}

/// Asserts that `describe` prints `x` the same way as `Debug` does. This does not hold for `Bytes`.
#[track_caller]
fn assert_described_like_debug<T: Serialize + DeserializeOwned + Debug>(x: T) {
    assert_eq!(describe::<T>(&encode(&x).unwrap()), format!("{x:?}"));
}

#[test]
fn descriptions_include_field_names() {
    assert_described_like_debug((1u8, -70_000i64, 1u128 << 100, 0.5f32, -1.5, 'x', true, ()));
    assert_described_like_debug((
        "two \"words\"".to_string(),
        None::<u8>,
        Some(Some(3)),
        (1, 2),
    ));
    assert_described_like_debug(vec![
        Op::Nothing,
        Op::Get("k".into()),
        Op::Append("k".into(), "v".into()),
    ]);
    assert_described_like_debug(Op::Put {
        key: "k".into(),
        value: Some(Box::new(Op::Nothing)),
    });
    assert_described_like_debug(BTreeMap::from([
        ("a".to_string(), vec![1, 2]),
        ("b".to_string(), vec![]),
    ]));
    assert_described_like_debug((Unit, Newtype(-3), NonZeroU32::MIN));
    #[derive(Serialize, Deserialize, Debug)]
    struct EmptyReply {}
    assert_described_like_debug(Some(EmptyReply {}));
    assert_eq!(
        describe::<(&'static str, u8)>(&encode(&("OK", 7u8)).unwrap()),
        r#"("OK", 7)"#
    );
    let entry = encode(&LogEntry {
        term: 3,
        command: vec![0, b'x'].into(),
    })
    .unwrap();
    assert_eq!(
        describe::<LogEntry>(&entry),
        r#"LogEntry { term: 3, command: 2 bytes "\x00x" }"#
    );
}

#[test]
fn only_descriptions_of_invalid_values_end_with_an_ellipsis() {
    let bytes = encode(&vec![Op::Get("key".into()), Op::Get("another".into())]).unwrap();
    assert_eq!(describe::<Vec<Op>>(&bytes[..7]), r#"[Get("key"), ..."#);
    assert_eq!(describe::<Vec<Op>>(&[]), "[...");
    assert_eq!(describe::<bool>(&[1, 7]), "...", "7 is not a bool");
    assert_eq!(
        describe::<bool>(&[1, 1, 1]),
        "true...",
        "bytes are left over"
    );
    let long = describe::<String>(&encode(&"é".repeat(5000)).unwrap());
    assert_eq!(long, format!("{:?}", "é".repeat(5000)));
}

#[test]
fn bytes_clones_share_memory_and_debug_output_is_truncated() {
    let bytes = Bytes::from(vec![b'x'; 1000]);
    let clone = bytes.clone();
    assert_eq!(bytes, clone);
    assert_eq!(bytes.as_ptr(), clone.as_ptr(), "a clone must not copy");
    assert_eq!(bytes.as_ref(), &[b'x'; 1000]);
    assert_eq!(format!("{bytes:?}"), "Bytes(1000, \"xxxxxxxxxxxxxxxx...\")");
    assert_eq!(
        format!("{:?}", Bytes::from(&b"k\0\xff"[..])),
        "Bytes(3, \"k\\x00\\xff\")"
    );
    assert_eq!(format!("{:?}", Bytes::default()), "Bytes(0, \"\")");
    assert_eq!(HashMap::from([(bytes, 1)])[&clone], 1);
}
