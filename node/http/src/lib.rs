//! The HTTP front ends: the REST API and the Vault-compatible API. They only translate requests. Permissions, rate limits and
//! audit records come from the node's gRPC services, which they call in-process ([`in_process`]).
//!
//! # This crate never
//! reveals or changes anything except through a service, or writes a secret into a log or an error.

#![allow(clippy::manual_async_fn, reason = "`impl Future + Send` is proved once, and an `async fn` again for each caller")]
#![allow(missing_docs, reason = "only the server uses this crate: as within one crate, what its name explains needs no comment")]
#![allow(rustdoc::private_intra_doc_links, reason = "its comments are for those who read the code")]

mod body;
mod descriptors;
mod edit_reports;
pub mod edits;
pub mod in_process;
pub mod limits;
mod rest;
pub mod service;
pub mod vault;

use futures::FutureExt;
use futures::future::BoxFuture;
use node_services::connections::admission::Protocol;
use std::convert::Infallible;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;

/// Routes each request on a port to gRPC or plain HTTP.
#[derive(Clone)]
pub struct ProtocolRouter {
    grpc: Routes,
    http: service::HttpService,
}

impl ProtocolRouter {
    pub fn new(grpc: Routes, http: service::HttpService) -> ProtocolRouter {
        ProtocolRouter { grpc: grpc.prepare(), http }
    }
}

impl Service<Request<Body>> for ProtocolRouter {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        // Both routers are always ready.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match Protocol::detect(&request) {
            Protocol::Grpc => {
                let edit = edit_reports::DirectEdit::find(self.http.services.as_ref(), request.uri().path());
                Box::pin(limits::grpc::serve(self.grpc.clone(), request, edit).map(Ok))
            }
            Protocol::Http(_) => Box::pin(self.http.clone().serve(request).map(Ok)),
        }
    }
}
