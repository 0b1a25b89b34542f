//! The result of a checker, and the text that students read.

use crate::analysis::citation::Citation;
use crate::analysis::safety::relevance::Relevance;
use crate::analysis::text::wrap_line;

use std::fmt;
use std::time::Duration;

/// The start of the line in a failure message that has the summary of the diagnosis.
pub(crate) const DIAGNOSIS_PREFIX: &str = "Why: ";

/// An explanation of why a test failed. It is displayed like a compiler error:
///
/// ```text
/// Why: double vote. Server 1 voted for two candidates in term 4.
///   rule: a server votes for at most one candidate in a term (section 5.2)
///   help: check and set votedFor under one lock, and clear it only when the term increases
/// ```
#[derive(Clone, Default)]
pub struct Diagnosis {
    /// The name of the checker that made the diagnosis, or "" if a test did.
    pub(crate) checker_name: &'static str,
    /// The first line, such as "double vote. Server 1 voted for two candidates in term 4." It must
    /// be short, so it never contains a key or a value.
    pub(crate) summary: String,
    /// The entries of the recording that prove the bug, starting with the one in which it occurred.
    /// The event history shows them.
    pub(crate) proof: Vec<Citation>,
    /// Entries that help to understand the proof, such as a restart.
    context: Vec<Citation>,
    /// When the bug was last seen, if the proof shows only how it began.
    last_seen: Option<Duration>,
    /// Facts that have no particular time.
    pub(crate) notes: Vec<String>,
    /// The inferred meanings on which the diagnosis may rest.
    pub(crate) assumptions: Option<String>,
    /// The rule that was violated. It is the same for all solutions with this bug.
    pub(crate) rule: &'static str,
    /// The possible causes that fit the evidence, with the likeliest first.
    help: Vec<&'static str>,
    /// The line in `help` that tells the student to persist, if there is one.
    persist_help: Option<&'static str>,
    /// The server that broke the rule, if the recording shows it.
    pub(crate) offender: Option<usize>,
    /// The code that has the bug, if the recording shows it.
    pub(crate) layer: Option<Layer>,
    /// How the bug relates to the failure.
    pub(crate) relevance: Relevance,
}

/// A part of the solution to Lab 3.
#[derive(Clone, Copy)]
pub(crate) enum Layer {
    /// The `raft` crate.
    Raft,
    /// The key/value server.
    Server,
    /// The server's Get handler, and anything in Raft that lets it bypass the log.
    ReadPath,
    /// The key/value clerk.
    Clerk,
    /// Either the key/value server or the clerk.
    Service,
}

impl Diagnosis {
    /// The help for a state that was lost although the handler that changed it did persist.
    pub const HANDLER_PERSISTED_HELP: &str = "check that the handler persists after its last \
    change, that the bytes include that change, and that `make` restores it";

    /// Creates a diagnosis without evidence.
    pub fn new(summary: String, rule: &'static str) -> Diagnosis {
        Diagnosis {
            summary,
            rule,
            ..Diagnosis::default()
        }
    }

    /// Sets the server that broke the rule. The failure report marks it.
    pub(crate) fn with_offender(mut self, server: usize) -> Diagnosis {
        self.offender = Some(server);
        self
    }

    /// Cites the entry in which the bug occurred. The failure report opens with it selected.
    pub(crate) fn with_cause(mut self, citation: Citation) -> Diagnosis {
        self.proof.insert(0, citation);
        self
    }

    /// Cites another entry that is part of the proof.
    pub(crate) fn with_evidence(mut self, citation: Citation) -> Diagnosis {
        self.proof.push(citation);
        self
    }

    /// Cites an entry that helps to understand the proof, if there is one.
    pub(crate) fn with_context(mut self, citation: Option<Citation>) -> Diagnosis {
        self.context.extend(citation);
        self
    }

    /// Adds a `note:` line, for a fact that has no particular time.
    pub fn note(mut self, text: String) -> Diagnosis {
        self.notes.push(text);
        self
    }

    /// Sets the note that names the inferred meanings on which the diagnosis rests. Only the log
    /// and the failure report show it.
    pub fn with_assumptions(mut self, note: String) -> Diagnosis {
        self.assumptions = Some(note);
        self
    }

    /// Adds a `help:` line, which names a possible cause. A duplicate is ignored. Every help is
    /// printed, so add at most three, with the most common cause first.
    ///
    /// The text must state no fact about the student's code. It must give the whole rule, so that
    /// following it cannot cause the opposite bug.
    pub fn help(mut self, text: &'static str) -> Diagnosis {
        if !self.help.contains(&text) {
            self.help.push(text);
        }
        self
    }

    /// Adds a `help:` line only if `fits_evidence` is true.
    pub(crate) fn help_if(self, fits_evidence: bool, text: &'static str) -> Diagnosis {
        if fits_evidence { self.help(text) } else { self }
    }

    /// Like [`help_if`](Self::help_if), for advice to persist the state before a crash. It is
    /// replaced if the handler in the evidence turns out to have done so.
    pub(crate) fn help_to_persist(mut self, fits_evidence: bool, text: &'static str) -> Diagnosis {
        if fits_evidence {
            self.persist_help = Some(text);
        }
        self.help_if(fits_evidence, text)
    }

    /// Replaces the advice to persist, because a handler in the evidence did persist.
    pub(crate) fn replace_persist_help(&mut self) {
        for text in &mut self.help {
            if Some(*text) == self.persist_help {
                *text = Diagnosis::HANDLER_PERSISTED_HELP;
            }
        }
    }

    /// Sets the part of the solution that has the bug, or `None` if that is unknown.
    pub(crate) fn with_layer(mut self, layer: Option<Layer>) -> Diagnosis {
        self.layer = layer;
        self
    }

    /// Sets how the bug relates to the failure.
    pub(crate) fn with_relevance(mut self, relevance: Relevance) -> Diagnosis {
        self.relevance = relevance;
        self
    }

    /// Records that the bug went on, or happened again, until `time`.
    pub(crate) fn lasting_until(mut self, time: Duration) -> Diagnosis {
        self.last_seen = Some(time);
        self
    }

    /// Returns when the bug was last seen.
    pub(crate) fn ended_at(&self) -> Option<Duration> {
        self.last_seen.max(self.proved_at())
    }

    /// Returns the time of the last entry of the proof.
    pub(crate) fn proved_at(&self) -> Option<Duration> {
        self.proof.iter().map(|citation| citation.time()).max()
    }

    /// Iterates over the proof, and then over its context.
    pub(crate) fn citations(&self) -> impl Iterator<Item = Citation> {
        self.proof.iter().chain(&self.context).copied()
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = vec![format!("{DIAGNOSIS_PREFIX}{}", self.summary)];
        for note in &self.notes {
            lines.push(wrap_line("  note: ", note));
        }
        lines.push(wrap_line("  rule: ", self.rule));
        for help in &self.help {
            lines.push(wrap_line("  help: ", help));
        }
        if let Some(layer) = self.layer {
            let code = match layer {
                Layer::Raft => "Raft (raft/src)",
                Layer::Server => "the key/value server (kvraft/src/server.rs)",
                Layer::ReadPath => {
                    "the Get handler in kvraft/src/server.rs, and any lease or ReadIndex in Raft"
                }
                Layer::Clerk => "the clerk (kvraft/src/client.rs)",
                Layer::Service => "either the server or the clerk (kvraft/src)",
            };
            lines.push(format!("  look in: {code}"));
        }
        f.write_str(&lines.join("\n"))
    }
}
