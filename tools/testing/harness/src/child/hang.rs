//! The report of a test that hangs: what its threads do and where, in groups of equal threads, and what that looks like.
//!
//! In a simulation it is known which thread holds a lock. In real time, parking_lot does not tell. But if threads of a server wait for a
//! lock, while another thread of the same server waits for something else in the middle of the server's code, that one most likely holds it.

use super::groups::{self, Group};
use super::threads;
use super::wait_reason::WaitReason;
use super::whereabouts::lock_at;
use record::{Rpc, Sender};
use report::WHY;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::iter::successors;
use std::time::Duration;

/// How many groups of threads the report has.
const MOST_GROUPS: usize = 18;

impl Group {
    /// Where the group stands in the report: threads that seem to hold a lock come first, then those that wait for one, or for a
    /// channel, and clients. Servers' threads that wait for a reply come last: most likely their RPCs are to servers that are cut
    /// off.
    fn rank(&self, suspicions: &[Suspicion]) -> usize {
        let holds = |suspicion: &Suspicion| {
            self.server() == Some(suspicion.server) && suspicion.holder == self.name
        };
        match self.stand.as_ref().map(|stand| stand.does) {
            _ if suspicions.iter().any(holds) => 0,
            Some(WaitReason::Lock | WaitReason::ChannelSend) => 1,
            Some(WaitReason::RpcReply) if self.servers.is_empty() => 2,
            Some(WaitReason::RpcReply) => 4,
            _ => 3,
        }
    }

    /// Whether a hang can be about these threads.
    fn is_of_interest(&self) -> bool {
        self.stand.as_ref().is_some_and(|stand| {
            [
                WaitReason::Lock,
                WaitReason::RpcReply,
                WaitReason::ChannelSend,
            ]
            .contains(&stand.does)
        })
    }

    /// The lock for which these threads wait.
    fn lock(&self) -> Option<Lock> {
        let stand = self
            .stand
            .as_ref()
            .filter(|stand| stand.does == WaitReason::Lock)?;
        Some(Lock {
            file: stand.at.file.clone(),
            name: lock_at(&stand.at.file, stand.at.line),
        })
    }

    /// Whether these threads wait for a lock that this thread can hold; and whether it is known that it does.
    fn can_wait_for(&self, thread: &Group) -> (bool, bool) {
        let is_holder = self
            .lock_holder
            .as_ref()
            .map(|holder| *holder == thread.name);
        (is_holder != Some(false), is_holder == Some(true))
    }

    /// Whether these threads are in code of the file that takes a lock.
    fn has_been_in(&self, lock: &Lock) -> bool {
        self.stand
            .as_ref()
            .is_some_and(|stand| stand.lines().any(|line| line.file == lock.file))
    }
}

/// A lock, as a file of the lab names it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Lock {
    file: String,
    /// "self.state"; None: the line that takes it does not say.
    name: Option<String>,
}

/// An RPC whose caller waits.
struct Open {
    method: String,
    to: usize,
    since: Duration,
    /// The RPC with which the server's silence seems to have begun, if that was an earlier one: to whom, from when and until when. The
    /// server sent the next one right after it, and so on.
    earlier: Option<(usize, Duration, Duration)>,
}

impl fmt::Display for Open {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Open {
            method, to, since, ..
        } = self;
        write!(
            f,
            "{method} to server {to}, sent at {:.4} s",
            since.as_secs_f64()
        )
    }
}

/// What is probably wrong.
struct Suspicion {
    text: String,
    server: usize,
    lock: Lock,
    /// The thread that seems to hold the lock.
    holder: String,
    /// The RPC for whose reply the thread waits. None: it waits for something else, or nothing is known of the RPC.
    rpc: Option<Open>,
    /// What happened, and when, if that is known.
    events: Vec<(Duration, String)>,
}

