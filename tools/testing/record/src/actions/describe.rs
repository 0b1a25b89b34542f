//! Describes actions in English, for the event history of a failure.

use super::action::{Action, CrashPoint, Endpoint, format_servers, to_seconds};
use labrpc::Fate;

impl Action {
    /// Returns the action's line in the event history. Returns `None` if the history already shows
    /// the action's effect as a server event, a partition or a client operation.
    pub fn describe(&self) -> Option<String> {
        Some(match self {
            Action::CrashAt(server, point) => {
                format!("server {server} crashes {}", describe_crash_point(*point))
            }
            Action::Pause(server, duration) => {
                let seconds = to_seconds(*duration);
                format!("server {server} stands still for {seconds} s")
            }
            Action::Stall(server, duration) => {
                let seconds = to_seconds(*duration);
                format!("a thread of server {server} stands still for {seconds} s")
            }
            Action::Slow(from, to, delay) if delay.is_zero() => {
                format!("messages between server {from} and server {to} are fast again")
            }
            Action::Slow(from, to, delay) => {
                let seconds = to_seconds(*delay);
                format!(
                    "requests of server {from} to server {to}, and the replies, take up to \
                     {seconds} s longer"
                )
            }
            Action::Decide(from, to, fate) => {
                let from = describe_endpoint(*from);
                let to = describe_endpoint(*to);
                let fate = describe_fate(*fate);
                format!("the next message from {from} to {to} {fate}")
            }
            Action::Block(pairs) => {
                let pairs: Vec<String> = pairs
                    .iter()
                    .map(|(from, to)| format!("from server {from} to {to}"))
                    .collect();
                format!("requests do not arrive {}", pairs.join(", "))
            }
            Action::CutClient(client, servers) if servers.is_empty() => {
                format!("client {client} reaches all servers again")
            }
            Action::CutClient(client, servers) => {
                let servers = format_servers(servers);
                format!("client {client} does not reach server {servers}")
            }
            Action::Crash(_)
            | Action::Restart(_)
            | Action::Cut(_)
            | Action::Join(_)
            | Action::Split(_)
            | Action::Heal
            | Action::Elect(_)
            | Action::Start(..)
            | Action::Operate(..)
            | Action::Servers(_)
            | Action::Wait => return None,
        })
    }
}

fn describe_crash_point(point: CrashPoint) -> &'static str {
    match point {
        CrashPoint::BeforeSave => "just before it saves",
        CrashPoint::AfterSave => "just after it has saved",
        CrashPoint::AfterReply => "just after a reply of it has left",
        CrashPoint::AfterRequest => "just after a request of it has left",
    }
}

fn describe_endpoint(endpoint: Endpoint) -> String {
    match endpoint {
        Endpoint::Server(server) => format!("server {server}"),
        Endpoint::Client => "a client".to_string(),
    }
}

fn describe_fate(fate: Fate) -> String {
    match fate {
        Fate::Late(delay) => format!("takes {} s longer", to_seconds(delay)),
        Fate::GivenUp(delay) => format!("takes {} s longer, and is given up", to_seconds(delay)),
        Fate::Lost | Fate::Usual => "is lost".to_string(),
    }
}
