//! The settings of the course: its handout, the graded tests with their points, the time limit and
//! the late policy. After a change, staff run `make rubric`, which updates the copies in scripts
//! and pages.

use crate::part::{Lab, LabPart};
use std::sync::LazyLock;
use std::time::Duration;

/// The handout that students get: `Handout::Full` or `Handout::Minimal`.
pub const COURSE_HANDOUT: Handout = Handout::NotChosen;

/// The time limit of every test that has no limit of its own in the rubric. The Go lab enforces the
/// same limit in `checkTimeout`.
pub const DEFAULT_TIME_LIMIT: Duration = Duration::from_secs(120);

/// The percentage of its points that a submission loses for each day that it is late.
pub const LATE_PENALTY_PERCENT_PER_DAY: f64 = 10.0;

/// A submission that is more than this many days late earns no points.
pub const MAX_LATE_DAYS: u32 = 3;

/// A course's choice of handout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handout {
    /// The lab with its tools, and with rules for submissions.
    Full,
    /// The Go lab in Rust, and nothing else.
    Minimal,
    /// The full handout is packed, but the grader asks before it enforces that handout's rules.
    NotChosen,
}

/// One test in the rubric.
#[derive(Clone, Copy, Debug)]
pub struct GradedTest {
    /// The part of the lab that the test belongs to.
    pub part: LabPart,
    /// The name of the test's function in the test binary.
    pub function: &'static str,
    /// The test's problem name on Autolab, such as "01 initial election". The number is its
    /// position in the rubric. Autolab allows only letters, digits, spaces, `_` and `-`.
    pub problem: &'static str,
    /// The points that the test is worth, unless the instructor overrides them.
    pub points: f64,
    /// The typical duration of a passing run, including cleanup.
    pub seconds: f64,
    /// The longest run of the slowest correct design in 100 seeds, if it was measured. The check
    /// cargo-grading/slowest-times describes that design.
    pub measured_seconds: Option<f64>,
    /// The time after which the test fails. To change it for one test, write
    /// `GradedTest { limit: Duration::from_secs(300), ..scored(..) }` in the rubric. The minimal
    /// handout has no such exceptions.
    pub limit: Duration,
    /// Whether the test's points count as extra credit when only its part is graded, as with
    /// `LAB=3A`.
    pub is_extra_credit: bool,
    /// Whether the test always runs in simulation, because it measures time.
    pub is_simulated: bool,
    /// Whether the test takes longer to simulate than the others, because its clients perform
    /// thousands of operations on a reliable network.
    pub is_long: bool,
}

/// Creates the rubric's row for a test that earns points.
const fn scored(
    function: &'static str,
    name: &'static str,
    points: f64,
    seconds: f64,
) -> GradedTest {
    GradedTest {
        // `collect_numbered_tests` fills in the real part, and adds the number to the problem name.
        part: LabPart::Lab2A,
        function,
        problem: name,
        points,
        seconds,
        measured_seconds: None,
        limit: DEFAULT_TIME_LIMIT,
        is_extra_credit: false,
        is_simulated: false,
        is_long: false,
    }
}

/// Creates the rubric's row for an extra test. See [`GradedTest::is_extra`].
const fn extra(function: &'static str, name: &'static str, seconds: f64) -> GradedTest {
    scored(function, name, 0.0, seconds)
}

impl GradedTest {
    const fn slowest(mut self, seconds: f64) -> GradedTest {
        self.measured_seconds = Some(seconds);
        self
    }

    const fn long(mut self) -> GradedTest {
        self.is_long = true;
        self
    }

    const fn extra_credit(mut self) -> GradedTest {
        self.is_extra_credit = true;
        self
    }

    const fn simulated(mut self) -> GradedTest {
        self.is_simulated = true;
        self
    }

    /// Whether this is an extra test, which the Go lab does not have. Extra tests earn no points,
    /// and the grader runs them only if the instructor asks for them.
    pub fn is_extra(&self) -> bool {
        self.function.ends_with("_extra")
    }

