//! The case of a test that has ended: what is known of each server's term, vote, role and log, and since when, and what the failure is about.
//!
//! A server decides something, and tells it later: a thread can stand still in between for any time. Hence each [`Fact`] held at *some* moment
//! between two times, and only that counts. A reply tells what held after its request had come. If it accepts something, this was saved before
//! it left; a refusal promises nothing. A request tells what held before it left, and need not have been saved. Facts of different terms are in the order of these terms, whatever their times.

use super::facts::{Fact, Role};
use super::raft_rpc::{RaftRpc, RpcKind};
use super::recording::{Lives, Recording};
use super::roles::{RoleChange, Server};
use super::server_events::{ServerEvent, ServerEventKind};
use super::vec_map::Sorted;
use record::{CommandStage, Focus, Seen};
use std::cell::OnceCell;
use std::ops::Deref;
use std::time::Duration;

/// How old the state may be that the harness is told: a server may publish it from time to time.
const PUBLISHED: Duration = Duration::from_millis(1200);

/// How many writes before a wrong get may have led to it.
const WRITES: usize = 20;

/// What a leader has told of its log: by index, the terms of the entries, and where it first told them.
pub(crate) type Told<'a> = Sorted<u64, (u64, &'a RaftRpc)>;

/// What the story of a failure, its verdict and its page are made from: the trace, and what follows from it.
pub struct Analysis<'a> {
    pub(crate) trace: &'a Recording,
    /// In the order of the times at which they were known.
    pub(crate) facts: Vec<Fact<'a>>,
    /// By term and leader. Within its term, a leader changes no entry.
    pub(crate) logs: Sorted<(u64, usize), Told<'a>>,
    /// The operations that the failure is about, as places in the list.
    pub(crate) about: Vec<usize>,
    /// The ids of those whose results are wrong.
    pub(crate) refused: Vec<u64>,
    pub(crate) news: OnceCell<Vec<ServerEvent<'a>>>,
    pub(crate) roles: OnceCell<Vec<RoleChange>>,
    /// For each server, life and term: the first fact that shows the server there for certain.
    pub(crate) terms: OnceCell<Sorted<(usize, usize, u64), Fact<'a>>>,
}

impl Deref for Analysis<'_> {
    type Target = Recording;

    fn deref(&self) -> &Recording {
        self.trace
    }
}

impl<'a> Analysis<'a> {
    /// What follows from a trace.
    pub fn new(trace: &'a Recording) -> Analysis<'a> {
        let lives = &trace.lives;
        let mut facts: Vec<Fact<'a>> = trace
            .rpcs
            .iter()
            .flat_map(|one| [asked(one, lives), answered(one)])
            .flatten()
            .collect();
        facts.extend(trace.servers.states.iter().filter_map(|state| {
            let (server, at, term, told, is_saved) =
                (state.server, state.at, state.term, None, false);
            let role = if state.is_leader {
                Role::Leader
            } else {
                Role::Other
            };
            // An answer can come from the server of before a crash.
            let life = lives.at(server, at)?;
            let is_sure = lives.at(server, state.asked) == Some(life);
            let from = state
                .asked
                .saturating_sub(PUBLISHED)
                .max(lives.start(server, life));
            Some(Fact {
                server,
                life,
                from,
                at,
                term,
                role,
                told,
                is_saved,
                is_sure,
            })
        }));
        facts.sort_by_key(|fact| fact.at);
        let mut logs: Sorted<(u64, usize), Told<'_>> = Sorted::default();
        for one in leaders_news(trace) {
            let Some(term) = one.term else { continue };
            let log = logs.at((term, one.from), Told::default);
            one.known()
                .for_each(|(index, of)| _ = log.at(index, || (of, one)));
        }
        let (about, refused) = about(trace);
        let (news, roles, terms) = Default::default();
        Analysis {
            trace,
            facts,
            logs,
            about,
            refused,
            news,
            roles,
            terms,
        }
    }

    /// The exchanges between servers, if they are all of the test.
    pub(crate) fn whole(&self) -> Option<&'a [RaftRpc]> {
        self.is_whole.then_some(&self.trace.rpcs)
    }

    /// What was known of the servers' roles, in the order of time.
    pub(crate) fn role_changes(&self) -> &[RoleChange] {
        self.roles.get_or_init(|| roles(self.trace, &self.facts))
    }

    /// What happened to the servers, in the order of time: when, to which of them, and what.
    pub(crate) fn server_events(&self) -> &[ServerEvent<'a>] {
        self.news.get_or_init(|| self.order_news())
    }

