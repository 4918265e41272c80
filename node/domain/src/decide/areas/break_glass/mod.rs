//! The rules of break-glass.
//!
//! | file | decides |
//! |---|---|
//! | `profiles`, `readiness` | which profiles are accepted, and whether enough approvers are left |
//! | `people`, `groups` | who may see, request, approve and review |
//! | `requests`, `approvals`, `grants` | the life of a request |
//! | `restrictions`, `usage` | what a grant may do, and what its report shows |
//! | `cleanup` | what the leader does by itself |

mod alerts;
mod approvals;
mod cleanup;
mod grants;
mod groups;
mod outage;
mod people;
mod profiles;
mod readiness;
mod requests;
mod restrictions;
mod usage;

pub(super) use cleanup::system_command;
pub(crate) use requests::is_finished;
pub(in crate::decide) use requests::open_root_review;
pub(in crate::decide) use restrictions::{check_effects, check_report_capacity};
pub(in crate::decide) use usage::check_token_id;
pub(crate) use usage::{accompanying_records, tagged_source};

use crate::areas::break_glass::{BreakGlassCommand, BreakGlassEvent, Incident, Status, Step, audit_tag};
use crate::areas::{AreaEvent, Described};
use crate::decide::characters::is_hidden;
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::event::Event;
use crate::limits;
use crate::rejection::Rejection;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &BreakGlassCommand) -> DecideResult {
    use BreakGlassCommand as C;
    let observed = || {
        let (operation, _, subject) = command.describe();
        Ok((vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done))
    };
    match command {
        C::PutProfile { profile } => profiles::put(ctx, profile),
        C::DeleteProfile { name } => profiles::delete(ctx, name),
        C::ReadProfile { name } => profiles::check_visible(ctx, name).and_then(|()| observed()),
        C::Read { id } | C::Report { id } => people::find_visible(ctx, *id).and_then(|_| observed()),
        // The node that answers shows each caller only what they may see.
        C::ListProfiles | C::List | C::ListApprovals => observed(),
        C::Request { profile, reason, ttl_ms, is_drill, nonce } => {
            requests::create(ctx, profile, reason, *ttl_ms, *is_drill, *nonce)
        }
        C::Withdraw { id, reason } => requests::withdraw(ctx, people::find_visible(ctx, *id)?, reason),
        C::Approve { id, comment, signature } => {
            approvals::approve(ctx, people::find_visible(ctx, *id)?, comment, signature.as_ref())
        }
        C::Deny { id, reason } => approvals::deny(ctx, people::find_visible(ctx, *id)?, reason),
        C::Activate { id, token } => grants::activate(ctx, people::find_visible(ctx, *id)?, *token),
        C::End { id, reason } => grants::end(ctx, people::find_visible(ctx, *id)?, reason),
        C::Review { id, notes } => grants::review(ctx, people::find_visible(ctx, *id)?, notes),
    }
}

/// Refuses a retried request if the caller may no longer see what its answer shows.
pub(super) fn permit_retry(ctx: &RequestContext<'_>, command: &BreakGlassCommand) -> Result<(), Rejection> {
    match command {
        BreakGlassCommand::PutProfile { profile } => profiles::permit(ctx, &profile.name),
        BreakGlassCommand::DeleteProfile { name } => profiles::permit(ctx, name),
        command => command.id().map_or(Ok(()), |id| people::find_visible(ctx, id).map(drop)),
    }
}

fn to_event(event: BreakGlassEvent) -> Event {
    Event::Area(AreaEvent::BreakGlass(event))
}

fn step_event(id: u64, step: Step) -> Event {
    to_event(BreakGlassEvent::Stepped { subject: audit_tag(id), id, step: Box::new(step) })
}

/// Checks that the request has one of the allowed statuses.
fn check_status(ctx: &RequestContext<'_>, incident: &Incident, allowed: &[Status]) -> Result<(), Rejection> {
    let now = ctx.context.stamp;
    let status = ctx.state.break_glass_status(incident, now);
    if allowed.contains(&status) {
        return Ok(());
    }
    let automatic = ctx.state.break_glass_closure(incident, now).filter(|closure| closure.by.is_none());
    let why = automatic.map(|closure| format!(" ({})", closure.reason)).unwrap_or_default();
    Err(Rejection::Conflict {
        path: format!("break-glass request {}", incident.id()),
        found: format!("{}{why}", status.word()),
        expected: allowed.iter().map(|status| status.word()).collect::<Vec<_>>().join(" or "),
    })
}

/// Trims and validates a single line of text. It appears in signed texts, alerts and terminals, so nothing in it may hide or fake
/// other lines.
pub(super) fn parse_line(what: &str, text: &str) -> Result<String, Rejection> {
    let text = text.trim();
    if text.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!("the {what} is longer than {} bytes", limits::TEXT_BYTES_MAX)));
    }
    if text.chars().any(is_hidden) {
        return Err(Rejection::invalid(format!("the {what} must be one line without control characters")));
    }
    Ok(text.to_owned())
}
