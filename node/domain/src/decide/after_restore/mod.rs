//! What a restore does with each event from after its restore point.
//!
//! The restore may be undoing an intrusion, so the result never allows more than the restored state does. Of a change that both grants and
//! revokes, at most the revoking part is applied.
//!
//! `events` and `areas` name every event, so a new one does not compile until it has a rule. The other modules find the part to apply.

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

/// What a later event is compared with.
pub struct Restore<'a> {
    /// The state at the restore point.
    pub restored: &'a State,
    /// With the earlier revocations applied.
    pub current: &'a State,
    /// The epoch in which the event was recorded.
    pub epoch: u32,
    /// A promotion of standbys keeps tokens, and the leases and wrappings that depend on them. A restore revokes them all.
    pub is_promotion: bool,
}

/// What becomes of a later event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AfterRestore<E = Box<Event>> {
    /// It took something away, and the new timeline does so again.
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
    /// It does not fit the state if its object was created after the restore point.
    pub event: E,
    /// Whether that is all that the later event did to the restored objects. If not, it is also listed for review.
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

/// The Vault API stores its mounts and roles as secrets.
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
