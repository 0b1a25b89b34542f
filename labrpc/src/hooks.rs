//! The one place where the lab's tests and tools attach to labrpc. A solution must not use it.

use crate::observed::{Describers, Failure, Request, Step};
use crate::runtime::task_name::TaskName;
use labgob::TypedBytes;
use std::any::Any;
use std::panic::Location;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// Watches or disturbs every network and every task in this process. The defaults change nothing.
///
/// Each method runs on the thread where its event occurs. Only [`Hooks::before_call`] may block.
pub trait Hooks: Sync {
    /// Called when a service registers a handler. `path` is the name of the handler's function.
    fn on_register(&self, _svc_meth: &str, _describers: Describers, _path: &'static str) {}

    /// Called when a request is sent. To follow the RPC, return an ID for it.
    fn on_send(&self, _request: Request<'_>) -> Option<u64> {
        None
    }

    /// Called when the RPC with the ID `rpc` reaches a new stage.
    fn on_step(&self, _rpc: u64, _step: Step<'_>) {}

    /// Returns whether to call [`Hooks::on_delay`], which takes extra readings of the clock.
    fn measures_delays(&self) -> bool {
        false
    }

    /// Called when a message or a task reaches its thread, `delay` after it was due. That is the
    /// time for which the thread waited for the operating system to run it.
    fn on_delay(&self, _delay: Duration) {}

    /// Called before a call through the endpoint `end` encodes its arguments.
    fn before_call(&self, _end: &str, _attachment: Option<&Attachment>) {}

    /// Takes a message on its way. It may be delayed further, or kept. Dropping it loses it.
    fn carry(&self, rpc: Arc<dyn Rpc>, body: Body, delay: Option<Duration>) {
        rpc.deliver(body, delay);
    }

    /// Returns whether calls through [retired](crate::Network::retire) endpoints must never end.
    fn suspends_crashed_servers(&self) -> bool {
        false
    }

    /// Returns the name for a task that [`go`](crate::go()) starts at `caller` with this `name`.
    fn name_task(&self, name: TaskName, _caller: &Location<'_>) -> TaskName {
        name
    }

    /// Returns this thread's tag, a number that tells whose code it runs. A task inherits the tag
    /// of the thread that starts it, and a handler that of the thread that created its server.
    fn thread_tag(&self) -> usize {
        0
    }

    /// Sets this thread's tag.
    fn set_thread_tag(&self, _tag: usize) {}

    /// Explains why a thread cannot start, in place of labrpc's list of the system's limits.
    fn explain_spawn_failure(&self) -> Option<String> {
        None
    }

    /// Returns the exit code for a fatal error, in place of Go's.
    fn fatal_exit_code(&self) -> Option<i32> {
        None
    }
}

impl Hooks for () {}

static HOOKS: OnceLock<&dyn Hooks> = OnceLock::new();

/// Installs the hooks for this process. Only the first call has an effect.
pub fn install(hooks: &'static dyn Hooks) {
    HOOKS.get_or_init(|| hooks);
}

// If this were inlined into a solution, the full handout's simulator could switch threads in it.
#[inline(never)]
pub(crate) fn hooks() -> &'static dyn Hooks {
    HOOKS.get().copied().unwrap_or(&())
}

/// The time at which a thread should wake up. It is `None` unless the hooks measure delays.
pub(crate) struct DueTime(Option<Instant>);

impl DueTime {
    pub(crate) fn at(time: Instant) -> DueTime {
        DueTime(hooks().measures_delays().then_some(time))
    }

    #[inline(never)]
    pub(crate) fn now() -> DueTime {
        DueTime(hooks().measures_delays().then(Instant::now))
    }

    /// Tells the hooks how long after this time the calling thread woke up.
    #[inline(never)]
    pub(crate) fn report_delay(self) {
        if let Some(time) = self.0 {
            hooks().on_delay(time.elapsed());
        }
    }
}

/// What the hooks remember about one network. See [`Network::attach`](crate::Network::attach).
pub type Attachment = Arc<dyn Any + Send + Sync>;

/// An RPC in flight.
pub trait Rpc: Send + Sync {
    /// Lets a message arrive after `delay`. `None` means at once and on this thread, which is
    /// allowed only inside [`Hooks::carry`].
    fn deliver(self: Arc<Self>, body: Body, delay: Option<Duration>);

    /// Makes the call time out within `limit`, although its request may still arrive.
    fn time_out_within(self: Arc<Self>, limit: Duration);

    /// Returns the name of the caller's endpoint.
    fn end_name(&self) -> &str;

    /// Returns the name of the server that the endpoint was connected to, or "".
    fn server_name(&self) -> &str;

    /// Returns the service and the method, such as `"Raft.AppendEntries"`.
    fn svc_meth(&self) -> &str;

    /// Returns the network's attachment.
    fn attachment(&self) -> Option<&Attachment>;
}

/// The contents of a message.
pub enum Body {
    /// The arguments, on their way to the server.
    Request(TypedBytes),
    /// The reply, on its way to the caller.
    Reply(TypedBytes),
    /// The timeout that ends a failed call.
    Failure(Failure),
}
