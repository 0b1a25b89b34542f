//! The twin of `labrpc.go`, in the same order.
//!
//! Lock order: the timer's queue comes before [`NetworkState::mu`] and [`ReqMsg::reply_ch`].

mod additions;

use crate::faults::{Fate, Faults, Latency};
use crate::hooks::{Attachment, Body, DueTime, Rpc, hooks};
use crate::observed::{Describers, Failure, Request, Step};
use crate::retirement::{Retirement, Throttle};
use crate::runtime::oneshot::Oneshot;
use crate::runtime::pool;
use crate::runtime::task_name::TaskName;
use crate::runtime::timer::{Operation, Timer};
use crate::transport::Transport;
use labgob::TypedBytes;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use rand::RngExt;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::any::{type_name, type_name_of_val};
use std::borrow::Borrow;
use std::collections::HashMap;
use std::panic::Location;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

/// Logs a message's journey, under a name that `RUST_LOG` can select.
macro_rules! trace {
    ($($line:tt)+) => { log::trace!(target: "labrpc::process_req", $($line)+) };
}

/// An RPC in flight. Its arguments and its reply travel separately, each as a [`Body`].
struct ReqMsg {
    end: Arc<Endpoint>,
    svc_meth: Arc<str>,
    /// The line that made the call.
    caller: &'static Location<'static>,
    info: EndnameInfo,
    /// The number that the hooks gave this RPC, if they follow it.
    id: Option<u64>,
    /// Once the reply is sent, it arrives even if the endpoint is disabled or the server deleted.
    is_reply_sent: AtomicBool,
    /// This becomes `None` when the call ends.
    reply_ch: Mutex<Option<ReplyCh>>,
}

/// Gives the caller its reply, or `None` if the RPC failed (Go: `chan replyMsg`).
type ReplyCh = Box<dyn FnOnce(Option<TypedBytes>, EndingThread) + Send>;

/// The thread on which a call ends.
#[derive(Clone, Copy, PartialEq)]
enum EndingThread {
    /// The thread that ran the handler, which has nothing else left to do.
    Handler,
    /// Another thread of labrpc.
    HoldsNoLock,
    /// Any thread. It may hold a lock of the network or of the caller.
    MayHoldLock,
}

/// A client's endpoint for sending RPCs to one server.
///
/// Clones refer to the same endpoint. Any number of RPCs can be in flight at once, and they may
/// arrive in any order.
#[derive(Clone)]
pub struct ClientEnd(Route);

#[derive(Clone)]
enum Route {
    Simulated(Arc<Endpoint>),
    Remote(Arc<dyn Transport>),
}

struct Endpoint {
    net: Arc<NetworkState>,
    name: String,
    /// The position of this endpoint in [`Wiring::ends`].
    index: usize,
    retirement: Arc<Retirement>,
}

impl ClientEnd {
    /// Sends an RPC and waits for the reply. `svc_meth` names the service and the method, as in
    /// `"Raft.AppendEntries"`.
    ///
    /// Returns `true` if the handler ran and `reply` now holds its reply. Returns `false` if the
    /// request or the reply was lost, or if the server is down. In that case the handler may or may
    /// not have run.
    ///
    /// You do not need your own timeout. A running server's call always returns, unless the handler
    /// blocks forever on a server that is still reachable.
    ///
    /// # Panics
    ///
    /// Panics if `args` cannot be encoded, which Go ignores. Also panics if `reply` cannot hold the
    /// value that the handler fills in, where Go exits.
    #[track_caller]
    pub fn call<A: Serialize + ?Sized, R: DeserializeOwned>(
        &self,
        svc_meth: &str,
        args: &A,
        reply: &mut R,
    ) -> bool {
        let caller = Location::caller();
        let result = match &self.0 {
            Route::Simulated(end) => {
                let result = Arc::new(Oneshot::new());
                let sender = result.clone();
                let reply_ch = Box::new(move |reply, thread: EndingThread| {
                    thread.release();
                    sender.send((reply, DueTime::now()));
                });
                let args = self.encode_args(svc_meth, args);
                process_req(end.clone(), svc_meth, args, caller, reply_ch);
                let (reply, due) = result.recv();
                due.report_delay();
                reply
            }
            Route::Remote(transport) => {
                let args = self.encode_args(svc_meth, args).into_bytes();
                let wait_for_reply = transport.clone().send(svc_meth, args);
                wait_for_reply().map(TypedBytes::from)
            }
        };
        match result.map(|payload| decode_reply(svc_meth, &payload, caller)) {
            Some(Ok(decoded)) => {
                *reply = decoded;
                true
            }
            Some(Err(mismatch)) => {
                reject_reply(&mismatch, self.is_remote());
                false
            }
            None => false,
        }
    }

