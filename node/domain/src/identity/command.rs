//! Commands for tokens, users, machines, certificate roles, issuers, response wrapping and cubbyholes.

use super::{Grants, Invite, Invitee, Issuer, NameGlob, PasswordHash, SecretIdOptions, VaultTokenSpec, Wrapped};
use crate::ids::{Accessor, EnvironmentName, IdentityName, SecretId, SecretPath, TokenHash};
use crate::operation::Operation;
use crate::token::TokenSpec;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A command from an authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum IdentityCommand {
    /// Renews a token from now, by the requested increment or its default period. Without an accessor, it renews the caller's
    /// token.
    RenewToken {
        accessor: Option<Accessor>,
        increment_ms: u64,
    },
    LookupToken {
        accessor: Accessor,
    },
    CreateUser(UserSpec),
    ListUsers,
    ReadUser {
        name: IdentityName,
    },
    DisableUser {
        name: IdentityName,
    },
    EnableUser {
        name: IdentityName,
    },
    DeleteUser {
        name: IdentityName,
    },
    UnlockUser {
        name: IdentityName,
    },
    SetPassword(PasswordChange),
    EnrolTotp(TotpSpec),
    /// `steps` are the time steps at which the receiving node found the code valid for the TOTP secret with this digest.
    ConfirmTotp {
        name: IdentityName,
        digest: [u8; 32],
        steps: Vec<u64>,
    },
    RemoveTotp {
        name: IdentityName,
    },
    CreateMachine {
        name: IdentityName,
        role_id: [u8; 16],
        grants: Grants,
        secret_ttl_ms: u64,
        secret_uses: u32,
    },
    ListMachines,
    DeleteMachine {
        name: IdentityName,
    },
    /// The receiving node generated the secret id. A `ttl_ms` or `uses` of 0 selects the machine's default.
    IssueSecretId {
        machine: IdentityName,
        hash: TokenHash,
        ttl_ms: u64,
        uses: u32,
    },
    ListSecretIds {
        machine: IdentityName,
    },
    RevokeSecretId {
        machine: IdentityName,
        accessor: Accessor,
    },
    /// Wraps a response. The receiving node generated the wrapping token and encrypted the payload.
    Wrap(WrapSpec),
    PutCertRole {
        name: IdentityName,
        names: Vec<NameGlob>,
        common_names: Vec<String>,
        grants: Grants,
    },
    ListCertRoles,
    DeleteCertRole {
        name: IdentityName,
    },
    PutIssuer(Box<Issuer>),
    ListIssuers,
    DeleteIssuer {
        name: IdentityName,
    },
    /// Replaces a user's grants, and revokes the user's tokens.
    SetUserGrants {
        name: IdentityName,
        grants: Grants,
    },
    /// Replaces a machine's grants, and revokes its tokens. Its secret ids stay valid.
    SetMachineGrants {
        name: IdentityName,
        grants: Grants,
    },
    /// Like [`Wrap`](IdentityCommand::Wrap), for caller-supplied data. It is a separate request, and so a separate use of the
    /// token.
    WrapGiven(WrapSpec),
    /// Like [`IssueSecretId`](IdentityCommand::IssueSecretId), with networks and metadata.
    IssueSecretIdWith(Box<SecretIdSpec>),
    /// An operation on the calling token's cubbyhole.
    Cubbyhole(CubbyholeCommand),
    /// Creates a token with Vault-specific attributes.
    CreateToken(Box<VaultTokenSpec>),
    /// Revokes a token, but not its child tokens.
    RevokeAlone {
        accessor: Accessor,
    },
    /// Changes what future logins get. As in Vault, the tokens of earlier logins stay valid.
    UpdateRole(Box<RoleUpdate>),
    /// Revokes a wrapping token, together with what it wraps.
    RevokeWrapped {
        accessor: Accessor,
    },
    /// As [`PutIssuer`](IdentityCommand::PutIssuer), with the claim that lists a user's groups.
    PutIssuerWithGroups {
        issuer: Box<Issuer>,
        groups_claim: String,
    },
    /// A renewal by Vault's rules: a periodic token gets its period, and any other the whole increment.
    ExtendToken {
        accessor: Option<Accessor>,
        increment_ms: u64,
    },
    /// Creates or resets a user, who then chooses a password.
    Invite(Box<Invite>),
    /// Sets whether a user's logins need a second factor.
    RequireTotp {
        name: IdentityName,
        required: bool,
    },
    /// Creates a read-only, names-only or use-only token.
    CreateScopedToken {
        spec: Box<TokenSpec>,
        /// An encoded [`TokenScope`](crate::policy::TokenScope).
        scope: String,
    },
    /// Like [`SetPassword`](IdentityCommand::SetPassword), for a caller who gave the current password.
    ChangePassword {
        name: IdentityName,
        password: PasswordHash,
        /// The credential version against which the receiving node verified the current password.
        credential: u64,
        is_match: bool,
    },
}

