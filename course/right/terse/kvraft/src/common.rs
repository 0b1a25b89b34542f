use serde::{Deserialize, Serialize};

// op
pub(crate) const GET: i32 = 0;
pub(crate) const PUT: i32 = 1;
pub(crate) const APP: i32 = 2;

// rc
pub(crate) const OK: i32 = 0;
pub(crate) const E_LDR: i32 = -1;
pub(crate) const E_LOST: i32 = -2;

// goes in the log as is
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Req {
    pub(crate) op: i32,
    pub(crate) k: String,
    pub(crate) v: String,
    pub(crate) cid: i64,
    pub(crate) sq: i32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Rsp {
    pub(crate) rc: i32,
    pub(crate) v: String,
}
