//! A store: where it is, and how Holdfast logs in.

use crate::ids::{IdentityName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The path prefix by which policies refer to stores.
pub const STORES_FOLDER: &str = "stores/";

words! {
    /// The product behind a store. New kinds are added at the end.
    StoreKind, "the kind of a store" {
        /// Vault or OpenBao.
        Vault "vault",
        /// AWS Secrets Manager.
        Aws "aws",
        /// Azure Key Vault.
        Azure "azure",
        /// Google Secret Manager.
        Gcp "gcp",
    }
}

/// An external secret store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Store {
    /// Unique in its environment.
    pub name: IdentityName,
    /// Never changes while a route uses the store.
    pub kind: StoreKind,
    /// The endpoint and the other settings of its client, which validates them.
    pub options: BTreeMap<String, String>,
    /// The secret with which Holdfast logs in.
    pub credential: Option<SecretPath>,
    /// Whether the leader logs in with its platform identity.
    pub node_identity: bool,
    /// The record that wrote these settings.
    pub version: u64,
    /// When that was.
    pub updated: Stamp,
    /// Whether syncing is paused until an operator checks the store. A restore pauses every store, because a store may then have
    /// newer values than Holdfast.
    pub is_paused: bool,
    /// Set while its circuit breaker is open.
    pub outage: Option<Outage>,
}

/// Why a circuit breaker is open.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    /// When it opened.
    pub since: Stamp,
    /// The failure that opened it.
    pub error: String,
}

impl Store {
    /// Whether it can be used now.
    #[must_use]
    pub fn is_available(&self) -> bool {
        !self.is_paused && self.outage.is_none()
    }

    /// Whether it is Vault's database engine, whose static roles can only be read and rotated.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        self.options.get("engine").is_some_and(|engine| engine == "database")
    }

    /// Whether it can rotate its secrets by itself.
    #[must_use]
    pub fn can_rotate(&self) -> bool {
        self.kind == StoreKind::Aws || self.is_read_only()
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        if self.credential.is_none() && !self.node_identity {
            return Err(Rejection::invalid(
                "a store needs a login: name the secret with its credential, or use the node's identity",
            ));
        }
        if self.options.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > limits::STORE_OPTIONS_BYTES_MAX {
            return Err(Rejection::Limit(format!(
                "the options of a store have at most {} bytes",
                limits::STORE_OPTIONS_BYTES_MAX
            )));
        }
        Ok(())
    }
}

/// The path by which policies and records refer to a store.
#[must_use]
pub fn store_path(name: &str) -> String {
    format!("{STORES_FOLDER}{name}")
}

/// The principal under which the audit log records what a store reads and writes.
#[must_use]
pub fn store_principal(name: &IdentityName) -> PrincipalName {
    PrincipalName::parse(&format!("store/{name}")).expect("an identity name with a short prefix is a principal")
}
