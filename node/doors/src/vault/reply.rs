//! Answers and refusals in Vault's form.

use super::times::rfc3339_ms;
use crate::http::body::RESPONSE_CAPACITY;
use axum::body::{Body, Bytes};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER};
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use node_core::status::{Refused, http_status};
use node_domain::ids::{EnvironmentName, SecretId, Stamp};
use node_domain::redaction::vault_path_or_placeholder;
use serde_json::{Value, json};
use std::time::Duration;
use tonic::{Code, Status};

/// No cache keeps an answer.
const HEADERS: [(HeaderName, HeaderValue); 2] =
    [(CONTENT_TYPE, HeaderValue::from_static("application/json")), (CACHE_CONTROL, HeaderValue::from_static("no-store"))];

/// What a request led to.
pub(super) enum Reply {
    /// It is done; there is nothing to say.
    NoContent,
    /// What most requests are answered with.
    Enveloped(Box<Envelope>),
    /// JSON without an envelope.
    Json(StatusCode, Value),
    /// An answer as it was wrapped once.
    Unwrapped(Bytes),
    /// A file.
    File(Body),
    /// Text by itself, for programs that keep it as it is.
    Text(String),
    /// Bytes of this content type by themselves, for programs that keep them as they are.
    Raw(&'static str, Bytes),
}

/// Environment, secret and version that an answer tells of.
pub(super) type Source = (EnvironmentName, SecretId, u64);

/// The body that most answers have.
#[derive(Default)]
pub(super) struct Envelope {
    /// The status of the answer, unless the answer is wrapped.
    pub(super) code: StatusCode,
    pub(super) data: Value,
    pub(super) auth: Value,
    pub(super) wrap_info: Value,
    /// The id of the lease, for credentials and certificates that end by themselves. Empty for everything else.
    pub(super) lease_id: String,
    pub(super) lease_seconds: u64,
    /// Whether nobody can renew the lease.
    pub(super) is_nonrenewable: bool,
    pub(super) warnings: Vec<String>,
    /// What is in `data` stands beside it, too: older clients look there.
    pub(super) is_flattened: bool,
    /// The version of a secret whose value is in `data`. A wrapped answer can be opened only as long as that version can be read.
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
        // What is wrapped has the id.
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

    /// As `data`, with a value in it.
    pub(super) fn secret(data: Value, source: Option<Source>) -> Reply {
        Envelope { data, source, ..Envelope::default() }.into()
    }

    /// As `data`, also without the envelope.
    pub(super) fn flattened(data: Value) -> Reply {
        Envelope { data, is_flattened: true, ..Envelope::default() }.into()
    }

    /// The request is done. Without warnings there is nothing to say.
    pub(super) fn done(warnings: Vec<String>) -> Reply {
        if warnings.is_empty() { Reply::NoContent } else { Envelope { warnings, ..Envelope::default() }.into() }
    }

    /// For requests to remove what has ended, which happens by itself.
    pub(super) fn tidy() -> Reply {
        let warnings = vec!["expired entries are removed automatically".to_owned()];
        Reply::Json(StatusCode::ACCEPTED, Envelope { warnings, ..Envelope::default() }.into_json())
    }

    /// A lease, as it is looked up. `end_ms` is 0 where it has no end.
    pub(super) fn lease(id: &str, (issued_ms, expires_ms): (u64, u64), is_renewable: bool, now: Stamp) -> Reply {
        Reply::data(json!({
            "id": id,
            "issue_time": rfc3339_ms(issued_ms),
            "expire_time": (expires_ms > 0).then(|| rfc3339_ms(expires_ms)),
            "last_renewal": null,
            "renewable": is_renewable,
            "ttl": expires_ms.saturating_sub(now.as_ms()) / 1000,
        }))
    }

