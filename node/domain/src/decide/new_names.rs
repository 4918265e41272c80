//! Rejects new names that look like tokens. Users paste tokens by mistake, and a name stays in the journal forever.
//!
//! Existing objects keep their names and keep working.

use crate::event::Event;
use crate::guard::GuardEvent;
use crate::identity::IdentityEvent;
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::redaction::contains_token;
use crate::rejection::Rejection;
use crate::rotation::{RotationEvent, Schedule};
use crate::state::{Environment, State};

/// Rejects events that create a name containing a token. `state` is the state before them.
pub(super) fn check(state: &State, events: &[Event]) -> Result<(), Rejection> {
    if events.iter().any(|event| names_a_token(state, event)) {
        let why = "the name contains what looks like a token: choose another name, and revoke the token if it is real";
        return Err(Rejection::invalid(why));
    }
    Ok(())
}

/// Whether this event introduces a name that contains a token. Environment names cannot, because they have no `_`.
fn names_a_token(state: &State, event: &Event) -> bool {
    match event {
        Event::SecretVersionAdded { environment, path, .. } | Event::SecretRenamed { environment, to: path, .. } => {
            is_pasted_path(state, environment, path)
        }
        Event::PolicyPut { name, .. } => contains_token(name.as_str()) && !state.policies.contains_key(name),
        Event::RolePut { name, .. } => contains_token(name.as_str()) && !state.roles.contains_key(name),
        Event::TokenCreated { token } => is_pasted_principal(state, &token.principal),
        Event::Identity(event) => identity_names_a_token(state, event),
        Event::Guard(GuardEvent::SinkPut { sink, .. }) => {
            contains_token(sink.name.as_str()) && state.guard.outbox.sink(&sink.name).is_none()
        }
        Event::Guard(GuardEvent::RulePut { rule }) => {
            contains_token(rule.name.as_str()) && state.guard.rules.rule(&rule.name).is_none()
        }
        Event::Guard(GuardEvent::PromotionPlanned { plan }) => {
            plan.items.iter().any(|item| is_pasted_path(state, &plan.to, &item.to))
        }
        Event::Rotation(RotationEvent::ConnectionPut { environment, connection }) => {
            let known = &state.rotation.environment(environment).connections;
            contains_token(connection.name.as_str()) && !known.contains_key(&connection.name)
        }
        Event::Rotation(RotationEvent::SchedulePut { environment, schedule }) => is_pasted_target(state, environment, schedule),
        Event::Area(event) => state.areas.new_names(event).into_iter().any(contains_token),
        _ => false,
    }
}

fn identity_names_a_token(state: &State, event: &IdentityEvent) -> bool {
    match event {
        IdentityEvent::UserCreated { user } => contains_token(user.name.as_str()),
        IdentityEvent::MachineCreated { machine } => contains_token(machine.name.as_str()),
        IdentityEvent::CertRolePut { role } => {
            contains_token(role.name.as_str()) && state.identity.cert_role(&role.name).is_none()
        }
        IdentityEvent::IssuerPut { issuer } => {
            contains_token(issuer.name.as_str()) && state.identity.issuer(&issuer.name).is_none()
        }
        IdentityEvent::TokenCreatedWith { token, .. } => is_pasted_principal(state, &token.principal),
        IdentityEvent::CubbyholeWritten { kept: entry } => {
            contains_token(entry.path.as_str()) && state.identity.cubbyhole_entry(entry.token, &entry.path).is_none()
        }
        _ => false,
    }
}

/// Whether the path looks like a token, and no secret exists there.
fn is_pasted_path(state: &State, environment: &EnvironmentName, path: &SecretPath) -> bool {
    let is_known = || state.environments.get(environment).is_some_and(|env| env.secrets.contains_key(path));
    contains_token(path.as_str()) && !is_known()
}

/// Whether the name looks like a token, and no login or token has it yet.
fn is_pasted_principal(state: &State, principal: &PrincipalName) -> bool {
    let has_token = || state.tokens().any(|token| token.principal == *principal);
    contains_token(principal.as_str()) && state.identity.login_source(principal).is_none() && !has_token()
}

/// Whether the path or folder looks like a token, and there is neither a schedule for it nor a secret.
fn is_pasted_target(state: &State, environment: &EnvironmentName, schedule: &Schedule) -> bool {
    let start = schedule.target.prefix();
    let has_secrets = |env: &Environment| env.secrets.keys().any(|path| path.as_str().starts_with(start));
    let is_known = || state.environments.get(environment).is_some_and(has_secrets);
    contains_token(start) && !state.rotation.environment(environment).schedules.contains_key(&schedule.target) && !is_known()
}
