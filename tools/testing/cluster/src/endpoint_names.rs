//! Formats and parses the names of labrpc endpoints.
//!
//! labrpc's interception hook identifies a message only by the name of its endpoint. Parsing that
//! name needs no lock and no allocation, which matters because the hook runs for every message.

use record::actions::Endpoint;

/// The sender and the receiver of a request or a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The sender.
    pub from: Endpoint,
    /// The receiver.
    pub to: Endpoint,
}

/// Returns the name of the endpoint through which server `from` sends requests to server `to`.
/// `start_number` distinguishes the sender's incarnations.
pub(crate) fn server_endpoint_name(from: usize, to: usize, start_number: usize) -> String {
    format!("{from} to {to}, {start_number}")
}

/// Returns the name of the endpoint through which a client sends requests to a server.
pub(crate) fn client_endpoint_name(client: usize, server: usize) -> String {
    format!("client {client} to {server}")
}

/// Returns the route of a request that goes through the named endpoint, or of its reply.
pub(crate) fn parse_route(name: &str, is_reply: bool) -> Option<Route> {
    // Searching for a single character is much faster than searching for a string.
    let client_name = name.strip_prefix("client ");
    let (from, rest) = client_name.unwrap_or(name).split_once(' ')?;
    let caller = match client_name {
        Some(_) => Endpoint::Client,
        None => Endpoint::Server(from.parse().ok()?),
    };
    let to = rest.strip_prefix("to ")?.split(',').next()?;
    let server = Endpoint::Server(to.parse().ok()?);
    let (from, to) = if is_reply {
        (server, caller)
    } else {
        (caller, server)
    };
    Some(Route { from, to })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_names_can_be_parsed_back() {
        let route = |from, to| Some(Route { from, to });
        assert_eq!(
            parse_route(&server_endpoint_name(1, 12, 7), false),
            route(Endpoint::Server(1), Endpoint::Server(12))
        );
        assert_eq!(
            parse_route(&client_endpoint_name(3, 2), true),
            route(Endpoint::Server(2), Endpoint::Client)
        );
        assert_eq!(parse_route("other", false), None);
    }
}
