//! Small random histories. The checker must agree with one that tries every order.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use linearizability::{Explanation, PartExplanation, Prefix, explain_events, explain_operations};

use super::*;

/// The number of histories for each model.
const COUNT: u64 = 100_000;

/// For this many of them the explanations are compared too.
const EXPLAINED: u64 = 10_000;

/// An object, written anew for these tests, and how its histories are made.
struct Object<I, O, S> {
    start: S,
    /// Applies an input and returns the right output.
    run: fn(&mut S, &I) -> O,
    input: fn(&mut StdRng) -> I,
    /// Says whether the output of such an operation tells something about the state.
    is_telling: fn(&I) -> bool,
    /// Makes a wrong output of a right one.
    change: fn(&O) -> O,
    /// A history is changed fewer times than this.
    changes: usize,
    /// The output that stands for no answer. None: the operation must have an answer.
    no_answer: fn(&I) -> Option<O>,
}

impl<I: Clone + Debug, O: Clone + Debug + PartialEq, S: Clone> Object<I, O, S> {
    /// Applies an operation, and says whether its output is right.
    fn accepts(&self, state: &mut S, Operation { input, output, .. }: &Operation<I, O>) -> bool {
        (self.run)(state, input) == *output || (self.no_answer)(input).as_ref() == Some(output)
    }

    /// True if some order of the operations explains all outputs. Tries every order.
    fn explains(&self, left: &[&Operation<I, O>], state: &S) -> bool {
        left.is_empty()
            || (0..left.len()).any(|first| {
                let others = [&left[..first], &left[first + 1..]].concat();
                let in_time = others.iter().all(|other| other.ret >= left[first].call);
                let mut state = state.clone();
                in_time && self.accepts(&mut state, left[first]) && self.explains(&others, &state)
            })
    }

    /// Finds, for each operation, the length of the longest order that contains it; 0 if there is none. Tries every order.
    fn longest_with(
        &self,
        part: &[&Operation<I, O>],
        state: &S,
        order: &mut Vec<usize>,
        longest: &mut [usize],
    ) {
        for &placed in order.iter() {
            longest[placed] = longest[placed].max(order.len());
        }
        for next in next_of(part, order) {
            let mut state = state.clone();
            if self.accepts(&mut state, part[next]) {
                order.push(next);
                self.longest_with(part, &state, order, longest);
                order.pop();
            }
        }
    }

    /// Operations at random times, changed a little: the history may be illegal. The times are so few that many are equal.
    fn random_history(&self, rng: &mut StdRng) -> Vec<Operation<I, O>> {
        let length = rng.random_range(3..=6);
        let mut planned: Vec<_> = (0..length)
            .map(|_| {
                let call = rng.random_range(0..2 * length);
                let ret = call + rng.random_range(0..4);
                (
                    rng.random_range(call as f64..=ret as f64),
                    call,
                    (self.input)(rng),
                    ret,
                )
            })
            .collect();
        planned.sort_by(|(one, ..), (other, ..)| one.total_cmp(other));
        let mut state = self.start.clone();
        let answered = |(_, call, input, ret)| Operation {
            call,
            output: (self.run)(&mut state, &input),
            input,
            ret,
        };
        let mut history: Vec<_> = planned.into_iter().map(answered).collect();
        history.shuffle(rng);
        for _ in 0..rng.random_range(0..self.changes) {
            self.disturb(rng, &mut history);
        }
        self.leave_pending(rng, &mut history);
        history
    }

    /// Either one output becomes that of another operation, or it becomes wrong, or one operation moves in time.
    fn disturb(&self, rng: &mut StdRng, history: &mut [Operation<I, O>]) {
        let telling: Vec<_> = (0..history.len())
            .filter(|&index| (self.is_telling)(&history[index].input))
            .collect();
        let (Some(&one), Some(&other)) = (telling.choose(rng), telling.choose(rng)) else {
            return;
        };
        match rng.random_range(0..3) {
            0 => history[one].output = history[other].output.clone(),
            1 => history[one].output = (self.change)(&history[one].output),
            _ => {
                let shift = rng.random_range(-4..=4);
                history[one].call += shift;
                history[one].ret += shift;
            }
        }
    }

    /// Sometimes takes away the answer of an operation, and sometimes adds an operation that may or may not have happened.
    fn leave_pending(&self, rng: &mut StdRng, history: &mut Vec<Operation<I, O>>) {
        for add in [false, true] {
            let index = rng.random_range(0..history.len());
            let mut operation = history[index].clone();
            let no_answer = (self.no_answer)(&operation.input).filter(|_| rng.random_ratio(1, 3));
            let Some(output) = no_answer else { continue };
            if add {
                operation.call = rng.random_range(0..2 * history.len() as i64);
            } else {
                history.remove(index);
            }
            history.push(Operation {
                output,
                ret: i64::MAX,
                ..operation
            });
        }
    }

