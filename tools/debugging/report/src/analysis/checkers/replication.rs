//! What keeps the servers from agreeing on entries, or a service from getting them.

use super::diagnosis::{BREAK, LATE, MANY, ROW, Verdict, mistake};
use crate::analysis::event::{Anchor, Event, s};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::{CommandStage, Focus, Mark};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// The appends that a follower has refused in a row, each with the index before its entries.
fn refusals<'a>(case: &'a Analysis<'_>) -> impl Iterator<Item = Vec<(&'a RaftRpc, u64)>> {
    let mut refused: BTreeMap<(usize, usize), Vec<(&RaftRpc, u64)>> = BTreeMap::new();
    let mut over = Vec::new();
    for one in case
        .rpcs
        .iter()
        .filter(|one| one.has_reply && one.kind == RpcKind::Append)
    {
        let Some(index) = one.index else { continue };
        let list = refused.entry((one.from, one.to)).or_default();
        if !case.refuses(one) || list.last().is_some_and(|(last, _)| last.term != one.term) {
            over.push(std::mem::take(list));
        }
        list.extend(case.refuses(one).then_some((one, index)));
    }
    over.into_iter()
        .chain(refused.into_values())
        .filter(|list| list.len() >= MANY)
}

pub(super) fn skips_entries(case: &Analysis<'_>) -> Option<Verdict> {
    // What leaders have sent each follower in each term, but for heartbeats that follow no entry.
    let mut sent: BTreeMap<_, Vec<&RaftRpc>> = BTreeMap::new();
    for one in case
        .whole()?
        .iter()
        .filter(|one| one.is_from_leader() && one.life.is_some())
    {
        if one.index.is_some() || one.entry_count > Some(0) {
            sent.entry((one.from, one.to, one.term))
                .or_default()
                .push(one);
        }
    }
    sent.into_values().find_map(|sent| {
        // What the follower lacks may be in a snapshot: then the leader need not go back, but send it.
        if sent.iter().any(|one| one.kind == RpcKind::Snapshot || one.index.is_none()) {
            return None;
        }
        let goes_back = sent.windows(2).rposition(|two| two[1].index < two[0].index);
        let is_taken = sent.iter().rposition(|one| one.is_granted == Some(true));
        let since = &sent[goes_back.max(is_taken).map_or(0, |place| place + 1)..];
        let mut refused = since.iter().filter(|one| one.has_reply && case.refuses(one));
        let count = refused.clone().count();
        // A leader may pass over the refusal of an append if it has sent a later one since.
        let is_news = |one: &&&RaftRpc| {
            let before = since.iter().take_while(|other| Some(other.sent) <= one.ended);
            before.last().is_some_and(|newest| newest.index == one.index)
        };
        let (first, last) = (refused.find(is_news)?, since.last()?);
        let (index, heard) = (first.index.filter(|index| *index > 0)?, first.ended?);
        let later = since.iter().find(|one| one.sent > heard && one.index > Some(index) && one.entry_count > Some(0))?;
        let is_over = last.sent + Duration::from_secs(1) < case.end;
        if count < ROW || last.sent < heard + LATE || is_over || case.had_entry_before(first).is_some() {
            return None;
        }
        let &RaftRpc { from, to, .. } = *first;
        mistake(
            later.request(format!("leader {from} sends server {to} entries that follow index {}", later.index?)).about(index),
            &format!(
                " without those before them: server {to} had refused at {} what follows index {index}, and has refused {count} appends in a row, but \
                 the leader has never gone back",
                s(first.answered?)
            ),
            "Each refusal moves nextIndex back, until the follower accepts; from there on it gets all entries in their order.",
            [first.reply(format!("server {to} refuses what leader {from} sends after index {index}")).about(index)],
        )
    })
}

pub(super) fn refuses_the_same(case: &Analysis<'_>) -> Option<Verdict> {
    refusals(case).find_map(|list| {
        let &(last, index) = list.last()?;
        let same = list.iter().rev().take_while(|(_, other)| *other == index).count();
        let (first, heard) = (list[list.len() - same].0, list[list.len() - same..].iter().filter_map(|(one, _)| one.ended).min()?);
        let &RaftRpc { from, to, .. } = first;
        let is_known = index == 0 || last.index_term.is_some();
        if same < MANY || !is_known || last.sent < heard + LATE || last.sent + Duration::from_secs(1) < case.end {
            return None;
        }
        let cause = first.reply(format!("server {to} refuses what leader {from} sends after index {index}")).about(index);
        let details = format!(", and has refused {same} such appends since");
        if let Some(held) = case.had_entry_before(first) {
            // If it has confirmed what it refuses, or has got it in a snapshot, nobody knows who is wrong.
            if held.entry_count != Some(0) {
                return None;
            }
            let at = s(held.answered?);
            let details =
                format!("{details}, although it had accepted an append without entries after entry {} at {at}", held.last_index()?);
            let rule = "A follower compares its log for such an append too, or its leader does not count the answer.";
            return mistake(cause, &details, rule, [held.reply(format!("server {to} has entry {index}")).about(index)]);
        }
        let rule = if index == 0 && !case.knows_committed(to, 1, last.sent) {
            "Before the first entry, all logs are the same: a follower accepts what follows index 0, and its reply says so."
        } else {
            "Each refusal takes a leader further back in its log, down to where the follower's is the same."
        };
        mistake(cause, &details, rule, [last.request(format!("leader {from} sends the same again"))])
    })
}

