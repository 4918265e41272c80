//! Middleware that looks up a request's token before its body is read, and limits unauthenticated requests.

use super::chunks::split_response;
use super::not_sent::mark_refusal;
use super::request_body::{BodyKind, BodyReader, ReadOutcome, error_body};
use super::response_body::{GuardedBody, evicted_error};
use super::{ClientState, ConnectionInfo};
use crate::request::grpc::PROXY_CALL_PATH;
use crate::request::{ServiceContext, TokenStatus};
use futures::FutureExt;
use futures::future::{BoxFuture, Either, Map};
use node_core::status::{Refused, problem};
use node_core::unauthenticated::poll_limit::PollLimiter;
use node_core::unauthenticated::rate_limit::NetworkLimiter;
use node_core::unauthenticated::slots::{SlotGuard, SlotPool};
use node_core::unauthenticated::{CALLS_MAX, RESPONSES, STREAMS_MAX, TOKENLESS_CALLS_MAX, slot_pool};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::{AUTHORIZATION, CONNECTION, CONTENT_TYPE};
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response, Uri, Version};
use zeroize::Zeroizing;

/// Path prefixes of the calls that authenticate their connection when they succeed.
const LOGIN_PATHS: [&str; 5] = [
    "/holdfast.v1.Login/",
    "/holdfast.v1.Wrapping/",
    "/holdfast.v1.Invitations/",
    "/holdfast.v1.Ssh/UsePassword",
    "/holdfast.v1.Pipelines/Begin",
];

/// The token header of Vault clients.
const VAULT_TOKEN: &str = "x-vault-token";

/// The server acts on this header before any service sees the request.
const GRPC_TIMEOUT: &str = "grpc-timeout";

/// gRPC calls that are answered before their stream of requests ends.
const STREAMS: [&str; 3] = ["/grpc.reflection.", "/holdfast.v1.Secrets/GetStream", PROXY_CALL_PATH];

/// Calls that use more memory than others: streams and API descriptions.
const EXPENSIVE_PATHS: [&str; 4] = [STREAMS[0], STREAMS[1], STREAMS[2], "/api/openapi.json"];

/// The protocol of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Grpc,
    /// Everything else.
    Http(Version),
}

impl Protocol {
    pub fn detect<B>(request: &Request<B>) -> Protocol {
        let kind = request.headers().get(CONTENT_TYPE);
        let is_grpc = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
        match request.version() {
            // gRPC needs trailers, which older HTTP versions do not carry.
            Version::HTTP_2 if is_grpc => Protocol::Grpc,
            version => Protocol::Http(version),
        }
    }

    /// Whether this request authenticates its connection on success. Plain HTTP does so through the internal calls that it makes.
    fn authenticates(self, path: &str) -> bool {
        self == Protocol::Grpc && is_login_path(path)
    }

    /// Returns the kind of body that a request to `uri` has.
    fn body_kind(self, uri: &Uri) -> BodyKind {
        match self {
            Protocol::Grpc if STREAMS.iter().any(|prefix| uri.path().starts_with(prefix)) => BodyKind::Stream,
            Protocol::Grpc => BodyKind::Unary,
            Protocol::Http(_) => BodyKind::Document { parameters: uri.query().map_or(0, |query| query.split('&').count()) },
        }
    }

    /// Builds the error response for `status` in this protocol.
    pub(super) fn error_response(self, status: &Status) -> Response<Body> {
        if self == Protocol::Grpc { status.clone().into_http() } else { problem(status) }
    }
}

/// Whether a successful call to this path authenticates its connection.
pub fn is_login_path(path: &str) -> bool {
    LOGIN_PATHS.iter().any(|service| path.starts_with(service))
}

/// State shared by all requests on one port.
struct AdmissionState {
    /// Where tokens are looked up; `None` on a node that is not unsealed.
    services: Option<Arc<ServiceContext>>,
    calls: Arc<SlotPool>,
    /// Slots for calls to `EXPENSIVE_PATHS`.
    streams: Arc<SlotPool>,
    responses: Mutex<NetworkLimiter>,
    /// Limits how many unauthenticated calls are polled at the same time.
    pollers: PollLimiter,
}

/// Wraps a service with the token lookup and the limits for unauthenticated requests.
#[derive(Clone)]
pub struct Admission<S> {
    inner: S,
    shared: Arc<AdmissionState>,
}

