//! What clients do wrong, and what servers do wrong with their requests.

use super::diagnosis::{MANY, Verdict, mistake};
use crate::analysis::client_requests::{Marks, Request, final_request};
use crate::analysis::event::{Anchor, Event, s};
use crate::analysis::inference::{Analysis, Told};
use crate::analysis::operation::Handling;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::roles::RoleChange;
use labgob::Scalar;
use record::{Call, Focus, OpKind, Seen};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

/// What tells a server which write a request is for.
struct Numbers {
    /// For each write, by its place in the list of all operations: what is the same in all requests for it.
    of_writes: BTreeMap<usize, Marks>,
    /// The names of the fields in which two writes of a client differ.
    tell: BTreeSet<&'static str>,
}

impl Numbers {
    fn of(case: &Analysis<'_>) -> Numbers {
        let mut of_writes: BTreeMap<usize, Marks> = BTreeMap::new();
        let mut last: HashMap<(&str, &str), (usize, &Scalar)> = HashMap::new();
        let mut tell = BTreeSet::new();
        for request in case.requests.iter().filter(|request| request.is_sure) {
            let Some(marks) = &request.marks else {
                continue;
            };
            let own = of_writes
                .entry(request.operation)
                .or_insert_with(|| marks.clone());
            own.retain(|mark| marks.contains(mark));
            for (name, value) in marks {
                let before = last.insert((&request.client, name), (request.operation, value));
                let differs =
                    before.is_some_and(|(i, before)| i != request.operation && before != value);
                tell.extend(differs.then_some(*name));
            }
        }
        Numbers { of_writes, tell }
    }

    /// Whether a field tells a client's writes from each other.
    fn tells(&self, name: &str) -> bool {
        let has = |word: &str| name.to_lowercase().contains(word);
        self.tell.contains(name)
            || has("seq")
            || has("serial")
            || has("req") && (has("id") || has("num"))
    }
}

/// What a client does with an operation.
fn of_client(at: Duration, Seen { id, call, .. }: &Seen, what: &str) -> Event {
    Event::new(
        at,
        Anchor::Focus(Focus::Operation(*id)),
        format!("{} {what}", call.who),
    )
}

/// A server's answer to a request.
fn answers(handling: &Handling, call: &Call) -> Event {
    let what = format!(
        "server {} answers {} of {}",
        handling.server, call.what, call.who
    );
    Event::new(handling.answered, Anchor::Message(handling.server), what)
}

/// Numbers in words.
fn list(marks: &Marks) -> String {
    let numbers = marks.iter().map(|(name, value)| match value {
        Scalar::Number(number) => format!("{name} {number}"),
        Scalar::Text(text) => format!("{name} {text:?}"),
        other => format!("{name} {other:?}"),
    });
    numbers.collect::<Vec<_>>().join(", ")
}

pub(super) fn numbers_collide(case: &Analysis<'_>) -> Option<Verdict> {
    let numbers = Numbers::of(case);
    let mut known: HashMap<String, usize> = HashMap::new();
    // A clerk that numbers no requests may be right.
    let numbered = numbers
        .of_writes
        .iter()
        .filter(|(_, marks)| marks.iter().any(|mark| numbers.tells(mark.0)));
    numbered.into_iter().find_map(|(i, marks)| {
        let first = *known.entry(format!("{marks:?}")).or_insert(*i);
        let write = &case.operations[*i];
        let call = &write.call;
        let written = call.what.written()?;
        // It is lost if the test has missed it, or if it was acknowledged, and no server has had it in its log.
        let is_missed = !case.test.is_repeated && !case.test.sought.is_empty() && written == case.test.sought;
        let is_in_no_log = || {
            let holders = case.whole().and_then(|_| case.holders(written, write.ret.as_ref()?.1));
            holders.is_some_and(|holders| holders.is_empty())
        };
        if first == *i || !is_missed && !is_in_no_log() {
            return None;
        }
        let before = &case.operations[first].call;
        let sent = |i: usize| {
            case.requests.iter().find(|request| request.operation == i).map(|request| request.sent)
        };
        mistake(
            of_client(sent(*i)?, write, &format!("sends {} with the numbers of {}", call.what, before.what)),
            &format!(", which {} sent at {}: {}", before.who, s(sent(first)?), list(marks)),
            "A server takes a request with known numbers for a repetition, and does not execute it.",
            [],
        )
    })
}

