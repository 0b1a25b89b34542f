//! The key/value service as real processes: `make serve` has a prompt, and `make storm` disturbs them.
#![forbid(unsafe_code)]

#[path = "../../../../kvraft/tests/clerk.rs"]
mod clerk;
mod processes;
mod storm;

use anyhow::{Context, Result, bail};
use clap::{Parser, value_parser};
use harness::record;
use harness::record::actions::{Action, Steps};
use kvraft::make_clerk;
use lab::Part;
use labrpc::ClientEnd;
use processes::Processes;
use std::io::{IsTerminal, stdin};
use std::net::TcpListener;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{park, sleep, spawn};
use std::time::Duration;
use store_server::disk;
use store_server::net::Peers;

/// The size of Raft's state, in bytes, at which a server takes a snapshot.
const SNAPSHOTS_AT: usize = 16 << 20;
/// The same in a storm.
const OFTEN: usize = 5000;

/// How long the first answer may take.
const PATIENCE: Duration = Duration::from_secs(10);

const NO_ANSWER: &str =
    "No answer for 10 s. Does a majority of the servers run? Does your code pass make lab3a?
RUST_LOG=debug make serve shows what your servers log.";

const HELP: &str = "  put KEY VALUE, append KEY VALUE, get KEY
  crash N, restart N, pause N SECONDS, crash N before a save, crash N after a save
  cut N, join N, split N N | N, heal: cuts links between servers, or restores them
  build: builds your changed code, and restarts the servers one by one
  Ctrl-C ends the servers; make serve goes on with their data";

/// What the Makefile passes.
#[derive(Parser)]
struct Settings {
    /// 3B: the servers take snapshots.
    #[arg(long, default_value = "3A")]
    lab: String,
    /// How many servers there are.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u16).range(1..10))]
    servers: u16,
    /// The folder with their data.
    #[arg(long, default_value = "store-data")]
    data: PathBuf,
    /// The port of the first server.
    #[arg(long, default_value_t = 7100, value_parser = value_parser!(u16).range(1024..65000))]
    port: u16,
    /// The addresses of servers on several machines: host0:7100,host1:7100,host2:7100.
    #[arg(long, value_delimiter = ',', requires = "me")]
    peers: Vec<String>,
    /// The place in this list of the server that runs here.
    #[arg(long, requires = "peers")]
    me: Option<usize>,
    /// Disturbs the servers for so many seconds, and checks what clients saw.
    #[arg(long, value_parser = value_parser!(u64).range(1..3600))]
    storm: Option<u64>,
}

fn main() {
    store_server::end(run());
}

fn run() -> Result<()> {
    let Settings {
        lab,
        servers,
        data,
        port,
        peers,
        me,
        storm,
    } = Settings::parse();
    let snapshots = match Part::from_lab_variable(&lab)? {
        Some(Part::Lab3A) => 0,
        Some(Part::Lab3B | Part::Lab3) if storm.is_some() => OFTEN,
        Some(Part::Lab3B | Part::Lab3) => SNAPSHOTS_AT,
        _ => bail!("the store is Lab 3: LAB=3A, or LAB=3B, with snapshots"),
    };
    // A storm disturbs no servers that run already.
    let is_free =
        |port: &u16| (0..servers).all(|i| TcpListener::bind(("127.0.0.1", port + i)).is_ok());
    let free = || {
        (rand::random_range(10_000..30_000)..)
            .find(is_free)
            .unwrap_or(port)
    };
    let port = if storm.is_some() { free() } else { port };
    let local = || {
        (0..servers)
            .map(|i| format!("127.0.0.1:{}", port + i))
            .collect()
    };
    let addresses: Vec<String> = if peers.is_empty() { local() } else { peers };
    let own = me.map_or(0..addresses.len(), |me| me..me + 1);
    addresses
        .get(own.clone())
        .context("ME must be the place of this machine in PEERS, from 0 on")?;
    if storm.is_some() {
        storm::protect_users_data(&data, servers.into())?;
    }
    let _lock = disk::lock(&data)?;
    let peers = Peers {
        addresses: addresses.clone(),
        secret: disk::secret(&data)?,
        ..Peers::default()
    };
    let ends = Arc::new(peers)
        .links()
        .into_iter()
        .map(|link| ClientEnd::over(link))
        .collect();
    record::start_clock();
    let program = std::env::current_exe()?.with_file_name("store-server");
    if storm.is_none() {
        disk::compare_code(&data, &program)?;
        println!(
            "{} save to {}. Type help.",
            addresses.join(", "),
            data.display()
        );
    }
    let processes = Processes::new(program, addresses, data, snapshots, storm.is_some());
    match storm {
        Some(seconds) => storm::storm(&processes, ends, Duration::from_secs(seconds)),
        None => serve(&processes, own, ends),
    }
}

fn serve(processes: &Arc<Processes>, own: Range<usize>, ends: Vec<ClientEnd>) -> Result<()> {
    own.clone()
        .try_for_each(|i| processes.perform(&Action::Restart(i)))?;
    let (orders, lines) = channel();
    let (n, (ready, is_ready)) = (ends.len(), channel());
    spawn(move || operate(ends, &lines, &ready));
    match is_ready.recv_timeout(PATIENCE) {
        Ok(()) => println!("The store answers."),
        Err(_) => println!("{NO_ANSWER}"),
    }
    for line in stdin().lines().map_while(Result::ok) {
        match line.split_whitespace().collect::<Vec<&str>>()[..] {
            [] => {}
            ["put" | "append", _, _, ..] | ["get", _] => orders.send(line)?,
            ["build"] => {
                let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_string());
                let built = Command::new(cargo)
                    .args(["build", "--package", "store", "--package", "store-server"])
                    .status()?;
                for i in own.clone().filter(|_| built.success()) {
                    println!("restarts server {i}");
                    processes.perform(&Action::Restart(i))?;
                    sleep(Duration::from_secs(1));
                }
            }
            _ => match format!("0 {line}").parse::<Steps>() {
                Ok(steps) => match steps.check_server_numbers(n) {
                    Ok(()) => {
                        for step in steps.as_slice() {
                            processes.perform(&step.act)?;
                        }
                    }
                    Err(error) => println!("{error}"),
                },
                Err(_) => println!("{HELP}"),
            },
        }
    }
    // Without a terminal, as in a container, the servers go on.
    while !stdin().is_terminal() {
        park();
    }
    Ok(())
}

fn operate(ends: Vec<ClientEnd>, lines: &Receiver<String>, ready: &Sender<()>) {
    let mut clerk = make_clerk(ends);
    clerk.get("");
    // Ignore the error: nobody waits any more.
    let _ = ready.send(());
    for line in lines {
        match line.trim().splitn(3, ' ').collect::<Vec<&str>>()[..] {
            ["put", key, value] => clerk.put(key, value),
            ["append", key, value] => clerk.append(key, value),
            ["get", key] => println!("{:?}", clerk.get(key)),
            _ => println!("{HELP}"),
        }
    }
}
