//! The parsers of the REST API, for the fuzz targets in `chaos/fuzz`.

use super::{from_json, if_match::IfMatch};
use crate::descriptors;
use prost_reflect::DynamicMessage;

/// The number of message types that [`read_request`] chooses from.
#[must_use]
pub fn message_types() -> usize {
    descriptors::messages().count()
}

/// Reads `text` into a message of the chosen type, as a body and as a `name=value` parameter, and reads it as an `If-Match` header.
/// Returns whether each was accepted.
#[must_use]
pub fn read_request(message_type: usize, text: &str) -> [bool; 3] {
    let Some(mut message) = descriptors::messages().nth(message_type).map(DynamicMessage::new) else { return [false; 3] };
    let (name, value) = text.split_once('=').unwrap_or((text, ""));
    [
        from_json::parse_document(text, &mut message).is_ok(),
        from_json::set_parameter(&mut message, name, value).is_ok(),
        IfMatch::parse(text).is_ok(),
    ]
}