    /// Asserts that an explanation agrees with what trying every order finds.
    #[track_caller]
    fn assert_explains(&self, explanation: &Explanation, history: &[Operation<I, O>]) {
        let mut all: Vec<_> = explanation
            .parts
            .iter()
            .flat_map(|part| part.operations.clone())
            .collect();
        all.sort_unstable();
        assert!(
            all.into_iter().eq(0..history.len()),
            "parts of {history:#?}"
        );
        for part in &explanation.parts {
            let operations: Vec<_> = part
                .operations
                .iter()
                .map(|&index| &history[index])
                .collect();
            assert!(
                operations.is_sorted_by_key(|operation| operation.call),
                "the order of calls"
            );
            let mut longest = vec![0; operations.len()];
            self.longest_with(&operations, &self.start, &mut Vec::new(), &mut longest);
            let is_legal = longest.iter().all(|&length| length == operations.len());
            assert_eq!(
                part.result,
                if is_legal {
                    CheckResult::Ok
                } else {
                    CheckResult::Illegal
                }
            );
            assert!(part.exact);
            let first = |index| {
                part.prefixes
                    .iter()
                    .find(|prefix| prefix.order.contains(index))
            };
            let found = part
                .operations
                .iter()
                .map(|index| first(index).map_or(0, |prefix| prefix.order.len()));
            assert!(
                found.eq(longest),
                "longest orders in {part:#?} of {history:#?}"
            );
            assert!(
                part.prefixes
                    .is_sorted_by_key(|prefix| Reverse(prefix.order.len())),
                "{part:#?}"
            );
            let distinct: BTreeSet<_> = part.prefixes.iter().map(|prefix| &prefix.order).collect();
            assert_eq!(distinct.len(), part.prefixes.len(), "{part:#?}");
            for (number, prefix) in part.prefixes.iter().enumerate() {
                self.assert_prefix(part, prefix, &operations, number == 0);
            }
        }
    }

    /// Asserts that an order explains its outputs, and that the refused operations are those that could come next, sorted by
    /// their returns. None of them continues the longest order.
    fn assert_prefix(
        &self,
        part: &PartExplanation,
        prefix: &Prefix,
        operations: &[&Operation<I, O>],
        is_longest: bool,
    ) {
        let number = |index| {
            part.operations
                .iter()
                .position(|operation| operation == index)
                .unwrap()
        };
        let order: Vec<usize> = prefix.order.iter().map(number).collect();
        let mut refused: Vec<usize> = prefix.refused.iter().map(number).collect();
        let mut state = self.start.clone();
        for (length, &next) in order.iter().enumerate() {
            assert!(
                next_of(operations, &order[..length]).contains(&next),
                "{order:?} of {operations:#?}"
            );
            assert!(
                self.accepts(&mut state, operations[next]),
                "{order:?} of {operations:#?}"
            );
        }
        assert!(
            refused.is_sorted_by_key(|&number| operations[number].ret),
            "{refused:?} of {operations:#?}"
        );
        let goes_on = refused
            .iter()
            .any(|&next| self.accepts(&mut state.clone(), operations[next]));
        assert!(
            !is_longest || !goes_on,
            "{order:?} of {operations:#?} can go on"
        );
        refused.sort_unstable();
        assert_eq!(
            refused,
            next_of(operations, &order),
            "what follows {order:?} of {operations:#?}"
        );
    }

    /// Asserts that on random histories the checker agrees with trying every order, that both verdicts are frequent, and that
    /// equal times make a difference.
    fn agrees_with<M: Model<Input = I, Output = O>>(&self, model: &M) {
        let (mut legal, mut differ_without_ties) = (0, 0);
        for seed in 0..COUNT {
            let rng = &mut StdRng::seed_from_u64(seed);
            let mut history = self.random_history(rng);
            let [verdict, tieless_verdict] =
                [&history, &without_ties(rng, &history)].map(|history| {
                    let verdict = self.explains(&history.iter().collect::<Vec<_>>(), &self.start);
                    assert_eq!(
                        check_events(model, &events_of(history)),
                        verdict,
                        "seed {seed}: {history:#?}"
                    );
                    verdict
                });
            assert_eq!(
                check_operations(model, &history),
                verdict,
                "seed {seed}: {history:#?}"
            );
            if seed < EXPLAINED {
                // In the order of their calls, the operations of both forms correspond.
                history.sort_by_key(|operation| operation.call);
                let mut explanation = explain_operations(model, &history, LONG);
                self.assert_explains(&explanation, &history);
                let events = events_of(&history);
                name_by_call(&mut explanation, &events);
                assert_eq!(
                    explain_events(model, &events, LONG),
                    explanation,
                    "seed {seed}: {history:#?}"
                );
            }
            legal += u64::from(verdict);
            differ_without_ties += u64::from(verdict != tieless_verdict);
        }
        println!("{legal} of {COUNT} legal; {differ_without_ties} depend on equal times");
        assert!(
            (COUNT / 4..COUNT * 3 / 4).contains(&legal),
            "{legal} of {COUNT} legal"
        );
        assert!(
            differ_without_ties > COUNT / 100,
            "{differ_without_ties} of {COUNT} depend on equal times"
        );
    }
}

