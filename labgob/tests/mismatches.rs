//! Tests that a value comes back equal or causes an error, whichever type reads it.
//!
//! This is a binary of its own, because [`labgob::track_types`] affects the whole process.
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows unwrap in tests, but not in the functions that they call"
)]

#[path = "mismatches/generated_types.rs"]
mod generated_types;
#[path = "mismatches/habits.rs"]
mod habits;

use labgob::{Bytes, ErrorKind, LabDecoder, LabEncoder, TypedBytes, decode, describe, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::any::type_name;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

fn track_types() {
    labgob::track_types(labgob::TrackingOptions {
        // Like the harness, check only the calls in certain files.
        is_checked: |caller| caller.file() == file!(),
        ..Default::default()
    });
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
fn a_name_is_compared_only_with_the_name_of_the_same_bytes() {
    #[derive(Serialize, Deserialize, Debug, PartialEq)]
    enum Op {
        Noop,
    }
    #[derive(Serialize)]
    enum EntryRef<'a> {
        Cmd(&'a Op),
    }
    #[derive(Deserialize, Debug, PartialEq)]
    enum Entry {
        Command(Op),
        Noop,
    }
    assert_reads_as(EntryRef::Cmd(&Op::Noop), Entry::Command(Op::Noop));

    let state = || State { term: 3, vote: 6 };
    let reordered = Reordered { vote: 5, term: 2 };
    assert_reads_as((reordered, state()), ((5_u64, 2_u64), state()));

    // Both structs start at the same byte.
    #[derive(Serialize)]
    struct Outer {
        vote: (u64, u64),
        term: u64,
    }
    assert_reads_as(
        Outer {
            vote: (3, 6),
            term: 1,
        },
        (state(), 1_u64),
    );
}

#[test]
fn a_move_is_noticed_among_types_with_similar_names() {
    mod writer {
        #[derive(serde::Serialize)]
        pub struct Put {
            pub term: u64,
            pub vote: u64,
        }
        #[derive(serde::Serialize)]
        pub enum Op {
            Get,
            Put { id: u64, args: Put },
        }
    }
    #[derive(Deserialize, Debug)]
    #[expect(dead_code, reason = "decoding it fails")]
    enum Op {
        Get,
        Put { id: u64, args: Reordered },
    }
    #[derive(Deserialize, Debug)]
    enum Swapped {
        Put,
        Get,
    }
    let args = writer::Put { term: 1, vote: 2 };
    assert_mismatch::<_, Vec<Op>>(vec![writer::Op::Put { id: 1, args }], "same order");
    assert_mismatch::<_, (Op, Swapped)>((writer::Op::Get, AliasedOp::Get), "same order");

    // Each order occurs on both sides, but not in the same place.
    let both = (State { term: 1, vote: 2 }, Reordered { vote: 3, term: 4 });
    assert_mismatch::<_, (Reordered, State)>(both, "same order");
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
fn decode_is_checked_when_it_is_passed_as_a_value() {
    track_types();
    let bytes = encode(&70_001_i64).unwrap();
    let pointer: fn(&[u8]) -> Result<u64, labgob::Error> = decode;
    let [mapped] = [&bytes[..]].map(decode::<u64>);
    let [in_stream] = [&mut LabDecoder::new(&bytes)].map(LabDecoder::decode_next);
    for result in [pointer(&bytes), mapped, in_stream] {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::Mismatch);
    }
}

#[test]
fn a_tracked_stream_is_checked_but_may_be_cut_and_continued() {
    track_types();
    let mut state = Vec::new();
    let mut encoder = LabEncoder::new(&mut state);
    encoder.encode("a header").unwrap();
    encoder.encode(&-39_i64).unwrap();
    let read_number = |state: &[u8]| {
        let mut decoder = LabDecoder::new(state);
        decoder.decode_next::<String>().unwrap();
        decoder.decode_next::<u64>()
    };
    assert_eq!(read_number(&state).unwrap_err().kind(), ErrorKind::Mismatch);

    // The new number has the same bytes as the one that it replaces.
    state.truncate(state.len() - 2);
    LabEncoder::new(&mut state).encode(&77_u64).unwrap();
    assert_eq!(read_number(&state).unwrap(), 77);
}

#[test]
fn an_error_that_was_discarded_is_described_later() {
    #[derive(Deserialize, Debug)]
    struct Header(#[expect(dead_code, reason = "decoding it fails")] i32);

    track_types();
    let notes_about_header = |failure: &str| {
        let notes = labgob::describe_refusals(failure);
        notes.matches(type_name::<Header>()).count()
    };
    // An empty state and the end of a stream are no mistakes.
    let state = encode(&80_001_u64).unwrap();
    let mut decoder = LabDecoder::new(&state);
    decoder.decode_next::<u64>().unwrap();
    decoder.decode_next::<Header>().unwrap_err();
    decode::<Header>(&[]).unwrap_err();
    assert_eq!(notes_about_header(""), 0);

    let line = line!() + 1;
    let errors = [(); 3].map(|()| decode::<Header>(&state).unwrap_err());
    let note = format!("  note: earlier, {}\n  at {}:{line}\n", errors[0], file!());
    assert!(labgob::describe_refusals("bad snapshot").contains(&note));
    assert_eq!(notes_about_header("bad snapshot"), 1);
    assert_eq!(notes_about_header(&format!("panic: {:?}", errors[0])), 0);
}
