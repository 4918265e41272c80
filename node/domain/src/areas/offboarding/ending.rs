//! How each kind of credential ends. The verdict of an offboarding is derived from these declarations.
//!
//! No match here has a wildcard. A new area or kind of row does not compile until [`credential_in`] says whether it is a
//! credential, and a new kind of item does not compile until it has an [`Ending`] and `State::items_of_kind` can find it.
//! `cluster-tests/issuing/test_leaver.py` then fails until it plays the new kind.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::{Holding, ItemKind, OffboardingRow};
use crate::areas::AreaRow;
use crate::areas::break_glass::BreakGlassRow;
use crate::areas::leases::LeaseRow;
use crate::areas::pipelines::PipelinesRow;
use crate::areas::pki::{PkiItem, PkiRow};
use crate::areas::ssh::SshRow;
use crate::identity::IdentityRow;
use crate::state::StateRow;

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
            Self::Pipeline | Self::Route | Self::Store | Self::Connection => Object("transfer or pause it"),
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

/// The kind under which an offboarding finds the credential in a row. `None` if no person can hold anything through the row.
#[must_use]
pub fn credential_in(row: &StateRow) -> Option<CredentialKind> {
    match row {
        StateRow::Secret(..) => Some(CredentialKind::Secret),
        StateRow::Token(_) => Some(CredentialKind::Item(ItemKind::Tokens)),
        StateRow::Identity(row) => identity_credential(row).map(CredentialKind::Item),
        StateRow::Area(row) => area_credential(row).map(CredentialKind::Item),
        // The credentials of connections are secrets. Key shares are handed out without a principal.
        StateRow::Rotation(_) | StateRow::Keys(_) => None,
        StateRow::Head { .. }
        | StateRow::Environment(_)
        | StateRow::Policy(_)
        | StateRow::Role(_)
        | StateRow::Receipt(_)
        | StateRow::FinalAnswer(_)
        | StateRow::Activity(_)
        | StateRow::Guard(_)
        | StateRow::Left(..)
        | StateRow::Reserved(..)
        | StateRow::Recovery(_)
        | StateRow::Members(_) => None,
    }
}

fn identity_credential(row: &IdentityRow) -> Option<ItemKind> {
    match row {
        IdentityRow::User(_) => Some(ItemKind::User),
        IdentityRow::Machine(_) | IdentityRow::CertRole(_) | IdentityRow::Issuer(_) => Some(ItemKind::Login),
        IdentityRow::SecretId(_) | IdentityRow::SecretIdTerms(_) => Some(ItemKind::SecretId),
        IdentityRow::Wrapped(_) | IdentityRow::WrappedOf(_) => Some(ItemKind::Wrapping),
        // A cubbyhole and the attributes of a token are removed with it.
        IdentityRow::Kept(_) | IdentityRow::Note(_) => Some(ItemKind::Tokens),
        IdentityRow::GroupsClaim(_) => None,
    }
}

fn area_credential(row: &AreaRow) -> Option<ItemKind> {
    match row {
        AreaRow::Leases(LeaseRow::Lease(_)) => Some(ItemKind::Lease),
        AreaRow::Pki(PkiRow(_, _, PkiItem::Certificate(_))) => Some(ItemKind::Certificate),
        AreaRow::Offboarding(OffboardingRow::Holding((_, item), Holding::Issued(_) | Holding::Machine(_))) => Some(item.kind),
        // These are tokens, or are refused once their token is revoked.
        AreaRow::Ssh(SshRow::Password(_))
        | AreaRow::Pipelines(PipelinesRow::Run(_))
        | AreaRow::BreakGlass(BreakGlassRow::Incident(_) | BreakGlassRow::Credential(..)) => Some(ItemKind::Tokens),
        // Keys that are used inside the cluster. An export of one is not tracked.
        AreaRow::Transit(_) | AreaRow::Ssh(SshRow::Authority(..)) | AreaRow::Pki(PkiRow(_, _, PkiItem::Key(_))) => None,
        // Settings and history.
        AreaRow::Leases(LeaseRow::Role(..))
        | AreaRow::Ssh(SshRow::Role(..))
        | AreaRow::Pki(PkiRow(_, _, PkiItem::Terms(_) | PkiItem::Issuer(_) | PkiItem::Role(_)))
        | AreaRow::Pipelines(PipelinesRow::Pipeline(_))
        | AreaRow::BreakGlass(BreakGlassRow::Profile(_) | BreakGlassRow::PasswordReset(..))
        | AreaRow::BreakGlass(BreakGlassRow::Exposure(..) | BreakGlassRow::Action(..))
        | AreaRow::Offboarding(OffboardingRow::Owner(..) | OffboardingRow::PausedPipeline(_) | OffboardingRow::StaleAlias(_))
        | AreaRow::Offboarding(OffboardingRow::Readmitted(_) | OffboardingRow::Untracked(..) | OffboardingRow::Left(..))
        | AreaRow::Acl(_)
        | AreaRow::Administration(_)
        | AreaRow::Archive(_)
        | AreaRow::AuditStreams(_)
        | AreaRow::Changes(_)
        | AreaRow::Credentials(_)
        | AreaRow::Entities(_)
        | AreaRow::Exposures(_)
        | AreaRow::Lifecycle(_)
        | AreaRow::Lockout(_)
        | AreaRow::People(_)
        | AreaRow::Posture(_)
        | AreaRow::Proofs(_)
        | AreaRow::Protection(_)
        | AreaRow::Reviews(_)
        | AreaRow::Scan(_)
        | AreaRow::Scim(_)
        | AreaRow::Stores(_) => None,
    }
}
