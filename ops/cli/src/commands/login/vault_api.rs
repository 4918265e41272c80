//! Unauthenticated requests to the cluster's Vault API, which serves the OIDC and LDAP logins.

use std::{
    error::Error,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proto_client::{Attempt, CODE_METADATA, Client, Kind, TransportFailure, describe_failure, is_overload_code, with_retries};
use proto_time::Backoff;
use serde_json::Value;
use tokio::sync::Mutex;
use tonic::{
    body::Body,
    codegen::{
        Service,
        http::{Request, Version, header::CONTENT_TYPE},
    },
};

use crate::{
    exit::{Cause, Exit, Failure},
    output::mask,
    settings::Session,
};

/// How often each node is tried. Overload is retried until the timeout.
const ROUNDS: u32 = 3;
const BACKOFF: Backoff = Backoff::from_millis(300, 300);
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// All but the unreserved characters of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

pub(super) struct VaultApi {
    nodes: Vec<(String, Client)>,
    timeout: Duration,
}

pub(super) struct Response {
    pub(super) status: u16,
    pub(super) body: Value,
    /// The error's code, if it has one.
    code: Option<String>,
}

/// Why a node gave no usable response.
struct NodeError {
    why: String,
    cause: Cause,
}

impl NodeError {
    fn unavailable(why: String) -> NodeError {
        NodeError { why, cause: Cause::ClusterUnavailable }
    }

    fn transport(error: &dyn Error, address: &str) -> NodeError {
        let cause = match TransportFailure::of(error, address) {
            TransportFailure::UnknownCa => Cause::UnknownCa,
            _ => Cause::ClusterUnavailable,
        };
        NodeError { why: describe_failure(error, address), cause }
    }
}

impl VaultApi {
    pub(super) async fn connect(session: &Session) -> Result<VaultApi, Failure> {
        Ok(VaultApi { nodes: session.client().await?.each_node(), timeout: session.timeout })
    }

    /// Sends a POST, or a GET if there is no body, to `/v1/auth/MOUNT/PATH`.
    pub(super) async fn send(&self, mount: &str, path: &str, body: Option<Value>) -> Result<Response, Failure> {
        let mount: Vec<String> = mount.split('/').map(percent_encode).collect();
        self.request(&format!("/v1/auth/{}/{path}", mount.join("/")), body).await
    }

    /// Returns the first response, successful or not, from a node that is neither unavailable nor overloaded.
    pub(super) async fn request(&self, target: &str, body: Option<Value>) -> Result<Response, Failure> {
        let body = body.map(|body| Bytes::from(body.to_string()));
        let last_failure = Mutex::new(NodeError::unavailable("no node answered in time".to_owned()));
        let rounds = AtomicU32::new(1);
        let attempts = with_retries(u32::MAX, BACKOFF, || async {
            for (address, node) in &self.nodes {
                let error = match send_to_node(node, address, target, body.clone()).await {
                    Ok(response) if response.is_overload() => {
                        rounds.store(1, Ordering::Relaxed);
                        NodeError::unavailable(response.errors())
                    }
                    Ok(response) if (502..=504).contains(&response.status) => NodeError::unavailable(response.errors()),
                    Ok(response) => return Attempt::Final(Some(response)),
                    Err(error) => error,
                };
                *last_failure.lock().await = NodeError { why: format!("{} (node {address})", error.why), ..error };
            }
            if rounds.fetch_add(1, Ordering::Relaxed) < ROUNDS { Attempt::Transient(None, None) } else { Attempt::Final(None) }
        });
        let response = tokio::time::timeout(self.timeout, attempts).await.ok().flatten();
        let NodeError { why, cause } = last_failure.into_inner();
        response.ok_or_else(|| Failure::new(Exit::Unavailable, "cannot log in", why).caused_by(cause))
    }
}

impl Response {
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether the auth mount does not exist. A "token is missing" error means that too, because the server demands a token for
    /// every path that is not a login, even a nonexistent one.
    pub(super) fn is_mount_missing(&self) -> bool {
        self.status == 404 || (self.status == 403 && self.is_unauthenticated())
    }

    fn is_unauthenticated(&self) -> bool {
        self.code.as_deref() == Some(Kind::Unauthenticated.word())
    }

    fn is_overload(&self) -> bool {
        self.code.as_deref().is_some_and(is_overload_code)
    }

    /// The server's reasons for a refusal, safe to print.
    pub(super) fn errors(&self) -> String {
        let errors: Vec<&str> = self.body["errors"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        let text = mask::sanitize(errors.join("; ").trim_start_matches("OpenBao login failed.").trim());
        if text.is_empty() { format!("the server answered with HTTP status {}", self.status) } else { text }
    }

    /// Converts a rejected login to an error. `advice` is added for client errors other than rate limiting.
    pub(super) fn failure(&self, what: impl Into<String>, advice: impl Into<String>) -> Failure {
        match self.status {
            429 => Failure::new(Exit::OverLimit, what, self.errors()),
            400..=499 => Failure::new(Exit::NotAuthenticated, what, self.errors()).hint(advice),
            _ => Failure::new(Exit::Unexpected, what, self.errors()).hint("ask an administrator to check the server's log"),
        }
    }
}

/// Percent-encodes a path segment or query value.
pub(super) fn percent_encode(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

async fn send_to_node(node: &Client, address: &str, target: &str, body: Option<Bytes>) -> Result<Response, NodeError> {
    let request = if body.is_some() { Request::post(target) } else { Request::get(target) };
    let request = request.version(Version::HTTP_2).header(CONTENT_TYPE, "application/json");
    let request = request
        .body(Body::new(Full::from(body.unwrap_or_default())))
        .map_err(|error| NodeError::unavailable(error.to_string()))?;
    let mut service = node.service();
    std::future::poll_fn(|context| service.poll_ready(context)).await.map_err(|error| NodeError::transport(&error, address))?;
    let (head, body) = service.call(request).await.map_err(|error| NodeError::transport(&error, address))?.into_parts();
    let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await.map_err(|error| NodeError::transport(&*error, address))?;
    let code = head.headers.get(CODE_METADATA).and_then(|code| code.to_str().ok()).map(str::to_owned);
    Ok(Response { status: head.status.as_u16(), code, body: serde_json::from_slice(&body.to_bytes()).unwrap_or_default() })
}