    /// Encodes a call's arguments. If a test stalls the caller first, they can change meanwhile.
    fn encode_args<A: Serialize + ?Sized>(&self, svc_meth: &str, args: &A) -> TypedBytes {
        if let Route::Simulated(end) = &self.0 {
            end.before_call();
        }
        TypedBytes::encode(args)
            .unwrap_or_else(|e| panic!("labrpc: {svc_meth}: the arguments cannot be encoded: {e}"))
    }
}

fn decode_reply<R: DeserializeOwned>(
    svc_meth: &str,
    reply: &TypedBytes,
    caller: &Location<'_>,
) -> Result<R, String> {
    reply.decode().map_err(|error| {
        let sent = reply.type_name();
        let expected = type_name::<R>();
        format!(
            "labrpc: {svc_meth}: the caller and the handler use different reply types\n  \
             the handler sent {sent}\n  the caller expects {expected}\n  {error}\n  \
             the call is at {caller}"
        )
    })
}

/// A reply of the wrong type is a bug, and causes a panic. But a server in another process may be
/// running a different build, so its reply only counts as lost.
#[track_caller]
fn reject_reply(mismatch: &str, is_remote: bool) {
    assert!(is_remote, "{mismatch}");
    log::error!("{mismatch}");
}

impl EndingThread {
    /// Returns a handler's thread to the pool. If that happens just before the caller is woken, the
    /// caller's next RPC finds this thread still awake.
    fn release(self) {
        if self == EndingThread::Handler {
            pool::mark_idle();
        }
    }
}

/// A simulated network of client endpoints and servers.
///
/// Endpoints and servers have names, which can be any displayable value, such as a number or a
/// string. A method panics if it needs an endpoint or a server that does not exist. Dropping the
/// network calls [`cleanup`](Network::cleanup).
pub struct Network {
    state: Arc<NetworkState>,
    timer_thread: Mutex<Option<JoinHandle<()>>>,
}

/// The state that a network shares with its endpoints.
#[derive(Default)]
struct NetworkState {
    mu: Mutex<Wiring>,
    timer: Timer<ReqMsg>,
    faults: Faults,
    throttle: Arc<Throttle>,
    attachment: OnceLock<Attachment>,
}

/// The fields of Go's `Network`.
#[derive(Default)]
struct Wiring {
    settings: Settings,
    ends: Vec<EndState>,
    end_indexes: HashMap<String, usize>,
    servers: HashMap<Arc<str>, Arc<Server>>,
    done: bool,
    request_bytes: usize,
}

#[derive(Clone, Default)]
struct Settings {
    unreliable: bool,
    long_delays: bool,
    long_reordering: bool,
    latency: Latency,
}

#[derive(Default)]
struct EndState {
    enabled: bool,
    /// The name of the server that the endpoint is connected to.
    servername: Option<Arc<str>>,
    /// The number of RPCs sent through the endpoint.
    count: usize,
    retirement: Arc<Retirement>,
}

impl Network {
    /// Creates a reliable network with no endpoints and no servers (Go: `MakeNetwork`).
    pub fn new() -> Network {
        let state = Arc::new(NetworkState::default());
        let net = state.clone();
        let timer_thread = pool::spawn_timer_thread(move || net.timer.run());
        Network {
            state,
            timer_thread: Mutex::new(Some(timer_thread)),
        }
    }

