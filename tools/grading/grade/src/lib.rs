//! Grades hand-ins of Lab 2 (`raft.rs`) and of Lab 3 (four files): builds the files with a pristine copy of the workspace (one
//! without a student's changes), runs the tests of a part of the lab, and prints the scores as Autolab reads them.
//!
//! The program is [`main`]; `grade --help` lists what it can do. What else is public is for two programs of instructors: `class` grades
//! a class, and `autolab` sets up an assessment.
#![forbid(unsafe_code)]

mod archive;
mod busy;
mod cargo_home;
mod cargo_messages;
mod cli;
mod compat;
mod compile;
mod confine;
mod console;
mod deadlines;
mod folders;
mod foreign;
mod grading;
mod hunting;
mod options;
mod outcome;
mod plan;
mod processes;
mod report;
mod run;
mod starter;
mod strays;
mod verdict;
pub mod workspace;

pub use archive::{Submission, is_archive, read as read_submission};
pub use cli::{CLASS_RUN_ENV_VAR, main};
pub use compat::*;
pub use folders::remove as force_remove_dir;
pub use foreign::{escape_html, replace_control_chars};
pub use lab;
pub use options::{Clock, ExtraTestPolicy, Options, forwarded_args, parse_positive_number};
pub use verdict::{GradingResult, REVIEW_MARKER, Reason, TestScore};

/// The rule for late hand-ins, as docs/lab3.md has it: what percentage of the points each day costs, and after how many days nothing counts.
pub const LATE_PENALTY_PERCENT_PER_DAY: f64 = 10.0;

/// A submission that is more than this many days late earns no points.
pub const MAX_LATE_DAYS: u32 = 3;
