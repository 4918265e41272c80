//! What a grant may not do, whatever its policies allow.
//!
//! The check looks at the records that a request would write, so it covers every API and every part of a compound request. Each
//! operation has a [`GrantClass`]; for some events, their contents decide instead.

use crate::areas::AreaCommand;
use crate::areas::break_glass::Incident;
use crate::command::Command;
use crate::decide::RequestContext;
use crate::event::Event;
use crate::identity::IdentityEvent;
use crate::limits;
use crate::operation::GrantClass;
use crate::policy::vault_settings::is_setting;
use crate::rejection::Rejection;
use crate::rotation::RotationEvent;

/// Refuses a request under a grant whose report could not show it. The grant can still be ended.
pub(in crate::decide) fn check_report_capacity(ctx: &RequestContext<'_>, command: &Command) -> Result<(), Rejection> {
    let Some(id) = ctx.state.restricting_grant(&ctx.token.accessor).map(|incident| incident.id()) else { return Ok(()) };
    let entries = ctx.state.areas.break_glass.activity(id).map_or(0, |activity| activity.entries());
    let is_about_grant = matches!(command, Command::Area(command) if matches!(**command, AreaCommand::BreakGlass(_)));
    if entries < limits::BREAK_GLASS_ENTRIES_MAX || is_about_grant {
        return Ok(());
    }
    Err(Rejection::Limit(format!(
        "the report of break-glass request {id} is full with {entries} entries: end it and request again"
    )))
}

/// Refuses a request under a grant if one of its records exceeds the grant's profile.
pub(in crate::decide) fn check_effects(ctx: &RequestContext<'_>, events: &[Event]) -> Result<(), Rejection> {
    let Some(incident) = ctx.state.restricting_grant(&ctx.token.accessor) else { return Ok(()) };
    let profile = &incident.request.profile;
    for event in events {
        let why = match classify(ctx, incident, event) {
            GrantClass::Never => "a break-glass grant can never do this: use your own login",
            GrantClass::Admin | GrantClass::AdminLasting if !profile.allow_permission_changes => {
                "its profile does not allow changes of permissions or settings"
            }
            GrantClass::Lasting | GrantClass::AdminLasting if !profile.allow_lasting_credentials => {
                "its profile does not allow credentials that outlive the grant"
            }
            _ => continue,
        };
        return Err(Rejection::Denied {
            principal: ctx.token.principal.to_string(),
            capability: "perform".to_owned(),
            subject: event.operation().word().to_owned(),
            environment: format!("break-glass grant {}", incident.id()),
            why: why.to_owned(),
        });
    }
    Ok(())
}

fn classify(ctx: &RequestContext<'_>, incident: &Incident, event: &Event) -> GrantClass {
    if let Some(token) = event.new_token() {
        let has_alias = matches!(event, Event::Identity(IdentityEvent::TokenCreatedWith { note, .. }) if note.holder.is_some());
        return match (has_alias || token.principal != ctx.token.principal, token.terms.parent.is_none()) {
            (false, false) => GrantClass::Allowed,
            (true, false) => GrantClass::Admin,
            (false, true) => GrantClass::Lasting,
            (true, true) => GrantClass::AdminLasting,
        };
    }
    let is_derived = |accessor| ctx.state.restricting_grant(accessor).is_some_and(|origin| origin.id() == incident.id());
    match event {
        _ if event.is_side_effect() => GrantClass::Allowed,
        Event::Refused { .. } | Event::SecretRead { .. } => GrantClass::Allowed,
        Event::Identity(IdentityEvent::TokenRevokedAlone { .. }) => GrantClass::Lasting,
        Event::Identity(IdentityEvent::TokenRenewed { accessor, .. }) if !is_derived(accessor) => GrantClass::Lasting,
        Event::SecretRenamed { environment, from, to, .. } if is_setting(environment, from) || is_setting(environment, to) => {
            GrantClass::Admin
        }
        Event::SecretVersionAdded { environment, path, .. }
        | Event::SecretMetadataChanged { environment, path, .. }
        | Event::SecretVersionsDeleted { environment, path, .. }
        | Event::SecretVersionsUndeleted { environment, path, .. }
        | Event::SecretVersionsDestroyed { environment, path, .. }
            if is_setting(environment, path) =>
        {
            GrantClass::Admin
        }
        Event::Rotation(RotationEvent::SchedulePut { schedule, .. }) if schedule.outside.is_some() => GrantClass::AdminLasting,
        event => event.operation().grant_class(),
    }
}
