//! One server of the store. The `store` binary starts it with these arguments:
//!
//! ```text
//! store-server LOG_EPOCH NUMBER FOLDER SNAPSHOT_BYTES ADDRESS...
//! ```
//!
//! The server exits when its standard input is closed, so it never outlives its supervisor.
#![forbid(unsafe_code)]

use anyhow::{Context, Result, ensure};
use kvraft::start_kv_server;
use labrpc::{Server, make_service};
use lines::{LogLine, LogSource};
use raft::{Persister, Raft};
use rustix::process::{Resource, Signal, getpid, getrlimit, kill_process, setrlimit};
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::{Duration, SystemTime};
use store_server::clerk_pool::ClerkPool;
use store_server::control::{self, Control, Event, ServerStatus};
use store_server::group_commit::GroupCommit;
use store_server::leader_watch::LeaderWatch;
use store_server::link::{self, Link};
use store_server::peers::Peers;
use store_server::save_monitor::SaveMonitor;
use store_server::{data_dir, durable_link, exit_with, listener};

/// The limit on open files that a server requests. The usual 1024 are too few for its connections,
/// and a save fails if none is left.
const MAX_OPEN_FILES: u64 = 8192;

/// How often the server checks its term and role.
const STATUS_INTERVAL: Duration = Duration::from_millis(20);

/// How long a server waits before it crashes ahead of a save. Messages that it sent too early can
/// leave in this time, which exposes the bug.
const CRASH_DELAY: Duration = Duration::from_millis(2);

struct Arguments {
    /// Time 0 of the log, measured from the Unix epoch. It is passed in microseconds.
    log_epoch: Duration,
    me: usize,
    folder: PathBuf,
    /// The service's `maxraftstate`. `None` is passed as 0.
    snapshot_threshold: Option<usize>,
    addresses: Vec<String>,
}

impl Arguments {
    fn parse() -> Result<Arguments> {
        let arguments: Vec<String> = std::env::args().skip(1).collect();
        let ([log_epoch, me, folder, snapshot_bytes], addresses) = arguments
            .split_first_chunk()
            .context("there are too few arguments")?;
        let me = me.parse()?;
        ensure!(me < addresses.len(), "server {me} has no address");
        Ok(Arguments {
            log_epoch: Duration::from_micros(log_epoch.parse()?),
            me,
            folder: folder.into(),
            snapshot_threshold: Some(snapshot_bytes.parse()?).filter(|bytes| *bytes > 0),
            addresses: addresses.to_vec(),
        })
    }
}

fn main() {
    exit_with(run());
}

fn run() -> Result<()> {
    let arguments = Arguments::parse().context("start this program with make serve")?;
    let me = arguments.me;
    init_logger(arguments.log_epoch, me);
    raise_open_file_limit()?;
    let supervisor = Arc::new(File::from(io::stdin().as_fd().try_clone_to_owned()?));
    let socket = listener::bind(&arguments.addresses[me])?;
    let (persister, saves) = open_persister(&arguments, supervisor.clone())?;
    let peers = Arc::new(Peers {
        secret: data_dir::load_or_create_secret(&arguments.folder)?,
        addresses: arguments.addresses,
        me: Some(me),
        ..Peers::default()
    });
    let links = peers.links();
    let server_ends = durable_link::endpoints(&links, &saves);
    // Clerks and probes learn of this server's state only from its replies, so their requests to
    // other servers need not wait for its disk.
    let mut client_ends = link::endpoints(&links);
    client_ends[me] = server_ends[me].clone();
    thread::spawn({
        let persister = persister.clone();
        let saves = saves.clone();
        move || exit_with(control_loop(&links, &persister, &saves))
    });

    let watch = LeaderWatch::start(&client_ends);
    let clerks = ClerkPool::new(client_ends, {
        let watch = watch.clone();
        move || watch.find_leader()
    });
    thread::spawn({
        let peers = peers.clone();
        move || listener::accept_connections(&socket, peers, clerks, Some(saves))
    });
    peers.find_itself(me)?;

    let kv = start_kv_server(
        server_ends,
        me,
        persister.clone(),
        arguments.snapshot_threshold,
    );
    let mut handlers = Server::new();
    handlers.add_service(make_service(kv.raft()));
    handlers.add_service(make_service(kv.clone()));
    handlers.add_service(make_service(watch.clone()));
    peers.own.get_or_init(|| handlers);
    report_status(&kv.raft(), &persister, &watch, &supervisor)
}

