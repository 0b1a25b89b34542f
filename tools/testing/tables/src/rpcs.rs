//! The number of RPCs of each method to each server, and the last one of them.

use crate::text::{seconds, shorten, wrap};
use labrpc::{Describers, Failure, Request, Step};
use std::time::Duration;

const MAX_LINES: usize = 30;
const LABEL_COLUMNS: usize = 22;
const MAX_CELL_COLUMNS: usize = 11;

/// Only the start of a longer message is kept, so that a large snapshot is not copied.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

/// A request is recent for this long. If its handler runs for longer, it is slow.
const RECENT_TIME: Duration = Duration::from_secs(1);

/// A ticket has the position of its RPC's route in this many low bits, and the RPC's ID above them.
const ROUTE_BITS: u32 = u16::BITS;

/// A row for each method, with a column for each server. labrpc's hooks fill it.
#[derive(Clone, Default)]
pub struct RpcTable {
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
    /// The ticket and the start of each handler that has not returned, oldest first.
    running: Vec<(u64, Duration)>,
    ticket: u64,
    time: Duration,
    args: Vec<u8>,
    args_type: &'static str,
    reply: Option<Vec<u8>>,
    failure: Option<Failure>,
}

impl RpcTable {
    /// Creates a table without methods.
    pub const fn new() -> RpcTable {
        RpcTable {
            handlers: Vec::new(),
            routes: Vec::new(),
        }
    }

    /// Records that a server has a handler for `method`.
    pub fn register(&mut self, method: &str, handler: Describers) {
        self.handlers.retain(|(other, _)| other != method);
        self.handlers.push((method.into(), handler));
    }

    /// Records the request of the RPC with the unique `id`. Returns the ticket for its later steps.
    pub fn record_request(&mut self, id: u64, at: Duration, request: Request<'_>) -> u64 {
        let (method, server) = (request.svc_meth, request.server.unwrap_or("?"));
        let routes = &mut self.routes;
        let is_route = |route: &Route| route.server == server && route.method == method;
        let index = routes.iter().position(is_route).unwrap_or_else(|| {
            let mut route = Route::default();
            (route.method, route.server) = (method.into(), server.into());
            routes.push(route);
            routes.len() - 1
        });
        let route = &mut routes[index];
        route.sent += 1;
        route.ticket = id << ROUTE_BITS | index as u64;
        (route.time, route.reply, route.failure) = (at, None, None);
        truncate(request.args).clone_into(&mut route.args);
        route.args_type = request.args.type_name();
        route.ticket
    }

    /// Returns the ID of the RPC that has this ticket.
    pub fn rpc_id(ticket: u64) -> u64 {
        ticket >> ROUTE_BITS
    }

    /// Records that the RPC with this ticket reached a new stage.
    pub fn record_step(&mut self, ticket: u64, at: Duration, step: Step<'_>) {
        let route = &mut self.routes[route_index(ticket)];
        match step {
            Step::Arrives => route.running.push((ticket, at)),
            Step::Answers(reply) => {
                route.answered += 1;
                route.running.retain(|(other, _)| *other != ticket);
                if ticket == route.ticket {
                    route.reply = Some(truncate(reply).to_vec());
                }
            }
            Step::Fails(failure) if ticket == route.ticket => route.failure = Some(failure),
            _ => {}
        }
    }

    /// Formats the table as of `now`. To save lines, it omits the oldest messages of each method.
    pub fn describe(&self, now: Duration, width: usize) -> String {
        let messages = self.describe_routes();
        let describe = |max_rows| self.format(now, width, &messages, max_rows, &|_| true);
        let mut texts = [usize::MAX, 4, 3, 2, 1].into_iter().map(describe);
        let fitting = texts.find(|text| text.lines().count() <= MAX_LINES);
        fitting.unwrap_or_else(|| describe(0))
    }

    /// Like [`describe`](Self::describe), with at most one row of messages for each method that
    /// `is_wanted`. Its request must be recent, and must not have failed.
    pub fn describe_briefly(
        &self,
        now: Duration,
        width: usize,
        is_wanted: &dyn Fn(&str) -> bool,
    ) -> String {
        self.format(now, width, &self.describe_routes(), 1, &|route| {
            is_wanted(&route.method) && route.failure.is_none() && route.time + RECENT_TIME >= now
        })
    }

