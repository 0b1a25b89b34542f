//! Crashes: at once, or at a moment at which they can do harm.

use super::AnyCluster;
use crate::host::Handle;
use labrpc::Departure;
use record::actions::{Action, CrashPoint};
use record::on_server;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

impl AnyCluster {
    /// Crashes server `i`, if it is up. What it has saved stays.
    pub fn crash(&self, i: usize) {
        self.cut_off(i)
            .iter()
            .for_each(|server| self.kill(i, server));
    }

    /// Crashes server `i` right after its `nth` save from now on, before anybody hears of it. If it does not save that often within a
    /// second, crashes it after that second.
    pub fn crash_at_save(&self, i: usize, nth: u32) {
        self.set_trap(i, CrashPoint::AfterSave, nth - 1);
        let begun = Instant::now();
        while self.is_up(i) && begun.elapsed() < Duration::from_secs(1) {
            std::thread::sleep(Duration::from_millis(1));
        }
        self.crash(i);
        self.bury();
    }

    /// Makes server `i` crash at one of the next moments of this kind.
    pub fn set_trap(&self, i: usize, moment: CrashPoint, passes: u32) {
        if matches!(moment, CrashPoint::AfterReply | CrashPoint::AfterRequest) {
            self.watch_messages();
        }
        self.traps.lock()[i] = Some((moment, passes));
    }

    /// Tells who plays that server `i` should have crashed at a moment that has not come.
    pub fn disarm(&self, i: usize) {
        let trap = self.traps.lock()[i].take();
        if let Some((moment, _)) = trap {
            on_server(
                i,
                || log::info!(target: "play", "did not crash {moment}: there was none"),
            );
        }
    }

    /// Called at each moment at which a server may have to crash.
    pub(crate) fn at(&self, i: usize, moment: CrashPoint) {
        let traps = &mut *self.traps.lock();
        let Some((_, passes)) = traps[i].as_mut().filter(|(other, _)| *other == moment) else {
            return;
        };
        if *passes > 0 {
            *passes -= 1;
            return;
        }
        traps[i] = None;
        record::did(Action::CrashAt(i, moment));
        self.strike(i);
    }

    /// Crashes server `i` at once. Until [`AnyCluster::bury`] kills it, its threads run.
    pub fn strike(&self, i: usize) {
        let server = self.cut_off(i);
        self.graveyard
            .lock()
            .extend(server.map(|server| (i, server)));
    }

    /// Kills the servers that have crashed.
    pub fn bury(&self) {
        let dead = std::mem::take(&mut *self.graveyard.lock());
        dead.iter().for_each(|(i, server)| self.kill(*i, server));
    }

    /// From now on, counts the requests of servers, and lets them crash when a message of them leaves.
    pub fn watch_messages(&self) {
        let me = self.me.clone();
        self.net.on_departure(move |departure| {
            let Some(cluster) = me.upgrade() else { return };
            match departure {
                // The names of servers are their numbers.
                Departure::Reply { server } => {
                    server
                        .parse()
                        .into_iter()
                        .for_each(|i| cluster.at(i, CrashPoint::AfterReply));
                }
                Departure::Request { end } => {
                    if let Some(i) = cluster.sender(end) {
                        cluster.requests[i].fetch_add(1, Ordering::Relaxed);
                        cluster.at(i, CrashPoint::AfterRequest);
                    }
                }
            }
        });
    }

    /// How many requests of server `i` have left, since [`AnyCluster::watch_messages`].
    pub fn requests(&self, i: usize) -> usize {
        self.requests[i].load(Ordering::Relaxed)
    }

    /// Separates server `i` from the network and from its disk. Its threads still run, but nobody hears of it any more. Returns
    /// the server, which is to be killed; None if it is down, or is being started.
    fn cut_off(&self, i: usize) -> Option<Handle> {
        let slots = &mut *self.slots.lock();
        if !slots[i].life.goes_on() {
            return None;
        }
        slots[i].life.end();
        record::down(i);
        self.link_slots(slots, &|from, to, is_linked| {
            is_linked && from != i && to != i
        });
        // Delete the server before its disk is copied: what it saves after the copy is lost, so nobody may get a reply about it.
        self.net.delete_server(i);
        let slot = &mut slots[i];
        // Copy the disk, so that the old instance cannot write to the disk of its successor.
        slot.disk = self.host.copy(&slot.disk);
        for (sent, end) in slot.sent.iter_mut().zip(slot.ends.drain(..)) {
            *sent += self.net.get_sent_count(end.name);
        }
        slot.server.take()
    }

    /// Kills a server that was cut off.
    pub(crate) fn kill(&self, i: usize, server: &Handle) {
        on_server(i, || self.host.kill(server));
    }
}
