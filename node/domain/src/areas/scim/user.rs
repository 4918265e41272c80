//! A user as the provider describes them, and how they are matched with a login.

use crate::areas::entities::EntityId;
use crate::ids::{PrincipalName, Stamp};
use serde::{Deserialize, Serialize};

/// The random id of a user. It is never taken from the provider's input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ScimId(pub [u8; 16]);

/// A stored user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScimUser {
    /// The path of the auth mount.
    pub mount: String,
    /// The id that the provider was given.
    pub id: ScimId,
    /// What the provider has sent.
    pub attributes: UserAttributes,
    /// Earlier names, addresses and external ids, oldest first. A login keeps its old address until its next use,
    /// and Entra ID renames the users that it deletes.
    pub former_names: Vec<String>,
    /// When it was created.
    pub created: Stamp,
    /// When it was last written.
    pub modified: Stamp,
    /// The provider no longer sees a deleted user. It is kept to refuse their first login.
    pub is_deleted: bool,
    /// Set from a deactivation until `active` is set to true.
    pub deactivation: Option<Deactivation>,
}

/// The effect of a deactivation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deactivation {
    /// When the provider reported it.
    pub at: Stamp,
    /// The logins of the person. Empty if they have none.
    pub logins: Vec<PrincipalName>,
    /// The entities that it disabled, each with its resulting version. A reactivation enables only those, and only at that version.
    pub entities: Vec<(EntityId, u64)>,
}

/// The attributes of RFC 7643 that are stored. An empty text is unassigned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct UserAttributes {
    pub user_name: String,
    pub external_id: String,
    pub display_name: String,
    pub given_name: String,
    pub family_name: String,
    pub formatted_name: String,
    pub emails: Vec<Email>,
    pub active: Option<bool>,
}

/// One of a user's email addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Email {
    /// The address.
    pub value: String,
    /// Its `type`, such as `work`.
    pub kind: String,
    /// Whether it is the preferred one.
    pub primary: Option<bool>,
}

/// An attribute whose value is one text. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TextField {
    UserName,
    ExternalId,
    DisplayName,
    GivenName,
    FamilyName,
    FormattedName,
}

/// A change of one attribute. An empty text removes it. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum AttributeChange {
    Text(TextField, String),
    Active(Option<bool>),
    ReplaceEmails(Vec<Email>),
    AddEmails(Vec<Email>),
    EmailOfKind { kind: String, value: String },
    PrimaryOfKind { kind: String, primary: Option<bool> },
}

/// The names of a login by which a user can mean it. Those that it lacks are empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoginKeys<'a> {
    /// The subject at the provider.
    pub subject: &'a str,
    /// The name of its alias, which comes from the role's `user_claim`.
    pub account: &'a str,
    /// Its email address.
    pub email: &'a str,
}

/// The attribute by which a user matches a login, from the most to the least reliable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum MatchKind {
    ExternalId,
    /// A former name is the login's subject or alias name, and no active user has it now. That depends on the other users, so
    /// [`ScimUser::match_kind`] never returns it.
    FormerId,
    UserName,
    Email,
    FormerName,
}

impl MatchKind {
    /// Whether the user still has the attribute, and the login is not known to be a former holder's.
    pub(crate) fn is_present(self) -> bool {
        !matches!(self, MatchKind::FormerId | MatchKind::FormerName)
    }
}

impl AttributeChange {
    /// The last value that these changes assign to `active`.
    #[must_use]
    pub fn last_active(changes: &[AttributeChange]) -> Option<bool> {
        changes.iter().rev().find_map(|change| if let AttributeChange::Active(active) = change { *active } else { None })
    }
}

impl UserAttributes {
    /// Applies a change without validating the result.
    pub fn apply(&mut self, change: &AttributeChange) {
        match change {
            AttributeChange::Text(field, text) => self.text_mut(*field).clone_from(text),
            AttributeChange::Active(active) => self.active = *active,
            AttributeChange::ReplaceEmails(emails) => self.emails.clone_from(emails),
            AttributeChange::AddEmails(emails) => {
                let has_primary = emails.iter().any(|email| email.primary == Some(true));
                self.emails.retain(|old| emails.iter().all(|new| (&new.value, &new.kind) != (&old.value, &old.kind)));
                for old in self.emails.iter_mut().filter(|old| has_primary && old.primary == Some(true)) {
                    old.primary = Some(false);
                }
                self.emails.extend_from_slice(emails);
            }
            AttributeChange::EmailOfKind { kind, value } => self.email_mut(kind).value.clone_from(value),
            AttributeChange::PrimaryOfKind { kind, primary } => self.email_mut(kind).primary = *primary,
        }
    }

    /// All stored texts.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        let names = [&self.display_name, &self.given_name, &self.family_name, &self.formatted_name];
        self.keys().chain(names).chain(self.emails.iter().map(|email| &email.kind))
    }

    /// The texts that identify the user.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &String> {
        let emails = self.emails.iter().map(|email| &email.value);
        [&self.external_id, &self.user_name].into_iter().chain(emails).filter(|key| !key.is_empty())
    }

    fn text_mut(&mut self, field: TextField) -> &mut String {
        match field {
            TextField::UserName => &mut self.user_name,
            TextField::ExternalId => &mut self.external_id,
            TextField::DisplayName => &mut self.display_name,
            TextField::GivenName => &mut self.given_name,
            TextField::FamilyName => &mut self.family_name,
            TextField::FormattedName => &mut self.formatted_name,
        }
    }

    fn email_mut(&mut self, kind: &str) -> &mut Email {
        let index = self.emails.iter().position(|email| email.kind.eq_ignore_ascii_case(kind)).unwrap_or(self.emails.len());
        if index == self.emails.len() {
            self.emails.push(Email { kind: kind.to_owned(), ..Email::default() });
        }
        &mut self.emails[index]
    }
}

impl ScimUser {
    /// The present and former texts that identify the user, in lower case.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> {
        self.attributes.keys().chain(&self.former_names).map(|name| name.to_lowercase())
    }

    /// The most reliable attribute that names this login, if any does. Only a subject is case-sensitive.
    #[must_use]
    pub fn match_kind(&self, login: LoginKeys<'_>) -> Option<MatchKind> {
        let UserAttributes { external_id, user_name, emails, .. } = &self.attributes;
        let is_same = |one: &str, other: &str| !one.is_empty() && one.to_lowercase() == other.to_lowercase();
        let is_address = |name: &str| is_same(name, login.account) || is_same(name, login.email);
        if is_same(external_id, login.account) || (!external_id.is_empty() && external_id == login.subject) {
            Some(MatchKind::ExternalId)
        } else if is_address(user_name) {
            Some(MatchKind::UserName)
        } else if emails.iter().any(|email| is_address(&email.value)) {
            Some(MatchKind::Email)
        } else {
            self.former_names.iter().any(|name| is_address(name) || is_same(name, login.subject)).then_some(MatchKind::FormerName)
        }
    }
}
