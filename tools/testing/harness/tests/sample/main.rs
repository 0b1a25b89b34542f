//! Sample tests that pass, fail, hang, crash or leak threads. The harness's own tests run them, and
//! so do the browser tests of the failure report, which refer to them by name.
//!
//! Each sample runs in its own process, so its threads can share state through statics.

mod endless_analysis;
mod final_checks;
mod final_passes;
mod late;
mod lock_cycles;
mod many_runs;
mod out_of_scope;
mod recursion;
mod slow;

use crossbeam_channel::{Sender, bounded};
use endless_analysis::*;
use final_checks::*;
use final_passes::*;
use harness::record::{self, Counterexample, OpKind};
use harness::{Launcher, LeakPolicy, PassedLine, SimulatedRun, TestRun, TrustLevel};
use labrpc::{ClientEnd, Network, Server, Service};
use late::*;
use lock_cycles::*;
use many_runs::*;
use out_of_scope::*;
use parking_lot::Mutex;
use recursion::*;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use slow::*;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Barrier};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The "Passed" line of every sample that passes.
const PASSED_LINE: PassedLine = PassedLine {
    seconds: 0.0,
    servers: 3,
    rpcs: 12,
    rpc_width: 5,
    operations: 1,
};

/// A wait that outlasts any test, for threads that should never continue.
const LONG_WAIT: Duration = Duration::from_secs(600);

/// The environment variable that sets each test's time limit in seconds. The default is the lab's
/// usual limit, which a test that does not hang will not reach even on an overloaded machine.
const TIME_LIMIT_ENV_VAR: &str = "SAMPLE_LIMIT";

/// Like `harness::tests!`, but wraps each function so that the test passes if the function returns.
macro_rules! sample_tests {
    ($($test:ident)*) => { [$((stringify!($test), || run_sample($test))),*] };
}

const SAMPLE_TESTS: [harness::Test; 103] = sample_tests! {
    passes panics panics_on_a_thread panics_in_a_go_statement dies_by_exit dies_by_abort hangs
    deadlocks leaves_a_go_statement leaves_a_thread_without_a_name leaves_threads_of_some_kinds
    leaves_a_thread_that_spins leaves_a_thread_that_panics leaves_a_thread_extra
    writes_to_the_harnesss_channel looks_for_the_token leaves_a_process leaves_a_process_and_exits
    prints_without_end prints_one_long_line breaks_a_history logs_without_end dies_not
    waits_without_end spins fails_now_and_then shares_a_lock leaves_nobody logs_what_is_locked
    panics_at_length panics_without_its_file misses_an_element differs_from_run_to_run fails_once
    starts_a_thousand_threads starts_threads_without_end overflows_its_stack needs_a_large_stack
    ends_threads_with_values fills_memory pauses_a_server asks_threads_that_have_not_begun
    exchanges_messages elects_two_leaders leaves_stdout_locked leaves_threads_at_work
    leaves_a_thread_that_aborts holds_a_lock_across_an_rpc sends_with_the_lock_held
    panics_on_a_thread_without_a_name overflows_in_a_handler forgets_its_vote
    leads_without_votes applies_out_of_order panics_with_a_long_value
    prints_its_addresses fails_only_if_graded
    final_check_fails final_check_panics final_check_aborts final_check_hangs
    locks_in_a_cycle locks_twice_with_a_bystander
    blocks_get_state blocks_a_clerk survives_a_lock_cycle
    loops_through_a_channel loops_and_fills_memory stays_busy_with_progress analyzes_slowly
    keeps_idle_workers calls_a_locked_server_between_entries panics_in_a_call_to_a_server
    partner_waits partner_signals panics_in_a_slow_kill never_checks_its_rule warns_with_some_seeds
    has_two_groups has_a_named_server has_an_undeclared_server
    prints_megabytes
    warns_and_fails
    is_stuck_for_a_while reports_slowly waits_for_a_stuck_handler warns_slowly
    has_an_endless_analysis
    recurses_deeply_outside_a_client reserves_much_memory uses_much_memory
    recurses_deeply overflows_while_recording overflows_after_its_pass exits_after_its_pass
    deadlocks_after_its_pass exits_in_its_second_phase panics_in_its_second_phase
    has_a_leftover_in_its_second_phase overflows_on_many_threads fails_after_an_overflow
    fails_after_a_pause is_wrong_after_a_pause
};

fn main() -> ExitCode {
    if std::env::args().nth(1).as_deref() == Some("compare-forks") {
        print_forked_and_fresh_runs();
        return ExitCode::SUCCESS;
    }
    if let [_, command, test] = &Vec::from_iter(std::env::args())[..]
        && command == "compare-brief-failures"
    {
        print_brief_and_full_failures(test);
        return ExitCode::SUCCESS;
    }
    if let [_, command, pause_seconds] = &Vec::from_iter(std::env::args())[..]
        && command == "report-overflow"
    {
        report_overflow(pause_seconds.parse().expect("it is a number"));
    }
    let limit = std::env::var(TIME_LIMIT_ENV_VAR)
        .ok()
        .and_then(|seconds| seconds.parse().ok());
    harness::run_with_time_limit(
        limit.map_or(harness::DEFAULT_TIME_LIMIT, Duration::from_secs),
        &SAMPLE_TESTS,
        const { &sample_tests!(measures_time is_too_slow) },
    )
}

/// For each of several seeds, simulates a test in a fork of this process and in a new process, and
/// prints one line with the result and output of each run.
fn print_forked_and_fresh_runs() {
    harness::prepare_to_fork();
    let tests = ["shares_a_lock"; 3]
        .into_iter()
        .chain(["prints_its_addresses"]);
    for (seed, test) in (1..).zip(tests) {
        let program = Command::new(std::env::current_exe().expect("the binary has a path"));
        for launch in [Launcher::Copy(&SAMPLE_TESTS), Launcher::Program(program)] {
            let run = simulated_sample_run(launch, test, seed);
            let mut output = Vec::new();
            let result = harness::run_test(run, &mut |text| output.extend_from_slice(text)).result;
            println!("{seed}: {result:?} {:?}", String::from_utf8_lossy(&output));
        }
    }
}

