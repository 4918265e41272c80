//! Responses and errors in SCIM's format.

use axum::http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use node_core::status::{Refused, http_status};
use serde_json::{Value, json};
use tonic::{Code, Status};

/// An error of RFC 7644, section 3.12.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScimError {
    pub status: StatusCode,
    /// Its `scimType`.
    pub kind: Option<&'static str>,
    pub detail: String,
}

impl ScimError {
    /// An error without a `scimType`.
    pub fn new(status: StatusCode, detail: impl Into<String>) -> ScimError {
        ScimError { status, kind: None, detail: detail.into() }
    }

    /// The answer while the cluster cannot decide. The provider must send its notice again, and Okta does so only after 429.
    pub fn outage(detail: impl Into<String>) -> ScimError {
        ScimError::new(StatusCode::TOO_MANY_REQUESTS, detail)
    }

    pub(super) fn bad_request(kind: &'static str, detail: impl Into<String>) -> ScimError {
        ScimError { kind: Some(kind), ..ScimError::new(StatusCode::BAD_REQUEST, detail) }
    }

    pub(super) fn syntax(detail: impl Into<String>) -> ScimError {
        ScimError::bad_request("invalidSyntax", detail)
    }

    pub(super) fn value(detail: impl Into<String>) -> ScimError {
        ScimError::bad_request("invalidValue", detail)
    }
}

impl From<Refused> for ScimError {
    fn from(refused: Refused) -> ScimError {
        let status = Status::from(refused);
        let error = ScimError::new(http_status(&status), status.message());
        match status.code() {
            Code::InvalidArgument => ScimError { kind: Some("invalidValue"), ..error },
            Code::AlreadyExists => ScimError { kind: Some("uniqueness"), ..error },
            Code::DeadlineExceeded | Code::Unknown => ScimError::outage(error.detail),
            _ if error.status == StatusCode::SERVICE_UNAVAILABLE => ScimError::outage(error.detail),
            _ => error,
        }
    }
}

impl IntoResponse for ScimError {
    fn into_response(self) -> Response {
        let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
        let mut body = json!({ "schemas": schemas, "status": self.status.as_str(), "detail": self.detail });
        if let Some(kind) = self.kind {
            body["scimType"] = kind.into();
        }
        let mut response = response(self.status, &body);
        if self.status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        } else if self.status == StatusCode::TOO_MANY_REQUESTS {
            // Providers repeat a request only a few times, so a shorter wait would not outlast an outage.
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("30"));
        }
        response
    }
}

/// A response with SCIM's media type.
pub fn response(status: StatusCode, body: &Value) -> Response {
    (status, [(CONTENT_TYPE, "application/scim+json")], body.to_string()).into_response()
}
