//! Client and system commands of the SSH engine.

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

/// Client commands. New kinds are added at the end.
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
    /// Deletes the CA. Certificates that it has signed stay valid.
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
    /// Signs the certificate request `spec`. `version` is the role version that the signing node uses. `issued` is true if the
    /// node generated the key pair.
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
    /// Lists the OTPs of the roles selected by [`matches_role`](super::matches_role).
    ListPasswords {
        environment: EnvironmentName,
        roles: String,
    },
    /// Revokes the OTPs of the selected roles: all of them, or only `accessor`.
    RevokePasswords {
        environment: EnvironmentName,
        roles: String,
        accessor: Option<Accessor>,
    },
}

/// A request for a one-time password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordSpec {
    /// The username; empty for the role's default.
    pub user: String,
    /// The address of the target host.
    pub address: IpAddr,
    /// The keyed hash of the password that the node has generated.
    pub hash: TokenHash,
    /// The TTL in milliseconds; 0 means one hour.
    pub ttl_ms: u64,
}

/// Commands that the leader issues. They may be based on stale state, so their preconditions are checked again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SshSystemCommand {
    /// Stores a CA key that was rewrapped with a newer environment key.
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
