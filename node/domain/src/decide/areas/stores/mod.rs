//! The rules of external secret stores.
//!
//! | file | decides |
//! |---|---|
//! | `definitions` | who may write stores and routes |
//! | `requests` | requests to resolve drift, and to rotate by the store |
//! | `restrictions` | what routes forbid for ordinary reads and writes |
//! | `system_command` | circuit breakers, failover and scans |
//! | `updates` | what the leader has done for single secrets |

mod definitions;
mod requests;
mod restrictions;
mod system_command;
mod updates;

pub(in crate::decide) use restrictions::{check_effects, check_fresh, check_not_pulled};
pub(super) use system_command::system_command;

use crate::areas::stores::{
    CopyStep, Route, RouteStep, Store, StoreCopy, StoreStep, StoresCommand, StoresEvent, route_path, store_path,
};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, SecretPath};
use crate::policy::Capability;
use crate::rejection::Rejection;
use std::sync::Arc;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &StoresCommand) -> DecideResult {
    use StoresCommand as C;
    let (operation, environment, subject) = command.describe();
    let environment = EnvironmentName::parse(&environment)?;
    match command {
        C::ListCopies { .. } => return ctx.list(environment, subject, operation),
        C::ListStores { .. } | C::ListRoutes { .. } | C::RouteStatus { .. } => {
            let permit = ctx.state.authorize_under(&ctx.access(), Capability::Governance, &environment, subject.clone());
            permit.map_err(|rejection| ctx.classify_denial(&environment, &subject, rejection))?;
            ctx.state.environment(&environment)?;
        }
        _ => ctx.permit_operation(operation, &environment, SecretPath::parse(&subject)?)?,
    }
    let mut events = match command {
        C::PutStore { store, .. } => definitions::put_store(ctx, &environment, store)?,
        C::CheckStore { name, passed, .. } => definitions::check_store(ctx, &environment, name, *passed)?,
        C::DeleteStore { name, .. } => definitions::delete_store(ctx, &environment, name)?,
        C::PutRoute { route, is_dry_run, .. } => {
            let put = definitions::put_route(ctx, &environment, route)?;
            if *is_dry_run { Vec::new() } else { vec![put] }
        }
        C::ChangeRoute { name, action, .. } => vec![definitions::change_route(ctx, &environment, name, *action)?],
        C::Resolve { path, store, keep, .. } => vec![requests::resolve(ctx, &environment, path, store.as_ref(), *keep)?],
        C::Rotate { path, every_ms, .. } => vec![requests::rotate(ctx, &environment, path, *every_ms)?],
        C::ListStores { .. } | C::ListRoutes { .. } | C::RouteStatus { .. } | C::ListCopies { .. } => Vec::new(),
    };
    if events.is_empty() {
        events.push(Event::Observed { operation, environment: Some(environment), subject });
    }
    Ok((events, CommandReply::Done))
}

fn store_event(environment: &EnvironmentName, step: StoreStep, store: Store) -> Event {
    let environment = environment.clone();
    let subject = store_path(store.name.as_str());
    Event::Area(AreaEvent::Stores(StoresEvent::Store { environment, subject, step, store: Arc::new(store) }))
}

fn route_event(environment: &EnvironmentName, step: RouteStep, route: Route) -> Event {
    let environment = environment.clone();
    let subject = route_path(route.name.as_str());
    Event::Area(AreaEvent::Stores(StoresEvent::Route { environment, subject, step, route: Arc::new(route) }))
}

fn copy_event(environment: &EnvironmentName, step: CopyStep, copy: StoreCopy) -> Event {
    Event::Area(AreaEvent::Stores(StoresEvent::Copy { environment: environment.clone(), step, copy: Arc::new(copy) }))
}

/// Callers read it as "`what` is `found`, but must be `expected`".
fn conflict(what: impl ToString, found: impl Into<String>, expected: impl Into<String>) -> Rejection {
    Rejection::Conflict { path: what.to_string(), found: found.into(), expected: expected.into() }
}