pub(super) fn returns_without_reply(case: &Analysis<'_>) -> Option<Verdict> {
    case.tried(|_| true).find_map(|(seen, requests)| {
        let end = seen.ret.as_ref()?.1;
        let count = requests.len();
        if count == 0 || final_request(&requests, end).is_some() {
            return None;
        }
        let is_refused = |request: &&&Request| request.has_reply && request.ended <= Some(end);
        let refusals = requests.iter().filter(is_refused).count();
        mistake(
            of_client(end, seen, &format!("returns too early from {}", seen.call.what)),
            &format!(
                ": of its {count} requests, {refusals} were refused, and the others not answered by then"
            ),
            "A clerk goes on until a server says that its own request is done.",
            [],
        )
    })
}

pub(super) fn answers_alone(case: &Analysis<'_>) -> Option<Verdict> {
    case.whole()?;
    case.writes().find_map(|(Seen { call, ret, .. }, requests)| {
        let answer = final_request(&requests, ret.as_ref()?.1).filter(|answer| answer.is_done == Some(true))?;
        let handling = Handling::of(answer)?;
        let Handling { server, answered, .. } = handling;
        // The server itself may have it, and have told nobody.
        let mut holders = case.holders(call.what.written()?, answered)?;
        holders.insert(server);
        let (count, have) = (case.servers.count, holders.len());
        if 2 * have > count {
            return None;
        }
        mistake(
            answers(&handling, call),
            &format!("{}, although at most {have} of the {count} servers had it in their logs by then", handling.as_role(case.role_changes())),
            "A server answers a write only once it has executed this very write, and executes it only once a majority has it.",
            [],
        )
    })
}

pub(super) fn executes_twice(case: &Analysis<'_>) -> Option<Verdict> {
    let twice = if case.test.is_repeated {
        case.sought()
    } else {
        case.read_twice().or_else(|| case.put_again())
    };
    let (write, requests) = twice?;
    let what = &write.call.what;
    let came = requests.iter().filter(|request| request.is_sure);
    let mut came: Vec<(&Request, usize, Duration)> = came
        .filter_map(|request| Some((*request, request.server?, request.arrived?)))
        .collect();
    // A client may have given up on a request that arrives last.
    came.sort_by_key(|(_, _, at)| *at);
    let (&(last, server, again), before @ [_, ..]) = came.split_last()? else {
        return None;
    };
    let numbers = Numbers::of(case);
    let same = numbers.of_writes.get(&last.operation)?;
    if !same.iter().any(|(name, _)| numbers.tells(name)) {
        let (changed, _) = last
            .marks
            .iter()
            .flatten()
            .find(|(name, _)| numbers.tells(name))?;
        // If no client has two writes, another field may be the number.
        if numbers.tell.is_empty() && same.len() > 1 {
            return None;
        }
        let marks = came
            .iter()
            .flat_map(|(request, ..)| request.marks.iter().flatten());
        let mut sent: Marks = marks.filter(|(name, _)| name == changed).cloned().collect();
        sent.dedup();
        sent.truncate(5);
        return mistake(
            of_client(
                came[0].0.sent.max(came[1].0.sent),
                write,
                &format!("sends {what} again with another {changed}"),
            ),
            &format!(": its requests had {}", list(&sent)),
            "A server takes requests with different numbers for different requests, and executes each.",
            [],
        );
    }
    // Who shares a name with another client may have made the server forget the number.
    let name: Marks = same
        .iter()
        .filter(|(name, _)| !numbers.tells(name))
        .cloned()
        .collect();
    let is_shared = |(i, marks): (&usize, &Marks)| {
        case.operations[*i].call.who != write.call.who
            && name.iter().all(|mark| marks.contains(mark))
    };
    if !name.is_empty() && numbers.of_writes.iter().any(is_shared) {
        return None;
    }
    let before = before
        .iter()
        .take(3)
        .map(|(_, server, at)| format!("server {server} at {}", s(*at)));
    let restart = case.restart(server, requests[0].sent, case.end);
    let restart = restart.map(|at| format!("; server {server} restarted at {}", s(at)));
    let snapshot = case
        .snapshot(server, case.end)
        .and_then(|one| Some((one.from, one.index?, s(one.answered?))));
    let snapshot = snapshot.map(|(from, index, at)| {
        format!(
            "; server {server} installed a snapshot of server {from} up to index {index} at {at}"
        )
    });
    mistake(
        Event::new(
            again,
            Anchor::Focus(Focus::Operation(write.id)),
            format!("{what} of {} reaches server {server}", write.call.who),
        ),
        &format!(
            ", and is executed twice, although its {} requests had the same numbers ({}): before, it had reached {}{}{}",
            requests.len(),
            list(same),
            before.collect::<Vec<_>>().join(", "),
            restart.unwrap_or_default(),
            snapshot.unwrap_or_default()
        ),
        "A server remembers the number of the last request that it has executed for each client, also after a restart or a snapshot, and executes \
         none twice.",
        [],
    )
}

