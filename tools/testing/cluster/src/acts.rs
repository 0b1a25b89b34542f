//! Acts happen: steps of a person, and what the hunt does.

use super::AnyCluster;
use crossbeam_channel::bounded;
use harness::Held;
use labrpc::Fate;
use record::actions::{Action, Endpoint};
use record::on_server;
use std::time::{Duration, Instant};

/// How long a step lets a server try to be elected: for several election timeouts.
const ELECTION_LIMIT: Duration = Duration::from_secs(3);

/// How often a server is stopped until none of its threads that stand still has its lock.
const ATTEMPTS: usize = 50;

/// How many threads are held, one after the other, until one of them does not have its server's lock.
const ATTEMPTS_WITH_THREAD: usize = 12;

/// How long a server's threads take, at most, to hand their messages to the network.
const SENDING: Duration = Duration::from_millis(1);

/// How long an elected server takes, at most, to tell the others.
const FIRST_HEARTBEATS: Duration = Duration::from_millis(20);

impl AnyCluster {
    /// Lets the steps of this run happen. `clients` does what a client does, and returns false if the act is no client's.
    pub fn follow_steps(&self, clients: impl Fn(&'static Action) -> bool + Send + Sync + 'static) {
        self.observe();
        self.decide_fates();
        let me = self.me.clone();
        harness::perform(self.n, move |act| {
            me.upgrade()
                .is_none_or(|cluster| clients(act) || cluster.perform(act))
        });
    }

    /// Does something to the servers and their network. Returns false if it is a client's act.
    pub fn perform(&self, act: &Action) -> bool {
        self.bury();
        match *act {
            Action::Start(..) | Action::Operate(..) => return false,
            Action::CutClient(client, _) if client >= self.clients() => return false,
            // Such a crash is kept when it happens.
            Action::CrashAt(..) => {}
            _ => _ = record::did(act.clone()),
        }
        match *act {
            Action::Crash(i) => self.crash(i),
            Action::CrashAt(i, moment) => self.set_trap(i, moment, 0),
            Action::Restart(i) => {
                self.disarm(i);
                self.start(i);
                self.connect(i);
            }
            Action::Cut(i) => self.disconnect(i),
            Action::Join(i) => self.connect(i),
            Action::Split(ref groups) => {
                self.partition(&groups.iter().map(Vec::as_slice).collect::<Vec<_>>())
            }
            Action::Block(ref pairs) => self.link(|from, to, _| !pairs.contains(&(from, to))),
            Action::Heal => self.heal(),
            Action::CutClient(client, ref servers) => {
                (0..self.n).for_each(|j| self.link_client(client, [j], !servers.contains(&j)));
            }
            Action::Elect(i) => self.elect(i),
            Action::Pause(i, time) => {
                self.paused.lock().insert(i);
                harness::pause_server(i, time);
            }
            Action::Stall(i, time) => {
                let held = (0..ATTEMPTS_WITH_THREAD).find_map(|_| self.hold_thread(i, time));
                if held.is_none() {
                    on_server(
                        i,
                        || log::info!(target: "play", "no thread of it could be held"),
                    );
                }
                self.held.lock().extend(held);
            }
            Action::Slow(from, to, longest) => self.slow(from, to, longest),
            Action::Decide(from, to, fate) => self.fates.lock().push((from, to, fate)),
            Action::Servers(_) | Action::Wait | Action::Start(..) | Action::Operate(..) => {}
        }
        true
    }

    /// Lets server `i` lead, if those that it reaches may vote for it. Until it does, the others stand still but for their handlers, so that
    /// only the timer of server `i` runs out, and no requests but its own arrive.
    fn elect(&self, i: usize) {
        let newest = (0..self.n)
            .filter_map(|j| self.state(j))
            .map(|(term, _)| term)
            .max();
        // Only this server is asked: the others may wait for a thread that stands still.
        let leads = || {
            self.state(i)
                .is_some_and(|(term, is_leader)| is_leader && Some(term) >= newest)
        };
        if leads() {
            return;
        }
        let is_linked = |from| (0..self.n).map(|to| self.is_linked(from, to)).collect();
        let links: Vec<Vec<bool>> = (0..self.n).map(is_linked).collect();
        self.link(|from, to, is_linked| is_linked && (from == to || from == i));
        (0..self.n).filter(|j| *j != i).for_each(|j| self.stop(j));
        let begun = Instant::now();
        while !leads() && begun.elapsed() < ELECTION_LIMIT {
            std::thread::sleep(Duration::from_millis(5));
        }
        if leads() {
            // Its first heartbeats arrive before the others look at their timers.
            std::thread::sleep(FIRST_HEARTBEATS);
        } else {
            on_server(
                i,
                || log::info!(target: "play", "was not elected: the others do not vote for it"),
            );
        }
        self.link(|from, to, _| links[from][to]);
        (0..self.n).for_each(harness::end_pause);
    }

    /// Makes a server stand still, but for its handlers. They can answer: no thread that stands still has the server's lock.
    fn stop(&self, i: usize) {
        for _ in 0..ATTEMPTS {
            // What has just begun to send gets out of the network first: nobody could send while such a thread stands still with its lock.
            std::thread::sleep(SENDING);
            harness::pause_server(i, ELECTION_LIMIT);
            if self.answers(i) {
                return;
            }
            harness::end_pause(i);
        }
    }

    /// Holds a thread of server `i` at a random place in its code, but not for longer than `longest`. None: no thread has come to such a
    /// place, or it seems to have the server's lock.
    pub fn hold_thread(&self, i: usize, longest: Duration) -> Option<Held> {
        Held::of_server(i, longest).filter(|_| self.answers(i))
    }

    /// Whether server `i` says at once whether it leads. If not, a thread that stands still probably has its lock. A server that is down has none.
    fn answers(&self, i: usize) -> bool {
        let Some((server, _)) = self.handle(i) else {
            return true;
        };
        let (host, (tell, told)) = (self.host.clone(), bounded(1));
        labrpc::go("asks a server that stands still", move || {
            // Ignore the error: the answer has come too late.
            let _ = tell.send(host.state(&server));
        });
        told.recv_timeout(Duration::from_millis(2)).is_ok()
    }

    /// Makes messages take up to `longest` more when server `from` asks server `to`, also after a restart.
    pub fn slow(&self, from: usize, to: usize, longest: Duration) {
        self.slowness.lock().insert((from, to), longest);
        self.ends(from)
            .get(to)
            .iter()
            .for_each(|end| self.net.slow(end, longest));
    }

    /// Ends what acts have begun: pauses, and slow links. Forgets what was decided on messages that have not left, and on crashes at moments that
    /// have not come.
    pub fn undecide(&self) {
        self.fates.lock().clear();
        self.traps.lock().fill(None);
        self.held.lock().clear();
        std::mem::take(&mut *self.paused.lock())
            .into_iter()
            .for_each(harness::end_pause);
        let slow: Vec<(usize, usize)> = self.slowness.lock().keys().copied().collect();
        slow.into_iter()
            .for_each(|(from, to)| self.slow(from, to, Duration::ZERO));
    }

    /// From now on, messages can have other fates than usual ([`Action::Decide`]).
    pub fn decide_fates(&self) {
        let fates = self.fates.clone();
        self.net.decide_fates(move |end, is_reply| {
            let fates = &mut *fates.lock();
            let is_next = |(from, to, _): &(Endpoint, Endpoint, Fate)| {
                let (client, server) = if is_reply { (*to, *from) } else { (*from, *to) };
                joins(end, client, server)
            };
            fates
                .iter()
                .position(is_next)
                .map_or(Fate::Usual, |place| fates.remove(place).2)
        });
    }
}

/// Whether the end of this name joins these two. Takes no memory: it is asked about each message.
fn joins(end: &str, client: Endpoint, server: Endpoint) -> bool {
    let is = |text: &str, party: Endpoint| match party {
        Endpoint::Server(i) => text.parse() == Ok(i),
        Endpoint::Client => text.starts_with("client "),
    };
    let parts = end.split_once(" to ");
    parts.is_some_and(|(from, to)| {
        is(from, client) && is(to.split(',').next().unwrap_or(to), server)
    })
}
