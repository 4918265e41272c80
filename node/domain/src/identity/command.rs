//! What can be asked about identities.

use super::{Grants, Invite, Invitee, Issuer, NameGlob, PasswordHash, SecretIdOptions, VaultTokenSpec, Wrapped};
use crate::ids::{Accessor, EnvironmentName, IdentityName, SecretId, SecretPath, TokenHash};
use crate::operation::Operation;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// What a holder of a token asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum IdentityCommand {
    /// From now on, for as long as is asked or one renewal lasts; the caller's own token where none is named.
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
    /// `steps` are those that the code fits, by the door's reckoning, for the secret with this digest.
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
    /// The door drew the text; 0 for how the machine says.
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
    /// The door drew the text and sealed the contents.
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
    /// Other grants for a user; its tokens end.
    SetUserGrants {
        name: IdentityName,
        grants: Grants,
    },
    /// Other grants for a machine; its tokens end, its secret ids count on.
    SetMachineGrants {
        name: IdentityName,
        grants: Grants,
    },
    /// As [`Wrap`](IdentityCommand::Wrap), for what the caller brings: not the second half of an answer, but a use of its own.
    WrapGiven(WrapSpec),
    /// As [`IssueSecretId`](IdentityCommand::IssueSecretId), with terms of its own.
    IssueSecretIdWith(Box<SecretIdSpec>),
    /// About the cubbyhole of the token that is shown.
    Cubbyhole(CubbyholeCommand),
    /// Makes a token with a note on it.
    CreateToken(Box<VaultTokenSpec>),
    /// Ends a token, but not the tokens that it made.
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
    /// A renewal by Vault's rules: a periodic token gets its period, and any other the whole increment. It needs `CONTROLS_LEVEL`.
    ExtendToken {
        accessor: Option<Accessor>,
        increment_ms: u64,
    },
    /// Creates or resets a user, who then chooses a password. It needs `RECOVERY_LEVEL`.
    Invite(Box<Invite>),
    /// Sets whether a user's logins need a second factor. It needs `PEOPLE_LEVEL`.
    RequireTotp {
        name: IdentityName,
        required: bool,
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

/// A secret id that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretIdSpec {
    /// Whose.
    pub machine: IdentityName,
    /// How long it counts; 0 for how the machine says.
    pub ttl_ms: u64,
    /// How many logins it is good for; 0 for how the machine says.
    pub uses: u32,
    /// What it says beyond that.
    pub terms: SecretIdOptions,
}

/// What the holder of a token asks of its cubbyhole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CubbyholeCommand {
    /// The door sealed the value.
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

/// A user that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserSpec {
    /// The name.
    pub name: IdentityName,
    /// The password, hashed at the door.
    pub password: PasswordHash,
    /// What a login gives.
    pub grants: Grants,
    /// Whether a login without a second factor is refused.
    pub requires_totp: bool,
}

/// A new password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordChange {
    /// Whose.
    pub name: IdentityName,
    /// The new one, hashed at the door.
    pub password: PasswordHash,
    /// The version of the user's credential at which the door found the old password right; `None` where it was not shown or wrong.
    pub proven: Option<u64>,
}

/// A second factor that somebody asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TotpSpec {
    /// Whose.
    pub name: IdentityName,
    /// The secret that the door drew, sealed.
    pub sealed: Bytes,
    /// Keyed hashes of the recovery codes.
    pub recovery: Vec<[u8; 32]>,
}

/// Something to be wrapped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrapSpec {
    /// Keyed hash of the wrapping token's text.
    pub hash: TokenHash,
    /// The contents, sealed.
    pub payload: Bytes,
    /// What is in it.
    pub about: String,
    /// How long it waits.
    pub ttl_ms: u64,
    /// Environment, secret and version, where it is the value of a secret.
    pub of: Option<(EnvironmentName, SecretId, u64)>,
}

/// What the cluster asks of itself: the leader's managers, without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentitySystemCommand {}

/// What the caller is told beyond that it is done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdentityReply {
    /// What was wrapped, still sealed: the node that took the request opens it.
    Unwrapped(Box<Wrapped>),
}

impl IdentityCommand {
    /// Operation, environment and subject, for the record of a request that is not done.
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
    /// Operation, environment and subject, for the record of a request that is not done.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        match *self {}
    }
}
