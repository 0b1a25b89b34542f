//! Scenarios: what one hunted run is like. A scenario is drawn from a seed, and has a text form that a person can type.

use cluster::{NotAStep, Steps};
use harness::Strategy;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// What one run is like. Displays as, for example, "3 servers, 2 clients, 1500 ms, uniform: loss, crash after a save".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// How many servers there are.
    pub servers: usize,
    /// How many clients work at once; 0: nobody asks for anything, and only elections are looked at.
    pub clients: usize,
    /// How long, in milliseconds of virtual time, clients work and faults happen.
    pub millis: u64,
    /// How the simulator chooses the next thread.
    pub strategy: Strategy,
    /// The size of Raft's state, in bytes, at which a server takes a snapshot. None: it never takes one.
    pub snapshots_at: Option<usize>,
    /// What goes wrong.
    pub faults: BTreeSet<Fault>,
    /// What is done to the servers before that.
    pub steps: Steps,
}

impl Default for Scenario {
    fn default() -> Scenario {
        Scenario {
            servers: 3,
            clients: 1,
            millis: 1000,
            strategy: Strategy::Uniform,
            snapshots_at: None,
            faults: BTreeSet::new(),
            steps: Steps::NONE,
        }
    }
}

/// When a fault happens.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum When {
    /// During the whole run.
    Always,
    /// At moments that the adversary chooses.
    Suddenly,
    /// When the servers do something: when one is elected, or restarts.
    OnOccasion,
}

/// Defines [`Fault`] from the list of faults: variant, name, when it happens, by how many milliseconds a message can be late because of it, its
/// [`Shares`], and what happens, as docs/hunt.md says it.
macro_rules! faults {
    ($($variant:ident, $name:literal, $when:ident, $late:literal, $shares:expr, $meaning:literal;)*) => {
        /// A kind of fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Fault {
            $(#[doc = $meaning] $variant,)*
        }

        impl Fault {
            /// All kinds of faults.
            pub const ALL: [Fault; [$($name),*].len()] = [$(Fault::$variant),*];

            /// When it happens.
            pub(crate) fn when(self) -> When {
                match self {
                    $(Fault::$variant => When::$when,)*
                }
            }

            /// How late a message can be because of it.
            fn late(self) -> Duration {
                match self {
                    $(Fault::$variant => Duration::from_millis($late),)*
                }
            }

            /// How many runs are about it: without other faults, and with others.
            fn shares(self) -> [u32; 2] {
                match self {
                    $(Fault::$variant => $shares,)*
                }
            }

            /// What happens, as docs/hunt.md says it.
            pub fn meaning(self) -> &'static str {
                match self {
                    $(Fault::$variant => $meaning,)*
                }
            }

            /// The name in a scenario's text.
            pub fn name(self) -> &'static str {
                match self {
                    $(Fault::$variant => $name,)*
                }
            }
        }
    };
}

