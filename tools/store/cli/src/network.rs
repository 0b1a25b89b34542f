//! Tracks which servers can reach each other. The operations (`cut`, `join`, `split`, `heal` and
//! `slow`) mean the same as in `make play`.

use std::time::Duration;
use store_server::control::LinkState;

/// The state of the link between each pair of servers.
pub struct Network {
    /// Indexed by sender and then receiver. The diagonal is special: `links[i][i]` is cut if server
    /// `i` was disconnected with [`Network::cut`].
    links: Vec<Vec<LinkState>>,
}

impl Network {
    /// Creates a fully connected network.
    pub fn new(server_count: usize) -> Network {
        Network {
            links: vec![vec![LinkState::default(); server_count]; server_count],
        }
    }

    /// Disconnects a server from all others.
    pub fn cut(&mut self, server: usize) {
        self.update(|from, to, is_cut| is_cut || from == server || to == server);
    }

    /// Reconnects a server to all others, except those that are still disconnected by
    /// [`Network::cut`].
    pub fn join(&mut self, server: usize) {
        self.links[server][server].is_cut = false;
        for other in 0..self.links.len() {
            if !self.links[other][other].is_cut {
                self.links[server][other].is_cut = false;
                self.links[other][server].is_cut = false;
            }
        }
    }

    /// Connects the servers within each group, and disconnects different groups. A server that is
    /// in no group keeps its links.
    pub fn split(&mut self, groups: &[Vec<usize>]) {
        let find_group = |server| groups.iter().position(|group| group.contains(&server));
        self.update(
            |from, to, is_cut| match (find_group(from), find_group(to)) {
                (Some(from_group), Some(to_group)) => from_group != to_group,
                _ => is_cut,
            },
        );
    }

    /// Reconnects all servers. Any delays on the links remain.
    pub fn heal(&mut self) {
        self.update(|_, _, _| false);
    }

    /// Delays the requests from one server to another, and their replies.
    pub fn set_max_delay(&mut self, from: usize, to: usize, max_delay: Duration) {
        self.links[from][to].max_delay = max_delay;
    }

    /// Returns the state of a server's link to each server.
    pub fn links_from(&self, from: usize) -> Vec<LinkState> {
        self.links[from].clone()
    }

    fn update(&mut self, should_cut: impl Fn(usize, usize, bool) -> bool) {
        for (from, row) in self.links.iter_mut().enumerate() {
            for (to, link) in row.iter_mut().enumerate() {
                link.is_cut = should_cut(from, to, link.is_cut);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Network;

    fn reachable_from(network: &Network, from: usize) -> [bool; 3] {
        [0, 1, 2].map(|to| !network.links[from][to].is_cut)
    }

    #[test]
    fn join_reconnects_a_server_after_a_split() {
        let mut network = Network::new(3);
        network.split(&[vec![0, 1], vec![2]]);
        network.join(0);
        assert_eq!(reachable_from(&network, 0), [true, true, true]);
        assert_eq!(reachable_from(&network, 2), [true, false, true]);
    }

    #[test]
    fn join_does_not_reach_a_server_that_is_cut_off() {
        let mut network = Network::new(3);
        network.cut(0);
        network.cut(1);
        network.join(0);
        assert_eq!(reachable_from(&network, 0), [true, false, true]);
    }
}
