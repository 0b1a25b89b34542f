//! What servers do wrong with the entries of their logs.

use super::diagnosis::{Verdict, mistake};
use super::log_evidence::{Evidence, Has, How, Same, rise};
use crate::analysis::event::{Anchor, Event, s};
use crate::analysis::inference::{Analysis, leaders_news};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use crate::analysis::vec_map::Sorted;
use record::{CommandStage, Focus, Mark};
use std::cmp::Reverse;
use std::time::Duration;

/// Whether requests for votes count entries as appends do, as far as anything tells it: what a new leader sends first follows the last entry
/// that it has told the voters.
fn votes_count_as_appends(exchanges: &[RaftRpc]) -> bool {
    let (mut asked, mut has_other) = (Sorted::default(), false);
    for one in exchanges {
        if one.kind == RpcKind::Vote {
            asked.at((one.from, one.term), || Some(one.index));
        } else if asked.get(&(one.from, one.term)).is_some()
            && let Some(last) = asked.at((one.from, one.term), || None).take()
            && one.kind == RpcKind::Append
        {
            if last > Some(0) && last == one.index {
                return true;
            }
            has_other |= last != one.index;
        }
    }
    !has_other
}

pub(super) fn loses_entries(case: &Evidence<'_, '_>) -> Option<Verdict> {
    let exchanges = case
        .whole()
        .filter(|exchanges| votes_count_as_appends(exchanges))?;
    let logs = case.logs();
    let has_trials = exchanges.iter().any(|one| one.kind == RpcKind::PreVote);
    exchanges.iter().filter(|one| one.kind == RpcKind::Vote).find_map(|one| {
        let (term, index) = (one.term?.checked_sub(1)?, one.index?);
        // What it has got in this term does not count: it may give the same candidate its vote again, without another look at the logs, and a
        // thread may ask late.
        let has = |server, life: Option<usize>, until| logs.has(case, server, life?, term, Duration::MAX, until);
        // A late thread may also tell of the log at an earlier election, or at a trial one, in this life.
        let own = has(one.from, one.life, one.sent).filter(|(last, of, same)| {
            let is_of_now = Some(same.life) < one.life || one.index_term == same.told.term && !has_trials;
            is_of_now && (index < *last || one.index_term.is_some_and(|term| term < *of))
        });
        let forgets_term = || {
            let what =
                format!("server {} asks for votes, and gives its last entry, {index}, the term 0", one.from);
            let rule = "The first term is 1: the last entry of a log keeps its term when it goes into a snapshot.";
            mistake(one.request(what).about(index), "", rule, [])
        };
        let has_term_0 = one.index_term == Some(0) && index > 0 && case.indexes_match_tests();
        if let Some(entry) = own {
            if has_term_0 {
                return forgets_term();
            }
            if index >= entry.0 {
                let term = one.index_term?;
                let what = format!("server {} asks for votes with a log that ends with entry {index} of term {term}", one.from);
                let details = format!(", although it had entry {} of term {} at {}", entry.0, entry.1, s(entry.2.at));
                let rule = "No entry in a log has a later term than the last one, also after a restart or a snapshot.";
                return mistake(one.request(what).about(index), &details, rule, []);
            }
            let what = format!("server {} asks for votes with a log that ends at index {index}", one.from);
            return lacks(case, one.request(what), ", although", entry, "");
        }
        let entry = has(one.to, one.receiver_incarnation.filter(|_| one.is_accepted()), one.answered?)?;
        // A request with an older log may come after the one that has got the vote.
        let is_same = |other: &&RaftRpc| {
            (other.kind, other.from, other.to, other.term) == (RpcKind::Vote, one.from, one.to, one.term)
        };
        let is_behind = |other: &RaftRpc| (other.index_term, other.index) < (Some(entry.1), Some(entry.0));
        if !is_behind(one) || !exchanges.iter().filter(is_same).all(is_behind) {
            return None;
        }
        if has_term_0 {
            return forgets_term();
        }
        let of = one.index_term?;
        if loss(case, one.to, entry.2.at, one.answered?).is_some() {
            let what = format!("server {} has lost an entry when it votes for server {}", one.to, one.from);
            return lacks(case, one.reply(what), ":", entry, "");
        }
        let what = format!("server {} votes for server {}, whose log is behind its own", one.to, one.from);
        let details = format!(": the candidate's ends with entry {index} of term {of}, and");
        let rule = "A server votes only for a candidate whose log is at least as up to date as its own: first the last terms count, then the \
                    lengths. And it keeps what it has confirmed until a newer leader replaces it.";
        lacks(case, one.reply(what), &details, entry, rule)
    })
}

