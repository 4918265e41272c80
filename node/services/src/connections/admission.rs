//! In front of the services: looks up who calls before the body of a call is read, and bounds the calls of strangers.

use super::chunks::in_pieces;
use super::request_body::{Arriving, Come, Kind, refused};
use super::response_body::{Answering, displaced};
use super::{Introduction, Visitor};
use crate::request::{ServiceContext, Shown};
use futures::FutureExt;
use futures::future::{BoxFuture, Either, Map};
use node_core::status::{Refused, problem};
use node_core::unauthenticated::poll_limit::Turns;
use node_core::unauthenticated::rate_limit::Shares;
use node_core::unauthenticated::slots::{Place, Places};
use node_core::unauthenticated::{ANSWERS, CALLS_MAX, STREAMS_MAX, UNKNOWN_MAX, slots};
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

/// Services that strangers log in by: a connection is no stranger's any more once one of them has given what was asked for.
const INTRODUCING: [&str; 5] = [
    "/holdfast.v1.Login/",
    "/holdfast.v1.Wrapping/",
    "/holdfast.v1.Invitations/",
    "/holdfast.v1.Ssh/UsePassword",
    "/holdfast.v1.Pipelines/Begin",
];

/// Where clients of Vault show their token.
const VAULT_TOKEN: &str = "x-vault-token";

/// The server looks for it before anybody else does.
const GRPC_TIMEOUT: &str = "grpc-timeout";

/// Calls of gRPC whose messages are answered one by one.
const STREAMS: [&str; 2] = ["/grpc.reflection.", "/holdfast.v1.Secrets/GetStream"];

/// What takes more memory than other calls: streams, and descriptions of the services.
const TAKING_MUCH: [&str; 3] = [STREAMS[0], STREAMS[1], "/api/openapi.json"];

/// What a request speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Grpc,
    /// Everything else.
    Http(Version),
}

impl Protocol {
    pub fn of<B>(request: &Request<B>) -> Protocol {
        let kind = request.headers().get(CONTENT_TYPE);
        let is_grpc = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"));
        match request.version() {
            // Its answers end with trailers, which older versions do not carry.
            Version::HTTP_2 if is_grpc => Protocol::Grpc,
            version => Protocol::Http(version),
        }
    }

    /// Whether this request itself makes its caller known, where it succeeds. Plain HTTP does so by the calls that it leads to.
    fn introduces(self, path: &str) -> bool {
        self == Protocol::Grpc && introduces(path)
    }

    /// What the body of a request to this address is.
    fn kind(self, uri: &Uri) -> Kind {
        match self {
            Protocol::Grpc if STREAMS.iter().any(|start| uri.path().starts_with(start)) => Kind::Messages,
            Protocol::Grpc => Kind::Message,
            Protocol::Http(_) => Kind::Document { parameters: uri.query().map_or(0, |query| query.split('&').count()) },
        }
    }

    /// An answer that says what `status` does.
    pub(super) fn refusal(self, status: &Status) -> Response<Body> {
        if self == Protocol::Grpc { status.clone().into_http() } else { problem(status) }
    }
}

/// Whether a call of this path makes its caller known, where it succeeds.
pub fn introduces(path: &str) -> bool {
    INTRODUCING.iter().any(|service| path.starts_with(service))
}

/// What the calls at one port have in common.
struct Desk {
    /// Where tokens are looked up; `None` on a node that is not unsealed.
    door: Option<Arc<ServiceContext>>,
    calls: Arc<Places>,
    /// For those that take much.
    streams: Arc<Places>,
    answers: Mutex<Shares>,
    /// Limits how many calls of strangers are worked on at the same time.
    turns: Turns,
}

/// Services behind the desk.
#[derive(Clone)]
pub struct Received<S> {
    services: S,
    desk: Arc<Desk>,
}

impl<S> Received<S> {
    pub fn new(services: S, door: Option<Arc<ServiceContext>>) -> Received<S> {
        let answers = Mutex::new(Shares::new(ANSWERS, Instant::now()));
        // Where nobody shows a token, there is nobody to make way for.
        let turns = Turns::new(if door.is_some() { 1 } else { CALLS_MAX });
        let (calls, streams) = (places(CALLS_MAX), places(STREAMS_MAX));
        Received { services, desk: Arc::new(Desk { door, calls, streams, answers, turns }) }
    }
}

type Answered = Result<Response<Body>, Infallible>;

