//! The user data that an identity provider asserted at a login. It is part of the login command, so that one decision both
//! authenticates the user and links them to their entity.

use super::LoginCommand;
use serde::{Deserialize, Serialize};

/// A JWT, OIDC or LDAP login, with what the node learned from the provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderLogin {
    /// The login itself.
    pub login: LoginCommand,
    /// The provider's assertion, or the reason for refusal.
    pub report: ProviderReport,
}

/// The outcome of a login at an identity provider. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProviderReport {
    /// The provider has authenticated the user.
    Stated(Box<ProviderAssertion>),
    /// Why the node did not accept the login, for the audit log.
    Refused(String),
}

/// What the provider stated about a user whom it has authenticated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderAssertion {
    /// The user's profile.
    pub attributes: Attributes,
    /// The user's entity alias at the auth mount: the value of the user claim, or the LDAP name.
    pub alias_name: Option<String>,
    /// Whether `alias_name` matches existing aliases case-insensitively.
    pub ignores_case: bool,
    /// Groups that the LDAP auth mount assigns to the user, in addition to those in the directory.
    pub local_groups: Vec<String>,
    /// Random ids for a new entity and its alias.
    pub ids: [[u8; 16]; 2],
}

/// A user's profile from their identity provider. Fields that it omitted are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    /// The stable id of an LDAP entry, which survives renames: its `entryUUID` or `objectGUID`.
    pub entry_id: String,
    /// The full name.
    pub name: String,
    /// The account name.
    pub username: String,
    /// The email address.
    pub email: String,
    /// Whether the provider has verified that address; `None` if it does not say.
    pub email_verified: Option<bool>,
    /// The user's groups; `None` if unknown.
    pub groups: Option<Vec<String>>,
    /// The authentication methods (`amr`).
    pub factors: Vec<String>,
    /// Whether the claims prove a second factor, by the role's `mfa_claims`.
    pub mfa: bool,
}

impl LoginCommand {
    /// The login itself, and what its provider reported.
    pub(crate) fn split(&self) -> (&LoginCommand, Option<&ProviderReport>) {
        match self {
            LoginCommand::Provider(provided) => (&provided.login, Some(&provided.report)),
            login => (login, None),
        }
    }
}
