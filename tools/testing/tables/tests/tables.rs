//! Tests the text of both tables.

use labgob::TypedBytes;
use labrpc::{Describers, Failure, Request, Step};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tables::{Observation, RpcTable, ServerTable, Status};

const SECOND: Duration = Duration::from_secs(1);

fn start_servers(count: usize) -> ServerTable {
    let mut table = ServerTable::new();
    for server in 0..count {
        table.record(server, Duration::ZERO, Observation::Status(Status::Up));
    }
    table
}

fn assert_lines(text: &str, expected: &[&str]) {
    assert_eq!(Vec::from_iter(text.lines()), expected);
}

#[test]
fn equal_rows_are_shared_and_a_value_keeps_the_time_of_its_change() {
    let mut table = start_servers(3);
    for time in [SECOND, 2 * SECOND] {
        for server in 0..3 {
            table.record(server, time, Observation::State(Some((4, server == 1))));
        }
        table.record(1, time, Observation::Start(Some((7, 4))));
    }
    let expected = [
        "Server  status  term          start idx/term",
        "  0,2   up      4@1.0         -",
        "  1     up      4 leader@1.0  7/4@2.0",
    ];
    assert_lines(&table.describe(44), &expected);
    let expected = [
        "Server  status  term",
        "  0,2   up      4@1.0",
        "  1     up      4 leader@1.0",
        "Server  start idx/term",
        "  0,2   -",
        "  1     7/4@2.0",
    ];
    assert_lines(&table.describe(43), &expected);
}

#[test]
fn only_the_sizes_survive_a_crash() {
    let mut table = start_servers(2);
    for server in 0..2 {
        table.record(server, SECOND, Observation::Applied(3));
        table.record(server, SECOND, Observation::StateSize(80));
        table.record(server, 2 * SECOND, Observation::Status(Status::Down));
        table.record(server, 3 * SECOND, Observation::Applied(4));
    }
    table.record(1, 4 * SECOND, Observation::Status(Status::Starting));
    let expected = [
        "Server  status        state B",
        "  0     down@2.0      80@1.0",
        "  1     starting@4.0  80@1.0",
    ];
    assert_lines(&table.describe(80), &expected);
}

#[test]
fn decoded_values_are_left_out_once_one_has_no_server() {
    let mut table = start_servers(1);
    table.record_decoded(Some(0), SECOND, "alloc::vec::Vec<kvraft::Op>");
    let expected = [
        "Server  status  last decoded",
        "  0     up      Vec<Op>@1.0",
    ];
    assert_lines(&table.describe(80), &expected);
    table.record_decoded(None, 2 * SECOND, "kvraft::Op");
    assert_lines(&table.describe(80), &["Server  status", "  0     up"]);
}

#[test]
fn blocked_server_gives_no_answer_and_a_starting_one_is_not_asked() {
    let mut table = start_servers(2);
    table.record(1, SECOND, Observation::Status(Status::Starting));
    let (_sender, never) = mpsc::channel();
    let never = std::sync::Mutex::new(never);
    table.ask_for_states(Arc::new(move |_| never.lock().ok()?.recv().ok()));
    let expected = [
        "Server  status        term",
        "  0     up            no answer",
        "  1     starting@1.0  -",
    ];
    assert_lines(&table.describe(80), &expected);
}

#[test]
fn rpcs_are_counted_and_the_brief_table_has_only_a_request_that_did_not_fail() {
    let mut table = RpcTable::new();
    for method in ["Raft.Ping", "Raft.Unused"] {
        table.register(method, Describers::for_types::<u64, u64>());
    }
    assert_lines(&table.describe(SECOND, 80), &["No RPC was sent in 1.0 s."]);

    let reply = labgob::encode(&9_u64).expect("a number can be encoded");
    let answered = [Step::Arrives, Step::Answers(&reply)];
    let rpcs: [(_, &[Step<'_>]); 3] = [
        ("0", &[Step::Arrives]),
        ("0", &answered),
        ("1", &[Step::Fails(Failure::Disconnected)]),
    ];
    for (id, (server, steps)) in (0..).zip(rpcs) {
        let request = Request {
            end: "end",
            server: Some(server),
            svc_meth: "Raft.Ping",
            args: &TypedBytes::encode(&id).expect("a number can be encoded"),
        };
        let at = Duration::from_secs(id);
        let ticket = table.record_request(id, at, request);
        assert_eq!(RpcTable::rpc_id(ticket), id);
        for step in steps {
            table.record_step(ticket, at, *step);
        }
    }
    let mut expected = vec![
        "RPCs answered/sent to    server 0   server 1",
        "  Raft.Ping                   1/2        0/1",
        "    running (oldest)      1 (2 s)          -",
        "    last to 1 at 2.0 s: 2 -> no reply (Disconnected)",
        "    last to 0 at 1.0 s: 1 -> 9",
        "  never called: Raft.Unused",
    ];
    assert_lines(&table.describe(2 * SECOND, 80), &expected);

    let narrow = table.describe(2 * SECOND, 26);
    assert!(narrow.contains("2.0 s: 2\n        -> no reply"), "{narrow}");

    expected.remove(3);
    expected[3] = "    last to 0 at 1.0 s: 1 -> 9 (1 more left out)";
    let describe = |is_wanted| table.describe_briefly(2 * SECOND, 80, &|_| is_wanted);
    assert_lines(&describe(true), &expected);

    expected.remove(3);
    expected[1] = "  Raft.Ping                   1/2        0/1  last@2.0";
    assert_lines(&describe(false), &expected);
}
