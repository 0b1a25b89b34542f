//! What led to the end of a test, and why it has failed: for a terminal, as a log, and as a page.
//!
//! | module | task |
//! | --- | --- |
//! | `exchange`, `entries` | what servers say to each other, in the terms of the paper's Figure 2 |
//! | `clients` | what clients ask servers for |
//! | `trace`, `read`, `case` | all that is known of a test that has ended, and what follows from it: everything below is made from it |
//! | `verdict` | why it has failed |
//! | `story`, `event`, `operation` | what happened before, in words |
//! | `text`, `log_file`, `page` | the report for a terminal, the log, the page; `files`: where the last two are |
//! | `lanes`, `messages`, `logs` | what the page draws |
//! | `outcome` | a test, and how it ended: what the log and the page are about |
//! | `run` | a simulated run, and the commands that make it again |
//! | `sorted` | the map that judges use |
#![forbid(unsafe_code)]

mod case;
mod clients;
mod entries;
mod event;
mod exchange;
mod files;
mod lanes;
mod log_file;
mod logs;
mod messages;
mod names;
mod operation;
mod outcome;
mod page;
mod read;
mod run;
#[cfg(test)]
mod samples;
mod sorted;
mod story;
mod text;
mod trace;
mod verdict;

pub use case::Case;
pub use exchange::appended;
pub use files::{Drawing, draw};
pub use outcome::Outcome;
pub use run::{SimulatedRun, Stop, package, replay};
pub use story::{Mistake, Story, of as story};
pub use text::{TOO_LONG, WHY, head, list, operations, with_reason};
pub use trace::Trace;
pub use verdict::breaks_rule;
