//! Alerts as messages for a Slack incoming webhook.
//!
//! Alerts quote what users typed. Blocks are `plain_text`, in which Slack interprets no mention, link or formatting. The top-level `text`,
//! which notifications show, is parsed for `<…>` sequences and therefore escaped.

use serde_json::{Value, json};

/// Block Kit's limits, in characters.
const HEADER_CHARS_MAX: usize = 150;
const SECTION_CHARS_MAX: usize = 3000;
/// Longest error code that is quoted from a response.
const CODE_BYTES_MAX: usize = 64;

pub(super) fn message(title: &str, details: &str, url: Option<&str>) -> Value {
    let plain = |text: &str, limit| json!({ "type": "plain_text", "text": truncate(text, limit), "emoji": false });
    let title = format!("Holdfast {title}");
    let summary = format!("{title}: {}", details.lines().next().unwrap_or_default());
    let mut blocks = vec![
        json!({ "type": "header", "text": plain(&title, HEADER_CHARS_MAX) }),
        json!({ "type": "section", "text": plain(details, SECTION_CHARS_MAX) }),
    ];
    // The only formatted block: no part of the URL comes from a user.
    let link = url.map(|url| json!({ "type": "mrkdwn", "text": format!("<{url}|Open in Holdfast>") }));
    blocks.extend(link.map(|text| json!({ "type": "section", "text": text })));
    json!({
        "text": summary.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"),
        "mrkdwn": false,
        "unfurl_links": false,
        "unfurl_media": false,
        "blocks": blocks,
    })
}

fn truncate(text: &str, chars_max: usize) -> String {
    if text.chars().count() <= chars_max { text.to_owned() } else { text.chars().take(chars_max - 1).chain(['…']).collect() }
}

/// Slack names the cause of a failure in the body, such as `channel_is_archived`. Any other body could repeat the URL and is not quoted.
pub(super) async fn check_response(mut response: reqwest::Response) -> Result<(), String> {
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    let body = response.chunk().await.ok().flatten().unwrap_or_default();
    let is_code = (1..=CODE_BYTES_MAX).contains(&body.len()) && body.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'_'));
    let code = if is_code { format!(" ({})", String::from_utf8_lossy(&body)) } else { String::new() };
    let advice =
        if matches!(status.as_u16(), 300..400 | 403 | 404 | 410) { ": check that the webhook and its channel exist" } else { "" };
    Err(format!("Slack answered {status}{code}{advice}"))
}
