//! Deprecated aliases for the names that earlier releases exported.

use crate::checks::{check_dep_info, check_source};
use crate::encoding::{EncodingError, decode_source};
use crate::violation::Violation;

#[doc(hidden)]
pub use crate::checks::UnsearchableExpansion as NotSearched;

// This is a re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::encoding::EncodingError as NotText;

#[doc(hidden)]
#[deprecated(note = "renamed to `check_source`")]
pub fn check(file: &str, text: &str) -> Vec<Violation> {
    check_source(file, text)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `check_dep_info`")]
pub fn check_read(package: &str, list: &str) -> Option<Violation> {
    check_dep_info(package, list)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `decode_source`")]
pub fn decode(bytes: Vec<u8>) -> Result<String, EncodingError> {
    decode_source(bytes)
}

impl Violation {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `source_location`")]
    pub fn line(&self) -> Option<String> {
        self.source_location()
    }
}