    /// Returns how long the slowest correct design takes, up to the time limit. For a test that was
    /// not measured, this is its typical duration.
    pub fn slowest_seconds(&self) -> f64 {
        let slowest = self.seconds.max(self.measured_seconds.unwrap_or(0.0));
        slowest.min(self.limit.as_secs_f64())
    }
}

/// The tests of each part, in the order in which they run.
///
/// A row gives the function, the name, the points (except for extra tests) and the typical duration
/// in seconds. The rest is optional, and [`GradedTest`] explains it. Lab 2's extra tests are all
/// under 2C, because they restart servers.
#[rustfmt::skip]
static RUBRIC: [(LabPart, &[GradedTest]); 6] = [
    (LabPart::Lab2A, &[
        scored("test_initial_election_2a", "initial election", 5.0, 3.5).slowest(4.2),
        scored("test_re_election_2a", "election after network failure", 5.0, 5.0).slowest(7.5),
    ]),
    (LabPart::Lab2B, &[
        scored("test_basic_agree_2b", "basic agreement", 5.0, 1.0).slowest(2.1),
        scored("test_fail_agree_2b", "follower disconnection", 5.0, 5.5).slowest(8.0),
        scored("test_fail_no_agree_2b", "too many followers disconnect", 5.0, 4.0).slowest(5.7),
        scored("test_concurrent_starts_2b", "concurrent Starts", 5.0, 1.0).slowest(2.2),
        scored("test_rejoin_2b", "rejoin of partitioned leader", 5.0, 6.0).slowest(8.6),
        scored("test_backup_2b", "leader backs up quickly", 5.0, 18.0).slowest(40.1),
        scored("test_count_2b", "RPC counts", 5.0, 3.0).slowest(3.8),
    ]),
    (LabPart::Lab2C, &[
        scored("test_persist1_2c", "basic persistence", 5.0, 4.5).slowest(8.3),
        scored("test_persist2_2c", "more persistence", 5.0, 18.0).slowest(26.3),
        scored("test_persist3_2c", "leader and follower crash", 5.0, 2.5).slowest(4.7),
        scored("test_figure8_2c", "Figure 8", 5.0, 31.0).slowest(41.6),
        scored("test_unreliable_agree_2c", "unreliable agreement", 5.0, 4.0).slowest(10.2),
        scored("test_figure8_unreliable_2c", "Figure 8 unreliable", 5.0, 38.0).slowest(41.3),
        scored("test_reliable_churn_2c", "churn", 5.0, 17.0).slowest(16.9),
        scored("test_unreliable_churn_2c", "unreliable churn", 5.0, 17.0).slowest(16.7),
        extra("test_one_vote_per_term_extra", "one vote per term", 30.0).slowest(31.0),
        extra("test_many_candidates_extra", "many candidates", 30.0).slowest(37.9),
        extra("test_figure8_step_by_step_extra", "Figure 8 step by step", 10.0).slowest(12.3),
        extra("test_late_appends_extra", "late appends", 10.0).slowest(18.6),
        extra("test_stale_replies_extra", "stale replies", 30.0).slowest(33.9),
        extra("test_stalled_leader_extra", "stalled leader", 30.0).slowest(64.7),
        extra("test_slow_elections_extra", "slow elections", 5.0).slowest(33.6).simulated(),
        extra("test_timer_after_granted_vote_extra",
              "timer after granted vote", 5.0).slowest(82.7).simulated(),
        extra("test_timer_after_denied_vote_extra",
              "timer after denied vote", 5.0).slowest(84.2).simulated(),
        extra("test_timer_after_stale_append_extra",
              "timer after stale append", 5.0).slowest(44.8).simulated(),
        extra("test_late_votes_extra", "late votes", 5.0).slowest(72.3).simulated(),
        extra("test_vote_in_a_known_term_extra",
              "vote in a known term", 5.0).slowest(84.5).simulated(),
        extra("test_stable_leader_extra", "stable leader", 5.0).slowest(32.1).simulated(),
        extra("test_rpc_bytes_extra", "RPC bytes", 5.0).slowest(4.9).simulated(),
        extra("test_many_elections_extra", "many elections", 5.0).slowest(8.3).simulated(),
        extra("test_follower_failure_extra", "follower failure", 5.0).slowest(6.5).simulated(),
        extra("test_leader_failure_extra", "leader failure", 5.0).slowest(8.0).simulated(),
        extra("test_candidate_follows_leader_extra",
              "candidate follows leader", 5.0).slowest(7.3).simulated(),
        extra("test_leader_learns_term_extra", "leader learns term", 5.0).slowest(8.9).simulated(),
        extra("test_candidate_learns_term_extra",
              "candidate learns term", 5.0).slowest(16.2).simulated(),
        extra("test_votes_for_older_terms_extra",
              "votes for older terms", 5.0).slowest(56.9).simulated(),
    ]),
    (LabPart::Lab2D, &[
        scored("test_snapshot_basic_2d", "snapshots basic", 5.0, 2.0).slowest(6.7),
        scored("test_snapshot_install_2d", "install after disconnect", 5.0, 10.0).slowest(42.8),
        scored("test_snapshot_install_unreliable_2d",
               "install after disconnect unreliable", 5.0, 15.0).slowest(45.3),
        scored("test_snapshot_install_crash_2d", "install after crash", 5.0, 10.0).slowest(47.8),
        scored("test_snapshot_install_unreliable_crash_2d",
               "install after crash unreliable", 5.0, 15.0).slowest(49.8),
        scored("test_snapshot_all_crash_2d", "all servers crash", 5.0, 6.0).slowest(30.4),
        scored("test_snapshot_init_2d", "restart from a snapshot", 5.0, 4.0).slowest(11.4),
    ]),
    (LabPart::Lab3A, &[
        scored("test_basic_3a", "one client", 5.0, 16.0).slowest(15.8).long(),
        scored("test_concurrent_3a", "many clients", 5.0, 16.5).slowest(17.7).long(),
        scored("test_unreliable_3a", "unreliable net", 5.0, 18.5).slowest(20.0),
        scored("test_unreliable_one_key_3a", "one key unreliable", 5.0, 3.5).slowest(4.7),
        scored("test_one_partition_progress_in_majority_3a",
               "progress in majority", 5.0, 2.0).slowest(3.2),
        scored("test_one_partition_no_progress_in_minority_3a",
               "no progress in minority", 5.0, 3.0).slowest(4.6),
        scored("test_one_partition_completion_after_heal_3a",
               "completion after heal", 5.0, 4.0).slowest(5.7),
        scored("test_many_partitions_one_client_3a",
               "partitions one client", 5.0, 23.5).slowest(24.0).long(),
        scored("test_many_partitions_many_clients_3a",
               "partitions many clients", 5.0, 24.0).slowest(25.8).long(),
        scored("test_persist_one_client_3a",
               "restarts one client", 2.5, 20.0).slowest(22.3).long().extra_credit(),
        scored("test_persist_concurrent_3a",
               "restarts many clients", 2.5, 21.0).slowest(24.2).long().extra_credit(),
        scored("test_persist_concurrent_unreliable_3a",
               "restarts unreliable", 2.5, 22.0).slowest(25.8).extra_credit(),
        scored("test_persist_partition_3a",
               "restarts partitions", 2.5, 28.0).slowest(31.3).long().extra_credit(),
        scored("test_persist_partition_unreliable_3a",
               "restarts partitions unreliable", 2.5, 29.0).slowest(33.3).extra_credit(),
        scored("test_persist_partition_unreliable_linearizable_3a",
               "linearizability", 2.5, 28.0).slowest(29.2).extra_credit(),
        extra("test_append_outlives_its_leader_extra",
              "append outlives its leader", 10.0).slowest(4.0),
        extra("test_speed_extra", "speed", 5.0).simulated(),
        extra("test_any_majority_extra", "any majority", 10.0).slowest(7.3),
    ]),
    (LabPart::Lab3B, &[
        scored("test_snapshot_rpc_3b", "InstallSnapshot RPC", 5.0, 2.5).slowest(15.4),
        scored("test_snapshot_size_3b", "snapshot size", 5.0, 1.0).slowest(120.0),
        scored("test_snapshot_recover_3b", "snapshots one client", 5.0, 19.5).slowest(22.3).long(),
        scored("test_snapshot_recover_many_clients_3b",
               "snapshots many clients", 5.0, 20.0).slowest(31.0).long(),
        scored("test_snapshot_unreliable_3b", "snapshots unreliable net", 5.0, 16.5).slowest(20.0),
        scored("test_snapshot_unreliable_recover_3b",
               "snapshots restarts unreliable", 5.0, 21.0).slowest(25.4),
        scored("test_snapshot_unreliable_recover_concurrent_partition_3b",
               "snapshots restarts partitions", 5.0, 28.0).slowest(33.9),
        scored("test_snapshot_unreliable_recover_concurrent_partition_linearizable_3b",
               "snapshots linearizability", 5.0, 27.0).slowest(29.8),
        extra("test_crash_after_any_save_extra", "crash after any save", 20.0).slowest(35.6),
        extra("test_retry_after_snapshot_extra", "retry after snapshot", 5.0).slowest(14.2),
        extra("test_no_needless_snapshots_extra",
              "no needless snapshots", 5.0).slowest(32.6).simulated(),
        extra("test_old_replies_are_freed_extra",
              "old replies are freed", 5.0).slowest(22.0).simulated(),
    ]),
];

