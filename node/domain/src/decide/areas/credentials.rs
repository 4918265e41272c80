//! Records who resets a user's credentials, and raises an alert if that user is an approver.
//!
//! Creating a user, resending their first invitation and enrolling the first second factor are not resets. A user's own password change does not undo one, because the person
//! who reset the password can make that change too.

use crate::areas::AreaEvent;
use crate::areas::credentials::{CredentialsEvent, NoRequest, ResetHistory};
use crate::decide::{Context, DecideResult, RequestContext, SYSTEM_PRINCIPAL, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::identity::{IdentityEvent, User, user_principal};
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::policy::{Capability, PolicyView, ROOT};
use crate::state::State;
use crate::token::{Login, Token};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    OwnPassword,
    Password,
    SecondFactor,
    Deleted,
    /// The user was created by a login that someone else created or reset.
    Created,
    CreatedAgain,
}

pub(super) fn decide(_ctx: &RequestContext<'_>, command: &NoRequest) -> DecideResult {
    match *command {}
}

pub(super) fn system_command(_state: &State, _context: &Context, system_command: &NoRequest) -> DecideResult {
    match *system_command {}
}

/// The records that accompany an event which the holder of `token` caused.
pub(in crate::decide) fn accompanying_records(state: &State, token: &Token, event: &IdentityEvent, now: Stamp) -> Vec<Event> {
    let Some((user, change)) = change_of(state, token, event) else { return Vec::new() };
    let name = user_principal(&user.name);
    let history = Event::Area(AreaEvent::Credentials(history_after(state, token, &name, change, now)));
    std::iter::once(history).chain(approver_alert(state, &token.principal, user, change)).collect()
}

impl State {
    /// Whether a break-glass profile names the user as approver or reviewer, or a policy lets them approve something.
    #[must_use]
    pub fn is_approver(&self, user: &User) -> bool {
        let name = user_principal(&user.name);
        let policies: Vec<_> = user.grants.policies.iter().cloned().chain(self.areas.entities.login_policies(&name)).collect();
        let mut rules = self.policies_of(&policies, &user.grants.roles).flat_map(PolicyView::native_rules);
        rules.any(|rule| !rule.deny && rule.capabilities.has(Capability::Approve))
            || self
                .areas
                .break_glass
                .profiles()
                .any(|profile| profile.is_approver_or_reviewer(&name) || self.decides_as_member(profile, &name))
    }
}

fn change_of<'a>(state: &'a State, token: &Token, event: &'a IdentityEvent) -> Option<(&'a User, Change)> {
    let is_own = |user: &User| {
        let name = user_principal(&user.name);
        state.lineage(token).all(|token| token.principal == name)
            && state.lineage(token).any(|token| token.login == Login::Password)
    };
    match event {
        IdentityEvent::UserPasswordSet { name, .. } => {
            let user = state.identity.user(name).filter(|user| !is_resent_invitation(state, token, user));
            user.map(|user| (user, if is_own(user) { Change::OwnPassword } else { Change::Password }))
        }
        IdentityEvent::TotpEnrolled { name, .. } | IdentityEvent::TotpRemoved { name } => {
            state.identity.user(name).filter(|user| user.totp.is_some() && !is_own(user)).map(|user| (user, Change::SecondFactor))
        }
        // Lifting the requirement is a reset only for a user without a second factor: an enrolled one still applies until it is
        // removed.
        IdentityEvent::TotpRequirementSet { name, required: false } => {
            let user = state.identity.user(name).filter(|user| user.requires_totp && user.totp.is_none() && !is_own(user));
            user.map(|user| (user, Change::SecondFactor))
        }
        IdentityEvent::UserDeleted { name } => state.identity.user(name).map(|user| (user, Change::Deleted)),
        IdentityEvent::UserCreated { user } => match state.areas.credentials.history(&user_principal(&user.name)) {
            Some(_) => Some((&**user, Change::CreatedAgain)),
            None => (!indirect_creators(state, token).is_empty()).then_some((&**user, Change::Created)),
        },
        _ => None,
    }
}

/// Whether this password change only resends an invitation: the login is unused, and the caller is already treated as its
/// creator.
fn is_resent_invitation(state: &State, token: &Token, user: &User) -> bool {
    let name = user_principal(&user.name);
    let is_untouched = |history: &ResetHistory| history.replaced == Stamp(0) && !history.is_password_own;
    let is_unused = user.invitation().is_some() && state.areas.credentials.history(&name).is_none_or(is_untouched);
    is_unused
        && token.principal == user.created_by
        && callers(state, token).iter().all(|by| state.login_controllers(&name).contains(by))
}