    fn order_news(&self) -> Vec<ServerEvent<'a>> {
        let lives = self.trace.servers.lives.iter().map(|life| {
            (
                life.at,
                life.server,
                if life.is_up {
                    ServerEventKind::Started
                } else {
                    ServerEventKind::Crashed
                },
            )
        });
        let marks = self
            .trace
            .servers
            .marks
            .iter()
            .map(|mark| (mark.at, mark.server, ServerEventKind::Command(mark)));
        let messages = self.trace.rpcs.iter().flat_map(|one| {
            let sent = one
                .life
                .map(|_| (one.sent, one.from, ServerEventKind::SentRequest(one)));
            let got = one
                .arrived
                .map(|at| (at, one.to, ServerEventKind::ReceivedRequest(one)));
            let answered = one
                .answered
                .filter(|_| one.receiver_incarnation.is_some())
                .map(|at| (at, one.to, ServerEventKind::SentReply(one)));
            let heard = one
                .ended
                .filter(|_| one.life.is_some() && one.has_reply)
                .map(|at| (at, one.from, ServerEventKind::ReceivedReply(one)));
            [sent, got, answered, heard].into_iter().flatten()
        });
        let mut news: Vec<_> = lives
            .chain(marks)
            .chain(messages)
            .map(|(at, server, kind)| ServerEvent { at, server, kind })
            .collect();
        news.retain(|event| event.server < self.servers.count);
        news.sort_by_key(|event| event.at);
        news
    }

    /// Whether leaders count entries as the tests do: in Figure 2, the first one has index 1.
    pub(crate) fn indexes_match_tests(&self) -> bool {
        self.servers.marks.iter().all(|mark| match mark.step {
            CommandStage::Started(term) => {
                let log = self.logs.get(&(term, mark.server));
                log.and_then(|log| log.get(&mark.index))
                    .is_none_or(|(known, _)| *known == term)
            }
            CommandStage::Applied => true,
        })
    }

    /// The term of an entry in the log of the leader that has sent a message, as far as the leader has told it.
    pub(crate) fn term_of(&self, sent: &RaftRpc, index: u64) -> Option<u64> {
        Some(self.logs.get(&(sent.term?, sent.from))?.get(&index)?.0)
    }
}

/// The requests of leaders, but for those that tell nothing new: most go to several servers.
pub(crate) fn leaders_news(trace: &Recording) -> impl Iterator<Item = &RaftRpc> {
    let mut last: Option<&RaftRpc> = None;
    let requests = trace
        .rpcs
        .iter()
        .filter(|one| one.is_from_leader() && one.life.is_some());
    requests.filter(move |one| {
        !last
            .replace(one)
            .is_some_and(|last| last.is_same_request(one))
    })
}

/// What was known of the servers' roles, in the order of time.
fn roles(trace: &Recording, facts: &[Fact<'_>]) -> Vec<RoleChange> {
    let mut servers = vec![Server::default(); trace.servers.count];
    let mut roles = Vec::new();
    for fact in facts {
        let server = &mut servers[fact.server];
        // The harness asks no more.
        if trace
            .unresponsive
            .is_some_and(|(_, since)| fact.at >= since)
            && !server.was_silent
        {
            (server.was_silent, server.is_unknown) = (true, true);
        }
        let role = server.hear(fact);
        roles.extend(role.map(|role| RoleChange {
            at: fact.at,
            server: fact.server,
            term: fact.term,
            role,
        }));
    }
    roles
}

/// The operations that the failure is about, as places in the list, and the ids of those whose results are wrong.
fn about(trace: &Recording) -> (Vec<usize>, Vec<u64>) {
    let Recording {
        ref operations,
        focus,
        ref test,
        ref servers,
        ..
    } = *trace;
    let of_focus = operations
        .iter()
        .find(|seen| focus == Some(Focus::Operation(seen.id)));
    // A wrong get may come from any of the last writes to its key.
    let may_explain = |seen: &&Seen| {
        let (write, read) = (&seen.call, of_focus.map(|read| &read.call));
        let is_before =
            read.is_some_and(|read| write.at <= read.at && write.what.key() == read.what.key());
        is_before && write.what.key().is_some() && write.what.written().is_some()
    };
    let written = operations.iter().rev().filter(may_explain).take(WRITES);
    let written: Vec<u64> = written.chain(of_focus).map(|seen| seen.id).collect();
    let is_about = |seen: &Seen| {
        written.contains(&seen.id)
            || !test.sought.is_empty() && seen.call.what.written() == Some(&*test.sought)
            || servers
                .findings
                .iter()
                .any(|finding| finding.part.contains(&seen.id))
    };
    let refused = servers
        .findings
        .iter()
        .flat_map(|finding| &finding.refused)
        .copied();
    let about = (0..operations.len())
        .filter(|i| is_about(&operations[*i]))
        .collect();
    (about, refused.chain(of_focus.map(|seen| seen.id)).collect())
}

/// What a request tells of its sender.
fn asked<'a>(one: &'a RaftRpc, lives: &Lives) -> Option<Fact<'a>> {
    let role = match one.kind {
        RpcKind::Vote => Role::Candidate,
        RpcKind::Append | RpcKind::Snapshot => Role::Leader,
        RpcKind::PreVote | RpcKind::Unknown => return None,
    };
    let (server, life, term, told) = (one.from, one.life?, one.term?, Some(one));
    let (from, is_saved, is_sure) = (lives.start(server, life), false, true);
    Some(Fact {
        server,
        life,
        from,
        at: one.sent,
        term,
        role,
        told,
        is_saved,
        is_sure,
    })
}

/// What a reply tells of its sender.
fn answered(one: &RaftRpc) -> Option<Fact<'_>> {
    if matches!(one.kind, RpcKind::PreVote | RpcKind::Unknown) {
        return None;
    }
    let is_saved = one.is_accepted() && one.kind != RpcKind::Snapshot;
    let term = if is_saved { one.term? } else { one.reply_term? };
    let role = if is_saved && one.kind == RpcKind::Append {
        Role::Follower
    } else {
        Role::Other
    };
    let (server, life, from, at, told) = (
        one.to,
        one.receiver_incarnation?,
        one.arrived?,
        one.answered?,
        Some(one),
    );
    // A refusal may repeat the term of the request.
    let is_sure = is_saved || one.term.is_some() && one.reply_term != one.term;
    Some(Fact {
        server,
        life,
        from,
        at,
        term,
        role,
        told,
        is_saved,
        is_sure,
    })
}
