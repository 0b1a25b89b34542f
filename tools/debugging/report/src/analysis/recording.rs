//! What the record holds of a test that has ended, read once: the story, the verdict, the page and the log are made from it.

use super::client_requests::{self, Request};
use super::decode::decode_rpcs;
use super::naming_hints::NamingHints;
use super::raft_rpc::{RaftRpc, RpcKind};
use record::actions::Steps;
use record::{Focus, Seen, Servers, Test};
use std::time::Duration;

/// What is known of a test that has ended.
#[derive(Default)]
pub struct Recording {
    pub(crate) servers: Servers,
    pub(crate) lives: Lives,
    /// The RPCs between servers, in the order in which they were sent.
    pub(crate) rpcs: Vec<RaftRpc>,
    /// Whether these are all of the test, with all that they held, and it is known of each what it is for, and in which term it was sent.
    pub(crate) is_whole: bool,
    /// What the names in them do not tell.
    pub(crate) naming: NamingHints,
    /// All operations, in the order of their calls.
    pub(crate) operations: Vec<Seen>,
    /// The requests of the clients, in the order of time.
    pub(crate) requests: Vec<Request>,
    /// What was done to the servers and their network.
    pub(crate) acts: Steps,
    pub(crate) test: Test,
    /// What the failure is about.
    pub(crate) focus: Option<Focus>,
    /// When the test ended, or failed.
    pub(crate) end: Duration,
    /// The server that does not answer the harness, and since when.
    pub(crate) unresponsive: Option<(usize, Duration)>,
}

impl Recording {
    /// Calls `f` with what servers have told each other in the test until now, but for the commands: this shows whether one has broken a rule.
    /// No other thread may run meanwhile: the record lends its servers, because a copy takes long.
    pub(crate) fn of_servers<T>(f: impl FnOnce(&Recording) -> T) -> T {
        let servers = record::with_servers(std::mem::take);
        let (exchanges, is_all) = record::messages(|messages, _| decode_rpcs(messages, false));
        let trace = Recording::new(servers, exchanges, is_all);
        let result = f(&trace);
        record::with_servers(|servers| *servers = trace.servers);
        result
    }

    /// `is_all`: whether the exchanges are all of the test.
    pub(crate) fn new(servers: Servers, mut exchanges: Vec<RaftRpc>, is_all: bool) -> Recording {
        let lives = Lives::of(&servers);
        for one in &mut exchanges {
            one.life = one.life.and_then(|_| lives.at(one.from, one.sent));
            // A request reaches the server that ran when it left.
            let is_told = |answered| {
                one.has_reply || lives.at(one.to, answered) == lives.at(one.to, one.sent)
            };
            one.receiver_incarnation = one
                .answered
                .filter(|at| is_told(*at))
                .and_then(|_| lives.at(one.to, one.sent));
        }
        let is_known = |one: &RaftRpc| match one.kind {
            RpcKind::PreVote => true,
            RpcKind::Vote | RpcKind::Append | RpcKind::Snapshot => one.term.is_some(),
            RpcKind::Unknown => false,
        };
        let is_whole = is_all && exchanges.iter().all(is_known);
        Recording {
            servers,
            lives,
            rpcs: exchanges,
            is_whole,
            ..Recording::default()
        }
    }

    /// The exchange that is the RPC with this number. None: it is not one between servers, or not kept.
    pub(crate) fn rpc(&self, number: usize) -> Option<&RaftRpc> {
        let place = self.rpcs.binary_search_by_key(&number, |one| one.number);
        place.ok().map(|place| &self.rpcs[place])
    }

    /// Whether the names in all messages tell what these are for, the sender's term, and what is answered. A request without fields may be an old
    /// one: what it held is no longer kept.
    pub(crate) fn has_names(&self) -> bool {
        self.rpcs.iter().all(|one| {
            let is_told =
                one.is_granted.is_some() || !one.has_reply || one.kind == RpcKind::Snapshot;
            one.kind != RpcKind::Unknown
                && (one.numbers == Some(0) || one.term.is_some() && is_told)
        })
    }
}

/// The lives of servers: a crash ends one, a restart begins the next.
#[derive(Default)]
pub(crate) struct Lives(Vec<Vec<(Duration, Duration)>>);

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
    pub(crate) fn at(&self, server: usize, at: Duration) -> Option<usize> {
        let lives = self.0.get(server)?;
        let number = lives
            .partition_point(|(start, _)| *start <= at)
            .checked_sub(1)?;
        (at < lives[number].1).then_some(number)
    }

    /// When a life of a server began.
    pub(crate) fn start(&self, server: usize, life: usize) -> Duration {
        self.0[server][life].0
    }
}

impl Recording {
    /// The trace of a test that has ended at a time, or has failed. `focus`: what the failure is about.
    pub fn capture(end: Duration, focus: Option<Focus>) -> Recording {
        let servers = record::with_servers(|servers| servers.clone());
        let operations = record::operations(|operations| operations.seen());
        let ((exchanges, is_all), names, requests) = record::messages(|messages, _| {
            let (exchanges, is_all) = decode_rpcs(messages, true);
            let names = NamingHints::new(messages, &exchanges);
            (
                (exchanges, is_all),
                names,
                client_requests::requests(messages, &operations),
            )
        });
        let (acts, test, silent) = (record::acts(), record::test(), record::silent());
        let trace = Recording::new(servers, exchanges, is_all);
        Recording {
            naming: names,
            operations,
            requests,
            acts,
            test,
            focus,
            end,
            unresponsive: silent,
            ..trace
        }
    }
}
