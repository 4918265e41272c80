//! Which versions of a secret a request means.

use serde::{Deserialize, Serialize};

/// What must be true of a path for a write to count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expectation {
    /// It holds no live secret.
    Absent,
    /// Its newest version is this.
    Version(u64),
}

/// Which versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Selection {
    /// The newest.
    Newest,
    /// These.
    These(Vec<u64>),
    /// All of them.
    All,
}
