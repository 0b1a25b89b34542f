//! Model-based test of the log reconstruction.
//!
//! A model cluster follows Figure 2, using RPC field names that are drawn at random. After each of
//! its steps, the reconstructed logs are compared with the model's actual logs. They may be
//! incomplete, but they must never show a wrong entry or claim that a log ends too early.

use super::renamed::{Renamed, rename_fields};
use crate::analysis::inference::Analysis;
use crate::analysis::recording::Recording;
use crate::log_replay::{EncodedCommands, ReplayedLogs, replay_logs};
use labrpc::{Describers, Failure, Step};
use line_formats::ServerState;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use record::{ClusterEvents, CommandStage, RecordedRpcs, Sender};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

const SERVER_COUNT: usize = 3;
const MAJORITY_SIZE: usize = 2;
const STEPS_PER_RUN: usize = 120;
const SEED_COUNT: u64 = 3000;

/// The names that students might give to AppendEntries and its fields. Each list follows the name
/// that this file uses, and starts with the one from Figure 2.
const NAME_CHOICES: [(&str, &[&str]); 10] = [
    (
        "method",
        &[
            "Raft.AppendEntries",
            "Raft.Append",
            "Raft.Replicate",
            "Raft.Sync",
        ],
    ),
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
    ("entry_term", &["term", "epoch", "created"]),
    ("command", &["command", "op"]),
    (
        "leader_commit",
        &["leader_commit", "commit_index", "agreed"],
    ),
    ("reply_term", &["term", "epoch"]),
    ("success", &["success", "ok", "matches", "stored"]),
];

/// The name that a solution has chosen from each list in [`NAME_CHOICES`].
type ChosenNames = BTreeMap<&'static str, &'static str>;

