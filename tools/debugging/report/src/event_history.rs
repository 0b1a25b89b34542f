//! The story of a failure: the last events that led to it, in words.

use crate::analysis::checkers::{self, Verdict};
use crate::analysis::event::{Anchor, Event, seconds};
use crate::analysis::inference::Analysis;
use crate::analysis::operation;
use crate::analysis::roles::RoleChange;
use crate::partitions::{SAME_EVENT_WINDOW, joined, partitions};
use record::actions::{Action, Step, Steps};
use record::{Focus, Life, Mark, Seen, Servers};
use serde::{Deserialize, Serialize};
use std::collections::HashSet;
use std::time::Duration;

/// How many events a story has at most.
const LONGEST: usize = 14;

/// If nothing tells when a failure began: how long before it something can have happened that led to it. A few elections.
const BEFORE: Duration = Duration::from_secs(6);

/// A mistake that somebody has made for certain. Both fields are the same for all who make it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mistake {
    /// The judge that has found it: its name in `verdict.rs`.
    pub judge: String,
    /// The rule that was broken.
    pub rule: String,
}

/// The last events that led to a failure, and how many before them are left out. Empty if nothing is known.
#[derive(Default)]
pub struct EventHistory {
    /// Why the test has failed, if that is certain.
    pub(crate) why: Option<String>,
    /// The mistake that is the reason.
    pub mistake: Option<Mistake>,
    pub(crate) events: Vec<Event>,
    pub(crate) omitted_events: u64,
    /// Whether no reason is known, and one might be if the messages had the names of Figure 2.
    pub(crate) lacks_names: bool,
}

/// The story of a failure. `is_servers`: a server's own thread has failed.
pub fn event_history(case: &Analysis<'_>, is_servers: bool) -> EventHistory {
    let (focus, silent) = (case.focus, case.unresponsive);
    let (why, mistake, steps) = checkers::of(case, is_servers).map_or(
        (None, None, Vec::new()),
        |(judge, Verdict { why, rule, steps })| {
            (
                Some(why),
                Some(Mistake {
                    judge: judge.to_string(),
                    rule,
                }),
                steps,
            )
        },
    );
    // If the reason is about some servers, the crashes of others do not matter.
    let whom: Vec<usize> = steps
        .iter()
        .filter_map(|step| step.server(&case.servers))
        .collect();
    let matters = |server: usize| whom.is_empty() || whom.contains(&server);
    let operation = case
        .operations
        .iter()
        .position(|seen| focus == Some(Focus::Operation(seen.id)));
    let mut until = case.end;
    let mut about = match (focus, operation) {
        (_, Some(i)) => {
            let Seen { id, call, ret } = &case.operations[i];
            // A test may notice a wrong result long after it was returned. What happened in between did not lead to it.
            if let Some((_, end)) = ret {
                until = *end;
                operation::events(case, i)
            } else {
                let what = format!("{} calls {}, which never returns", call.who, call.what);
                let mut events = silence(&case.servers, silent);
                events.push(Event::new(
                    call.at,
                    Anchor::Focus(Focus::Operation(*id)),
                    what,
                ));
                events
            }
        }
        (Some(Focus::Mark(id)), _) => of_mark(&case.servers, id),
        _ => silence(&case.servers, silent),
    };
    if why.is_some() {
        about.iter_mut().for_each(|event| event.is_cause = false);
        for step in steps {
            // What the operation tells anyway stands once.
            match about
                .iter_mut()
                .find(|event| (event.at, event.anchor) == (step.at, step.anchor))
            {
                Some(same) => same.is_cause |= step.is_cause,
                None => about.push(step),
            }
        }
    }
    // What the failure is about began then.
    let begin = about
        .iter()
        .map(|event| event.at)
        .min()
        .unwrap_or(until.saturating_sub(BEFORE));
    // If a test has found two leaders of a term, those of other terms do not matter.
    let term = match focus {
        Some(Focus::Server(server)) => shared_term(case.role_changes(), server),
        _ => None,
    };
    let roles = case
        .role_changes()
        .iter()
        .filter(|known| term.is_none_or(|term| known.term == term));
    let mut events = leaders(&case.servers, roles);
    events.extend(general(&case.servers, &case.acts, matters));
    events.extend(acts(&case.acts, matters));
    events.extend(
        case.servers
            .notes
            .iter()
            .map(|(at, what)| Event::new(*at, Anchor::Partition, *what)),
    );
    let all = events.len();
    events.retain(|event| event.until >= begin);
    let mut omitted_events = (all - events.len()) as u64;
    events.retain(|event| event.at <= until);
    events.sort_by_key(|event| event.at);
    shorten(
        &mut events,
        &mut omitted_events,
        LONGEST.saturating_sub(about.len()),
    );
    events.append(&mut about);
    events.sort_by_key(|event| (event.at, !event.is_cause));
    let mut told = HashSet::new();
    events.retain(|event| told.insert((seconds(event.at), event.description.clone())));
    EventHistory {
        lacks_names: why.is_none() && !case.has_names(),
        why,
        mistake,
        events,
        omitted_events,
    }
}

