//! The case of a test that has ended: what is known of each server's term, vote, role and log, and since when, and what the failure is about.
//!
//! A server decides something, and tells it later: a thread can stand still in between for any time. Hence each [`Fact`] held at *some* moment
//! between two times, and only that counts. A reply tells what held after its request had come. If it accepts something, this was saved before
//! it left; a refusal promises nothing. A request tells what held before it left, and need not have been saved. Facts of different terms are in the order of these terms, whatever their times.

use super::exchange::{Asks, Exchange};
use super::sorted::Sorted;
use super::trace::{Lives, Trace};
use record::{Focus, Mark, Seen, Step};
use std::cell::OnceCell;
use std::ops::Deref;
use std::time::Duration;

/// How old the state may be that the harness is told: a server may publish it from time to time.
const PUBLISHED: Duration = Duration::from_millis(1200);

/// How many writes before a wrong get may have led to it.
const WRITES: usize = 20;

/// The term and the role in which a server was at some moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fact<'a> {
    pub(super) server: usize,
    /// Which of its lives the server was in.
    pub(super) life: usize,
    /// It held at some moment between these times.
    pub(super) from: Duration,
    pub(super) at: Duration,
    pub(super) term: u64,
    pub(super) role: Role,
    /// The message that tells it. None: the server was asked for its state.
    pub(super) told: Option<&'a Exchange>,
    /// Whether it was saved by the second time.
    pub(super) is_saved: bool,
    /// Whether the server was in this life and in this term for certain. What is not sure is told, and proves nothing.
    pub(super) is_sure: bool,
}

/// A role in a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Leader,
    /// The server asks for votes.
    Candidate,
    /// The server accepts what the leader of the term sends.
    Follower,
    /// A follower or a candidate: the harness asks whether a server leads, and nothing else.
    Other,
}

/// What a leader has told of its log: by index, the terms of the entries, and where it first told them.
pub(super) type Told<'a> = Sorted<u64, (u64, &'a Exchange)>;