pub(super) fn refuses_what_follows(case: &Evidence<'_, '_>) -> Option<Verdict> {
    let exchanges = case.whole()?;
    let logs = case.logs();
    exchanges.iter().filter(|one| one.kind == RpcKind::Append && case.refuses(one)).find_map(|one| {
        let (index, answered) = (one.index?, one.answered?);
        let entry = logs.has(case, one.to, one.receiver_incarnation?, one.term?, one.arrived?, answered)?;
        let term = case.term_of(entry.2.told, index);
        let is_same = entry.0 >= index && term.is_some() && term == one.index_term;
        // What is committed, a server need not compare; and it may be in a snapshot.
        if !is_same || case.may_know_committed(one.to, index + 1, answered) {
            return None;
        }
        let what = format!("server {} refuses what leader {} sends to follow entry {index}", one.to, one.from);
        let rule = "A server keeps what it has confirmed until a newer leader replaces it; but it may have another reason to refuse.";
        lacks(case, one.reply(what), ", although", entry, rule)
    })
}

pub(super) fn leaves_gaps(case: &Analysis<'_>) -> Option<Verdict> {
    case.whole().filter(|_| case.indexes_match_tests())?;
    // What comes at the same moment as an answer may come before it.
    let is_answer = |news: &ServerEventKind<'_>| matches!(news, ServerEventKind::SentReply(_));
    let mut news = case
        .server_events()
        .chunk_by(|event, next| event.at == next.at)
        .flat_map(|now| {
            let first = now
                .iter()
                .filter(move |ServerEvent { kind: news, .. }| !is_answer(news));
            first.chain(
                now.iter()
                    .filter(move |ServerEvent { kind: news, .. }| is_answer(news)),
            )
        });
    // By server: the indexes and terms of the entries that it was sent, the last index at which it may have got any entry, and the terms in which
    // it may have led. A leader gets entries from clients.
    let count = case.servers.count;
    let (mut sent, mut unknown, mut led) = (
        vec![Sorted::default(); count],
        vec![0; count],
        vec![Sorted::default(); count],
    );
    news.find_map(|&ServerEvent { server, kind: news, .. }| {
        let one = match news {
            ServerEventKind::ReceivedRequest(one) if one.is_from_leader() => {
                let new = one.known().filter(|(index, _)| Some(*index) > one.index);
                new.for_each(|entry| _ = sent[server].add(entry));
                let terms = one.entries.iter().filter(|(term, _)| term.is_some()).count() as u64;
                let is_known = one.kind == RpcKind::Append && one.index.is_some() && one.entry_count == Some(terms);
                rise(&mut unknown[server], one.last_index().or(Some(u64::MAX)).filter(|_| !is_known));
                return None;
            }
            ServerEventKind::SentRequest(one) | ServerEventKind::ReceivedReply(one)
                if one.is_from_leader() || one.kind == RpcKind::Vote && one.is_granted != Some(false) =>
            {
                one.term.into_iter().for_each(|term| _ = led[server].add(term));
                return None;
            }
            ServerEventKind::SentReply(one) if one.confirmed() > one.index => one,
            _ => return None,
        };
        let (index, term) = one.known().next().filter(|(index, _)| Some(*index) == one.index)?;
        let (sent, led) = (&sent[server], &led[server]);
        let may_have = sent.get(&(index, term)).or(led.get(&term)).is_some() || unknown[server] >= index;
        // A server need not compare what it knows to be committed; but then it has some entry there.
        let is_short = sent.range((index, 0)..=(index, u64::MAX)).len() == 0 && led.iter().len() == 0;
        if may_have || !is_short && case.may_know_committed(server, index, one.answered?) {
            return None;
        }
        let what = format!("server {server} accepts entries of leader {} that follow entry {index} of term {term}", one.from);
        let rule = "A follower refuses an append if its log has no entry at the index before the new ones, or has one of another term there.";
        mistake(one.reply(what).about(index), ", although nobody has sent it this entry", rule, [])
    })
}

