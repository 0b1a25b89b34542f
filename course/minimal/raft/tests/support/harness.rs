//! Runs the tests of both labs, in place of Go's runtime and `go test`.
//!
//! Rust cannot stop a thread, and a panic normally ends only its own thread. So each test runs in
//! a child process, which exits after a panic, at the time limit, or when the test returns.
#![allow(dead_code, reason = "each lab uses only some of these functions")]

use crossbeam_channel::{Receiver, bounded};
use parking_lot::Mutex;
use std::io::{self, BufRead, BufReader, Write, stdout};
use std::panic;
use std::process::{Command, ExitCode, ExitStatus, Termination, exit};
use std::sync::LazyLock;
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};

const TEST_TIME_LIMIT: Duration = Duration::from_secs(120);

/// How long a call into the solution may take before a warning names it.
const STUCK_CALL_TIME: Duration = Duration::from_secs(10);

/// How long a test waits for a server's `kill`.
const KILL_WAIT_TIME: Duration = Duration::from_millis(50);

/// The name of the threads that call `kill`.
const KILL_TASK_NAME: &str = "kill";

/// The variable that is set in a child process. Set it yourself to run one test in a debugger.
const CHILD_VARIABLE: &str = "LAB_TEST_PROCESS";

// A child's exit codes. None is 0, so that `exit(0)` in a solution does not count as a pass.
const FAILED_EXIT_CODE: i32 = 1;
const PASSED_EXIT_CODE: i32 = 24;
const TIMEOUT_EXIT_CODE: i32 = 25;

static START_TIME: LazyLock<Instant> = LazyLock::new(Instant::now);
static PENDING_CALLS: Mutex<Vec<PendingCall>> = Mutex::new(Vec::new());

/// Locked while a panic is printed, so that the test cannot pass meanwhile.
static HAS_PASSED: Mutex<bool> = Mutex::new(false);

/// A call into the solution that has neither returned nor caused a warning.
struct PendingCall {
    thread: ThreadId,
    description: String,
    start_time: Instant,
}

/// Runs a test in a child process, and fails if the test does. Every `#[test]` calls this, with
/// its function and that function's `path`, which starts with the name of the crate.
pub fn run_test<T: Termination>(path: &str, test: fn() -> T) {
    if std::env::var_os(CHILD_VARIABLE).is_some() {
        run_as_child(test);
    }
    let (_, name) = path.split_once("::").expect("a path has a crate");
    let status = run_child(name).expect("cannot start a process");
    let seconds = TEST_TIME_LIMIT.as_secs();
    let _ = match status.code() {
        Some(PASSED_EXIT_CODE) => return,
        Some(FAILED_EXIT_CODE) => Ok(()),
        Some(TIMEOUT_EXIT_CODE) => writeln!(stdout(), "test took longer than {seconds} seconds"),
        _ => writeln!(stdout(), "the test's process ended ({status})"),
    };
    // The cause has been printed, so panic without another message.
    panic::resume_unwind(Box::new(()));
}

/// Starts this program again to run only the test `name`, and shows its output as it arrives.
/// It avoids `println!`, whose output Rust's test runner would hold back.
fn run_child(name: &str) -> io::Result<ExitStatus> {
    // Even with `--test-threads`, tests must not disturb each other's timing.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock();

    let (reader, writer) = io::pipe()?;
    let mut child = Command::new(std::env::current_exe()?)
        .args([name, "--exact", "--include-ignored", "--nocapture", "-q"])
        .env(CHILD_VARIABLE, "1")
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    for line in BufReader::new(reader).split(b'\n') {
        let line = line?;
        if line != b"running 1 test" {
            let _ = stdout().write_all(&[&line[..], b"\n"].concat());
        }
    }
    child.wait()
}

fn run_as_child<T: Termination>(test: fn() -> T) -> ! {
    raft::util::install_unit_test_logger();
    // As in Go, decoding a value as the wrong type is an error.
    labgob::track_types(Default::default());
    exit_on_panic();
    thread::spawn(check_timeout);
    thread::spawn(warn_about_stuck_calls);

    if test().report() != ExitCode::SUCCESS {
        exit(FAILED_EXIT_CODE);
    }
    let _no_panic = HAS_PASSED.lock();
    exit(PASSED_EXIT_CODE)
}

