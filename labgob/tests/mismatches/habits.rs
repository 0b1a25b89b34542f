//! Pairs of types with which solutions write and read their state. labgob must report the mistakes
//! among them, and accept the others.
#![allow(dead_code, reason = "the tests check only whether a value is accepted")]

use super::{Aliased, Reordered, SkipsFirst, State};
use labgob::{Bytes, TypedBytes};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

#[derive(Serialize, Deserialize, Clone)]
struct Entry {
    term: u64,
    command: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
struct Log {
    base: u64,
    entries: Vec<Entry>,
}

#[derive(Serialize)]
struct SavedRef<'a> {
    term: u64,
    vote: Option<usize>,
    log: &'a [Entry],
}

#[derive(Deserialize)]
struct Saved {
    term: u64,
    vote: Option<usize>,
    log: Vec<Entry>,
}

#[derive(Deserialize)]
struct SavedSwapped {
    vote: Option<usize>,
    term: u64,
    log: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct Reply<Outcome, Term = u64> {
    term: Term,
    outcome: Outcome,
}

#[derive(Serialize)]
struct Term(u64);

#[derive(Serialize)]
enum Op {
    Get,
    Put,
}

#[derive(Deserialize)]
enum SwappedOp {
    Put,
    Get,
}

fn log(len: usize) -> Vec<Entry> {
    let command = vec![1, 255];
    vec![Entry { term: 1, command }; len]
}

fn saved(log: &[Entry]) -> SavedRef<'_> {
    let vote = Some(1);
    SavedRef { term: 1, vote, log }
}

/// Returns whether `value` can be read as an `R`.
fn reads_as<R: DeserializeOwned>(value: impl Serialize) -> bool {
    TypedBytes::encode(&value).unwrap().decode::<R>().is_ok()
}

#[test]
fn values_in_another_order_are_rejected() {
    let entries = log(2);
    let state = (Some(1_usize), Log { base: 0, entries }, 1_u64);
    assert!(!reads_as::<(u64, Option<usize>, Log)>(state));
    let state = (0_u64, Some(1_usize), log(1));
    assert!(!reads_as::<(Option<usize>, u64, u64, Vec<Entry>)>(state));
    assert!(!reads_as::<u64>(None::<usize>));
    assert!(!reads_as::<Option<usize>>(0_u64));
    assert!(!reads_as::<Reordered>(State { term: 7, vote: 2 }));
    assert!(!reads_as::<SavedSwapped>(saved(&log(1))));
    assert!(!reads_as::<SkipsFirst>(SkipsFirst::Get));
    assert!(!reads_as::<SwappedOp>(Op::Put));
}

#[test]
fn integers_that_are_signed_on_one_side_are_rejected() {
    assert!(!reads_as::<u64>(7));
    let state = (3_i64, None::<usize>, log(1));
    assert!(!reads_as::<(u64, Option<usize>, Vec<Entry>)>(state));
    assert!(!reads_as::<(u64, usize)>((3_u64, -1_i64)));
    assert!(!reads_as::<(Vec<Entry>, u64)>((log(1), 3_i64)));
    assert!(!reads_as::<(Vec<Entry>, u64)>((log(99), 3_i64)));
    let (term, outcome) = (7_i64, 2_i64);
    assert!(!reads_as::<Reply<u64>>(Reply { term, outcome }));
    assert!(!reads_as::<State>((7, 2)));
}

#[test]
fn the_messages_of_another_rpc_are_rejected() {
    type AppendArgs = (u64, usize, usize, u64, Vec<Entry>, usize);
    assert!(!reads_as::<AppendArgs>((1_u64, 0_usize, 0_usize, 0_u64)));
    let (term, outcome) = (1_u64, true);
    assert!(!reads_as::<Reply<u64>>(Reply { term, outcome }));
}

#[test]
fn integers_that_keep_their_value_are_accepted() {
    assert!(reads_as::<u64>(70_000_u32));
    assert!(reads_as::<i64>(-70_000));
    assert!(reads_as::<u64>(0));
    assert!(reads_as::<(u64, Option<usize>)>((0, None::<i32>)));
    assert!(reads_as::<u8>(5_i8));
}

#[test]
fn other_containers_for_the_same_contents_are_accepted() {
    assert!(reads_as::<Vec<Entry>>(&log(99)[..]));
    assert!(reads_as::<(String, u64)>(("hi", 1_u8)));
    assert!(reads_as::<(Bytes, u8)>((vec![255_u8; 500], 1_u8)));
    assert!(reads_as::<(Vec<u8>, bool)>((
        Bytes::from(vec![255; 5]),
        true
    )));
    assert!(reads_as::<State>((&7_u8, &300_u16)));
    assert!(reads_as::<(u64, u64)>(State { term: 1, vote: 2 }));
    assert!(reads_as::<Aliased>(State { term: 1, vote: 2 }));
    assert!(reads_as::<Saved>(saved(&log(3))));
    assert!(reads_as::<Vec<(i32, String)>>(BTreeMap::from([(1, "a")])));
    let table = HashMap::from([(1_u64, "a")]);
    assert!(reads_as::<(HashMap<u64, String>, u64)>((&table, 3_usize)));
    let pointers = (Arc::new(VecDeque::from([1_u64])), Box::new(true));
    assert!(reads_as::<(Vec<u64>, bool)>(pointers));
    assert!(reads_as::<(u64, bool)>((Term(4), true)));
    assert!(reads_as::<(u8, u8)>([1_u8, 2]));
}
