//! The reconstructed log of one server, and how each kind of event changes it.

use super::entry_table::{EntryId, EntryTable, UNKNOWN_ENTRY};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::CommandEvent;

/// No test reaches this log index. A higher one comes from a bug, such as a wrapped -1.
pub(super) const MAX_LOG_INDEX: u64 = 1 << 20;

/// The known part of one server's log.
#[derive(Default)]
pub(super) struct ServerLog {
    /// The entries, starting with log index 1. Those that a snapshot covers are included.
    entries: Vec<EntryId>,
    /// The length of the prefix of `entries` that the current event has not changed.
    pub(super) unchanged_len: usize,
    /// The server may have further, unknown entries after `entries`, up to this index.
    unknown_through: u64,
    snapshot_index: u64,
    commit_index: u64,
    /// The server may have committed entries up to this index, through requests whose
    /// `prevLogIndex` or `leaderCommit` could not be decoded.
    max_commit_index: u64,
    last_applied: u64,
    /// The latest term in which the server sent or answered a leader's request.
    term: Option<u64>,
    /// The number of times that the server was started.
    pub(super) start_count: usize,
    /// The length of the prefix of `entries` that dates from before the last restart.
    restored_len: u64,
    /// An entry in that prefix that the current event shows to be missing.
    pub(super) lost_index: Option<u64>,
}

/// The properties of a log that the report shows, apart from the entries themselves.
#[derive(PartialEq, Eq)]
pub(crate) struct LogSummary {
    len: usize,
    /// The last index that the server's snapshot covers.
    pub(super) snapshot_index: u64,
    pub(super) commit_index: u64,
    pub(super) last_applied: u64,
    /// Whether unknown entries may follow the known ones.
    pub(crate) may_have_more: bool,
    /// Whether the server's commit index may be higher than `commit_index`.
    pub(super) may_have_committed_more: bool,
}

/// The entries in a leader's request. InstallSnapshot has none.
pub(super) struct SentEntries {
    /// The `prevLogIndex` of AppendEntries, or the `lastIncludedIndex` of InstallSnapshot.
    prev_index: u64,
    entries: Vec<EntryId>,
}

impl SentEntries {
    fn last_index(&self) -> u64 {
        self.prev_index + self.entries.len() as u64
    }

    /// Iterates over the entries, each paired with its log index.
    fn iter_with_indexes(&self) -> impl Iterator<Item = (u64, EntryId)> {
        (self.prev_index + 1..).zip(self.entries.iter().copied())
    }
}