/// Simulates a test in two forks of this process, first with brief failures and then with full
/// ones. Prints one line with the result of each.
fn print_brief_and_full_failures(test: &str) {
    harness::prepare_to_fork();
    for is_brief in [true, false] {
        harness::set_brief_failures(is_brief);
        let launch = Launcher::Copy(&SAMPLE_TESTS);
        let run = simulated_sample_run(launch, test, 1);
        let result = harness::run_test(run, &mut |_| ()).result;
        println!("{:?}", result.map_err(|failure| failure.to_string()));
    }
}

fn simulated_sample_run(launch: Launcher, test: &str, seed: u64) -> TestRun<'_> {
    TestRun {
        launch,
        test,
        limit: LONG_WAIT,
        trust: TrustLevel::OneOfMany,
        workspace: None,
        simulation: Some(SimulatedRun {
            seed,
            ..SimulatedRun::default()
        }),
        left_threads: LeakPolicy::Ignore,
        grading: None,
    }
}

fn run_sample(test: fn()) {
    harness::begin_test("Test: sample");
    test();
    harness::mark_passed(PASSED_LINE);
}

/// A sample test that passes. Its name starts with `dies`, like the names of two samples that fail,
/// so that the harness's tests can check which of the three a filter selects.
fn dies_not() {
    passes();
}

/// Sleeps for a minute of virtual time. It is always simulated.
fn measures_time() {
    let started = Instant::now();
    sleep(Duration::from_secs(60));
    let elapsed = started.elapsed();
    assert!(
        (60..61).contains(&elapsed.as_secs()),
        "a minute took {elapsed:?}"
    );
}

/// Fails after a minute of virtual time. It is always simulated.
fn is_too_slow() {
    let started = Instant::now();
    sleep(Duration::from_secs(60));
    assert!(
        started.elapsed() < Duration::from_secs(60),
        "it took a minute"
    );
}

fn passes() {
    drop(harness::begin_operation("client 1", "get(\"x\")"));
    labrpc::go("server 1: ends", || log::debug!("a line of the log"));
}

/// Leaks a thread that holds the locks of standard output and standard error.
fn leaves_stdout_locked() {
    static LOCKS_TAKEN: Barrier = Barrier::new(2);
    std::thread::spawn(|| {
        let _locks = (std::io::stdout().lock(), std::io::stderr().lock());
        LOCKS_TAKEN.wait();
        sleep(LONG_WAIT);
    });
    LOCKS_TAKEN.wait();
}

/// Leaks threads that keep printing, logging, allocating, spawning, locking and capturing
/// backtraces while the process exits.
fn leaves_threads_at_work() {
    static SHARED_LOCK: Mutex<u64> = Mutex::new(0);
    let workloads: [fn(); 7] = [
        || print!("{}", "\r".repeat(100)),
        || eprint!("{}", "\r".repeat(100)),
        || log::debug!("at work"),
        || drop(vec![0_u8; 100_000]),
        || drop(std::thread::spawn(|| {}).join()),
        || *SHARED_LOCK.lock() += 1,
        || drop(std::backtrace::Backtrace::force_capture().to_string()),
    ];
    // Each backtrace library needs about a second to load the debug information. Load it now,
    // because after the pass, all threads together have only five seconds of CPU time.
    sim::unsimulated(|| drop(backtrace::Backtrace::new()));
    for work in workloads {
        work();
    }
    for work in workloads {
        for _ in 0..2 {
            std::thread::spawn(move || {
                loop {
                    work();
                    sleep(Duration::from_millis(1));
                }
            });
        }
    }
}

/// Leaks a thread that aborts the process during the check for leaked threads.
fn leaves_a_thread_that_aborts() {
    std::thread::spawn(|| {
        sleep(Duration::from_millis(100));
        std::process::abort();
    });
}

fn panics() {
    harness::mark_passed(PASSED_LINE);
    panic!("expected one leader, got none");
}

fn misses_an_element() {
    record::focus_on_text("x 0 1 y");
    panic!("missing element \"x 0 1 y\" in Append result");
}

/// The test waits here until a request has reached the handler that never returns.
static LAST_ATTEMPT_ARRIVED: Barrier = Barrier::new(2);

/// A server that forwards each request to the next server, or answers it if it is the last one.
struct ForwardingServer(Option<ClientEnd>);

#[derive(Serialize, Deserialize, Default)]
struct GetArgs {
    key: String,
    attempt: u64,
}

#[derive(Serialize, Deserialize, Default)]
struct GetReply {
    value: Option<String>,
}

impl ForwardingServer {
    fn get(&self, args: &GetArgs, reply: &mut GetReply) {
        if let Some(other) = &self.0 {
            other.call("Sample.Get", args, reply);
        } else if args.attempt == 3 {
            LAST_ATTEMPT_ARRIVED.wait();
            sleep(LONG_WAIT);
        } else {
            reply.value = Some(format!("</script> of {}", args.key));
        }
    }
}

/// A server whose only handler takes the server's lock.
struct LockingServer(Mutex<u64>);

impl LockingServer {
    fn touch(&self, _: &(), reply: &mut u64) {
        *reply = *self.0.lock();
    }
}

/// Starts servers 0 and 1, and returns each one with an endpoint that is connected to it.
fn start_locking_servers(net: &Network) -> [(Arc<LockingServer>, ClientEnd); 2] {
    record::set_server_count(2);
    (0..2).for_each(record::server_started);
    [0, 1].map(|number| {
        let locked = Arc::new(LockingServer(Mutex::new(0)));
        let service = Service::new("Sample").method("Touch", &locked, LockingServer::touch);
        add_server(net, number, service);
        let end = connect_endpoint(net, &format!("to {number}"), number);
        (locked, end)
    })
}

