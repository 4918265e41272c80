//! Roles: named sets of policies.

use crate::ids::{PolicyName, RoleName, Stamp};
use serde::{Deserialize, Serialize};

/// A named set of policies that can be attached to tokens and identities.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    /// Its name.
    pub name: RoleName,
    /// What it is for.
    pub description: String,
    /// The policies that it grants.
    pub policies: Vec<PolicyName>,
    /// Starts at 1, and increases with each change.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
}
