//! Runs the key/value service as real processes.
//!
//! The [`supervisor`] starts one `store-server` process for each server, and injects faults. Under
//! `make serve`, the user chooses the faults at a prompt ([`serve`]). Under `make storm`, they are
//! random, and the clients' history is checked ([`storm`]). [`backup`] has `make backup` and
//! `make restore`.
#![forbid(unsafe_code)]

mod backup;
#[path = "../../../../kvraft/tests/support/clerk.rs"]
mod clerk;
mod locked_folder;
mod network;
mod serve;
mod storm;
mod supervisor;

use anyhow::{Context, Result, bail, ensure};
use clap::{Parser, value_parser};
use harness::record;
use lab::LabPart;
use locked_folder::LockedFolder;
use std::net::TcpListener;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store_server::peers::Peers;
use store_server::{data_dir, link, listener};
use supervisor::{ClusterConfig, Supervisor};

/// The default size of Raft's state at which a server takes a snapshot. A solution may rewrite its
/// whole log on every save, so this also bounds the cost of a Put.
const DEFAULT_SNAPSHOT_BYTES: usize = 64 << 10;

/// The default size of Raft's state at which a server takes a snapshot under `make storm`. It is
/// small, so that snapshots are frequent.
const STORM_SNAPSHOT_BYTES: usize = 5000;

const DEFAULT_LAB: &str = "3A";

const DEFAULT_SERVERS: u16 = 3;

/// The port of the first server under `make serve`.
const DEFAULT_PORT: u16 = 7100;

/// The range from which `make storm` chooses its servers' ports. Operating systems use higher ports
/// for outgoing connections.
const STORM_PORT_RANGE: Range<u16> = 10_000..30_000;

/// Runs the key/value service as real processes. Use `make serve` or `make storm` to start it.
#[derive(Parser)]
struct Options {
    /// 3A, or 3B to take snapshots
    #[arg(long, default_value = DEFAULT_LAB)]
    lab: String,
    /// The size of Raft's state at which a server takes a snapshot (needs --lab 3B)
    #[arg(long, value_parser = value_parser!(u32).range(1000..))]
    snapshot_bytes: Option<u32>,
    /// The number of servers
    #[arg(long, default_value_t = DEFAULT_SERVERS, value_parser = value_parser!(u16).range(1..10))]
    servers: u16,
    /// The folder for the servers' data
    #[arg(long, default_value = "store-data")]
    data: PathBuf,
    /// The port of the first server [default: 7100, or any free port with --storm]
    #[arg(long, value_parser = value_parser!(u16).range(1024..65000))]
    port: Option<u16>,
    /// The addresses of servers on several machines, as in host0:7100,host1:7100,host2:7100
    #[arg(long, value_delimiter = ',', requires = "me")]
    peers: Vec<String>,
    /// This machine's position in --peers, starting at 0
    #[arg(long, requires = "peers")]
    me: Option<usize>,
    /// Let anyone who can reach this machine read and write (needs --peers)
    #[arg(long)]
    remote_clients: bool,
    /// Open data that other code wrote. The store prints the value when it needs one.
    #[arg(long)]
    same_format: Option<String>,
    /// Inject random faults for this many seconds, and check the clients' history
    #[arg(long, value_parser = value_parser!(u64).range(1..3600))]
    storm: Option<u64>,
    /// Write a backup of the running store to this new file
    #[arg(long, conflicts_with_all = ["storm", "restore"])]
    backup: Option<PathBuf>,
    /// Create the data of a new cluster from this backup
    #[arg(long, conflicts_with = "storm")]
    restore: Option<PathBuf>,
}

impl Options {
    fn snapshot_threshold(&self) -> Result<Option<usize>> {
        let chosen = self.snapshot_bytes.map(|bytes| bytes as usize);
        let default = match self.storm {
            Some(_) => STORM_SNAPSHOT_BYTES,
            None => DEFAULT_SNAPSHOT_BYTES,
        };
        match LabPart::from_lab_variable(&self.lab)? {
            Some(LabPart::Lab3A) if chosen.is_none() => Ok(None),
            Some(LabPart::Lab3A) => bail!("SNAPSHOT_BYTES needs snapshots. Add LAB=3B."),
            Some(LabPart::Lab3B | LabPart::Lab3) => Ok(Some(chosen.unwrap_or(default))),
            _ => bail!("the store needs Lab 3. Use LAB=3A, or LAB=3B to take snapshots."),
        }
    }

