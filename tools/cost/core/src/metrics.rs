//! The metrics, and the range of values that correct solutions have for each.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The range of each metric among the correct solutions, as a generated text file.
///
/// Each line has the name of a setup such as "kvraft+snapshots", the run's size factor, a
/// [`Metric`], a minimum and a maximum.
const REFERENCE_RANGES: &str = include_str!("../ranges");

/// The factor by which a metric's value must be worse than that of every correct solution to count
/// as "much worse".
const MUCH_WORSE_FACTOR: f64 = 2.0;

/// The factor by which the speedup from concurrent clients must be lower than that of every correct
/// solution to count as "much worse". It is smaller than [`MUCH_WORSE_FACTOR`], because the speedup
/// varies little among correct solutions.
const MUCH_WORSE_SPEEDUP_FACTOR: f64 = 1.5;

/// A margin in bytes per operation that is added to the limit on memory growth. Even a correct
/// solution can appear to leak a little, because its log can happen to be longer at the end of a
/// run than at the start.
const RETAINED_BYTES_TOLERANCE: f64 = 10.0;

/// A quantity that `make cost` measures. It displays as its serialized name, which also identifies
/// it in the `ranges` file and in the output of `--lines`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Metric {
    #[serde(rename = "Operations")]
    Throughput,
    #[serde(rename = "AtOnce")]
    ConcurrencySpeedup,
    #[serde(rename = "Requests")]
    RpcsPerOperation,
    #[serde(rename = "Bytes")]
    BytesPerOperation,
    #[serde(rename = "Entries")]
    EntriesPerCommit,
    #[serde(rename = "Idle")]
    IdleBandwidth,
    #[serde(rename = "Steps")]
    SchedulerStepsPerOperation,
    #[serde(rename = "Threads")]
    PeakThreads,
    #[serde(rename = "Memory")]
    RetainedBytesPerOperation,
    #[serde(rename = "CatchUp")]
    CatchUpMillis,
}

/// The value of one metric in one run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct MetricValue {
    #[serde(rename = "figure")]
    pub(crate) metric: Metric,
    pub(crate) value: f64,
    /// A sentence that names the thread and source line that contributed most to the value.
    #[serde(rename = "why")]
    pub(crate) explanation: String,
    /// Whether `explanation` gives the proven cause, rather than just the largest contributor.
    #[serde(rename = "is_known")]
    pub(crate) is_cause_certain: bool,
}

impl MetricValue {
    pub(crate) fn new(metric: Metric, value: f64, explanation: String) -> MetricValue {
        MetricValue {
            metric,
            value,
            explanation,
            is_cause_certain: false,
        }
    }
}

/// The lowest and the highest value of a metric among the correct solutions.
#[derive(Clone, Copy)]
pub(crate) struct ReferenceRange {
    min: f64,
    max: f64,
}

impl fmt::Display for ReferenceRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} to {}",
            format_number(self.min),
            format_number(self.max)
        )
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl Metric {
    /// The metric's row heading in the table.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Metric::Throughput => "operations per second, 5 clients",
            Metric::ConcurrencySpeedup => "speedup over 1 client",
            Metric::RpcsPerOperation => "RPCs per operation",
            Metric::BytesPerOperation => "bytes sent per operation",
            Metric::EntriesPerCommit => "entries sent per committed entry",
            Metric::IdleBandwidth => "bytes sent per idle second",
            Metric::SchedulerStepsPerOperation => "scheduler steps per operation",
            Metric::PeakThreads => "peak threads",
            Metric::RetainedBytesPerOperation => "bytes retained per operation",
            Metric::CatchUpMillis => "follower catch-up time (ms)",
        }
    }

    /// Whether `value` is worse than that of every correct solution.
    pub(crate) fn is_worse(self, value: f64, range: ReferenceRange) -> bool {
        match self {
            Metric::Throughput | Metric::ConcurrencySpeedup => value < range.min,
            _ => value > range.max,
        }
    }

    /// Whether `value` is worse than that of every correct solution by a wide margin.
    pub(crate) fn is_much_worse(self, value: f64, range: ReferenceRange) -> bool {
        match self {
            Metric::Throughput => value * MUCH_WORSE_FACTOR < range.min,
            Metric::ConcurrencySpeedup => value * MUCH_WORSE_SPEEDUP_FACTOR < range.min,
            Metric::RetainedBytesPerOperation => {
                value > range.max * MUCH_WORSE_FACTOR + RETAINED_BYTES_TOLERANCE
            }
            _ => value > range.max * MUCH_WORSE_FACTOR,
        }
    }
}

/// Returns the range of `metric` among correct solutions, or `None` if it was never measured for
/// this configuration and scale.
pub(crate) fn reference_range(
    configuration: &str,
    scale: usize,
    metric: Metric,
) -> Option<ReferenceRange> {
    let prefix = format!("{configuration} {scale} {metric} ");
    let (min, max) = REFERENCE_RANGES
        .lines()
        .find_map(|line| line.strip_prefix(&prefix))?
        .split_once(' ')?;
    Some(ReferenceRange {
        min: min.parse().ok()?,
        max: max.parse().ok()?,
    })
}

/// Formats a number with about three significant digits. Integers are printed exactly.
pub(crate) fn format_number(number: f64) -> String {
    match number {
        _ if number.fract() == 0.0 => number.to_string(),
        100.0.. => (number.round() as u64).to_string(),
        10.0.. => format!("{number:.1}"),
        _ => format!("{number:.2}"),
    }
}
