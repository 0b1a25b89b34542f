//! Reports a promise that a restart would break.

use cluster::DiskCopy;
use harness::{DIAGNOSIS_PREFIX, record};
use judge::{EntryPromise, TermPromise, VotePromise};
use std::time::Duration;

/// A promise that a throwaway server did not keep. Each phrase continues "server 1 ...".
pub(super) struct Finding<'a> {
    /// The persisted state from which the throwaway server started.
    copy: &'a DiskCopy,
    /// The state that a crash would lose, such as "its vote in term 3".
    loss: String,
    promise: String,
    promised_at: Duration,
    /// What the throwaway server did.
    behavior: String,
    rule: &'static str,
}

impl<'a> Finding<'a> {
    pub(super) fn lost_term(copy: &'a DiskCopy, promise: TermPromise, restored: u64) -> Self {
        let term = promise.term;
        Finding {
            copy,
            loss: format!("that it reached term {term}"),
            promise: format!("acted as a voter, follower or leader in term {term}"),
            promised_at: promise.at,
            behavior: format!("is in term {restored}"),
            rule: "Persist currentTerm before you reply to an RPC or act as the leader (Figure 2).",
        }
    }

    pub(super) fn lost_vote(copy: &'a DiskCopy, vote: VotePromise) -> Self {
        let term = vote.term;
        Finding {
            copy,
            loss: format!("its vote in term {term}"),
            promise: format!("voted for server {} in term {term}", vote.candidate),
            promised_at: vote.at,
            behavior: format!("votes for server {} in the same term", vote.rival),
            rule: "Persist votedFor before you reply, and keep it for the whole term (Figure 2).",
        }
    }

    pub(super) fn lost_entry(
        copy: &'a DiskCopy,
        entry: EntryPromise,
        last_index: u64,
        last_term: Option<u64>,
    ) -> Self {
        let name = format!("entry {} (term {})", entry.index, entry.term);
        let promise = if entry.is_as_leader {
            format!("counted itself toward the majority for {name}")
        } else {
            format!("acknowledged {name}")
        };
        let last_term = last_term.map_or(String::new(), |term| format!(" (term {term})"));
        Finding {
            copy,
            loss: name,
            promise,
            promised_at: entry.at,
            behavior: format!(
                "requests votes with a log that ends at entry {last_index}{last_term}"
            ),
            rule: "Persist an entry before you acknowledge or count it, and keep it unless it \
                   conflicts (Figure 2).",
        }
    }

    /// Fails the trial, with an event history that ends when the promise became unsafe.
    pub(super) fn fail(self) -> ! {
        let Finding {
            copy,
            loss,
            promise,
            promised_at,
            behavior,
            rule,
        } = self;
        let server = copy.server;
        record::focus_on_server(server);
        record::add_failure_evidence(promised_at, server, format!("server {server} {promise}"));
        let save = if copy.at > promised_at {
            "persisted a state that breaks this promise"
        } else {
            "last persisted its state, or started"
        };
        record::add_failure_evidence(copy.at, server, format!("server {server} {save}"));

        let crash_time = format_time(promised_at.max(copy.at));
        harness::fail(&format!(
            "Persistence audit: a crash just after {crash_time} would make server {server} forget \
             {loss}\n\
             {DIAGNOSIS_PREFIX}server {server} {promise} at {}.\n  \
             The crash would leave the state that it had persisted by {}.\n  \
             Restarted from that state, it {behavior}.\n  \
             {rule}",
            format_time(promised_at),
            format_time(copy.at),
        ))
    }
}

/// Formats a time as the event history does.
fn format_time(time: Duration) -> String {
    format!("{:.4} s", time.as_micros() as f64 / 1e6)
}