/// The record for a user who is confirmed as independent. Their earlier requests and approvals stay tied to who reset them.
pub(super) fn resets_cleared(state: &State, user: &PrincipalName, now: Stamp) -> Event {
    let old = history_of(state, user);
    let formerly = distinct(old.reset_by.iter().chain(&old.formerly).chain(&old.created_under));
    let history = ResetHistory { reset_by: Vec::new(), created_under: Vec::new(), formerly, replaced: now, ..old };
    Event::Area(AreaEvent::Credentials(CredentialsEvent::Changed(Arc::new(history))))
}

/// The record for a user who has accepted an invitation. A reset stays in the history, because the inviter had the link too.
pub(in crate::decide) fn own_password_chosen(state: &State, user: &PrincipalName) -> Event {
    let history = ResetHistory { is_password_own: true, ..history_of(state, user) };
    Event::Area(AreaEvent::Credentials(CredentialsEvent::Changed(Arc::new(history))))
}

fn history_of(state: &State, user: &PrincipalName) -> ResetHistory {
    state.areas.credentials.history(user).cloned().unwrap_or_else(|| ResetHistory {
        user: user.clone(),
        reset_by: distinct(state.resetters(user, None)),
        formerly: Vec::new(),
        replaced: Stamp(0),
        is_password_own: false,
        created_under: Vec::new(),
    })
}

fn history_after(state: &State, token: &Token, user: &PrincipalName, change: Change, now: Stamp) -> CredentialsEvent {
    let mut history = history_of(state, user);
    match change {
        Change::OwnPassword => history.is_password_own = true,
        // The person who reset the password still knows it.
        Change::SecondFactor => history.reset_by = distinct(history.reset_by.iter().chain(&callers(state, token))),
        Change::Password | Change::CreatedAgain => {
            history.formerly = distinct(history.reset_by.iter().chain(&history.formerly).chain(&history.created_under));
            history.created_under.clear();
            history.reset_by = callers(state, token);
            history.replaced = now;
            history.is_password_own = false;
        }
        Change::Deleted if state.areas.credentials.count() >= limits::IDENTITIES_MAX => {
            return CredentialsEvent::Forgotten(user.clone());
        }
        Change::Deleted => {}
        Change::Created => history.created_under = indirect_creators(state, token),
    }
    CredentialsEvent::Changed(Arc::new(history))
}

/// Everyone who may be using this token, its principal first. That includes a person who logged in with a password that they had reset.
fn callers(state: &State, token: &Token) -> Vec<PrincipalName> {
    let resetters = resetters(state, token);
    let creators = state.creator_chain(token);
    distinct(std::iter::once(&token.principal).chain(&resetters).chain(&creators))
}

/// The other principals who may control a token that creates a user. The creator's name is not enough to find them later, because
/// a token can have any name and users can be deleted.
fn indirect_creators(state: &State, token: &Token) -> Vec<PrincipalName> {
    let mut names = resetters(state, token);
    let is_other = |name: &PrincipalName| *name != token.principal && ![ROOT, SYSTEM_PRINCIPAL].contains(&name.as_str());
    names.extend(state.creator_chain(token).into_iter().filter(is_other));
    distinct(&names)
}

/// Who may have obtained this token through a reset, or by changing an identity provider.
fn resetters(state: &State, token: &Token) -> Vec<PrincipalName> {
    let mut names: Vec<&PrincipalName> = state.provider_authors(token);
    for name in state.lineage_principals(token) {
        names.extend(state.resetters(name, state.outlives_resets(token).then_some(Stamp(0))));
        names.extend(state.created_under(name));
    }
    distinct(names)
}

fn distinct<'a>(names: impl IntoIterator<Item = &'a PrincipalName>) -> Vec<PrincipalName> {
    let mut seen = BTreeSet::new();
    names.into_iter().filter(|name| seen.insert(*name)).take(limits::CONTROLLERS_MAX).cloned().collect()
}

fn approver_alert(state: &State, by: &PrincipalName, user: &User, change: Change) -> Option<Event> {
    let what = match change {
        Change::Password => "reset the password",
        Change::SecondFactor => "reset the second factor",
        Change::CreatedAgain => "re-created the deleted login",
        Change::OwnPassword | Change::Created | Change::Deleted => return None,
    };
    let name = &user.name;
    let text =
        format!("{by} {what} of the approver {name}, and may be able to approve in that name: check that {name} asked for it");
    let subject = format!("approver {name}: {by} {what}");
    alert(state, AlertKind::Governance, Severity::Warning, &subject, text).filter(|_| state.is_approver(user))
}
