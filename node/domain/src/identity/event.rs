//! Events for tokens, logins, auth methods, response wrapping and cubbyholes.

use super::rows::{certificate_principals, jwt_principals};
use super::{
    CertRole, CubbyholeEntry, Grants, Issuer, IssuerKeys, Machine, PasswordHash, SecretId, SecretIdOptions, TokenAttributes,
    Totp, User, WrapSource, Wrapped, machine_principal, user_principal,
};
use crate::ids::{Accessor, IdentityName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::token::{Login, Token};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// An event in the replicated log. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum IdentityEvent {
    TokenRenewed {
        accessor: Accessor,
        principal: PrincipalName,
        expires: Stamp,
    },
    /// A limited-use token was used once. It expires when `left` reaches 0.
    TokenUsed {
        accessor: Accessor,
        principal: PrincipalName,
        left: u32,
    },
    UserCreated {
        user: Box<User>,
    },
    /// Revokes the user's tokens.
    UserDisabled {
        name: IdentityName,
    },
    UserEnabled {
        name: IdentityName,
    },
    /// Revokes the user's tokens.
    UserDeleted {
        name: IdentityName,
    },
    /// Revokes the user's tokens.
    UserPasswordSet {
        name: IdentityName,
        /// `None` in a journal leaf, and where a restore revokes the password.
        password: Option<PasswordHash>,
        digest: [u8; 32],
    },
    /// The second factor stays pending until its first code is confirmed.
    TotpEnrolled {
        name: IdentityName,
        /// Empty in a journal leaf.
        sealed: Bytes,
        digest: [u8; 32],
        recovery: Vec<[u8; 32]>,
    },
    TotpConfirmed {
        name: IdentityName,
        step: u64,
    },
    TotpRemoved {
        name: IdentityName,
    },
    UserUnlocked {
        name: IdentityName,
    },
    /// Accompanies a refused login, and records the cause that the response hides.
    LoginFailed {
        login: Login,
        user: Option<IdentityName>,
        cause: LoginFailure,
    },
    UserLoggedIn {
        name: IdentityName,
        /// The time step of the TOTP code.
        step: Option<u64>,
        /// The recovery code that is used up.
        recovery: Option<[u8; 32]>,
    },
    MachineCreated {
        machine: Box<Machine>,
    },
    /// Revokes the machine's secret ids and tokens.
    MachineDeleted {
        name: IdentityName,
    },
    SecretIdIssued {
        secret: Box<SecretId>,
    },
    SecretIdRevoked {
        machine: IdentityName,
        accessor: Accessor,
    },
    /// The secret id is removed when `left` reaches 0.
    SecretIdUsed {
        machine: IdentityName,
        accessor: Accessor,
        left: Option<u32>,
    },
    /// Data other than a secret's value was wrapped.
    Wrapped {
        wrapped: Box<Wrapped>,
    },
    Unwrapped {
        accessor: Accessor,
        about: String,
    },
    /// A wrapping token was removed, together with any payload that was not unwrapped. `about` describes the contents.
    WrappedEnded {
        accessor: Accessor,
        about: String,
        was_unwrapped: bool,
    },
    CertRolePut {
        role: Box<CertRole>,
    },
    CertRoleDeleted {
        name: IdentityName,
    },
    IssuerPut {
        issuer: Box<Issuer>,
    },
    IssuerDeleted {
        name: IdentityName,
    },
    CertificateLoggedIn {
        role: IdentityName,
        /// SHA-256 of the certificate.
        fingerprint: [u8; 32],
        shown: String,
    },
    JwtLoggedIn {
        issuer: IdentityName,
        subject: String,
        /// Its `jti`, where it has one.
        id: String,
    },
    /// Revokes the user's tokens.
    UserGrantsSet {
        name: IdentityName,
        before: Box<Grants>,
        after: Box<Grants>,
    },
    /// Revokes the machine's tokens. Its secret ids stay valid.
    MachineGrantsSet {
        name: IdentityName,
        before: Box<Grants>,
        after: Box<Grants>,
    },
    /// A secret's value, or other data from an environment, was wrapped. `of` is its source.
    SecretWrapped {
        wrapped: Box<Wrapped>,
        of: WrapSource,
    },
    /// Like `SecretIdIssued`, with networks and metadata in `terms`.
    SecretIdIssuedWith {
        secret: Box<SecretId>,
        terms: SecretIdOptions,
    },
    CubbyholeWritten {
        kept: Box<CubbyholeEntry>,
    },
    CubbyholeDeleted {
        token: Accessor,
        path: SecretPath,
    },
    /// Like `TokenCreated`, with Vault-specific attributes in `note`.
    TokenCreatedWith {
        token: Box<Token>,
        note: Box<TokenAttributes>,
    },
    /// A token was revoked, but not its child tokens.
    TokenRevokedAlone {
        accessor: Accessor,
        principal: PrincipalName,
    },
    /// As `UserGrantsSet`, but no token is revoked.
    UserGrantsUpdated {
        name: IdentityName,
        before: Box<Grants>,
        after: Box<Grants>,
    },
    /// As `MachineGrantsSet`, but no token is revoked.
    MachineGrantsUpdated {
        name: IdentityName,
        before: Box<Grants>,
        after: Box<Grants>,
    },
    /// As `CertRolePut` for a role that exists, but no token is revoked.
    CertRoleUpdated {
        role: Box<CertRole>,
    },
    /// As `IssuerPut` for an issuer that keeps its URL and keys, but no token is revoked.
    IssuerUpdated {
        issuer: Box<Issuer>,
    },
    /// Follows `IssuerPut` or `IssuerUpdated`, which remove the previous claim.
    GroupsClaimSet {
        claim: super::GroupsClaim,
    },
    /// Sets whether a user needs a second factor, from their next login on. No token is revoked, so that the user can still
    /// enrol.
    TotpRequirementSet {
        name: IdentityName,
        required: bool,
    },
}

