//! Events that applications add to the audit log.

use crate::ids::{EnvironmentName, SecretPath};
use serde::{Deserialize, Serialize};

/// An event that an application reports about a secret. The record's actor is always the application, so the event cannot be
/// mistaken for a request by `principal`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplicationEvent {
    /// The secret's environment.
    pub environment: EnvironmentName,
    /// The secret, which need not exist.
    pub path: SecretPath,
    /// On whose behalf the application acted.
    pub principal: String,
    /// What was attempted, in the application's words.
    pub action: String,
    /// How it ended. `violation` raises an alert.
    pub result: String,
    /// Further context.
    pub details: String,
}
