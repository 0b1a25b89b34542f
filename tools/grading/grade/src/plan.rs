//! The plan of a grading: which runs each test gets, and the rule that makes a verdict of them.
//!
//! A test has passed if enough of the runs that decide have passed (`--must-pass`), and no seed has failed that it must pass besides
//! (`--seeds`). A run can also show nothing: in real time, if there is too little time for it or it fails while the machine is busy; in
//! simulation, if a seed takes too long. Then a run with the other clock decides. If that shows nothing either, the test has no result, and
//! the hand-in no score: what the machine does never costs points.

use crate::deadlines;
use crate::lab::Test;
use crate::options::{Clock, Options, seeds_instead};
use crate::verdict::Reason;
use anyhow::{Result, bail};
use harness::{CAN_SIMULATE, TestPass};
use std::fmt;
use std::time::Duration;

/// The runs of these tests, in their order.
pub fn plan(options: &Options, tests: &[(&'static Test, f64)]) -> Vec<Run> {
    let runs = |number: u8, why: Why, seeds: &dyn Fn(&Test) -> u32| -> Vec<Run> {
        let (number, first_seed) = (
            number.into(),
            options.first_seed.wrapping_add(number.into()),
        );
        let run = |(test, seeds)| Run {
            test,
            number,
            seeds,
            first_seed,
            why: why.clone(),
        };
        tests
            .iter()
            .map(|(test, _)| seeds(test))
            .enumerate()
            .map(run)
            .collect()
    };
    let seeds = |test: &Test| {
        if test.is_long {
            options.long_seeds()
        } else {
            options.seeds()
        }
    };
    if options.time == Clock::Simulated {
        return runs(0, Why::Decides, &seeds);
    }
    // Some extra tests measure time, and are always simulated.
    let deciding =
        (0..options.runs).flat_map(|run| runs(run, Why::Decides, &|test| test.is_simulated.into()));
    let confirming = runs(0, Why::Confirms, &seeds)
        .into_iter()
        .filter(|run| run.seeds > 0);
    deciding.chain(confirming).collect()
}

/// The rule: what follows from a run of this test. An error means that there can be no score.
pub fn judge(run: &Run, test: &Test, shown: Shown) -> Result<Then> {
    use Nothing::{Disturbed, NoTime, Slow};
    let nothing = match (shown, &run.why) {
        (Shown::Failed(why), _) => return Ok(Then::Counts(Err(why))),
        (Shown::Passed(mut pass), why) => {
            if let Why::Replaces(nothing) = why {
                pass.remarks.insert(0, nothing.remark(run.seeds));
            }
            return Ok(Then::Counts(Ok(pass)));
        }
        (Shown::Nothing(nothing), _) => nothing,
    };
    let instead = |seeds| {
        Then::Instead(Run {
            seeds,
            why: Why::Replaces(nothing.clone()),
            ..*run
        })
    };
    Ok(match (&run.why, &nothing) {
        (Why::Confirms, Slow(seeds) | NoTime(seeds)) => Then::Keeps(*seeds),
        (Why::Decides, Disturbed { .. } | NoTime(_)) if run.seeds == 0 && CAN_SIMULATE => {
            instead(seeds_instead(test))
        }
        (Why::Decides, Slow(_)) if run.seeds > 0 => instead(0),
        (Why::Replaces(before), _) => bail!("{before}, and {nothing}{AGAIN}"),
        _ => bail!("{nothing}{AGAIN}"),
    })
}

/// How a message ends that there is no score.
const AGAIN: &str =
    ". Grade again, with less beside it, with fewer --seeds or with a later --deadline";

/// One entry of the plan: a run in real time, or simulated runs, all of which must pass.
#[derive(Clone, Debug, PartialEq)]
pub struct Run {
    /// The place of its test in the list of tests.
    pub test: usize,
    /// Which of the test's runs it is, from 0.
    pub number: usize,
    /// How many seeds are simulated; 0: it runs in real time.
    pub seeds: u32,
    /// The first of these seeds.
    pub first_seed: u64,
    pub why: Why,
}

impl Run {
    /// Lets simulation decide about this test, if a run in real time was planned.
    pub fn simulate(&mut self, test: &Test) {
        if self.why == Why::Decides && self.seeds == 0 {
            self.seeds = seeds_instead(test);
        }
    }

    /// The time that is kept for it while others run.
    pub fn reserve(&self, test: &Test) -> Duration {
        match self.seeds {
            0 => deadlines::of_test(test.seconds),
            seeds => deadlines::of_seeds(seeds, self.why != Why::Confirms),
        }
    }
}

/// Why a run is made.
#[derive(Clone, Debug, PartialEq)]
pub enum Why {
    /// The test must pass it, or enough runs like it.
    Decides,
    /// The test has passed, and must pass with these seeds too.
    Confirms,
    /// A run with the other clock has shown nothing.
    Replaces(Nothing),
}

/// What a run has shown of its test.
pub enum Shown {
    Passed(TestPass),
    Failed(Reason),
    Nothing(Nothing),
}

/// Why a run has shown nothing.
#[derive(Clone, Debug, PartialEq)]
pub enum Nothing {
    /// It failed for this reason while others had what it needs.
    Disturbed { failure: Reason, others: String },
    /// So many seeds had passed when the next one took too long.
    Slow(u32),
    /// So many seeds had passed when the time was up. In real time, there was too little time for the test.
    NoTime(u32),
}

/// A clause.
impl fmt::Display for Nothing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Nothing::Disturbed { failure, others } => {
                write!(
                    f,
                    "it failed while {others} ({})",
                    failure.single_line_text()
                )
            }
            Nothing::Slow(seeds) => write!(f, "it took too long to simulate, after {seeds} seeds"),
            Nothing::NoTime(seeds) => write!(f, "the time was up, after {seeds} simulated seeds"),
        }
    }
}

