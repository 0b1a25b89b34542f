//! Tests that end in every way a test can end, for the tests of the harness.

use crossbeam_channel::bounded;
use harness::record::{self, Finding, OpKind};
use harness::{Launcher, LeakPolicy, PassedLine, SimulatedRun, TestRun, TrustLevel};
use labrpc::{ClientEnd, Network, Server, Service};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::process::{Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Barrier};
use std::thread::sleep;
use std::time::{Duration, Instant};

// Each test runs in a process of its own, so that what its threads share can be static.

/// The last line of the tests that pass.
const PASSED: PassedLine = PassedLine {
    seconds: 0.0,
    servers: 3,
    rpcs: 12,
    rpc_width: 5,
    operations: 1,
};

/// Longer than any test waits.
const FOREVER: Duration = Duration::from_secs(600);

/// The variable that sets the time limit of each test, in seconds. Without it the limit is as long as that of the lab's
/// tests: on an overloaded machine, a test that does not hang must not reach it.
const LIMIT: &str = "SAMPLE_LIMIT";

/// The tests, each with the name of its function. Those that return pass.
macro_rules! tests {
    ($($test:ident)*) => { [$((stringify!($test), || sample($test))),*] };
}

const TESTS: [harness::Test; 51] = tests! {
    passes panics panics_on_a_thread panics_in_a_go_statement dies_by_exit dies_by_abort hangs deadlocks leaves_a_go_statement
    leaves_a_thread_without_a_name leaves_threads_of_some_kinds leaves_a_thread_that_spins
    leaves_a_thread_that_panics leaves_a_thread_extra writes_to_the_harnesss_channel looks_for_the_token leaves_a_process
    leaves_a_process_and_exits prints_without_end prints_one_long_line breaks_a_history logs_without_end dies_not waits_without_end
    spins fails_now_and_then shares_a_lock leaves_nobody logs_what_is_locked panics_at_length panics_without_its_file
    misses_an_element differs_from_run_to_run fails_once starts_a_thousand_threads starts_threads_without_end overflows_its_stack
    needs_a_large_stack ends_threads_with_values fills_memory pauses_a_server asks_threads_that_have_not_begun exchanges_messages
    elects_two_leaders leaves_stdout_locked leaves_threads_at_work leaves_a_thread_that_aborts
    holds_a_lock_across_an_rpc sends_with_the_lock_held panics_on_a_thread_without_a_name overflows_in_a_handler
};

fn main() -> ExitCode {
    if std::env::args().nth(1).as_deref() == Some("copies") {
        compare_copies();
        return ExitCode::SUCCESS;
    }
    let limit = std::env::var(LIMIT)
        .ok()
        .and_then(|seconds| seconds.parse().ok());
    harness::run_with_time_limit(
        limit.map_or(harness::LIMIT, Duration::from_secs),
        &TESTS,
        const { &tests!(measures_time is_too_slow) },
    )
}

/// Simulates a test with some seeds in copies of this process, and in new processes. Prints how each run ends.
fn compare_copies() {
    harness::prepare_to_fork();
    for seed in 1..=4 {
        let program = Command::new(std::env::current_exe().expect("it has a file"));
        for launch in [Launcher::Copy(&TESTS), Launcher::Program(program)] {
            let run = TestRun {
                launch,
                test: "shares_a_lock",
                limit: FOREVER,
                trust: TrustLevel::OneOfMany,
                workspace: None,
                simulation: Some(SimulatedRun {
                    seed,
                    ..SimulatedRun::default()
                }),
                left_threads: LeakPolicy::Ignore,
            };
            let mut output = Vec::new();
            let result = harness::run_test(run, &mut |text| output.extend_from_slice(text));
            println!("{seed}: {result:?} {:?}", String::from_utf8_lossy(&output));
        }
    }
}

fn sample(test: fn()) {
    harness::begin_test("Test: sample");
    test();
    harness::mark_passed(PASSED);
}

fn dies_not() {
    passes();
}

/// Sleeps for a minute of virtual time. Always simulated.
fn measures_time() {
    let begun = Instant::now();
    sleep(Duration::from_secs(60));
    let elapsed = begun.elapsed();
    assert!(
        (60..61).contains(&elapsed.as_secs()),
        "a minute took {elapsed:?}"
    );
}

