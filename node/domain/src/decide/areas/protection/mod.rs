//! The rules of detection and protection.
//!
//! | file | decides |
//! |---|---|
//! | `settings` | changes of rules, silences and canaries |
//! | `response` | the alert and the measures that a finding leads to |
//! | `reads` | what is decided with each read: rate limits, the limit on distinct secrets, canaries |
//! | `system_command` | the leader's own commands: reports, escalations, rotations, the expiry of a measure |

mod reads;
mod response;
mod settings;
mod system_command;

pub(in crate::decide) use reads::ReadBudget;
pub(crate) use reads::accompanying_records;
pub(super) use system_command::system_command;

use crate::areas::break_glass::BreakGlassCommand;
use crate::areas::protection::{ProtectionCommand, ProtectionEvent, measure_path};
use crate::areas::{AreaCommand, AreaEvent, Described};
use crate::command::Command;
use crate::decide::{CommandReply, DecideResult, RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::limits;
use crate::rejection::{ObjectKind, Rejection};

pub(super) fn decide(ctx: &RequestContext<'_>, command: &ProtectionCommand) -> DecideResult {
    use ProtectionCommand as C;
    let (operation, _, subject) = command.describe();
    if let C::AddCanary { environment, path } | C::RemoveCanary { environment, path } = command {
        ctx.permit_operation(operation, environment, path.clone())?;
    } else {
        ctx.permit_system(super::required_capability(operation)?, &subject)?;
    }
    let events = match command {
        C::SetRule { rule, change } => settings::set_rule(ctx, *rule, change)?,
        C::Silence { rule, principal, secrets, duration_ms, reason } => {
            settings::silence(ctx, *rule, principal, secrets, *duration_ms, reason)?
        }
        C::Unsilence { id } => settings::unsilence(ctx, *id)?,
        C::AddCanary { environment, path } => settings::add_canary(ctx, environment, path)?,
        C::RemoveCanary { environment, path } => settings::remove_canary(ctx, environment, path)?,
        C::Lift { id, reason } => lift(ctx, *id, reason)?,
        C::ListRules | C::ListCanaries | C::Replay | C::ListMeasures => {
            vec![Event::Observed { operation, environment: None, subject }]
        }
    };
    Ok((events, CommandReply::Done))
}

/// Denies the request of a suspended principal. It can still give up its token, and take part in break-glass.
pub(in crate::decide) fn check_not_suspended(ctx: &RequestContext<'_>, command: &Command) -> Result<(), Rejection> {
    let is_exempt = match command {
        Command::CatchUp | Command::LookupSelf => true,
        Command::RevokeToken { accessor } => *accessor == ctx.token.accessor,
        Command::Area(command) => matches!(&**command, AreaCommand::BreakGlass(command) if !changes_profile(command)),
        _ => false,
    };
    if is_exempt { Ok(()) } else { ctx.state.check_not_suspended(&ctx.access()) }
}

fn changes_profile(command: &BreakGlassCommand) -> bool {
    matches!(command, BreakGlassCommand::PutProfile { .. } | BreakGlassCommand::DeleteProfile { .. })
}

fn lift(ctx: &RequestContext<'_>, id: u64, reason: &str) -> Result<Vec<Event>, Rejection> {
    let who = &ctx.token.principal;
    let now = ctx.context.stamp;
    let measure = ctx.state.areas.protection.measure(id).ok_or_else(|| Rejection::missing(ObjectKind::Measure, id))?;
    if !measure.is_active(now) {
        return Err(Rejection::Conflict { path: format!("measure {id}"), found: "over".into(), expected: "active".into() });
    }
    check_length("reason", reason)?;
    let subject = measure_path(id);
    let principal = measure.principal.clone();
    let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let text = format!("{who} lifted measure {id} ({}){because}", response::summary(measure));
    let raised = alert(ctx.state, AlertKind::Protection, Severity::Warning, &format!("measure {id} lifted"), text);
    let lifted = to_event(ProtectionEvent::Lifted { subject, id, principal, reason: reason.to_owned() });
    Ok(std::iter::once(lifted).chain(raised).collect())
}

fn check_length(name: &str, text: &str) -> Result<(), Rejection> {
    if text.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!("the {name} is longer than {} bytes", limits::TEXT_BYTES_MAX)));
    }
    Ok(())
}

fn to_event(event: ProtectionEvent) -> Event {
    Event::Area(AreaEvent::Protection(event))
}
