//! The model of one compare-and-set register. The checker's tests use it too.

use linearizability::{Kind, Model};

/// A request to the compare-and-set register of [`CasModel`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CasInput {
    /// Reads the value.
    Read,
    /// Replaces the value.
    Write(u64),
    /// Replaces the value if it equals `expected`, and otherwise fails.
    CompareAndSet {
        /// The value that the register must hold.
        expected: u64,
        /// The value to store.
        new: u64,
    },
}

/// The result of an operation on the compare-and-set register.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CasOutput {
    /// A read returned this value, or `None` if the register had never been written.
    Read(Option<u64>),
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

/// The model of an initially empty integer register that supports compare-and-set. Jepsen uses this
/// model to test etcd and other stores.
#[derive(Clone, Copy, Debug, Default)]
pub struct CasModel;

impl Model for CasModel {
    type Input = CasInput;
    type Output = CasOutput;
    type State = Option<u64>;

    fn kind(&self, input: &CasInput, output: &CasOutput) -> Kind {
        match (input, output) {
            (CasInput::Read, _) | (_, CasOutput::Set(false)) => Kind::Read,
            (CasInput::Write(_), CasOutput::Written) | (_, CasOutput::Unknown) => Kind::Update,
            _ => Kind::Any,
        }
    }

    fn leads_to(&self, state: &Option<u64>, input: &CasInput, output: &CasOutput) -> bool {
        self.step(state, input, output).is_some()
    }

    fn brings(
        &self,
        (input, _): (&CasInput, &CasOutput),
        (read, output): (&CasInput, &CasOutput),
    ) -> bool {
        match *input {
            CasInput::Read => false,
            CasInput::Write(new) | CasInput::CompareAndSet { new, .. } => {
                self.leads_to(&Some(new), read, output)
            }
        }
    }

    fn init(&self) -> Option<u64> {
        None
    }

    fn step(
        &self,
        state: &Option<u64>,
        input: &CasInput,
        output: &CasOutput,
    ) -> Option<Option<u64>> {
        let (correct_output, next_state) = match *input {
            CasInput::Read => (CasOutput::Read(*state), *state),
            CasInput::Write(value) => (CasOutput::Written, Some(value)),
            CasInput::CompareAndSet { expected, new } if *state == Some(expected) => {
                (CasOutput::Set(true), Some(new))
            }
            CasInput::CompareAndSet { .. } => (CasOutput::Set(false), *state),
        };
        (*output == correct_output || *output == CasOutput::Unknown).then_some(next_state)
    }
}
