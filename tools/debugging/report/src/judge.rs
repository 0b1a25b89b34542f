//! The root of the crate `judge`: what a hunt asks of each run. Its modules are those of `report`; the manifest beside this file says why.
#![forbid(unsafe_code)]
#![allow(dead_code, reason = "`report` needs the rest")]

mod case;
mod clients;
mod entries;
mod event;
mod exchange;
mod names;
mod operation;
#[cfg(test)]
mod samples;
mod sorted;
mod trace;
mod verdict;

pub use verdict::breaks_rule;