faults! {
    Loss, "loss", Always, 0, [0, 1], "The network loses and delays messages, as the lab's unreliable network does.";
    Delays, "delays", Always, 600, [1, 1], "Some messages take up to 600 ms, and later messages overtake them.";
    Reordering, "reordering", Always, 2200, [1, 1], "The network holds two replies in three back, by 200 to 2199 ms.";
    SlowLink, "slow link", Always, 80, [1, 1], "Messages between two of the servers take up to 80 ms.";
    Timeouts, "long timeouts", Always, 7000, [0, 1], "An RPC that nobody answers returns after up to 7 s.";
    Stalls, "stalls", Always, 800, [0, 1], "Now and then a thread stands still as it sends a request, gets one, or sends a reply.";
    ClientCut, "client cut", Suddenly, 0, [0, 1], "A client of the service does not reach one of the servers for a time (`LAB=2` has no such clients).";
    ClientAway, "client away", Suddenly, 0, [0, 1], "A client of the service is cut off from all servers during an operation; the others go on, and then all servers crash and restart, before the client is back.";
    OneWayCut, "one-way cut", Suddenly, 0, [0, 1], "A server's requests do not reach another server, but that server's requests reach it.";
    Partition, "partition", Suddenly, 0, [0, 1], "The servers are split into two groups.";
    LeaderCut, "leader cut", Suddenly, 0, [1, 1], "The leader is cut off, alone or with others, but with less than a majority.";
    LeaderTwice, "leader changes twice", Suddenly, 0, [1, 1], "The leader is cut off until another server leads; then that one is cut off, and the first returns.";
    LeaderAgain, "leader again", Suddenly, 0, [4, 4], "A leader is cut off with others, less than a majority, and gets many commands; then it is elected again, and cut off again, with others.";
    ThreeLeaders, "three leaders", Suddenly, 0, [1, 1], "Three leaders in a row are cut off, each just after a client has asked it: the same request may come to all three.";
    TwoCamps, "two camps", Suddenly, 600, [4, 6], "Some clients reach only the leader, while the others write through the next one; often the messages between the first leader and the other servers are late.";
    LateRequests, "late requests", Suddenly, 1500, [1, 1], "The leader's requests to one follower take up to 1.5 s; later ones are fast, and overtake them.";
    LateMessage, "late message", Suddenly, 1500, [1, 8], "One to three messages from one to another are held back by up to 1.5 s, and later ones overtake them; often a request's sender hears meanwhile that it has failed. Often the messages belong to an election, or go to a server that was away, and often there is another leader, or a server has crashed, when they arrive.";
    LateVotes, "late votes", Suddenly, 800, [3, 1], "Several leaders in a row are cut off; each time, a thread of a server that is asked for its vote stands still for up to 0.8 s.";
    VoteAskedTwice, "vote asked twice", Suddenly, 150, [1, 1], "A leader votes for the next one, and crashes; then a server that has heard nothing of this asks for a vote in the same term.";
    ServerAlone, "server alone", Suddenly, 0, [0, 0], "A server is cut off, and its elections are timed: a warning says if it waits equally long before each of twelve. One run in 200 does this, without another fault. To see it, name it: `make hunt LAB=2 SCENARIO='15000 ms: server alone'`.";
    BareMajority, "bare majority", Suddenly, 300, [10, 1], "The leader sends some followers something that the others do not get. It reaches only these followers, which are just enough for a majority, on slow links. Then it is cut off, and all others reach each other; sometimes all servers crash first. One of the followers may have led before, and replace entries of its own.";
    ThreadPause, "thread pause", Suddenly, 1000, [12, 20], "Up to three threads of a server stand still while they do not hold its lock, some just before they take it again. They go on when another server has been elected, when their server was cut off and is back, or after up to 600 ms; sometimes the server crashes after its next save. Mostly the leader is cut off at that moment.";
    ServerPause, "server pause", Suddenly, 600, [1, 1], "All threads of a server stand still for up to 600 ms.";
    Standstill, "standstill", Suddenly, 1000, [1, 1], "All servers, or all but the leader, stand still for 0.6 to 1 s, without a heartbeat; then their election timers are over at once.";
    Crash, "crash", Suddenly, 0, [1, 1], "A server crashes, in half of the cases while one of its threads is at a random place in its code.";
    CrashBeforeSave, "crash before a save", Suddenly, 0, [1, 1], "A server crashes just before it saves its state.";
    CrashAfterSave, "crash after a save", Suddenly, 0, [1, 1], "A server crashes just after it has saved its state.";
    CrashAfterReply, "crash after a reply", Suddenly, 0, [0, 1], "A server crashes just after a reply has left, which arrives.";
    CrashAfterRequest, "crash after a request", Suddenly, 0, [1, 1], "A server crashes just after a request has left, which arrives.";
    CrashAtRestart, "crash at restart", OnOccasion, 0, [0, 1], "A server that restarts crashes again before it can send or get a message.";
    CrashElected, "crash of the elected", OnOccasion, 0, [0, 1], "A server crashes soon after it was elected.";
    CrashAll, "crash of all", Suddenly, 0, [0, 1], "All servers crash at once.";
    SlowRestarts, "slow restarts", OnOccasion, 0, [1, 1], "A crashed server restarts after 0.1 to 1 s; without this fault it restarts within 20 ms.";
}

impl Fault {
    /// Whether a server crashes.
    pub(crate) fn is_a_crash(self) -> bool {
        use Fault::*;
        matches!(
            self,
            Crash
                | CrashBeforeSave
                | CrashAfterSave
                | CrashAfterReply
                | CrashAfterRequest
                | CrashElected
                | CrashAll
        )
    }
}

/// How many runs are about each kind of fault: without other faults, and with others. The rest have any faults. Written as "thread pause 1 2,
/// late message 0 1, any 1".
#[derive(Clone, Debug)]
pub(crate) struct Shares {
    about: Vec<(Fault, [u32; 2])>,
    any: u32,
}

impl Default for Shares {
    fn default() -> Shares {
        Shares {
            about: Fault::ALL.map(|fault| (fault, fault.shares())).to_vec(),
            any: 20,
        }
    }
}

impl FromStr for Shares {
    type Err = NotAScenario;