impl<S> Admission<S> {
    pub fn new(inner: S, services: Option<Arc<ServiceContext>>) -> Admission<S> {
        let responses = Mutex::new(NetworkLimiter::new(RESPONSES, Instant::now()));
        // A sealed node has no authenticated traffic to prioritize.
        let pollers = PollLimiter::new(if services.is_some() { 1 } else { CALLS_MAX });
        let calls = slot_pool(CALLS_MAX);
        let streams = slot_pool(STREAMS_MAX);
        Admission { inner, shared: Arc::new(AdmissionState { services, calls, streams, responses, pollers }) }
    }
}

type ServiceResult = Result<Response<Body>, Infallible>;
type AdmissionFuture<F> = Either<Map<F, fn(ServiceResult) -> ServiceResult>, BoxFuture<'static, ServiceResult>>;

impl<S> Service<Request<Body>> for Admission<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = AdmissionFuture<S::Future>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if request.uri().path() == PROXY_CALL_PATH {
            return Either::Right(Box::pin(self.admit(request).map(|result| result.map(mark_refusal))));
        }
        self.admit(request)
    }
}

impl<S> Admission<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    fn admit(&mut self, mut request: Request<Body>) -> AdmissionFuture<S::Future> {
        let protocol = Protocol::detect(&request);
        let finish: fn(ServiceResult) -> ServiceResult = match protocol {
            Protocol::Grpc => |result| result.map(split_response),
            Protocol::Http(_) => |result| result,
        };
        let Some(ConnectionInfo { tls, client, forwarder }) = request.extensions_mut().remove() else {
            return Either::Left(self.inner.call(request).map(finish));
        };
        let address = tls.get_ref().remote_addr().map(|address| address.ip().to_canonical());
        // What `Request::remote_addr` and `Request::peer_certs` look for. A forwarding member's certificate is not the caller's.
        if let Some(forwarder) = forwarder {
            request.extensions_mut().insert(tls.get_ref().clone());
            request.extensions_mut().insert(forwarder);
        } else {
            request.extensions_mut().insert(tls);
        }
        if protocol != Protocol::Grpc {
            // The internal calls that this request makes may authenticate the connection.
            request.extensions_mut().insert(client.clone());
            normalize_auth_header(request.headers_mut());
            if request.headers().contains_key(GRPC_TIMEOUT) {
                // On timeout the server would send a gRPC-style response, with HTTP status 200.
                let refusal = Status::invalid_argument("the header grpc-timeout is valid only for gRPC: remove it");
                request = request.map(|_| error_body(refusal));
            }
        }
        let auth =
            self.shared.services.as_ref().map(|services| services.lookup_token(request.headers(), address)).unwrap_or_default();
        if auth.is_valid {
            request.extensions_mut().insert(auth);
            client.mark_authenticated();
            return Either::Left(self.inner.call(request).map(finish));
        }
        let path = request.uri().path();
        let is_expensive = EXPENSIVE_PATHS.iter().any(|prefix| path.starts_with(prefix));
        let pool = if is_expensive { self.shared.streams.clone() } else { self.shared.calls.clone() };
        let guard = pool.acquire(client.network());
        let is_login = protocol.authenticates(path);
        let call = Call { protocol, is_login, client, auth, address, pool, guard };
        // Takes the instance that `poll_ready` was called on.
        let spare = self.inner.clone();
        let inner = std::mem::replace(&mut self.inner, spare);
        Either::Right(Box::pin(serve_unauthenticated(self.shared.clone(), inner, call, request)))
    }
}

impl AdmissionState {
    /// Counts an unauthenticated call. Returns whether the connection has exceeded its limit.
    fn exceeds_limit(&self, client: &ClientState) -> bool {
        client.count_tokenless_call() >= TOKENLESS_CALLS_MAX && !self.try_charge(client)
    }

    /// Charges one response to the rate limit. Returns whether that was allowed.
    fn try_charge(&self, client: &ClientState) -> bool {
        self.responses.lock().take(client.network(), 1.0, Instant::now()).is_ok()
    }
}

/// Counts a call that the client cancels before its response, because it has cost just as much.
struct CancelGuard(Option<(Arc<AdmissionState>, Arc<ClientState>)>);

impl CancelGuard {
    /// Called once the call has a response, or turns out to be authenticated.
    fn disarm(mut self) {
        self.0 = None;
    }
}

impl Drop for CancelGuard {
    fn drop(&mut self) {
        if let Some((_, client)) = self.0.take().filter(|(shared, client)| shared.exceeds_limit(client)) {
            client.close_with_penalty();
        }
    }
}

