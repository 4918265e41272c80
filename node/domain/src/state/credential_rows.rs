//! Says for each row of the state whether it is a credential, and under which kind an offboarding finds it.
//!
//! No match here has a wildcard, so a new area or kind of row does not compile until it is listed.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use super::StateRow;
use crate::areas::AreaRow;
use crate::areas::break_glass::BreakGlassRow;
use crate::areas::leases::LeaseRow;
use crate::areas::offboarding::{CredentialKind, Holding, ItemKind, OffboardingRow};
use crate::areas::pipelines::PipelinesRow;
use crate::areas::pki::{PkiItem, PkiRow};
use crate::areas::ssh::SshRow;
use crate::identity::IdentityRow;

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
        | StateRow::ProxyUsage(_)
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
        | AreaRow::Proxies(_)
        | AreaRow::Reviews(_)
        | AreaRow::Scan(_)
        | AreaRow::Scim(_)
        | AreaRow::Stores(_) => None,
    }
}
