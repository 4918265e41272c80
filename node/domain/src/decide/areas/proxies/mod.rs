//! The rules of credential proxies.
//!
//! | file | decides |
//! |---|---|
//! | `definitions` | who may write, see and delete a proxy |
//! | `calls` | whether a call is made, and with which version |
//! | `echoes` | the alert about a key in a response |
//!
//! `disclosure/forwarding.rs` records each write of a proxy as a disclosure to its author.

mod calls;
mod definitions;
mod echoes;

pub use calls::ProxyCall;
pub(super) use echoes::system_command;

use crate::areas::proxies::{ProxiesCommand, ProxiesEvent, proxy_path};
use crate::areas::{AreaEvent, Described};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::ids::{EnvironmentName, IdentityName};
use crate::policy::Capability;
use crate::rejection::{Reason, Rejection};

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ProxiesCommand) -> DecideResult {
    use ProxiesCommand as C;
    let (operation, _, subject) = command.describe();
    let event = match command {
        C::Use { environment, name, request, origin } => return calls::call(ctx, environment, name, request, origin.as_ref()),
        C::Put { environment, name, secret, settings } => definitions::put(ctx, environment, name, secret, settings)?,
        C::Delete { environment, name } => definitions::delete(ctx, environment, name)?,
        C::Read { environment, name } => {
            definitions::permit_read(ctx, environment, name)?;
            Event::Observed { operation, environment: Some(environment.clone()), subject }
        }
        C::List { environment } => {
            definitions::permit_list(ctx, environment)?;
            Event::Observed { operation, environment: Some(environment.clone()), subject }
        }
    };
    Ok((vec![event], CommandReply::Done))
}

/// Checks the permission of a repeated change.
pub(super) fn permit_retry(ctx: &RequestContext<'_>, command: &ProxiesCommand) -> Result<(), Rejection> {
    use ProxiesCommand as C;
    match command {
        C::Put { environment, name, .. } | C::Delete { environment, name } => {
            permit(ctx, Capability::Governance, environment, name)
        }
        C::Read { .. } | C::List { .. } | C::Use { .. } => decide(ctx, command).map(drop),
    }
}

/// Checks a capability on a proxy, whether it exists or not. Seals are left to the gate, so that a proxy can be examined and deleted
/// during an incident.
fn permit(
    ctx: &RequestContext<'_>,
    capability: Capability,
    environment: &EnvironmentName,
    name: &IdentityName,
) -> Result<(), Rejection> {
    let path = proxy_path(name.as_str());
    let permit = ctx.state.authorize(&ctx.access(), capability, Some(environment), path.as_str());
    permit.map_err(|rejection| ctx.classify_denial(environment, &path, rejection))?;
    ctx.state.environment(environment).map(drop)
}

/// A proxy cannot name a version, as the message of `VersionDeleted` advises. A hint that begins with "undelete" would be taken for
/// that reason, and get its message.
fn without_version_advice(rejection: Rejection) -> Rejection {
    let Some(Reason::VersionDeleted { path, version }) = rejection.reason() else { return rejection };
    Rejection::NotReadable { path, version, state: "deleted".to_owned(), hint: ": put a new version, or undelete it".to_owned() }
}

fn to_event(event: ProxiesEvent) -> Event {
    Event::Area(AreaEvent::Proxies(event))
}
