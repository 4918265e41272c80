//! The paths by which rules and records name authorities and roles.
//!
//! `update` on `ssh/sign/web` has keys signed as the role `web` says, and `governance` on `ssh/roles/web` changes that role. These are the
//! paths that clients of Vault know.

use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// What every authority is called in its folder.
const AUTHORITY: &str = "ca";

/// What is asked about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PathKind {
    /// An authority.
    Authority,
    /// A role.
    Role,
    /// Signing a key that somebody has, as a role says.
    Sign,
    /// Making a pair of keys and signing it.
    Issue,
    /// A password of a role.
    Password,
}

impl PathKind {
    /// What the path begins with.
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

/// An authority or a role, and the path that rules are asked about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshTarget {
    /// Where it is.
    pub environment: EnvironmentName,
    /// Its name. It may have folders, as paths of secrets do.
    pub name: SecretPath,
    /// Invariant: [`Part::folder`] and the name.
    pub subject: SecretPath,
}

impl SshTarget {
    /// What has this name.
    ///
    /// # Errors
    /// When the name is too long.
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

/// Whether a role is meant by a name: its own, that of its folder with `/` behind it, or none for all.
#[must_use]
pub fn matches_role(role: &SecretPath, selector: &str) -> bool {
    selector.is_empty() || role.as_str() == selector || (selector.ends_with('/') && role.as_str().starts_with(selector))
}

/// The authority that signs for the roles which stand beside `name`.
///
/// # Errors
/// Never for a name that fits a [`Place`].
pub fn authority_for(name: &SecretPath) -> Result<SecretPath, Rejection> {
    let sibling = name.as_str().rsplit_once('/').map(|(folder, _)| format!("{folder}/{AUTHORITY}"));
    Ok(SecretPath::parse(sibling.as_deref().unwrap_or(AUTHORITY))?)
}
