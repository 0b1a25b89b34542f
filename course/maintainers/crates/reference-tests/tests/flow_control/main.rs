//! Step-by-step tests of the reference solution's flow control (`raft/src/raft/progress.rs`). They
//! check what a leader sends when replies are lost, late or reordered.
//!
//! Like the tests of snapshots, they compile the sources of the `raft` crate as modules of their
//! own, because they need its private items.

#[path = "../../../../../../raft/src"]
#[allow(dead_code, reason = "other crates use the rest")]
mod sources {
    mod part_2d;
    pub mod persister;
    pub mod raft;
    pub mod util;
}

mod random_faults;
mod stepped_server;

use sources::raft::{ApplyMsg, Raft, Request};
use sources::{persister, util};
use stepped_server::SteppedServer;

#[test]
fn leader_needs_a_majority_to_win_and_to_stay() {
    let mut server = SteppedServer::new();
    assert_eq!(
        server.advance_clock(299),
        [],
        "an election started before the election timeout"
    );
    assert_eq!(server.advance_clock(301), to_all_followers("vote"));
    for (peer, vote) in [(1, Some(true)), (2, Some(false)), (3, None)] {
        assert_eq!(
            server.reply_from([peer], vote),
            [],
            "two votes of five are not a majority"
        );
    }
    assert_eq!(
        server.reply_from([4], Some(true)),
        to_all_followers("heartbeat")
    );
    server.advance_clock(599);
    assert_eq!(server.rf.get_state(), (1, true));
    server.advance_clock(1);
    assert_eq!(
        server.rf.get_state(),
        (1, false),
        "a leader that hears from no follower must step down"
    );
}

#[test]
fn snapshots_go_one_at_a_time_to_live_followers_only() {
    let mut server = SteppedServer::new();
    server.advance_clock(600);
    server.reply_from([1, 2], Some(true));
    // Servers 3 and 4 are down.
    server.reply_from([1, 2], Some(true));
    server.reply_from([3, 4], None);
    server.rf.start(&1_usize);
    assert_eq!(server.advance_clock(0), [1, 2].map(|peer| (peer, "append")));
    assert_eq!(
        server.advance_clock(20),
        [3, 4].map(|peer| (peer, "append")),
        "a lost request must be retried after a short delay"
    );
    server.reply_from([1, 2], Some(true));
    assert_eq!(server.rf.take_committed().len(), 1);
    server.rf.snapshot(1, vec![1]);
    server.reply_from([3, 4], None);
    assert_eq!(
        server.advance_clock(100)[2..],
        [3, 4].map(|peer| (peer, "heartbeat")),
        "unreachable followers must get only heartbeats"
    );

    // Server 3 is back, and lacks entry 1.
    assert_eq!(server.reply_from([3], Some(false)), [(3, "snapshot")]);
    for _ in 0..10 {
        assert!(
            server.advance_clock(100).contains(&(3, "heartbeat")),
            "heartbeats must continue while the snapshot is in flight"
        );
        assert_eq!(
            server.reply_from([1, 2, 3], Some(false)),
            [],
            "only one snapshot may be in flight"
        );
    }
    server.reply_from([3], Some(true));
    server.rf.start(&2_usize);
    assert!(server.advance_clock(0).contains(&(3, "append")));
}

fn to_all_followers(kind: &str) -> [(usize, &str); 4] {
    [1, 2, 3, 4].map(|peer| (peer, kind))
}

#[test]
fn new_entries_do_not_wait_for_a_slow_reply() {
    let mut server = SteppedServer::new_leader();
    assert_eq!(server.start_command(), to_all_followers("append"));
    assert_eq!(server.start_command(), []);
    assert_eq!(server.advance_clock(20), to_all_followers("append"));
    assert_eq!(server.advance_clock(20), [], "there is nothing new to send");
    // The second request overtakes the first.
    server.reply_from([1, 2], Some(true));
    assert_eq!(server.rf.take_committed().len(), 2);
}

#[test]
fn lossy_link_gets_a_bounded_pipeline() {
    let mut server = SteppedServer::new_leader();
    server.start_command();
    assert_eq!(server.reply_from([1], None), [], "the link was not lossy");
    assert_eq!(server.advance_clock(20), [(1, "append")]);
    assert_eq!(server.reply_from([1], None), []);
    assert_eq!(server.advance_clock(1), [(1, "append")]);
    let append = (1, "append");
    for entries_in_flight in 1..=5 {
        assert!(!server.start_command().contains(&append));
        assert!(
            !server
                .advance_clock(entries_in_flight - 1)
                .contains(&append)
        );
        assert!(server.advance_clock(1).contains(&append));
    }
    // Eight requests have no reply.
    server.start_command();
    assert!(!server.advance_clock(20).contains(&append));
    assert_eq!(server.reply_from([1], Some(true)), [(1, "append")]);
}