/// The operations that may come after this order: those before whose call none of the others had returned.
fn next_of<I, O>(part: &[&Operation<I, O>], order: &[usize]) -> Vec<usize> {
    let open: Vec<usize> = (0..part.len())
        .filter(|number| !order.contains(number))
        .collect();
    let is_next = |next: &usize| {
        open.iter()
            .all(|&other| part[other].ret >= part[*next].call)
    };
    open.iter().copied().filter(is_next).collect()
}

/// Names operations by the indexes of their calls in `events`.
fn name_by_call<I, O>(explanation: &mut Explanation, events: &[Event<I, O>]) {
    let calls: Vec<usize> = (0..events.len())
        .filter(|&index| matches!(events[index], Event::Call { .. }))
        .collect();
    for part in &mut explanation.parts {
        let orders = part
            .prefixes
            .iter_mut()
            .flat_map(|prefix| [&mut prefix.order, &mut prefix.refused]);
        orders
            .chain([&mut part.operations])
            .flatten()
            .for_each(|index| *index = calls[*index]);
    }
}

/// The same operations with distinct times. Equal times are put in a random order.
fn without_ties<I: Clone, O: Clone>(
    rng: &mut StdRng,
    history: &[Operation<I, O>],
) -> Vec<Operation<I, O>> {
    let mut ends: Vec<_> = (history.iter().enumerate())
        .flat_map(|(index, operation)| [(operation.call, index), (operation.ret, index)])
        .collect();
    ends.shuffle(rng);
    ends.sort_by_key(|&(time, _)| time);
    let times = |(index, operation): (usize, &Operation<I, O>)| {
        let is_own = |end: &(i64, usize)| end.1 == index;
        let call = ends.iter().position(is_own).unwrap() as i64;
        Operation {
            call,
            ret: ends.iter().rposition(is_own).unwrap() as i64,
            ..operation.clone()
        }
    };
    history.iter().enumerate().map(times).collect()
}

#[test]
fn key_value_agrees_with_trying_every_order() {
    let store = Object {
        start: Store::new(),
        run: |store, input| KvOutput {
            value: run_store(store, input),
        },
        input: |rng| KvInput {
            op: *[
                KvOp::Get,
                KvOp::Get,
                KvOp::Get,
                KvOp::Put,
                KvOp::Append,
                KvOp::Append,
            ]
            .choose(rng)
            .unwrap(),
            key: ["x", "y"].choose(rng).unwrap().to_string(),
            value: ["a", "b", "c", "ab", ""].choose(rng).unwrap().to_string(),
        },
        is_telling: |input| input.op == KvOp::Get,
        change: |output| KvOutput {
            value: output.value.chars().skip(1).collect(),
        },
        changes: 16,
        no_answer: |input| {
            (input.op != KvOp::Get).then(|| KvOutput {
                value: String::new(),
            })
        },
    };
    store.agrees_with(&KvModel);
}

#[test]
fn register_agrees_with_trying_every_order() {
    let register = Object {
        start: 0,
        run: |number, input| match *input {
            RegisterInput::Read => *number,
            RegisterInput::Write(value) => {
                *number = value;
                0
            }
        },
        input: |rng| match rng.random_range(0..6) {
            value @ 1..=3 => RegisterInput::Write(value),
            _ => RegisterInput::Read,
        },
        is_telling: |input| *input == RegisterInput::Read,
        change: |output| output.saturating_sub(1),
        changes: 6,
        no_answer: |input| (*input != RegisterInput::Read).then_some(0),
    };
    register.agrees_with(&RegisterModel);
}

#[test]
fn compare_and_set_agrees_with_trying_every_order() {
    let register = Object {
        start: None::<u64>,
        run: |register, input| match *input {
            CasInput::Read => CasOutput::Read(*register),
            CasInput::Write(value) => {
                *register = Some(value);
                CasOutput::Written
            }
            CasInput::CompareAndSet { expected, new } => {
                let is_equal = *register == Some(expected);
                *register = if is_equal { Some(new) } else { *register };
                CasOutput::Set(is_equal)
            }
        },
        input: |rng| match rng.random_range(0..6) {
            0..2 => CasInput::Write(rng.random_range(0..3)),
            2..4 => CasInput::CompareAndSet {
                expected: rng.random_range(0..3),
                new: rng.random_range(0..3),
            },
            _ => CasInput::Read,
        },
        is_telling: |input| !matches!(input, CasInput::Write(_)),
        change: |output| match *output {
            CasOutput::Set(is_equal) => CasOutput::Set(!is_equal),
            CasOutput::Read(Some(value)) => CasOutput::Read(Some((value + 1) % 3)),
            other => other,
        },
        changes: 6,
        no_answer: |input| (*input != CasInput::Read).then_some(CasOutput::Unknown),
    };
    register.agrees_with(&CasModel);
}
