//! Announcing and cancelling maintenance. Sinks get an alert; watches find the window in the state.

use super::to_event;
use crate::areas::posture::limits::{WINDOW_AHEAD_MS_MAX, WINDOW_MS_MAX, WINDOW_TEXT_BYTES_MAX, WINDOWS_MAX};
use crate::areas::posture::{MaintenanceWindow, PostureEvent, maintenance_path};
use crate::decide::{CommandReply, DecideResult, RequestContext, alert};
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::ids::Stamp;
use crate::rejection::{ObjectKind, Rejection};

pub(super) fn announce(ctx: &RequestContext<'_>, text: &str, starts: Stamp, duration_ms: u64, when: &str) -> DecideResult {
    let posture = &ctx.state.areas.posture;
    let now = ctx.context.clock.as_stamp();
    let text = text.trim();
    if text.is_empty() || text.len() > WINDOW_TEXT_BYTES_MAX || text.contains(char::is_control) {
        return Err(Rejection::invalid(format!("describe the maintenance in one line of at most {WINDOW_TEXT_BYTES_MAX} bytes")));
    }
    if !(1..=WINDOW_MS_MAX).contains(&duration_ms) {
        return Err(Rejection::invalid("a maintenance window needs a duration of at most 7 days"));
    }
    let ends = starts.plus_ms(duration_ms);
    if ends <= now || starts > now.plus_ms(WINDOW_AHEAD_MS_MAX) {
        return Err(Rejection::invalid("a maintenance window must end in the future, and start within a year"));
    }
    if posture.windows().filter(|window| window.ends > now && !window.is_cancelled).count() >= WINDOWS_MAX {
        return Err(Rejection::Limit(format!("the limit of {WINDOWS_MAX} maintenance windows is reached: cancel one")));
    }
    let is_full = posture.windows().count() >= WINDOWS_MAX;
    let ended_by = if is_full { now } else { ctx.context.retention.as_stamp() };
    let obsolete = posture.windows().filter(|window| window.ends <= ended_by || (is_full && window.is_cancelled));
    let window = MaintenanceWindow { id: ctx.seq(0).0, text: text.to_owned(), starts, ends, is_cancelled: false };
    let reply = CommandReply::Written { version: window.id, expires: None };
    Ok((records(ctx, "announced", when, window, obsolete.map(|window| window.id).collect()), reply))
}

pub(super) fn cancel(ctx: &RequestContext<'_>, id: u64) -> DecideResult {
    let window =
        ctx.state.areas.posture.window(id).filter(|window| !window.is_cancelled && window.ends > ctx.context.clock.as_stamp());
    let window = window.ok_or_else(|| Rejection::missing(ObjectKind::PlannedMaintenance, id))?;
    Ok((
        records(ctx, "cancelled", &id.to_string(), MaintenanceWindow { is_cancelled: true, ..window.clone() }, Vec::new()),
        CommandReply::Done,
    ))
}

fn records(ctx: &RequestContext<'_>, verb: &str, which: &str, window: MaintenanceWindow, replaces: Vec<u64>) -> Vec<Event> {
    let id = window.id;
    let who = &ctx.token.principal;
    let text = format!("{who} {verb} maintenance {which}: {}", window.text);
    // Use `Warning`, because sinks skip the severity `Note` by default.
    let raised = alert(ctx.state, AlertKind::Maintenance, Severity::Warning, &format!("maintenance {id} {verb}"), text);
    std::iter::once(to_event(PostureEvent::MaintenanceSet { subject: maintenance_path(id), window, replaces }))
        .chain(raised)
        .collect()
}