impl<S> Service<Request<Body>> for Received<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<Map<S::Future, fn(Answered) -> Answered>, BoxFuture<'static, Answered>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.services.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let protocol = Protocol::of(&request);
        let finish: fn(Answered) -> Answered = match protocol {
            Protocol::Grpc => |answered| answered.map(in_pieces),
            Protocol::Http(_) => |answered| answered,
        };
        let Some(Introduction { tls, visitor, forwarder }) = request.extensions_mut().remove() else {
            return Either::Left(self.services.call(request).map(finish));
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
            // Calls of the node's own services, which this request leads to, may make its caller known.
            request.extensions_mut().insert(visitor.clone());
            show_token_as_grpc_does(request.headers_mut());
            if request.headers().contains_key(GRPC_TIMEOUT) {
                // The server would answer by itself once that has passed, as gRPC does: with 200.
                let refusal = Status::invalid_argument("the header grpc-timeout is valid only for gRPC: remove it");
                request = request.map(|_| refused(refusal));
            }
        }
        let shown = self.desk.door.as_ref().map(|door| door.recognize(request.headers(), address)).unwrap_or_default();
        if shown.is_known {
            request.extensions_mut().insert(shown);
            visitor.is_known_now();
            return Either::Left(self.services.call(request).map(finish));
        }
        let path = request.uri().path();
        let takes_much = TAKING_MUCH.iter().any(|start| path.starts_with(start));
        let places = if takes_much { self.desk.streams.clone() } else { self.desk.calls.clone() };
        let (place, introduces) = (places.enter(visitor.network()), protocol.introduces(path));
        let call = Call { protocol, introduces, visitor, shown, address, places, place };
        // The one that is ready.
        let others = self.services.clone();
        let services = std::mem::replace(&mut self.services, others);
        Either::Right(Box::pin(answer(self.desk.clone(), services, call, request)))
    }
}

impl Desk {
    /// Counts one more call by a stranger; whether that is too much for one connection.
    fn is_asked_too_much(&self, visitor: &Visitor) -> bool {
        visitor.is_unknown_still() >= UNKNOWN_MAX && !self.takes_answer(visitor)
    }

    /// Takes one from the measure of answers; whether there was one.
    fn takes_answer(&self, visitor: &Visitor) -> bool {
        self.answers.lock().take(visitor.network(), 1.0, Instant::now()).is_ok()
    }
}

/// A call that its caller may give up before it is answered. It has cost as much, and so it counts, too.
struct GivenUp(Option<(Arc<Desk>, Arc<Visitor>)>);

impl GivenUp {
    /// It is answered, or its caller is no stranger.
    fn forget(mut self) {
        self.0 = None;
    }
}

impl Drop for GivenUp {
    fn drop(&mut self) {
        if let Some((_, visitor)) = self.0.take().filter(|(desk, visitor)| desk.is_asked_too_much(visitor)) {
            visitor.send_away_for_its_calls();
        }
    }
}

/// A call by a stranger.
struct Call {
    protocol: Protocol,
    introduces: bool,
    visitor: Arc<Visitor>,
    shown: Shown,
    address: Option<IpAddr>,
    places: Arc<Places>,
    place: Place,
}

/// Plain HTTP has other ways to show a token: that of Vault's clients, and a scheme in small letters.
fn show_token_as_grpc_does(headers: &mut HeaderMap) {
    let bearer = |value: &HeaderValue| {
        let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then(|| token.trim().to_owned())
    };
    let of_vault = headers.get(VAULT_TOKEN).and_then(|value| value.to_str().ok()).map(str::to_owned);
    let shown = of_vault.or_else(|| headers.get(AUTHORIZATION).and_then(bearer)).map(Zeroizing::new);
    if let Some(mut value) = shown.and_then(|token| HeaderValue::try_from(format!("Bearer {}", *token)).ok()) {
        value.set_sensitive(true);
        headers.insert(AUTHORIZATION, value);
    }
}

