//! The `holdfast-leader` response header. A call takes less time at the leader, so clients with few calls in flight go there.
//!
//! A follower sends the leader's client address. The leader sends `self`, or `busy` to make clients spread over the nodes again.
//! Read nodes send nothing, because they exist to take calls off the voters.

use raft::{Replica, is_read_node};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use tonic::codegen::http::{HeaderName, HeaderValue, Method, Request, Response};
use tower::Service;

const HEADER: HeaderName = HeaderName::from_static("holdfast-leader");
/// The leader is busy with more hinted calls in flight than this. It is twice what one client sends before it spreads its calls.
const CALLS_MAX: usize = 16;

/// Adds the header to the responses of `inner`.
#[derive(Clone)]
pub(crate) struct LeaderHint<S> {
    inner: S,
    node: Arc<Node>,
}

struct Node {
    replica: Replica,
    in_flight: AtomicUsize,
}

/// Counts one call until it is answered or cancelled.
struct InFlight(Arc<Node>);

impl<S> LeaderHint<S> {
    pub(crate) fn new(inner: S, replica: Replica) -> LeaderHint<S> {
        LeaderHint { inner, node: Arc::new(Node { replica, in_flight: AtomicUsize::new(0) }) }
    }
}

impl<S, Q, A> Service<Request<Q>> for LeaderHint<S>
where
    S: Service<Request<Q>, Response = Response<A>>,
    S::Future: Send + 'static,
{
    type Response = Response<A>;
    type Error = S::Error;
    type Future = futures::future::BoxFuture<'static, Result<Response<A>, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        let is_hinted = needs_token(request.method(), request.uri().path()) && !is_read_node(self.node.replica.id());
        let call = is_hinted.then(|| InFlight::begin(&self.node));
        let response = self.inner.call(request);
        Box::pin(async move {
            let mut response = response.await?;
            // gRPC has a status among the headers only if the call failed.
            let has_succeeded = response.status().is_success() && !response.headers().contains_key("grpc-status");
            if let Some(hint) = call.filter(|_| has_succeeded).and_then(|call| call.0.hint()) {
                response.headers_mut().insert(HEADER, hint);
            }
            Ok(response)
        })
    }
}

/// The frequent calls whose success proves that the caller is authenticated. Other calls do not reveal the leader's address.
fn needs_token(method: &Method, path: &str) -> bool {
    match path.strip_prefix("/holdfast.v1.Secrets/") {
        Some(name) => matches!(name, "Get" | "GetMany" | "ReadFolders" | "Put" | "List"),
        None => {
            let resource = path.strip_prefix("/api/v1/environments/").and_then(|rest| rest.split('/').nth(1));
            resource == Some("secrets") && matches!(*method, Method::GET | Method::PUT)
        }
    }
}

impl Node {
    fn hint(&self) -> Option<HeaderValue> {
        if self.replica.is_leader() {
            return Some(HeaderValue::from_static(if self.in_flight.load(Ordering::Relaxed) > CALLS_MAX {
                "busy"
            } else {
                "self"
            }));
        }
        HeaderValue::try_from(self.replica.leader()?.member?.client_address).ok()
    }
}

impl InFlight {
    fn begin(node: &Arc<Node>) -> InFlight {
        node.in_flight.fetch_add(1, Ordering::Relaxed);
        InFlight(node.clone())
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}