pub(super) fn reads_without_write(case: &Analysis<'_>) -> Option<Verdict> {
    case.whole()?;
    let has_sought = |seen: &Seen| {
        seen.ret
            .as_ref()
            .is_some_and(|(result, _)| result.contains(&case.test.sought))
    };
    let is_wrong =
        |seen: &Seen| matches!(seen.call.what, OpKind::Get(_)) && case.refused.contains(&seen.id);
    case.tried(is_wrong).find_map(|(read, requests)| {
        let Seen { call, ret, .. } = read;
        let answer = final_request(&requests, ret.as_ref()?.1).filter(|answer| answer.is_done == Some(true))?;
        let handling = Handling::of(answer)?;
        let Handling { server, arrived, answered } = handling;
        let answers = answers(&handling, call);
        // The last writes that were acknowledged before, and their indexes.
        let is_before = |one: &Seen| one.call.what.key() == call.what.key() && one.ends_before(call.at);
        let writes: Vec<&Seen> = case.writes().map(|(one, _)| one).filter(|one| is_before(one)).collect();
        // A leader can learn while the get waits what is committed. Another server cannot know what it does not know yet.
        let roles = || case.role_changes().iter().filter(|known| known.server == server && known.at <= answered);
        let has_led = roles().rfind(|known| known.at <= arrived).is_some_and(RoleChange::is_leader)
            || roles().any(|known| known.at > arrived && known.is_leader());
        let by = if has_led { answered } else { arrived };
        let is_unknown = |(_, index): &(&Seen, u64)| !case.may_know_committed(server, *index, by);
        if let Some((write, _)) = writes.iter().rev().take(5).filter_map(|one| Some((*one, case.committed(one)?))).find(is_unknown) {
            let details = format!(
                " without {} of {}, which was acknowledged at {}, and which it did not know to be committed{}",
                write.call.what,
                write.call.who,
                s(write.ret.as_ref()?.1),
                handling.as_role(case.role_changes())
            );
            let rule = "A get returns what was acknowledged before it was called: the server puts the get into the log too, or asks a majority \
                        whether it still leads.";
            return mistake(answers, &details, rule, []);
        }
        let is_sought = |one: &&&Seen| one.call.what.written() == Some(&*case.test.sought);
        let write = writes.iter().rfind(is_sought).filter(|_| !case.test.is_repeated && !has_sought(read))?;
        let index = case.committed(write)?;
        let (what, knew) = (&write.call.what, |by: Duration| case.may_know_committed(server, index, by));
        let snapshot = case.snapshot(server, answered).filter(|one| one.index >= Some(index) && !knew(one.sent));
        if let Some(one) = snapshot {
            // If no get has the write, servers may have taken it for a repetition.
            if !case.operations.iter().any(has_sought) {
                return None;
            }
            let (from, last) = (one.from, one.index?);
            return mistake(
                one.reply(format!("server {server} installs a snapshot of server {from} up to index {last}")).about(index),
                &format!(", and lacks {what} of {} afterwards, which is entry {index}", write.call.who),
                "A snapshot holds what all entries up to its end have done, and a server that installs it has all this, also after a restart.",
                [],
            );
        }
        if knew(arrived) {
            return None;
        }
        mistake(
            answers.about(index),
            &format!(" without {what} of {}, which is entry {index}; it heard only after {} that this is committed", write.call.who, s(arrived)),
            "The server has read the value when the get came, and not when it executed the get's own entry; or it has not executed this write.",
            [],
        )
    })
}

