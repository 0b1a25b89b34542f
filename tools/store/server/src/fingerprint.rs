//! Identifies the student's code, so that no data is read by code that could misread it.
//!
//! labgob's bytes have no names or types. If two variants of `Op` or two calls of `encode` are
//! swapped, old data can still decode, but to wrong values. So each log and each backup records the
//! fingerprint of the code that wrote it. Other code opens the data only if the user confirms that
//! the format is the same.
//!
//! The instructors' solution has the fingerprint "reference" in every release, because its format
//! never changes. `build.rs` recognizes it by the hash in `reference-fingerprint`.

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::Path;
use std::process::Command;

/// The argument that makes the server binary print its fingerprint and exit.
pub const PRINT_ARGUMENT: &str = "--fingerprint";

/// A word that identifies the code in `raft/src` and `kvraft/src`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Fingerprint(pub(crate) String);

impl Fingerprint {
    /// Returns the fingerprint of the code in this process.
    pub fn current() -> Fingerprint {
        Fingerprint(env!("CODE_FINGERPRINT").to_string())
    }

    /// Returns the fingerprint of data from a release that recorded none.
    pub fn unknown() -> Fingerprint {
        Fingerprint("unknown".to_string())
    }

    /// Asks a server binary, which can be newer than this process.
    pub fn from_binary(path: &Path) -> Result<Fingerprint> {
        let describe_error = || format!("cannot run {}", path.display());
        let output = Command::new(path).arg(PRINT_ARGUMENT).output();
        let output = output.with_context(describe_error)?;
        ensure!(output.status.success(), describe_error());
        Ok(Fingerprint(String::from_utf8(output.stdout)?.trim().into()))
    }

    /// Whether this code is known to have the format of the code that wrote some data.
    pub fn can_read(&self, writer: &Fingerprint) -> bool {
        self == writer || (self.0 == "reference" && *writer == Fingerprint::unknown())
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