/// Logs in the format of the tests, so that failure reports and `make logview` can read the lines.
fn init_logger(log_epoch: Duration, me: usize) {
    let mut logger = env_logger::Builder::from_default_env();
    logger.format(move |out, record| {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let line = LogLine {
            at: now.saturating_sub(log_epoch),
            who: LogSource::Server(me),
            state: None,
            topic: "-".to_string(),
            level: None,
            text: record.args().to_string(),
        };
        writeln!(out, "{line}")
    });
    logger.init();
}

fn raise_open_file_limit() -> Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = Some(limit.maximum.unwrap_or(u64::MAX).min(MAX_OPEN_FILES));
    setrlimit(Resource::Nofile, limit).context("cannot raise the limit on open files")
}

/// Returns the server's persister, and the queue that takes its saves to the disk.
fn open_persister(
    arguments: &Arguments,
    supervisor: Arc<File>,
) -> Result<(Arc<Persister>, Arc<GroupCommit>)> {
    let server_count = arguments.addresses.len();
    let (persister, wal) = data_dir::open_wal(&arguments.folder, arguments.me, server_count)?;
    let saves = Arc::new(GroupCommit::new(wal));
    thread::spawn({
        let saves = saves.clone();
        move || saves.sync_forever()
    });
    let mut monitor = SaveMonitor::new(arguments.snapshot_threshold);
    let persister = persister.on_disk({
        let saves = saves.clone();
        move |before, change| {
            saves.queue(before, change);
            if let Some(report) = monitor.observe(change) {
                send_event(&supervisor, &Event::LargeSaves(report));
            }
        }
    });
    Ok((Arc::new(persister), saves))
}

/// Executes the supervisor's commands until it closes the socket.
fn control_loop(
    links: &[Arc<Link>],
    persister: &Persister,
    saves: &Arc<GroupCommit>,
) -> Result<()> {
    for command in control::receive(io::stdin()) {
        let saves = saves.clone();
        match command.context("the supervisor sent an invalid command")? {
            Control::CrashBeforeSave => persister.before_save(move || {
                sleep(CRASH_DELAY);
                crash(&saves);
            }),
            Control::CrashAfterSave => persister.after_save(move || crash(&saves)),
            Control::SetLinks(states) => {
                for (link, state) in links.iter().zip(states) {
                    link.set_state(state);
                }
            }
        }
    }
    Ok(())
}

/// Kills this process, which keeps exactly the saves that have returned.
fn crash(saves: &GroupCommit) {
    saves.sync();
    kill_process(getpid(), Signal::KILL).expect("a process may kill itself");
}

/// Keeps the leader watch and the supervisor up to date, for as long as the process runs.
fn report_status(raft: &Raft, persister: &Persister, watch: &LeaderWatch, supervisor: &File) -> ! {
    let mut reported = None;
    loop {
        let (term, is_leader) = raft.get_state();
        watch.set_is_leader(is_leader);
        let status = ServerStatus {
            term,
            is_leader,
            raft_state_bytes: persister.raft_state_size(),
            snapshot_bytes: persister.snapshot_size(),
        };
        if reported != Some(status) {
            send_event(supervisor, &Event::Status(status));
            reported = Some(status);
        }
        sleep(STATUS_INTERVAL);
    }
}

fn send_event(supervisor: &File, event: &Event) {
    // If the supervisor is gone, `control_loop` ends the process.
    let _ = control::send(supervisor, event);
}
