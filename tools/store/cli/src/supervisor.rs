//! Starts, crashes, pauses and partitions the server processes, and collects their reports.

use crate::locked_folder::LockedFolder;
use crate::network::Network;
use anyhow::{Context, Result, bail};
use harness::record;
use harness::record::actions::{Action, CrashPoint};
use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use std::fmt;
use std::fs::File;
use std::ops::Range;
use std::os::fd::OwnedFd;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, SystemTime};
use store_server::control::{
    self, Control, Event, LargeSaves, LinkState, ServerSettings, ServerStatus,
};
use store_server::fingerprint::Fingerprint;

/// The exit codes with which a server process ends after a panic. The code is 2 if a thread from
/// `labrpc::go` panicked, and 101 if the main thread did.
const PANIC_EXIT_CODES: [i32; 2] = [2, 101];

/// The settings of a cluster.
pub struct ClusterConfig {
    pub server_binary: PathBuf,
    pub addresses: Vec<String>,
    /// The servers that run on this machine.
    pub local_servers: Range<usize>,
    pub folder: PathBuf,
    /// The service's `maxraftstate`.
    pub snapshot_threshold: Option<usize>,
    /// Whether each server writes a debug log to a file, instead of using the terminal.
    pub logs_to_files: bool,
    pub allows_remote_clients: bool,
}

impl ClusterConfig {
    /// Returns the path of a server's debug log.
    pub fn log_path(&self, server: usize) -> PathBuf {
        self.folder.join(format!("server-{server}.log"))
    }
}

/// An event at a server that the supervisor reports to the user.
pub enum Notice {
    Elected {
        server: usize,
        term: u64,
        at: Duration,
    },
    /// The server crashed at a save, as a command such as `crash 1 before a save` had requested.
    CrashedAtSave {
        server: usize,
    },
    Exited(UnexpectedExit),
    LargeSaves {
        server: usize,
        saves: LargeSaves,
    },
    SlowDisk(SlowDisk),
}

/// The exit of a server that was not told to crash.
#[derive(Clone, Copy)]
pub struct UnexpectedExit {
    pub server: usize,
    pub status: ExitStatus,
}

impl UnexpectedExit {
    /// Whether the server exited because its data is damaged, missing or from another cluster. The
    /// student's code did not cause that, and a restart does not fix it.
    pub fn has_unusable_data(self) -> bool {
        self.status.code() == Some(control::UNUSABLE_DATA_EXIT_CODE)
    }

    pub fn is_panic(self) -> bool {
        PANIC_EXIT_CODES.map(Some).contains(&self.status.code())
    }
}

impl fmt::Display for UnexpectedExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let UnexpectedExit { server, status } = self;
        write!(f, "server {server} exited unexpectedly ({status})")
    }
}

/// A server's report that its disk is slow.
#[derive(Clone, Copy)]
pub struct SlowDisk {
    pub server: usize,
    pub sync_time: Duration,
}

impl fmt::Display for SlowDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "The disk is slow: server {} needed {:.2} s or more for one sync.\n\
             Votes and replies wait for the disk, so elections and operations can time out.",
            self.server,
            self.sync_time.as_secs_f64()
        )
    }
}

/// The state of a server's process.
#[derive(Clone, Copy, PartialEq)]
pub enum ProcessState {
    /// The server belongs to another machine.
    Remote,
    Starting,
    Running,
    Paused,
    /// The server was crashed on purpose, or was never started.
    Down,
    /// The server exited unexpectedly.
    Exited,
}

/// What the supervisor currently knows about one server.
pub struct ServerView {
    pub state: ProcessState,
    /// The last status that the server's running process reported. It is `None` if the server is
    /// down or has not reported yet.
    pub status: Option<ServerStatus>,
    pub links: Vec<LinkState>,
}

/// The parent of the server processes, which exit when this process does.
pub struct Supervisor {
    pub config: ClusterConfig,
    pub folder: LockedFolder,
    /// The moment from which the servers' logs count their timestamps.
    log_epoch: SystemTime,
    notices: Sender<Notice>,
    /// See [`ServerSettings::confirmed_code`].
    confirmed_code: Mutex<Option<Fingerprint>>,
    cluster: Mutex<Cluster>,
}

