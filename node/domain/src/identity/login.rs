//! What can be asked without a token, and what a node has verified of it.

use super::{Acceptance, BeginRun, CertificateLogin, LoginFailure, ProviderLogin, pipeline_path};
use crate::ids::{ClockTime, EnvironmentName, IdentityName, TokenHash};
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::token::Login;
use serde::{Deserialize, Serialize};

/// What is asked without a token: to log in, to unwrap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum LoginCommand {
    Password(PasswordLogin),
    Machine(MachineLogin),
    Certificate(CertificateLogin),
    Jwt(JwtLogin),
    /// Hands over what the wrapping token with this hash wraps, once.
    Unwrap {
        hash: TokenHash,
    },
    /// What is wrapped, without handing it over.
    LookupWrapped {
        hash: TokenHash,
    },
    /// What a door could not make sense of.
    Flawed {
        operation: Operation,
        subject: String,
        rejection: Rejection,
    },
    /// A signed token that the door found wrong, against this version of the issuer: who shows it is not told why.
    JwtRefused {
        issuer: IdentityName,
        version: u64,
        cause: LoginFailure,
    },
    /// A host asks for whom a password counts that somebody has typed there. Its role stands in this folder, which is empty or ends in `/`.
    SshPassword {
        environment: EnvironmentName,
        folder: String,
        hash: TokenHash,
    },
    /// Somebody whose password a directory (LDAP) has taken.
    Directory(Box<LdapLogin>),
    /// A CI job asks for a run of a pipeline.
    Pipeline(Box<BeginRun>),
    /// An LDAP login of the account `name` that the directory did not confirm. Sent from feature level 10 on.
    DirectoryRefused {
        issuer: IdentityName,
        version: u64,
        cause: LoginFailure,
        name: String,
    },
    /// Accepts an invitation, or without `acceptance` only checks it. It needs `RECOVERY_LEVEL`.
    Invitation {
        hash: TokenHash,
        acceptance: Option<Box<Acceptance>>,
    },
    /// One of the JWT or LDAP logins above, with what the identity provider reported.
    Provider(Box<ProviderLogin>),
}

/// What the door verified. It holds no password and no code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordLogin {
    /// Who says to log in.
    pub user: IdentityName,
    /// The version of the user's credential that the door verified against; 0 where it knows no such user.
    pub credential: u64,
    /// Whether the password is right.
    pub password_fits: bool,
    /// What was shown besides.
    pub factor: SecondFactor,
    /// Keyed hash of the token's text that the door drew.
    pub token: TokenHash,
}

/// What was shown besides a password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecondFactor {
    /// Nothing.
    None,
    /// A code, and the steps around now that it fits: none for a wrong one. Which of them counts the leader says.
    Code(Vec<u64>),
    /// The keyed hash of what may be a recovery code.
    Recovery([u8; 32]),
}

/// What a machine shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineLogin {
    /// Who it says it is.
    pub role_id: [u8; 16],
    /// Keyed hash of the secret id's text.
    pub secret: TokenHash,
    /// Keyed hash of the token's text that the door drew.
    pub token: TokenHash,
}

/// What the door verified: signature, times, issuer, audience and bound claims, all against one version of the issuer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JwtLogin {
    /// Whose token.
    pub issuer: IdentityName,
    /// The version of the issuer that it was verified against.
    pub version: u64,
    /// Its `sub`.
    pub subject: String,
    /// Its `jti`, or empty.
    pub id: String,
    /// Its `exp`.
    pub expires: ClockTime,
    /// Keyed hash of the token's text that the door drew.
    pub token: TokenHash,
}

/// What a directory (LDAP) has said of somebody whose password it took.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LdapLogin {
    /// The login by the role that all people of the directory have.
    pub person: JwtLogin,
    /// Groups that he is in.
    pub groups: Vec<String>,
    /// Roles that may be about him or about his groups. Those that are not, or do not exist, give nothing.
    pub roles: Vec<IdentityName>,
    /// How many requests the token is good for; 0 for any number.
    pub uses: u32,
    /// Whether the token is made without Vault's policy `default`.
    pub is_bare: bool,
}

impl LoginCommand {
    /// Operation, environment and subject, for the record of a request that is not done.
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

    /// Hash of the token that the door drew for a login.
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