/// What is probably wrong, and what the threads of labrpc's pool do, in lines. The former comes first: a reader may see no more than the
/// first lines of a failure.
pub(super) fn report() -> [String; 2] {
    let threads = groups::of_tasks(labrpc::running(), &threads::all());
    let mut groups = groups::groups(threads, Group::is_of_interest);
    let suspicions = suspicions(&groups, open_rpc);
    groups.sort_by_key(|group| (group.rank(&suspicions), Reverse(group.count)));
    let mut diagnosis = String::new();
    let circle = circle(&groups, &suspicions);
    for text in circle
        .iter()
        .chain(suspicions.iter().map(|suspicion| &suspicion.text))
    {
        let begin = if diagnosis.is_empty() { WHY } else { "  " };
        diagnosis += &format!("{begin}{text}\n");
    }
    for Suspicion { server, events, .. } in &suspicions {
        events
            .iter()
            .for_each(|(at, what)| record::suspect(*at, *server, what.clone()));
    }
    if let Some((server, since)) = record::silent() {
        let seconds = (record::elapsed() - since).as_secs_f64();
        diagnosis +=
            &format!("  server {server} has not answered get_state() for {seconds:.1} s\n");
    }
    [diagnosis, list(&groups, &suspicions)]
}

fn list(groups: &[Group], suspicions: &[Suspicion]) -> String {
    let mut text = String::new();
    for group in groups.iter().take(MOST_GROUPS) {
        let likely = || Some((holder_of(group, groups, suspicions)?, "seems to hold"));
        let holder = group
            .lock_holder
            .as_deref()
            .map(|holder| (holder, "holds"))
            .or_else(likely);
        let holder = holder.map_or(String::new(), |(holder, holds)| {
            let another = if holder == group.name { "another " } else { "" };
            format!("; {another}\"{holder}\" {holds} the lock")
        });
        text += &format!("  {group}{holder}\n");
    }
    if groups.len() > MOST_GROUPS {
        let left: usize = groups[MOST_GROUPS..].iter().map(|group| group.count).sum();
        text += &format!("  and {left} other threads\n");
    }
    text
}

/// The thread that seems to hold the lock for which a group waits: the only one of the server that can be it.
fn holder_of<'a>(
    group: &Group,
    groups: &'a [Group],
    suspicions: &'a [Suspicion],
) -> Option<&'a str> {
    let lock = group.lock()?;
    let is_it =
        |suspicion: &&Suspicion| group.server() == Some(suspicion.server) && suspicion.lock == lock;
    let suspects = suspicions
        .iter()
        .filter(is_it)
        .map(|suspicion| &*suspicion.holder);
    // A thread that waits for a second lock holds the first.
    let has_it = |other: &&Group| {
        other.server() == group.server()
            && other.lock().is_some_and(|second| second != lock)
            && other.has_been_in(&lock)
    };
    let mut holders = suspects.chain(groups.iter().filter(has_it).map(|other| &*other.name));
    holders.next().filter(|_| holders.next().is_none())
}

/// Servers that wait for each other, in one sentence: each seems to hold a lock while it waits for the reply of the next one,
/// whose handler waits for the lock that the next one holds.
fn circle(groups: &[Group], suspicions: &[Suspicion]) -> Option<String> {
    let next = |Suspicion { rpc, .. }: &Suspicion| {
        let Open { method, to, .. } = rpc.as_ref()?;
        let handler = format!("server {to}: {method} handler");
        let waits_for = |lock: &Lock| {
            groups
                .iter()
                .any(|group| group.name == handler && group.lock().as_ref() == Some(lock))
        };
        suspicions
            .iter()
            .find(|other| other.server == *to && other.rpc.is_some() && waits_for(&other.lock))
    };
    let circle = suspicions.iter().find_map(|first| {
        let onward = |last: &&Suspicion| next(last).filter(|next| next.server != first.server);
        let circle: Vec<_> = successors(Some(first), onward)
            .take(suspicions.len())
            .collect();
        (next(circle.last()?)?.server == first.server).then_some(circle)
    })?;
    let names: Vec<String> = circle
        .iter()
        .map(|suspicion| suspicion.server.to_string())
        .collect();
    let wait = |Suspicion { server, rpc, .. }: &&Suspicion| {
        let Open { method, to, .. } = rpc.as_ref()?;
        Some(format!(
            "server {server} waits for the {method} handler of server {to}, which waits for a lock of server {to}"
        ))
    };
    let waits: Vec<String> = circle.iter().filter_map(wait).collect();
    Some(format!(
        "This looks like a lock held across an RPC, and a deadlock of servers {}. Release the lock before the call: {}.",
        names.join(" and "),
        waits.join("; ")
    ))
}

