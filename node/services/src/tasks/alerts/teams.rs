//! Alerts as Adaptive Cards for the webhook of a Microsoft Teams workflow.
//!
//! Alerts quote what users typed. A `TextBlock` would render it as Markdown, so all text is in `TextRun`s.

use reqwest::StatusCode;
use serde_json::{Value, json};

pub(super) fn message(title: &str, details: &str, url: Option<&str>) -> Value {
    let paragraph = |text: &str, weight: &str| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": text, "weight": weight }] });
    let mut body = vec![paragraph(&format!("Holdfast {title}"), "bolder")];
    body.extend(details.lines().filter(|line| !line.is_empty()).map(|line| paragraph(line, "default")));
    let actions = Vec::from_iter(url.map(|url| json!({ "type": "Action.OpenUrl", "title": "Open in Holdfast", "url": url })));
    let card = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": body,
        "actions": actions,
    });
    json!({ "type": "message", "attachments": [{ "contentType": "application/vnd.microsoft.card.adaptive", "content": card }] })
}

/// The body of a response could repeat the URL, and is not quoted.
pub(super) fn check_status(status: StatusCode) -> Result<(), String> {
    match status.as_u16() {
        200..300 => Ok(()),
        400..=404 => {
            Err(format!("Teams answered {status}: check that the workflow is on, and that anyone with its URL may trigger it"))
        }
        _ => Err(format!("Teams answered {status}")),
    }
}
