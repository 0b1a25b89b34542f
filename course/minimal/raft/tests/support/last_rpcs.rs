//! Records the last RPC of each method that each server answered, for a failed or stuck test.

use super::harness::elapsed;
use labgob::{Outline, Scalar, Token};
use labrpc::{Contents, Failure, Observer, Outlines, Request, Step};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

const MAX_LINES: usize = 30;
const MAX_COLUMNS: usize = 88;
const LABEL_COLUMNS: usize = 22;

#[derive(Default)]
pub struct LastRpcs(Mutex<Traffic>);

#[derive(Clone, Default)]
struct Traffic {
    outlines: BTreeMap<String, Outlines>,
    routes: Vec<Route>,
    /// The route and the arguments of each unanswered request, by its ID.
    pending: HashMap<u64, (usize, Vec<u8>)>,
    last_id: u64,
}

/// The RPCs of one method to one server, with the time and the messages of the last answer.
#[derive(Clone, Default)]
struct Route {
    method: String,
    server: String,
    sent: usize,
    answered: usize,
    time: Duration,
    args: Vec<u8>,
    reply: Vec<u8>,
}

impl Observer for LastRpcs {
    fn offers(&self, _: &str, _: Contents) {}

    fn offers_outlines(&self, method: &str, outlines: Outlines) {
        self.0.lock().outlines.insert(method.into(), outlines);
    }

    fn sends(&self, request: Request<'_>) -> u64 {
        let (method, server) = (request.svc_meth, request.server.unwrap_or("?"));
        let args = request.args.to_vec();
        let traffic = &mut *self.0.lock();
        let is_route = |route: &Route| route.server == server && route.method == method;
        let index = traffic.routes.iter().position(is_route).unwrap_or_else(|| {
            let mut route = Route::default();
            (route.method, route.server) = (method.into(), server.into());
            traffic.routes.push(route);
            traffic.routes.len() - 1
        });
        traffic.routes[index].sent += 1;
        traffic.last_id += 1;
        traffic.pending.insert(traffic.last_id, (index, args));
        traffic.last_id
    }

    fn happens(&self, rpc: u64, step: Step<'_>) {
        // After `CutOff`, a handler may still be running.
        if matches!(step, Step::Fails(failure) if failure != Failure::CutOff) {
            self.0.lock().pending.remove(&rpc);
        } else if let Step::Answers(reply) = step
            && let mut traffic = self.0.lock()
            && let Some((index, args)) = traffic.pending.remove(&rpc)
        {
            let route = &mut traffic.routes[index];
            route.answered += 1;
            route.time = elapsed();
            route.args = args;
            reply.clone_into(&mut route.reply);
        }
    }
}

impl LastRpcs {
    /// Describes the RPCs so far. To save lines, it omits repeated field names, and then old rows.
    pub fn describe(&self) -> String {
        labgob::lift_outline_limit();
        let traffic = self.0.lock().clone();
        let mut text = traffic.describe(true, usize::MAX);
        for max_rows in [usize::MAX, 4, 3, 2, 1, 0] {
            if text.lines().count() > MAX_LINES {
                text = traffic.describe(false, max_rows);
            }
        }
        text
    }
}