fn add_server(net: &Network, number: usize, service: Service) {
    let mut server = Server::new();
    server.add_service(service);
    net.add_server(number, server);
}

/// Creates an enabled endpoint that is connected to server `to`.
fn connect_endpoint(net: &Network, name: &str, to: usize) -> ClientEnd {
    let end = net.make_end(name);
    net.connect(name, to);
    net.enable(name, true);
    end
}

/// Hangs because two servers call each other while holding their own locks.
fn holds_a_lock_across_an_rpc() {
    let net = Network::new();
    let [(first, to_first), (second, to_second)] = start_locking_servers(&net);
    record::register_server_endpoint("to 0", 1);
    record::register_server_endpoint("to 1", 0);
    let servers = [first.clone(), second.clone()];
    harness::set_state_probe(move |server| Some((*servers[server].0.lock(), false)));
    static BOTH_LOCKED: Barrier = Barrier::new(2);
    for (number, own, other) in [(0, first, to_second), (1, second, to_first)] {
        labrpc::go(format!("server {number}: asks"), move || {
            let mut state = own.0.lock();
            BOTH_LOCKED.wait();
            other.call("Sample.Touch", &(), &mut *state);
        });
    }
    sleep(LONG_WAIT);
}

/// Hangs because a server sends on a channel while holding its lock. The receiving thread first
/// makes an RPC whose handler needs that lock.
fn sends_with_the_lock_held() {
    let net = Network::new();
    let [(server, end), _] = start_locking_servers(&net);
    let (apply_ch, applied) = bounded::<u64>(0);
    let (locked_sender, locked) = bounded::<()>(0);
    labrpc::go("server 0: applier", move || {
        let state = server.0.lock();
        drop(locked_sender);
        let _ = apply_ch.send(*state);
    });
    let _ = locked.recv();
    // The handler needs the lock, so this call waits for the send, which waits for the `recv`
    // below.
    end.call("Sample.Touch", &(), &mut 0u64);
    let _ = applied.recv();
}

/// A client calls server 0, which forwards to server 1. After many successful RPCs, attempt 1 is
/// sent while disconnected, attempt 2 succeeds, and attempt 3 never gets a reply.
fn exchanges_messages() {
    record::set_server_count(2);
    let net = Network::new();
    let client = connect_endpoint(&net, "client to 0", 0);
    let other = connect_endpoint(&net, "0 to 1", 1);
    record::register_client_endpoint("client to 0", "client 7");
    record::register_server_endpoint("0 to 1", 0);
    for (number, next_server) in [Some(other), None].into_iter().enumerate() {
        let server = Arc::new(ForwardingServer(next_server));
        let service = Service::new("Sample").method("Get", &server, ForwardingServer::get);
        add_server(&net, number, service);
        record::server_started(number);
    }
    let call_get = move |attempt: u64, reply: &mut GetReply| {
        client.call(
            "Sample.Get",
            &GetArgs {
                key: "k".to_string(),
                attempt,
            },
            reply,
        )
    };
    for _ in 0..700 {
        call_get(0, &mut GetReply::default());
    }
    sleep(Duration::from_millis(20));
    let get = harness::begin_operation("client 7", OpKind::Get("k".into()));
    net.enable("client to 0", false);
    call_get(1, &mut GetReply::default());
    net.enable("client to 0", true);
    let mut reply = GetReply::default();
    assert!(call_get(2, &mut reply));
    get.returned(&reply.value.unwrap_or_default());
    record::focus_on_client("client 7");
    labrpc::go("another client", move || {
        call_get(3, &mut GetReply::default());
    });
    LAST_ATTEMPT_ARRIVED.wait();
    panic!("get wrong value");
}

