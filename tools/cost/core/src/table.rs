//! Prints the measurements, next to the reference ranges and the results of the previous
//! invocation.

use crate::comparison::{RUN_SCALES, ShortAndLongResults, describe_inefficiencies};
use crate::metrics::{Metric, MetricValue, format_number, reference_range};
use std::fs;
use std::path::PathBuf;

const LABEL_COLUMN_WIDTH: usize = 36;

/// Prints one line per measurement. The reference ranges are computed from such lines.
pub(crate) fn print_machine_readable(configuration: &str, results: &ShortAndLongResults) {
    for (scale, measurements) in RUN_SCALES.iter().zip(results) {
        for MetricValue { metric, value, .. } in measurements {
            println!("{configuration} {scale} {metric} {value:.3}");
        }
    }
}

/// Prints the table of metrics, followed by a warning for each inefficiency. Then saves the
/// results, so that the next `make cost` can show them in its "before" column.
pub(crate) fn print_table(configuration: &str, seed: u64, results: &ShortAndLongResults) {
    let previous = load_previous_results(configuration);
    // The "before" column is omitted if there are no previous results.
    let format_cells = |now: &str, before: &str, range: &str| match previous {
        Some(_) => format!("{now:>7}{before:>8}{range:>15}"),
        None => format!("{now:>7}{range:>15}"),
    };

    let headings = format_cells("now", "before", "correct range");
    let width = headings.len();
    println!(
        "{:LABEL_COLUMN_WIDTH$}{:^width$}{:^width$}",
        format!("{configuration}, seed {seed}"),
        "400 operations",
        "4000 operations"
    );
    println!("{:LABEL_COLUMN_WIDTH$}{headings}{headings}", "");

    for metric in results[0].iter().map(|measurement| measurement.metric) {
        print!("{:LABEL_COLUMN_WIDTH$}", metric.label());
        for (run, scale) in RUN_SCALES.into_iter().enumerate() {
            let now = format_metric_value(&results[run], metric);
            let before = match &previous {
                Some(previous) => format_metric_value(&previous[run], metric),
                None => String::new(),
            };
            let range = match reference_range(configuration, scale, metric) {
                Some(range) => range.to_string(),
                None => "-".to_string(),
            };
            print!("{}", format_cells(&now, &before, &range));
        }
        println!();
    }

    let mut measurements = results.iter().flatten();
    if !measurements.any(|measurement| measurement.metric == Metric::EntriesPerCommit) {
        println!(
            "\nThe number of entries sent is unknown, because no RPC was recognized as \
             AppendEntries.\nUse the names from Figure 2: AppendEntries, with a field `entries`."
        );
    }
    for note in describe_inefficiencies(configuration, results) {
        println!("\n{note}");
    }
    save_results(configuration, results);
}

/// Formats the value of `metric`, or returns "-" if it was not measured.
fn format_metric_value(measurements: &[MetricValue], metric: Metric) -> String {
    match measurements.iter().find(|other| other.metric == metric) {
        Some(measurement) => format_number(measurement.value),
        None => "-".to_string(),
    }
}

fn load_previous_results(configuration: &str) -> Option<ShortAndLongResults> {
    let json = fs::read(saved_results_path(configuration)?).ok()?;
    serde_json::from_slice(&json).ok()
}

/// Saves the results for the next table's "before" column. Errors are ignored, because the only
/// consequence is that the column is missing or out of date.
fn save_results(configuration: &str, results: &ShortAndLongResults) {
    let Some(path) = saved_results_path(configuration) else {
        return;
    };
    if let Some(directory) = path.parent() {
        let _ = fs::create_dir_all(directory);
    }
    let _ = fs::write(path, serde_json::to_vec(results).unwrap_or_default());
}

/// Returns the file in cargo's target directory that holds the latest results.
fn saved_results_path(configuration: &str) -> Option<PathBuf> {
    let binary = std::env::current_exe().ok()?;
    let profile_dir = binary.parent()?;
    let target_dir = profile_dir.parent()?;
    Some(target_dir.join("cost").join(configuration))
}