impl Traffic {
    fn describe(&self, repeats_names: bool, max_rows: usize) -> String {
        let servers = BTreeSet::from_iter(self.routes.iter().map(|route| &*route.server));
        if servers.is_empty() {
            return format!("No RPC was sent in {} s.\n", seconds(elapsed()));
        }
        let width = (MAX_COLUMNS - LABEL_COLUMNS) / servers.len().max(5) - 1;
        let tabulate = |label: &str, cell: &dyn Fn(&str) -> Option<String>| {
            let pad = |server| format!(" {:>width$}", cell(server).unwrap_or("-".into()));
            let cells: String = servers.iter().copied().map(pad).collect();
            wrap(&format!("{label:LABEL_COLUMNS$}{cells}"))
        };
        let mut text = format!("RPCs answered/sent in {} s, and ", seconds(elapsed()));
        text += "the last request -> reply of each server:\n";
        text += &tabulate("", &|server| Some(format!("server {server}")));
        let mut tasks = labrpc::running();
        tasks.retain(|task| task.elapsed.as_secs() >= 1);
        for method in BTreeSet::from_iter(self.routes.iter().map(|route| &*route.method)) {
            let mut routes = Vec::from_iter(self.routes.iter().filter(|r| r.method == method));
            text += &tabulate(method, &|server| {
                let route = routes.iter().find(|route| route.server == server)?;
                Some(format!("{}/{}", route.answered, route.sent))
            });
            let slow_handlers = |server: &str| {
                let (server, svc_meth) = (server.into(), method.into());
                let name = labrpc::TaskName::Handler { server, svc_meth };
                let times = tasks.iter().filter(|t| t.name == name).map(|t| t.elapsed);
                let count = times.clone().count();
                Some(format!("{count} ({} s)", times.max()?.as_secs()))
            };
            if servers.iter().any(|server| slow_handlers(server).is_some()) {
                text += &tabulate("  still running (for)", &slow_handlers);
            }

            // Servers with the same messages share a row. The newest row comes first.
            routes.retain(|route| route.answered > 0);
            routes.sort_by_key(|route| std::cmp::Reverse(route.time));
            for row in 0..max_rows {
                let Some(&last) = routes.first() else { break };
                let is_same = |r: &mut &Route| r.args == last.args && r.reply == last.reply;
                let same = Vec::from_iter(routes.extract_if(.., is_same));
                let names = BTreeSet::from_iter(same.iter().map(|route| &*route.server));
                let names = Vec::from_iter(names).join(",");
                let mut times = [same[same.len() - 1], last]
                    .map(|r| seconds(r.time))
                    .to_vec();
                times.dedup();
                let format = |outline| format_message(&outline, repeats_names || row == 0);
                let args = format((self.outlines[method].args)(&last.args));
                let reply = format((self.outlines[method].reply)(&last.reply));
                let times = times.join("-");
                text += &wrap(&format!("  to {names} at {times} s: {args} -> {reply}"));
            }
            if !routes.is_empty() {
                text += "  (older rows are left out)\n";
            }
        }
        text
    }
}

fn seconds(time: Duration) -> String {
    format!("{:.1}", time.as_secs_f64())
}

/// Formats a message as in `{term: 2, entries: [len 3]}`.
fn format_message(outline: &Outline, has_names: bool) -> String {
    let mut text = String::new();
    for (i, token) in outline.tokens.iter().enumerate() {
        text += &match *token {
            Token::Enter(name) => {
                let is_first = i == 0 || outline.tokens[i - 1] != Token::Leave;
                let label = name.filter(|_| has_names).map(|name| format!("{name}: "));
                String::from(if is_first { "{" } else { ", " }) + &label.unwrap_or_default()
            }
            Token::Leave if matches!(outline.tokens.get(i + 1), Some(Token::Enter(_))) => continue,
            Token::Leave => "}".into(),
            Token::Variant(name) => name.into(),
            Token::None => "None".into(),
            Token::Scalar(index) => match &outline.fields[index].value {
                Scalar::Bool(value) => value.to_string(),
                Scalar::Number(value) => shorten(value.cast_signed().to_string()),
                Scalar::Text(value) => shorten(format!("\"{}\"", value.escape_default())),
                Scalar::Bytes(bytes) => format!("[{} bytes]", bytes.len()),
                Scalar::Length(count) => format!("[len {count}]"),
            },
        };
    }
    text
}

fn shorten(mut ascii: String) -> String {
    const KEPT_AT_EACH_END: usize = 8;
    if ascii.len() > 2 * KEPT_AT_EACH_END + 2 {
        ascii.replace_range(KEPT_AT_EACH_END..ascii.len() - KEPT_AT_EACH_END, "..");
    }
    ascii
}

/// Breaks a line between fields or columns, and ends it.
fn wrap(line: &str) -> String {
    let spaces = line.match_indices(' ').map(|(at, _)| at);
    let breaks = spaces.filter(|at| line[..*at].ends_with([',', '>', '}', ' ']));
    match breaks.take_while(|at| *at <= MAX_COLUMNS).last() {
        Some(at) if line.len() > MAX_COLUMNS && at > LABEL_COLUMNS => {
            format!(
                "{}\n{}",
                &line[..at],
                wrap(&format!("     {}", &line[at..]))
            )
        }
        _ => format!("{line}\n"),
    }
}