/// What a server does does not fit to an entry that it must have.
fn lacks(
    case: &Analysis<'_>,
    cause: Event,
    details: &str,
    (last, of, same): Has<'_>,
    rule: &str,
) -> Option<Verdict> {
    let Same { told, at, how, .. } = same;
    let server = cause.server(&case.servers)?;
    let (how, proof) = match how {
        How::Sent => (
            "sent",
            told.request(format!("server {server} sends entry {last}")),
        ),
        How::Confirmed => (
            "confirmed",
            told.reply(format!("server {server} confirms entry {last}")),
        ),
        How::Counted => (
            "counted itself for",
            told.request(format!("server {server} takes entry {last} for committed")),
        ),
    };
    let (since, broken) = loss(case, server, at, cause.at).unwrap_or_default();
    let details = format!(
        "{details} it had {how} entry {last} of term {of} at {}{since}",
        s(at)
    );
    mistake(
        cause.about(last),
        &details,
        if broken.is_empty() { rule } else { broken },
        [proof.about(last)],
    )
}

/// How a server may have lost an entry in this time, and which rule it has broken then.
fn loss(
    case: &Analysis<'_>,
    server: usize,
    from: Duration,
    to: Duration,
) -> Option<(String, &'static str)> {
    if let Some(restart) = case.restart(server, from, to) {
        return Some((format!(", and restarted at {}", s(restart)), SAVES));
    }
    let exchanges = case.rpcs.iter();
    let mut snapshots = exchanges.filter(|one| (one.kind, one.to) == (RpcKind::Snapshot, server));
    let one =
        snapshots.rfind(|one| one.answered.is_some_and(|taken| from < taken && taken < to))?;
    let since = format!(
        ", and took a snapshot up to index {} at {}",
        one.index?,
        s(one.answered?)
    );
    Some((
        since,
        "A snapshot replaces the entries up to its end alone.",
    ))
}

const SAVES: &str = "A server saves entries before it confirms them.";

pub(super) fn terms_differ(case: &Analysis<'_>) -> Option<Verdict> {
    leaders_news(case.trace).find_map(|one| {
        let log = case.logs.get(&(one.term?, one.from))?;
        let differs = |(index, term): &(u64, u64)| log.get(index).is_some_and(|(first, _)| first != term);
        let (index, term) = one.known().find(differs)?;
        let (first, before) = *log.get(&index)?;
        let how = if one.kind == RpcKind::Snapshot { "a snapshot" } else { "an append" };
        let what = format!("leader {} sends server {} {how}, with term {term} for entry {index}", one.from, one.to);
        let proof = before.request(format!("leader {} sends entry {index} with term {first}", one.from));
        mistake(
            one.request(what).about(index),
            &format!(", after it has sent this entry with term {first} at {}", s(before.sent)),
            "While a server leads, nothing in its log is replaced, and each entry keeps the term in which a leader got it. A handler that was \
             called before must look at the term under the lock under which it changes the log.",
            [proof.about(index)],
        )
    })
}

pub(super) fn has_terms_of_the_future(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = case.whole()?;
    exchanges.iter().filter(|one| one.life.is_some()).find_map(|one| {
        let (entry, what) = match &one.kind {
            RpcKind::Vote => (one.index_term.filter(|last| Some(*last) >= one.term)?, "asks for votes"),
            RpcKind::Append => (one.known().map(|(_, term)| term).max().filter(|newest| Some(*newest) > one.term)?, "sends an append"),
            _ => return None,
        };
        // A thread may send late, and tell of the log as it is then: the server has got the entry since, as a follower or as a leader.
        let has_since = |other: &RaftRpc| {
            let follows = other.is_from_leader() && other.to == one.from && other.arrived.is_some_and(|at| at <= one.sent);
            let leads = other.kind == RpcKind::Vote && other.from == one.from && other.may_count(one.sent);
            (follows || leads) && other.term >= Some(entry)
        };
        if exchanges.iter().any(has_since) {
            return None;
        }
        let what = format!("server {} {what} in term {}, and tells of an entry of term {entry}", one.from, one.term?);
        let rule = "An entry keeps the term in which a leader got it; a message tells of one moment: of a term, and of the log in this term.";
        mistake(one.request(what), "", rule, [])
    })
}

