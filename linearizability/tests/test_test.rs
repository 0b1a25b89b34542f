//! Tests of the checker: histories with a known verdict, agreement with a checker that tries every order, time limits,
//! and malformed histories.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows it in tests; this is for their helpers"
)]

#[path = "test_test/brute_force.rs"]
mod brute_force;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::panic::catch_unwind;
use std::thread::sleep;
use std::time::{Duration, Instant};

use linearizability::{
    CasInput, CasModel, CasOutput, CheckResult, Event, Kind, KvInput, KvModel, KvOp, KvOutput,
    Model, Operation, RegisterInput, RegisterModel, check_events, check_events_timeout,
    check_operations, check_operations_timeout,
};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

type KvOperation = Operation<KvInput, KvOutput>;
type KvEvent = Event<KvInput, KvOutput>;
type RegisterOperation = Operation<RegisterInput, u64>;

/// Far more time than any check here needs. Only a check that would never end reaches this limit.
const LONG: Duration = Duration::from_secs(60);

fn kv(op: KvOp, key: &str, value: &str, call: i64, output: &str, ret: i64) -> KvOperation {
    let input = KvInput {
        op,
        key: key.into(),
        value: value.into(),
    };
    Operation {
        input,
        call,
        output: KvOutput {
            value: output.into(),
        },
        ret,
    }
}

fn get(key: &str, output: &str, call: i64, ret: i64) -> KvOperation {
    kv(KvOp::Get, key, "", call, output, ret)
}

fn put(key: &str, value: &str, call: i64, ret: i64) -> KvOperation {
    kv(KvOp::Put, key, value, call, "", ret)
}

fn append(key: &str, value: &str, call: i64, ret: i64) -> KvOperation {
    kv(KvOp::Append, key, value, call, "", ret)
}

fn read(output: u64, call: i64, ret: i64) -> RegisterOperation {
    Operation {
        input: RegisterInput::Read,
        call,
        output,
        ret,
    }
}

fn write(value: u64, call: i64, ret: i64) -> RegisterOperation {
    Operation {
        input: RegisterInput::Write(value),
        call,
        output: 0,
        ret,
    }
}

/// The history as events, sorted by time. At equal times calls come first, since intervals are closed.
fn events_of<I: Clone, O: Clone>(history: &[Operation<I, O>]) -> Vec<Event<I, O>> {
    let mut events = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        // Ids may be in any order and of any size.
        let id = (index as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        events.push((
            operation.call,
            0,
            Event::Call {
                id,
                input: operation.input.clone(),
            },
        ));
        events.push((
            operation.ret,
            1,
            Event::Return {
                id,
                output: operation.output.clone(),
            },
        ));
    }
    events.sort_by_key(|&(time, rank, _)| (time, rank));
    events.into_iter().map(|(_, _, event)| event).collect()
}

/// Asserts that all four functions give this verdict, in whatever order the operations are listed.
#[track_caller]
fn assert_verdict<M>(model: &M, history: &[Operation<M::Input, M::Output>], legal: bool, what: &str)
where
    M: Model<Input: Clone + Debug, Output: Clone + Debug>,
{
    let expected = if legal {
        CheckResult::Ok
    } else {
        CheckResult::Illegal
    };
    let events = events_of(history);
    let reversed: Vec<_> = history.iter().rev().cloned().collect();
    assert_eq!(
        check_operations(model, history),
        legal,
        "{what}: {history:#?}"
    );
    assert_eq!(
        check_operations(model, &reversed),
        legal,
        "{what}, reversed: {history:#?}"
    );
    assert_eq!(
        check_operations_timeout(model, history, LONG),
        expected,
        "{what}: {history:#?}"
    );
    assert_eq!(check_events(model, &events), legal, "{what}: {events:#?}");
    assert_eq!(
        check_events_timeout(model, &events, LONG),
        expected,
        "{what}: {events:#?}"
    );
}

