//! A small script language for writing recordings of three servers in unit tests.
//!
//! A script is a list of steps separated by semicolons. Each step starts with its time in
//! milliseconds.
//!
//! | step | meaning |
//! | --- | --- |
//! | `20 down 1`, `30 up 1` | Server 1 crashes, or restarts. |
//! | `5 start 1 7 x 2` | On server 1, `start` returns index 7 and term 2 for command x. |
//! | `5 refuses 1` | On server 1, `start` rejects a command. |
//! | `30 blocks 1` | The last start of server 1 never returns. |
//! | `30 hangs 1` | `get_state()` on server 1 does not return. |
//! | `9 apply 1 7 x` | Server 1 applies command x at index 7. |
//! | `9 executes 1 x1` | The key/value server 1 decodes the command x1. |
//! | `9 executes 1 x1 elsewhere` | It does so on another thread. |
//! | `9 encodes 1 s`, `9 restores 1 s` | That server encodes or decodes the snapshot s. |
//! | `9 takes 1 7` | The service of server 1 in part 2D calls `snapshot` with index 7. |
//! | `9 delivers 1 7` | That service receives a snapshot up to index 7. |
//! | `9 saves 1` | Server 1 persists a snapshot. |
//! | `9 state 1 4` | `get_state()` on server 1 returns term 4. |
//! | `9 state 1 4 leader` | It also returns that server 1 is the leader. |
//! | `9 claims 1 4` | The test sees that server 1 leads term 4, from `start` or `get_state`. |
//! | `9 shutdown begins` | The test stops the cluster. |
//! | `9 test fails` | The recording ends. |
//! | `9 test fails 1` | The failure also concerns server 1. |
//! | `0 servers 5` | The cluster has five servers instead of three. |
//! | `0 without snapshots` | The servers take no snapshots in this test. |
//! | `12 0>1 append 3 6/2 yes` | Server 0 sends AppendEntries to server 1 in term 3. |
//! | `500*30+2 0>1 vote 4++ 1/1 no` | 30 RPCs, 2 ms apart, in terms 4, 5, ... (`--` counts down). |
//!
//! An RPC is `vote`, `append`, `snapshot` or `unknown`. `6/2` is the index and term of its last,
//! previous or last included entry. By default the request arrives at once, the handler returns
//! 1 ms later, and the reply arrives after another 1 ms. These options may follow:
//!
//! | option | meaning |
//! | --- | --- |
//! | `yes`, `no` | The receiver accepts or rejects the request. |
//! | `lost` | The receiver accepts the request, but the reply is lost. |
//! | `[2,3:x1]` | The terms of the entries. The second entry's command contains the string x1. |
//! | `c5` | The sender's commit index is 5. |
//! | `@4` | The reply has term 4. With `@0`, it has no term. |
//! | `^7` | The reply says that the receiver accepted entries only up to index 7. |
//! | `=5` | The receiver's commit index is 5. |
//! | `+9` | The request is delayed by 9 ms. |
//! | `~9` | The handler stalls for 9 ms. |
//! | `running` | The handler has not returned when the test ends. |
//! | `piece` | The request carries only one chunk of a snapshot. |
//! | `truncated` | Only the first entry was recorded. |
//! | `bare` | The request has only a term, leader and commit index, and its reply only a term. |
//!
//! A `?` in place of an entry's term means that the field was not recognized.

use super::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use super::recording::Recording;
use line_formats::ServerState;
use record::{ClusterEvents, CommandStage, Focus, ServiceEvent, StartResult, digest};
use std::str::FromStr;
use std::time::Duration;

pub(crate) const MILLISECOND: Duration = Duration::from_millis(1);

