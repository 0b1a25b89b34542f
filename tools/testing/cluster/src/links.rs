//! Who reaches whom: servers and clients.

use super::{AnyCluster, Slot};
use labrpc::ClientEnd;
use rand::seq::SliceRandom;
use std::sync::atomic::Ordering;

impl AnyCluster {
    /// Sets whether the network loses and delays messages.
    pub fn set_unreliable(&self, yes: bool) {
        self.net.reliable(!yes);
        record::unreliable(yes);
    }

    /// Sets whether the network holds replies back.
    pub fn set_long_reordering(&self, yes: bool) {
        self.net.long_reordering(yes);
        record::long_reordering(yes);
    }

    /// Sets which servers reach which others. `reaches` is given the sender of requests, their receiver, and whether the receiver
    /// gets them now. A server that is down reaches nobody and is not reached.
    pub fn link(&self, reaches: impl Fn(usize, usize, bool) -> bool) {
        self.link_slots(&mut self.slots.lock(), &reaches);
    }

    pub(crate) fn link_slots(
        &self,
        slots: &mut [Slot],
        reaches: &dyn Fn(usize, usize, bool) -> bool,
    ) {
        let is_up: Vec<bool> = slots.iter().map(|slot| !slot.ends.is_empty()).collect();
        for (i, slot) in slots.iter_mut().enumerate() {
            for (j, end) in slot.ends.iter_mut().enumerate() {
                let is_enabled = is_up[j] && reaches(i, j, end.is_enabled);
                if is_enabled != end.is_enabled {
                    end.is_enabled = is_enabled;
                    self.net.enable(&end.name, is_enabled);
                }
            }
        }
        let is_linked = |i: usize, j: usize| slots[i].ends.get(j).is_some_and(|end| end.is_enabled);
        for i in 0..self.n {
            (0..i).for_each(|j| record::link(i, j, is_linked(i, j) || is_linked(j, i)));
        }
    }

    /// Whether requests of server `from` reach server `to`.
    pub fn is_linked(&self, from: usize, to: usize) -> bool {
        self.slots.lock()[from]
            .ends
            .get(to)
            .is_some_and(|end| end.is_enabled)
    }

    /// Splits the network: servers of a group reach each other, and those of different groups do not. The links of servers that are
    /// in no group stay.
    pub fn partition(&self, groups: &[&[usize]]) {
        let group = |i: usize| groups.iter().position(|group| group.contains(&i));
        self.link(|i, j, is_linked| match (group(i), group(j)) {
            (Some(one), Some(other)) => one == other,
            _ => is_linked,
        });
    }

    /// Attaches a server to the network: it reaches all others that are attached.
    pub fn connect(&self, i: usize) {
        let is_connected: Vec<bool> = (0..self.n)
            .map(|j| j == i || self.is_linked(j, j))
            .collect();
        self.link(|from, to, is_linked| {
            is_linked || (from == i || to == i) && is_connected[from] && is_connected[to]
        });
    }

    /// Detaches a server from the network.
    pub fn disconnect(&self, i: usize) {
        self.link(|from, to, is_linked| is_linked && from != i && to != i);
    }

    /// Lets all servers reach each other.
    pub fn heal(&self) {
        self.link(|_, _, _| true);
    }

    /// The names of the ends through which server `i` sends to each server; none if it is down.
    pub fn ends(&self, i: usize) -> Vec<String> {
        self.slots.lock()[i]
            .ends
            .iter()
            .map(|end| end.name.clone())
            .collect()
    }

    /// The server that sends through the end of this name. None: a client does, or the server is down.
    pub(crate) fn sender(&self, end: &str) -> Option<usize> {
        self.slots
            .lock()
            .iter()
            .position(|slot| slot.ends.iter().any(|own| own.name == end))
    }

    /// How many requests server `from` has sent to server `to`, in all its lives, lost ones included.
    pub fn sent(&self, from: usize, to: usize) -> usize {
        let slot = &self.slots.lock()[from];
        slot.sent[to]
            + slot
                .ends
                .get(to)
                .map_or(0, |end| self.net.get_sent_count(&end.name))
    }

    /// Makes a new client's ends, one to each server, in random order. None of them is enabled. Returns the client's number too.
    pub fn make_client(&self) -> (usize, Vec<ClientEnd>) {
        let client = self.clients.fetch_add(1, Ordering::SeqCst);
        let name = |j| client_end(client, j);
        (0..self.n).for_each(|j| record::end_of_client(&name(j), &format!("client {client}")));
        let mut ends: Vec<ClientEnd> = (0..self.n).map(|j| self.make_end(&name(j), j)).collect();
        ends.shuffle(&mut rand::rng());
        (client, ends)
    }

    /// Sets whether a client reaches `servers`; its other connections stay.
    pub fn link_client(&self, client: usize, servers: impl IntoIterator<Item = usize>, yes: bool) {
        servers
            .into_iter()
            .for_each(|j| self.net.enable(client_end(client, j), yes));
    }

    /// How many clients were made.
    pub fn clients(&self) -> usize {
        self.clients.load(Ordering::SeqCst)
    }

    /// How many requests a client has sent, lost ones included. 0: it was not made here.
    pub fn sent_by_client(&self, client: usize) -> usize {
        (0..self.n).map(|j| self.sent_by_client_to(client, j)).sum()
    }

    /// The same for the requests to server `j`.
    pub fn sent_by_client_to(&self, client: usize, j: usize) -> usize {
        if client < self.clients() {
            self.net.get_sent_count(client_end(client, j))
        } else {
            0
        }
    }

    pub(crate) fn make_end(&self, name: &str, server: usize) -> ClientEnd {
        let end = self.net.make_end(name);
        self.net.connect(name, server);
        end
    }
}

/// The name of the end through which a client reaches a server.
fn client_end(client: usize, server: usize) -> String {
    format!("client {client} to {server}")
}
