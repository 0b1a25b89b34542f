//! The options of the late policy, which `grade folder` and the autograders share.

/// Parses a number from 0 to 100.
pub fn parse_percentage(text: &str) -> Result<f64, &'static str> {
    match text.trim_end_matches('%').parse::<f64>() {
        Ok(percent) if (0.0..=100.0).contains(&percent) => Ok(percent),
        _ => Err("expected a percentage from 0 to 100"),
    }
}
