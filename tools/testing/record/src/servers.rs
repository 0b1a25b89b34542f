//! What happened to the servers and their network. All times count from the beginning of the test.

use super::ring::Ring;
use lines::State;
use std::fmt;
use std::time::Duration;

/// How many of each kind of events are kept.
const KEPT: usize = 60_000;

/// More servers than any test has.
pub(crate) const MOST_SERVERS: usize = 16;

/// What is known of the servers and their network.
#[derive(Clone)]
pub struct Servers {
    /// How many servers there are.
    pub count: usize,
    /// Whether the servers may take snapshots, and forget the entries in them.
    pub has_snapshots: bool,
    /// The terms and roles of servers, an item for each change.
    pub states: Ring<SeenState>,
    /// For each server, the last of them since its start.
    pub(crate) latest: [Option<State>; MOST_SERVERS],
    /// The server that is being asked for its state, and since when.
    pub(crate) asked: Option<(usize, Duration)>,
    /// The starts and the crashes of servers.
    pub lives: Ring<Life>,
    /// When servers stood still.
    pub pauses: Ring<Pause>,
    links: [[bool; MOST_SERVERS]; MOST_SERVERS],
    /// Which servers are connected with each other, an item for each change.
    pub groups: Ring<Groups>,
    network: Network,
    /// The network's faults, an item for each change, with the time of the change.
    pub networks: Ring<(Duration, Network)>,
    /// What servers did with commands.
    pub marks: Ring<Mark>,
    /// What the test has noted for the story of a failure, and when.
    pub notes: Vec<(Duration, &'static str)>,
    /// Why the history is not linearizable.
    pub findings: Vec<Finding>,
    /// What probably made the test hang: when it happened, on which server, and what.
    pub suspects: Vec<(Duration, usize, String)>,
}

/// A server's term and role, which it has had since `at`.
#[derive(Clone)]
pub struct SeenState {
    /// When the server was asked. Zero: that is not known.
    pub asked: Duration,
    /// When the server was first seen in this term and role.
    pub at: Duration,
    /// The server's number.
    pub server: usize,
    /// The server's term.
    pub term: u64,
    /// Whether the server leads.
    pub is_leader: bool,
}

/// The start or the crash of a server.
#[derive(Clone, Copy)]
pub struct Life {
    /// When the server started or crashed.
    pub at: Duration,
    /// The server's number.
    pub server: usize,
    /// True: it started. False: it crashed.
    pub is_up: bool,
}

/// A time in which all threads of a server stand still.
#[derive(Clone, Copy)]
pub struct Pause {
    /// The server's number.
    pub server: usize,
    /// When it begins.
    pub from: Duration,
    /// When it ends. This time has not come if the test has ended before.
    pub until: Duration,
}

/// Which servers are connected with each other since `at`.
#[derive(Clone)]
pub struct Groups {
    /// When a connection was made or cut.
    pub at: Duration,
    /// For each server, the lowest-numbered server that it is connected with, directly or through others.
    pub lowest: Vec<usize>,
}

/// The network's faults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Network {
    /// Whether the network loses and delays messages.
    pub is_unreliable: bool,
    /// Whether the network holds replies back.
    pub reorders: bool,
}

/// What a server has done with a command.
#[derive(Clone)]
pub struct Mark {
    /// The mark's number, which names it in a [`Focus`](crate::Focus).
    pub id: u64,
    /// When the call began in which the server did it; `at`, if that is not known.
    pub since: Duration,
    /// When the server had done it.
    pub at: Duration,
    /// The server's number.
    pub server: usize,
    /// What the server did.
    pub step: Step,
    /// The index of the command in the log.
    pub index: u64,
    /// The command, in words.
    pub command: String,
}

/// What a server did with a command.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The server accepted the command (`start`): in this term it is the leader, or believes so.
    Started(u64),
    /// The server applied the command.
    Applied,
}

impl Mark {
    /// Whether the server applied the command.
    pub fn is_applied(&self) -> bool {
        self.step == Step::Applied
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Mark {
            step,
            index,
            command,
            ..
        } = self;
        match step {
            Step::Started(term) => write!(f, "start({command}) = index {index}, term {term}"),
            Step::Applied => write!(f, "apply index {index}: {command}"),
        }
    }
}

/// The linearizability checker's finding about one part of the history: no order of the part's operations explains all
/// their results. Operations are named by their [`id`](crate::Operation::id).
#[derive(Clone)]
pub struct Finding {
    /// A longest order of some of the operations that explains their results.
    pub order: Vec<u64>,
    /// The operations that could come next; the result of none fits. The picture shows the first one as the one that
    /// breaks the history.
    pub refused: Vec<u64>,
    /// All operations of the part.
    pub part: Vec<u64>,
    /// The finding in words.
    pub note: String,
}