// Reading and editing the list of entries.
impl ServerLog {
    pub(super) fn summary(&self) -> LogSummary {
        LogSummary {
            len: self.entries.len(),
            snapshot_index: self.snapshot_index,
            commit_index: self.commit_index,
            last_applied: self.last_applied,
            may_have_more: self.unknown_through > self.last_index(),
            may_have_committed_more: self.max_commit_index > self.commit_index,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether both logs are known to have the same entry at `index`.
    pub(super) fn shares_entry(&self, other: &ServerLog, index: u64) -> bool {
        let entry = self.entry_at(index);
        entry != UNKNOWN_ENTRY && entry == other.entry_at(index)
    }

    /// Marks all entries as unchanged.
    pub(super) fn start_tracking_changes(&mut self) {
        self.unchanged_len = self.entries.len();
    }

    /// Returns the entries that follow the unchanged ones.
    pub(super) fn changed_entries(&self) -> &[EntryId] {
        &self.entries[self.unchanged_len..]
    }

    /// Records that any number of unknown entries may follow the known ones.
    pub(super) fn mark_length_unknown(&mut self) {
        self.unknown_through = MAX_LOG_INDEX;
    }

    fn last_index(&self) -> u64 {
        self.entries.len() as u64
    }

    /// Returns the highest index at which the server may have an entry, known or unknown.
    fn max_possible_index(&self) -> u64 {
        self.last_index().max(self.unknown_through)
    }

    fn entry_at(&self, index: u64) -> EntryId {
        if (1..=self.last_index()).contains(&index) {
            self.entries[index as usize - 1]
        } else {
            UNKNOWN_ENTRY
        }
    }

    /// Stores an entry, and fills any gap before it with unknown entries. Ignores an invalid index.
    fn set_entry(&mut self, index: u64, entry: EntryId) {
        if !(1..=MAX_LOG_INDEX).contains(&index) {
            return;
        }
        let position = index as usize - 1;
        if self.entries.len() <= position {
            self.unchanged_len = self.unchanged_len.min(self.entries.len());
            self.entries.resize(position + 1, UNKNOWN_ENTRY);
        }
        if self.entries[position] != entry {
            self.unchanged_len = self.unchanged_len.min(position);
            self.entries[position] = entry;
        }
    }

    /// Records that the server has no entries at or after `index`.
    fn truncate_from(&mut self, index: u64) {
        self.entries.truncate(index.saturating_sub(1) as usize);
        self.unchanged_len = self.unchanged_len.min(self.entries.len());
        self.restored_len = self.restored_len.min(self.last_index());
        self.unknown_through = 0;
    }

    /// Records that the server lacks the entry that the reconstructed log has at `index`.
    fn mark_missing(&mut self, index: u64) {
        if index <= self.restored_len {
            self.lost_index = Some(index);
        }
        self.mark_unknown_from(index);
    }

    /// Records that the entries at and after `index` may or may not have been replaced.
    fn mark_unknown_from(&mut self, index: u64) {
        let max_possible_index = self.max_possible_index();
        self.truncate_from(index);
        self.unknown_through = max_possible_index;
    }

    /// Records that a snapshot covers the log up to and including `index`.
    pub(super) fn advance_snapshot(&mut self, index: u64) {
        self.snapshot_index = self.snapshot_index.max(index);
        self.commit_index = self.commit_index.max(index);
        self.last_applied = self.last_applied.max(index);
    }
}

// Events on any server.
impl ServerLog {
    /// Resets the volatile state, as a start or a restart of the server does. `lost_index` is
    /// the first entry that the server later turns out to lack.
    pub(super) fn on_restart(&mut self, lost_index: Option<u64>) {
        if let Some(index) = lost_index {
            self.mark_unknown_from(index);
            self.snapshot_index = self.snapshot_index.min(self.last_index());
        }
        self.start_count += 1;
        self.restored_len = self.last_index();
        self.commit_index = self.snapshot_index;
        self.max_commit_index = 0;
        self.last_applied = self.snapshot_index;
    }

    /// Records that the server asked for votes with this `lastLogIndex`. The request may have been
    /// prepared before the server accepted further entries, but not before it restarted.
    pub(super) fn on_vote_requested(&mut self, last_index: u64) {
        if (self.snapshot_index..self.restored_len).contains(&last_index) {
            self.mark_missing(last_index + 1);
        }
    }

    /// Records that the server persisted a snapshot of its own. `is_discarded` returns whether the
    /// persisted state lacks an entry, if that is known. It is called once for each entry, newest
    /// first. Returns whether the snapshot's last index is now known exactly.
    pub(super) fn on_snapshot_saved(
        &mut self,
        other_logs: &[ServerLog],
        mut is_discarded: impl FnMut(u64, EntryId) -> Option<bool>,
    ) -> bool {
        let mut is_exact = self.unknown_through <= self.last_index();
        for index in (self.snapshot_index + 1..=self.last_index()).rev() {
            let entry = self.entry_at(index);
            let is_entry_discarded = is_discarded(index, entry);
            // The server can know of a commit before its reply shows that.
            let has_committed =
                |log: &ServerLog| index <= log.commit_index && log.entry_at(index) == entry;
            if !has_committed(self) && !other_logs.iter().any(has_committed) {
                continue;
            }
            match is_entry_discarded {
                Some(true) => {
                    self.advance_snapshot(index);
                    break;
                }
                Some(false) => {}
                None => is_exact = false,
            }
        }
        is_exact && self.snapshot_index > 0
    }

    /// Records that the server applied a command. The command must be in its log, even if the RPCs
    /// imply that another entry should be there.
    pub(super) fn on_apply<'a>(&mut self, event: &'a CommandEvent, table: &mut EntryTable<'a>) {
        self.commit_index = self.commit_index.max(event.index);
        self.last_applied = event.index;
        let existing = self.entry_at(event.index);
        if existing != UNKNOWN_ENTRY && table.matches(existing, None, &event.command) != Some(false)
        {
            table.fill_in_unknowns(existing, None, &event.command);
        } else {
            let entry = table.find_or_insert(event.index, None, &event.command);
            self.set_entry(event.index, entry);
        }
    }
}

// Events on a leader.
impl ServerLog {
    /// Records that `start` appended a command to the end of the log.
    pub(super) fn on_start<'a>(
        &mut self,
        event: &'a CommandEvent,
        term: u64,
        table: &mut EntryTable<'a>,
    ) {
        self.record_leader_entry(event.index, Some(term), &event.command, table);
        if self.last_index() == event.index {
            self.unknown_through = 0;
        }
    }

