//! What servers must have in their logs, whatever their threads did, and which entries can be committed.
//!
//! The page replays the logs too (`crate::logs`), in another way: it shows the most likely log of each server, where a judge may count only on
//! what the server must have. Both begin with [`Analysis::news`].

use super::diagnosis::{Verdict, mistake};
use crate::analysis::event::{Anchor, Event, s};
use crate::analysis::inference::{Analysis, Told};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use crate::analysis::vec_map::Sorted;
use record::Focus;
use std::cell::OnceCell;
use std::cmp::Reverse;
use std::ops::Deref;
use std::time::Duration;

/// A case, and what its messages tell of the servers' logs: several judges ask for it, and it takes long to find out.
pub(super) struct Evidence<'c, 'a> {
    case: &'c Analysis<'a>,
    logs: OnceCell<Logs<'a>>,
}

impl<'a> Deref for Evidence<'_, 'a> {
    type Target = Analysis<'a>;

    fn deref(&self) -> &Analysis<'a> {
        self.case
    }
}

impl<'c, 'a> Evidence<'c, 'a> {
    pub(super) fn of(case: &'c Analysis<'a>) -> Evidence<'c, 'a> {
        Evidence {
            case,
            logs: OnceCell::new(),
        }
    }

    pub(super) fn logs(&self) -> &Logs<'a> {
        self.logs.get_or_init(|| Logs::of(self.case))
    }
}

/// Up to which entry a server's log was the same as that of a leader, at least.
#[derive(Clone, Copy)]
pub(super) struct Same<'a> {
    pub(super) last: u64,
    pub(super) told: &'a RaftRpc,
    /// When the server told it, and in which of its lives.
    pub(super) at: Duration,
    pub(super) life: usize,
    pub(super) how: How,
}

/// How it is known. A server has saved the entries that it has confirmed, or for which it has counted itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum How {
    Sent,
    Confirmed,
    Counted,
}

/// What the messages tell of the servers' logs.
#[derive(Default)]
pub(super) struct Logs<'a> {
    /// By server and the leader's term, in the order of time.
    same: Sorted<(usize, u64), Vec<Same<'a>>>,
    /// By server and term: the first index from which on the leader of the term may have replaced the server's entries, and since when.
    replaced: Sorted<(usize, u64), (u64, Duration)>,
    /// By the leader's term: the last of its entries that each other server may have.
    got: Sorted<u64, Vec<u64>>,
    /// By the leader's term: the last of its entries that each other server may have confirmed to it.
    heard: Sorted<u64, Vec<u64>>,
    /// By the leader's term: the last entry that may be committed.
    committed: Sorted<u64, u64>,
    /// By server: the last entry that others have called committed, and the newest term in which it may have led.
    told: Vec<u64>,
    led: Vec<u64>,
    /// The first time that a server takes an entry for committed that cannot be, or applies one that it need not have.
    pub(super) unfounded: Option<Verdict>,
}

/// Notes a number if it is higher than the one before, and says whether it is.
pub(super) fn rise(known: &mut u64, to: Option<u64>) -> bool {
    let is_higher = to > Some(*known);
    *known = to.unwrap_or(0).max(*known);
    is_higher
}

