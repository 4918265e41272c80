//! The check `leavers` of a report: whether people who have left, however they logged in, have left something active.

use super::checks::check;
use node_domain::State;
use node_domain::areas::Area;
use node_domain::areas::offboarding::{ItemKind, Leaver};
use node_domain::identity::user_principal;
use node_domain::ids::{IdentityName, PrincipalName};
use node_services::api::leavers::remaining;
use proto::v1;
use std::collections::BTreeSet;

/// Each needs a pass over all tokens.
const LEAVERS_MAX: usize = 1_000;

pub(super) fn test(state: &State) -> v1::ControlCheck {
    let known = known_logins(state);
    let names = leavers(state, &known);
    let cut = (names.len() > LEAVERS_MAX).then(|| format!("Only {LEAVERS_MAX} of {} people were tested.", names.len()));
    let results = names.iter().take(LEAVERS_MAX).map(|name| {
        let text = remaining(state, name, |_| false)?;
        let shown = state.display_name(name.as_str()).filter(|shown| !text.contains(shown.as_str()));
        Some(format!("{}{text}.", shown.map(|shown| format!("{shown}: ")).unwrap_or_default()))
    });
    check("leavers", results, cut.into_iter().chain(of_providers(state, &known)))
}

/// The logins that belong to an entity, or that an identity provider has described.
fn known_logins(state: &State) -> BTreeSet<PrincipalName> {
    let areas = state.areas();
    let linked = areas.entities.entries().filter_map(|entry| entry.alias()).flat_map(|alias| &alias.principals);
    linked.chain(areas.people.profiles().map(|profile| &profile.principal)).cloned().collect()
}

/// One login of each person who is disabled or deleted, or whose provider was removed.
fn leavers(state: &State, known: &BTreeSet<PrincipalName>) -> Vec<PrincipalName> {
    let (identity, areas) = (state.identity(), state.areas());
    let disabled = identity.users().filter(|user| user.disabled).map(|user| user_principal(&user.name));
    let recorded = areas.credentials.rows().map(|history| history.user.clone());
    let deleted = recorded.filter(|name| IdentityName::parse(name.as_str()).is_ok_and(|name| identity.user(&name).is_none()));
    let has_no_login = |name: &PrincipalName| {
        state.display_name(name.as_str()).is_some() && !state.leaver(name).principals.iter().any(|own| state.can_log_in(own))
    };
    let others = known.iter().filter(|name| areas.entities.is_disabled(name) || has_no_login(name)).cloned();
    let mut seen = BTreeSet::new();
    disabled.chain(deleted).chain(others).filter(|name| seen.insert(state.leaver(name).principals)).collect()
}

/// A provider does not say when someone leaves. That matters for those whose access would outlast their login.
fn of_providers(state: &State, known: &BTreeSet<PrincipalName>) -> Option<String> {
    let enabled = known.iter().filter(|name| state.display_name(name.as_str()).is_some() && state.can_log_in(name));
    let everyone = Leaver { principals: enabled.cloned().collect(), entity: None };
    let kinds = [ItemKind::OrphanToken, ItemKind::SecretId].into_iter().chain(ItemKind::OWNED);
    let items = kinds.flat_map(|kind| state.items_of_kind(&everyone, kind)).filter(|item| item.is_active).count();
    let issued = state.tokens().filter(|token| token.terms.parent.is_none() && !token.login.is_of_its_own());
    let own = issued.filter(|token| token.is_valid_at(state.stamp()) && everyone.principals.contains(&token.principal)).count();
    (items + own > 0).then(|| {
        format!(
            "An identity provider does not tell Holdfast who has left. Its users have credentials or integrations that outlast a \
             login: {}. Compare users.csv with the provider, and run `holdfast offboard` for those who have left.",
            items + own
        )
    })
}