fn cas(
    expected: u64,
    new: u64,
    output: CasOutput,
    call: i64,
    ret: i64,
) -> Operation<CasInput, CasOutput> {
    Operation {
        input: CasInput::CompareAndSet { expected, new },
        call,
        output,
        ret,
    }
}

#[test]
fn keys_are_independent() {
    let both = [
        put("x", "a", 0, 1),
        put("y", "b", 2, 3),
        get("x", "a", 4, 5),
        get("y", "b", 6, 7),
    ];
    assert_verdict(&KvModel, &both, true, "two keys");
    let crossed = [
        put("x", "a", 0, 1),
        put("y", "b", 2, 3),
        get("x", "b", 4, 5),
        get("y", "a", 6, 7),
    ];
    assert_verdict(&KvModel, &crossed, false, "two keys, answers exchanged");
    for bad in ["a", "b", "c", "d", "e"] {
        let keys = ["a", "b", "c", "d", "e"];
        let history: Vec<_> = keys
            .iter()
            .flat_map(|&key| {
                [
                    put(key, bad, 0, 1),
                    get(key, if key == bad { "" } else { bad }, 2, 3),
                ]
            })
            .collect();
        assert_verdict(
            &KvModel,
            &history,
            false,
            &format!("only key {bad} is wrong"),
        );
    }
}

#[test]
fn key_value_parts_have_one_key_each() {
    let history = [
        put("x", "a", 0, 1),
        put("y", "b", 2, 3),
        get("x", "a", 4, 5),
    ];
    assert_eq!(
        KvModel.partition(&history),
        [vec![&history[0], &history[2]], vec![&history[1]]]
    );
    let events = events_of(&history);
    let of_x = [0, 1, 4, 5].map(|index| &events[index]);
    assert_eq!(
        KvModel.partition_event(&events),
        [of_x.to_vec(), vec![&events[2], &events[3]]]
    );
}

#[test]
fn intervals_are_closed() {
    let touching = [put("x", "a", 0, 10), get("x", "", 10, 20)];
    assert_verdict(
        &KvModel,
        &touching,
        true,
        "a get called when the put returns may miss it",
    );
    let apart = [put("x", "a", 0, 10), get("x", "", 11, 20)];
    assert_verdict(
        &KvModel,
        &apart,
        false,
        "a get called after the put returned may not",
    );
    let instant = [
        get("x", "ab", 5, 5),
        append("x", "b", 5, 5),
        append("x", "a", 5, 5),
    ];
    assert_verdict(&KvModel, &instant, true, "all at one instant, in any order");
    let chain = [write(1, 0, 1), write(2, 1, 2), read(1, 2, 3)];
    assert_verdict(
        &RegisterModel,
        &chain,
        true,
        "the second write may come first, though barely",
    );
    let broken_chain = [
        write(1, 0, 1),
        write(2, 2, 3),
        read(1, 3, 4),
        read(2, 5, 6),
        read(1, 6, 7),
    ];
    assert_verdict(
        &RegisterModel,
        &broken_chain,
        false,
        "nothing writes the first value again",
    );
    let extremes = [
        write(1, i64::MIN, i64::MAX),
        read(0, i64::MIN, 0),
        read(1, 0, i64::MAX),
    ];
    assert_verdict(&RegisterModel, &extremes, true, "any time will do");
}

#[test]
fn operation_that_never_returned() {
    let forever = |seen: &str| {
        [
            append("x", "a", 5, i64::MAX),
            get("x", "", 10, 11),
            get("x", seen, 20, 21),
        ]
    };
    assert_verdict(&KvModel, &forever("a"), true, "took effect late");
    assert_verdict(
        &KvModel,
        &forever(""),
        true,
        "took effect after everything that was seen",
    );
    assert_verdict(&KvModel, &forever("aa"), false, "took effect twice");
}

/// The whole key/value store. Unlike the state of the model under test, it holds all keys.
type Store = BTreeMap<String, String>;

