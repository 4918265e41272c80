//! HTTP for all stores: timeouts, bounded responses, no redirects, and the failures that mean the same everywhere.

pub mod aws_error;
pub mod denial;

use std::time::Duration;

use data_encoding::HEXLOWER;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::header::HeaderMap;
use reqwest::{Certificate, Client, ClientBuilder, Method, RequestBuilder};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::limits::{CONNECT_TIMEOUT, IDLE_TIMEOUT, REQUEST_TIMEOUT, RESPONSE_BYTES_MAX, RETRY_AFTER_MAX};
use super::{Cause, ErrorKind, Reply, StoreError};
use crate::http_client::{self, chain};

pub const FORM: &str = "application/x-www-form-urlencoded";
/// Everything but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Whether a request changes a secret. If it does, a lost response is `UnknownOutcome` instead of `Unavailable`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Reads,
    Changes,
}

/// A pool of connections.
#[derive(Clone)]
pub struct Http(Client);

impl Http {
    /// `ca_pem` is trusted in addition to the node's CAs, because logins go to other servers than secrets do.
    pub fn new(builder: ClientBuilder, ca_pem: Option<&str>) -> Result<Http, StoreError> {
        let failed =
            |error: reqwest::Error| StoreError::misconfigured(format!("cannot set up the HTTP client: {}", chain(&error)));
        let mut builder = builder.connect_timeout(CONNECT_TIMEOUT).timeout(REQUEST_TIMEOUT).pool_idle_timeout(IDLE_TIMEOUT);
        if let Some(pem) = ca_pem {
            builder = builder.tls_certs_merge(Certificate::from_pem_bundle(pem.as_bytes()).map_err(failed)?);
        }
        builder.build().map(Http).map_err(failed)
    }

    /// For a metadata service, which must never be reached through a proxy.
    pub fn direct() -> Result<Http, StoreError> {
        Http::new(http_client::builder().no_proxy(), None)
    }

    pub fn request(&self, method: Method, url: &str) -> RequestBuilder {
        self.0.request(method, url)
    }

    pub fn json(&self, method: Method, url: &str, body: Option<&Value>) -> RequestBuilder {
        let request = self.request(method, url);
        match body {
            Some(body) => request.header("content-type", "application/json").body(body.to_string()),
            None => request,
        }
    }

    pub fn form(&self, url: &str, fields: &[(&str, &str)]) -> RequestBuilder {
        self.request(Method::POST, url).header("content-type", FORM).body(query(fields))
    }
}

/// Sends a request. Redirects, throttling and server errors are errors; the caller interprets every other status.
pub fn send(request: RequestBuilder, effect: Effect) -> Reply<'static, Response> {
    Box::pin(async move {
        let (client, request) = request.build_split();
        let request = request.map_err(|_| {
            StoreError::misconfigured("cannot build the request: an address or a credential contains an invalid character")
        })?;
        let server = request.url().origin().ascii_serialization();
        let failure_kind = if effect == Effect::Changes { ErrorKind::UnknownOutcome } else { ErrorKind::Unavailable };
        let failed = |error: reqwest::Error| {
            let kind = if error.is_connect() { ErrorKind::Unavailable } else { failure_kind };
            let cause = chain(&error.without_url());
            let advice =
                if cause.contains("certificate") { "its certificate, or set --remote-ca" } else { "that it is reachable" };
            StoreError::new(kind, format!("{server} did not answer. Check {advice} ({cause})"))
        };
        let mut incoming = client.execute(request).await.map_err(failed)?;
        let retry_after_s = incoming.headers().get("retry-after").and_then(|value| value.to_str().ok()?.parse().ok());
        let retry_after = retry_after_s.map(|seconds| Duration::from_secs(seconds).min(RETRY_AFTER_MAX));
        let mut bytes = Zeroizing::new(Vec::new());
        while let Some(chunk) = incoming.chunk().await.map_err(failed)? {
            if bytes.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(StoreError::new(failure_kind, format!("{server} sent more than {} MiB", RESPONSE_BYTES_MAX >> 20)));
            }
            bytes.extend_from_slice(&chunk);
        }
        let body = serde_json::from_slice(&bytes).unwrap_or_default();
        let headers = std::mem::take(incoming.headers_mut());
        let response = Response { status: incoming.status().as_u16(), headers, body, bytes, server, retry_after, failure_kind };
        match response.status {
            300..=399 => {
                Err(response.error(ErrorKind::Misconfigured, "sent a redirect, which is never followed. Set the final address"))
            }
            429 => Err(response.error(ErrorKind::Throttled, "is throttling requests")),
            408 | 500.. => Err(response.error(failure_kind, "failed")),
            _ => Ok(response),
        }
    })
}

