//! Sends all of the service's operations through one RPC if the wire format is `one-service-rpc`.

use super::KVServer;
use crate::common::{
    Err, GetArgs, GetReply, PutAppendArgs, PutAppendReply, PutOrAppend, RequestId,
};
use labrpc::{ClientEnd, Service};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::{Arc, LazyLock};

static IS_SELECTED: LazyLock<bool> = LazyLock::new(|| super::wire_format() == "one-service-rpc");

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Order {
    ticket: (u64, u64),
    action: Action,
}

#[derive(Clone, Serialize, Deserialize)]
enum Action {
    Read(String),
    Set(String, String),
    Extend(String, String),
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) enum Response {
    #[default]
    Elsewhere,
    Missing,
    Done(String),
}

impl Response {
    fn new(wrong_leader: bool, err: Err, value: String) -> Response {
        match err {
            _ if wrong_leader => Response::Elsewhere,
            Err::ErrNoKey => Response::Missing,
            Err::OK => Response::Done(value),
        }
    }
}

impl From<Response> for GetReply {
    fn from(response: Response) -> GetReply {
        let (wrong_leader, err, value) = match response {
            Response::Elsewhere => (true, Err::OK, String::new()),
            Response::Missing => (false, Err::ErrNoKey, String::new()),
            Response::Done(value) => (false, Err::OK, value),
        };
        GetReply {
            wrong_leader,
            err,
            value,
        }
    }
}

impl From<Response> for PutAppendReply {
    fn from(response: Response) -> PutAppendReply {
        let reply = GetReply::from(response);
        PutAppendReply {
            wrong_leader: reply.wrong_leader,
            err: reply.err,
        }
    }
}

/// The arguments of one of the reference solution's RPCs.
pub(crate) trait Arguments: Serialize {
    type Reply: DeserializeOwned + From<Response>;

    fn to_order(&self) -> Order;
}

impl Arguments for GetArgs {
    type Reply = GetReply;

    fn to_order(&self) -> Order {
        Order {
            ticket: (self.id.client, self.id.seq),
            action: Action::Read(self.key.clone()),
        }
    }
}

impl Arguments for PutAppendArgs {
    type Reply = PutAppendReply;

    fn to_order(&self) -> Order {
        let action = match self.op {
            PutOrAppend::Put => Action::Set,
            PutOrAppend::Append => Action::Extend,
        };
        Order {
            ticket: (self.id.client, self.id.seq),
            action: action(self.key.clone(), self.value.clone()),
        }
    }
}

/// Replaces [`ClientEnd::call`].
pub(crate) trait WireEnd {
    fn wire_call<A: Arguments>(&self, svc_meth: &str, args: &A, reply: &mut A::Reply) -> bool;
}

impl WireEnd for ClientEnd {
    fn wire_call<A: Arguments>(&self, svc_meth: &str, args: &A, reply: &mut A::Reply) -> bool {
        if !*IS_SELECTED {
            return self.call(svc_meth, args, reply);
        }
        let mut response = Response::default();
        let has_arrived = self.call("KVServer.Execute", &args.to_order(), &mut response);
        if has_arrived {
            *reply = response.into();
        }
        has_arrived
    }
}

/// Replaces the two calls of [`Service::method`].
pub(crate) trait WireService {
    fn wire_methods(self, server: &Arc<KVServer>) -> Service;
}

impl WireService for Service {
    fn wire_methods(self, server: &Arc<KVServer>) -> Service {
        if *IS_SELECTED {
            return self.method("Execute", server, execute);
        }
        self.method("Get", server, KVServer::get)
            .method("PutAppend", server, KVServer::put_append)
    }
}

fn execute(server: &KVServer, order: &Order, response: &mut Response) {
    let (client, seq) = order.ticket;
    let id = RequestId { client, seq };
    let write = |op, key, value| {
        let mut reply = PutAppendReply::default();
        server.put_append(&PutAppendArgs { id, op, key, value }, &mut reply);
        Response::new(reply.wrong_leader, reply.err, String::new())
    };
    *response = match order.action.clone() {
        Action::Read(key) => {
            let mut reply = GetReply::default();
            server.get(&GetArgs { id, key }, &mut reply);
            Response::new(reply.wrong_leader, reply.err, reply.value)
        }
        Action::Set(key, value) => write(PutOrAppend::Put, key, value),
        Action::Extend(key, value) => write(PutOrAppend::Append, key, value),
    };
}
