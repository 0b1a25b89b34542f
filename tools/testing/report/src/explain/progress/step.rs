//! The steps by which a command is completed, and their places in the assignments.

/// A step toward the completion of a command. They are listed in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Step {
    /// `Raft::make` or `start_kv_server` returns.
    Start,
    /// `get_state` returns, so no thread keeps Raft's lock.
    Respond,
    AskForVotes,
    GetMajority,
    /// `get_state` or `start` says that the server is the leader.
    ClaimToLead,
    SendAppendEntries,
    /// No newer term begins before the leader has committed the command.
    KeepLeading,
    /// In Lab 2, `start` accepts the test's command.
    TakeCommand,
    /// In Lab 3, the leader's service gets the request, and passes a command to `start`.
    TakeRequest,
    SendEntry,
    AcceptEntry,
    /// The leader commits the entry, and tells its followers.
    Commit,
    /// In Lab 2, the entry arrives on the apply channel.
    Apply,
    /// In Lab 3, the service decodes the entry. The tests cannot see the apply channel.
    Decode,
    /// The handler replies, and the clerk returns.
    Reply,
}

impl Step {
    /// Whether Raft alone takes this step.
    pub(crate) fn is_in_raft(self) -> bool {
        self != Step::Start && !self.is_in_service()
    }

    /// Whether a running key/value service has a part in this step.
    pub(crate) fn is_in_service(self) -> bool {
        matches!(self, Step::TakeRequest | Step::Decode | Step::Reply)
    }

    /// Returns the rule for this step, and its place in the assignments.
    pub(crate) fn help(self) -> &'static str {
        match self {
            Step::Start => {
                "`make` and `start_kv_server` must return at once, so only another thread may send \
                 on the apply channel (docs/lab2.md, \"The starter code\")"
            }
            Step::Respond => {
                "look for a thread that keeps Raft's lock, waits while it holds it, or takes it \
                 twice (docs/lab2.md, the hints of parts 2A and 2B)"
            }
            Step::AskForVotes => {
                "the election timer runs on every server but the leader, also after a restart or \
                 stepping down, and a denied vote does not reset it (docs/lab2.md, part 2A, step 4)"
            }
            Step::GetMajority => {
                "check the fields of RequestVote, when a vote is granted, and that every server's \
                 timer fires (docs/lab2.md, part 2A, steps 3 and 4; part 2B, step 5)"
            }
            Step::ClaimToLead => {
                "a candidate with a majority of votes, counting its own, leads until it sees a newer \
                 term, and a voter adopts its term first (docs/lab2.md, part 2A, steps 2 to 4)"
            }
            Step::SendAppendEntries => {
                "a leader sends heartbeats ten times per second (docs/lab2.md, part 2A, step 5)"
            }
            Step::KeepLeading => {
                "each heartbeat resets the election timer (docs/lab2.md, part 2A, step 5)"
            }
            Step::TakeCommand => {
                "on the leader, `start` appends the command (docs/lab2.md, part 2B, step 2)"
            }
            Step::TakeRequest => {
                "a handler passes every request to `start`, even a retry, unless it has the result \
                 (docs/lab3.md, part 3A, step 3)"
            }
            Step::SendEntry => {
                "a leader sends each follower the entries from its nextIndex on, or a snapshot if \
                 it no longer has them (docs/lab2.md, part 2B, step 2)"
            }
            Step::AcceptEntry => {
                "a follower accepts entries if its log matches at prevLogIndex, and otherwise the \
                 leader backs up (docs/lab2.md, part 2B, step 2; part 2C, step 3)"
            }
            Step::Commit => {
                "a leader commits an entry of its term once a majority has it, counting itself, \
                 and sends leaderCommit in every AppendEntries (docs/lab2.md, part 2B, step 3)"
            }
            Step::Apply => {
                "raise commitIndex on a heartbeat too, wake the applier each time, and send each \
                 entry with `command_valid` set (docs/lab2.md, part 2B, step 4)"
            }
            Step::Decode => {
                "Raft must send each entry and snapshot on the apply channel, and the apply loop must \
                 keep receiving (docs/lab2.md, part 2B, step 4; docs/lab3.md, part 3A, step 4)"
            }
            Step::Reply => {
                "a handler must be registered before its entry is applied, and get its result even \
                 for a duplicate; the clerk then returns (docs/lab3.md, part 3A, steps 3 to 5)"
            }
        }
    }
}
