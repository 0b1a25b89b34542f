//! Deprecated aliases for the names that earlier releases exported.

use crate::comparison::find_inefficiencies;
use harness::{SimulatedRun, TestPass};

#[doc(hidden)]
#[deprecated(note = "renamed to `find_inefficiencies`")]
pub fn wastes(
    package: &str,
    snapshots: bool,
    seed: u64,
    run: impl Fn(SimulatedRun) -> Result<TestPass, String> + Sync,
) -> Result<Vec<String>, String> {
    find_inefficiencies(package, snapshots, seed, run)
}
