//! Shows the verdict: as a table for people, and as Gradescope's file. Also says how a student repeats at home what has failed.

use crate::foreign::{quoted, shown};
use crate::lab::{Lab, Part};
use crate::verdict::{GradingResult, Reason, TestScore, number};
use hunt::{Failure, Trial};
use serde_json::{Value, json};

/// The table, for people.
pub fn table(verdict: &GradingResult) -> String {
    let mut text = String::new();
    let mut row = |[name, result, seconds, rpcs, operations, points]: [&str; 6], below: &str| {
        text += &format!(
            "{name:<33} {result:<6} {seconds:>7} {rpcs:>8} {operations:>10} {points:>6}\n"
        );
        text.extend(below.lines().map(|line| format!("    {line}\n")));
    };
    row(
        ["test", "result", "seconds", "RPCs", "operations", "points"],
        "",
    );
    for test in &verdict.tests {
        let [seconds, rpcs, operations] = test.figures.map_or_else(Default::default, |it| {
            [
                format!("{:.1}", it.seconds),
                it.rpcs.to_string(),
                it.operations.to_string(),
            ]
        });
        let points = test
            .score
            .map_or("gate".to_string(), |_| number(test.earned).to_string());
        // If nothing was run, the reason stands above the table, once.
        let reason = test.reason.as_ref().map_or("", |reason| &reason.text);
        row(
            [
                &test.name,
                &result(test),
                &seconds,
                &rpcs,
                &operations,
                &points,
            ],
            reason,
        );
    }
    let taken = verdict.hunt.as_ref().map_or(0.0, |hunt| hunt.taken);
    if let Some(hunt) = &verdict.hunt {
        let result = match hunt.seconds {
            None => "-",
            Some(_) if hunt.bug.is_some() => "FAIL",
            Some(_) => "pass",
        };
        let seconds = hunt
            .seconds
            .map_or(String::new(), |seconds| format!("{seconds:.1}"));
        let bug = hunt.bug.as_ref().map_or("", |bug| &bug.text);
        let below = format!("{}\n{bug}", hunt.summary);
        row(
            [
                "hunt",
                result,
                &seconds,
                "",
                "",
                &number(-taken).to_string(),
            ],
            &below,
        );
    }
    verdict
        .wastes
        .iter()
        .for_each(|waste| text += &format!("cost (no points): {waste}\n"));
    if let Some(gate) = verdict
        .tests
        .iter()
        .find(|test| test.score.is_none() && result(test).starts_with("FAIL"))
    {
        text += &format!(
            "No points count, because the extra test {:?} has failed.\n",
            gate.name
        );
    }
    let worth = verdict.tests.iter().map(|test| test.worth).sum();
    text += &format!(
        "{} of {} points\n",
        number(verdict.total_points()),
        number(worth)
    );
    if taken > 0.0 {
        text += &format!(
            "The {} points for the bug that the hunt has found are taken from the scores of the last tests that have \
             earned any.\n",
            number(taken)
        );
    }
    text
}

/// "pass", "FAIL", or "-" for a test that was not run. If there are several runs, also how many of them passed.
fn result(
    TestScore {
        has_passed,
        runs: [runs, passed],
        ..
    }: &TestScore,
) -> String {
    let word = match (has_passed, runs) {
        (true, _) => "pass",
        (false, 0) => "-",
        (false, _) => "FAIL",
    };
    if *runs > 1 {
        format!("{word} {passed}/{runs}")
    } else {
        word.to_string()
    }
}

