//! Why a scan could not start.

use std::fmt;

/// A mistake in the options, a rule file or a baseline. Problems with the scanned input are in the report instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(pub(crate) String);

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Error {}
