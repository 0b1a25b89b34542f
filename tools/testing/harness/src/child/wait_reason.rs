//! Infers from a thread's backtrace why the thread is waiting.

use std::fmt;

/// Why a thread is waiting. Displays as a verb phrase, such as "waits for a lock".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum WaitReason {
    /// The thread is parked for a reason that no other variant covers.
    Parked,
    /// The thread is not waiting. It is executing the lab's own code.
    Running,
    /// The thread is in `thread::sleep`.
    Sleep,
    /// The thread is in library code that is not recognized, and that may be as brief as indexing.
    Unknown,
    /// The thread is waiting on a condition variable.
    Condvar,
    /// The thread is waiting for a mutex or a reader-writer lock.
    Lock,
    /// The thread is waiting to receive from a channel.
    ChannelReceive,
    /// The thread is joining another thread.
    Join,
    /// The thread is in `Network::cleanup`.
    NetworkCleanup,
    /// The thread is waiting for the reply to an RPC.
    RpcReply,
    /// The thread is in a `select!`.
    Select,
    /// The thread is waiting to send on a channel.
    ChannelSend,
}

/// Recognizes the stack frame of a blocking call by substrings of its file and function names.
struct FramePattern {
    file: &'static str,
    function: &'static str,
    reason: WaitReason,
}

impl FramePattern {
    const fn new(file: &'static str, function: &'static str, reason: WaitReason) -> FramePattern {
        FramePattern {
            file,
            function,
            reason,
        }
    }

    fn matches(&self, frame: &sim::Frame) -> bool {
        frame.file.to_string_lossy().contains(self.file) && frame.function.contains(self.function)
    }
}

/// The recognized blocking calls. The first match wins, so higher-level calls come first. For
/// example, an RPC waits on a condition variable internally, and a channel takes a lock.
const BLOCKING_CALLS: [FramePattern; 15] = [
    FramePattern::new("labrpc/src/labrpc", "cleanup", WaitReason::NetworkCleanup),
    FramePattern::new("labrpc/src/labrpc", "", WaitReason::RpcReply),
    FramePattern::new("crossbeam-channel", "select", WaitReason::Select),
    FramePattern::new("crossbeam-channel", "send", WaitReason::ChannelSend),
    FramePattern::new("crossbeam-channel", "recv", WaitReason::ChannelReceive),
    FramePattern::new("mpmc", "send", WaitReason::ChannelSend),
    FramePattern::new("mpmc", "recv", WaitReason::ChannelReceive),
    FramePattern::new("condvar", "", WaitReason::Condvar),
    FramePattern::new("", "Condvar::wait", WaitReason::Condvar),
    FramePattern::new("mutex", "", WaitReason::Lock),
    FramePattern::new("", "RawMutex::lock", WaitReason::Lock),
    FramePattern::new("rwlock", "", WaitReason::Lock),
    FramePattern::new("thread", "join", WaitReason::Join),
    FramePattern::new("", "sleep", WaitReason::Sleep),
    FramePattern::new("", "park", WaitReason::Parked),
];

impl WaitReason {
    /// Infers why a thread is waiting from `library_frames`, which are the stack frames of the
    /// library call that the thread is in.
    pub(super) fn from_frames(library_frames: &[sim::Frame]) -> WaitReason {
        if library_frames.is_empty() {
            return WaitReason::Running;
        }
        for pattern in &BLOCKING_CALLS {
            if library_frames.iter().any(|frame| pattern.matches(frame)) {
                return pattern.reason;
            }
        }
        WaitReason::Unknown
    }
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            WaitReason::Parked => "is parked",
            WaitReason::Running => "runs",
            WaitReason::Sleep => "sleeps",
            WaitReason::Unknown => "is",
            WaitReason::Condvar => "waits on a condition variable",
            WaitReason::Lock => "waits for a lock",
            WaitReason::ChannelReceive => "waits to receive from a channel",
            WaitReason::Join => "waits for a thread to exit",
            WaitReason::NetworkCleanup => "waits for the network to shut down",
            WaitReason::RpcReply => "waits for an RPC reply",
            WaitReason::Select => "waits in a select",
            WaitReason::ChannelSend => "waits to send on a channel",
        })
    }
}