struct Cluster {
    slots: Vec<ProcessSlot>,
    network: Network,
    first_unexpected_exit: Option<UnexpectedExit>,
}

enum ProcessSlot {
    Up(ServerProcess),
    Down,
    Exited(UnexpectedExit),
}

struct ServerProcess {
    child: Child,
    socket: UnixStream,
    status: Option<ServerStatus>,
    slow_disk: Option<SlowDisk>,
    /// The link states that were last sent to this process. They are sent again only if they
    /// change.
    links: Vec<LinkState>,
    /// How many `pause` actions are still in effect. The process resumes when the last one ends.
    active_pause_count: usize,
    is_crash_expected: bool,
}

impl Supervisor {
    /// Creates a supervisor with no running servers, and the channel for its notices.
    pub fn new(config: ClusterConfig, folder: LockedFolder) -> (Arc<Supervisor>, Receiver<Notice>) {
        let (notices, receiver) = channel();
        let cluster = Cluster {
            slots: config.addresses.iter().map(|_| ProcessSlot::Down).collect(),
            network: Network::new(config.addresses.len()),
            first_unexpected_exit: None,
        };
        let supervisor = Supervisor {
            config,
            folder,
            log_epoch: SystemTime::now() - record::elapsed(),
            notices,
            confirmed_code: Mutex::default(),
            cluster: Mutex::new(cluster),
        };
        (Arc::new(supervisor), receiver)
    }

    pub fn server_count(&self) -> usize {
        self.config.addresses.len()
    }

    /// Lets the latest build open data that other code wrote.
    pub fn confirm_same_format(&self) -> Result<()> {
        let fingerprint = Fingerprint::from_binary(&self.config.server_binary)?;
        *self.confirmed_code.lock() = Some(fingerprint);
        Ok(())
    }

    /// Whether a server has a process, which may be paused.
    pub fn is_up(&self, server: usize) -> bool {
        matches!(self.cluster.lock().slots[server], ProcessSlot::Up(_))
    }

    /// Returns the first unexpected exit, even if that server was restarted later.
    pub fn first_unexpected_exit(&self) -> Option<UnexpectedExit> {
        self.cluster.lock().first_unexpected_exit
    }

    /// Returns a server's unexpected exit, unless it has been restarted since.
    pub fn unexpected_exit(&self, server: usize) -> Option<UnexpectedExit> {
        match self.cluster.lock().slots[server] {
            ProcessSlot::Exited(exit) => Some(exit),
            _ => None,
        }
    }

    /// Returns the report of the server whose disk is slowest now, if any disk is slow.
    pub fn slow_disk(&self) -> Option<SlowDisk> {
        let cluster = self.cluster.lock();
        let reports = cluster.slots.iter().filter_map(|slot| match slot {
            ProcessSlot::Up(process) => process.slow_disk,
            _ => None,
        });
        reports.max_by_key(|report| report.sync_time)
    }

    /// Returns the server on this machine that claims to be the leader. If several do, returns the
    /// one with the highest term.
    pub fn leader(&self) -> Option<usize> {
        let views = self.views().into_iter().enumerate();
        let statuses = views.filter_map(|(server, view)| Some((server, view.status?)));
        let leaders = statuses.filter(|(_, status)| status.is_leader);
        let (server, _) = leaders.max_by_key(|(_, status)| status.term)?;
        Some(server)
    }

    /// Returns the current state of each server.
    pub fn views(&self) -> Vec<ServerView> {
        let cluster = self.cluster.lock();
        let view = |(server, slot): (usize, &ProcessSlot)| ServerView {
            state: match slot {
                _ if !self.config.local_servers.contains(&server) => ProcessState::Remote,
                ProcessSlot::Up(process) if process.active_pause_count > 0 => ProcessState::Paused,
                ProcessSlot::Up(process) if process.status.is_none() => ProcessState::Starting,
                ProcessSlot::Up(_) => ProcessState::Running,
                ProcessSlot::Down => ProcessState::Down,
                ProcessSlot::Exited(_) => ProcessState::Exited,
            },
            status: match slot {
                ProcessSlot::Up(process) => process.status,
                ProcessSlot::Down | ProcessSlot::Exited(_) => None,
            },
            links: cluster.network.links_from(server),
        };
        cluster.slots.iter().enumerate().map(view).collect()
    }

