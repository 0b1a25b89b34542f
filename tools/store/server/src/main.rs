//! One server. The program `store` starts it, and writes orders to its standard input. The server ends when this input ends, and so with the program.
//!
//!     store-server BEGUN NUMBER FOLDER SNAPSHOTS-AT ADDRESS...    BEGUN is the time 0 of its log, in microseconds since 1970
#![forbid(unsafe_code)]

use anyhow::{Context, Result};
use kvraft::start_kv_server;
use labrpc::{ClientEnd, Server, make_service};
use lines::{LogLine, Who};
use raft::Persister;
use rustix::process::{Resource, Rlimit, Signal, getpid, getrlimit, kill_process, setrlimit};
use std::io::Write;
use std::net::{IpAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, SystemTime};
use store_server::net::{CUT, Link, Peers};
use store_server::{disk, redis};

/// How many files and connections a server may have, if the system allows it. Usually it gives 1024 to who does not ask.
const FILES: u64 = 4096;

fn main() {
    store_server::end(run());
}

fn run() -> Result<()> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let ([begun, me, folder, snapshots], addresses) =
        args.split_first_chunk().context("type make serve")?;
    let (begun, me): (_, usize) = (Duration::from_micros(begun.parse()?), me.parse()?);
    let line = move |record: &log::Record<'_>| {
        let (at, text) = (
            SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default(),
            record.args().to_string(),
        );
        let (at, who) = (at.saturating_sub(begun), Who::Server(me));
        LogLine {
            at,
            who,
            state: None,
            topic: "-".to_string(),
            level: None,
            text,
        }
    };
    env_logger::Builder::from_default_env()
        .format(move |out, record| writeln!(out, "{}", line(record)))
        .init();
    // A client needs a file, and another while its request is with the leader. If no file is left, a save fails.
    let limit = getrlimit(Resource::Nofile);
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: Some(limit.maximum.map_or(FILES, |most| most.min(FILES))),
            ..limit
        },
    )?;
    let secret = disk::secret(Path::new(folder))?;
    let peers = Arc::new(Peers {
        addresses: addresses.to_vec(),
        secret,
        me: Some(me),
        ..Peers::default()
    });
    let persister = Arc::new(disk::open(
        &Path::new(folder).join(format!("server-{me}")),
        &peers.title(me),
    )?);
    // A machine's own name may lead to an address that others do not reach.
    let (host, port) = addresses[me]
        .rsplit_once(':')
        .context("an address has no port")?;
    let is_exact = host == "localhost" || host.parse::<IpAddr>().is_ok();
    let bound = if is_exact {
        addresses[me].clone()
    } else {
        format!("0.0.0.0:{port}")
    };
    let listener = TcpListener::bind(&bound)
        .with_context(|| format!("server {me} cannot listen at {bound}"))?;
    let links = peers.links();
    let ends: Vec<ClientEnd> = links
        .iter()
        .map(|link| ClientEnd::over(link.clone()))
        .collect();
    std::thread::spawn({
        let persister = persister.clone();
        move || obey(&links, &persister)
    });
    std::thread::spawn({
        let (peers, ends) = (peers.clone(), ends.clone());
        move || redis::listen(&listener, &peers, &ends)
    });
    peers.find_itself(me)?;
    let kv = start_kv_server(
        ends,
        me,
        persister,
        snapshots.parse().ok().filter(|at| *at > 0),
    );
    let mut server = Server::new();
    server.add_service(make_service(kv.raft()));
    server.add_service(make_service(kv.clone()));
    // Ignore the error: it was not set.
    let _ = peers.own.set(server);
    let mut last = (0, false);
    loop {
        let state = kv.raft().get_state();
        if state.1 && state != last {
            println!("server {me} leads in term {}", state.0);
            log::info!("leads in term {}", state.0);
        }
        last = state;
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Obeys orders: `crash before a save`, `crash after a save`, or, for each server, the delay of messages to it in microseconds. `-` cuts it off.
fn obey(links: &[Arc<Link>], persister: &Persister) {
    let crash = || kill_process(getpid(), Signal::KILL).expect("a process may end itself");
    for order in std::io::stdin().lines().map_while(Result::ok) {
        let words: Vec<&str> = order.split(' ').collect();
        match words[..] {
            ["crash", "before", ..] => persister.before_save(move || {
                // What the server says before it has saved gets through.
                std::thread::sleep(Duration::from_millis(2));
                crash();
            }),
            ["crash", ..] => persister.after_save(crash),
            _ => links.iter().zip(words).for_each(|(link, word)| {
                link.delay.store(word.parse().unwrap_or(CUT), Relaxed);
            }),
        }
    }
    std::process::exit(0)
}
