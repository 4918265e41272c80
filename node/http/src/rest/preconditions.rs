//! Conditional requests. `ETag` carries a version, and `If-Match` and `If-None-Match` state conditions on it.

use super::if_match::IfMatch;
use crate::body::HttpError;
use axum::body::Body;
use axum::http::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use prost_reflect::{DynamicMessage, Value};
use tonic::{Code, Status};

/// The precondition in a request's headers.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Precondition {
    None,
    /// A conditional write whose expectation is already set in the request message.
    Write,
    /// A conditional write that matches several versions, or none. The expected version is chosen when the request is sent.
    WriteIfMatch(IfMatch),
    /// A conditional read, with the entity tags that the client already has.
    IfNoneMatch(String),
}

/// Parses the precondition headers. For a write, sets the message's `expect` field.
///
/// # Errors
/// If the precondition is invalid or also given in the body, or the method supports none.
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
    /// Converts a gRPC error, reporting a conflict on a conditional write as 412.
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

    /// Adds the `ETag`, and responds with 304 if the client already has that version.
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

/// Returns the response's version number, from `version` or `version.version`.
fn version(message: &DynamicMessage) -> Option<u64> {
    match message.get_field_by_name("version")?.as_ref() {
        Value::U64(version) => Some(*version),
        Value::Message(version) => version.get_field_by_name("version")?.as_u64(),
        _ => None,
    }
}
