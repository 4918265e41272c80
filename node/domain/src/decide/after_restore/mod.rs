//! Decides how a restore treats each event recorded after its restore point (a *later* event).
//!
//! The restore may be undoing an intrusion, so the result never allows more than the restored state does. Of a change that both
//! grants and revokes, at most the revoking part is reapplied.
//!
//! `events` and `areas` match every event exhaustively, so a new one does not compile until it has a rule. The other modules
//! extract the part to reapply.

mod access;
#[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
mod areas;
#[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
mod destinations;
#[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
mod events;
mod revocations;

use crate::event::Event;
use crate::policy::vault_settings::VAULT_ENV;
use crate::state::State;

/// The states against which an event from after the restore point is assessed.
pub struct Restore<'a> {
    /// The state at the restore point.
    pub restored: &'a State,
    /// The restored state, with the revocations reapplied so far.
    pub current: &'a State,
    /// The epoch in which the event was recorded.
    pub epoch: u32,
    /// Whether standbys are being promoted. That keeps tokens, and the leases and wrappings that depend on them, whereas a
    /// restore revokes them all.
    pub is_promotion: bool,
}

/// What becomes of a later event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AfterRestore<E = Box<Event>> {
    /// It revoked something, so the revocation is reapplied to the restored state.
    Reapply(Revocation<E>),
    /// It changed access, a destination or a safeguard, and cannot safely be applied again. An operator must decide.
    Review,
    /// It is listed as lost.
    Lost,
    /// It is bookkeeping, changes nothing, or concerns what a restore revokes anyway.
    Ignore,
}

/// What to apply for a later event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Revocation<E = Event> {
    /// The event to apply. Applying it fails if its object was created after the restore point.
    pub event: E,
    /// Whether `event` covers everything that the original event did to the restored objects. If not, the original is also listed
    /// for review.
    pub is_complete: bool,
}

impl Restore<'_> {
    /// What becomes of this event.
    #[must_use]
    pub fn assess(&self, event: &Event) -> AfterRestore {
        let target = event.audit_target();
        match self.assess_event(event) {
            AfterRestore::Lost if is_vault_setting(target.environment, target.subject) => AfterRestore::Review,
            rule => rule.map(Box::new),
        }
    }

    fn review_after_promotion<E>(&self, otherwise: AfterRestore<E>) -> AfterRestore<E> {
        if self.is_promotion { AfterRestore::Review } else { otherwise }
    }
}

/// Whether the path holds a setting of the Vault API, which stores its mounts and roles as secrets.
#[must_use]
pub fn is_vault_setting(environment: &str, path: &str) -> bool {
    environment == VAULT_ENV && !["kv/", "pki/", "ssh/", "transit/"].iter().any(|folder| path.starts_with(folder))
}

impl<E> AfterRestore<E> {
    fn map<T>(self, wrap: impl FnOnce(E) -> T) -> AfterRestore<T> {
        match self {
            AfterRestore::Reapply(revocation) => AfterRestore::Reapply(revocation.map(wrap)),
            AfterRestore::Review => AfterRestore::Review,
            AfterRestore::Lost => AfterRestore::Lost,
            AfterRestore::Ignore => AfterRestore::Ignore,
        }
    }
}

impl<E> Revocation<E> {
    fn complete(event: E) -> Revocation<E> {
        Revocation { event, is_complete: true }
    }

    fn map<T>(self, wrap: impl FnOnce(E) -> T) -> Revocation<T> {
        Revocation { event: wrap(self.event), is_complete: self.is_complete }
    }
}

fn reapply<E: Clone>(event: &E) -> AfterRestore<E> {
    AfterRestore::Reapply(Revocation::complete(event.clone()))
}

fn reapply_if<E: Clone>(condition: bool, event: &E, otherwise: AfterRestore<E>) -> AfterRestore<E> {
    if condition { reapply(event) } else { otherwise }
}
