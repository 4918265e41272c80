//! Whom a provider's reactivation admits. Providers reuse a user for the next holder of its name, so that is never a former holder.

use crate::areas::AreaEvent;
use crate::areas::entities::{Change, ENTITIES_FOLDER, EntitiesEvent, Entity, EntityId, EntryBody};
use crate::areas::scim::{Deactivation, MatchKind, ScimUser};
use crate::decide::alert;
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::operation::Operation;
use crate::state::{ScimMatch, State};
use std::collections::BTreeSet;

/// Lifts the block that the deactivation of `user` has put on its present holder, and no other. Tokens stay revoked, and local users
/// disabled.
pub(super) fn reactivate(state: &State, user: &mut ScimUser) -> Vec<Event> {
    let Some(left) = user.deactivation.take() else { return Vec::new() };
    let entities = &state.areas.entities;
    let returning = present_holder(state, user, &left);
    let mut concerned: BTreeSet<EntityId> = left.entities.iter().map(|(id, _)| *id).collect();
    concerned.extend(left.logins.iter().filter_map(|login| Some(entities.entity_for(login)?.0.id)));
    let mut events = Vec::new();
    for id in concerned {
        let Some((entry, entity)) = entities.entity(id).filter(|(_, entity)| entity.disabled) else { continue };
        let name = &entity.name;
        let subject = format!("{ENTITIES_FOLDER}{name}");
        let enable = format!("run `holdfast entity enable {name}`");
        let outcome = if !returning.contains(&id) {
            format!("{name} stays disabled, because it may be a former holder of that user. If it is the present one, {enable}.")
        } else if !left.entities.contains(&(id, entry.version)) || is_still_reported(state, &left, id) {
            format!("They stay disabled, because of another change or report. To admit them, {enable}.")
        } else {
            let changes = vec![Change::update(entry, EntryBody::Entity(Entity { disabled: false, ..entity.clone() }))];
            let enabled = EntitiesEvent::Changed { operation: Operation::EntityPut, subject: subject.clone(), changes };
            events.push(Event::Area(AreaEvent::Entities(enabled)));
            let user = entities.principals_below(vec![id]).into_iter().find(|login| state.is_user_disabled(login));
            let local = user
                .map_or_default(|user| format!(" Their local user stays disabled until you run `holdfast user enable {user}`."));
            format!("They can log in again.{local}")
        };
        let text =
            format!("The identity provider of the mount {} reactivated {}. {outcome}", user.mount, user.attributes.user_name);
        events.extend(alert(state, AlertKind::Offboarding, Severity::Warning, &format!("{subject} reactivated"), text));
    }
    events
}

/// After the external id of an inactive user has changed, only an administrator can admit those whom the new id does not name.
pub(super) fn keep_former_holders_out(state: &State, user: &mut ScimUser) {
    let matches = state.people_matching(user, true);
    let by_id = matches.iter().filter(|found| found.kind == MatchKind::ExternalId);
    let named: BTreeSet<EntityId> = by_id.flat_map(|found| entities_of(state, found)).collect();
    if let Some(left) = &mut user.deactivation {
        left.entities.retain(|(id, _)| named.contains(id));
    }
}

/// The entities of the person for whom the user stands now. There are none if that is in doubt.
fn present_holder(state: &State, user: &ScimUser, left: &Deactivation) -> BTreeSet<EntityId> {
    let mut by_id = BTreeSet::new();
    let mut by_name = Vec::new();
    for found in state.people_matching(user, true) {
        let entities = entities_of(state, &found);
        if found.kind == MatchKind::ExternalId {
            by_id.extend(entities);
        } else if found.kind.is_present() && left.entities.iter().any(|(id, _)| entities.contains(id)) {
            by_name.push(entities);
        }
    }
    if by_id.is_empty() {
        return if by_name.len() == 1 { by_name.remove(0) } else { BTreeSet::new() };
    }
    // Okta keeps the old external id when it gives the user to a new account. A newer account with the user's name shows that.
    let newest = |ids: &BTreeSet<EntityId>| ids.iter().filter_map(|id| Some(state.areas.entities.entity(*id)?.0.created)).max();
    if by_name.iter().any(|other| newest(other) > newest(&by_id)) { BTreeSet::new() } else { by_id }
}

fn entities_of(state: &State, found: &ScimMatch) -> BTreeSet<EntityId> {
    let linked = found.person.principals.iter().filter_map(|login| Some(state.areas.entities.entity_for(login)?.0.id));
    linked.chain(found.person.entity).collect()
}

/// Whether another inactive user stands for this entity too.
fn is_still_reported(state: &State, left: &Deactivation, entity: EntityId) -> bool {
    let logins = state.areas.entities.principals_below(vec![entity]);
    let mut reports = state.areas.scim.users().filter_map(|other| other.deactivation.as_ref());
    reports.any(|other| other.at != left.at && other.logins.iter().any(|login| logins.contains(login)))
}
