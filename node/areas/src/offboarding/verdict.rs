//! The verdict of an offboarding, as the API shows it.

use node_domain::State;
use node_domain::areas::offboarding::{CredentialKind, Item, LISTED_ITEMS_MAX, Leaver};
use node_domain::ids::Stamp;
use node_domain::state::OffboardingVerdict;
use proto::v1;
use std::collections::BTreeSet;

/// Items that are not visible, or do not fit, are named only by their kind.
pub(super) fn to_proto(
    state: &State,
    person: &Leaver,
    verdict: &OffboardingVerdict,
    is_visible: impl Fn(&Item) -> bool,
) -> v1::OffboardingVerdict {
    let mut open = Vec::new();
    let mut unlisted = BTreeSet::new();
    for item in &verdict.items {
        if open.len() < LISTED_ITEMS_MAX && is_visible(item) {
            let remedy = state.item_remedy(item);
            open.push(v1::OpenOffboardingItem {
                id: item.id.to_string(),
                remedy,
                expires_at_ms: item.expires.map_or(0, Stamp::as_ms),
            });
        } else {
            unlisted.insert(item.id.kind);
        }
    }
    open.extend(
        unlisted.into_iter().map(|kind| whole_kind(kind.word(), "ask someone who may manage what is not listed for you")),
    );
    open.extend((verdict.secrets > 0).then(|| whole_kind(CredentialKind::Secret.word(), CredentialKind::Secret.remedy())));
    let access_ended = person.principals.iter().filter_map(|login| state.access_ended(login)).max();
    v1::OffboardingVerdict {
        complete: verdict.is_complete(),
        open,
        gaps: verdict.gaps.clone(),
        credential_kinds: CredentialKind::all().map(|kind| kind.word().to_owned()).collect(),
        access_ended_at_ms: access_ended.map_or(0, Stamp::as_ms),
    }
}

fn whole_kind(kind: &str, remedy: &str) -> v1::OpenOffboardingItem {
    v1::OpenOffboardingItem { id: kind.to_owned(), remedy: remedy.to_owned(), expires_at_ms: 0 }
}
