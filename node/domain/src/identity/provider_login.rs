//! What an identity provider stated at a login. It travels with the login, so that one decision admits the user and ties them to their entity.

use super::LoginCommand;
use serde::{Deserialize, Serialize};

/// A JWT, OIDC or LDAP login, with what the node learned from the provider. It needs `PEOPLE_LEVEL`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderLogin {
    /// The login itself.
    pub login: LoginCommand,
    /// What goes with it.
    pub report: ProviderReport,
}

/// New kinds are added at the end.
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
    /// Who they are.
    pub attributes: Attributes,
    /// Their name at the auth mount: the user claim, or the name in the directory.
    pub alias_name: Option<String>,
    /// Whether an alias that differs from that name only in case is theirs.
    pub ignores_case: bool,
    /// Groups that an LDAP mount lists for them, besides those of the directory.
    pub local_groups: Vec<String>,
    /// Random ids for a new entity and its alias.
    pub ids: [[u8; 16]; 2],
}

/// A user as their provider describes them. Texts that it did not state are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    /// What an LDAP directory identifies the entry by, whatever it is named: its `entryUUID` or `objectGUID`.
    pub entry_id: String,
    /// The full name.
    pub name: String,
    /// The account name.
    pub username: String,
    /// The email address.
    pub email: String,
    /// Whether the provider has verified that address; `None` if it does not say.
    pub email_verified: Option<bool>,
    /// `None` if they are unknown.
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