    /// Shuts the network down, drops its servers but keeps their counts, and ends its timer thread.
    ///
    /// Pending calls fail immediately, and later ones within 100 ms. (In Go, pending calls time out
    /// by themselves, within 7 s.)
    pub fn cleanup(&self) {
        let mut wiring = self.state.mu.lock();
        wiring.done = true;
        let mut servers = Vec::new();
        for server in wiring.servers.values_mut() {
            let empty = Server::new();
            empty.count.store(server.get_count(), Ordering::Relaxed);
            servers.push(std::mem::replace(server, Arc::new(empty)));
        }
        drop(wiring);
        self.state.timer.stop();
        let Some(timer) = self.timer_thread.lock().take() else {
            return;
        };
        let is_on_timer = timer.thread().id() == std::thread::current().id();
        let finish = move || {
            timer.join().expect("a panic ends the process");
            // A server's `Drop` may wait for the pending calls, which have failed by now.
            drop(servers);
        };
        if is_on_timer {
            pool::go("labrpc shuts a network down", finish);
        } else {
            finish();
        }
    }

    /// Makes the network reliable or unreliable. An unreliable network delays requests by 0 to 26
    /// ms, and loses 10% of requests and 10% of replies.
    pub fn reliable(&self, yes: bool) {
        self.state.mu.lock().settings.unreliable = !yes;
    }

    /// Turns long reordering on or off. It delays two replies in three by 200 to 2199 ms.
    pub fn long_reordering(&self, yes: bool) {
        self.state.mu.lock().settings.long_reordering = yes;
    }

    /// Turns long delays on or off. An RPC to an unreachable server fails after up to 6999 ms when
    /// they are on, and after up to 99 ms when they are off.
    pub fn long_delays(&self, yes: bool) {
        self.state.mu.lock().settings.long_delays = yes;
    }
}

/// An endpoint's server and the network's settings, as they were when a request was sent. They
/// apply to the whole RPC.
struct EndnameInfo {
    enabled: bool,
    servername: Option<Arc<str>>,
    /// This is weak, so that dropping an RPC never runs a server's `Drop`, which may block.
    server: Option<Weak<Server>>,
    server_thread_tag: usize,
    settings: Settings,
}

/// Counts a new request, and looks up where it goes. Returns `None` if the network has shut down.
fn read_endname_info(end: &Endpoint, args: &TypedBytes) -> Option<EndnameInfo> {
    let wiring = &mut *end.net.mu.lock();
    if wiring.done {
        return None;
    }
    wiring.request_bytes += args.len();
    let end = &mut wiring.ends[end.index];
    end.count += 1;
    let servername = end.servername.clone();
    let server = servername
        .as_ref()
        .and_then(|name| wiring.servers.get(name));
    Some(EndnameInfo {
        enabled: end.enabled,
        servername,
        server: server.map(Arc::downgrade),
        server_thread_tag: server.map_or(0, |server| server.thread_tag),
        settings: wiring.settings.clone(),
    })
}

/// Returns whether the endpoint has been disabled, or the server deleted or replaced, since the
/// request was sent.
fn is_server_dead(req: &ReqMsg) -> bool {
    let wiring = req.end.net.mu.lock();
    let current = wiring.servers.get(req.server_name()).map(Arc::as_ptr);
    !wiring.ends[req.end.index].enabled || current != req.info.server.as_ref().map(Weak::as_ptr)
}

// The life of an RPC. Go's `ProcessReq` has a goroutine for each RPC, which sleeps while a message
// travels. Threads are too expensive for that, so here it is cut into four steps. After steps 1 and
// 3, the hooks' `carry` calls `deliver`, which lets the network's timer do any waiting.

