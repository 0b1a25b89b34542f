//! Turns the audits' findings into failure messages.

use super::append::AcknowledgedAppend;
use super::messages::MessageLog;
use super::replay::{self, ReplayOutcome};
use cluster::DiskCopy;
use harness::{Diagnosis, Failure, FailureKind, record};
use optimized_checkers::{EntryPromise, TermPromise, VotePromise, format_time};
use std::time::Duration;

/// A bug that an audit has found.
pub(super) struct AuditFinding {
    headline: String,
    /// The server that the failure report highlights.
    server: usize,
    diagnosis: Diagnosis,
    /// What the server did at each of these times.
    events: Vec<(Duration, String)>,
}

impl AuditFinding {
    fn new(headline: String, server: usize, summary: String, rule: &'static str) -> AuditFinding {
        AuditFinding {
            headline,
            server,
            diagnosis: Diagnosis::new(summary, rule),
            events: Vec::new(),
        }
    }

    /// Shows what the server did at time `at` as evidence. The `description` is used only if the
    /// recording has no entry for that moment.
    fn with_event(mut self, at: Duration, description: String) -> AuditFinding {
        self.events.push((at, description));
        self
    }

    pub(super) fn note(mut self, text: String) -> AuditFinding {
        self.diagnosis = self.diagnosis.note(text);
        self
    }

    fn help(self, text: &'static str) -> AuditFinding {
        self.help_if(true, text)
    }

    fn help_if(mut self, fits_evidence: bool, text: &'static str) -> AuditFinding {
        if fits_evidence {
            self.diagnosis = self.diagnosis.help(text);
        }
        self
    }

    /// Adds the note that names the inferred meanings on which the finding rests, if there are any.
    pub(super) fn assuming(mut self, note: Option<String>) -> AuditFinding {
        if let Some(note) = note {
            self.diagnosis = self.diagnosis.with_assumptions(note);
        }
        self
    }

    /// Fails the trial.
    pub(super) fn fail(self) -> ! {
        harness::fail_with(self.explain(Failure::new(FailureKind::Check, &self.headline)))
    }

    /// Like [`fail`](Self::fail), for a finding that depends on how the RPCs were read. The user
    /// may have turned those into warnings.
    pub(super) fn report_as_inferred(self) {
        harness::report_inferred_finding(&self.headline, |failure| self.explain(failure));
    }

    /// Adds the evidence to the recording, and the diagnosis to `failure`.
    fn explain(&self, failure: Failure) -> Failure {
        for (at, description) in &self.events {
            record::add_failure_evidence(*at, self.server, description.clone());
        }
        record::focus_on_server(self.server);
        failure.with_diagnosis(Some(&self.diagnosis))
    }
}

/// Describes a term, vote or entry that a server had revealed to its peers, but that it would lose
/// in a restart.
struct BrokenPromise {
    /// The summary line of the diagnosis. It describes the symptom, because the audit does not know
    /// the cause.
    summary: String,
    /// What a crash would make the server do, such as "forget its vote in term 3".
    effect: String,
    /// What the real server did, as a phrase that completes "server 1 ...".
    promise: String,
    promised_at: Duration,
    /// What the throwaway server did, as a phrase that completes "it ...".
    behavior: String,
    rule: &'static str,
}

impl BrokenPromise {
    fn into_finding(self, copy: &DiskCopy) -> AuditFinding {
        let server = copy.server;
        let crash_time = format_time(self.promised_at.max(copy.at));
        let headline = format!(
            "Persistence audit: a crash just after {crash_time} would make server {server} {}",
            self.effect
        );
        let save = if copy.at > self.promised_at {
            "persisted its state again"
        } else if is_saved_during_handler(copy, self.promised_at) {
            "persisted its state while it handled the request"
        } else {
            "last persisted its state, or started"
        };
        AuditFinding::new(headline, server, self.summary, self.rule)
            .with_event(
                self.promised_at,
                format!("server {server} {}", self.promise),
            )
            .with_event(copy.at, format!("server {server} {save}"))
            .note(format!(
                "restarted from its state of {}, it {}",
                format_time(copy.at),
                self.behavior
            ))
    }
}

