//! Logging in with a password, and a second factor where there is one.

use super::login::{Authenticated, FailedLogin, LoginError};
use crate::decide::Context;
use crate::identity::{IdentityEvent, LoginFailure, PasswordLogin, SecondFactor, User, user_principal};
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::{Login, is_within};

pub(super) fn authenticate(state: &State, context: &Context, login: &PasswordLogin) -> Result<Authenticated, LoginError> {
    let Some(user) = state.identity.user(&login.user) else {
        return Err(FailedLogin { user: None, cause: LoginFailure::Unknown }.into());
    };
    if login.credential != user.credential {
        return Err(LoginError::Rejected(Rejection::outdated(
            format!("the credential of {}", user.name),
            user.credential,
            login.credential,
        )));
    }
    let failed = |cause| FailedLogin { user: Some(user.name.clone()), cause };
    if user.failures.is_locked_at(context.stamp) {
        return Err(failed(LoginFailure::Locked).into());
    }
    if !login.password_fits {
        return Err(failed(LoginFailure::Secret).into());
    }
    if user.disabled {
        return Err(failed(LoginFailure::Disabled).into());
    }
    if !is_within(&user.grants.networks, context.address) {
        return Err(failed(LoginFailure::Address).into());
    }
    let (step, recovery) = verify_second_factor(user, context, &login.factor).map_err(failed)?;
    let mfa = step.is_some() || recovery.is_some();
    let token = user.grants.token(login.token, user_principal(&user.name), Login::Password, mfa, context);
    Ok((IdentityEvent::UserLoggedIn { name: user.name.clone(), step, recovery }, token))
}

type UsedFactor = (Option<u64>, Option<[u8; 32]>);

fn verify_second_factor(user: &User, context: &Context, factor: &SecondFactor) -> Result<UsedFactor, LoginFailure> {
    match (&user.totp, factor) {
        (None, _) if user.requires_totp => Err(LoginFailure::NoCode),
        (None, _) => Ok((None, None)),
        (Some(_), SecondFactor::None) => Err(LoginFailure::NoCode),
        (Some(totp), SecondFactor::Code(steps)) => {
            let step = totp.valid_step(steps, context.clock).ok_or(LoginFailure::Code)?;
            Ok((Some(step), None))
        }
        (Some(totp), SecondFactor::Recovery(hash)) => {
            if totp.recovery.contains(hash) {
                Ok((None, Some(*hash)))
            } else {
                Err(LoginFailure::Code)
            }
        }
    }
}