/// Makes a panic on any thread fail the test. Once the test has passed, that holds only for the
/// test's own thread and for `kill`, because other threads may find their channels closed.
fn exit_on_panic() {
    let test_thread = thread::current().id();
    let print_panic = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        let has_passed = HAS_PASSED.lock();
        print_panic(info);
        let task = labrpc::current_task().map(String::from);
        if let Some(task) = &task {
            eprintln!("note: that thread was running {task:?}");
        }
        if info.to_string().contains("failed to spawn thread") {
            eprintln!("{}", labrpc::thread_census());
        }
        let is_in_kill = task.as_deref() == Some(KILL_TASK_NAME);
        if !*has_passed || is_in_kill || thread::current().id() == test_thread {
            exit(FAILED_EXIT_CODE);
        }
        warn("a thread panicked after the test had passed");
        drop(has_passed);
        // If the panic continued, labrpc would end the process.
        loop {
            thread::park();
        }
    }));
}

/// Ends the test at its time limit, whereas Go's `checkTimeout` runs only when a test ends. This
/// prints nothing, because a stuck thread may hold the lock on the output.
fn check_timeout() {
    thread::sleep(time_left());
    exit(TIMEOUT_EXIT_CODE);
}

fn warn_about_stuck_calls() {
    loop {
        thread::sleep(Duration::from_millis(100));
        let is_stuck = |call: &mut PendingCall| call.start_time.elapsed() >= STUCK_CALL_TIME;
        for PendingCall { description, .. } in PENDING_CALLS.lock().extract_if(.., is_stuck) {
            let seconds = STUCK_CALL_TIME.as_secs();
            warn(&format!("{description} has not returned for {seconds} s"));
        }
    }
}

/// Returns how much of the test's time limit is left.
pub fn time_left() -> Duration {
    TEST_TIME_LIMIT.saturating_sub(START_TIME.elapsed())
}

/// Prints the line that begins a test.
pub fn print_title(title: &str) {
    *HAS_PASSED.lock() = false;
    println!("{title} ...");
}

/// Prints the line that ends a test, and notes that the test has passed.
pub fn mark_passed(statistics: &str) {
    *HAS_PASSED.lock() = true;
    println!("  ... Passed --  {statistics}");
}

pub fn warn(message: &str) {
    println!("warning: {message}");
}

/// Runs `f`, which calls the solution. If the call gets stuck, a warning shows `description`.
pub fn call_solution<T>(description: impl Into<String>, f: impl FnOnce() -> T) -> T {
    let thread = thread::current().id();
    PENDING_CALLS.lock().push(PendingCall {
        thread,
        description: description.into(),
        start_time: Instant::now(),
    });
    let result = f();
    PENDING_CALLS.lock().retain(|call| call.thread != thread);
    result
}

/// Runs `f`, which kills and drops a server, on another thread, and waits only briefly. In Rust,
/// it is natural for `kill` or `Drop` to join threads, which may be waiting seconds for an RPC.
/// So unlike in Go, a `kill` that never returns does not fail a test.
pub fn kill_in_background(f: impl FnOnce() + Send + 'static) {
    let task = spawn(KILL_TASK_NAME, f);
    let _ = task.result().recv_timeout(KILL_WAIT_TIME);
}

/// A function that is running on another thread, with the channel that will receive its result.
pub struct Task<T>(Receiver<T>);

/// Runs `f` on another thread (Go: `go f()`). If `f` panics, the message shows `name`.
pub fn spawn<T: Send + 'static>(
    name: impl Into<String>,
    f: impl FnOnce() -> T + Send + 'static,
) -> Task<T> {
    let (sender, receiver) = bounded(1);
    labrpc::go(name.into(), move || _ = sender.send(f()));
    Task(receiver)
}

// The shared tests use this name for a client's thread.
pub use spawn as spawn_client;

impl<T> Task<T> {
    pub fn wait(self) -> T {
        self.0.recv().expect("a panic ends the process")
    }

    pub fn result(&self) -> &Receiver<T> {
        &self.0
    }
}
