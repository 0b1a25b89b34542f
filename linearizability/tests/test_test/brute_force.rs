//! Compares the checker with a brute-force checker, which tries every order, on small random
//! histories.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use linearizability::{Explanation, PartExplanation, Prefix, explain_events, explain_operations};

use super::*;

/// The number of random histories to check for each model.
const RANDOM_HISTORY_COUNT: u64 = 100_000;

/// The number of random histories for which the checker's explanation is verified too, and not just
/// its result.
const EXPLAINED_HISTORY_COUNT: u64 = 10_000;

/// A simple reimplementation of the object that a model describes, such as a register. The tests
/// use it to generate random histories and to check them by brute force.
struct ReferenceObject<I, O, S> {
    initial_state: S,
    /// Applies an input to the state and returns the correct output.
    apply: fn(&mut S, &I) -> O,
    random_input: fn(&mut StdRng) -> I,
    /// Returns whether an operation's output depends on the state.
    reveals_state: fn(&I) -> bool,
    /// Turns a correct output into one that is probably wrong.
    corrupt_output: fn(&O) -> O,
    /// Each generated history gets fewer than this many random changes, which may make it illegal.
    mutation_limit: usize,
    /// Returns the output to record for an operation that never returns. Returns `None` if
    /// operations with this input always have to return.
    pending_output: fn(&I) -> Option<O>,
}

impl<I: Clone + Debug, O: Clone + Debug + PartialEq, S: Clone> ReferenceObject<I, O, S> {
    /// Applies an operation to `state`, and returns whether its recorded output is correct.
    fn accepts(&self, state: &mut S, Operation { input, output, .. }: &Operation<I, O>) -> bool {
        (self.apply)(state, input) == *output
            || (self.pending_output)(input).as_ref() == Some(output)
    }

    /// Returns whether some order of the operations explains all outputs, by trying every order.
    fn is_linearizable(&self, remaining: &[&Operation<I, O>], state: &S) -> bool {
        remaining.is_empty()
            || (0..remaining.len()).any(|first| {
                let others = [&remaining[..first], &remaining[first + 1..]].concat();
                let respects_real_time = others
                    .iter()
                    .all(|other| other.ret >= remaining[first].call);
                let mut state = state.clone();
                respects_real_time
                    && self.accepts(&mut state, remaining[first])
                    && self.is_linearizable(&others, &state)
            })
    }

    /// Tries every valid continuation of `order`. For each operation `i`, it raises `longest[i]` to
    /// the length of the longest valid order that contains that operation.
    fn find_longest_prefix_lengths(
        &self,
        part: &[&Operation<I, O>],
        state: &S,
        order: &mut Vec<usize>,
        longest: &mut [usize],
    ) {
        for &placed in order.iter() {
            longest[placed] = longest[placed].max(order.len());
        }
        for next in next_candidates(part, order) {
            let mut state = state.clone();
            if self.accepts(&mut state, part[next]) {
                order.push(next);
                self.find_longest_prefix_lengths(part, &state, order, longest);
                order.pop();
            }
        }
    }

    /// Generates a linearizable history and then mutates it, which may make it illegal. Times come
    /// from a small range, so that many are equal.
    fn random_history(&self, rng: &mut StdRng) -> Vec<Operation<I, O>> {
        let length = rng.random_range(3..=6);
        // Each operation is paired with the instant at which it takes effect.
        let mut planned = Vec::new();
        for _ in 0..length {
            let call = rng.random_range(0..2 * length);
            let ret = call + rng.random_range(0..4);
            let instant = rng.random_range(call as f64..=ret as f64);
            let input = (self.random_input)(rng);
            planned.push((
                instant,
                Operation {
                    input,
                    call,
                    output: (),
                    ret,
                },
            ));
        }
        planned.sort_by(|(a, _), (b, _)| a.total_cmp(b));
        let mut state = self.initial_state.clone();
        let mut history = Vec::new();
        for (
            _,
            Operation {
                input, call, ret, ..
            },
        ) in planned
        {
            let output = (self.apply)(&mut state, &input);
            history.push(Operation {
                input,
                call,
                output,
                ret,
            });
        }
        history.shuffle(rng);
        for _ in 0..rng.random_range(0..self.mutation_limit) {
            self.mutate_history(rng, &mut history);
        }
        self.add_pending_operations(rng, &mut history);
        history
    }