    fn addresses(&self) -> Result<Vec<String>> {
        if !self.peers.is_empty() {
            return Ok(self.peers.iter().map(|peer| peer.trim().into()).collect());
        }
        let first_port = match self.port {
            Some(port) => port,
            None if self.storm.is_some() => find_free_ports(self.servers)?,
            None => DEFAULT_PORT,
        };
        let ports = first_port..first_port + self.servers;
        Ok(ports.map(|port| format!("127.0.0.1:{port}")).collect())
    }

    /// Returns the variables with which `make serve` repeats these options, other than `DATA`.
    fn make_variables(&self) -> Vec<String> {
        let variables = [
            (self.lab != DEFAULT_LAB).then(|| format!("LAB={}", self.lab)),
            self.snapshot_bytes
                .map(|bytes| format!("SNAPSHOT_BYTES={bytes}")),
            (self.servers != DEFAULT_SERVERS).then(|| format!("SERVERS={}", self.servers)),
            self.port.map(|port| format!("PORT={port}")),
            self.me.map(|_| format!("PEERS={}", self.peers.join(","))),
            self.me.map(|me| format!("ME={me}")),
            self.remote_clients.then(|| "REMOTE_CLIENTS=1".to_string()),
        ];
        variables.into_iter().flatten().collect()
    }

    fn cluster_config(&self) -> Result<ClusterConfig> {
        ensure!(
            !self.remote_clients || !self.peers.is_empty(),
            "REMOTE_CLIENTS needs PEERS and ME. Without them, the servers listen only on 127.0.0.1."
        );
        let addresses = self.addresses()?;
        let local_servers = match self.me {
            Some(me) if self.storm.is_none() => {
                ensure!(
                    me < addresses.len(),
                    "ME={me} is out of range. Use this machine's position in PEERS, starting at 0."
                );
                me..me + 1
            }
            _ => 0..addresses.len(),
        };
        Ok(ClusterConfig {
            // Look the binary up now, because `build` replaces the current executable.
            server_binary: std::env::current_exe()?.with_file_name("store-server"),
            addresses,
            local_servers,
            folder: self.data.clone(),
            snapshot_threshold: self.snapshot_threshold()?,
            logs_to_files: self.storm.is_some(),
            allows_remote_clients: self.remote_clients,
        })
    }
}

/// Returns the first of `count` consecutive free ports, so that a storm can run beside other
/// servers.
fn find_free_ports(count: u16) -> Result<u16> {
    let is_free = |port| TcpListener::bind(("127.0.0.1", port)).is_ok();
    std::iter::repeat_with(|| rand::random_range(STORM_PORT_RANGE))
        .take(STORM_PORT_RANGE.len())
        .find(|first| (*first..first + count).all(is_free))
        .context("cannot find free ports on 127.0.0.1")
}

/// Waits until `is_done` returns true, or `timeout` has passed.
fn wait_until(timeout: Duration, is_done: impl Fn() -> bool) {
    let deadline = Instant::now() + timeout;
    while !is_done() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn main() {
    store_server::exit_with(run(&Options::parse()));
}

fn run(options: &Options) -> Result<()> {
    let config = options.cluster_config()?;
    if let Some(file) = &options.backup {
        return backup::take(&config, file);
    }
    if let Some(file) = &options.restore {
        return backup::restore(&config, file);
    }
    let server_count = config.addresses.len();
    if options.storm.is_some() {
        storm::check_no_user_data_is_deleted(&config.folder, server_count)?;
    } else {
        data_dir::check_owner(&config.folder, config.local_servers.clone(), server_count)?;
    }
    let folder = LockedFolder::new(&config.folder)?;
    // Report a port in use once, before any server has started.
    for server in config.local_servers.clone() {
        listener::bind(&config.addresses[server])?;
    }
    let secret = data_dir::load_or_create_secret(&config.folder)?;
    let peers = Arc::new(Peers::new(config.addresses.clone(), secret));
    record::start_clock();
    let (supervisor, notices) = Supervisor::new(config, folder);
    let result = match options.storm {
        Some(seconds) => {
            let ends = link::endpoints(&peers.links());
            storm::run(&supervisor, &notices, &ends, Duration::from_secs(seconds))
        }
        None => {
            let same_format = options.same_format.as_deref();
            serve::check_code(&supervisor, same_format, &options.make_variables())?;
            serve::run(&supervisor, notices, peers)
        }
    };
    supervisor.stop_all();
    result
}