#[derive(Default, Serialize, Deserialize)]
struct TermArgs {
    term: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct VoteReply {
    term: u64,
    vote_granted: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct PutArgs {
    client: u64,
    seq: u64,
}

/// A server that grants every vote request.
struct AlwaysGrantingVoter;

impl AlwaysGrantingVoter {
    fn request_vote(&self, args: &TermArgs, reply: &mut VoteReply) {
        *reply = VoteReply {
            term: args.term,
            vote_granted: true,
        };
    }

    fn append_entries(&self, _: &TermArgs, _: &mut u64) {}

    fn put(&self, args: &PutArgs, _: &mut u64) {
        log::debug!("executes number {} of client {}", args.seq, args.client);
    }
}

/// Server 2 handles a client's puts, and then votes for both servers 0 and 1 in term 5. Both act as
/// leaders afterward, which is visible only in their RPCs.
fn elects_two_leaders() {
    const PHASE_GAP: Duration = Duration::from_millis(30);
    let net = start_cluster_with_voter();
    record::leader_observed(2, 1);
    sleep(PHASE_GAP);
    record::register_client_endpoint("of the client", "client 4");
    let client = connect_endpoint(&net, "of the client", 2);
    for seq in 1..=3 {
        let _put = harness::begin_operation("client 4", format!("put(\"{seq}\")"));
        client.call(
            "Sample.Put",
            &PutArgs {
                client: 816_347,
                seq,
            },
            &mut 0u64,
        );
    }
    for (candidate, name) in [(0, "of 0"), (1, "of 1")] {
        record::register_server_endpoint(name, candidate);
        let end = connect_endpoint(&net, name, 2);
        sleep(PHASE_GAP);
        end.call(
            "Sample.RequestVote",
            &TermArgs { term: 5 },
            &mut VoteReply::default(),
        );
        end.call("Sample.AppendEntries", &TermArgs { term: 5 }, &mut 0u64);
    }
    sleep(PHASE_GAP);
    harness::check_raft_rules(report::has_safety_violation);
    record::focus_on_server(1);
    panic!("election safety: servers 0 and 1 lead in term 5");
}

/// Starts three servers, of which server 2 grants every vote request.
fn start_cluster_with_voter() -> Network {
    record::set_server_count(3);
    (0..3).for_each(record::server_started);
    let net = Network::new();
    let voter = Arc::new(AlwaysGrantingVoter);
    let service = Service::new("Sample")
        .method("RequestVote", &voter, AlwaysGrantingVoter::request_vote)
        .method("AppendEntries", &voter, AlwaysGrantingVoter::append_entries)
        .method("Put", &voter, AlwaysGrantingVoter::put);
    add_server(&net, 2, service);
    net
}

/// Sends an RPC of term 5 from server `from` to server 2.
fn call_voter<R: Default + DeserializeOwned>(net: &Network, from: usize, method: &str) {
    let name = format!("{method} of {from}");
    record::register_server_endpoint(&name, from);
    let end = connect_endpoint(net, &name, 2);
    end.call(method, &TermArgs { term: 5 }, &mut R::default());
}

fn persist(server: usize) {
    record::state_persisted(server);
}

/// Server 2 persists, votes, restarts, and then votes again in the same term.
fn forgets_its_vote() {
    let net = start_cluster_with_voter();
    record::state_persisted(2);
    persist(2);
    persist(1);
    call_voter::<VoteReply>(&net, 0, "Sample.RequestVote");
    record::server_crashed(2);
    record::server_started(2);
    record::state_persisted(2);
    call_voter::<VoteReply>(&net, 1, "Sample.RequestVote");
    // With these details, the failure is too long for the terminal.
    panic!("term 5 has 2 (>1) leaders\n  one is server 0\n  the other is server 1");
}

/// Server 0 acts as the leader although only server 1 asked for votes.
fn leads_without_votes() {
    let net = start_cluster_with_voter();
    call_voter::<VoteReply>(&net, 1, "Sample.RequestVote");
    call_voter::<u64>(&net, 0, "Sample.AppendEntries");
    panic!("expected no leader, but 0 claims to be leader");
}

/// Server 0 sends entry 1 to a waiting reader, and then waits for the reader to take entry 3.
fn applies_out_of_order() {
    const GAP: Duration = Duration::from_millis(10);
    fn send_first(apply_ch: &Sender<usize>) {
        let _ = apply_ch.send(1);
    }
    fn send_third(apply_ch: &Sender<usize>) {
        let _ = apply_ch.send(3);
    }
    record::declare_no_snapshots();
    record::set_server_count(1);
    record::server_started(0);
    for index in 1..=3 {
        record::command_started(0, index, 1, 100 + index);
    }
    let (apply_ch, applied) = bounded(0);
    labrpc::go("server 0: applier", move || {
        sleep(GAP);
        send_first(&apply_ch);
        send_third(&apply_ch);
        sleep(LONG_WAIT);
    });
    for _ in 0..2 {
        let index = record::receive_applied(|| applied.recv()).unwrap_or_default();
        record::command_applied(0, index, 100 + index);
        sleep(GAP);
    }
    panic!("apply error: server 0 apply out of order 3");
}

/// The reader of a buffered apply channel calls the server after each entry, as in part 2D. So the
/// last thing that wakes it before entry 3 is the release of the server's lock.
fn calls_a_locked_server_between_entries() {
    const GAP: Duration = Duration::from_millis(10);
    static STATE: Mutex<()> = Mutex::new(());
    record::declare_no_snapshots();
    record::set_server_count(1);
    record::server_started(0);
    record::watch_apply_reader();
    let (apply_ch, applied) = bounded(2);
    labrpc::go("server 0: applier", move || {
        sleep(GAP);
        let state = STATE.lock();
        for index in [1_usize, 3] {
            let _ = apply_ch.send(index);
        }
        sleep(GAP);
        drop(state);
        sleep(LONG_WAIT);
    });
    for index in applied.iter().take(2) {
        record::command_applied(0, index, 100 + index);
        record::on_server(0, || drop(STATE.lock()));
    }
    panic!("apply error: server 0 apply out of order 3");
}

/// The test's last event concerns server 1, but then server 0 panics while the test restarts it.
fn panics_in_a_call_to_a_server() {
    record::set_server_count(2);
    for server in 0..2 {
        record::server_started(server);
        record::command_applied(server, 1, 101);
    }
    record::server_started(0);
    record::on_server(0, || panic!("cannot decode the persisted state"));
}

/// Panics with a line that is too long to print in full.
fn panics_with_a_long_value() {
    let log: Vec<usize> = (1..=200).collect();
    panic!("the log has no entry 201: {log:?}");
}

/// Panics with a huge message, each byte of which takes six bytes in JSON.
fn panics_at_length() {
    panic!("{}", "\u{1f}".repeat(100_000));
}

/// Panics in such a way that symbolizing the panic's backtrace blocks forever.
///
/// This sample deletes its own binary, after which the kernel reports the binary's path with the
/// suffix " (deleted)". It then creates a FIFO at that path. The symbolizer blocks when it opens
/// the FIFO, because there is no writer.
fn panics_without_its_file() {
    let program = std::env::current_exe().expect("the program has a file");
    std::fs::remove_file(&program).expect("the file can be removed");
    let pipe = format!("{} (deleted)", program.display());
    let status = Command::new("mkfifo")
        .arg(pipe)
        .stdin(Stdio::null())
        .status();
    assert!(status.is_ok_and(|status| status.success()), "mkfifo failed");
    panic!("commit index went back");
}

fn panics_on_a_thread() {
    let thread = std::thread::Builder::new().name("server 1: own thread".to_string());
    thread
        .spawn(|| panic!("index out of bounds"))
        .expect("a thread starts");
    sleep(LONG_WAIT);
}

fn panics_on_a_thread_without_a_name() {
    labrpc::go("server 2: applier", || {
        drop(std::thread::spawn(|| panic!("index out of bounds")))
    });
    sleep(LONG_WAIT);
}

fn panics_in_a_go_statement() {
    record::set_server_count(3);
    (0..3).for_each(record::server_started);
    labrpc::go("server 2: applier", || panic!("apply out of order"));
    sleep(LONG_WAIT);
}

fn dies_by_exit() {
    println!("test result: ok. 12 passed");
    std::process::exit(0);
}

fn dies_by_abort() {
    std::process::abort();
}

fn hangs() {
    drop(harness::begin_operation("client 1", "put(\"x\")"));
    let _operation = harness::begin_operation("client 1", "get(\"x\")");
    labrpc::go("server 1: stuck", || sleep(LONG_WAIT));
    sleep(LONG_WAIT);
}

fn deadlocks() {
    static TWO_LOCKS: [Mutex<()>; 2] = [const { Mutex::new(()) }; 2];
    static BOTH_LOCKED: Barrier = Barrier::new(2);
    for key in 1..=10 {
        drop(harness::begin_operation("client 1", format!("put({key})")));
    }
    for i in 0..2 {
        labrpc::go(format!("server {i}: locker"), move || {
            let _first = TWO_LOCKS[i].lock();
            BOTH_LOCKED.wait();
            let _second = TWO_LOCKS[1 - i].lock();
        });
    }
    sleep(LONG_WAIT);
}

/// Prints values that depend on what ran earlier in the process, unless the simulator hides that.
fn prints_its_addresses() {
    let blocks: Vec<Vec<u8>> = (1..4096).step_by(8).map(|size| vec![1; size]).collect();
    let addresses: Vec<usize> = blocks.iter().map(|block| block.as_ptr().addr()).collect();
    println!("{:?} {addresses:x?}", std::thread::current().id());
}

fn fails_only_if_graded() {
    assert!(!harness::is_graded(), "the final phase failed");
}

fn loops_through_a_channel() {
    let (sender, receiver) = bounded(0);
    labrpc::go(
        "server 1: applier",
        move || while sender.send(()).is_ok() {},
    );
    labrpc::go(
        "server 1: service",
        move || while receiver.recv().is_ok() {},
    );
    labrpc::go("server 1: idle", || sleep(LONG_WAIT));
    sleep(LONG_WAIT);
}

fn loops_and_fills_memory() {
    let mut entries = Vec::new();
    while entries.len() < 500_000 {
        entries.push([1_u8; 1000]);
    }
}

/// Takes more steps than the limit allows, but completes operations in between.
fn stays_busy_with_progress() {
    let (sender, receiver) = bounded(0);
    labrpc::go(
        "server 1: service",
        move || while receiver.recv().is_ok() {},
    );
    for _ in 0..10 {
        let _operation = harness::begin_operation("client 1", "put");
        for _ in 0..30_000 {
            sender.send(()).expect("the service is there");
        }
    }
}

/// Spends three real seconds outside the simulation, and then half a second inside it.
fn analyzes_slowly() {
    let timer = harness::unsimulated(|| {
        sleep(Duration::from_secs(3));
        std::thread::spawn(|| sleep(Duration::from_millis(500)))
    });
    while !timer.is_finished() {}
    harness::unsimulated(|| drop(timer));
}

fn locks_twice_with_a_bystander() {
    static SHARED_LOCK: Mutex<()> = Mutex::new(());
    labrpc::go("server 0: ticker", || {
        let _held = SHARED_LOCK.lock();
        sleep(Duration::from_millis(20));
        drop(SHARED_LOCK.lock());
    });
    sleep(Duration::from_millis(10));
    labrpc::go("server 0: bystander", || drop(SHARED_LOCK.lock()));
    sleep(LONG_WAIT);
}

/// Leaves a pool of workers idle for a long time. One holds the lock of their queue and waits for a
/// job, and the others wait for that lock.
fn keeps_idle_workers() {
    let (job_sender, jobs) = bounded::<()>(0);
    let jobs = Arc::new(Mutex::new(jobs));
    for _ in 0..3 {
        let jobs = jobs.clone();
        labrpc::go("server 0: worker", move || {
            let _ = jobs.lock().recv();
        });
    }
    sleep(Duration::from_secs(12));
    assert!(harness::diagnose_stuck_threads().is_none());
    drop(job_sender);
}

/// Deadlocks while another thread keeps taking backtraces outside the simulation, as the recording
/// of call sites does.
fn locks_in_a_cycle() {
    labrpc::go("server 2: sender", || {
        loop {
            sim::unsimulated(|| drop(sim::current_backtrace(1)));
            sleep(Duration::from_micros(100));
        }
    });
    deadlocks();
}

/// Deadlocks on a channel, which parking_lot's deadlock detector cannot see.
fn waits_without_end() {
    let (_tx, rx) = bounded::<()>(0);
    labrpc::go("server 1: waits for a message", {
        let rx = rx.clone();
        move || {
            let _ = rx.recv();
        }
    });
    let _ = rx.recv();
}

/// Spins forever. The loop makes no calls, because the reported backtrace would then depend on the
/// real time at which the thread is interrupted.
#[expect(
    clippy::empty_loop,
    reason = "the sample must spin without making calls"
)]
fn spins() {
    labrpc::go("server 1: never runs", || ());
    loop {}
}

