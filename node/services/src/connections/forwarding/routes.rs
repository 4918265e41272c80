//! Which node must handle a request.

use super::NODE_HEADER;
use http_body_util::Full;
use prost::Message;
use proto::v1;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};

/// A compression flag and a length precede each gRPC message.
const GRPC_PREFIX_BYTES: usize = 5;
const MEMBER_REQUEST_BYTES_MAX: usize = 1024;
/// Vault's endpoints below `sys/` that concern the node that receives them.
const NODE_ENDPOINTS: [&str; 9] =
    ["ha-status", "health", "host-info", "init", "leader", "metrics", "seal", "seal-status", "unseal"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Any,
    /// The node in the header.
    Named(u64),
    /// The header is not a node id.
    Invalid,
    Leader,
    /// The node that a REST request drains or resumes.
    InPath(u64),
    /// The node that a gRPC request drains or resumes: see [`node_in_message`].
    InMessage,
}

impl Route {
    pub(super) fn for_request(request: &Request<Body>) -> Route {
        if let Some(value) = request.headers().get(NODE_HEADER) {
            return value.to_str().ok().and_then(|id| id.parse().ok()).map_or(Route::Invalid, Route::Named);
        }
        let path = request.uri().path();
        let route = path.strip_prefix("/holdfast.v1.").map(grpc_route);
        let route = route.or_else(|| path.strip_prefix("/api/v1/").map(rest_route));
        route.or_else(|| path.strip_prefix("/v1/sys/").map(vault_route)).unwrap_or(Route::Any)
    }
}

/// Whether a drained node forwards the request instead of refusing it. Unlike Holdfast's clients, many of Vault's do not retry.
pub(super) fn is_forwarded_when_drained(request: &Request<Body>) -> bool {
    let Some(path) = request.uri().path().strip_prefix("/v1/") else { return false };
    // A namespace may come first.
    let mut last = path.rsplit('/').filter(|segment| !segment.is_empty());
    let is_about_node = last.next().is_some_and(|name| NODE_ENDPOINTS.contains(&name)) && last.next() == Some("sys");
    // A client certificate cannot be forwarded.
    let certificates = request.extensions().get::<TlsConnectInfo<TcpConnectInfo>>().and_then(|tls| tls.peer_certs());
    !is_about_node && certificates.is_none()
}

fn grpc_route(method: &str) -> Route {
    match method.split_once('/') {
        Some(("Cluster", "Status" | "Health" | "TriggerSnapshot")) => Route::Any,
        Some(("Cluster", "Drain" | "Resume")) => Route::InMessage,
        Some(("Cluster", _) | ("Keys", "RotateRoot" | "DropRoots" | "Rekey" | "ConfirmRekey")) => Route::Leader,
        _ => Route::Any,
    }
}

fn rest_route(path: &str) -> Route {
    match segments(path) {
        ["cluster", "members", id, "drain" | "resume"] => id.parse().map_or(Route::Any, Route::InPath),
        ["cluster", "members" | "leader" | "settings" | "switch", ..] | ["keys", "root" | "rekey", ..] => Route::Leader,
        _ => Route::Any,
    }
}

/// Any node could generate a root token, but all shares must arrive at the same one.
fn vault_route(path: &str) -> Route {
    match segments(path) {
        ["generate-root" | "generate-root-token" | "rekey" | "rotate" | "step-down", ..]
        | ["storage", "raft", "remove-peer", _] => Route::Leader,
        _ => Route::Any,
    }
}

fn segments(path: &str) -> [&str; 4] {
    let mut segments = path.split('/');
    std::array::from_fn(|_| segments.next().unwrap_or_default())
}

/// The node id in a `MemberRequest`. The body is put back, and a malformed one is left for the service to refuse.
pub(super) async fn node_in_message(request: &mut Request<Body>) -> Result<Option<u64>, Status> {
    let body = std::mem::replace(request.body_mut(), Body::empty());
    let bytes = axum::body::to_bytes(axum::body::Body::new(body), MEMBER_REQUEST_BYTES_MAX).await;
    let bytes = bytes.map_err(|error| Status::invalid_argument(format!("cannot read the request: {error}")))?;
    let message = bytes.get(GRPC_PREFIX_BYTES..).and_then(|message| v1::MemberRequest::decode(message).ok());
    *request.body_mut() = Body::new(Full::new(bytes));
    Ok(message.map(|message| message.node_id))
}
