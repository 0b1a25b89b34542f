//! What keeps the servers from electing a leader, or from keeping it.

use super::diagnosis::{BREAK, LATE, MANY, ROW, Verdict, mistake};
use crate::analysis::event::s;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) fn leads_on(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = || {
        case.rpcs
            .iter()
            .filter(|one| one.is_from_leader() && one.life.is_some())
    };
    // The first reply that has told each leader of a newer term, and how many requests have left long after it.
    let mut told: BTreeMap<(usize, u64), (&RaftRpc, usize)> = BTreeMap::new();
    for one in exchanges().filter(|one| one.has_reply && one.reply_term > one.term) {
        let first = told.entry((one.from, one.term?)).or_insert((one, 0));
        first.0 = if one.ended < first.0.ended {
            one
        } else {
            first.0
        };
    }
    exchanges().find_map(|one| {
        let (server, term) = (one.from, one.term?);
        let (first, count) = told
            .get_mut(&(server, term))
            .filter(|(first, _)| first.life == one.life)?;
        *count += usize::from(first.ended? + LATE <= one.sent);
        if *count < MANY {
            return None;
        }
        let what = format!(
            "server {} tells leader {server} of term {}",
            first.to, first.reply_term?
        );
        mistake(
            first.reply(what),
            &format!(
                ", and server {server} still leads in term {term} at {}",
                s(one.sent)
            ),
            "A server that hears of a newer term takes it over, and becomes a follower.",
            [one.request(format!("server {server} still leads in term {term}"))],
        )
    })
}

pub(super) fn stays_in_term(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = &case.rpcs;
    let mut first: BTreeMap<(usize, u64), (&RaftRpc, usize)> = BTreeMap::new();
    exchanges.iter().filter(|one| one.kind == RpcKind::Vote && one.life.is_some()).find_map(|one| {
        let (&RaftRpc { from: server, sent, .. }, term) = (one, one.term?);
        let (begin, count) = first.entry((server, term)).or_insert((one, 0));
        *count += 1;
        // A test waits five seconds for a leader. Beside one, servers may ask whether there should be an election.
        let is_led = |other: &RaftRpc| {
            other.is_from_leader() && other.arrived.is_some_and(|at| (begin.sent..=sent).contains(&at))
        };
        let late = sent.checked_sub(Duration::from_secs(4))?;
        if *count < MANY || late < begin.sent || exchanges.iter().any(is_led) {
            return None;
        }
        let has_answered = |other: &&RaftRpc| {
            (other.from, other.term) == (server, one.term) && other.has_reply && other.ended <= Some(late)
        };
        let voters: BTreeSet<usize> = exchanges.iter().filter(has_answered).map(|other| other.to).collect();
        if 2 * (voters.len() + 1) <= case.servers.count {
            return None;
        }
        mistake(
            begin.request(format!("server {server} asks for votes in term {term}")),
            &format!(", does so again until {}, and begins no other term", s(sent)),
            "Nobody has a second vote in a term: a candidate whose election timeout passes begins the next term.",
            [one.request(format!("server {server} asks for votes in term {term} again"))],
        )
    })
}