/// New settings of a user, machine, certificate role or issuer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum RoleUpdate {
    User { name: IdentityName, grants: Grants },
    Machine { name: IdentityName, grants: Grants },
    CertRole { name: IdentityName, names: Vec<NameGlob>, common_names: Vec<String>, grants: Grants },
    Issuer(Issuer),
    IssuerWithGroups { issuer: Issuer, groups_claim: String },
}

impl RoleUpdate {
    /// The same change as a command that revokes the tokens of earlier logins.
    #[must_use]
    pub fn into_revoking_command(self) -> IdentityCommand {
        match self {
            RoleUpdate::User { name, grants } => IdentityCommand::SetUserGrants { name, grants },
            RoleUpdate::Machine { name, grants } => IdentityCommand::SetMachineGrants { name, grants },
            RoleUpdate::CertRole { name, names, common_names, grants } => {
                IdentityCommand::PutCertRole { name, names, common_names, grants }
            }
            RoleUpdate::Issuer(issuer) => IdentityCommand::PutIssuer(Box::new(issuer)),
            RoleUpdate::IssuerWithGroups { issuer, groups_claim } => {
                IdentityCommand::PutIssuerWithGroups { issuer: Box::new(issuer), groups_claim }
            }
        }
    }

    /// The operation, and the name of what is changed.
    #[must_use]
    pub fn describe(&self) -> (Operation, String) {
        match self {
            RoleUpdate::User { name, .. } => (Operation::UserGrant, name.to_string()),
            RoleUpdate::Machine { name, .. } => (Operation::MachineGrant, name.to_string()),
            RoleUpdate::CertRole { name, .. } => (Operation::CertRolePut, name.to_string()),
            RoleUpdate::Issuer(issuer) | RoleUpdate::IssuerWithGroups { issuer, .. } => {
                (Operation::IssuerPut, issuer.name.to_string())
            }
        }
    }
}

/// The parameters of a new secret id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretIdSpec {
    /// The machine that it belongs to.
    pub machine: IdentityName,
    /// Its lifetime; 0 for the machine's default.
    pub ttl_ms: u64,
    /// The number of logins that it allows; 0 for the machine's default.
    pub uses: u32,
    /// Its hash, networks and metadata.
    pub terms: SecretIdOptions,
}

/// An operation on the calling token's cubbyhole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CubbyholeCommand {
    /// The receiving node has encrypted `payload`.
    Write {
        path: SecretPath,
        payload: Bytes,
    },
    Read {
        path: SecretPath,
    },
    List {
        prefix: String,
    },
    Delete {
        path: SecretPath,
    },
}

/// The parameters of a new user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserSpec {
    /// The name.
    pub name: IdentityName,
    /// The password, hashed by the receiving node.
    pub password: PasswordHash,
    /// The policies and limits of its login tokens.
    pub grants: Grants,
    /// Whether a login without a second factor is refused.
    pub requires_totp: bool,
}

/// A new password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordChange {
    /// The user.
    pub name: IdentityName,
    /// The new password, hashed by the receiving node.
    pub password: PasswordHash,
    /// The credential version against which the old password was verified; `None` if it was not given.
    pub proven: Option<u64>,
}

/// The parameters of a TOTP enrolment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TotpSpec {
    /// The user.
    pub name: IdentityName,
    /// The TOTP secret, generated and encrypted by the receiving node.
    pub sealed: Bytes,
    /// Keyed hashes of the recovery codes.
    pub recovery: Vec<[u8; 32]>,
}

/// The parameters of a new wrapping token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrapSpec {
    /// Keyed hash of the wrapping token's text.
    pub hash: TokenHash,
    /// The encrypted contents.
    pub payload: Bytes,
    /// A description of the contents.
    pub about: String,
    /// The lifetime of the wrapping token.
    pub ttl_ms: u64,
    /// The environment, secret and version that the contents come from, if any.
    pub of: Option<(EnvironmentName, SecretId, u64)>,
}

