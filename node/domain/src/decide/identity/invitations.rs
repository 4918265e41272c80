//! Inviting a user, and accepting the invitation.

use crate::decide::areas::credentials;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{
    Acceptance, Enrolment, INVITATION_PREFIX, IdentityEvent, Invite, Invitee, PasswordChange, Totp, User, UserSpec, WrapSpec,
    Wrapped, user_principal,
};
use crate::ids::TokenHash;
use crate::limits;
use crate::operation::Operation;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::is_within;
use bytes::Bytes;

impl RequestContext<'_> {
    /// The caller gets the link and could use it, so this is decided and recorded as if they chose the password.
    pub(in crate::decide) fn invite(&self, invite: Invite, is_without_policy: bool) -> DecideResult {
        let Invite { name, placeholder: password, ttl_ms, invitee } = invite;
        let link = WrapSpec {
            hash: password.hash,
            payload: Bytes::new(),
            about: format!("{INVITATION_PREFIX}{name}"),
            ttl_ms,
            of: None,
        };
        let mut events = match invitee {
            Invitee::New { grants, requires_totp } => {
                self.create_user(UserSpec { name, password, grants, requires_totp }, is_without_policy)?.0
            }
            Invitee::Existing { reset_totp } => self.reset_user(PasswordChange { name, password, proven: None }, reset_totp)?,
        };
        events.extend(self.wrap(link)?.0);
        Ok((events, CommandReply::Done))
    }

    fn reset_user(&self, change: PasswordChange, reset_totp: bool) -> Result<Vec<Event>, Rejection> {
        let name = change.name.clone();
        // The password comes last, because its entry in the reset history supersedes that of the second factor.
        let mut events = if reset_totp { self.remove_totp(name.clone())?.0 } else { Vec::new() };
        events.extend(self.set_password(change)?.0);
        let user = self.state.identity.user(&name).ok_or_else(|| Rejection::missing(ObjectKind::User, &name))?;
        if user.disabled {
            return Err(Rejection::invalid(format!(
                "{name} is disabled and could not accept an invitation: enable the user first"
            )));
        }
        // Revoke the previous invitation if it is still valid. An expired one is swept with the other expired wrapping tokens.
        let earlier = user.invitation().and_then(|hash| self.state.identity.wrapped(hash));
        events.extend(earlier.filter(|link| self.context.stamp < link.expires).map(super::wrapping::removal_event));
        Ok(events)
    }
}

/// Checks an invitation, and uses it up if the request carries the user's new credentials.
pub(super) fn redeem(state: &State, context: &Context, hash: &TokenHash, acceptance: Option<&Acceptance>) -> DecideResult {
    let (link, user) = state.identity.invitation(hash).ok_or_else(not_valid)?;
    let looked_up = vec![Event::Observed { operation: Operation::WrapLookup, environment: None, subject: link.about.clone() }];
    // A retry after a lost response: only the node that hashed this password knows its salt.
    if acceptance.is_some_and(|acceptance| user.password.as_ref() == Some(&acceptance.password)) {
        return Ok((looked_up, CommandReply::Done));
    }
    check_valid(state, context, link, user)?;
    let Some(Acceptance { password, totp }) = acceptance else { return Ok((looked_up, CommandReply::Done)) };
    let mut events = vec![
        IdentityEvent::Unwrapped { accessor: link.accessor, about: link.about.clone() },
        IdentityEvent::UserPasswordSet { name: user.name.clone(), password: Some(password.clone()), digest: password.digest() },
    ];
    events.extend(enrol(context, user, totp.as_ref())?);
    let history = credentials::own_password_chosen(state, &user_principal(&user.name));
    Ok((events.into_iter().map(Event::Identity).chain([history]).collect(), CommandReply::Done))
}

fn not_valid() -> Rejection {
    Rejection::NotLoggedIn("the invitation is unknown, has expired or was revoked: ask for a new one".into())
}

fn check_valid(state: &State, context: &Context, link: &Wrapped, user: &User) -> Result<(), Rejection> {
    if link.unwrapped.is_some() {
        return Err(Rejection::NotLoggedIn(
            "the invitation has already been used: if that was not you, tell your administrator".into(),
        ));
    }
    let has_expired = link.expires <= context.stamp || state.has_grant_ended(&link.accessor, context.stamp);
    if has_expired || user.disabled || user.invitation() != Some(&link.hash) {
        return Err(not_valid());
    }
    if !is_within(&user.grants.networks, context.address) {
        return Err(Rejection::NotLoggedIn("the invited user may not log in from this address".into()));
    }
    state.check_creator_not_suspended(link, context.stamp)
}

fn enrol(context: &Context, user: &User, enrolment: Option<&Enrolment>) -> Result<Vec<IdentityEvent>, Rejection> {
    let name = &user.name;
    let Some(Enrolment { sealed, recovery, steps }) = enrolment else {
        if user.requires_totp && user.totp.is_none() {
            return Err(Rejection::invalid(format!("{name} must enrol a second factor: give a code from the authenticator")));
        }
        return Ok(Vec::new());
    };
    if user.totp.is_some() {
        return Err(Rejection::invalid(format!("{name} has a second factor, and this invitation does not reset it")));
    }
    if recovery.len() > limits::RECOVERY_CODES || sealed.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid("the second factor is too large"));
    }
    let totp = Totp::new(sealed.clone(), recovery.clone());
    let step = totp.valid_step(steps, context.clock);
    let step = step.ok_or_else(|| Rejection::invalid("the code is wrong or has expired: try the next one"))?;
    Ok(vec![
        IdentityEvent::TotpEnrolled { name: name.clone(), sealed: totp.sealed, digest: totp.digest, recovery: totp.recovery },
        // The code has authenticated nothing yet. It stays valid for the first login, which would otherwise wait for the next one.
        IdentityEvent::TotpConfirmed { name: name.clone(), step: step - 1 },
    ])
}
