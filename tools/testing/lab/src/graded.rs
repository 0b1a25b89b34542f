//! The table of the tests that are graded: what they are worth, and how long they take.
//!
//! The other programs read it. Pages that repeat something of it are compared with it (`cargo test -p map`).

use crate::{Lab, Part};
use std::sync::LazyLock;
use std::time::Duration;

/// How long a test may take unless the table says otherwise (`checkTimeout` in the Go lab's config.go).
pub const LIMIT: Duration = Duration::from_secs(120);

/// A test that is graded.
#[derive(Clone, Copy, Debug)]
pub struct Test {
    /// The part that it belongs to.
    pub part: Part,
    /// The name of its function in the test binary.
    pub function: &'static str,
    /// Its number, which is its place in the table, and its name: on Autolab, which takes letters, digits, spaces, `_` and `-`.
    pub problem: &'static str,
    /// Its points, unless the instructor says otherwise.
    pub points: f64,
    /// How many seconds it takes when all is well, clean-up included.
    pub seconds: f64,
    /// How long it may take. A test with a limit of its own is `Test { limit: Duration::from_secs(300), ..test(..) }` in the table.
    pub limit: Duration,
    /// True if its points are extra credit where its part is graded alone.
    pub is_extra_credit: bool,
    /// True if it measures time and is therefore always simulated.
    pub is_simulated: bool,
    /// True if its clients make thousands of operations one after the other, on a network that delays none: a simulated run takes 0.3 s
    /// or more of processor time, and the other tests' runs take 0.1 s on average.
    pub is_long: bool,
}

/// A row of the table, and below it what can be added to a row.
const fn test(function: &'static str, name: &'static str, points: f64, seconds: f64) -> Test {
    let [is_extra_credit, is_simulated, is_long] = [false; 3];
    // The table says which part it is.
    let (part, problem, limit) = (Part::Lab2A, name, LIMIT);
    Test {
        part,
        function,
        problem,
        points,
        seconds,
        limit,
        is_extra_credit,
        is_simulated,
        is_long,
    }
}

/// An extra test, which earns no points, and runs only if the instructor wants it.
const fn extra(function: &'static str, name: &'static str, seconds: f64) -> Test {
    test(function, name, 0.0, seconds)
}

impl Test {
    const fn long(self) -> Test {
        Test {
            is_long: true,
            ..self
        }
    }

    const fn extra_credit(self) -> Test {
        Test {
            is_extra_credit: true,
            ..self
        }
    }

    const fn simulated(self) -> Test {
        Test {
            is_simulated: true,
            ..self
        }
    }

    /// Whether it is an extra test.
    pub fn is_extra(&self) -> bool {
        self.function.ends_with("_extra")
    }
}

