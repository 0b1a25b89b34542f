//! Translates the reference solution's RPCs to the wire format that `wire_format` returns.
//!
//! Every translation is lossless, so a solution behaves the same in each format. Only the lab's
//! tools see a difference. The format is chosen at run time, so one build serves all of them.
#![allow(dead_code, reason = "a solution uses either `call` or `go_to`")]

mod enums;
mod structs;

use super::{
    AppendEntriesArgs, AppendEntriesReply, InstallSnapshotArgs, InstallSnapshotReply, Raft,
    RequestVoteArgs, RequestVoteReply,
};
use crossbeam_channel::Sender;
use labrpc::{ClientEnd, Service};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::{Arc, LazyLock};

static FORMAT_NAME: LazyLock<String> = LazyLock::new(super::wire_format);

/// Calls a function that is generic over the [`Format`] with the selected format.
macro_rules! with_format {
    ($function:ident $(::<$($extra:ty),*>)? ($($argument:expr),*)) => {
        match FORMAT_NAME.as_str() {
            "figure-2" | "one-service-rpc" => {
                $function::<structs::Figure2, $($($extra),*)?>($($argument),*)
            }
            "own-names" => $function::<structs::OwnNames, $($($extra),*)?>($($argument),*),
            "lengths" => $function::<structs::Lengths, $($($extra),*)?>($($argument),*),
            "zero-based" => $function::<structs::ZeroBased, $($($extra),*)?>($($argument),*),
            "minus-one" => $function::<structs::MinusOne, $($($extra),*)?>($($argument),*),
            "option" => $function::<structs::Optional, $($($extra),*)?>($($argument),*),
            "enum-replies" => $function::<enums::EnumReplies, $($($extra),*)?>($($argument),*),
            "one-raft-rpc" => $function::<enums::OneMethod, $($($extra),*)?>($($argument),*),
            other => panic!("{other} is not a wire format"),
        }
    };
}

/// A type that can cross the network.
pub(crate) trait Message: Serialize + DeserializeOwned + Clone + Send + 'static {}

impl<T: Serialize + DeserializeOwned + Clone + Send + 'static> Message for T {}

/// The methods and the message types of one wire format.
pub(crate) trait Format: 'static {
    /// The names for RequestVote, AppendEntries and InstallSnapshot.
    const METHODS: [&'static str; 3];
    type Vote: Message + From<RequestVoteArgs>;
    type VoteReply: Message + Into<RequestVoteReply>;
    type Append: Message + From<AppendEntriesArgs>;
    type AppendReply: Message + Into<AppendEntriesReply>;
    type Snapshot: Message + From<InstallSnapshotArgs>;
    type SnapshotReply: Message + Into<InstallSnapshotReply>;

    /// Registers the handlers of `raft`.
    fn register(service: Service, raft: &Arc<Raft>) -> Service;
}

/// The arguments of one of the reference solution's RPCs.
pub(crate) trait Arguments: Clone {
    /// The RPC's position in [`Format::METHODS`].
    const POSITION: usize;
    type Reply: 'static;
    type Wire<F: Format>: Message + From<Self>;
    type WireReply<F: Format>: Message + Into<Self::Reply>;
}

impl Arguments for RequestVoteArgs {
    const POSITION: usize = 0;
    type Reply = RequestVoteReply;
    type Wire<F: Format> = F::Vote;
    type WireReply<F: Format> = F::VoteReply;
}

impl Arguments for AppendEntriesArgs {
    const POSITION: usize = 1;
    type Reply = AppendEntriesReply;
    type Wire<F: Format> = F::Append;
    type WireReply<F: Format> = F::AppendReply;
}

impl Arguments for InstallSnapshotArgs {
    const POSITION: usize = 2;
    type Reply = InstallSnapshotReply;
    type Wire<F: Format> = F::Snapshot;
    type WireReply<F: Format> = F::SnapshotReply;
}

/// Replaces [`ClientEnd::call`] and [`ClientEnd::go_to`].
pub(crate) trait WireEnd {
    fn wire_call<A: Arguments>(&self, args: &A, reply: &mut A::Reply) -> bool;

