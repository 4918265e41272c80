//! Answers that go on: a line of JSON for each message, or server-sent events for callers who ask for those.

use super::to_json;
use crate::http::body::HttpError;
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

/// The field of a request that says where its stream goes on.
pub(super) const RESUME_FIELD: &str = "after_index";
/// How often a silent stream of events shows that it is open.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// How messages are told apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Framing {
    Lines,
    Events,
}

impl Framing {
    /// What the caller asks for.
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

/// Where a watch goes on after this event. Other streams cannot go on from a place.
fn event_id(message: &DynamicMessage) -> Option<u64> {
    message.get_field_by_name("index")?.as_u64()
}

/// A watch goes on where the last event came from that the caller has seen.
///
/// # Errors
/// When that is no id of an event: to go on from now would miss changes.
pub(super) fn apply_last_event_id(headers: &HeaderMap, message: &mut DynamicMessage) -> Result<(), HttpError> {
    let Some(last) = headers.get("last-event-id").filter(|last| !last.is_empty()) else { return Ok(()) };
    let Some(after) = message.get_field_by_name_mut(RESUME_FIELD) else { return Ok(()) };
    let last = last.to_str().ok().and_then(|last| last.parse().ok());
    *after = Value::U64(last.ok_or_else(|| HttpError::invalid("last-event-id takes the id of an event, such as 17"))?);
    Ok(())
}

/// The answer that carries them.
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