/// The tests in the order in which they run: function, name, points (no extra test has any), and usual seconds. Extra tests of Lab 2
/// restart servers, so they need all of Raft.
#[rustfmt::skip]
static TABLE: [(Part, &[Test]); 5] = [
    (Part::Lab2A, &[
        test("test_initial_election_2a", "initial election", 5.0, 3.5),
        test("test_re_election_2a", "election after network failure", 5.0, 5.0),
    ]),
    (Part::Lab2B, &[
        test("test_basic_agree_2b", "basic agreement", 5.0, 1.0),
        test("test_fail_agree_2b", "follower disconnection", 5.0, 5.5),
        test("test_fail_no_agree_2b", "too many followers disconnect", 5.0, 4.0),
        test("test_concurrent_starts_2b", "concurrent Starts", 5.0, 1.0),
        test("test_rejoin_2b", "rejoin of partitioned leader", 5.0, 6.0),
        test("test_backup_2b", "leader backs up quickly", 5.0, 18.0),
        test("test_count_2b", "RPC counts", 5.0, 3.0),
    ]),
    (Part::Lab2C, &[
        test("test_persist1_2c", "basic persistence", 5.0, 4.5),
        test("test_persist2_2c", "more persistence", 5.0, 18.0),
        test("test_persist3_2c", "leader and follower crash", 5.0, 2.5),
        test("test_figure8_2c", "Figure 8", 5.0, 31.0),
        test("test_unreliable_agree_2c", "unreliable agreement", 5.0, 4.0),
        test("test_figure8_unreliable_2c", "Figure 8 unreliable", 5.0, 38.0),
        test("test_reliable_churn_2c", "churn", 5.0, 17.0),
        test("test_unreliable_churn_2c", "unreliable churn", 5.0, 17.0),
        extra("test_one_vote_per_term_extra", "one vote per term", 30.0),
        extra("test_many_candidates_extra", "many candidates", 30.0),
        extra("test_figure8_step_by_step_extra", "Figure 8 step by step", 10.0),
        extra("test_late_appends_extra", "late appends", 10.0),
        extra("test_stale_replies_extra", "stale replies", 30.0),
        extra("test_stalled_leader_extra", "stalled leader", 30.0),
        extra("test_slow_elections_extra", "slow elections", 5.0).simulated(),
        extra("test_timer_after_granted_vote_extra", "timer after granted vote", 5.0).simulated(),
        extra("test_timer_after_denied_vote_extra", "timer after denied vote", 5.0).simulated(),
        extra("test_timer_after_stale_append_extra", "timer after stale append", 5.0).simulated(),
        extra("test_late_votes_extra", "late votes", 5.0).simulated(),
        extra("test_vote_in_a_known_term_extra", "vote in a known term", 5.0).simulated(),
    ]),
    (Part::Lab3A, &[
        test("test_basic_3a", "one client", 5.0, 16.0).long(),
        test("test_concurrent_3a", "many clients", 5.0, 16.5).long(),
        test("test_unreliable_3a", "unreliable net", 5.0, 18.5),
        test("test_unreliable_one_key_3a", "one key unreliable", 5.0, 3.5),
        test("test_one_partition_progress_in_majority_3a", "progress in majority", 5.0, 2.0),
        test("test_one_partition_no_progress_in_minority_3a", "no progress in minority", 5.0, 3.0),
        test("test_one_partition_completion_after_heal_3a", "completion after heal", 5.0, 4.0),
        test("test_many_partitions_one_client_3a", "partitions one client", 5.0, 23.5).long(),
        test("test_many_partitions_many_clients_3a", "partitions many clients", 5.0, 24.0).long(),
        test("test_persist_one_client_3a", "restarts one client", 2.5, 20.0).long().extra_credit(),
        test("test_persist_concurrent_3a", "restarts many clients", 2.5, 21.0).long().extra_credit(),
        test("test_persist_concurrent_unreliable_3a", "restarts unreliable", 2.5, 22.0).extra_credit(),
        test("test_persist_partition_3a", "restarts partitions", 2.5, 28.0).long().extra_credit(),
        test("test_persist_partition_unreliable_3a", "restarts partitions unreliable", 2.5, 29.0).extra_credit(),
        test("test_persist_partition_unreliable_linearizable_3a", "linearizability", 2.5, 28.0).extra_credit(),
        extra("test_append_outlives_its_leader_extra", "append outlives its leader", 10.0),
        extra("test_speed_extra", "speed", 5.0).simulated(),
        extra("test_any_majority_extra", "any majority", 10.0),
    ]),
    (Part::Lab3B, &[
        test("test_snapshot_rpc_3b", "InstallSnapshot RPC", 5.0, 2.5),
        test("test_snapshot_size_3b", "snapshot size", 5.0, 1.0),
        test("test_snapshot_recover_3b", "snapshots one client", 5.0, 19.5).long(),
        test("test_snapshot_recover_many_clients_3b", "snapshots many clients", 5.0, 20.0).long(),
        test("test_snapshot_unreliable_3b", "snapshots unreliable net", 5.0, 16.5),
        test("test_snapshot_unreliable_recover_3b", "snapshots restarts unreliable", 5.0, 21.0),
        test("test_snapshot_unreliable_recover_concurrent_partition_3b", "snapshots restarts partitions", 5.0, 28.0),
        test("test_snapshot_unreliable_recover_concurrent_partition_linearizable_3b", "snapshots linearizability", 5.0, 27.0),
        extra("test_crash_after_any_save_extra", "crash after any save", 20.0),
        extra("test_retry_after_snapshot_extra", "retry after snapshot", 5.0),
    ]),
];

/// The tests that earn points, and the extra ones.
static NUMBERED: LazyLock<[Vec<Test>; 2]> = LazyLock::new(|| {
    [false, true].map(|is_extra| {
        let numbered = |lab: Lab| {
            let parts = TABLE.iter().filter(move |(part, _)| part.lab() == lab);
            let tests = parts.flat_map(|(part, tests)| {
                tests.iter().map(|test| Test {
                    part: *part,
                    ..*test
                })
            });
            tests
                .filter(move |test| test.is_extra() == is_extra)
                .zip(1..)
                .map(move |(test, number)| {
                    let number = if is_extra {
                        format!("x{number}")
                    } else {
                        format!("{number:02}")
                    };
                    // The list stays as long as the program runs.
                    Test {
                        problem: format!("{number} {}", test.problem).leak(),
                        ..test
                    }
                })
        };
        numbered(Lab::Two).chain(numbered(Lab::Three)).collect()
    })
});

