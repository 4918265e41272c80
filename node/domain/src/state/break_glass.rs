//! The status of a break-glass request. It is derived from the time and the state, so ending access never waits for a background
//! task.

use super::State;
use crate::areas::break_glass::{AccessRequest, Closure, ClosureKind, Incident, RequestKind, Status};
use crate::ids::{Accessor, Stamp};
use std::sync::Arc;

impl State {
    /// The status of a request at `now`.
    #[must_use]
    pub fn break_glass_status(&self, incident: &Incident, now: Stamp) -> Status {
        match self.break_glass_closure(incident, now) {
            _ if incident.review.is_some() => Status::Reviewed,
            Some(closure) => closure.ending.status(),
            None if incident.grant.is_some() => Status::Active,
            None if incident.approved.is_some() => Status::Approved,
            None => Status::Pending,
        }
    }

    /// How a request or its grant has ended by `now`, whether or not that is recorded yet.
    #[must_use]
    pub fn break_glass_closure(&self, incident: &Incident, now: Stamp) -> Option<Closure> {
        if incident.closure.is_some() {
            return incident.closure.clone();
        }
        let (ending, deadline, timed_out) = match &incident.grant {
            Some(grant) => (ClosureKind::Ended, grant.ends, "its time was up"),
            None if incident.approved.is_some() => {
                (ClosureKind::Expired, Some(incident.expires()), "it was not activated in time")
            }
            None => (ClosureKind::Expired, Some(incident.expires()), "it was not approved in time"),
        };
        let (at, reason) = match deadline.filter(|deadline| *deadline <= now) {
            Some(deadline) => (deadline, timed_out),
            None if incident.token().is_some_and(|token| !self.accessors.contains_key(&token)) => (now, "its token was revoked"),
            None => (now, self.invalidation_reason(&incident.request)?),
        };
        Some(Closure { ending, at, by: None, reason: reason.to_owned() })
    }

    /// When the review of a grant is due; `None` if it needs none, or not yet. A root token may never expire, so its period
    /// starts with the request.
    #[must_use]
    pub fn break_glass_review_due(&self, incident: &Incident, now: Stamp) -> Option<Stamp> {
        incident.token()?;
        let request = &incident.request;
        let from =
            if request.kind == RequestKind::Root { request.requested } else { self.break_glass_closure(incident, now)?.at };
        Some(from.plus_ms(request.profile.review_within_ms))
    }

    /// Whether the review of a grant is overdue at `now`.
    #[must_use]
    pub fn is_review_overdue(&self, incident: &Incident, now: Stamp) -> bool {
        incident.review.is_none() && self.break_glass_review_due(incident, now).is_some_and(|due| due <= now)
    }

    /// How many exposed versions of a grant are still in use. For a root token, the reviewer decides what has to be replaced.
    #[must_use]
    pub fn open_exposures(&self, incident: &Incident) -> usize {
        let is_settled = incident.request.kind == RequestKind::Root && incident.review.is_some();
        self.areas.break_glass.activity(incident.id()).filter(|_| !is_settled).map_or(0, |activity| activity.unresolved.len())
    }

    /// The request whose grant restricts this token or wrapping. A root token is observed, but not restricted.
    #[must_use]
    pub fn restricting_grant(&self, credential: &Accessor) -> Option<&Arc<Incident>> {
        self.areas.break_glass.origin_of(credential).filter(|incident| incident.request.kind != RequestKind::Root)
    }

    /// Whether a token or wrapping derives from a grant that has ended by `now`.
    pub(crate) fn has_grant_ended(&self, credential: &Accessor, now: Stamp) -> bool {
        self.restricting_grant(credential).is_some_and(|incident| self.break_glass_closure(incident, now).is_some())
    }

    /// Why a request no longer matches what its approvers saw.
    fn invalidation_reason(&self, request: &AccessRequest) -> Option<&'static str> {
        if request.kind == RequestKind::Root {
            return None;
        }
        let profile = &request.profile;
        let is_unchanged = |name| self.policy(name).is_some_and(|policy| policy.updated() < request.requested);
        if self.areas.break_glass.profile(&profile.name).is_none_or(|current| current.updated != profile.updated) {
            Some("its profile was changed or deleted")
        } else if !profile.policies.iter().all(is_unchanged) {
            Some("one of its policies was changed or deleted")
        } else {
            (self.epoch != request.epoch).then_some("the cluster was restored")
        }
    }
}
