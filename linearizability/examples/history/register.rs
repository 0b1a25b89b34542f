//! The model of Jepsen's compare-and-set registers, whose keys and values can be any EDN value.

use crate::cas::{CasInput, CasModel, CasOutput};
use linearizability::{Kind, Model, Operation};
use std::collections::BTreeMap;

/// A model with one independent compare-and-set register per key.
///
/// [`CasModel`] only handles integers, so keys and values are interned as IDs. ID 0 is `nil`.
pub struct KeyedRegisters {
    /// The EDN text of each interned key or value, indexed by its ID.
    interned: Vec<String>,
    /// The ID of the value that each register starts with.
    initial_value: u64,
}

/// A request to the register with the given key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyedInput {
    pub key: u64,
    pub request: CasInput,
}

impl Default for KeyedRegisters {
    fn default() -> KeyedRegisters {
        KeyedRegisters {
            interned: vec!["nil".to_string()],
            initial_value: 0,
        }
    }
}

impl KeyedRegisters {
    /// Sets the value that each register starts with.
    pub fn set_initial_value(&mut self, text: String) {
        self.initial_value = self.intern(text);
    }

    /// Returns the ID of a key or value, and assigns one if it is new.
    pub fn intern(&mut self, text: String) -> u64 {
        if let Some(id) = self.interned.iter().position(|known| *known == text) {
            return id as u64;
        }
        self.interned.push(text);
        self.interned.len() as u64 - 1
    }

    fn text_for_id(&self, id: u64) -> &str {
        &self.interned[id as usize]
    }
}

impl Model for KeyedRegisters {
    type Input = KeyedInput;
    type Output = CasOutput;
    type State = Option<u64>;

    fn partition<'a>(
        &self,
        history: &'a [Operation<KeyedInput, CasOutput>],
    ) -> Vec<Vec<&'a Operation<KeyedInput, CasOutput>>> {
        let mut parts: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        for operation in history {
            parts
                .entry(operation.input.key)
                .or_default()
                .push(operation);
        }
        parts.into_values().collect()
    }

    fn kind(&self, input: &KeyedInput, output: &CasOutput) -> Kind {
        CasModel.kind(&input.request, output)
    }

    fn leads_to(&self, state: &Option<u64>, input: &KeyedInput, output: &CasOutput) -> bool {
        CasModel.leads_to(state, &input.request, output)
    }

    fn brings(
        &self,
        (input, output): (&KeyedInput, &CasOutput),
        (read, read_output): (&KeyedInput, &CasOutput),
    ) -> bool {
        CasModel.brings((&input.request, output), (&read.request, read_output))
    }

    fn describe(&self, KeyedInput { key, request }: &KeyedInput, output: &CasOutput) -> String {
        let key_prefix = if *key == 0 {
            String::new()
        } else {
            format!("{}: ", self.text_for_id(*key))
        };
        let label = match *request {
            CasInput::Read => "read".to_string(),
            CasInput::Write(value) => format!("write {}", self.text_for_id(value)),
            CasInput::CompareAndSet { expected, new } => {
                format!(
                    "cas {} {}",
                    self.text_for_id(expected),
                    self.text_for_id(new)
                )
            }
        };
        match *output {
            CasOutput::Read(value) => {
                format!(
                    "{key_prefix}{label} \u{2192} {}",
                    self.text_for_id(value.unwrap_or(0))
                )
            }
            CasOutput::Written | CasOutput::Set(_) => format!("{key_prefix}{label}"),
            CasOutput::Unknown => format!("{key_prefix}{label} \u{2192} ?"),
        }
    }

    fn init(&self) -> Option<u64> {
        Some(self.initial_value)
    }

    fn step(
        &self,
        state: &Option<u64>,
        input: &KeyedInput,
        output: &CasOutput,
    ) -> Option<Option<u64>> {
        CasModel.step(state, &input.request, output)
    }
}