/// Step 1, on the caller's thread: sends the request.
fn process_req(
    end: Arc<Endpoint>,
    svc_meth: &str,
    args: TypedBytes,
    caller: &'static Location<'static>,
    reply_ch: ReplyCh,
) {
    let Some(info) = read_endname_info(&end, &args) else {
        return fail_after_cleanup(end, reply_ch);
    };
    let id = hooks().on_send(Request {
        end: &end.name,
        server: info.servername.as_deref(),
        svc_meth,
        args: &args,
    });
    let req = Arc::new(ReqMsg {
        end,
        svc_meth: svc_meth.into(),
        caller,
        info,
        id,
        is_reply_sent: AtomicBool::new(false),
        reply_ch: Mutex::new(Some(reply_ch)),
    });
    let settings = &req.info.settings;
    let rng = &mut rand::rng();

    if !req.info.enabled || req.info.server.is_none() {
        // Simulate no reply and an eventual timeout. Long delays let Raft's tests check that a
        // leader does not wait for one follower before it sends to the next. Unlike in Go, a
        // crashed server's calls may fail sooner, to free their threads.
        let is_long = settings.long_delays && !req.end.retirement.claim_short_timeout();
        let limit_ms = if is_long { 7000 } else { 100 };
        let timeout = Duration::from_millis(rng.random_range(0..limit_ms));
        let failure = if req.info.enabled {
            Failure::NoServer
        } else {
            Failure::Disconnected
        };
        req.report(Step::Fails(failure));
        trace!("{svc_meth} to an unreachable server, for {timeout:?}: {args}");
        return hooks().carry(req, Body::Failure(failure), Some(timeout));
    }

    // An unreliable network delays the request briefly, and may lose it.
    let mut delay = None;
    if settings.unreliable {
        delay = Some(Duration::from_millis(rng.random_range(0..27)));
    }
    let fate = req.choose_fate(false);
    let delay = settings.latency.extend_delay(delay, fate);
    let travel_time = delay.unwrap_or_default();
    let server = req.server_name();
    if fate == Fate::Lost {
        req.report(Step::Fails(Failure::RequestLost));
        trace!("{svc_meth} to server {server}, for {travel_time:?}: {args}; lost");
        return hooks().carry(req, Body::Failure(Failure::RequestLost), Some(travel_time));
    }
    trace!("{svc_meth} to server {server}, for {travel_time:?}: {args}");
    if let Fate::GivenUp(_) = fate {
        req.clone().time_out_within(travel_time);
    }
    hooks().carry(req, Body::Request(args), delay);
}

/// Step 2, when the request arrives: runs the handler on a pool thread. Meanwhile, the timer checks
/// every 100 ms whether the server is dead, and fails the call if it is.
fn run_handler(req: Arc<ReqMsg>, args: TypedBytes) {
    if !req.end.net.timer.start_polling(&req) {
        return req.fail(Failure::CutOff, EndingThread::MayHoldLock);
    }
    let name = TaskName::Handler {
        server: req.info.servername.clone().unwrap_or_default(),
        svc_meth: req.svc_meth.clone(),
    };
    pool::spawn_own_task(name, req.info.server_thread_tag, move || {
        req.end.net.maybe_stall();
        // Unlike in Go, the handler does not run if the server has been deleted and dropped.
        let Some(server) = req.info.server.as_ref().and_then(Weak::upgrade) else {
            return req.fail(Failure::CutOff, EndingThread::Handler);
        };
        req.report(Step::Arrives);
        let reply = server
            .dispatch(&req.svc_meth, &args)
            .unwrap_or_else(|error| panic!("{error}\n  the call is at {}", req.caller));
        req.report(Step::Answers(&reply));
        drop(server);
        req.end.net.maybe_stall();
        send_reply(req, reply);
    });
}

