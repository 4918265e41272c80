//! Tells clients this node's timeline (the history since its last restore, recovery or promotion), and refuses clients that have
//! already used a timeline that replaced it.
//!
//! A client's header is unauthenticated, so it affects only that request and never fences the node. A test copy neither sends nor
//! checks the header.

use futures::FutureExt;
use futures::future::{BoxFuture, Either, ready};
use node_core::engine::Engine;
use node_core::status::{Refused, problem};
use node_domain::recovery::BOOTSTRAP_EPOCH;
use node_domain::state::State;
use node_services::connections::admission::Protocol;
use proto::{TIMELINE_METADATA, Timeline};
use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderName, HeaderValue, Request, Response};
use tower::Service;

const HEADER: HeaderName = HeaderName::from_static(TIMELINE_METADATA);
/// Operators must still be able to seal a node that was left behind.
const EXEMPT_SERVICES: &[&str] = &["/holdfast.v1.Seal/", "/holdfast.v1.Failover/"];

/// Checks the header of the requests to `inner`, and adds it to the responses.
#[derive(Clone)]
pub(crate) struct TimelineHeader<S> {
    pub(crate) inner: S,
    pub(crate) engine: Arc<Engine>,
}

impl<S> Service<Request<Body>> for TimelineHeader<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let view = self.engine.view();
        if let Some(status) = refusal(&view.state, &request) {
            let response = if Protocol::detect(&request) == Protocol::Grpc { status.into_http() } else { problem(&status) };
            return Either::Right(ready(Ok(response)).boxed());
        }
        let response = self.inner.call(request);
        if view.state.epoch() == BOOTSTRAP_EPOCH {
            return Either::Left(response);
        }
        let engine = self.engine.clone();
        Either::Right(Box::pin(async move {
            let mut response = response.await?;
            // Compute the header after the response, because the first requests of an epoch arrive before the record that starts
            // it is applied.
            if let Some(value) = own_header(&engine) {
                response.headers_mut().insert(HEADER, value);
            }
            Ok(response)
        }))
    }
}

fn own_header(engine: &Engine) -> Option<HeaderValue> {
    engine.check_live().ok()?;
    let view = engine.view();
    let state = &view.state;
    let fork = view.state.recovery().fork()?;
    let superseded_epoch = *fork.supersedes.last()?;
    let timeline = Timeline { cluster: *state.cluster(), epoch: state.epoch(), superseded_epoch, fork_record: fork.revision.0 };
    HeaderValue::try_from(timeline.to_string()).ok()
}

fn refusal(state: &State, request: &Request<Body>) -> Option<Status> {
    let mut used = request.headers().get(HEADER)?.to_str().ok()?.split(',').filter_map(Timeline::parse);
    let successor = used.find(|used| used.cluster == *state.cluster() && used.superseded_epoch >= state.epoch())?;
    let is_exempt = EXEMPT_SERVICES.iter().any(|service| request.uri().path().starts_with(service));
    if is_exempt || !state.is_initialized() || state.recovery().is_test_copy() {
        return None;
    }
    let message = format!(
        "this node serves epoch {}, but the client has already used its successor, epoch {}; use the nodes of that epoch \
         (see operate/timelines.md#clients)",
        state.epoch(),
        successor.epoch
    );
    Some(Refused::TryOtherNode(message).into())
}
