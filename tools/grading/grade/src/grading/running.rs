//! Makes the runs of the plan, one after the other, and prints how they end.

use super::{Grading, TOO_SHORT};
use crate::busy::Watch;
use crate::console::{print, say};
use crate::deadlines;
use crate::foreign;
use crate::lab::Test;
use crate::options::Clock;
use crate::plan::{Nothing, Run, Shown, Then, Why, judge};
use crate::report;
use crate::run::{Runner, lacked};
use crate::verdict::Reason;
use anyhow::{Context, Result};
use harness::{CAN_SIMULATE, TestFailure, TestPass};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

impl Grading {
    /// `busy`: who had the processors during the build.
    pub(super) fn run_tests(&self, runner: &Runner<'_>, busy: Option<String>) -> Result<()> {
        let mut plan = VecDeque::from(self.plan.clone());
        let mut heading = String::new();
        let in_the_way = || {
            busy.or_else(|| runner.lacks_processes())
                .or_else(|| self.lacks_time(&plan))
        };
        if self.options.time == Clock::Real
            && CAN_SIMULATE
            && let Some(why) = in_the_way()
        {
            say(&format!(
                "simulating the tests, with --time simulated --first-seed {}: {why}",
                self.options.first_seed
            ));
            self.simulate_all(&mut plan);
        }
        while let Some(run) = plan.pop_front() {
            let test = {
                let outcome = &self.graded.lock().outcomes[run.test];
                if !outcome.needs(&run) {
                    continue;
                }
                outcome.test
            };
            let last = std::mem::replace(&mut heading, self.heading(&run));
            if heading != last {
                say(&format!("{heading} ({})", self.since_start()));
            }
            let shown = self.make(runner, &run, test, self.share(&run, &plan))?;
            match judge(&run, test, shown)
                .with_context(|| format!("{:?} has no result", test.problem))?
            {
                Then::Counts(result) => self.graded.lock().outcomes[run.test].record(&run, result),
                Then::Keeps(seeds) => self.graded.lock().outcomes[run.test].seeds.0 = seeds,
                Then::Instead(other) => {
                    // The other tests need not show the same again.
                    if other.seeds == 0 {
                        self.run_slow_ones(&mut plan, test);
                    } else {
                        self.simulate_all(&mut plan);
                    }
                    plan.push_front(other);
                }
            }
        }
        Ok(())
    }

    /// Lets simulation decide about the tests of the plan.
    fn simulate_all(&self, plan: &mut VecDeque<Run>) {
        let outcomes = &self.graded.lock().outcomes;
        plan.iter_mut()
            .for_each(|run| run.simulate(outcomes[run.test].test));
    }

    /// Lets real time decide about those tests of the plan that take at least as long to simulate as `slow`, which has taken too long.
    fn run_slow_ones(&self, plan: &mut VecDeque<Run>, slow: &Test) {
        let outcomes = &self.graded.lock().outcomes;
        let is_slow = |run: &&mut Run| outcomes[run.test].test.is_long || !slow.is_long;
        for run in plan
            .iter_mut()
            .filter(|run| run.why == Why::Decides && run.seeds > 0)
            .filter(is_slow)
        {
            (run.seeds, run.why) = (0, Why::Replaces(Nothing::Slow(0)));
        }
    }

    /// A clause if there is too little time for the plan's runs in real time.
    fn lacks_time(&self, plan: &VecDeque<Run>) -> Option<String> {
        let outcomes = &self.graded.lock().outcomes;
        let real = plan
            .iter()
            .filter(|run| run.seeds == 0 && outcomes[run.test].needs(run));
        let needed: Duration = real.map(|run| run.reserve(outcomes[run.test].test)).sum();
        let left = self.left();
        (needed > left).then(|| {
            format!(
                "in real time they may need {} s, and {} s are left",
                needed.as_secs(),
                left.as_secs()
            )
        })
    }

    fn heading(&self, run: &Run) -> String {
        let (which, option) = match (&run.why, self.options.time) {
            (Why::Confirms, _) => ("tests that have passed", ""),
            (_, Clock::Simulated) => ("tests", "--time simulated "),
            (_, Clock::Real) => return "running the tests".to_string(),
        };
        format!(
            "simulating the {which}, with {option}--seeds {} --long-seeds {} --first-seed {}",
            self.options.seeds(),
            self.options.long_seeds(),
            self.options.first_seed
        )
    }