    fn from_str(text: &str) -> Result<Shares, NotAScenario> {
        let mut shares = Shares {
            about: Vec::new(),
            any: 0,
        };
        for part in parts(text) {
            let wrong = || {
                NotAScenario::new(
                    part,
                    &"a share is a fault's name and two numbers, or \"any\" and one",
                )
            };
            let (rest, last) = part.rsplit_once(' ').ok_or_else(wrong)?;
            let last = last.parse().map_err(|_| wrong())?;
            if rest == "any" {
                shares.any = last;
                continue;
            }
            let (name, first) = rest.rsplit_once(' ').ok_or_else(wrong)?;
            shares
                .about
                .push((fault(name)?, [first.parse().map_err(|_| wrong())?, last]));
        }
        Ok(shares)
    }
}

impl Shares {
    /// The fault that a run is about, and whether it has others. None: it has any.
    fn draw(&self, rng: &mut StdRng) -> Option<(Fault, bool)> {
        let shares = self.about.iter().flat_map(|(fault, [alone, among])| {
            [
                (Some((*fault, false)), *alone),
                (Some((*fault, true)), *among),
            ]
        });
        let all: Vec<(Option<(Fault, bool)>, u32)> = shares.chain([(None, self.any)]).collect();
        all.choose_weighted(rng, |(_, share)| *share).ok()?.0
    }
}

impl Scenario {
    /// The scenario of a seed. `snapshots`: whether servers may take snapshots.
    pub fn draw(seed: u64, snapshots: bool) -> Scenario {
        Scenario::draw_with(&Shares::default(), seed, snapshots)
    }

    /// As [`Scenario::draw`], with other shares.
    pub(crate) fn draw_with(shares: &Shares, seed: u64, snapshots: bool) -> Scenario {
        let rng = &mut StdRng::seed_from_u64(seed);
        // Now and then a run times elections. Other faults would disturb this.
        if rng.random_ratio(1, 200) {
            let faults = BTreeSet::from([Fault::ServerAlone]);
            return Scenario {
                millis: 15_000,
                faults,
                ..Scenario::default()
            };
        }
        // Seven servers cost twice as much as three, and seldom find more.
        let mut servers = *[3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 5, 5, 5, 5, 7]
            .choose(rng)
            .expect("the list is not empty");
        // Raft's own bugs need few clients, and each costs time. The service's need several.
        let mut clients = *if snapshots {
            [2, 3, 3, 4]
        } else {
            [1, 1, 2, 3]
        }
        .choose(rng)
        .expect("the list is not empty");
        // The start of a run and its last checks cost as much as three seconds of faults; with the service, they are longer still.
        let millis = rng.random_range(if snapshots { 4000..7000 } else { 3500..6000 });
        use Strategy::{Pauses, Priorities, SlowPlaces, Uniform};
        let strategies = [
            Uniform, Priorities, Pauses, Pauses, SlowPlaces, SlowPlaces, SlowPlaces, SlowPlaces,
        ];
        let strategy = *strategies.choose(rng).expect("the list is not empty");
        let mut snapshots_at = (snapshots && rng.random_ratio(7, 8))
            .then(|| [100, 100, 100, 200, 200, 200, 400][rng.random_range(0..7)]);
        // Few kinds of faults at a time: what one kind does may hide what another one would bring to light.
        let kinds = *[1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 4, 6]
            .choose(rng)
            .expect("the list is not empty");
        let mut faults: Vec<Fault> = Fault::ALL
            .into_iter()
            .filter(|fault| *fault != Fault::ServerAlone)
            .collect();
        faults.shuffle(rng);
        let mut faults: BTreeSet<Fault> = faults.into_iter().take(kinds).collect();
        // Most bugs that neither a test nor another fault brings to light are races.
        match shares.draw(rng) {
            Some((fault, true)) => _ = faults.insert(fault),
            Some((fault, false)) => faults = BTreeSet::from([fault]),
            None => {}
        }
        let needs_a_crash =
            |fault: &Fault| matches!(fault, Fault::CrashAtRestart | Fault::SlowRestarts);
        if faults.iter().any(needs_a_crash) && !faults.iter().any(|fault| fault.is_a_crash()) {
            faults.insert(Fault::Crash);
        }
        // What these need to mean anything.
        if faults.contains(&Fault::LeaderAgain) {
            servers = servers.max(5);
        }
        if [Fault::ClientAway, Fault::ThreeLeaders, Fault::TwoCamps]
            .iter()
            .any(|fault| faults.contains(fault))
        {
            clients = clients.max(3);
        }
        if faults.contains(&Fault::ClientAway) {
            snapshots_at = snapshots_at.map(|size| size.min(200));
        }
        if faults.contains(&Fault::BareMajority) {
            clients = clients.max(3);
        }
        Scenario {
            servers,
            clients,
            millis,
            strategy,
            snapshots_at,
            faults,
            steps: Steps::NONE,
        }
    }

