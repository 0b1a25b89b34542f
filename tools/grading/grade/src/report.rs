//! Formats results for students: the score table, Gradescope's results file, and instructions for
//! reproducing a failure.

pub mod gradescope;
mod gradescope_metadata;
pub mod reproduce;
pub mod table;
#[cfg(test)]
mod tests;
