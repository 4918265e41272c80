//! Versions as HTTP knows them: `ETag` says one, `If-Match` and `If-None-Match` say what must be true of it.

use super::if_match::IfMatch;
use crate::http::body::HttpError;
use axum::body::Body;
use axum::http::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use prost_reflect::{DynamicMessage, Value};
use tonic::{Code, Status};

/// What the headers of a request say.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Precondition {
    None,
    /// It is part of the message: a change that it does not hold for is refused.
    Write,
    /// As `OfChange`, where several versions or none would meet it: the message gets its version when it is sent.
    WriteIfMatch(IfMatch),
    /// The caller has this version already.
    IfNoneMatch(String),
}

/// Puts the condition of a change into its message.
///
/// # Errors
/// When it cannot be one, or the call takes none.
pub(super) fn parse(method: &Method, headers: &HeaderMap, message: &mut DynamicMessage) -> Result<Precondition, HttpError> {
    // Several lines of one header are one list (RFC 9110, 5.3).
    let text = |name| {
        let lines: Vec<&str> = headers.get_all(name).iter().map(|line| line.to_str().unwrap_or_default().trim()).collect();
        (!lines.is_empty()).then(|| lines.join(","))
    };
    if !headers.contains_key(IF_MATCH) && !headers.contains_key(IF_NONE_MATCH) {
        return Ok(Precondition::None);
    }
    let mut condition = Precondition::Write;
    let is_supported = message.get_field_by_name("expect").is_some();
    let (name, value) = match (text(IF_MATCH).as_deref(), text(IF_NONE_MATCH).as_deref()) {
        (None, Some(tag)) if method == Method::GET => return Ok(Precondition::IfNoneMatch(tag.to_owned())),
        (None, Some("*")) if is_supported => ("absent", Value::Bool(true)),
        (Some(tag), None) if is_supported => {
            let if_match = IfMatch::parse(tag)?;
            let version = if_match.only_version();
            if version.is_none() {
                condition = Precondition::WriteIfMatch(if_match);
            }
            ("version", Value::U64(version.unwrap_or_default()))
        }
        _ if !is_supported => {
            return Err(HttpError::invalid("this request does not support if-match or if-none-match"));
        }
        _ => return Err(HttpError::invalid("a change takes if-match: \"VERSION\", or if-none-match: *")),
    };
    if message.has_field_by_name("expect") {
        return Err(HttpError::invalid("give the expected version either in a header or in the body, not in both"));
    }
    if let Some(expectation) = message.get_field_by_name_mut("expect").and_then(Value::as_message_mut) {
        expectation.set_field_by_name(name, value);
    }
    Ok(condition)
}

impl Precondition {
    /// A change that was refused for its condition has a status of its own.
    pub(super) fn to_http_error(&self, status: Status) -> HttpError {
        let is_failed = matches!(status.code(), Code::FailedPrecondition | Code::AlreadyExists);
        let error = HttpError::from(status);
        match self {
            Precondition::Write | Precondition::WriteIfMatch(_) if is_failed && error.code == StatusCode::CONFLICT => {
                HttpError { code: StatusCode::PRECONDITION_FAILED, ..error }
            }
            _ => error,
        }
    }

    /// Adds the version; who has it gets nothing else.
    pub(super) fn add_etag(&self, message: &DynamicMessage, mut response: Response) -> Response {
        let Some(version) = version(message) else { return response };
        let tag = format!("\"{version}\"");
        let has_tag = |tags: &str| tags == "*" || tags.split(',').any(|tags| tags.trim().trim_start_matches("W/") == tag);
        if matches!(self, Precondition::IfNoneMatch(tags) if has_tag(tags)) {
            response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::NOT_MODIFIED;
        }
        response.headers_mut().extend(HeaderValue::try_from(tag).ok().map(|tag| (ETAG, tag)));
        response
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
