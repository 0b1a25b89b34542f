//! Starts a short and a long run of the workload, and compares the results with correct solutions.

use crate::metrics::{Measurement, format_number, reference_range};
use crate::workload::WorkloadOptions;
use harness::{SimulatedRun, TestPass};

/// The [`WorkloadOptions::scale`] of the long run. That of the short run is 1.
const LONG_RUN_SCALE: usize = 10;

/// The scales of the two runs. Comparing the runs reveals costs that grow with the log.
pub(crate) const RUN_SCALES: [usize; 2] = [1, LONG_RUN_SCALE];

/// The measurements of the two runs, in the order of [`RUN_SCALES`].
pub(crate) type RunResults = [Vec<Measurement>; 2];

/// Measures a solution, and returns a note for each metric in which it is much worse than correct
/// solutions. `run_test` must run the cost binary's test as the given simulation.
///
/// # Errors
/// Returns the failure message if the solution fails, so that it cannot be measured.
pub fn find_inefficiencies(
    package: &str,
    snapshots: bool,
    seed: u64,
    run_test: impl Fn(SimulatedRun) -> Result<TestPass, String> + Sync,
) -> Result<Vec<String>, String> {
    let results = measure_both_runs(seed, snapshots, run_test)?;
    let configuration = configuration_name(package, snapshots);
    Ok(describe_inefficiencies(&configuration, &results))
}

/// Returns the name under which the reference ranges are listed, such as "kvraft+snapshots".
pub(crate) fn configuration_name(package: &str, snapshots: bool) -> String {
    let suffix = if snapshots { "+snapshots" } else { "" };
    format!("{package}{suffix}")
}

/// Performs the short and the long run in parallel.
pub(crate) fn measure_both_runs(
    seed: u64,
    snapshots: bool,
    run_test: impl Fn(SimulatedRun) -> Result<TestPass, String> + Sync,
) -> Result<RunResults, String> {
    let measure_at_scale = |scale: usize| {
        let pass = run_test(SimulatedRun {
            seed,
            scenario: Some(WorkloadOptions { scale, snapshots }.encode()),
            ..SimulatedRun::default()
        })?;
        pass.figures
            .and_then(|json| serde_json::from_str(&json).ok())
            .ok_or_else(|| "the run reported no measurements".to_string())
    };
    let [short, long] = std::thread::scope(|scope| {
        let threads = RUN_SCALES.map(|scale| scope.spawn(move || measure_at_scale(scale)));
        threads.map(|thread| thread.join().expect("a measuring thread panicked"))
    });
    Ok([short?, long?])
}

/// Returns a note for each metric that is much worse than in correct solutions. Only the long run
/// is considered, because its results depend less on chance.
pub(crate) fn describe_inefficiencies(configuration: &str, results: &RunResults) -> Vec<String> {
    let [_, long_run] = results;
    let mut notes = Vec::new();
    for measurement in long_run {
        let metric = measurement.metric;
        let Some(range) = reference_range(configuration, LONG_RUN_SCALE, metric) else {
            continue;
        };
        // A small difference may be a matter of design, so report it only if its cause is known.
        let is_worth_a_note = if measurement.is_cause_certain {
            metric.is_worse(measurement.value, range)
        } else {
            metric.is_much_worse(measurement.value, range)
        };
        if is_worth_a_note {
            notes.push(format!(
                "{}: {}, compared with {range} for correct solutions. {}.",
                metric.label(),
                format_number(measurement.value),
                measurement.explanation
            ));
        }
    }
    notes
}