    /// Performs a fault or a repair, such as crashing a server or healing the network. Fails if the
    /// action works only in the simulator, or targets a server on another machine.
    pub fn perform(self: &Arc<Supervisor>, action: &Action) -> Result<()> {
        if let Action::Crash(server)
        | Action::CrashAt(server, _)
        | Action::Restart(server)
        | Action::Pause(server, _) = action
            && !self.config.local_servers.contains(server)
        {
            bail!("server {server} runs on another machine. Type the command there.");
        }
        record::record_action(action.clone());
        let cluster = &mut *self.cluster.lock();
        match *action {
            Action::Crash(server) => self.kill(cluster, server),
            Action::Restart(server) => {
                self.kill(cluster, server);
                cluster.slots[server] = ProcessSlot::Up(self.spawn(server)?);
                record::server_started(server);
            }
            Action::CrashAt(server, CrashPoint::BeforeSave) => {
                cluster.arm_crash(server, &Control::CrashBeforeSave);
            }
            Action::CrashAt(server, CrashPoint::AfterSave) => {
                cluster.arm_crash(server, &Control::CrashAfterSave);
            }
            Action::Pause(server, duration) => self.pause(cluster, server, duration),
            Action::Cut(server) => cluster.network.cut(server),
            Action::Join(server) => cluster.network.join(server),
            Action::Split(ref groups) => cluster.network.split(groups),
            Action::Heal => cluster.network.heal(),
            Action::Slow(from, to, max_delay) => cluster.network.set_max_delay(from, to, max_delay),
            Action::Wait => {}
            _ => bail!("`{action}` works only in make play."),
        }
        cluster.publish_links();
        Ok(())
    }

    /// Kills all servers, and waits until they have released their ports and the data folder.
    pub fn stop_all(&self) {
        let cluster = &mut *self.cluster.lock();
        for server in 0..self.server_count() {
            self.kill(cluster, server);
        }
    }

    fn spawn(self: &Arc<Supervisor>, server: usize) -> Result<ServerProcess> {
        self.folder.check()?;
        let config = &self.config;
        let (socket, child_socket) = UnixStream::pair()?;
        let events = socket.try_clone()?;
        let settings = ServerSettings {
            me: server,
            addresses: config.addresses.clone(),
            folder: config.folder.clone(),
            folder_id: self.folder.id().to_string(),
            confirmed_code: self.confirmed_code.lock().clone(),
            allows_remote_clients: config.allows_remote_clients,
            snapshot_threshold: config.snapshot_threshold,
            log_epoch: self.log_epoch,
        };
        let mut command = Command::new(&config.server_binary);
        command
            .arg(serde_json::to_string(&settings)?)
            .stdin(OwnedFd::from(child_socket))
            // Ctrl-C should reach only the supervisor. The servers then see their sockets close.
            .process_group(0);
        if config.logs_to_files {
            let path = config.log_path(server);
            let log = File::options()
                .create(true)
                .append(true)
                .mode(0o600)
                .open(&path);
            let log = log.with_context(|| format!("cannot open {}", path.display()))?;
            command.stdout(Stdio::null()).stderr(log);
            command.env("RUST_LOG", "debug");
        }
        let child = command
            .spawn()
            .with_context(|| format!("cannot start {}", config.server_binary.display()))?;
        let supervisor = self.clone();
        let process_id = child.id();
        thread::spawn(move || supervisor.watch_process(server, process_id, events));
        Ok(ServerProcess {
            child,
            socket,
            status: None,
            slow_disk: None,
            links: Vec::new(),
            active_pause_count: 0,
            is_crash_expected: false,
        })
    }

    /// Handles the reports that one server process sends over `socket`. When the socket closes, the
    /// process has exited, and this cleans up after it.
    fn watch_process(&self, server: usize, process_id: u32, socket: UnixStream) {
        for event in control::receive(socket).flatten() {
            match event {
                Event::Status(status) => self.update_status(server, process_id, status),
                Event::LargeSaves(saves) => self.notify(Notice::LargeSaves { server, saves }),
                Event::SlowDisk(sync_time) => self.update_slow_disk(server, process_id, sync_time),
            }
        }
        let cluster = &mut *self.cluster.lock();
        if cluster.find_process(server, process_id).is_some() {
            self.reap(cluster, server);
            if matches!(cluster.slots[server], ProcessSlot::Down) {
                self.notify(Notice::CrashedAtSave { server });
            }
        }
    }

