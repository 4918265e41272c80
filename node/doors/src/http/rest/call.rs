//! Calls of the node's own services with messages that are known by their description alone.

use crate::in_process::Asker;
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

/// What stands before a message: whether it is compressed, and how many bytes it has.
const HEAD_BYTES: usize = 5;
/// The method that [`Asker::read`] stands for.
const READ: &str = "holdfast.v1.Secrets.Get";

/// A call of the contract, and where the services find it.
pub(crate) struct Call {
    pub(crate) method: MethodDescriptor,
    path: PathAndQuery,
}

/// A response, and the warnings in its metadata.
pub(crate) type Answered = (DynamicMessage, Vec<String>);

impl Call {
    pub(crate) fn new(method: MethodDescriptor) -> Call {
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        Call { path: path.try_into().expect("names of the contract make a path"), method }
    }

    pub(crate) fn path(&self) -> &str {
        self.path.path()
    }

    /// Calls a method with one answer. It has no use for the streams that a client makes of both: they cost more than the rest of this way.
    pub(crate) async fn ask(&self, mut asker: Asker, message: DynamicMessage) -> Result<Answered, Status> {
        if self.method.full_name() == READ {
            return Ok((self.read(asker, &message).await?, Vec::new()));
        }
        let body = Body::new(Full::new(framed(&message)?));
        let request = http::Request::post(self.path.clone()).header(http::header::CONTENT_TYPE, "application/grpc").body(body);
        let Ok(answer) = asker.call(request.map_err(|error| Status::internal(error.to_string()))?).await;
        let (head, body) = answer.into_parts();
        check(&head.headers)?;
        let whole = body.collect().await?;
        whole.trailers().map_or(Ok(()), check)?;
        Ok((unframed(self.method.output(), whole.to_bytes())?, proto::warnings_in(&MetadataMap::from_headers(head.headers))))
    }

    async fn read(&self, asker: Asker, message: &DynamicMessage) -> Result<DynamicMessage, Status> {
        let unfit = |error: prost::DecodeError| Status::internal(error.to_string());
        let answer = asker.read(message.transcode_to().map_err(unfit)?).await?;
        DynamicMessage::decode(self.method.output(), Bytes::from(answer.encode_to_vec())).map_err(unfit)
    }

    /// Calls a method with many.
    pub(super) async fn open(&self, asker: Asker, message: DynamicMessage) -> Result<Streaming<DynamicMessage>, Status> {
        let mut services = services(asker).await;
        let answers = services.server_streaming(Request::new(message), self.path.clone(), Messages(self.method.output())).await?;
        Ok(answers.into_inner())
    }
}

/// The refusal that headers or trailers tell of.
fn check(headers: &HeaderMap) -> Result<(), Status> {
    match Status::from_header_map(headers) {
        Some(status) if status.code() != Code::Ok => Err(status),
        _ => Ok(()),
    }
}

fn framed(message: &DynamicMessage) -> Result<Bytes, Status> {
    let mut frame = BytesMut::zeroed(HEAD_BYTES);
    message.encode(&mut frame).map_err(|error| Status::internal(error.to_string()))?;
    let length = u32::try_from(frame.len() - HEAD_BYTES).map_err(|_| Status::out_of_range("the request is too large"))?;
    frame[1..HEAD_BYTES].copy_from_slice(&length.to_be_bytes());
    Ok(frame.freeze())
}

fn unframed(kind: MessageDescriptor, mut frame: Bytes) -> Result<DynamicMessage, Status> {
    // Nothing is compressed inside the process.
    let is_whole = frame.len() >= HEAD_BYTES && frame.split_to(HEAD_BYTES)[0] == 0;
    let message = if is_whole { DynamicMessage::decode(kind, frame) } else { return Err(Status::internal("no answer came")) };
    message.map_err(|error| Status::internal(error.to_string()))
}

async fn services(asker: Asker) -> Grpc<Asker> {
    // The service bounds what it answers.
    let mut services = Grpc::new(asker).max_decoding_message_size(usize::MAX);
    let Ok(()) = services.ready().await;
    services
}

/// Messages of this kind.
#[derive(Clone)]
struct Messages(MessageDescriptor);

impl Codec for Messages {
    type Encode = DynamicMessage;
    type Decode = DynamicMessage;
    type Encoder = Messages;
    type Decoder = Messages;

    fn encoder(&mut self) -> Messages {
        self.clone()
    }

    fn decoder(&mut self) -> Messages {
        self.clone()
    }
}

impl Encoder for Messages {
    type Item = DynamicMessage;
    type Error = Status;

    fn encode(&mut self, message: DynamicMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode(buffer).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for Messages {
    type Item = DynamicMessage;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<DynamicMessage>, Status> {
        let message = DynamicMessage::decode(self.0.clone(), buffer);
        message.map(Some).map_err(|error| Status::internal(error.to_string()))
    }
}