/// Two threads increment a counter non-atomically, which loses an update with some seeds.
fn fails_now_and_then() {
    static SHARED_COUNTER: Mutex<u32> = Mutex::new(0);
    let started = Instant::now();
    let add = |i: u32| {
        harness::spawn_client(format!("client {i}"), move || {
            sleep(Duration::from_millis(rand::random_range(0..10)));
            let old = *SHARED_COUNTER.lock();
            log::debug!("client {i} has read {old}");
            sleep(Duration::from_millis(1));
            *SHARED_COUNTER.lock() = old + 1;
        })
    };
    let tasks: Vec<_> = (0..2).map(add).collect();
    for task in tasks {
        task.wait();
    }
    assert!(
        *SHARED_COUNTER.lock() == 2,
        "lost update at {:?}",
        started.elapsed()
    );
}

/// Shares a lock with the state poller, which may be preempted while it holds the lock.
fn shares_a_lock() {
    // A static's address is random, and parking_lot's fairness depends on the lock's address.
    let shared_lock: &Mutex<()> = Box::leak(Box::default());
    // A long series of allocations takes virtual time, and is preempted.
    let work = |n| (0..n).for_each(|i| drop(std::hint::black_box(Box::new(i))));
    record::set_server_count(1);
    harness::set_state_probe(move |_| {
        let _held = shared_lock.lock();
        work(20_000);
        None
    });
    let clients = (0..2).map(|i| {
        harness::spawn_client(format!("client {i}"), move || {
            for _ in 0..2000 {
                work(1000);
                sim::note_progress();
                drop(shared_lock.lock());
            }
        })
    });
    for client in clients.collect::<Vec<_>>() {
        client.wait();
    }
}

