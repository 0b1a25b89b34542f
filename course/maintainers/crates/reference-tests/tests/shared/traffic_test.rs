//! Tests that `traffic_warnings` flags too few messages, but no traffic that consensus allows.

use super::traffic::traffic_warnings;

#[test]
fn warns_about_servers_that_exchange_no_messages() {
    let warnings = |messages: &[(usize, usize)]| {
        traffic_warnings(3, 0, |from, to| usize::from(messages.contains(&(from, to))))
    };
    assert_eq!(
        warnings(&[]),
        ["servers 0, 1, 2 exchanged no message with another server: \
             look at how the servers communicate"]
    );
    // A message from a server to itself does not count.
    assert_eq!(
        warnings(&[(0, 1), (2, 2)]),
        ["server 2 exchanged no message with another server: \
             look at how the servers communicate"]
    );
    // Server 0 is always the leader, so it receives no requests.
    assert!(warnings(&[(0, 1), (0, 2)]).is_empty());
}

#[test]
fn warns_if_there_are_too_few_messages_for_the_writes() {
    let warnings = |sent: usize| {
        traffic_warnings(5, 3, |from, to| {
            if (from, to) == (0, 1) {
                sent
            } else {
                usize::from(from == 0)
            }
        })
    };
    assert_eq!(
        warnings(2),
        [
            "the servers exchanged 5 messages, but 3 sequential writes need at least 6: \
             look at how the servers communicate"
        ]
    );
    assert!(warnings(3).is_empty());
}
