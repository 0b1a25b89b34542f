//! Chooses the command to follow, which is one of the test in Lab 2 and one of a clerk in Lab 3.

use super::entry::{Command, Progress};
use super::leadership::Leadership;
use super::{Stall, Step, Wait, seconds};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::Source;
use crate::explain::checkers::thresholds::MAX_REACTION_TIME;
use crate::explain::command_log::{Fate, LogEntry};
use crate::explain::trace::{Attempt, Delivery, OperationTrace, StartUse};
use record::{CommandEvent, Focus, ServiceEvent};
use std::collections::HashMap;

const STUCK_HANDLER_HELP: &str = "a handler gives up if `start` refuses its command, if the term \
    changes, or if another command is applied at its index (docs/lab3.md, part 3A, second task)";

const NEXT_SERVER_HELP: &str = "the clerk moves on to the next server after every failed attempt, \
    even from one that used to be the leader (docs/lab3.md, part 3A, step 5)";

impl<'a> Wait<'_, '_, 'a> {
    /// Follows a command that a test of Lab 2 passed to `start`, until all servers have applied it.
    pub(super) fn follow_command_of_test(&self) -> Option<Stall> {
        let analysis = self.analysis;
        if !analysis.covers(Source::Commands, self.since) {
            return None;
        }
        let events = analysis.servers.marks.iter();
        let (applies, starts): (Vec<_>, Vec<_>) = events.partition(|event| event.is_applied());
        let newest_first = applies.iter().rev();
        let first_applies: HashMap<_, _> = newest_first
            .map(|apply| ((apply.index, &apply.command), apply.at))
            .collect();
        let commands = starts.iter().filter_map(|start| {
            // A retry on a stale leader can return an index that the command already has.
            let is_committed = first_applies
                .get(&(start.index, &start.command))
                .is_some_and(|at| *at >= start.since);
            let leader = self.leadership_at(start.server, start.at);
            let leader = leader.filter(|_| start.at >= self.since);
            let command = Command {
                leader: *leader.or(self.leaderships.last().filter(|_| is_committed))?,
                given_to: start.server,
                given_at: start.since,
                index: Some(start.index).filter(|_| analysis.indexes_match_tests()),
                is_committed,
                source: Some(Citation::of_command(start)),
            };
            Some((command, *start))
        });
        let mut commands = Vec::from_iter(commands);
        // A command from before the wait matters only if the leader has none of its own to work on.
        if commands.iter().any(|(_, start)| start.at >= self.since) {
            commands.retain(|(_, start)| start.at >= self.since);
        }
        let chosen = self.choose_command(commands);
        if chosen.is_none_or(|(_, start)| start.at < self.since)
            && let Some(stall) = self.follow_idle_leader(|leader| self.find_rejected_start(leader))
        {
            return Some(stall);
        }
        let (command, start) = chosen?;
        // If `start` returned a wrong index, the command was applied all the same.
        let is_same_or_later = |apply: &&CommandEvent| {
            apply.at >= start.since
                && (apply.command == start.command
                    || (command.is_committed && apply.index >= start.index))
        };
        let has_applied = |server: &usize| {
            let mut snapshots = analysis.servers.snapshot_transfers.iter();
            let mut own = applies.iter().copied().filter(|e| e.server == *server);
            own.any(|apply| is_same_or_later(&apply))
                || snapshots.any(|one| one.server == *server && one.index as u64 >= start.index)
        };
        let leader = std::iter::once(command.leader.server);
        let mut servers = leader.chain(self.servers.iter().copied());
        let server = servers.find(|server| !has_applied(server))?;
        let is_applied = self.servers.iter().any(has_applied);
        let command = Command {
            is_committed: is_applied,
            ..command
        };
        let missing = format!("server {server} has not applied it");
        let progress = self.follow_entry(&command, server)?;
        Some(progress.or_stall_at(Step::Apply, server, &missing))
    }