/// A command that the cluster issues itself, without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentitySystemCommand {}

/// The data that a successful command returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentityReply {
    /// The wrapped payload, still encrypted. The receiving node decrypts it.
    Unwrapped(Box<Wrapped>),
}

impl IdentityCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        use IdentityCommand as C;
        let (operation, subject) = match self {
            C::RenewToken { accessor, .. } | C::ExtendToken { accessor, .. } => {
                (Operation::TokenRenew, accessor.map_or_else(String::new, |accessor| accessor.to_string()))
            }
            C::LookupToken { accessor } => (Operation::TokenLookup, accessor.to_string()),
            C::CreateUser(spec) => (Operation::UserCreate, spec.name.to_string()),
            C::Invite(invite) => match invite.invitee {
                Invitee::New { .. } => (Operation::UserCreate, invite.name.to_string()),
                Invitee::Existing { .. } => (Operation::UserPassword, invite.name.to_string()),
            },
            C::ListUsers => (Operation::UserList, String::new()),
            C::ReadUser { name } => (Operation::UserRead, name.to_string()),
            C::DisableUser { name } => (Operation::UserDisable, name.to_string()),
            C::EnableUser { name } => (Operation::UserEnable, name.to_string()),
            C::DeleteUser { name } => (Operation::UserDelete, name.to_string()),
            C::UnlockUser { name } => (Operation::UserUnlock, name.to_string()),
            C::SetPassword(change) => (Operation::UserPassword, change.name.to_string()),
            C::ChangePassword { name, .. } => (Operation::UserPassword, name.to_string()),
            C::EnrolTotp(spec) => (Operation::UserTotpEnrol, spec.name.to_string()),
            C::ConfirmTotp { name, .. } => (Operation::UserTotpConfirm, name.to_string()),
            C::RemoveTotp { name } => (Operation::UserTotpRemove, name.to_string()),
            C::RequireTotp { name, .. } => (Operation::UserRequireTotp, name.to_string()),
            C::CreateMachine { name, .. } => (Operation::MachineCreate, name.to_string()),
            C::ListMachines => (Operation::MachineList, String::new()),
            C::DeleteMachine { name } => (Operation::MachineDelete, name.to_string()),
            C::IssueSecretId { machine, .. } => (Operation::MachineSecretId, machine.to_string()),
            C::ListSecretIds { machine } => (Operation::MachineSecretIds, machine.to_string()),
            C::RevokeSecretId { machine, .. } => (Operation::MachineRevokeSecretId, machine.to_string()),
            C::Wrap(spec) | C::WrapGiven(spec) => (Operation::Wrap, spec.about.clone()),
            C::PutCertRole { name, .. } => (Operation::CertRolePut, name.to_string()),
            C::ListCertRoles => (Operation::CertRoleList, String::new()),
            C::DeleteCertRole { name } => (Operation::CertRoleDelete, name.to_string()),
            C::PutIssuer(issuer) | C::PutIssuerWithGroups { issuer, .. } => (Operation::IssuerPut, issuer.name.to_string()),
            C::ListIssuers => (Operation::IssuerList, String::new()),
            C::DeleteIssuer { name } => (Operation::IssuerDelete, name.to_string()),
            C::SetUserGrants { name, .. } => (Operation::UserGrant, name.to_string()),
            C::SetMachineGrants { name, .. } => (Operation::MachineGrant, name.to_string()),
            C::IssueSecretIdWith(spec) => (Operation::MachineSecretId, spec.machine.to_string()),
            C::CreateToken(request) => (Operation::TokenCreate, request.spec.principal.to_string()),
            C::CreateScopedToken { spec, .. } => (Operation::TokenCreate, spec.principal.to_string()),
            C::RevokeAlone { accessor } | C::RevokeWrapped { accessor } => (Operation::TokenRevoke, accessor.to_string()),
            C::UpdateRole(update) => update.describe(),
            C::Cubbyhole(spec) => match spec {
                CubbyholeCommand::Write { path, .. } => (Operation::CubbyholeWrite, path.to_string()),
                CubbyholeCommand::Read { path } => (Operation::CubbyholeRead, path.to_string()),
                CubbyholeCommand::List { prefix } => (Operation::CubbyholeList, prefix.clone()),
                CubbyholeCommand::Delete { path } => (Operation::CubbyholeDelete, path.to_string()),
            },
        };
        (operation, String::new(), subject)
    }
}

impl IdentitySystemCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        match *self {}
    }
}
