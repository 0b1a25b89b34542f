//! What the page draws: a lane for the network, for each client and for each server, with what happened there.

use super::partitions;
use super::report_input::ReportInput;
use crate::analysis::client_requests;
use crate::analysis::inference::Analysis;
use lines::{LogLine, Who};
use record::{Call, CommandStage, Focus, Messages, Seen};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::replace;
use std::time::Duration;

/// The lanes, from the top of the page to its bottom.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct Lanes(Vec<Lane>);

#[derive(Serialize)]
struct Lane {
    kind: Whose,
    name: String,
    items: Vec<Item>,
}

/// Whose lane it is, in the order of the lanes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Whose {
    Network,
    Messages,
    Client,
    Server,
    /// Threads of nobody who is known: they only write into the log.
    #[serde(rename = "client")]
    Other,
}

/// Whose lane it is, its name without the number at its end, this number, and the whole name: client 2 stands before client 10.
type Key = (Whose, String, u64, String);

fn key(whose: Whose, name: &str) -> Key {
    let text = name.trim_end_matches(|c: char| c.is_ascii_digit());
    (
        whose,
        text.to_string(),
        name[text.len()..].parse().unwrap_or(0),
        name.to_string(),
    )
}

/// Something that happened. Times are microseconds.
#[derive(Serialize)]
struct Item {
    t: u64,
    /// None: it has no duration.
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<u64>,
    /// Until when a server stays as it is from then on. None: it does not change.
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<u64>,
    what: String,
    #[serde(flatten)]
    kind: Kind,
}

#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Kind {
    /// An operation of a client, with the numbers of its RPCs and of the one whose reply has ended it.
    Operation {
        id: u64,
        result: String,
        pending: bool,
        rpcs: Vec<usize>,
        #[serde(skip_serializing_if = "Option::is_none")]
        answer: Option<usize>,
    },
    /// A server was given a command, or has applied one.
    Start {
        id: u64,
        index: u64,
    },
    Apply {
        id: u64,
        index: u64,
    },
    /// A server starts or crashes.
    Up,
    Down,
    /// A server's term and role. `hearsay`: only its messages tell them.
    State {
        term: u64,
        leads: bool,
        hearsay: bool,
    },
    /// All threads of a server stand still.
    Pause,
    /// From now on, nobody knows a server's term and role; `unknown` says why.
    Silent {
        unknown: &'static str,
    },
    /// The network's faults.
    Mode {
        bad: bool,
    },
    /// Which servers reach each other: each running server's group, if there are several.
    Groups {
        letters: Option<Vec<Option<String>>>,
    },
    Line {
        topic: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        level: Option<String>,
    },
    /// The test has failed, and the failure is about no other item.
    Failure,
}

impl Item {
    fn new(at: Duration, what: impl Into<String>, kind: Kind) -> Item {
        Item {
            t: micros(at),
            end: None,
            until: None,
            what: what.into(),
            kind,
        }
    }

    fn lasting(self, end: Duration) -> Item {
        Item {
            end: Some(micros(end)),
            ..self
        }
    }
}

pub(super) fn micros(time: Duration) -> u64 {
    time.as_micros() as u64
}

impl Lanes {
    pub(super) fn of<'a>(
        case: &Analysis<'_>,
        outcome: &ReportInput<'_>,
        lines: impl Iterator<Item = &'a LogLine>,
        messages: &Messages,
    ) -> Lanes {
        let mut lanes: BTreeMap<Key, Vec<Item>> = BTreeMap::new();
        let mut add = |key: Key, items: Vec<Item>| lanes.entry(key).or_default().extend(items);
        if case.servers.count > 0 {
            add(key(Whose::Network, "network"), network(case));
        }
        let senders: BTreeSet<&str> = messages
            .iter()
            .filter_map(|rpc| rpc.sender.client_name())
            .collect();
        if !senders.is_empty() || !case.rpcs.is_empty() {
            add(key(Whose::Messages, "messages"), Vec::new());
        }
        senders
            .iter()
            .for_each(|name| add(key(Whose::Client, name), Vec::new()));
        operations(case).for_each(|(who, item)| add(key(Whose::Client, who), vec![item]));
        let servers: Vec<Key> = (0..case.servers.count)
            .map(|i| key(Whose::Server, &server(i)))
            .collect();
        for (server, own) in servers.iter().enumerate() {
            add(own.clone(), of_server(case, server));
        }
        for LogLine {
            at,
            who,
            topic,
            level,
            text,
            ..
        } in lines
        {
            let known = match who {
                Who::Server(server) => servers.get(*server).cloned(),
                Who::Client(name) => Some(key(Whose::Client, name)),
                Who::Other => None,
            };
            let kind = Kind::Line {
                topic: topic.clone(),
                level: level.map(|level| level.to_string()),
            };
            let place = known.unwrap_or_else(|| key(Whose::Other, "other log"));
            add(place, vec![Item::new(*at, text, kind)]);
        }
        // If nobody knows what the failure is about, it is the test's.
        let place = match case.focus {
            Some(Focus::Operation(id)) if case.operations.iter().any(|seen| seen.id == id) => None,
            Some(Focus::Mark(id)) if case.servers.marks.iter().any(|mark| mark.id == id) => None,
            Some(Focus::Server(server)) if server < servers.len() => Some(servers[server].clone()),
            _ => Some(key(Whose::Client, "test")),
        };
        if let Some(place) = place.filter(|_| outcome.has_failed) {
            let what = outcome.message.lines().next().unwrap_or_default();
            add(place, vec![Item::new(case.end, what, Kind::Failure)]);
        }
        let list = lanes.into_iter().map(|((kind, .., name), mut items)| {
            items.sort_by_key(|item| item.t);
            Lane { kind, name, items }
        });
        Lanes(list.collect())
    }
}

