//! The paths by which policies and audit records refer to SSH CAs and roles.
//!
//! They follow Vault's: `update` on `ssh/sign/web` signs keys under the role `web`, and `governance` on `ssh/roles/web` changes
//! that role.

use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// The name of the CA in each folder.
const AUTHORITY: &str = "ca";

/// The kind of SSH endpoint that a path refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PathKind {
    /// A CA.
    Authority,
    /// A role.
    Role,
    /// Signing the caller's public key under a role.
    Sign,
    /// Generating a key pair and signing it.
    Issue,
    /// A role's one-time passwords.
    Password,
}

impl PathKind {
    /// The path prefix.
    #[must_use]
    pub fn folder(self) -> &'static str {
        match self {
            PathKind::Authority => "ssh/config/",
            PathKind::Role => "ssh/roles/",
            PathKind::Sign => "ssh/sign/",
            PathKind::Issue => "ssh/issue/",
            PathKind::Password => "ssh/creds/",
        }
    }
}

/// A CA or role, with the path that is checked against policies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshTarget {
    /// Its environment.
    pub environment: EnvironmentName,
    /// Its name. It may have folders, as paths of secrets do.
    pub name: SecretPath,
    /// The policy path. Invariant: [`PathKind::folder`] followed by the name.
    pub subject: SecretPath,
}

impl SshTarget {
    /// Creates the target for the CA or role with this name.
    ///
    /// # Errors
    /// If the name is too long.
    pub fn new(environment: &EnvironmentName, name: &SecretPath, kind: PathKind) -> Result<SshTarget, Rejection> {
        if name.as_str().len() > limits::SSH_NAME_BYTES_MAX {
            let max = limits::SSH_NAME_BYTES_MAX;
            return Err(Rejection::invalid(format!(
                "the name of an SSH role or certificate authority can be at most {max} bytes"
            )));
        }
        let subject = SecretPath::parse(&format!("{}{name}", kind.folder()))?;
        Ok(SshTarget { environment: environment.clone(), name: name.clone(), subject })
    }
}

/// Whether `selector` matches a role: it is the role's name, a parent folder ending in `/`, or empty for all roles.
#[must_use]
pub fn matches_role(role: &SecretPath, selector: &str) -> bool {
    selector.is_empty() || role.as_str() == selector || (selector.ends_with('/') && role.as_str().starts_with(selector))
}

/// Returns the name of the CA in the same folder as `name`.
///
/// # Errors
/// Never for a name that is valid in an [`SshTarget`].
pub fn authority_for(name: &SecretPath) -> Result<SecretPath, Rejection> {
    let sibling = name.as_str().rsplit_once('/').map(|(folder, _)| format!("{folder}/{AUTHORITY}"));
    Ok(SecretPath::parse(sibling.as_deref().unwrap_or(AUTHORITY))?)
}
