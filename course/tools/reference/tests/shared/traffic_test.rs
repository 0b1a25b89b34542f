//! Tests of `remarks`: it remarks on too few messages, and on nothing that consensus allows.

use super::traffic::remarks;

#[test]
fn a_server_without_a_message_is_named() {
    let remarks = |messages: &[(usize, usize)]| {
        remarks(3, 0, |from, to| usize::from(messages.contains(&(from, to))))
    };
    assert_eq!(
        remarks(&[]),
        [
            "servers 0, 1, 2 have exchanged no message with another server: look at how the servers communicate"
        ]
    );
    // A message to oneself is none from another server.
    assert_eq!(
        remarks(&[(0, 1), (2, 2)]),
        [
            "server 2 has exchanged no message with another server: look at how the servers communicate"
        ]
    );
    // Server 0 leads all the time: nobody sends it a request.
    assert!(remarks(&[(0, 1), (0, 2)]).is_empty());
}

#[test]
fn each_lone_write_costs_half_of_the_others_a_message() {
    let remarks = |sent: usize| {
        remarks(5, 3, |from, to| {
            if (from, to) == (0, 1) {
                sent
            } else {
                usize::from(from == 0)
            }
        })
    };
    assert_eq!(
        remarks(2),
        [
            "5 messages between servers, and 3 writes of a lone client need at least 6: look at how the servers communicate"
        ]
    );
    assert!(remarks(3).is_empty());
}