/// Step 3, on the handler's thread: sends the reply.
fn send_reply(req: Arc<ReqMsg>, reply: TypedBytes) {
    let svc_meth = &req.svc_meth;
    let server = req.server_name();
    let settings = &req.info.settings;
    let rng = &mut rand::rng();

    // A deleted server must not reply. It writes to a persister that has been replaced, so it could
    // acknowledge an Append that its successor does not have. For the same reason, the tests delete
    // a server before they copy its persister.
    if is_server_dead(&req) {
        trace!("{svc_meth} from server {server}: {reply}; disconnected");
        return req.fail(Failure::CutOff, EndingThread::Handler);
    }
    let fate = req.choose_fate(true);
    if fate == Fate::Lost {
        trace!("{svc_meth} from server {server}: {reply}; lost");
        return req.fail(Failure::ReplyLost, EndingThread::Handler);
    }
    req.is_reply_sent.store(true, Ordering::SeqCst);

    // Long reordering delays two replies in three. The delay is drawn even if reordering is off,
    // because skipping that would change the runs of the full handout's simulator.
    let mut delay = None;
    if rng.random_range(0..900) < 600 {
        let max_extra_ms = 1 + rng.random_range(0..2000);
        let ms = 200 + rng.random_range(0..max_extra_ms);
        if settings.long_reordering {
            delay = Some(Duration::from_millis(ms));
            req.report(Step::IsHeldBack);
        }
    }
    let delay = settings.latency.extend_delay(delay, fate);
    let travel_time = delay.unwrap_or_default();
    trace!("{svc_meth} from server {server}, for {travel_time:?}: {reply}");
    hooks().carry(req, Body::Reply(reply), delay);
}

impl ReqMsg {
    /// Step 4: gives the result to the caller, unless the call has already ended.
    fn finish(&self, reply: Option<TypedBytes>, thread: EndingThread) {
        let reply_ch = self.reply_ch.lock().take();
        if let Some(reply_ch) = reply_ch {
            self.report(Step::Ends(reply.is_some()));
            self.end.wake_caller(reply_ch, reply, thread);
        }
    }

    fn fail(&self, failure: Failure, thread: EndingThread) {
        self.report(Step::Fails(failure));
        self.finish(None, thread);
    }

    /// An unreliable network loses one message in ten. A test may lose or delay further ones.
    fn choose_fate(&self, is_reply: bool) -> Fate {
        if self.info.settings.unreliable && rand::random_range(0..1000) < 100 {
            return Fate::Lost;
        }
        match self.end.net.faults.decide_fates.get() {
            Some(decide) => decide(&self.end.name, is_reply),
            None => Fate::Usual,
        }
    }

    fn arrive(self: Arc<Self>, body: Body, thread: EndingThread) {
        match body {
            Body::Request(args) => run_handler(self, args),
            Body::Reply(reply) => self.finish(Some(reply), thread),
            Body::Failure(_) => self.finish(None, thread),
        }
    }

    fn report(&self, step: Step<'_>) {
        if let Some(id) = self.id {
            hooks().on_step(id, step);
        }
    }
}

impl Rpc for ReqMsg {
    fn deliver(self: Arc<Self>, body: Body, delay: Option<Duration>) {
        let Some(delay) = delay else {
            let thread = match body {
                Body::Reply(_) => EndingThread::Handler,
                Body::Request(_) | Body::Failure(_) => EndingThread::MayHoldLock,
            };
            return self.arrive(body, thread);
        };
        if !self.end.net.timer.schedule(delay, &self, body) {
            self.fail(Failure::CutOff, EndingThread::MayHoldLock);
        }
    }

    fn time_out_within(self: Arc<Self>, limit: Duration) {
        self.report(Step::Fails(Failure::CutOff));
        let timeout = Duration::from_millis(rand::random_range(0..100)).min(limit);
        self.deliver(Body::Failure(Failure::CutOff), Some(timeout));
    }

    fn end_name(&self) -> &str {
        &self.end.name
    }

    fn server_name(&self) -> &str {
        self.info.servername.as_deref().unwrap_or_default()
    }

    fn svc_meth(&self) -> &str {
        &self.svc_meth
    }

    fn attachment(&self) -> Option<&Attachment> {
        self.end.net.attachment.get()
    }
}

