//! The page of the web UI that a notification links to.

use node_domain::guard::{Alert, AlertKind};

/// Returns the UI path of the request that the alert concerns, or else of the alert list. Only a numeric id is taken from the
/// subject, which may contain user input.
pub(super) fn page_of(alert: &Alert) -> String {
    let mut words = alert.subject.split(' ');
    match (alert.kind, words.next(), words.next().and_then(|id| id.parse::<u64>().ok())) {
        (AlertKind::BreakGlass | AlertKind::BreakGlassReview, Some("break-glass"), Some(id)) => {
            format!("approvals/break-glass/{id}")
        }
        (AlertKind::Promotion, Some("promotion"), Some(id))
        | (AlertKind::Approval | AlertKind::ApprovalOutcome, Some("promote"), Some(id)) => {
            format!("approvals/promotions/{id}")
        }
        (AlertKind::Approval | AlertKind::ApprovalOutcome, Some("change"), Some(id)) => format!("approvals/changes/{id}"),
        (AlertKind::Rotation, Some("emergency"), Some(_)) => "approvals".to_owned(),
        _ => "alerts".to_owned(),
    }
}