/// Draws a name from each list. Some runs use those from Figure 2 for all or most fields.
fn choose_names(rng: &mut StdRng) -> ChosenNames {
    let renamed_percent = [0, 10, 50, 100][rng.random_range(0..4)];
    let mut names = ChosenNames::new();
    for (own_name, choices) in NAME_CHOICES {
        let is_renamed = rng.random_range(0..100) < renamed_percent;
        let position = if is_renamed {
            rng.random_range(0..choices.len())
        } else {
            0
        };
        names.insert(own_name, choices[position]);
    }
    names
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LogEntry {
    #[serde(rename = "entry_term")]
    term: u64,
    command: String,
}

#[derive(Serialize, Deserialize)]
struct AppendEntriesArgs<Entry = LogEntry> {
    term: u64,
    prev_log_index: usize,
    prev_log_term: u64,
    entries: Vec<Entry>,
    leader_commit: usize,
}

#[derive(Serialize, Deserialize)]
struct AppendEntriesReply {
    #[serde(rename = "reply_term")]
    term: u64,
    success: bool,
}

/// A server that follows Figure 2.
#[derive(Clone, Default)]
struct ModelServer {
    term: u64,
    is_leader: bool,
    is_up: bool,
    log: Vec<LogEntry>,
    last_applied: usize,
}

impl ModelServer {
    /// Returns a key that orders logs by how up-to-date they are (section 5.4.1).
    fn log_recency(&self) -> (Option<u64>, usize) {
        (self.log.last().map(|entry| entry.term), self.log.len())
    }

    /// Returns the term of the entry at `index`. Index 0 has term 0.
    fn term_at(&self, index: usize) -> Option<u64> {
        match index {
            0 => Some(0),
            _ => Some(self.log.get(index - 1)?.term),
        }
    }

    fn handle_append_entries(&mut self, args: AppendEntriesArgs) -> AppendEntriesReply {
        let has_prev_entry = self.term_at(args.prev_log_index) == Some(args.prev_log_term);
        let success = args.term >= self.term && has_prev_entry;
        if args.term >= self.term {
            self.term = args.term;
            self.is_leader = false;
        }
        if success {
            for (position, entry) in (args.prev_log_index..).zip(args.entries) {
                if self.term_at(position + 1) != Some(entry.term) {
                    self.log.truncate(position);
                    self.log.push(entry);
                }
            }
        }
        AppendEntriesReply {
            term: self.term,
            success,
        }
    }
}

/// The model's actual logs at one time.
struct LogCheckpoint {
    at: Duration,
    logs: [Vec<LogEntry>; SERVER_COUNT],
}

/// A cluster of model servers that takes random steps, and records them as a test would.
struct ModelCluster {
    rng: StdRng,
    names: ChosenNames,
    now: Duration,
    servers: [ModelServer; SERVER_COUNT],
    events: ClusterEvents,
    rpcs: RecordedRpcs,
    /// The number of server starts so far. It gives each incarnation new endpoint names.
    start_count: usize,
    checkpoints: Vec<LogCheckpoint>,
}

impl ModelCluster {
    fn new(seed: u64) -> ModelCluster {
        let mut rng = StdRng::seed_from_u64(seed);
        let names = choose_names(&mut rng);
        rename_fields(&Vec::from_iter(names.clone()));
        type Args = Renamed<AppendEntriesArgs<Renamed<LogEntry>>>;
        let describers = Describers::for_types::<Args, Renamed<AppendEntriesReply>>();
        let mut rpcs = RecordedRpcs::default();
        rpcs.register_describers(names["method"], describers);
        let mut events = ClusterEvents::default();
        events.count = SERVER_COUNT;
        let mut cluster = ModelCluster {
            rng,
            names,
            now: Duration::ZERO,
            servers: Default::default(),
            events,
            rpcs,
            start_count: 0,
            checkpoints: Vec::new(),
        };
        for server in 0..SERVER_COUNT {
            cluster.start_server(server);
        }
        cluster
    }

    fn advance_clock(&mut self) {
        self.now += Duration::from_micros(10);
    }

    fn record_progress(&mut self, rpc: u64, step: Step<'_>) {
        self.rpcs.record_progress(self.now, rpc, step);
    }

    fn start_server(&mut self, server: usize) {
        self.advance_clock();
        self.start_count += 1;
        self.events.record_lifecycle(self.now, server, true);
        self.servers[server].is_up = true;
        self.servers[server].last_applied = 0;
    }

    fn crash_server(&mut self, server: usize) {
        self.advance_clock();
        self.events.record_lifecycle(self.now, server, false);
        self.rpcs.mark_crashed(server);
        self.servers[server].is_up = false;
        self.servers[server].is_leader = false;
    }

    /// Makes `candidate` the leader of a new term if a majority would vote for it.
    fn try_elect(&mut self, candidate: usize) {
        let candidate_recency = self.servers[candidate].log_recency();
        let would_vote =
            |server: &ModelServer| server.is_up && server.log_recency() <= candidate_recency;
        let voters: Vec<usize> = (0..SERVER_COUNT)
            .filter(|voter| would_vote(&self.servers[*voter]))
            .collect();
        if voters.len() < MAJORITY_SIZE || !self.servers[candidate].is_up {
            return;
        }
        let term = 1 + self.servers.iter().map(|server| server.term).max().unwrap();
        for voter in voters {
            self.servers[voter].term = term;
            self.servers[voter].is_leader = voter == candidate;
        }
    }

    /// Appends a random command to the log of `server` if it is a leader.
    fn start_command(&mut self, server: usize) {
        if !self.servers[server].is_leader {
            return;
        }
        self.advance_clock();
        let command = format!("c{}", self.rng.random_range(0..4));
        let ModelServer { term, log, .. } = &mut self.servers[server];
        log.push(LogEntry {
            term: *term,
            command: command.clone(),
        });
        let stage = CommandStage::Started(*term);
        self.events
            .record_command(self.now, server, stage, log.len() as u64, command);
    }

    /// Sends a random range of entries if `from` is a leader. The request or the reply may be lost,
    /// and the receiver may crash.
    fn send_append_entries(&mut self, from: usize, to: usize) {
        if !self.servers[from].is_leader || from == to {
            return;
        }
        self.advance_clock();
        let args = self.random_append_entries(from);
        let endpoint = format!("{from} to {to}, {}", self.start_count);
        self.rpcs.register_endpoint(&endpoint, Sender::Server(from));
        let method = self.names["method"];
        let request = labgob::encode(&args).unwrap();
        let rpc = self
            .rpcs
            .record_request(self.now, &endpoint, Some(to), method, &request, None);

        self.advance_clock();
        if !self.servers[to].is_up || self.rng.random_ratio(1, 8) {
            self.record_progress(rpc, Step::Fails(Failure::RequestLost));
            self.record_progress(rpc, Step::Ends(false));
            return;
        }
        self.record_progress(rpc, Step::Arrives);
        let reply = self.servers[to].handle_append_entries(args);
        self.save_checkpoint();

        // The receiver may crash after it persists the entries and before it replies.
        if self.rng.random_ratio(1, 10) {
            self.crash_server(to);
            self.record_progress(rpc, Step::Ends(false));
            return;
        }
        let reply = labgob::encode(&reply).unwrap();
        self.record_progress(rpc, Step::Answers(&reply));
        self.advance_clock();
        let is_delivered = self.rng.random_ratio(7, 8);
        self.record_progress(rpc, Step::Ends(is_delivered));
    }

    fn random_append_entries(&mut self, leader: usize) -> AppendEntriesArgs {
        let server = &self.servers[leader];
        let log = &server.log;
        let prev_log_index = self.rng.random_range(0..=log.len());
        let last_index = self.rng.random_range(prev_log_index..=log.len());
        AppendEntriesArgs {
            term: server.term,
            prev_log_index,
            prev_log_term: server.term_at(prev_log_index).unwrap(),
            entries: log[prev_log_index..last_index].to_vec(),
            leader_commit: server.last_applied,
        }
    }

    /// Finds the longest prefix of its log that `leader` may commit, and applies it on every
    /// running server that has it.
    fn commit_and_apply(&mut self, leader: usize) {
        if !self.servers[leader].is_leader {
            return;
        }
        let ModelServer { term, log, .. } = self.servers[leader].clone();
        let is_on_majority = |len: usize| {
            let replicas = self
                .servers
                .iter()
                .filter(|server| server.log.starts_with(&log[..len]));
            replicas.count() >= MAJORITY_SIZE
        };
        let commit_index =
            (1..=log.len()).rfind(|index| log[index - 1].term == term && is_on_majority(*index));
        let committed = &log[..commit_index.unwrap_or(0)];
        for server in 0..SERVER_COUNT {
            if !self.servers[server].is_up || !self.servers[server].log.starts_with(committed) {
                continue;
            }
            while let Some(entry) = committed.get(self.servers[server].last_applied) {
                self.advance_clock();
                self.servers[server].last_applied += 1;
                let index = self.servers[server].last_applied as u64;
                let command = entry.command.clone();
                self.events
                    .record_command(self.now, server, CommandStage::Applied, index, command);
            }
        }
    }

    /// Records the term and the role of each running server, as polling `get_state()` does.
    fn poll_states(&mut self) {
        for server in 0..SERVER_COUNT {
            if self.servers[server].is_up {
                self.advance_clock();
                let term = self.servers[server].term;
                let is_leader = self.servers[server].is_leader;
                let state = ServerState { term, is_leader };
                self.events.record_state(self.now, self.now, server, state);
            }
        }
    }

    fn save_checkpoint(&mut self) {
        self.checkpoints.push(LogCheckpoint {
            at: self.now,
            logs: self.servers.clone().map(|server| server.log),
        });
    }

    fn take_random_steps(&mut self) {
        for _ in 0..STEPS_PER_RUN {
            let server = self.rng.random_range(0..SERVER_COUNT);
            let peer = self.rng.random_range(0..SERVER_COUNT);
            match self.rng.random_range(0..40) {
                0 => self.try_elect(server),
                1 if self.servers[server].is_up => self.crash_server(server),
                1..4 if !self.servers[server].is_up => self.start_server(server),
                4..12 => self.start_command(server),
                12..16 => self.commit_and_apply(server),
                _ => self.send_append_entries(server, peer),
            }
            self.save_checkpoint();
            if self.rng.random_ratio(1, 2) {
                self.poll_states();
            }
        }
        self.poll_states();
    }
}

/// One server's log as the report displays it.
#[derive(Debug, Default)]
struct DisplayedLog<'a> {
    /// The terms and commands. An unknown term is `None`, and an unknown command is empty.
    entries: Vec<(Option<u64>, &'a str)>,
    may_have_more: bool,
}

impl DisplayedLog<'_> {
    fn is_consistent_with(&self, actual: &[LogEntry]) -> bool {
        let has_valid_length = if self.may_have_more {
            self.entries.len() <= actual.len()
        } else {
            self.entries.len() == actual.len()
        };
        has_valid_length
            && self
                .entries
                .iter()
                .zip(actual)
                .all(|((term, command), entry)| {
                    term.is_none_or(|term| term == entry.term)
                        && (command.is_empty() || *command == entry.command)
                })
    }
}