impl Default for Servers {
    fn default() -> Servers {
        Servers::new()
    }
}

impl Servers {
    pub(crate) const fn new() -> Servers {
        Servers {
            count: 0,
            has_snapshots: true,
            states: Ring::new(KEPT),
            latest: [None; MOST_SERVERS],
            asked: None,
            lives: Ring::new(KEPT),
            pauses: Ring::new(KEPT),
            links: [[false; MOST_SERVERS]; MOST_SERVERS],
            groups: Ring::new(KEPT),
            network: Network {
                is_unreliable: false,
                reorders: false,
            },
            networks: Ring::new(KEPT),
            marks: Ring::new(KEPT),
            notes: Vec::new(),
            findings: Vec::new(),
            suspects: Vec::new(),
        }
    }

    /// Notes the term and the role in which a server was at some moment between two times; `asked` is zero if the first one is not known.
    pub fn see(&mut self, asked: Duration, at: Duration, server: usize, state: State) {
        let last = self.states.iter().rev().find(|last| last.server == server);
        let was_asked = !asked.is_zero() && last.is_some_and(|last| last.asked.is_zero());
        if self.latest[server].replace(state) != Some(state) || was_asked {
            self.states.push(SeenState {
                asked,
                at,
                server,
                term: state.term,
                is_leader: state.is_leader,
            });
        }
    }

    /// Notes that a server starts or crashes. Does nothing if the server is in that state already.
    pub fn live(&mut self, at: Duration, server: usize, is_up: bool) {
        self.latest[server] = None;
        self.end_pause(at, server);
        if self.is_up(server) != is_up {
            self.lives.push(Life { at, server, is_up });
        }
    }

    fn is_up(&self, server: usize) -> bool {
        self.lives
            .iter()
            .rev()
            .find(|life| life.server == server)
            .is_some_and(|life| life.is_up)
    }

    /// Notes that a server stands still, for so long at least. Does nothing if it is down: what is left of its threads counts for nothing.
    pub fn pause(&mut self, at: Duration, server: usize, time: Duration) {
        if !self.is_up(server) {
            return;
        }
        match self.pause_at(at, server) {
            Some(pause) => pause.until = pause.until.max(at + time),
            None => self.pauses.push(Pause {
                server,
                from: at,
                until: at + time,
            }),
        }
    }

    /// Notes that a server goes on, if it stands still.
    pub fn end_pause(&mut self, at: Duration, server: usize) {
        self.pause_at(at, server)
            .into_iter()
            .for_each(|pause| pause.until = at);
    }

    /// The pause in which a server is.
    fn pause_at(&mut self, at: Duration, server: usize) -> Option<&mut Pause> {
        self.pauses
            .iter_mut()
            .rev()
            .find(|pause| pause.server == server)
            .filter(|pause| pause.until > at)
    }

    /// Notes that two servers are connected or disconnected. Does nothing if they are so already.
    pub fn link(&mut self, at: Duration, i: usize, j: usize, connected: bool) {
        if self.links[i][j] == connected {
            return;
        }
        self.links[i][j] = connected;
        self.links[j][i] = connected;
        let lowest = self.components();
        self.groups.push(Groups { at, lowest });
    }

    fn components(&self) -> Vec<usize> {
        let mut lowest: Vec<usize> = (0..self.count).collect();
        // Each round carries a number at least one link further; no path has more links than there are servers.
        for _ in 0..self.count {
            for i in 0..self.count {
                for j in 0..self.count {
                    if self.links[i][j] {
                        lowest[i] = lowest[i].min(lowest[j]);
                    }
                }
            }
        }
        lowest
    }

    /// Notes a change of the network's faults. Notes the first call even if it changes nothing.
    pub fn network(&mut self, at: Duration, change: impl FnOnce(&mut Network)) {
        let was = self.network;
        change(&mut self.network);
        if self.networks.iter().len() == 0 || was != self.network {
            self.networks.push((at, self.network));
        }
    }

    /// Notes what a server did, and returns the mark's id.
    pub fn mark(
        &mut self,
        at: Duration,
        server: usize,
        step: Step,
        index: u64,
        command: String,
    ) -> u64 {
        let id = self.marks.count();
        self.marks.push(Mark {
            id,
            since: at,
            at,
            server,
            step,
            index,
            command,
        });
        id
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_that_runs_stands_still() {
        let (mut servers, s) = (Servers::new(), Duration::from_secs);
        servers.live(s(0), 0, true);
        servers.pause(s(1), 0, s(5));
        servers.live(s(2), 0, false);
        // Threads of a server that has crashed may still be there, and be stopped.
        servers.pause(s(3), 0, s(5));
        let pauses: Vec<_> = servers
            .pauses
            .iter()
            .map(|pause| pause.from..pause.until)
            .collect();
        assert_eq!(pauses, [s(1)..s(2)]);
    }
}
