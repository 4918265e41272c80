//! Checks the message of a gRPC call before the service decodes it. REST and Vault's API call the services through here, too.

use super::protobuf::Schema;
use crate::descriptors::{Declarations, PACKAGE};
use crate::edit_reports::DirectEdit;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use node_core::status::Refused;
use node_domain::Rejection;
use node_services::request::Oversized;
use node_services::request::grpc::RECEIVE_BYTES_MAX;
use std::collections::HashMap;
use std::sync::LazyLock;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;
use tonic::{Code, Status};

/// What precedes a message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;
/// Methods that write no audit record, because they serve a sealed node. An oversized request for one is refused without calling
/// it.
const UNRECORDED: [&str; 3] = ["/holdfast.v1.Seal/Init", "/holdfast.v1.Seal/Adopt", "/holdfast.v1.Seal/Unseal"];

/// The limits of each method that takes one message, by its path.
static SCHEMAS: LazyLock<HashMap<String, Schema>> = LazyLock::new(|| {
    let declarations = Declarations::decode();
    let mut schemas = HashMap::new();
    for service in &declarations.services {
        for method in service.method.iter().filter(|method| !method.client_streaming()) {
            let path = format!("/{PACKAGE}.{}/{}", service.name(), method.name());
            schemas.insert(path, Schema::new(&declarations, method.input_type()));
        }
    }
    schemas
});

/// Calls a service. A message that exceeds a limit is first reduced to its names (the fields that identify its target, such as
/// `environment` and `path`), so that the service can record the refusal without decoding the rest.
pub(crate) async fn serve(mut routes: Routes, request: Request<Body>, edit: Option<DirectEdit>) -> Response<Body> {
    let request = match check_request(request, edit).await {
        Ok(request) => request,
        Err(status) => return status.into_http(),
    };
    let oversized = request.extensions().get::<Oversized>().cloned();
    let Ok(response) = routes.call(request).await;
    // A handler that needs no record would respond to the reduced message, which is not what the client sent.
    let takes_precedence =
        |status: Status| matches!(status.code(), Code::Unauthenticated | Code::Unavailable | Code::ResourceExhausted);
    match oversized {
        Some(oversized) if !Status::from_header_map(response.headers()).is_some_and(takes_precedence) => {
            refusal(oversized).into_http()
        }
        _ => response,
    }
}

/// For the fuzz target: whether a message for the method at `path` is within its limits, and the message reduced to its names.
#[must_use]
pub fn scan(path: &str, message: &[u8]) -> Option<(bool, Vec<u8>)> {
    SCHEMAS.get(path).map(|schema| (schema.check(message).is_ok(), schema.names_only(message)))
}

/// If a message exceeds a limit of the method at `path`: its refusal, and the message reduced to its names.
pub(crate) fn reduce(path: &str, message: &[u8]) -> Option<(Rejection, Vec<u8>)> {
    let schema = SCHEMAS.get(path)?;
    let excess = schema.check(message).err()?;
    Some((Rejection::invalid(format!("the request is too large: {excess}")), schema.names_only(message)))
}

async fn check_request(request: Request<Body>, edit: Option<DirectEdit>) -> Result<Request<Body>, Status> {
    if !SCHEMAS.contains_key(request.uri().path()) {
        return Ok(request);
    }
    let (mut parts, body) = request.into_parts();
    let mut frame = first_message(body).await?;
    let message = frame.get(PREFIX_BYTES..).unwrap_or_default();
    if let Some((rejection, names)) = reduce(parts.uri.path(), message) {
        frame = encode_frame(&names);
        parts.extensions.insert(Oversized(Box::new(rejection)));
    }
    if let Some(oversized) = parts.extensions.get::<Oversized>()
        && UNRECORDED.contains(&parts.uri.path())
    {
        return Err(refusal(oversized.clone()));
    }
    if let Some(edit) = edit {
        parts.extensions.insert(edit.with_payload(frame.slice(PREFIX_BYTES.min(frame.len())..)));
    }
    Ok(Request::from_parts(parts, Body::new(Full::new(frame))))
}

/// Reads a body to its end, and returns its first message with the length prefix. If the prefix announces an oversized message,
/// returns the prefix alone at once, which makes the service refuse the call.
async fn first_message(mut body: Body) -> Result<Bytes, Status> {
    let mut frame = Vec::new();
    // The prefix, and then the whole frame.
    let mut wanted = PREFIX_BYTES;
    while let Some(chunk) = body.frame().await {
        let Ok(mut chunk) = chunk?.into_data() else { continue };
        while !chunk.is_empty() && frame.len() < wanted {
            frame.extend_from_slice(&chunk.split_to(chunk.len().min(wanted - frame.len())));
            if let [_, a, b, c, d] = *frame.as_slice() {
                let announced = u32::from_be_bytes([a, b, c, d]) as usize;
                if announced > RECEIVE_BYTES_MAX {
                    return Ok(frame.into());
                }
                wanted += announced;
                frame.reserve_exact(announced);
            }
        }
    }
    Ok(frame.into())
}

fn encode_frame(message: &[u8]) -> Bytes {
    let length = u32::try_from(message.len()).expect("a message of names is short");
    [&[0][..], &length.to_be_bytes(), message].concat().into()
}

pub(crate) fn refusal(Oversized(rejection): Oversized) -> Status {
    Refused::Rejected(rejection).into()
}