/// The time limit of a test that is in the table.
pub fn limit(function: &str) -> Option<Duration> {
    TABLE
        .iter()
        .flat_map(|(_, tests)| *tests)
        .find(|test| test.function == function)
        .map(|test| test.limit)
}

impl Part {
    /// The tests in the order in which they run.
    pub fn tests(self) -> &'static [Test] {
        self.of(&NUMBERED[0])
    }

    /// The extra tests.
    pub fn extra_tests(self) -> &'static [Test] {
        self.of(&NUMBERED[1])
    }

    /// Those of a list that belong to this part. They stand side by side.
    fn of(self, tests: &'static [Test]) -> &'static [Test] {
        let is_whole = [Part::Lab2, Part::Lab3].contains(&self);
        let belongs = |test: &Test| test.part == self || is_whole && test.part.lab() == self.lab();
        tests
            .split(|test| !belongs(test))
            .find(|own| !own.is_empty())
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_test_has_its_number_and_ends_with_its_part() {
        let problems =
            |tests: &[Test]| tests.iter().map(|test| test.problem).collect::<Vec<&str>>();
        assert_eq!(
            problems(Part::Lab2A.tests()),
            ["01 initial election", "02 election after network failure"]
        );
        let extra = problems(Part::Lab3B.extra_tests());
        assert_eq!(
            extra,
            ["x4 crash after any save", "x5 retry after snapshot"]
        );
        for test in NUMBERED.iter().flatten() {
            let part = test.part.word().to_lowercase();
            assert!(
                test.is_extra() || test.function.ends_with(&format!("_{part}")),
                "{test:?}"
            );
            let is_plain = |c: char| c.is_ascii_alphanumeric() || " _-".contains(c);
            assert!(test.problem.chars().all(is_plain), "{test:?}");
        }
    }

    #[test]
    fn a_lab_has_the_tests_of_its_parts() {
        for (lab, parts) in [
            (Part::Lab2, &[Part::Lab2A, Part::Lab2B, Part::Lab2C][..]),
            (Part::Lab3, &[Part::Lab3A, Part::Lab3B]),
        ] {
            let count = |tests: fn(Part) -> &'static [Test]| {
                assert_eq!(
                    tests(lab).len(),
                    parts.iter().map(|part| tests(*part).len()).sum::<usize>()
                );
                tests(lab).len()
            };
            assert!(count(Part::tests) > count(Part::extra_tests));
        }
        assert!(Part::Lab2A.extra_tests().is_empty() && Part::Lab2B.extra_tests().is_empty());
    }

    #[test]
    fn each_test_has_a_time_limit() {
        assert!(limit("test_basic_3a").is_some() && limit("test_another").is_none());
        assert!(
            NUMBERED
                .iter()
                .flatten()
                .all(|test| test.seconds < test.limit.as_secs_f64())
        );
    }

    /// The lists in the test binaries are the originals.
    #[test]
    fn every_test_of_the_go_lab_is_graded_and_every_other_one_can_be() {
        for (source, part) in [
            (
                include_str!("../../../../raft/tests/test_test.rs"),
                Part::Lab2,
            ),
            (
                include_str!("../../../../kvraft/tests/test_test.rs"),
                Part::Lab3,
            ),
        ] {
            let (_, list) = source.split_once("\nconst TESTS: ").unwrap();
            let (list, _) = list.split_once("\n};\n").unwrap();
            let all = part.tests().iter().chain(part.extra_tests());
            let (simulated, others): (Vec<&Test>, Vec<&Test>) =
                all.partition(|test| test.is_simulated);
            let others: Vec<&str> = others.iter().map(|test| test.function).collect();
            let listed: Vec<&str> = list
                .split_whitespace()
                .filter(|word| word.starts_with("test_"))
                .collect();
            assert_eq!(
                others, listed,
                "the table, and the list of the tests of {part}"
            );
            // They stand in another list.
            assert!(
                simulated.iter().all(|test| source.contains(test.function)),
                "{part}"
            );
        }
    }
}
