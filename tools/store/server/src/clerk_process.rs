//! Runs the student's clerk in a process of its own, which the prompt can replace after a build.
//!
//! The process is the server binary, started under the name [`PROGRAM_NAME`]. Its standard input is
//! a socket, as in [`control`]. It receives the cluster's addresses and secret, and then replies to
//! each [`Operation`] with a string. It exits when the socket is closed.

use crate::peers::Peers;
use crate::{control, exit_with, link};
use anyhow::{Context, Result};
use kvraft::make_clerk;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;

/// The program name (`argv[0]`) that makes the server binary run a clerk instead of a server.
pub const PROGRAM_NAME: &str = "store-clerk";

/// A call of one of the clerk's methods.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[allow(
    missing_docs,
    reason = "these are the clerk's methods and their arguments"
)]
pub enum Operation {
    Get { key: String },
    Put { key: String, value: String },
    Append { key: String, value: String },
}

/// The first message to a clerk's process, which tells it how to connect to the servers.
#[derive(Serialize, Deserialize)]
struct ClusterAccess {
    addresses: Vec<String>,
    secret: [u8; 32],
}

/// The connection to a clerk's process, which exits when this is dropped.
pub struct RemoteClerk {
    socket: BufReader<UnixStream>,
}

impl RemoteClerk {
    /// Starts a process with a clerk for the cluster that `peers` describes.
    pub fn spawn(server_binary: &Path, peers: &Peers) -> io::Result<(RemoteClerk, Child)> {
        let (socket, child_socket) = UnixStream::pair()?;
        let cluster = ClusterAccess {
            addresses: peers.addresses.clone(),
            secret: peers.secret,
        };
        control::send(&socket, &cluster)?;
        let child = Command::new(server_binary)
            .arg0(PROGRAM_NAME)
            .stdin(OwnedFd::from(child_socket))
            .spawn()?;
        let socket = BufReader::new(socket);
        Ok((RemoteClerk { socket }, child))
    }

    /// Runs an operation, and returns the value for a Get or an empty string for a write. Returns
    /// `None` if the process has ended.
    pub fn run(&mut self, operation: &Operation) -> Option<String> {
        control::send(self.socket.get_ref(), operation).ok()?;
        let mut line = String::new();
        self.socket.read_line(&mut line).ok()?;
        serde_json::from_str(&line).ok()
    }
}

/// Runs the operations that arrive on standard input. If the clerk panics, the process exits.
pub fn serve() -> Result<()> {
    let socket = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let cluster: ClusterAccess =
        serde_json::from_str(&line).context("start this program with make serve")?;
    let (sender, operations) = channel();
    // A clerk cannot be interrupted, so another thread watches for the end of the input.
    thread::spawn(move || {
        for operation in control::receive::<Operation>(io::stdin()).flatten() {
            // Sending fails only while this process exits.
            let _ = sender.send(operation);
        }
        exit_with(Ok(()))
    });
    let peers = Arc::new(Peers::new(cluster.addresses, cluster.secret));
    let mut clerk = make_clerk(link::endpoints(&peers.links()));
    for operation in operations {
        let mut result = String::new();
        match operation {
            Operation::Get { key } => result = clerk.get(&key),
            Operation::Put { key, value } => clerk.put(&key, &value),
            Operation::Append { key, value } => clerk.append(&key, &value),
        }
        // If the prompt is gone, the other thread ends the process.
        let _ = control::send(&socket, &result);
    }
    Ok(())
}
