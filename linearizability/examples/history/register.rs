//! The model of Jepsen's compare-and-set registers. The checker's tests use it too.

use linearizability::{Kind, Model, Operation};
use std::collections::BTreeMap;

/// The number that stands for a key or a value.
pub type ValueId = usize;

pub type RegisterOperation = Operation<RegisterInput, RegisterOutput>;

/// A request to the register with the given key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterInput {
    pub key: ValueId,
    pub request: Request,
}

/// What a client asks of one register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Reads the value.
    Read,
    /// Replaces the value.
    Write(ValueId),
    /// Replaces the value with `new` if it equals `expected`, and otherwise fails.
    CompareAndSet { expected: ValueId, new: ValueId },
}

/// The result of an operation on a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterOutput {
    /// A read returned this value.
    Read(ValueId),
    /// A write completed.
    Written,
    /// A compare-and-set completed. The flag is `true` if it found the expected value.
    Set(bool),
    /// The client received no reply, so the operation may or may not have taken effect.
    ///
    /// Give such an operation a return time after all others. It can then be linearized last, which
    /// is indistinguishable from never taking effect.
    Unknown,
}

/// A model with one independent compare-and-set register per key. Jepsen uses this model to test
/// etcd and other stores.
pub struct Registers {
    /// The value that each register starts with.
    pub initial_value: ValueId,
}

impl Model for Registers {
    type Input = RegisterInput;
    type Output = RegisterOutput;
    type State = ValueId;

    fn partition<'a>(&self, history: &'a [RegisterOperation]) -> Vec<Vec<&'a RegisterOperation>> {
        let mut parts: BTreeMap<ValueId, Vec<_>> = BTreeMap::new();
        for operation in history {
            parts
                .entry(operation.input.key)
                .or_default()
                .push(operation);
        }
        parts.into_values().collect()
    }

    fn kind(&self, input: &RegisterInput, output: &RegisterOutput) -> Kind {
        match (input.request, output) {
            (Request::Read, _) | (_, RegisterOutput::Set(false)) => Kind::Read,
            (Request::Write(_), RegisterOutput::Written) | (_, RegisterOutput::Unknown) => {
                Kind::Update
            }
            _ => Kind::Any,
        }
    }

    fn leads_to(&self, state: &ValueId, input: &RegisterInput, output: &RegisterOutput) -> bool {
        self.step(state, input, output).is_some()
    }

    fn brings(
        &self,
        (input, _): (&RegisterInput, &RegisterOutput),
        (read, output): (&RegisterInput, &RegisterOutput),
    ) -> bool {
        match input.request {
            Request::Read => false,
            Request::Write(new) | Request::CompareAndSet { new, .. } => {
                self.leads_to(&new, read, output)
            }
        }
    }

    fn init(&self) -> ValueId {
        self.initial_value
    }

    fn step(
        &self,
        state: &ValueId,
        input: &RegisterInput,
        output: &RegisterOutput,
    ) -> Option<ValueId> {
        let (correct_output, next_state) = match input.request {
            Request::Read => (RegisterOutput::Read(*state), *state),
            Request::Write(value) => (RegisterOutput::Written, value),
            Request::CompareAndSet { expected, new } if *state == expected => {
                (RegisterOutput::Set(true), new)
            }
            Request::CompareAndSet { .. } => (RegisterOutput::Set(false), *state),
        };
        (*output == correct_output || *output == RegisterOutput::Unknown).then_some(next_state)
    }
}