pub(super) fn calls_in_turn(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = case.whole()?;
    let mut sent: BTreeMap<(usize, usize), Vec<&RaftRpc>> = BTreeMap::new();
    for one in exchanges {
        sent.entry((one.from, one.life.unwrap_or(usize::MAX)))
            .or_default()
            .push(one);
    }
    let elected = elected(case, |one| one.is_granted == Some(true));
    sent.values()
        .flat_map(|own| (0..own.len()).map(move |i| (own, i)))
        .find_map(|(own, i)| {
            let (one, next, term) = (own[i], own.get(i + 1), own[i].term?);
            let (&RaftRpc { from, to, .. }, over, end) =
                (one, one.sent + 2 * LATE, one.ended.unwrap_or(case.end));
            if one.life.is_none()
                || end.min(case.end) < over
                || next.is_some_and(|next| next.sent < over)
            {
                return None;
            }
            // A leader that goes on at the moment at which the wait ends has waited for that.
            let goes_on = |next: &&RaftRpc| {
                next.is_from_leader()
                    && next.term == one.term
                    && next.to != to
                    && (end..end + AT_ONCE).contains(&next.sent)
            };
            // A candidate asks everybody, unless it crashes or hears from a leader or of a newer term.
            let asked = own[..=i]
                .iter()
                .filter(|other| other.kind == RpcKind::Vote && other.term == one.term);
            let asked: BTreeSet<usize> = asked.map(|other| other.to).collect();
            let hears = |other: &RaftRpc| {
                other.to == from
                    && other.term >= one.term
                    && other.arrived.is_some_and(|at| at <= over)
                    || other.from == from && other.reply_term > one.term && other.sent <= over
            };
            // If nothing happens at all, the whole machine may stand still.
            let has_news = |at: Duration| (one.sent + LATE..over).contains(&at);
            let is_awake = case.servers.states.iter().any(|state| has_news(state.at))
                || exchanges.iter().any(|other| has_news(other.sent));
            // Who has won before it asks the next server, and leads, tells the others at once.
            let has_won = elected
                .get(&(from, term))
                .is_some_and(|won| won.ended <= Some(one.sent));
            let is_idle =
                one.kind == RpcKind::Vote && (asked.len() + 1 < case.servers.count || has_won);
            let is_waiting =
                is_idle && case.lives.at(from, over) == one.life && !exchanges.iter().any(hears);
            if !is_awake || !(is_waiting || one.is_from_leader() && next.is_some_and(goes_on)) {
                return None;
            }
            mistake(
                one.request(format!(
                    "server {from} sends server {to} a request in term {term}"
                )),
                &format!(
                    ", and sends the other servers nothing while it waits for the answer, until {}",
                    s(end)
                ),
                "A server asks all others at once: an answer may take seconds, and may never come.",
                [],
            )
        })
}

/// By candidate and term: the reply with which the candidate has the votes of more than half of all servers, its own among them.
fn elected<'a>(
    case: &'a Analysis<'_>,
    is_vote: impl Fn(&RaftRpc) -> bool,
) -> BTreeMap<(usize, u64), &'a RaftRpc> {
    let votes = case
        .rpcs
        .iter()
        .filter(|one| one.kind == RpcKind::Vote && one.to != one.from);
    let mut votes: Vec<&RaftRpc> = votes
        .filter(|one| one.life.is_some() && one.has_reply && is_vote(one))
        .collect();
    votes.sort_by_key(|one| one.ended);
    let (mut voters, mut elected) = (BTreeMap::<_, BTreeSet<usize>>::new(), BTreeMap::new());
    for one in votes {
        let Some(term) = one.term else { continue };
        let voters = voters.entry((one.from, term)).or_default();
        voters.insert(one.to);
        if 2 * (voters.len() + 1) > case.servers.count {
            elected.entry((one.from, term)).or_insert(one);
        }
    }
    elected
}

pub(super) fn wins_and_does_not_lead(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = case.whole()?;
    let last_led = exchanges
        .iter()
        .filter(|one| one.is_from_leader())
        .map(|one| one.sent)
        .max();
    let mut won: Vec<&RaftRpc> = elected(case, |one| one.is_granted == Some(true))
        .into_values()
        .collect();
    won.sort_by_key(|one| one.ended);
    won.retain(|one| {
        // Who crashes, or hears of a newer term, has no time to lead.
        let Some(end) = one
            .ended
            .filter(|_| one.ended > last_led)
            .map(|at| at + BREAK)
        else {
            return false;
        };
        let is_newer = |other: &RaftRpc| {
            let hears = other.to == one.from && other.arrived.is_some_and(|at| at <= end);
            other.term.max(other.reply_term) > one.term
                && (other.from == one.from && other.sent <= end || hears)
        };
        case.lives.at(one.from, end) == one.life && !exchanges.iter().any(is_newer)
    });
    // A reply without a term, or with term 0, cannot show that it has an old one.
    won.drain(
        ..won
            .iter()
            .position(|one| one.reply_term.is_some())
            .unwrap_or(0),
    );
    let (&first, &last) = (won.first()?, won.last()?);
    // A thread may stand still before it counts a vote, but not in many terms.
    if won.len() < ROW || last.ended? < first.ended? + LATE {
        return None;
    }
    let (&RaftRpc { from, to, .. }, term) = (first, first.term?);
    let what = format!("server {to} votes for server {from} in term {term}");
    let details = format!(
        ": with its own vote, server {from} has a majority, but it does not lead, and nobody does after {} more such elections",
        won.len() - 1
    );
    let (details, rule) = match first.reply_term {
        Some(old) if won.iter().all(|one| one.reply_term < one.term) => (
            format!("{details}. The voter's reply has term {old}"),
            "A server that hears of a newer term takes it over, and answers with this term.",
        ),
        _ => (
            details,
            "A candidate leads as soon as more than half of all servers have voted for it in its term, and its own vote counts.",
        ),
    };
    mistake(
        first.reply(what),
        &details,
        rule,
        [last.reply(format!("server {} votes for server {}", last.to, last.from))],
    )
}

