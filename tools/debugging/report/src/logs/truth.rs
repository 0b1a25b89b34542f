//! Whatever the fields of the RPCs are called, no row of the logs shows an entry that its server does not have, and none ends where its log
//! goes on: servers that do what Figure 2 says, with names drawn from lists, are compared with what is replayed of them.

use super::replay;
use crate::analysis::decode::decode_rpcs;
use crate::analysis::inference::Analysis;
use crate::analysis::naming_hints::NamingHints;
use crate::analysis::recording::Recording;
use labgob::{Field, Scalar};
use labrpc::{Failure, Fields, Step as Of};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use record::{CommandStage, Messages, Sender, Servers};
use std::cell::RefCell;
use std::time::Duration;

type Log = Vec<(u64, String)>;

/// For each field, names that students may give it; the first is Figure 2's.
const FIELDS: [(&str, &[&str]); 9] = [
    ("term", &["term", "epoch", "t", "leader_term"]),
    (
        "prev_log_index",
        &["prev_log_index", "prevLogIndex", "before", "at", "prev_idx"],
    ),
    (
        "prev_log_term",
        &["prev_log_term", "before_epoch", "prev_term", "x"],
    ),
    ("entries", &["entries", "items", "log"]),
    ("entry's term", &["term", "epoch", "created"]),
    ("entry's command", &["command", "op"]),
    (
        "leader_commit",
        &["leader_commit", "commit_index", "agreed"],
    ),
    ("reply's term", &["term", "epoch"]),
    ("success", &["success", "ok", "matches", "stored"]),
];

const METHODS: [&str; 4] = [
    "Raft.AppendEntries",
    "Raft.Append",
    "Raft.Replicate",
    "Raft.Sync",
];

