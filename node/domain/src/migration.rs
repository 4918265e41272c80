//! Migrates a state that an earlier release left behind.
//!
//! Nothing is decided below [`LEVEL_MIN`]. A state below it is raised by the first batch of the first leader that runs this release,
//! and by the first batch of a restore, recovery or forced promotion. That batch is an ordinary log entry after all old ones, so
//! every node applies it to the same state, however far behind it was. What a level derives from the existing data is computed by
//! `apply`, when it reaches [`MembersEvent::LevelRaised`].

use crate::areas::AreaEvent;
use crate::areas::administration::AdministrationEvent;
use crate::batch::Decision;
use crate::event::Event;
use crate::ids::{PrincipalName, RequestId, Stamp};
use crate::members::MembersEvent;
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::policy::SYSTEM_PRINCIPAL;
use crate::state::State;

/// The feature level of the previous release, the only one that can share a cluster with this one.
pub const LEVEL_MIN: u32 = 19;

/// The first level at which a workload approves only if it was admitted.
const FIRST_WITH_ADMISSIONS: u32 = 19;

/// Whether the state must be migrated before anything is decided on it. An empty state is not an old one.
#[must_use]
pub fn is_needed(state: &State) -> bool {
    state.is_initialized() && state.members().level() < LEVEL_MIN
}

/// Whether the state is initialized and needs no migration. Until then, a background task must not conclude that it has nothing to do.
#[must_use]
pub fn is_done(state: &State) -> bool {
    state.is_initialized() && !is_needed(state)
}

/// The decision that migrates a state to `level`. It waits for no member's announcement: a dead member would block it, and nothing
/// could be decided to remove that member.
#[must_use]
pub fn decision(state: &State, level: u32, now: Stamp, request: RequestId, source: String) -> Decision {
    Decision {
        stamp: now.max(Stamp(state.stamp().0 + 1)),
        actor: PrincipalName::parse(SYSTEM_PRINCIPAL).ok(),
        accessor: None,
        policies: state.policies_changed(),
        request,
        fingerprint: 0,
        source,
        events: start_at_level(state, level),
    }
}

/// The events that bring a state to `level` in one step. There are none if it has reached that level.
#[must_use]
pub fn start_at_level(state: &State, level: u32) -> Vec<Event> {
    let raised = (state.members().level() < level).then_some(Event::Members(MembersEvent::LevelRaised { level }));
    // Until then a link gained nothing for the one who made it, so it stays evidence of who owns a login.
    let is_first_with_owners = state.members().level() < SAFE_DEFAULTS_LEVEL && level >= SAFE_DEFAULTS_LEVEL;
    let owners = if is_first_with_owners { state.accept_current_links() } else { Vec::new() };
    raised.into_iter().chain(admissions_at_upgrade(state, level)).chain(owners).collect()
}

/// The records that admit every workload which can approve, if `level` is the first that needs admissions. They belong in the
/// decision that raises the level, so that no approval is refused in between.
fn admissions_at_upgrade(state: &State, level: u32) -> Vec<Event> {
    if state.members().level() >= FIRST_WITH_ADMISSIONS || level < FIRST_WITH_ADMISSIONS {
        return Vec::new();
    }
    let mut events = state.admit_current_approvers();
    let upgraded = Event::Area(AreaEvent::Administration(AdministrationEvent::Upgraded));
    events.extend(state.areas.changes.protected_since().map(|_| upgraded));
    events
}
