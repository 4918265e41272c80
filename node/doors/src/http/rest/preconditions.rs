//! Versions as HTTP knows them: `ETag` says one, `If-Match` and `If-None-Match` say what must be true of it.

use super::if_match::IfMatch;
use crate::http::body::Refused;
use axum::body::Body;
use axum::http::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use prost_reflect::{DynamicMessage, Value};
use tonic::{Code, Status};

/// What the headers of a request say.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Condition {
    None,
    /// It is part of the message: a change that it does not hold for is refused.
    OfChange,
    /// As `OfChange`, where several versions or none would meet it: the message gets its version when it is sent.
    OfChangeAmong(IfMatch),
    /// The caller has this version already.
    Known(String),
}

/// Puts the condition of a change into its message.
///
/// # Errors
/// When it cannot be one, or the call takes none.
pub(super) fn expect(method: &Method, headers: &HeaderMap, message: &mut DynamicMessage) -> Result<Condition, Refused> {
    // Several lines of one header are one list (RFC 9110, 5.3).
    let text = |name| {
        let lines: Vec<&str> = headers.get_all(name).iter().map(|line| line.to_str().unwrap_or_default().trim()).collect();
        (!lines.is_empty()).then(|| lines.join(","))
    };
    if !headers.contains_key(IF_MATCH) && !headers.contains_key(IF_NONE_MATCH) {
        return Ok(Condition::None);
    }
    let mut condition = Condition::OfChange;
    let takes_one = message.get_field_by_name("expect").is_some();
    let (name, value) = match (text(IF_MATCH).as_deref(), text(IF_NONE_MATCH).as_deref()) {
        (None, Some(tag)) if method == Method::GET => return Ok(Condition::Known(tag.to_owned())),
        (None, Some("*")) if takes_one => ("absent", Value::Bool(true)),
        (Some(tag), None) if takes_one => {
            let wanted = IfMatch::parse(tag)?;
            let version = wanted.only_version();
            if version.is_none() {
                condition = Condition::OfChangeAmong(wanted);
            }
            ("version", Value::U64(version.unwrap_or_default()))
        }
        _ if !takes_one => {
            return Err(Refused::invalid("this request does not support if-match or if-none-match"));
        }
        _ => return Err(Refused::invalid("a change takes if-match: \"VERSION\", or if-none-match: *")),
    };
    if message.has_field_by_name("expect") {
        return Err(Refused::invalid("give the expected version either in a header or in the body, not in both"));
    }
    if let Some(expectation) = message.get_field_by_name_mut("expect").and_then(Value::as_message_mut) {
        expectation.set_field_by_name(name, value);
    }
    Ok(condition)
}

impl Condition {
    /// A change that was refused for its condition has a status of its own.
    pub(super) fn refused(&self, status: Status) -> Refused {
        let is_failed = matches!(status.code(), Code::FailedPrecondition | Code::AlreadyExists);
        let refused = Refused::from(status);
        match self {
            Condition::OfChange | Condition::OfChangeAmong(_) if is_failed && refused.code == StatusCode::CONFLICT => {
                Refused { code: StatusCode::PRECONDITION_FAILED, ..refused }
            }
            _ => refused,
        }
    }

    /// Adds the version; who has it gets nothing else.
    pub(super) fn answer(&self, message: &DynamicMessage, mut answer: Response) -> Response {
        let Some(version) = version(message) else { return answer };
        let tag = format!("\"{version}\"");
        let is_named = |known: &str| known == "*" || known.split(',').any(|known| known.trim().trim_start_matches("W/") == tag);
        if matches!(self, Condition::Known(known) if is_named(known)) {
            answer = Response::new(Body::empty());
            *answer.status_mut() = StatusCode::NOT_MODIFIED;
        }
        answer.headers_mut().extend(HeaderValue::try_from(tag).ok().map(|tag| (ETAG, tag)));
        answer
    }
}

/// The number of a version stands in an answer itself, or in what is said of it.
fn version(message: &DynamicMessage) -> Option<u64> {
    match message.get_field_by_name("version")?.as_ref() {
        Value::U64(version) => Some(*version),
        Value::Message(version) => version.get_field_by_name("version")?.as_u64(),
        _ => None,
    }
}
