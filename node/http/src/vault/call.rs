//! A parsed Vault API request, with typed accessors for its parameters.

use super::fields::FieldUsage;
use super::reply::Refusal;
use super::times;
use crate::body;
use crate::in_process::{InProcess, Requester};
use axum::body::Bytes;
use axum::extract::Request;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use node_domain::ids::{ClockTime, Stamp, Times, TokenHash};
use node_domain::policy::acl::AclRequest;
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use zeroize::Zeroizing;

/// The request's operation. As in Vault, POST and PUT are equivalent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Read,
    Write,
    Patch,
    Delete,
    List,
}

impl Verb {
    /// Maps an HTTP method to an operation. Clients that cannot send LIST use GET with `?list=true`.
    fn from_method(method: &str, is_listing: bool) -> Option<Verb> {
        match method {
            "GET" if is_listing => Some(Verb::List),
            "GET" | "HEAD" => Some(Verb::Read),
            "POST" | "PUT" => Some(Verb::Write),
            "PATCH" => Some(Verb::Patch),
            "DELETE" => Some(Verb::Delete),
            "LIST" | "SCAN" => Some(Verb::List),
            _ => None,
        }
    }
}

/// An extension of a request that this node makes itself: an OIDC role that names no policy is to grant none, instead of `default`.
#[derive(Clone, Copy)]
pub(super) struct OmitDefaultPolicy;

/// A Vault API request.
pub(super) struct Call {
    pub(super) verb: Verb,
    /// Whether this is a recursive list. If so, the verb is `List`.
    pub(super) is_scan: bool,
    /// The request's namespace, which names an environment.
    pub(super) namespace: Option<String>,
    /// The path after `/v1/`.
    pub(super) path: String,
    pub(super) body: Map<String, Value>,
    pub(super) is_merge_patch: bool,
    /// Whether the request has [`OmitDefaultPolicy`].
    pub(super) omits_default_policy: bool,
    /// The response wrapping TTL, if the client requests wrapping.
    pub(super) wrap_ms: Option<u64>,
    /// The client's token, or an empty string.
    pub(super) token: Zeroizing<String>,
    /// The arrival time, in log time.
    pub(super) now: Stamp,
    /// The arrival time on the wall clock.
    pub(super) clock: ClockTime,
    pub(super) query: BTreeMap<String, String>,
    /// Which fields were used. `None` for stored settings that are read like a request.
    pub(super) usage: Option<Arc<FieldUsage>>,
    requester: Requester,
}

impl Call {
    pub(super) async fn read(in_process: &InProcess, request: Request, times: Times) -> Result<Call, Refusal> {
        let (parts, bytes) = request.into_parts();
        let raw = parts.uri.path().strip_prefix("/v1/").unwrap_or_default();
        let path = percent_decode_str(raw).decode_utf8().map_err(|_| Refusal::invalid("the path is not UTF-8"))?.into_owned();
        let query: BTreeMap<_, _> =
            url::form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
        let is_on = |name: &str| query.get(name).is_some_and(|word| parse_bool(word) == Some(true));
        let is_scan = parts.method.as_str() == "SCAN" || (parts.method.as_str() == "GET" && is_on("scan"));
        if is_scan && is_on("list") {
            return Err(Refusal::invalid("a request cannot be both a list and a scan"));
        }
        let verb = Verb::from_method(parts.method.as_str(), is_scan || is_on("list"));
        let verb = verb.ok_or_else(|| Refusal::new(StatusCode::METHOD_NOT_ALLOWED, Vec::new()))?;
        let content_type = header(&parts.headers, CONTENT_TYPE.as_str());
        if verb == Verb::Patch && content_type.is_none() {
            return Err(Refusal::invalid("mime: no media type"));
        }
        let has_content_type = |kind: &str| content_type.is_some_and(|value| value.starts_with(kind));
        let bytes = match body::read(bytes).await {
            // A snapshot is not JSON and may be too large. Its handler explains how to restore instead.
            _ if path.starts_with("sys/storage/raft/snapshot") => Bytes::new(),
            bytes => bytes.map_err(|error| Refusal::new(error.code, vec![error.status.message().to_owned()]))?,
        };
        let body = parse_body(&bytes, has_content_type("application/x-www-form-urlencoded"))?;
        let token = header(&parts.headers, AUTHORIZATION.as_str()).and_then(|bearer| bearer.strip_prefix("Bearer "));
        Ok(Call {
            verb,
            is_scan,
            namespace: single_header(&parts.headers, "x-vault-namespace")?
                .map(|name| name.trim_matches('/'))
                .filter(|name| !name.is_empty() && *name != "root")
                .map(str::to_owned),
            path,
            body,
            is_merge_patch: has_content_type("application/merge-patch+json"),
            omits_default_policy: parts.extensions.get::<OmitDefaultPolicy>().is_some(),
            wrap_ms: single_header(&parts.headers, "x-vault-wrap-ttl")?.map(parse_wrap_ttl).transpose()?.flatten(),
            token: Zeroizing::new(token.unwrap_or_default().to_owned()),
            now: times.log,
            clock: times.clock,
            query,
            usage: None,
            requester: in_process.requester(&parts),
        })
    }

