//! The late policy that `grade folder --late-rule` applies and that Autolab assessments start with.

/// The percentage of its points that a submission loses for each day that it is late.
pub const LATE_PENALTY_PERCENT_PER_DAY: f64 = 10.0;

/// A submission that is more than this many days late earns no points.
pub const MAX_LATE_DAYS: u32 = 3;
