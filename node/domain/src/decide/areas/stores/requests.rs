//! Requests about one secret, which the leader then carries out: resolving drift, and rotation by the store.

use super::definitions::permit_route;
use super::{conflict, copy_event};
use crate::areas::stores::{CopyStep, DriftKind, Keep, StoreCopy};
use crate::decide::RequestContext;
use crate::event::Event;
use crate::ids::{EnvironmentName, IdentityName, SecretPath};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::Rejection;

pub(super) fn resolve(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    path: &SecretPath,
    store: Option<&IdentityName>,
    keep: Keep,
) -> Result<Event, Rejection> {
    ctx.permit(Capability::Read, environment, path.clone())?;
    let env = ctx.state.areas.stores.of(environment);
    let stores = env.stores.keys().filter(|name| store.is_none_or(|store| store == *name));
    let drifted: Vec<_> = stores.filter_map(|name| env.copy(name, path)).filter(|copy| copy.drift.is_some()).collect();
    let copy = match drifted.as_slice() {
        [] => return Err(conflict(path, "without drift", "drifted: `holdfast route check` looks for drift now")),
        [copy] => *copy,
        several => {
            let names: Vec<_> = several.iter().map(|copy| copy.store.as_str()).collect();
            return Err(Rejection::invalid(format!("{path} has drifted in several stores: name one of {}", names.join(", "))));
        }
    };
    permit_route(ctx, environment, &copy.route)?;
    if keep == Keep::Theirs
        && copy.drift.as_ref().is_some_and(|drift| matches!(drift.kind, DriftKind::Deleted | DriftKind::Disabled))
    {
        let permit = ctx.permit(Capability::Delete, environment, path.clone());
        permit.map_err(|rejection| rejection.with_detail("; it was deleted in the store"))?;
    }
    let copy = StoreCopy { resolution: Some(keep), error: String::new(), turn: ctx.seq(0).0, ..StoreCopy::clone(copy) };
    Ok(copy_event(environment, CopyStep::ResolutionRequested, copy))
}

pub(super) fn rotate(
    ctx: &RequestContext<'_>,
    environment: &EnvironmentName,
    path: &SecretPath,
    every_ms: Option<u64>,
) -> Result<Event, Rejection> {
    let env = ctx.state.areas.stores.of(environment);
    let not_pulled = || conflict(path, "not pulled from a store", "pulled for its store to rotate it");
    let (route, copy) = env.pulled(path).ok_or_else(not_pulled)?;
    permit_route(ctx, environment, &route.name)?;
    if !env.stores.get(&route.store).is_some_and(|store| store.can_rotate()) {
        return Err(Rejection::invalid(format!(
            "store {} cannot rotate secrets: only AWS Secrets Manager and Vault's database engine can",
            route.store
        )));
    }
    let mut copy = StoreCopy { turn: ctx.seq(0).0, ..StoreCopy::clone(copy) };
    match every_ms {
        Some(every_ms) if every_ms != 0 && !(limits::ROTATION_MS_MIN..=limits::ROTATION_MS_MAX).contains(&every_ms) => {
            return Err(Rejection::invalid("the rotation interval must be between one minute and ten years"));
        }
        Some(every_ms) => copy.rotation.every_ms = every_ms,
        None if copy.drift.is_some() => return Err(conflict(path, "drifted", "resolved first: run `holdfast route resolve`")),
        None => {
            copy.rotation.is_wanted = copy.rotation.started.is_none();
            copy.rotation.failure = None;
        }
    }
    Ok(copy_event(environment, CopyStep::RotationRequested, copy))
}