    /// How long a run may take. `plan` has the later ones.
    fn share(&self, run: &Run, plan: &VecDeque<Run>) -> Duration {
        let outcomes = &self.graded.lock().outcomes;
        let kept = |run: &Run| run.reserve(outcomes[run.test].test);
        let (confirming, deciding): (Vec<&Run>, Vec<&Run>) =
            plan.iter().partition(|later| later.why == Why::Confirms);
        let hunt = deadlines::of_hunt(self.options.hunt_duration());
        let seeds = || confirming.iter().map(|later| kept(later)).sum::<Duration>();
        let (later, optional) = match run.why {
            Why::Confirms => (seeds(), hunt),
            _ => {
                let needed = deciding
                    .iter()
                    .filter(|later| outcomes[later.test].needs(later));
                (needed.map(|later| kept(later)).sum(), seeds() + hunt)
            }
        };
        deadlines::share(self.left(), kept(run), later, optional)
            .min(deadlines::longest(outcomes[run.test].test))
    }

    fn make(&self, runner: &Runner<'_>, run: &Run, test: &Test, share: Duration) -> Result<Shown> {
        let problem = test.problem;
        print(&match (&run.why, run.seeds) {
            (Why::Replaces(Nothing::Disturbed { others, .. }), _) => {
                format!("{others} meanwhile; simulated ... ")
            }
            (Why::Replaces(_), 0) => format!("{problem}, in real time instead ... "),
            (_, 0) => format!("{problem} ... "),
            _ => format!("{problem}, simulated ... "),
        });
        if run.seeds > 0 {
            self.simulate(runner, run, test, share)
        } else {
            self.run_in_real_time(runner, test, share)
        }
    }

    fn run_in_real_time(&self, runner: &Runner<'_>, test: &Test, share: Duration) -> Result<Shown> {
        // A right solution could fail for this reason alone.
        if share.as_secs_f64() < test.seconds {
            say("not run: there is too little time");
            return Ok(Shown::Nothing(Nothing::NoTime(0)));
        }
        let watch = Watch::begin();
        let (result, output) = runner.run(test.function, share, None)?;
        let others = result
            .as_ref()
            .err()
            .and_then(lacked)
            .or_else(|| watch.others());
        Ok(match result {
            Ok(pass) => {
                say(&format!(
                    "passed, {:.1} s",
                    pass.line.map_or(0.0, |line| line.seconds)
                ));
                show_remarks(&pass);
                Shown::Passed(pass)
            }
            Err(failure) => {
                say("FAILED");
                let failure = shown(&output, &failure);
                match others {
                    Some(others) => Shown::Nothing(Nothing::Disturbed { failure, others }),
                    None => Shown::Failed(failure),
                }
            }
        })
    }

    /// Simulates a test until a seed fails, all have passed, or its share of the time is up.
    fn simulate(
        &self,
        runner: &Runner<'_>,
        run: &Run,
        test: &Test,
        share: Duration,
    ) -> Result<Shown> {
        let began = Instant::now();
        let mut all = TestPass::default();
        for number in 0..run.seeds {
            let seed = run.first_seed.wrapping_add(number.into());
            let left = share.saturating_sub(began.elapsed());
            if left < TOO_SHORT {
                say(&format!(
                    "the time is up after {number} of {} seeds",
                    run.seeds
                ));
                return Ok(Shown::Nothing(Nothing::NoTime(number)));
            }
            // A seed that begins late gets time enough to end.
            let limit = deadlines::simulated_limit(test, left.max(share / 2).min(self.left()));
            let (result, output) = runner.run(test.function, limit, Some(seed))?;
            match result {
                Ok(pass) => {
                    show_remarks(&pass);
                    all = TestPass {
                        remarks: [all.remarks, pass.remarks].concat(),
                        ..pass
                    };
                }
                Err(TestFailure::Hung(_)) => {
                    say(&format!(
                        "seed {seed} had not ended after {} s",
                        began.elapsed().as_secs()
                    ));
                    return Ok(Shown::Nothing(Nothing::Slow(number)));
                }
                Err(failure) => {
                    say(&format!("FAILED with seed {seed}"));
                    let why = shown(&output, &failure);
                    if let Some(others) = lacked(&failure) {
                        return Ok(Shown::Nothing(Nothing::Disturbed {
                            failure: why,
                            others,
                        }));
                    }
                    print(&report::replay(self.lab(), test.function, seed));
                    return Ok(Shown::Failed(Reason {
                        text: format!("simulated with seed {seed}: {}", why.text),
                        ..why
                    }));
                }
            }
        }
        say(&format!(
            "passed, in {:.1} s of real time",
            began.elapsed().as_secs_f64()
        ));
        Ok(Shown::Passed(all))
    }
}

/// Prints what a test has printed, and why it failed. Returns both.
fn shown(output: &str, failure: &TestFailure) -> Reason {
    // The harness may have printed the reason already.
    let why = failure.to_string();
    let output = format!(
        "{output}\n{}",
        if output.contains(why.trim()) {
            ""
        } else {
            &why
        }
    );
    print(&foreign::quoted(&output));
    Reason {
        output,
        ..failure.into()
    }
}

/// Prints what looked odd in a run that has passed.
fn show_remarks(pass: &TestPass) {
    for remark in &pass.remarks {
        print(&foreign::quoted(&format!("remark: {remark}")));
    }
}
