//! Break-glass alerts. Each step uses a distinct subject, because an alert that repeats a subject is deduplicated instead of
//! delivered.

use proto_time::duration::single_unit;

use crate::areas::break_glass::{AccessRequest, RequestKind};
use crate::decide::guard::alerts;
use crate::event::Event;
use crate::guard::{AlertKind, Severity};
use crate::state::State;

/// An alert about a request or its grant.
pub(super) fn request_alert(state: &State, request: &AccessRequest, severity: Severity, step: &str, text: &str) -> Option<Event> {
    let drill = if request.kind == RequestKind::Drill { "Drill: " } else { "" };
    alerts::alert(state, AlertKind::BreakGlass, severity, &subject(request, step), format!("{drill}{text}"))
}

/// An alert about the review of a grant.
pub(super) fn review_alert(state: &State, request: &AccessRequest, severity: Severity, step: &str, text: &str) -> Option<Event> {
    alerts::alert(state, AlertKind::BreakGlassReview, severity, &subject(request, step), text)
}

/// Builds the alert that asks the approvers to decide. The reason comes last, so that truncating a long text does not cut off the
/// command.
pub(super) fn approval_alert(state: &State, request: &AccessRequest, step: &str, missing: usize) -> Option<Event> {
    let AccessRequest { id, requester, profile, reason, .. } = request;
    let text = format!(
        "{requester} requests emergency access with profile {} for {}. Approvals missing: {missing}. Run `holdfast break-glass \
         approve {id}` or `holdfast break-glass reject {id}`. Reason: {reason}",
        profile.name,
        single_unit(request.ttl_ms)
    );
    request_alert(state, request, Severity::Critical, step, &text)
}

fn subject(request: &AccessRequest, step: &str) -> String {
    format!("break-glass {} {step}", request.id)
}
