//! Responses and errors in Vault's format.

use super::times::rfc3339_ms;
use crate::body::RESPONSE_CAPACITY;
use axum::body::{Body, Bytes};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use node_core::status::{CODE_METADATA, Refused, code_of, http_status, reason_of};
use node_domain::ids::{EnvironmentName, SecretId, Stamp};
use node_domain::redaction::vault_path_or_placeholder;
use node_domain::{ObjectKind, Reason, Rejection};
use serde_json::{Value, json};
use std::time::Duration;
use tonic::{Code, Status};

/// Headers of JSON responses, which must never be cached.
const HEADERS: [(HeaderName, HeaderValue); 2] =
    [(CONTENT_TYPE, HeaderValue::from_static("application/json")), (CACHE_CONTROL, HeaderValue::from_static("no-store"))];

/// A handler's response.
pub(super) enum Reply {
    /// 204, without a body.
    NoContent,
    /// Vault's standard response envelope.
    Enveloped(Box<Envelope>),
    /// JSON without an envelope.
    Json(StatusCode, Value),
    /// The stored JSON of a wrapped response.
    Unwrapped(Bytes),
    /// A file download, sent as `application/gzip`.
    File(Body),
    /// Plain text, without an envelope.
    Text(String),
    /// Raw bytes with this content type, or 204 if they are empty.
    Raw(&'static str, Bytes),
}

/// The environment, secret and version whose value a response contains.
pub(super) type Source = (EnvironmentName, SecretId, u64);

/// Vault's standard response body.
#[derive(Default)]
pub(super) struct Envelope {
    /// The HTTP status, unless the response is wrapped.
    pub(super) code: StatusCode,
    pub(super) data: Value,
    pub(super) auth: Value,
    pub(super) wrap_info: Value,
    /// The lease id of credentials and certificates that expire. Empty otherwise.
    pub(super) lease_id: String,
    pub(super) lease_seconds: u64,
    pub(super) is_nonrenewable: bool,
    pub(super) warnings: Vec<String>,
    /// Whether the fields of `data` are repeated at the top level, where older clients expect them.
    pub(super) is_flattened: bool,
    /// The secret version whose value is in `data`. A wrapped response can be unwrapped only while that version is readable.
    pub(super) source: Option<Source>,
}

impl Envelope {
    pub(super) fn into_json(self) -> Value {
        let Envelope {
            data,
            auth,
            wrap_info,
            lease_id,
            lease_seconds,
            is_nonrenewable,
            warnings,
            is_flattened,
            code: _,
            source: _,
        } = self;
        let mut body = if is_flattened { data.as_object().cloned().unwrap_or_default() } else { serde_json::Map::new() };
        let warnings = if warnings.is_empty() { Value::Null } else { warnings.into() };
        // When a response is wrapped, only the inner one has a request id.
        let request_id = if wrap_info.is_null() { uuid::Uuid::new_v4().to_string() } else { String::new() };
        let standard = [
            ("request_id", request_id.into()),
            ("renewable", (!lease_id.is_empty() && !is_nonrenewable).into()),
            ("lease_id", lease_id.into()),
            ("lease_duration", lease_seconds.into()),
            ("data", data),
            ("wrap_info", wrap_info),
            ("warnings", warnings),
            ("auth", auth),
        ];
        body.extend(standard.map(|(name, value)| (name.to_owned(), value)));
        Value::Object(body)
    }
}

impl Reply {
    pub(super) fn data(data: Value) -> Reply {
        Envelope { data, ..Envelope::default() }.into()
    }

    /// Like `data`, for a response that contains a secret value.
    pub(super) fn secret(data: Value, source: Option<Source>) -> Reply {
        Envelope { data, source, ..Envelope::default() }.into()
    }

    /// Like `data`, with the fields repeated at the top level.
    pub(super) fn flattened(data: Value) -> Reply {
        Envelope { data, is_flattened: true, ..Envelope::default() }.into()
    }