/// Whether `copy` was persisted while its server was handling the request that it answered at time
/// `answered`.
fn is_saved_during_handler(copy: &DiskCopy, answered: Duration) -> bool {
    record::with_rpcs(|rpcs, _| {
        rpcs.iter().any(|rpc| {
            rpc.server.map(usize::from) == Some(copy.server)
                && rpc.answered() == Some(answered)
                && rpc
                    .arrived()
                    .is_some_and(|arrived| (arrived..=answered).contains(&copy.at))
        })
    })
}

/// Reports that a server that restarted from `copy` came up in the term `restored`, which is older
/// than the term that it had promised.
pub(super) fn lost_term(copy: &DiskCopy, promise: TermPromise, restored: u64) -> AuditFinding {
    let term = promise.term;
    let promised_at = promise.at;
    let promise = BrokenPromise {
        summary: format!(
            "lost term. After a restart, server {} would be in an older term.",
            copy.server
        ),
        effect: format!("forget term {term}"),
        promise: format!("accepted or sent a request of term {term}"),
        promised_at,
        behavior: format!("is in term {restored}"),
        rule: "a server persists currentTerm before it replies to an RPC or acts as the leader \
               (Figure 2)",
    };
    let persist_help = if is_saved_during_handler(copy, promised_at) {
        Diagnosis::HANDLER_PERSISTED_HELP
    } else {
        "persist in every place that changes currentTerm, and restore it in `make`"
    };
    promise
        .into_finding(copy)
        .help_if(
            copy.at > promised_at,
            "adopt the term of a request or reply only if it is greater than currentTerm",
        )
        .help(persist_help)
}

/// Reports that a server that restarted from `copy` forgot `vote`, and voted for another candidate
/// in the same term.
pub(super) fn lost_vote(copy: &DiskCopy, vote: VotePromise) -> AuditFinding {
    let term = vote.term;
    let promise = BrokenPromise {
        summary: format!(
            "lost vote. After a restart, server {} would vote again in term {term}.",
            copy.server
        ),
        effect: format!("forget its vote in term {term}"),
        promise: format!("voted for server {} in term {term}", vote.candidate),
        promised_at: vote.at,
        behavior: format!("votes for server {} in the same term", vote.rival),
        rule: "a server persists votedFor before it replies, and keeps it for the whole term \
               (Figure 2)",
    };
    let is_own_vote = vote.candidate == copy.server;
    let is_overwritten = copy.at > vote.at;
    let has_handler_saved = is_saved_during_handler(copy, vote.at);
    promise
        .into_finding(copy)
        .help_if(
            is_own_vote,
            "when you start an election, set votedFor to the server itself and persist it",
        )
        .help_if(has_handler_saved, Diagnosis::HANDLER_PERSISTED_HELP)
        .help_if(
            !is_own_vote && !is_overwritten && !has_handler_saved,
            "in the RequestVote handler, check, set and persist votedFor under one lock",
        )
        .help_if(
            is_overwritten,
            "check and set votedFor under one lock, clear it only when the term increases, and \
             include it in every save",
        )
        .help_if(!has_handler_saved, "check that `make` restores votedFor")
}