/// Applies an input and returns the right output.
fn run_store(store: &mut Store, input: &KvInput) -> String {
    match input.op {
        KvOp::Get => return store.get(&input.key).cloned().unwrap_or_default(),
        KvOp::Put => _ = store.insert(input.key.clone(), input.value.clone()),
        KvOp::Append => store
            .entry(input.key.clone())
            .or_default()
            .push_str(&input.value),
    }
    String::new()
}

/// The history of a correct server and busy clients. The mix of operations is that of the lab's linearizability tests.
fn lab_history(seed: u64, clients: usize, length: usize, keys: usize) -> Vec<KvOperation> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let mut planned = Vec::new();
    for client in 0..clients {
        let mut now = 0;
        for number in 0..length / clients {
            let op = match rng.random_range(0..1000) {
                0..500 => KvOp::Append,
                500..550 => KvOp::Put,
                _ => KvOp::Get,
            };
            let key = rng.random_range(0..keys).to_string();
            let operation = kv(
                op,
                &key,
                &format!("x {client} {number} y"),
                now,
                "",
                now + rng.random_range(1..1000),
            );
            planned.push((
                rng.random_range(operation.call..=operation.ret),
                operation.clone(),
            ));
            now = operation.ret + rng.random_range(1..10);
        }
    }
    planned.sort_by_key(|&(effect, _)| effect);
    let mut store = Store::new();
    let answer = |(_, operation): (i64, KvOperation)| Operation {
        output: KvOutput {
            value: run_store(&mut store, &operation.input),
        },
        ..operation
    };
    planned.into_iter().map(answer).collect()
}

#[test]
fn long_histories_of_the_lab() {
    for seed in 0..5 {
        let mut history = lab_history(seed, 15, 5_000, 15);
        let began = Instant::now();
        assert!(check_operations(&KvModel, &history), "seed {seed}");
        println!("{} operations: {:?}", history.len(), began.elapsed());
        assert!(check_events(&KvModel, &events_of(&history)), "seed {seed}");

        break_last_get(&mut history);
        assert_eq!(
            check_operations_timeout(&KvModel, &history, LONG),
            CheckResult::Illegal,
            "seed {seed}"
        );
    }
}

fn break_last_get(history: &mut [KvOperation]) {
    let last = history
        .iter_mut()
        .rfind(|operation| operation.output.value.len() > 8)
        .unwrap();
    last.output.value.pop();
}

/// Measures what a check costs, and prints the table in the documentation of the crate:
/// `cargo test -p linearizability --test test_test cost -- --ignored --nocapture`.
#[test]
#[ignore = "it measures"]
fn cost() {
    fn least(check: impl Fn() -> CheckResult, expected: CheckResult) -> Duration {
        let time = |_| {
            let began = Instant::now();
            assert_eq!(check(), expected);
            began.elapsed()
        };
        (0..20).map(time).min().unwrap()
    }
    println!("| history | legal | one wrong get |\n| --- | ---: | ---: |");
    for (clients, operations) in [
        (15, 100),
        (15, 1000),
        (15, 10_000),
        (15, 100_000),
        (1, 5000),
        (5, 5000),
        (20, 5000),
        (50, 5000),
    ] {
        let mut history = lab_history(1, clients, operations, 10);
        let legal = least(
            || check_operations_timeout(&KvModel, &history, LONG),
            CheckResult::Ok,
        );
        break_last_get(&mut history);
        let illegal = least(
            || check_operations_timeout(&KvModel, &history, LONG),
            CheckResult::Illegal,
        );
        println!("| {operations} operations, {clients} clients | {legal:.1?} | {illegal:.1?} |");
    }
    for writes in [4, 8, 12, 16] {
        // Writes that all run at once, and then a compare-and-set that expects a value which none of them wrote.
        let write = |value| Operation {
            input: CasInput::Write(value),
            call: 0,
            output: CasOutput::Written,
            ret: 1,
        };
        let history: Vec<_> = (0..writes)
            .map(write)
            .chain([cas(writes, 0, CasOutput::Set(true), 2, 3)])
            .collect();
        let illegal = least(
            || check_operations_timeout(&CasModel, &history, LONG),
            CheckResult::Illegal,
        );
        println!("| the worst case: {writes} writes at once | | {illegal:.1?} |");
    }
}