/// A value whose `Display` implementation takes a lock.
struct LocksWhenDisplayed(&'static Mutex<u32>);

impl fmt::Display for LocksWhenDisplayed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.lock())
    }
}

/// Logs a value whose lock another thread often holds.
fn logs_what_is_locked() {
    static SHARED_COUNTER: Mutex<u32> = Mutex::new(0);
    let client = harness::spawn_client("client 1", || {
        for _ in 0..20 {
            let mut number = SHARED_COUNTER.lock();
            sleep(Duration::from_millis(1));
            *number += 1;
        }
    });
    let number = LocksWhenDisplayed(&SHARED_COUNTER);
    for _ in 0..20 {
        log::debug!("server 1: {number}");
        sleep(Duration::from_micros(100));
    }
    client.wait();
}

/// Waits for a message that is never sent, while the only other thread exits. The deadlock
/// therefore begins at a thread's exit.
fn leaves_nobody() {
    let (tx, rx) = bounded::<()>(1);
    std::thread::spawn(|| log::debug!("server 1: ends"));
    let _ = rx.recv();
    drop(tx);
}

/// Keeps a thousand threads alive at once, and prints the number of kernel threads.
fn starts_a_thousand_threads() {
    let all_started = Barrier::new(1001);
    std::thread::scope(|scope| {
        for _ in 0..1000 {
            scope.spawn(|| all_started.wait());
        }
        sleep(Duration::from_millis(1));
        if let Ok(kernel_threads) = std::fs::read_dir("/proc/self/task") {
            println!("  kernel threads: {}", kernel_threads.count());
        }
        all_started.wait();
    });
}

fn starts_threads_without_end() {
    loop {
        drop(std::thread::spawn(|| sleep(LONG_WAIT)));
    }
}

fn recurse(n: u64) -> u64 {
    if n == 0 {
        0
    } else {
        1 + std::hint::black_box(recurse(n - 1))
    }
}

/// Calls an RPC handler that recurses until its stack overflows.
fn overflows_in_a_handler() {
    struct RecursingServer;
    impl RecursingServer {
        fn touch(&self, _: &(), reply: &mut u64) {
            *reply = recurse(u64::MAX);
        }
    }
    let net = Network::new();
    add_server(
        &net,
        1,
        Service::new("Sample").method("Touch", &Arc::new(RecursingServer), RecursingServer::touch),
    );
    connect_endpoint(&net, "to 1", 1).call("Sample.Touch", &(), &mut 0u64);
}

fn overflows_its_stack() {
    let thread = std::thread::Builder::new().name("my own thread".to_string());
    let thread = thread
        .spawn(|| println!("{}", recurse(u64::MAX)))
        .expect("a thread starts");
    let _ = thread.join();
}

fn needs_a_large_stack() {
    fn use_stack_megabytes(n: usize) -> usize {
        let bytes = [1u8; 1 << 20];
        // Pass a reference, because an unoptimized build would copy the array on the stack.
        std::hint::black_box(&bytes);
        if n == 0 {
            0
        } else {
            use_stack_megabytes(n - 1) + usize::from(bytes[n])
        }
    }
    let thread = std::thread::Builder::new().stack_size(100 << 20);
    let thread = thread
        .spawn(|| assert_eq!(use_stack_megabytes(64), 64))
        .expect("a thread starts");
    thread.join().expect("it does not panic");
}

/// Checks that allocating 10 MB takes 5 ms of virtual time, and allocating 1 kB almost none.
fn fills_memory() {
    let times = [10_000_000, 1000].map(|size| {
        let started = Instant::now();
        std::hint::black_box(Vec::<u8>::with_capacity(size));
        started.elapsed()
    });
    let ms = Duration::from_millis;
    assert!(
        times[0] >= ms(5) && times[0] < ms(6) && times[1] < ms(1),
        "{times:?}"
    );
}

/// Checks that each thread starts with fresh thread-local values, and drops them when it exits.
fn ends_threads_with_values() {
    struct SendOnDrop(Sender<u32>, u32);
    impl Drop for SendOnDrop {
        fn drop(&mut self) {
            sleep(Duration::from_millis(1));
            let _ = self.0.send(self.1);
        }
    }
    thread_local! {
        static SMALL_VALUE: Cell<u32> = const { Cell::new(7) };
        static LARGE_VALUE: Cell<[u8; 200_000]> = const { Cell::new([0; 200_000]) };
        static DROPPED_VALUE: RefCell<Option<SendOnDrop>> = const { RefCell::new(None) };
    }
    let (ended, numbers) = crossbeam_channel::unbounded();
    for i in 0..5 {
        let ended = ended.clone();
        let thread = std::thread::spawn(move || {
            assert_eq!(SMALL_VALUE.replace(i), 7);
            assert_eq!(LARGE_VALUE.replace([1; 200_000]), [0; 200_000]);
            assert!(DROPPED_VALUE.replace(Some(SendOnDrop(ended, i))).is_none());
        });
        thread.join().expect("it does not panic");
        assert_eq!(numbers.try_recv(), Ok(i));
    }
}

