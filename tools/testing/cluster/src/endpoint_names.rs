//! Formats and parses the names of labrpc endpoints.
//!
//! labrpc's interception hook identifies a message only by the name of its endpoint. Parsing that
//! name needs no lock and no allocation, which matters because the hook runs for every message.

use record::actions::Endpoint;

/// Returns the name of the endpoint through which server `from` sends requests to server `to`.
/// `start_number` distinguishes the sender's incarnations.
pub(crate) fn server_endpoint_name(from: usize, to: usize, start_number: usize) -> String {
    format!("{from} to {to}, {start_number}")
}

/// Returns the name of the endpoint through which a client sends requests to a server.
pub(crate) fn client_endpoint_name(client: usize, server: usize) -> String {
    format!("client {client} to {server}")
}

/// Returns the sender and the receiver of the requests that go through the named endpoint.
pub(crate) fn parse_endpoint_name(name: &str) -> Option<(Endpoint, Endpoint)> {
    // Searching for a single character is much faster than searching for a string.
    let client_name = name.strip_prefix("client ");
    let (from, rest) = client_name.unwrap_or(name).split_once(' ')?;
    let sender = match client_name {
        Some(_) => Endpoint::Client,
        None => Endpoint::Server(from.parse().ok()?),
    };
    let to = rest.strip_prefix("to ")?.split(',').next()?;
    Some((sender, Endpoint::Server(to.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_names_can_be_parsed_back() {
        assert_eq!(
            parse_endpoint_name(&server_endpoint_name(1, 12, 7)),
            Some((Endpoint::Server(1), Endpoint::Server(12)))
        );
        assert_eq!(
            parse_endpoint_name(&client_endpoint_name(3, 2)),
            Some((Endpoint::Client, Endpoint::Server(2)))
        );
        assert_eq!(parse_endpoint_name("other"), None);
    }
}