    /// Whether this kind of fault happens.
    pub fn has(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    /// Whether the time that an operation takes says something about the solution. With the other strategies, threads pause or
    /// starve, and an operation that waits for no heartbeat may take as long as one that does.
    pub(crate) fn tells_speed(&self) -> bool {
        self.strategy == Strategy::Uniform
    }

    /// How long clients work and faults happen.
    pub fn duration(&self) -> Duration {
        Duration::from_millis(self.millis)
    }

    /// How late a message can be because of the faults and steps.
    pub(crate) fn late(&self) -> Duration {
        let of_steps = self.steps.list().iter().map(|step| step.act.late());
        self.faults
            .iter()
            .map(|fault| fault.late())
            .chain(of_steps)
            .max()
            .unwrap_or_default()
    }

    /// Scenarios that are smaller by one step, those first that make the story simplest.
    pub fn smaller(&self) -> Vec<Scenario> {
        let mut smaller = Vec::new();
        for fault in &self.faults {
            let mut faults = self.faults.clone();
            faults.remove(fault);
            smaller.push(Scenario {
                faults,
                ..self.clone()
            });
        }
        let steps = self.steps.list().len();
        let halves = [0..steps / 2, steps / 2..steps]
            .into_iter()
            .filter(|half| half.len() > 1);
        for places in halves.chain((0..steps).map(|i| i..i + 1)) {
            smaller.push(Scenario {
                steps: self.steps.without(&places),
                ..self.clone()
            });
        }
        if self.servers > 3 && self.steps.check(self.servers - 2).is_ok() {
            smaller.push(Scenario {
                servers: self.servers - 2,
                ..self.clone()
            });
        }
        if self.clients > 1 {
            smaller.push(Scenario {
                clients: 1,
                ..self.clone()
            });
        }
        if self.snapshots_at.is_some() {
            smaller.push(Scenario {
                snapshots_at: None,
                ..self.clone()
            });
        }
        if self.millis > 500 {
            smaller.push(Scenario {
                millis: (self.millis / 2).max(500),
                ..self.clone()
            });
        }
        if self.strategy != Strategy::Uniform {
            smaller.push(Scenario {
                strategy: Strategy::Uniform,
                ..self.clone()
            });
        }
        smaller
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clients = if self.clients == 1 {
            "client"
        } else {
            "clients"
        };
        write!(
            f,
            "{} servers, {} {clients}, {} ms",
            self.servers, self.clients, self.millis
        )?;
        let strategy = Strategy::ALL
            .iter()
            .find(|(_, strategy)| *strategy == self.strategy);
        write!(f, ", {}", strategy.map_or("", |(name, _)| name))?;
        if let Some(size) = self.snapshots_at {
            write!(f, ", snapshots at {size} bytes")?;
        }
        let faults: Vec<&str> = self.faults.iter().map(|fault| fault.name()).collect();
        let texts = [faults.join(", "), self.steps.to_string()]
            .into_iter()
            .filter(|text| !text.is_empty());
        texts
            .enumerate()
            .try_for_each(|(i, text)| write!(f, "{} {text}", if i == 0 { ":" } else { ";" }))
    }
}

/// A text is not a scenario. The message says which part of it is wrong, and what is allowed there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotAScenario(String);

impl NotAScenario {
    fn new(part: &str, allowed: &dyn fmt::Display) -> NotAScenario {
        NotAScenario(format!("{part:?} does not belong in a scenario: {allowed}"))
    }
}

impl fmt::Display for NotAScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for NotAScenario {}

impl FromStr for Scenario {
    type Err = NotAScenario;

    fn from_str(text: &str) -> Result<Scenario, NotAScenario> {
        let (setting, faults) = text.split_once(':').unwrap_or((text, ""));
        // Steps have semicolons between them, and begin with their times.
        let (steps, faults): (Vec<&str>, Vec<&str>) = faults
            .split(';')
            .partition(|text| text.trim().starts_with(|c: char| c.is_ascii_digit()));
        let faults = faults
            .into_iter()
            .flat_map(parts)
            .map(fault)
            .collect::<Result<_, _>>()?;
        let steps = steps.join(";");
        let wrong = |e: NotAStep| NotAScenario::new(steps.trim(), &e);
        let steps = steps.parse().map_err(wrong)?;
        let mut scenario = Scenario {
            faults,
            steps,
            ..Scenario::default()
        };
        for part in parts(setting) {
            scenario.set(part)?;
        }
        scenario.steps.check(scenario.servers).map_err(wrong)?;
        if scenario.clients == 0 && !scenario.faults.is_empty() {
            return Err(NotAScenario::new(
                "0 clients",
                &"without clients there are no faults",
            ));
        }
        Ok(scenario)
    }
}

/// The parts of a list with commas.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    text.split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
}