/// Why a login failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LoginFailure {
    /// The name, role id or certificate is unknown.
    Unknown,
    /// The user is locked after too many failures.
    Locked,
    /// The user is disabled.
    Disabled,
    /// The password or secret id is wrong or no longer valid.
    Secret,
    /// The code is wrong, too early, too late, or was used before.
    Code,
    /// A second factor is required, but none is enrolled or none was presented.
    NoCode,
    /// The client address is not allowed.
    Address,
    /// The credential has no acceptable signature by a key of its issuer.
    Signature,
    /// The issuer, audience, subject or a bound claim does not match.
    Claims,
    /// The credential has expired or is not yet valid.
    Time,
    /// The issuer's keys are missing or cannot be fetched.
    Keys,
}

impl LoginFailure {
    /// Whether this failure counts towards a user lockout.
    #[must_use]
    pub fn affects_lockout(self) -> bool {
        matches!(self, LoginFailure::Secret | LoginFailure::Code)
    }

    /// The name recorded in the journal.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            LoginFailure::Unknown => "unknown",
            LoginFailure::Locked => "locked",
            LoginFailure::Disabled => "disabled",
            LoginFailure::Secret => "secret",
            LoginFailure::Code => "code",
            LoginFailure::NoCode => "no-code",
            LoginFailure::Address => "address",
            LoginFailure::Signature => "signature",
            LoginFailure::Claims => "claims",
            LoginFailure::Time => "time",
            LoginFailure::Keys => "keys",
        }
    }
}

