//! Alerts as trigger events for PagerDuty's Events API v2.

use jiff::Timestamp;
use node_domain::Rejection;
use reqwest::StatusCode;
use serde_json::{Value, json};
use zeroize::Zeroizing;

/// The endpoint of the US service region.
pub(super) const EVENTS_URL: &str = "https://events.pagerduty.com/v2/enqueue";
/// Limits of the Events API.
const ROUTING_KEY_BYTES: usize = 32;
const SUMMARY_BYTES_MAX: usize = 1024;

/// Checks an integration key. The usual mistake is a REST API key, which is shorter.
pub(super) fn routing_key(text: &str) -> Result<Zeroizing<String>, Rejection> {
    let key = text.trim();
    if key.len() == ROUTING_KEY_BYTES && key.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Ok(key.to_owned().into());
    }
    Err(Rejection::invalid(format!(
        "a PagerDuty integration key has {ROUTING_KEY_BYTES} letters and digits; copy it from the service's Events API v2 integration, not from the API access keys"
    )))
}

/// `alert` is the document that webhooks receive. `delivery_id` is the deduplication key, so a repeated delivery opens no second incident.
pub(super) fn event(routing_key: &str, delivery_id: &str, alert: &Value) -> Value {
    let field = |name: &str| alert[name].as_str().unwrap_or_default();
    let mut summary = format!("Holdfast {}: {}", field("kind"), field("text"));
    summary.truncate(summary.floor_char_boundary(SUMMARY_BYTES_MAX));
    let raised = alert["first_at_ms"].as_i64().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or_default();
    let mut event = json!({
        "routing_key": routing_key,
        "event_action": "trigger",
        "dedup_key": delivery_id,
        "client": "Holdfast",
        "payload": {
            "summary": summary,
            "source": format!("holdfast-{}", field("cluster")),
            "severity": if field("severity") == "note" { "info" } else { field("severity") },
            "timestamp": raised.to_string(),
            "class": field("kind"),
            "custom_details": alert,
        },
    });
    if let Some(url) = alert.get("url") {
        event["links"] = json!([{ "href": url, "text": "Open in Holdfast" }]);
    }
    event
}

/// Only 202 means that the event was queued. Another success comes from something that is not the Events API.
pub(super) fn check_status(status: StatusCode) -> Result<(), String> {
    let advice = match status.as_u16() {
        202 => return Ok(()),
        400 => ": check the integration key and its service region",
        200..400 | 404 | 405 => ": check that the URL ends in /v2/enqueue",
        _ => "",
    };
    Err(format!("PagerDuty answered {status}{advice}"))
}