    /// Makes one random change. It copies one operation's output to another, corrupts an output, or
    /// shifts an operation in time.
    fn mutate_history(&self, rng: &mut StdRng, history: &mut [Operation<I, O>]) {
        let revealing: Vec<_> = (0..history.len())
            .filter(|&index| (self.reveals_state)(&history[index].input))
            .collect();
        let (Some(&one), Some(&other)) = (revealing.choose(rng), revealing.choose(rng)) else {
            return;
        };
        match rng.random_range(0..3) {
            0 => history[one].output = history[other].output.clone(),
            1 => history[one].output = (self.corrupt_output)(&history[one].output),
            _ => {
                let shift = rng.random_range(-4..=4);
                history[one].call += shift;
                history[one].ret += shift;
            }
        }
    }

    /// Makes up to two random changes to `history`. It may turn a completed operation into one that
    /// never returns, and it may add a new operation that never returns.
    fn add_pending_operations(&self, rng: &mut StdRng, history: &mut Vec<Operation<I, O>>) {
        for add in [false, true] {
            let index = rng.random_range(0..history.len());
            let mut operation = history[index].clone();
            let pending_output =
                (self.pending_output)(&operation.input).filter(|_| rng.random_ratio(1, 3));
            let Some(output) = pending_output else {
                continue;
            };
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

    /// Asserts that an explanation matches the results of a brute-force search.
    #[track_caller]
    fn assert_explanation_is_correct(
        &self,
        explanation: &Explanation,
        history: &[Operation<I, O>],
    ) {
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
            self.find_longest_prefix_lengths(
                &operations,
                &self.initial_state,
                &mut Vec::new(),
                &mut longest,
            );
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
                self.assert_prefix_is_valid(part, prefix, &operations, number == 0);
            }
        }
    }