pub(super) fn commits_without_majority(case: &Evidence<'_, '_>) -> Option<Verdict> {
    let mut leaders = case
        .whole()?
        .iter()
        .filter(|one| one.is_from_leader())
        .peekable();
    // Everything must be known of each append, and a leader must count as the paper does: up to its last entry.
    let is_usual = |one: &RaftRpc| {
        let log = one.term.and_then(|term| case.logs.get(&(term, one.from)));
        let end = log
            .and_then(|log| log.iter().next_back())
            .map(|(last, _)| *last);
        one.last_index().is_some()
            && one.term.is_some()
            && (one.life.is_none() || one.commit.unwrap_or(0) <= end.unwrap_or(0))
    };
    if leaders.peek().is_none() || !leaders.all(is_usual) || !case.indexes_match_tests() {
        return None;
    }
    case.logs().unfounded.clone()
}

pub(super) fn applies_another(case: &Analysis<'_>) -> Option<Verdict> {
    let (case, exchanges) = (case, case.whole()?);
    let marks = &case.servers.marks;
    // The command that was applied first at each index.
    let (mut first, mut differ) = (Sorted::default(), Sorted::default());
    for mark in marks.iter().filter(|mark| mark.is_applied()) {
        if *first.at(mark.index, || &mark.command) != &mark.command {
            differ.add(mark.index);
        }
    }
    differ.iter().next()?;
    // The term of each command that servers got. None: it has come twice.
    let mut terms: Sorted<(u64, &str), Option<u64>> = Sorted::default();
    for Mark {
        index,
        command,
        step,
        ..
    } in marks.iter()
    {
        if let CommandStage::Started(term) = step {
            let known = terms.at((*index, command), || Some(*term));
            *known = known.filter(|known| known == term);
        }
    }
    let applied = marks
        .iter()
        .filter(|mark| mark.is_applied() && differ.get(&mark.index).is_some());
    let is_known = marks.dropped() == 0 && case.indexes_match_tests();
    applied.take_while(|_| is_known).find_map(|mark| {
        let &Mark { server, index, at, id, .. } = mark;
        let own = (*terms.get(&(index, &*mark.command))?)?;
        let came = || exchanges.iter().filter(|one| one.is_from_leader() && one.to == server && one.arrived.is_some_and(|came| came <= at));
        let accepted = came().filter(|one| one.kind == RpcKind::Append && one.is_accepted() && one.last_index() >= Some(index));
        // It may have applied the entry before it looked at the append.
        let newest = accepted.max_by_key(|one| (one.term, Reverse(one.answered))).filter(|one| one.answered <= Some(at))?;
        let other = case.term_of(newest, index).filter(|of| *of != own)?;
        // Another leader may have brought the entry back, or the server knows from others that it is committed.
        let brings_back = |one: &RaftRpc| one.term > newest.term && case.term_of(one, index).is_none_or(|of| of == own);
        let is_other = |(one, commit): (&RaftRpc, u64)| commit >= index && (one.from, one.term) != (newest.from, newest.term);
        let has_led = |one: &RaftRpc| one.from == server && one.is_from_leader() && one.sent <= at && one.last_index().max(one.commit) >= Some(index);
        if came().any(brings_back) || case.told_committed(server, at).any(is_other) || exchanges.iter().any(has_led) {
            return None;
        }
        let restart = case.restart(server, newest.answered?, at);
        let restarted = restart.map_or(String::new(), |at| format!(", restarts at {}", s(at)));
        let what = format!("server {server} accepts an append of leader {}, whose entry {index} is of term {other}", newest.from);
        let applies = Event::new(at, Anchor::Focus(Focus::Mark(id)), format!("server {server} applies entry {index} of term {own}"));
        mistake(
            newest.reply(what).about(index),
            &format!("{restarted}, and applies entry {index} of term {own} at {}", s(at)),
            if restart.is_some() { SAVES } else { "An entry with another term than the leader's is no match: the leader's entries replace it and all that follow it." },
            [applies.about(index)],
        )
    })
}
