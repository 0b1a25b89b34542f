//! The command line of a program that measures.

use crate::figures::{Cost, Costs, Figure, range};
use crate::run::short;
use clap::Parser;
use harness::{LeftThreads, SimulatedRun, Test, TestPass, TestRun, Trust};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// How long a run may take, in virtual time and in real time.
const LIMIT: Duration = Duration::from_secs(1000);

/// The lengths of the two runs.
const TIMES: [usize; 2] = [1, 10];

/// Measures what the solution costs.
#[derive(Parser)]
struct Arguments {
    /// The seed of both runs.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Let servers take snapshots.
    #[arg(long)]
    snapshots: bool,
    /// Print a line for each figure, as course/judge reads them.
    #[arg(long)]
    lines: bool,
}

/// The `main` of a program that measures. Exit code 2: it could not measure.
pub fn main(package: &str, test: &'static Test) -> ExitCode {
    if harness::is_child() {
        return harness::run_within(LIMIT, std::slice::from_ref(test), &[]);
    }
    let Arguments {
        seed,
        snapshots,
        lines,
    } = Arguments::parse();
    // cargo names the folder of the package that it runs a program of.
    let package_folder = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let workspace = package_folder
        .as_deref()
        .and_then(|folder| folder.ancestors().nth(3));
    let costs = measure(seed, snapshots, |simulation| {
        let run = TestRun {
            launch: Command::new(std::env::current_exe().map_err(|e| e.to_string())?).into(),
            test: test.0,
            limit: LIMIT,
            trust: Trust::OneOfMany,
            workspace,
            simulation: Some(simulation),
            left_threads: LeftThreads::Ignore,
        };
        let mut output = Vec::new();
        harness::run_test(run, &mut |text| output.extend_from_slice(text))
            .map_err(|why| format!("{why}\n{}", String::from_utf8_lossy(&output)))
    });
    let lab = lab(package, snapshots);
    match costs {
        Err(why) => {
            eprintln!("cost: nothing can be measured, because the solution fails:\n{why}");
            return ExitCode::from(2);
        }
        Ok(runs) if lines => {
            for (times, costs) in TIMES.iter().zip(&runs) {
                for Cost { figure, value, .. } in costs {
                    println!("{lab} {times} {figure:?} {value:.3}");
                }
            }
        }
        Ok(runs) => print(&lab, seed, &runs),
    }
    ExitCode::SUCCESS
}

/// What a solution wastes, in sentences. `run` runs the test of the program that measures.
///
/// # Errors
/// When nothing can be measured, because the solution fails.
pub fn wastes(
    package: &str,
    snapshots: bool,
    seed: u64,
    run: impl Fn(SimulatedRun) -> Result<TestPass, String> + Sync,
) -> Result<Vec<String>, String> {
    measure(seed, snapshots, run).map(|runs| sentences(&lab(package, snapshots), &runs))
}

/// What the ranges of the right solutions go by.
fn lab(package: &str, snapshots: bool) -> String {
    format!("{package}{}", if snapshots { "+snapshots" } else { "" })
}

/// Makes both runs at once.
fn measure(
    seed: u64,
    snapshots: bool,
    run: impl Fn(SimulatedRun) -> Result<TestPass, String> + Sync,
) -> Result<[Costs; 2], String> {
    let measure = |times: usize| {
        let scenario = Some(format!("{times} {snapshots}"));
        let pass = run(SimulatedRun {
            seed,
            scenario,
            ..SimulatedRun::default()
        })?;
        let costs = pass
            .figures
            .and_then(|figures| serde_json::from_str(&figures).ok());
        costs.ok_or_else(|| "the run has told no figures".to_string())
    };
    let [short, long] = std::thread::scope(|scope| {
        let runs = TIMES.map(|times| scope.spawn(move || measure(times)));
        runs.map(|run| run.join().expect("it does not panic"))
    });
    Ok([short?, long?])
}

/// A sentence for each figure that is far worse than those of the right solutions. Only the longer run is judged: chance matters less there.
fn sentences(lab: &str, [_, costs]: &[Costs; 2]) -> Vec<String> {
    let judge = |Cost {
                     figure,
                     value,
                     why,
                     is_known,
                 }: &Cost| {
        // A small difference may be a matter of style. If it is known where it comes from, it is told too.
        let is_worse = if *is_known {
            Figure::is_outside
        } else {
            Figure::is_far_outside
        };
        let range =
            range(lab, TIMES[1], *figure).filter(|range| is_worse(*figure, *value, *range))?;
        let (name, value, least, most) = (
            figure.label(),
            short(*value),
            short(range.0),
            short(range.1),
        );
        Some(format!(
            "{name}: {value}, and right solutions have {least} to {most}. {why}."
        ))
    };
    costs.iter().filter_map(judge).collect()
}

/// Prints the table, and the sentences under it.
fn print(lab: &str, seed: u64, runs: &[Costs; 2]) {
    let file = last_run(lab);
    let last = file.as_deref().and_then(|file| std::fs::read(file).ok());
    let last: Option<[Costs; 2]> = last.and_then(|last| serde_json::from_slice(&last).ok());
    // The first call has nothing to compare with.
    let column = |before: &str| {
        last.as_ref()
            .map_or(String::new(), |_| format!("{before:>8}"))
    };
    let titles = format!("{:>7}{}{:>15}", "now", column("before"), "right ones");
    let width = titles.len();
    println!(
        "{:36}{:^width$}{:^width$}",
        format!("{lab}, seed {seed}"),
        "400 operations",
        "4000 operations"
    );
    println!("{:36}{titles}{titles}", "");
    let of = |runs: &[Costs; 2], i: usize, figure| {
        runs[i]
            .iter()
            .find(|cost| cost.figure == figure)
            .map(|cost| short(cost.value))
    };
    for Cost { figure, .. } in &runs[0] {
        print!("{:36}", figure.label());
        for (i, times) in TIMES.into_iter().enumerate() {
            let [now, before] = [Some(runs), last.as_ref()].map(|runs| {
                runs.and_then(|runs| of(runs, i, *figure))
                    .unwrap_or("-".to_string())
            });
            let range = range(lab, times, *figure);
            let range = range.map_or("-".to_string(), |(least, most)| {
                format!("{} to {}", short(least), short(most))
            });
            print!("{now:>7}{}{range:>15}", column(&before));
        }
        println!();
    }
    if runs
        .iter()
        .flatten()
        .all(|cost| cost.figure != Figure::Entries)
    {
        println!(
            "\nHow many entries are sent is not known: no request is an append by its name and its fields (Figure 2: AppendEntries, entries)."
        );
    }
    sentences(lab, runs)
        .iter()
        .for_each(|sentence| println!("\n{sentence}"));
    // Ignore errors: the next table then has no column of this run.
    if let Some(file) = file {
        let _ = file.parent().map(std::fs::create_dir_all);
        let _ = std::fs::write(file, serde_json::to_vec(runs).unwrap_or_default());
    }
}

/// The file in `target` that holds the figures of the last run.
fn last_run(lab: &str) -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?;
    // target/debug/cost-raft
    program
        .ancestors()
        .nth(2)
        .map(|target: &Path| target.join("cost").join(lab))
}
