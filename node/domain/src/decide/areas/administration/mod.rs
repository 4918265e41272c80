//! Granting policies and confirming logins. `requests` has the rules for doing so with a second person's approval.
//!
//! A grant needs a second person only if it could give the requester more. A caller with every capability grants any policy but
//! `root`. Others propose the grant as a change request. For a login that does not exist yet, the approval is a delegation: for
//! one day, the requester may run the ordinary commands for that grantee. A temporary policy is stored on its grantee, and the
//! leader removes it.
//!
//! A new server has one administrator, who can already pass on everything. Invitation links and secret ids must reach only the
//! requester, so a stored request cannot produce them. Inventories and reports see a temporary policy without knowing about time
//! limits.
//!
//! # Cost
//!
//! A temporary grant lasts about a second too long, also after an outage. An unrestricted administrator who controls two invited
//! logins from before the first protected folder can confirm one with the other; those could already approve each other's
//! changes.
//!
//! # Rejected alternatives
//!
//! - Grant any policy that one's own rules cover: a policy can be widened later.
//! - Tie everyone who ever wrote a login role: renewing a client secret left no approver. Only unconfirmed provider changes tie.
//! - A capability for granting: its holder could take everything alone.
//! - Check the time limit in every authorization: compiled permissions are cached, and every reader of grants would have to know
//!   of it.

mod access;
mod confirmation;
mod consequences;
mod delegation;
mod early_end;
mod edits;
mod grants;
mod holder;
pub(in crate::decide) mod requests;

pub(in crate::decide) use confirmation::may_vouch;

use crate::areas::administration::{AdministrationCommand, AdministrationEvent, AdministrationSystemCommand};
use crate::areas::{AreaEvent, Described as _};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::policy::Capability;
use crate::state::State;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &AdministrationCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    if !matches!(command, AdministrationCommand::EndGrant { .. } | AdministrationCommand::ListGrants) {
        ctx.permit_system(Capability::Identities, &subject)
            .map_err(|denial| denial.with_detail("; to request it for your own login, add --propose"))?;
    }
    let events = match command {
        AdministrationCommand::Grant(grant) => grants::apply_directly(ctx, grant)?,
        AdministrationCommand::ListGrants => ctx.list_system(Capability::Identities, operation)?.0,
        AdministrationCommand::EndGrant { grantee, policies } => early_end::decide(ctx, grantee.as_ref(), policies)?,
        AdministrationCommand::Confirm(user) => {
            confirmation::check_root_token(ctx, format!("user {user}"), user.as_str())?;
            confirmation::confirm(ctx, user)?
        }
        AdministrationCommand::Admit(workload) => {
            confirmation::check_root_token(ctx, workload.to_string(), &workload.to_string())?;
            confirmation::admit(ctx, workload)?
        }
    };
    Ok((events, CommandReply::Done))
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &AdministrationSystemCommand) -> DecideResult {
    let AdministrationSystemCommand::Expire(record) = system_command;
    Ok((grants::expire(state, record, context.stamp)?, CommandReply::Done))
}

fn to_event(event: AdministrationEvent) -> Event {
    Event::Area(AreaEvent::Administration(event))
}
