//! The model of a simple register.

use linearizability::{Kind, Model};

/// A request to the register of [`RegisterModel`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterInput {
    /// Reads the value.
    Read,
    /// Replaces the value.
    Write(u64),
}

/// The model of a register that holds one integer, initially zero.
///
/// The output of a read is the value that it returned. The output of a write is ignored.
#[derive(Clone, Copy, Debug, Default)]
pub struct RegisterModel;

impl Model for RegisterModel {
    type Input = RegisterInput;
    type Output = u64;
    type State = u64;

    fn kind(&self, input: &RegisterInput, _: &u64) -> Kind {
        match input {
            RegisterInput::Read => Kind::Read,
            RegisterInput::Write(_) => Kind::Update,
        }
    }

    fn leads_to(&self, state: &u64, _: &RegisterInput, output: &u64) -> bool {
        state == output
    }

    fn brings(
        &self,
        (input, _): (&RegisterInput, &u64),
        (_, read_output): (&RegisterInput, &u64),
    ) -> bool {
        *input == RegisterInput::Write(*read_output)
    }

    fn init(&self) -> u64 {
        0
    }

    fn step(&self, state: &u64, input: &RegisterInput, output: &u64) -> Option<u64> {
        match *input {
            RegisterInput::Read => (state == output).then_some(*state),
            RegisterInput::Write(value) => Some(value),
        }
    }
}
