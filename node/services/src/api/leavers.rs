//! Warnings about what a leaver (a disabled or deleted person) leaves active, and about what a new user inherits through their
//! name.

use crate::api::known_values;
use crate::request::{Caller, Committed, Reply, ServiceContext};
use node_domain::State;
use node_domain::areas::Area;
use node_domain::areas::offboarding::{Item, ItemKind, Leaver};
use node_domain::identity::user_principal;
use node_domain::ids::{IdentityName, PrincipalName, Stamp};
use node_domain::state::AuditSearch;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of items of one kind that a warning names.
const NAMED_MAX: usize = 5;

/// Whether the caller may see an item's name. Other items are only counted.
pub fn is_visible_to(caller: &Caller, done: &Committed, item: &Item) -> bool {
    let view = &done.view;
    caller.token_for_reply(view).is_ok_and(|token| view.state.authorize_item(&caller.access(view, token), item).is_ok())
}

/// The logins that belong to an entity, or that an identity provider has described.
pub fn known_logins(state: &State) -> BTreeSet<PrincipalName> {
    let areas = state.areas();
    let linked = areas.entities.entries().filter_map(|entry| entry.alias()).flat_map(|alias| &alias.principals);
    linked.chain(areas.people.profiles().map(|profile| &profile.principal)).cloned().collect()
}

/// One login of each person who is disabled or deleted, or whose provider or disabled entity was removed. A name that had
/// only tokens is included from its offboarding until it has no usable credential.
pub fn all(state: &State) -> Vec<PrincipalName> {
    let known = known_logins(state);
    let identity = state.identity();
    let areas = state.areas();
    let disabled = identity.users().filter(|user| user.disabled).map(|user| user_principal(&user.name));
    let recorded = areas.credentials.rows().map(|history| history.user.clone());
    let deleted = recorded.filter(|name| IdentityName::parse(name.as_str()).is_ok_and(|name| identity.user(&name).is_none()));
    let has_no_login = |name: &PrincipalName| {
        state.display_name(name.as_str()).is_some() && !state.leaver(name).principals.iter().any(|own| state.can_log_in(own))
    };
    let others = known.iter().filter(|name| areas.entities.is_disabled(name) || has_no_login(name)).cloned();
    let others = others.chain(areas.offboarding.readmitted().cloned());
    let with_access = areas.offboarding.leavers_with_access().map(|(name, _)| name);
    let others = others.chain(with_access.filter(|name| identity.login_source(name).is_none()).cloned());
    let mut seen = BTreeSet::new();
    disabled.chain(deleted).chain(others).filter(|name| seen.insert(state.leaver(name).principals)).collect()
}

/// Returns the leavers among `names` who still have active items, each with those items.
pub fn with_active_items(state: &State, names: &[PrincipalName]) -> Vec<(PrincipalName, Vec<Item>)> {
    // Each inventory scans all tokens, and most leavers have no active items. So check the names as one group, and bisect only if
    // that finds something.
    let group = Leaver { principals: names.iter().flat_map(|name| state.leaver(name).principals).collect(), entity: None };
    let items = if names.is_empty() { Vec::new() } else { state.open_items(&group) };
    match names {
        _ if items.is_empty() => Vec::new(),
        [name] => vec![(name.clone(), items)],
        _ => names.chunks(names.len().div_ceil(2)).flat_map(|half| with_active_items(state, half)).collect(),
    }
}

/// Searches the audit log for the values that a person knows. A search that fails is a gap.
pub async fn search_audit_log(services: &ServiceContext, person: &Leaver) -> AuditSearch {
    let search = async {
        let coverage = known_values::coverage_for(services, &person.principals, 0).await?;
        let mut known = BTreeMap::new();
        for login in &person.principals {
            known.insert(login.clone(), known_values::for_leaver(services, login, Stamp(0)).await?);
        }
        Reply::Ok(AuditSearch { known, gaps: coverage.gaps.into_iter().map(|gap| gap.text).collect() })
    };
    search.await.unwrap_or_else(|why| AuditSearch {
        gaps: vec![format!("the audit log cannot be searched: {why}")],
        ..AuditSearch::default()
    })
}

/// Returns a warning that lists the items of a disabled or deleted person that are still active.
pub fn leftover_warning(state: &State, name: &PrincipalName, is_visible: impl Fn(&Item) -> bool) -> Option<String> {
    describe_leftovers(name, &state.open_items(&state.leaver(name)), is_visible)
}

/// The text of [`leftover_warning`] for these open items.
pub fn describe_leftovers(name: &PrincipalName, items: &[Item], is_visible: impl Fn(&Item) -> bool) -> Option<String> {
    let items = summary(items, is_visible)?;
    Some(format!(
        "{name} leaves these behind, and they stay active: {items}. Run `holdfast offboard {name}` before you rotate secrets"
    ))
}

/// Like [`leftover_warning`], if the entity of this name is disabled.
pub fn entity_warning(state: &State, entity: &str, is_visible: impl Fn(&Item) -> bool) -> Option<String> {
    let entities = &state.areas().entities;
    let entry = entities.find(false, entity).filter(|entry| entry.entity().is_some_and(|entity| entity.disabled))?;
    leftover_warning(state, entities.aliases_of(entry.id).find_map(|(_, alias)| alias.principals.first())?, is_visible)
}

/// Returns warnings about items that referred to a new user's name before the user was created.
pub(crate) fn reuse_warnings(
    was_linked: bool,
    state: &State,
    name: &PrincipalName,
    is_visible: impl Fn(&Item) -> bool,
) -> Vec<String> {
    let person = state.leaver(name);
    let mut warnings = Vec::new();
    match summary(&state.items_of_kind(&person, ItemKind::Entity), &is_visible) {
        Some(entity) => warnings.push(format!(
            "the name {name} was already linked, so the new user gets the policies and groups of {entity}. If that is someone else, \
             run `holdfast entity unlink`"
        )),
        None if was_linked => warnings.push(format!(
            "the new user does not get the entity and groups of the deleted user {name}. If it is the same person, run `holdfast \
             entity link`"
        )),
        None => {}
    }
    let kinds = ItemKind::OWNED.into_iter().chain([ItemKind::SecretId, ItemKind::BreakGlass]);
    let earlier: Vec<Item> = kinds.flat_map(|kind| state.items_of_kind(&person, kind)).collect();
    warnings.extend(summary(&earlier, is_visible).map(|items| {
        format!("these already refer to the name {name}, and give the new user no access: {items}. `holdfast offboard {name}` lists them")
    }));
    warnings
}

fn summary(items: &[Item], is_visible: impl Fn(&Item) -> bool) -> Option<String> {
    let mut parts = Vec::new();
    for same_kind in items.chunk_by(|one, other| one.id.kind == other.id.kind) {
        let named: Vec<String> =
            same_kind.iter().filter(|item| is_visible(item)).take(NAMED_MAX).map(|item| item.id.to_string()).collect();
        let unnamed = same_kind.len() - named.len();
        parts.extend(named);
        parts.extend((unnamed > 0).then(|| format!("{} ({unnamed} not shown)", same_kind[0].id.kind.word())));
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}