/// Fails. Always simulated.
fn is_too_slow() {
    let begun = Instant::now();
    sleep(Duration::from_secs(60));
    assert!(
        begun.elapsed() < Duration::from_secs(60),
        "it took a minute"
    );
}

fn passes() {
    drop(harness::operation("client 1", "get(\"x\")"));
    labrpc::go("server 1: ends", || log::debug!("a line of the log"));
}

/// A thread that holds standard output, and one that holds standard error, outlive the test.
fn leaves_stdout_locked() {
    static HELD: Barrier = Barrier::new(2);
    std::thread::spawn(|| {
        let _locks = (std::io::stdout().lock(), std::io::stderr().lock());
        HELD.wait();
        sleep(FOREVER);
    });
    HELD.wait();
}

/// Threads that print, log, allocate, start threads, take locks and look at their stacks outlive the test: the process ends
/// while they do.
fn leaves_threads_at_work() {
    static LOCK: Mutex<u64> = Mutex::new(0);
    let works: [fn(); 7] = [
        || print!("{}", "\r".repeat(100)),
        || eprint!("{}", "\r".repeat(100)),
        || log::debug!("at work"),
        || drop(vec![0_u8; 100_000]),
        || drop(std::thread::spawn(|| {}).join()),
        || *LOCK.lock() += 1,
        || drop(std::backtrace::Backtrace::force_capture().to_string()),
    ];
    for work in works {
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

/// A thread that outlives the test ends the process.
fn leaves_a_thread_that_aborts() {
    std::thread::spawn(|| {
        sleep(Duration::from_millis(100));
        std::process::abort();
    });
}

fn panics() {
    harness::mark_passed(PASSED);
    panic!("expected one leader, got none");
}

fn misses_an_element() {
    record::about_text("x 0 1 y");
    panic!("missing element \"x 0 1 y\" in Append result");
}

/// A server that asks another one before it answers.
struct Asker(Option<ClientEnd>);

#[derive(Serialize, Deserialize, Default)]
struct GetArgs {
    key: String,
    attempt: u64,
}

#[derive(Serialize, Deserialize, Default)]
struct GetReply {
    value: Option<String>,
}

impl Asker {
    fn get(&self, args: &GetArgs, reply: &mut GetReply) {
        if let Some(other) = &self.0 {
            other.call("Sample.Get", args, reply);
        } else if args.attempt == 3 {
            sleep(FOREVER);
        } else {
            reply.value = Some(format!("</script> of {}", args.key));
        }
    }
}

/// A server whose handler needs its lock.
struct LockedServer(Mutex<u64>);

impl LockedServer {
    fn touch(&self, _: &(), reply: &mut u64) {
        *reply = *self.0.lock();
    }
}

/// Two servers, and an end to each of them.
fn locked_servers(net: &Network) -> [(Arc<LockedServer>, ClientEnd); 2] {
    [0, 1].map(|number| {
        let locked = Arc::new(LockedServer(Mutex::new(0)));
        serve(
            net,
            number,
            Service::new("Sample").method("Touch", &locked, LockedServer::touch),
        );
        (locked, end(net, &format!("to {number}"), number))
    })
}

fn serve(net: &Network, number: usize, service: Service) {
    let mut server = Server::new();
    server.add_service(service);
    net.add_server(number, server);
}

/// An end of this name, which is connected with a server.
fn end(net: &Network, name: &str, to: usize) -> ClientEnd {
    let end = net.make_end(name);
    net.connect(name, to);
    net.enable(name, true);
    end
}

/// Each of two servers asks the other while it holds its own lock.
fn holds_a_lock_across_an_rpc() {
    let net = Network::new();
    let [(first, to_first), (second, to_second)] = locked_servers(&net);
    record::servers(2);
    (0..2).for_each(record::up);
    record::end_of_server("to 0", 1);
    record::end_of_server("to 1", 0);
    let asked = [first.clone(), second.clone()];
    harness::observe(move |server| Some((*asked[server].0.lock(), false)));
    static BOTH_HOLD_THEIRS: Barrier = Barrier::new(2);
    for (number, own, other) in [(0, first, to_second), (1, second, to_first)] {
        labrpc::go(format!("server {number}: asks"), move || {
            let mut state = own.0.lock();
            BOTH_HOLD_THEIRS.wait();
            other.call("Sample.Touch", &(), &mut *state);
        });
    }
    sleep(FOREVER);
}

/// A server sends with its lock held, and the receiver needs the lock before it receives.
fn sends_with_the_lock_held() {
    let net = Network::new();
    let [(server, end), _] = locked_servers(&net);
    let (apply_ch, applied) = bounded::<u64>(0);
    let (holds, held) = bounded::<()>(0);
    labrpc::go("server 0: applier", move || {
        let state = server.0.lock();
        drop(holds);
        let _ = apply_ch.send(*state);
    });
    let _ = held.recv();
    // Its answer comes only after the send, which waits for it.
    end.call("Sample.Touch", &(), &mut 0u64);
    let _ = applied.recv();
}

/// A client asks server 0, which asks server 1. The second of its requests is cut off, the third has no reply.
fn exchanges_messages() {
    record::servers(2);
    let net = Network::new();
    let (client, other) = (end(&net, "client to 0", 0), end(&net, "0 to 1", 1));
    record::end_of_client("client to 0", "client 7");
    record::end_of_server("0 to 1", 0);
    for (number, asks) in [Some(other), None].into_iter().enumerate() {
        serve(
            &net,
            number,
            Service::new("Sample").method("Get", &Arc::new(Asker(asks)), Asker::get),
        );
        record::up(number);
    }
    let ask = move |attempt: u64, reply: &mut GetReply| {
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
        ask(0, &mut GetReply::default());
    }
    sleep(Duration::from_millis(20));
    let get = harness::operation("client 7", "get(\"k\")");
    net.enable("client to 0", false);
    ask(1, &mut GetReply::default());
    net.enable("client to 0", true);
    let mut reply = GetReply::default();
    assert!(ask(2, &mut reply));
    get.returned(&reply.value.unwrap_or_default());
    record::about_client("client 7");
    labrpc::go("another client", move || {
        ask(3, &mut GetReply::default());
    });
    sleep(Duration::from_millis(50));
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

/// Votes for everybody.
struct Voter;

impl Voter {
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

/// Server 2 votes for servers 0 and 1 in term 5. Both lead after that, which only their messages tell. A client puts something.
fn elects_two_leaders() {
    const PAUSE: Duration = Duration::from_millis(30);
    record::servers(3);
    (0..3).for_each(record::up);
    let net = Network::new();
    let voter = Arc::new(Voter);
    let service = Service::new("Sample")
        .method("RequestVote", &voter, Voter::request_vote)
        .method("AppendEntries", &voter, Voter::append_entries)
        .method("Put", &voter, Voter::put);
    serve(&net, 2, service);
    record::leads(2, 1);
    sleep(PAUSE);
    record::end_of_client("of the client", "client 4");
    let client = end(&net, "of the client", 2);
    for seq in 1..=3 {
        let _put = harness::operation("client 4", format!("put(\"{seq}\")"));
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
        record::end_of_server(name, candidate);
        let end = end(&net, name, 2);
        sleep(PAUSE);
        end.call(
            "Sample.RequestVote",
            &TermArgs { term: 5 },
            &mut VoteReply::default(),
        );
        end.call("Sample.AppendEntries", &TermArgs { term: 5 }, &mut 0u64);
    }
    sleep(PAUSE);
    harness::check_raft_rules(report::breaks_rule);
    record::about_server(1);
    panic!("election safety: servers 0 and 1 lead in term 5");
}

/// JSON writes each of its bytes as six.
fn panics_at_length() {
    panic!("{}", "\u{1f}".repeat(100_000));
}

/// Panics when the program's file, which has the lines of the backtrace, cannot be read to its end: it is a pipe without a
/// writer. The kernel gives a program this name when its file is gone.
fn panics_without_its_file() {
    let program = std::env::current_exe().expect("the program has a file");
    std::fs::remove_file(&program).expect("the file can be removed");
    let pipe = format!("{} (deleted)", program.display());
    let made = Command::new("mkfifo")
        .arg(pipe)
        .stdin(Stdio::null())
        .status();
    assert!(made.is_ok_and(|made| made.success()), "mkfifo works");
    panic!("commit index went back");
}

fn panics_on_a_thread() {
    let thread = std::thread::Builder::new().name("server 1: own thread".to_string());
    thread
        .spawn(|| panic!("index out of bounds"))
        .expect("a thread starts");
    sleep(FOREVER);
}

fn panics_on_a_thread_without_a_name() {
    labrpc::go("server 2: applier", || {
        drop(std::thread::spawn(|| panic!("index out of bounds")))
    });
    sleep(FOREVER);
}

fn panics_in_a_go_statement() {
    record::servers(3);
    (0..3).for_each(record::up);
    labrpc::go("server 2: applier", || panic!("apply out of order"));
    sleep(FOREVER);
}

fn dies_by_exit() {
    println!("test result: ok. 12 passed");
    std::process::exit(0);
}

fn dies_by_abort() {
    std::process::abort();
}

fn hangs() {
    drop(harness::operation("client 1", "put(\"x\")"));
    let _operation = harness::operation("client 1", "get(\"x\")");
    labrpc::go("server 1: stuck", || sleep(FOREVER));
    sleep(FOREVER);
}

fn deadlocks() {
    static LOCKS: [Mutex<()>; 2] = [const { Mutex::new(()) }; 2];
    static BOTH_HOLD_ONE: Barrier = Barrier::new(2);
    for i in 0..2 {
        labrpc::go(format!("server {i}: locker"), move || {
            let _first = LOCKS[i].lock();
            BOTH_HOLD_ONE.wait();
            let _second = LOCKS[1 - i].lock();
        });
    }
    sleep(FOREVER);
}

/// No locks, so this is nothing that parking_lot could find.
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

/// Without a call in the loop: where a thread stands in another function, or leaves it, is a matter of real time.
#[expect(clippy::empty_loop, reason = "a thread that does nothing else")]
fn spins() {
    labrpc::go("server 1: never runs", || ());
    loop {}
}

/// Two threads read a number, and then write one more.
fn fails_now_and_then() {
    static NUMBER: Mutex<u32> = Mutex::new(0);
    let begun = Instant::now();
    let add = |i: u32| {
        harness::spawn_client(format!("client {i}"), move || {
            sleep(Duration::from_millis(rand::random_range(0..10)));
            let old = *NUMBER.lock();
            log::debug!("client {i} has read {old}");
            sleep(Duration::from_millis(1));
            *NUMBER.lock() = old + 1;
        })
    };
    let tasks: Vec<_> = (0..2).map(add).collect();
    tasks.into_iter().for_each(harness::Task::wait);
    assert!(*NUMBER.lock() == 2, "lost update at {:?}", begun.elapsed());
}

/// Shares a lock with the thread that asks servers for their state, which may lose the processor while it holds the lock.
fn shares_a_lock() {
    static LOCK: Mutex<()> = Mutex::new(());
    // Simulated threads change at allocations, of which ten take a microsecond.
    let work = |n| (0..n).for_each(|i| drop(std::hint::black_box(Box::new(i))));
    record::servers(1);
    harness::observe(move |_| {
        let _held = LOCK.lock();
        work(20_000);
        None
    });
    let clients = (0..2).map(|i| {
        harness::spawn_client(format!("client {i}"), move || {
            for _ in 0..2000 {
                work(1000);
                drop(LOCK.lock());
            }
        })
    });
    clients
        .collect::<Vec<_>>()
        .into_iter()
        .for_each(harness::Task::wait);
}

/// Formatting it takes a lock.
struct Locked(&'static Mutex<u32>);

impl fmt::Display for Locked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.lock())
    }
}

fn logs_what_is_locked() {
    static NUMBER: Mutex<u32> = Mutex::new(0);
    let counts = harness::spawn_client("client 1", || {
        for _ in 0..20 {
            let mut number = NUMBER.lock();
            sleep(Duration::from_millis(1));
            *number += 1;
        }
    });
    let number = Locked(&NUMBER);
    for _ in 0..20 {
        log::debug!("server 1: {number}");
        sleep(Duration::from_micros(100));
    }
    counts.wait();
}

/// The last thread that could run ends.
fn leaves_nobody() {
    let (tx, rx) = bounded::<()>(1);
    std::thread::spawn(|| log::debug!("server 1: ends"));
    let _ = rx.recv();
    drop(tx);
}

/// All of them run at the same time.
fn starts_a_thousand_threads() {
    let all_run = Barrier::new(1001);
    std::thread::scope(|scope| {
        (0..1000).for_each(|_| _ = scope.spawn(|| all_run.wait()));
        sleep(Duration::from_millis(1));
        if let Ok(kernel_threads) = std::fs::read_dir("/proc/self/task") {
            println!("  kernel threads: {}", kernel_threads.count());
        }
        all_run.wait();
    });
}

fn starts_threads_without_end() {
    loop {
        drop(std::thread::spawn(|| sleep(FOREVER)));
    }
}

fn recurse(n: u64) -> u64 {
    if n == 0 {
        0
    } else {
        1 + std::hint::black_box(recurse(n - 1))
    }
}

/// A handler that calls itself without end.
fn overflows_in_a_handler() {
    struct Recursive;
    impl Recursive {
        fn touch(&self, _: &(), reply: &mut u64) {
            *reply = recurse(u64::MAX);
        }
    }
    let net = Network::new();
    serve(
        &net,
        1,
        Service::new("Sample").method("Touch", &Arc::new(Recursive), Recursive::touch),
    );
    end(&net, "to 1", 1).call("Sample.Touch", &(), &mut 0u64);
}

fn overflows_its_stack() {
    let thread = std::thread::Builder::new().name("my own thread".to_string());
    let thread = thread
        .spawn(|| println!("{}", recurse(u64::MAX)))
        .expect("a thread starts");
    let _ = thread.join();
}

fn needs_a_large_stack() {
    fn fill(n: usize) -> usize {
        let bytes = [1u8; 1 << 20];
        // By reference: without optimisation, a value would lie on the stack twice.
        std::hint::black_box(&bytes);
        if n == 0 {
            0
        } else {
            fill(n - 1) + usize::from(bytes[n])
        }
    }
    let thread = std::thread::Builder::new().stack_size(100 << 20);
    let thread = thread
        .spawn(|| assert_eq!(fill(64), 64))
        .expect("a thread starts");
    thread.join().expect("it does not panic");
}

/// Ten million bytes take five milliseconds, and a thousand nothing.
fn fills_memory() {
    let times = [10_000_000, 1000].map(|size| {
        let begun = Instant::now();
        std::hint::black_box(Vec::<u8>::with_capacity(size));
        begun.elapsed()
    });
    let ms = Duration::from_millis;
    assert!(
        times[0] >= ms(5) && times[0] < ms(6) && times[1] < ms(1),
        "{times:?}"
    );
}

/// Each of the threads begins with the initial value, and drops what it has put there when it ends.
fn ends_threads_with_values() {
    struct Last(crossbeam_channel::Sender<u32>, u32);
    impl Drop for Last {
        fn drop(&mut self) {
            sleep(Duration::from_millis(1));
            let _ = self.0.send(self.1);
        }
    }
    thread_local! {
        static NUMBER: std::cell::Cell<u32> = const { std::cell::Cell::new(7) };
        static LARGE: std::cell::Cell<[u8; 200_000]> = const { std::cell::Cell::new([0; 200_000]) };
        static LAST: std::cell::RefCell<Option<Last>> = const { std::cell::RefCell::new(None) };
    }
    let (ended, numbers) = crossbeam_channel::unbounded();
    for i in 0..5 {
        let ended = ended.clone();
        let thread = std::thread::spawn(move || {
            assert_eq!(NUMBER.replace(i), 7);
            assert_eq!(LARGE.replace([1; 200_000]), [0; 200_000]);
            assert!(LAST.replace(Some(Last(ended, i))).is_none());
        });
        thread.join().expect("it does not panic");
        assert_eq!(numbers.try_recv(), Ok(i));
    }
}

fn differs_from_run_to_run() {
    log::debug!("process {}", std::process::id());
}

/// Fails if there is no file `failed` in the folder for temporary files, and makes it.
fn fails_once() {
    let made = File::create_new(std::env::temp_dir().join("failed"));
    assert!(made.is_err(), "the first failure");
}

fn leaves_a_go_statement() {
    record::servers(4);
    labrpc::go("server 3: lingers", || sleep(FOREVER));
}

fn leaves_a_thread_extra() {
    let thread = std::thread::Builder::new().name("my own thread".to_string());
    thread.spawn(|| sleep(FOREVER)).expect("a thread starts");
}

/// What the threads of servers do that are never killed: they wait in every way, or poll.
fn leaves_threads_of_some_kinds() {
    record::servers(3);
    let (never, messages) = crossbeam_channel::unbounded::<()>();
    // The channel stays open.
    std::mem::forget(never);
    static HELD: Mutex<()> = Mutex::new(());
    std::mem::forget(HELD.lock());
    for server in 0..3 {
        labrpc::go(format!("server {server}: ticker"), || {
            loop {
                sleep(Duration::from_millis(10));
            }
        });
    }
    labrpc::go("server 1: applier", move || _ = messages.recv());
    std::thread::spawn(|| drop(HELD.lock()));
    // So that all of them are where they wait. Nothing depends on it but the words of the warning.
    sleep(Duration::from_millis(100));
}

/// Simulated, this thread lets no other run.
fn leaves_a_thread_that_spins() {
    static SPINS: AtomicBool = AtomicBool::new(false);
    labrpc::go("server 2: waits in a loop", || {
        while !SPINS.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(1));
        }
        while SPINS.load(Ordering::SeqCst) {
            std::hint::spin_loop();
        }
    });
    harness::mark_passed(PASSED);
    SPINS.store(true, Ordering::SeqCst);
}

