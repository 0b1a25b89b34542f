//! Attaches the lab's tools to labrpc.
//!
//! A process has one set of [`labrpc::hooks`]. This crate installs it when a tool first needs it,
//! and passes each event on to the tool that asked for it:
//!
//! | To | Use |
//! | --- | --- |
//! | record every RPC | [`set_observer`] |
//! | hold, slow down or react to messages | [`make_faulty_network`] |
//! | measure how late messages arrive | [`set_delay_observer`] |
//! | tell whose code a thread runs | [`set_thread_hooks`] |
//! | find out why a thread could not start | [`record_thread_allowance`] |
#![forbid(unsafe_code)]

mod cgroup;
mod faults;
mod spawn_failure;

pub use cgroup::{CgroupLimit, cgroup_limit, cgroup_memory_limit};
pub use faults::{Departure, FaultyNetwork, Message};
pub use spawn_failure::{OTHERS_HAVE_THREADS_CODE, others_have_threads, record_thread_allowance};

use faults::Faults;
use labrpc::hooks::{Attachment, Body, Hooks, Rpc};
use labrpc::{Describers, Network, Request, Step, TaskName};
use std::panic::Location;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The functions that tell whose code a thread runs. They must not block.
pub struct ThreadHooks {
    /// Returns the server for which this thread calls [`labrpc::go`] at a location. This is asked
    /// only if the task's name does not start with a server.
    pub find_owner: fn(&Location<'_>) -> Option<usize>,
    /// See [`Hooks::thread_tag`].
    pub tag: fn() -> usize,
    /// See [`Hooks::set_thread_tag`].
    pub set_tag: fn(usize),
}

struct Tools {
    observer: OnceLock<&'static dyn Hooks>,
    delay_observer: OnceLock<fn(Duration)>,
    threads: OnceLock<ThreadHooks>,
    are_calls_suspended: AtomicBool,
}

/// This is a static because labrpc's hooks belong to the process.
static TOOLS: Tools = Tools {
    observer: OnceLock::new(),
    delay_observer: OnceLock::new(),
    threads: OnceLock::new(),
    are_calls_suspended: AtomicBool::new(false),
};

fn installed_tools() -> &'static Tools {
    labrpc::hooks::install(&TOOLS);
    &TOOLS
}

/// Passes `on_register`, `on_send` and `on_step` on to `observer`, whose other methods are ignored.
/// Only the first call has an effect.
pub fn set_observer(observer: &'static dyn Hooks) {
    installed_tools().observer.get_or_init(|| observer);
}

/// Passes [`Hooks::on_delay`] on to `observer`. Only the first call has an effect.
pub fn set_delay_observer(observer: fn(Duration)) {
    installed_tools().delay_observer.get_or_init(|| observer);
}

/// Installs the hooks for threads. Only the first call has an effect.
pub fn set_thread_hooks(hooks: ThreadHooks) {
    installed_tools().threads.get_or_init(|| hooks);
}

/// Keeps all calls through retired endpoints from ever completing. The harness calls this when it
/// suspends the threads of crashed servers, so that their retry loops and closures stop too.
pub fn suspend_retired_calls() {
    let is_suspended = &installed_tools().are_calls_suspended;
    is_suspended.store(true, Ordering::Relaxed);
}

/// Creates a reliable network whose messages can be held or slowed down.
pub fn make_faulty_network() -> FaultyNetwork {
    installed_tools();
    FaultyNetwork::attach_to(Network::new())
}

impl Hooks for Tools {
    fn on_register(&self, svc_meth: &str, describers: Describers, path: &'static str) {
        if let Some(observer) = self.observer.get() {
            observer.on_register(svc_meth, describers, path);
        }
    }

    fn on_send(&self, request: Request<'_>) -> Option<u64> {
        self.observer.get()?.on_send(request)
    }

    fn on_step(&self, rpc: u64, step: Step<'_>) {
        if let Some(observer) = self.observer.get() {
            observer.on_step(rpc, step);
        }
    }

    fn measures_delays(&self) -> bool {
        self.delay_observer.get().is_some()
    }

    fn on_delay(&self, delay: Duration) {
        if let Some(observer) = self.delay_observer.get() {
            observer(delay);
        }
    }

    fn before_call(&self, end: &str, attachment: Option<&Attachment>) {
        if let Some(faults) = Faults::from_attachment(attachment) {
            faults.stall_caller(end);
        }
    }

    fn carry(&self, rpc: Arc<dyn Rpc>, body: Body, delay: Option<Duration>) {
        faults::carry(rpc, body, delay);
    }

    fn suspends_crashed_servers(&self) -> bool {
        self.are_calls_suspended.load(Ordering::Relaxed)
    }

    fn name_task(&self, name: TaskName, caller: &Location<'_>) -> TaskName {
        match (name, self.threads.get()) {
            (TaskName::Other(purpose), Some(threads)) => match (threads.find_owner)(caller) {
                Some(server) => TaskName::OfServer { server, purpose },
                None => TaskName::Other(purpose),
            },
            (name, _) => name,
        }
    }

    fn thread_tag(&self) -> usize {
        self.threads.get().map_or(0, |threads| (threads.tag)())
    }

    fn set_thread_tag(&self, tag: usize) {
        if let Some(threads) = self.threads.get() {
            (threads.set_tag)(tag);
        }
    }

    fn explain_spawn_failure(&self) -> Option<String> {
        spawn_failure::explain_spawn_failure()
    }

    fn fatal_exit_code(&self) -> Option<i32> {
        others_have_threads().then_some(OTHERS_HAVE_THREADS_CODE)
    }
}