/// What the timer does for an RPC: it ends each delay, and polls while the handler runs.
impl Operation for ReqMsg {
    type Event = Body;

    fn handle_event(self: Arc<Self>, body: Body) {
        let (is_reply, loss) = match body {
            Body::Request(_) => (false, Failure::RequestLost),
            Body::Reply(_) => (true, Failure::ReplyLost),
            Body::Failure(_) => return self.arrive(body, EndingThread::HoldsNoLock),
        };
        let fate = match self.end.net.faults.decide_arrivals.get().zip(self.id) {
            Some((decide, id)) => decide(&self.end.name, is_reply, id),
            None => Fate::Usual,
        };
        match fate {
            Fate::Usual => self.arrive(body, EndingThread::HoldsNoLock),
            Fate::Lost => self.fail(loss, EndingThread::HoldsNoLock),
            Fate::Late(delay) | Fate::GivenUp(delay) => self.deliver(body, Some(delay)),
        }
    }

    fn needs_polling(&self) -> bool {
        !self.is_reply_sent.load(Ordering::SeqCst) && self.reply_ch.lock().is_some()
    }

    fn should_abort(&self) -> bool {
        is_server_dead(self)
    }

    fn abort(&self) {
        self.fail(Failure::CutOff, EndingThread::HoldsNoLock);
    }
}

/// Fails the call if a hook drops its message, so that the caller does not wait forever.
impl Drop for ReqMsg {
    fn drop(&mut self) {
        self.finish(None, EndingThread::MayHoldLock);
    }
}

/// Fails a call at once, unless a crashed server seems to be retrying in an endless loop.
fn fail_after_cleanup(end: Arc<Endpoint>, reply_ch: ReplyCh) {
    let throttle = end.net.throttle.clone();
    let is_throttled = throttle.count_call(&end.retirement);
    let fail = move || end.wake_caller(reply_ch, None, EndingThread::MayHoldLock);
    if is_throttled {
        throttle.postpone(Box::new(fail));
    } else {
        fail();
    }
}

impl Endpoint {
    fn wake_caller(&self, reply_ch: ReplyCh, reply: Option<TypedBytes>, thread: EndingThread) {
        if self.retirement.is_retired() && hooks().suspends_crashed_servers() {
            // Dropping `reply_ch` would wake the caller, by closing its channel.
            std::mem::forget(reply_ch);
        } else {
            reply_ch(reply, thread);
        }
    }
}

impl Network {
    /// Creates an endpoint through which a client sends RPCs to one server. Its RPCs fail until you
    /// [`connect`](Network::connect) and [`enable`](Network::enable) it.
    ///
    /// An endpoint uses memory until the network is dropped, so do not create one for each call.
    ///
    /// # Panics
    ///
    /// Panics if the network already has an endpoint with this name.
    pub fn make_end(&self, name: impl ToString) -> ClientEnd {
        let name = name.to_string();
        let mut wiring = self.state.mu.lock();
        assert!(
            !wiring.end_indexes.contains_key(&name),
            "labrpc: make_end: the network already has an endpoint named {name}"
        );
        let index = wiring.ends.len();
        wiring.ends.push(EndState::default());
        wiring.end_indexes.insert(name.clone(), index);
        ClientEnd(Route::Simulated(Arc::new(Endpoint {
            net: self.state.clone(),
            name,
            index,
            retirement: wiring.ends[index].retirement.clone(),
        })))
    }

    /// Adds a server to the network, replacing any server with the same name. RPCs that the
    /// replaced server is still handling will fail.
    pub fn add_server(&self, name: impl ToString, server: Server) {
        let name = name.to_string().into();
        let replaced = self.state.mu.lock().servers.insert(name, Arc::new(server));
        // Dropping a server can run arbitrary code, so do it after the lock is released.
        drop(replaced);
    }

    /// Removes a server from the network. RPCs that it is still handling fail within 100 ms, and
    /// their replies are discarded. Requests that have not reached it yet may never be handled.
    pub fn delete_server(&self, name: impl ToString) {
        let removed = self.state.mu.lock().servers.remove(&*name.to_string());
        drop(removed);
    }

