//! Streaming responses: newline-delimited JSON, or server-sent events if the client accepts them.

use super::to_json;
use crate::body::HttpError;
use axum::body::{Body, Bytes};
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use futures::stream;
use node_core::status::problem_text;
use prost_reflect::{DynamicMessage, Value};
use std::convert::Infallible;
use std::time::Duration;
use tonic::{Status, Streaming};

/// The request field that holds the index after which a stream resumes.
pub(super) const RESUME_FIELD: &str = "after_index";
/// How often an idle event stream sends a keep-alive comment.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// How messages are delimited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Framing {
    Lines,
    Events,
}

impl Framing {
    /// Chooses the framing from the `Accept` header.
    pub(super) fn negotiate(headers: &HeaderMap) -> Framing {
        let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        if accepted.contains("text/event-stream") { Framing::Events } else { Framing::Lines }
    }

    fn message_frame(self, message: &DynamicMessage) -> Vec<u8> {
        let mut frame = Vec::new();
        if self == Framing::Events {
            if let Some(id) = event_id(message) {
                frame.extend(format!("id: {id}\n").bytes());
            }
            frame.extend(b"data: ");
        }
        to_json::write_message(message, &mut frame);
        frame.extend(self.terminator());
        frame
    }

    /// The last frame of a stream that failed.
    fn error_frame(self, status: &Status) -> Vec<u8> {
        let start: &[u8] = if self == Framing::Events { b"event: problem\ndata: " } else { b"{\"problem\":" };
        let close: &[u8] = if self == Framing::Events { b"" } else { b"}" };
        [start, &problem_text(status), close, self.terminator()].concat()
    }

    fn terminator(self) -> &'static [u8] {
        if self == Framing::Events { b"\n\n" } else { b"\n" }
    }
}

/// Returns the index from which a watch resumes after this event. Other streams cannot be resumed.
fn event_id(message: &DynamicMessage) -> Option<u64> {
    message.get_field_by_name("index")?.as_u64()
}

/// Resumes a watch after the event named in `Last-Event-ID`.
///
/// # Errors
/// If the header is not an event id: starting from the present would miss changes.
pub(super) fn apply_last_event_id(headers: &HeaderMap, message: &mut DynamicMessage) -> Result<(), HttpError> {
    let Some(last) = headers.get("last-event-id").filter(|last| !last.is_empty()) else { return Ok(()) };
    let Some(after) = message.get_field_by_name_mut(RESUME_FIELD) else { return Ok(()) };
    let last = last.to_str().ok().and_then(|last| last.parse().ok());
    *after = Value::U64(last.ok_or_else(|| HttpError::invalid("last-event-id takes the id of an event, such as 17"))?);
    Ok(())
}

/// Builds the response that streams `messages`.
pub(super) fn into_response(messages: Streaming<DynamicMessage>, framing: Framing) -> Response {
    let frames = stream::unfold(Some(messages), move |messages| async move {
        let mut messages = messages?;
        loop {
            return match tokio::time::timeout(KEEPALIVE_INTERVAL, messages.message()).await {
                Ok(Ok(Some(message))) => Some((framing.message_frame(&message), Some(messages))),
                Ok(Ok(None)) => None,
                Ok(Err(status)) => Some((framing.error_frame(&status), None)),
                Err(_) if framing == Framing::Events => Some((b":\n\n".to_vec(), Some(messages))),
                Err(_) => continue,
            };
        }
    });
    let frames = futures::StreamExt::map(frames, |frame| Ok::<_, Infallible>(Bytes::from(frame)));
    let mut response = Response::new(Body::from_stream(frames));
    let content_type = if framing == Framing::Events { "text/event-stream" } else { "application/x-ndjson" };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    // Without this, nginx holds messages back until its buffer is full.
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}
