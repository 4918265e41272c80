//! Version selectors and write preconditions.

use serde::{Deserialize, Serialize};

/// The precondition of a conditional write (check-and-set).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expectation {
    /// The path has no live secret.
    Absent,
    /// The newest version has this number.
    Version(u64),
}

/// The versions that a request applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// The newest.
    Newest,
    /// The versions with these numbers.
    These(Vec<u64>),
    /// All of them.
    All,
}