pub(super) fn ask_at_once(case: &Analysis<'_>) -> Option<Verdict> {
    // Who asked first in each term, and who asked right after that.
    let mut terms: BTreeMap<u64, Vec<&RaftRpc>> = BTreeMap::new();
    let mut led = BTreeSet::new();
    let exchanges = case.rpcs.iter().filter(|one| one.life.is_some());
    for one in exchanges.filter(|one| one.kind == RpcKind::Vote || one.is_from_leader()) {
        let asked = terms.entry(one.term?).or_default();
        if one.is_from_leader() {
            led.insert(one.term?);
        } else if asked
            .iter()
            .all(|other| other.from != one.from && one.sent <= other.sent + AT_ONCE)
        {
            asked.push(one);
        }
    }
    let terms: Vec<(u64, Vec<&RaftRpc>)> = terms.into_iter().collect();
    let is_split = |(term, asked): &(u64, Vec<&RaftRpc>)| {
        !led.contains(term) && 2 * asked.len() > case.servers.count.max(2)
    };
    // If all servers have stood still in between, their timers are over at once.
    let is_next = |one: &(u64, Vec<&RaftRpc>), next: &(u64, Vec<&RaftRpc>)| {
        is_split(one)
            && is_split(next)
            && next.1[0].sent < one.1[0].sent + Duration::from_millis(600)
    };
    let row = terms
        .chunk_by(is_next)
        .max_by_key(|row| row.len())
        .filter(|row| row.len() >= ROW)?;
    let ((first, asked), (last, _)) = (row.first()?, row.last()?);
    let names: Vec<String> = asked.iter().map(|one| one.from.to_string()).collect();
    mistake(
        asked[0].request(format!(
            "servers {} ask for votes in term {first} at the same time",
            names.join(", ")
        )),
        &format!(
            ", and most servers do so in each term up to {last}: each votes for itself, and nobody wins"
        ),
        "Each server draws a new random election timeout for each election, from a range that is much longer than an election takes.",
        [],
    )
}

/// Servers with random timeouts seldom begin an election within this time, and never in [`ROW`] terms in a row.
const AT_ONCE: Duration = Duration::from_millis(10);

pub(super) fn denies_votes(case: &Analysis<'_>) -> Option<Verdict> {
    let all = || case.rpcs.iter().filter(|one| one.kind == RpcKind::Vote);
    let elected = elected(case, |one| one.is_granted != Some(false));
    let mut denied: BTreeMap<usize, Vec<&RaftRpc>> = BTreeMap::new();
    all().filter(|one| case.is_whole && case.refuses(one)).find_map(|one| {
        let (voter, log) = (one.to, (one.index_term, one.index));
        let (arrived, answered) = one.arrived.zip(one.answered)?;
        // It may have voted for itself in one term, and stood still before it could ask anybody, but not in many.
        let votes = |other: &RaftRpc| other.term == one.term && (other.from == voter || other.to == voter && other.is_granted != Some(false));
        let own = || case.rpcs.iter().filter(|other| other.is_from_leader() && other.sent <= answered && (other.from == voter || other.to == voter));
        // With a leader, it may ignore candidates.
        let is_led = |other: &RaftRpc| other.sent + Duration::from_secs(1) >= arrived && (other.from == voter || other.arrived.is_some());
        // It has what others have sent to it. A leader may have entries that it has sent nobody.
        let best = own().map(|other| match other.from {
            from if from == voter => (other.term, Some(u64::MAX)),
            _ => (other.last_term(), other.last_index().or(Some(u64::MAX))),
        });
        // It may have led, and have got an entry, before it could send anything.
        let led = elected.iter().filter(|((server, _), won)| *server == voter && won.ended <= Some(answered));
        let led = led.map(|((_, term), _)| (Some(*term), Some(u64::MAX)));
        // Before the first leader, all logs are empty.
        let best = best.chain(led).max().unwrap_or((Some(0), Some(0)));
        let terms = denied.entry(voter).or_default();
        if log < best || terms.last().is_some_and(|last| last.term == one.term) || all().any(votes) || own().any(is_led) {
            return None;
        }
        terms.push(one);
        let (first, count) = (terms[0], terms.len());
        if count < ROW || one.sent < first.sent + LATE {
            return None;
        }
        mistake(
            one.reply(format!("server {voter} denies server {} its vote in term {}", one.from, one.term?)),
            &format!(
                ", as in {} terms before, although it has voted for nobody there, and its log is no better: server {}'s log ends with entry {} of \
                 term {}, and its own with one of term {} at best",
                count - 1, one.from, log.1?, log.0?, best.0?
            ),
            "Each term brings a new vote. A candidate gets it if the last term of its log is later than the voter's, or if it is the same and the \
             candidate's log is at least as long.",
            [first.reply(format!("server {voter} denies server {} its vote", first.from))],
        )
    })
}

