//! What an earlier run of the same code showed about the fields of its RequestVote.

use serde::{Deserialize, Serialize};

/// The meaning of the fields of a solution's RequestVote. A run with a single election may be too
/// short to show it, so `make play` learns it from another run.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct VoteLayout {
    /// The names of the service and the method.
    pub method: String,
    /// The variant of the request, if the method takes an enum.
    pub variant: Option<String>,
    /// The fields that hold the term, the candidate, `lastLogIndex` and `lastLogTerm`, where they
    /// are known. Each is a path, and the offset to add to the field's values.
    pub fields: [Option<(String, Option<i64>)>; 4],
}

impl VoteLayout {
    /// The file in a run's report folder through which the layout enters and leaves the run.
    pub const FILE_NAME: &str = "vote-layout.json";
}
