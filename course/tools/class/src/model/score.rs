//! Compares scores that a course system may have rounded.

/// How much a score in a course system may differ from the one that it was rounded from.
const EXPORT_ROUNDING_ERROR: f64 = 0.051;

/// Returns whether two scores differ by no more than a course system's rounding.
pub fn is_same_score(a: f64, b: f64) -> bool {
    (a - b).abs() < EXPORT_ROUNDING_ERROR
}
