//! Threads in groups: those that have the same name and stand at the same line are told in one line.

use super::threads;
use super::whereabouts::{self, Stand};
use labrpc::{Running, TaskName};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::panic::Location;

/// How many threads are asked where they are.
const MOST_ASKED: usize = 400;

/// A thread that is to be told.
pub(super) struct Thread {
    /// The number by which the simulator or the kernel knows it. None: it is not known.
    pub(super) id: Option<usize>,
    /// "server 1: ticker"
    pub(super) name: String,
    pub(super) server: Option<usize>,
    /// The `labrpc::go` that started it.
    pub(super) started_at: Option<&'static Location<'static>>,
}

/// The threads that run these tasks. `all`: the threads of this process.
pub(super) fn of_tasks(tasks: Vec<Running>, all: &[(usize, String)]) -> Vec<Thread> {
    let pool = threads::of_the_pool(all);
    let of_task = |task: Running| Thread {
        id: pool.get(&task.worker).copied(),
        name: task.name.to_string(),
        server: TaskName::server(&task.name),
        started_at: task.started_at,
    };
    tasks.into_iter().map(of_task).collect()
}

/// Equal threads.
pub(super) struct Group {
    /// The name, without its server if there are several.
    pub(super) name: String,
    pub(super) servers: BTreeSet<usize>,
    /// The numbers of these threads, if they are clients.
    pub(super) clients: BTreeSet<usize>,
    pub(super) stand: Option<Stand>,
    /// The thread that holds the lock for which the first of these threads waits. None: it waits for none, or it is not known who holds it.
    pub(super) lock_holder: Option<String>,
    /// The `labrpc::go` that started the first.
    pub(super) started_at: Option<&'static Location<'static>>,
    pub(super) count: usize,
}

/// Puts threads into groups. Threads of several servers are equal, unless `is_apart`.
pub(super) fn groups(threads: Vec<Thread>, is_apart: impl Fn(&Group) -> bool) -> Vec<Group> {
    let ids: Vec<usize> = threads
        .iter()
        .filter_map(|thread| thread.id)
        .take(MOST_ASKED)
        .collect();
    let mut places: BTreeMap<usize, Vec<sim::Place>> =
        ids.iter().copied().zip(sim::whereabouts(&ids)).collect();
    let names: BTreeMap<usize, String> = threads
        .iter()
        .filter_map(|thread| Some((thread.id?, thread.name.clone())))
        .collect();
    let mut groups: BTreeMap<(String, String), Group> = BTreeMap::new();
    for Thread {
        id,
        name,
        server,
        started_at,
    } in threads
    {
        let places = id.and_then(|id| places.remove(&id)).unwrap_or_default();
        let stand = whereabouts::stand_in_the_lab(&places, started_at);
        let (servers, clients) = (BTreeSet::from_iter(server), BTreeSet::new());
        let lock_holder = id
            .and_then(sim::lock_holder)
            .and_then(|holder| names.get(&holder).cloned());
        let new = Group {
            name,
            servers,
            clients,
            stand,
            lock_holder,
            started_at,
            count: 0,
        };
        let shared = server.and_then(|server| new.name.strip_prefix(&format!("server {server}: ")));
        let shared = shared.filter(|_| !is_apart(&new));
        // "client thread 3"
        let client = new.name.rsplit_once(' ').filter(|_| server.is_none());
        let client = client.and_then(|(name, number)| Some((name, number.parse::<usize>().ok()?)));
        let name = shared
            .or(client.map(|(name, _)| name))
            .unwrap_or(&new.name)
            .to_string();
        let client = client.map(|(_, number)| number);
        let group = groups.entry((name.clone(), new.stand())).or_insert(new);
        group.servers.extend(server);
        group.clients.extend(client);
        if group.servers.len() > 1 || group.clients.len() > 1 {
            group.name = name;
        }
        group.count += 1;
    }
    groups.into_values().collect()
}

/// The sum of the counts of each text, the largest first.
pub(super) fn most_frequent(texts: impl Iterator<Item = (String, usize)>) -> Vec<(String, usize)> {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    texts.for_each(|(text, count)| *counts.entry(text).or_default() += count);
    let mut counts: Vec<(String, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

impl Group {
    /// The server of these threads, if there is only one.
    pub(super) fn server(&self) -> Option<usize> {
        self.servers
            .first()
            .copied()
            .filter(|_| self.servers.len() == 1)
    }

    /// What the threads do, and where, or else where they were started; empty if neither is known.
    fn stand(&self) -> String {
        match (&self.stand, self.started_at) {
            (Some(stand), _) => format!("; {stand}"),
            (None, Some(at)) => {
                format!(
                    "; started at {}:{}",
                    whereabouts::short(at.file().as_ref()),
                    at.line()
                )
            }
            (None, None) => String::new(),
        }
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Group {
            name,
            servers,
            clients,
            count,
            ..
        } = self;
        let threads = if *count == 1 {
            "1 thread".to_string()
        } else {
            format!("{count} threads")
        };
        let joined = |numbers: &BTreeSet<usize>| {
            numbers
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(" ")
        };
        let of = match (servers.len(), clients.len()) {
            (2.., _) => format!(" of servers {}", joined(servers)),
            (_, 2..) => format!(" {}", joined(clients)),
            _ => String::new(),
        };
        write!(f, "{threads}: {name}{of}{}", self.stand())
    }
}
