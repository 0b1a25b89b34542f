//! Facts about the lab that several tools share: the values of the `LAB` variable, the files that
//! students submit, the graded tests, the location of the workspace, and what cargo has built.
#![forbid(unsafe_code)]

mod cargo_messages;
mod go_names;
mod part;
mod quiet_cargo;
mod rubric;
mod rust_version;
mod service_code;
mod source_versions;
mod student_files;
mod thread_stats;
mod workspace;

// These crates are dependencies only to select their features. See Cargo.toml.
use {indexmap as _, memchr as _, serde_core as _};

pub use cargo_messages::{CargoMessages, CompilerError, Executable};
pub use go_names::go_test_name;
pub use part::{Lab, LabPart, ParsePartError};
pub use quiet_cargo::quiet_cargo;
pub use rubric::{
    COURSE_HANDOUT, DEFAULT_TIME_LIMIT, GradedTest, Handout, LATE_PENALTY_PERCENT_PER_DAY,
    MAX_LATE_DAYS, time_limit,
};
pub use rust_version::untested_rust_note;
pub use service_code::has_service_code;
pub use source_versions::SourceVersions;
pub use student_files::{STUDENT_FILES, StudentFile};
pub use thread_stats::ThreadStats;
pub use workspace::{WorkspaceNotFound, build_dir, workspace_root};

/// The message for a user who asks for a simulated run on a system that the simulator does not
/// support. It has several lines and no final newline.
pub const SIMULATION_NEEDS_LINUX: &str = "\
    simulation needs Linux with glibc on x86-64 or aarch64.\n\
    On other systems, use the dev container: open this folder in VS Code and choose\n\
    \"Reopen in Container\". See \"Dev container\" in docs/setup.md.";

/// Whether the Makefile's commands work on this platform. If not, no message may recommend one.
pub const HAS_MAKE: bool = cfg!(unix);

/// The sentence that explains why the tests of 2D did not run.
pub const PART_2D_SKIPPED: &str =
    "2D was skipped: to opt in, add `crate::enable_2d_tests!();` to raft.rs (see docs/lab2.md).";

/// The archive of the handout's original files, relative to the workspace root. Only a handout has
/// it, because `course/starter/pack` writes it.
pub const PRISTINE_ARCHIVE_PATH: &str = "tools/grading/handin/given.tar.gz";