    /// Returns the requester for one service call, with a new request id: Vault clients send none, and proxies reuse one for many
    /// requests.
    pub(super) fn requester(&self) -> Requester {
        self.requester.clone().with_request_id(uuid::Uuid::new_v4())
    }

    /// The request as the token's Vault policies see it, if it has any.
    pub(super) fn acl(&self) -> Option<&Arc<AclRequest>> {
        self.requester.vault.as_ref()
    }

    pub(super) fn set_acl(&mut self, request: AclRequest) {
        self.requester.vault = Some(Arc::new(request));
    }

    /// Returns the hash of the caller's token, and the client's IP address.
    pub(super) fn token_and_ip(&self) -> (Option<TokenHash>, Option<IpAddr>) {
        self.requester.token_and_ip()
    }

    /// Returns the time at which the request was handled, given the newest applied record's. A renewed TTL starts then, not at
    /// arrival.
    pub(super) fn handled_at(&self, applied: Stamp) -> Stamp {
        applied.max(self.now)
    }

    /// Whether the client requests the path's help text (`?help=1`).
    pub(super) fn is_help(&self) -> bool {
        self.verb == Verb::Read && self.query.get("help").is_some_and(|word| parse_bool(word) == Some(true))
    }

    /// Returns a copy with this body, and without the query or usage tracking.
    pub(super) fn with_body(&self, body: Map<String, Value>) -> Call {
        Call {
            verb: self.verb,
            is_scan: self.is_scan,
            namespace: self.namespace.clone(),
            path: self.path.clone(),
            body,
            is_merge_patch: self.is_merge_patch,
            omits_default_policy: self.omits_default_policy,
            wrap_ms: self.wrap_ms,
            token: self.token.clone(),
            now: self.now,
            clock: self.clock,
            query: BTreeMap::new(),
            usage: None,
            requester: self.requester.clone(),
        }
    }

    /// Prefixes a path or name with the request's namespace, if it has one.
    pub(super) fn qualify(&self, name: &str) -> String {
        self.namespace.as_ref().map_or_else(|| name.to_owned(), |namespace| format!("{namespace}/{name}"))
    }

    /// The same request in this namespace, or in none.
    pub(super) fn with_namespace(&self, namespace: Option<String>) -> Call {
        Call { namespace, ..self.rewritten(self.body.clone()) }
    }

    /// Returns a parameter from the body or the query, and marks it as used.
    pub(super) fn field(&self, name: &str) -> Option<Value> {
        self.peek(name).inspect(|_| self.mark_read(name))
    }