/// Applies the changes up to `time`, as the report's script does.
fn displayed_logs_at<'a>(
    replayed: &ReplayedLogs<'a>,
    time: Duration,
) -> [DisplayedLog<'a>; SERVER_COUNT] {
    let mut logs: [DisplayedLog<'a>; SERVER_COUNT] = Default::default();
    for change in &replayed.changes {
        if change.at_micros > time.as_micros() as u64 {
            break;
        }
        let log = &mut logs[change.server];
        log.entries.truncate(change.kept_entries);
        for id in &change.new_entries {
            log.entries.push(replayed.entries[*id as usize]);
        }
        log.may_have_more = change.summary.may_have_more;
    }
    logs
}

/// Counts the entries whose commands the report displays, out of all entries.
#[derive(Debug, Default)]
struct EntryCoverage {
    displayed: usize,
    total: usize,
}

#[test]
fn reconstructed_logs_never_contradict_the_model() {
    let mut with_recognized_names = EntryCoverage::default();
    let mut with_unrecognized_names = EntryCoverage::default();
    for seed in 0..SEED_COUNT {
        let mut cluster = ModelCluster::new(seed);
        cluster.take_random_steps();
        let recording = Recording {
            end: cluster.now + Duration::from_secs(1),
            ..Recording::from_recorded(cluster.events, &cluster.rpcs, true)
        };
        let analysis = Analysis::new(&recording);
        let replayed = replay_logs(&analysis, &EncodedCommands::default());
        let names = cluster.names;
        let has_recognized_names = names["method"] == "Raft.AppendEntries"
            && ["term", "prev_log_index", "success"]
                .iter()
                .all(|name| names[name] == *name);
        let coverage = if has_recognized_names {
            &mut with_recognized_names
        } else {
            &mut with_unrecognized_names
        };
        for LogCheckpoint { at, logs } in cluster.checkpoints {
            for (server, displayed) in displayed_logs_at(&replayed, at).iter().enumerate() {
                let actual = &logs[server];
                assert!(
                    displayed.is_consistent_with(actual),
                    "seed {seed}, server {server} at {at:?}: the report shows {displayed:?}, \
                     but the log is {actual:?} ({names:?})"
                );
                let entries = displayed.entries.iter();
                coverage.displayed += entries.filter(|(_, command)| !command.is_empty()).count();
                coverage.total += actual.len();
            }
        }
    }
    // Showing every log as unknown would pass the check above, so require a minimum coverage.
    for (coverage, min_percent) in [(with_recognized_names, 95), (with_unrecognized_names, 85)] {
        println!("{coverage:?}");
        assert!(
            100 * coverage.displayed > min_percent * coverage.total,
            "{coverage:?}"
        );
    }
}
