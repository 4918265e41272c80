//! Switches automatic rotation off for a cluster that existed before expiry did.
//!
//! An older build decodes a whole entry before it checks the feature level, and cannot decode the setting. So the level rises in two entries:
//! the first only reaches the level of expiry, and stops that build with a message that names it. The second carries the setting. Between
//! them the level [is rising](crate::members::MembersState::is_level_rising), and no secret is rotated or notified for its age.

use super::to_event;
use crate::areas::posture::limits::NEW_CLUSTER_MS;
use crate::areas::posture::{ExpirySettings, PostureEvent};
use crate::event::Event;
use crate::ids::Stamp;
use crate::members::MembersEvent;
use crate::operation::Operation;
use crate::policy::ROOT;
use crate::state::State;
use std::sync::Arc;

/// The level that the next entry raises the cluster to, when all members understand `common`.
pub(in crate::decide) fn next_level(state: &State, common: u32) -> u32 {
    let needed = Operation::ExpirySet.level();
    if (1..needed).contains(&state.members.level()) { common.min(needed) } else { common }
}

/// Returns the event that switches automatic rotation off, if an existing cluster reaches the level of expiry in this entry. A
/// new cluster, which rises from level 0 at or soon after its initialization, keeps it on.
pub(in crate::decide) fn on_level_raised(state: &State, now: Stamp, level: u32) -> Option<Event> {
    let before = state.members.level();
    let needed = Operation::ExpirySet.level();
    let initialized = state.policies.get(ROOT)?.updated;
    let is_existing = before > 0 || now > initialized.plus_ms(NEW_CLUSTER_MS);
    (before < needed && level >= needed && is_existing).then(|| switch_off(state)).flatten()
}

/// Returns the event that switches automatic rotation off, if the level is rising. Every entry that changes the members must
/// include it, because the rising state cannot be detected afterwards.
pub(in crate::decide) fn pending_upgrade(state: &State) -> Option<Event> {
    state.members.is_level_rising().then(|| switch_off(state)).flatten()
}

/// The events that start a new or restored cluster at `level` or above. It has no older members to wait for.
#[must_use]
pub fn start_at_level(state: &State, level: u32) -> Vec<Event> {
    let raised = (state.members.level() < level).then_some(Event::Members(MembersEvent::LevelRaised { level }));
    let upgraded = pending_upgrade(state).or_else(|| on_level_raised(state, state.stamp(), level));
    raised.into_iter().chain(upgraded).chain(state.admissions_at_upgrade(level)).collect()
}

/// Returns the event that switches automatic rotation off, unless an operator has already set it explicitly.
fn switch_off(state: &State) -> Option<Event> {
    let settings = state.areas.posture.expiry();
    let switched = || Arc::new(ExpirySettings { automatic: Some(false), ..settings.clone() });
    settings.automatic.is_none().then(|| to_event(PostureEvent::ExpirySet(switched())))
}