    /// Like `field`, without marking the parameter as used.
    pub(super) fn peek(&self, name: &str) -> Option<Value> {
        let in_body = self.body.get(name).filter(|value| !value.is_null()).cloned();
        in_body.or_else(|| self.query.get(name).cloned().map(Value::String))
    }

    /// Returns a string parameter. As in Vault, numbers and booleans are converted.
    pub(super) fn text(&self, name: &str) -> Result<Option<String>, Refusal> {
        match self.field(name) {
            None => Ok(None),
            Some(Value::String(text)) => Ok(Some(text)),
            Some(Value::Number(number)) => Ok(Some(number.to_string())),
            Some(Value::Bool(flag)) => Ok(Some(flag.to_string())),
            Some(_) => Err(type_error(name, "a string")),
        }
    }

    /// Like `text`, but treats an empty string as absent.
    pub(super) fn nonempty_text(&self, name: &str) -> Result<Option<String>, Refusal> {
        Ok(self.text(name)?.filter(|text| !text.is_empty()))
    }

    /// Returns a list parameter, sent as an array or a comma-separated string.
    pub(super) fn texts(&self, name: &str) -> Result<Option<Vec<String>>, Refusal> {
        let listed = self.field(name);
        super::admission::check_list(name, listed.as_ref())?;
        let words = match listed {
            None => return Ok(None),
            Some(Value::String(text)) => text.split(',').map(str::to_owned).collect(),
            Some(Value::Array(items)) => items
                .iter()
                .map(|item| item.as_str().map(str::to_owned))
                .collect::<Option<Vec<_>>>()
                .ok_or_else(|| type_error(name, "strings"))?,
            Some(_) => return Err(type_error(name, "strings")),
        };
        let words = words.iter().map(|word| word.trim().to_owned()).filter(|word| !word.is_empty());
        Ok(Some(words.collect()))
    }

    /// Returns an object parameter. As in Vault, a string is refused.
    pub(super) fn object(&self, name: &str) -> Result<Option<&Map<String, Value>>, Refusal> {
        match self.raw(name) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::Object(fields)) => Ok(Some(fields)),
            Some(_) => Err(type_error(name, "a map")),
        }
    }

    /// Returns a map of strings, sent as a JSON object or as a string that contains one.
    pub(super) fn text_map(&self, name: &str) -> Result<BTreeMap<String, String>, Refusal> {
        let parsed = match self.field(name) {
            Some(Value::String(text)) if !text.is_empty() => serde_json::from_str(&text).unwrap_or(Value::Bool(false)),
            Some(parsed) if parsed != "" => parsed,
            _ => return Ok(BTreeMap::new()),
        };
        let text = |(name, value): (String, Value)| match value {
            Value::String(text) => Some((name, text)),
            Value::Number(_) | Value::Bool(_) => Some((name, value.to_string())),
            _ => None,
        };
        let texts = if let Value::Object(fields) = parsed { fields.into_iter().map(text).collect() } else { None };
        texts.ok_or_else(|| Refusal::invalid(format!("failed to parse {name}: expected a JSON object of strings")))
    }

    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, Refusal> {
        match self.text(name)?.as_deref() {
            None | Some("") => Ok(None),
            Some(word) => parse_bool(word).map(Some).ok_or_else(|| type_error(name, "a boolean")),
        }
    }

    /// Returns a boolean parameter that defaults to false.
    pub(super) fn is_on(&self, name: &str) -> Result<bool, Refusal> {
        Ok(self.flag(name)?.unwrap_or(false))
    }

    pub(super) fn number(&self, name: &str) -> Result<Option<u64>, Refusal> {
        self.nonempty_text(name)?.map(|text| text.parse().map_err(|_| type_error(name, "a number"))).transpose()
    }

    /// Like `number`, saturating at `u32::MAX`.
    pub(super) fn number_u32(&self, name: &str) -> Result<Option<u32>, Refusal> {
        Ok(self.number(name)?.map(|number| u32::try_from(number).unwrap_or(u32::MAX)))
    }

    /// Returns a duration parameter in milliseconds, which may be negative.
    pub(super) fn signed_duration_ms(&self, name: &str) -> Result<Option<i64>, Refusal> {
        self.nonempty_text(name)?.map(|text| times::parse_ms(&text).ok_or_else(|| type_error(name, "a duration"))).transpose()
    }

    /// Returns a duration parameter in milliseconds, refusing negative values.
    pub(super) fn duration_ms(&self, name: &str) -> Result<Option<u64>, Refusal> {
        let ms = self.signed_duration_ms(name)?;
        ms.map(|ms| u64::try_from(ms).map_err(|_| type_error(name, "a duration of 0 or more"))).transpose()
    }
}