/// Gradescope's results.json. Students see what failed tests have printed, and nothing else of the grader's output. A point is worth
/// `scale` points there.
pub fn gradescope(verdict: &GradingResult, scale: f64) -> String {
    let scaled = |points: f64| number((points * scale * 100.0).round() / 100.0);
    let status = |has_passed| if has_passed { "passed" } else { "failed" };
    let test = |test: &TestScore| {
        Some(json!({
            "name": test.name,
            "score": scaled(test.score?),
            "max_score": scaled(test.worth),
            "status": status(test.has_passed),
            // Why nothing was run stands above all tests.
            "output": match &test.reason {
                Some(reason) if !test.has_passed => shown(&reason.output),
                reason => reason.as_ref().map_or(String::new(), Reason::single_line_text),
            },
            "visibility": "visible",
        }))
    };
    let mut tests: Vec<Value> = verdict.tests.iter().filter_map(test).collect();
    if let Some(hunt) = verdict.hunt.as_ref().filter(|hunt| hunt.seconds.is_some()) {
        let status = status(hunt.bug.is_none());
        tests.push(
            json!({ "name": "hunt", "status": status, "output": hunt.summary, "visibility": "visible" }),
        );
    }
    let mut output = verdict
        .build
        .as_ref()
        .map_or_else(|| table(verdict), |why| quoted(&why.output));
    if scale != 1.0 {
        output += &format!(
            "Each of these points is worth {} points on Gradescope.\n",
            scaled(1.0)
        );
    }
    // The hunt has no score of its own, so Gradescope needs the sum.
    let score = scaled(verdict.total_points());
    // Otherwise Gradescope shows it as HTML, without what stands in `<>`.
    format!(
        "{:#}\n",
        json!({ "score": score, "output": output, "output_format": "text", "tests": tests })
    )
}

/// What a student can do about a seed that has failed.
pub fn replay(lab: Lab, function: &str, seed: u64) -> String {
    format!(
        "    This was a simulated run (docs/simulation.md): its seconds are virtual. To run this seed at home, on Linux:\n      \
         {}\n    A seed means the same run only in the same binary, and yours may differ from the grader's. If the test passes\n    \
         at home, put LAB_RUNS=100 in front of the command: it then runs a hundred seeds, from this one on.\n",
        harness::replay(lab.package(), "test_test", function, seed)
    )
}