    fn wire_go_to<A: Arguments, T: Send + 'static>(
        &self,
        args: &A,
        done: &Sender<T>,
        wrap: impl FnOnce(Option<A::Reply>) -> T + Send + 'static,
    );
}

impl WireEnd for ClientEnd {
    fn wire_call<A: Arguments>(&self, args: &A, reply: &mut A::Reply) -> bool {
        let received = with_format!(call::<A>(self, args));
        received.map(|received| *reply = received).is_some()
    }

    fn wire_go_to<A: Arguments, T: Send + 'static>(
        &self,
        args: &A,
        done: &Sender<T>,
        wrap: impl FnOnce(Option<A::Reply>) -> T + Send + 'static,
    ) {
        with_format!(go_to::<A, T>(self, args, done, Box::new(wrap)));
    }
}

fn method_name<F: Format, A: Arguments>() -> String {
    format!("Raft.{}", F::METHODS[A::POSITION])
}

fn call<F: Format, A: Arguments>(end: &ClientEnd, args: &A) -> Option<A::Reply> {
    let args = A::Wire::<F>::from(args.clone());
    let pending = end.go::<_, A::WireReply<F>>(&method_name::<F, A>(), &args);
    pending.recv().ok().flatten().map(Into::into)
}

fn go_to<F: Format, A: Arguments, T: Send + 'static>(
    end: &ClientEnd,
    args: &A,
    done: &Sender<T>,
    wrap: Box<dyn FnOnce(Option<A::Reply>) -> T + Send>,
) where
    A::WireReply<F>: 'static,
{
    let args = A::Wire::<F>::from(args.clone());
    let wrap = move |reply: Option<A::WireReply<F>>| wrap(reply.map(Into::into));
    end.go_to(&method_name::<F, A>(), &args, done, wrap);
}

/// Replaces the three calls of [`Service::method`].
pub(crate) trait WireService {
    fn wire_methods(self, raft: &Arc<Raft>) -> Service;
}

impl WireService for Service {
    fn wire_methods(self, raft: &Arc<Raft>) -> Service {
        fn register<F: Format>(service: Service, raft: &Arc<Raft>) -> Service {
            F::register(service, raft)
        }
        with_format!(register(self, raft))
    }
}

/// Runs one of the reference solution's handlers, and returns its reply.
fn handle<A, R: Default>(raft: &Raft, handler: fn(&Raft, &A, &mut R), args: A) -> R {
    let mut reply = R::default();
    handler(raft, &args, &mut reply);
    reply
}

/// Defines a format that has one method for each RPC.
macro_rules! three_methods {
    ($name:ident, $methods:expr, $vote:ty => $vote_reply:ty, $append:ty => $append_reply:ty,
     $snapshot:ty => $snapshot_reply:ty) => {
        impl Format for $name {
            const METHODS: [&'static str; 3] = $methods;
            type Vote = $vote;
            type VoteReply = $vote_reply;
            type Append = $append;
            type AppendReply = $append_reply;
            type Snapshot = $snapshot;
            type SnapshotReply = $snapshot_reply;

            fn register(service: Service, raft: &Arc<Raft>) -> Service {
                let vote = |raft: &Raft, args: &$vote, reply: &mut $vote_reply| {
                    *reply = handle(raft, Raft::request_vote, args.clone().into()).into();
                };
                let append = |raft: &Raft, args: &$append, reply: &mut $append_reply| {
                    *reply = handle(raft, Raft::append_entries, args.clone().into()).into();
                };
                let snapshot = |raft: &Raft, args: &$snapshot, reply: &mut $snapshot_reply| {
                    *reply = handle(raft, Raft::install_snapshot, args.clone().into()).into();
                };
                service
                    .method(Self::METHODS[0], raft, vote)
                    .method(Self::METHODS[1], raft, append)
                    .method(Self::METHODS[2], raft, snapshot)
            }
        }
    };
}
use three_methods;
