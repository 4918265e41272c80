//! What is asked about SSH.

use super::authority::Authority;
use super::certificate::CertificateWish;
use super::paths::Part;
use super::role::SshRole;
use crate::areas::Described;
use crate::ids::{Accessor, EnvironmentName, SecretPath, TokenHash};
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// What callers ask. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SshCommand {
    PutAuthority {
        environment: EnvironmentName,
        name: SecretPath,
        authority: Box<Authority>,
    },
    ReadAuthority {
        environment: EnvironmentName,
        name: SecretPath,
    },
    /// The authority signs nothing more. Certificates that it has signed stay valid.
    DeleteAuthority {
        environment: EnvironmentName,
        name: SecretPath,
    },
    PutRole {
        environment: EnvironmentName,
        name: SecretPath,
        role: Box<SshRole>,
    },
    ReadRole {
        environment: EnvironmentName,
        name: SecretPath,
    },
    DeleteRole {
        environment: EnvironmentName,
        name: SecretPath,
    },
    ListRoles {
        environment: EnvironmentName,
        prefix: String,
    },
    /// `version` is that of the role as the node knows it which will sign. `issued`: the key was made for this.
    Sign {
        environment: EnvironmentName,
        role: SecretPath,
        version: u64,
        wish: Box<CertificateWish>,
        issued: bool,
    },
    CreatePassword {
        environment: EnvironmentName,
        role: SecretPath,
        wish: Box<PasswordWish>,
    },
    /// Of the roles that [`is_meant`](super::is_meant) finds.
    ListPasswords {
        environment: EnvironmentName,
        roles: String,
    },
    /// Ends those of such roles: all of them, or this one.
    RevokePasswords {
        environment: EnvironmentName,
        roles: String,
        accessor: Option<Accessor>,
    },
}

/// A password that somebody wants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordWish {
    /// Who logs in; empty: as the role says.
    pub user: String,
    /// At which host.
    pub address: IpAddr,
    /// Keyed hash of the text that the node has drawn.
    pub hash: TokenHash,
    /// How long it waits, in milliseconds; 0: an hour.
    pub ttl_ms: u64,
}

/// What the node that leads asks. It has seen an older state: what it decided on has to hold still.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SshUpkeep {
    /// The key of an authority, under a newer key of its environment.
    Keep { environment: EnvironmentName, name: SecretPath, sealed: Box<Sealed> },
}

impl Described for SshCommand {
    fn describe(&self) -> (Operation, String, String) {
        use SshCommand as C;
        let (operation, environment, part, name) = match self {
            C::PutAuthority { environment, name, .. } => (Operation::SshAuthorityPut, environment, Part::Authority, name),
            C::ReadAuthority { environment, name } => (Operation::SshAuthorityRead, environment, Part::Authority, name),
            C::DeleteAuthority { environment, name } => (Operation::SshAuthorityDelete, environment, Part::Authority, name),
            C::PutRole { environment, name, .. } => (Operation::SshRolePut, environment, Part::Role, name),
            C::ReadRole { environment, name } => (Operation::SshRoleRead, environment, Part::Role, name),
            C::DeleteRole { environment, name } => (Operation::SshRoleDelete, environment, Part::Role, name),
            C::Sign { environment, role, issued: false, .. } => (Operation::SshSign, environment, Part::Sign, role),
            C::Sign { environment, role, issued: true, .. } => (Operation::SshSign, environment, Part::Issue, role),
            C::CreatePassword { environment, role, .. } => (Operation::SshPasswordCreate, environment, Part::Password, role),
            C::ListRoles { environment, prefix } => return below(Operation::SshRoleList, environment, Part::Role, prefix),
            C::ListPasswords { environment, roles } => {
                return below(Operation::SshPasswordList, environment, Part::Password, roles);
            }
            C::RevokePasswords { environment, roles, .. } => {
                return below(Operation::SshPasswordRevoke, environment, Part::Password, roles);
            }
        };
        below(operation, environment, part, name.as_str())
    }
}

fn below(operation: Operation, environment: &EnvironmentName, part: Part, rest: &str) -> (Operation, String, String) {
    (operation, environment.to_string(), format!("{}{rest}", part.folder()))
}

impl Described for SshUpkeep {
    fn describe(&self) -> (Operation, String, String) {
        let SshUpkeep::Keep { environment, name, .. } = self;
        below(Operation::KeyRewrap, environment, Part::Authority, name.as_str())
    }
}
