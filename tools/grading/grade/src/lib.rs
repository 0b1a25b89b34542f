//! The grader for Lab 2 and Lab 3.
//!
//! It builds the student's files in a pristine copy of the workspace, runs the tests for one part
//! of the lab in a sandbox, and prints the scores in the format that Autolab reads.
//!
//! [`main`] is the entry point, and `grade --help` lists the subcommands. The other public items
//! exist for two instructor tools: `class`, which grades a whole class, and `autolab`, which sets
//! up an assessment.
//!
//! To follow a submission through the grader, start at the `job` module.
#![forbid(unsafe_code)]

mod build;
mod cli;
mod console;
mod hidden_check;
mod hidden_source;
mod hidden_tests;
mod hunt_stage;
mod job;
mod machine_failure;
mod options;
mod plan;
mod procfs;
mod reached_limit;
mod release;
mod report;
mod results;
mod rubric;
mod runner;
mod sanitize;
mod scoring;
mod scoring_policy;
mod signals;
mod starter;
mod submission;
mod time_budget;
mod work_dir;
pub mod workspace;

pub use cli::{CLASS_RUN_ENV_VAR, main};
pub use hidden_check::check_hidden_tests_compile;
pub use hidden_tests::{HiddenFeedback, HiddenTests, is_hidden_test};
pub use job::HANDOUT_QUESTION;
pub use lab;
pub use options::{
    Clock, HUNT_STAGE, Options, forwarded_args, parse_percentage, parse_positive_number,
};
pub use report::reproduce::list_repeat_commands;
pub use report::table::{describe_extra_credit, remove_score_table, remove_total};
pub use results::{GradingResult, REVIEW_MARKER, Reason, TestScore};
pub use rubric::Rubric;
pub use sanitize::{escape_html, replace_control_chars};
pub use scoring_policy::ScoringPolicy;
pub use signals::termination_signals;
pub use starter::is_handed_out_code;
pub use submission::{
    FoundSolution, Rejection, RejectionKind, SolutionCopy, Submission, WorkspaceRule, is_archive,
};
pub use work_dir::force_remove_dir;
