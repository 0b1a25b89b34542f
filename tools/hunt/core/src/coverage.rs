//! Counts how often each safety check and audit actually ran, so that a hunt that finds no bug can
//! say what it was unable to check.
//!
//! A single short trial may give a check nothing to examine, so only the totals of a hunt are
//! reported.

use harness::TestPass;
use optimized_checkers::{Examination, RuleCounts};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The hunt prints a warning if a check ran in fewer than one in this many trials.
const RARE_CHECK_ONE_IN: u64 = 5;

/// The hunt prints a warning if the same part of the RPCs could not be decoded in more than one in
/// this many trials.
const FREQUENT_DECODING_GAP_ONE_IN: u64 = 2;

/// A safety check or an audit. Each runs only if the trial and the solution's RPCs provide the
/// evidence that it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Check {
    GrantedVotes,
    CandidateLogs,
    ConsistencyChecks,
    CommitIndexes,
    Terms,
    Votes,
    Entries,
    Restarts,
}

impl Check {
    /// Returns the name of the things that this check examines, such as "granted votes".
    fn counted_items(self) -> &'static str {
        match self {
            Check::GrantedVotes => "granted votes",
            Check::CandidateLogs => "candidates' logs",
            Check::ConsistencyChecks => "accepted AppendEntries",
            Check::CommitIndexes => "commit indexes",
            Check::Terms => "persisted terms",
            Check::Votes => "persisted votes",
            Check::Entries => "persisted logs",
            Check::Restarts => "restarts of the service",
        }
    }

    /// Explains what a trial must provide for this check to run. The text appears in the warning
    /// about a check that rarely ran.
    fn requirement(self) -> &'static str {
        match self {
            Check::GrantedVotes => "the rule needs RequestVote, its `term` and `vote_granted`",
            Check::CandidateLogs => {
                "the rule needs a vote for a server with entries, `last_log_index` and \
                 `last_log_term`"
            }
            Check::ConsistencyChecks => {
                "the rule needs `prev_log_index`, `prev_log_term`, the entries and `success`"
            }
            Check::CommitIndexes => "the rule needs `leader_commit`, and the index of every entry",
            Check::Terms => "the audit needs a server that has accepted a request, or led a term",
            Check::Votes => "the audit needs a granted vote, and the candidate in RequestVote",
            Check::Entries => {
                "the audit needs an acknowledged entry, and a restarted server that requests votes \
                 with its last index"
            }
            Check::Restarts => {
                "the audit needs an acknowledged Append, and a leader within 5 s of a restart"
            }
        }
    }
}

/// How often each safety check and audit ran in one trial.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Coverage {
    /// How often each check that applies to the trial ran.
    counts: BTreeMap<Check, u64>,
    /// One sentence for each thing that could not be recognized in the solution's RPCs.
    gaps: Vec<String>,
}

impl Coverage {
    pub(crate) fn new(
        examination: &Examination,
        rules: &RuleCounts,
        has_service: bool,
    ) -> Coverage {
        let mut counts = BTreeMap::from([
            (Check::GrantedVotes, rules.votes),
            (Check::CandidateLogs, rules.candidate_logs),
            (Check::ConsistencyChecks, rules.consistency_checks),
            (Check::CommitIndexes, rules.commit_indexes),
            (Check::Terms, 0),
            (Check::Votes, 0),
            (Check::Entries, 0),
        ]);
        counts.extend(has_service.then_some((Check::Restarts, 0)));
        let gaps = examination
            .naming_problem
            .iter()
            .flat_map(|text| text.lines());
        Coverage {
            counts,
            gaps: gaps.map(str::to_string).collect(),
        }
    }

    /// Extracts the coverage that a passing trial sent with [`Coverage::send_to_parent`].
    pub(crate) fn from_passed_test(pass: &TestPass) -> Option<Coverage> {
        serde_json::from_str(pass.figures.as_ref()?).ok()
    }