pub(super) fn stays_with_others(case: &Analysis<'_>) -> Option<Verdict> {
    case.whole()?;
    let leader = case
        .role_changes()
        .iter()
        .filter(|known| known.is_leader())
        .max_by_key(|known| known.term)?;
    let lives = &case.lives;
    let leads_on = lives.at(leader.server, leader.at) == lives.at(leader.server, case.end);
    case.tried(|seen| seen.ret.is_none() && leads_on)
        .find_map(|(seen, requests)| {
            let is_before = |request: &&Request| {
                request.sent < leader.at || request.server == Some(leader.server)
            };
            let before = requests.iter().rposition(is_before);
            let requests = &requests[before.map_or(0, |last| last + 1)..];
            let (first, count) = (requests.first()?, requests.len());
            let asked: BTreeSet<usize> = requests
                .iter()
                .map(|request| request.server)
                .collect::<Option<_>>()?;
            // A clerk may choose the next server at random.
            if count < MANY * asked.len() || !case.is_stuck(&seen.call, first.sent) {
                return None;
            }
            let replies = requests.iter().filter(|request| request.has_reply).count();
            let asked: Vec<String> = asked
                .iter()
                .map(|server| format!("server {server}"))
                .collect();
            let what = format!(
                "begins to send {} to {} alone",
                seen.call.what,
                asked.join(" and ")
            );
            let since = format!("server {} leads since {}", leader.server, s(leader.at));
            mistake(
                of_client(first.sent, seen, &what),
                &format!(": it has done so {count} times, and got {replies} replies; {since}"),
                "A clerk tries the next server when one does not answer, or does not lead.",
                [],
            )
        })
}

pub(super) fn waits_for_ever(case: &Analysis<'_>) -> Option<Verdict> {
    let (exchanges, lives) = (case.whole()?, &case.lives);
    case.tried(|seen| seen.ret.is_none()).find_map(|(Seen { call, .. }, requests)| {
        let last = requests.last()?;
        let (server, arrived) = (last.server?, last.arrived.filter(|_| last.answered.is_none())?);
        let end = |log: &Told<'_>| log.iter().next_back().map_or(0, |(last, _)| *last);
        let logs = || case.logs.iter();
        // The request's entry may be one of several that it has sent nobody.
        let own = logs().filter(|((_, leader), _)| *leader == server).map(|(_, log)| end(log)).max().unwrap_or(0) + MANY as u64;
        let is_over = |one: &&RaftRpc| {
            // A leader commits nothing before it has an entry of its own term.
            let log = logs().find(|(leader, _)| Some(leader.0) == one.term && leader.1 == one.from);
            let log = log.filter(|(leader, log)| log.iter().any(|(_, (of, _))| *of == leader.0));
            let all = log.map_or(0, |(_, log)| end(log));
            let follows = one.to == server && one.kind == RpcKind::Append && one.is_accepted() && one.arrived >= Some(arrived);
            follows && one.commit.is_some_and(|commit| commit >= all.min(own))
        };
        let follows = exchanges.iter().find(is_over).map(|one| {
            one.reply(format!("server {server} follows leader {} of term {}", one.from, one.term.unwrap_or(0)))
        });
        // A leader tells that all is committed which it has sent. Long after the request has come, it has sent its entry too.
        let sent = || exchanges.iter().filter(|one| one.from == server && one.is_from_leader());
        let led = sent().rfind(|one| one.sent <= arrived).map(|one| one.term);
        let all = sent().filter(|one| one.sent <= arrived + LONG).map(|one| one.last_index().unwrap_or(u64::MAX)).max();
        let is_done = |one: &&RaftRpc| one.sent > arrived + LONG && Some(one.term) == led && one.commit >= all;
        let leads = || Some(sent().find(is_done)?.request(format!("leader {server} knows that entry {} and all before it are committed", all?)));
        let cause = follows.or_else(leads)?;
        if lives.at(server, arrived) != lives.at(server, case.end) || !case.is_stuck(call, cause.at) {
            return None;
        }
        let details = format!(", and does not answer {} of {} even then, which has waited there since {}", call.what, call.who, s(arrived));
        let rule = "Raft sends its service each committed entry, in order. A handler waits until its own entry is executed, also as a repetition. It gives \
                    up when its server no longer leads, or when another command stands at its index.";
        mistake(cause, &details, rule, [])
    })
}