    /// Connects an endpoint to a server. The server can be added later.
    pub fn connect(&self, end: impl ToString, server: impl ToString) {
        self.end(&end.to_string()).servername = Some(server.to_string().into());
    }

    /// Enables or disables an endpoint. RPCs through a disabled endpoint fail. So do RPCs that are
    /// already in flight, unless the server has sent its reply.
    pub fn enable(&self, end: impl ToString, enabled: bool) {
        self.end(&end.to_string()).enabled = enabled;
    }

    /// Returns the number of RPCs that have reached this server since it was added.
    pub fn get_count(&self, server: impl ToString) -> usize {
        let name = server.to_string();
        let wiring = self.state.mu.lock();
        let count = wiring.servers.get(&*name).map(|server| server.get_count());
        drop(wiring);
        count.unwrap_or_else(|| panic!("labrpc: get_count: the network has no server named {name}"))
    }

    /// Returns the number of RPCs sent on this network, including lost ones.
    pub fn get_total_count(&self) -> usize {
        self.state.mu.lock().ends.iter().map(|end| end.count).sum()
    }

    fn end(&self, name: &str) -> MappedMutexGuard<'_, EndState> {
        let index = self.state.mu.lock().end_indexes.get(name).copied();
        let Some(index) = index else {
            panic!("labrpc: the network has no endpoint named {name}; create it with make_end");
        };
        MutexGuard::map(self.state.mu.lock(), |wiring| &mut wiring.ends[index])
    }
}

impl Default for Network {
    fn default() -> Network {
        Network::new()
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.cleanup();
    }
}

/// A set of services that share one address on the network, such as a key/value server and its Raft
/// peer.
pub struct Server {
    services: Vec<Service>,
    count: AtomicUsize,
    /// The tag of the thread that created this server. Its handlers inherit the tag.
    thread_tag: usize,
}

impl Server {
    /// Creates a server with no services (Go: `MakeServer`).
    pub fn new() -> Server {
        Server {
            services: Vec::new(),
            count: AtomicUsize::new(0),
            thread_tag: hooks().thread_tag(),
        }
    }

    /// Adds a service to this server, and panics if its name is taken. Go replaces the old one.
    pub fn add_service(&mut self, service: Service) {
        let name = &service.name;
        let is_taken = self.has_service(name);
        assert!(
            !is_taken,
            "labrpc: the server has two services named {name}"
        );
        self.services.push(service);
    }

    fn has_service(&self, name: &str) -> bool {
        self.services.iter().any(|service| service.name == name)
    }

    /// Runs the handler `svc_meth`. Fails if there is none, or if `args` has the wrong type.
    fn dispatch(&self, svc_meth: &str, args: &TypedBytes) -> Result<TypedBytes, String> {
        self.count.fetch_add(1, Ordering::Relaxed);
        match self.services.iter().find_map(|one| one.find(svc_meth)) {
            Some(handler) => handler(svc_meth, args),
            None => Err(self.explain_unknown_handler(svc_meth)),
        }
    }

    fn explain_unknown_handler(&self, svc_meth: &str) -> String {
        let mut help = String::new();
        let problem = match svc_meth.rsplit_once('.') {
            None => format!("{svc_meth:?} is not of the form \"Service.Method\""),
            Some((service, method)) if self.has_service(service) => {
                help = format!(
                    "\n  help: unless the name is misspelled, register its handler in \
                     `fn service`:\n    .handler({method:?}, &self, Self::{})",
                    to_snake_case(method)
                );
                format!("unknown method {method} in {svc_meth}")
            }
            Some((service, _)) => format!("unknown service {service} in {svc_meth}"),
        };
        let methods = self.services.iter().flat_map(|service| &service.methods);
        let mut choices = Vec::from_iter(methods.map(|(name, _)| name.clone())).join(", ");
        if choices.is_empty() {
            choices += "none";
        }
        format!("labrpc: {problem}; available handlers: {choices}{help}")
    }

