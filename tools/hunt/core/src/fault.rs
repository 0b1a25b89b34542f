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
/// docs/reference/faults.md.
macro_rules! faults {
    (
        $(
            $variant:ident, $name:literal, $timing:ident, $max_delay_ms:literal, $weights:expr,
            $description:literal;
        )*
    ) => {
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
            pub(crate) fn weights(self) -> [u32; 2] {
                match self {
                    $(Fault::$variant => $weights,)*
                }
            }

            /// The fault's description for students, as it appears in docs/reference/faults.md.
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
        "The network drops and delays messages, as in the lab's unreliable tests.";
    Delays, "delays", Continuous, 600, [1, 1],
        "Some messages take up to 600 ms, so later ones overtake them.";
    Reordering, "reordering", Continuous, 2200, [1, 1],
        "Two out of three replies are delayed by 200 to 2199 ms.";
    SlowLink, "slow link", Continuous, 80, [1, 1],
        "Messages between two of the servers take up to 80 ms.";
    Timeouts, "long timeouts", Continuous, 7000, [0, 1],
        "An RPC to an unreachable server takes up to 7 s to fail.";
    Stalls, "stalls", Continuous, 800, [0, 1],
        "Threads occasionally stall while they send a request, receive one, or send a reply.";
    ClientCut, "client cut", Episodic, 0, [0, 1],
        "A client is disconnected from one server for a while. This has no effect in Lab 2.";
    ClientAway, "client away", Episodic, 0, [0, 1],
        "A client is disconnected during an operation. All servers crash and restart before it \
         returns.";
    OneWayCut, "one-way cut", Episodic, 0, [0, 1],
        "One server's requests to another are dropped, but the opposite direction still works.";
    Partition, "partition", Episodic, 0, [0, 1],
        "The servers are split into two groups.";
    LeaderCut, "leader cut", Episodic, 0, [1, 1],
        "The leader is isolated, alone or in a minority.";
    ServerAlone, "server alone", Episodic, 0, [0, 0],
        "A server is isolated, and a warning is printed if twelve of its election timeouts are \
         equal. Try `SCENARIO='15000 ms: server alone'`.";
    ServerPause, "server pause", Episodic, 600, [1, 1],
        "All threads of a server are paused for up to 600 ms.";
    Standstill, "standstill", Episodic, 1000, [1, 1],
        "Several servers are paused for 0.6 to 1 s, so their election timers expire together.";
    Crash, "crash", Episodic, 0, [1, 1],
        "A server crashes, often while one of its threads is stalled at a random point.";
    CrashBeforeSave, "crash before a save", Episodic, 0, [1, 1],
        "A server crashes just before it persists its state.";
    CrashAfterSave, "crash after a save", Episodic, 0, [1, 1],
        "A server crashes just after it persists its state.";
    CrashAfterReply, "crash after a reply", Episodic, 0, [0, 1],
        "A server crashes just after it sends a reply. The reply is still delivered.";
    CrashAfterRequest, "crash after a request", Episodic, 0, [1, 1],
        "A server crashes just after it sends a request. The request is still delivered.";
    CrashAtRestart, "crash at restart", Reactive, 0, [0, 1],
        "A restarted server crashes again before it can send or receive a message.";
    CrashElected, "crash of the elected", Reactive, 0, [0, 1],
        "A server crashes soon after it is elected.";
    CrashAll, "crash of all", Episodic, 0, [0, 1],
        "All servers crash at once.";
    SlowRestarts, "slow restarts", Reactive, 0, [1, 1],
        "A crashed server restarts after 0.1 to 1 s, instead of within 50 ms.";
    Adaptive, "adaptive", Episodic, 300, [110, 0],
        "Messages and threads are delayed while other faults cause an event such as an election. \
         Pending work must then complete before the next round.";
}

impl Fault {
    /// Whether the fault lasts for the whole fault phase, and therefore needs no steps.
    pub(crate) fn is_continuous(self) -> bool {
        self.timing() == FaultTiming::Continuous
    }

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
