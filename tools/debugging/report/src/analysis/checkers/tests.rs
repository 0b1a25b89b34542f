//! For each judge: what it says of a mistake, and that it says nothing of what a right solution may do.

use super::*;
use crate::analysis::client_requests::Request;
use crate::analysis::recording::Recording;
use crate::analysis::test_fixtures::{MILLISECOND, number, recording_from_script, steps};
use labgob::Scalar;
use record::{Call, OpKind, Seen, Test};
use std::collections::BTreeSet;
use std::time::Duration;

/// What clients did, and what the failure is about.
#[derive(Default)]
struct Clients {
    operations: Vec<Seen>,
    requests: Vec<Request>,
    sought: String,
    is_repeated: bool,
}

/// Reads those steps of a script that [`recording_from_script`] passes over.
///
/// - `10 append x1 19`, `20 put x2 -`, `30 get x2 39`: client 0 calls this for key k. The call returns at 19 ms (`-`: never); the get finds x2.
/// - `12 ask 1 5 yes`: for its last call, the client sends server 1 a request with the number 5, and is told 2 ms later that the call is done.
///   `no`: it gets no reply; with `+9`, the request arrives after 9 ms. `refused`: it is told that it must ask another server. `unclear`: nobody
///   knows what the reply says.
/// - `39 found x1 twice`: the failure is about x1, which was read more often than written. Without `twice`: it was not read.
fn clients(script: &str) -> Clients {
    let mut all = Clients::default();
    for step in steps(script) {
        let words: Vec<&str> = step.split_whitespace().collect();
        let at = number::<u32>(words[0]) * MILLISECOND;
        let (key, value) = ("k".to_string(), words[2].to_string());
        let (what, result) = match words[1] {
            "append" => (OpKind::Append(key, value), String::new()),
            "put" => (OpKind::Put(key, value), String::new()),
            "get" => (OpKind::Get(key), format!("→ {value:?}")),
            "ask" => {
                let (has_reply, seq) = (words[4] != "no", number(words[3]));
                all.requests.push(Request {
                    number: 0,
                    client: "client 0".to_string(),
                    operation: all.operations.len() - 1,
                    server: words[2].parse().ok(),
                    sent: at,
                    arrived: Some(at + words.get(5).map_or(0, |late| number(late)) * MILLISECOND),
                    answered: has_reply.then_some(at + 2 * MILLISECOND),
                    ended: Some(at + 2 * MILLISECOND),
                    has_reply,
                    is_done: ["refused", "yes"]
                        .iter()
                        .position(|said| *said == words[4])
                        .map(|said| said > 0),
                    is_sure: true,
                    marks: Some(vec![
                        ("client", Scalar::Number(7)),
                        ("seq", Scalar::Number(seq)),
                    ]),
                });
                continue;
            }
            "found" => {
                (all.sought, all.is_repeated) = (value, words.len() > 3);
                continue;
            }
            _ => continue,
        };
        let (id, call) = (
            all.operations.len() as u64,
            Call {
                who: "client 0".to_string(),
                what,
                at,
            },
        );
        let ret = words[3]
            .parse::<u32>()
            .ok()
            .map(|end| (result, end * MILLISECOND));
        all.operations.push(Seen { id, call, ret });
    }
    all.requests.sort_by_key(|request| request.sent);
    all
}

impl Clients {
    /// Whether an operation may have failed the test: not if its result has what others lack.
    fn is_wrong(&self, seen: &Seen) -> bool {
        let is_found = |(result, _): &(String, Duration)| result.contains(&self.sought);
        self.sought.is_empty() || self.is_repeated || !seen.ret.as_ref().is_some_and(is_found)
    }
}

/// What a judge says of a script.
fn judge(judge: impl Fn(&Evidence<'_, '_>) -> Option<Verdict>, script: &str) -> String {
    let clients = clients(script);
    let end = if clients.operations.is_empty() {
        1000 * MILLISECOND
    } else {
        30_000 * MILLISECOND
    };
    let refused = clients
        .operations
        .iter()
        .filter(|seen| clients.is_wrong(seen))
        .map(|seen| seen.id)
        .collect();
    let about = (0..clients.operations.len()).collect();
    let Clients {
        operations,
        requests,
        sought,
        is_repeated,
    } = clients;
    let test = Test {
        sought,
        is_repeated,
        ..Test::default()
    };
    let trace = Recording {
        operations,
        requests,
        test,
        end,
        ..recording_from_script(script)
    };
    let case = Analysis {
        about,
        refused,
        ..Analysis::new(&trace)
    };
    judge(&Evidence::of(&case)).map_or(String::new(), |verdict| verdict.why)
}

#[test]
fn mistakes_are_found_and_nothing_else() {
    let judges = [RULES, DOUBTS, CLERKS, SLOW].concat();
    let cases = include_str!("cases.txt").replace(";\n", "; ");
    let (mut one, mut tried, mut wrong) = (None, BTreeSet::new(), Vec::new());
    for line in cases
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let Some((script, part)) = line.split_once(" ->") else {
            one = judges.iter().find(|(name, _)| *name == line);
            continue;
        };
        let (name, one) = one.unwrap_or_else(|| panic!("no judge is named above {line}"));
        tried.insert(name);
        let (why, part) = (judge(*one, script), part.trim());
        if !why.contains(part) || why.is_empty() != part.is_empty() {
            wrong.push(format!("{name}: {line}\n{why}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    assert_eq!(
        tried.len(),
        judges.len(),
        "each judge has scripts: {tried:?}"
    );
}

#[test]
fn the_page_lists_all_mistakes() {
    let page = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../docs/reading-failures.md"
    );
    let page = std::fs::read_to_string(page).unwrap();
    let missing: Vec<_> = MISTAKES
        .iter()
        .map(|told| format!("-{told}"))
        .filter(|line| !page.contains(line))
        .collect();
    assert!(
        missing.is_empty(),
        "docs/reading-failures.md lacks these lines:\n{}",
        missing.join("\n")
    );
}

#[test]
fn what_is_slow_explains_no_panic_of_a_server() {
    let script = "0 put x 9; 5 start 0 2 x 1; 90 apply 1 1 x";
    let judged = |is_servers| judge(|case| Some(of(case, is_servers)?.1), script);
    let why = judged(false);
    assert!(why.contains("returns index 2"), "{why}");
    assert_eq!(judged(true), "");
}