    /// A success without data: 204, unless there are warnings.
    pub(super) fn done(warnings: Vec<String>) -> Reply {
        if warnings.is_empty() { Reply::NoContent } else { Envelope { warnings, ..Envelope::default() }.into() }
    }

    /// The response to a `tidy` request, which has nothing to do because expired entries are removed automatically.
    pub(super) fn tidy() -> Reply {
        let warnings = vec!["expired entries are removed automatically".to_owned()];
        Reply::Json(StatusCode::ACCEPTED, Envelope { warnings, ..Envelope::default() }.into_json())
    }

    /// The response to a lease lookup. `expires_ms` is 0 if the lease never expires.
    pub(super) fn lease(id: &str, issued_ms: u64, expires_ms: u64, is_renewable: bool, now: Stamp) -> Reply {
        Reply::data(json!({
            "id": id,
            "issue_time": rfc3339_ms(issued_ms),
            "expire_time": (expires_ms > 0).then(|| rfc3339_ms(expires_ms)),
            "last_renewal": null,
            "renewable": is_renewable,
            "ttl": expires_ms.saturating_sub(now.as_ms()) / 1000,
        }))
    }

    /// The response to a list request. As in Vault, an empty list is a 404.
    pub(super) fn keys(keys: Vec<String>) -> Result<Reply, Refusal> {
        if keys.is_empty() { Err(Refusal::not_found()) } else { Ok(Reply::data(json!({ "keys": keys }))) }
    }
}

impl From<Envelope> for Reply {
    fn from(envelope: Envelope) -> Reply {
        Reply::Enveloped(Box::new(envelope))
    }
}

impl IntoResponse for Reply {
    fn into_response(self) -> Response {
        match self {
            Reply::NoContent => StatusCode::NO_CONTENT.into_response(),
            Reply::Enveloped(envelope) => json_response(envelope.code, &envelope.into_json()),
            Reply::Json(code, value) => json_response(code, &value),
            Reply::Unwrapped(bytes) => with_json_headers(StatusCode::OK, bytes.into()),
            Reply::File(body) => ([(CONTENT_TYPE, "application/gzip")], body).into_response(),
            Reply::Text(text) => ([(CONTENT_TYPE, "text/plain"), (CACHE_CONTROL, "no-store")], text).into_response(),
            Reply::Raw(_, bytes) if bytes.is_empty() => StatusCode::NO_CONTENT.into_response(),
            Reply::Raw(kind, bytes) => ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "no-store")], bytes).into_response(),
        }
    }
}

fn json_response(code: StatusCode, value: &Value) -> Response {
    let mut text = Vec::with_capacity(RESPONSE_CAPACITY);
    serde_json::to_writer(&mut text, value).expect("a value is JSON, and a vector takes every byte");
    with_json_headers(code, text.into())
}

fn with_json_headers(code: StatusCode, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = code;
    response.headers_mut().extend(HEADERS);
    response
}

/// An error response.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) code: StatusCode,
    pub(super) errors: Vec<String>,
    /// Data to return despite the error. If set, the body is an envelope instead of an error list.
    data: Option<Value>,
    warnings: Vec<String>,
    retry_seconds: Option<u64>,
    /// Whether this API refused the request before calling any service, so that the journal has no record of it yet.
    pub(super) needs_record: bool,
    /// Whether a check-and-set failed.
    pub(super) is_cas_mismatch: bool,
    /// Whether it came from a service, which has therefore recorded it.
    pub(super) is_from_service: bool,
    /// The permission that this API found missing. It is recorded if the request ends with this refusal.
    pub(super) denial: Option<Box<Denial>>,
    /// The code of the service's error, for the header `holdfast-code`.
    pub(super) reason_code: Option<Box<HeaderValue>>,
}

/// A missing permission. An empty environment means the system scope.
#[derive(Debug)]
pub(super) struct Denial {
    pub(super) capability: String,
    pub(super) environment: String,
    pub(super) subject: String,
    /// A denial that says why. The other fields replace what it says was denied.
    pub(super) cause: Rejection,
}