impl Nothing {
    /// What is said of a test that has passed all the same, with so many seeds.
    fn remark(&self, seeds: u32) -> String {
        match self {
            Nothing::Disturbed { others, .. } => format!(
                "it failed in real time while {others}; with {seeds} simulated seeds it passes, so it has passed"
            ),
            Nothing::NoTime(_) => {
                format!(
                    "it ran in simulation, with {seeds} seeds, because there was too little time"
                )
            }
            Nothing::Slow(_) => {
                "it ran in real time, once, because simulating it takes too long".to_string()
            }
        }
    }
}

/// What follows from a run.
#[derive(Debug, PartialEq)]
pub enum Then {
    /// The test has passed this run, or failed it for this reason.
    Counts(Result<TestPass, Reason>),
    /// This run decides instead.
    Instead(Run),
    /// The test keeps what it has earned, with so many seeds.
    Keeps(u32),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::Part;
    use crate::options::given;

    #[test]
    fn runs_in_real_time_come_first_and_then_the_seeds() {
        use Why::{Confirms, Decides};
        let planned = |words: &str| -> Vec<(usize, u32, Why)> {
            let options = given(words);
            let plan = plan(&options, &options.selected_tests().unwrap());
            plan.into_iter()
                .map(|run| (run.test, run.seeds, run.why))
                .collect()
        };
        // Of these two tests, the first is long.
        let two = "--tests 13,14";
        assert_eq!(planned(two), [(0, 0, Decides), (1, 0, Decides)]);
        assert_eq!(
            planned(&format!("{two} --runs 2 --seeds 3 --long-seeds 0")),
            [
                (0, 0, Decides),
                (1, 0, Decides),
                (0, 0, Decides),
                (1, 0, Decides),
                (1, 3, Confirms)
            ]
        );
        assert_eq!(
            planned(&format!("{two} --time simulated")),
            [(0, 1, Decides), (1, 10, Decides)]
        );
        // This one measures time.
        assert_eq!(planned("--part 2 --extra 1 --tests x9"), [(0, 1, Decides)]);
    }

    /// A run of a test that is not long, and which decides.
    const REAL: Run = Run {
        test: 3,
        number: 1,
        seeds: 0,
        first_seed: 7,
        why: Why::Decides,
    };

    fn judged(run: &Run, shown: Shown) -> Result<Then> {
        judge(run, &Part::Lab3A.tests()[run.test], shown)
    }

    /// All that a run can be without a word about the hand-in.
    fn nothings() -> [Nothing; 3] {
        let (failure, others) = ("it hung".into(), "others had it".to_string());
        [
            Nothing::Disturbed { failure, others },
            Nothing::Slow(2),
            Nothing::NoTime(2),
        ]
    }

    #[test]
    fn no_test_fails_unless_a_run_has_shown_a_fault() {
        let (mut runs, mut ends) = (vec![REAL, Run { seeds: 5, ..REAL }], 0);
        while let Some(run) = runs.pop() {
            for nothing in nothings() {
                match judged(&run, Shown::Nothing(nothing)) {
                    // The other clock decides, once.
                    Ok(Then::Instead(other)) => {
                        assert!((run.seeds == 0) != (other.seeds == 0) && run.why == Why::Decides);
                        runs.push(other);
                    }
                    Ok(then) => panic!("{run:?} decides: {then:?}"),
                    Err(why) => {
                        assert!(why.to_string().contains(". Grade again, "), "{why}");
                        ends += 1;
                    }
                }
            }
        }
        assert!(ends > 9, "{ends}");
    }

    #[test]
    fn a_test_that_others_disturb_passes_with_ten_seeds_or_one_if_it_is_long() {
        let [disturbed, slow, _] = nothings();
        let Ok(Then::Instead(seeds)) = judged(&REAL, Shown::Nothing(disturbed)) else {
            panic!("it is simulated")
        };
        assert_eq!(
            (seeds.test, seeds.number, seeds.seeds, seeds.first_seed),
            (3, 1, 10, 7)
        );
        let Ok(Then::Counts(Ok(passed))) = judged(&seeds, Shown::Passed(TestPass::default()))
        else {
            panic!("it has passed")
        };
        assert!(
            passed.remarks[0].starts_with("it failed in real time while others had it; with 10")
        );
        let mut long = Run { test: 0, ..REAL };
        long.simulate(&Part::Lab3A.tests()[0]);
        assert_eq!(long.seeds, 1);
        let Ok(Then::Instead(real)) = judged(&long, Shown::Nothing(slow.clone())) else {
            panic!("it runs in real time")
        };
        assert_eq!((real.seeds, real.why), (0, Why::Replaces(slow)));
    }

    #[test]
    fn seeds_that_only_confirm_cost_nothing_without_time() {
        let confirms = Run {
            seeds: 5,
            why: Why::Confirms,
            ..REAL
        };
        for nothing in [Nothing::Slow(2), Nothing::NoTime(2)] {
            assert_eq!(
                judged(&confirms, Shown::Nothing(nothing)).unwrap(),
                Then::Keeps(2)
            );
        }
    }
}
