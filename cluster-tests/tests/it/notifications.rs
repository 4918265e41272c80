//! Alerts for Slack, PagerDuty and mail, against local servers that reject what the documented APIs reject.

use crate::command_line::CliFixture;
use cluster_tests::receivers::{Post, Receiver, is_well_formed_mail};
use serde_json::{Value, json};
use std::io::Write;
use std::process::Stdio;

const WEBHOOK_PATH: &str = "/services/T0/B0/Planted0";
const ROUTING_KEY: &str = "0123456789abcdef0123456789planted";
const MARKUP: &str = "planted <!channel> <https://example.com|here> *bold* & ünï\r\nBcc: eve@example.com";

fn routing_key() -> &'static str {
    &ROUTING_KEY[1..]
}

fn json_of(post: &Post) -> Option<Value> {
    let is_json = post.header(":method") == "POST" && post.header("content-type") == "application/json";
    serde_json::from_str(&post.body).ok().filter(|_| is_json)
}

fn has_length(text: &Value, chars_max: usize) -> bool {
    text.as_str().is_some_and(|text| (1..=chars_max).contains(&text.chars().count()))
}

fn has_only(object: &Value, keys: &[&str]) -> bool {
    object.as_object().is_some_and(|object| object.keys().all(|key| keys.contains(&key.as_str())))
}

/// Slack's incoming webhooks, with Block Kit's header and section blocks.
fn slack(post: &Post) -> (u16, String) {
    let is_block = |block: &Value| {
        let text = &block["text"];
        let kind = block["text"]["type"].as_str();
        let is_valid = match block["type"].as_str() {
            Some("header") => kind == Some("plain_text") && has_length(&text["text"], 150),
            Some("section") => matches!(kind, Some("plain_text" | "mrkdwn")) && has_length(&text["text"], 3000),
            _ => false,
        };
        is_valid && has_only(block, &["type", "text", "block_id"]) && has_only(text, &["type", "text", "emoji"])
    };
    let are_blocks = |blocks: &Value| blocks.as_array().is_some_and(|blocks| blocks.len() <= 50 && blocks.iter().all(is_block));
    let (status, body) = match json_of(post) {
        _ if post.header(":path") != WEBHOOK_PATH => (404, "no_service"),
        None => (400, "invalid_payload"),
        Some(message) if !has_length(&message["text"], 40_000) => (400, "no_text"),
        Some(message) if !are_blocks(&message["blocks"]) => (400, "invalid_blocks"),
        Some(_) => (200, "ok"),
    };
    (status, body.to_owned())
}

/// Trigger events of PagerDuty's Events API v2.
fn pagerduty(post: &Post) -> (u16, String) {
    let is_event = |event: &Value| {
        let payload = &event["payload"];
        event["routing_key"] == routing_key()
            && event["event_action"] == "trigger"
            && has_length(&event["dedup_key"], 255)
            && has_only(
                event,
                &["routing_key", "event_action", "dedup_key", "payload", "client", "client_url", "links", "images"],
            )
            && has_only(payload, &["summary", "source", "severity", "timestamp", "component", "group", "class", "custom_details"])
            && has_length(&payload["summary"], 1024)
            && has_length(&payload["source"], 255)
            && matches!(payload["severity"].as_str(), Some("critical" | "error" | "warning" | "info"))
            && payload["timestamp"].as_str().is_some_and(|time| time.get(10..11) == Some("T") && time.ends_with('Z'))
    };
    match json_of(post) {
        _ if post.header(":path") != "/v2/enqueue" => (404, String::new()),
        Some(event) if is_event(&event) && post.body.len() <= 512 << 10 => (202, json!({ "status": "success" }).to_string()),
        _ => (400, json!({ "status": "invalid event" }).to_string()),
    }
}

