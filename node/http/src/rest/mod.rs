//! The REST API, `/api/v1`. Its endpoints are generated from the protobuf descriptors and the route table ([`endpoints`]).

pub(crate) mod call;
mod edit;
mod endpoints;
pub(crate) mod from_json;
pub mod fuzzing;
mod if_match;
mod json_mapping;
mod openapi;
mod preconditions;
mod raw_json;
mod stream;
mod to_json;
pub(crate) mod warnings;

use crate::body::{self, HttpError, RESPONSE_CAPACITY};
use crate::in_process::{InProcess, Requester, id_as_header};
use crate::{descriptors, limits};
use axum::Router;
use axum::extract::{FromRequestParts, RawPathParams, Request};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, RETRY_AFTER, TRANSFER_ENCODING};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, get, on};
use call::Rpc;
use endpoints::{Body, OPERATIONS, Operation};
use node_core::status::OUTCOME;
use node_services::request::json_limits::JsonLimits;
use prost_reflect::{DynamicMessage, ReflectMessage, Value};
use proto_text::{decode, has_bom};
use std::collections::BTreeSet;
use std::sync::LazyLock;
use stream::Framing;
use tonic::Status;
use uuid::Uuid;

/// The prefix of every path in the route table.
const BASE: &str = "/api/v1";
/// The header that identifies a request across retries. `x-request-id` is unsuitable: proxies send the same one with all
/// downstream requests.
const IDEMPOTENCY_KEY: &str = "idempotency-key";
/// Largest body, in bytes, that is parsed on the async runtime. Larger ones are parsed on a blocking thread.
const INLINE_PARSE_MAX: usize = 64 << 10;
/// The response header that carries the request id.
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Each REST operation with its gRPC method.
static CALLS: LazyLock<Vec<(&'static Operation, Rpc)>> = LazyLock::new(|| {
    let call = |operation: &'static Operation| {
        let method = descriptors::method(operation.rpc).expect("a test holds the table against the contract");
        (operation, Rpc::new(method))
    };
    OPERATIONS.iter().map(call).collect()
});

/// Returns all REST routes.
pub(crate) fn all_routes(in_process: InProcess) -> Router {
    routes(in_process, |_| true)
}

/// Returns only the seal routes, which a node serves in every seal state.
pub(crate) fn seal_routes(in_process: InProcess) -> Router {
    routes(in_process, |operation| operation.path.starts_with(endpoints::SEAL))
}

fn routes(in_process: InProcess, is_served: impl Fn(&Operation) -> bool) -> Router {
    let description = get(async || ([(CONTENT_TYPE, "application/json")], openapi::text()));
    let mut router = Router::new().route("/api/openapi.json", description);
    for (operation, call) in CALLS.iter().filter(|(operation, _)| is_served(operation)) {
        let method = MethodFilter::try_from(operation.method.clone()).expect("the table has methods that are routed");
        let respond = move |requester: Requester, request: Request| respond(operation, call, requester, request);
        router = router.route(&format!("{BASE}{}", operation.path), on(method, respond));
    }
    router.with_state(in_process)
}

/// Serves a request. Every response, including an error, carries the request id, which the client can use to retry.
async fn respond(operation: &'static Operation, call: &'static Rpc, requester: Requester, request: Request) -> Response {
    // An unset shell variable produces an empty header, which is treated as absent.
    let key =
        request.headers().get(IDEMPOTENCY_KEY).filter(|key| !key.is_empty()).map(|key| requester.idempotent_id(key.as_bytes()));
    let id = key.unwrap_or_else(Uuid::new_v4);
    let result = dispatch(operation, call, requester.with_request_id(id), request).await;
    let mut response = result.unwrap_or_else(|error| {
        let may_be_applied = error.status.metadata().contains_key(OUTCOME);
        let mut response = error.into_response();
        if key.is_none() && may_be_applied {
            // Without an idempotency key, a client that retries automatically could apply the change twice.
            response.headers_mut().remove(RETRY_AFTER);
        }
        response
    });
    response.headers_mut().insert(REQUEST_ID, id_as_header(id));
    response
}

