//! When each person and machine last logged in or made a request.
//!
//! It is derived from the actor of each decision, so it needs no record of its own. Like receipts, it is stored in snapshots but is
//! not part of the digest: backups and caches rely on a read leaving the digest unchanged.

use super::State;
use crate::areas::AreaEvent;
use crate::areas::people::PeopleEvent;
use crate::batch::Decision;
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginSource, machine_principal, user_principal};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::stored::levels;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// Invariant: each principal is a user or a machine, or has a login profile. The limits on those also bound this map.
#[derive(Clone, Debug, Default)]
pub(crate) struct Activity {
    since: Option<Stamp>,
    last: OrdMap<PrincipalName, Stamp>,
}

/// A row of a snapshot. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActivityRow {
    /// When tracking began.
    Since(Stamp),
    /// The last activity of one login.
    Last(PrincipalName, Stamp),
}

impl Activity {
    pub(super) fn rows(&self) -> impl Iterator<Item = ActivityRow> + '_ {
        let last = self.last.iter().map(|(principal, at)| ActivityRow::Last(principal.clone(), *at));
        self.since.map(ActivityRow::Since).into_iter().chain(last)
    }

    pub(super) fn load_row(&mut self, row: ActivityRow) {
        match row {
            ActivityRow::Since(since) => self.since = Some(since),
            ActivityRow::Last(principal, at) => drop(self.last.insert(principal, at)),
        }
    }
}

impl State {
    /// When a person or machine last logged in or made a request, with any login of their entity. It is up to
    /// [`limits::ACTIVITY_RESOLUTION_MS`] too early. `None` if there was none since [`State::activity_tracked_since`], and for CI jobs
    /// and certificates, which are not tracked.
    #[must_use]
    pub fn last_activity(&self, principal: &PrincipalName) -> Option<Stamp> {
        self.areas.entities.all_logins_of(principal).iter().filter_map(|login| self.activity.last.get(login)).max().copied()
    }

    /// When the cluster began to track activity. `None` while a member runs an earlier release.
    #[must_use]
    pub fn activity_tracked_since(&self) -> Option<Stamp> {
        self.activity.since
    }

    /// Follows a decision whose events have been folded.
    pub(super) fn track_activity(&mut self, decision: &Decision) {
        if !levels::tracks_departures(self.members.level()) {
            return;
        }
        self.activity.since.get_or_insert(decision.stamp);
        for principal in decision.events.iter().filter_map(removed_login) {
            self.activity.last.remove(&principal);
        }
        let Some(actor) = &decision.actor else { return };
        let is_due = match self.activity.last.get(actor) {
            Some(last) => last.plus_ms(limits::ACTIVITY_RESOLUTION_MS) <= decision.stamp,
            None => self.is_tracked(actor),
        };
        if is_due {
            self.activity.last.insert(actor.clone(), decision.stamp);
        }
    }

    fn is_tracked(&self, principal: &PrincipalName) -> bool {
        match self.identity.login_source(principal) {
            Some(LoginSource::User(_)) => true,
            // A token can have any name below that of a machine.
            Some(LoginSource::Machine(machine)) => machine_principal(&machine.name) == *principal,
            _ => self.areas.people.profile(principal).is_some(),
        }
    }
}

fn removed_login(event: &Event) -> Option<PrincipalName> {
    match event {
        Event::Identity(IdentityEvent::UserDeleted { name }) => Some(user_principal(name)),
        Event::Identity(IdentityEvent::MachineDeleted { name }) => Some(machine_principal(name)),
        Event::Area(AreaEvent::People(PeopleEvent::ProfileForgotten(principal))) => Some(principal.clone()),
        _ => None,
    }
}