    /// Records that the service called `start`. `index` is where a later request shows the command.
    /// If none does, the log may or may not have grown.
    pub(super) fn on_service_start(
        &mut self,
        index: Option<u64>,
        term: u64,
        table: &mut EntryTable<'_>,
    ) {
        match index {
            // The call may have begun before its server became the leader, so it replaces nothing.
            Some(index) if self.entry_at(index) != UNKNOWN_ENTRY => {}
            Some(index) => self.set_entry(index, table.find_or_insert(index, Some(term), "")),
            None => self.unknown_through = self.max_possible_index() + 1,
        }
    }

    /// Records that the leader has the entries that its request mentions, and returns the entries
    /// that the request carries.
    pub(super) fn on_request_sent<'a>(
        &mut self,
        rpc: &'a RaftRpc,
        prev_index: u64,
        table: &mut EntryTable<'a>,
    ) -> SentEntries {
        self.term = self.term.max(rpc.term);
        // Some solutions send a term of 0 for an entry that their snapshot covers.
        if rpc.index_term > Some(0) && prev_index > self.snapshot_index {
            self.record_leader_entry(prev_index, rpc.index_term, "", table);
        }
        let mut entries = Vec::new();
        if rpc.kind == RpcKind::Snapshot {
            self.advance_snapshot(prev_index);
        } else {
            self.commit_index = self.commit_index.max(rpc.commit.unwrap_or(0));
            for offset in 0..rpc.entry_count.unwrap_or(0) {
                // A long request is truncated in the recording, so its last entries are unknown.
                let (term, command) = match rpc.entries.get(offset as usize) {
                    Some(entry) => (entry.term, entry.command.as_str()),
                    None => (None, ""),
                };
                let index = prev_index + 1 + offset;
                entries.push(self.record_leader_entry(index, term, command, table));
            }
        }
        SentEntries {
            prev_index,
            entries,
        }
    }

    /// Advances the commit index to `index` if that entry is from the leader's `term`.
    pub(super) fn on_majority_acknowledged(
        &mut self,
        index: u64,
        term: Option<u64>,
        table: &EntryTable<'_>,
    ) {
        if term.is_some() && table.entry_term(self.entry_at(index)) == term {
            self.commit_index = self.commit_index.max(index);
        }
    }

    /// Records that the leader has this entry at `index`, and returns the entry's ID. If that
    /// contradicts the reconstructed log, all later entries become unknown.
    fn record_leader_entry<'a>(
        &mut self,
        index: u64,
        term: Option<u64>,
        command: &'a str,
        table: &mut EntryTable<'a>,
    ) -> EntryId {
        let existing = self.entry_at(index);
        if existing != UNKNOWN_ENTRY {
            if table.matches(existing, term, command) != Some(false) {
                table.fill_in_unknowns(existing, term, command);
                return existing;
            }
            self.mark_missing(index);
        }
        let entry = table.find_or_insert(index, term, command);
        self.set_entry(index, entry);
        entry
    }
}

// Events on a follower.
impl ServerLog {
    /// Records that the server answered a leader's request, or received one that it never answered.
    /// `sent` is `None` if the request's indexes could not be decoded.
    pub(super) fn on_request_handled(
        &mut self,
        rpc: &RaftRpc,
        sent: Option<SentEntries>,
        leader: &ServerLog,
        table: &mut EntryTable<'_>,
    ) {
        // Ignore a request from an earlier term, even if it was accepted. A handler can be stalled
        // before it replies, and a newer leader may have changed the log in the meantime.
        if rpc.term.is_some() && (rpc.term < self.term || rpc.term < rpc.reply_term) {
            return;
        }
        self.term = self.term.max(rpc.term);

        let was_answered = rpc.receiver_incarnation.is_some();
        let was_rejected = was_answered && rpc.is_granted == Some(false);
        let was_accepted = was_answered
            && rpc.term.is_some()
            && (rpc.kind == RpcKind::Snapshot || rpc.is_granted == Some(true));
        match sent {
            Some(sent) if was_rejected => self.on_request_rejected(rpc, sent.prev_index, table),
            None if was_rejected => {}
            Some(sent) if was_accepted => self.on_request_accepted(rpc, &sent, leader, table),
            Some(sent) if rpc.kind == RpcKind::Append => self.on_possible_append(&sent, table),
            _ => {
                // The request may have changed any entry that has not been applied.
                self.mark_unknown_from(self.last_applied + 1);
                self.mark_length_unknown();
            }
        }
    }

