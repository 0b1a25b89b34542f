//! Deprecated aliases for the names that earlier releases exported.

use crate::anomaly::{KvOperation, ReadAnomaly, find_read_anomaly};
use crate::recorder::History;

// This is a re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::anomaly::ReadAnomaly as Reason;

#[doc(hidden)]
#[deprecated(note = "renamed to `find_read_anomaly`")]
pub fn reason<'a>(part: &[&'a KvOperation], get: &'a KvOperation) -> Option<ReadAnomaly<'a>> {
    find_read_anomaly(part, get)
}

impl History {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `assert_linearizable`")]
    pub fn judge(&self, since: &str) {
        self.assert_linearizable(since);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `elapsed_nanos`")]
    pub fn now(&self) -> i64 {
        self.elapsed_nanos()
    }
}