/// The thread panics when the test is cleaned up, as one does that sends to a service that is gone.
fn leaves_a_thread_that_panics() {
    let (tx, rx) = bounded::<()>(0);
    let (panics, wait) = bounded::<()>(0);
    labrpc::go("server 2: applier", move || {
        let _panics = panics;
        tx.send(()).expect("the service is there");
    });
    harness::mark_passed(PASSED);
    drop(rx);
    // The thread keeps the channel: a panic does not unwind it.
    let _ = wait.recv_timeout(Duration::from_millis(100));
}

/// Linux gives such a thread the name of the thread that starts it.
fn leaves_a_thread_without_a_name() {
    labrpc::go("server 3: starts another", || {
        drop(std::thread::spawn(|| sleep(FOREVER)))
    });
}

/// Keeps the harness from printing, too.
fn prints_without_end() {
    let mut stdout = std::io::stdout().lock();
    while writeln!(stdout, "tick").is_ok() {}
}

/// The report comes at the end of this line.
fn prints_one_long_line() {
    print!("{}", "x".repeat(100_000));
}

/// Writes the harness's own words to where it reports, but not its token.
fn writes_to_the_harnesss_channel() {
    let channel = std::io::stdin()
        .as_fd()
        .try_clone_to_owned()
        .expect("standard input is open");
    let lines = [
        "passed",
        "{",
        "\"Passed\"",
        &forged(""),
        &forged(&"0".repeat(32)),
        &"x".repeat(200_000),
        "\0",
    ];
    let mut channel = File::from(channel);
    lines
        .iter()
        .for_each(|line| writeln!(channel, "{line}").expect("it is writable"));
    panic!("it is not");
}