impl Refusal {
    pub(super) fn new(code: StatusCode, errors: Vec<String>) -> Refusal {
        Refusal {
            code,
            errors,
            data: None,
            warnings: Vec::new(),
            retry_seconds: None,
            needs_record: true,
            is_cas_mismatch: false,
            is_from_service: false,
            denial: None,
            reason_code: None,
        }
    }

    /// 400: the request is invalid.
    pub(super) fn invalid(why: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, vec![why.into()])
    }

    /// 404 with an empty error list.
    pub(super) fn not_found() -> Refusal {
        Refusal { needs_record: false, ..Refusal::new(StatusCode::NOT_FOUND, Vec::new()) }
    }

    /// 404 with the metadata of something that was deleted.
    pub(super) fn gone(data: Value) -> Refusal {
        Refusal { data: Some(data), ..Refusal::not_found() }
    }

    /// 400: the check-and-set version does not match.
    pub(super) fn cas_mismatch() -> Refusal {
        let why = "check-and-set parameter did not match the current version";
        Refusal { is_cas_mismatch: true, ..Refusal::invalid(why).recorded() }
    }

    /// The caller has sent too many requests, and may send another after `wait`.
    pub(super) fn throttled(why: String, wait: Duration) -> Refusal {
        let retry_seconds = Some(wait.as_secs().saturating_add(1));
        Refusal { retry_seconds, needs_record: false, ..Refusal::new(StatusCode::TOO_MANY_REQUESTS, vec![why]) }
    }

    /// 404: this API does not serve the path.
    pub(super) fn unsupported(why: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, vec![why.into()])
    }

    /// Nothing is mounted at the path.
    pub(super) fn no_handler(path: &str) -> Refusal {
        Refusal::unsupported(format!("no handler for route {:?}. route entry not found.", vault_path_or_placeholder(path)))
    }

    /// 404 for an unknown path, with the wording of Vault's engines.
    pub(super) fn unsupported_path() -> Refusal {
        Refusal::unsupported("1 error occurred:\n\t* unsupported path\n\n")
    }

    /// The path exists, but not for the method of this request.
    pub(super) fn unsupported_operation() -> Refusal {
        Refusal::new(StatusCode::METHOD_NOT_ALLOWED, vec!["unsupported operation".into()])
    }

    /// 404 for an unknown path, with a warning that suggests what the client may have meant.
    pub(super) fn unsupported_with_hint(warning: &str) -> Refusal {
        Refusal { data: Some(Value::Null), warnings: vec![warning.to_owned()], ..Refusal::unsupported("") }
    }

    /// Renames the inner `data` field of the attached data to `name`.
    pub(super) fn with_data_as(mut self, name: &str) -> Refusal {
        if let Some(data) = self.data.as_mut().and_then(Value::as_object_mut)
            && let Some(value) = data.remove("data")
        {
            data.insert(name.to_owned(), value);
        }
        self
    }

    pub(super) fn without_data(self) -> Refusal {
        Refusal { data: None, ..self }
    }

    /// Marks that a service has already been called for this request, so that the journal has a record of the caller.
    pub(super) fn recorded(self) -> Refusal {
        Refusal { needs_record: false, ..self }
    }

    /// Marks that a service has recorded this failure.
    pub(super) fn recorded_by_service(self) -> Refusal {
        Refusal { is_from_service: true, ..self.recorded() }
    }

    /// Attaches the denial to record if the request ends with this refusal.
    pub(super) fn with_denial(self, denial: Denial) -> Refusal {
        Refusal { denial: Some(Box::new(denial)), ..self.recorded() }
    }
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Refusal {
        let code = match http_status(&status) {
            StatusCode::UNAUTHORIZED => StatusCode::FORBIDDEN,
            StatusCode::CONFLICT | StatusCode::GONE | StatusCode::UNPROCESSABLE_ENTITY => StatusCode::BAD_REQUEST,
            StatusCode::GATEWAY_TIMEOUT => StatusCode::SERVICE_UNAVAILABLE,
            StatusCode::NOT_IMPLEMENTED => StatusCode::NOT_FOUND,
            code => code,
        };
        // Clients match on the text "permission denied".
        let message = status.message();
        let message = if code == StatusCode::FORBIDDEN { format!("permission denied: {message}") } else { message.to_owned() };
        // The request names a policy that does not exist. Clients would take a 404 to mean that the path does not.
        let lacks_policy = matches!(reason_of(&status), Some(Reason::Missing { kind: ObjectKind::Policy, .. }));
        let code = if lacks_policy { StatusCode::BAD_REQUEST } else { code };
        let reason_code = HeaderValue::from_str(code_of(&status)).ok().map(Box::new);
        let retry_ms =
            status.metadata().get(node_core::status::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
        let retry_seconds = retry_ms.map(|ms| ms.div_ceil(1000));
        Refusal { retry_seconds, reason_code, ..Refusal::new(code, vec![message]).recorded_by_service() }
    }
}

