//! The client: its nodes, and the retry and failover loop.

mod call;
mod edits;
mod proxy_failover;

use std::{
    fmt,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use proto::{Timeline, v1};
use tokio::time::Instant;
use tonic::{
    Code, Request, Response, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::{Channel, Endpoint},
};
use uuid::Uuid;

use self::call::{Call, TypedCall};
pub use self::edits::EditObserver;
use crate::{
    config::{BULK_BYTES, ClientConfig, ConfigError, Token},
    connection::{Link, TlsDialer},
    error::ClientError,
    error_text,
    gateway::GatewayFilter,
    node_choice::{Hint, NodeChoice},
    ping_timeout::{PING_TIMEOUT_MAX, PING_TIMEOUT_MIN},
    proxy_call::LinkPool,
    retry,
    timelines::{KnownTimelines, StreamTimeline},
};

const REQUEST_ID: &str = "x-request-id";
const AUTHORIZATION: &str = "authorization";

/// A connection to one node that carries the caller's credentials.
pub type Service = InterceptedService<Channel, Credentials>;

/// Like [`Service`], but for gRPC calls only: a load balancer's error page becomes a gRPC status with HTTP status 200.
pub(crate) type GrpcService = InterceptedService<GatewayFilter, Credentials>;

/// A client for one cluster. Cloning is cheap and shares the connections.
#[derive(Clone)]
pub struct Client {
    nodes: Arc<[Node]>,
    choice: Arc<NodeChoice>,
    credentials: Credentials,
    timeout: Duration,
    /// How long an attempt may go on although `timeout` has passed; zero if it may not.
    attempt_timeout: Duration,
    /// How long a call may wait for rate limits, in addition to `timeout`.
    rate_limit_timeout: Duration,
    request_id: Option<Uuid>,
    /// The member that must handle every call.
    target: Option<u64>,
    on_warning: Option<WarningHandler>,
    edit_observer: Option<Arc<dyn EditObserver>>,
}

type WarningHandler = Arc<dyn Fn(&str) + Send + Sync>;

#[derive(Clone)]
struct Node {
    address: String,
    endpoint: Endpoint,
    dialer: Option<TlsDialer>,
    ping_timeout_min: Duration,
    links: Arc<Mutex<Links>>,
    proxy_links: LinkPool,
}

struct Links {
    regular: Link,
    /// For large messages and long calls. It connects when the first one is sent.
    bulk: Link,
}

impl Links {
    fn new(endpoint: &Endpoint, dialer: Option<&TlsDialer>, ping_timeout_min: Duration) -> Links {
        Links { regular: Link::new(endpoint, dialer, ping_timeout_min), bulk: Link::new(endpoint, dialer, PING_TIMEOUT_MAX) }
    }
}

impl Node {
    fn new(address: &str, endpoint: Endpoint, dialer: Option<TlsDialer>, ping_timeout_min: Duration) -> Node {
        let links = Arc::new(Mutex::new(Links::new(&endpoint, dialer.as_ref(), ping_timeout_min)));
        Node { address: address.to_owned(), endpoint, dialer, ping_timeout_min, links, proxy_links: LinkPool::default() }
    }

    fn link(&self, is_bulk: bool) -> Link {
        let links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        if is_bulk { links.bulk.clone() } else { links.regular.clone() }
    }

    /// Replaces the connections. Behind a load balancer, the next call can then reach another node.
    fn reconnect(&self) {
        *self.links.lock().unwrap_or_else(PoisonError::into_inner) =
            Links::new(&self.endpoint, self.dialer.as_ref(), self.ping_timeout_min);
    }
}

impl Client {
    /// A client for the nodes of `config`. Connections are made when they are first used, and again when they break.
    ///
    /// # Errors
    /// If the configuration is invalid. Unreachable nodes are reported by the first call.
    #[allow(clippy::unused_async, reason = "connections live on the runtime that this is awaited in")]
    pub async fn connect(config: ClientConfig) -> Result<Client, ConfigError> {
        Client::build(&config, PING_TIMEOUT_MIN)
    }

    pub(crate) fn build(config: &ClientConfig, ping_timeout_min: Duration) -> Result<Client, ConfigError> {
        let endpoints = config.endpoints()?;
        let nodes = config.endpoints.iter().zip(endpoints);
        let nodes = nodes.map(|(address, (endpoint, dialer))| Node::new(address, endpoint, dialer, ping_timeout_min));
        Ok(Client {
            nodes: nodes.collect(),
            choice: Arc::new(NodeChoice::new(config.endpoints.len())),
            credentials: Credentials::build(config.token.as_ref(), KnownTimelines::default())?,
            timeout: config.timeout,
            attempt_timeout: Duration::ZERO,
            rate_limit_timeout: Duration::ZERO,
            request_id: None,
            target: None,
            on_warning: None,
            edit_observer: None,
        })
    }

    /// Returns a clone that uses another token.
    ///
    /// # Errors
    /// If the token is not a valid header value.
    pub fn with_token(&self, token: &Token) -> Result<Client, ConfigError> {
        let bearer = Credentials::build(Some(token), KnownTimelines::default())?.bearer;
        Ok(Client { credentials: Credentials { bearer, ..self.credentials.clone() }, ..self.clone() })
    }

    /// The same client with another time limit for each call.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Client {
        Client { timeout, ..self.clone() }
    }

    /// The same client for calls that take long by nature, such as saving a snapshot. A node that has accepted a call gets `timeout` to
    /// answer it. No attempt begins after the usual time limit, so a call to a cluster that is down fails as soon as any other.
    #[must_use]
    pub fn with_attempt_timeout(&self, timeout: Duration) -> Client {
        Client { attempt_timeout: timeout, ..self.clone() }
    }

    /// The same client, which retries a call for up to `timeout` while it exceeds a request rate limit. That time does not count toward the
    /// call's own time limit. Limits on failed logins and protective measures are never retried.
    #[must_use]
    pub fn with_rate_limit_timeout(&self, timeout: Duration) -> Client {
        Client { rate_limit_timeout: timeout, ..self.clone() }
    }

    /// Returns a clone that sends `id` with every call, to retry a write with an unknown outcome.
    #[must_use]
    pub fn with_request_id(&self, id: Uuid) -> Client {
        Client { request_id: Some(id), ..self.clone() }
    }

    /// The same client, which calls `handler` with each warning that a response has no field for, such as that a policy names an
    /// environment that does not exist.
    #[must_use]
    pub fn with_warning_handler(&self, handler: impl Fn(&str) + Send + Sync + 'static) -> Client {
        Client { on_warning: Some(Arc::new(handler)), ..self.clone() }
    }

    /// The same client, which remembers timelines in `timelines` instead of its own memory: to share them with other clients, or to keep
    /// them across restarts.
    #[must_use]
    pub fn with_timelines(&self, timelines: KnownTimelines) -> Client {
        Client { credentials: Credentials { timelines, ..self.credentials.clone() }, ..self.clone() }
    }

    /// Returns a clone that has member `id` handle every call: any other node forwards them. A call fails with
    /// [`Code::FailedPrecondition`] if its response does not name the member, as behind a proxy that removes headers.
    #[must_use]
    pub fn for_node(&self, id: u64) -> Client {
        Client { target: Some(id), ..self.clone() }
    }

    /// One client for each address. A load balancer's address leads to several nodes: see [`for_node`](Client::for_node).
    #[must_use]
    pub fn each_node(&self) -> Vec<(String, Client)> {
        let single = |node: &Node| {
            let client = Client { nodes: Arc::new([node.clone()]), choice: Arc::new(NodeChoice::new(1)), ..self.clone() };
            (node.address.clone(), client)
        };
        self.nodes.iter().map(single).collect()
    }

    /// The connection that the next call would use, for the generated clients of [`crate::v1`]. It carries the token and a
    /// request id, and neither retries nor limits time.
    #[must_use]
    pub fn service(&self) -> Service {
        self.with_credentials(self.nodes[self.choice.preferred()].link(false).channel)
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    fn with_credentials<S>(&self, inner: S) -> InterceptedService<S, Credentials> {
        InterceptedService::new(inner, Credentials { target: self.target, ..self.credentials.clone() })
    }

    /// Makes a unary call, retrying until it succeeds, fails permanently or times out.
    pub(crate) async fn call<Q, A, F, S>(&self, message: Q, send: F) -> Result<A, ClientError>
    where
        Q: Clone + prost::Message,
        A: Send + 'static,
        F: Fn(GrpcService, Request<Q>) -> S + Send,
        S: Future<Output = Result<Response<A>, Status>> + Send + 'static,
    {
        let bytes = message.encoded_len();
        // One late ping must not abort a long call and repeat it on another node.
        let is_bulk = bytes >= BULK_BYTES || !self.attempt_timeout.is_zero();
        let mut call = TypedCall { message: || message.clone(), send, response: None };
        self.send(TimeoutScope::WholeCall, is_bulk, bytes, &mut call).await?;
        Ok(call.into_response())
    }

    /// Opens a response stream. The timeout applies only to opening it.
    pub(crate) async fn open<Q, A, F, S>(&self, message: impl Fn() -> Q + Send, send: F) -> Result<OpenStream<A>, ClientError>
    where
        A: Send + 'static,
        F: Fn(GrpcService, Request<Q>) -> S + Send,
        S: Future<Output = Result<Response<A>, Status>> + Send + 'static,
    {
        let mut call = TypedCall { message, send, response: None };
        let timelines = self.credentials.timelines.clone();
        let generation = timelines.generation();
        let Responder { request_id, address, timeline: own } = self.send(TimeoutScope::StreamOpen, false, 0, &mut call).await?;
        Ok(OpenStream {
            response: call.into_response(),
            request_id,
            address,
            timeline: StreamTimeline { known: timelines, generation, own },
        })
    }

    /// Tries the nodes in turn.
    async fn send(
        &self,
        scope: TimeoutScope,
        is_bulk: bool,
        bytes: usize,
        call: &mut dyn Call,
    ) -> Result<Responder, ClientError> {
        let request_id = self.request_id.unwrap_or_else(Uuid::now_v7);
        let began = Instant::now();
        let mut deadline = began + self.timeout;
        let mut last_failure: Option<Failure> = None;
        let choice = self.choice.begin();
        for attempt in 0_u32.. {
            let index = (choice.first + attempt as usize) % self.nodes.len();
            let node = &self.nodes[index];
            let attempt_deadline = deadline.max(Instant::now() + self.attempt_timeout);
            let request = request(request_id, scope, attempt_deadline);
            let Link { channel, state, speed } = node.link(is_bulk);
            let service = self.with_credentials(GatewayFilter(channel));
            let upload = speed.begin_upload(bytes);
            // Wait for the last node even if it connects slowly, since no other is left to try.
            let has_others = attempt as usize + 1 < self.nodes.len();
            let status = tokio::select! {
                biased;
                result = tokio::time::timeout_at(attempt_deadline, call.send(service, request)) => match result {
                    Ok(Ok(headers)) if self.target.is_some() && !headers.contains_key(proto::NODE_METADATA) => {
                        Status::failed_precondition("another node may have handled the request: check that proxies pass on the header holdfast-node")
                    }
                    Ok(Ok(headers)) => {
                        upload.record_response();
                        choice.record_success(index, Hint::parse(&headers, index, self.nodes.iter().map(|node| node.address.as_str())));
                        if let Some(handler) = &self.on_warning {
                            proto::warnings_in(&headers).iter().for_each(|warning| handler(warning));
                        }
                        let timeline = self.credentials.timelines.observe(&headers);
                        return Ok(Responder { request_id, address: node.address.clone(), timeline });
                    }
                    Ok(Err(status)) if !retry::is_timeout(&status) => status,
                    Ok(Err(_)) | Err(_) => {
                        Status::deadline_exceeded(format!("no answer within {:?}", self.timeout.max(self.attempt_timeout)))
                    }
                },
                () = state.overdue(), if has_others && !state.is_connected() => state.overdue_status(),
            };
            drop(upload);
            self.credentials.timelines.observe(status.metadata());
            if let Some(wait) = retry::rate_limit_wait(&status, attempt + 1)
                && began.elapsed() + wait < self.rate_limit_timeout
            {
                tokio::time::sleep(wait).await;
                deadline = Instant::now() + self.timeout;
                continue;
            }
            if retry::is_retryable(&status) || status.code() == Code::DeadlineExceeded {
                choice.record_failure(index);
            }
            let mut error = ClientError::from_status(&status, request_id, &node.address, attempt + 1);
            // An unknown outcome of an earlier attempt is resolved only by a final refusal.
            let is_final = status.metadata().get(proto::FINAL_METADATA).is_some_and(|id| *id == request_id.to_string());
            error.outcome_unknown |= !is_final && last_failure.as_ref().is_some_and(|earlier| earlier.error.outcome_unknown);
            let failure = Failure::new(&status, error).merge(last_failure);
            let resume = Instant::now() + retry::delay(attempt + 1);
            if !retry::is_retryable(&status) || resume >= deadline {
                return Err(failure.error);
            }
            if retry::is_redirect(&status) {
                node.reconnect();
            }
            last_failure = Some(failure);
            tokio::time::sleep_until(resume).await;
        }
        unreachable!("attempts end by an answer, a refusal or the deadline")
    }
}

/// The node that has answered a request.
struct Responder {
    request_id: Uuid,
    address: String,
    timeline: Option<Timeline>,
}

/// The kind of a failed attempt, from least to most informative.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FailureKind {
    /// The attempt timed out.
    Timeout,
    /// One node is unreachable. Another may have returned a more useful error.
    Unreachable,
    /// The node or the client rejected the other's certificate.
    Certificate,
    /// A node returned an error.
    Refused,
}

