//! One call, as the failover loop sees it.

use futures::future::BoxFuture;
use tonic::{Request, Response, Status, metadata::MetadataMap};

use super::GrpcService;

/// A type-erased call, so that the failover loop is compiled once instead of for each RPC.
pub(super) trait Call: Send {
    /// Sends the message to one node, stores the response, and returns its headers.
    fn send(&mut self, service: GrpcService, request: Request<()>) -> BoxFuture<'_, Result<MetadataMap, Status>>;
}

pub(super) struct TypedCall<M, F, A> {
    pub(super) message: M,
    pub(super) send: F,
    pub(super) response: Option<A>,
}

impl<M, F, A> TypedCall<M, F, A> {
    pub(super) fn into_response(self) -> A {
        self.response.expect("an attempt that succeeds keeps its answer")
    }
}

impl<Q, A, M, F, S> Call for TypedCall<M, F, A>
where
    A: Send + 'static,
    M: Fn() -> Q + Send,
    F: Fn(GrpcService, Request<Q>) -> S + Send,
    S: Future<Output = Result<Response<A>, Status>> + Send + 'static,
{
    fn send(&mut self, service: GrpcService, request: Request<()>) -> BoxFuture<'_, Result<MetadataMap, Status>> {
        let pending = (self.send)(service, request.map(|()| (self.message)()));
        Box::pin(async move {
            let (headers, response, _) = pending.await?.into_parts();
            self.response = Some(response);
            Ok(headers)
        })
    }
}