fn type_error(name: &str, expected: &str) -> Refusal {
    Refusal::invalid(format!("Field validation failed: error converting input for field {name:?}: expected {expected}"))
}

/// Parses a JSON or form-encoded body.
fn parse_body(bytes: &[u8], is_form: bool) -> Result<Map<String, Value>, Refusal> {
    if bytes.iter().all(u8::is_ascii_whitespace) {
        return Ok(Map::new());
    }
    if is_form && is_not_json(bytes) {
        return Ok(parse_form(bytes));
    }
    // The body may be secret, so the error gives only the position.
    let fields: Option<Map<String, Value>> = serde_json::from_slice(bytes).map_err(|error| {
        Refusal::invalid(format!("failed to decode JSON input: line {}, column {}", error.line(), error.column()))
    })?;
    // `write -f` sends null.
    Ok(fields.unwrap_or_default())
}

/// `curl -d` declares every body to be a form, even if it is JSON.
fn is_not_json(bytes: &[u8]) -> bool {
    !bytes.trim_ascii_start().starts_with(b"{") && bytes.trim_ascii() != b"null"
}

/// Parses a form, as `curl -d name=text` sends it. A repeated field becomes a list.
fn parse_form(bytes: &[u8]) -> Map<String, Value> {
    let mut fields = Map::new();
    for (name, text) in url::form_urlencoded::parse(bytes).into_owned() {
        let merged = match fields.remove(&name) {
            None => text.into(),
            Some(Value::Array(mut texts)) => {
                texts.push(text.into());
                texts.into()
            }
            Some(first) => vec![first, text.into()].into(),
        };
        fields.insert(name, merged);
    }
    fields
}