/// After this time, a leader has sent the entry of each request that came before.
const LONG: Duration = Duration::from_secs(10);

/// How long an operation must have waited in vain: the hunt gives it five seconds.
const IN_VAIN: Duration = Duration::from_secs(4);

impl Analysis<'_> {
    /// Whether an operation has waited in vain since then, and for most of its time: a handler may give up after some seconds.
    fn is_stuck(&self, call: &Call, since: Duration) -> bool {
        let time = self.end.saturating_sub(since);
        time >= IN_VAIN && 2 * time >= self.end.saturating_sub(call.at)
    }

    /// The servers that may have had a write in their logs by then. None: the messages do not show what is written.
    fn holders(&self, written: &str, then: Duration) -> Option<BTreeSet<usize>> {
        let shows = |one: &RaftRpc| {
            one.entries
                .iter()
                .any(|(_, command)| command.contains(written))
        };
        let is_shown = |write: &Seen| {
            write
                .call
                .what
                .written()
                .is_some_and(|text| self.places(text).next().is_some())
        };
        // If no message shows this write, other writes tell whether messages show any.
        if written.is_empty()
            || !self
                .operations
                .iter()
                .filter(|seen| seen.ret.is_some())
                .take(20)
                .any(is_shown)
        {
            return None;
        }
        let mut holders = BTreeSet::new();
        for one in self.rpcs.iter().take_while(|one| one.sent <= then) {
            let may_hold = match one.kind {
                // Of long appends, only the first entries are known.
                RpcKind::Append => {
                    let is_whole = one.entry_count == Some(one.entries.len() as u64);
                    !is_whole || one.entries.iter().any(|(_, text)| text.is_empty()) || shows(one)
                }
                // The sender has it from a log.
                RpcKind::Snapshot => holders.contains(&one.from),
                RpcKind::Vote | RpcKind::PreVote => false,
                RpcKind::Unknown => true,
            };
            if may_hold {
                let has = one.arrived.is_some_and(|arrived| arrived <= then)
                    && one.is_granted != Some(false);
                holders.extend(
                    [Some(one.from), has.then_some(one.to)]
                        .into_iter()
                        .flatten(),
                );
            }
        }
        Some(holders)
    }

    /// The last snapshot of another server that a server has installed before a time.
    fn snapshot(&self, server: usize, before: Duration) -> Option<&RaftRpc> {
        let snapshots = self
            .rpcs
            .iter()
            .filter(|one| one.kind == RpcKind::Snapshot && one.to == server);
        snapshots
            .filter(|one| one.answered.is_some_and(|at| at <= before))
            .max_by_key(|one| one.answered)
    }

    /// The index at which a write is committed. None: it is not known, or other writes may have the same text.
    fn committed(&self, write: &Seen) -> Option<u64> {
        let (call, written) = (
            &write.call,
            write
                .call
                .what
                .written()
                .filter(|_| self.is_unlike_others(write))?,
        );
        let before = self
            .places(written)
            .filter(|(one, _)| one.sent < call.at)
            .map(|(_, index)| index)
            .max();
        let is_committed = |one: &RaftRpc, index: u64| {
            let exchanges = self.rpcs.iter().filter(|one| one.is_from_leader());
            let own = || {
                exchanges
                    .clone()
                    .filter(|other| (other.from, other.term) == (one.from, one.term))
            };
            let have = own()
                .filter(|other| other.confirmed() >= Some(index))
                .map(|other| other.to);
            let is_held = 2 * (have.collect::<BTreeSet<usize>>().len() + 1) > self.servers.count;
            is_held && self.term_of(one, index) == one.term
                || own().any(|other| other.commit >= Some(index))
        };
        let new = self
            .places(written)
            .filter(|(_, index)| Some(*index) > before);
        new.filter(|(one, index)| is_committed(one, *index))
            .map(|(_, index)| index)
            .min()
    }

    /// The last write of the value that the failure is about, with its requests.
    fn sought(&self) -> Option<(&Seen, Vec<&Request>)> {
        let is_sought = |seen: &Seen| {
            !self.test.sought.is_empty() && seen.call.what.written() == Some(&*self.test.sought)
        };
        self.tried(is_sought).last()
    }

    /// A write whose value a wrong get has returned twice, with its requests. No other write has a value with the same text in it.
    fn read_twice(&self) -> Option<(&Seen, Vec<&Request>)> {
        let wrong = self
            .operations
            .iter()
            .filter(|seen| self.refused.contains(&seen.id));
        let results: Vec<&str> = wrong
            .filter_map(|seen| Some(&*seen.ret.as_ref()?.0))
            .collect();
        self.writes().find(|(seen, _)| {
            let value = seen.call.what.written().unwrap_or_default();
            self.is_unlike_others(seen)
                && results
                    .iter()
                    .any(|result| result.matches(value).count() > 1)
        })
    }

    /// Whether no other operation has the text of a write, except for those that had ended before it.
    fn is_unlike_others(&self, write: &Seen) -> bool {
        let written = write.call.what.written().unwrap_or_default();
        let is_like = |other: &Seen| {
            let mut texts = other
                .call
                .what
                .key()
                .into_iter()
                .chain(other.call.what.written());
            other.id != write.id
                && !other.ends_before(write.call.at)
                && texts.any(|text| text.contains(written))
        };
        !written.is_empty() && !self.operations.iter().any(is_like)
    }

    /// A put whose value a wrong get returns, although another put came between the two: the log has the first one again behind it.
    fn put_again(&self) -> Option<(&Seen, Vec<&Request>)> {
        let puts = || {
            self.writes()
                .filter(|(seen, _)| matches!(seen.call.what, OpKind::Put(..)))
        };
        let last = |put: &Seen| {
            self.places(put.call.what.written()?)
                .map(|(_, index)| index)
                .max()
        };
        self.tried(|seen| self.refused.contains(&seen.id))
            .find_map(|(get, requests)| {
                let (result, end) = get.ret.as_ref()?;
                let Handling {
                    server, answered, ..
                } = Handling::of(final_request(&requests, *end)?)?;
                let value = result.split('"').nth(1)?;
                let is_own = |put: &Seen| {
                    put.call.what.key() == get.call.what.key() && put.ends_before(get.call.at)
                };
                puts().find(|(put, _)| {
                    let written = put.call.what.written().unwrap_or_default();
                    let is_again = |other: &Seen| {
                        is_own(other)
                            && put.ends_before(other.call.at)
                            && last(other).is_some_and(|index| Some(index) < last(put))
                    };
                    is_own(put)
                        && value.starts_with(written)
                        && self.is_unlike_others(put)
                        && puts().any(|(other, _)| is_again(other))
                        && last(put)
                            .is_some_and(|index| self.knows_committed(server, index, answered))
                })
            })
    }

    /// The appends that show a write, and its index there.
    fn places(&self, written: &str) -> impl Iterator<Item = (&RaftRpc, u64)> {
        self.rpcs.iter().filter_map(move |one| {
            let place = one
                .entries
                .iter()
                .position(|(_, command)| command.contains(written))? as u64;
            Some((one, one.index? + 1 + place))
        })
    }

    /// The writes that the failure is about, each with its requests.
    fn writes(&self) -> impl Iterator<Item = (&Seen, Vec<&Request>)> {
        self.tried(|seen| seen.call.what.written().is_some())
    }

    /// Those of the operations that the failure is about, each with its requests.
    fn tried(
        &self,
        is_one: impl Fn(&Seen) -> bool,
    ) -> impl Iterator<Item = (&Seen, Vec<&Request>)> {
        let ones = self.about.iter().filter(|i| is_one(&self.operations[**i]));
        let mut own: BTreeMap<usize, Vec<&Request>> = ones.map(|i| (*i, Vec::new())).collect();
        for request in &self.requests {
            own.entry(request.operation)
                .and_modify(|requests| requests.push(request));
        }
        own.into_iter()
            .map(|(i, requests)| (&self.operations[i], requests))
    }
}
