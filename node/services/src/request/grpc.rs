//! Adapts the protocol-independent handlers to gRPC services.
//!
//! **Build time.** `served!` boxes each future in a function without bounds. With the bounds that `async_trait` generates, the
//! compiler proves again for each service that the whole node is `Send`, which doubles their build time. Unary calls share one
//! copy of tonic's framing (`proto/src/unary.rs`).
//!
//! **Streams** are listed in `served!`, under `streams`. `Secrets.GetStream` and `Proxies.Call`
//! also read a stream, as `Messages`. That is an alias of tonic's type, because no other protocol has request streams.

use crate::request::call::Call;
use crate::request::caller::OneAddress;
use crate::request::warnings::Warnings;
use futures::future::BoxFuture;
use futures::stream::{MapErr, TryStream, TryStreamExt};
use node_core::status::Refused;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Status};

#[doc(hidden)]
pub use tonic;
pub use tonic::service::Routes;

/// The largest message that a client may send: a whole transaction.
pub const RECEIVE_BYTES_MAX: usize = 8 << 20;
/// The largest response. 256 values of the maximum size exceed it, and such a request gets an error.
pub const SEND_BYTES_MAX: usize = 64 << 20;

const _: () = assert!(node_domain::limits::TRANSACTION_BYTES_MAX < RECEIVE_BYTES_MAX);

/// A stream of client messages.
pub type Messages<T> = tonic::Streaming<T>;

/// The path of `Proxies.Call`.
pub const PROXY_CALL_PATH: &str = "/holdfast.v1.Proxies/Call";

/// Reads the next message of a client. `None` means that the client has ended or cancelled the stream.
///
/// # Errors
/// If the message is malformed or too large, or the connection has failed.
pub async fn next_message<T>(messages: &mut Messages<T>) -> Result<Option<T>, Refused> {
    messages.message().await.map_err(|status| match status.code() {
        tonic::Code::Unauthenticated => Refused::unauthenticated(status.message()),
        tonic::Code::Unavailable => Refused::unavailable(status.message()),
        _ => Refused::invalid_argument(format!("cannot read the request: {}", status.message())),
    })
}

/// The future that a tonic service method returns.
pub type ResponseFuture<'a, T> = BoxFuture<'a, Result<tonic::Response<T>, Status>>;

/// A response stream with its errors converted to `Status`.
pub type StatusStream<S> = MapErr<S, fn(Refused) -> Status>;

pub fn status_stream<S: TryStream<Error = Refused>>(responses: S) -> StatusStream<S> {
    let as_status: fn(Refused) -> Status = Status::from;
    responses.map_err(as_status)
}

impl Warnings {
    /// Adds the warnings to the metadata of a response.
    pub fn write_to(&self, metadata: &mut MetadataMap) {
        self.for_each(|text| {
            metadata.append_bin(proto::WARNING_METADATA, MetadataValue::from_bytes(text.as_bytes()));
        });
    }
}

impl<T> Call<T> {
    /// Creates a call from a plain HTTP request that a feature serves itself, with the address and token status of its connection.
    pub fn from_http_head(head: axum::http::request::Parts, message: T) -> Call<T> {
        Call { has_one_address: true, ..Call::from(Request::from_http(axum::http::Request::from_parts(head, message))) }
    }
}

impl<T> From<Request<T>> for Call<T> {
    fn from(request: Request<T>) -> Call<T> {
        let address = request.remote_addr().map(|address| address.ip().to_canonical());
        let certificates = request.peer_certs();
        let auth = request.extensions().get().copied();
        let has_one_address = request.extensions().get::<OneAddress>().is_some();
        let (metadata, mut extensions, message) = request.into_parts();
        let oversized = extensions.remove();
        let vault = extensions.remove();
        Call {
            message,
            headers: metadata.into_headers(),
            address,
            certificates,
            has_one_address,
            auth,
            oversized,
            vault,
            edit: extensions.remove(),
            attempt: extensions.remove().unwrap_or_default(),
            warnings: Warnings::default(),
        }
    }
}