/// What happened to a server.
#[derive(Clone, Copy)]
pub(super) enum News<'a> {
    /// It started (true) or crashed.
    Lives(bool),
    /// It did something with a command.
    Did(&'a Mark),
    /// It sent this request to another server, or got it.
    Sent(&'a Exchange),
    Got(&'a Exchange),
    /// It answered this request, or got the answer.
    Answered(&'a Exchange),
    Heard(&'a Exchange),
}

/// What the story of a failure, its verdict and its page are made from: the trace, and what follows from it.
pub struct Case<'a> {
    pub(super) trace: &'a Trace,
    /// In the order of the times at which they were known.
    pub(super) facts: Vec<Fact<'a>>,
    /// By term and leader. Within its term, a leader changes no entry.
    pub(super) logs: Sorted<(u64, usize), Told<'a>>,
    /// The operations that the failure is about, as places in the list.
    pub(super) about: Vec<usize>,
    /// The ids of those whose results are wrong.
    pub(super) refused: Vec<u64>,
    pub(super) news: OnceCell<Vec<(Duration, usize, News<'a>)>>,
    pub(super) roles: OnceCell<Vec<Known>>,
    /// For each server, life and term: the first fact that shows the server there for certain.
    pub(super) terms: OnceCell<Sorted<(usize, usize, u64), Fact<'a>>>,
}

impl Deref for Case<'_> {
    type Target = Trace;

    fn deref(&self) -> &Trace {
        self.trace
    }
}

impl<'a> Case<'a> {
    /// What follows from a trace.
    pub fn of(trace: &'a Trace) -> Case<'a> {
        let lives = &trace.lives;
        let mut facts: Vec<Fact<'a>> = trace
            .exchanges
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
        Case {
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
    pub(super) fn whole(&self) -> Option<&'a [Exchange]> {
        self.is_whole.then_some(&self.trace.exchanges)
    }

    /// What was known of the servers' roles, in the order of time.
    pub(super) fn roles(&self) -> &[Known] {
        self.roles.get_or_init(|| roles(self.trace, &self.facts))
    }

    /// What happened to the servers, in the order of time: when, to which of them, and what.
    pub(super) fn news(&self) -> &[(Duration, usize, News<'a>)] {
        self.news.get_or_init(|| self.order_news())
    }

    fn order_news(&self) -> Vec<(Duration, usize, News<'a>)> {
        let lives = self
            .trace
            .servers
            .lives
            .iter()
            .map(|life| (life.at, life.server, News::Lives(life.is_up)));
        let marks = self
            .trace
            .servers
            .marks
            .iter()
            .map(|mark| (mark.at, mark.server, News::Did(mark)));
        let messages = self.trace.exchanges.iter().flat_map(|one| {
            let sent = one.life.map(|_| (one.sent, one.from, News::Sent(one)));
            let got = one.arrived.map(|at| (at, one.to, News::Got(one)));
            let answered = one
                .answered
                .filter(|_| one.answer_life.is_some())
                .map(|at| (at, one.to, News::Answered(one)));
            let heard = one
                .ended
                .filter(|_| one.life.is_some() && one.has_reply)
                .map(|at| (at, one.from, News::Heard(one)));
            [sent, got, answered, heard].into_iter().flatten()
        });
        let mut news: Vec<_> = lives.chain(marks).chain(messages).collect();
        news.retain(|(_, server, _)| *server < self.servers.count);
        news.sort_by_key(|(at, ..)| *at);
        news
    }

    /// Whether leaders count entries as the tests do: in Figure 2, the first one has index 1.
    pub(super) fn counts_as_tests(&self) -> bool {
        self.servers.marks.iter().all(|mark| match mark.step {
            Step::Started(term) => {
                let log = self.logs.get(&(term, mark.server));
                log.and_then(|log| log.get(&mark.index))
                    .is_none_or(|(known, _)| *known == term)
            }
            Step::Applied => true,
        })
    }

    /// The term of an entry in the log of the leader that has sent a message, as far as the leader has told it.
    pub(super) fn term_of(&self, sent: &Exchange, index: u64) -> Option<u64> {
        Some(self.logs.get(&(sent.term?, sent.from))?.get(&index)?.0)
    }
}

/// The requests of leaders, but for those that tell nothing new: most go to several servers.
pub(super) fn leaders_news(trace: &Trace) -> impl Iterator<Item = &Exchange> {
    let mut last: Option<&Exchange> = None;
    let requests = trace
        .exchanges
        .iter()
        .filter(|one| one.is_leaders() && one.life.is_some());
    requests.filter(move |one| {
        !last
            .replace(one)
            .is_some_and(|last| last.is_same_request(one))
    })
}

/// What was known of the servers' roles, in the order of time.
fn roles(trace: &Trace, facts: &[Fact<'_>]) -> Vec<Known> {
    let mut servers = vec![Server::default(); trace.servers.count];
    let mut roles = Vec::new();
    for fact in facts {
        let server = &mut servers[fact.server];
        // The harness asks no more.
        if trace.silent.is_some_and(|(_, since)| fact.at >= since) && !server.was_silent {
            (server.was_silent, server.is_unknown) = (true, true);
        }
        let role = server.hear(fact);
        roles.extend(role.map(|role| Known {
            at: fact.at,
            server: fact.server,
            term: fact.term,
            role,
        }));
    }
    roles
}

/// The operations that the failure is about, as places in the list, and the ids of those whose results are wrong.
fn about(trace: &Trace) -> (Vec<usize>, Vec<u64>) {
    let Trace {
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

/// From a time on, what is known of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Known {
    pub(super) at: Duration,
    pub(super) server: usize,
    pub(super) term: u64,
    pub(super) role: Role,
}

impl Known {
    pub(super) fn leads(&self) -> bool {
        self.role == Role::Leader
    }
}

/// What is known of a server at a time.
#[derive(Clone, Default)]
struct Server {
    highest: u64,
    /// Its life, and its term and role since it began.
    last: Option<(usize, u64, Role)>,
    /// Whether the harness asks it no more, and whether it has not been heard of since: what was told last would be news.
    was_silent: bool,
    is_unknown: bool,
}

impl Server {
    /// Returns the server's role, if a fact is news. If not, it says less than what is known, or a thread sends late what it prepared in an
    /// earlier term, or before the server's role has changed. In a term, a server can become a leader or a follower, but not a candidate
    /// again.
    fn hear(
        &mut self,
        &Fact {
            life,
            term,
            role,
            told,
            ..
        }: &Fact<'_>,
    ) -> Option<Role> {
        let before = self
            .last
            .filter(|last| (last.0, last.1) == (life, term))
            .map(|last| last.2);
        let is_news = match (before, role) {
            (None, _) => {
                term > self.highest || told.is_none() || term == self.highest && role != Role::Other
            }
            (Some(before), Role::Leader) => before != Role::Leader,
            (Some(before), Role::Candidate) => before == Role::Other,
            (Some(before), Role::Follower) => matches!(before, Role::Other | Role::Candidate),
            (Some(before), Role::Other) => before == Role::Leader && told.is_none(),
        };
        if is_news {
            self.last = Some((life, term, role));
            self.highest = self.highest.max(term);
        }
        let is_same = self.is_unknown && (role == Role::Other || before == Some(role));
        let news = if is_news {
            Some(role)
        } else {
            before.filter(|_| is_same)
        };
        self.is_unknown &= news.is_none();
        news
    }
}

/// What a request tells of its sender.
fn asked<'a>(one: &'a Exchange, lives: &Lives) -> Option<Fact<'a>> {
    let role = match one.asks {
        Asks::Vote => Role::Candidate,
        Asks::Append | Asks::Snapshot => Role::Leader,
        Asks::Trial | Asks::Unknown => return None,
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
fn answered(one: &Exchange) -> Option<Fact<'_>> {
    if matches!(one.asks, Asks::Trial | Asks::Unknown) {
        return None;
    }
    let is_saved = one.is_accepted() && one.asks != Asks::Snapshot;
    let term = if is_saved { one.term? } else { one.reply_term? };
    let role = if is_saved && one.asks == Asks::Append {
        Role::Follower
    } else {
        Role::Other
    };
    let (server, life, from, at, told) = (
        one.to,
        one.answer_life?,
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