/// The RPC of a server for whose reply it has waited longest, while it is with its handler.
fn open_rpc(server: usize) -> Option<Open> {
    let silent = record::silent().filter(|(silent, _)| *silent == server);
    record::messages(|messages, _| {
        let is_open = |rpc: &&Rpc| {
            let is_own = rpc.sender == Sender::Server(server);
            is_own && rpc.ended().is_none() && rpc.arrived().is_some() && rpc.answered().is_none()
        };
        let rpc = messages
            .iter()
            .filter(is_open)
            .min_by_key(|rpc| rpc.sent())?;
        let first = silent.and_then(|(_, since)| messages.first_in_a_row(rpc, since));
        let earlier = first.filter(|first| first.sent() < rpc.sent());
        let earlier =
            earlier.and_then(|first| Some((first.server?.into(), first.sent(), first.ended()?)));
        Some(Open {
            method: messages.methods.get(usize::from(rpc.method))?.name.clone(),
            to: rpc.server?.into(),
            since: rpc.sent(),
            earlier,
        })
    })
}

/// What is probably wrong, in the order of the servers. `open` returns the RPC for whose reply a server waits.
fn suspicions(groups: &[Group], open: impl Fn(usize) -> Option<Open>) -> Vec<Suspicion> {
    let mut found: Vec<Suspicion> = groups
        .iter()
        .filter_map(|group| suspicion(group, groups, &open))
        .collect();
    found.sort_by_key(|suspicion| suspicion.server);
    found
}

/// Whether a thread seems to hold a lock while it waits for a reply, or until a channel takes what it sends: others of its server wait for
/// a lock.
fn suspicion(
    group: &Group,
    groups: &[Group],
    open: impl Fn(usize) -> Option<Open>,
) -> Option<Suspicion> {
    let (server, stand) = (group.server()?, group.stand.as_ref()?);
    let asks = stand.does == WaitReason::RpcReply;
    if !asks && stand.does != WaitReason::ChannelSend {
        return None;
    }
    let mut locks: BTreeMap<Lock, Vec<&Group>> = BTreeMap::new();
    for other in groups.iter().filter(|other| other.server() == Some(server)) {
        other
            .lock()
            .into_iter()
            .for_each(|lock| locks.entry(lock).or_default().push(other));
    }
    // The lock that this thread holds. If that is not known: the lock that most threads wait for, of those that can be taken in the
    // code in which this thread is.
    let count = |blocked: &[&Group]| blocked.iter().map(|one| one.count).sum::<usize>();
    let is_known = |blocked: &[&Group]| blocked.iter().any(|one| one.can_wait_for(group).1);
    let can_be =
        |(_, blocked): &(&Lock, &Vec<&Group>)| blocked.iter().any(|one| one.can_wait_for(group).0);
    let likely = |(lock, blocked): &(&Lock, &Vec<&Group>)| {
        (is_known(blocked), group.has_been_in(lock), count(blocked))
    };
    let (lock, blocked) = locks.iter().filter(can_be).max_by_key(likely)?;
    let (looks, seems) = if is_known(blocked) {
        ("is", "")
    } else {
        ("looks like", "it seems ")
    };
    let name = lock
        .name
        .as_ref()
        .map_or("its lock".to_string(), |name| format!("the lock {name}"));
    let (thread, at) = (&group.name, &stand.at);
    let threads = match count(blocked) {
        1 => "1 thread waits".to_string(),
        number => format!("{number} threads wait"),
    };
    let rpc = if asks { open(server) } else { None };
    let (held, release, waits) = if asks {
        let reply = rpc.as_ref().map_or("an RPC".to_string(), Open::to_string);
        let from = stand
            .callers()
            .next()
            .map_or(String::new(), |caller| format!(", called from {caller}"));
        (
            "a lock held across an RPC",
            "call",
            format!("waits for the reply of {reply}, at {at}{from}"),
        )
    } else {
        (
            "a send into a channel with the lock held",
            "send",
            stand.to_string(),
        )
    };
    let text = format!(
        "This {looks} {held}. Release the lock before the {release}: of server {server}, {threads} for {name} at {}, and \
         \"{thread}\" {waits}.",
        places(blocked)
    );
    let mut events = Vec::new();
    if let Some(Open {
        method,
        to,
        since,
        earlier,
    }) = &rpc
    {
        let sends = |to: &usize, until: &str, place: &str| {
            format!(
                "server {server} sends {method} to server {to}, and waits for the reply{until}, {seems}with {name} held{place}"
            )
        };
        if let Some((to, since, until)) = earlier {
            events.push((
                *since,
                sends(to, &format!(" until {:.4} s", until.as_secs_f64()), ""),
            ));
        }
        events.push((
            *since,
            sends(to, "", &format!(" ({}:{})", at.file, at.line)),
        ));
    }
    Some(Suspicion {
        text,
        server,
        lock: lock.clone(),
        holder: thread.clone(),
        rpc,
        events,
    })
}

