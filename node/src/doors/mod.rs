//! How requests come in that are no calls of gRPC. Doors translate: every right, limit and record is that of the node's own services,
//! which they call from inside ([`inside`]).

pub(crate) mod http;
pub(crate) mod inside;
pub(crate) mod vault;

use crate::connections::calls::Protocol;
use futures::FutureExt;
use futures::future::{BoxFuture, Either};
use std::convert::Infallible;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;

/// The services of one port, by what a request speaks.
#[derive(Clone)]
pub(crate) struct Doors {
    grpc: Routes,
    http: http::Plain,
}

impl Doors {
    pub(crate) fn new(grpc: Routes, http: http::Plain) -> Doors {
        Doors { grpc: grpc.prepare(), http }
    }
}

impl Service<Request<Body>> for Doors {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Either<<Routes as Service<Request<Body>>>::Future, BoxFuture<'static, Result<Response<Body>, Infallible>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        // Routes always are.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match Protocol::of(&request) {
            Protocol::Grpc => Either::Left(self.grpc.call(request)),
            Protocol::Http(_) => Either::Right(Box::pin(self.http.clone().answer(request).map(Ok))),
        }
    }
}
