//! Decides who made each upload, how late it is, and whether it counts. This layer applies the
//! instructor's corrections, and records a doubt instead of guessing.

pub mod attempt;
pub mod attempt_rule;
pub mod choice;
pub mod correction_values;
pub mod corrections;
pub mod corrections_table;
pub mod doubt;
pub mod journal;
pub mod late_findings;
pub mod ownership;
pub mod records;
pub mod repeats;
pub mod roster_uploads;
pub mod snapshots;
pub mod staff_commits;
mod upload_order;
pub mod view;