impl From<Refused> for Refusal {
    fn from(refused: Refused) -> Refusal {
        Status::from(refused).into()
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Refusal { code, errors, data, warnings, retry_seconds, reason_code, .. } = self;
        let body = match data {
            Some(data) => Envelope { data, warnings, ..Envelope::default() }.into_json(),
            None => json!({ "errors": errors }),
        };
        let mut response = json_response(code, &body);
        if let Some(seconds) = retry_seconds {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        if let Some(code) = reason_code {
            response.headers_mut().insert(CODE_METADATA, *code);
        }
        response
    }
}

/// Unwraps a service's response, converting `NotFound` to Vault's 404 with an empty error list.
pub(super) fn or_not_found<T>(response: Result<tonic::Response<T>, Status>) -> Result<T, Refusal> {
    match response {
        Err(status) if status.code() == Code::NotFound => Err(Refusal::not_found()),
        response => Ok(response?.into_inner()),
    }
}

/// Treats an error with this code as success: the object to delete is already gone, or the object to create already exists.
pub(super) fn ignore_code<T>(outcome: Result<T, Status>, code: Code) -> Result<(), Refusal> {
    match outcome {
        Err(status) if status.code() != code => Err(status.into()),
        _ => Ok(()),
    }
}

/// Returns a conversion of service errors that turns `NotFound` into a 400 with this message.
pub(super) fn invalid_if_missing(why: impl Into<String>) -> impl FnOnce(Status) -> Refusal {
    let why = why.into();
    move |status| if status.code() == Code::NotFound { Refusal::invalid(why).recorded() } else { status.into() }
}

/// A 500, for invalid requests that Vault also reports as server errors.
pub(super) fn internal_error(why: &str) -> Refusal {
    Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec![format!("1 error occurred:\n\t* {why}\n\n")])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_have_the_statuses_that_clients_of_vault_know() {
        let conflict = Rejection::Conflict { path: "a".into(), found: "v2".into(), expected: "v1".into() };
        let throttled = Rejection::Throttled { what: "ana asks too much".into(), retry_ms: 1200 };
        let refusals = [Rejection::NotAuthenticated, Rejection::not_found("secret", "a"), conflict, throttled];
        let codes = refusals.map(|refusal| Refusal::from(Refused::from(refusal)).code.as_u16());
        assert_eq!(codes, [403, 404, 400, 429]);
        assert!(Refusal::from(Refused::from(Rejection::NotAuthenticated)).errors[0].starts_with("permission denied"));
    }

    #[test]
    fn an_open_answer_says_everything_twice() {
        let whole = Envelope { data: json!({ "secret/": 1 }), is_flattened: true, ..Envelope::default() }.into_json();
        assert_eq!((&whole["secret/"], &whole["data"]["secret/"], &whole["warnings"]), (&json!(1), &json!(1), &Value::Null));
    }
}