    /// Asserts that a prefix is a valid order, and that its `refused` list holds exactly the
    /// candidates to come next, sorted by return time. If `is_longest` is set, also asserts that
    /// the object rejects every one of those candidates.
    fn assert_prefix_is_valid(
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
        let mut state = self.initial_state.clone();
        for (length, &next) in order.iter().enumerate() {
            assert!(
                next_candidates(operations, &order[..length]).contains(&next),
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
        let can_continue = refused
            .iter()
            .any(|&next| self.accepts(&mut state.clone(), operations[next]));
        assert!(
            !is_longest || !can_continue,
            "{order:?} of {operations:#?} can be extended"
        );
        refused.sort_unstable();
        assert_eq!(
            refused,
            next_candidates(operations, &order),
            "candidates after {order:?} of {operations:#?}"
        );
    }

    /// Asserts that the checker agrees with brute force on random histories. To show that the test
    /// is meaningful, it also asserts that legal and illegal histories are both common, and that
    /// some results depend on equal timestamps.
    fn assert_checker_agrees_with_brute_force<M: Model<Input = I, Output = O>>(&self, model: &M) {
        let mut legal = 0;
        let mut differ_without_ties = 0;
        for seed in 0..RANDOM_HISTORY_COUNT {
            let rng = &mut StdRng::seed_from_u64(seed);
            let mut history = self.random_history(rng);
            let [is_legal, is_legal_without_ties] = [&history, &break_time_ties(rng, &history)]
                .map(|history| {
                    let is_legal = self
                        .is_linearizable(&history.iter().collect::<Vec<_>>(), &self.initial_state);
                    assert_eq!(
                        check_events(model, &to_events(history)),
                        is_legal,
                        "seed {seed}: {history:#?}"
                    );
                    is_legal
                });
            assert_eq!(
                check_operations(model, &history),
                is_legal,
                "seed {seed}: {history:#?}"
            );
            if seed < EXPLAINED_HISTORY_COUNT {
                // Sort by call time, so that the operations are in the same order as their call
                // events.
                history.sort_by_key(|operation| operation.call);
                let mut explanation = explain_operations(model, &history, GENEROUS_TIMEOUT);
                self.assert_explanation_is_correct(&explanation, &history);
                let events = to_events(&history);
                convert_to_event_indexes(&mut explanation, &events);
                assert_eq!(
                    explain_events(model, &events, GENEROUS_TIMEOUT),
                    explanation,
                    "seed {seed}: {history:#?}"
                );
            }
            legal += u64::from(is_legal);
            differ_without_ties += u64::from(is_legal != is_legal_without_ties);
        }
        println!(
            "{legal} of {RANDOM_HISTORY_COUNT} legal; {differ_without_ties} depend on equal times"
        );
        assert!(
            (RANDOM_HISTORY_COUNT / 4..RANDOM_HISTORY_COUNT * 3 / 4).contains(&legal),
            "{legal} of {RANDOM_HISTORY_COUNT} legal"
        );
        assert!(
            differ_without_ties > RANDOM_HISTORY_COUNT / 100,
            "{differ_without_ties} of {RANDOM_HISTORY_COUNT} depend on equal times"
        );
    }
}

/// Returns the operations that may follow `order`, which are those that were called before any
/// remaining operation returned.
fn next_candidates<I, O>(part: &[&Operation<I, O>], order: &[usize]) -> Vec<usize> {
    let remaining: Vec<usize> = (0..part.len())
        .filter(|number| !order.contains(number))
        .collect();
    let is_next = |next: &usize| {
        remaining
            .iter()
            .all(|&other| part[other].ret >= part[*next].call)
    };
    remaining.iter().copied().filter(is_next).collect()
}

/// Replaces each operation index in `explanation` with the index of its call in `events`.
fn convert_to_event_indexes<I, O>(explanation: &mut Explanation, events: &[Event<I, O>]) {
    let calls: Vec<usize> = (0..events.len())
        .filter(|&index| matches!(events[index], Event::Call { .. }))
        .collect();
    for part in &mut explanation.parts {
        let mut lists = vec![&mut part.operations];
        for prefix in &mut part.prefixes {
            lists.push(&mut prefix.order);
            lists.push(&mut prefix.refused);
        }
        for index in lists.into_iter().flatten() {
            *index = calls[*index];
        }
    }
}

/// Returns the same operations with distinct times, breaking ties at random.
fn break_time_ties<I: Clone, O: Clone>(
    rng: &mut StdRng,
    history: &[Operation<I, O>],
) -> Vec<Operation<I, O>> {
    let mut timestamps: Vec<_> = (history.iter().enumerate())
        .flat_map(|(index, operation)| [(operation.call, index), (operation.ret, index)])
        .collect();
    timestamps.shuffle(rng);
    timestamps.sort_by_key(|&(time, _)| time);
    let times = |(index, operation): (usize, &Operation<I, O>)| {
        let belongs_to_operation = |end: &(i64, usize)| end.1 == index;
        let call = timestamps.iter().position(belongs_to_operation).unwrap() as i64;
        Operation {
            call,
            ret: timestamps.iter().rposition(belongs_to_operation).unwrap() as i64,
            ..operation.clone()
        }
    };
    history.iter().enumerate().map(times).collect()
}

#[test]
fn kv_model_agrees_with_brute_force() {
    let store = ReferenceObject {
        initial_state: ReferenceStore::new(),
        apply: |store, input| KvOutput {
            value: apply_to_store(store, input),
        },
        random_input: |rng| KvInput {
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
        reveals_state: |input| input.op == KvOp::Get,
        corrupt_output: |output| KvOutput {
            value: output.value.chars().skip(1).collect(),
        },
        mutation_limit: 16,
        pending_output: |input| {
            (input.op != KvOp::Get).then(|| KvOutput {
                value: String::new(),
            })
        },
    };
    store.assert_checker_agrees_with_brute_force(&KvModel);
}

#[test]
fn register_model_agrees_with_brute_force() {
    let register = ReferenceObject {
        initial_state: 0,
        apply: |number, input| match *input {
            RegisterInput::Read => *number,
            RegisterInput::Write(value) => {
                *number = value;
                0
            }
        },
        random_input: |rng| match rng.random_range(0..6) {
            value @ 1..=3 => RegisterInput::Write(value),
            _ => RegisterInput::Read,
        },
        reveals_state: |input| *input == RegisterInput::Read,
        corrupt_output: |output| output.saturating_sub(1),
        mutation_limit: 6,
        pending_output: |input| (*input != RegisterInput::Read).then_some(0),
    };
    register.assert_checker_agrees_with_brute_force(&RegisterModel);
}

#[test]
fn cas_model_agrees_with_brute_force() {
    let register = ReferenceObject {
        initial_state: None::<u64>,
        apply: |register, input| match *input {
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
        random_input: |rng| match rng.random_range(0..6) {
            0..2 => CasInput::Write(rng.random_range(0..3)),
            2..4 => CasInput::CompareAndSet {
                expected: rng.random_range(0..3),
                new: rng.random_range(0..3),
            },
            _ => CasInput::Read,
        },
        reveals_state: |input| !matches!(input, CasInput::Write(_)),
        corrupt_output: |output| match *output {
            CasOutput::Set(is_equal) => CasOutput::Set(!is_equal),
            CasOutput::Read(Some(value)) => CasOutput::Read(Some((value + 1) % 3)),
            other => other,
        },
        mutation_limit: 6,
        pending_output: |input| (*input != CasInput::Read).then_some(CasOutput::Unknown),
    };
    register.assert_checker_agrees_with_brute_force(&CasModel);
}
