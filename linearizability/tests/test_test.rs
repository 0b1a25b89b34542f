//! Tests of the checker, covering histories with a known result, timeouts and malformed histories.
//! `brute_force.rs` compares it with a checker that tries every order.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows unwrap in tests, but not in the functions that they call"
)]

#[path = "test_test/brute_force.rs"]
mod brute_force;
#[path = "test_test/explanations.rs"]
mod explanations;
// These tests need the CPU time of a thread.
#[cfg(unix)]
#[path = "test_test/long_histories.rs"]
mod long_histories;
#[path = "../examples/history/register.rs"]
mod register;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use linearizability::{
    CheckResult, Event, Kind, KvInput, KvModel, KvOp, KvOutput, Model, Operation, check_events,
    check_events_timeout, check_operations, check_operations_timeout, explain_operations,
};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use register::{RegisterInput, RegisterOperation, RegisterOutput, Registers, Request, ValueId};

type KvOperation = Operation<KvInput, KvOutput>;
type KvEvent = Event<KvInput, KvOutput>;
type RegisterEvent = Event<RegisterInput, RegisterOutput>;

/// The model of a register that is initially zero.
const REGISTER: Registers = Registers { initial_value: 0 };

/// A timeout that no check in these tests comes close to, unless the check would never finish.
const GENEROUS_TIMEOUT: Duration = Duration::from_secs(60);

fn kv_operation(
    op: KvOp,
    key: &str,
    value: &str,
    call: i64,
    output: &str,
    ret: i64,
) -> KvOperation {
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
    kv_operation(KvOp::Get, key, "", call, output, ret)
}

fn put(key: &str, value: &str, call: i64, ret: i64) -> KvOperation {
    kv_operation(KvOp::Put, key, value, call, "", ret)
}

fn append(key: &str, value: &str, call: i64, ret: i64) -> KvOperation {
    kv_operation(KvOp::Append, key, value, call, "", ret)
}

/// Addresses a request to the only register that these tests use.
fn to_input(request: Request) -> RegisterInput {
    RegisterInput { key: 0, request }
}

fn read(value: ValueId, call: i64, ret: i64) -> RegisterOperation {
    Operation {
        input: to_input(Request::Read),
        call,
        output: RegisterOutput::Read(value),
        ret,
    }
}

fn write(value: ValueId, call: i64, ret: i64) -> RegisterOperation {
    Operation {
        input: to_input(Request::Write(value)),
        call,
        output: RegisterOutput::Written,
        ret,
    }
}

/// Converts a history to events, sorted by time. At equal times, calls come first, because
/// intervals are closed.
fn to_events<I: Clone, O: Clone>(history: &[Operation<I, O>]) -> Vec<Event<I, O>> {
    let mut events = Vec::new();
    for (index, operation) in history.iter().enumerate() {
        // Scramble the IDs, because the checker must not depend on their order or size.
        let id = (index as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let input = operation.input.clone();
        let output = operation.output.clone();
        events.push((operation.call, Event::Call { id, input }));
        events.push((operation.ret, Event::Return { id, output }));
    }
    events.sort_by_key(|(time, event)| (*time, matches!(event, Event::Return { .. })));
    events.into_iter().map(|(_, event)| event).collect()
}

/// Asserts that all four `check_` functions return the expected result, and that reversing the
/// list of operations makes no difference.
#[track_caller]
fn assert_check_result<M>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    legal: bool,
    case: &str,
) where
    M: Model<Input: Clone + Debug, Output: Clone + Debug>,
{
    let expected = if legal {
        CheckResult::Ok
    } else {
        CheckResult::Illegal
    };
    let events = to_events(history);
    let reversed: Vec<_> = history.iter().rev().cloned().collect();
    assert_eq!(
        check_operations(model, history),
        legal,
        "{case}: {history:#?}"
    );
    assert_eq!(
        check_operations(model, &reversed),
        legal,
        "{case}, reversed: {history:#?}"
    );
    assert_eq!(
        check_operations_timeout(model, history, GENEROUS_TIMEOUT),
        expected,
        "{case}: {history:#?}"
    );
    assert_eq!(check_events(model, &events), legal, "{case}: {events:#?}");
    assert_eq!(
        check_events_timeout(model, &events, GENEROUS_TIMEOUT),
        expected,
        "{case}: {events:#?}"
    );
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
    let events = to_events(&history);
    let events_on_x = [0, 1, 4, 5].map(|index| &events[index]);
    assert_eq!(
        KvModel.partition_event(&events),
        [events_on_x.to_vec(), vec![&events[2], &events[3]]]
    );
}

