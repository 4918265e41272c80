//! One call, as the failover loop sees it.

use std::any::{Any, TypeId};

use futures::future::BoxFuture;
use proto::v1::{self, get_many_result};
use proto_reason::Reason;
use tonic::{Request, Response, Status, metadata::MetadataMap};

use super::GrpcService;
use crate::details::ErrorDetails;

/// A type-erased call, so that the failover loop is compiled once instead of for each RPC.
pub(super) trait Call: Send {
    /// Sends the message to one node, stores the response, and returns its headers.
    fn send(&mut self, service: GrpcService, request: Request<()>) -> BoxFuture<'_, Result<MetadataMap, Status>>;

    /// Whether no rule allows an item of the stored response.
    fn has_denied_item(&self) -> bool;

    /// Whether it is a login whose failure cannot lock anyone out.
    fn is_workload_login(&self) -> bool;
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
    Q: 'static,
    A: Send + 'static,
    M: Fn() -> Q + Send,
    F: Fn(GrpcService, Request<Q>) -> S + Send,
    S: Future<Output = Result<Response<A>, Status>> + Send + 'static,
{
    fn send(&mut self, service: GrpcService, request: Request<()>) -> BoxFuture<'_, Result<MetadataMap, Status>> {
        let pending = (self.send)(service, request.map(|()| (self.message)()));
        Box::pin(async move {
            let (headers, response, _) = pending.await?.into_parts();
            // The response on a second route replaces the first only if nothing in it was denied.
            if self.response.is_none() || !has_denied_item(&response) {
                self.response = Some(response);
            }
            Ok(headers)
        })
    }

    fn has_denied_item(&self) -> bool {
        self.response.as_ref().is_some_and(|response| has_denied_item(response))
    }

    fn is_workload_login(&self) -> bool {
        let logins = [
            TypeId::of::<v1::LoginMachineRequest>(),
            TypeId::of::<v1::LoginCertificateRequest>(),
            TypeId::of::<v1::LoginJwtRequest>(),
            TypeId::of::<v1::BeginPipelineRunRequest>(),
        ];
        logins.contains(&TypeId::of::<Q>())
    }
}

/// Whether this is a batch of reads, of which no rule allows one.
fn has_denied_item(response: &dyn Any) -> bool {
    let is_denied = |item: &v1::GetManyResult| match &item.result {
        Some(get_many_result::Result::Refused(refusal)) => {
            matches!(ErrorDetails::from_refusal(refusal).reason(), Some(Reason::NoRule { .. }))
        }
        _ => false,
    };
    if let Some(batch) = response.downcast_ref::<v1::GetManyResponse>() {
        return batch.results.iter().any(is_denied);
    }
    let folders = response.downcast_ref::<v1::ReadFoldersResponse>().into_iter().flat_map(|response| &response.folders);
    folders.flat_map(|page| &page.entries).filter_map(|entry| entry.result.as_ref()).any(is_denied)
}
