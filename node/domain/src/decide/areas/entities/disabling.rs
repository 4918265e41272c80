//! Disables the entities of a person who has left.

use super::logins::link_login;
use super::{apply_changes, changed_event, is_federated};
use crate::areas::entities::{AliasLogin, Change, ENTITIES_FOLDER, Entity, EntityId, EntryBody};
use crate::decide::Context;
use crate::decide::departure::DecidedBy;
use crate::event::Event;
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

/// The events that disable `entity` and the entities of `logins`. Only an entity can block a login through an identity provider, so
/// one that has none gets one first. Holdfast also writes an entity that only SCIM has disabled: a reactivation does not enable
/// the new version.
pub(in crate::decide) fn disable_entities(
    state: &State,
    context: &Context,
    entity: Option<EntityId>,
    logins: &BTreeSet<PrincipalName>,
    by: DecidedBy,
) -> Result<Vec<Event>, Rejection> {
    let mut entities = state.areas.entities.clone();
    let mut events = Vec::new();
    for principal in logins.iter().filter(|login| is_federated(login) && state.areas.entities.alias_for(login).is_none()) {
        let Some((mount, name)) = state.alias_for(principal) else { continue };
        let ids = [0, 1].map(|index| derived_id(state, principal, index));
        let changes = link_login(state, &AliasLogin { principal: principal.clone(), mount, name, ids })?;
        entities = apply_changes(&entities, &changes, context)?;
        events.push(changed_event(Operation::EntityMet, principal.as_str(), changes));
    }
    let linked = logins.iter().filter_map(|login| Some(entities.entity_for(login)?.0.id));
    let ids: BTreeSet<EntityId> = linked.chain(entity).collect();
    for (entry, entity) in ids.into_iter().filter_map(|id| entities.entity(id)) {
        let takes_over = by == DecidedBy::Holdfast && state.areas.scim.has_disabled(entry.id, entry.version);
        if entity.disabled && !takes_over {
            continue;
        }
        let change = Change::update(entry, EntryBody::Entity(Entity { disabled: true, ..entity.clone() }));
        events.push(changed_event(Operation::EntityPut, &format!("{ENTITIES_FOLDER}{}", entity.name), vec![change]));
    }
    Ok(events)
}

/// An id that no other entry has. A departure has no caller who could supply a random one.
fn derived_id(state: &State, principal: &PrincipalName, index: u8) -> EntityId {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&state.cluster).update(&state.stamp.0.to_be_bytes()).update(&[index]).update(principal.as_str().as_bytes());
    let hash = hasher.finalize();
    EntityId(std::array::from_fn(|byte| hash.as_bytes()[byte]))
}