/// An unauthenticated call.
struct Call {
    protocol: Protocol,
    is_login: bool,
    client: Arc<ClientState>,
    auth: TokenStatus,
    address: Option<IpAddr>,
    pool: Arc<SlotPool>,
    guard: SlotGuard,
}

/// Rewrites `X-Vault-Token`, or a bearer scheme in any case, to the `Authorization: Bearer` header that gRPC uses.
fn normalize_auth_header(headers: &mut HeaderMap) {
    let bearer = |value: &HeaderValue| {
        let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().to_owned())
    };
    let vault_token = headers.get(VAULT_TOKEN).and_then(|value| value.to_str().ok()).map(str::to_owned);
    let presented = vault_token.or_else(|| headers.get(AUTHORIZATION).and_then(bearer)).map(Zeroizing::new);
    if let Some(mut value) = presented.and_then(|token| HeaderValue::try_from(format!("Bearer {}", *token)).ok()) {
        value.set_sensitive(true);
        headers.insert(AUTHORIZATION, value);
    }
}

/// Serves an unauthenticated call, unless it is evicted first.
async fn serve_unauthenticated<S>(
    shared: Arc<AdmissionState>,
    mut inner: S,
    call: Call,
    request: Request<Body>,
) -> Result<Response<Body>, Infallible>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    // Incomplete messages are answered late, so on a connection with many calls in flight they are charged on arrival.
    let is_counted = call.client.has_many_calls();
    if is_counted && !shared.try_charge(&call.client) {
        call.client.close_with_penalty();
    }
    if call.client.is_closed() {
        // The connection was closed for making too many calls, so no response would reach the client.
        return Ok(call.protocol.error_response(&evicted_error()));
    }
    let in_flight = call.client.begin();
    let cancel_guard = CancelGuard(Some((shared.clone(), call.client.clone())));
    let received = tokio::select! {
        received = shared.pollers.run(receive(shared.services.as_deref(), &call, request)) => Some(received),
        () = call.guard.closed() => None,
    };
    let result = match received {
        Some((request, auth)) if auth.is_valid => {
            cancel_guard.disarm();
            call.client.mark_authenticated();
            drop((call, in_flight));
            return inner.call(request).await;
        }
        Some((request, _)) => tokio::select! {
            response = shared.pollers.run(inner.call(request)) => Some(response?),
            () = call.guard.closed() => None,
        },
        None => None,
    };
    let mut response = result.unwrap_or_else(|| call.protocol.error_response(&evicted_error()));
    cancel_guard.disarm();
    let Call { protocol, is_login, client, pool, guard, .. } = call;
    if is_login && is_success(&response) {
        client.mark_authenticated();
    } else if !is_counted && shared.exceeds_limit(&client) {
        match protocol {
            // Closing the connection now would lose this response.
            Protocol::Http(version) if version < Version::HTTP_2 => {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            _ => client.close_with_penalty(),
        }
    }
    Ok(response.map(|body| GuardedBody { body, guards: (guard, in_flight), client, pool }.into_body()))
}

/// Reads an unauthenticated request's body within the limits and rechecks its token, before anything is decoded. Returns the
/// request and the updated token status.
async fn receive(services: Option<&ServiceContext>, call: &Call, request: Request<Body>) -> (Request<Body>, TokenStatus) {
    let kind = call.protocol.body_kind(request.uri());
    let (mut parts, body) = request.into_parts();
    let mut reader = BodyReader::new(body, kind);
    let outcome = if kind == BodyKind::Stream { ReadOutcome::Complete } else { reader.read().await };
    if matches!(outcome, ReadOutcome::Complete) {
        call.guard.slot().stay_busy();
    }
    let needs_token = kind == BodyKind::Stream || matches!(outcome, ReadOutcome::TooLarge);
    let resolved = match services {
        Some(services) => services.recheck_token(call.auth, call.address, needs_token).await,
        // A client that receives "no valid token" gives up, although another node would accept its token.
        None if matches!(outcome, ReadOutcome::TooLarge) && parts.headers.contains_key(AUTHORIZATION) => {
            Err(Refused::unavailable("this node is sealed or not ready, so it cannot verify the token: use another node"))
        }
        None => Ok(call.auth),
    };
    let (auth, refusal) = match resolved {
        Ok(auth) if auth.is_valid => (auth, None),
        Ok(auth) => (auth, outcome.into_error()),
        Err(refused) => (call.auth, Some(refused.into())),
    };
    parts.extensions.insert(auth);
    let body = match refusal {
        Some(refusal) => error_body(refusal),
        None if kind == BodyKind::Stream && !auth.is_valid => reader.into_messages(),
        None => reader.into_body(),
    };
    (Request::from_parts(parts, body), auth)
}