/// Answers a stranger, unless others need its place before.
async fn answer<S>(desk: Arc<Desk>, mut services: S, call: Call, request: Request<Body>) -> Result<Response<Body>, Infallible>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
{
    // Half messages are answered late, so many at once count when they come.
    let is_counted = call.visitor.has_many_calls();
    if is_counted && !desk.takes_answer(&call.visitor) {
        call.visitor.send_away_for_its_calls();
    }
    if call.visitor.is_closed() {
        // Other calls of this connection were too many, and had it closed after this one came in. Nobody would get the answer.
        return Ok(call.protocol.refusal(&displaced()));
    }
    let under_way = call.visitor.begin();
    let given_up = GivenUp(Some((desk.clone(), call.visitor.clone())));
    let received = tokio::select! {
        received = desk.turns.take(receive(desk.door.as_deref(), &call, request)) => Some(received),
        () = call.place.is_over() => None,
    };
    let answered = match received {
        Some((request, shown)) if shown.is_known => {
            given_up.forget();
            call.visitor.is_known_now();
            drop((call, under_way));
            return services.call(request).await;
        }
        Some((request, _)) => tokio::select! {
            answer = desk.turns.take(services.call(request)) => Some(answer?),
            () = call.place.is_over() => None,
        },
        None => None,
    };
    let mut answer = answered.unwrap_or_else(|| call.protocol.refusal(&displaced()));
    given_up.forget();
    let Call { protocol, introduces, visitor, places, place, .. } = call;
    if introduces && is_success(&answer) {
        visitor.is_known_now();
    } else if !is_counted && desk.is_asked_too_much(&visitor) {
        match protocol {
            // This one would not get its answer otherwise.
            Protocol::Http(version) if version < Version::HTTP_2 => {
                answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            _ => visitor.send_away_for_its_calls(),
        }
    }
    Ok(answer.map(|body| Answering { body, seated: (place, under_way), visitor, places }.into_body()))
}

/// Reads what a stranger sends, and looks closer at its token, before anything is decoded: the request, with what is known now.
async fn receive(door: Option<&ServiceContext>, call: &Call, request: Request<Body>) -> (Request<Body>, Shown) {
    let kind = call.protocol.kind(request.uri());
    let (mut parts, body) = request.into_parts();
    let mut arriving = Arriving::new(body, kind);
    let come = if kind == Kind::Messages { Come::Whole } else { arriving.read().await };
    if matches!(come, Come::Whole) {
        call.place.seat().stay_busy();
    }
    let is_needed = kind == Kind::Messages || matches!(come, Come::TooLarge);
    let looked = match door {
        Some(door) => door.look_closer(call.shown, call.address, is_needed).await,
        // A client that is told "no valid token" gives up, although another node would accept its token.
        None if matches!(come, Come::TooLarge) && parts.headers.contains_key(AUTHORIZATION) => {
            Err(Refused::unavailable("this node is sealed or not ready, so it cannot verify the token: use another node"))
        }
        None => Ok(call.shown),
    };
    let (shown, refusal) = match looked {
        Ok(shown) if shown.is_known => (shown, None),
        Ok(shown) => (shown, come.refusal()),
        Err(refused) => (call.shown, Some(refused.into())),
    };
    parts.extensions.insert(shown);
    let body = match refusal {
        Some(refusal) => refused(refusal),
        None if kind == Kind::Messages && !shown.is_known => arriving.into_messages(),
        None => arriving.into_body(),
    };
    (Request::from_parts(parts, body), shown)
}

/// Whether a service of gRPC did what was asked: a call that fails is answered by headers alone.
pub fn is_success(answer: &Response<Body>) -> bool {
    answer.status().is_success()
        && Status::from_header_map(answer.headers()).is_none_or(|status| status.code() == tonic::Code::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, Ordering};

    fn token_of(headers: &[(&'static str, &str)]) -> Option<String> {
        let mut map: HeaderMap = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        show_token_as_grpc_does(&mut map);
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
        let (received, visitor) = (Received::new((), None), Visitor::of_test());
        let give_up = || drop(GivenUp(Some((received.desk.clone(), visitor.clone()))));
        (0..UNKNOWN_MAX).for_each(|_| give_up());
        assert!(!visitor.is_sent_away().await);
        (0..10_000).for_each(|_| give_up());
        assert!(visitor.is_sent_away().await);
    }

    /// Whether a call on this connection gets as far as the services.
    async fn is_served(desk: &Arc<Desk>, visitor: &Arc<Visitor>) -> bool {
        let served = Arc::new(AtomicBool::new(false));
        let serving = served.clone();
        let services = tower::service_fn(move |_: Request<Body>| {
            serving.store(true, Ordering::Relaxed);
            std::future::ready(Ok::<_, Infallible>(Response::new(Body::empty())))
        });
        let places = places(1);
        let (place, visitor, shown) = (places.enter(None), visitor.clone(), Shown::default());
        let call = Call { protocol: Protocol::Grpc, introduces: false, visitor, shown, address: None, places, place };
        answer(desk.clone(), services, call, Request::new(Body::empty())).await.unwrap();
        served.load(Ordering::Relaxed)
    }

    #[tokio::test]
    async fn calls_on_a_connection_that_was_closed_are_not_worked_on() {
        let (desk, visitor) = (Received::new((), None).desk, Visitor::of_test());
        assert!(is_served(&desk, &visitor).await);
        visitor.send_away();
        assert!(!is_served(&desk, &visitor).await);
    }

    #[tokio::test(start_paused = true)]
    async fn many_calls_at_once_close_a_connection_once_its_network_has_no_answers_left() {
        let (desk, visitor) = (Received::new((), None).desk, Visitor::of_test());
        let _halves: Vec<_> = (0..=UNKNOWN_MAX).map(|_| visitor.begin()).collect();
        assert!(is_served(&desk, &visitor).await);
        while desk.takes_answer(&visitor) {}
        assert!(!is_served(&desk, &visitor).await && visitor.is_sent_away().await);
    }

    #[test]
    fn no_path_of_plain_http_makes_a_stranger_known() {
        let path = "/holdfast.v1.Login/Password";
        assert!(Protocol::Grpc.introduces(path) && !Protocol::Http(Version::HTTP_2).introduces(path));
        let not_found = Response::builder().status(404).body(Body::empty()).unwrap();
        assert!(!is_success(&not_found));
    }

    #[test]
    fn only_calls_of_grpc_over_http_2_are_calls_of_grpc() {
        let of =
            |version, kind: &str| Protocol::of(&Request::post("/").version(version).header(CONTENT_TYPE, kind).body(()).unwrap());
        assert_eq!(of(Version::HTTP_2, "application/grpc+proto"), Protocol::Grpc);
        assert_eq!(of(Version::HTTP_2, "application/json"), Protocol::Http(Version::HTTP_2));
        assert_eq!(of(Version::HTTP_11, "application/grpc"), Protocol::Http(Version::HTTP_11));
    }
}
