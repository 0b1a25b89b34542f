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

pub use archive::{Handin, is_archive, read};
pub use cli::{PART_OF_CLASS, main};
pub use folders::remove;
pub use foreign::{escaped, one_line};
pub use lab;
pub use options::{Clock, Extra, Options, as_given, positive};
pub use verdict::{LOOK, Reason, Tested, Verdict};

/// The rule for late hand-ins, as docs/lab3.md has it: what percentage of the points each day costs, and after how many days nothing counts.
pub const LATE: (f64, u32) = (10.0, 3);
