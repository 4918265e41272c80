//! The rules of protected folders and change requests.
//!
//! `enforcement` rejects unapproved changes. `requests` implements the life cycle that all requests share, and `kinds` dispatches
//! to the logic specific to each kind of change.
//!
//! Rules must apply through every API without slowing other writes. So `enforcement` checks the events of each decision, and
//! returns at once if no rule exists. Every rule that covers a path must be met. A request stores the steps and the state of each
//! secret that was reviewed. The steps are decided as ordinary commands twice: as a trial when proposed, and when applied. An
//! approval lends no permission: both times they pass all of `decide/checks.rs`. People are counted as for promotions.
//!
//! # Cost
//!
//! Pending values are in each node's memory, up to about 64 MiB. A rejected value stays encrypted in older snapshots and logs
//! until they are pruned. Control of the connection or store behind a named schedule or route is control of its values.
//!
//! # Rejected alternatives
//!
//! - Pending values as hidden versions: every reader, watch and retention rule would have to skip them.
//! - Any two logins with a common creator are two people: an administrator could create both. Users newer than the first rule
//!   need a confirmation.
//! - The narrowest rule wins: adding a rule could weaken another.
//! - Exempting all rotation and pulls: a new schedule or route would replace any value.
//! - Checking only secrets: replacing a Vault mount gives its clients other values at the same path.
//! - A root token bypasses rules: the rule would prove nothing. Root can only apply a rule change that nobody has rejected for 72
//!   hours.

mod auto_apply;
#[deny(clippy::wildcard_enum_match_arm)]
mod enforcement;
mod kinds;
mod mounts;
mod promote;
mod requests;
mod reveal;
mod rules;
mod secrets;
mod views;

pub use auto_apply::AutoApply;
pub(in crate::decide) use enforcement::{check_effects, check_rotation};

use crate::areas::changes::{ChangesCommand, ChangesEvent, ChangesSystemCommand, Outcome, RequestRef};
use crate::areas::{AreaEvent, Described};
use crate::decide::guard::alerts;
use crate::decide::secrets::check_sealed;
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::rejection::Rejection;
use crate::state::State;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ChangesCommand) -> DecideResult {
    let (operation, _, subject) = command.describe();
    let observed = |environment| vec![Event::Observed { operation, environment, subject }];
    let events = match command {
        ChangesCommand::SetRule(rule) => rules::set(ctx, rule)?,
        // Everybody may list. The answer contains only what the caller may see.
        ChangesCommand::List => observed(None),
        ChangesCommand::ListRules { environment } => {
            environment.as_ref().map(|name| ctx.state.environment(name)).transpose()?;
            observed(environment.clone())
        }
        ChangesCommand::Read { id } => observed(requests::find_visible(ctx, *id)?.change.environment().cloned()),
        ChangesCommand::ReadEvicted(request) => observed(requests::check_visible(ctx, request)?.change.environment().cloned()),
        ChangesCommand::Propose { change, reason, prepared } => return requests::propose(ctx, change, reason, prepared),
        ChangesCommand::Approve { id } => requests::approve(ctx, requests::find_open(ctx, *id)?)?,
        ChangesCommand::Reject { id, reason } => requests::reject(ctx, requests::find_open(ctx, *id)?, reason)?,
        ChangesCommand::Reveal { id } => return reveal::decide(ctx, requests::find_open(ctx, *id)?),
        ChangesCommand::Cancel { id } => requests::cancel(ctx, requests::find_open(ctx, *id)?)?,
        ChangesCommand::Apply { id, prepared } => requests::apply(ctx, requests::find_open(ctx, *id)?, prepared)?,
    };
    Ok((events, CommandReply::Done))
}

/// Refuses a repeated request whose answer the caller may no longer see.
pub(super) fn permit_retry(ctx: &RequestContext<'_>, command: &ChangesCommand) -> Result<(), Rejection> {
    use ChangesCommand as C;
    match command {
        C::SetRule(rule) => rules::permit_setting(ctx, rule),
        C::Read { id } | C::Reveal { id } | C::Approve { id } | C::Reject { id, .. } | C::Cancel { id } | C::Apply { id, .. } => {
            requests::find_visible(ctx, *id).map(drop)
        }
        C::ReadEvicted(request) => requests::check_visible(ctx, request).map(drop),
        // Requesters see their own requests.
        C::Propose { change, .. } => change.environment().map_or(Ok(()), |name| ctx.state.keys.check_unsealed(name)),
        C::ListRules { .. } | C::List => Ok(()),
    }
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &ChangesSystemCommand) -> DecideResult {
    let (ChangesSystemCommand::Expire { id } | ChangesSystemCommand::Rewrap { id, .. }) = system_command;
    let found = state.areas.changes.request(*id).filter(|request| request.closure.is_none());
    let found = found.ok_or_else(|| Rejection::not_found("open change request", id))?;
    let request = RequestRef::to(found);
    let event = match system_command {
        ChangesSystemCommand::Expire { .. } if found.is_open(context.stamp) => {
            return Err(Rejection::Conflict { path: found.name(), found: "open".into(), expected: "expired".into() });
        }
        ChangesSystemCommand::Expire { .. } => ChangesEvent::Closed { request, outcome: Outcome::Expired },
        ChangesSystemCommand::Rewrap { item, sealed, .. } => {
            let old = state.areas.changes.value(*id, *item).filter(|old| old.seal.is_rewrapped_as(&sealed.seal));
            let environment = old.and(found.change.environment());
            let environment = environment.ok_or_else(|| Rejection::invalid("this is not the pending value under a newer key"))?;
            check_sealed(sealed, &state.environment(environment)?.metadata.keys)?;
            ChangesEvent::Rewrapped { request, item: *item, sealed: sealed.clone() }
        }
    };
    let mut events = vec![to_event(event)];
    if matches!(system_command, ChangesSystemCommand::Expire { .. }) {
        events.extend(alerts::approval_outcome(state, "change", *id, &found.requested_by, "expired", None, ""));
    }
    Ok((events, CommandReply::Done))
}

fn to_event(event: ChangesEvent) -> Event {
    Event::Area(AreaEvent::Changes(event))
}
