//! Sends one request to another member.
//!
//! Each request gets a new connection: such requests are rare, a node's listener restarts whenever it is sealed or unsealed, and
//! a shared connection could be closed because of one caller.

use super::{CLIENT_HEADER, NODE_HEADER, Node, PROOF_HEADER, PROOF_LABEL};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use node_core::engine::SubmitError;
use node_core::status::Refused;
use raft::transport::grpc::{CHALLENGE_BYTES, Proof, connect_tcp};
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use storage_crypto::hex;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::HOST;
use tonic::codegen::http::{HeaderValue, Request, Response, Uri, Version};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
const KEEP_ALIVE: Duration = Duration::from_secs(10);

pub(super) struct Link {
    target: u64,
    sender: SendRequest<Body>,
    client: HeaderValue,
    proof: HeaderValue,
}

impl Link {
    pub(super) async fn open(node: &Node, target: u64, address: &str, client: IpAddr) -> io::Result<Link> {
        let stream = timeout(CONNECT_TIMEOUT, connect_tcp(address)).await??;
        stream.set_nodelay(true)?;
        let stream = timeout(HANDSHAKE_TIMEOUT, node.tls.connect_to_member(target, stream)).await??;
        let challenge =
            stream.get_ref().1.export_keying_material([0; CHALLENGE_BYTES], PROOF_LABEL, None).map_err(io::Error::other)?;
        let proof = node.keyring.as_ref().map(|keyring| keyring.prove(&challenge)).unwrap_or_default();
        let mut builder = Builder::new(TokioExecutor::new());
        builder.timer(TokioTimer::new()).keep_alive_interval(KEEP_ALIVE);
        let (sender, connection) = builder.handshake::<_, Body>(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        // The connection task ends with the response, or when the caller disconnects.
        tokio::spawn(connection);
        let value = |text: String| HeaderValue::try_from(text).map_err(io::Error::other);
        Ok(Link { target, sender, client: value(client.to_string())?, proof: value(hex::encode(&proof))? })
    }

    pub(super) async fn send(self, request: Request<Body>) -> Result<Response<Body>, Refused> {
        let Link { target, mut sender, client, proof } = self;
        let (mut head, body) = request.into_parts();
        let version = std::mem::replace(&mut head.version, Version::HTTP_2);
        if head.uri.authority().is_none() {
            let host = head.headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or("localhost");
            let uri = Uri::builder().scheme("https").authority(host).path_and_query(head.uri.to_string()).build();
            head.uri = uri.map_err(|_| Refused::invalid_argument("the Host header is invalid"))?;
        }
        head.extensions.clear();
        head.headers.insert(NODE_HEADER, target.into());
        head.headers.insert(CLIENT_HEADER, client);
        head.headers.insert(PROOF_HEADER, proof);
        let response = sender.send_request(Request::from_parts(head, body)).await;
        let mut response =
            response.map_err(|error| Refused::Submit(SubmitError::Unknown(format!("node {target} did not answer: {error}"))))?;
        *response.version_mut() = version;
        Ok(response.map(Body::new))
    }
}

/// Unauthenticated clients see this too, so it contains no address or certificate name.
pub(super) fn connect_error(own: u64, target: u64, error: &io::Error) -> Status {
    tracing::debug!(node = target, %error, "could not forward a request");
    let why = match error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>()) {
        Some(_) => "the TLS handshake failed; check its certificates and its setting advertise.client".to_owned(),
        None if error.kind() == io::ErrorKind::ConnectionRefused => "nothing listens there".to_owned(),
        None => error.to_string(),
    };
    Refused::TryOtherNode(format!("node {own} cannot reach the client port of node {target}: {why}")).into()
}