static SCORED_TESTS: LazyLock<Vec<GradedTest>> =
    LazyLock::new(|| collect_numbered_tests(|test| !test.is_extra()));

static EXTRA_TESTS: LazyLock<Vec<GradedTest>> =
    LazyLock::new(|| collect_numbered_tests(GradedTest::is_extra));

static DEFAULT_EXTRA_TESTS: LazyLock<Vec<GradedTest>> = LazyLock::new(|| {
    let lab2 = &LabPart::Lab2.extra_tests()[..13];
    let lab3 = &LabPart::Lab3.extra_tests()[..5];
    [lab2, lab3].concat()
});

/// Returns the selected rows of the rubric, with their parts and problem numbers filled in. The
/// numbers start at 1 in each lab.
fn collect_numbered_tests(is_selected: fn(&GradedTest) -> bool) -> Vec<GradedTest> {
    let mut numbered = Vec::new();
    for lab in [Lab::Two, Lab::Three] {
        let mut number = 0;
        for (part, rows) in RUBRIC.iter().filter(|(part, _)| part.lab() == lab) {
            for row in rows.iter().filter(|row| is_selected(row)) {
                number += 1;
                let problem = if row.is_extra() {
                    format!("x{number} {}", row.problem)
                } else {
                    format!("{number:02} {}", row.problem)
                };
                numbered.push(GradedTest {
                    part: *part,
                    // The list is stored in a static, so the name is never freed anyway.
                    problem: problem.leak(),
                    ..*row
                });
            }
        }
    }
    numbered
}

