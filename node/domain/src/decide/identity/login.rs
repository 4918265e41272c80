//! Decides unauthenticated requests: logins, unwrapping and invitations.

use super::providers::apply_statement;
use super::token_attributes::attach_attributes;
use super::vault_settings::{apply_mount_limits, apply_use_limit};
use crate::decide::areas::people;
use crate::decide::{CommandReply, Context, DecideResult};
use crate::event::Event;
use crate::identity::{IdentityEvent, LoginCommand, LoginFailure, ProviderReport};
use crate::ids::{IdentityName, Stamp};
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;

/// The cause of a failed login, and the user, if known.
pub(super) struct FailedLogin {
    pub(super) user: Option<IdentityName>,
    pub(super) cause: LoginFailure,
}

/// Why a login produced no token.
pub(super) enum LoginError {
    /// Authentication failed.
    Failed(FailedLogin),
    /// Rejected for another reason, usually because the API layer verified it against outdated state and may retry.
    Rejected(Rejection),
}

impl From<FailedLogin> for LoginError {
    fn from(failed: FailedLogin) -> LoginError {
        LoginError::Failed(failed)
    }
}

/// The audit event and token of a successful login.
pub(super) type Authenticated = (IdentityEvent, Token);

/// Authenticates a login, without checking the limits on the number of tokens. `None` for other commands.
fn authenticate(state: &State, context: &Context, command: &LoginCommand) -> Option<Result<Authenticated, LoginError>> {
    Some(match command {
        LoginCommand::Password(login) => super::password::authenticate(state, context, login),
        LoginCommand::Machine(login) => super::approle::authenticate(state, context, login).map_err(LoginError::Failed),
        LoginCommand::Certificate(login) => super::certificates::authenticate(state, context, login).map_err(LoginError::Failed),
        LoginCommand::Jwt(login) => super::jwt::authenticate(state, context, login),
        LoginCommand::Directory(login) => super::ldap::authenticate(state, context, login),
        LoginCommand::JwtRefused { issuer, version, cause } | LoginCommand::DirectoryRefused { issuer, version, cause, .. } => {
            Err(super::jwt::refuse(state, issuer, *version, *cause))
        }
        LoginCommand::Unwrap { .. }
        | LoginCommand::LookupWrapped { .. }
        | LoginCommand::Invitation { .. }
        | LoginCommand::Flawed { .. }
        | LoginCommand::Pipeline(_)
        | LoginCommand::Provider(_)
        | LoginCommand::SshPassword { .. } => return None,
    })
}

/// Decides a request that comes without a token.
pub(crate) fn log_in(state: &State, context: &Context, command: &LoginCommand) -> DecideResult {
    if let Some(token) = command.token().and_then(|hash| state.token(hash)) {
        // A retry after a lost response: only the node that generated this token knows its hash.
        let operation = command.describe().0;
        let event = Event::Observed { operation, environment: None, subject: token.accessor.to_string() };
        return Ok((vec![event], CommandReply::Done));
    }
    let (command, report) = command.split();
    match command {
        LoginCommand::Unwrap { hash } => super::wrapping::unwrap_once(state, context, hash),
        LoginCommand::LookupWrapped { hash } => super::wrapping::look_up(state, context, hash),
        LoginCommand::Invitation { hash, acceptance } => super::invitations::redeem(state, context, hash, acceptance.as_deref()),
        LoginCommand::Flawed { rejection, .. } => Err(rejection.clone()),
        login => match authenticate(state, context, login) {
            Some(Ok((event, mut token))) => {
                let person_records = match check_person(state, context, login, report, &mut token) {
                    // Uses the generic failure message, so as not to reveal that the user is disabled.
                    Err(Rejection::NotLoggedIn(_)) => return Err(refusal(state, login)),
                    checked => checked?,
                };
                let (token, attributes) = match login {
                    LoginCommand::Directory(login) => super::ldap::apply_settings(login, token),
                    _ => (apply_use_limit(state, token), None),
                };
                let (token, attributes) = apply_mount_limits(state, context.address, token, attributes)?;
                let mut events = vec![login_record(login, event)];
                events.extend(attach_attributes(state, super::admit(state, context, token)?, attributes));
                events.extend(person_records);
                Ok((events, CommandReply::Done))
            }
            Some(Err(LoginError::Rejected(rejection))) => Err(rejection),
            Some(Err(LoginError::Failed(_))) | None => Err(refusal(state, login)),
        },
    }
}

