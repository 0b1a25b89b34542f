//! Combines a test's passing seeds, so that running more seeds hides no warning.

use std::collections::{BTreeMap, BTreeSet};

/// A test's pass with one seed.
pub(super) struct SeedPass {
    pub(super) seed: u64,
    pub(super) output: Vec<u8>,
    pub(super) warnings: Vec<String>,
    /// The one among `warnings` that says that the test could not check its rule.
    pub(super) unchecked_rule: Option<String>,
    /// Whether some of the user's steps missed.
    pub(super) is_inconclusive: bool,
}

/// A warning, as the lowest seed that had it worded it.
pub(super) struct SeedWarning {
    pub(super) seed: u64,
    pub(super) text: String,
    is_unchecked_rule: bool,
}

/// The passes of one test.
#[derive(Default)]
pub(super) struct Passes {
    /// The output of the lowest seed.
    pub(super) output: Vec<u8>,
    pub(super) seeds: BTreeSet<u64>,
    /// Whether all of the user's steps took effect in some pass.
    pub(super) is_conclusive: bool,
    /// The warnings by their first lines without digits, because numbers vary from seed to seed.
    warnings: BTreeMap<String, SeedWarning>,
    has_checked_rule: bool,
}

impl Passes {
    pub(super) fn add(&mut self, pass: SeedPass) {
        self.seeds.insert(pass.seed);
        if self.seeds.first() == Some(&pass.seed) {
            self.output = pass.output;
        }
        self.is_conclusive |= !pass.is_inconclusive;
        self.has_checked_rule |= pass.unchecked_rule.is_none();
        for text in pass.warnings {
            let first_line = text.lines().next().unwrap_or_default();
            let key = first_line.replace(|c: char| c.is_ascii_digit(), "");
            if self
                .warnings
                .get(&key)
                .is_none_or(|old| pass.seed < old.seed)
            {
                let warning = SeedWarning {
                    seed: pass.seed,
                    is_unchecked_rule: pass.unchecked_rule.as_ref() == Some(&text),
                    text,
                };
                self.warnings.insert(key, warning);
            }
        }
    }

    /// Returns each kind of warning once. A rule counts as checked if any seed checked it.
    pub(super) fn warnings(&self) -> impl Iterator<Item = &SeedWarning> {
        let warnings = self.warnings.values();
        warnings.filter(|warning| !(warning.is_unchecked_rule && self.has_checked_rule))
    }
}
