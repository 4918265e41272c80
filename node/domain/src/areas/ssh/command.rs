//! What is asked about SSH.

use super::authority::Authority;
use super::certificate::CertificateSpec;
use super::paths::PathKind;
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
        spec: Box<CertificateSpec>,
        issued: bool,
    },
    CreatePassword {
        environment: EnvironmentName,
        role: SecretPath,
        spec: Box<PasswordSpec>,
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
pub struct PasswordSpec {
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
pub enum SshSystemCommand {
    /// The key of an authority, under a newer key of its environment.
    Keep { environment: EnvironmentName, name: SecretPath, sealed: Box<Sealed> },
}

impl Described for SshCommand {
    fn describe(&self) -> (Operation, String, String) {
        use SshCommand as C;
        let (operation, environment, kind, name) = match self {
            C::PutAuthority { environment, name, .. } => (Operation::SshAuthorityPut, environment, PathKind::Authority, name),
            C::ReadAuthority { environment, name } => (Operation::SshAuthorityRead, environment, PathKind::Authority, name),
            C::DeleteAuthority { environment, name } => (Operation::SshAuthorityDelete, environment, PathKind::Authority, name),
            C::PutRole { environment, name, .. } => (Operation::SshRolePut, environment, PathKind::Role, name),
            C::ReadRole { environment, name } => (Operation::SshRoleRead, environment, PathKind::Role, name),
            C::DeleteRole { environment, name } => (Operation::SshRoleDelete, environment, PathKind::Role, name),
            C::Sign { environment, role, issued: false, .. } => (Operation::SshSign, environment, PathKind::Sign, role),
            C::Sign { environment, role, issued: true, .. } => (Operation::SshSign, environment, PathKind::Issue, role),
            C::CreatePassword { environment, role, .. } => (Operation::SshPasswordCreate, environment, PathKind::Password, role),
            C::ListRoles { environment, prefix } => {
                return describe_at(Operation::SshRoleList, environment, PathKind::Role, prefix);
            }
            C::ListPasswords { environment, roles } => {
                return describe_at(Operation::SshPasswordList, environment, PathKind::Password, roles);
            }
            C::RevokePasswords { environment, roles, .. } => {
                return describe_at(Operation::SshPasswordRevoke, environment, PathKind::Password, roles);
            }
        };
        describe_at(operation, environment, kind, name.as_str())
    }
}

fn describe_at(operation: Operation, environment: &EnvironmentName, kind: PathKind, name: &str) -> (Operation, String, String) {
    (operation, environment.to_string(), format!("{}{name}", kind.folder()))
}

impl Described for SshSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let SshSystemCommand::Keep { environment, name, .. } = self;
        describe_at(Operation::KeyRewrap, environment, PathKind::Authority, name.as_str())
    }
}