pub(super) fn backs_up_slowly(case: &Analysis<'_>) -> Option<Verdict> {
    refusals(case).find_map(|mut list| {
        let count = list.len();
        // An answer may be late, or lost: then the leader sends the same again.
        list.dedup_by_key(|(_, index)| *index);
        let steps =
            list.chunk_by(|(_, index), (_, next)| *index == next + 1).max_by_key(|steps| steps.len())?;
        let (&(first, begin), &(last, end)) = (steps.first()?, steps.last()?);
        // A test waits ten seconds for an agreement. Where replies are fast, it does no harm to take many steps.
        let is_long = last.sent >= first.sent + Duration::from_secs(2);
        if steps.len() < MANY / 2 || !is_long || last.sent + Duration::from_secs(10) < case.end {
            return None;
        }
        let what =
            format!("leader {} goes back by one entry after each refusal of server {}", first.from, first.to);
        mistake(
            steps.get(1)?.0.request(what),
            &format!(
                ": {count} appends in a row are refused, which are for the entries after the indexes {begin}, {} and so on to {end}",
                begin - 1
            ),
            "A refusal can tell a leader how far to go back.",
            [last.reply(format!("server {} refuses what follows index {end}", last.to)).about(end)],
        )
    })
}

pub(super) fn commits_nothing(case: &Analysis<'_>) -> Option<Verdict> {
    let appends = || {
        case.rpcs
            .iter()
            .filter(|one| one.kind == RpcKind::Append && one.life.is_some())
    };
    let heard = appends().filter(|one| one.has_reply && one.confirmed().is_some());
    let heard = heard.filter_map(|one| Some((one.ended? + LATE, false, one)));
    let mut news: Vec<_> = heard
        .chain(appends().map(|one| (one.sent, true, one)))
        .collect();
    news.sort_by_key(|(at, is_sent, _)| (*at, *is_sent));
    // For each leader and term: what each follower has confirmed, and which appends in a row have told followers too little since.
    let mut confirmed: BTreeMap<(usize, u64), BTreeMap<usize, u64>> = BTreeMap::new();
    let mut late: BTreeMap<(usize, u64), Vec<&RaftRpc>> = BTreeMap::new();
    news.into_iter().find_map(|(_, is_sent, one)| {
        let &RaftRpc { from, to, .. } = one;
        let leader = (from, one.term?);
        let followers = confirmed.entry(leader).or_default();
        if !is_sent {
            let last = followers.entry(to).or_default();
            *last = one.confirmed()?.max(*last);
            return None;
        }
        let mut lasts: Vec<u64> = followers.values().copied().collect();
        lasts.sort_unstable_by_key(|last| Reverse(*last));
        let others = case.servers.count / 2;
        let index = *lasts.get(others.checked_sub(1)?)?;
        // A leader may tell a follower only of entries that this follower has.
        if one.last_index() < Some(index) || followers.get(&to) < Some(&index) || case.term_of(one, index) != one.term {
            return None;
        }
        let late = late.entry(leader).or_default();
        late.push(one);
        if one.commit? >= index {
            late.clear();
        }
        // After the whole machine has stood still, old news leaves in one burst.
        let first = *late.first().filter(|first| late.len() >= ROW && one.sent >= first.sent + BREAK)?;
        mistake(
            first.request(format!("leader {from} tells server {} that only index {} is committed", first.to, first.commit?)),
            &format!(", although {others} of the other servers had confirmed entry {index} of its term to it more than a second before"),
            "An entry of a leader's term is committed as soon as more than half of all servers have it, the leader among them.",
            [],
        )
    })
}

