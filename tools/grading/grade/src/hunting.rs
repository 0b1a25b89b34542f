//! The hunt: makes many short simulated runs of the hand-in, each with faults of its own, until one fails or the time is up
//! (`make hunt`, docs/hunt.md). This module finds a failure, and says what it costs.

use crate::strays;
use anyhow::Result;
use hunt::{Found, Outcome, Search, Trial};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// How long to look for a smaller run that fails in the same way.
pub const SHRINKING: Duration = Duration::from_secs(30);

/// How many runs to make at once: a grading has two processors, and others may grade beside it.
const WORKERS: usize = 2;

/// How long a run may take at least, even if the hunt is over meanwhile. Runs take some milliseconds.
const SHORTEST_LIMIT: Duration = Duration::from_secs(1);

/// One line on what a hunt has done. `asked`: how long it should take; it takes less if the time is up before.
pub fn summary(found: &Found, asked: Duration) -> String {
    let Found {
        runs,
        took,
        failure,
        ..
    } = found;
    let seconds = took.as_secs_f64();
    if failure.is_some() {
        return format!("run {} failed, after {seconds:.1} s", runs + 1);
    }
    let short = if *took < asked {
        format!(
            " of the {} s that were asked for: the time was up",
            asked.as_secs()
        )
    } else {
        String::new()
    };
    format!("none of {runs} runs failed, in {seconds:.1} s{short}")
}

/// Points of tests, after the hunt has taken points off. It takes them from the last tests that have any.
pub fn reduced(points: impl DoubleEndedIterator<Item = f64>, mut taken: f64) -> Vec<f64> {
    let mut reduced: Vec<f64> = points
        .rev()
        .map(|points| {
            let part = points.min(taken);
            taken -= part;
            // Differences of decimal numbers are not exact.
            ((points - part) * 1e6).round() / 1e6
        })
        .collect();
    reduced.reverse();
    reduced
}

/// A search with the asked time, if `left` is enough for that. If it is not, shrinking gets less time, and then the search.
pub fn search(asked: Duration, left: Duration, first_seed: u64, snapshots: bool) -> Search {
    let time = asked.min(left);
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    Search {
        first_seed,
        time,
        shrinking: SHRINKING.min(left - time),
        workers: processors.min(WORKERS),
        snapshots,
        scenario: None,
    }
}

/// Makes one run, which may take so long.
type Make<'a> = dyn Fn(&Trial, Duration) -> Result<Outcome> + Sync + 'a;

/// Hunts. A run counts as failed only if it fails in the same way when it is repeated.
///
/// # Errors
/// When the grader cannot make a run.
pub fn hunt(make: &Make<'_>, search: &Search) -> Result<Found> {
    let until = Instant::now() + search.time + search.shrinking;
    let error = Mutex::new(None);
    let once = |trial: &Trial| {
        let left = until.saturating_duration_since(Instant::now());
        make(trial, left.max(SHORTEST_LIMIT)).unwrap_or_else(|e| {
            error.lock().get_or_insert(e);
            // A failure ends the search.
            Outcome {
                failure: Some("the grader failed".to_string()),
                ..Outcome::default()
            }
        })
    };
    let run = |trial: &Trial| repeat_failure(&|| once(trial));
    let found = search.search(&run, &|_| ());
    strays::kill_all();
    error.into_inner().map_or(Ok(found), Err)
}

/// Makes a run. If it fails, makes it again: a failure that does not come back is only a warning.
fn repeat_failure(run: &dyn Fn() -> Outcome) -> Outcome {
    let first = run();
    let Some(message) = &first.failure else {
        return first;
    };
    let line = |message: &str| message.lines().next().unwrap_or_default().to_string();
    match run().failure {
        Some(again) if line(&again) == line(message) => first,
        _ => Outcome {
            warning: Some(format!(
                "a run failed, but not when it was repeated; it costs no points: {}",
                line(message)
            )),
            ..Outcome::default()
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn points_are_taken_from_the_last_tests_and_no_test_falls_below_zero() {
        let points = || [5.0, 5.0, 0.0, 2.5, 2.5].into_iter();
        assert_eq!(reduced(points(), 0.0), [5.0, 5.0, 0.0, 2.5, 2.5]);
        assert_eq!(reduced(points(), 4.0), [5.0, 5.0, 0.0, 1.0, 0.0]);
        assert_eq!(reduced(points(), 7.0), [5.0, 3.0, 0.0, 0.0, 0.0]);
        assert_eq!(reduced(points(), 99.0), [0.0; 5]);
        assert_eq!(reduced([5.0].into_iter(), 4.9), [0.1]);
    }

    #[test]
    fn a_hunt_with_too_little_time_first_shrinks_less() {
        let seconds = Duration::from_secs;
        for (left, time, shrinking) in [
            (100, 20, 30),
            (50, 20, 30),
            (35, 20, 15),
            (20, 20, 0),
            (8, 8, 0),
        ] {
            let search = search(seconds(20), seconds(left), 1, true);
            assert_eq!(
                (search.time, search.shrinking),
                (seconds(time), seconds(shrinking)),
                "{left}"
            );
        }
    }

    #[test]
    fn a_failure_that_does_not_come_back_is_a_warning() {
        // Runs end with these outcomes, one after the other.
        let repeated = |messages: [Option<&str>; 2]| {
            let next = Cell::new(0);
            repeat_failure(&|| {
                let message = messages[next.replace(next.get() + 1)];
                Outcome {
                    failure: message.map(str::to_string),
                    ..Outcome::default()
                }
            })
        };
        let same = repeated([Some("Order: a\nfirst"), Some("Order: a\nsecond")]);
        assert_eq!(
            (same.failure.as_deref(), same.warning),
            (Some("Order: a\nfirst"), None)
        );
        for again in [None, Some("Liveness: b")] {
            let other = repeated([Some("Order: a"), again]);
            assert_eq!(other.failure, None);
            assert!(other.warning.unwrap().contains("costs no points: Order: a"));
        }
        assert_eq!(repeated([None, Some("Order: a")]).failure, None);
    }
}
