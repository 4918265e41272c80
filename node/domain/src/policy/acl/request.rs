//! The parts of a Vault API request that policies evaluate.

use super::constraints::Constraints;
use super::rule::AclCapability;
use crate::ids::EnvironmentName;
use serde::{Deserialize, Serialize};

/// A Vault API request to authorize. Only a node's Vault API creates it: clients cannot supply one through gRPC or REST.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclRequest {
    /// The capability that the request needs.
    pub operation: AclCapability,
    /// Whether the path is root-protected, so that it also needs `sudo`.
    pub needs_sudo: bool,
    /// The requested path, followed by its aliases. Each begins with its namespace.
    pub paths: Vec<AclPath>,
    /// The namespace that the request stays in. `None` if it can affect the whole cluster.
    pub namespace: Option<EnvironmentName>,
    /// The category of the request.
    pub scope: Scope,
    /// The constraints that its parameters satisfy. Parameters can be secret, so they stay on the node that received them.
    pub satisfied: Constraints,
}

/// One path of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclPath {
    /// What follows `/v1/`. The path of a list ends with a slash.
    pub path: String,
    /// How a rule for this path affects the request.
    pub kind: AclPathKind,
}

/// How a rule for a path affects a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AclPathKind {
    /// It can allow or deny the request.
    Granting,
    /// Another mount shows the same data there. Only `deny` applies.
    Denying,
    /// The path as its handler normalizes it. If a rule matches, it must allow the request too.
    Normalized,
}

/// The category of a request. It limits the capabilities that an allowed request has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    /// It concerns only the caller's own token, and means the same in every namespace. Its path has no namespace.
    OwnToken,
    /// Key-value secrets.
    Secrets,
    /// Creating a token.
    NewToken {
        /// Whether a token role says which policies the token may have.
        has_role_policies: bool,
        /// The `entity_alias` of the request.
        alias: Option<String>,
    },
    /// Renewing or looking up a lease.
    Lease,
    /// Everything else.
    Other,
}

impl AclPath {
    /// A path that can allow or deny the request.
    #[must_use]
    pub fn granting(path: String) -> AclPath {
        AclPath { path, kind: AclPathKind::Granting }
    }
}

impl AclRequest {
    /// A request for one path, without a namespace or parameters.
    #[must_use]
    pub fn new(operation: AclCapability, path: &str, scope: Scope) -> AclRequest {
        let paths = vec![AclPath::granting(path.to_owned())];
        AclRequest { operation, needs_sudo: false, paths, namespace: None, scope, satisfied: Constraints::default() }
    }

    /// The request's own path.
    #[must_use]
    pub fn path(&self) -> &str {
        self.paths.first().map_or("", |own| &own.path)
    }
}