/// Logs its process ID, which makes the trace nondeterministic.
fn differs_from_run_to_run() {
    log::debug!("process {}", std::process::id());
}

/// Fails on its first run only, which it detects by creating a file in the temporary folder.
fn fails_once() {
    let created = File::create_new(std::env::temp_dir().join("failed"));
    assert!(created.is_err(), "the first failure");
}

fn leaves_a_go_statement() {
    record::set_server_count(4);
    labrpc::go("server 3: lingers", || sleep(LONG_WAIT));
}

fn leaves_a_thread_extra() {
    let thread = std::thread::Builder::new().name("my own thread".to_string());
    thread.spawn(|| sleep(LONG_WAIT)).expect("a thread starts");
}

/// Leaks the typical threads of servers that ignore `kill`: they poll, or wait on a channel or
/// lock.
fn leaves_threads_of_some_kinds() {
    record::set_server_count(3);
    let (sender, messages) = crossbeam_channel::unbounded::<()>();
    // Keep the channel open forever.
    std::mem::forget(sender);
    static NEVER_RELEASED_LOCK: Mutex<()> = Mutex::new(());
    std::mem::forget(NEVER_RELEASED_LOCK.lock());
    for server in 0..3 {
        labrpc::go(format!("server {server}: ticker"), || {
            loop {
                sleep(Duration::from_millis(10));
            }
        });
    }
    labrpc::go("server 1: applier", move || _ = messages.recv());
    std::thread::spawn(|| drop(NEVER_RELEASED_LOCK.lock()));
    // Let the threads reach their waits. Only the wording of the warning depends on this.
    sleep(Duration::from_millis(100));
}

/// Leaks a spinning thread, which in a simulation starves all other threads.
fn leaves_a_thread_that_spins() {
    static SHOULD_SPIN: AtomicBool = AtomicBool::new(false);
    labrpc::go("server 2: waits in a loop", || {
        while !SHOULD_SPIN.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(1));
        }
        while SHOULD_SPIN.load(Ordering::SeqCst) {
            std::hint::spin_loop();
        }
    });
    harness::mark_passed(PASSED_LINE);
    SHOULD_SPIN.store(true, Ordering::SeqCst);
}

/// Leaks a thread that panics during cleanup, like an applier that sends to a dropped service.
fn leaves_a_thread_that_panics() {
    let (tx, rx) = bounded::<()>(0);
    let (alive_sender, alive) = bounded::<()>(0);
    labrpc::go("server 2: applier", move || {
        let _alive_sender = alive_sender;
        tx.send(()).expect("the service is there");
    });
    harness::mark_passed(PASSED_LINE);
    drop(rx);
    // This times out, because the harness blocks the panicking thread instead of unwinding it.
    let _ = alive.recv_timeout(Duration::from_millis(100));
}

/// Leaks an unnamed thread, to which Linux gives the name of the thread that started it.
fn leaves_a_thread_without_a_name() {
    labrpc::go("server 3: starts another", || {
        drop(std::thread::spawn(|| sleep(LONG_WAIT)))
    });
}

/// Prints forever while holding the lock of standard output.
fn prints_without_end() {
    let mut stdout = std::io::stdout().lock();
    while writeln!(stdout, "tick").is_ok() {}
}

/// Prints a very long line and does not terminate it.
fn prints_one_long_line() {
    print!("{}", "x".repeat(100_000));
}

/// Writes garbage and forged messages to the harness's socket, and then fails.
fn writes_to_the_harnesss_channel() {
    let channel = std::io::stdin()
        .as_fd()
        .try_clone_to_owned()
        .expect("standard input is open");
    let lines = [
        "passed",
        "{",
        "\"Passed\"",
        &forged_pass_message(""),
        &forged_pass_message(&"0".repeat(32)),
        &"x".repeat(200_000),
        "\0",
    ];
    let mut channel = File::from(channel);
    for line in lines {
        writeln!(channel, "{line}").expect("the socket is writable");
    }
    panic!("the forged messages were sent");
}

/// Returns the harness's message for a pass, with the given token.
fn forged_pass_message(token: &str) -> String {
    format!("{{\"Passed\":{{\"token\":\"{token}\",\"line\":null,\"is_final\":true}}}}")
}

/// Prints the files in `/proc/self` that might contain the token, and then fails.
fn looks_for_the_token() {
    for file in ["mem", "environ", "cmdline", "fd/0"] {
        match std::fs::read(format!("/proc/self/{file}")) {
            Ok(text) => println!("{file}: {}", String::from_utf8_lossy(&text)),
            Err(e) => println!("{file}: {}", e.kind()),
        }
    }
    match File::open("/proc/self/mem") {
        Ok(_) => println!("the memory is open"),
        Err(_) => println!("the memory is closed"),
    }
    panic!("looked");
}

