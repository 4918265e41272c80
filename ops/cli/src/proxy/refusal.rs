//! The HTTP response to a request that was refused or has failed, in a form that the program's client shows to its user.

use std::io;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use hyper::{
    Request, Response, StatusCode,
    header::{self, HeaderName, HeaderValue},
};
use proto_client::{ClientError, Reason};
use serde_json::{Value, json};
use tonic::Code;

/// The reason of a response that is not the upstream server's.
pub(super) const ERROR_HEADER: HeaderName = HeaderName::from_static("holdfast-proxy-error");

pub(super) type Body = UnsyncBoxBody<Bytes, io::Error>;

pub(super) struct Refusal {
    status: StatusCode,
    reason: String,
    pub(super) message: String,
    retry_after_seconds: Option<u64>,
}

/// The form of a refusal's body.
#[derive(Clone, Copy)]
pub(super) enum Format {
    /// OpenAI's and Anthropic's SDKs show `error.message`, and GitHub's clients show `message`.
    Json,
    /// Git shows only plain text.
    Text,
}

impl Format {
    pub(super) fn of<B>(request: &Request<B>) -> Format {
        let is_git = request.headers().get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"git/"));
        if is_git { Format::Text } else { Format::Json }
    }
}

impl Refusal {
    pub(super) fn new(status: StatusCode, reason: &str, message: impl Into<String>) -> Refusal {
        Refusal { status, reason: reason.to_owned(), message: message.into(), retry_after_seconds: None }
    }

    /// No status is 401, which would make clients ask for another key.
    pub(super) fn from_call(error: &ClientError) -> Refusal {
        let reason = error.reason();
        let is_upstream_failure = matches!(reason, Some(Reason::UpstreamFailed { .. }));
        let status = match error.code {
            _ if error.outcome_unknown || is_upstream_failure => StatusCode::BAD_GATEWAY,
            _ if matches!(reason, Some(Reason::ProxyBusy { .. } | Reason::ProxyPaused { .. })) => StatusCode::SERVICE_UNAVAILABLE,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            Code::PermissionDenied | Code::Unauthenticated | Code::InvalidArgument => StatusCode::FORBIDDEN,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        let mut message = error.message.clone();
        if error.details.transport_failure().is_some() {
            message = format!("node {} did not answer: {message}", error.endpoint);
        }
        if error.outcome_unknown && !is_upstream_failure {
            message += "; the upstream server may have received the request";
        }
        message.extend(error.hint.as_ref().map(|hint| format!("; {hint}")));
        let wait_ms = error.fields().get("retry_ms").and_then(Value::as_u64);
        let must_wait = status == StatusCode::TOO_MANY_REQUESTS || matches!(reason, Some(Reason::ProxyBusy { .. }));
        let retry_after_seconds = must_wait.then(|| wait_ms.unwrap_or(0).div_ceil(1000).max(1));
        Refusal { retry_after_seconds, ..Refusal::new(status, error.reason_code().unwrap_or("unavailable"), message) }
    }

    /// Says whose refusal it is, because the client shows it as the upstream server's.
    pub(super) fn for_proxy(self, name: &str) -> Refusal {
        Refusal { message: format!("Holdfast proxy {name}: {}", self.message), ..self }
    }

    pub(super) fn into_response(self, format: Format) -> Response<Body> {
        let Refusal { status, reason, message, retry_after_seconds } = self;
        let error = json!({ "message": message, "type": "holdfast_proxy_error", "code": reason });
        let (content_type, text) = match format {
            Format::Json => ("application/json", json!({ "error": error, "message": message }).to_string()),
            Format::Text => ("text/plain; charset=utf-8", message),
        };
        let mut response = Response::new(whole_body(text + "\n"));
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
        headers.extend(HeaderValue::try_from(reason).ok().map(|reason| (ERROR_HEADER, reason)));
        headers.extend(retry_after_seconds.map(|seconds| (header::RETRY_AFTER, HeaderValue::from(seconds))));
        if status == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
            // Git and others send the password only after this challenge.
            headers.insert(header::PROXY_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"holdfast\""));
        }
        response
    }
}

pub(super) fn whole_body(text: String) -> Body {
    Full::new(Bytes::from(text)).map_err(|never| match never {}).boxed_unsync()
}
