//! Bodies, query parameters and `If-Match` headers of the REST API.

use crate::input::{Input, text};
use node::fuzzing::rest::{message_types, read_request};

/// The first two bytes choose the message.
pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let message_type = usize::from(u16::from_be_bytes(input.array())) % message_types();
    let text = text(input.0);
    let [is_body, ..] = read_request(message_type, text);
    assert!(!is_body || serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok(), "a body that is not JSON was accepted");
}

/// Each text, for every message that accepts it.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = [
        r#"{"value": {"a": [1.10, null], "b": "\ud83d\ude00"}}"#,
        r#"{"value": {"$base64": "aGk="}}"#,
        r#"{"rules": [{"path": "a/*", "capabilities": ["read"], "deny": true}]}"#,
        r#"{"bound_claims": {"sub": "a"}}"#,
        r#"{"from": "2027-01-05T04:00:00Z"}"#,
        "custom[team]=payments",
        "limit=10",
    ];
    let seed = |number: u16, text: &str| [&number.to_be_bytes(), text.as_bytes()].concat();
    let mut seeds = vec![seed(0, r#""3", W/"4", 5"#)];
    for number in (0..).take(message_types()) {
        let accepted = texts.iter().filter(|text| read_request(usize::from(number), text).contains(&true));
        seeds.extend(accepted.map(|text| seed(number, text)));
    }
    seeds
}
