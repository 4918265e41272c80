//! Who may see a profile or a request, and which tokens prove that a person is calling.

use super::{approvals, grants, readiness, requests};
use crate::areas::break_glass::{Incident, Profile, Requester, profile_path};
use crate::decide::{Context, Desk};
use crate::policy::{Asking, Capability};
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, Token};
use std::sync::Arc;

impl State {
    /// Whether the profile names the caller, or the caller audits or governs it.
    #[must_use]
    pub fn may_see_profile(&self, asking: &Asking<'_>, profile: &Profile) -> bool {
        is_requester(self, profile, asking.token) || self.oversees(asking, profile)
    }

    /// Whether the request is the caller's own, or the caller approves, reviews, audits or governs its profile.
    #[must_use]
    pub fn may_see_incident(&self, asking: &Asking<'_>, incident: &Incident) -> bool {
        is_own(self, incident, asking.token) || self.oversees(asking, &incident.request.profile)
    }

    /// The steps that the caller could take now: `approve`, `deny`, `withdraw`, `activate`, `end`, `review`.
    #[must_use]
    pub fn break_glass_actions(&self, asking: &Asking<'_>, incident: &Incident) -> Vec<&'static str> {
        let context = Context { address: asking.address, clock: asking.clock, ..Context::at(asking.now) };
        let desk = &Desk { state: self, context: &context, token: &Arc::new(asking.token.clone()) };
        let steps = [
            ("approve", approvals::check_approve(desk, incident).is_ok()),
            ("deny", approvals::check_deny(desk, incident).is_ok()),
            ("withdraw", requests::check_withdraw(desk, incident).is_ok()),
            ("activate", grants::check_activate(desk, incident).is_ok()),
            ("end", grants::check_end(desk, incident).is_ok()),
            ("review", grants::check_review(desk, incident).is_ok()),
        ];
        steps.into_iter().filter_map(|(step, is_allowed)| is_allowed.then_some(step)).collect()
    }

    /// A profile in which the holder of this token could act only with a second factor.
    pub(crate) fn profile_needing_mfa(&self, token: &Token) -> Option<&Arc<Profile>> {
        let mut strict = self.areas.break_glass.profiles().filter(|profile| profile.require_mfa);
        strict.find(|profile| {
            profile.is_approver_or_reviewer(&token.principal)
                || profile.requesters.iter().any(|requester| match requester {
                    Requester::Person(name) => *name == token.principal,
                    Requester::Role(role) => token.roles.contains(role),
                })
        })
    }

    fn oversees(&self, asking: &Asking<'_>, profile: &Profile) -> bool {
        let path = profile_path(profile.name.as_str());
        let may = |capability| self.authorize(asking, capability, None, path.as_str()).is_ok();
        is_approver_or_reviewer(self, profile, asking.token) || may(Capability::Audit) || may(Capability::Governance)
    }
}

/// The request with this id. One that the caller may not see does not exist for them.
pub(super) fn visible<'a>(desk: &Desk<'a>, id: u64) -> Result<&'a Incident, Rejection> {
    let known = desk.state.areas.break_glass.incident(id).filter(|known| desk.state.may_see_incident(&desk.asking(), known));
    known.map(|known| &**known).ok_or_else(|| Rejection::not_found("break-glass request", id))
}

/// Whether the token is a login of the requester, or derives from the grant.
pub(super) fn is_own(state: &State, incident: &Incident, token: &Token) -> bool {
    let is_of_grant = state.areas.break_glass.origin_of(&token.accessor).is_some_and(|origin| origin.id() == incident.id());
    is_of_grant || (is_login(token) && token.principal == incident.request.requester)
}

pub(super) fn is_requester(state: &State, profile: &Profile, token: &Token) -> bool {
    let fits = |requester: &Requester| match requester {
        Requester::Person(name) => *name == token.principal && readiness::can_request(state, profile, name),
        Requester::Role(role) => token.roles.contains(role),
    };
    is_login(token) && profile.requesters.iter().any(fits)
}

pub(super) fn is_approver_or_reviewer(state: &State, profile: &Profile, token: &Token) -> bool {
    let who = &token.principal;
    let is_named = profile.is_approver_or_reviewer(who);
    is_named && is_login(token) && readiness::is_present(state, profile, who)
}

/// Whether its holder logged in as a person. Anyone with `tokens` can create a token in another name, so such a token proves nothing.
pub(super) fn is_login(token: &Token) -> bool {
    matches!(token.login, Login::Password | Login::Jwt)
}

/// Why the caller's token does not meet what the profile demands of a login.
pub(super) fn why_weak_login(token: &Token, profile: &Profile) -> Option<&'static str> {
    if !is_login(token) {
        return Some(
            "this needs the token of a person's own login, not a machine's or one that another token created: run `holdfast login`",
        );
    }
    (profile.require_mfa && !token.mfa).then_some("the profile requires a login with a second factor: log in again with a code")
}

pub(super) fn governs(desk: &Desk<'_>, profile: &Profile) -> bool {
    desk.permit_system(Capability::Governance, &profile_path(profile.name.as_str())).is_ok()
}

/// The denial of a step of a request.
pub(super) fn denied(desk: &Desk<'_>, step: &str, incident: &Incident, why: impl Into<String>) -> Rejection {
    Rejection::Denied {
        principal: desk.token.principal.to_string(),
        capability: step.to_owned(),
        subject: format!("break-glass request {}", incident.id()),
        environment: format!("profile {}", incident.request.profile.name),
        why: why.into(),
    }
}
