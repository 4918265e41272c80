//! Raises the feature level of a cluster that existed before expiry did.
//!
//! An older build decodes a whole entry before it checks the feature level. So the level rises in two entries: the first only reaches
//! the level of expiry, and stops that build with a message that names it.

use crate::event::Event;
use crate::members::MembersEvent;
use crate::operation::Operation;
use crate::state::State;

/// The level that the next entry raises the cluster to, when all members understand `common`.
pub(in crate::decide) fn next_level(state: &State, common: u32) -> u32 {
    let needed = Operation::ExpirySet.level();
    if (1..needed).contains(&state.members.level()) { common.min(needed) } else { common }
}

/// The events that start a new or restored cluster at `level` or above. It has no older members to wait for.
#[must_use]
pub fn start_at_level(state: &State, level: u32) -> Vec<Event> {
    let raised = (state.members.level() < level).then_some(Event::Members(MembersEvent::LevelRaised { level }));
    raised.into_iter().chain(state.admissions_at_upgrade(level)).collect()
}