/// Who leads, and who does no longer.
fn leaders<'a>(servers: &Servers, roles: impl Iterator<Item = &'a RoleChange>) -> Vec<Event> {
    // The term in which a server leads, and the event that tells it.
    let mut latest: Vec<Option<(u64, usize)>> = vec![None; servers.count];
    let mut events: Vec<Event> = Vec::new();
    for known in roles {
        let &RoleChange {
            at, server, term, ..
        } = known;
        if let Some((before, told)) = latest[server] {
            // A crash ends it too. The crash is told anyway.
            let mut crashes = servers
                .lives
                .iter()
                .filter(|life| life.server == server && !life.is_up)
                .map(|life| life.at);
            let crash = crashes.find(|crash| (events[told].at..at).contains(crash));
            if crash.is_none() && known.is_leader() && before == term {
                continue;
            }
            events[told].until = crash.unwrap_or(at);
            latest[server] = None;
            if crash.is_none() && !known.is_leader() {
                let what = format!(
                    "server {server}, the leader of term {before}, leads no more; its term is {term}"
                );
                events.push(Event {
                    until: at,
                    ..Event::new(at, Anchor::Role(server), what)
                });
            }
        }
        if known.is_leader() {
            latest[server] = Some((term, events.len()));
            events.push(Event::new(
                at,
                Anchor::Role(server),
                format!("server {server} leads in term {term}"),
            ));
        }
    }
    events
}

/// The term of a leader, if another server has led in it too.
fn shared_term(roles: &[RoleChange], server: usize) -> Option<u64> {
    let last = roles
        .iter()
        .rfind(|known| known.is_leader() && known.server == server)?;
    let is_other =
        |known: &RoleChange| known.is_leader() && known.term == last.term && known.server != server;
    roles.iter().any(is_other).then_some(last.term)
}

/// Leaves out the earliest events, until `most` are left. A line that says that one is left out would take its place.
fn shorten(events: &mut Vec<Event>, omitted_events: &mut u64, most: usize) {
    let surplus = events.len().saturating_sub(most);
    *omitted_events += surplus as u64;
    if *omitted_events <= 1 {
        *omitted_events = 0;
    } else {
        events.drain(..surplus);
    }
}

/// What was done to the servers and their network, but for what these show themselves.
fn acts(acts: &Steps, matters: impl Fn(usize) -> bool) -> Vec<Event> {
    let tell = |Step { at, act }: &Step| {
        let place = match act.servers()[..] {
            [server] if matters(server) => Anchor::Focus(Focus::Server(server)),
            [_] => return None,
            _ => Anchor::Partition,
        };
        // Others may have consequences long after.
        let until = if let Action::Pause(_, time) | Action::Stall(_, time) = act {
            *at + *time
        } else {
            Duration::MAX
        };
        let is_crash = matches!(act, Action::CrashAt(..));
        Some(Event {
            until,
            ..Event::new(*at, place, act.news().filter(|_| !is_crash)?)
        })
    };
    acts.list().iter().filter_map(tell).collect()
}

