//! Unauthenticated commands, with the results of the receiving node's credential checks.

use super::{Acceptance, BeginRun, CertificateLogin, LoginFailure, ProviderLogin, pipeline_path};
use crate::ids::{ClockTime, EnvironmentName, IdentityName, TokenHash};
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::token::Login;
use serde::{Deserialize, Serialize};

/// A command that needs no token, such as a login or an unwrap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LoginCommand {
    Password(PasswordLogin),
    Machine(MachineLogin),
    Certificate(CertificateLogin),
    Jwt(JwtLogin),
    /// Returns the payload of the wrapping token with this hash. It works only once.
    Unwrap {
        hash: TokenHash,
    },
    /// Looks up a wrapping token without unwrapping it.
    LookupWrapped {
        hash: TokenHash,
    },
    /// A malformed request, which the receiving node has rejected.
    Flawed {
        operation: Operation,
        subject: String,
        rejection: Rejection,
    },
    /// A JWT that failed verification against this version of the issuer. The caller does not learn the cause.
    JwtRefused {
        issuer: IdentityName,
        version: u64,
        cause: LoginFailure,
    },
    /// A host verifies a one-time SSH password. The password's role is in `folder`, which is empty or ends in `/`.
    SshPassword {
        environment: EnvironmentName,
        folder: String,
        hash: TokenHash,
    },
    /// An LDAP login with a password that the directory has accepted.
    Directory(Box<LdapLogin>),
    /// A CI job asks for a run of a pipeline.
    Pipeline(Box<BeginRun>),
    /// An LDAP login of the account `name` that the directory did not confirm.
    DirectoryRefused {
        issuer: IdentityName,
        version: u64,
        cause: LoginFailure,
        name: String,
    },
    /// Accepts an invitation, or without `acceptance` only checks it.
    Invitation {
        hash: TokenHash,
        acceptance: Option<Box<Acceptance>>,
    },
    /// One of the JWT or LDAP logins above, with what the identity provider reported.
    Provider(Box<ProviderLogin>),
}

/// The result of the receiving node's password check. It contains no password or code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordLogin {
    /// The claimed user name.
    pub user: IdentityName,
    /// The credential version that the node verified against; 0 if it knows no such user.
    pub credential: u64,
    /// Whether the password is correct.
    pub password_fits: bool,
    /// The presented second factor.
    pub factor: SecondFactor,
    /// Keyed hash of the new token, which the receiving node generated.
    pub token: TokenHash,
}

/// The second factor presented with a password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecondFactor {
    /// No second factor.
    None,
    /// The nearby time steps that a TOTP code matches; empty for a wrong code. The leader decides which is valid.
    Code(Vec<u64>),
    /// The keyed hash of what may be a recovery code.
    Recovery([u8; 32]),
}

/// The credentials of a machine (AppRole) login.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineLogin {
    /// Identifies the machine.
    pub role_id: [u8; 16],
    /// Keyed hash of the secret id's text.
    pub secret: TokenHash,
    /// Keyed hash of the new token, which the receiving node generated.
    pub token: TokenHash,
}

/// A JWT login. The receiving node has verified signature, times, issuer, audience and bound claims against one version of the
/// issuer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JwtLogin {
    /// The name of the JWT's issuer.
    pub issuer: IdentityName,
    /// The version of the issuer that it was verified against.
    pub version: u64,
    /// Its `sub`.
    pub subject: String,
    /// Its `jti`, or empty.
    pub id: String,
    /// Its `exp`.
    pub expires: ClockTime,
    /// Keyed hash of the new token, which the receiving node generated.
    pub token: TokenHash,
}

/// An LDAP login with a password that the directory has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LdapLogin {
    /// The login through the base role, which all users of the directory have.
    pub person: JwtLogin,
    /// The user's groups.
    pub groups: Vec<String>,
    /// Candidate roles for the user and their groups. Those that do not match or do not exist grant nothing.
    pub roles: Vec<IdentityName>,
    /// The token's use limit; 0 for unlimited.
    pub uses: u32,
    /// Whether the token is created without Vault's `default` policy.
    pub is_bare: bool,
}

impl LoginCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let (operation, subject) = match self {
            LoginCommand::Password(login) => (Operation::LoginPassword, login.user.to_string()),
            LoginCommand::Machine(_) => (Operation::LoginMachine, String::new()),
            LoginCommand::Certificate(login) => (Operation::LoginCertificate, login.display_name().to_owned()),
            LoginCommand::Jwt(login) => (Operation::LoginJwt, login.subject.clone()),
            LoginCommand::Directory(login) => (Operation::LoginLdap, login.person.subject.clone()),
            LoginCommand::DirectoryRefused { name, .. } => (Operation::LoginLdap, name.clone()),
            LoginCommand::JwtRefused { issuer, .. } => (Operation::LoginJwt, issuer.to_string()),
            LoginCommand::Pipeline(run) => (Operation::PipelineBegin, pipeline_path(run.pipeline.as_str())),
            LoginCommand::Unwrap { .. } | LoginCommand::Invitation { acceptance: Some(_), .. } => {
                (Operation::Unwrap, String::new())
            }
            LoginCommand::LookupWrapped { .. } | LoginCommand::Invitation { acceptance: None, .. } => {
                (Operation::WrapLookup, String::new())
            }
            LoginCommand::Provider(provider) => return provider.login.describe(),
            LoginCommand::Flawed { operation, subject, .. } => (*operation, subject.clone()),
            LoginCommand::SshPassword { environment, folder, .. } => {
                return (Operation::SshPasswordUse, environment.to_string(), folder.clone());
            }
        };
        (operation, String::new(), subject)
    }

    /// The hash of the token that the receiving node generated for this login.
    pub(crate) fn token(&self) -> Option<&TokenHash> {
        match self {
            LoginCommand::Password(login) => Some(&login.token),
            LoginCommand::Machine(login) => Some(&login.token),
            LoginCommand::Certificate(login) => Some(&login.token),
            LoginCommand::Jwt(login) => Some(&login.token),
            LoginCommand::Directory(login) => Some(&login.person.token),
            LoginCommand::Pipeline(run) => Some(&run.token),
            LoginCommand::Provider(provider) => provider.login.token(),
            LoginCommand::Unwrap { .. }
            | LoginCommand::LookupWrapped { .. }
            | LoginCommand::Invitation { .. }
            | LoginCommand::Flawed { .. }
            | LoginCommand::JwtRefused { .. }
            | LoginCommand::DirectoryRefused { .. }
            | LoginCommand::SshPassword { .. } => None,
        }
    }

    pub(crate) fn auth_method(&self) -> Login {
        match self {
            LoginCommand::Password(_) => Login::Password,
            LoginCommand::Machine(_) => Login::Machine,
            LoginCommand::Certificate(_) => Login::Certificate,
            LoginCommand::Jwt(_)
            | LoginCommand::JwtRefused { .. }
            | LoginCommand::Directory(_)
            | LoginCommand::DirectoryRefused { .. }
            | LoginCommand::Provider(_)
            | LoginCommand::Pipeline(_) => Login::Jwt,
            LoginCommand::Unwrap { .. }
            | LoginCommand::LookupWrapped { .. }
            | LoginCommand::Invitation { .. }
            | LoginCommand::Flawed { .. }
            | LoginCommand::SshPassword { .. } => Login::Token,
        }
    }
}
