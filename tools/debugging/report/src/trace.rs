//! What the record holds of a test that has ended, read once: the story, the verdict, the page and the log are made from it.

use super::clients::Request;
use super::exchange::{Asks, Exchange, exchanges};
use super::names::Names;
use record::acts::Steps;
use record::{Focus, Seen, Servers, Test};
use std::time::Duration;

/// What is known of a test that has ended.
#[derive(Default)]
pub struct Trace {
    pub(super) servers: Servers,
    pub(super) lives: Lives,
    /// The RPCs between servers, in the order in which they were sent.
    pub(super) exchanges: Vec<Exchange>,
    /// Whether these are all of the test, with all that they held, and it is known of each what it is for, and in which term it was sent.
    pub(super) is_whole: bool,
    /// What the names in them do not tell.
    pub(super) names: Names,
    /// All operations, in the order of their calls.
    pub(super) operations: Vec<Seen>,
    /// The requests of the clients, in the order of time.
    pub(super) requests: Vec<Request>,
    /// What was done to the servers and their network.
    pub(super) acts: Steps,
    pub(super) test: Test,
    /// What the failure is about.
    pub(super) focus: Option<Focus>,
    /// When the test ended, or failed.
    pub(super) end: Duration,
    /// The server that does not answer the harness, and since when.
    pub(super) silent: Option<(usize, Duration)>,
}

impl Trace {
    /// Calls `f` with what servers have told each other in the test until now, but for the commands: this shows whether one has broken a rule.
    /// No other thread may run meanwhile: the record lends its servers, because a copy takes long.
    pub(super) fn of_servers<T>(f: impl FnOnce(&Trace) -> T) -> T {
        let servers = record::with_servers(std::mem::take);
        let (exchanges, is_all) = record::messages(|messages, _| exchanges(messages, false));
        let trace = Trace::of(servers, exchanges, is_all);
        let result = f(&trace);
        record::with_servers(|servers| *servers = trace.servers);
        result
    }

    /// `is_all`: whether the exchanges are all of the test.
    pub(super) fn of(servers: Servers, mut exchanges: Vec<Exchange>, is_all: bool) -> Trace {
        let lives = Lives::of(&servers);
        for one in &mut exchanges {
            one.life = one.life.and_then(|_| lives.at(one.from, one.sent));
            // A request reaches the server that ran when it left.
            let is_told = |answered| {
                one.has_reply || lives.at(one.to, answered) == lives.at(one.to, one.sent)
            };
            one.answer_life = one
                .answered
                .filter(|at| is_told(*at))
                .and_then(|_| lives.at(one.to, one.sent));
        }
        let is_known = |one: &Exchange| match one.asks {
            Asks::Trial => true,
            Asks::Vote | Asks::Append | Asks::Snapshot => one.term.is_some(),
            Asks::Unknown => false,
        };
        let is_whole = is_all && exchanges.iter().all(is_known);
        Trace {
            servers,
            lives,
            exchanges,
            is_whole,
            ..Trace::default()
        }
    }

    /// The exchange that is the RPC with this number. None: it is not one between servers, or not kept.
    pub(super) fn exchange(&self, number: usize) -> Option<&Exchange> {
        let place = self
            .exchanges
            .binary_search_by_key(&number, |one| one.number);
        place.ok().map(|place| &self.exchanges[place])
    }

    /// Whether the names in all messages tell what these are for, the sender's term, and what is answered. A request without fields may be an old
    /// one: what it held is no longer kept.
    pub(super) fn has_names(&self) -> bool {
        self.exchanges.iter().all(|one| {
            let is_told = one.is_granted.is_some() || !one.has_reply || one.asks == Asks::Snapshot;
            one.asks != Asks::Unknown && (one.numbers == Some(0) || one.term.is_some() && is_told)
        })
    }
}

/// The lives of servers: a crash ends one, a restart begins the next.
#[derive(Default)]
pub(super) struct Lives(Vec<Vec<(Duration, Duration)>>);

impl Lives {
    fn of(servers: &Servers) -> Lives {
        let mut lives = vec![Vec::new(); servers.count];
        for life in servers
            .lives
            .iter()
            .filter(|life| life.server < servers.count)
        {
            match (life.is_up, lives[life.server].last_mut()) {
                (true, _) => lives[life.server].push((life.at, Duration::MAX)),
                (false, Some((_, end))) => *end = life.at,
                (false, None) => {}
            }
        }
        Lives(lives)
    }

    /// The number of the life in which a server is at a time. None: it is down.
    pub(super) fn at(&self, server: usize, at: Duration) -> Option<usize> {
        let lives = self.0.get(server)?;
        let number = lives
            .partition_point(|(start, _)| *start <= at)
            .checked_sub(1)?;
        (at < lives[number].1).then_some(number)
    }

    /// When a life of a server began.
    pub(super) fn start(&self, server: usize, life: usize) -> Duration {
        self.0[server][life].0
    }
}