async fn dispatch(
    operation: &'static Operation,
    call: &'static Rpc,
    mut requester: Requester,
    request: Request,
) -> Result<Response, HttpError> {
    let (mut parts, body) = request.into_parts();
    let mut message = DynamicMessage::new(call.method.input());
    if operation.body == Body::None {
        if !body::read(body).await?.is_empty() {
            return Err(HttpError::invalid("this request takes no body: pass its parameters in the query string"));
        }
    } else {
        let text = read_json_text(&parts.headers, body).await?;
        let json_limits = body_limits(operation);
        message = if let Err(excess) = json_limits.check(text.as_bytes()) {
            // The service still receives the names from the URL, for the audit record.
            requester = requester.with_rejection(limits::refusal(json_limits, excess));
            Ok(message)
        } else if text.len() > INLINE_PARSE_MAX {
            let parse_task = tokio::task::spawn_blocking(move || parse_body(operation, &text, message));
            parse_task.await.map_err(|error| Status::internal(error.to_string()))?
        } else {
            parse_body(operation, &text, message)
        }
        .map_err(HttpError::invalid)?;
    }
    read_parameters(operation, &mut parts, &mut message).await?;
    let condition = preconditions::parse(&operation.method, &parts.headers, &mut message)?;
    stream::apply_last_event_id(&parts.headers, &mut message)?;
    if call.method.is_server_streaming() {
        return Ok(stream::into_response(call.stream(requester, message).await?, Framing::negotiate(&parts.headers)));
    }
    let write_subject = (operation.method != Method::GET).then(|| warnings::subject(&message));
    let options = edit::parse_options(operation.rpc, parts.uri.query().unwrap_or_default())?;
    let reply = match &condition {
        preconditions::Precondition::WriteIfMatch(if_match) => {
            if_match.send(call, requester, message, options, parts.headers.contains_key(IDEMPOTENCY_KEY)).await
        }
        _ => edit::send(call, requester, message, options).await,
    };
    let ((mut reply, in_metadata), report) = reply.map_err(|status| condition.to_http_error(status))?;
    let all_warnings = write_subject.map(|subject| [in_metadata, warnings::in_fields(&reply, &subject)].concat());
    let response = json_response(&mut reply, all_warnings.unwrap_or_default(), report);
    Ok(condition.add_etag(&reply, response))
}

fn body_limits(operation: &Operation) -> &'static JsonLimits {
    match operation.rpc {
        "Secrets.Put" | "Secrets.Patch" => &limits::VALUE,
        "Secrets.Transact" | "Changes.Propose" => &limits::TRANSACTION,
        "Secrets.TransactMany" => &limits::TRANSACTIONS,
        call if call.starts_with("Transit.") => &limits::BATCH,
        _ => &limits::SETTINGS,
    }
}

fn json_response(message: &mut DynamicMessage, warnings: Vec<String>, report: Option<Vec<u8>>) -> Response {
    let mut text = Vec::with_capacity(RESPONSE_CAPACITY);
    warnings::write(message, warnings, &mut text);
    if let Some(report) = report {
        to_json::add_member("edit", &report, &mut text);
    }
    text.push(b'\n');
    let mut response = Response::new(text.into());
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

/// Reads the body as text. Its content type must be JSON, unless there is no body.
async fn read_json_text(headers: &HeaderMap, body: axum::body::Body) -> Result<String, HttpError> {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let is_json = kind.split(';').next().is_some_and(|kind| kind.trim().eq_ignore_ascii_case("application/json"));
    let has_body = headers.contains_key(TRANSFER_ENCODING) || headers.get(CONTENT_LENGTH).is_some_and(|length| length != "0");
    if !is_json && (has_body || !kind.is_empty()) {
        let status = Status::invalid_argument("the body has to be JSON: send the header content-type: application/json");
        return Err(HttpError { status, code: StatusCode::UNSUPPORTED_MEDIA_TYPE });
    }
    let bytes: Vec<u8> = body::read(body).await?.into();
    // Nearly every body is plain UTF-8, and a large one must not be copied. PowerShell and Notepad write a byte order mark.
    let plain = if has_bom(&bytes) { Err(bytes) } else { String::from_utf8(bytes).map_err(|error| error.into_bytes()) };
    let bytes = match plain {
        Ok(text) => return Ok(text),
        Err(bytes) => bytes,
    };
    let text = decode(&bytes).map_err(|error| HttpError::invalid(format!("the body is not valid JSON: {error}")))?;
    Ok(text.to_string())
}

/// Returns the message that the body maps to: the request itself, or one of its fields.
fn body_message<'a>(operation: &Operation, message: &'a mut DynamicMessage) -> &'a mut DynamicMessage {
    let Body::Field(name) = operation.body else { return message };
    let field = message.get_field_by_name_mut(name).and_then(Value::as_message_mut);
    field.expect("a test holds the table against the contract")
}