/// Reports that a server that restarted from `copy` lost `entry`. `last_index` and `last_term`
/// describe the end of the log that it restored.
pub(super) fn lost_entry(
    copy: &DiskCopy,
    entry: EntryPromise,
    last_index: u64,
    last_term: Option<u64>,
) -> AuditFinding {
    let name = format!("entry {} (term {})", entry.index, entry.term);
    // No entry has term 0, so the log may be intact and only described wrongly.
    let has_impossible_last_term = last_index > 0 && last_term == Some(0);
    let ends_with_older_entry = last_index > entry.index && !has_impossible_last_term;
    // Term 0 also stands for -1 and `None`, so it may not be what the server sent.
    let last_term = match last_term {
        Some(term @ 1..) => format!(" (term {term})"),
        _ if has_impossible_last_term => " (no valid term)".to_string(),
        _ => String::new(),
    };
    // A log that is long enough may still have the entry, with an older term at its end.
    let (summary, effect) = if last_index < entry.index {
        let summary = format!(
            "lost entry. After a restart, server {} would report a log without entry {}.",
            copy.server, entry.index
        );
        (summary, format!("forget {name}"))
    } else {
        let summary = format!(
            "lost entry or wrong last term. After a restart, server {}'s log would look outdated.",
            copy.server
        );
        (summary, format!("report a log that is older than {name}"))
    };
    let promise = BrokenPromise {
        summary,
        promise: if entry.is_as_leader {
            format!("counted itself toward the majority for {name}")
        } else {
            format!("acknowledged {name}")
        },
        effect,
        promised_at: entry.at,
        behavior: format!("requests votes with a log that ends at entry {last_index}{last_term}"),
        rule: "a server persists an entry before it acknowledges or counts it, and keeps it unless \
               it conflicts (Figure 2)",
    };
    let is_overwritten = copy.at > entry.at;
    let has_snapshot = copy.size.snapshot > 0;
    let has_handler_saved = !entry.is_as_leader && is_saved_during_handler(copy, entry.at);
    promise
        .into_finding(copy)
        .help_if(
            has_impossible_last_term,
            "if no entries follow the snapshot, lastLogTerm is the snapshot's last included term",
        )
        .help_if(has_snapshot && ends_with_older_entry, SNAPSHOT_SUFFIX_HELP)
        .help_if(
            !is_overwritten && entry.is_as_leader,
            "add the entry under the lock that `start` took, and persist it before you count the \
             leader as its replica",
        )
        .help_if(
            has_handler_saved,
            "the AppendEntries handler must store every new entry before it persists and reports \
             success, even if prevLogIndex is inside a snapshot",
        )
        .help_if(
            !is_overwritten && !entry.is_as_leader && !has_handler_saved,
            "persist in the AppendEntries handler whenever it changes the log, before it returns",
        )
        .help_if(
            is_overwritten,
            "in the AppendEntries handler, delete the first entry whose term conflicts and all \
             that follow it, and no others; there and in `start`, check the term under the lock \
             that guards the change",
        )
        .help_if(has_snapshot, SNAPSHOT_SUFFIX_HELP)
        .help_if(
            !has_impossible_last_term,
            "check that RequestVote carries the index and term of the last entry",
        )
}

/// Describes a cluster that the service audit restarted from copies of the persisted states, as if
/// all servers had crashed. Its methods report what went wrong after that restart.
#[derive(Clone, Copy)]
pub(super) struct RestartedCluster<'a> {
    /// The moment of the trial at which the servers are assumed to have crashed.
    pub(super) crashed_at: Duration,
    /// The persisted state of the server that was elected after the restart.
    pub(super) leader_state: &'a DiskCopy,
    /// When the audit began to restart the servers.
    pub(super) started_at: Duration,
    /// The key that the audit read.
    pub(super) key: &'a str,
    /// What the restarted servers sent.
    pub(super) messages: &'a MessageLog,
}

