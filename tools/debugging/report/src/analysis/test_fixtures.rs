//! What happened to three servers, written as a script, for the tests of the other modules.

use super::raft_rpc::{RaftRpc, RpcKind};
use super::recording::Recording;
use record::{CommandStage, Servers};
use std::str::FromStr;
use std::time::Duration;

pub(crate) const MILLISECOND: Duration = Duration::from_millis(1);

/// Reads a script: its steps stand between semicolons, each behind its time in milliseconds.
///
/// - `20 down 1`, `30 up 1`: server 1 crashes and starts.
/// - `5 start 1 7 x 2`, `9 apply 1 7 x`: server 1 is given command x, which gets index 7 in term 2, and applies it.
/// - `12 0>1 append 3 6/2 [2,3] c5 yes`: server 0 sends server 1 in term 3 entries of these terms, which follow entry 6 of term 2; entries
///   up to 5 are committed. Server 1 accepts them 1 ms later, and 1 ms later the reply is there. `snapshot` ends with entry 6, and `vote`
///   tells of this last entry. `no`: the receiver refuses. `lost`: it accepts, but the reply is lost. `@4`: it is in term 4. `^7`: it has taken
///   the entries up to 7. `=5`: it takes those up to 5 for committed. `+9`: the request arrives after 9 ms. `~9`: the answer takes 9 ms more.
///   `[2:x1]`: the entry's command has the text x1. `[?]`: no name tells its term. `short`: the request
///   holds two numbers.
/// - `500*30+2 0>1 vote 4++ 1/1 no`: 30 such steps, the first at 500 ms and each 2 ms after the one before, in terms 4, 5 and so on. `--`
///   counts down.
pub(crate) fn recording_from_script(script: &str) -> Recording {
    let mut servers = Servers::default();
    servers.count = 3;
    (0..3).for_each(|server| servers.live(Duration::ZERO, server, true));
    let mut exchanges = Vec::new();
    for step in steps(script) {
        let words: Vec<&str> = step.split_whitespace().collect();
        let at = number::<u32>(words[0]) * MILLISECOND;
        match words[1] {
            "up" => servers.live(at, number(words[2]), true),
            "down" => servers.live(at, number(words[2]), false),
            "start" | "apply" => {
                let step = words.get(5).map_or(CommandStage::Applied, |term| {
                    CommandStage::Started(number(term))
                });
                servers.mark(
                    at,
                    number(words[2]),
                    step,
                    number(words[3]),
                    words[4].to_string(),
                );
            }
            ends if ends.contains('>') => exchanges.push(exchange(at, &words[1..])),
            // See the tests of verdicts.
            _ => {}
        }
    }
    exchanges.sort_by_key(|one: &RaftRpc| one.sent);
    Recording::new(servers, exchanges, true)
}

pub(crate) fn number<T: FromStr>(text: &str) -> T {
    text.parse()
        .unwrap_or_else(|_| panic!("{text:?} is no number"))
}

/// The steps of a script, each as often as it says.
pub(crate) fn steps(script: &str) -> impl Iterator<Item = String> {
    script
        .split(';')
        .filter(|step| !step.trim().is_empty())
        .flat_map(repeated)
}

fn repeated(step: &str) -> Vec<String> {
    let Some((begin, rest)) = step.trim().split_once('*') else {
        return vec![step.to_string()];
    };
    let (times, what) = rest.split_once(' ').unwrap();
    let (count, apart) = times.split_once('+').unwrap();
    let one = |i: i64| {
        let counted = [("++", i), ("--", -i)]
            .into_iter()
            .find_map(|(sign, more)| {
                let (before, after) = what.split_once(sign)?;
                let (words, first) = before.rsplit_once(' ')?;
                Some(format!("{words} {}{after}", number::<i64>(first) + more))
            });
        format!(
            "{} {}",
            number::<i64>(begin) + i * number::<i64>(apart),
            counted.as_deref().unwrap_or(what)
        )
    };
    (0..number(count)).map(one).collect()
}

fn exchange(sent: Duration, words: &[&str]) -> RaftRpc {
    let &[ends, kind, term, before, ref rest @ ..] = words else {
        panic!("{words:?}")
    };
    let ((from, to), (index, of_term)) = (
        ends.split_once('>').unwrap(),
        before.split_once('/').unwrap(),
    );
    let some = |text: &str| Some(number::<u64>(text));
    let mut one = RaftRpc {
        from: number(from),
        to: number(to),
        sent,
        has_reply: true,
        life: Some(0),
        kind: match kind {
            "vote" => RpcKind::Vote,
            "append" => RpcKind::Append,
            _ => RpcKind::Snapshot,
        },
        numbers: rest.contains(&"short").then_some(2),
        term: some(term),
        index: some(index),
        // `?`: no name tells it.
        index_term: Some(of_term).filter(|text| *text != "?").map(number),
        entry_count: Some(0),
        commit: Some(0),
        reply_term: some(term),
        is_granted: Some(true),
        ..RaftRpc::default()
    };
    let (mut delay, mut stall) = (0, 0);
    for word in rest {
        match word.split_at(1) {
            ("[", list) => {
                let entry = |entry: &str| {
                    let (term, command) = entry.split_once(':').unwrap_or((entry, ""));
                    (
                        Some(term).filter(|text| *text != "?").map(number),
                        command.to_string(),
                    )
                };
                one.entries = list.trim_end_matches(']').split(',').map(entry).collect();
                one.entry_count = Some(one.entries.len() as u64);
            }
            ("c", index) => one.commit = some(index),
            ("@", term) => one.reply_term = some(term).filter(|term| *term > 0),
            ("^", index) => one.taken = some(index),
            ("=", index) => one.reply_commit = some(index),
            ("+", millis) => delay = number(millis),
            ("~", millis) => stall = number(millis),
            _ if *word == "short" => {}
            _ => (one.has_reply, one.is_granted) = (*word != "lost", Some(*word != "no")),
        }
    }
    let after = |more: u32| Some(sent + (delay + more) * MILLISECOND);
    (one.arrived, one.answered, one.ended) = (after(0), after(stall + 1), after(stall + 2));
    one
}
