//! What servers do wrong with terms and votes.

use super::diagnosis::{Verdict, mistake};
use crate::analysis::event::{Anchor, Event, s};
use crate::analysis::facts::{Fact, Role};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::vec_map::Sorted;
use std::time::Duration;

impl Fact<'_> {
    /// What shows it on the page.
    pub(super) fn event(&self, what: String) -> Event {
        match self.told {
            Some(exchange) if exchange.to == self.server => exchange.reply(what),
            Some(exchange) => exchange.request(what),
            None => Event::new(self.at, Anchor::Role(self.server), what),
        }
    }
}

pub(super) fn goes_back(case: &Analysis<'_>) -> Option<Verdict> {
    // Those in an older term than the server was known to be in by then: in most tests, there are none.
    let mut newest = vec![0; case.servers.count];
    let is_old = |fact: &&Fact<'_>| {
        let known = &mut newest[fact.server];
        *known = fact.term.max(*known);
        fact.term < *known
    };
    let old: Vec<&Fact<'_>> = case.facts.iter().filter(is_old).collect();
    if old.is_empty() {
        return None;
    }
    // When each server was first known to be in a term, in each of its lives.
    let mut first: Sorted<(usize, u64, usize, bool), &Fact<'_>> = Sorted::default();
    for fact in case.facts.iter().filter(|fact| fact.is_sure) {
        first.at((fact.server, fact.term, fact.life, fact.is_saved), || fact);
    }
    let (fact, before, told) = old.into_iter().find_map(|fact| {
        let told = fact
            .told
            .filter(|told| fact.is_saved || told.from == fact.server)?;
        let newer =
            first.range((fact.server, fact.term + 1, 0, false)..(fact.server + 1, 0, 0, false));
        let is_before = |other: &Fact<'_>| {
            other.at < fact.from
                && (other.life == fact.life || other.life < fact.life && other.is_saved)
        };
        newer
            .map(|(_, other)| *other)
            .find(|other| is_before(other))
            .map(|before| (fact, before, told))
    })?;
    let (server, term, newer) = (fact.server, fact.term, before.term);
    let proof = before.event(format!("server {server} is in term {newer}"));
    if before.life < fact.life {
        let start = s(case.lives.start(server, fact.life));
        let details = format!(
            ": it had told others of term {newer} at {}, and restarted at {start}",
            s(before.at)
        );
        let cause = fact.event(format!(
            "server {server} goes back from term {newer} to {term}"
        ));
        return mistake(
            cause,
            &details,
            "A server saves its term before it tells anybody.",
            [proof],
        );
    }
    let request = if told.kind == RpcKind::Vote {
        "a request for its vote"
    } else {
        "an append"
    };
    mistake(
        fact.event(format!(
            "server {server} accepts {request} of server {} in term {term}",
            told.from
        )),
        &format!(
            ", although it has been in term {newer} since {} or longer",
            s(before.at)
        ),
        "A server refuses what comes from an older term.",
        [proof],
    )
}

pub(super) fn accepts_old_entries(case: &Analysis<'_>) -> Option<Verdict> {
    let exchanges = case.rpcs.iter();
    let mut accepted = exchanges.filter(|one| {
        one.entry_count > Some(0) && one.is_granted == Some(true) && one.reply_term > one.term
    });
    accepted.find_map(|one| {
        let before = case.newer(one)?;
        let what = format!(
            "server {} accepts entries of server {} in term {}",
            one.to, one.from, one.term?
        );
        let details = format!(
            ", although it has been in term {} since {} or longer",
            before.term,
            s(before.at)
        );
        let proof = before.event(format!("server {} is in term {}", one.to, before.term));
        mistake(
            one.reply(what),
            &details,
            "A server refuses what comes from an older term.",
            [proof],
        )
    })
}

/// When each leader was first known to lead in a term.
fn leaders<'f, 'a>(case: &'f Analysis<'a>) -> impl Iterator<Item = &'f Fact<'a>> {
    let mut known = Sorted::default();
    let leaders = case
        .facts
        .iter()
        .filter(|fact| fact.role == Role::Leader && fact.is_sure);
    leaders.filter(move |fact| known.add((fact.server, fact.term)))
}

