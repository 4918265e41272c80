//! The rules of protected folders and change requests.
//!
//! `enforcement` refuses unapproved changes. `requests` is the life cycle that all requests share, and `kinds` leads from there to what
//! differs between them.

pub(in crate::decide) mod approvers;
#[deny(clippy::wildcard_enum_match_arm)]
mod enforcement;
mod kinds;
mod mounts;
mod requests;
mod reveal;
mod rules;
mod secrets;
mod views;

pub(in crate::decide) use enforcement::{check_effects, check_rotation};

use crate::areas::changes::{ChangesCommand, ChangesEvent, ChangesUpkeep, Outcome, RequestRef};
use crate::areas::{AreaEvent, Described};
use crate::decide::guard::alerts;
use crate::decide::secrets::check_sealed;
use crate::decide::{Answer, Context, Decided, Desk};
use crate::event::Event;
use crate::rejection::Rejection;
use crate::state::State;

pub(super) fn decide(desk: &Desk<'_>, command: &ChangesCommand) -> Decided {
    let (operation, _, subject) = command.describe();
    desk.state.check_level(operation)?;
    let observed = |environment| vec![Event::Observed { operation, environment, subject }];
    let events = match command {
        ChangesCommand::SetRule(rule) => rules::set(desk, rule)?,
        // Everybody may list. The answer contains only what the caller may see.
        ChangesCommand::List => observed(None),
        ChangesCommand::ListRules { environment } => {
            environment.as_ref().map(|name| desk.state.environment(name)).transpose()?;
            observed(environment.clone())
        }
        ChangesCommand::Read { id } => observed(requests::visible(desk, *id)?.change.environment().cloned()),
        ChangesCommand::Propose { change, reason, prepared } => return requests::propose(desk, change, reason, prepared),
        ChangesCommand::Approve { id } => requests::approve(desk, requests::open(desk, *id)?)?,
        ChangesCommand::Reject { id, reason } => requests::reject(desk, requests::open(desk, *id)?, reason)?,
        ChangesCommand::Reveal { id } => return reveal::decide(desk, requests::open(desk, *id)?),
        ChangesCommand::Cancel { id } => requests::cancel(desk, requests::open(desk, *id)?)?,
        ChangesCommand::Apply { id, prepared } => requests::apply(desk, requests::open(desk, *id)?, prepared)?,
    };
    Ok((events, Answer::Done))
}

/// Refuses a repeated request whose answer the caller may no longer see.
pub(super) fn permit_again(desk: &Desk<'_>, command: &ChangesCommand) -> Result<(), Rejection> {
    use ChangesCommand as C;
    match command {
        C::SetRule(rule) => rules::permit_setting(desk, rule),
        C::Read { id } | C::Reveal { id } | C::Approve { id } | C::Reject { id, .. } | C::Cancel { id } | C::Apply { id, .. } => {
            requests::visible(desk, *id).map(drop)
        }
        // Requesters see their own requests.
        C::Propose { change, .. } => change.environment().map_or(Ok(()), |name| desk.state.keys.check_open(name)),
        C::ListRules { .. } | C::List => Ok(()),
    }
}

pub(super) fn upkeep(state: &State, context: &Context, upkeep: &ChangesUpkeep) -> Decided {
    state.check_level(upkeep.describe().0)?;
    let (ChangesUpkeep::Expire { id } | ChangesUpkeep::Rewrap { id, .. }) = upkeep;
    let found = state.areas.changes.request(*id).filter(|request| request.closure.is_none());
    let found = found.ok_or_else(|| Rejection::not_found("open change request", id))?;
    let request = RequestRef::to(found);
    let event = match upkeep {
        ChangesUpkeep::Expire { .. } if found.is_open(context.stamp) => {
            return Err(Rejection::Conflict { path: found.name(), found: "open".into(), expected: "expired".into() });
        }
        ChangesUpkeep::Expire { .. } => ChangesEvent::Closed { request, outcome: Outcome::Expired },
        ChangesUpkeep::Rewrap { item, sealed, .. } => {
            let old = state.areas.changes.value(*id, *item).filter(|old| old.seal.is_renewed_by(&sealed.seal));
            let environment = old.and(found.change.environment());
            let environment = environment.ok_or_else(|| Rejection::invalid("this is not the pending value under a newer key"))?;
            check_sealed(sealed, &state.environment(environment)?.about.keys)?;
            ChangesEvent::Rewrapped { request, item: *item, sealed: sealed.clone() }
        }
    };
    let mut events = vec![record(event)];
    if matches!(upkeep, ChangesUpkeep::Expire { .. }) {
        events.extend(alerts::approval_outcome(state, ("change", *id, &found.requested_by), "expired", None, ""));
    }
    Ok((events, Answer::Done))
}

fn record(event: ChangesEvent) -> Event {
    Event::Area(AreaEvent::Changes(event))
}
