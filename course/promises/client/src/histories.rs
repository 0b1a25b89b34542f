//! linearizability.

use linearizability::{
    CheckResult, Event, Explanation, Kind, KvInput, KvModel, KvOp, KvOutput, KvState, Model, Operation,
    Violation, check_events, check_events_timeout, check_operations, check_operations_timeout,
    explain_operations,
};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(10);

/// A counter: each operation adds, and answers the sum. Only the two functions that a model must have.
struct Counter;

impl Model for Counter {
    type Input = i32;
    type Output = i32;
    type State = i32;

    fn init(&self) -> i32 {
        0
    }

    fn step(&self, state: &i32, input: &i32, output: &i32) -> Option<i32> {
        (state + input == *output).then_some(*output)
    }
}

/// The same, with every optional function.
struct Told;

impl Model for Told {
    type Input = i32;
    type Output = i32;
    type State = i32;

    fn partition<'a>(&self, history: &'a [Operation<i32, i32>]) -> Vec<Vec<&'a Operation<i32, i32>>> {
        vec![history.iter().collect()]
    }

    fn partition_event<'a>(&self, history: &'a [Event<i32, i32>]) -> Vec<Vec<&'a Event<i32, i32>>> {
        vec![history.iter().collect()]
    }

    fn kind(&self, input: &i32, _: &i32) -> Kind {
        if *input == 0 { Kind::Read } else { Kind::Any }
    }

    fn leads_to(&self, _: &i32, _: &i32, _: &i32) -> bool {
        true
    }

    fn brings(&self, (input, _): (&i32, &i32), _: (&i32, &i32)) -> bool {
        *input != 0
    }

    fn describe(&self, input: &i32, output: &i32) -> String {
        format!("add({input}) = {output}")
    }

    fn init(&self) -> i32 {
        Counter.init()
    }

    fn step(&self, state: &i32, input: &i32, output: &i32) -> Option<i32> {
        Counter.step(state, input, output)
    }
}

fn kv(op: KvOp, value: &str, call: i64, output: &str, ret: i64) -> Operation<KvInput, KvOutput> {
    let input = KvInput { op, key: "x".into(), value: value.into() };
    Operation { input, call, output: KvOutput { value: output.into() }, ret }
}

pub fn main() {
    let right =
        [kv(KvOp::Put, "a", 0, "", 5), kv(KvOp::Append, "b", 10, "", 40), kv(KvOp::Get, "", 15, "ab", 20)];
    assert!(check_operations(&KvModel, &right));
    let wrong = [&right[..], &[kv(KvOp::Get, "", 25, "a", 30)]].concat();
    assert_eq!(check_operations_timeout(&KvModel, &wrong, LIMIT), CheckResult::Illegal);
    assert_eq!((KvOp::Get as u8, KvOp::Put as u8, KvOp::Append as u8), (0, 1, 2));
    let state: KvState = KvModel.init();
    assert!(KvModel.step(&state, &wrong[3].input, &wrong[3].output).is_none());

    let Explanation { result, violations } = explain_operations(&KvModel, &wrong, LIMIT);
    let Violation { operations, order, refused } = &violations[0];
    assert_eq!((result, operations.len()), (CheckResult::Illegal, 4));
    assert_eq!((order.len(), refused.len()), (3, 1));

    let sums = [Event::Call { id: 1, input: 2 }, Event::Call { id: 2, input: 3 }];
    let sums =
        [&sums[..], &[Event::Return { id: 1, output: 5 }, Event::Return { id: 2, output: 3 }]].concat();
    assert!(check_events(&Counter, &sums) && check_events(&Told, &sums));
    assert_eq!(check_events_timeout(&Told, &sums, LIMIT), CheckResult::Ok);
    assert_eq!((Told.describe(&1, &2), Counter.kind(&1, &2)), ("add(1) = 2".into(), Kind::Any));
}