/// What a leader has sent to get votes in its term.
fn asked<'f>(case: &'f Analysis<'_>, leader: &'f Fact<'_>) -> impl Iterator<Item = &'f RaftRpc> {
    let &Fact {
        server, life, term, ..
    } = leader;
    let votes = case.rpcs.iter().filter(|one| one.kind == RpcKind::Vote);
    votes.filter(move |one| (one.from, one.life, one.term) == (server, Some(life), Some(term)))
}

/// The other servers that may have voted for a leader, as far as it knew when it led.
fn voters(case: &Analysis<'_>, leader: &Fact<'_>) -> Vec<usize> {
    let votes = asked(case, leader).filter(|one| one.to != one.from && one.may_count(leader.at));
    let mut voters = Sorted::default();
    votes.for_each(|one| _ = voters.add(one.to));
    voters.iter().map(|(voter, ())| *voter).collect()
}

pub(super) fn votes_twice(case: &Analysis<'_>) -> Option<Verdict> {
    let given = case.rpcs.iter().filter(|one| {
        one.kind == RpcKind::Vote
            && one.to != one.from
            && one.receiver_incarnation.is_some()
            && one.is_accepted()
    });
    // Who asks for votes need not have voted for itself. But a leader with too few other votes has counted its own, and has saved it.
    let is_needed = |leader: &&Fact<'_>| 2 * voters(case, leader).len() <= case.servers.count;
    let counted = leaders(case)
        .filter(|_| case.whole().is_some())
        .filter(is_needed);
    let counted = counted.filter_map(|leader| asked(case, leader).next());
    let mut votes: Vec<(Option<Duration>, usize, &RaftRpc)> = (given
        .map(|one| (one.answered, one.to, one)))
    .chain(counted.map(|one| (Some(one.sent), one.from, one)))
    .collect();
    votes.sort_by_key(|(at, ..)| *at);
    let mut first = Sorted::default();
    let (before, second) = votes.iter().find_map(|vote| {
        let before = *first.at((vote.1, vote.2.term?), || vote);
        (before.2.from != vote.2.from).then_some((before, vote))
    })?;
    let [(whom, first), (_, second)] = [before, second].map(|&(_, voter, one)| {
        let whom = if voter == one.from {
            "itself".to_string()
        } else {
            format!("server {}", one.from)
        };
        let what = format!(
            "server {voter} votes for {whom} in term {}",
            one.term.unwrap_or(0)
        );
        (
            whom,
            if voter == one.from {
                one.request(what)
            } else {
                one.reply(what)
            },
        )
    });
    let restart = case.restart(before.1, first.at, second.at);
    let restart = restart.map_or(String::new(), |at| format!("; it restarted at {}", s(at)));
    let details = format!(", although it voted for {whom} at {}{restart}", s(first.at));
    let rule =
        "A server has one vote in a term, also after a restart: a candidate gives it to itself.";
    mistake(second, &details, rule, [first])
}

pub(super) fn leads_without_majority(case: &Analysis<'_>) -> Option<Verdict> {
    let votes = || case.rpcs.iter().filter(|one| one.kind == RpcKind::Vote);
    // If nobody ever got a vote, the replies say it in a way that is not understood here.
    case.whole()
        .filter(|_| votes().any(|one| one.is_granted == Some(true)))?;
    // Of a term without any message, nothing is known.
    let is_known =
        |fact: &&Fact<'_>| fact.told.is_some() || votes().any(|one| one.term == Some(fact.term));
    leaders(case).filter(is_known).find_map(|leader| {
        let (Fact { server, term, .. }, voters) = (leader, voters(case, leader));
        if 2 * (voters.len() + 1) > case.servers.count {
            return None;
        }
        let names = voters.iter().map(ToString::to_string).collect::<Vec<_>>().join(" and ");
        let mut rule = "Only the votes of this term count, and one of each server.";
        let details = match voters.len() {
            0 if asked(case, leader).next().is_none() => {
                rule = "A server leads only in the term in which it was elected: when its term changes, it becomes a follower, and what it \
                        still sends as a leader has the old term.";
                "it has asked no other server for its vote".to_string()
            }
            0 => "no other server has voted for it".to_string(),
            1 => format!("of the others, only server {names} has voted for it"),
            _ => format!("of the others, only servers {names} have voted for it"),
        };
        let cause = leader.event(format!("server {server} leads in term {term} without a majority"));
        mistake(cause, &format!(": {details} in this term"), rule, [])
    })
}