/// What a student can do about the bug that the hunt has found.
pub fn hunt_again(
    part: Part,
    Failure {
        first, smallest, ..
    }: &Failure,
) -> String {
    let lab = &format!("LAB={part}");
    let indented = |label: &str, Trial { seed, scenario }: &Trial| {
        format!("    {label}, with seed {seed}:\n      {scenario}\n")
    };
    let mut text = indented("The first run that failed", first);
    if smallest.scenario != first.scenario {
        text += &indented("The smallest run that failed in the same way", smallest);
    }
    text + &format!(
        "    docs/hunt.md explains such a run. To hunt with this scenario and many seeds at home, on Linux:\n      {}\n    \
         To make this run alone:\n      {}\n    A seed means the same run only in the same binary, and yours may differ \
         from the grader's. If the run does not\n    fail at home, hunt with the scenario, or with all: make hunt {lab}\n",
        smallest.scenario.hunt_command(lab),
        smallest.simulated(lab).by_make("hunt").unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunting::summary;
    use crate::outcome::{Graded, Outcome};
    use crate::plan::{Run, Why};
    use crate::verdict::{Hunt, REVIEW_MARKER};
    use harness::{PassedLine, TestPass};
    use std::time::Duration;

    const RUN: Run = Run {
        test: 0,
        number: 0,
        seeds: 0,
        first_seed: 0,
        why: Why::Decides,
    };

    /// Two tests: one that has passed and one that has failed.
    fn graded() -> Graded {
        let line = PassedLine {
            seconds: 15.1,
            servers: 5,
            rpcs: 4653,
            rpc_width: 5,
            operations: 126,
        };
        let pass = TestPass {
            line: Some(line),
            ..TestPass::default()
        };
        let results = [
            (1, 5.0, Ok(pass)),
            (10, 2.5, Err("it: \"hung\"\x1b[2J\nmore".into())),
        ];
        let outcomes = results.map(|(number, points, result)| {
            let mut outcome = Outcome::new(&Part::Lab3A.tests()[number - 1], points);
            outcome.record(&RUN, result);
            outcome
        });
        let verdict = GradingResult {
            files: "the four files".to_string(),
            ..GradingResult::default()
        };
        Graded {
            outcomes: outcomes.into(),
            broken: 0.5,
            verdict,
        }
    }

    fn broken() -> GradingResult {
        let mut graded = graded();
        graded
            .outcomes
            .iter_mut()
            .for_each(|outcome| outcome.runs.clear());
        graded.verdict.build = Some("no\nwhy".into());
        assert_eq!(graded.open(), None);
        graded.verdict(2.0)
    }

    /// With a hunt of 20 s that has ended after `took` seconds.
    fn hunted(runs: u64, took: u64, failure: Option<Failure>) -> Graded {
        let mut graded = graded();
        let found = hunt::Found {
            runs,
            took: Duration::from_secs(took),
            warning: None,
            failure,
        };
        let summary = summary(&found, Duration::from_secs(20));
        let bug = found.failure.map(|bug| bug.message.as_str().into());
        graded.verdict.hunt = Some(Hunt {
            summary,
            seconds: Some(took as f64),
            bug,
            taken: 0.0,
        });
        graded
    }

    fn bug() -> Failure {
        let trial = |seed, scenario: &str| Trial {
            seed,
            scenario: scenario.parse().unwrap(),
        };
        Failure {
            first: trial(3, "5 servers, 2 clients: loss, crash"),
            smallest: trial(4, "3 servers, 1 client: crash"),
            message: "Election Safety: two leaders\nterm 5".to_string(),
        }
    }

    fn scores(verdict: &GradingResult) -> String {
        verdict.autolab().lines().last().unwrap().to_string()
    }

    fn semantic(verdict: &GradingResult) -> String {
        verdict.autolab().lines().next().unwrap().to_string()
    }

    fn json_of(text: &str) -> Value {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn the_scores_are_one_line_that_autolab_can_parse() {
        let line = scores(&graded().verdict(2.0));
        assert_eq!(
            line,
            r#"{"scores":{"01 one client":5,"10 restarts one client":0}}"#
        );
        // Autolab puts quotes round every run of letters or digits before a colon.
        let before_colon = |i: usize| line[..i].chars().next_back();
        assert!(
            line.match_indices(':')
                .all(|(i, _)| before_colon(i) == Some('"')),
            "{line}"
        );
        assert_eq!(
            scores(&broken()),
            r#"{"scores":{"01 one client":2.5,"10 restarts one client":1.25}}"#
        );
    }

    #[test]
    fn the_semantic_feedback_names_its_stages_and_hints() {
        let value = json_of(&semantic(&graded().verdict(2.0)));
        for stage in value["stages"].as_array().unwrap() {
            assert!(value[stage.as_str().unwrap()].is_object(), "{stage}");
        }
        assert_eq!(value["Tests"]["01 one client"]["passed"], true);
        assert_eq!(
            value["Tests"]["10 restarts one client"]["hint"],
            "it: \"hung\"\u{fffd}[2J"
        );
        assert_eq!(value["Build"]["the four files"]["passed"], true);
        let broken = json_of(&semantic(&broken()));
        assert_eq!(broken["Build"]["the four files"]["hint"], "no");
        assert_eq!(
            broken["Tests"]["10 restarts one client"],
            json!({"passed": false})
        );
    }

    #[test]
    fn a_gate_of_extra_tests_that_is_closed_takes_all_points_and_is_no_problem_of_autolab() {
        for (result, first, end) in [
            (Ok(TestPass::default()), 5, "\n5 of 7.5 points\n"),
            (
                Err("it hung".into()),
                0,
                "\nNo points count, because the extra test \"x1 append outlives its leader\" has failed.\n0 of 7.5 points\n",
            ),
        ] {
            let mut graded = graded();
            let mut gate = Outcome {
                is_gate: true,
                ..Outcome::new(&Part::Lab3A.extra_tests()[0], 0.0)
            };
            assert_eq!(graded.open(), None);
            graded.outcomes.push(gate.clone());
            assert_eq!(
                graded.open(),
                Some("x1 append outlives its leader"),
                "without a result there is no score"
            );
            gate.record(&RUN, result);
            graded.outcomes[2] = gate;
            let expected = json!({"scores": {"01 one client": first, "10 restarts one client": 0}});
            let verdict = graded.verdict(2.0);
            assert_eq!(json_of(&scores(&verdict)), expected);
            let table = table(&verdict);
            assert!(table.ends_with(end) && table.contains(" gate\n"), "{table}");
        }
    }

    #[test]
    fn gradescope_shows_what_a_failed_test_has_printed_and_why_nothing_compiles() {
        let mut graded = graded();
        let output = "Test: one (3A) ...\nit: \"hung\"\x1b[2J".to_string();
        graded.outcomes[1].runs = vec![Err(Reason {
            output,
            ..Reason::default()
        })];
        let verdict = graded.verdict(2.0);
        let value = json_of(&gradescope(&verdict, 1.0));
        assert_eq!(value["score"], 5);
        let tests = &value["tests"];
        assert_eq!(
            (&tests[0]["score"], &tests[0]["output"]),
            (&json!(5), &json!(""))
        );
        assert_eq!(
            (&tests[1]["max_score"], &tests[1]["status"]),
            (&json!(2.5), &json!("failed"))
        );
        assert_eq!(
            tests[1]["output"],
            "Test: one (3A) ...\nit: \"hung\"\u{fffd}[2J"
        );
        let value = json_of(&gradescope(&verdict, 100.0 / 45.0));
        assert_eq!(
            (&value["score"], &value["tests"][0]["max_score"]),
            (&json!(11.11), &json!(11.11))
        );
        let value = json_of(&gradescope(&broken(), 1.0));
        assert_eq!(
            (&value["output"], &value["output_format"]),
            (&json!("    | no\n    | why\n"), &json!("text"))
        );
        assert_eq!(value["tests"][1]["output"], "");
    }

    #[test]
    fn a_table_has_figures_reasons_and_the_sum_and_says_what_a_bug_costs() {
        let buggy = |hunt_points| hunted(7, 2, Some(bug())).verdict(hunt_points);
        let expected = "\
test                              result seconds     RPCs operations points
01 one client                     pass      15.1     4653        126      5
10 restarts one client            FAIL                                    0
    it: \"hung\"\u{fffd}[2J
hunt                              FAIL       2.0                         -2
    run 8 failed, after 2.0 s
    Election Safety: two leaders
3 of 7.5 points
The 2 points for the bug that the hunt has found are taken from the scores of the last tests that have earned any.
";
        assert_eq!(table(&buggy(2.0)), expected);
        assert!(table(&buggy(0.0)).ends_with("two leaders\n5 of 7.5 points\n"));
        assert_eq!(
            scores(&buggy(2.0)),
            r#"{"scores":{"01 one client":3,"10 restarts one client":0}}"#
        );
        assert_eq!(
            json_of(&gradescope(&buggy(2.0), 1.0))["tests"][2]["status"],
            "failed"
        );
        let feedback = json_of(&semantic(&buggy(2.0)));
        assert_eq!(feedback["stages"], json!(["Build", "Tests", "Hunt"]));
        assert_eq!(
            feedback["Hunt"]["hunt"],
            json!({"passed": false, "hint": "Election Safety: two leaders"})
        );

        let mut graded = graded();
        graded.outcomes[0].record(&RUN, Err("it hung".into()));
        assert!(table(&graded.clone().verdict(2.0)).contains("pass 1/2"));
        graded.outcomes[0].must_pass = 2;
        assert!(table(&graded.verdict(2.0)).contains("FAIL 1/2"));
        // Why nothing was run stands above the table.
        let table = table(&broken());
        assert!(table.contains(" -  ") && !table.contains("why"), "{table}");
    }

    #[test]
    fn a_verdict_is_read_as_it_was_written_and_so_is_that_of_an_earlier_release() {
        let mut graded = hunted(7, 2, Some(bug()));
        let rule = Some("A server votes once in a term.".to_string());
        let why = Reason {
            rule,
            look: true,
            .."it hung\nWhy: it voted twice".into()
        };
        graded.outcomes[1].runs = vec![Err(why.clone())];
        graded.outcomes.push(Outcome {
            is_gate: true,
            ..Outcome::new(&Part::Lab3A.extra_tests()[0], 0.0)
        });
        let tests = GradingResult::parse(&format!("much\n{}\n", graded.verdict(2.0).autolab()))
            .unwrap()
            .tests;
        assert_eq!(
            tests.iter().map(|test| test.score).collect::<Vec<_>>(),
            [Some(3.0), Some(0.0), None]
        );
        assert_eq!(
            tests.iter().map(|test| test.has_passed).collect::<Vec<_>>(),
            [true, false, false]
        );
        let read = Reason {
            text: why.single_line_text(),
            output: String::new(),
            ..why
        };
        assert_eq!(tests[1].reason, Some(read));

        let old = format!(
            "{{\"Tests\":{{\"a\":{{\"passed\":true,\"remark\":\"odd: {REVIEW_MARKER}\"}}}}}}\n{{\"scores\":{{\"a\":5}}}}\n"
        );
        let test = &GradingResult::parse(&old).unwrap().tests[0];
        assert!(test.has_passed && test.reason.as_ref().unwrap().look && test.score == Some(5.0));
        for (hint, rule) in [
            (
                "it Why: 0 lost entry 7: it was there. A server saves entries.",
                "A server saves entries.",
            ),
            (
                "it Why: server 1 had heard from nobody: no majority had it.",
                "no majority had it.",
            ),
        ] {
            let old = format!(
                "{{\"Tests\":{{\"a\":{{\"passed\":false,\"hint\":{hint:?}}}}}}}\n{{\"scores\":{{\"a\":0}}}}\n"
            );
            let reason = GradingResult::parse(&old)
                .unwrap()
                .tests
                .remove(0)
                .reason
                .unwrap();
            assert_eq!(reason.rule.as_deref(), Some(rule));
        }
        assert_eq!(
            GradingResult::parse("{\"scores\":{\"a\":9}}\nthe grader failed\n"),
            None
        );
    }

    #[test]
    fn a_seed_that_failed_comes_with_the_command_that_runs_it() {
        let text = replay(Lab::Three, "test_basic_3a", 17);
        let command =
            "LAB_SIM=1 LAB_SEED=17 cargo test -p kvraft --test test_test -- --exact test_basic_3a";
        assert!(text.lines().any(|line| line.trim() == command), "{text}");
        assert!(text.lines().all(|line| line.starts_with("    ")), "{text}");
    }

    #[test]
    fn a_hunt_that_found_nothing_or_did_not_run_costs_nothing() {
        let mut not_run = graded();
        not_run.verdict.hunt = Some(Hunt::none("the time was up"));
        for (graded, says, stages) in [
            (
                hunted(90, 20, None),
                "none of 90 runs failed, in 20.0 s\n",
                3,
            ),
            (
                hunted(90, 5, None),
                "in 5.0 s of the 20 s that were asked for: the time was up\n",
                3,
            ),
            (not_run, "there was no hunt: the time was up\n", 2),
        ] {
            let verdict = graded.verdict(2.0);
            let text = table(&verdict);
            assert!(
                text.contains(says) && text.ends_with("5 of 7.5 points\n"),
                "{text}"
            );
            assert_eq!(
                json_of(&semantic(&verdict))["stages"]
                    .as_array()
                    .unwrap()
                    .len(),
                stages,
                "{says}"
            );
        }
    }

    #[test]
    fn a_bug_comes_with_the_scenario_and_the_commands_that_find_it_again() {
        let scenario = "3 servers, 1 client, 1000 ms, uniform: crash";
        for (part, lab) in [(Part::Lab3A, "LAB=3A"), (Part::Lab2, "LAB=2")] {
            let text = hunt_again(part, &bug());
            for line in [
                scenario.to_string(),
                format!("make hunt {lab} SCENARIO='{scenario}'"),
                format!("make hunt {lab} LAB_SEED=4 SCENARIO='{scenario}'"),
            ] {
                assert!(
                    text.lines().any(|other| other.trim() == line),
                    "{line}: {text}"
                );
            }
            assert!(text.lines().all(|line| line.starts_with("    ")), "{text}");
        }
    }
}
