//! Calls the node's own gRPC services in-process, for a request that arrived through another protocol.
//!
//! A handler takes a [`Requester`], and passes it to the `client!` macro to get a generated client, as in `client!(requester,
//! secrets_client::SecretsClient)`.
//!
//! The services see the caller's address, certificates and token as if they had been called directly. `node_core::status`
//! converts their errors to HTTP responses.
//!
//! Most requests read one secret. [`Requester::read`] calls that handler directly, which saves encoding and decoding both
//! messages.

use crate::edit_reports::DirectEdit;
use axum::extract::{FromRef, FromRequestParts};
use futures::future::BoxFuture;
use node_domain::Rejection;
use node_domain::command::Attempt;
use node_domain::ids::TokenHash;
use node_domain::policy::acl::AclRequest;
use node_services::api::secrets::SecretsService;
use node_services::connections::{ClientState, admission};
use node_services::request::{Call, Edit, OneAddress, Oversized, ServiceContext, TokenStatus};
use node_services::traces::TRACEPARENT;
use parking_lot::Mutex;
use proto::v1;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::{AUTHORIZATION, USER_AGENT};
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Request, Response, Uri};
use tonic::service::Routes;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const ACCEPT_RISKS: HeaderName = HeaderName::from_static(v1::ACCEPT_RISKS_METADATA);
const TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");

/// Creates a generated client that calls this node's own service on behalf of a [`Requester`].
macro_rules! client {
    ($requester:expr, $module:ident::$client:ident) => {
        // The service already limits the size of its responses.
        proto::v1::$module::$client::new($requester.clone()).max_decoding_message_size(usize::MAX)
    };
}
pub(crate) use client;

/// The node's gRPC services, for in-process calls.
#[derive(Clone)]
pub struct InProcess {
    routes: Routes,
    /// `None` on a node that is not unsealed.
    services: Option<Arc<ServiceContext>>,
}

impl InProcess {
    pub fn new(routes: Routes, services: Option<Arc<ServiceContext>>) -> InProcess {
        InProcess { routes: routes.prepare(), services }
    }

    /// Returns a requester that acts on behalf of the request's sender.
    pub(crate) fn requester(&self, request: &Parts) -> Requester {
        let header = |name: &HeaderName| request.headers.get(name).cloned();
        Requester {
            in_process: self.clone(),
            connection: request.extensions.get().cloned(),
            forwarded: request.extensions.get().cloned(),
            token_lookup: request.extensions.get().copied(),
            connection_auth: request.extensions.get().cloned(),
            token: header(&AUTHORIZATION),
            request_id: header(&REQUEST_ID),
            trace: header(&TRACEPARENT),
            user_agent: header(&USER_AGENT),
            accepted_risks: header(&ACCEPT_RISKS),
            oversized: None,
            edit: None,
            attempt: request.extensions.get().copied().unwrap_or_default(),
            timeout: None,
            has_one_address: true,
            vault: None,
            last_refused: Arc::default(),
        }
    }
}

/// The caller on whose behalf in-process calls are made. Clones share the request id, which comes from `x-request-id` as in gRPC.
/// Proxies may send the same id with several requests, so the HTTP APIs assign their own.
#[derive(Clone)]
pub(crate) struct Requester {
    in_process: InProcess,
    connection: Option<TlsConnectInfo<TcpConnectInfo>>,
    /// Replaces `connection` if another member has forwarded the request.
    forwarded: Option<TcpConnectInfo>,
    /// The result of looking up the caller's token.
    token_lookup: Option<TokenStatus>,
    connection_auth: Option<Arc<ClientState>>,
    token: Option<HeaderValue>,
    request_id: Option<HeaderValue>,
    trace: Option<HeaderValue>,
    user_agent: Option<HeaderValue>,
    accepted_risks: Option<HeaderValue>,
    oversized: Option<Oversized>,
    edit: Option<Arc<Edit>>,
    attempt: Attempt,
    timeout: Option<HeaderValue>,
    has_one_address: bool,
    /// The Vault API request on whose behalf the calls are made. Set only if the token has Vault policies.
    pub(crate) vault: Option<Arc<AclRequest>>,
    /// The most recent call by this requester, or a clone of it, that a service refused.
    last_refused: Arc<Mutex<Option<Uri>>>,
}

impl Requester {
    /// Returns the same caller with another token.
    ///
    /// # Errors
    /// If the token is not a valid header value.
    pub(crate) fn with_token(&self, token: &str) -> Result<Requester, Status> {
        let header = HeaderValue::try_from(format!("Bearer {token}"));
        let mut header = header.map_err(|_| Status::unauthenticated("the token contains invalid characters"))?;
        header.set_sensitive(true);
        Ok(Requester { token: Some(header), token_lookup: None, vault: None, ..self.clone() })
    }