/// Builds a recording from a script. The module's documentation describes the syntax.
pub(crate) fn recording_from_script(script: &str) -> Recording {
    let mut servers = ClusterEvents::default();
    servers.count = 3;
    for server in 0..servers.count {
        servers.record_lifecycle(Duration::ZERO, server, true);
    }
    let mut rpcs = Vec::new();
    let mut end = Duration::ZERO;
    let mut focus = None;
    let mut unresponsive = None;
    for step in expand_script(script) {
        let words: Vec<&str> = step.split_whitespace().collect();
        let at = parse_millis(words[0]);
        match words[1] {
            "up" => servers.record_lifecycle(at, parse_number(words[2]), true),
            "down" => servers.record_lifecycle(at, parse_number(words[2]), false),
            "state" | "claims" => {
                let is_claim = words[1] == "claims";
                let state = ServerState {
                    term: parse_number(words[3]),
                    is_leader: is_claim || words.get(4) == Some(&"leader"),
                };
                let asked = if is_claim { Duration::ZERO } else { at };
                servers.record_state(asked, at, parse_number(words[2]), state);
            }
            "executes" | "encodes" | "restores" => {
                servers.record_service_event(parse_service_event(at, &words[1..]));
            }
            "takes" | "delivers" => {
                let server = parse_number(words[2]);
                let is_delivered = words[1] == "delivers";
                servers.record_snapshot_transfer(at, server, parse_number(words[3]), is_delivered);
            }
            "saves" => servers.record_snapshot(at, parse_number(words[2]), None),
            "servers" => {
                let count = parse_number(words[2]);
                for server in servers.count..count {
                    servers.record_lifecycle(at, server, true);
                }
                servers.count = count;
            }
            "blocks" => servers.is_starting[parse_number::<usize>(words[2])] = true,
            "hangs" => unresponsive = Some((parse_number(words[2]), at)),
            "refuses" => {
                let result = StartResult {
                    at,
                    index: 0,
                    term: 0,
                    is_leader: false,
                };
                servers.last_start_results[parse_number::<usize>(words[2])] = Some(result);
            }
            "shutdown" => servers.stopped_at = Some(at),
            "test" => {
                end = at;
                focus = words.get(3).map(|word| Focus::Server(parse_number(word)));
            }
            "without" => servers.has_snapshots = false,
            "start" | "apply" => {
                let stage = match words.get(5) {
                    Some(term) => CommandStage::Started(parse_number(term)),
                    None => CommandStage::Applied,
                };
                let server = parse_number(words[2]);
                let index = parse_number(words[3]);
                servers.record_command(at, server, stage, index, words[4].to_string());
            }
            endpoints if endpoints.contains('>') => rpcs.push(parse_rpc(at, &words[1..])),
            // The remaining steps describe clients. `checkers/tests.rs` parses them.
            _ => {}
        }
    }
    rpcs.sort_by_key(|rpc| rpc.sent);
    for (number, rpc) in rpcs.iter_mut().enumerate() {
        rpc.number = number;
    }
    Recording {
        end,
        focus,
        unresponsive,
        ..Recording::new(servers, rpcs, true)
    }
}

pub(crate) fn parse_number<T: FromStr>(text: &str) -> T {
    text.parse()
        .unwrap_or_else(|_| panic!("expected a number, found {text:?}"))
}

pub(crate) fn parse_millis(text: &str) -> Duration {
    Duration::from_millis(parse_number(text))
}

/// Splits a script into steps, and expands the repeated ones.
pub(crate) fn expand_script(script: &str) -> impl Iterator<Item = String> {
    script
        .split(';')
        .filter(|step| !step.trim().is_empty())
        .flat_map(expand_repetition)
}

/// Expands a step of the form `START*COUNT+INTERVAL BODY`. Any other step is returned unchanged.
fn expand_repetition(step: &str) -> Vec<String> {
    let Some((start, rest)) = step.trim().split_once('*') else {
        return vec![step.to_string()];
    };
    let (schedule, body) = rest.split_once(' ').unwrap();
    let (count, interval) = schedule.split_once('+').unwrap();
    let start: i64 = parse_number(start);
    let interval: i64 = parse_number(interval);
    (0..parse_number(count))
        .map(|round| {
            format!(
                "{} {}",
                start + round * interval,
                substitute_counter(body, round)
            )
        })
        .collect()
}

/// Replaces `N++` in a repeated step with N + `round`, or `N--` with N - `round`.
fn substitute_counter(body: &str, round: i64) -> String {
    for (operator, offset) in [("++", round), ("--", -round)] {
        if let Some((before, suffix)) = body.split_once(operator) {
            let (prefix, initial) = before.rsplit_once(' ').unwrap();
            return format!("{prefix} {}{suffix}", parse_number::<i64>(initial) + offset);
        }
    }
    body.to_string()
}

