//! The language in which people, tests and the hunt script a run.
//!
//! An [`Action`] is a fault, a repair or a client operation. A [`Step`] is an action with the time
//! at which it is performed. Steps are written as text, such as `1.5 crash 1; 2.5 restart 1`, in
//! `LAB_STEPS`, in scenarios and in the URLs of `make play`.
//!
//! This module only defines, parses and prints actions. The `cluster` crate performs them.

mod action;
mod describe;
mod parse;
mod steps;

pub use action::{Action, CrashPoint, Endpoint, Verb};
pub use parse::{MAX_STEPS, STEP_SYNTAX};
pub use steps::{InvalidStep, MessageTarget, Step, Steps};
