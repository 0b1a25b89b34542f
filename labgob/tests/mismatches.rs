//! Tests that a value comes back equal or causes an error, whichever type reads it.
//!
//! This is a binary of its own, because [`labgob::track_types`] affects the whole process.
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows unwrap in tests, but not in the functions that they call"
)]

#[path = "mismatches/generated_types.rs"]
mod generated_types;

use labgob::{Bytes, ErrorKind, LabDecoder, LabEncoder, TypedBytes, decode, describe, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::any::type_name;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

fn track_types() {
    labgob::track_types(labgob::TrackingOptions::default());
}

#[track_caller]
fn assert_mismatch<W: Serialize, R: DeserializeOwned + Debug>(value: W, fix: &str) {
    let error = TypedBytes::encode(&value)
        .unwrap()
        .decode::<R>()
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Mismatch, "{error}");
    let start = format!(
        "labgob cannot decode {}: the bytes were encoded from {}\n",
        type_name::<R>(),
        type_name::<W>()
    );
    let text = error.to_string();
    assert!(text.starts_with(&start) && text.contains(fix), "{error}");
}

#[track_caller]
fn assert_reads_as<R: DeserializeOwned + Debug + PartialEq>(value: impl Serialize, expected: R) {
    assert_eq!(
        TypedBytes::encode(&value).unwrap().decode::<R>().unwrap(),
        expected
    );
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct State {
    term: u64,
    vote: u64,
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Reordered {
    vote: u64,
    term: u64,
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
struct Aliased {
    #[serde(alias = "epoch", alias = "view")]
    term: u64,
    vote: u64,
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
enum SkipsFirst {
    #[serde(skip)]
    #[expect(dead_code, reason = "it only shifts the others")]
    Local,
    Get,
    Put,
}

#[derive(Serialize, Deserialize, Debug, PartialEq)]
enum AliasedOp {
    #[serde(alias = "Read")]
    Get,
    Put {
        #[serde(alias = "k")]
        key: String,
        value: Vec<Aliased>,
    },
    #[serde(skip)]
    #[expect(dead_code, reason = "it shifts nothing")]
    Local,
}

#[test]
fn a_mismatch_names_both_types_and_the_fix() {
    assert_mismatch::<_, u64>(7, "7u64");
    assert_mismatch::<_, i64>(7_usize, "same integer type");
    assert_mismatch::<_, usize>(-1_i64, "same integer type");
    assert_mismatch::<_, usize>(None::<usize>, "the same type");
    assert_mismatch::<_, Reordered>(State { term: 7, vote: 2 }, "same order");
    assert_mismatch::<_, Aliased>(Reordered { term: 7, vote: 2 }, "same order");
    assert_mismatch::<_, SkipsFirst>(SkipsFirst::Get, "#[serde(skip)] last");
    assert_mismatch::<_, SkipsFirst>(SkipsFirst::Put, "#[serde(skip)] last");
}

#[test]
fn compatible_types_keep_working() {
    let state = || State { term: 7, vote: 300 };
    let reordered = || Reordered { vote: 1, term: 2 };
    assert_reads_as(0, 0_u64);
    assert_reads_as(-70_000, -70_000_i64);
    assert_reads_as(&[1_u8, 255][..], Bytes::from(vec![1, 255]));
    assert_reads_as((&7_u8, &300_u16), state());
    assert_reads_as(state(), Aliased { term: 7, vote: 300 });
    assert_reads_as(BTreeMap::from([(1, "a")]), vec![(1, "a".to_string())]);
    assert_reads_as(vec![Arc::new(state())], vec![Arc::new(state())]);
    assert_reads_as(AliasedOp::Get, AliasedOp::Get);
    // Both orders occur on both sides, and one struct is written as a tuple.
    assert_reads_as((state(), reordered()), Box::new((state(), reordered())));
    assert_reads_as((state(), (1_u8, 2_u8)), (state(), reordered()));
}

#[test]
fn a_decoder_reads_from_whatever_the_persister_returns() {
    fn read_generically<R: std::io::Read>(reader: R) -> u64 {
        LabDecoder::<R>::new(reader).decode_next().unwrap()
    }
    let state = [encode(&1001_u64).unwrap(), encode(&1002_u64).unwrap()].concat();
    let snapshot = Bytes::from(state.clone());
    let mut from_state = LabDecoder::new(&state);
    let mut from_snapshot = LabDecoder::new(&snapshot);
    for expected in [Some(1001_u64), Some(1002), None] {
        assert_eq!(from_state.decode_next_or_end().unwrap(), expected);
        assert_eq!(from_snapshot.decode_next_or_end().unwrap(), expected);
    }
    assert_eq!(read_generically(&state[..]), 1001);
    assert_eq!(LabDecoder::new(state).decode_next::<u64>().unwrap(), 1001);
}

#[test]
fn aliases_do_not_shift_the_names_of_fields_or_variants() {
    let entry = || Aliased { term: 1, vote: 2 };
    let put = AliasedOp::Put {
        key: "x".to_string(),
        value: vec![entry()],
    };
    let bytes = encode(&put).unwrap();
    assert_eq!(describe::<AliasedOp>(&bytes), format!("{put:?}"));
    // A recording keeps only the start of a long message.
    assert_eq!(
        describe::<AliasedOp>(&bytes[..bytes.len() - 1]),
        r#"Put { key: "x", value: [Aliased { term: 1, vote: ..."#
    );
    let fields = labgob::outline::<Aliased>(&encode(&entry()).unwrap()).fields;
    assert_eq!(
        Vec::from_iter(fields.iter().map(|field| field.name)),
        ["term", "vote"]
    );
}

#[test]
fn a_tracked_command_is_checked_wherever_its_bytes_go() {
    track_types();
    let copy = Bytes::from(encode(&("a tracked command", -5)).unwrap());
    let error = decode::<(String, u64)>(&copy).unwrap_err();
    assert!(
        error.to_string().contains("encoded from (&str, i32)"),
        "{error}"
    );
    assert_eq!(decode::<(String, i64)>(&copy).unwrap().1, -5);

    // Either writer may be the one.
    encode(&("a tracked command", 9_u8)).unwrap();
    assert_eq!(decode::<(String, u64)>(&copy).unwrap().1, 9);
    assert_eq!(decode::<(String, i64)>(&copy).unwrap().1, -5);
}

#[test]
fn a_tracked_stream_tells_equal_bytes_apart_by_their_place() {
    track_types();
    let mut state = Vec::new();
    let mut encoder = LabEncoder::new(&mut state);
    // These two values have the same bytes.
    encoder.encode(&77_u64).unwrap();
    encoder.encode(&-39_i64).unwrap();
    encoder.encode("the log").unwrap();
    let state = Bytes::from(state);

    let mut decoder = LabDecoder::new(&state);
    assert_eq!(decoder.decode_next::<u64>().unwrap(), 77);
    assert_eq!(
        decoder.decode_next::<u64>().unwrap_err().kind(),
        ErrorKind::Mismatch
    );
    assert_eq!(decoder.decode_next::<String>().unwrap(), "the log");

    // A reader may start in the middle of a stream, and streams may be joined.
    assert_eq!(
        LabDecoder::new(&state[2..]).decode_next::<i64>().unwrap(),
        -39
    );
    let joined = encode(&77_u64).unwrap().repeat(2);
    let mut decoder = LabDecoder::new(Bytes::from(joined));
    assert_eq!(decoder.decode_next::<(u64,)>().unwrap(), (77,));
    assert_eq!(decoder.decode_next::<u64>().unwrap(), 77);
}
