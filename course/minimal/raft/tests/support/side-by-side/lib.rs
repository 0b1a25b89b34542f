//! What tests need in order to run side by side: a budget of memory, and turns for their output.
#![forbid(unsafe_code)]

mod capacity;
mod machine;
mod queued_output;

pub use capacity::is_largest_over_budget;
pub use machine::measure_capacity;
pub use queued_output::with_queued_output;

use std::env;
use std::sync::LazyLock;

/// The variable in which main.rs gives the budget of memory to each test.
pub const BUDGET_VARIABLE: &str = "LAB_MEMORY_BUDGET_MIB";

/// Returns how much memory the tests may use together, or `None` if they run one at a time.
pub fn memory_budget_mib() -> Option<u64> {
    // The machine is measured once, before any test has taken memory.
    static BUDGET_MIB: LazyLock<Option<u64>> = LazyLock::new(|| {
        if let Ok(budget) = env::var(BUDGET_VARIABLE) {
            return budget.parse().ok();
        }
        let arguments = Vec::from_iter(env::args()).join("=");
        let (_, rest) = arguments.split_once("--test-threads=")?;
        let is_parallel = rest.split('=').next() != Some("1");
        is_parallel.then(|| measure_capacity().memory_budget_mib())
    });
    *BUDGET_MIB
}