/// The key/value store without the optional methods that make the search shorter.
#[derive(Clone, Copy)]
struct Bare;

impl Model for Bare {
    type Input = KvInput;
    type Output = KvOutput;
    type State = <KvModel as Model>::State;

    fn partition<'a>(&self, history: &'a [KvOperation]) -> Vec<Vec<&'a KvOperation>> {
        KvModel.partition(history)
    }

    fn partition_event<'a>(&self, history: &'a [KvEvent]) -> Vec<Vec<&'a KvEvent>> {
        KvModel.partition_event(history)
    }

    fn init(&self) -> Self::State {
        KvModel.init()
    }

    fn step(&self, state: &Self::State, input: &KvInput, output: &KvOutput) -> Option<Self::State> {
        KvModel.step(state, input, output)
    }
}

/// Appends that all overlap, and a get that no order of them explains. Without the optional methods a checker has to try
/// all 20! orders, because each leads to a different state.
fn hard_history(key: &str) -> Vec<KvOperation> {
    let mut history: Vec<_> = ('a'..='t')
        .map(|letter| append(key, &letter.to_string(), 0, 1))
        .collect();
    history.push(get(key, "abcdefghijklmnopqrss", 2, 3));
    history
}

#[test]
fn a_hard_history_ends_with_its_limit() {
    let limit = Duration::from_millis(50);
    for parts in [1, 1000] {
        let history: Vec<_> = (0..parts)
            .flat_map(|key| hard_history(&key.to_string()))
            .collect();
        let began = Instant::now();
        assert_eq!(
            check_operations_timeout(&Bare, &history, limit),
            CheckResult::Unknown
        );
        assert_eq!(
            check_events_timeout(&Bare, &events_of(&history), limit),
            CheckResult::Unknown
        );
        assert!(
            began.elapsed() >= 2 * limit,
            "gave up too soon: {:?}",
            began.elapsed()
        );
        assert!(
            began.elapsed() < Duration::from_secs(5),
            "gave up too late: {:?}",
            began.elapsed()
        );
    }
}

/// Each step takes long, as in a model that replays a transaction. The input is the operation's kind.
struct Slow;

impl Model for Slow {
    type Input = Kind;
    type Output = ();
    type State = ();

    fn kind(&self, input: &Kind, _: &()) -> Kind {
        *input
    }

    fn init(&self) {}

    fn step(&self, _: &(), _: &Kind, _: &()) -> Option<()> {
        sleep(Duration::from_millis(30));
        Some(())
    }
}

#[test]
fn slow_steps_exceed_the_limit_by_one_step() {
    for input in [Kind::Read, Kind::Any] {
        let operation = |call| Operation {
            input,
            call,
            output: (),
            ret: call + 1,
        };
        let history: Vec<_> = (0..100).map(operation).collect();
        let began = Instant::now();
        assert_eq!(
            check_operations_timeout(&Slow, &history, Duration::from_millis(50)),
            CheckResult::Unknown
        );
        assert!(
            began.elapsed() < Duration::from_secs(1),
            "gave up too late: {:?}",
            began.elapsed()
        );
    }
}

#[test]
fn limits_at_the_edges() {
    let (legal, illegal) = ([put("x", "a", 0, 1)], [get("x", "a", 0, 1)]);
    assert_eq!(
        check_operations_timeout(&KvModel, &legal, Duration::ZERO),
        CheckResult::Unknown
    );
    assert_eq!(
        check_operations_timeout(&KvModel, &illegal, Duration::ZERO),
        CheckResult::Unknown
    );
    assert_eq!(
        check_operations_timeout(&KvModel, &[], Duration::ZERO),
        CheckResult::Ok
    );
    assert_eq!(
        check_operations_timeout(&KvModel, &legal, Duration::MAX),
        CheckResult::Ok
    );
    assert_eq!(
        check_operations_timeout(&KvModel, &illegal, Duration::MAX),
        CheckResult::Illegal
    );
}