    /// Converts an idempotency key to a request id. A UUID is used as is. Other text is hashed with the caller's token, so that
    /// one caller cannot occupy another's keys.
    pub(crate) fn idempotent_id(&self, key: &[u8]) -> uuid::Uuid {
        let text = std::str::from_utf8(key).ok().map(|text| text.trim_matches('"'));
        text.and_then(|text| uuid::Uuid::try_parse(text).ok()).unwrap_or_else(|| {
            let credential = self.token_lookup.and_then(|lookup| lookup.credential).unwrap_or_default();
            let digest = blake3::derive_key("holdfast 2026 idempotency key", &[&credential[..], key].concat());
            uuid::Builder::from_custom_bytes(std::array::from_fn(|at| digest[at])).into_uuid()
        })
    }

    /// Returns the hash of the caller's token, and the client's IP address.
    pub(crate) fn token_and_ip(&self) -> (Option<TokenHash>, Option<IpAddr>) {
        let connection = self.connection.as_ref().map(TlsConnectInfo::get_ref).or(self.forwarded.as_ref());
        let address = connection.and_then(TcpConnectInfo::remote_addr);
        (self.token_lookup.and_then(|lookup| lookup.credential), address.map(|address| address.ip().to_canonical()))
    }

    /// The newest version of a secret that is not deleted, as far as this node knows. No permission is checked: never show it to the caller.
    pub(crate) fn live_version(&self, environment: &str, path: &str) -> Option<u64> {
        let view = self.in_process.services.as_ref()?.view();
        let environment = view.state.environment(&node_domain::ids::EnvironmentName::parse(environment).ok()?).ok()?;
        environment.secrets.get(path).filter(|secret| secret.live().is_some()).map(|secret| secret.newest)
    }

    /// As `live_version`, for a policy.
    pub(crate) fn policy_version(&self, name: &str) -> Option<u64> {
        let view = self.in_process.services.as_ref()?.view();
        Some(view.state.policy(&node_domain::ids::PolicyName::parse(name).ok()?)?.for_display().version)
    }

    /// As `live_version`, for a role.
    pub(crate) fn role_version(&self, name: &str) -> Option<u64> {
        let view = self.in_process.services.as_ref()?.view();
        Some(view.state.role(&node_domain::ids::RoleName::parse(name).ok()?)?.version)
    }

    /// The same caller with another request id.
    pub(crate) fn with_request_id(self, id: uuid::Uuid) -> Requester {
        Requester { request_id: Some(id_as_header(id)), ..self }
    }

    /// Identifies the request by a hash of `request`, which is what the client sent. This is the same for all attempts, unlike
    /// the messages that are built from this node's state.
    pub(crate) fn with_request_hash(mut self, request: &[&[u8]]) -> Requester {
        // The request may contain a password. Mixing in the plaintext token, which is stored nowhere, prevents guessing the
        // password from the hash.
        if let (Some(services), Some(id), Some(token)) = (&self.in_process.services, &self.request_id, &self.token) {
            let input = zeroize::Zeroizing::new([&[id.as_bytes(), token.as_bytes()][..], request].concat().join(&0));
            self.attempt.request_hash = Some(services.barrier.fingerprint(&input));
        }
        self
    }

    /// Sets whether the request will be retried after a version conflict. If so, the conflict must not become the final outcome
    /// for its request id.
    pub(crate) fn with_conflict_retry(self, will_retry: bool) -> Requester {
        Requester { attempt: Attempt { retries_conflict: will_retry, ..self.attempt }, ..self }
    }

    /// Makes the service refuse and record the call with this rejection, for example because its body was too large to parse.
    pub(crate) fn with_rejection(self, rejection: Rejection) -> Requester {
        Requester { oversized: Some(Oversized(Box::new(rejection))), ..self }
    }

    /// Requests a report of the effect of the call's command.
    pub(crate) fn with_edit(self, edit: Arc<Edit>) -> Requester {
        Requester { edit: Some(edit), ..self }
    }

    /// Has the service check the risks of `message`, if the method at `path` is an edit.
    pub(crate) fn with_risk_check(self, path: &str, message: &impl prost::Message) -> Requester {
        match DirectEdit::find(self.in_process.services.as_ref(), path) {
            Some(edit) => self.with_edit(edit.with_payload(message.encode_to_vec().into())),
            None => self,
        }
    }