#[test]
fn follower_that_is_far_behind_gets_no_pipeline() {
    let mut server = SteppedServer::new_leader();
    for _ in 0..33 {
        server.start_command();
    }
    assert_eq!(server.advance_clock(99), []);
}

#[test]
fn large_batch_is_repeated_only_after_a_loss_and_a_reply() {
    let mut server = leader_with_batch_in_flight(64 << 10);
    assert_eq!(server.advance_clock(100), to_all_followers("heartbeat"));
    assert_eq!(server.reply_from([1], Some(false)), []);
    // Now the large batch is lost.
    assert_eq!(server.reply_from([1], None), [(1, "heartbeat")]);
    assert_eq!(server.reply_from([1], Some(true)), [(1, "append")]);
}

#[test]
fn heartbeats_are_empty_while_a_snapshot_is_in_flight() {
    let mut server = SteppedServer::new_leader();
    server.start_command();
    server.reply_from([1, 2], Some(true));
    assert_eq!(server.rf.take_committed().len(), 1);
    server.rf.snapshot(1, vec![1]);
    assert_eq!(server.reply_from([3], Some(false)), [(3, "snapshot")]);
    server.start_command();
    assert!(server.advance_clock(100).contains(&(3, "heartbeat")));
}

/// Creates a leader that has just sent a large batch, which consists of entry 1, to all followers.
fn leader_with_batch_in_flight(bytes: usize) -> SteppedServer {
    let mut server = SteppedServer::new_leader();
    server.rf.start(&"x".repeat(bytes));
    assert_eq!(server.advance_clock(0), to_all_followers("append"));
    server
}

#[test]
fn lost_batch_is_resent_after_a_time_that_grows_with_its_size() {
    for (bytes, heartbeats) in [(64 << 10, 3), (1 << 20, 5), (3 << 20, 10)] {
        let mut server = leader_with_batch_in_flight(bytes);
        server.reply_from([1, 2], Some(true));
        // The batch is lost twice on its way to server 3, and neither RPC fails.
        for _ in 0..2 {
            for heartbeat in 1..=heartbeats {
                assert!(server.advance_clock(100).contains(&(3, "heartbeat")));
                server.reply_from([1, 2], Some(true));
                let is_resent = server.reply_from([3], Some(false)) == [(3, "append")];
                assert_eq!(
                    is_resent,
                    heartbeat == heartbeats,
                    "{bytes} bytes, heartbeat {heartbeat}"
                );
            }
        }
    }
}

#[test]
fn heartbeat_confirms_a_batch_whose_reply_is_lost() {
    let mut server = leader_with_batch_in_flight(64 << 10);
    server.advance_clock(100);
    for (_, request) in &server.pending[4..] {
        assert!(matches!(request, Request::Append(args, _) if args.prev_log_index == 1));
    }
    server.reply_from([1, 2], Some(true));
    assert_eq!(server.rf.take_committed().len(), 1);
    assert_eq!(server.start_command(), [(1, "append"), (2, "append")]);
}

#[test]
fn late_reply_causes_no_snapshot_if_a_request_in_flight_covers_the_gap() {
    for has_heartbeat_in_flight in [false, true] {
        let mut server = SteppedServer::new_leader();
        server.start_command();
        server.start_command();
        assert_eq!(server.advance_clock(20), to_all_followers("append"));
        server.reply_from([1, 2], Some(true));
        assert_eq!(server.rf.take_committed().len(), 2);
        server.rf.snapshot(2, vec![2]);
        if has_heartbeat_in_flight {
            assert_eq!(server.advance_clock(100), to_all_followers("heartbeat"));
        }
        // Server 3 accepts entry 1, and then entries 1 and 2.
        assert_eq!(server.reply_to_oldest(3, Some(true)), []);
        assert_eq!(server.reply_to_oldest(3, Some(true)), []);
        assert!(server.start_command().contains(&(3, "append")));
    }
}

#[test]
fn late_reply_releases_no_request_beyond_the_limit() {
    let mut server = SteppedServer::new_leader();
    // The second of two heartbeats overtakes the first.
    server.advance_clock(100);
    server.advance_clock(100);
    server.reply_from([1, 2, 3], Some(true));
    server.start_command();
    for _ in 1..8 {
        server.start_command();
        assert!(server.advance_clock(20).contains(&(1, "append")));
    }
    server.start_command();
    assert_eq!(server.advance_clock(20), [], "eight requests have no reply");
    assert_eq!(server.reply_to_oldest(1, Some(true)), []);
    // A reply to the first of the eight makes room for one more.
    assert_eq!(server.reply_to_oldest(1, Some(true)), [(1, "append")]);
}

#[test]
fn late_reply_does_not_repeat_the_batch_of_a_follower_that_is_behind() {
    let mut server = SteppedServer::new_leader();
    server.advance_clock(100);
    for _ in 0..40 {
        server.start_command();
    }
    assert_eq!(server.advance_clock(100), to_all_followers("append"));
    assert_eq!(server.reply_to_oldest(1, Some(true)), []);
}