impl RestartedCluster<'_> {
    pub(super) fn has_snapshot(&self) -> bool {
        self.leader_state.size.snapshot > 0
    }

    fn headline(&self, consequence: &str) -> String {
        let time = format_time(self.crashed_at);
        format!("Service audit: a crash of all servers at {time} would {consequence}")
    }

    /// Adds notes on what the elected server sent and decoded after the restart.
    fn add_leaders_messages(&self, finding: AuditFinding) -> AuditFinding {
        let server = self.leader_state.server;
        let decoded = replay::describe_decoded_since(server, self.started_at);
        let messages = self.messages.describe(server).into_iter();
        messages
            .fold(finding, AuditFinding::note)
            .note(format!("its service decoded {decoded}"))
    }

    /// Creates the part that all findings about an `append` have in common. `observation` says what
    /// the audit saw after the restart.
    fn finding_for_append(
        &self,
        consequence: &str,
        summary: String,
        rule: &'static str,
        append: &AcknowledgedAppend,
        observation: &str,
    ) -> AuditFinding {
        let server = self.leader_state.server;
        let AcknowledgedAppend { client, value, .. } = append;
        let key = self.key;
        let with_snapshot = if self.has_snapshot() {
            " and had a snapshot"
        } else {
            ""
        };
        let finding = AuditFinding::new(self.headline(consequence), server, summary, rule)
            .with_event(
                append.returned_at,
                format!("Append({key:?}, {value:?}) of {client} was acknowledged"),
            )
            .with_event(
                self.leader_state.at,
                format!("server {server} last persisted its state{with_snapshot}"),
            )
            .note(format!(
                "the audit restarted all servers from their persisted states and elected server \
                 {server}. {observation}"
            ));
        self.add_leaders_messages(finding)
    }

    /// Reports that `append` was missing after the restart. `replay` says how the server had
    /// rebuilt its state.
    pub(super) fn lost_append(
        &self,
        append: &AcknowledgedAppend,
        replay: ReplayOutcome,
    ) -> AuditFinding {
        let server = self.leader_state.server;
        let finding = |summary: String, rule| {
            let observation = "A Get then returned a value without that Append";
            self.finding_for_append("lose an Append", summary, rule, append, observation)
        };
        match replay {
            ReplayOutcome::SkippedFirstEntries => finding(
                format!(
                    "skipped entries. After a restart, server {server} did not decode the first \
                     command."
                ),
                REPLAY_RULE,
            )
            .note("it had no snapshot".into())
            .help(
                "without a snapshot, start lastApplied at 0, and not at a persisted lastApplied \
                 or commitIndex",
            )
            .help("check that Raft persists and restores its whole log")
            .help(OUTDATED_LEADER_HELP),
            ReplayOutcome::SkippedSnapshot => finding(
                format!(
                    "snapshot not restored. After a restart, server {server} never decoded its \
                     snapshot."
                ),
                REPLAY_RULE,
            )
            .note(EITHER_LAYER_NOTE.into())
            .help("after a restart, the service must restore the snapshot before any later entry")
            .help(
                "start lastApplied so that the snapshot is delivered, and not at a persisted \
                 lastApplied or commitIndex",
            ),
            ReplayOutcome::SkippedEntriesAfterSnapshot => finding(
                format!(
                    "snapshot gap or lost entry. Restarted server {server} missed the command \
                     after its snapshot."
                ),
                REPLAY_RULE,
            )
            .note(EITHER_LAYER_NOTE.into())
            .help(
                "after a restart, set lastApplied to the snapshot's index, and not to a persisted \
                 commitIndex",
            )
            .help(CONSISTENT_SNAPSHOT_HELP)
            .help(
                "persist the snapshot and the trimmed log in one call, and restore the log's last \
                 index and term from them",
            ),
            ReplayOutcome::BeganCorrectly | ReplayOutcome::Unknown => finding(
                "lost write. An acknowledged Append is missing after a restart.".to_string(),
                "an acknowledged write survives any crash (sections 7 and 8)",
            )
            .note(EITHER_LAYER_NOTE.into())
            .help_if(self.has_snapshot(), CONSISTENT_SNAPSHOT_HELP)
            .help(
                "reply to a PutAppend only after its own entry is applied, and execute it on every \
                 server unless it is a duplicate",
            )
            .help(
                "Raft must commit an entry only when a majority has persisted it, and after a \
                 restart, apply every entry after the snapshot again",
            ),
        }
    }

    /// Reports that the first Get after the restart missed `append`, although a later Get returned
    /// it. `has_own_entry` is whether the service sends Gets through the log.
    pub(super) fn stale_read(
        &self,
        append: &AcknowledgedAppend,
        has_own_entry: bool,
    ) -> AuditFinding {
        let finding = |summary: &str, rule| {
            let observation = "A Get then returned a value without that Append. After a Put to \
                               another key, a second Get returned the Append";
            let consequence = "let a Get return an old value";
            self.finding_for_append(consequence, summary.to_string(), rule, append, observation)
        };
        if has_own_entry {
            return finding(
                "early reply. After a restart, a Get missed an Append that a later Get returned.",
                "a Get returns the value that its key has at the Get's own entry (sections 5.3 and \
                 8)",
            )
            .note(
                "its service decoded a command during the second Get, so Gets seem to go through \
                 the log"
                    .into(),
            )
            .help("an entry that is applied again after a restart must not answer a new request")
            .help(
                "read the value when the Get's own entry is applied, not when the request arrives",
            );
        }
        finding(
            "stale read. The first Get after a restart missed an acknowledged Append.",
            "a Get reflects every write that completed before it was called (section 8)",
        )
        .note(EITHER_LAYER_NOTE.into())
        .help("send Gets through the log, and reply only when the Get's own entry is applied")
        .help("a new leader knows what is committed only once it has committed an entry of its own")
    }

    /// Reports that a Get after the restart returned a value that contains `append` twice.
    pub(super) fn repeated_append(&self, append: &AcknowledgedAppend) -> AuditFinding {
        self.finding_for_append(
            "apply an Append twice",
            "repeated write. After a restart, a Get returned an Append more than once.".to_string(),
            EXACTLY_ONCE_RULE,
            append,
            "A Get then returned a value that contains that Append more than once",
        )
        .note(EITHER_LAYER_NOTE.into())
        .help_if(self.has_snapshot(), CONSISTENT_SNAPSHOT_HELP)
        .help(CHECK_WHEN_APPLYING_HELP)
    }

    /// Reports that the service applied `append` again when the audit resent its request.
    /// `is_latest` is whether it was its client's latest append.
    pub(super) fn undetected_duplicate(
        &self,
        append: &AcknowledgedAppend,
        is_latest: bool,
    ) -> AuditFinding {
        self.finding_for_append(
            "let a resent Append apply twice",
            "undetected duplicate. A request took effect again when it was resent.".to_string(),
            EXACTLY_ONCE_RULE,
            append,
            "It then resent that request, and the value was appended again",
        )
        .help_if(
            !is_latest,
            "a request is a duplicate if its sequence number is less than or equal to the \
             client's latest",
        )
        .help_if(
            self.has_snapshot(),
            "put the whole duplicate-detection table in the snapshot, and restore it from there",
        )
        .help(CHECK_WHEN_APPLYING_HELP)
    }

    /// Reports that the restarted cluster elected a leader, but did not answer a Get within
    /// `timeout`.
    pub(super) fn no_answer(&self, timeout: Duration) -> AuditFinding {
        let server = self.leader_state.server;
        let finding = AuditFinding::new(
            self.headline("leave a Get without a result"),
            server,
            "no progress. After a restart, a clerk's Get did not return.".to_string(),
            "the service makes progress whenever a majority is up and connected (section 2)",
        )
        .with_event(
            self.leader_state.at,
            format!("server {server} last persisted its state"),
        )
        .note(format!(
            "the audit restarted all servers from their persisted states and elected server \
             {server}. A Get did not return within {} s",
            timeout.as_secs()
        ));
        self.add_leaders_messages(finding)
            .note(EITHER_LAYER_NOTE.into())
            .help("check how a restarted server restores its state, and how it catches up")
    }
}

const SNAPSHOT_SUFFIX_HELP: &str = "with a new snapshot, keep and persist the later entries if the \
    log has the snapshot's last entry with the same term, and otherwise discard them";

const EITHER_LAYER_NOTE: &str = "either Raft or the key/value service may be at fault";

const REPLAY_RULE: &str = "a restarted server restores its snapshot and applies every later \
                           entry again (Figure 2, State)";

const OUTDATED_LEADER_HELP: &str = "a server that lacks a committed entry must not be elected, so \
    check the last index and term that it restores";

const EXACTLY_ONCE_RULE: &str = "each request takes effect once, even if it is retried (section 8)";

const CONSISTENT_SNAPSHOT_HELP: &str = "where kvraft takes a snapshot, copy the values, the \
                                        duplicate-detection table and the index under one lock";

const CHECK_WHEN_APPLYING_HELP: &str = "when applying an entry, every server must check and update \
                                        a duplicate-detection table that keeps every client";
