//! Tells a proxy's own response from a node's, and reports it as an outage.
//!
//! A proxy answers 404 while it has no route, and 401 or 403 by its own rules. Neither says anything about a secret or a token. tonic
//! would report them as refusals, decode an error page as a message, and report a stream as open.

use std::task::{Context, Poll};

use futures::{TryFutureExt, future::MapOk};
use tonic::{
    Code, Status,
    body::Body,
    codegen::http::{Request, Response, StatusCode, header},
    metadata::MetadataValue,
    transport::{Channel, Error, channel::ResponseFuture},
};
use tower::Service;

use crate::retry::OUTCOME_UNKNOWN;

/// The methods that applications need to keep receiving secrets. A node implements them, and adds `holdfast-code` to its
/// denials, so a denial without Holdfast metadata comes from a proxy.
const DELIVERY_METHODS: [&str; 14] = [
    "Secrets/Get",
    "Secrets/GetMany",
    "Secrets/ReadFolders",
    "Secrets/List",
    "Secrets/FindNames",
    "Secrets/History",
    "Secrets/Watch",
    "Secrets/WatchPaths",
    "Environments/List",
    "Tokens/LookupSelf",
    "Tokens/Renew",
    "Tokens/Revoke",
    "Credentials/Create",
    "Leases/Renew",
];

type Filter = fn(Response<Body>) -> Response<Body>;

/// A channel for gRPC calls only: every response has the HTTP status 200.
#[derive(Clone)]
pub(crate) struct GatewayFilter(pub(crate) Channel);

impl Service<Request<Body>> for GatewayFilter {
    type Response = Response<Body>;
    type Error = Error;
    type Future = MapOk<ResponseFuture, Filter>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let method = request.uri().path().trim_start_matches("/holdfast.v1.");
        let filter: Filter = if DELIVERY_METHODS.contains(&method) { map_page_or_status } else { map_page };
        self.0.call(request).map_ok(filter)
    }
}

/// Converts a non-gRPC response, such as an error page, to a gRPC status. The body is omitted, because it might echo the request.
fn map_page(response: Response<Body>) -> Response<Body> {
    let code = response.status();
    let content_type = response.headers().get(header::CONTENT_TYPE);
    if code == StatusCode::OK && content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
        return response;
    }
    let mut status = match code.as_u16() {
        413 => Status::resource_exhausted(format!("the request exceeds a proxy's size limit (HTTP {code})")),
        502..=504 => Status::unavailable(format!("the load balancer reaches no ready node (HTTP {code})")),
        _ => not_from_a_node(&format!("HTTP {code}")),
    };
    if !code.is_client_error() {
        // The node may have failed after it received the call.
        status.metadata_mut().insert(OUTCOME_UNKNOWN.name, MetadataValue::from_static(OUTCOME_UNKNOWN.value));
    }
    status.into_http()
}

fn map_page_or_status(response: Response<Body>) -> Response<Body> {
    match proxy_denial(&response) {
        Some(code) => not_from_a_node(&format!("gRPC status {code:?}")).into_http(),
        None => map_page(response),
    }
}

/// Proxies such as Envoy send their 401, 403 and 404 as a gRPC status. Only a response that came through a proxy has a `server` header.
fn proxy_denial(response: &Response<Body>) -> Option<Code> {
    let headers = response.headers();
    if !headers.contains_key(header::SERVER) || headers.keys().any(|name| name.as_str().starts_with("holdfast-")) {
        return None;
    }
    let code = Status::from_header_map(headers)?.code();
    matches!(code, Code::Unauthenticated | Code::PermissionDenied | Code::Unimplemented).then_some(code)
}

fn not_from_a_node(answer: &str) -> Status {
    Status::unavailable(format!(
        "a proxy or another server answered instead of Holdfast ({answer}): check the address, and that the proxy passes gRPC on to a \
         ready node"
    ))
}
