//! Makes requests of the Vault API in-process, for the caller of a gRPC method.

use crate::vault::Vault;
use crate::vault::call::{Call, OmitDefaultPolicy};
use crate::vault::reply::{Envelope, Refusal, Reply};
use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{Method, Request, StatusCode};
use futures::FutureExt;
use node_services::request::Oversized;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::sync::Arc;
use tonic::metadata::MetadataValue;
use tonic::{Code, Response, Status};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/');
/// Headers of the Vault API that would change what a request means.
const VAULT_HEADERS: [&str; 2] = ["x-vault-namespace", "x-vault-wrap-ttl"];

/// In each method, `step` completes "could not …" in the error.
pub(super) struct ApiClient {
    vault: Arc<Vault>,
    /// The caller's token and connection.
    head: Parts,
    warnings: Vec<String>,
}

impl ApiClient {
    pub(super) fn receive<T>(vault: &Arc<Vault>, request: tonic::Request<T>) -> Result<(ApiClient, T), Status> {
        let (metadata, extensions, message) = request.into_parts();
        // An oversized message has been stripped down to its names, so its settings are lost.
        if let Some(oversized) = extensions.get::<Oversized>() {
            return Err(crate::limits::grpc::refusal(oversized.clone()));
        }
        let (mut head, ()) = Request::new(()).into_parts();
        head.headers = metadata.into_headers();
        head.extensions = extensions;
        for name in VAULT_HEADERS {
            head.headers.remove(name);
        }
        Ok((ApiClient { vault: vault.clone(), head, warnings: Vec::new() }, message))
    }

    /// Returns the data at a path, or `null` if there is none.
    pub(super) async fn read(&mut self, step: &str, path: &str) -> Result<Value, Status> {
        let request = self.request(Method::GET, path, &Value::Null)?;
        match self.send(request).await {
            Err(refusal) if refusal.code == StatusCode::NOT_FOUND => Ok(Value::Null),
            sent => sent.map_err(|refusal| self.status(step, &refusal)),
        }
    }

    pub(super) async fn write(&mut self, step: &str, path: &str, body: &Value) -> Result<(), Status> {
        let request = self.request(Method::POST, path, body)?;
        self.change(step, request).await
    }

    /// With `omits_default`, a role that names no policy grants none, instead of the policy `default`.
    pub(super) async fn write_role(&mut self, step: &str, path: &str, role: &Value, omits_default: bool) -> Result<(), Status> {
        let mut request = self.request(Method::POST, path, role)?;
        if omits_default {
            request.extensions_mut().insert(OmitDefaultPolicy);
        }
        self.change(step, request).await
    }

    pub(super) async fn delete(&mut self, step: &str, path: &str) -> Result<(), Status> {
        let request = self.request(Method::DELETE, path, &Value::Null)?;
        self.change(step, request).await
    }

    /// Whether the caller's token comes from a login at this mount.
    pub(super) async fn is_logged_in_at(&mut self, mount: &str) -> bool {
        let view = self.vault.services.view();
        let times = self.vault.services.authn.clock.times(&view.state);
        let Ok(request) = self.request(Method::GET, "auth/token/lookup-self", &Value::Null) else { return false };
        let Ok(call) = Call::read(&self.vault.in_process, request, times).await else { return false };
        let state = &view.state;
        let token = call.token_and_ip().0.and_then(|hash| state.token(&hash));
        token.is_some_and(|token| state.lineage(token).any(|it| state.provider_path(&it.principal).as_deref() == Some(mount)))
    }

    /// Records that a change of this mount was refused as invalid, and returns the error.
    pub(super) async fn refuse(&mut self, mount: &str, why: String) -> Status {
        let times = self.vault.services.authn.clock.times(&self.vault.services.view().state);
        let Ok(request) = self.request(Method::POST, &format!("sys/auth/{mount}"), &Value::Null) else {
            return Status::invalid_argument(why);
        };
        if let Ok(call) = Call::read(&self.vault.in_process, request, times).await {
            drop(self.vault.audit_refusal(&call, Refusal::invalid(why.clone())).boxed().await);
        }
        Status::invalid_argument(why)
    }

    /// The response, with the warnings of all requests.
    pub(super) fn respond<T>(self, message: T) -> Response<T> {
        let mut response = Response::new(message);
        for warning in self.warnings {
            response.metadata_mut().append_bin(proto::WARNING_METADATA, MetadataValue::from_bytes(warning.as_bytes()));
        }
        response
    }

    fn request(&self, method: Method, path: &str, body: &Value) -> Result<Request<Body>, Status> {
        let mut head = self.head.clone();
        head.method = method;
        let target = format!("/v1/{}", utf8_percent_encode(path, ESCAPED));
        head.uri = target.parse().map_err(|_| Status::invalid_argument("the path of the auth mount is too long"))?;
        Ok(Request::from_parts(head, Body::from(body.to_string())))
    }

    async fn change(&mut self, step: &str, request: Request<Body>) -> Result<(), Status> {
        let sent = self.send(request).await;
        sent.map(drop).map_err(|refusal| self.status(step, &refusal))
    }

    async fn send(&mut self, request: Request<Body>) -> Result<Value, Refusal> {
        let reply = self.vault.clone().serve(request).boxed().await?;
        let Reply::Enveloped(envelope) = reply else { return Ok(Value::Null) };
        let Envelope { data, warnings, .. } = *envelope;
        for warning in warnings {
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        Ok(data)
    }

    fn status(&self, step: &str, refusal: &Refusal) -> Status {
        let (credential, address) = self.vault.in_process.requester(&self.head).token_and_ip();
        let code = match refusal.code {
            // The Vault API has one status for both.
            StatusCode::FORBIDDEN if self.vault.services.is_valid_token(credential.as_ref(), address) => Code::PermissionDenied,
            StatusCode::FORBIDDEN => Code::Unauthenticated,
            StatusCode::TOO_MANY_REQUESTS => Code::ResourceExhausted,
            StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
            code if code.is_client_error() => Code::InvalidArgument,
            _ => Code::Internal,
        };
        Status::new(code, format!("could not {step}: {}", refusal.errors.join("; ")))
    }
}
