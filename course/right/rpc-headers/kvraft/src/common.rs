//! The request and response of "KVServer.Submit".

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InvocationId {
    pub(crate) session_id: u64,
    pub(crate) call_id: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Operation {
    Get { key: String },
    Put { key: String, value: String },
    Append { key: String, value: String },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ClientRequest {
    pub(crate) invocation: InvocationId,
    pub(crate) operation: Operation,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StatusCode {
    #[default]
    NotLeader,
    Timeout,
    Success,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ClientResponse {
    pub(crate) status: StatusCode,
    pub(crate) body: String,
}

impl ClientResponse {
    pub(crate) fn success(body: String) -> ClientResponse {
        ClientResponse { status: StatusCode::Success, body }
    }

    pub(crate) fn failure(status: StatusCode) -> ClientResponse {
        ClientResponse { status, body: String::new() }
    }
}