#[test]
fn intervals_are_closed() {
    let touching = [put("x", "a", 0, 10), get("x", "", 10, 20)];
    assert_check_result(
        &KvModel,
        &touching,
        true,
        "a get called when the put returns may miss it",
    );
    let apart = [put("x", "a", 0, 10), get("x", "", 11, 20)];
    assert_check_result(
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
    assert_check_result(&KvModel, &instant, true, "all at one instant, in any order");
    let chain = [write(1, 0, 1), write(2, 1, 2), read(1, 2, 3)];
    assert_check_result(
        &REGISTER,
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
    assert_check_result(
        &REGISTER,
        &broken_chain,
        false,
        "nothing writes the first value again",
    );
    let extremes = [
        write(1, i64::MIN, i64::MAX),
        read(0, i64::MIN, 0),
        read(1, 0, i64::MAX),
    ];
    assert_check_result(&REGISTER, &extremes, true, "extreme times are allowed");
}

#[test]
fn a_pending_operation_takes_effect_at_most_once() {
    let forever = |seen: &str| {
        [
            append("x", "a", 5, i64::MAX),
            get("x", "", 10, 11),
            get("x", seen, 20, 21),
        ]
    };
    assert_check_result(&KvModel, &forever("a"), true, "took effect late");
    assert_check_result(&KvModel, &forever(""), true, "took effect after both gets");
    assert_check_result(&KvModel, &forever("aa"), false, "took effect twice");
}

/// A simple key/value store that the tests use to compute correct outputs. It holds all keys,
/// whereas the state of `KvModel` holds the value of one key.
type ReferenceStore = BTreeMap<String, String>;

/// Applies an input to the store and returns the correct output.
fn apply_to_store(store: &mut ReferenceStore, input: &KvInput) -> String {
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

/// Generates a linearizable history of `length` operations from clients that are always busy. The
/// mix of operations matches the lab's linearizability tests.
fn random_kv_history(seed: u64, clients: usize, length: usize, keys: usize) -> Vec<KvOperation> {
    let rng = &mut StdRng::seed_from_u64(seed);
    // Each operation is paired with the instant at which it takes effect.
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
            let operation = kv_operation(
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
    let mut store = ReferenceStore::new();
    let mut history = Vec::new();
    for (_, mut operation) in planned {
        operation.output.value = apply_to_store(&mut store, &operation.input);
        history.push(operation);
    }
    history
}

#[test]
fn long_kv_histories_are_checked_correctly() {
    for seed in 0..5 {
        let mut history = random_kv_history(seed, 15, 5_000, 15);
        let started = Instant::now();
        assert!(check_operations(&KvModel, &history), "seed {seed}");
        println!("{} operations: {:?}", history.len(), started.elapsed());
        assert!(check_events(&KvModel, &to_events(&history)), "seed {seed}");

        // Make the history illegal, by truncating the output of the last get of a long value.
        let is_long = |get: &&mut KvOperation| get.output.value.len() > 8;
        history
            .iter_mut()
            .rfind(is_long)
            .unwrap()
            .output
            .value
            .pop();
        assert_eq!(
            check_operations_timeout(&KvModel, &history, GENEROUS_TIMEOUT),
            CheckResult::Illegal,
            "seed {seed}"
        );
    }
}

/// A model that behaves like `KvModel`, but omits the optional methods that speed up the search:
/// `kind`, `leads_to` and `brings`.
#[derive(Clone, Copy)]
struct UnoptimizedKvModel;

impl Model for UnoptimizedKvModel {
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

/// Returns 20 overlapping appends followed by a get that no order of them explains. Without
/// lookahead, the checker must try all 20! orders, because each produces a different state.
fn history_that_needs_exponential_search(key: &str) -> Vec<KvOperation> {
    let mut history: Vec<_> = ('a'..='t')
        .map(|letter| append(key, &letter.to_string(), 0, 1))
        .collect();
    history.push(get(key, "abcdefghijklmnopqrss", 2, 3));
    history
}

#[test]
fn a_hard_history_times_out() {
    let limit = Duration::from_millis(50);
    for parts in [1, 1000] {
        let history: Vec<_> = (0..parts)
            .flat_map(|key| history_that_needs_exponential_search(&key.to_string()))
            .collect();
        let started = Instant::now();
        assert_eq!(
            check_operations_timeout(&UnoptimizedKvModel, &history, limit),
            CheckResult::Unknown
        );
        assert_eq!(
            check_events_timeout(&UnoptimizedKvModel, &to_events(&history), limit),
            CheckResult::Unknown
        );
        assert!(
            started.elapsed() >= 2 * limit,
            "gave up too soon: {:?}",
            started.elapsed()
        );
        // With a separate limit for each of 1000 parts, the two checks would take 100 s.
        assert!(
            started.elapsed() < Duration::from_secs(30),
            "gave up too late: {:?}",
            started.elapsed()
        );
    }
}

/// A model with slow steps, like one that replays a transaction. Each step sleeps for 30 ms. An
/// operation's input is the [`Kind`] that the model reports for it.
#[derive(Default)]
struct SlowModel {
    steps: AtomicUsize,
}

impl Model for SlowModel {
    type Input = Kind;
    type Output = ();
    type State = ();

    fn kind(&self, input: &Kind, _: &()) -> Kind {
        *input
    }

    fn init(&self) {}

    fn step(&self, _: &(), _: &Kind, _: &()) -> Option<()> {
        self.steps.fetch_add(1, Ordering::Relaxed);
        sleep(Duration::from_millis(30));
        Some(())
    }
}

#[test]
fn the_timeout_is_checked_at_every_model_step() {
    for input in [Kind::Read, Kind::Any] {
        let operation = |call| Operation {
            input,
            call,
            output: (),
            ret: call + 1,
        };
        let history: Vec<_> = (0..100).map(operation).collect();
        let model = SlowModel::default();
        assert_eq!(
            check_operations_timeout(&model, &history, Duration::from_millis(50)),
            CheckResult::Unknown
        );
        let steps = model.steps.into_inner();
        assert!(steps <= 2, "gave up only after {steps} steps");
    }
}

#[test]
fn zero_and_maximum_timeouts_work() {
    let legal = [put("x", "a", 0, 1)];
    let illegal = [get("x", "a", 0, 1)];
    for (history, timeout, expected) in [
        (&legal[..], Duration::ZERO, CheckResult::Unknown),
        (&illegal, Duration::ZERO, CheckResult::Unknown),
        (&[], Duration::ZERO, CheckResult::Ok),
        (&legal, Duration::MAX, CheckResult::Ok),
        (&illegal, Duration::MAX, CheckResult::Illegal),
    ] {
        let result = check_operations_timeout(&KvModel, history, timeout);
        assert_eq!(result, expected, "{timeout:?} for {history:?}");
    }
}

#[test]
fn an_illegal_part_ends_the_search_of_the_others() {
    let mut history = history_that_needs_exponential_search("x");
    history.push(get("y", "never put", 0, 1));
    let started = Instant::now();
    assert_eq!(
        check_operations_timeout(&UnoptimizedKvModel, &history, GENEROUS_TIMEOUT),
        CheckResult::Illegal
    );
    assert!(
        started.elapsed() < GENEROUS_TIMEOUT / 2,
        "waited for the hard part: {:?}",
        started.elapsed()
    );
}

#[test]
fn a_hard_part_does_not_starve_the_explanation_of_another() {
    let mut history = history_that_needs_exponential_search("x");
    history.extend([put("y", "a", 0, 1), get("y", "never put", 2, 3)]);
    let explanation = explain_operations(&UnoptimizedKvModel, &history, Duration::from_secs(1));
    assert_eq!(explanation.result, CheckResult::Illegal);
    assert_eq!(explanation.violations[0].order, [21]);
    assert_eq!(explanation.violations[0].refused, [22]);
}

#[test]
fn more_than_64_operations_can_overlap() {
    // The appends are required if they return before the get, and otherwise optional.
    for ret in [1, i64::MAX] {
        let values: Vec<_> = (0..150).map(|number| format!("{number},")).collect();
        let mut history: Vec<_> = values
            .iter()
            .map(|value| append("x", value, 0, ret))
            .collect();
        let reversed: String = values.into_iter().rev().collect();
        history.push(get("x", &reversed, 2, 3));
        assert_check_result(&KvModel, &history, true, "the appends ran in reverse");
        history.push(get("x", "0,", 4, 5));
        assert_check_result(&KvModel, &history, false, "the value shrank");
    }
}

#[test]
fn lookahead_prunes_impossible_reads() {
    let started = Instant::now();
    for part in 0..1000 {
        let history = history_that_needs_exponential_search(&part.to_string());
        assert_eq!(
            check_operations_timeout(&KvModel, &history, GENEROUS_TIMEOUT),
            CheckResult::Illegal
        );
    }
    println!("1000 histories in {:?}", started.elapsed());
}

#[test]
fn visited_configurations_are_not_searched_again() {
    // Sixteen gets have 16! orders, but only 2^16 subsets.
    let mut history: Vec<_> = (0..16).map(|_| get("x", "", 0, 1)).collect();
    history.push(get("x", "a", 2, 3));
    assert_eq!(
        check_operations_timeout(&UnoptimizedKvModel, &history, GENEROUS_TIMEOUT),
        CheckResult::Illegal
    );
}

fn call_event(id: u64) -> RegisterEvent {
    Event::Call {
        id,
        input: to_input(Request::Read),
    }
}

fn return_event(id: u64) -> RegisterEvent {
    Event::Return {
        id,
        output: RegisterOutput::Read(0),
    }
}

#[test]
fn malformed_histories_panic_and_name_the_event() {
    let cases = [
        (
            vec![call_event(1), return_event(1), return_event(7)],
            "event 2 returns id 7 before it is called",
        ),
        (
            vec![return_event(7), call_event(7)],
            "event 0 returns id 7 before it is called",
        ),
        (
            vec![
                call_event(7),
                call_event(7),
                return_event(7),
                return_event(7),
            ],
            "event 1 calls id 7 again",
        ),
        (
            vec![
                call_event(7),
                return_event(7),
                call_event(7),
                return_event(7),
            ],
            "event 2 calls id 7 again",
        ),
        (
            vec![call_event(7), return_event(7), return_event(7)],
            "event 2 returns id 7 again",
        ),
        (
            vec![call_event(1), call_event(7), return_event(1)],
            "event 1 calls id 7, which never returns",
        ),
    ];
    for (history, expected_message) in cases {
        let panic = catch_unwind(|| check_events(&REGISTER, &history)).unwrap_err();
        assert_eq!(
            *panic.downcast_ref::<String>().unwrap(),
            format!("malformed history: {expected_message}")
        );
    }
    let history = [read(0, 3, 4), read(0, 6, 5)];
    let panic = catch_unwind(|| check_operations(&REGISTER, &history)).unwrap_err();
    let expected_message = "malformed history: operation 1 returns at 5, before its call at 6";
    assert_eq!(*panic.downcast_ref::<String>().unwrap(), expected_message);
}

/// A model with a broken `partition_event` that drops all return events.
struct DroppedReturnsModel;

impl Model for DroppedReturnsModel {
    type Input = RegisterInput;
    type Output = RegisterOutput;
    type State = u64;

    fn partition_event<'a>(&self, history: &'a [RegisterEvent]) -> Vec<Vec<&'a RegisterEvent>> {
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

    fn step(&self, state: &u64, _: &RegisterInput, _: &RegisterOutput) -> Option<u64> {
        Some(*state)
    }
}

#[test]
#[should_panic(expected = "malformed partition_event: event 0 calls id 7, which never returns")]
fn a_partition_that_drops_a_return_panics() {
    _ = check_events(&DroppedReturnsModel, &[call_event(7), return_event(7)]);
}