/// Refuses a disabled person. Returns the records that a provider's statement leads to.
fn check_person(
    state: &State,
    context: &Context,
    login: &LoginCommand,
    report: Option<&ProviderReport>,
    token: &mut Token,
) -> Result<Vec<Event>, Rejection> {
    if state.is_past_end_date(token, context.stamp) {
        return Err(Rejection::NotLoggedIn("their end date has passed".to_owned()));
    }
    if state.is_disabled(token) {
        return Err(Rejection::NotLoggedIn("their entity is disabled".to_owned()));
    }
    match report {
        Some(ProviderReport::Stated(statement)) => apply_statement(state, context, login, statement, token),
        Some(ProviderReport::Refused(cause)) => Err(Rejection::NotLoggedIn(cause.clone())),
        None => Ok(Vec::new()),
    }
}

/// An LDAP login is authenticated like a JWT of its mount's issuer, but recorded as an LDAP login.
fn login_record(login: &LoginCommand, event: IdentityEvent) -> Event {
    match (login, event) {
        (LoginCommand::Directory(_), IdentityEvent::JwtLoggedIn { subject, .. }) => {
            Event::Observed { operation: Operation::LoginLdap, environment: None, subject }
        }
        (_, event) => Event::Identity(event),
    }
}

/// The machine that a login is for. The command has only its role id, which is not recorded.
pub(crate) fn machine_of<'a>(state: &'a State, command: &LoginCommand) -> Option<&'a IdentityName> {
    let LoginCommand::Machine(login) = command else { return None };
    state.identity.machine_by_role_id(&login.role_id).map(|machine| &machine.name)
}

/// One message for each auth method, which does not reveal the cause, or whether the user exists or is locked out.
fn refusal(state: &State, command: &LoginCommand) -> Rejection {
    let message = match command {
        LoginCommand::Password(_) => {
            let minutes = state.areas.lockout.period_ms() / 60_000;
            return Rejection::NotLoggedIn(format!(
                "the name, the password or the code is wrong, or the user may not log in from here or at all; 5 failures within 15 \
                 minutes lock a user for {minutes} minutes"
            ));
        }
        LoginCommand::Machine(_) => "the role id or the secret id is wrong, has expired, or is not allowed from this address",
        LoginCommand::Certificate(_) => "the certificate matches no role, or is not allowed from this address",
        LoginCommand::Jwt(_) | LoginCommand::JwtRefused { .. } | LoginCommand::Pipeline(_) | LoginCommand::Provider(_) => {
            "the identity provider's token was not accepted"
        }
        LoginCommand::Directory(_) => "the LDAP login was not accepted",
        LoginCommand::DirectoryRefused { issuer, .. } => {
            return Rejection::NotLoggedIn(format!("the LDAP login at {issuer} was not accepted"));
        }
        LoginCommand::Unwrap { .. }
        | LoginCommand::LookupWrapped { .. }
        | LoginCommand::Invitation { .. }
        | LoginCommand::Flawed { .. }
        | LoginCommand::SshPassword { .. } => "the request is not a login",
    };
    Rejection::NotLoggedIn(message.to_owned())
}

/// Whether this failure locks the user out.
pub(crate) fn triggers_lockout(state: &State, context: &Context, user: &IdentityName, cause: LoginFailure) -> bool {
    let failures = state.identity.user(user).map(|user| user.failures.clone()).filter(|_| cause.affects_lockout());
    failures.is_some_and(|mut failures| {
        // The failure's record follows that of the refusal.
        let at = Stamp(context.stamp.0 + 1);
        failures.add(at, state.areas.lockout.period_ms());
        failures.is_locked_at(at)
    })
}

/// The events for a rejected login: the failure count and its cause, or an alert about a reused wrapping token.
pub(crate) fn failure_events(state: &State, context: &Context, command: &LoginCommand) -> Vec<Event> {
    if let LoginCommand::Unwrap { hash } | LoginCommand::LookupWrapped { hash } = command {
        return super::wrapping::interception_alert(state, context, hash).into_iter().collect();
    }
    let (login, report) = command.split();
    match authenticate(state, context, login) {
        Some(Err(LoginError::Failed(FailedLogin { user, cause }))) => {
            let failed = Event::Identity(IdentityEvent::LoginFailed { login: login.auth_method(), user, cause });
            let Some(ProviderReport::Refused(why)) = report else { return vec![failed] };
            vec![failed, people::refusal_record(&login.describe().2, why)]
        }
        Some(Ok((_, mut token))) if report.is_some() => match check_person(state, context, login, report, &mut token) {
            Err(Rejection::NotLoggedIn(why)) => {
                vec![people::refusal_record(token.principal.as_str(), &format!("{}: {why}", state.label(&token.principal)))]
            }
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// The event that consumes one use of a token, if it has a use limit.
pub(crate) fn token_use_event(token: &Token) -> Option<Event> {
    let left = token.terms.uses_left?.saturating_sub(1);
    Some(Event::Identity(IdentityEvent::TokenUsed { accessor: token.accessor, principal: token.principal.clone(), left }))
}
