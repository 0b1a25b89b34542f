//! The operations that the search has not linearized yet.
//!
//! This is optional reading. Linked lists make it cheap to remove an operation and to restore it
//! when the search backtracks, as in Knuth's dancing links.

use crate::model::Kind;
use crate::part::OperationId;

/// The three groups of remaining operations, which the search treats differently.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum OperationGroup {
    /// Read-only operations, which are linearized as soon as the model accepts them.
    Reads,
    /// Operations that may change the state and must be linearized.
    Updates,
    /// Updates that return last and that every state accepts, so they can be left until the end.
    Optional,
}

const OPERATION_GROUP_COUNT: usize = 3;

/// The operations that are not linearized yet, as one circular doubly linked list per group. Each
/// list is in call order.
///
/// A removed operation keeps its own links, so it can be restored in place. This only works if
/// operations are restored in the reverse order of their removal.
pub(crate) struct RemainingOperations {
    /// The successor of each node. The nodes are the operations, followed by one sentinel per
    /// list.
    next: Vec<u32>,
    previous: Vec<u32>,
    /// The group of each operation.
    groups: Vec<OperationGroup>,
}

impl RemainingOperations {
    /// Creates the lists with all operations in them. `kinds` has the kind of each operation, and
    /// `optional` lists those that belong to [`OperationGroup::Optional`].
    pub(crate) fn new(kinds: &[Kind], optional: &[OperationId]) -> RemainingOperations {
        let mut groups: Vec<_> = kinds
            .iter()
            .map(|kind| match kind {
                Kind::Read => OperationGroup::Reads,
                Kind::Update | Kind::Any => OperationGroup::Updates,
            })
            .collect();
        for &id in optional {
            groups[id as usize] = OperationGroup::Optional;
        }
        // Link every node to itself, which makes each list empty. Then append the operations.
        let nodes = (0..kinds.len() + OPERATION_GROUP_COUNT).map(|node| node as u32);
        let mut lists = RemainingOperations {
            next: nodes.clone().collect(),
            previous: nodes.collect(),
            groups,
        };
        for node in 0..kinds.len() {
            let sentinel = lists.sentinel(lists.groups[node]);
            let last = lists.previous[sentinel];
            lists.next[last as usize] = node as u32;
            lists.next[node] = sentinel as u32;
            lists.previous[node] = last;
            lists.previous[sentinel] = node as u32;
        }
        lists
    }

    fn sentinel(&self, group: OperationGroup) -> usize {
        self.groups.len() + group as usize
    }

    /// Returns the group that an operation belongs to.
    pub(crate) fn group(&self, id: OperationId) -> OperationGroup {
        self.groups[id as usize]
    }

    /// Returns the first operation of a group. If the group is empty, returns a sentinel that is
    /// greater than every operation's ID.
    pub(crate) fn first(&self, group: OperationGroup) -> OperationId {
        self.next[self.sentinel(group)]
    }

    /// Returns the operation that follows `id` in its group, or the sentinel if there is none. For
    /// a removed operation, returns its successor at the time of removal.
    pub(crate) fn successor(&self, id: OperationId) -> OperationId {
        self.next[id as usize]
    }

    /// Unlinks an operation from its list.
    pub(crate) fn remove(&mut self, id: OperationId) {
        let previous = self.previous[id as usize];
        let next = self.next[id as usize];
        self.next[previous as usize] = next;
        self.previous[next as usize] = previous;
    }

    /// Relinks `id`, which must be the most recently removed operation.
    pub(crate) fn restore(&mut self, id: OperationId) {
        let previous = self.previous[id as usize];
        let next = self.next[id as usize];
        self.next[previous as usize] = id;
        self.previous[next as usize] = id;
    }
}