    /// Adopts the time limits of the gRPC request that is being relayed.
    pub(crate) fn with_timeouts_of(self, request: &Parts) -> Requester {
        let has_one_address = request.extensions.get::<OneAddress>().is_some();
        Requester { timeout: request.headers.get(TIMEOUT).cloned(), has_one_address, ..self }
    }

    /// Returns the name of the most recently refused method, such as `ListRoles`. Its service has already recorded the refusal.
    pub(crate) fn last_refused(&self) -> Option<String> {
        self.last_refused.lock().as_ref().and_then(|uri| uri.path().rsplit('/').next().map(str::to_owned))
    }

    /// After a login that no gRPC service has handled: the connection no longer counts against the limits for unauthenticated clients.
    pub(crate) fn mark_logged_in(&self) {
        if let Some(auth) = &self.connection_auth {
            auth.mark_authenticated();
        }
    }

    /// Builds a call from this caller that goes straight to the service context, bypassing gRPC.
    pub(crate) fn direct_call<T>(&self, message: T) -> Call<T> {
        let mut headers = HeaderMap::new();
        self.add_headers(&mut headers);
        Call::from_http(headers, self.token_lookup, self.token_and_ip().1, message).with_vault_request(self.vault.clone())
    }

    /// Reads a secret, with the outcome that `Secrets.Get` has over gRPC.
    pub(crate) async fn read(self, message: v1::GetRequest) -> Result<v1::GetResponse, Status> {
        let mut headers = HeaderMap::new();
        let (_, address) = self.token_and_ip();
        self.add_headers(&mut headers);
        let services = self.in_process.services.ok_or_else(|| Status::unimplemented("this node serves no secrets"))?;
        if services.gate.is_closed() {
            return Err(services.gate.refusal().into());
        }
        Ok(SecretsService(services)
            .get(Call::from_http(headers, self.token_lookup, address, message).with_vault_request(self.vault))
            .await?)
    }

    fn add_headers(&self, headers: &mut HeaderMap) {
        let forwarded = [
            (AUTHORIZATION, &self.token),
            (REQUEST_ID, &self.request_id),
            (TIMEOUT, &self.timeout),
            (TRACEPARENT, &self.trace),
            (USER_AGENT, &self.user_agent),
            (ACCEPT_RISKS, &self.accepted_risks),
        ];
        for (name, value) in forwarded.into_iter().filter_map(|(name, value)| Some((name, value.clone()?))) {
            headers.insert(name, value);
        }
    }
}

pub(crate) fn id_as_header(id: uuid::Uuid) -> HeaderValue {
    HeaderValue::from_str(id.hyphenated().encode_lower(&mut uuid::Uuid::encode_buffer())).expect("a UUID is digits and hyphens")
}

impl<S: Send + Sync> FromRequestParts<S> for Requester
where
    InProcess: FromRef<S>,
{
    type Rejection = Infallible;

    async fn from_request_parts(request: &mut Parts, state: &S) -> Result<Requester, Infallible> {
        Ok(InProcess::from_ref(state).requester(request))
    }
}

impl Service<Request<Body>> for Requester {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        // The router is always ready.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        self.add_headers(request.headers_mut());
        let extensions = request.extensions_mut();
        if self.has_one_address {
            extensions.insert(OneAddress);
        }
        if self.attempt != Attempt::default() {
            extensions.insert(self.attempt);
        }
        if let Some(edit) = self.edit.clone() {
            extensions.insert(edit);
        }
        if let Some(connection) = self.connection.clone() {
            extensions.insert(connection);
        }
        if let Some(forwarded) = self.forwarded.clone() {
            extensions.insert(forwarded);
        }
        if let Some(lookup) = self.token_lookup {
            extensions.insert(lookup);
        }
        if let Some(oversized) = self.oversized.clone() {
            extensions.insert(oversized);
        }
        if let Some(vault) = self.vault.clone() {
            extensions.insert(vault);
        }
        let pending_login = self.connection_auth.clone().filter(|_| admission::is_login_path(request.uri().path()));
        let uri = request.uri().clone();
        let last_refused = self.last_refused.clone();
        let future = crate::limits::grpc::serve(self.in_process.routes.clone(), request, None);
        Box::pin(async move {
            let response = future.await;
            if !admission::is_success(&response) {
                *last_refused.lock() = Some(uri);
            }
            if let Some(auth) = pending_login.filter(|_| admission::is_success(&response)) {
                auth.mark_authenticated();
            }
            Ok(response)
        })
    }
}