/// The name of a server's lane.
pub(super) fn server(server: usize) -> String {
    format!("server {server}")
}

/// The operations, each with the name of its client.
fn operations<'a>(case: &'a Analysis<'_>) -> impl Iterator<Item = (&'a str, Item)> {
    let mut requests = vec![Vec::new(); case.operations.len()];
    case.requests
        .iter()
        .for_each(|request| requests[request.operation].push(request));
    case.operations
        .iter()
        .zip(requests)
        .map(move |(seen, requests)| {
            let Seen {
                id,
                call: Call { who, what, at },
                ret,
            } = seen;
            let (result, returned) = ret.clone().unwrap_or((String::new(), case.end));
            let kind = Kind::Operation {
                id: *id,
                result,
                pending: ret.is_none(),
                answer: ret
                    .as_ref()
                    .and_then(|_| client_requests::final_request(&requests, returned))
                    .map(|one| one.number),
                rpcs: requests.iter().map(|request| request.number).collect(),
            };
            (
                &**who,
                Item::new(*at, what.to_string(), kind).lasting(returned),
            )
        })
}

/// What happened to a server.
fn of_server(case: &Analysis<'_>, server: usize) -> Vec<Item> {
    let (servers, silent) = (&case.servers, case.unresponsive);
    let marks = servers
        .marks
        .iter()
        .filter(|mark| mark.server == server)
        .map(|mark| {
            let (id, index) = (mark.id, mark.index);
            let kind = match mark.step {
                CommandStage::Started(_) => Kind::Start { id, index },
                CommandStage::Applied => Kind::Apply { id, index },
            };
            Item::new(mark.since, mark.to_string(), kind).lasting(mark.at)
        });
    let lives = servers
        .lives
        .iter()
        .filter(|life| life.server == server)
        .map(|life| {
            let (what, kind) = if life.is_up {
                ("starts", Kind::Up)
            } else {
                ("crashes", Kind::Down)
            };
            Item::new(life.at, what, kind)
        });
    let states = case
        .role_changes()
        .iter()
        .filter(|known| known.server == server)
        .map(|known| {
            let hearsay = silent.is_some_and(|(_, since)| known.at >= since);
            let kind = Kind::State {
                term: known.term,
                leads: known.is_leader(),
                hearsay,
            };
            Item::new(known.at, known.describe(), kind)
        });
    let is_mute = silent.is_some_and(|(silent, _)| silent == server);
    let silence = silent.map(|(silent, since)| {
        let (what, unknown) = if is_mute {
            (
                "does not answer from here on".to_string(),
                "unknown: does not answer",
            )
        } else {
            (
                format!("is not asked from here on: server {silent} does not answer"),
                "unknown: not asked",
            )
        };
        Item::new(since, what, Kind::Silent { unknown })
    });
    let mut items: Vec<Item> = lives.chain(silence).chain(states).collect();
    items.sort_by_key(|item| item.t);
    let mut until = micros(case.end);
    for item in items.iter_mut().rev() {
        // What a server that does not answer still sends can be old.
        if !is_mute || !matches!(item.kind, Kind::State { hearsay: true, .. }) {
            item.until = Some(replace(&mut until, item.t));
        }
    }
    items.extend(marks);
    let pauses = servers.pauses.iter().filter(|pause| pause.server == server);
    items.extend(pauses.map(|pause| {
        Item::new(pause.from, "stands still", Kind::Pause).lasting(pause.until.min(case.end))
    }));
    items
}

/// The network's faults, and which servers reach each other.
fn network(case: &Analysis<'_>) -> Vec<Item> {
    let servers = &case.servers;
    let modes = servers.networks.iter().map(|(at, network)| {
        let mode = if network.is_unreliable {
            "unreliable"
        } else {
            "reliable"
        };
        let what = if network.reorders {
            format!("{mode}, long reordering")
        } else {
            mode.to_string()
        };
        Item::new(
            *at,
            what,
            Kind::Mode {
                bad: network.is_unreliable || network.reorders,
            },
        )
    });
    let groups = partitions::partition_changes(servers)
        .into_iter()
        .map(|(at, groups)| {
            let letter = |server: usize| {
                let group = groups.iter().position(|group| group.contains(&server))?;
                let is_alone = groups[group].len() == 1;
                Some(if is_alone {
                    "alone".to_string()
                } else {
                    char::from(b'A' + group as u8).to_string()
                })
            };
            let letters = (!groups.is_empty()).then(|| (0..servers.count).map(letter).collect());
            let what = if groups.is_empty() {
                "all connected".to_string()
            } else {
                partitions::format_partition(&groups)
            };
            Item::new(at, what, Kind::Groups { letters })
        });
    let mut all = [modes.collect::<Vec<_>>(), groups.collect()];
    for items in &mut all {
        let mut until = micros(case.end);
        items
            .iter_mut()
            .rev()
            .for_each(|item| item.end = Some(replace(&mut until, item.t)));
    }
    all.into_iter().flatten().collect()
}
