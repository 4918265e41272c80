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
pub enum Part {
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

impl Part {
    /// What the path begins with.
    #[must_use]
    pub fn folder(self) -> &'static str {
        match self {
            Part::Authority => "ssh/config/",
            Part::Role => "ssh/roles/",
            Part::Sign => "ssh/sign/",
            Part::Issue => "ssh/issue/",
            Part::Password => "ssh/creds/",
        }
    }
}

/// An authority or a role, and the path that rules are asked about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// Where it is.
    pub environment: EnvironmentName,
    /// Its name. It may have folders, as paths of secrets do.
    pub name: SecretPath,
    /// Invariant: [`Part::folder`] and the name.
    pub subject: SecretPath,
}

impl Place {
    /// What has this name.
    ///
    /// # Errors
    /// When the name is too long.
    pub fn new(environment: &EnvironmentName, name: &SecretPath, part: Part) -> Result<Place, Rejection> {
        if name.as_str().len() > limits::SSH_NAME_BYTES_MAX {
            let most = limits::SSH_NAME_BYTES_MAX;
            return Err(Rejection::invalid(format!(
                "the name of an SSH role or certificate authority can be at most {most} bytes"
            )));
        }
        let subject = SecretPath::parse(&format!("{}{name}", part.folder()))?;
        Ok(Place { environment: environment.clone(), name: name.clone(), subject })
    }
}

/// Whether a role is meant by a name: its own, that of its folder with `/` behind it, or none for all.
#[must_use]
pub fn is_meant(role: &SecretPath, named: &str) -> bool {
    named.is_empty() || role.as_str() == named || (named.ends_with('/') && role.as_str().starts_with(named))
}

/// The authority that signs for the roles which stand beside `name`.
///
/// # Errors
/// Never for a name that fits a [`Place`].
pub fn authority_beside(name: &SecretPath) -> Result<SecretPath, Rejection> {
    let beside = name.as_str().rsplit_once('/').map(|(folder, _)| format!("{folder}/{AUTHORITY}"));
    Ok(SecretPath::parse(beside.as_deref().unwrap_or(AUTHORITY))?)
}
