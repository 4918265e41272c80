//! Calls with one message and one answer, which nearly all are. The generated clients and servers hand them to these functions.
//!
//! tonic's framing is generic over both messages, so it would be compiled anew for each of some 200 methods, in every program that uses
//! them. Here it sees bytes that came, and a message of any type to be sent: it is compiled once. `build.rs` puts these functions in.
//!
//! So a message is decoded when its stream has ended, not when it has arrived.

use bytes::{Buf, Bytes};
use prost::Message;
use tonic::body::Body;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body as HttpBody, BoxFuture, StdError, http};
use tonic::server::UnaryService;
use tonic::{Request, Response, Status, client, server};

/// What each direction of a call allocates before it knows its message. tonic's default is 8 KiB, which the server has to zero when it frees
/// it. A larger message gets a buffer of its own size.
const BUFFER_BYTES: usize = 256;

fn buffer_settings() -> BufferSettings {
    // The second number is tonic's default, and matters only to streams.
    BufferSettings::new(BUFFER_BYTES, 32 << 10)
}

/// A message of any type that is to be sent.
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

/// Bytes that are not the message are an internal error, as the [codes of gRPC](https://grpc.io/docs/guides/status-codes/) have it.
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

/// Sends a request, and returns its answer.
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

/// Reads a request, and has `method` answer it.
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
