//! Records as RFC 5424 messages. The text of a message is the record's JSON.

use super::target::Target;
use node_adapters::syslog::Syslog;
use node_services::api::audit::FeedRecord;
use proto_record::leaf::Outcome;
use std::fmt::Write as _;

/// The facility "log audit".
const FACILITY: u8 = 13;
const WARNING: u8 = 4;
const INFORMATIONAL: u8 = 6;
/// With its header, a message stays below rsyslog's default limit of 8,096 bytes. A longer one would be truncated.
const TEXT_BYTES_MAX: usize = 7800;
const MESSAGE_ID_BYTES_MAX: usize = 32;

pub(super) fn sender(target: &Target) -> Result<Syslog, String> {
    if target.address.contains(['/', '@']) {
        return Err(
            "give the syslog receiver as host:port, such as siem.example.com:6514; it is always reached over TLS".to_owned()
        );
    }
    let ca_pem = Some(target.ca_pem.clone()).filter(|pem| !pem.is_empty());
    let identity = Some((target.client_certificate.as_str(), target.private_key.as_str())).filter(|(pem, _)| !pem.is_empty());
    Syslog::new(&target.address, ca_pem, identity).map_err(|error| error.to_string())
}

pub(super) fn message(record: &FeedRecord, node_id: u64) -> String {
    let field = |name: &str| record.document[name].as_str().unwrap_or("-");
    let severity = if matches!(Outcome::parse(field("outcome")), Some(Outcome::Denied | Outcome::Violation)) {
        WARNING
    } else {
        INFORMATIONAL
    };
    let priority = FACILITY * 8 + severity;
    let time = field("time");
    let operation = field("operation");
    let mut text = ascii_json(record);
    if text.len() > TEXT_BYTES_MAX {
        text = ascii_json(&record.without_detail());
    }
    format!("<{priority}>1 {time} node-{node_id} holdfast - {operation:.MESSAGE_ID_BYTES_MAX$} - {text}")
}

/// RFC 5424 (6.4) requires a byte order mark before UTF-8, which JSON parsers reject. ASCII with JSON's escapes needs none.
fn ascii_json(record: &FeedRecord) -> String {
    let mut text = String::new();
    for unit in record.document.to_string().encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ ..0x7f) => text.push(char::from(byte)),
            _ => write!(text, "\\u{unit:04x}").expect("a string takes every character"),
        }
    }
    text
}
