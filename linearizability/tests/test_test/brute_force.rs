//! Compares the checker with a brute-force checker, which tries every order, on small random
//! histories.

use std::cmp::max_by_key;

use linearizability::{Explanation, Violation};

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

    /// Returns the first operation to return of those that `order` lacks, after extending `order`
    /// in every valid way to make that as late as possible. Returns `None` if an order is complete.
    fn first_wrong_operation(
        &self,
        part: &[&Operation<I, O>],
        state: &S,
        order: &mut Vec<usize>,
    ) -> Option<usize> {
        let return_rank = |number: &usize| (part[*number].ret, *number);
        let remaining = (0..part.len()).filter(|number| !order.contains(number));
        let mut latest = remaining.min_by_key(return_rank)?;
        for next in next_candidates(part, order) {
            let mut state = state.clone();
            if self.accepts(&mut state, part[next]) {
                order.push(next);
                let wrong = self.first_wrong_operation(part, &state, order);
                order.pop();
                latest = max_by_key(latest, wrong?, return_rank);
            }
        }
        Some(latest)
    }

    /// Generates a linearizable history and then mutates it, which may make it illegal. Times come
    /// from a small range, so that many are equal.
    fn random_history(&self, rng: &mut StdRng) -> Vec<Operation<I, O>> {
        let length = rng.random_range(3..=6);
        // Each input is listed with the instant at which it takes effect, and with its interval.
        let mut planned = Vec::new();
        for _ in 0..length {
            let call = rng.random_range(0..2 * length);
            let ret = call + rng.random_range(0..4);
            let instant = rng.random_range(call as f64..=ret as f64);
            let input = (self.random_input)(rng);
            planned.push((instant, input, call..ret));
        }
        planned.sort_by(|(a, ..), (b, ..)| a.total_cmp(b));
        let mut state = self.initial_state.clone();
        let mut history = Vec::new();
        for (_, input, interval) in planned {
            let output = (self.apply)(&mut state, &input);
            history.push(Operation {
                input,
                call: interval.start,
                output,
                ret: interval.end,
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
    fn assert_explanation_is_correct<M: Model<Input = I, Output = O>>(
        &self,
        model: &M,
        explanation: &Explanation,
        history: &[Operation<I, O>],
    ) {
        let violations = &explanation.violations;
        let mut illegal_count = 0;
        for mut operations in model.partition(history) {
            operations.sort_by_key(|operation| operation.call);
            let state = &self.initial_state;
            let Some(wrong) = self.first_wrong_operation(&operations, state, &mut Vec::new())
            else {
                continue;
            };
            illegal_count += 1;
            let is_this_part = |violation: &&Violation| {
                let listed = violation
                    .operations
                    .iter()
                    .map(|&index| &raw const history[index]);
                listed.eq(operations
                    .iter()
                    .map(|&operation| std::ptr::from_ref(operation)))
            };
            let violation = violations.iter().find(is_this_part).unwrap();
            assert_eq!(
                violation.refused,
                [violation.operations[wrong]],
                "{violation:#?} of {history:#?}"
            );
            self.assert_violation_is_valid(violation, &operations);
        }
        assert_eq!(violations.len(), illegal_count, "{history:#?}");
        assert!(violations.is_sorted_by_key(|violation| history[violation.refused[0]].ret));
        let expected = match illegal_count {
            0 => CheckResult::Ok,
            _ => CheckResult::Illegal,
        };
        assert_eq!(explanation.result, expected, "{history:#?}");
    }

    /// Asserts that a violation's order is valid, that it has every operation that returned before
    /// the refused one, and that the object rejects the refused one after it.
    fn assert_violation_is_valid(&self, part: &Violation, operations: &[&Operation<I, O>]) {
        let number = |index| {
            part.operations
                .iter()
                .position(|operation| operation == index)
                .unwrap()
        };
        let order: Vec<usize> = part.order.iter().map(number).collect();
        let refused = number(&part.refused[0]);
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
        let remaining = (0..operations.len()).filter(|number| !order.contains(number));
        assert_eq!(
            remaining.min_by_key(|&number| operations[number].ret),
            Some(refused),
            "first return after {order:?} of {operations:#?}"
        );
        assert!(
            !self.accepts(&mut state, operations[refused]),
            "{order:?} of {operations:#?} can be extended"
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
            let history = self.random_history(rng);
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
                let explanation = explain_operations(model, &history, GENEROUS_TIMEOUT);
                self.assert_explanation_is_correct(model, &explanation, &history);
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

/// Returns a register that is initially zero, and that clients read and write.
fn reference_register() -> ReferenceObject<RegisterInput, RegisterOutput, ValueId> {
    ReferenceObject {
        initial_state: 0,
        apply: |register, input| match input.request {
            Request::Read => RegisterOutput::Read(*register),
            Request::Write(value) => {
                *register = value;
                RegisterOutput::Written
            }
            Request::CompareAndSet { expected, new } => {
                let is_equal = *register == expected;
                *register = if is_equal { new } else { *register };
                RegisterOutput::Set(is_equal)
            }
        },
        random_input: |rng| match rng.random_range(0..6) {
            value @ 1..=3 => to_input(Request::Write(value)),
            _ => to_input(Request::Read),
        },
        reveals_state: |input| !matches!(input.request, Request::Write(_)),
        corrupt_output: |output| match *output {
            RegisterOutput::Set(is_equal) => RegisterOutput::Set(!is_equal),
            RegisterOutput::Read(value) => RegisterOutput::Read(value.saturating_sub(1)),
            other => other,
        },
        mutation_limit: 6,
        pending_output: |input| (input.request != Request::Read).then_some(RegisterOutput::Unknown),
    }
}

#[test]
fn reads_and_writes_agree_with_brute_force() {
    reference_register().assert_checker_agrees_with_brute_force(&REGISTER);
}

#[test]
fn compare_and_set_agrees_with_brute_force() {
    let register = ReferenceObject {
        random_input: |rng| match rng.random_range(0..6) {
            0..2 => to_input(Request::Write(rng.random_range(1..=3))),
            2..4 => to_input(Request::CompareAndSet {
                expected: rng.random_range(1..=3),
                new: rng.random_range(1..=3),
            }),
            _ => to_input(Request::Read),
        },
        ..reference_register()
    };
    register.assert_checker_agrees_with_brute_force(&REGISTER);
}
