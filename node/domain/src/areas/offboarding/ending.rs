//! How each kind of credential ends. The verdict of an offboarding is derived from these declarations.
//!
//! No match here has a wildcard. A new area or kind of row does not compile until `state/credential_rows.rs` says whether it is a
//! credential, and a new kind of item does not compile until it has an [`Ending`] and `State::items_of_kind` can find it.
//! `cluster-tests/issuing/test_leaver.py` then fails until it plays the new kind.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::ItemKind;

/// How an item stops keeping an offboarding open. Each text tells an administrator what to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The person can use it until this is done.
    Credential(&'static str),
    /// It works on their behalf, or waits for them, until this is done.
    Object(&'static str),
    /// It gives access only through their logins.
    WithLogins,
}

/// Something that a person can use or know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CredentialKind {
    /// It is an item of their inventory, or is revoked with one.
    Item(ItemKind),
    /// The value of a secret. It is tracked as an exposure.
    Secret,
}

impl ItemKind {
    /// How an item of this kind ends.
    #[must_use]
    pub fn ending(self) -> Ending {
        use Ending::{Credential, Object};
        match self {
            Self::Entity => Ending::WithLogins,
            Self::User | Self::Tokens | Self::OrphanToken | Self::Wrapping | Self::SecretId => Credential("revoke it"),
            Self::Login => Credential("revoke its entity; if it has none, first run `holdfast entity link`"),
            Self::Lease => Credential(
                "revoke its token, and Holdfast removes the database user. If that fails, repair the connection and run \
                 `holdfast lease revoke`",
            ),
            Self::ForgottenLease => Credential("drop the user in its database, and then sign it off"),
            Self::Machine => Credential("run `holdfast token revoke` for its tokens, or sign it off if they never had them"),
            Self::Certificate => Credential("run `holdfast pki revoke` for each, or sign it off if they do not have the keys"),
            Self::SshCertificate => Credential("add the serial numbers to RevokedKeys on your hosts, and then sign it off"),
            Self::Account => Credential("run `holdfast user reset`, or check who uses it and sign it off"),
            Self::ChildName => {
                Credential("revoke their tokens. If it stays, offboard that name too, or check it and sign it off")
            }
            Self::Duplicate => Credential("offboard that login too, and decide with `holdfast entity duplicates`"),
            Self::Pipeline | Self::Route | Self::Store | Self::Connection | Self::Proxy => Object("transfer or pause it"),
            Self::Schedule => Object("transfer it"),
            Self::BreakGlass => Object("write the profile again without them"),
        }
    }
}

impl Ending {
    /// What an administrator has to do. `None` if the item never keeps an offboarding open.
    #[must_use]
    pub fn remedy(self) -> Option<&'static str> {
        match self {
            Ending::Credential(remedy) | Ending::Object(remedy) => Some(remedy),
            Ending::WithLogins => None,
        }
    }
}

impl CredentialKind {
    /// Every kind of credential that a verdict covers.
    pub fn all() -> impl Iterator<Item = CredentialKind> {
        let items = ItemKind::ALL.iter().copied().filter(|kind| matches!(kind.ending(), Ending::Credential(_)));
        items.map(CredentialKind::Item).chain([CredentialKind::Secret])
    }

    /// Its name in the API.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            CredentialKind::Item(kind) => kind.word(),
            CredentialKind::Secret => "secrets",
        }
    }

    /// What an administrator has to do about it.
    #[must_use]
    pub fn remedy(self) -> &'static str {
        match self {
            CredentialKind::Item(kind) => kind.ending().remedy().unwrap_or_default(),
            CredentialKind::Secret => "rotate, replace or sign off each value that they know",
        }
    }
}