    fn find_rejected_start(&self, leader: &Leadership) -> Option<Stall> {
        let result = self.analysis.servers.last_start_results[leader.server]?;
        let period = self.since.max(leader.began_at())..=leader.until;
        let sentence = format!(
            "{}, but its `start` rejected the command at {}.",
            leader.describe(),
            seconds(result.at)
        );
        let stall = Stall::new(Step::TakeCommand, Some(leader.server), sentence);
        (!result.is_leader && period.contains(&result.at))
            .then(|| stall.with_evidence([leader.first_seen]))
    }

    /// Chooses the newest command that is committed, unless the current leader has a later one. In
    /// that case, it chooses the oldest of those. If every command's leader was replaced first, it
    /// chooses the one whose leader had the most time.
    fn choose_command<T>(&self, mut commands: Vec<(Command, T)>) -> Option<(Command, T)> {
        commands.retain(|(command, _)| self.is_overdue(command.given_at));
        let last_committed = commands.iter().rposition(|(one, _)| one.is_committed);
        let later = last_committed.map_or(0, |position| position + 1)..commands.len();
        let open = later
            .clone()
            .find(|n| commands[*n].0.leader.ended_by.is_none());
        let longest = later.max_by_key(|n| commands[*n].0.time_to_commit());
        Some(commands.swap_remove(open.or(last_committed).or(longest)?))
    }

    /// Follows the pending operation of Lab 3 until its clerk returns. If the failure is about a
    /// server instead, this follows the newest command until that server has decoded it.
    pub(super) fn follow_request(&self) -> Option<Stall> {
        let analysis = self.analysis;
        let Some(operation) = analysis.trace().and_then(|trace| trace.pending()) else {
            let Some(Focus::Server(server)) = analysis.focus else {
                return self.follow_idle_leader(|_| None);
            };
            let entries = analysis.command_log().entries.iter().flatten();
            let commands = entries.filter_map(|entry| Some((self.command_of(entry)?, entry)));
            let (command, entry) = self.choose_command(commands.collect())?;
            return self.follow_to_service(&command, entry, server);
        };
        // The clerk no longer waits for the attempts before one that has been running for long.
        let waiting = operation.waiting_attempt(analysis);
        let waiting = waiting.filter(|attempt| self.is_overdue(attempt.request.sent));
        let attempts = waiting.map_or(&operation.attempts[..], std::slice::from_ref);
        let mut commands = Vec::new();
        for attempt in attempts.iter().filter(|one| !one.request.is_auxiliary) {
            // After a lost reply, the clerk has to start again.
            if attempt.request.answered.is_some() && !attempt.request.has_reply {
                continue;
            }
            let entries = attempt.entries.iter();
            commands.extend(entries.filter_map(|e| Some((self.command_of(e)?, (attempt, e)))));
        }
        // A handler that still waits after its leader was replaced keeps the clerk from the next.
        commands.retain(|(command, _)| {
            waiting.is_none() || command.is_committed || command.leader.ended_by.is_none()
        });
        let Some((command, (attempt, entry))) = self.choose_command(commands) else {
            return self.follow_idle_leader(|leader| self.find_missing_request(leader, operation));
        };
        let server = entry.call.server;
        let Delivery::Applied(decoded) = analysis.delivery(entry, server, analysis.end) else {
            return self.follow_to_service(&command, entry, server);
        };
        let seen = format!(
            "The service of server {server} decoded the command at {}",
            seconds(decoded.at)
        );
        let stall = describe_missing_return(seen, attempt);
        self.is_overdue(decoded.at)
            .then(|| stall.with_evidence([Citation::of_conversion(decoded)]))
    }

    fn command_of(&self, entry: &LogEntry<'a>) -> Option<Command> {
        let call = entry.call;
        let is_committed = self.analysis.command_log().fate(entry) == Fate::Committed;
        let mut leaderships = self.leaderships.iter();
        let leader = leaderships
            .rfind(|led| Some(led.term) == entry.term)
            .or_else(|| self.leadership_at(call.server, call.at))
            .or(self.leaderships.last().filter(|_| is_committed))?;
        Some(Command {
            leader: *leader,
            given_to: call.server,
            given_at: call.at,
            index: entry.index,
            is_committed,
            source: None,
        })
    }

