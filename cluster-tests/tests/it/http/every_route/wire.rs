//! Clients that can send arbitrary bytes, and a minimal protobuf encoder.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::processes::ProcessCluster;
use http_body_util::{BodyExt, Full};
use prost_reflect::{Kind, MessageDescriptor, MethodDescriptor};
use proto_client::{Client, Token};
use serde_json::Value;
use tonic::Status;
use tonic::codegen::{Bytes, Service, http};

/// An HTTP status or a gRPC code, with the body or the message.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) text: String,
}

/// A client with one token. It reuses its connections, so that measurements do not include TLS handshakes.
pub(super) struct Caller {
    pub(super) client: Client,
    base_url: String,
    token: String,
    /// An HTTP/1.1 client, which allows long URLs, and an HTTP/2 client, which delivers a response that arrives before the
    /// request body has been sent.
    http_clients: [reqwest::Client; 2],
}

impl Caller {
    pub(super) async fn new(cluster: &ProcessCluster, token: &str) -> Caller {
        let ca = reqwest::Certificate::from_pem(&std::fs::read(cluster.kit().join("ca.pem")).unwrap()).unwrap();
        let builder = || node_adapters::http_client::builder().tls_certs_only([ca.clone()]).no_proxy();
        Caller {
            client: cluster.client(None).await.with_token(&Token::parse(token).unwrap()).unwrap(),
            base_url: format!("https://{}", cluster.client_address(0)),
            token: token.to_owned(),
            http_clients: [builder().http1_only(), builder().http2_prior_knowledge()].map(|builder| builder.build().unwrap()),
        }
    }

    pub(super) async fn http(&self, verb: &str, path: &str, body: Vec<u8>) -> Response {
        let is_merge = verb == "PATCH" && path.starts_with("/v1/");
        let request =
            self.http_clients[usize::from(!body.is_empty())].request(verb.parse().unwrap(), format!("{}{path}", self.base_url));
        let request = request.header("content-type", if is_merge { "application/merge-patch+json" } else { "application/json" });
        let response = request.bearer_auth(&self.token).body(body).send().await.unwrap();
        Response { status: response.status().as_u16(), text: response.text().await.unwrap_or_default() }
    }

    pub(super) async fn grpc(&self, method: &MethodDescriptor, message: &[u8]) -> Response {
        let frame = [&[0][..], &u32::try_from(message.len()).unwrap().to_be_bytes(), message].concat();
        let request = http::Request::post(format!("/{}/{}", method.parent_service().full_name(), method.name()));
        let request = request.header("content-type", "application/grpc").header("te", "trailers");
        let request = request.body(tonic::body::Body::new(Full::new(Bytes::from(frame)))).unwrap();
        let mut service = self.client.service();
        std::future::poll_fn(|context| Service::<http::Request<tonic::body::Body>>::poll_ready(&mut service, context))
            .await
            .unwrap();
        let (head, body) = service.call(request).await.unwrap().into_parts();
        let status = match Status::from_header_map(&head.headers) {
            Some(status) => status,
            None => Status::from_header_map(body.collect().await.unwrap().trailers().unwrap()).unwrap(),
        };
        Response { status: status.code() as u16, text: status.message().to_owned() }
    }
}

/// Encodes a length-delimited field: a string, bytes or a message.
pub(super) fn delimited(number: u32, content: &[u8]) -> Vec<u8> {
    let mut field = Vec::with_capacity(content.len() + 8);
    prost::encoding::encode_varint(u64::from(number << 3 | 2), &mut field);
    prost::encoding::encode_varint(content.len() as u64, &mut field);
    field.extend_from_slice(content);
    field
}

pub(super) fn number(number: u32, value: u64) -> Vec<u8> {
    let mut field = Vec::new();
    prost::encoding::encode_varint(u64::from(number << 3), &mut field);
    prost::encoding::encode_varint(value, &mut field);
    field
}

pub(super) fn map_entry(number: u32, key: &str, value: &[u8]) -> Vec<u8> {
    delimited(number, &[delimited(1, key.as_bytes()), delimited(2, value)].concat())
}

/// Encodes a protobuf message from its REST (JSON) form.
pub(super) fn encode(message: &MessageDescriptor, sample: &Value) -> Vec<u8> {
    let field_number = |name: &str| message.get_field_by_name(name).unwrap().number();
    match message.name() {
        "Value" => return delimited(field_number("bytes"), sample.as_str().unwrap().as_bytes()),
        "Fields" => {
            let fields = sample.as_object().unwrap().iter();
            return fields
                .flat_map(|(name, value)| map_entry(field_number("json"), name, value.to_string().as_bytes()))
                .collect();
        }
        _ => {}
    }
    let mut bytes = Vec::new();
    for (name, value) in sample.as_object().unwrap() {
        let field = message.get_field_by_name(name).unwrap_or_else(|| panic!("{} has no field {name}", message.name()));
        for item in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            bytes.extend(match (field.kind(), item) {
                (_, Value::Object(entries)) if field.is_map() => entries
                    .iter()
                    .flat_map(|(key, value)| map_entry(field.number(), key, value.as_str().unwrap().as_bytes()))
                    .collect(),
                (Kind::Message(inner), _) => delimited(field.number(), &encode(&inner, item)),
                (_, Value::String(text)) if name == "report" => {
                    delimited(field.number(), &storage_crypto::hex::decode(text).unwrap())
                }
                (_, Value::String(text)) if name == "export_id" => delimited(field.number(), &STANDARD.decode(text).unwrap()),
                (_, Value::String(text)) => delimited(field.number(), text.as_bytes()),
                (_, Value::Bool(flag)) => number(field.number(), u64::from(*flag)),
                _ => number(field.number(), item.as_u64().unwrap()),
            });
        }
    }
    bytes
}
