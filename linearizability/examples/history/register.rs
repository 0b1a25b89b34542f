//! The model of Jepsen's registers: each holds a value of any kind, with compare-and-set.

use linearizability::{CasInput, CasModel, CasOutput, Kind, Model, Operation};
use std::collections::BTreeMap;

/// The registers. Keys and values are numbered in the order in which they appear; 0 is `nil`.
pub struct Register {
    names: Vec<String>,
    /// The value of each register at the start.
    start: u64,
}

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Input {
    pub key: u64,
    pub ask: CasInput,
}

impl Default for Register {
    fn default() -> Register {
        Register {
            names: vec!["nil".to_string()],
            start: 0,
        }
    }
}

impl Register {
    /// Registers that hold this value at the start.
    pub fn starting_with(mut self, value: String) -> Register {
        self.start = self.number(value);
        self
    }

    /// The number of a value or a key.
    pub fn number(&mut self, name: String) -> u64 {
        let known = self.names.iter().position(|known| *known == name);
        known.unwrap_or_else(|| {
            self.names.push(name);
            self.names.len() - 1
        }) as u64
    }

    fn name(&self, number: u64) -> &str {
        &self.names[number as usize]
    }
}

impl Model for Register {
    type Input = Input;
    type Output = CasOutput;
    type State = Option<u64>;

    fn partition<'a>(
        &self,
        history: &'a [Operation<Input, CasOutput>],
    ) -> Vec<Vec<&'a Operation<Input, CasOutput>>> {
        let mut parts: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        history.iter().for_each(|operation| {
            parts
                .entry(operation.input.key)
                .or_default()
                .push(operation)
        });
        parts.into_values().collect()
    }

    fn kind(&self, input: &Input, output: &CasOutput) -> Kind {
        CasModel.kind(&input.ask, output)
    }

    fn leads_to(&self, state: &Option<u64>, input: &Input, output: &CasOutput) -> bool {
        CasModel.leads_to(state, &input.ask, output)
    }

    fn brings(
        &self,
        (input, output): (&Input, &CasOutput),
        (read, got): (&Input, &CasOutput),
    ) -> bool {
        CasModel.brings((&input.ask, output), (&read.ask, got))
    }

    fn describe(&self, Input { key, ask }: &Input, output: &CasOutput) -> String {
        let of = if *key == 0 {
            String::new()
        } else {
            format!("{}: ", self.name(*key))
        };
        let asked = match *ask {
            CasInput::Read => "read".to_string(),
            CasInput::Write(value) => format!("write {}", self.name(value)),
            CasInput::CompareAndSet { expected, new } => {
                format!("cas {} {}", self.name(expected), self.name(new))
            }
        };
        match *output {
            CasOutput::Read(value) => {
                format!("{of}{asked} \u{2192} {}", self.name(value.unwrap_or(0)))
            }
            CasOutput::Written | CasOutput::Set(_) => format!("{of}{asked}"),
            CasOutput::Unknown => format!("{of}{asked} \u{2192} ?"),
        }
    }

    fn init(&self) -> Option<u64> {
        Some(self.start)
    }

    fn step(&self, state: &Option<u64>, input: &Input, output: &CasOutput) -> Option<Option<u64>> {
        CasModel.step(state, &input.ask, output)
    }
}