/// How many lines are told at which threads wait for a lock.
const MOST_PLACES: usize = 4;

/// The lines at which threads wait, the one with most of them first.
fn places(blocked: &[&Group]) -> String {
    let places = blocked
        .iter()
        .filter_map(|group| Some((group.stand.as_ref()?.at.to_string(), group.count)));
    let places = groups::most_frequent(places).into_iter().take(MOST_PLACES);
    places
        .map(|(place, _)| place)
        .collect::<Vec<_>>()
        .join(" and ")
}

#[cfg(test)]
mod tests {
    use super::super::whereabouts::{Line, Stand};
    use super::*;
    use std::collections::BTreeSet;

    const RAFT: &str = "raft/src/raft.rs";
    const SERVICE: &str = "kvraft/src/server.rs";

    /// Threads of a server, which their name tells: they wait at the first of these lines, and were called from the others.
    fn group(name: &str, does: WaitReason, lines: &[(&str, u32)], count: usize) -> Group {
        let server = name["server ".len()..]
            .split(':')
            .next()
            .and_then(|server| server.parse().ok());
        let line = |(file, line): &(&str, u32)| Line {
            file: file.to_string(),
            line: *line,
            function: "f".into(),
        };
        let stand = Stand {
            does,
            at: line(&lines[0]),
            callers: lines[1..].iter().map(line).collect(),
        };
        Group {
            name: name.to_string(),
            servers: BTreeSet::from_iter(server),
            clients: BTreeSet::new(),
            stand: Some(stand),
            lock_holder: None,
            started_at: None,
            count,
        }
    }

    #[test]
    fn the_holder_of_each_of_two_locks_is_named() {
        let waits = group(
            "server 2: KVServer.PutAppend handler",
            WaitReason::Lock,
            &[(SERVICE, 2)],
            4,
        );
        // It has the service's lock, and waits for Raft's.
        let has = group(
            "server 2: KVServer.Get handler",
            WaitReason::Lock,
            &[(RAFT, 8), (SERVICE, 3)],
            1,
        );
        let groups = [
            waits,
            has,
            group(
                "server 2: raft main loop",
                WaitReason::RpcReply,
                &[(RAFT, 9)],
                1,
            ),
        ];
        let found = suspicions(&groups, |_| None);
        let [Suspicion { text, .. }] = &found[..] else {
            panic!("there is one")
        };
        let waits = "of server 2, 1 thread waits for its lock at raft/src/raft.rs:8 f, and";
        assert!(text.contains(waits), "{text}");
        let listed = list(&groups, &found);
        for held in [
            "server.rs:2 f; \"server 2: KVServer.Get handler\" seems to hold the lock",
            "called from kvraft/src/server.rs:3 f; \"server 2: raft main loop\" seems to hold the lock",
        ] {
            assert!(listed.contains(held), "{listed}");
        }
        let [waits, mut has, asks] = groups;
        has.name = waits.name.clone();
        let alike = list(&[waits, has, asks], &found);
        let another = "server.rs:2 f; another \"server 2: KVServer.PutAppend handler\" seems to hold the lock";
        assert!(alike.contains(another), "{alike}");
    }