pub(super) fn keeps_old_timer(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = || case.rpcs.iter();
    // A leader may ask another server to begin an election at once.
    if exchanges().any(|one| one.kind == RpcKind::Unknown) {
        return None;
    }
    let mut asked = BTreeSet::new();
    let elections =
        exchanges().filter(|one| one.kind == RpcKind::Vote && asked.insert((one.from, one.term)));
    // A leader has no timer.
    let sent = elections.chain(exchanges().filter(|one| one.is_from_leader()));
    let sent = sent.filter_map(|one| Some((one.sent, (one.from, one.life?), one)));
    // In a newer term, it goes on with its timer.
    let is_heard = |one: &&RaftRpc| one.is_accepted() || case.refuses(one);
    let got = exchanges()
        .filter(|one| one.kind == RpcKind::Append)
        .filter(is_heard);
    let got = got.filter_map(|one| Some((one.arrived?, (one.to, one.receiver_incarnation?), one)));
    let mut news: Vec<_> = sent.chain(got).collect();
    news.sort_by_key(|(at, ..)| *at);
    // For each server in each of its lives: since when it has heard from leaders without a long break, or led; and the last news.
    let mut heard: BTreeMap<(usize, usize), (Duration, Duration, &RaftRpc)> = BTreeMap::new();
    let mut early = Vec::new();
    for (at, server, one) in news {
        let (since, before, last) = heard.entry(server).or_insert((at, at, one));
        if one.kind == RpcKind::Vote {
            let is_early =
                last.to == server.0 && last.term < one.term && at < *before + BEFORE_TIMEOUT;
            early.extend((is_early && *since + LATE <= at).then_some((one, *last)));
            continue;
        }
        // The handler may stand still before it looks at the append.
        let seen = if one.to == server.0 {
            one.answered?
        } else {
            at
        };
        *since = if seen > *before + BREAK { at } else { *since };
        (*before, *last) = (at, one);
    }
    let &(one, last) = early.first().filter(|_| early.len() >= 2)?;
    let (server, arrived) = (one.from, last.arrived?);
    mistake(
        one.request(format!(
            "server {server} asks for votes in term {}",
            one.term?
        )),
        &format!(
            ", {} ms after it has got an append of leader {} and answered it; {} elections have begun so soon after an append",
            (one.sent - arrived).as_millis(),
            last.from,
            early.len()
        ),
        "A server that hears from the leader of its term, even without entries, waits for a whole election timeout again, and this is several times as \
         long as the pause between two heartbeats.",
        [last.reply(format!(
            "server {server} answers an append of leader {}",
            last.from
        ))],
    )
}

/// Shorter than any election timeout.
const BEFORE_TIMEOUT: Duration = Duration::from_millis(75);

pub(super) fn asks_without_log(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = &case.rpcs;
    let has_entries = exchanges
        .iter()
        .find(|one| one.kind == RpcKind::Append && one.entry_count > Some(0))?;
    let is_short = |one: &&RaftRpc| {
        one.kind == RpcKind::Vote && matches!(one.numbers, Some(1 | 2)) && one.is_accepted()
    };
    let one = exchanges
        .iter()
        .filter(|one| one.sent > has_entries.sent)
        .find(is_short)?;
    let what = format!(
        "server {} asks for votes without a word on where its log ends",
        one.from
    );
    let rule = "A server votes only for a candidate whose log is at least as up to date as its own (section 5.4.1 of the Raft paper).";
    mistake(one.request(what), "", rule, [])
}
