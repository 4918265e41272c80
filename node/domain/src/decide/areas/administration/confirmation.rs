//! Confirms that a user is independent of the administrators who invited them or reset their credentials, so that the two-person
//! rule treats them as a separate person. The user's earlier actions are still attributed to those administrators.

use super::to_event;
use crate::areas::administration::{AdminRequest, AdministrationEvent, Workload};
use crate::decide::RequestContext;
use crate::decide::areas::{credentials, people};
use crate::event::Event;
use crate::identity::{LoginSource, user_principal};
use crate::ids::{IdentityName, PrincipalName, Stamp};
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection, SYSTEM};
use crate::state::State;
use crate::token::Token;
use std::collections::BTreeSet;

impl State {
    /// Since when the user of this name is independent of their creator.
    #[must_use]
    pub fn confirmed_at(&self, name: &PrincipalName) -> Option<Stamp> {
        let at = *self.areas.administration.confirmed.get(name)?;
        let user = self.identity.user(&IdentityName::parse(name.as_str()).ok()?)?;
        (user.created < at).then_some(at)
    }
}

/// Whether the request is a confirmation, and the token may vouch for a colleague.
pub(super) fn may_approve(state: &State, request: &AdminRequest, token: &Token) -> bool {
    matches!(request, AdminRequest::Confirm(_) | AdminRequest::ConfirmProvider { .. }) && may_vouch(state, token)
}

/// Whether the token belongs to a person who is an approver of any kind. Confirming a colleague's identity does not need an
/// administrator.
pub(in crate::decide) fn may_vouch(state: &State, token: &Token) -> bool {
    let who = &token.principal;
    let is_person = match state.identity.login_source(who) {
        Some(LoginSource::Issuer(issuer)) => issuer.is_interactive(),
        source => matches!(source, Some(LoginSource::User(_))),
    };
    if !is_person || token.is_scoped() {
        return false;
    }
    let grants = state.grants_of(token);
    let rules: Vec<_> =
        grants.policies().flat_map(|policy| &policy.rules).filter(|rule| rule.capabilities.has(Capability::Approve)).collect();
    let is_approver = rules.iter().any(|rule| !rule.deny && (token.mfa || !rule.conditions.mfa))
        || state.areas.break_glass.profiles().any(|profile| profile.approver(who).is_some());
    // A deny rule without an environment could apply to this user or role, so any such rule disqualifies the approver.
    is_approver && token.terms.environments.is_empty() && !rules.iter().any(|rule| rule.deny && rule.environment.is_none())
}

/// The principals, besides the requester, of which the approver of a confirmation must be independent.
pub(super) fn parties(state: &State, request: &AdminRequest, approver: &PrincipalName) -> BTreeSet<PrincipalName> {
    match request {
        AdminRequest::Confirm(user) => {
            let name = user_principal(user);
            let own = state.areas.entities.all_logins_of(&name);
            let resetters = state.resetters(&name, None);
            if resetters.is_empty() || !own.contains(approver) || state.issuer_of(approver).is_none() {
                return BTreeSet::from([name.clone()]);
            }
            // A user who logs in through single sign-on may confirm their own password login after a reset. They must then be
            // independent only of those who created or reset that login.
            let creators = state.identity.user(user).map(|user| &user.created_by);
            resetters.into_iter().chain(creators).cloned().collect()
        }
        AdminRequest::ConfirmProvider { role, .. } => {
            state.changes_of_provider(role).into_iter().flat_map(|change| &change.authors).cloned().collect()
        }
        AdminRequest::Admit { workload, .. } => {
            let change = workload.grantee().and_then(|role| state.unconfirmed_change(&role));
            change.into_iter().flat_map(|change| &change.authors).cloned().collect()
        }
        _ => BTreeSet::new(),
    }
}

/// Checks that the caller may confirm without approval. The root token may, because a team of two has no third person to approve.
/// `name` is the subject as `holdfast user confirm` takes it.
pub(super) fn check_root_token(ctx: &RequestContext<'_>, subject: String, name: &str) -> Result<(), Rejection> {
    if ctx.is_root_token() {
        return Ok(());
    }
    Err(Rejection::Denied {
        principal: ctx.token.principal.to_string(),
        capability: "confirm".into(),
        subject,
        environment: SYSTEM.into(),
        why: format!("it needs a second person. Ask for approval with `holdfast user confirm {name} --propose`"),
    })
}

/// Admits a workload as an approver. The reviewers have seen its provider, so that is confirmed too.
pub(super) fn admit(ctx: &RequestContext<'_>, workload: &Workload) -> Result<Vec<Event>, Rejection> {
    let now = ctx.context.stamp;
    let mut events = vec![ctx.state.admit_workload(workload, now)?];
    if let Some(role) = workload.grantee().filter(|role| ctx.state.unconfirmed_change(role).is_some()) {
        events.extend(people::confirm_provider(ctx.state, &role, now)?);
    }
    Ok(events)
}

pub(super) fn confirm(ctx: &RequestContext<'_>, user: &IdentityName) -> Result<Vec<Event>, Rejection> {
    let state = ctx.state;
    let now = ctx.context.stamp;
    let name = user_principal(user);
    state.identity.user(user).ok_or_else(|| Rejection::missing(ObjectKind::User, user))?;
    if !state.areas.credentials.history(&name).is_some_and(|history| history.is_password_own) {
        return Err(Rejection::invalid(format!(
            "{user} has not chosen their own password: they must first accept the invitation, or run `holdfast user password {user} --current`"
        )));
    }
    // The inviter may have created a token that survives password changes before handing over the login.
    let is_left_over = |token: &&Token| {
        state.outlives_resets(token) && state.is_active_at(token, now) && state.lineage_principals(token).contains(&&name)
    };
    if state.confirmed_at(&name).is_none()
        && let Some(token) = state.tokens().find(is_left_over)
    {
        return Err(Rejection::invalid(format!(
            "a token of {user} does not depend on their password, so someone else may hold it: run `holdfast token revoke {}` first",
            token.accessor
        )));
    }
    let deleted = state
        .areas
        .administration
        .confirmed
        .keys()
        .filter(|principal| state.confirmed_at(principal).is_none())
        .cloned()
        .collect();
    let history = credentials::resets_cleared(state, &name, now);
    Ok(vec![to_event(AdministrationEvent::Confirmed { user: name, deleted }), history])
}