thread_local! {
    /// The names that this run has.
    static NAMES: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

/// Term, index and term of the entry before, entries, commit index.
type Args = (u64, u64, u64, Log, u64);

fn field(name: usize, depth: usize, value: Scalar) -> Field {
    Field {
        name: NAMES.with_borrow(|names| names[name]),
        depth,
        value,
    }
}

fn number(name: usize, depth: usize, value: u64) -> Field {
    field(name, depth, Scalar::Number(value.into()))
}

fn read_args(bytes: &[u8]) -> Vec<Field> {
    let (term, before, before_term, entries, commit): Args = labgob::decode(bytes).unwrap();
    let mut fields = vec![
        number(0, 1, term),
        number(1, 1, before),
        number(2, 1, before_term),
    ];
    fields.push(field(3, 1, Scalar::Length(entries.len())));
    for (term, command) in entries {
        fields.extend([number(4, 3, term), field(5, 3, Scalar::Text(command))]);
    }
    fields.push(number(6, 1, commit));
    fields
}

fn read_reply(bytes: &[u8]) -> Vec<Field> {
    let (term, success): (u64, bool) = labgob::decode(bytes).unwrap();
    vec![number(7, 1, term), field(8, 1, Scalar::Bool(success))]
}

/// A server of Figure 2.
#[derive(Clone, Default)]
struct Server {
    term: u64,
    leads: bool,
    is_up: bool,
    log: Log,
    applied: usize,
}

struct Run {
    random: StdRng,
    now: Duration,
    servers: [Server; 3],
    record: Servers,
    messages: Messages,
    method: &'static str,
    lives: usize,
    /// What each server has after each step.
    truth: Vec<(Duration, [Log; 3])>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut random = StdRng::seed_from_u64(seed);
        // In some runs all names but a few are Figure 2's.
        let own = [0, 10, 50, 100][random.random_range(0..4)];
        let mut choose = |names: &[&'static str]| {
            names[if random.random_range(0..100) < own {
                random.random_range(0..names.len())
            } else {
                0
            }]
        };
        let method = choose(&METHODS);
        NAMES.set(FIELDS.iter().map(|(_, names)| choose(names)).collect());
        let mut messages = Messages::default();
        messages.method(method).fields = Some(Fields {
            args: read_args,
            reply: read_reply,
        });
        let mut record = Servers::default();
        record.count = 3;
        let mut run = Run {
            random,
            now: Duration::ZERO,
            servers: Default::default(),
            record,
            messages,
            method,
            lives: 0,
            truth: Vec::new(),
        };
        (0..3).for_each(|server| run.start(server));
        run
    }

    fn wait(&mut self) -> Duration {
        self.now += Duration::from_micros(10);
        self.now
    }

    fn start(&mut self, server: usize) {
        let at = self.wait();
        self.lives += 1;
        self.record.live(at, server, true);
        (self.servers[server].is_up, self.servers[server].applied) = (true, 0);
    }

    fn crash(&mut self, server: usize) {
        let at = self.wait();
        self.record.live(at, server, false);
        self.messages.crash(server);
        (self.servers[server].is_up, self.servers[server].leads) = (false, false);
    }

    /// A server that may be elected is, in a new term.
    fn elect(&mut self, server: usize) {
        let end = |log: &Log| (log.last().map(|last| last.0), log.len());
        let own = end(&self.servers[server].log);
        let votes: Vec<usize> = (0..3)
            .filter(|i| self.servers[*i].is_up && end(&self.servers[*i].log) <= own)
            .collect();
        if votes.len() < 2 || !self.servers[server].is_up {
            return;
        }
        let term = 1 + self.servers.iter().map(|server| server.term).max().unwrap();
        for i in votes {
            (self.servers[i].term, self.servers[i].leads) = (term, i == server);
        }
    }

    fn command(&mut self, server: usize) {
        if !self.servers[server].leads {
            return;
        }
        let at = self.wait();
        let command = format!("c{}", self.random.random_range(0..4));
        let Server { term, log, .. } = &mut self.servers[server];
        log.push((*term, command.clone()));
        self.record.mark(
            at,
            server,
            CommandStage::Started(*term),
            log.len() as u64,
            command,
        );
    }

    /// A leader sends entries, and perhaps they arrive, and perhaps the answer does.
    fn append(&mut self, from: usize, to: usize) {
        let Server {
            term,
            leads,
            log,
            applied,
            ..
        } = self.servers[from].clone();
        if !leads || from == to {
            return;
        }
        let at = self.wait();
        let before = self.random.random_range(0..=log.len());
        let last = self.random.random_range(before..=log.len());
        let before_term = before.checked_sub(1).map_or(0, |place| log[place].0);
        let entries = log[before..last].to_vec();
        let args: Args = (
            term,
            before as u64,
            before_term,
            entries.clone(),
            applied as u64,
        );
        let end = format!("{from} to {to}, {}", self.lives);
        self.messages.end(&end, Sender::Server(from));
        let rpc = self.messages.send(
            at,
            &end,
            Some(to),
            self.method,
            &labgob::encode(&args).unwrap(),
            None,
        );
        if !self.servers[to].is_up || self.random.random_ratio(1, 8) {
            let at = self.wait();
            self.messages
                .happens(at, rpc, Of::Fails(Failure::RequestLost));
            return self.messages.happens(at, rpc, Of::Ends(false));
        }
        let at = self.wait();
        self.messages.happens(at, rpc, Of::Arrives);
        let server = &mut self.servers[to];
        let has_before = before == 0
            || server
                .log
                .get(before - 1)
                .is_some_and(|(term, _)| *term == before_term);
        let success = term >= server.term && has_before;
        if term >= server.term {
            (server.term, server.leads) = (term, false);
        }
        if success {
            for (i, entry) in (before..).zip(entries) {
                if server.log.get(i).is_some_and(|old| old.0 != entry.0) {
                    server.log.truncate(i);
                }
                if server.log.len() == i {
                    server.log.push(entry);
                }
            }
        }
        let reply = labgob::encode(&(server.term, success)).unwrap();
        // It may crash after it has saved, and before it answers.
        if self.random.random_ratio(1, 10) {
            self.truth_is();
            self.crash(to);
            return self.messages.happens(self.now, rpc, Of::Ends(false));
        }
        let at = self.now;
        self.messages.happens(at, rpc, Of::Answers(&reply));
        self.truth_is();
        let at = self.wait();
        self.messages
            .happens(at, rpc, Of::Ends(self.random.random_ratio(7, 8)));
    }

    /// Servers apply what a majority has, if a leader has made it in its term.
    fn apply(&mut self, leader: usize) {
        let Server {
            term, leads, log, ..
        } = self.servers[leader].clone();
        let have = |i: usize| {
            self.servers
                .iter()
                .filter(|server| server.log.get(..=i) == log.get(..=i))
                .count()
        };
        let Some(last) = (0..log.len()).rfind(|i| leads && log[*i].0 == term && have(*i) >= 2)
        else {
            return;
        };
        for server in 0..3 {
            while self.servers[server].is_up
                && self.servers[server].applied <= last
                && self.servers[server].log.get(..=last) == log.get(..=last)
            {
                let i = self.servers[server].applied;
                let at = self.wait();
                self.record.mark(
                    at,
                    server,
                    CommandStage::Applied,
                    i as u64 + 1,
                    log[i].1.clone(),
                );
                self.servers[server].applied += 1;
            }
        }
    }

    fn truth_is(&mut self) {
        self.truth
            .push((self.now, self.servers.clone().map(|server| server.log)));
    }

    fn go(mut self) -> (Recording, Vec<(Duration, [Log; 3])>) {
        for _ in 0..120 {
            let [one, other] = [0; 2].map(|_| self.random.random_range(0..3));
            match self.random.random_range(0..40) {
                0 => self.elect(one),
                1 if self.servers[one].is_up => self.crash(one),
                1..4 if !self.servers[one].is_up => self.start(one),
                4..12 => self.command(one),
                12..16 => self.apply(one),
                _ => self.append(one, other),
            }
            self.truth_is();
        }
        let (exchanges, is_all) = decode_rpcs(&self.messages, true);
        let names = NamingHints::new(&self.messages, &exchanges);
        (
            Recording {
                naming: names,
                ..Recording::new(self.record, exchanges, is_all)
            },
            self.truth,
        )
    }
}