    fn format(
        &self,
        now: Duration,
        width: usize,
        route_messages: &[String],
        max_rows: usize,
        may_list: &dyn Fn(&Route) -> bool,
    ) -> String {
        let servers = sort_distinct(self.routes.iter().map(|route| &*route.server));
        if servers.is_empty() {
            return format!("No RPC was sent in {} s.\n", seconds(now));
        }
        let cell_width = ((width - LABEL_COLUMNS) / servers.len()).clamp(1, MAX_CELL_COLUMNS) - 1;
        let tabulate = |label: &str, cell: &dyn Fn(&str) -> Option<String>, end: &str| {
            let pad = |server| format!(" {:>cell_width$}", cell(server).unwrap_or("-".into()));
            let cells: String = servers.iter().copied().map(pad).collect();
            wrap(&format!("{label:LABEL_COLUMNS$}{cells}{end}"), width)
        };
        let heading = |server: &str| Some(format!("server {server}"));
        let mut text = tabulate("RPCs answered/sent to", &heading, "");
        let methods = sort_distinct(self.routes.iter().map(|route| &*route.method));
        for &method in &methods {
            let mut routes = Vec::from_iter(self.routes.iter().filter(|r| r.method == method));
            routes.sort_by_key(|route| std::cmp::Reverse(route.time));
            let last_time = match max_rows > 0 && routes.iter().any(|route| may_list(route)) {
                true => String::new(),
                false => format!("  last@{}", seconds(routes[0].time)),
            };
            let route_to = |server: &str| routes.iter().find(|route| route.server == server);
            let counts = |server: &str| {
                route_to(server).map(|route| format!("{}/{}", route.answered, route.sent))
            };
            text += &tabulate(&format!("  {method}"), &counts, &last_time);
            let slow_handlers = |server: &str| {
                let running = route_to(server)?.running.iter();
                let times = running.map(|(_, since)| now.saturating_sub(*since));
                let mut times = times.filter(|time| *time >= RECENT_TIME);
                let longest = times.next()?.as_secs();
                Some(format!("{} ({longest} s)", 1 + times.count()))
            };
            if servers.iter().any(|server| slow_handlers(server).is_some()) {
                text += &tabulate("    running (oldest)", &slow_handlers, "");
            }

            // Servers with the same messages share a row. The newest row comes first.
            for rows_left in (0..max_rows).rev() {
                let Some(&last) = routes.iter().find(|route| may_list(route)) else {
                    break;
                };
                let mut messages = route_messages[route_index(last.ticket)].clone();
                let is_same = |r: &mut &Route| route_messages[route_index(r.ticket)] == messages;
                let same = Vec::from_iter(routes.extract_if(.., is_same));
                let names = sort_distinct(same.iter().map(|route| &*route.server)).join(",");
                let mut times = vec![seconds(same[same.len() - 1].time), seconds(same[0].time)];
                times.dedup();
                let times = times.join("-");
                if rows_left == 0 && !routes.is_empty() {
                    messages += &format!(" ({} more left out)", routes.len());
                }
                let row = format!("    last to {names} at {times} s: {messages}");
                text += &wrap(&row, width);
            }
        }
        let mut unused = sort_distinct(self.handlers.iter().map(|(method, _)| &**method));
        unused.retain(|method| !methods.contains(method));
        if !unused.is_empty() {
            text += &wrap(&format!("  never called: {}", unused.join(", ")), width);
        }
        text
    }

    /// Decodes the last messages of each route. That is slow, so each table does it only once.
    fn describe_routes(&self) -> Vec<String> {
        Vec::from_iter(self.routes.iter().map(|r| self.describe_messages(r)))
    }

    fn describe_messages(&self, route: &Route) -> String {
        // A handler accepts some types besides its own, but only its reply proves that.
        let accepts = |one: &&Describers| one.args_type == route.args_type || route.reply.is_some();
        let handler = self.handlers.iter().find(|one| one.0 == route.method);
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

fn route_index(ticket: u64) -> usize {
    usize::from(ticket as u16)
}

fn truncate(message: &[u8]) -> &[u8] {
    &message[..message.len().min(MAX_MESSAGE_BYTES)]
}

/// A `BTreeSet` would do this too, but it takes longer to compile.
fn sort_distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut names = Vec::from_iter(names);
    names.sort_unstable();
    names.dedup();
    names
}
