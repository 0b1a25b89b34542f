//! Sample tests in simulation: each is run as a user would run it, and its output is read.
#![cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64"),
    target_env = "gnu"
))]
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows it in tests; this is for their helpers"
)]

mod samples;

use samples::{Ended, copy, files, run, samples};
use std::process::Command;
use tempfile::TempDir;

/// Simulates a test with these variables.
fn simulate(test: &str, environment: &[(&str, &str)]) -> Ended {
    simulate_with(&mut samples(&[]), test, environment)
}

/// The same with a copy of the program.
fn simulate_with(program: &mut Command, test: &str, environment: &[(&str, &str)]) -> Ended {
    run(program
        .args(["--exact", test])
        .env("LAB_SIM", "1")
        .envs(environment.iter().copied()))
}

#[test]
fn simulated_tests_end_as_they_should() {
    samples::check_cases(include_str!("simulation.txt"));
}

/// The ways of switching threads, as values of LAB_SIM_SWITCH.
const SWITCHERS: [&str; 2] = ["", "kernel"];

/// In a copy of a process that has done something already, a run must be as in a new process: otherwise nobody could replay it.
#[test]
fn a_run_in_a_copy_is_the_same() {
    let ended = run(samples(&["copies"]).env("RUST_LOG", "harness=debug"));
    ended.passes(&["Ok(TestPass", "fingerprint"]);
    let lines: Vec<&str> = ended.text.lines().collect();
    assert_eq!(lines.len(), 8, "{}", ended.text);
    lines
        .chunks(2)
        .for_each(|runs| assert_eq!(runs[0], runs[1]));
}

/// The names of the pictures of a program in this folder.
fn pictures(folder: &TempDir) -> Vec<String> {
    let mut names = files(&folder.path().join("pictures"));
    names.retain(|name| name.ends_with(".html"));
    names
}

/// However many threads the test starts.
#[test]
fn a_simulation_has_few_kernel_threads() {
    for (switcher, said) in [
        ("", "  kernel threads: 3\n"),
        ("kernel", "  kernel threads: 1006\n"),
    ] {
        simulate("starts_a_thousand_threads", &[("LAB_SIM_SWITCH", switcher)]).passes(&[said]);
    }
}

#[test]
fn a_stack_that_finds_no_memory_is_an_error() {
    for switcher in SWITCHERS {
        let mut command = samples::clean(Command::new("bash"), &[]);
        let limited = "ulimit -v 1500000; exec \"$0\" \"$@\"";
        command
            .args(["-c", limited, env!("CARGO_BIN_EXE_sample-tests")])
            .env("LAB_SIM_SWITCH", switcher);
        let ended = simulate_with(&mut command, "starts_threads_without_end", &[]);
        ended.fails(&["there is no memory for the stack of another thread, of 2048 KiB"]);
    }
}

#[test]
fn a_seed_that_fails_is_found_and_replayed() {
    let ended = simulate(
        "fails_now_and_then",
        &[("LAB_SEED", "1"), ("LAB_RUNS", "200")],
    );
    ended.fails(&["lost update at"]);
    let (_, seed) = ended.text.split_once("failed with seed ").unwrap();
    let (seed, _) = seed.split_once(';').unwrap();
    let failure = |ended: &Ended| {
        ended
            .text
            .lines()
            .find(|line| line.contains("FAILED after"))
            .unwrap()
            .to_string()
    };
    for log in ["", "debug"] {
        let again = simulate(
            "fails_now_and_then",
            &[("LAB_SEED", seed), ("RUST_LOG", log)],
        );
        assert_eq!(failure(&again), failure(&ended));
        assert_eq!(
            again.text.contains("client 1 has read"),
            log == "debug",
            "{}",
            again.text
        );
    }
    // Others do not fail, or this were no test of the seed.
    let many = [
        ("LAB_SEED", "1"),
        ("LAB_RUNS", "50"),
        ("LAB_KEEP_GOING", "1"),
    ];
    let text = simulate("fails_now_and_then", &many).text;
    let (failures, list) = text.split_once(" of 50 seeds failed:\n").unwrap();
    let failures: usize = failures
        .rsplit(char::is_whitespace)
        .next()
        .unwrap()
        .parse()
        .unwrap();
    // Each with what was said of it.
    let named = list
        .lines()
        .take_while(|line| line.starts_with("  ") && line.contains(": "))
        .count();
    assert!((1..50).contains(&failures) && named == failures, "{text}");
}

/// The folder for the traces is made, and they stay there.
#[test]
fn two_runs_are_compared() {
    let folder = tempfile::tempdir().unwrap();
    let traces = folder.path().join("not/there");
    let twice = [
        ("LAB_SEED", "1"),
        ("LAB_TWICE", "1"),
        ("LAB_TRACE", traces.to_str().unwrap()),
    ];
    simulate("passes", &twice).passes(&[]);
    assert_eq!(files(&traces), ["passes-1", "passes-1-again"]);
    let ended = simulate("differs_from_run_to_run", &twice[..2]);
    ended.fails(&["a second run with the same seed went another way"]);
    let (_, traces) = ended.text.split_once("The traces: ").unwrap();
    for trace in traces.lines().next().unwrap().split(' ') {
        assert!(
            std::fs::read_to_string(trace).unwrap().contains("process "),
            "it can be read: {trace}"
        );
        std::fs::remove_file(trace).unwrap();
    }
}

