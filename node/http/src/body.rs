//! Reads whole request bodies, within size and time limits.

use axum::body::{Body, Bytes, HttpBody};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use node_core::status::{self, http_status, problem_with};
use node_domain::Rejection;
use std::error::Error;
use std::time::Duration;
use tonic::Status;

pub(crate) const BYTES_MAX: usize = crate::limits::BODY_BYTES_MAX;
/// Initial capacity of a response buffer. Growing it costs a copy, and zeroing the old allocation.
pub(crate) const RESPONSE_CAPACITY: usize = 2048;
/// How long the body of a request may take to arrive.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// An error response: a gRPC status with the HTTP status code to send.
#[derive(Debug)]
pub(crate) struct HttpError {
    pub(crate) status: Status,
    pub(crate) code: StatusCode,
}

impl HttpError {
    /// A 400 response for a malformed request.
    pub(crate) fn invalid(why: impl Into<String>) -> HttpError {
        HttpError { status: Status::invalid_argument(why), code: StatusCode::BAD_REQUEST }
    }
}

impl From<Status> for HttpError {
    fn from(status: Status) -> HttpError {
        HttpError { code: http_status(&status), status }
    }
}

impl From<Rejection> for HttpError {
    fn from(rejection: Rejection) -> HttpError {
        Status::from(status::Refused::from(rejection)).into()
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        problem_with(&self.status, self.code).map(Body::new)
    }
}

/// Reads a whole body.
///
/// # Errors
/// If it is too large, arrives too slowly, or is truncated.
pub(crate) async fn read(body: Body) -> Result<Bytes, HttpError> {
    if body.is_end_stream() {
        return Ok(Bytes::new());
    }
    let collect = Limited::new(body, BYTES_MAX).collect();
    match tokio::time::timeout(READ_TIMEOUT, collect).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) => Err(read_error(&*error)),
        Err(_) => {
            Err(timeout_error(Status::deadline_exceeded(format!("the body did not arrive within {} s", READ_TIMEOUT.as_secs()))))
        }
    }
}

/// Classifies a read error: a status from an outer layer, the size limit, or a body that the client cut off.
fn read_error(error: &(dyn Error + 'static)) -> HttpError {
    let mut next = Some(error);
    while let Some(cause) = next {
        if let Some(status) = cause.downcast_ref::<Status>() {
            return match status.code() {
                tonic::Code::DeadlineExceeded => timeout_error(status.clone()),
                _ => HttpError::from(status.clone()),
            };
        }
        if cause.is::<LengthLimitError>() {
            let status = Status::out_of_range(format!("a request body can be at most {} MiB", BYTES_MAX >> 20));
            return HttpError { status, code: StatusCode::PAYLOAD_TOO_LARGE };
        }
        next = cause.source();
    }
    HttpError::invalid("the request body was cut off")
}

fn timeout_error(status: Status) -> HttpError {
    HttpError { status, code: StatusCode::REQUEST_TIMEOUT }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;

    async fn refused(body: Body) -> (StatusCode, String) {
        let refused = read(body).await.unwrap_err();
        (refused.code, refused.status.message().to_owned())
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_is_refused_for_what_is_wrong_with_it() {
        assert_eq!(
            refused(Body::from(vec![0; BYTES_MAX + 1])).await,
            (StatusCode::PAYLOAD_TOO_LARGE, "a request body can be at most 12 MiB".into())
        );
        let silent = Body::from_stream(stream::pending::<Result<Bytes, Status>>());
        assert_eq!(refused(silent).await.0, StatusCode::REQUEST_TIMEOUT);
        let stopped = Body::from_stream(stream::iter([Err::<Bytes, _>(Status::unauthenticated("who are you?"))]));
        assert_eq!(refused(stopped).await, (StatusCode::UNAUTHORIZED, "who are you?".into()));
        assert_eq!(read(Body::from("{}")).await.unwrap(), "{}");
    }
}