impl IdentityEvent {
    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        use IdentityEvent as E;
        match self {
            E::TokenRenewed { .. } => Operation::TokenRenew,
            E::TokenUsed { .. } => Operation::TokenUse,
            E::UserCreated { .. } => Operation::UserCreate,
            E::UserDisabled { .. } => Operation::UserDisable,
            E::UserEnabled { .. } => Operation::UserEnable,
            E::UserDeleted { .. } => Operation::UserDelete,
            E::UserPasswordSet { .. } => Operation::UserPassword,
            E::TotpEnrolled { .. } => Operation::UserTotpEnrol,
            E::TotpConfirmed { .. } => Operation::UserTotpConfirm,
            E::TotpRemoved { .. } => Operation::UserTotpRemove,
            E::TotpRequirementSet { .. } => Operation::UserRequireTotp,
            E::UserUnlocked { .. } => Operation::UserUnlock,
            E::LoginFailed { .. } => Operation::LoginFailed,
            E::UserLoggedIn { .. } => Operation::LoginPassword,
            E::MachineCreated { .. } => Operation::MachineCreate,
            E::MachineDeleted { .. } => Operation::MachineDelete,
            E::SecretIdIssued { .. } | E::SecretIdIssuedWith { .. } => Operation::MachineSecretId,
            E::SecretIdRevoked { .. } => Operation::MachineRevokeSecretId,
            E::SecretIdUsed { .. } => Operation::LoginMachine,
            E::Wrapped { .. } | E::SecretWrapped { .. } => Operation::Wrap,
            E::Unwrapped { .. } => Operation::Unwrap,
            E::WrappedEnded { .. } => Operation::WrapEnd,
            E::CertRolePut { .. } | E::CertRoleUpdated { .. } => Operation::CertRolePut,
            E::CertRoleDeleted { .. } => Operation::CertRoleDelete,
            E::IssuerPut { .. } | E::IssuerUpdated { .. } | E::GroupsClaimSet { .. } => Operation::IssuerPut,
            E::IssuerDeleted { .. } => Operation::IssuerDelete,
            E::CertificateLoggedIn { .. } => Operation::LoginCertificate,
            E::JwtLoggedIn { .. } => Operation::LoginJwt,
            E::UserGrantsSet { .. } | E::UserGrantsUpdated { .. } => Operation::UserGrant,
            E::MachineGrantsSet { .. } | E::MachineGrantsUpdated { .. } => Operation::MachineGrant,
            E::CubbyholeWritten { .. } => Operation::CubbyholeWrite,
            E::CubbyholeDeleted { .. } => Operation::CubbyholeDelete,
            E::TokenCreatedWith { .. } => Operation::TokenCreate,
            E::TokenRevokedAlone { .. } => Operation::TokenRevoke,
        }
    }

    /// Whether the event changes the state, apart from advancing the revision.
    #[must_use]
    pub fn is_change(&self) -> bool {
        match self {
            IdentityEvent::CertificateLoggedIn { .. } | IdentityEvent::JwtLoggedIn { .. } => false,
            IdentityEvent::LoginFailed { user, cause, .. } => user.is_some() && cause.affects_lockout(),
            _ => true,
        }
    }

    /// The principal that loses its login tokens through this event. A name that ends in `/` covers all principals with that
    /// prefix.
    #[must_use]
    pub fn revoked_principal(&self) -> Option<PrincipalName> {
        match self {
            IdentityEvent::UserDisabled { name }
            | IdentityEvent::UserDeleted { name }
            | IdentityEvent::UserPasswordSet { name, .. }
            | IdentityEvent::UserGrantsSet { name, .. } => Some(user_principal(name)),
            IdentityEvent::MachineDeleted { name } | IdentityEvent::MachineGrantsSet { name, .. } => {
                Some(machine_principal(name))
            }
            IdentityEvent::CertRoleDeleted { name } => certificate_principals(name),
            IdentityEvent::IssuerDeleted { name } => jwt_principals(name),
            _ => None,
        }
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            IdentityEvent::UserCreated { user } => user.grants.size_hint(),
            IdentityEvent::TotpEnrolled { sealed, recovery, .. } => sealed.len() + recovery.len() * 32,
            IdentityEvent::MachineCreated { machine } => machine.grants.size_hint(),
            IdentityEvent::Wrapped { wrapped } | IdentityEvent::SecretWrapped { wrapped, .. } => {
                wrapped.payload.len() + wrapped.about.len()
            }
            IdentityEvent::CertRolePut { role } | IdentityEvent::CertRoleUpdated { role } => {
                (role.names.len() + role.common_names.len()) * (limits::CERTIFICATE_NAME_BYTES_MAX + 2) + role.grants.size_hint()
            }
            IdentityEvent::IssuerPut { issuer } | IdentityEvent::IssuerUpdated { issuer } => {
                let keys = match &issuer.keys {
                    IssuerKeys::Inline(keys) => keys.len(),
                    IssuerKeys::Url(url) => url.len(),
                };
                let claims: usize = issuer.bound_claims.iter().map(|(name, value)| name.len() + value.len() + 4).sum();
                keys + claims + issuer.url.len() + issuer.audience.len() + issuer.grants.size_hint()
            }
            IdentityEvent::UserGrantsSet { before, after, .. }
            | IdentityEvent::MachineGrantsSet { before, after, .. }
            | IdentityEvent::UserGrantsUpdated { before, after, .. }
            | IdentityEvent::MachineGrantsUpdated { before, after, .. } => before.size_hint() + after.size_hint(),
            IdentityEvent::SecretIdIssuedWith { terms: options, .. } => {
                let metadata: usize = options.metadata.iter().map(|(name, value)| name.len() + value.len() + 8).sum();
                metadata + options.networks.len() * 20
            }
            IdentityEvent::GroupsClaimSet { claim } => claim.claim.len(),
            IdentityEvent::CubbyholeWritten { kept: entry } => entry.payload.len() + entry.path.as_str().len(),
            IdentityEvent::TokenCreatedWith { token, note: attributes } => token.varying_bytes() + attributes.varying_bytes(),
            _ => 0,
        }
    }

    /// The event without its password hashes and encrypted payloads, for the journal leaf. `None` if there is nothing to remove.
    #[must_use]
    pub fn without_payload(&self) -> Option<IdentityEvent> {
        match self {
            IdentityEvent::UserCreated { user } if user.password.is_some() => {
                let strip = |totp: &Totp| Totp { sealed: Bytes::new(), ..totp.clone() };
                let totp = user.totp.as_ref().map(strip);
                let totp_pending = user.totp_pending.as_ref().map(strip);
                Some(IdentityEvent::UserCreated {
                    user: Box::new(User { password: None, totp, totp_pending, ..User::clone(user) }),
                })
            }
            IdentityEvent::UserPasswordSet { name, password: Some(_), digest } => {
                Some(IdentityEvent::UserPasswordSet { name: name.clone(), password: None, digest: *digest })
            }
            IdentityEvent::TotpEnrolled { name, sealed, digest, recovery } if !sealed.is_empty() => {
                let name = name.clone();
                let recovery = recovery.clone();
                Some(IdentityEvent::TotpEnrolled { name, sealed: Bytes::new(), digest: *digest, recovery })
            }
            IdentityEvent::Wrapped { wrapped } if !wrapped.payload.is_empty() => {
                let wrapped = Wrapped { payload: Bytes::new(), ..Wrapped::clone(wrapped) };
                Some(IdentityEvent::Wrapped { wrapped: Box::new(wrapped) })
            }
            IdentityEvent::SecretWrapped { wrapped, of: source } if !wrapped.payload.is_empty() => {
                let wrapped = Wrapped { payload: Bytes::new(), ..Wrapped::clone(wrapped) };
                Some(IdentityEvent::SecretWrapped { wrapped: Box::new(wrapped), of: source.clone() })
            }
            IdentityEvent::CubbyholeWritten { kept: entry } if !entry.payload.is_empty() => {
                let entry = CubbyholeEntry { payload: Bytes::new(), ..CubbyholeEntry::clone(entry) };
                Some(IdentityEvent::CubbyholeWritten { kept: Box::new(entry) })
            }
            _ => None,
        }
    }

    /// The environment, subject, secret and version for the audit record.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        use IdentityEvent as E;
        AuditTarget::system(match self {
            E::TokenRenewed { principal, .. } | E::TokenUsed { principal, .. } | E::TokenRevokedAlone { principal, .. } => {
                principal.as_str()
            }
            E::TokenCreatedWith { token, .. } => token.principal.as_str(),
            E::UserCreated { user } => user.name.as_str(),
            E::UserDisabled { name }
            | E::UserEnabled { name }
            | E::UserDeleted { name }
            | E::UserPasswordSet { name, .. }
            | E::TotpEnrolled { name, .. }
            | E::TotpConfirmed { name, .. }
            | E::TotpRemoved { name }
            | E::TotpRequirementSet { name, .. }
            | E::UserUnlocked { name }
            | E::UserLoggedIn { name, .. }
            | E::MachineDeleted { name }
            | E::CertRoleDeleted { name }
            | E::IssuerDeleted { name } => name.as_str(),
            E::LoginFailed { user, cause, .. } => user.as_ref().map_or(cause.word(), IdentityName::as_str),
            E::MachineCreated { machine } => machine.name.as_str(),
            E::SecretIdIssued { secret } | E::SecretIdIssuedWith { secret, .. } => secret.machine.as_str(),
            E::SecretIdRevoked { machine, .. } | E::SecretIdUsed { machine, .. } => machine.as_str(),
            E::Wrapped { wrapped } | E::SecretWrapped { wrapped, .. } => &wrapped.about,
            E::Unwrapped { about: description, .. } | E::WrappedEnded { about: description, .. } => description,
            E::CertRolePut { role } | E::CertRoleUpdated { role } => role.name.as_str(),
            E::IssuerPut { issuer } | E::IssuerUpdated { issuer } => issuer.name.as_str(),
            E::GroupsClaimSet { claim } => claim.issuer.as_str(),
            E::CertificateLoggedIn { shown: display_name, .. } => display_name,
            E::JwtLoggedIn { subject, .. } => subject,
            E::UserGrantsSet { name, .. }
            | E::MachineGrantsSet { name, .. }
            | E::UserGrantsUpdated { name, .. }
            | E::MachineGrantsUpdated { name, .. } => name.as_str(),
            E::CubbyholeWritten { kept: entry } => entry.path.as_str(),
            E::CubbyholeDeleted { path, .. } => path.as_str(),
        })
    }
}