/// Roles and terms are asked for by a thread of the simulation, and the test fails after that.
#[test]
fn a_picture_shows_what_happened_in_virtual_time() {
    let ended = simulate(
        "breaks_a_history",
        &[("LAB_SEED", "7"), ("RUST_LOG", "debug")],
    );
    let [log, picture] = ended.drawn();
    let lanes: Vec<&str> = picture.split("\"name\":\"server ").collect();
    let leads = "\"kind\":\"state\",\"term\":7,\"leads\":true";
    let leaders: Vec<_> = lanes
        .iter()
        .filter(|lane| lane.contains(leads))
        .map(|lane| &lane[..1])
        .collect();
    assert_eq!(leaders, ["1"]);
    let (_, end) = picture.split_once("\"end\":").unwrap();
    let end: u64 = end.split_once(',').unwrap().0.parse().unwrap();
    // The test sleeps for 18 ms.
    assert!((18_000..1_000_000).contains(&end), "after {end} us");
    let line = log
        .lines()
        .find(|line| line.contains("server 1, term 7: applies"))
        .unwrap();
    assert!(
        line.contains(" S1 ") && ended.text.contains(line),
        "{line}: printed as it is kept"
    );
    let (_, replay) = ended
        .text
        .split_once("breaks_a_history failed with seed 7; this replays it:\n  ")
        .unwrap();
    let replay = replay.lines().next().unwrap();
    assert!(
        log.contains(&format!(
            "# simulation, seed 7; this replays it:\n#   {replay}\n"
        )),
        "{log}"
    );
    assert!(
        picture.contains(&format!("\"simulation\":{{\"replay\":\"{replay}\"")),
        "{replay}"
    );
}

#[test]
fn a_run_depends_on_its_seed_and_strategy_and_not_on_what_is_drawn_and_printed() {
    let (folder, program) = copy();
    let trace = |test: &str, seed: &str, environment: &[(&str, &str)]| {
        let to = folder.path().join("traces");
        let environment = [
            &[("LAB_SEED", seed), ("LAB_TRACE", to.to_str().unwrap())],
            environment,
        ]
        .concat();
        simulate_with(&mut program(), test, &environment);
        std::fs::read_to_string(to.join(format!("{test}-{seed}"))).unwrap()
    };
    // One that fails, and one that passes. The last locks what it logs.
    for (test, said) in [
        ("breaks_a_history", "has done: client 2: get(\"k\")"),
        ("passes", "end: "),
        ("logs_what_is_locked", "server 1: 1"),
    ] {
        let first = trace(test, "5", &[]);
        assert!(first.contains(said), "{first}");
        for environment in [
            [("LAB_PICTURE", "0")],
            [("LAB_PICTURE", "1")],
            [("RUST_LOG", "debug")],
        ] {
            assert_eq!(first, trace(test, "5", &environment), "{environment:?}");
        }
        // Something that is left to chance may be the same nine times in ten.
        (0..20).for_each(|_| assert_eq!(first, trace(test, "5", &[])));
    }
    let drawn = ["breaks_a_history", "logs_what_is_locked", "passes"];
    assert_eq!(
        pictures(&folder),
        drawn.map(|test| format!("{test}-seed-5.html"))
    );
    for strategy in ["uniform", "priorities", "pauses"] {
        let trace = |seed| trace("fails_now_and_then", seed, &[("LAB_STRATEGY", strategy)]);
        let first = trace("3");
        assert!(first.contains("client 0 has read"), "{first}");
        assert_eq!(first, trace("3"), "{strategy}");
        assert_ne!(first, trace("4"), "{strategy}");
    }
}

/// A run is recorded only when it has failed, in a second run. If that passes, which only a fault of the simulator explains, the
/// first failure counts.
#[test]
fn a_failure_counts_even_if_it_does_not_come_again() {
    for runs in ["1", "2"] {
        let folder = tempfile::tempdir().unwrap();
        let environment = [
            ("LAB_RUNS", runs),
            ("TMPDIR", folder.path().to_str().unwrap()),
        ];
        simulate("fails_once", &environment).fails(&[
            "the first failure",
            "what led to this is not known: a second run with this seed",
        ]);
    }
}

/// Each failure of many would take up some megabytes.
#[test]
fn of_many_failures_the_first_is_drawn() {
    let (folder, program) = copy();
    let many = |more: &[(&str, &str)]| {
        let many = [&[("LAB_SEED", "1"), ("LAB_RUNS", "30")], more].concat();
        simulate_with(&mut program(), "fails_now_and_then", &many)
    };
    many(&[("LAB_PICTURE", "0")]).fails(&["lost update"]);
    assert!(pictures(&folder).is_empty());
    for more in [
        &[][..],
        &[("LAB_KEEP_GOING", "1")],
        &[("LAB_PICTURE", "1")],
        &[("LAB_TWICE", "1")],
    ] {
        let ended = many(more);
        let (_, seed) = ended.text.split_once("failed with seed ").unwrap();
        let (seed, _) = seed.split_once(';').unwrap();
        assert!(
            ended.drawn()[1].contains("lost update at"),
            "{}",
            ended.text
        );
        assert_eq!(
            pictures(&folder),
            [format!("fails_now_and_then-seed-{seed}.html")],
            "{}",
            ended.text
        );
    }
}

#[test]
fn of_one_test_the_newest_pictures_are_kept() {
    let (folder, program) = copy();
    let draw = |test: &str, seed: &str| {
        simulate_with(&mut program(), test, &[("LAB_SEED", seed)]);
    };
    draw("leaves_a_thread_extra", "1");
    ["11", "12", "13", "21", "22", "23"]
        .iter()
        .for_each(|seed| draw("panics", seed));
    let kept = ["leaves_a_thread_extra-seed-1.html".to_string()].into_iter();
    let kept = kept.chain([12, 13, 21, 22, 23].map(|seed| format!("panics-seed-{seed}.html")));
    assert_eq!(pictures(&folder), kept.collect::<Vec<_>>());
}
