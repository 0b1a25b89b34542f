//! Finds where progress stopped in a test that waited in vain.
//!
//! Raft and the service complete a command in a fixed sequence of [`Step`]s. This module follows
//! that sequence until a step is missing. For example:
//!
//! ```text
//! 0.5 s  server 1 gets a majority of votes, claims to lead, and sends heartbeats
//! 0.6 s  `start` on server 1 returns index 1, and both followers accept that entry
//! 2.6 s  the test fails, and every AppendEntries so far has had leaderCommit 0
//! ```
//!
//! The last step that was seen is the acceptance, and the first missing one is the commit. The
//! result says only that. It names no cause, and only the checkers for that step may add one.
//!
//! If the recording cannot show whether a step happened, the step is skipped.

mod election;
mod entry;
mod leadership;
mod request;
mod step;

pub(crate) use step::Step;

use super::checkers::thresholds::MAX_REACTION_TIME;
use super::service_analysis::ServiceAnalysis;
use crate::analysis::citation::Citation;
use crate::partitions::partition_at;
use leadership::{Leadership, collect_leaderships};
use record::Focus;
use std::time::Duration;

/// The first step that did not happen.
#[derive(Clone)]
pub(crate) struct Stall {
    pub(crate) step: Step,
    /// States the last step that was seen, and the next one that was not.
    pub(crate) sentence: String,
    /// The server that had to take the step, unless any of them could have.
    pub(crate) server: Option<usize>,
    /// The events that show how far the servers got.
    pub(crate) evidence: Vec<Citation>,
    /// The step's rule, unless the list of threads says more.
    pub(crate) help: Option<&'static str>,
}

impl Stall {
    fn new(step: Step, server: Option<usize>, sentence: String) -> Stall {
        Stall {
            step,
            sentence,
            server,
            evidence: Vec::new(),
            help: Some(step.help()),
        }
    }

    /// Replaces the step's help by one that fits the sentence better.
    fn with_help(mut self, help: &'static str) -> Stall {
        self.help = Some(help);
        self
    }

    fn with_evidence(mut self, citations: impl IntoIterator<Item = Citation>) -> Stall {
        self.evidence.extend(citations);
        self
    }
}

/// The time at the end of a test in which a majority of the servers could have made progress.
struct Wait<'s, 'r, 'a> {
    analysis: &'s ServiceAnalysis<'r, 'a>,
    /// The servers that were running and could reach each other.
    servers: Vec<usize>,
    /// The time of the last fault or repair, or of the failed operation's call if that is later.
    since: Duration,
    /// The terms that these servers led during the wait, oldest first.
    leaderships: Vec<Leadership>,
}

/// Returns the first step that did not happen. Returns `None` if the test objected to a result, if
/// no majority could have made progress, or if no step was overdue.
pub(crate) fn find_stall(analysis: &ServiceAnalysis<'_, '_>) -> Option<Stall> {
    let called_at = find_start_of_wait(analysis)?;
    if let Some(stall) = find_unfinished_start(analysis) {
        return Some(stall);
    }
    let wait = Wait::new(analysis, called_at)?;
    let mut stall = wait.follow_steps()?;
    // A handler that waits for a lock has not got as far as the step's own code.
    if stall.step.is_in_service() && !analysis.locked_out_handlers.is_empty() {
        stall.help = None;
    }
    Some(wait.find_blocked_server().unwrap_or(stall))
}

/// Returns when the test began to wait, or `None` if it objected to a result. It is zero if the
/// test was in no operation.
pub(crate) fn find_start_of_wait(analysis: &ServiceAnalysis<'_, '_>) -> Option<Duration> {
    if analysis.servers.stopped_at.is_some() || !analysis.servers.findings.is_empty() {
        return None;
    }
    match analysis.focus {
        Some(Focus::Mark(_)) => None,
        Some(Focus::Operation(_)) => {
            let operation = analysis.focused_operation()?;
            operation.ret.is_none().then_some(operation.call.at)
        }
        Some(Focus::Server(_)) | None => Some(Duration::ZERO),
    }
}

fn find_unfinished_start(analysis: &ServiceAnalysis<'_, '_>) -> Option<Stall> {
    let events = &analysis.servers;
    let server = (0..events.count).find(|server| events.is_starting[*server])?;
    let start = events.lives.iter().rfind(|event| event.server == server)?;
    if start.at + MAX_REACTION_TIME > analysis.end {
        return None;
    }
    let sentence = format!(
        "The test began to start server {server} at {}, but that call has not returned.",
        seconds(start.at)
    );
    Some(Stall::new(Step::Start, Some(server), sentence).with_evidence([Citation::of_start(start)]))
}

impl<'s, 'r, 'a> Wait<'s, 'r, 'a> {
    fn new(analysis: &'s ServiceAnalysis<'r, 'a>, called_at: Duration) -> Option<Self> {
        let events = &analysis.servers;
        let end = analysis.end;
        let largest_group = partition_at(events, end).into_iter().next();
        let mut servers = largest_group.unwrap_or_else(|| (0..events.count).collect());
        servers.retain(|server| {
            let mut pauses = events.pauses.iter();
            analysis.incarnations.running_at(*server, end).is_some()
                && !pauses.any(|pause| pause.server == *server && pause.until > end)
        });
        let blocked = events.blocked_links.iter().rfind(|(at, _)| *at <= end);
        let has_blocked_link = blocked.is_some_and(|(_, links)| {
            let is_blocked = |from: &usize| servers.iter().any(|to| links.contains(*from, *to));
            servers.iter().any(is_blocked)
        });

        let mut changes = vec![called_at];
        changes.extend(blocked.map(|(at, _)| *at));
        changes.extend(events.lives.iter().map(|event| event.at));
        changes.extend(events.groups.iter().map(|change| change.at));
        changes.extend(events.pauses.iter().map(|pause| pause.until));
        let since = changes.into_iter().filter(|at| *at <= end).max()?;
        if has_blocked_link || !analysis.is_majority(servers.len()) {
            return None;
        }
        let wait = Wait {
            analysis,
            leaderships: collect_leaderships(analysis, &servers, since),
            servers,
            since,
        };
        wait.is_overdue(since).then_some(wait)
    }

    fn follow_steps(&self) -> Option<Stall> {
        let end = self.analysis.end;
        let last_led_at = self.leaderships.iter().map(|one| one.until).max();
        let leaderless_since = last_led_at.unwrap_or(self.since);
        // A correct cluster is briefly without a leader now and then.
        if 2 * (end - leaderless_since) >= end - self.since {
            self.follow_election(leaderless_since)
        } else if self.analysis.has_service() {
            self.follow_request()
        } else {
            self.follow_command_of_test()
        }
    }

    /// Finds a server whose `get_state` does not return. Such a server takes no later step.
    fn find_blocked_server(&self) -> Option<Stall> {
        let (server, since) = self.analysis.unresponsive?;
        let started_at = self
            .analysis
            .incarnation_start_time(server, self.analysis.end)?;
        let sentence = format!(
            "Server {server} is running, but its `get_state` has not returned since {}.",
            seconds(since)
        );
        (self.servers.contains(&server) && started_at <= since && self.is_overdue(since))
            .then(|| Stall::new(Step::Respond, Some(server), sentence))
    }

    /// Whether a correct server would have acted by now on an event at `time`.
    fn is_overdue(&self, time: Duration) -> bool {
        time + MAX_REACTION_TIME <= self.analysis.end
    }
}

/// Formats a time for a sentence, as in "0.5 s".
fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}