struct Failure {
    error: ClientError,
    kind: FailureKind,
}

impl Failure {
    fn new(status: &Status, error: ClientError) -> Failure {
        let kind = match status.code() {
            Code::DeadlineExceeded => FailureKind::Timeout,
            _ => match std::error::Error::source(status) {
                None => FailureKind::Refused,
                Some(cause) if error_text::is_certificate_error(cause) => FailureKind::Certificate,
                Some(_) => FailureKind::Unreachable,
            },
        };
        Failure { error, kind }
    }

    /// Keeps this failure, unless the earlier one is more informative.
    fn merge(self, earlier: Option<Failure>) -> Failure {
        match earlier {
            Some(earlier) if earlier.kind > self.kind => {
                let attempts = self.error.attempts;
                let outcome_unknown = self.error.outcome_unknown;
                Failure { error: ClientError { attempts, outcome_unknown, ..earlier.error }, kind: earlier.kind }
            }
            _ => self,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TimeoutScope {
    WholeCall,
    StreamOpen,
}

/// An open response stream, and the node that serves it.
pub(crate) struct OpenStream<A> {
    pub(crate) response: A,
    pub(crate) request_id: Uuid,
    pub(crate) address: String,
    pub(crate) timeline: StreamTimeline,
}

fn request(request_id: Uuid, scope: TimeoutScope, deadline: Instant) -> Request<()> {
    let mut request = Request::new(());
    request.metadata_mut().insert(REQUEST_ID, ascii(&request_id.to_string()));
    if scope == TimeoutScope::WholeCall {
        request.set_timeout(deadline.saturating_duration_since(Instant::now()));
    }
    request
}

fn ascii(text: &str) -> MetadataValue<Ascii> {
    text.parse().expect("ids and kinds are ASCII")
}

/// Puts the token, the known timelines, and a request id where there is none yet, into each call.
#[derive(Clone)]
pub struct Credentials {
    bearer: Option<MetadataValue<Ascii>>,
    timelines: KnownTimelines,
    target: Option<u64>,
    accepted_risks: Arc<Vec<v1::RiskKind>>,
}

impl Credentials {
    fn build(token: Option<&Token>, timelines: KnownTimelines) -> Result<Credentials, ConfigError> {
        let bearer = token.map(|token| {
            let text = zeroize::Zeroizing::new(format!("Bearer {}", token.expose()));
            let mut value: MetadataValue<Ascii> = text.parse().map_err(|_| ConfigError::Token)?;
            value.set_sensitive(true);
            Ok(value)
        });
        Ok(Credentials { bearer: bearer.transpose()?, timelines, target: None, accepted_risks: Arc::default() })
    }
}

impl Interceptor for Credentials {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(bearer) = &self.bearer {
            request.metadata_mut().insert(AUTHORIZATION, bearer.clone());
        }
        if request.metadata().get(REQUEST_ID).is_none() {
            request.metadata_mut().insert(REQUEST_ID, ascii(&Uuid::now_v7().to_string()));
        }
        if let Some(id) = self.target {
            request.metadata_mut().insert(proto::NODE_METADATA, id.into());
        }
        if !self.accepted_risks.is_empty() {
            let kinds = Vec::from_iter(self.accepted_risks.iter().map(|kind| kind.as_str())).join(",");
            request.metadata_mut().insert(v1::ACCEPT_RISKS_METADATA, ascii(&kinds));
        }
        self.timelines.add_to(request.metadata_mut());
        Ok(request)
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Credentials(redacted)")
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<_> = self.nodes.iter().map(|node| &node.address).collect();
        formatter.debug_struct("Client").field("nodes", &addresses).field("timeout", &self.timeout).finish_non_exhaustive()
    }
}