    /// Follows `entry` until the service on `server` has decoded it.
    fn follow_to_service(
        &self,
        command: &Command,
        entry: &LogEntry<'_>,
        server: usize,
    ) -> Option<Stall> {
        let analysis = self.analysis;
        if !self.servers.contains(&server) {
            return None;
        }
        let mut events = analysis.servers.service_events.iter();
        let last = events.rfind(|event| event.server == server && !event.is_encoding);
        let is_idle = |last: &&ServiceEvent| {
            last.at < command.given_at && analysis.covers(Source::Conversions, last.at)
        };
        let progress = self.follow_entry(command, server)?;
        let service = format!("the service of server {server}");
        let missing = match (
            analysis.delivery(entry, server, analysis.end),
            last.filter(is_idle),
        ) {
            (Delivery::Applied(_) | Delivery::Snapshot(_), _) => return None,
            (_, Some(last)) => format!("{service} has decoded nothing since {}", seconds(last.at)),
            (Delivery::NotYet | Delivery::Skipped(_), _) => format!("{service} has not decoded it"),
            (Delivery::Unknown, _) if matches!(progress, Progress::Stalled(_)) => String::new(),
            (Delivery::Unknown, _) => {
                analysis.trace()?.pending()?;
                "the clerk has not returned".to_string()
            }
        };
        let mut stall = progress.or_stall_at(Step::Decode, server, &missing);
        if stall.step == Step::Decode {
            stall.evidence.extend(last.map(Citation::of_conversion));
        }
        Some(stall)
    }

    /// Says why `leader` has no entry for `operation`.
    fn find_missing_request(
        &self,
        leader: &Leadership,
        operation: &OperationTrace<'_>,
    ) -> Option<Stall> {
        let analysis = self.analysis;
        let since = self.since.max(leader.began_at());
        let period = since..=leader.until;
        let last = operation.attempts.iter().rfind(|attempt| {
            let request = attempt.request;
            let is_recent = |at| period.contains(&at) && at + MAX_REACTION_TIME <= analysis.end;
            request.server == Some(leader.server) && request.arrived.is_some_and(is_recent)
        });
        let stall = |ending: String| {
            let sentence = format!("{}, but {ending}.", leader.describe());
            Stall::new(Step::TakeRequest, Some(leader.server), sentence)
        };
        if let Some(waiting) = operation.waiting_attempt(analysis)
            && self.is_overdue(waiting.request.sent)
            && last.is_none_or(|last| last.request.number != waiting.request.number)
        {
            let ending = format!(
                "the clerk is still waiting for the request that server {} got at {}",
                waiting.request.server?,
                seconds(waiting.request.arrived?)
            );
            return Some(stall(ending).with_help(STUCK_HANDLER_HELP));
        }
        if let Some(attempt) = last {
            let arrived = seconds(attempt.request.arrived?);
            if attempt.start == StartUse::NotCalled {
                return Some(stall(format!(
                    "it did not call `start` for the request that it got at {arrived}"
                )));
            }
            let seen = format!("Leader {} got the request at {arrived}", leader.server);
            return Some(describe_missing_return(seen, attempt));
        }
        let has_reached_leader = operation.attempts.iter().any(|attempt| {
            attempt.request.server == Some(leader.server) && attempt.request.arrived >= Some(since)
        });
        let ending = format!(
            "no request of the clerk has reached it since {}",
            seconds(since)
        );
        (!has_reached_leader && analysis.covers(Source::Requests, since))
            .then(|| stall(ending).with_help(NEXT_SERVER_HELP))
    }
}

/// Completes a sentence that starts with `seen` with what the handler of `attempt` or its clerk has
/// not done.
fn describe_missing_return(seen: String, attempt: &Attempt<'_>) -> Stall {
    let request = attempt.request;
    let sentence = match request.answered {
        None => format!("{seen}, but the handler has not replied."),
        Some(_) => format!("{seen}, and the handler replied, but the clerk has not returned."),
    };
    Stall::new(Step::Reply, request.server, sentence).with_evidence([request.cite_reply()])
}
