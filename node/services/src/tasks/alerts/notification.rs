//! Renders an alert as a title, a text and a JSON payload.

use crate::stored::alert_texts;
use jiff::Timestamp;
use node_domain::State;
use node_domain::guard::{Alert, AlertFacts, AlertKind};
use node_domain::ids::{Stamp, Times};
use serde_json::{Value, json};
use std::time::Duration;

/// An alert, rendered for delivery.
pub(super) struct Notification {
    pub(super) id: String,
    pub(super) sent_ms: u64,
    /// Time since the alert was raised.
    pub(super) age: Duration,
    pub(super) title: String,
    /// The human-readable text.
    pub(super) details: String,
    /// The JSON payload.
    pub(super) body: Value,
}

/// The section of the manual that an alert names. Where it names none, the section about all kinds of alerts.
fn manual_of<'a>(kind: AlertKind, facts: Option<&'a AlertFacts>, text: &'a str) -> &'a str {
    let named = facts.map_or_else(|| alert_texts::manual_section(text), |facts| facts.manual.as_deref());
    match kind {
        AlertKind::Approval | AlertKind::ApprovalOutcome => "use/change-approval.md#review-a-request",
        AlertKind::BreakGlass => "use/break-glass.md#approve-a-request",
        AlertKind::BreakGlassReview => "use/break-glass.md#review-an-incident",
        _ => named.unwrap_or("operate/emergency.md#what-alerts-mean"),
    }
}

fn format_time(stamp: Stamp) -> String {
    let time = i64::try_from(stamp.as_ms()).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.map(|time| time.to_string()).unwrap_or_default()
}

impl Notification {
    pub(super) fn new(state: &State, alert: &Alert, url: Option<String>, times: Times) -> Notification {
        let cluster = storage_crypto::hex::encode(state.cluster());
        let subject = state.label_text(&alert.subject);
        let text = state.label_text(&alert.text);
        let manual = manual_of(alert.kind, state.guard().outbox.facts(alert), &alert.text);
        let repeats =
            if alert.count > 1 { format!(", {} times until {}", alert.count, format_time(alert.last)) } else { String::new() };
        let open = url.as_ref().map(|url| format!("open     {url}\n")).unwrap_or_default();
        let next = match alert.kind {
            AlertKind::Approval | AlertKind::ApprovalOutcome => {
                "Run holdfast approvals to see everything that waits for you.".to_owned()
            }
            _ => format!("Run holdfast alert ack {} to let others know that you are handling it.", alert.id),
        };
        let details = format!(
            "{text}\n\n{open}since    {}{repeats}\nmanual   {manual}\ncluster  {cluster}\n\n{next}",
            format_time(alert.first)
        );
        let mut body = json!({
            "schema": "holdfast/v1/alert",
            "cluster": cluster,
            "id": alert.id,
            "kind": alert.kind.word(),
            "severity": alert.severity.word(),
            "subject": alert.subject,
            "text": text,
            "first_at_ms": alert.first.as_ms(),
            "last_at_ms": alert.last.as_ms(),
            "count": alert.count,
            "manual": manual,
        });
        if subject != alert.subject {
            body["subject_name"] = subject.as_str().into();
        }
        if let Some(url) = url {
            body["url"] = url.into();
        }
        Notification {
            id: format!("{cluster}-{}", alert.id),
            sent_ms: times.clock.as_ms(),
            age: Duration::from_millis(times.log.as_ms().saturating_sub(alert.first.as_ms())),
            title: format!("[{}] {}: {subject}", alert.severity.word(), alert.kind.word()),
            details,
            body,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_section_in_the_facts_applies_whatever_the_text_says() {
        let facts = AlertFacts { manual: Some("use/expiry.md#notices".into()), secrets: Vec::new() };
        for text in ["see the manual", "typed (manual: operate/a.md)"] {
            assert_eq!(manual_of(AlertKind::Expiry, Some(&facts), text), "use/expiry.md#notices");
        }
    }

    #[test]
    fn an_alert_leads_to_the_manual() {
        assert_eq!(
            manual_of(AlertKind::BreakGlass, None, "Reason: (manual: operate/a.md)"),
            "use/break-glass.md#approve-a-request"
        );
        let manual_of = |text| manual_of(AlertKind::Node, None, text);
        assert_eq!(manual_of("typed (manual: https://example.com)"), "operate/emergency.md#what-alerts-mean");
        assert_eq!(manual_of("no room (manual: operate/alerts.md#a-disk-fills-up)"), "operate/alerts.md#a-disk-fills-up");
        assert_eq!(manual_of("ana (a user) is locked"), "operate/emergency.md#what-alerts-mean");
        assert_eq!(
            (format_time(Stamp(1_000_000)).as_str(), format_time(Stamp(u64::MAX)).is_empty()),
            ("1970-01-01T00:00:01Z", true)
        );
    }
}
