//! The rules of detection and protection.
//!
//! | file | decides |
//! |---|---|
//! | `settings` | changes of rules, silences and canaries |
//! | `response` | the alert and the measures that a finding leads to |
//! | `reads` | what is decided with each read: rate limits, the limit on distinct secrets, canaries |
//! | `upkeep` | what the leader does by itself: reports, escalations, rotations, the end of a measure |

mod reads;
mod response;
mod settings;
mod system_command;

pub(in crate::decide) use reads::ReadBudget;
pub(crate) use reads::accompanying_records;
pub(super) use system_command::upkeep;

use crate::areas::break_glass::BreakGlassCommand;
use crate::areas::protection::{ProtectionCommand, ProtectionEvent, measure_path};
use crate::areas::{AreaCommand, AreaEvent, Described};
use crate::command::Command;
use crate::decide::{Answer, Decided, Desk, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::limits;
use crate::rejection::Rejection;

pub(super) fn decide(desk: &Desk<'_>, command: &ProtectionCommand) -> Decided {
    use ProtectionCommand as C;
    let (operation, _, subject) = command.describe();
    desk.state.check_level(operation)?;
    if let C::AddCanary { environment, path } | C::RemoveCanary { environment, path } = command {
        desk.permit_operation(operation, environment, path.clone())?;
    } else {
        desk.permit_system(super::needed(operation)?, &subject)?;
    }
    let events = match command {
        C::SetRule { rule, change } => settings::set_rule(desk, *rule, change)?,
        C::Silence { rule, principal, secrets, duration_ms, reason } => {
            settings::silence(desk, *rule, (principal, secrets), *duration_ms, reason)?
        }
        C::Unsilence { id } => settings::unsilence(desk, *id)?,
        C::AddCanary { environment, path } => settings::add_canary(desk, environment, path)?,
        C::RemoveCanary { environment, path } => settings::remove_canary(desk, environment, path)?,
        C::Lift { id, reason } => lift(desk, *id, reason)?,
        C::ListRules | C::ListCanaries | C::Replay | C::ListMeasures => {
            vec![Event::Observed { operation, environment: None, subject }]
        }
    };
    Ok((events, Answer::Done))
}

/// Denies the request of a suspended principal. It can still give up its token, and take part in break-glass.
pub(in crate::decide) fn check_not_suspended(desk: &Desk<'_>, command: &Command) -> Result<(), Rejection> {
    let is_exempt = match command {
        Command::CatchUp | Command::LookupSelf => true,
        Command::RevokeToken { accessor } => *accessor == desk.token.accessor,
        Command::Area(command) => matches!(&**command, AreaCommand::BreakGlass(command) if !changes_profile(command)),
        _ => false,
    };
    if is_exempt { Ok(()) } else { desk.state.check_not_suspended(&desk.asking()) }
}

fn changes_profile(command: &BreakGlassCommand) -> bool {
    matches!(command, BreakGlassCommand::PutProfile { .. } | BreakGlassCommand::DeleteProfile { .. })
}

fn lift(desk: &Desk<'_>, id: u64, reason: &str) -> Result<Vec<Event>, Rejection> {
    let (who, now) = (&desk.token.principal, desk.context.stamp);
    let measure = desk.state.areas.protection.measure(id).ok_or_else(|| Rejection::not_found("measure", id))?;
    if !measure.is_active(now) {
        return Err(Rejection::Conflict { path: format!("measure {id}"), found: "over".into(), expected: "active".into() });
    }
    check_length("reason", reason)?;
    let (subject, principal) = (measure_path(id), measure.principal.clone());
    let because = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let text = format!("{who} lifted measure {id} ({}){because}", response::summary(measure));
    let raised = alert(desk.state, AlertKind::Protection, Severity::Warning, &format!("measure {id} lifted"), text);
    let lifted = recorded(ProtectionEvent::Lifted { subject, id, principal, reason: reason.to_owned() });
    Ok(std::iter::once(lifted).chain(raised).collect())
}

fn check_length(name: &str, text: &str) -> Result<(), Rejection> {
    if text.len() > limits::TEXT_BYTES_MAX {
        return Err(Rejection::invalid(format!("the {name} is longer than {} bytes", limits::TEXT_BYTES_MAX)));
    }
    Ok(())
}

fn recorded(event: ProtectionEvent) -> Event {
    Event::Area(AreaEvent::Protection(event))
}