/// Runs `holdfast alert sink put` with `secret` on standard input. Returns whether it succeeded, and its output.
fn put_sink(cli: &CliFixture, arguments: &str, secret: &str) -> (bool, String) {
    let arguments: Vec<&str> = "alert sink put --secret-stdin".split(' ').chain(arguments.split(' ')).collect();
    let mut child = cli.command(&arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    writeln!(child.stdin.take().unwrap(), "{secret}").unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn the_local_servers_reject_what_the_real_ones_reject() {
    let post = |path: &str, body: Value| {
        let headers = [(":method", "POST"), (":path", path), ("content-type", "application/json")];
        Post { headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into(), body: body.to_string() }
    };
    let header =
        |text: String| json!({ "text": "a", "blocks": [{ "type": "header", "text": { "type": "plain_text", "text": text } }] });
    assert_eq!([150, 151].map(|chars| slack(&post(WEBHOOK_PATH, header("a".repeat(chars)))).0), [200, 400]);
    let event = |severity: &str, chars: usize| {
        let payload =
            json!({ "summary": "a".repeat(chars), "source": "a", "severity": severity, "timestamp": "2030-01-01T00:00:00Z" });
        let event = json!({ "routing_key": routing_key(), "event_action": "trigger", "dedup_key": "a", "payload": payload });
        pagerduty(&post("/v2/enqueue", event)).0
    };
    assert_eq!([event("info", 1024), event("info", 1025), event("note", 1)], [202, 400, 400]);
    let mail =
        |extra: &str| is_well_formed_mail(&format!("From: a\r\nTo: b\r\nDate: c\r\nSubject: d\r\nMessage-ID: e\r\n{extra}\r\nf"));
    assert_eq!([mail(""), mail("To: g\r\n"), mail("X: a\nb\r\n")], [true, false, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_reach_slack_pagerduty_and_mail_by_kind_and_user_input_is_escaped() {
    let cli = CliFixture::start(1).await;
    let chat = Receiver::enforcing(slack).await;
    let pager = Receiver::enforcing(pagerduty).await;
    let mail = Receiver::smtp().await;
    let webhook = format!("http://{}{WEBHOOK_PATH}", chat.address);
    let events = format!("http://{}/v2/enqueue", pager.address);
    let (succeeded, printed) = put_sink(&cli, "chat --slack --min-severity note --kind governance,test", &webhook);
    assert!(succeeded && printed.contains("governance, test alerts") && !printed.contains("Planted0"), "{printed}");
    let paging = format!("pager --pagerduty --min-severity note --kind violation --events-url {events}");
    assert!(put_sink(&cli, &paging, routing_key()).0);
    let smtp = format!(
        "alert sink put mail --smtp {} --tls none --from a@example.com --to b@example.com --min-severity note",
        mail.address
    );
    cli.stdout_of(&smtp.split(' ').collect::<Vec<_>>());

    cli.stdout_of(&["alert", "test", "--severity", "note", "--text", MARKUP]);
    let escaped = MARKUP.replace("\r\n", "\\r\\n");
    let message = json_of(&chat.next_containing("planted").await).unwrap();
    let fallback = message["text"].as_str().unwrap();
    assert!(fallback.contains("&lt;!channel&gt;") && fallback.contains("&amp;") && !fallback.contains('<'), "{message}");
    assert_eq!(message["mrkdwn"], false);
    assert!(message["blocks"].as_array().unwrap().iter().all(|block| block["text"]["type"] == "plain_text"), "{message}");
    assert!(message["blocks"][1]["text"]["text"].as_str().unwrap().starts_with(&escaped), "{message}");
    let event = json_of(&pager.next_containing("ünï").await).unwrap();
    assert_eq!((&event["payload"]["severity"], &event["payload"]["custom_details"]["text"]), (&json!("info"), &json!(escaped)));
    let email = mail.next_containing("planted").await;
    assert!(email.body.contains("Content-Type: text/plain") && !email.body.contains("\r\nBcc:"), "{}", email.body);

    // Sinks get the most severe alert first, then the oldest. A later note therefore cannot overtake the governance warning.
    cli.stdout_of(&["env", "update", "staging", "--approvals", "0", "--yes"]);
    cli.stdout_of(&["alert", "test", "--severity", "note", "--text", "after the warning"]);
    let to_chat = chat.next().await.body;
    let to_pager = pager.next().await.body;
    assert!(to_chat.contains("without any approval"), "{to_chat}");
    assert!(to_pager.contains("after the warning"), "PagerDuty skips governance alerts: {to_pager}");

    cli.stdout_of(&["alert", "test", "--severity", "critical", "--text", &format!("longest{}", "a".repeat(1017))]);
    chat.next_containing("longest").await;
    mail.next_containing("longest").await;
    let next = json_of(&pager.next().await).unwrap();
    assert_eq!((&next["payload"]["class"], &next["payload"]["severity"]), (&json!("test"), &json!("critical")));
    assert_ne!(next["dedup_key"], event["dedup_key"]);

    for (arguments, secret, cause) in [
        ("bad --slack --kind break-glas", webhook.as_str(), "must be one of violation"),
        ("bad --slack", "xoxb-planted", "is not a URL"),
        (paging.as_str(), ROUTING_KEY, "32 letters and digits"),
    ] {
        let (succeeded, printed) = put_sink(&cli, arguments, secret);
        assert!(!succeeded && printed.contains(cause) && !printed.contains(secret), "{printed}");
    }

    assert!(put_sink(&cli, "chat --slack", &format!("{webhook}-revoked")).0);
    cli.stdout_of(&["alert", "test"]);
    let mut sinks = String::new();
    for _ in 0..300 {
        sinks = cli.stdout_of(&["alert", "sink", "list", "-o", "json"]);
        if sinks.contains("Slack answered") {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    assert!(sinks.contains("404 Not Found (no_service)"), "{sinks}");
    assert!(!sinks.contains("Planted0") && !sinks.contains(routing_key()) && !sinks.contains("\"bad\""), "{sinks}");
}