/// The entries as they are shown, and whether there may be more.
type Row = (Vec<(Option<u64>, String)>, bool);

fn rows(logs: &super::Logs, by: Duration) -> [Row; 3] {
    let mut rows: [Row; 3] = Default::default();
    for change in logs
        .changes
        .iter()
        .take_while(|change| change[0].as_u64().unwrap() <= by.as_micros() as u64)
    {
        let row = &mut rows[change[1].as_u64().unwrap() as usize];
        row.0.truncate(change[2].as_u64().unwrap() as usize);
        let shown = change[3].as_array().unwrap().iter().map(|entry| {
            let entry = &logs.entries[entry.as_u64().unwrap() as usize];
            (entry[0].as_u64(), entry[1].as_str().unwrap().to_string())
        });
        row.0.extend(shown);
        row.1 = change[7] == 1;
    }
    rows
}

#[test]
fn no_row_shows_an_entry_that_its_server_does_not_have() {
    // How many entries are shown of all: with the names of Figure 2, and with others.
    let (mut shown, mut all) = ([0, 0], [0, 0]);
    for seed in 0..3000 {
        let (trace, truth) = Run::new(seed).go();
        let logs = replay(&Analysis::new(&trace));
        for (at, servers) in truth {
            for (server, ((row, is_open), log)) in rows(&logs, at).iter().zip(&servers).enumerate()
            {
                let fits = |((term, command), entry): (&(Option<u64>, String), &(u64, String))| {
                    term.is_none_or(|term| term == entry.0)
                        && (command.is_empty() || *command == entry.1)
                };
                let is_right = row.len() <= log.len() && row.iter().zip(log).all(fits);
                let is_whole = *is_open || row.len() == log.len();
                let names = NAMES.with_borrow(|names| names.join(" "));
                assert!(
                    is_right && is_whole,
                    "seed {seed} ({names}), server {server} at {at:?}: shown {row:?} ({is_open}), but it has {log:?}"
                );
                let is_own = usize::from(!trace.naming.hints.is_empty());
                shown[is_own] += row.iter().filter(|entry| !entry.1.is_empty()).count();
                all[is_own] += log.len();
            }
        }
    }
    // What can be known is shown.
    assert!(
        20 * shown[0] > 19 * all[0] && 2 * shown[1] > all[1],
        "{shown:?} of {all:?}"
    );
}
