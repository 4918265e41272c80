//! Errors for plain HTTP clients: a status code, and an `application/problem+json` body (RFC 9457).

use super::{HINT, OUTCOME, REASON, RETRY_AFTER, code_of, fields_of, metadata_str};
use proto_reason::Fields;
use serde::Serialize;
use tonic::body::Body;
use tonic::codegen::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER as RETRY_AFTER_SECONDS, WWW_AUTHENTICATE};
use tonic::codegen::http::{HeaderValue, Response, StatusCode};
use tonic::{Code, Status};

/// The default `Retry-After` of a 503 response, such as without a quorum or during shutdown.
const UNAVAILABLE_SECONDS: u64 = 1;

/// The body of an HTTP error response.
#[derive(Serialize)]
struct Problem<'a> {
    title: &'a str,
    status: u16,
    /// A human-readable message, which may change.
    detail: &'a str,
    /// The stable name of its kind.
    reason: &'a str,
    /// The stable code of the exact cause, or else the same as `reason`.
    code: &'a str,
    #[serde(skip_serializing_if = "Fields::is_empty")]
    fields: Fields,
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<&'a str>,
    /// `unknown` where the change may have been made, or may yet be.
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<&'a str>,
    /// The request id, if no attempt of the request was or will be applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    final_for: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_after_ms: Option<u64>,
}

/// The HTTP equivalent of a gRPC status.
pub fn http_status(status: &Status) -> StatusCode {
    match (status.code(), metadata_str(status, REASON)) {
        (_, Some("not-readable")) => StatusCode::GONE,
        (_, Some("request-reused" | "against-rule" | "approval-required" | "limit")) => StatusCode::UNPROCESSABLE_ENTITY,
        (_, Some("sealed")) | (Code::Unavailable, _) => StatusCode::SERVICE_UNAVAILABLE,
        (Code::Ok, _) => StatusCode::OK,
        (Code::Unauthenticated, _) => StatusCode::UNAUTHORIZED,
        (Code::PermissionDenied, _) => StatusCode::FORBIDDEN,
        (Code::InvalidArgument | Code::OutOfRange, _) => StatusCode::BAD_REQUEST,
        (Code::NotFound, _) => StatusCode::NOT_FOUND,
        (Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted, _) => StatusCode::CONFLICT,
        (Code::ResourceExhausted, _) => StatusCode::TOO_MANY_REQUESTS,
        (Code::DeadlineExceeded, _) => StatusCode::GATEWAY_TIMEOUT,
        (Code::Unimplemented, _) => StatusCode::NOT_IMPLEMENTED,
        (Code::Cancelled | Code::Unknown | Code::Internal | Code::DataLoss, _) => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// Builds the HTTP response for a request that failed with `status`.
pub fn problem(status: &Status) -> Response<Body> {
    problem_with(status, http_status(status))
}

/// Returns only the body of [`problem()`], as the last item of a response stream.
pub fn problem_text(status: &Status) -> Vec<u8> {
    body(status, http_status(status))
}

fn retry_after_ms(status: &Status) -> Option<u64> {
    metadata_str(status, RETRY_AFTER)?.parse().ok()
}

fn body(status: &Status, code: StatusCode) -> Vec<u8> {
    let problem = Problem {
        title: code.canonical_reason().unwrap_or_default(),
        status: code.as_u16(),
        detail: status.message(),
        reason: metadata_str(status, REASON).unwrap_or_else(|| default_reason(status.code())),
        code: code_of(status),
        fields: fields_of(status),
        hint: metadata_str(status, HINT),
        outcome: metadata_str(status, OUTCOME),
        final_for: metadata_str(status, proto::FINAL_METADATA),
        retry_after_ms: retry_after_ms(status),
    };
    serde_json::to_vec(&problem).unwrap_or_default()
}

/// Like [`problem()`], with an explicit HTTP status code.
pub fn problem_with(status: &Status, code: StatusCode) -> Response<Body> {
    let is_unavailable = code == StatusCode::SERVICE_UNAVAILABLE;
    let mut response = Response::new(Body::new(http_body_util::Full::from(body(status, code))));
    *response.status_mut() = code;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/problem+json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let seconds = retry_after_ms(status).map(|ms| ms.div_ceil(1000)).or(is_unavailable.then_some(UNAVAILABLE_SECONDS));
    if let Some(seconds) = seconds {
        headers.insert(RETRY_AFTER_SECONDS, seconds.into());
    }
    if code == StatusCode::UNAUTHORIZED {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    response
}

/// The reason for a status that has none in its metadata.
pub(super) fn default_reason(code: Code) -> &'static str {
    match code {
        Code::Ok => "ok",
        Code::Unauthenticated => "unauthenticated",
        Code::PermissionDenied => "denied",
        Code::InvalidArgument | Code::OutOfRange => "invalid",
        Code::NotFound => "not-found",
        Code::AlreadyExists => "exists",
        Code::FailedPrecondition | Code::Aborted => "conflict",
        Code::ResourceExhausted => "throttled",
        Code::DeadlineExceeded => "late",
        Code::Unimplemented => "unimplemented",
        Code::Unavailable => "unavailable",
        Code::Cancelled | Code::Unknown | Code::Internal | Code::DataLoss => "fault",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::Refused;
    use node_domain::Rejection;

    fn refused(rejection: Rejection) -> Status {
        Refused::from(rejection).into()
    }

    #[tokio::test]
    async fn a_refusal_says_the_same_over_http() {
        let throttled = Rejection::Throttled { what: "ana asks too much".into(), retry_ms: 1200 };
        let answer = problem(&refused(throttled));
        assert_eq!((answer.status(), &answer.headers()["retry-after"]), (StatusCode::TOO_MANY_REQUESTS, &HeaderValue::from(2)));
        let body = http_body_util::BodyExt::collect(answer.into_body()).await.unwrap().to_bytes();
        let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
        assert_eq!((&body["reason"], &body["status"], &body["retry_after_ms"]), (&"throttled".into(), &429.into(), &1200.into()));
        assert!(body["detail"].as_str().unwrap().contains("ana asks too much"), "{body}");
    }

    #[test]
    fn domain_rejections_map_to_distinct_http_statuses() {
        let conflict = Rejection::Conflict { path: "a".into(), found: "v2".into(), expected: "v1".into() };
        let gone = Rejection::NotReadable { path: "a".into(), version: 1, state: "deleted".into(), hint: String::new() };
        let codes = [conflict, gone, Rejection::NotAuthenticated].map(|refusal| http_status(&refused(refusal)).as_u16());
        assert_eq!(codes, [409, 410, 401]);
        assert_eq!(http_status(&Status::unavailable("no leader")).as_u16(), 503);
    }
}