    /// Records that the server handled AppendEntries whose effect on the commit index is unknown.
    pub(super) fn on_possible_commit(&mut self, leader: &ServerLog) {
        let index = leader.commit_index.min(self.max_possible_index());
        self.max_commit_index = self.max_commit_index.max(index);
    }

    /// A rejection shows that the server lacks the entry at `prev_index`. If the reconstructed log
    /// has that entry, the server must have lost it.
    fn on_request_rejected(&mut self, rpc: &RaftRpc, prev_index: u64, table: &EntryTable<'_>) {
        let term = table.entry_term(self.entry_at(prev_index));
        if prev_index > self.commit_index && term.is_some() && rpc.index_term == term {
            self.mark_missing(prev_index);
        }
    }

    /// Handles AppendEntries whose result is unknown. The log becomes unknown from the first entry
    /// that the request would have changed.
    fn on_possible_append(&mut self, sent: &SentEntries, table: &EntryTable<'_>) {
        let first_new = sent
            .iter_with_indexes()
            .find(|(index, entry)| table.are_same(self.entry_at(*index), *entry) != Some(true));
        if let Some((index, _)) = first_new {
            self.mark_unknown_from(index);
            self.unknown_through = self.unknown_through.max(sent.last_index());
        }
    }

    /// Changes the log as Figure 2 (AppendEntries) or Figure 13 (InstallSnapshot) prescribes.
    fn on_request_accepted(
        &mut self,
        rpc: &RaftRpc,
        sent: &SentEntries,
        leader: &ServerLog,
        table: &mut EntryTable<'_>,
    ) {
        if rpc.kind == RpcKind::Snapshot && sent.prev_index > self.snapshot_index {
            let last_included_term = rpc.index_term.filter(|term| *term > 0);
            self.install_snapshot(sent.prev_index, last_included_term, table);
        }
        // Some solutions skip the consistency check for a heartbeat, so accepting one proves
        // nothing.
        if !sent.entries.is_empty() {
            if leader.term == rpc.term {
                self.copy_matching_prefix(leader, sent.prev_index);
            }
            self.append_entries(sent, table);
        }
        let leader_commit = rpc.commit.unwrap_or(0);
        self.commit_index = self.commit_index.max(leader_commit.min(sent.last_index()));
    }

    /// Installs a snapshot that ends with the entry at `index`. The later entries survive only if
    /// the log already has that entry.
    fn install_snapshot(&mut self, index: u64, term: Option<u64>, table: &mut EntryTable<'_>) {
        let entry = table.find_or_insert(index, term, "");
        match table.are_same(self.entry_at(index), entry) {
            Some(false) => self.truncate_from(index),
            None if self.max_possible_index() > index => self.mark_unknown_from(index + 1),
            Some(true) | None => {}
        }
        self.set_entry(index, entry);
        self.advance_snapshot(index);
    }

    /// Copies the leader's known entries up to `prev_index`. The consistency check passed, so both
    /// logs are identical up to there (the Log Matching Property).
    fn copy_matching_prefix(&mut self, leader: &ServerLog, prev_index: u64) {
        for index in (self.snapshot_index + 1..=prev_index).rev() {
            let own_entry = self.entry_at(index);
            let leader_entry = leader.entry_at(index);
            if leader_entry == own_entry && index <= self.last_index() {
                break;
            }
            // This also extends the log if both entries are unknown.
            let entry = if leader_entry == UNKNOWN_ENTRY {
                own_entry
            } else {
                leader_entry
            };
            self.set_entry(index, entry);
        }
    }

    /// Stores the sent entries, and truncates the log at the first conflict.
    fn append_entries(&mut self, sent: &SentEntries, table: &EntryTable<'_>) {
        // Whether an entry could not be compared, so that the server may have truncated its log.
        let mut may_have_truncated = false;
        for (index, entry) in sent.iter_with_indexes() {
            if index <= self.snapshot_index {
                continue;
            }
            let is_same = if index <= self.last_index() {
                table.are_same(self.entry_at(index), entry)
            } else {
                None
            };
            match is_same {
                Some(false) => {
                    self.truncate_from(index);
                    may_have_truncated = false;
                }
                None if index <= self.max_possible_index() => may_have_truncated = true,
                Some(true) | None => {}
            }
            self.set_entry(index, entry);
        }
        if may_have_truncated && self.max_possible_index() > sent.last_index() {
            self.mark_unknown_from(sent.last_index() + 1);
        }
    }
}
