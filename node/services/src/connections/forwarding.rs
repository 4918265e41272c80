//! Forwards requests that are meant for another member, so that a load balancer's address reaches every node.
//!
//! A caller names a node id, never an address, and a request is forwarded at most once. The member that handles it checks the caller's
//! token and records the caller's address, as for a direct request. See `ops/docs/develop/decisions/0058-an-address-is-not-a-node.md`.

mod inbound;
mod outbound;
mod routes;

pub(super) use inbound::{ForwardingPeer, client_address};

use super::admission::Protocol;
use crate::member_list::MemberList;
use crate::request::{ServiceContext, TokenStatus};
use futures::future::{BoxFuture, Either};
use node_core::certificates::ClientTls;
use node_core::gate::Gate;
use node_core::members::KeyringProof;
use node_core::network::network;
use node_core::status::Refused;
use node_core::unauthenticated::HANDSHAKES;
use node_core::unauthenticated::rate_limit::NetworkLimiter;
use outbound::Link;
use parking_lot::Mutex;
use routes::Route;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::CONNECTION;
use tonic::codegen::http::{HeaderName, HeaderValue, Request, Response, Version};
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};

const NODE_HEADER: HeaderName = HeaderName::from_static(proto::NODE_METADATA);
/// The caller's IP address. It is read only on a member's connection.
const CLIENT_HEADER: HeaderName = HeaderName::from_static("holdfast-client");
/// Carries the proof that the forwarding member holds the cluster's keyring. The proof is bound to its TLS connection.
const PROOF_HEADER: HeaderName = HeaderName::from_static("holdfast-proof");
/// Derives the challenge of that proof from the TLS session (RFC 5705).
const PROOF_LABEL: &[u8] = b"EXPORTER-holdfast-forward-1";

/// Passes each request to `inner` or to another member.
#[derive(Clone)]
pub struct ForwardService<S> {
    inner: S,
    node: Arc<Node>,
}

struct Node {
    members: Arc<MemberList>,
    tls: Arc<ClientTls>,
    /// `None` on a node that is not unsealed.
    keyring: Option<Arc<KeyringProof>>,
    gate: Option<Gate>,
    /// Rate-limits the forwarded requests of unauthenticated clients like their TLS handshakes, because forwarding costs one
    /// handshake each.
    handshakes: Mutex<NetworkLimiter>,
}

impl<S> ForwardService<S> {
    pub fn new(inner: S, members: Arc<MemberList>, tls: Arc<ClientTls>, context: Option<&ServiceContext>) -> ForwardService<S> {
        let keyring = context.map(|context| KeyringProof::new(&context.engine.barrier));
        let gate = context.map(|context| context.gate.clone());
        let handshakes = Mutex::new(NetworkLimiter::new(HANDSHAKES, Instant::now()));
        ForwardService { inner, node: Arc::new(Node { members, tls, keyring, gate, handshakes }) }
    }
}

impl<S> Service<Request<Body>> for ForwardService<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let forwarder = request.extensions_mut().remove::<Arc<ForwardingPeer>>();
        let is_drained = self.node.gate.as_ref().is_some_and(Gate::is_drained);
        let route = match Route::for_request(&request) {
            Route::Any if is_drained && routes::is_forwarded_when_drained(&request) => Route::Leader,
            route => route,
        };
        // A load balancer can move the client only when it reconnects.
        let must_close = is_drained && request.version() < Version::HTTP_2;
        if forwarder.is_none() && route == Route::Any {
            return Either::Left(self.inner.call(request));
        }
        let node = self.node.clone();
        let protocol = Protocol::detect(&request);
        let spare = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, spare);
        Either::Right(Box::pin(async move {
            let link = match forwarder {
                Some(forwarder) => forwarder.check(&node, &request).map(|()| None).map_err(Status::from),
                None => node.link_for(route, &mut request).await,
            };
            let response = match link {
                Ok(Some(link)) => link.send(request).await.map_err(Status::from),
                Ok(None) => {
                    let mut response = inner.call(request).await?;
                    response.headers_mut().insert(NODE_HEADER, node.members.own_id.into());
                    Ok(response)
                }
                Err(status) => Err(status),
            };
            let mut response = response.unwrap_or_else(|status| protocol.error_response(&status));
            if must_close {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            Ok::<_, Infallible>(response)
        }))
    }
}

impl Node {
    /// A connection to the member that must handle the request, or `None` if this node does.
    async fn link_for(&self, route: Route, request: &mut Request<Body>) -> Result<Option<Link>, Status> {
        let is_authenticated = request.extensions().get::<TokenStatus>().is_some_and(|auth| auth.is_valid);
        let target = match route {
            Route::Named(id) => Some(id),
            Route::Invalid => return Err(Status::invalid_argument("the header holdfast-node must be a node id, such as 2")),
            Route::Leader => self.members.leader(),
            Route::InPath(id) if is_authenticated => Some(id),
            Route::InMessage if is_authenticated => routes::node_in_message(request).await?,
            Route::Any | Route::InPath(_) | Route::InMessage => None,
        };
        let Some(id) = target.filter(|id| *id != self.members.own_id) else { return Ok(None) };
        let connection = request.extensions().get::<TlsConnectInfo<TcpConnectInfo>>();
        let client = connection.and_then(|connection| connection.get_ref().remote_addr()).map(|from| from.ip().to_canonical());
        let client = client.ok_or_else(|| Status::internal("the request has no client address"))?;
        match self.connect(id, client, is_authenticated).await {
            Ok(link) => Ok(Some(link)),
            // Nothing was sent, so handle the request here. This node's response lets a client with several addresses retry at
            // the right one.
            Err(_) if route == Route::Leader => Ok(None),
            Err(status) => Err(status),
        }
    }

    async fn connect(&self, id: u64, client: IpAddr, is_authenticated: bool) -> Result<Link, Status> {
        let own = self.members.own_id;
        let Some(member) = self.members.all().remove(&id) else {
            return Err(Status::from(if self.members.is_current().await {
                Refused::not_found(format!("node {id} is not a member"))
            } else {
                Refused::TryOtherNode(format!("node {own} does not know node {id}, but its list of members may be outdated"))
            }));
        };
        if !is_authenticated && self.handshakes.lock().take(Some(network(client)), 1.0, Instant::now()).is_err() {
            return Err(Status::unavailable("too many unauthenticated requests for other nodes: try again in a moment"));
        }
        let link = Link::open(self, id, &member.client_address, client).await;
        let outcome = if link.is_ok() { "sent" } else { "unreachable" };
        metrics::counter!("holdfast_requests_forwarded_total", "outcome" => outcome).increment(1);
        link.map_err(|error| outbound::connect_error(own, id, &error))
    }
}