/// Returns the time limit of the test with this function name, or `None` if it is not a graded
/// test.
pub fn time_limit(function: &str) -> Option<Duration> {
    RUBRIC
        .iter()
        .flat_map(|(_, tests)| *tests)
        .find(|test| test.function == function)
        .map(|test| test.limit)
}

impl LabPart {
    /// This part's tests that earn points, in the order in which they run.
    pub fn tests(self) -> &'static [GradedTest] {
        self.select_tests(&SCORED_TESTS)
    }

    /// This part's extra tests, in the order in which they run.
    pub fn extra_tests(self) -> &'static [GradedTest] {
        self.select_tests(&EXTRA_TESTS)
    }

    /// The extra tests that the grader's `--extra` selects, unless `--all-extra` is given too.
    ///
    /// This list never grows, because the same options must give the same total in every release.
    pub fn default_extra_tests(self) -> &'static [GradedTest] {
        self.select_tests(&DEFAULT_EXTRA_TESTS)
    }

    /// Returns the slice of `tests` that belongs to this part. A part's tests are contiguous.
    fn select_tests(self, tests: &'static [GradedTest]) -> &'static [GradedTest] {
        let is_in_part = |test: &GradedTest| self.includes(test.part);
        let start = tests.iter().take_while(|test| !is_in_part(test)).count();
        let count = tests.iter().filter(|test| is_in_part(test)).count();
        &tests[start..start + count]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all_tests() -> impl Iterator<Item = &'static GradedTest> {
        SCORED_TESTS.iter().chain(EXTRA_TESTS.iter())
    }

    #[test]
    fn problems_are_numbered_from_one_in_each_lab() {
        let lab2 = [LabPart::Lab2.tests(), LabPart::Lab2D.tests()].concat();
        for tests in [&lab2, LabPart::Lab3.tests()] {
            for (test, number) in tests.iter().zip(1..) {
                let prefix = format!("{number:02} ");
                assert!(test.problem.starts_with(&prefix), "{test:?}");
            }
        }
    }

    #[test]
    fn additions_do_not_change_the_default_extra_tests() {
        let last_name = |part: LabPart| part.default_extra_tests().last().unwrap().problem;
        assert_eq!(last_name(LabPart::Lab2), "x13 stable leader");
        assert_eq!(last_name(LabPart::Lab3), "x5 retry after snapshot");
    }

    #[test]
    fn the_slowest_design_takes_at_least_the_typical_time_and_at_most_the_limit() {
        let test = scored("test_a_2a", "a", 1.0, 8.0);
        let limit = Duration::from_secs(20);
        let test = GradedTest { limit, ..test };
        let tests = [
            test,
            test.slowest(7.0),
            test.slowest(9.0),
            test.slowest(30.0),
        ];
        assert_eq!(
            tests.map(|test| test.slowest_seconds()),
            [8.0, 8.0, 9.0, 20.0]
        );
    }

    #[test]
    fn whole_lab_has_the_tests_of_all_its_parts() {
        for (lab, parts) in [
            (
                LabPart::Lab2,
                &[LabPart::Lab2A, LabPart::Lab2B, LabPart::Lab2C][..],
            ),
            (LabPart::Lab3, &[LabPart::Lab3A, LabPart::Lab3B]),
        ] {
            for list_tests in [LabPart::tests, LabPart::extra_tests] {
                let total: usize = parts.iter().map(|part| list_tests(*part).len()).sum();
                assert_eq!(list_tests(lab).len(), total);
            }
            assert!(lab.tests().len() > lab.default_extra_tests().len());
        }
        assert!(LabPart::Lab2A.extra_tests().is_empty());
        assert!(LabPart::Lab2B.extra_tests().is_empty());
    }

    #[test]
    fn only_the_rubrics_tests_have_a_time_limit() {
        assert!(time_limit("test_basic_3a").is_some());
        assert!(time_limit("test_another").is_none());
    }

    #[test]
    fn rubric_lists_the_same_tests_as_the_test_files() {
        let source = [
            include_str!("../../../../raft/tests/test_test.rs"),
            include_str!("../../../../raft/tests/more_tests/snapshots.rs"),
            include_str!("../../../../raft/tests/more_tests/extra.rs"),
            include_str!("../../../../raft/tests/more_tests/terms.rs"),
            include_str!("../../../../kvraft/tests/test_test.rs"),
            include_str!("../../../../kvraft/tests/more_tests/extra.rs"),
        ]
        .concat();
        for (attribute, is_simulated) in [("\n#[test]\n", false), ("\n#[test(simulated)]\n", true)]
        {
            let signatures = source.split(attribute).skip(1);
            let names = signatures.filter_map(|text| text.split('(').next()?.rsplit(' ').next());
            let mut in_files = Vec::from_iter(names);
            let mut tests = Vec::from_iter(all_tests());
            tests.retain(|test| test.is_simulated == is_simulated);
            let mut in_rubric = Vec::from_iter(tests.iter().map(|test| test.function));
            in_files.sort_unstable();
            in_rubric.sort_unstable();
            assert_eq!(in_rubric, in_files);
        }
    }
}