/// Parses a boolean in any of the spellings that Go accepts.
fn parse_bool(word: &str) -> Option<bool> {
    match word {
        "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
        "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok()).filter(|text| !text.is_empty())
}

/// Reads a header that changes a request's meaning. An unreadable or repeated one is refused, not ignored.
fn single_header<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, Refusal> {
    let mut all = headers.get_all(name).iter();
    let first = all.next().map(|value| value.to_str()).transpose();
    let first = first.map_err(|_| Refusal::invalid(format!("the header {name} has characters that are not ASCII")))?;
    if all.next().is_some() {
        return Err(Refusal::invalid(format!("the header {name} is there more than once")));
    }
    Ok(first.filter(|text| !text.is_empty()))
}

fn parse_wrap_ttl(text: &str) -> Result<Option<u64>, Refusal> {
    let ms = times::parse_ms(text).and_then(|ms| u64::try_from(ms).ok());
    let ms = ms.ok_or_else(|| Refusal::invalid("error parsing X-Vault-Wrap-TTL header: invalid duration"))?;
    Ok((ms > 0).then_some(ms))
}

#[cfg(test)]
impl Call {
    /// Builds a write request with this body.
    pub(super) async fn test_write(body: Value) -> Call {
        let request = Request::post("/v1/any/path").body(body.to_string().into()).unwrap();
        Call::read(&InProcess::new(tonic::service::Routes::default(), None), request, Times::at(Stamp(1))).await.unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderValue;
    use serde_json::json;

    #[tokio::test]
    async fn a_request_is_handled_at_the_newest_record_but_not_before_it_arrived() {
        let call = Call::test_write(json!({})).await;
        let later = call.now.plus_ms(5_000);
        assert_eq!([call.handled_at(Stamp(0)), call.handled_at(later)], [call.now, later]);
    }

    #[tokio::test]
    async fn a_text_in_place_of_an_object_is_refused_and_not_taken_for_none() {
        let call = Call::test_write(json!({ "options": "version=2", "config": { "a": 1 }, "none": null })).await;
        assert!(call.object("options").is_err());
        assert_eq!(call.object("config").unwrap().unwrap()["a"], 1);
        assert!(call.object("none").unwrap().is_none() && call.object("other").unwrap().is_none());
    }

    #[tokio::test]
    async fn named_texts_are_an_object_or_the_text_of_one() {
        let call =
            Call::test_write(json!({ "a": { "x": "1", "y": 2 }, "b": r#"{"x": "1"}"#, "c": "x=1", "d": { "x": [] } })).await;
        let read = |name: &str| call.text_map(name).ok().map(|texts| texts.into_values().collect::<Vec<_>>().join(","));
        assert_eq!(["a", "b", "c", "d", "e"].map(read), [Some("1,2".into()), Some("1".into()), None, None, Some(String::new())]);
    }

    #[tokio::test]
    async fn a_list_is_asked_for_as_each_client_writes_it() {
        for (query, verb) in [("list=true", Verb::List), ("list=True", Verb::List), ("list=false", Verb::Read), ("", Verb::Read)]
        {
            let request = Request::get(format!("/v1/secret/app?{query}")).body(axum::body::Body::empty()).unwrap();
            let call =
                Call::read(&InProcess::new(tonic::service::Routes::default(), None), request, Times::at(Stamp(1))).await.unwrap();
            assert!(call.verb == verb, "{query}");
        }
    }

    #[tokio::test]
    async fn a_scan_is_a_list_of_all_depths() {
        for (method, query, meant) in [
            ("SCAN", "", Some((Verb::List, true))),
            ("GET", "scan=true", Some((Verb::List, true))),
            ("GET", "scan=false", Some((Verb::Read, false))),
            ("PUT", "scan=true", Some((Verb::Write, false))),
            ("GET", "scan=true&list=true", None),
        ] {
            let request = Request::builder().method(method).uri(format!("/v1/secret/app?{query}"));
            let request = request.body(axum::body::Body::empty()).unwrap();
            let call = Call::read(&InProcess::new(tonic::service::Routes::default(), None), request, Times::at(Stamp(1))).await;
            assert_eq!(call.ok().map(|call| (call.verb, call.is_scan)), meant, "{method} {query}");
        }
    }

    #[test]
    fn a_form_is_read_as_its_fields_and_json_stays_json() {
        assert_eq!(
            Value::Object(parse_form(b"ttl=1h&policies=a&policies=b+c")),
            json!({ "ttl": "1h", "policies": ["a", "b c"] })
        );
        assert!(is_not_json(b"a=1") && !is_not_json(b" {}") && !is_not_json(b"null\n"));
    }

    #[test]
    fn a_namespace_that_is_not_clear_is_refused() {
        const NAME: &str = "x-vault-namespace";
        let mut headers = HeaderMap::new();
        assert_eq!(single_header(&headers, NAME).unwrap(), None);
        headers.append(NAME, HeaderValue::from_static("staging"));
        assert_eq!(single_header(&headers, NAME).unwrap(), Some("staging"));
        headers.append(NAME, HeaderValue::from_static("production"));
        assert!(single_header(&headers, NAME).is_err());
        headers.insert(NAME, HeaderValue::from_bytes("süd".as_bytes()).unwrap());
        assert!(single_header(&headers, NAME).is_err());
    }
}