    #[test]
    fn a_server_that_waits_with_a_lock_held_is_suspected() {
        let blocked = || {
            group(
                "server 1: Raft.RequestVote handler",
                WaitReason::Lock,
                &[(RAFT, 7)],
                213,
            )
        };
        let asks = |name| group(name, WaitReason::RpcReply, &[(RAFT, 40)], 1);
        let found = suspicions(&[blocked(), asks("server 1: ticker")], |_| {
            let ms = Duration::from_millis;
            let earlier = Some((0, ms(200), ms(370)));
            Some(Open {
                method: "Raft.AppendEntries".to_string(),
                to: 2,
                since: ms(370),
                earlier,
            })
        });
        let [Suspicion { events, .. }] = &found[..] else {
            panic!("there is one")
        };
        let began = "server 1 sends Raft.AppendEntries to server 0, and waits for the reply until 0.3700 s, it seems with";
        assert!(
            events[0].0 == Duration::from_millis(200) && events[0].1.starts_with(began),
            "{events:?}"
        );
        let found = |groups: &[Group]| suspicions(groups, |_| None).len();
        assert_eq!(
            found(&[
                blocked(),
                group(
                    "server 1: applier",
                    WaitReason::ChannelSend,
                    &[(RAFT, 50)],
                    1
                )
            ]),
            1
        );
        // Without a thread that waits for a lock, or on another server, it is usual.
        assert_eq!(
            [
                found(&[asks("server 1: ticker")]),
                found(&[blocked(), asks("server 2: ticker")])
            ],
            [0, 0]
        );
        // It may be one or the other.
        let groups = [
            blocked(),
            asks("server 1: ticker"),
            asks("server 1: ticker"),
        ];
        assert!(!list(&groups, &suspicions(&groups, |_| None)).contains("seems"));
    }

    #[test]
    fn the_holder_is_not_guessed_where_it_is_known() {
        let blocked = |holder: &str| Group {
            lock_holder: Some(holder.to_string()),
            ..group(
                "server 1: Raft.RequestVote handler",
                WaitReason::Lock,
                &[(RAFT, 7)],
                3,
            )
        };
        let asks = |name| group(name, WaitReason::RpcReply, &[(RAFT, 40)], 1);
        let groups = [
            blocked("server 1: ticker"),
            asks("server 1: ticker"),
            asks("server 1: sender"),
        ];
        let found = suspicions(&groups, |_| None);
        let [Suspicion { text, holder, .. }] = &found[..] else {
            panic!("there is one")
        };
        assert_eq!(holder, "server 1: ticker");
        assert!(
            text.starts_with("This is a lock held across an RPC."),
            "{text}"
        );
        let listed = list(&groups, &found);
        assert!(
            listed.contains("raft.rs:7 f; \"server 1: ticker\" holds the lock"),
            "{listed}"
        );
        assert!(
            suspicions(
                &[blocked("server 1: applier"), asks("server 1: ticker")],
                |_| None
            )
            .is_empty()
        );
    }

    #[test]
    fn each_line_at_which_threads_wait_is_told() {
        let [few, many] = [(7, 1), (9, 5)]
            .map(|(line, count)| group("server 1: a", WaitReason::Lock, &[(RAFT, line)], count));
        assert_eq!(
            places(&[&few, &many, &few]),
            "raft/src/raft.rs:9 f and raft/src/raft.rs:7 f"
        );
    }

    #[test]
    fn only_servers_that_wait_for_each_other_are_in_a_deadlock() {
        let blocked = |name: &str| group(name, WaitReason::Lock, &[(RAFT, 7)], 1);
        let asks = |name: &str| group(name, WaitReason::RpcReply, &[(RAFT, 40)], 1);
        // The thread of server 2 that waits for its lock, and whom each server asks.
        let is_found = |thread: &str, to: [usize; 3]| {
            let first = blocked("server 0: Raft.RequestVote handler");
            let groups = [
                first,
                asks("server 0: asks"),
                blocked(thread),
                asks("server 2: asks"),
            ];
            let open = |server: usize| {
                let (method, since) = ("Raft.RequestVote".to_string(), Duration::ZERO);
                Some(Open {
                    method,
                    to: to[server],
                    since,
                    earlier: None,
                })
            };
            circle(&groups, &suspicions(&groups, open)).is_some()
        };
        let handler = "server 2: Raft.RequestVote handler";
        assert!(is_found(handler, [2, 0, 0]));
        // Server 2 waits for a server that is not in the circle.
        assert!(!is_found(handler, [2, 0, 1]));
        // Another thread of server 2 waits for its lock, and not the handler.
        assert!(!is_found("server 2: ticker", [2, 0, 0]));
    }
}
