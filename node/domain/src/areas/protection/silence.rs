//! Silences, which exempt from a rule, and canaries, which no legitimate client reads.

use super::RuleKind;
use crate::glob;
use crate::ids::{EnvironmentName, PrincipalName, SecretId, Stamp};
use serde::{Deserialize, Serialize};

/// Suppresses one rule's alerts and actions for matching principals and secrets, until it expires.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    /// The number of the record that created it.
    pub id: u64,
    /// Its rule.
    pub rule: RuleKind,
    /// A pattern for principals; empty for all.
    pub principal: String,
    /// A pattern for `ENVIRONMENT:PATH`; empty for all.
    pub secrets: String,
    /// Why it exists.
    pub reason: String,
    /// Its author.
    pub created_by: PrincipalName,
    /// When it expires.
    pub ends: Stamp,
}

impl Silence {
    pub(super) fn covers(&self, principal: &str, environment: &str, path: &str) -> bool {
        (self.principal.is_empty() || glob::is_match(&self.principal, principal))
            && (self.secrets.is_empty() || glob::is_match(&self.secrets, &format!("{environment}:{path}")))
    }
}

/// Marks a secret by its id. The mark is not in the secret's metadata, where a reader could see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Canary {
    pub environment: EnvironmentName,
    pub secret: SecretId,
    pub created_by: PrincipalName,
    pub created: Stamp,
}