fn parse_body(operation: &Operation, text: &str, mut message: DynamicMessage) -> Result<DynamicMessage, String> {
    let text = if text.trim().is_empty() { "{}" } else { text };
    from_json::parse_document(text, body_message(operation, &mut message))?;
    Ok(message)
}

/// Sets fields from the URL's path parameters and query string.
async fn read_parameters(operation: &Operation, parts: &mut Parts, message: &mut DynamicMessage) -> Result<(), HttpError> {
    let path = RawPathParams::from_request_parts(parts, &()).await;
    for (name, text) in &path.map_err(|error| HttpError::invalid(error.body_text()))? {
        let is_top_level = message.get_field_by_name(name).is_some();
        let target = if is_top_level { &mut *message } else { body_message(operation, message) };
        set_path_parameter(target, name, text).map_err(HttpError::invalid)?;
    }
    if operation.path.starts_with(endpoints::OWN_TOKEN) && message.has_field_by_name("accessor") {
        return Err(HttpError::invalid("accessor: the URL path already identifies the token"));
    }
    let mut seen = BTreeSet::new();
    let query = parts.uri.query().unwrap_or_default();
    if query.split('&').nth(limits::ITEMS_MAX).is_some() {
        return Err(HttpError::invalid(format!("the request is too large: it has more than {} parameters", limits::ITEMS_MAX)));
    }
    for (name, text) in url::form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| !edit::is_parameter(operation.rpc, name))
    {
        let is_single = message.descriptor().fields().any(|field| json_mapping::name(&field) == name && !field.is_list());
        if operation.body != Body::None {
            return Err(HttpError::invalid(format!("{name:?} must be sent in the request body")));
        }
        if operation.is_set_by_path(&name) || is_single && !seen.insert(name.to_string()) {
            return Err(HttpError::invalid(format!("{name}: it is already given in the URL path")));
        }
        from_json::set_parameter(message, &name, &text).map_err(HttpError::invalid)?;
    }
    Ok(())
}

