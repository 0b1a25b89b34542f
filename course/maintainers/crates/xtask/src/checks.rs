//! What each check does. The modules are named after the features.

pub mod autolab;
mod cost;
mod grader;
mod handin;
mod hunt;
mod languages;
mod lint;
mod mutants;
mod planted_bugs;
mod platforms;
mod play;
mod promises;
mod right;
mod script;
mod starter;
mod store;
mod verdicts;
pub mod wire_formats;

pub use script::run_script;

use crate::case::Solution;
use crate::context::Context;
use crate::workspace;
use anyhow::Result;

/// A check that needs more than a list of commands.
pub struct FunctionCheck {
    pub name: &'static str,
    pub description: &'static str,
    pub function: fn(&Context<'_>) -> Result<()>,
}

const fn check(
    name: &'static str,
    function: fn(&Context<'_>) -> Result<()>,
    description: &'static str,
) -> FunctionCheck {
    FunctionCheck {
        name,
        description,
        function,
    }
}

pub const FUNCTION_CHECKS: &[FunctionCheck] = &[
    check(
        "autolab/e2e",
        autolab::check_autolab,
        "The reference solution earns all points in time in Autolab's image.",
    ),
    check(
        "autolab/gradescope",
        autolab::check_gradescope,
        "Gradescope's scripts install the grader, and grade each kind of upload, also of 2D.",
    ),
    check(
        "hunt/replays",
        hunt::check_replays,
        "A run is the same in a search as in the replay that records more details.",
    ),
    check(
        "lint/javascript",
        languages::check_javascript,
        "New JavaScript passes ESLint, and tsc unless it is a test.",
    ),
    check(
        "lint/patches",
        lint::check_patches,
        "Every patch applies, and names only tests that exist.",
    ),
    check(
        "lint/python",
        languages::check_python,
        "New Python passes ruff, and mypy unless it is a test.",
    ),
    check(
        "lint/shellcheck",
        lint::check_shell_scripts,
        "Every shell script passes shellcheck, and those for macOS need only sh.",
    ),
    check(
        "minimal/platforms",
        platforms::check_minimal_handout,
        "The minimal handout compiles without warnings for macOS and Windows, and on old Rust.",
    ),
    check(
        "minimal/tar",
        starter::check_minimal_archive,
        "The minimal handout contains no solution, unless it provides a Raft.",
    ),
    check(
        "platforms/aarch64",
        platforms::check_aarch64,
        "The two CPU-specific crates compile without warnings for Linux on aarch64.",
    ),
    check(
        "platforms/arm-39-bits",
        platforms::check_arm_address_space,
        "Simulation works in the 39-bit address space of Raspberry Pi OS.",
    ),
    check(
        "platforms/arm-same-runs",
        platforms::check_arm_determinism,
        "On aarch64, a seed gives the same run in any process and with either switcher.",
    ),
    check(
        "platforms/arm-simulator",
        platforms::check_arm_simulator,
        "The simulator's tests and the harness's simulation tests pass on aarch64.",
    ),
    check(
        "platforms/macos",
        platforms::check_macos,
        "The handout's crates compile without warnings for macOS.",
    ),
    check(
        "platforms/musl",
        platforms::check_musl,
        "The handout's crates compile without warnings for Linux with musl.",
    ),
    check(
        "platforms/oldest-rust",
        platforms::check_oldest_rust,
        "The whole workspace compiles with the oldest Rust that the README allows.",
    ),
    check(
        "platforms/windows",
        platforms::check_windows,
        "The labs' tests and handin compile without warnings for Windows.",
    ),
    check(
        "play/no-leader",
        play::check_starter_code,
        "The starter code elects no leader, and the page says so.",
    ),
    check(
        "promises/by-git",
        promises::check_git_dependency,
        "A program that depends on the five libraries by git URL compiles.",
    ),
    check(
        "promises/store-data",
        promises::check_store_data,
        "The store serves the data folders of earlier releases.",
    ),
    check(
        "promises/targets",
        promises::check_make_targets,
        "Every released make target exists and uses its variables.",
    ),
    check(
        "promises/verdicts",
        verdicts::check,
        "No correct solution loses a point against the newest release, and no mutant gains one.",
    ),
    check(
        "starter/model",
        starter::check_model_answer,
        "The model answer has no warnings in the handout, with or without snapshots.",
    ),
    check(
        "starter/next",
        starter::check_make_next,
        "make next shows one short failure and the next step, and make sim one summary.",
    ),
    check(
        "starter/tar",
        starter::check_archive,
        "The handout is reproducible, and contains nothing from the reference solution.",
    ),
    check(
        "starter/tests",
        starter::check_tests_fail_cleanly,
        "The starter code has no warnings, and its tests fail quickly with a message.",
    ),
    check(
        "store/build-command",
        store::check_build_command,
        "The prompt's build command starts the new code, and stops if that fails.",
    ),
    check(
        "tests/planted-bugs",
        planted_bugs::check_many,
        "Classic bugs get only true diagnoses, in random designs and truncated recordings.",
    ),
    check(
        "tests/planted-bugs-sample",
        planted_bugs::check_sample,
        "A fixed sample of the planted bugs' failures gets only true diagnoses.",
    ),
    check(
        "wire-formats/correct-solution",
        wire_formats::check_correct_solution,
        "A correct solution passes the hunt in each wire format, which the hunt reads.",
    ),
];

/// Applies a solution to a copy of the workspace, and checks what its header states.
pub fn check_solution(context: &Context<'_>, solution: &Solution) -> Result<()> {
    // Most solutions are expected to fail, so spend no time on failure reports.
    context.shell.set_var("LAB_PICTURE", "0");
    workspace::enter_copy(context, solution)?;
    match solution.feature() {
        "cost" => cost::check(context, solution),
        "grader" => grader::check(context, solution),
        "handin" => handin::check(context, solution),
        "mutants" => mutants::check(context, solution),
        "play" => play::check(context, solution),
        "right" => right::check(context, solution),
        feature => unreachable!("the parser rejects a patch of {feature}"),
    }
}
