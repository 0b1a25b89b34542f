//! The catalog of faults. The nemesis implements them.

use std::time::Duration;

/// When a kind of fault takes effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultTiming {
    /// Throughout the fault phase.
    Continuous,
    /// At random times that the nemesis chooses.
    Episodic,
    /// In reaction to an event, such as an election or a restart.
    Reactive,
}

/// Defines [`Fault`] and its accessors from a table.
///
/// Each row gives the variant, its name in scenarios, its [`FaultTiming`], the longest message
/// delay that it causes in milliseconds, its two sampling weights, and its description in
/// docs/hunt.md.
macro_rules! faults {
    ($(
        $variant:ident, $name:literal, $timing:ident, $max_delay_ms:literal, $weights:expr,
        $description:literal;
    )*) => {
        /// A kind of fault that the hunt can inject.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Fault {
            $(#[doc = $description] $variant,)*
        }

        impl Fault {
            /// All kinds of faults.
            pub const ALL: [Fault; [$($name),*].len()] = [$(Fault::$variant),*];

            /// When the fault takes effect.
            pub(crate) fn timing(self) -> FaultTiming {
                match self {
                    $(Fault::$variant => FaultTiming::$timing,)*
                }
            }

            /// The longest time by which the fault can delay a message.
            pub(crate) fn max_message_delay(self) -> Duration {
                match self {
                    $(Fault::$variant => Duration::from_millis($max_delay_ms),)*
                }
            }

            /// The sampling weights of trials that focus on this fault: first with no other faults,
            /// and then combined with random ones.
            pub(crate) fn default_weights(self) -> [u32; 2] {
                match self {
                    $(Fault::$variant => $weights,)*
                }
            }

            /// The fault's description for students, as it appears in docs/hunt.md.
            pub fn description(self) -> &'static str {
                match self {
                    $(Fault::$variant => $description,)*
                }
            }

            /// The fault's name in the text form of a scenario.
            pub fn name(self) -> &'static str {
                match self {
                    $(Fault::$variant => $name,)*
                }
            }
        }
    };
}

