//! How Raft servers are started and killed, and who receives what they apply.

use cluster::{Host, Life};
use crossbeam_channel::{Receiver, Select, Sender, bounded, select, unbounded};
use labrpc::{ClientEnd, Server, make_service};
use raft::{ApplyMsg, Persister, Raft};
use std::sync::Arc;

/// Receives what one instance of a server sends into its apply channel, also after the instance was killed.
pub type Service = Box<dyn FnMut(&ApplyMsg) + Send>;

/// An apply channel, and who receives from it.
type Applied = (Receiver<ApplyMsg>, Service);

/// Starts Raft servers, each with a service of its own.
pub struct Rafts {
    /// Makes the service for a new instance of the server of this number.
    make_service: Box<dyn Fn(usize, Life) -> Service + Send + Sync>,
    /// Takes the apply channels of servers that were killed.
    killed: Sender<Applied>,
    /// How many messages an apply channel holds. Usually none, as in Go: a server that sends while it holds its lock blocks with it until the
    /// reader receives.
    pub buffer: usize,
}

/// A running server.
#[derive(Clone)]
pub struct Running {
    pub raft: Arc<Raft>,
    /// Stops the thread that reads the apply channel.
    stop: Sender<()>,
    /// Receives the apply channel when the thread has stopped.
    stopped: Receiver<Applied>,
}

impl Rafts {
    pub fn new(make_service: impl Fn(usize, Life) -> Service + Send + Sync + 'static) -> Rafts {
        let (killed, channels) = unbounded();
        labrpc::go("apply reader of killed servers", move || {
            read_killed(&channels)
        });
        Rafts {
            make_service: Box::new(make_service),
            killed,
            buffer: 0,
        }
    }
}

impl Host for Rafts {
    type Disk = Persister;
    type Server = Running;

    fn copy(disk: &Persister) -> Persister {
        disk.copy()
    }

    fn on_save(
        disk: &Persister,
        before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    ) {
        disk.before_save(before);
        disk.after_save(after);
    }

    fn start(&self, i: usize, ends: Vec<ClientEnd>, disk: Arc<Persister>, life: Life) -> Running {
        let (apply_ch, applied) = bounded(self.buffer);
        let (stop, stops) = bounded(1);
        let (end, stopped) = bounded(1);
        let mut service = (self.make_service)(i, life);
        labrpc::go(format!("server {i}: apply reader"), move || {
            loop {
                select! {
                    recv(applied) -> msg => match msg {
                        Ok(msg) => service(&msg),
                        // The server's threads have ended.
                        Err(_) => return,
                    },
                    recv(stops) -> _ => break,
                }
            }
            // Ignore the error: at the end of a test nobody asks.
            let _ = end.send((applied, service));
        });
        Running {
            raft: Raft::make(ends, i, disk, apply_ch),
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
        // Errors mean that the reader, or the thread that receives from killed servers, has ended.
        let _ = server.stop.send(());
        let _ = server
            .stopped
            .recv()
            .map(|applied| self.killed.send(applied));
    }
}

/// Receives what killed servers still send into their apply channels: in Go, too, somebody receives from the channel of a killed
/// server. One thread does it for all of them, however many there are. Ends when nobody can kill a server any more.
fn read_killed(channels: &Receiver<Applied>) {
    let mut open: Vec<Applied> = Vec::new();
    loop {
        let mut select = Select::new();
        select.recv(channels);
        open.iter()
            .for_each(|(channel, _)| _ = select.recv(channel));
        let ready = select.select();
        match ready.index().checked_sub(1) {
            None => match ready.recv(channels) {
                Ok(killed) => open.push(killed),
                Err(_) => return,
            },
            Some(i) => match ready.recv(&open[i].0) {
                Ok(msg) => (open[i].1)(&msg),
                Err(_) => _ = open.swap_remove(i),
            },
        }
    }
}
