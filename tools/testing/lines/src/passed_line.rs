//! The last line of a test that has passed.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The last line of a test that has passed, as the Go lab prints it: `  ... Passed --  15.5  5  4653  126`.
///
/// ```
/// use lines::PassedLine;
///
/// let line = PassedLine { seconds: 15.5, servers: 5, rpcs: 4653, rpc_width: 5, operations: 126 };
/// assert_eq!(line.to_string(), "  ... Passed --  15.5  5  4653  126");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct PassedLine {
    /// How many seconds the test took.
    pub seconds: f64,
    /// How many servers the test had.
    pub servers: usize,
    /// How many RPCs were sent.
    pub rpcs: usize,
    /// The width of the column of RPCs: 4 in Raft's tests, 5 in the tests of the key/value service.
    pub rpc_width: usize,
    /// The number of agreements in Raft's tests, and of the clerks' operations in the tests of the key/value service.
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
    fn columns_are_those_of_the_go_lab() {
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