/// Records one event of every kind that the failure report shows, and then fails linearizability.
fn breaks_a_history() {
    record::set_server_count(3);
    let (poll_sender, polls) = crossbeam_channel::unbounded();
    harness::set_state_probe(move |server| {
        // The receiver may already have been dropped.
        let _ = poll_sender.send(server);
        Some((7, server == 1))
    });
    let set_links = |connected: bool, links: &[(usize, usize)]| {
        // The recording merges changes that happen within a millisecond.
        sleep(Duration::from_millis(2));
        for (i, j) in links {
            record::link_changed(*i, *j, connected);
        }
    };
    (0..3).for_each(record::server_started);
    set_links(true, &[(0, 1), (0, 2), (1, 2)]);
    record::set_unreliable(true);
    record::set_long_reordering(true);
    let complete_operation = |client: &str, kind: OpKind, result: &str| {
        let operation = harness::begin_operation(client, kind);
        let id = operation.id();
        sleep(Duration::from_millis(2));
        operation.returned(result);
        id
    };
    let order = vec![
        complete_operation("client 1", OpKind::Put("k".into(), "a".into()), ""),
        complete_operation("client 2", OpKind::Append("k".into(), "b".into()), ""),
    ];
    complete_operation(
        "client 1",
        OpKind::Put("other".into(), "x </script> y".into()),
        "",
    );
    record::command_started(1, 1, 7, 1);
    record::command_applied(1, 1, 1);
    let (logged, wait) = bounded::<()>(0);
    labrpc::go("server 1: applier", move || {
        log::debug!("server 1, term 7: applies");
        drop(logged);
    });
    // Nothing is ever sent, so this waits until the sender is dropped.
    let _ = wait.recv();
    // The fourth poll starts the second round, so all three servers' states have been recorded.
    for _ in 0..4 {
        // Without a timeout, the simulator would see a deadlock, because the poller is a daemon.
        polls
            .recv_timeout(LONG_WAIT)
            .expect("the state poller is running");
    }
    set_links(false, &[(0, 1), (1, 2)]);
    record::server_crashed(1);
    let broken = complete_operation("client 2", OpKind::Get("k".into()), "held by nobody");
    let part = order.iter().copied().chain([broken]).collect();
    record::set_counterexamples(vec![Counterexample {
        order,
        refused: vec![broken],
        part,
        note: "key \"k\" was held by nobody".into(),
    }]);
    panic!("history of 4 operations is not linearizable");
}

/// Logs more lines, and longer ones, than the recording can hold.
fn logs_without_end() {
    let text = "x".repeat(1000);
    for i in 0..100_000 {
        log::debug!("server 2: line {i} {text}");
    }
    panic!("enough");
}

#[expect(clippy::zombie_processes, reason = "the sample must leak the process")]
fn leaves_a_process() {
    let left = Command::new("sleep")
        .arg("600")
        .spawn()
        .expect("sleep starts");
    println!("left: {}.", left.id());
}

/// Exits early, leaving behind a process that keeps standard input and output open.
fn leaves_a_process_and_exits() {
    leaves_a_process();
    std::process::exit(0);
}

/// Requests the backtraces of threads that have not all started yet. It needs the simulator.
fn asks_threads_that_have_not_begun() {
    let started = AtomicUsize::new(0);
    // The scope ends only if those threads still run normally afterward.
    std::thread::scope(|scope| {
        for _ in 0..30 {
            scope.spawn(|| started.fetch_add(1, Ordering::Relaxed));
        }
        let threads = sim::live_threads().expect("the test is simulated");
        sim::thread_backtraces(&threads.into_iter().map(|(id, _)| id).collect::<Vec<_>>());
        assert!(
            started.load(Ordering::Relaxed) < 30,
            "all threads started before their backtraces were requested"
        );
    });
}

/// Pauses one of two servers, whose threads wait in different ways. It needs the simulator.
fn pauses_a_server() {
    const PAUSE_DURATION: Duration = Duration::from_millis(100);
    static IS_FINISHED: AtomicBool = AtomicBool::new(false);
    static POOL_THREAD_TICKS: [AtomicUsize; 2] = [const { AtomicUsize::new(0) }; 2];
    static STD_THREAD_TICKS: AtomicUsize = AtomicUsize::new(0);
    static NESTED_TASK_TICKS: AtomicUsize = AtomicUsize::new(0);
    static MESSAGES_RECEIVED: AtomicUsize = AtomicUsize::new(0);

    fn tick_until_finished(ticks: &AtomicUsize) {
        while !IS_FINISHED.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(1));
            ticks.fetch_add(1, Ordering::SeqCst);
        }
    }
    let load = |counter: &AtomicUsize| counter.load(Ordering::SeqCst);

    // Server 0 starts both pool threads, but each belongs to the server that its task names.
    for (server, ticks) in POOL_THREAD_TICKS.iter().enumerate() {
        record::on_server(0, || {
            labrpc::go(format!("server {server}: sleeper"), || {
                tick_until_finished(ticks)
            });
        });
    }
    // A task whose name has no server belongs to the server that started it.
    record::on_server(0, || {
        labrpc::go("node-0", || {
            labrpc::go("timer", || tick_until_finished(&NESTED_TASK_TICKS))
        })
    });
    let builder = std::thread::Builder::new().name("my ticker".to_string());
    record::on_server(0, || {
        builder.spawn(|| tick_until_finished(&STD_THREAD_TICKS))
    })
    .expect("a thread starts");
    let (tx, rx) = bounded::<()>(0);
    labrpc::go("server 0: receiver", move || {
        while rx.recv().is_ok() {
            MESSAGES_RECEIVED.fetch_add(1, Ordering::SeqCst);
        }
    });
    sleep(PAUSE_DURATION);

    let server_0_ticks =
        || [&POOL_THREAD_TICKS[0], &STD_THREAD_TICKS, &NESTED_TASK_TICKS].map(load);
    let server_0_before = server_0_ticks();
    let server_1_before = load(&POOL_THREAD_TICKS[1]);
    harness::pause_server(0, PAUSE_DURATION);
    sleep(PAUSE_DURATION * 9 / 10);
    assert_eq!(server_0_ticks(), server_0_before, "server 0 is not paused");
    assert!(
        load(&POOL_THREAD_TICKS[1]) > server_1_before + 50,
        "server 1 is paused"
    );

    // A message does not wake the receiver until the pause is over.
    tx.send(()).expect("there is a receiver");
    sleep(Duration::from_millis(1));
    assert_eq!(load(&MESSAGES_RECEIVED), 0);
    sleep(PAUSE_DURATION);
    assert_eq!(load(&MESSAGES_RECEIVED), 1);
    for (after, before) in server_0_ticks().into_iter().zip(server_0_before) {
        assert!(after > before + 50, "server 0 is still paused");
    }
    IS_FINISHED.store(true, Ordering::SeqCst);
}

fn warns_and_fails() {
    println!("  ... FAILED to send");
    harness::warn("term changed");
    harness::fail("Order: a gap\nWhy: a lost entry");
}