    /// A list of names. Vault has no empty lists: it says that nothing is there.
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

/// Why a request was not done.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) code: StatusCode,
    pub(super) errors: Vec<String>,
    /// What is told in spite of it.
    data: Option<Value>,
    warnings: Vec<String>,
    retry_seconds: Option<u64>,
    /// Whether this door found it, before any service was asked.
    pub(super) needs_record: bool,
    /// Whether the secret has another version than the client expects.
    pub(super) is_cas_mismatch: bool,
    /// Whether a service made it, and so has recorded it.
    pub(super) is_from_service: bool,
    /// The permission that this API found missing. It is recorded if the request ends with this refusal.
    pub(super) denial: Option<Box<Denial>>,
}

/// A missing permission. An empty environment is the system.
#[derive(Debug)]
pub(super) struct Denial {
    pub(super) capability: String,
    pub(super) environment: String,
    pub(super) subject: String,
    pub(super) why: String,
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
        }
    }

    /// What was asked can never be right.
    pub(super) fn invalid(why: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::BAD_REQUEST, vec![why.into()])
    }

    /// Nothing is there.
    pub(super) fn not_found() -> Refusal {
        Refusal { needs_record: false, ..Refusal::new(StatusCode::NOT_FOUND, Vec::new()) }
    }

    /// Nothing is there any more, and this is known of what was.
    pub(super) fn gone(data: Value) -> Refusal {
        Refusal { data: Some(data), ..Refusal::not_found() }
    }

    /// The secret has another version than the client expects.
    pub(super) fn cas_mismatch() -> Refusal {
        let why = "check-and-set parameter did not match the current version";
        Refusal { is_cas_mismatch: true, ..Refusal::invalid(why).recorded() }
    }

    /// The caller has sent too many requests, and may send another after `wait`.
    pub(super) fn throttled(why: String, wait: Duration) -> Refusal {
        let retry_seconds = Some(wait.as_secs().saturating_add(1));
        Refusal { retry_seconds, needs_record: false, ..Refusal::new(StatusCode::TOO_MANY_REQUESTS, vec![why]) }
    }

    /// No part of this API answers the path.
    pub(super) fn unsupported(why: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::NOT_FOUND, vec![why.into()])
    }

    /// Nothing is mounted at the path.
    pub(super) fn no_handler(path: &str) -> Refusal {
        Refusal::unsupported(format!("no handler for route {:?}. route entry not found.", vault_path_or_placeholder(path)))
    }

    /// The path does not exist, in the words of Vault's engines.
    pub(super) fn unsupported_path() -> Refusal {
        Refusal::unsupported("1 error occurred:\n\t* unsupported path\n\n")
    }

    /// The path exists, but not for the method of this request.
    pub(super) fn unsupported_operation() -> Refusal {
        Refusal::new(StatusCode::METHOD_NOT_ALLOWED, vec!["unsupported operation".into()])
    }

    /// No part of this API answers the path. The warning says what the client may have meant.
    pub(super) fn unsupported_with_hint(warning: &str) -> Refusal {
        Refusal { data: Some(Value::Null), warnings: vec![warning.to_owned()], ..Refusal::unsupported("") }
    }

    /// The same, with what is told in place of a value under another name.
    pub(super) fn with_data_as(mut self, name: &str) -> Refusal {
        if let Some(data) = self.data.as_mut().and_then(Value::as_object_mut)
            && let Some(value) = data.remove("data")
        {
            data.insert(name.to_owned(), value);
        }
        self
    }

    /// The same, without what is told in spite of it.
    pub(super) fn without_data(self) -> Refusal {
        Refusal { data: None, ..self }
    }

    /// The same, after a service has been asked.
    pub(super) fn recorded(self) -> Refusal {
        Refusal { needs_record: false, ..self }
    }

    /// The same, where a service has recorded the failure.
    pub(super) fn recorded_by_service(self) -> Refusal {
        Refusal { is_from_service: true, ..self.recorded() }
    }

    /// The same, to be recorded as this denial.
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
        // Clients look for these words.
        let message = status.message();
        let message = if code == StatusCode::FORBIDDEN { format!("permission denied: {message}") } else { message.to_owned() };
        // Here a policy that the request names is missing. By a 404 clients would think that nothing is at the path.
        let code =
            if node_core::status::is_case(&status, node_core::status::MISSING_POLICY) { StatusCode::BAD_REQUEST } else { code };
        let retry_ms =
            status.metadata().get(node_core::status::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
        let retry_seconds = retry_ms.map(|ms| ms.div_ceil(1000));
        Refusal { retry_seconds, ..Refusal::new(code, vec![message]).recorded_by_service() }
    }
}

impl From<Refused> for Refusal {
    fn from(refused: Refused) -> Refusal {
        Status::from(refused).into()
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let Refusal { code, errors, data, warnings, retry_seconds, .. } = self;
        let body = match data {
            Some(data) => Envelope { data, warnings, ..Envelope::default() }.into_json(),
            None => json!({ "errors": errors }),
        };
        let mut response = json_response(code, &body);
        if let Some(seconds) = retry_seconds {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

/// The answer of a service to a request for one thing. Where the thing is missing, clients of Vault get a refusal without words.
pub(super) fn or_not_found<T>(response: Result<tonic::Response<T>, Status>) -> Result<T, Refusal> {
    match response {
        Err(status) if status.code() == Code::NotFound => Err(Refusal::not_found()),
        response => Ok(response?.into_inner()),
    }
}

/// The outcome of a change. A refusal with this code is no error: the thing to be deleted is missing already, or the thing to be made exists.
pub(super) fn ignore_code<T>(outcome: Result<T, Status>, code: Code) -> Result<(), Refusal> {
    match outcome {
        Err(status) if status.code() != code => Err(status.into()),
        _ => Ok(()),
    }
}

/// Turns the refusal of a service into one for clients of Vault. Where the thing is missing, they get a status 400 with these words.
pub(super) fn invalid_if_missing(why: impl Into<String>) -> impl FnOnce(Status) -> Refusal {
    let why = why.into();
    move |status| if status.code() == Code::NotFound { Refusal::invalid(why).recorded() } else { status.into() }
}

/// What Vault answers with a fault of the server, though the request was wrong.
pub(super) fn internal_error(why: &str) -> Refusal {
    Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec![format!("1 error occurred:\n\t* {why}\n\n")])
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::Rejection;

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