    /// Returns the number of requests that have reached this server.
    pub fn get_count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }
}

impl Default for Server {
    fn default() -> Server {
        Server::new()
    }
}

fn to_snake_case(name: &str) -> String {
    let mut result = String::new();
    let mut follows_lowercase = false;
    for letter in name.chars() {
        if letter.is_uppercase() && follows_lowercase {
            result.push('_');
        }
        follows_lowercase = letter.is_lowercase();
        result.extend(letter.to_lowercase());
    }
    result
}

/// A named set of RPC handlers. For example, the RPC `"Raft.AppendEntries"` calls the handler
/// `AppendEntries` of the service `Raft`.
pub struct Service {
    name: String,
    /// The handlers, with their full names.
    methods: Vec<(String, Handler)>,
}

/// Takes its own full name and the encoded arguments, and returns the encoded reply (Go:
/// `Service.dispatch`).
type Handler = Box<dyn Fn(&str, &TypedBytes) -> Result<TypedBytes, String> + Send + Sync>;

/// An object whose methods can be called over the network. Go finds them by reflection. In Rust the
/// object lists them, so a handler with the wrong signature is a compile error.
pub trait Receiver {
    /// Builds this object's service. Implementations call [`Service::new`], and then
    /// [`Service::handler`] for each handler.
    fn service(self: Arc<Self>) -> Service;
}

/// Builds the service that exposes `receiver`'s handlers.
pub fn make_service<R: Receiver>(receiver: Arc<R>) -> Service {
    receiver.service()
}

impl Service {
    /// Creates a service with no handlers.
    pub fn new(name: &str) -> Service {
        Service {
            name: name.to_string(),
            methods: Vec::new(),
        }
    }

    /// Registers `handler` under `name`, and panics if that name is taken. The handler is called
    /// with `receiver`, the RPC's arguments, and a default-initialized reply to fill in. It may
    /// take `&self`, or `self: &Arc<Self>` if it starts a thread.
    ///
    /// Each call runs on its own thread, so several calls can run at once. A handler may block, but
    /// it must return when its server is killed.
    pub fn handler<R, This, A, Reply>(
        mut self,
        name: &str,
        receiver: &Arc<R>,
        handler: impl Fn(&This, &A, &mut Reply) + Send + Sync + 'static,
    ) -> Service
    where
        R: Send + Sync + 'static,
        Arc<R>: Borrow<This>,
        A: DeserializeOwned,
        Reply: Serialize + Deserialize<'static> + Default,
    {
        let receiver = receiver.clone();
        let svc_meth = format!("{}.{name}", self.name);
        let describers = Describers::for_types::<A, Reply>();
        hooks().on_register(&svc_meth, describers, type_name_of_val(&handler));
        let dispatch: Handler = Box::new(move |svc_meth, args| {
            let args = args.decode().map_err(|error| {
                let sent = args.type_name();
                let expected = type_name::<A>();
                format!(
                    "{svc_meth}: the caller and the handler use different argument types\n  \
                     the caller sent {sent}\n  the handler expects {expected}\n  {error}"
                )
            })?;
            let mut reply = Reply::default();
            handler(receiver.borrow(), &args, &mut reply);
            match TypedBytes::encode(&reply) {
                Ok(reply) => Ok(reply),
                Err(error) => panic!("{svc_meth}: the reply cannot be encoded: {error}"),
            }
        });
        self.add_handler(svc_meth, dispatch);
        self
    }

    fn add_handler(&mut self, svc_meth: String, handler: Handler) {
        if self.find(&svc_meth).is_some() {
            panic!("labrpc: the service has two handlers named {svc_meth}");
        }
        self.methods.push((svc_meth, handler));
    }

    fn find(&self, svc_meth: &str) -> Option<&Handler> {
        let (_, handler) = self.methods.iter().find(|(name, _)| name == svc_meth)?;
        Some(handler)
    }
}