impl<'a> Logs<'a> {
    fn of(case: &Analysis<'a>) -> Logs<'a> {
        let none = vec![0; case.servers.count];
        let mut logs = Logs {
            told: none.clone(),
            led: none,
            ..Logs::default()
        };
        for ServerEvent {
            at,
            server,
            kind: news,
        } in case.server_events()
        {
            logs.learn(case, *at, *server, news);
            if logs.unfounded.is_none() {
                logs.unfounded = logs.commits(case, *at, *server, news);
            }
        }
        logs
    }

    fn learn(
        &mut self,
        case: &Analysis<'a>,
        at: Duration,
        server: usize,
        news: &ServerEventKind<'a>,
    ) {
        let (ServerEventKind::SentRequest(one)
        | ServerEventKind::ReceivedRequest(one)
        | ServerEventKind::SentReply(one)
        | ServerEventKind::ReceivedReply(one)) = *news
        else {
            return;
        };
        let Some(term) = one.term else { return };
        let same = |last: Option<u64>, life: Option<usize>, how| {
            Some(Same {
                last: last?,
                told: one,
                at,
                life: life?,
                how,
            })
        };
        match news {
            ServerEventKind::SentRequest(_) if one.is_from_leader() => {
                rise(&mut self.led[server], Some(term));
                // If too few others have confirmed what it calls committed, it has counted itself. Only the leader of its term can find that out.
                let has_counted = |index: &u64| {
                    let heard = self.heard.get(&term).into_iter().flatten();
                    self.told[server] < *index
                        && 2 * heard.filter(|last| *last >= index).count() <= case.servers.count
                        && case.term_of(one, *index) == Some(term)
                };
                let counted = same(one.commit.filter(has_counted), one.life, How::Counted);
                self.note(server, term, same(one.last_index(), one.life, How::Sent));
                self.note(server, term, counted);
            }
            ServerEventKind::ReceivedRequest(_) => {
                rise(&mut self.told[server], one.commit);
                if one.is_from_leader() && one.from != server {
                    self.get(case, at, term, one);
                }
            }
            ServerEventKind::SentReply(_) => self.note(
                server,
                term,
                same(one.confirmed(), one.receiver_incarnation, How::Confirmed),
            ),
            ServerEventKind::ReceivedReply(_) => {
                rise(&mut self.told[server], one.reply_commit);
                if one.is_from_leader() && one.from != one.to && one.is_granted != Some(false) {
                    // A number in the answer may tell of more than the request had.
                    let got = self
                        .got
                        .get(&term)
                        .map(|got| got[one.to])
                        .filter(|got| *got > 0);
                    let last = if one.taken.is_some() {
                        got
                    } else {
                        one.last_index()
                    };
                    let heard = self.heard.at(term, || vec![0; case.servers.count]);
                    rise(&mut heard[one.to], last.or(Some(u64::MAX)));
                }
                let may_lead = one.kind == RpcKind::Vote && one.is_granted != Some(false);
                rise(&mut self.led[server], one.term.filter(|_| may_lead));
            }
            _ => {}
        }
    }

    /// What is wrong if a server takes entries for committed.
    fn commits(
        &self,
        case: &Analysis<'a>,
        at: Duration,
        server: usize,
        news: &ServerEventKind<'a>,
    ) -> Option<Verdict> {
        let (index, place) = match news {
            ServerEventKind::SentRequest(one) if one.is_from_leader() => (
                one.commit.filter(|index| *index > 0)?,
                Anchor::Rpc {
                    server,
                    number: one.number,
                    is_reply: false,
                },
            ),
            ServerEventKind::Command(mark) if mark.is_applied() => {
                (mark.index, Anchor::Focus(Focus::Mark(mark.id)))
            }
            _ => return None,
        };
        let since = self
            .committed
            .iter()
            .find(|(_, last)| *last >= index)
            .map(|(term, _)| *term);
        let event = |how| {
            let what = format!("server {server} takes index {index} for committed{how}");
            Event::new(at, place, what).about(index)
        };
        if let Some(since) = since {
            // A leader has all that is committed; a follower has it if it has compared its log with such a leader's.
            let ends = self
                .got
                .range(since..)
                .map(|(_, got)| got[server])
                .max()
                .unwrap_or(0);
            if !matches!(news, ServerEventKind::Command(_))
                || self.led[server] >= since
                || ends >= index
            {
                return None;
            }
            let told = case.rpcs.iter().rfind(|one| {
                one.to == server
                    && one.arrived.is_some_and(|came| came <= at)
                    && one.commit >= Some(index)
            })?;
            let details = format!(
                ": leader {} had told it so at {}, but what it has accepted of this leader ends at index {}, and beyond, the two logs may differ",
                told.from,
                s(told.sent),
                ends
            );
            let proof = told.request(format!(
                "leader {} sends that index {} is committed",
                told.from, told.commit?
            ));
            let rule = "A follower commits only what an append that it accepts has confirmed.";
            return mistake(event(""), &details, rule, [proof]);
        }
        // Who has told it so is at fault.
        if self.told[server] >= index {
            return None;
        }
        let others = self
            .got
            .iter()
            .map(|(_, got)| got.iter().filter(|last| **last >= index).count())
            .max()
            .unwrap_or(0);
        let (details, rule) = if 2 * (others + 1) > case.servers.count {
            (
                ": no majority has an entry of the leader's own term".to_string(),
                "A later leader may still replace entries of older terms: a leader counts only who has an entry of its own term (Figure 8 of \
                 the paper).",
            )
        } else {
            let count = if others == 0 {
                "none".to_string()
            } else {
                format!("only {others}")
            };
            (
                format!(": {count} of the other servers had got the entries up to there"),
                "More than half of all servers must have an entry, the leader among them; and an answer confirms, in the term of its request, \
                 what this request had, and not what the leader has added since.",
            )
        };
        mistake(event(" without a majority"), &details, rule, [])
    }

    fn note(&mut self, server: usize, term: u64, same: Option<Same<'a>>) {
        let Some(same) = same else { return };
        let own = self.same.at((server, term), Vec::new);
        let is_as_good = |other: &&Same<'_>| other.how != How::Sent || same.how == How::Sent;
        if own
            .iter()
            .rfind(is_as_good)
            .is_none_or(|other| other.last < same.last)
        {
            own.push(same);
        }
    }

    /// A server gets what a leader sends.
    fn get(&mut self, case: &Analysis<'a>, at: Duration, term: u64, one: &RaftRpc) {
        let first = match one.kind {
            RpcKind::Append if one.is_accepted() => one.index.map_or(0, |index| index + 1),
            RpcKind::Append => one.index.unwrap_or(0),
            _ => 0,
        };
        // An append without entries replaces none. A reply may have the term in which it leaves.
        if !(one.is_accepted() && one.entry_count == Some(0)) {
            let known = self.replaced.at((one.to, term), || (first, at));
            known.0 = first.min(known.0);
        }
        if one.is_granted == Some(false) {
            return;
        }
        let got = self.got.at(term, || vec![0; case.servers.count]);
        let in_snapshot = one.index.filter(|_| one.kind == RpcKind::Snapshot);
        let committed = self.committed.at(term, || 0);
        rise(committed, in_snapshot);
        if !rise(&mut got[one.to], Some(one.last_index().unwrap_or(u64::MAX))) {
            return;
        }
        let mut others = got.clone();
        others.sort_unstable_by_key(|last| Reverse(*last));
        // What a majority has is committed if it ends with an entry of the leader's term. What all servers have stays, whatever its term is.
        let count = case.servers.count;
        let by_majority = others.get((count / 2).saturating_sub(1)).copied();
        let by_majority =
            by_majority.filter(|last| case.term_of(one, *last).is_none_or(|of| of == term));
        let by_all = others.get(count.saturating_sub(2)).copied();
        rise(committed, by_majority.max(by_all));
    }

    /// The last entry that a server has told of before a time, in a term up to this one, and that it must have until another: no leader can have
    /// replaced it. Its index and term, and what proves it.
    pub(super) fn has(
        &self,
        case: &Analysis<'a>,
        server: usize,
        life: usize,
        term: u64,
        before: Duration,
        until: Duration,
    ) -> Option<Has<'a>> {
        let newest = self.same.range((server, 0)..=(server, term)).rev().take(8);
        let mut known =
            newest.flat_map(|((_, of), own)| own.iter().rev().map(move |same| (*of, same)));
        known.find_map(|(of, same)| {
            // Of a long append, the record has only the first entries.
            let log = case.logs.get(&(of, same.told.from))?;
            let &(index, (entry, _)) = log.range(..=same.last).next_back()?;
            let is_kept = same.life == life || same.how != How::Sent && same.life < life;
            let mut later = self.replaced.range((server, of + 1)..=(server, u64::MAX));
            let may_replace = |((_, newer), (first, since)): &((usize, u64), (u64, Duration))| {
                let has_same =
                    |log: &Told<'_>| log.get(&index).is_some_and(|(known, _)| *known == entry);
                let mut logs = case.logs.range((*newer, 0)..=(*newer, usize::MAX));
                *since <= until && *first <= index && !logs.any(|(_, log)| has_same(log))
            };
            (is_kept && same.at < before && !later.any(may_replace))
                .then_some((index, entry, *same))
        })
    }
}

/// The index and the term of an entry that a server must have, and what proves it.
pub(super) type Has<'a> = (u64, u64, Same<'a>);
