//! What routes forbid for ordinary reads and writes.
//!
//! The check of writes looks at the records that a request would write, so it covers every API.

use super::definitions::permit_redirect;
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath, Stamp};
use crate::rejection::{Reason, Rejection};
use crate::state::State;

pub(in crate::decide) fn check_effects(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    let state = ctx.state;
    if state.areas.stores.is_empty() {
        return Ok(());
    }
    for event in events {
        match event {
            Event::SecretVersionAdded { environment, path, .. } => check_new_value(ctx, environment, path)?,
            Event::SecretRenamed { environment, from, to, .. } => {
                check_not_pulled(state, environment, from)?;
                check_new_value(ctx, environment, to)?;
            }
            // Older versions are Holdfast's own, and can be deleted.
            Event::SecretVersionsDeleted { environment, path, versions, .. }
            | Event::SecretVersionsDestroyed { environment, path, versions, .. }
                if versions.contains(&state.environment(environment)?.secret(path)?.newest) =>
            {
                check_not_pulled(state, environment, path)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Refuses a change of a secret whose one writer is its store.
pub(in crate::decide) fn check_not_pulled(
    state: &State,
    environment: &EnvironmentName,
    path: &SecretPath,
) -> Result<(), Rejection> {
    let Some((route, _)) = state.areas.stores.of(environment).pulled(path) else { return Ok(()) };
    Err(Reason::PulledSecret { path: path.to_string(), store: route.store.to_string(), route: route.name.to_string() }.into())
}

/// Refuses a read of a pulled value that no store has confirmed for longer than its route allows.
pub(in crate::decide) fn check_fresh(
    state: &State,
    environment: &EnvironmentName,
    path: &SecretPath,
    version: u64,
    now: Stamp,
) -> Result<(), Rejection> {
    let freshness = state.areas.stores.of(environment).freshness(path, now);
    let Some(freshness) = freshness.filter(|freshness| freshness.is_expired) else { return Ok(()) };
    let age_s = now.0.saturating_sub(freshness.confirmed.0) / 1_000_000;
    Err(Reason::StaleValue { path: path.to_string(), version, store: freshness.store.to_string(), age_s }.into())
}

/// Checks a write of a new value. The path must not be pulled from a store. Changing a store's credential needs extra
/// permissions, because it could redirect the store's routes to another account.
fn check_new_value(ctx: &RequestContext<'_>, environment: &EnvironmentName, path: &SecretPath) -> Result<(), Rejection> {
    let env = ctx.state.areas.stores.of(environment);
    check_not_pulled(ctx.state, environment, path)?;
    if let Some(route) =
        env.pull_route(path).filter(|_| ctx.state.environment(environment).is_ok_and(|own| own.secret(path).is_err()))
    {
        let store = route.store.to_string();
        return Err(Reason::PulledFolder { path: path.to_string(), store, route: route.name.to_string() }.into());
    }
    for store in env.stores.values().filter(|store| store.credential.as_ref() == Some(path)) {
        let because =
            |rejection: Rejection| rejection.with_detail(&format!("; {path} is the credential of store {}", store.name));
        permit_redirect(ctx, environment, &store.name).map_err(because)?;
    }
    Ok(())
}
