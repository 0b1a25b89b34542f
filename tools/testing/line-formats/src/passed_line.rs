//! The format of the line that a test prints when it passes.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The summary line that a test prints when it passes, in the same format as the Go lab.
///
/// ```
/// use line_formats::PassedLine;
///
/// let line = PassedLine {
///     seconds: 15.5,
///     servers: 5,
///     rpcs: 4653,
///     rpc_width: 5,
///     operations: 126,
/// };
/// assert_eq!(line.to_string(), "  ... Passed --  15.5  5  4653  126");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct PassedLine {
    /// The duration of the test.
    pub seconds: f64,
    /// The number of servers in the cluster.
    pub servers: usize,
    /// The number of RPCs that were sent.
    pub rpcs: usize,
    /// The width of the RPC column: 4 in the Raft tests, and 5 in the key/value tests.
    pub rpc_width: usize,
    /// The number of committed log entries in a Raft test, or of client operations in a key/value
    /// test.
    pub operations: usize,
}

impl fmt::Display for PassedLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PassedLine {
            seconds,
            servers,
            rpcs,
            rpc_width,
            operations,
        } = self;
        write!(
            f,
            "  ... Passed --  {seconds:4.1}  {servers} {rpcs:rpc_width$} {operations:4}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_match_the_go_lab() {
        let line = PassedLine {
            seconds: 3.04,
            servers: 3,
            rpcs: 58,
            rpc_width: 4,
            operations: 0,
        };
        assert_eq!(line.to_string(), "  ... Passed --   3.0  3   58    0");
        let line = PassedLine {
            seconds: 0.61,
            servers: 5,
            rpcs: 53,
            rpc_width: 5,
            operations: 2,
        };
        assert_eq!(line.to_string(), "  ... Passed --   0.6  5    53    2");
    }
}
