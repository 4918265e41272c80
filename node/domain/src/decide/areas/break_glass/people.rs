//! Who may see a profile or a request, and which tokens prove that a person is calling.

use super::{approvals, grants, readiness, requests};
use crate::areas::break_glass::{Incident, NextStep, Profile, Requester, profile_path};
use crate::decide::{Context, RequestContext};
use crate::policy::{AccessContext, Capability};
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::{Login, Token};
use std::sync::Arc;

impl State {
    /// Whether the profile names the caller, or the caller audits or governs it.
    #[must_use]
    pub fn may_see_profile(&self, access: &AccessContext<'_>, profile: &Profile) -> bool {
        is_requester(self, profile, access.token) || self.oversees(access, profile)
    }

    /// Whether the request is the caller's own, or the caller approves, reviews, audits or governs its profile.
    #[must_use]
    pub fn may_see_incident(&self, access: &AccessContext<'_>, incident: &Incident) -> bool {
        is_own(self, incident, access.token) || self.oversees(access, &incident.request.profile)
    }

    /// The steps that the caller could take now.
    #[must_use]
    pub fn break_glass_actions(&self, access: &AccessContext<'_>, incident: &Incident) -> Vec<NextStep> {
        let context = Context { address: access.address, clock: access.clock, ..Context::at(access.now) };
        let ctx = &RequestContext { state: self, context: &context, token: &Arc::new(access.token.clone()) };
        let steps = [
            (NextStep::Approve, approvals::check_approve(ctx, incident).is_ok()),
            (NextStep::Deny, approvals::check_deny(ctx, incident).is_ok()),
            (NextStep::Withdraw, requests::check_withdraw(ctx, incident).is_ok()),
            (NextStep::Activate, grants::check_activate(ctx, incident).is_ok()),
            (NextStep::End, grants::check_end(ctx, incident).is_ok()),
            (NextStep::Review, grants::check_review(ctx, incident).is_ok()),
        ];
        steps.into_iter().filter_map(|(step, is_allowed)| is_allowed.then_some(step)).collect()
    }

    /// A profile in which the holder of this token could act only with a second factor.
    pub(crate) fn profile_needing_mfa(&self, token: &Token) -> Option<&Arc<Profile>> {
        let mut strict = self.areas.break_glass.profiles().filter(|profile| profile.require_mfa);
        strict.find(|profile| {
            profile.is_approver_or_reviewer(&token.principal)
                || self.decides_as_member(profile, &token.principal)
                || profile.requesters.iter().any(|requester| match requester {
                    Requester::Person(name) => *name == token.principal,
                    Requester::Role(role) => token.roles.contains(role),
                    Requester::Group(group) => self.is_referenced_member(group, profile.updated, &token.principal),
                })
        })
    }

    fn oversees(&self, access: &AccessContext<'_>, profile: &Profile) -> bool {
        let path = profile_path(profile.name.as_str());
        let may = |capability| self.authorize(access, capability, None, path.as_str()).is_ok();
        is_approver_or_reviewer(self, profile, access.token) || may(Capability::Audit) || may(Capability::Governance)
    }
}

/// Finds a request by id. One that the caller may not see is reported as not found.
pub(super) fn find_visible<'a>(ctx: &RequestContext<'a>, id: u64) -> Result<&'a Incident, Rejection> {
    let incident =
        ctx.state.areas.break_glass.incident(id).filter(|incident| ctx.state.may_see_incident(&ctx.access(), incident));
    incident.map(|incident| &**incident).ok_or_else(|| Rejection::missing(ObjectKind::BreakGlassRequest, id))
}

/// Whether the token is a login of the requester, or derives from the grant.
pub(super) fn is_own(state: &State, incident: &Incident, token: &Token) -> bool {
    let is_of_grant = state.areas.break_glass.origin_of(&token.accessor).is_some_and(|origin| origin.id() == incident.id());
    is_of_grant || (is_login(token) && token.principal == incident.request.requester)
}

pub(super) fn is_requester(state: &State, profile: &Profile, token: &Token) -> bool {
    let is_match = |requester: &Requester| match requester {
        Requester::Person(name) => *name == token.principal && readiness::can_request(state, profile, name),
        Requester::Role(role) => token.roles.contains(role),
        Requester::Group(group) => state.is_referenced_member(group, profile.updated, &token.principal),
    };
    is_login(token) && profile.requesters.iter().any(is_match)
}

pub(super) fn is_approver_or_reviewer(state: &State, profile: &Profile, token: &Token) -> bool {
    let who = &token.principal;
    let is_named = profile.is_approver_or_reviewer(who) && readiness::is_present(state, profile, who);
    is_login(token) && (is_named || state.decides_as_member(profile, who))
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

pub(super) fn governs(ctx: &RequestContext<'_>, profile: &Profile) -> bool {
    ctx.permit_system(Capability::Governance, &profile_path(profile.name.as_str())).is_ok()
}

/// The denial of a step of a request.
pub(super) fn denial(ctx: &RequestContext<'_>, step: &str, incident: &Incident, why: impl Into<String>) -> Rejection {
    Rejection::Denied {
        principal: ctx.token.principal.to_string(),
        capability: step.to_owned(),
        subject: format!("break-glass request {}", incident.id()),
        environment: format!("profile {}", incident.request.profile.name),
        why: why.into(),
    }
}