/// A complete response.
pub struct Response {
    pub status: u16,
    /// `Null` if the body is not JSON.
    pub body: Value,
    headers: HeaderMap,
    bytes: Zeroizing<Vec<u8>>,
    server: String,
    retry_after: Option<Duration>,
    failure_kind: ErrorKind,
}

impl Response {
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    pub fn text(&self) -> &str {
        std::str::from_utf8(&self.bytes).unwrap_or_default()
    }

    /// The text of the first XML element with this name. STS's tokens and codes contain nothing that XML escapes.
    pub fn element(&self, name: &str) -> Option<&str> {
        let (_, rest) = self.text().split_once(&format!("<{name}>"))?;
        Some(rest.split_once('<')?.0.trim())
    }

    /// Returns the JSON body on success, or else the error for the HTTP status. A non-JSON page with status 200 is an error.
    pub fn into_body(self) -> Result<Value, StoreError> {
        let is_api = self.body.is_object();
        Err(match self.status {
            200..=299 if is_api || self.status == 204 => return Ok(self.body),
            200..=299 => self.error(self.failure_kind, "did not answer with JSON. Check the endpoint"),
            401 => self.error(ErrorKind::Unauthenticated, "refused the login. Check the store's credential"),
            403 => denial::classify(&self),
            413 => self.error(ErrorKind::Invalid, "refused the value as too large"),
            _ if is_api && (self.status != 404 || self.body["__type"].is_string()) => {
                self.error(ErrorKind::Invalid, "refused the request")
            }
            _ => self.error(ErrorKind::Misconfigured, "does not answer like this kind of store. Check the endpoint"),
        })
    }

    /// The body of a successful login.
    pub fn into_login(self) -> Result<Value, StoreError> {
        if self.is_success() { self.into_body() } else { Err(self.refused_login()) }
    }

    pub fn refused_login(&self) -> StoreError {
        self.error(ErrorKind::Unauthenticated, "refused the login. Check the store's credential or the node's identity")
    }

    /// An error that ends with the server's own explanation.
    pub fn error(&self, kind: ErrorKind, what: &str) -> StoreError {
        let server = &self.server;
        let status = self.status;
        let explanation = self.explanation();
        let separator = if explanation.is_empty() { "" } else { ": " };
        let message = format!("{server} {what} (HTTP {status}{separator}{explanation})");
        let cause = Cause::from_explanation(&explanation);
        StoreError { kind, message, retry_after: self.retry_after, status: Some(status), cause }
    }

    /// The error message in any of the stores' formats. Other content is never quoted: it could be a value.
    pub fn explanation(&self) -> String {
        let body = &self.body;
        let listed = body["errors"].as_array().into_iter().flatten();
        let single = [&body["__type"], &body["error"], &body["error"]["message"], &body["error_description"]];
        let fields = listed.chain(single).chain([&body["message"], &body["Message"]]).filter_map(Value::as_str);
        let elements = ["Code", "Message"].into_iter().filter(|_| body.is_null()).filter_map(|name| self.element(name));
        fields.chain(elements).map(str::trim).collect::<Vec<_>>().join(": ")
    }
}

/// A string that a response must have.
pub fn required<'a>(object: &'a Value, field: &str) -> Result<&'a str, StoreError> {
    object[field].as_str().filter(|text| !text.is_empty()).ok_or_else(|| StoreError::malformed(field))
}

/// The items of an array that may be absent.
pub fn items(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// A page token or link. An empty one is an absent one.
pub fn next_page(token: &Value) -> Option<String> {
    token.as_str().filter(|token| !token.is_empty()).map(str::to_owned)
}

/// A number that may be sent as a string.
pub fn integer(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}

pub fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub fn query(fields: &[(&str, &str)]) -> String {
    fields.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect::<Vec<_>>().join("&")
}

pub fn sha256_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}
