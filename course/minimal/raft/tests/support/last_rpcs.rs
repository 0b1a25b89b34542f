//! Records the last RPC of each method to each server, for a failed or stuck test.

use super::harness::elapsed;
use labrpc::{Describers, Failure, Request, Step, hooks::Hooks};
use parking_lot::Mutex;
use std::time::Duration;

const MAX_LINES: usize = 30;
const MAX_COLUMNS: usize = 88;
const LABEL_COLUMNS: usize = 22;
const MAX_VALUE_CHARS: usize = 20;

#[derive(Default)]
pub struct LastRpcs(Mutex<Traffic>);

#[derive(Clone, Default)]
struct Traffic {
    handlers: Vec<(String, Describers)>,
    routes: Vec<Route>,
}

/// The RPCs of one method to one server, with the last one that was sent.
#[derive(Clone, Default)]
struct Route {
    method: String,
    server: String,
    sent: u64,
    answered: u64,
    time: Duration,
    args: Vec<u8>,
    args_type: &'static str,
    reply: Option<Vec<u8>>,
    failure: Option<Failure>,
}

impl Hooks for LastRpcs {
    fn on_register(&self, method: &str, handler: Describers, _path: &'static str) {
        self.0.lock().handlers.push((method.into(), handler));
    }

    /// Returns an ID whose low 16 bits are the route. The rest is the RPC's number on that route.
    fn on_send(&self, request: Request<'_>) -> Option<u64> {
        let (method, server) = (request.svc_meth, request.server.unwrap_or("?"));
        let routes = &mut self.0.lock().routes;
        let is_route = |route: &Route| route.server == server && route.method == method;
        let index = routes.iter().position(is_route).unwrap_or_else(|| {
            let mut route = Route::default();
            (route.method, route.server) = (method.into(), server.into());
            routes.push(route);
            routes.len() - 1
        });
        let route = &mut routes[index];
        route.sent += 1;
        (route.time, route.reply, route.failure) = (elapsed(), None, None);
        (route.args, route.args_type) = (request.args.to_vec(), request.args.type_name());
        Some(route.sent << 16 | index as u64)
    }

    fn on_step(&self, id: u64, step: Step<'_>) {
        let route = &mut self.0.lock().routes[usize::from(id as u16)];
        route.answered += u64::from(matches!(step, Step::Answers(_)));
        match step {
            Step::Answers(reply) if id >> 16 == route.sent => route.reply = Some(reply.to_vec()),
            Step::Fails(failure) if id >> 16 == route.sent => route.failure = Some(failure),
            _ => {}
        }
    }
}

impl LastRpcs {
    /// Describes the RPCs so far. To save lines, it omits the oldest rows of each method.
    pub fn describe(&self) -> String {
        let traffic = self.0.lock().clone();
        let texts = [usize::MAX, 4, 3, 2, 1].map(|max_rows| traffic.describe(max_rows));
        let fits = |text: &String| text.lines().count() <= MAX_LINES;
        texts.into_iter().find(fits).unwrap_or(traffic.describe(0))
    }
}

impl Traffic {
    fn describe(&self, max_rows: usize) -> String {
        let servers = sort_distinct(self.routes.iter().map(|route| &*route.server));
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
        for method in sort_distinct(self.routes.iter().map(|route| &*route.method)) {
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
            routes.sort_by_key(|route| std::cmp::Reverse(route.time));
            for _ in 0..max_rows {
                let Some(&last) = routes.first() else { break };
                let messages = self.describe_messages(last);
                let is_same = |route: &mut &Route| self.describe_messages(route) == messages;
                let same = Vec::from_iter(routes.extract_if(.., is_same));
                let names = sort_distinct(same.iter().map(|route| &*route.server)).join(",");
                let mut times = vec![seconds(same[same.len() - 1].time), seconds(last.time)];
                times.dedup();
                let times = times.join("-");
                text += &wrap(&format!("  to {names} at {times} s: {messages}"));
            }
            if !routes.is_empty() {
                text += &format!("  ({} more left out)\n", routes.len());
            }
        }
        text
    }

    fn describe_messages(&self, route: &Route) -> String {
        // A handler accepts some types besides its own, but only its reply proves that.
        let accepts = |one: &&Describers| one.args_type == route.args_type || route.reply.is_some();
        let handler = self.handlers.iter().rfind(|one| one.0 == route.method);
        let handler = handler.map(|(_, handler)| handler).filter(accepts);
        let args = handler.map(|handler| shorten(handler.args.describe(&route.args)));
        let args = args.unwrap_or(format!("a value of type {}", route.args_type));
        match (handler.zip(route.reply.as_ref()), route.failure) {
            (Some((handler, reply)), _) => args + " -> " + &shorten(handler.reply.describe(reply)),
            (None, Some(failure)) => format!("{args} -> no reply ({failure:?})"),
            (None, None) => format!("{args} -> no reply yet"),
        }
    }
}

/// A `BTreeSet` would do this too, but it takes longer to compile.
fn sort_distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut names = Vec::from_iter(names);
    names.sort_unstable();
    names.dedup();
    names
}

fn seconds(time: Duration) -> String {
    format!("{:.1}", time.as_secs_f64())
}

/// Shortens a message, as in `Args { term: 2, entries: [len 30], data: 512 bytes }`.
fn shorten(text: String) -> String {
    let mut short: Vec<char> = Vec::new();
    // The position of each open bracket or quote, and the commas or characters after it.
    let mut open: Vec<(usize, usize)> = Vec::new();
    let mut chars = text.chars();
    while let Some(next) = chars.next() {
        let depth = open.len();
        let (start, count) = open.last().copied().unwrap_or((short.len(), 0));
        let is_in_string = short.get(start) == Some(&'"');
        let is_long = short.len() - start > MAX_VALUE_CHARS;
        short.push(next);
        short.extend(if next == '\\' { chars.next() } else { None });
        match (next, is_in_string) {
            ('"' | '(' | '[' | '{', false) => open.push((short.len() - 1, 0)),
            ('"', true) | (')' | ']' | '}', false) => open.truncate(depth.saturating_sub(1)),
            (_, true) | (',', false) if depth > 0 => open[depth - 1].1 += 1,
            _ => {}
        }
        if open.len() >= depth || !is_long {
            continue;
        } else if is_in_string && String::from_iter(&short[..start]).ends_with(" bytes ") {
            short.truncate(start - 1);
        } else if is_in_string {
            let middle = start + MAX_VALUE_CHARS / 2..short.len() - MAX_VALUE_CHARS / 2;
            short.splice(middle, "..".chars());
            short.extend(format!(" ({count} chars)").chars());
        } else if next != ')' && !short.ends_with(&[' ', '}']) {
            short.splice(start.., format!("[len {}]", count + 1).chars());
        }
    }
    String::from_iter(short)
}

/// Breaks a line between fields or columns, and ends it.
fn wrap(line: &str) -> String {
    let spaces = line.match_indices(' ').map(|(at, _)| at);
    let breaks = spaces.filter(|at| line[..*at].ends_with([',', '>', '}', ' ']));
    match breaks.take_while(|at| *at <= MAX_COLUMNS).last() {
        Some(at) if line.len() > MAX_COLUMNS && at > LABEL_COLUMNS => {
            let rest = wrap(&format!("     {}", &line[at..]));
            format!("{}\n{rest}", &line[..at])
        }
        _ => format!("{line}\n"),
    }
}