pub(super) fn applies_nothing(case: &Analysis<'_>) -> Option<Verdict> {
    let appends = || case.rpcs.iter().filter(|one| one.kind == RpcKind::Append);
    // Of a long test, only the last marks are known.
    let marks = &case.servers.marks;
    let nothing = (marks.dropped() == 0).then_some(0);
    (0..case.servers.count).find_map(|server| {
        let life = case.lives.at(server, case.end)?;
        let start = case.lives.start(server, life);
        let own = marks.iter().filter(|mark| mark.is_applied() && mark.server == server && mark.at >= start);
        let last = own.map(|mark| mark.index).max().or(nothing)?;
        let next = marks.iter().map(|mark| mark.index).filter(|index| *index > last).min()?;
        // A new leader's blank entry is applied without a mark.
        let commands: Vec<&Mark> = marks.iter().filter(|mark| mark.index == next).collect();
        let is_command = |one: &RaftRpc| {
            commands.iter().any(|mark| match mark.step {
                CommandStage::Applied => true,
                CommandStage::Started(term) => case.term_of(one, next) == Some(term),
            })
        };
        let answers = || appends().filter(|one| (one.to, one.receiver_incarnation) == (server, Some(life)));
        // When it had the entry first, by the terms of the leaders with which it has compared its log.
        let has = answers().filter(|one| one.confirmed() >= Some(next));
        let has: BTreeMap<_, _> = has.map(|one| (one.term, one.answered)).rev().collect();
        let hears = |one: &&RaftRpc| {
            let is_told = one.is_accepted() && one.commit >= Some(next) && is_command(one);
            is_told && has.get(&one.term).is_some_and(|since| *since <= one.answered)
        };
        let tells = |one: &&RaftRpc| (one.from, one.life) == (server, Some(life)) && one.commit >= Some(next) && is_command(one);
        let what = format!("server {server} knows that index {next} is committed");
        let heard = answers().find(hears).map(|one| one.reply(what.clone()));
        let told = appends().find(tells).map(|one| one.request(what.clone()));
        let cause = heard.into_iter().chain(told).min_by_key(|event| event.at)?.about(next);
        // A server that stands still says nothing, and what is in a snapshot is applied with it.
        let is_late = |one: &RaftRpc| {
            let said = if one.from == server { Some(one.sent) } else { one.answered.filter(|_| one.to == server) };
            said >= Some(cause.at + LATE)
        };
        let exchanges = || case.rpcs.iter();
        let has_snapshot = |one: &RaftRpc| one.kind == RpcKind::Snapshot && one.to == server && one.index >= Some(next);
        let is_elsewhere = |mark: &Mark| mark.is_applied() && mark.server == server && start_elsewhere(case, mark).is_some();
        if !exchanges().any(is_late) || exchanges().any(has_snapshot) || marks.iter().any(is_elsewhere) {
            return None;
        }
        let (what, rule) = if marks.iter().any(Mark::is_applied) {
            (
                "has not applied this entry",
                "A server applies all that is committed, also if only a heartbeat tells it so, and nothing more happens. If a thread waits for news, \
                 it must not miss what comes while it works.",
            )
        } else {
            (
                "no service has got a command",
                "A server sends each committed command to its service, in a message whose `command_valid` is true.",
            )
        };
        mistake(cause, &format!(", and {what} by {}", s(case.end)), rule, [])
    })
}

/// The first start of a command, if the command was applied at an index that no start has returned.
fn start_elsewhere<'a>(case: &'a Analysis<'_>, applied: &Mark) -> Option<&'a Mark> {
    let marks = case.servers.marks.iter();
    let mut starts = marks.filter(|mark| !mark.is_applied() && mark.command == applied.command);
    starts.next().filter(|first| {
        first.index != applied.index && starts.all(|other| other.index != applied.index)
    })
}

pub(super) fn starts_elsewhere(case: &Analysis<'_>) -> Option<Verdict> {
    let marks = &case.servers.marks;
    // A call of `start` is known once it has returned, unless its server has crashed by then.
    let crash = case
        .servers
        .lives
        .iter()
        .find(|life| !life.is_up)
        .map_or(case.end, |life| life.at);
    let applied = marks
        .iter()
        .filter(|mark| mark.is_applied() && mark.at + LATE <= crash.min(case.end));
    applied
        .take_while(|_| marks.dropped() == 0)
        .find_map(|mark| {
            let start = start_elsewhere(case, mark)?;
            // What another leader has started, or the same one in another term, may be lost.
            let is_other = |other: &Mark| {
                !other.is_applied()
                    && other.command == mark.command
                    && (other.server, other.step) != (start.server, start.step)
            };
            if marks.iter().any(is_other) {
                return None;
            }
            let event =
                |mark: &Mark, what| Event::new(mark.at, Anchor::Focus(Focus::Mark(mark.id)), what);
            let Mark { index, command, .. } = mark;
            let what = format!(
                "`start` of server {} returns index {} for command {command}",
                start.server, start.index
            );
            let applies = format!(
                "server {} applies this command at index {index}",
                mark.server
            );
            let rule =
                "Both are the index of the entry in the log, and the first entry has index 1.";
            mistake(
                event(start, what),
                &format!(", and {applies}"),
                rule,
                [event(mark, applies)],
            )
        })
}