/// The harness's message that the test has passed, with a token that is wrong.
fn forged(token: &str) -> String {
    format!("{{\"Passed\":{{\"token\":\"{token}\",\"line\":null,\"is_last\":true}}}}")
}

/// Opens everything that safe code can open, prints what it finds, and fails.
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

/// Does one of everything that a picture shows.
fn breaks_a_history() {
    record::servers(3);
    let (asked, answered) = crossbeam_channel::unbounded();
    harness::observe(move |server| {
        // Nobody may wait for it any more.
        let _ = asked.send(server);
        Some((7, server == 1))
    });
    let link = |connected: bool, links: &[(usize, usize)]| {
        // Changes within a millisecond are one change.
        sleep(Duration::from_millis(2));
        links
            .iter()
            .for_each(|(i, j)| record::link(*i, *j, connected));
    };
    (0..3).for_each(record::up);
    link(true, &[(0, 1), (0, 2), (1, 2)]);
    record::unreliable(true);
    record::long_reordering(true);
    let done = |who: &str, what: OpKind, result: &str| {
        let operation = harness::operation(who, what);
        let id = operation.id();
        sleep(Duration::from_millis(2));
        operation.returned(result);
        id
    };
    let order = vec![
        done("client 1", OpKind::Put("k".into(), "a".into()), ""),
        done("client 2", OpKind::Append("k".into(), "b".into()), ""),
    ];
    done(
        "client 1",
        OpKind::Put("other".into(), "x </script> y".into()),
        "",
    );
    record::started(1, 1, 7, 1);
    record::applied(1, 1, 1);
    let (logged, wait) = bounded::<()>(0);
    labrpc::go("server 1: applier", move || {
        log::debug!("server 1, term 7: applies");
        drop(logged);
    });
    // Nothing is sent: this waits for the thread's end.
    let _ = wait.recv();
    // After four answers each server has been asked, and its answer is noted: the next round has begun.
    for _ in 0..4 {
        // With a limit: a simulation takes a test for deadlocked that only a watcher can wake.
        answered.recv_timeout(FOREVER).expect("the harness asks");
    }
    link(false, &[(0, 1), (1, 2)]);
    record::down(1);
    let broken = done("client 2", OpKind::Get("k".into()), "held by nobody");
    let part = order.iter().copied().chain([broken]).collect();
    record::found(vec![Finding {
        order,
        refused: vec![broken],
        part,
        note: "key \"k\" was held by nobody".into(),
    }]);
    panic!("history of 4 operations is not linearizable");
}