/// Parses the words that follow the time in a step of a key/value server.
fn parse_service_event(at: Duration, words: &[&str]) -> ServiceEvent {
    let (type_name, line) = match words[0] {
        "executes" => ("Op", 10),
        "encodes" => ("(kv::Values, kv::Table<u64>)", 20),
        _ => ("(kv::Values, kv::Table<u64>)", 30),
    };
    ServiceEvent {
        at,
        server: parse_number(words[1]),
        thread: match words.get(3) {
            Some(_) => std::thread::spawn(|| ()).thread().id(),
            None => std::thread::current().id(),
        },
        is_encoding: words[0] == "encodes",
        type_name,
        digest: digest(words[2].as_bytes()),
        file: "kvraft/src/server.rs",
        line,
    }
}

/// Parses the term of an entry, where `?` means unknown.
fn parse_entry_term(text: &str) -> Option<u64> {
    (text != "?").then(|| parse_number(text))
}

/// Parses `TERM` or `TERM:COMMAND`.
fn parse_entry(text: &str) -> SentEntry {
    let (term, command) = text.split_once(':').unwrap_or((text, ""));
    SentEntry {
        term: parse_entry_term(term),
        command: command.to_string(),
        digest: (!command.is_empty()).then(|| digest(command.as_bytes())),
    }
}

/// Parses the words that follow the time in an RPC step.
fn parse_rpc(sent: Duration, words: &[&str]) -> RaftRpc {
    let &[endpoints, kind, term, index_and_term, ref options @ ..] = words else {
        panic!("incomplete RPC: {words:?}")
    };
    let (from, to) = endpoints.split_once('>').unwrap();
    let (index, index_term) = index_and_term.split_once('/').unwrap();
    let mut rpc = RaftRpc {
        from: parse_number(from),
        to: parse_number(to),
        sent,
        has_reply: true,
        sender_incarnation: Some(0),
        kind: match kind {
            "vote" => RpcKind::Vote,
            "append" => RpcKind::Append,
            "unknown" => RpcKind::Unknown,
            _ => RpcKind::Snapshot,
        },
        term: Some(parse_number(term)),
        index: Some(parse_number(index)),
        index_term: parse_entry_term(index_term),
        entry_count: Some(0),
        commit: Some(0),
        reply_term: Some(parse_number(term)),
        is_granted: Some(true),
        ..RaftRpc::default()
    };
    let mut delay = Duration::ZERO;
    let mut stall = Duration::ZERO;
    for &option in options {
        match option.split_at(1) {
            ("[", list) => {
                rpc.entries = list
                    .trim_end_matches(']')
                    .split(',')
                    .map(parse_entry)
                    .collect();
                rpc.entry_count = Some(rpc.entries.len() as u64);
            }
            ("c", index) => rpc.commit = Some(parse_number(index)),
            ("@", "0") => rpc.reply_term = None,
            ("@", term) => rpc.reply_term = Some(parse_number(term)),
            ("^", index) => rpc.accepted_up_to = Some(parse_number(index)),
            ("=", index) => rpc.reply_commit = Some(parse_number(index)),
            ("+", millis) => delay = parse_millis(millis),
            ("~", millis) => stall = parse_millis(millis),
            _ if option == "piece" => rpc.is_snapshot_chunk = true,
            _ if option == "truncated" => rpc.entries = rpc.entries[..1].into(),
            _ if option == "bare" => {
                rpc.numeric_field_count = Some(3);
                rpc.index = None;
                rpc.index_term = None;
                rpc.entry_count = None;
                rpc.is_granted = None;
            }
            _ => {
                rpc.has_reply = option != "lost";
                rpc.is_granted = Some(option != "no");
            }
        }
    }
    let arrived = sent + delay;
    let answered = arrived + stall + MILLISECOND;
    rpc.arrived = Some(arrived);
    if options.contains(&"running") {
        return RaftRpc {
            has_reply: false,
            is_granted: None,
            reply_term: None,
            ..rpc
        };
    }
    rpc.answered = Some(answered);
    rpc.ended = Some(answered + MILLISECOND);
    rpc
}