/// Sets a field from a path parameter. A body that a client has read and sent back may contain it too; the values must then
/// match.
fn set_path_parameter(message: &mut DynamicMessage, name: &str, text: &str) -> Result<(), String> {
    let from_body = message.take_field_by_name(name);
    from_json::set_parameter(message, name, text)?;
    match from_body {
        Some(other) if message.get_field_by_name(name).as_deref() != Some(&other) => {
            Err(format!("{name} is {text:?} in the URL, but has a different value in the body"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn operation(call: &str) -> &'static (&'static Operation, Rpc) {
        CALLS.iter().find(|(operation, _)| operation.rpc == call).unwrap()
    }

    /// What a call is asked, and how that would be answered.
    fn read(call: &str, body: &str) -> Result<serde_json::Value, String> {
        let (operation, call) = operation(call);
        let message = parse_body(operation, body, DynamicMessage::new(call.method.input()))?;
        let mut text = Vec::new();
        to_json::write_message(&message, &mut text);
        Ok(serde_json::from_slice(&text).unwrap())
    }

    #[test]
    fn every_name_of_an_address_is_one_of_its_message() {
        for (operation, call) in CALLS.iter() {
            let mut message = DynamicMessage::new(call.method.input());
            for name in operation.path_parameters() {
                let is_outside = message.get_field_by_name(name).is_some();
                let of = if is_outside { &mut message } else { body_message(operation, &mut message) };
                assert!(set_path_parameter(of, name, "1").is_ok(), "{} {name}", operation.path);
            }
        }
    }

    #[test]
    fn a_value_is_what_people_write() {
        for value in [json!("text"), json!({ "user": "ana", "port": 5432 }), json!({ "$base64": "/w==" }), json!("")] {
            let read = read("Secrets.Put", &json!({ "value": value, "metadata": { "tags": ["a"] } }).to_string()).unwrap();
            assert_eq!((&read["value"], &read["metadata"]), (&value, &json!({ "tags": ["a"] })));
        }
        assert_eq!(read("Secrets.Put", r#"{"value": 5432}"#).unwrap()["value"], "5432");
    }

    #[test]
    fn a_wrong_body_is_refused_by_name_without_its_values() {
        let refusals = [
            ("{", "the body is not valid JSON"),
            ("[]", "expected an object"),
            (
                r#"{"valeu": "hunter2"}"#,
                "unknown parameter \"valeu\"; expected one of: environment, path, value, expect, metadata",
            ),
            (r#"{"expect": {"version": "hunter2"}}"#, "expect: version: expected a whole number"),
            (r#"{"expect": {"version": 1, "absent": true}}"#, "expect: absent and version cannot be used together"),
            (r#"{"value": "a", "value": "b"}"#, "\"value\" appears twice"),
            (r#"{"value": {"a": "hunter2", "a": 1}}"#, "value: \"a\" appears twice"),
            (r#"{"value": null}"#, "value: null is not allowed"),
            (r#"{"value": "hunter2\udcff"}"#, "the body contains an unpaired surrogate,"),
            (r#"{"metadata": {"tags": "hunter2"}}"#, "metadata: tags: expected a list"),
        ];
        for (body, why) in refusals {
            let refused = read("Secrets.Put", body).unwrap_err();
            assert!(refused.starts_with(why) && !refused.contains("hunter2"), "{refused}");
        }
    }

    #[test]
    fn parameters_are_read_as_members_are() {
        let (_, call) = operation("Secrets.Search");
        let mut message = DynamicMessage::new(call.method.input());
        for (name, text) in [("tags", "a"), ("tags", "b"), ("custom[team]", "payments"), ("limit", "10")] {
            from_json::set_parameter(&mut message, name, text).unwrap();
        }
        let mut text = Vec::new();
        to_json::write_message(&message, &mut text);
        let read: serde_json::Value = serde_json::from_slice(&text).unwrap();
        assert_eq!(
            (&read["tags"], &read["custom"], &read["limit"]),
            (&json!(["a", "b"]), &json!({ "team": "payments" }), &json!(10))
        );
        assert!(
            from_json::set_parameter(&mut message, "limit", "many").unwrap_err().starts_with("limit: expected a whole number")
        );
    }

    #[test]
    fn timestamps_are_read_and_written_as_rfc_3339() {
        let (_, call) = operation("Audit.Query");
        let mut message = DynamicMessage::new(call.method.input());
        from_json::set_parameter(&mut message, "from", "2026-12-19T22:00:00Z").unwrap();
        assert_eq!(message.get_field_by_name("from_ms").unwrap().as_u64(), Some(1_797_717_600_000));
        let mut text = Vec::new();
        to_json::write_message(&message, &mut text);
        let read: serde_json::Value = serde_json::from_slice(&text).unwrap();
        assert_eq!((&read["from"], read.get("to")), (&json!("2026-12-19T22:00:00Z"), None));
    }

    /// The status of a request, and what it is refused for. 501 is what a node without services says to a request that is right.
    async fn asked(request: axum::http::request::Builder, body: &'static str) -> (u16, String) {
        let mut router = all_routes(InProcess::new(tonic::service::Routes::default(), None));
        let request = request.header(CONTENT_TYPE, "application/json").body(axum::body::Body::from(body)).unwrap();
        let answer = tonic::codegen::Service::call(&mut router, request).await.unwrap();
        assert!(answer.headers().contains_key(REQUEST_ID));
        let code = answer.status().as_u16();
        let problem: serde_json::Value = serde_json::from_slice(&body::read(answer.into_body()).await.unwrap()).unwrap();
        (code, problem["detail"].as_str().unwrap().to_owned())
    }

    #[tokio::test]
    async fn what_a_request_says_in_the_wrong_place_is_refused_and_not_ignored() {
        let secret = "/api/v1/environments/development/secrets/a";
        let refusals = [
            (Request::delete(format!("{secret}?environment=production")), "", "environment: it is already given in the URL path"),
            (Request::get(format!("{secret}?version=1&version=2")), "", "version: it is already given in the URL path"),
            (Request::delete("/api/v1/tokens/self?accessor=b"), "", "accessor: it is already given in the URL path"),
            (Request::post("/api/v1/tokens/self/renew"), r#"{"accessor": "b"}"#, "accessor: the URL path already identifies the"),
            (Request::delete(secret), r#"{"versions": [7]}"#, "this request takes no body"),
            (Request::put("/api/v1/issuers/b").header("if-none-match", "*"), "{}", "this request does not support if-match"),
            (Request::put("/api/v1/issuers/b").header("if-none-match", "\"3\""), "{}", "this request does not support if-match"),
            (Request::delete(secret).header("if-match", "\"3\""), "", "this request does not support if-match"),
            (Request::put(secret).header("if-match", "three"), "{}", "If-Match must be"),
            (Request::get("/api/v1/environments/development/watch").header("last-event-id", "x"), "", "last-event-id takes"),
            (Request::put("/api/v1/policies/b"), r#"{"name": "c"}"#, "name is \"b\" in the URL"),
            (Request::post("/api/v1/wrappings"), r#"{"contents": 5}"#, "contents: expected a string or an object"),
        ];
        for (request, body, why) in refusals {
            let (code, refused) = asked(request, body).await;
            assert!(code == 400 && refused.starts_with(why), "{code} {refused}");
        }
        for request in [Request::delete(secret), Request::get(secret).header("x-request-id", "no UUID")] {
            assert_eq!(asked(request, "").await.0, 501);
        }
        // The mark that PowerShell puts before a file is no part of the body.
        assert_eq!(asked(Request::put("/api/v1/policies/b"), "\u{feff}{}").await.0, 501);
    }

    #[test]
    fn any_key_is_an_id_and_always_the_same() {
        let (parts, ()) = axum::http::Request::new(()).into_parts();
        let requester = InProcess::new(tonic::service::Routes::default(), None).requester(&parts);
        let id = Uuid::new_v4();
        assert_eq!(requester.idempotent_id(format!("\"{id}\"").as_bytes()), id);
        assert_eq!(requester.idempotent_id(b"order 17"), requester.idempotent_id(b"order 17"));
        assert_ne!(requester.idempotent_id(b"order 17"), requester.idempotent_id(b"order 18"));
    }

    #[test]
    fn a_list_has_the_same_limit_as_in_grpc() {
        let batch = |count: usize| read("Transit.Encrypt", &json!({ "items": vec![json!({}); count] }).to_string());
        assert!(batch(10_000).is_ok());
        assert_eq!(batch(10_001).unwrap_err(), "items: a list can have at most 10000 items");
        let tags = |count: usize| read("Secrets.Put", &json!({ "metadata": { "tags": vec!["a"; count] } }).to_string());
        assert!(tags(limits::ITEMS_MAX).is_ok() && tags(limits::ITEMS_MAX + 1).is_err());
    }
}
