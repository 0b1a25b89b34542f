//! The environment variables that adjust the checks and surveys. `cli.rs` describes them.

use anyhow::{Result, bail};
use std::env;

const FULL_SECONDS_PER_MUTANT: u64 = 600;

#[derive(Clone, Debug)]
pub struct Settings {
    /// Whether these are the settings of the full check.
    pub is_full: bool,
    pub seed_count: Option<u64>,
    pub first_seed: u64,
    pub seconds_per_mutant: u64,
    /// How long to hunt a correct solution, in place of a fixed number of runs.
    pub hunt_seconds: Option<u64>,
    pub survey_run_count: u64,
    pub styles: Vec<String>,
    pub grading_time: Option<String>,
    pub part: Option<String>,
    pub lab: Option<String>,
    pub uses_real_docker: bool,
    pub cargo: String,
}

impl Settings {
    pub fn from_environment(is_full: bool) -> Result<Settings> {
        let hunt_seconds = match read_text("HUNT").as_deref() {
            Some("0") => Some(0),
            _ => read_count("HUNT")?,
        };
        let default_seconds_per_mutant = if is_full { FULL_SECONDS_PER_MUTANT } else { 60 };
        let styles = read_text("STYLES").unwrap_or_default();
        let first_seed = match read_seed("FIRST_SEED")? {
            Some(seed) => seed,
            None => read_seed("LAB_SEED")?.unwrap_or(1),
        };
        Ok(Settings {
            is_full,
            seed_count: read_count("SEEDS")?,
            first_seed,
            seconds_per_mutant: read_count("SECONDS_PER_HUNT")?
                .unwrap_or(default_seconds_per_mutant),
            hunt_seconds,
            survey_run_count: read_count("RUNS")?.unwrap_or(1000),
            styles: styles.split_whitespace().map(String::from).collect(),
            grading_time: read_text("TIME"),
            part: read_text("PART"),
            lab: read_text("LAB"),
            uses_real_docker: read_text("DOCKER").as_deref() == Some("real"),
            cargo: read_text("CARGO").unwrap_or_else(|| "cargo".to_string()),
        })
    }
}

/// Reads a variable. An empty value is the same as none.
fn read_text(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn read_count(name: &str) -> Result<Option<u64>> {
    let Some(value) = read_text(name) else {
        return Ok(None);
    };
    match value.parse() {
        Ok(count @ 1..=999_999) => Ok(Some(count)),
        _ => bail!("{name}={value} is invalid. Use an integer from 1 to 999999."),
    }
}

/// Reads a seed, for which 0 is the same as none.
fn read_seed(name: &str) -> Result<Option<u64>> {
    let Some(value) = read_text(name) else {
        return Ok(None);
    };
    match value.parse() {
        Ok(0) => Ok(None),
        Ok(seed) => Ok(Some(seed)),
        Err(_) => bail!("{name}={value} is invalid. Use a positive integer."),
    }
}