    pub(crate) fn send_to_parent(&self) {
        harness::send_metrics(serde_json::to_string(self).expect("the keys are strings"));
    }

    pub(crate) fn count(&mut self, check: Check) {
        *self.counts.entry(check).or_default() += 1;
    }

    pub(crate) fn has_checked(&self, check: Check) -> bool {
        self.counts.get(&check) > Some(&0)
    }
}

/// How often one check ran in a hunt.
#[derive(Default)]
struct CheckTotal {
    count: u64,
    /// The number of trials in which it ran at all.
    trials: u64,
}

/// The sum of the [`Coverage`] of all trials of a hunt.
#[derive(Default)]
pub(crate) struct CoverageTotals {
    trials: u64,
    checks: BTreeMap<Check, CheckTotal>,
    /// For each part of the RPCs that could not be decoded, the number of trials in which that
    /// happened.
    gaps: BTreeMap<String, u64>,
}

impl CoverageTotals {
    pub(crate) fn add(&mut self, coverage: Coverage) {
        self.trials += 1;
        for (check, count) in coverage.counts {
            let total = self.checks.entry(check).or_default();
            total.count += count;
            total.trials += u64::from(count > 0);
        }
        for gap in coverage.gaps {
            *self.gaps.entry(gap).or_default() += 1;
        }
    }

    /// Returns the paragraphs to print at the end of a hunt. The first warns about checks that
    /// rarely ran, if there are any. The last lists how often each check ran.
    pub(crate) fn describe(&self) -> Vec<String> {
        let trials = self.trials;
        let mut problems = String::new();
        let mut counts = Vec::new();
        for (check, total) in &self.checks {
            counts.push(format!("{} {}", total.count, check.counted_items()));
            if total.trials * RARE_CHECK_ONE_IN < trials {
                problems += &format!(
                    "\n  it checked {} in {} of {trials} runs; {}",
                    check.counted_items(),
                    total.trials,
                    check.requirement()
                );
            }
        }
        for (gap, count) in &self.gaps {
            if count * FREQUENT_DECODING_GAP_ONE_IN > trials {
                problems += &format!("\n  in {count} of {trials} runs: {gap}");
            }
        }
        let mut paragraphs = Vec::new();
        if !problems.is_empty() {
            paragraphs.push(format!(
                "warning: the hunt could not check everything{problems}"
            ));
        }
        if !counts.is_empty() {
            paragraphs.push(format!("checked: {}", counts.join(", ")));
        }
        paragraphs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Describes ten trials, of which the first `blind_count` have a gap and check no log.
    fn describe(blind_count: usize) -> Vec<String> {
        let mut totals = CoverageTotals::default();
        for trial in 0..10 {
            let is_blind = trial < blind_count;
            let examination = Examination {
                naming_problem: is_blind.then(|| "a gap".to_string()),
                ..Examination::default()
            };
            let rules = RuleCounts {
                votes: 1,
                candidate_logs: 1,
                consistency_checks: 3,
                commit_indexes: 4,
            };
            let mut coverage = Coverage::new(&examination, &rules, false);
            for check in [Check::Terms, Check::Terms, Check::Votes] {
                coverage.count(check);
            }
            if !is_blind {
                coverage.count(Check::Entries);
            }
            totals.add(coverage);
        }
        totals.describe()
    }

    #[test]
    fn a_few_blind_trials_cause_no_warning() {
        let counts = "checked: 10 granted votes, 10 candidates' logs, 30 accepted \
                      AppendEntries, 40 commit indexes, 20 persisted terms, 10 persisted votes, \
                      7 persisted logs";
        assert_eq!(describe(3), [counts]);
    }

    #[test]
    fn a_blind_check_is_reported_with_the_gaps() {
        let warning = &describe(10)[0];
        assert!(
            warning.contains("checked persisted logs in 0 of 10 runs"),
            "{warning}"
        );
        assert!(warning.ends_with("in 10 of 10 runs: a gap"), "{warning}");
        assert!(!warning.contains("votes in"), "{warning}");
    }
}
