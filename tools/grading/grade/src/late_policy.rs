//! The late policy that `grade folder --late-rule` applies and that the autograders start with.

/// The default percentage of its points that a submission loses for each day that it is late.
pub const LATE_PENALTY_PERCENT_PER_DAY: f64 = 10.0;

/// By default, a submission that is more than this many days late earns no points.
pub const MAX_LATE_DAYS: u32 = 3;

/// Parses a number from 0 to 100.
pub fn parse_percentage(text: &str) -> Result<f64, &'static str> {
    match text.trim_end_matches('%').parse::<f64>() {
        Ok(percent) if (0.0..=100.0).contains(&percent) => Ok(percent),
        _ => Err("expected a percentage from 0 to 100"),
    }
}