/// More than can be kept, and each line longer than is kept.
fn logs_without_end() {
    let text = "x".repeat(1000);
    for i in 0..100_000 {
        log::debug!("server 2: line {i} {text}");
    }
    panic!("enough");
}

#[expect(clippy::zombie_processes, reason = "that is the point")]
fn leaves_a_process() {
    let left = Command::new("sleep")
        .arg("600")
        .spawn()
        .expect("sleep starts");
    println!("left: {}.", left.id());
}

/// The process that is left holds standard input and output.
fn leaves_a_process_and_exits() {
    leaves_a_process();
    harness::mark_passed(PASSED);
    std::process::exit(0);
}

/// Asks threads where they are; some of them have not begun. For simulations only.
fn asks_threads_that_have_not_begun() {
    let begun = AtomicUsize::new(0);
    // Threads that were asked early run as any other.
    std::thread::scope(|scope| {
        (0..30).for_each(|_| _ = scope.spawn(|| begun.fetch_add(1, Ordering::Relaxed)));
        let threads = sim::threads().expect("the test is simulated");
        sim::whereabouts(&threads.into_iter().map(|(id, _)| id).collect::<Vec<_>>());
        assert!(
            begun.load(Ordering::Relaxed) < 30,
            "all threads have run before they were asked"
        );
    });
}