    fn update_status(&self, server: usize, process_id: u32, status: ServerStatus) {
        let mut cluster = self.cluster.lock();
        let Some(process) = cluster.find_process(server, process_id) else {
            return;
        };
        let previous = process.status.replace(status);
        let was_leader = previous.is_some_and(|old| old.is_leader && old.term == status.term);
        if status.is_leader && !was_leader {
            self.notify(Notice::Elected {
                server,
                term: status.term,
                at: record::elapsed(),
            });
        }
    }

    fn update_slow_disk(&self, server: usize, process_id: u32, sync_time: Option<Duration>) {
        let report = sync_time.map(|sync_time| SlowDisk { server, sync_time });
        if let Some(process) = self.cluster.lock().find_process(server, process_id) {
            process.slow_disk = report;
        }
        if let Some(report) = report {
            self.notify(Notice::SlowDisk(report));
        }
    }

    fn kill(&self, cluster: &mut Cluster, server: usize) {
        if let ProcessSlot::Up(process) = &mut cluster.slots[server] {
            process.is_crash_expected = true;
            process.signal(Signal::KILL);
            self.reap(cluster, server);
        }
    }

    /// Waits for a server process that is exiting, and marks the server as down. If the supervisor
    /// did not cause the exit, it also notifies the user.
    fn reap(&self, cluster: &mut Cluster, server: usize) {
        let ProcessSlot::Up(mut process) =
            std::mem::replace(&mut cluster.slots[server], ProcessSlot::Down)
        else {
            return;
        };
        record::server_crashed(server);
        let status = process.child.wait().unwrap_or_default();
        if process.is_crash_expected && status.signal() == Some(Signal::KILL.as_raw()) {
            return;
        }
        let exit = UnexpectedExit { server, status };
        cluster.slots[server] = ProcessSlot::Exited(exit);
        cluster.first_unexpected_exit.get_or_insert(exit);
        self.notify(Notice::Exited(exit));
    }

    fn pause(self: &Arc<Supervisor>, cluster: &mut Cluster, server: usize, duration: Duration) {
        let ProcessSlot::Up(process) = &mut cluster.slots[server] else {
            return;
        };
        process.active_pause_count += 1;
        process.signal(Signal::STOP);
        let supervisor = self.clone();
        let process_id = process.child.id();
        thread::spawn(move || {
            thread::sleep(duration);
            if let Some(process) = supervisor.cluster.lock().find_process(server, process_id) {
                process.active_pause_count -= 1;
                if process.active_pause_count == 0 {
                    process.signal(Signal::CONT);
                }
            }
        });
    }

    fn notify(&self, notice: Notice) {
        // The receiver is gone only while this program exits.
        let _ = self.notices.send(notice);
    }
}

impl Cluster {
    /// Returns a server's process, unless it has exited or been replaced.
    fn find_process(&mut self, server: usize, process_id: u32) -> Option<&mut ServerProcess> {
        match &mut self.slots[server] {
            ProcessSlot::Up(process) if process.child.id() == process_id => Some(process),
            _ => None,
        }
    }

    fn arm_crash(&mut self, server: usize, command: &Control) {
        if let ProcessSlot::Up(process) = &mut self.slots[server] {
            process.is_crash_expected = true;
            process.send(command);
        }
    }

    /// Records the current state of every link for the failure report, and sends the new states to
    /// each server whose links have changed.
    fn publish_links(&mut self) {
        for (from, slot) in self.slots.iter_mut().enumerate() {
            let links = self.network.links_from(from);
            for (to, link) in links.iter().enumerate() {
                record::link_changed(from, to, !link.is_cut);
            }
            if let ProcessSlot::Up(process) = slot
                && process.links != links
            {
                process.send(&Control::SetLinks(links.clone()));
                process.links = links;
            }
        }
    }
}

// Both methods ignore errors, which mean that the process has just exited. `watch_process` reports
// that exit.
impl ServerProcess {
    fn send(&self, command: &Control) {
        let _ = control::send(&self.socket, command);
    }

    fn signal(&self, signal: Signal) {
        // The child has not been waited for, so no other process can have its ID.
        let _ = kill_process(Pid::from_child(&self.child), signal);
    }
}