/// Implements a generated gRPC service trait by delegating to inherent methods of the same names. The unary methods come from the
/// contract, so a missing handler is a compile error. Streaming methods are listed, because each names the type of its stream.
#[macro_export]
macro_rules! served {
    (
        $module:ident::$contract:ident for $service:ident
        $(streams {
            $($streaming:ident($request_type:ty) -> $name:ident = $responses:ty;)*
        })?
    ) => {
        impl proto::v1::$module::$contract for $service {
            proto::with_unary_methods!($contract, $crate::request::grpc::unary_methods, $service);

            $($(
                type $name = $crate::request::grpc::StatusStream<$responses>;

                $crate::request::grpc::method!($service, $streaming($request_type) -> $crate::request::grpc::StatusStream<$responses>, $crate::request::grpc::status_stream);
            )*)?
        }
    };
}

/// The unary methods of a service. `proto/build/service_macros.rs` writes its input.
#[macro_export]
macro_rules! unary_methods {
    ($service:ident; $($call:ident($message:ident) -> $response:ident;)*) => {
        $($crate::request::grpc::method!($service, $call(proto::v1::$message) -> proto::v1::$response, std::convert::identity);)*
    };
}

/// One method of a gRPC service, as `async_trait` would write it. The last argument converts the handler's result for gRPC.
///
/// The future is boxed in a function without bounds. Under the bounds of the method, the compiler proves anew for each service that all
/// of the node is `Send`, which doubles the time that this crate takes to build.
#[macro_export]
macro_rules! method {
    ($service:ident, $call:ident($message:ty) -> $response:ty, $wrap:path) => {
        fn $call<'service, 'answer>(
            &'service self,
            request: $crate::request::grpc::tonic::Request<$message>,
        ) -> $crate::request::grpc::ResponseFuture<'answer, $response>
        where
            'service: 'answer,
            Self: 'answer,
        {
            fn boxed(
                service: &$service,
                request: $crate::request::grpc::tonic::Request<$message>,
            ) -> $crate::request::grpc::ResponseFuture<'_, $response> {
                Box::pin(async move {
                    let call = $crate::request::Call::from(request);
                    let warnings = call.warnings.clone();
                    let mut response = $crate::request::grpc::tonic::Response::new($wrap(service.$call(call).await?));
                    warnings.write_to(response.metadata_mut());
                    Ok(response)
                })
            }
            boxed(self, request)
        }
    };
}

#[macro_export]
macro_rules! sized {
    ($server:expr) => {
        $server
            .max_decoding_message_size($crate::request::grpc::RECEIVE_BYTES_MAX)
            .max_encoding_message_size($crate::request::grpc::SEND_BYTES_MAX)
    };
}

/// Wraps a service so that it tells callers to use another node while this node is drained or stopping.
#[macro_export]
macro_rules! gated {
    ($gate:expr, $server:expr) => {
        $crate::request::grpc::tonic::service::interceptor::InterceptedService::new(
            $crate::request::grpc::sized!($server),
            $gate.clone(),
        )
    };
}

pub use {gated, method, served, sized, unary_methods};

#[cfg(test)]
mod tests {
    use super::*;
    use tonic::transport::server::TcpConnectInfo;

    #[test]
    fn a_call_has_the_address_and_the_headers_of_its_request() {
        let mut request = Request::new(7);
        request.metadata_mut().insert("x-request-id", "a".parse().unwrap());
        let remote_addr = Some("[::ffff:192.0.2.1]:4000".parse().unwrap());
        request.extensions_mut().insert(TcpConnectInfo { local_addr: None, remote_addr });
        let call = Call::from(request);
        assert_eq!((call.message, call.address), (7, Some("192.0.2.1".parse().unwrap())));
        assert_eq!(call.headers["x-request-id"], "a");
        assert!(call.auth.is_none() && call.certificates.is_none());
    }
}
