//! The threads of a test's process: names them, lists them, and finds deadlocks.
//!
//! labrpc knows the threads it started. The others are found in /proc, on Linux only.

use super::{session, whereabouts};
use labrpc::TaskName;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::ThreadId;

thread_local! {
    static IS_CLIENT: Cell<bool> = const { Cell::new(false) };
    static IS_TEST: Cell<bool> = const { Cell::new(false) };
    static IS_OBSERVER: Cell<bool> = const { Cell::new(false) };
    /// The name of a thread of `std::thread` that a server has started.
    static HEIR: Cell<Option<&'static TaskName>> = const { Cell::new(None) };
}

/// Threads of `std::thread` that servers have started: the name of each, and the number by which it is known (see [`all`]).
static HEIRS: Mutex<BTreeMap<usize, &'static TaskName>> = Mutex::new(BTreeMap::new());

/// The thread that has overflowed its stack, and its name in `HEIRS`.
static OVERFLOWN: Mutex<Option<(ThreadId, Option<&'static TaskName>)>> = Mutex::new(None);

/// Notes the calling thread as the one that has overflowed its stack. Called in a signal handler.
pub(super) fn note_overflow() {
    if let Ok(mut overflown) = OVERFLOWN.try_lock() {
        *overflown = Some((std::thread::current().id(), HEIR.get()));
    }
}

/// What a thread that the calling one starts has to note: which server it belongs to.
pub(super) fn heir() -> Option<sim::Begin> {
    let task = match labrpc::current_task() {
        Some(TaskName::Handler { server, svc_meth }) => {
            format!("server {server}: thread of the {svc_meth} handler").into()
        }
        Some(TaskName::OfServer { server, purpose }) => TaskName::OfServer {
            server,
            purpose: format!("thread of {purpose}"),
        },
        Some(TaskName::Other(_)) => return None,
        None => match (HEIR.get(), record::entered()) {
            (Some(task), _) => task.clone(),
            (None, server) => TaskName::OfServer {
                server: server?,
                purpose: "unnamed thread".into(),
            },
        },
    };
    Some(Box::new(|id| {
        let task: &TaskName = Box::leak(Box::new(task));
        HEIR.set(Some(task));
        lock(&HEIRS).insert(id, task);
    }))
}

/// The thread that has overflowed its stack. None: it is neither labrpc's nor a server's.
pub(super) fn overflown() -> Option<TaskName> {
    let (thread, heir) = lock(&OVERFLOWN).take()?;
    let task = labrpc::running()
        .into_iter()
        .find(|task| task.thread == Some(thread));
    task.map(|task| task.name).or_else(|| heir.cloned())
}

/// A thread that a server has started with `std::thread`: its name in `HEIRS`, or what its student calls it.
fn named(task: &TaskName, own: Option<&str>) -> TaskName {
    match (task.server(), own) {
        (Some(server), Some(own)) => match TaskName::from(own) {
            TaskName::Other(purpose) => TaskName::OfServer { server, purpose },
            whole => whole,
        },
        _ => task.clone(),
    }
}

/// As [`named`], for the thread with this number and name. None: it is not known that a server has started it.
pub(super) fn started_by_server(id: usize, name: &str) -> Option<TaskName> {
    let task = *lock(&HEIRS).get(&id)?;
    // A thread without a name has that of the thread that starts it, which is one of the pool or the test's.
    let test = session::start().map_or("", |start| &start.test);
    let is_inherited = name.starts_with("labrpc-") || test.starts_with(name);
    Some(named(task, Some(name).filter(|_| !is_inherited)))
}

/// The numbers of all threads that server `i` has started with `std::thread`.
pub(super) fn heirs_of(i: usize) -> Vec<usize> {
    let own = |(id, task): (&usize, &&TaskName)| (task.server() == Some(i)).then_some(*id);
    sim::outside(|| lock(&HEIRS).iter().filter_map(own).collect())
}

fn lock<T>(what: &Mutex<T>) -> MutexGuard<'_, T> {
    what.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What the calling thread does, if it runs one of labrpc's tasks, or if a server has started it.
pub(super) fn task() -> Option<TaskName> {
    let heir = || {
        HEIR.get()
            .map(|task| named(task, std::thread::current().name()))
    };
    labrpc::current_task().or_else(|| sim::outside(heir))
}

/// What the calling thread does, if that is known; otherwise its name.
pub(super) fn name() -> Option<String> {
    task()
        .map(|task| task.to_string())
        .or_else(|| std::thread::current().name().map(str::to_string))
}

/// The server that the calling thread works for.
pub(super) fn server() -> Option<usize> {
    task().as_ref().and_then(TaskName::server)
}

/// Whether the calling thread runs the code of this server, or of any if none is named: for the server, or as a client that calls into it.
/// True also for a thread of which nobody knows who has started it.
pub(super) fn runs_server(wanted: Option<usize>) -> bool {
    let server = match task() {
        None => return !is_test(),
        Some(task) => task
            .server()
            .or_else(|| record::entered().filter(|_| is_client())),
    };
    server.is_some() && (wanted.is_none() || wanted == server)
}

/// Runs `f` with the calling thread marked as a client's.
pub(super) fn as_client<T>(f: impl FnOnce() -> T) -> T {
    IS_CLIENT.set(true);
    let result = f();
    IS_CLIENT.set(false);
    result
}

/// Runs `test` with the calling thread marked as the test's own.
pub(super) fn as_test(test: fn()) {
    IS_TEST.set(true);
    test();
    IS_TEST.set(false);
}

/// Whether the calling thread is the test's own.
pub(super) fn is_test() -> bool {
    IS_TEST.get()
}

/// Whether the calling thread is a client's.
pub(super) fn is_client() -> bool {
    IS_CLIENT.get()
}

/// Marks the calling thread as the one that asks servers for their states.
pub(super) fn set_observer() {
    IS_OBSERVER.set(true);
}

/// Whether the calling thread asks servers for their states. Its panics do not fail the test: it may have asked a server that was just being
/// killed.
pub(super) fn is_observer() -> bool {
    IS_OBSERVER.get()
}

/// Threads that do what they should not.
pub(super) struct Offenders {
    /// The threads, and where in the lab's code they are.
    pub(super) text: String,
    /// The first server with such a thread.
    pub(super) server: Option<usize>,
}

/// The threads that wait for each other's parking_lot locks; None when there are none.
pub(super) fn deadlock() -> Option<Offenders> {
    let deadlocks = parking_lot::deadlock::check_deadlock();
    if deadlocks.is_empty() {
        return None;
    }
    let tasks = labrpc::running();
    let name = |id: ThreadId| {
        let task = tasks.iter().find(|task| task.thread == Some(id));
        let name = task.map_or_else(|| format!("{id:?}"), |task| task.name.to_string());
        (name, task.and_then(|task| task.name.server()))
    };
    let mut threads = Vec::new();
    for circle in &deadlocks {
        let names: Vec<_> = circle
            .iter()
            .map(|thread| name(thread.thread_id()))
            .collect();
        for (i, (thread, (name, server))) in circle.iter().zip(&names).enumerate() {
            let holder = match &names[..] {
                [_] => " that it holds itself".to_string(),
                [_, _] => format!(", which \"{}\" holds,", names[1 - i].0),
                // parking_lot does not say in which order they wait for each other.
                _ => String::new(),
            };
            threads.push((name.clone(), *server, holder, thread));
        }
    }
    // parking_lot's order is that of addresses, which differ from run to run.
    threads.sort_by(|a, b| a.0.cmp(&b.0));
    let server = threads.iter().find_map(|(_, server, ..)| *server);
    let mut text = String::new();
    for (name, _, holder, thread) in threads {
        text += &format!("  thread \"{name}\" waits for a lock{holder} at\n");
        text += &whereabouts::lines_of_the_lab(&whereabouts::places(thread.backtrace()));
    }
    Some(Offenders { text, server })
}

/// The ids of the threads of labrpc's pool, by their numbers there. `all`: the threads of this process, the oldest first.
pub(super) fn of_the_pool(all: &[(usize, String)]) -> BTreeMap<usize, usize> {
    let number = |name: &str| name.strip_prefix("labrpc-")?.parse().ok();
    // A thread without a name inherits the name of the thread that starts it. Of two threads with the name of one of the pool's threads,
    // the older one is the pool's.
    all.iter()
        .rev()
        .filter_map(|(id, name)| Some((number(name)?, *id)))
        .collect()
}

/// The ids and names of the threads of this process, the oldest first; empty where there is no /proc.
pub(super) fn all() -> Vec<(usize, String)> {
    // In a simulation the system may list a thread that has ended in virtual time, or miss one that has started.
    if let Some(threads) = sim::threads() {
        return threads;
    }
    let Ok(tasks) = std::fs::read_dir("/proc/self/task") else {
        return Vec::new();
    };
    (tasks.flatten())
        .filter_map(|task| {
            // The name of a thread that has just ended cannot be read.
            let name = std::fs::read_to_string(task.path().join("comm")).ok()?;
            Some((
                task.file_name().to_str()?.parse().ok()?,
                name.trim().to_string(),
            ))
        })
        .collect()
}