/// Whether a gRPC call succeeded. A failed call has its status in the headers.
pub fn is_success(response: &Response<Body>) -> bool {
    response.status().is_success()
        && Status::from_header_map(response.headers()).is_none_or(|status| status.code() == tonic::Code::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, Ordering};

    fn token_of(headers: &[(&'static str, &str)]) -> Option<String> {
        let mut map: HeaderMap = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        normalize_auth_header(&mut map);
        map.get(AUTHORIZATION).map(|value| value.to_str().unwrap().to_owned())
    }

    #[test]
    fn a_token_is_found_where_clients_of_http_show_it() {
        assert_eq!(token_of(&[("authorization", "bearer hf_a")]).as_deref(), Some("Bearer hf_a"));
        assert_eq!(token_of(&[("x-vault-token", "hf_b"), ("authorization", "Bearer hf_a")]).as_deref(), Some("Bearer hf_b"));
        assert_eq!(token_of(&[("authorization", "Basic YQ==")]).as_deref(), Some("Basic YQ=="));
        assert_eq!(token_of(&[]), None);
    }

    #[tokio::test]
    async fn calls_that_are_given_up_count_as_those_that_are_answered() {
        let received = Admission::new((), None);
        let visitor = ClientState::for_test();
        let give_up = || drop(CancelGuard(Some((received.shared.clone(), visitor.clone()))));
        (0..TOKENLESS_CALLS_MAX).for_each(|_| give_up());
        assert!(!visitor.was_closed().await);
        (0..10_000).for_each(|_| give_up());
        assert!(visitor.was_closed().await);
    }

    /// Whether a call on this connection gets as far as the services.
    async fn is_served(state: &Arc<AdmissionState>, visitor: &Arc<ClientState>) -> bool {
        let served = Arc::new(AtomicBool::new(false));
        let serving = served.clone();
        let services = tower::service_fn(move |_: Request<Body>| {
            serving.store(true, Ordering::Relaxed);
            std::future::ready(Ok::<_, Infallible>(Response::new(Body::empty())))
        });
        let places = slot_pool(1);
        let place = places.acquire(None);
        let visitor = visitor.clone();
        let shown = TokenStatus::default();
        let call = Call {
            protocol: Protocol::Grpc,
            is_login: false,
            client: visitor,
            auth: shown,
            address: None,
            pool: places,
            guard: place,
        };
        serve_unauthenticated(state.clone(), services, call, Request::new(Body::empty())).await.unwrap();
        served.load(Ordering::Relaxed)
    }

    #[tokio::test]
    async fn calls_on_a_connection_that_was_closed_are_not_worked_on() {
        let state = Admission::new((), None).shared;
        let visitor = ClientState::for_test();
        assert!(is_served(&state, &visitor).await);
        visitor.close();
        assert!(!is_served(&state, &visitor).await);
    }

    #[tokio::test(start_paused = true)]
    async fn many_calls_at_once_close_a_connection_once_its_network_has_no_answers_left() {
        let state = Admission::new((), None).shared;
        let visitor = ClientState::for_test();
        let _halves: Vec<_> = (0..=TOKENLESS_CALLS_MAX).map(|_| visitor.begin()).collect();
        assert!(is_served(&state, &visitor).await);
        while state.try_charge(&visitor) {}
        assert!(!is_served(&state, &visitor).await && visitor.was_closed().await);
    }

    #[test]
    fn no_plain_http_path_marks_a_client_as_authenticated() {
        let path = "/holdfast.v1.Login/Password";
        assert!(Protocol::Grpc.authenticates(path) && !Protocol::Http(Version::HTTP_2).authenticates(path));
        let not_found = Response::builder().status(404).body(Body::empty()).unwrap();
        assert!(!is_success(&not_found));
    }

    #[test]
    fn only_calls_of_grpc_over_http_2_are_calls_of_grpc() {
        let of = |version, kind: &str| {
            Protocol::detect(&Request::post("/").version(version).header(CONTENT_TYPE, kind).body(()).unwrap())
        };
        assert_eq!(of(Version::HTTP_2, "application/grpc+proto"), Protocol::Grpc);
        assert_eq!(of(Version::HTTP_2, "application/json"), Protocol::Http(Version::HTTP_2));
        assert_eq!(of(Version::HTTP_11, "application/grpc"), Protocol::Http(Version::HTTP_11));
    }
}