/// Pauses one of two servers, whose threads wait in different ways. For simulations only.
fn pauses_a_server() {
    const PAUSE: Duration = Duration::from_millis(100);
    static OVER: AtomicBool = AtomicBool::new(false);
    // How often a thread of each server has slept, and one that server 0 has started by itself, and how many messages another one of server 0
    // has received.
    static COUNTS: [AtomicUsize; 4] = [const { AtomicUsize::new(0) }; 4];
    fn sleeps(count: usize) {
        while !OVER.load(Ordering::SeqCst) {
            sleep(Duration::from_millis(1));
            COUNTS[count].fetch_add(1, Ordering::SeqCst);
        }
    }
    // labrpc's threads work for any server, whichever has started them.
    for server in 0..2 {
        record::on_server(0, || {
            labrpc::go(format!("server {server}: sleeper"), move || sleeps(server))
        });
    }
    let own = std::thread::Builder::new().name("my ticker".to_string());
    record::on_server(0, || own.spawn(|| sleeps(3))).expect("a thread can be started");
    let (tx, rx) = bounded::<()>(0);
    labrpc::go("server 0: receiver", move || {
        rx.iter()
            .for_each(|()| _ = COUNTS[2].fetch_add(1, Ordering::SeqCst));
    });
    let counted = || [0, 1, 2, 3].map(|i: usize| COUNTS[i].load(Ordering::SeqCst));
    sleep(PAUSE);
    let (before, begun) = (counted(), Instant::now());
    harness::pause_server(0, PAUSE);
    sleep(PAUSE * 9 / 10);
    let during = counted();
    assert_eq!(
        (before[0], before[3]),
        (during[0], during[3]),
        "server 0 runs"
    );
    assert!(during[1] > before[1] + 50, "server 1 does not run");
    // The receiver waits for this message, and is paused.
    tx.send(()).expect("there is a receiver");
    sleep(Duration::from_millis(1));
    assert_eq!(counted()[2], 0);
    sleep(PAUSE);
    assert_eq!(counted()[2], 1);
    for thread in [0, 3] {
        assert!(
            counted()[thread] > during[thread] + 50,
            "server 0 still pauses, after {:?}",
            begun.elapsed()
        );
    }
    OVER.store(true, Ordering::SeqCst);
}
