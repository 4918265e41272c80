//! The page of the web UI that a notification links to.

use node_domain::guard::{Alert, AlertKind};

/// The request that the alert is about, or the list of alerts. Only a number is taken from the subject, which can quote a user.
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
