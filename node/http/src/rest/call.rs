//! Calls the node's own gRPC services with dynamic (reflection-based) messages.

use crate::in_process::Requester;
use axum::body::Bytes;
use axum::http::HeaderMap;
use axum::http::uri::PathAndQuery;
use bytes::BytesMut;
use http_body_util::{BodyExt, Full};
use prost::Message;
use prost_reflect::{DynamicMessage, MessageDescriptor, MethodDescriptor};
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::Service;
use tonic::codegen::http;
use tonic::metadata::MetadataMap;
use tonic::{Code, Request, Status, Streaming};

/// Length of a gRPC frame header: the compression flag and the message length.
const HEADER_BYTES: usize = 5;
/// The method for which [`Requester::read`] is a fast path.
const READ: &str = "holdfast.v1.Secrets.Get";

/// A gRPC method and its request path.
pub(crate) struct Rpc {
    pub(crate) method: MethodDescriptor,
    path: PathAndQuery,
}

/// A response, and the warnings in its metadata.
pub(crate) type RpcResponse = (DynamicMessage, Vec<String>);

impl Rpc {
    pub(crate) fn new(method: MethodDescriptor) -> Rpc {
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        Rpc { path: path.try_into().expect("names of the contract make a path"), method }
    }

    pub(crate) fn path(&self) -> &str {
        self.path.path()
    }

    /// Calls a unary method. Bypasses tonic's client, whose request and response streams cost more than the rest of this path.
    pub(crate) async fn unary(&self, mut requester: Requester, message: DynamicMessage) -> Result<RpcResponse, Status> {
        if self.method.full_name() == READ {
            return Ok((self.read(requester, &message).await?, Vec::new()));
        }
        let body = Body::new(Full::new(encode_frame(&message)?));
        let request = http::Request::post(self.path.clone()).header(http::header::CONTENT_TYPE, "application/grpc").body(body);
        let Ok(response) = requester.call(request.map_err(|error| Status::internal(error.to_string()))?).await;
        let (head, body) = response.into_parts();
        check_status(&head.headers)?;
        let collected = body.collect().await?;
        collected.trailers().map_or(Ok(()), check_status)?;
        Ok((
            decode_frame(self.method.output(), collected.to_bytes())?,
            proto::warnings_in(&MetadataMap::from_headers(head.headers)),
        ))
    }

    async fn read(&self, requester: Requester, message: &DynamicMessage) -> Result<DynamicMessage, Status> {
        let internal = |error: prost::DecodeError| Status::internal(error.to_string());
        let response = requester.read(message.transcode_to().map_err(internal)?).await?;
        DynamicMessage::decode(self.method.output(), Bytes::from(response.encode_to_vec())).map_err(internal)
    }

    /// Calls a server-streaming method.
    pub(super) async fn stream(
        &self,
        requester: Requester,
        message: DynamicMessage,
    ) -> Result<Streaming<DynamicMessage>, Status> {
        let mut client = grpc_client(requester).await;
        let responses =
            client.server_streaming(Request::new(message), self.path.clone(), DynamicCodec(self.method.output())).await?;
        Ok(responses.into_inner())
    }
}

/// Fails if the headers or trailers contain a gRPC error status.
fn check_status(headers: &HeaderMap) -> Result<(), Status> {
    match Status::from_header_map(headers) {
        Some(status) if status.code() != Code::Ok => Err(status),
        _ => Ok(()),
    }
}

fn encode_frame(message: &DynamicMessage) -> Result<Bytes, Status> {
    let mut frame = BytesMut::zeroed(HEADER_BYTES);
    message.encode(&mut frame).map_err(|error| Status::internal(error.to_string()))?;
    let length = u32::try_from(frame.len() - HEADER_BYTES).map_err(|_| Status::out_of_range("the request is too large"))?;
    frame[1..HEADER_BYTES].copy_from_slice(&length.to_be_bytes());
    Ok(frame.freeze())
}

fn decode_frame(descriptor: MessageDescriptor, mut frame: Bytes) -> Result<DynamicMessage, Status> {
    // Nothing is compressed inside the process.
    let is_valid = frame.len() >= HEADER_BYTES && frame.split_to(HEADER_BYTES)[0] == 0;
    let message =
        if is_valid { DynamicMessage::decode(descriptor, frame) } else { return Err(Status::internal("no answer came")) };
    message.map_err(|error| Status::internal(error.to_string()))
}

async fn grpc_client(requester: Requester) -> Grpc<Requester> {
    // The service already limits the size of its responses.
    let mut client = Grpc::new(requester).max_decoding_message_size(usize::MAX);
    let Ok(()) = client.ready().await;
    client
}

/// A codec for dynamic messages, which decodes them with this descriptor.
#[derive(Clone)]
struct DynamicCodec(MessageDescriptor);

impl Codec for DynamicCodec {
    type Encode = DynamicMessage;
    type Decode = DynamicMessage;
    type Encoder = DynamicCodec;
    type Decoder = DynamicCodec;

    fn encoder(&mut self) -> DynamicCodec {
        self.clone()
    }

    fn decoder(&mut self) -> DynamicCodec {
        self.clone()
    }
}

impl Encoder for DynamicCodec {
    type Item = DynamicMessage;
    type Error = Status;

    fn encode(&mut self, message: DynamicMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode(buffer).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for DynamicCodec {
    type Item = DynamicMessage;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<DynamicMessage>, Status> {
        let message = DynamicMessage::decode(self.0.clone(), buffer);
        message.map(Some).map_err(|error| Status::internal(error.to_string()))
    }
}
