//! Changes a password for a caller who gives the current one. A wrong one counts as a failed login, so that a stolen token does not
//! allow unlimited guesses.

use crate::decide::{Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginFailure, PasswordChange, PasswordHash};
use crate::ids::IdentityName;
use crate::operation::SAFE_DEFAULTS_LEVEL;
use crate::rejection::{Reason, Rejection};
use crate::state::State;
use crate::token::Login;

impl RequestContext<'_> {
    /// `is_match` is looked at last: a refusal that is not counted must not reveal whether the guess was right.
    pub(super) fn change_password(
        &self,
        name: IdentityName,
        password: PasswordHash,
        credential: u64,
        is_match: bool,
    ) -> DecideResult {
        let user = self.own_user(&name).map_or_else(|| self.user_to_reset(&name), Ok)?;
        if credential != user.credential {
            return Err(Rejection::outdated(format!("the credential of {name}"), user.credential, credential));
        }
        if user.failures.is_locked_at(self.context.stamp) {
            return Err(Rejection::invalid(format!(
                "{name} is locked out after too many failed attempts, so the current password was not checked: wait, or ask an \
                 administrator to run `holdfast user unlock {name}`"
            )));
        }
        if !is_match {
            return Err(Reason::WrongPassword { name: name.to_string() }.into());
        }
        self.set_password(PasswordChange { name, password, proven: Some(credential) })
    }
}

/// The failed login that accompanies the refusal of a wrong current password. A retry only repeats that refusal, and is not counted.
pub(crate) fn wrong_password_event(state: &State, context: &Context, rejection: &Rejection) -> Option<Event> {
    let Some(Reason::WrongPassword { name }) = rejection.reason() else { return None };
    let is_retry = context.final_answer(state).is_some_and(|first| first.refusal.is_some());
    // A member of the previous release would store a receipt for the refusal.
    if is_retry || state.members().level() < SAFE_DEFAULTS_LEVEL {
        return None;
    }
    let user = IdentityName::parse(&name).ok()?;
    Some(Event::Identity(IdentityEvent::LoginFailed { login: Login::Password, user: Some(user), cause: LoginFailure::Secret }))
}