#[test]
fn an_illegal_part_ends_the_search_of_the_others() {
    let mut history = hard_history("x");
    history.push(get("y", "never put", 0, 1));
    let began = Instant::now();
    assert_eq!(
        check_operations_timeout(&Bare, &history, LONG),
        CheckResult::Illegal
    );
    assert!(
        began.elapsed() < LONG / 2,
        "waited for the hard part: {:?}",
        began.elapsed()
    );
}

#[test]
fn what_can_no_longer_be_read_ends_the_search() {
    let began = Instant::now();
    for part in 0..1000 {
        let history = hard_history(&part.to_string());
        assert_eq!(
            check_operations_timeout(&KvModel, &history, LONG),
            CheckResult::Illegal
        );
    }
    println!("1000 histories in {:?}", began.elapsed());
}

#[test]
fn what_was_seen_before_is_not_tried_again() {
    // Sixteen gets have 16! orders, but only 2^16 subsets.
    let mut history: Vec<_> = (0..16).map(|_| get("x", "", 0, 1)).collect();
    history.push(get("x", "a", 2, 3));
    assert_eq!(
        check_operations_timeout(&Bare, &history, LONG),
        CheckResult::Illegal
    );
}

fn call(id: u64) -> Event<RegisterInput, u64> {
    Event::Call {
        id,
        input: RegisterInput::Read,
    }
}

fn returned(id: u64) -> Event<RegisterInput, u64> {
    Event::Return { id, output: 0 }
}

#[test]
fn malformed_histories_are_refused_by_name() {
    let cases = [
        (
            vec![call(1), returned(1), returned(7)],
            "event 2 returns id 7 before it is called",
        ),
        (
            vec![returned(7), call(7)],
            "event 0 returns id 7 before it is called",
        ),
        (
            vec![call(7), call(7), returned(7), returned(7)],
            "event 1 calls id 7 again",
        ),
        (
            vec![call(7), returned(7), call(7), returned(7)],
            "event 2 calls id 7 again",
        ),
        (
            vec![call(7), returned(7), returned(7)],
            "event 2 returns id 7 again",
        ),
        (
            vec![call(1), call(7), returned(1)],
            "event 1 calls id 7, which never returns",
        ),
    ];
    for (history, complaint) in cases {
        let panic = catch_unwind(|| check_events(&RegisterModel, &history)).unwrap_err();
        assert_eq!(
            *panic.downcast_ref::<String>().unwrap(),
            format!("malformed history: {complaint}")
        );
    }
    let history = [read(0, 3, 4), read(0, 6, 5)];
    let panic = catch_unwind(|| check_operations(&RegisterModel, &history)).unwrap_err();
    let complaint = "malformed history: operation 1 returns at 5, before its call at 6";
    assert_eq!(*panic.downcast_ref::<String>().unwrap(), complaint);
}

/// A register with a wrong partition: it leaves out the returns.
struct Forgetful;

impl Model for Forgetful {
    type Input = RegisterInput;
    type Output = u64;
    type State = u64;

    fn partition_event<'a>(
        &self,
        history: &'a [Event<RegisterInput, u64>],
    ) -> Vec<Vec<&'a Event<RegisterInput, u64>>> {
        vec![
            history
                .iter()
                .filter(|event| matches!(event, Event::Call { .. }))
                .collect(),
        ]
    }

    fn init(&self) -> u64 {
        0
    }

    fn step(&self, state: &u64, _: &RegisterInput, _: &u64) -> Option<u64> {
        Some(*state)
    }
}

#[test]
#[should_panic(expected = "malformed partition_event: event 0 calls id 7, which never returns")]
fn a_partition_that_tears_an_operation_apart_is_named() {
    _ = check_events(&Forgetful, &[call(7), returned(7)]);
}