fn fault(name: &str) -> Result<Fault, NotAScenario> {
    let allowed = || format!("the faults are {}", Fault::ALL.map(Fault::name).join(", "));
    let fault = Fault::ALL.into_iter().find(|fault| fault.name() == name);
    fault.ok_or_else(|| NotAScenario::new(name, &allowed()))
}

impl Scenario {
    /// Takes one part of the text before the colon.
    fn set(&mut self, part: &str) -> Result<(), NotAScenario> {
        let allowed = "before the colon come, for example, \"3 servers, 2 clients, 1500 ms, uniform, snapshots at 500 bytes\" (2 to \
                       15 servers, 0 to 20 clients, 1 to 60000 ms; uniform, priorities, pauses or slow-places)";
        let wrong = || NotAScenario::new(part, &allowed);
        if let Ok(strategy) = part.parse() {
            self.strategy = strategy;
            return Ok(());
        }
        let words: Vec<&str> = part.split(' ').collect();
        let number = |text: &str, range: std::ops::RangeInclusive<usize>| {
            text.parse()
                .ok()
                .filter(|number| range.contains(number))
                .ok_or_else(wrong)
        };
        match words[..] {
            [count, "servers"] => self.servers = number(count, 2..=15)?,
            [count, "client" | "clients"] => self.clients = number(count, 0..=20)?,
            [millis, "ms"] => self.millis = number(millis, 1..=60_000)? as u64,
            ["snapshots", "at", size, "bytes"] => {
                self.snapshots_at = Some(number(size, 1..=1_000_000)?)
            }
            _ => return Err(wrong()),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_is_read_as_it_is_written() {
        for seed in 1..500 {
            for snapshots in [false, true] {
                let scenario = Scenario::draw(seed, snapshots);
                assert_eq!(scenario.to_string().parse(), Ok(scenario.clone()));
                assert!(snapshots || scenario.snapshots_at.is_none());
            }
        }
        for text in ["loss; 0.25 crash 1; 0.5 split 0 1 | 2", "0.25 crash 1"] {
            let text = format!("3 servers, 1 client, 900 ms, uniform: {text}");
            assert_eq!(text.parse::<Scenario>().unwrap().to_string(), text);
        }
        assert_eq!(
            "3 servers, 1 client, 900 ms: crash after a save"
                .parse::<Scenario>()
                .unwrap()
                .to_string(),
            "3 servers, 1 client, 900 ms, uniform: crash after a save"
        );
    }

    #[test]
    fn what_is_wrong_in_a_text_is_named() {
        for (text, part) in [
            ("3 servers: crash, rain", "\"rain\""),
            ("3 server", "\"3 server\""),
            ("1 servers", "\"1 servers\""),
            ("x ms", "\"x ms\""),
            ("3 servers, luck", "\"luck\""),
            ("3 servers, 0 clients: crash", "\"0 clients\""),
            ("3 servers: 0.5 jump", "\"0.5 jump\""),
            ("3 servers: 0.5 crash 3", "\"0.5 crash 3\""),
        ] {
            let message = text.parse::<Scenario>().unwrap_err().to_string();
            assert!(message.starts_with(part), "{message}");
        }
    }

    #[test]
    fn speed_is_checked_where_threads_run_freely() {
        let tells_speed = |text: &str| text.parse::<Scenario>().unwrap().tells_speed();
        assert!(tells_speed("3 servers, uniform: loss"));
        for strategy in ["priorities", "pauses", "slow-places"] {
            assert!(!tells_speed(strategy), "{strategy}");
        }
    }

    #[test]
    fn every_fault_is_drawn_and_can_be_taken_away() {
        let drawn: Vec<Scenario> = (1..1000).map(|seed| Scenario::draw(seed, true)).collect();
        for fault in Fault::ALL {
            assert!(
                drawn.iter().any(|scenario| scenario.has(fault)),
                "{}",
                fault.name()
            );
        }
        // Other faults would disturb it.
        assert!(
            drawn
                .iter()
                .all(|scenario| !scenario.has(Fault::ServerAlone) || scenario.faults.len() == 1)
        );
        for scenario in &drawn {
            let smaller = scenario.smaller();
            assert!(smaller.iter().all(|other| other != scenario));
            for fault in &scenario.faults {
                assert!(smaller.iter().any(|other| !other.has(*fault)));
            }
        }
    }
}
