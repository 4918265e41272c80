//! Type-erased unary gRPC calls, used by the generated clients and servers.
//!
//! tonic's framing is generic over both message types, so every program would compile it again for each of some 200 methods. Here
//! it sees only received bytes and a boxed outgoing message, and is compiled once. `build.rs` patches these functions into the
//! generated code.
//!
//! As a result, a message is decoded when its stream ends, not when it arrives.

use bytes::{Buf, Bytes};
use prost::Message;
use tonic::body::Body;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body as HttpBody, BoxFuture, StdError, http};
use tonic::server::UnaryService;
use tonic::{Request, Response, Status, client, server};

/// Initial buffer size for each direction of a call. tonic's default is 8 KiB, which the server has to zero when it frees it. A
/// larger message gets a buffer of its own size.
const BUFFER_BYTES: usize = 256;

fn buffer_settings() -> BufferSettings {
    // The second number is tonic's default, and matters only to streams.
    BufferSettings::new(BUFFER_BYTES, 32 << 10)
}

/// A type-erased outgoing message.
pub(crate) trait Outgoing: Send + Sync {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>);
}

impl<T: Message> Outgoing for T {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.reserve(self.encoded_len());
        self.encode_raw(buffer);
    }
}

fn erase<T: Message + 'static>(message: T) -> Box<dyn Outgoing> {
    Box::new(message)
}

/// Decodes a message. A failure is `INTERNAL`, as the [gRPC status codes](https://grpc.io/docs/guides/status-codes/) specify.
fn decode_message<T: Message + Default>(bytes: Bytes) -> Result<T, Status> {
    match T::decode(bytes) {
        Ok(message) => Ok(message),
        Err(error) => Err(Status::internal(error.to_string())),
    }
}

/// The codec of all these calls.
pub(crate) struct Untyped;

impl Codec for Untyped {
    type Encode = Box<dyn Outgoing>;
    type Decode = Bytes;
    type Encoder = Untyped;
    type Decoder = Untyped;

    fn encoder(&mut self) -> Untyped {
        Untyped
    }

    fn decoder(&mut self) -> Untyped {
        Untyped
    }
}

impl Encoder for Untyped {
    type Item = Box<dyn Outgoing>;
    type Error = Status;

    fn encode(&mut self, message: Box<dyn Outgoing>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        Outgoing::write_to(&*message, buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

impl Decoder for Untyped {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

/// Sends a unary request and returns the response.
pub(crate) async fn ask<T, Q, A>(
    grpc: &mut client::Grpc<T>,
    request: Request<Q>,
    path: PathAndQuery,
    codec: Untyped,
) -> Result<Response<A>, Status>
where
    T: client::GrpcService<Body>,
    T::ResponseBody: HttpBody + Send + 'static,
    <T::ResponseBody as HttpBody>::Error: Into<StdError>,
    Q: Message + 'static,
    A: Message + Default,
{
    let (metadata, extensions, message) = request.into_parts();
    let request = Request::from_parts(metadata, extensions, erase(message));
    let (metadata, bytes, extensions) = grpc.unary(request, path, codec).await?.into_parts();
    Ok(Response::from_parts(metadata, decode_message(bytes)?, extensions))
}

type ResponseFuture = BoxFuture<Response<Box<dyn Outgoing>>, Status>;

/// A method of a service, without the types of its messages.
struct Method(Box<dyn FnMut(Request<Bytes>) -> Result<ResponseFuture, Status> + Send>);

impl UnaryService<Bytes> for Method {
    type Response = Box<dyn Outgoing>;
    type Future = ResponseFuture;

    fn call(&mut self, request: Request<Bytes>) -> ResponseFuture {
        (self.0)(request).unwrap_or_else(|status| Box::pin(std::future::ready(Err(status))))
    }
}

/// Decodes a unary request and dispatches it to `method`.
pub(crate) async fn serve<S, Q, B>(
    grpc: &mut server::Grpc<Untyped>,
    mut method: S,
    request: http::Request<B>,
) -> http::Response<Body>
where
    S: UnaryService<Q, Response: Message + 'static, Future: Send + 'static> + Send + 'static,
    Q: Message + Default,
    B: HttpBody + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    let method = Method(Box::new(move |request| {
        let (metadata, extensions, bytes) = request.into_parts();
        let future = method.call(Request::from_parts(metadata, extensions, decode_message(bytes)?));
        Ok(Box::pin(async move {
            let (metadata, message, extensions) = future.await?.into_parts();
            Ok(Response::from_parts(metadata, erase(message), extensions))
        }))
    }));
    grpc.unary(method, request).await
}