faults! {
    Loss, "loss", Continuous, 0, [0, 1],
        "The network loses and delays messages, as the lab's unreliable network does.";
    Delays, "delays", Continuous, 600, [1, 1],
        "Some messages take up to 600 ms, and later messages overtake them.";
    Reordering, "reordering", Continuous, 2200, [1, 1],
        "The network holds two replies in three back, by 200 to 2199 ms.";
    SlowLink, "slow link", Continuous, 80, [1, 1],
        "Messages between two of the servers take up to 80 ms.";
    Timeouts, "long timeouts", Continuous, 7000, [0, 1],
        "An RPC that nobody answers returns after up to 7 s.";
    Stalls, "stalls", Continuous, 800, [0, 1],
        "Now and then a thread stands still as it sends a request, gets one, or sends a reply.";
    ClientCut, "client cut", Episodic, 0, [0, 1],
        "A client of the service does not reach one of the servers for a time (`LAB=2` has no such \
         clients).";
    ClientAway, "client away", Episodic, 0, [0, 1],
        "A client of the service is cut off from all servers during an operation; the others go \
         on, and then all servers crash and restart, before the client is back.";
    OneWayCut, "one-way cut", Episodic, 0, [0, 1],
        "A server's requests do not reach another server, but that server's requests reach it.";
    Partition, "partition", Episodic, 0, [0, 1],
        "The servers are split into two groups.";
    LeaderCut, "leader cut", Episodic, 0, [1, 1],
        "The leader is cut off, alone or with others, but with less than a majority.";
    LeaderTwice, "leader changes twice", Episodic, 0, [1, 1],
        "The leader is cut off until another server leads; then that one is cut off, and the first \
         returns.";
    LeaderAgain, "leader again", Episodic, 0, [4, 4],
        "A leader is cut off with others, less than a majority, and gets many commands; then it is \
         elected again, and cut off again, with others.";
    ThreeLeaders, "three leaders", Episodic, 0, [1, 1],
        "Three leaders in a row are cut off, each just after a client has asked it: the same \
         request may come to all three.";
    TwoCamps, "two camps", Episodic, 600, [4, 6],
        "Some clients reach only the leader, while the others write through the next one; often \
         the messages between the first leader and the other servers are late.";
    LateRequests, "late requests", Episodic, 1500, [1, 1],
        "The leader's requests to one follower take up to 1.5 s; later ones are fast, and overtake \
         them.";
    LateMessage, "late message", Episodic, 1500, [1, 8],
        "One to three messages from one to another are held back by up to 1.5 s, and later ones \
         overtake them; often a request's sender hears meanwhile that it has failed. Often the \
         messages belong to an election, or go to a server that was away, and often there is \
         another leader, or a server has crashed, when they arrive.";
    LateVotes, "late votes", Episodic, 800, [3, 1],
        "Several leaders in a row are cut off; each time, a thread of a server that is asked for \
         its vote stands still for up to 0.8 s.";
    VoteAskedTwice, "vote asked twice", Episodic, 150, [1, 1],
        "A leader votes for the next one, and crashes; then a server that has heard nothing of \
         this asks for a vote in the same term.";
    ServerAlone, "server alone", Episodic, 0, [0, 0],
        "A server is cut off, and its elections are timed: a warning says if it waits equally long \
         before each of twelve. One run in 200 does this, without another fault. To see it, name \
         it: `make hunt LAB=2 SCENARIO='15000 ms: server alone'`.";
    BareMajority, "bare majority", Episodic, 300, [10, 1],
        "The leader sends some followers something that the others do not get. It reaches only \
         these followers, which are just enough for a majority, on slow links. Then it is cut off, \
         and all others reach each other; sometimes all servers crash first. One of the followers \
         may have led before, and replace entries of its own.";
    ThreadPause, "thread pause", Episodic, 1000, [12, 20],
        "Up to three threads of a server stand still while they do not hold its lock, some just \
         before they take it again. They go on when another server has been elected, when their \
         server was cut off and is back, or after up to 600 ms; sometimes the server crashes after \
         its next save. Mostly the leader is cut off at that moment.";
    ServerPause, "server pause", Episodic, 600, [1, 1],
        "All threads of a server stand still for up to 600 ms.";
    Standstill, "standstill", Episodic, 1000, [1, 1],
        "All servers, or all but the leader, stand still for 0.6 to 1 s, without a heartbeat; then \
         their election timers are over at once.";
    Crash, "crash", Episodic, 0, [1, 1],
        "A server crashes, in half of the cases while one of its threads is at a random place in \
         its code.";
    CrashBeforeSave, "crash before a save", Episodic, 0, [1, 1],
        "A server crashes just before it saves its state.";
    CrashAfterSave, "crash after a save", Episodic, 0, [1, 1],
        "A server crashes just after it has saved its state.";
    CrashAfterReply, "crash after a reply", Episodic, 0, [0, 1],
        "A server crashes just after a reply has left, which arrives.";
    CrashAfterRequest, "crash after a request", Episodic, 0, [1, 1],
        "A server crashes just after a request has left, which arrives.";
    CrashAtRestart, "crash at restart", Reactive, 0, [0, 1],
        "A server that restarts crashes again before it can send or get a message.";
    CrashElected, "crash of the elected", Reactive, 0, [0, 1],
        "A server crashes soon after it was elected.";
    CrashAll, "crash of all", Episodic, 0, [0, 1],
        "All servers crash at once.";
    SlowRestarts, "slow restarts", Reactive, 0, [1, 1],
        "A crashed server restarts after 0.1 to 1 s; without this fault it restarts within 20 ms.";
}

impl Fault {
    /// Whether the fault's main effect is to crash a running server.
    pub(crate) fn is_crash(self) -> bool {
        matches!(
            self,
            Fault::Crash
                | Fault::CrashBeforeSave
                | Fault::CrashAfterSave
                | Fault::CrashAfterReply
                | Fault::CrashAfterRequest
                | Fault::CrashElected
                | Fault::CrashAll
        )
    }
}
