//! The figures of a run, and what right solutions need.

use serde::{Deserialize, Serialize};

/// What is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Figure {
    Operations,
    AtOnce,
    Requests,
    Bytes,
    Entries,
    Idle,
    Steps,
    Threads,
    Memory,
    CatchUp,
}

/// A figure of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Cost {
    pub(crate) figure: Figure,
    pub(crate) value: f64,
    /// What has cost most, and where.
    pub(crate) why: String,
    /// Whether this is known to be the reason, and not only what has done most.
    pub(crate) is_known: bool,
}

impl Cost {
    pub(crate) fn new(figure: Figure, value: f64, why: String) -> Cost {
        Cost {
            figure,
            value,
            why,
            is_known: false,
        }
    }
}

/// All figures of a run.
pub(crate) type Costs = Vec<Cost>;

/// What right solutions need, by the package, whether there are snapshots, how many times as long the run is, and the figure.
/// `course/judge costs` writes this file.
const RANGES: &str = include_str!("../ranges");

/// How many times as bad as in the worst right solution a figure is that deserves a sentence.
const FAR: f64 = 2.0;

/// So many bytes for each operation can be kept by chance: a log may be longer at the end than at the beginning.
const KEPT_BY_CHANCE: f64 = 10.0;

impl Figure {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Figure::Operations => "operations a second, 5 clients",
            Figure::AtOnce => "times as fast as with 1 client",
            Figure::Requests => "RPCs for each operation",
            Figure::Bytes => "bytes sent for each operation",
            Figure::Entries => "entries sent for each committed",
            Figure::Idle => "bytes sent in an idle second",
            Figure::Steps => "steps of threads for each operation",
            Figure::Threads => "threads at most",
            Figure::Memory => "memory kept for each operation",
            Figure::CatchUp => "ms until a late server catches up",
        }
    }

    /// Whether a value is worse than those of this range.
    pub(crate) fn is_outside(self, value: f64, (least, most): (f64, f64)) -> bool {
        match self {
            Figure::Operations | Figure::AtOnce => value < least,
            _ => value > most,
        }
    }

    /// Whether a value is far worse than those of this range.
    pub(crate) fn is_far_outside(self, value: f64, (least, most): (f64, f64)) -> bool {
        match self {
            Figure::Operations => value * FAR < least,
            // Where right solutions differ little.
            Figure::AtOnce => value * 1.5 < least,
            Figure::Memory => value > most * FAR + KEPT_BY_CHANCE,
            _ => value > most * FAR,
        }
    }
}

/// The range of the right solutions. None: none was measured.
pub(crate) fn range(lab: &str, times: usize, figure: Figure) -> Option<(f64, f64)> {
    let name = format!("{lab} {times} {figure:?} ");
    let (least, most) = RANGES
        .lines()
        .find_map(|line| line.strip_prefix(&name))?
        .split_once(' ')?;
    Some((least.parse().ok()?, most.parse().ok()?))
}
