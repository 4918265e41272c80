//! Answers that go on: a line of JSON for each message, or server-sent events for callers who ask for those.

use super::to_json;
use crate::http::body::Refused;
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
pub(super) const AFTER: &str = "after_index";
/// How often a silent stream of events shows that it is open.
const SIGN_OF_LIFE: Duration = Duration::from_secs(15);

/// How messages are told apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Framing {
    Lines,
    Events,
}

impl Framing {
    /// What the caller asks for.
    pub(super) fn wanted(headers: &HeaderMap) -> Framing {
        let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
        if accepted.contains("text/event-stream") { Framing::Events } else { Framing::Lines }
    }

    fn message(self, message: &DynamicMessage) -> Vec<u8> {
        let mut frame = Vec::new();
        if self == Framing::Events {
            if let Some(place) = place(message) {
                frame.extend(format!("id: {place}\n").bytes());
            }
            frame.extend(b"data: ");
        }
        to_json::message(message, &mut frame);
        frame.extend(self.end());
        frame
    }

    /// The last frame of a stream that failed.
    fn problem(self, status: &Status) -> Vec<u8> {
        let start: &[u8] = if self == Framing::Events { b"event: problem\ndata: " } else { b"{\"problem\":" };
        let close: &[u8] = if self == Framing::Events { b"" } else { b"}" };
        [start, &problem_text(status), close, self.end()].concat()
    }

    fn end(self) -> &'static [u8] {
        if self == Framing::Events { b"\n\n" } else { b"\n" }
    }
}

/// Where a watch goes on after this event. Other streams cannot go on from a place.
fn place(message: &DynamicMessage) -> Option<u64> {
    message.get_field_by_name("index")?.as_u64()
}

/// A watch goes on where the last event came from that the caller has seen.
///
/// # Errors
/// When that is no id of an event: to go on from now would miss changes.
pub(super) fn go_on(headers: &HeaderMap, message: &mut DynamicMessage) -> Result<(), Refused> {
    let Some(last) = headers.get("last-event-id").filter(|last| !last.is_empty()) else { return Ok(()) };
    let Some(after) = message.get_field_by_name_mut(AFTER) else { return Ok(()) };
    let last = last.to_str().ok().and_then(|last| last.parse().ok());
    *after = Value::U64(last.ok_or_else(|| Refused::invalid("last-event-id takes the id of an event, such as 17"))?);
    Ok(())
}

/// The answer that carries them.
pub(super) fn answer(messages: Streaming<DynamicMessage>, framing: Framing) -> Response {
    let frames = stream::unfold(Some(messages), move |messages| async move {
        let mut messages = messages?;
        loop {
            return match tokio::time::timeout(SIGN_OF_LIFE, messages.message()).await {
                Ok(Ok(Some(message))) => Some((framing.message(&message), Some(messages))),
                Ok(Ok(None)) => None,
                Ok(Err(status)) => Some((framing.problem(&status), None)),
                Err(_) if framing == Framing::Events => Some((b":\n\n".to_vec(), Some(messages))),
                Err(_) => continue,
            };
        }
    });
    let frames = futures::StreamExt::map(frames, |frame| Ok::<_, Infallible>(Bytes::from(frame)));
    let mut answer = Response::new(Body::from_stream(frames));
    let kind = if framing == Framing::Events { "text/event-stream" } else { "application/x-ndjson" };
    answer.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    // Without this, nginx holds messages back until its buffer is full.
    answer.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    answer
}
