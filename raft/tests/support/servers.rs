//! Tells a test cluster how to start and kill Raft servers, and how to read their apply channels.

#[path = "snapshot_service.rs"]
pub mod snapshot_service;

use cluster::{Incarnation, NodeDriver, PersistedSize};
use crossbeam_channel::{Receiver, Select, Sender, bounded, select, unbounded};
use labrpc::{ClientEnd, Server, make_service};
use raft::{ApplyMsg, Persister, Raft};
use snapshot_service::SnapshotServices;
use std::sync::Arc;

/// A callback that acts as the service on top of one Raft server, from the server's start until its
/// next restart. It receives every message from the apply channel, even after the server was
/// killed.
pub type Service = Box<dyn FnMut(&ApplyMsg) + Send>;

/// The receiving side of an apply channel, with the service that consumes its messages.
struct ApplyChannel {
    receiver: Receiver<ApplyMsg>,
    service: Service,
}

/// The [`NodeDriver`] for Raft servers. It starts and kills them, and creates a new [`Service`]
/// callback for each start.
pub struct Rafts {
    /// Creates the service for a new incarnation of the server with this index.
    make_service: Box<dyn Fn(usize, Incarnation) -> Service + Send + Sync>,
    /// Passes the apply channel of each killed server to the thread that keeps receiving from it.
    /// See [`drain_apply_channels_of_killed_servers`].
    killed: Sender<ApplyChannel>,
    /// The capacity of each apply channel. The default is 0, as in the Go lab. A send then blocks
    /// until the service receives, so a server that sends while holding its lock keeps holding it.
    pub buffer: usize,
    /// In part 2D, the services that take snapshots. They pass only commands on to the [`Service`].
    pub snapshots: Option<SnapshotServices>,
}

/// A running Raft server, with the channels that control its apply reader thread.
#[derive(Clone)]
pub struct Running {
    pub raft: Arc<Raft>,
    /// Tells the apply reader to stop.
    stop: Sender<()>,
    /// Receives the apply channel back from the reader once it has stopped.
    stopped: Receiver<ApplyChannel>,
}

impl Rafts {
    /// Creates the driver. `make_service` is called each time a server starts.
    pub fn new(
        make_service: impl Fn(usize, Incarnation) -> Service + Send + Sync + 'static,
    ) -> Rafts {
        let (killed, channels) = unbounded();
        labrpc::go("apply reader of killed servers", move || {
            harness::run_for_killed_servers(|| drain_apply_channels_of_killed_servers(&channels));
        });
        Rafts {
            make_service: Box::new(make_service),
            killed,
            buffer: 0,
            snapshots: None,
        }
    }
}

impl NodeDriver for Rafts {
    type Disk = Persister;
    type Server = Running;

    fn copy(disk: &Persister) -> Persister {
        disk.copy()
    }

    fn persisted_size(disk: &Persister) -> PersistedSize {
        PersistedSize {
            state: disk.raft_state_size(),
            snapshot: disk.snapshot_size(),
        }
    }

    fn snapshot(disk: &Persister) -> cluster::Bytes {
        disk.read_snapshot()
    }

    fn on_save(
        disk: &Persister,
        before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    ) {
        disk.before_save(before);
        disk.after_save(after);
    }

    fn start(
        &self,
        i: usize,
        ends: Vec<ClientEnd>,
        disk: Arc<Persister>,
        incarnation: Incarnation,
    ) -> Running {
        let (apply_ch, applied) = bounded(self.buffer);
        let is_buffered = self.buffer > 0;
        let (stop, stop_requests) = bounded(1);
        let (hand_back, stopped) = bounded(1);
        let mut raft_cell = None;
        let mut service: Service = match &self.snapshots {
            None => (self.make_service)(i, incarnation),
            Some(services) => {
                let mut on_command = (self.make_service)(i, incarnation.clone());
                let mut service = services.start(i, incarnation, disk.clone());
                raft_cell = Some(service.raft.clone());
                Box::new(move |msg| service.receive(msg, &mut on_command))
            }
        };
        labrpc::go(format!("server {i}: apply reader"), move || {
            cluster::watch_apply_reader();
            let receive = || {
                select! {
                    recv(applied) -> msg => Some(msg),
                    recv(stop_requests) -> _ => None,
                }
            };
            loop {
                let received = if is_buffered {
                    receive()
                } else {
                    cluster::receive_applied(receive)
                };
                match received {
                    Some(Ok(msg)) => service(&msg),
                    // The server has dropped its sender.
                    Some(Err(_)) => return,
                    None => break,
                }
            }
            // An error only means that the test is over.
            let _ = hand_back.send(ApplyChannel {
                receiver: applied,
                service,
            });
        });
        let raft = harness::call_solution("Raft::make", || Raft::make(ends, i, disk, apply_ch));
        if let Some(cell) = raft_cell {
            cell.get_or_init(|| Arc::downgrade(&raft));
        }
        Running {
            raft,
            stop,
            stopped,
        }
    }

    fn services(server: &Running) -> Server {
        let mut services = Server::new();
        services.add_service(make_service(server.raft.clone()));
        services
    }

    fn state(server: &Running) -> (u64, bool) {
        server.raft.get_state()
    }

    fn kill(&self, server: &Running) {
        server.raft.kill();
        // An error only means that the apply reader or the draining thread has already exited.
        let _ = server.stop.send(());
        if let Ok(channel) = server.stopped.recv() {
            let _ = self.killed.send(channel);
        }
    }

    fn is_shared(server: &Running) -> bool {
        Arc::strong_count(&server.raft) > 1
    }
}

/// Keeps receiving from the apply channels of killed servers, as the Go lab does. A single thread
/// runs this function for all killed servers. The function returns when the [`Rafts`] is dropped.
fn drain_apply_channels_of_killed_servers(channels: &Receiver<ApplyChannel>) {
    let mut open: Vec<ApplyChannel> = Vec::new();
    loop {
        let mut select = Select::new();
        select.recv(channels);
        for channel in &open {
            select.recv(&channel.receiver);
        }
        let ready = select.select();
        match ready.index().checked_sub(1) {
            None => match ready.recv(channels) {
                Ok(killed) => open.push(killed),
                Err(_) => return,
            },
            Some(i) => match ready.recv(&open[i].receiver) {
                Ok(msg) => (open[i].service)(&msg),
                Err(_) => _ = open.swap_remove(i),
            },
        }
    }
}