/// The crashes, partitions and network faults of a test. `matters`: whether a server's crashes do.
fn general(servers: &Servers, acts: &Steps, matters: impl Fn(usize) -> bool) -> Vec<Event> {
    let mut events = lives(servers, acts, matters);
    events.extend(partitions(servers));
    let networks: Vec<_> = servers.networks.iter().collect();
    for (i, (at, network)) in networks.iter().enumerate().skip(1) {
        let (what, is_usual) = match (network.is_unreliable, network.reorders) {
            (true, _) if !networks[i - 1].1.is_unreliable => {
                ("the network becomes unreliable", false)
            }
            (_, true) => ("the network holds replies back from now on", false),
            _ => ("the network becomes reliable", true),
        };
        let next = networks.get(i + 1).map_or(Duration::MAX, |(next, _)| *next);
        let until = if is_usual { *at } else { next };
        events.push(Event {
            until,
            ..Event::new(*at, Anchor::Network, what)
        });
    }
    events
}

/// What happened to one server, and to several.
type Change = [&'static str; 2];

const CRASH: Change = ["crashes", "crash"];
const START: Change = ["starts again", "start again"];
/// A crash, and a start right after it.
const RESTART: Change = ["restarts", "restart"];

/// The crashes and restarts. The first starts are no news.
fn lives(servers: &Servers, acts: &Steps, matters: impl Fn(usize) -> bool) -> Vec<Event> {
    // Why a server has crashed at this moment, if it did not just happen.
    let reason = |at: Duration, server: usize| {
        let crash = |step: &&Step| {
            matches!(step.act, Action::CrashAt(i, _) if i == server)
                && step.at + SAME_EVENT_WINDOW > at
                && step.at <= at
        };
        acts.list()
            .iter()
            .find(crash)
            .and_then(|step| step.act.news())
    };
    let mut known = HashSet::new();
    let mut changes: Vec<(Duration, Change, Vec<usize>)> = Vec::new();
    for Life { at, server, is_up } in servers.lives.iter().filter(|life| matters(life.server)) {
        if known.insert(*server) {
            continue;
        }
        let is_now =
            |(before, ..): &(Duration, Change, Vec<usize>)| *at <= *before + SAME_EVENT_WINDOW;
        let is_its_crash = |last: &mut (Duration, Change, Vec<usize>)| {
            (last.1, &last.2[..]) == (CRASH, &[*server]) && is_now(last)
        };
        let change = match changes.pop_if(|last| *is_up && is_its_crash(last)) {
            Some(_) => RESTART,
            None if *is_up => START,
            None => CRASH,
        };
        match changes.last_mut() {
            Some(last) if last.1 == change && is_now(last) => last.2.push(*server),
            _ => changes.push((*at, change, vec![*server])),
        }
    }
    let tell = |(at, change, who): (Duration, Change, Vec<usize>)| {
        let what = match who[..] {
            [server] => {
                let reason = reason(at, server).filter(|_| change == CRASH);
                reason.unwrap_or_else(|| format!("server {server} {}", change[0]))
            }
            _ => format!("servers {} {}", joined(&who), change[1]),
        };
        let starts = |life: &&Life| life.is_up && life.at > at && who.contains(&life.server);
        let (place, until) = if change == CRASH {
            let start = servers.lives.iter().find(starts);
            (
                Anchor::Crash(who[0]),
                start.map_or(Duration::MAX, |life| life.at),
            )
        } else {
            (Anchor::Start(who[0]), at)
        };
        Event {
            until,
            ..Event::new(at, place, what)
        }
    };
    changes.into_iter().map(tell).collect()
}

/// The server that does not answer, and what probably keeps it from answering.
fn silence(servers: &Servers, silent: Option<(usize, Duration)>) -> Vec<Event> {
    let mut events = suspected(servers.suspects.clone(), silent.map(|(server, _)| server));
    events.extend(silent.map(|(server, since)| {
        let what =
            format!("server {server} is asked for its state, and does not answer from now on");
        Event::new(since, Anchor::Unresponsive(server), what)
    }));
    events
}

/// What probably made the test hang. The cause is the earliest that happened on the server that does not answer, or the earliest.
fn suspected(suspects: Vec<(Duration, usize, String)>, silent: Option<usize>) -> Vec<Event> {
    let of_silent = suspects
        .iter()
        .filter(|(_, server, _)| Some(*server) == silent);
    let cause = of_silent.min().or_else(|| suspects.iter().min()).cloned();
    let event = |suspect: (Duration, usize, String)| {
        let is_cause = Some(&suspect) == cause.as_ref();
        let (at, server, what) = suspect;
        Event {
            is_cause,
            ..Event::new(at, Anchor::Message(server), what)
        }
    };
    suspects.into_iter().map(event).collect()
}

/// What the servers did at the same index, and what the server did before.
fn of_mark(servers: &Servers, id: u64) -> Vec<Event> {
    let marks: Vec<&Mark> = servers.marks.iter().filter(|mark| mark.id <= id).collect();
    let Some(mark) = marks.last() else {
        return Vec::new();
    };
    let is_own =
        |other: &&&Mark| other.server == mark.server && other.is_applied() == mark.is_applied();
    let own = marks.iter().rev().filter(is_own).take(3);
    let mut told: Vec<&&Mark> = marks
        .iter()
        .filter(|other| other.index == mark.index)
        .chain(own)
        .collect();
    told.sort_by_key(|mark| mark.id);
    told.dedup_by_key(|mark| mark.id);
    let tell = |mark: &&Mark| {
        let what = format!("server {}: {mark}", mark.server);
        Event::new(mark.at, Anchor::Focus(Focus::Mark(mark.id)), what).about(mark.index)
    };
    told.split_off(told.len().saturating_sub(7))
        .into_iter()
        .map(tell)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::MILLISECOND;

    #[test]
    fn no_line_says_that_one_event_is_left_out() {
        for (count, first, out) in [(5, 3, 2), (4, 1, 0)] {
            let event = |at: u32| Event::new(at * MILLISECOND, Anchor::Network, "");
            let (mut events, mut omitted_events) = ((1..=count).map(event).collect(), 0);
            shorten(&mut events, &mut omitted_events, 3);
            assert_eq!((events[0].at, omitted_events), (first * MILLISECOND, out));
        }
    }

    #[test]
    fn a_crash_or_a_partition_matters_until_it_is_over() {
        let mut servers = Servers::default();
        servers.count = 3;
        for (i, j) in [(0, 1), (0, 2), (1, 2)] {
            servers.link(Duration::ZERO, i, j, true);
        }
        (0..3).for_each(|server| servers.live(Duration::ZERO, server, true));
        servers.live(10 * MILLISECOND, 0, false);
        servers.live(20 * MILLISECOND, 0, true);
        for (at, connected) in [(30, false), (40, true), (50, false)] {
            servers.link(at * MILLISECOND, 0, 2, connected);
            servers.link(at * MILLISECOND, 1, 2, connected);
        }
        for (at, is_unreliable) in [(0, false), (60, true), (70, false)] {
            servers.network(at * MILLISECOND, |network| {
                network.is_unreliable = is_unreliable
            });
        }
        let events = general(&servers, &Steps::NONE, |_| true);
        let told: Vec<_> = events
            .iter()
            .map(|event| (event.at.as_millis(), event.until, &*event.description))
            .collect();
        let cut = "server 2 is cut off from the others";
        let expected = [
            (10, 20 * MILLISECOND, "server 0 crashes"),
            (20, 20 * MILLISECOND, "server 0 starts again"),
            (30, 40 * MILLISECOND, cut),
            (40, 40 * MILLISECOND, "all servers reach each other again"),
            (50, Duration::MAX, cut),
            (60, 70 * MILLISECOND, "the network becomes unreliable"),
            (70, 70 * MILLISECOND, "the network becomes reliable"),
        ];
        assert_eq!(told, expected);
        assert_eq!(
            general(&servers, &Steps::NONE, |server| server == 1).len(),
            5,
            "what happens to others does not matter"
        );
    }

    #[test]
    fn a_hang_comes_from_the_first_call_of_the_server_that_does_not_answer() {
        let suspects = || {
            [(5, 0, "second"), (1, 2, "of another"), (3, 0, "first")]
                .map(|(at, server, what)| (at * MILLISECOND, server, what.to_string()))
                .to_vec()
        };
        let cause = |silent| {
            let events = suspected(suspects(), silent);
            events
                .into_iter()
                .filter(|event| event.is_cause)
                .map(|event| event.description)
                .collect::<Vec<_>>()
        };
        assert_eq!(
            [cause(Some(0)), cause(None), cause(Some(1))],
            [["first"], ["of another"], ["of another"]]
        );
    }
}
