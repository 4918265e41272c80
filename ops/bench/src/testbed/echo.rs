//! The bare echo baseline: a tonic server that returns the same 1 KiB for every `Get`, with the same TLS and HTTP/2 settings as a
//! node. Any extra time that a real read takes is Holdfast's overhead. Like a node, it runs in its own process.

use std::{
    convert::Infallible,
    io::Write,
    path::Path,
    task::{Context, Poll},
};

use proto_client::{ClientConfig, Token, v1};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::TcpListener,
    process::Command,
};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{
    body::Body,
    codegen::{BoxFuture, Service, http},
    server::{Grpc, NamedService, UnaryService},
    transport::{Identity, Server, ServerTlsConfig},
};
use tonic_prost::ProstCodec;

use crate::{
    error::BenchError,
    testbed::{CONNECTIONS, Nodes, Ports, Processes, SelfSignedCertificate, value},
};

/// The same flow-control window as a node's (`node/src/serve.rs`).
const WINDOW_BYTES: u32 = 4 << 20;
/// The same limit as a node's.
const CALLS_PER_CONNECTION_MAX: usize = 1024;

/// The line of JSON that the server prints once it is listening.
#[derive(Serialize, Deserialize)]
struct ServerInfo {
    port: u16,
    certificate: String,
}

/// Starts the server as a child process, and returns connections to it and its process ID.
pub(crate) async fn start(ports: &mut Ports, processes: &mut Processes) -> Result<(Nodes, u32), BenchError> {
    let port = ports.take(1)?[0];
    let executable = std::env::current_exe().map_err(BenchError::io("find", Path::new("this executable")))?;
    let mut command = Command::new(executable);
    command.args(["echo", "--port", &port.to_string()]);
    let child = processes.start_helper("the echo server".into(), command)?;
    let process_error = |reason: &str| BenchError::Process { name: "the echo server".into(), reason: reason.to_owned() };
    let id = child.id().ok_or_else(|| process_error("it exited immediately"))?;
    let stdout = child.stdout.take().ok_or_else(|| process_error("it has no output"))?;
    let mut line = String::new();
    BufReader::new(stdout).read_line(&mut line).await.map_err(|error| process_error(&error.to_string()))?;
    let info: ServerInfo = serde_json::from_str(&line).map_err(|_| process_error("it did not print its port and certificate"))?;
    // A token of the usual length, so that the requests are as long as those to a node.
    let token = Token::parse(format!("hf_{}", "0".repeat(64))).map_err(BenchError::cluster("create a dummy token"))?;
    let config = ClientConfig {
        ca_pem: Some(info.certificate.into_bytes()),
        token: Some(token),
        ..ClientConfig::new([format!("https://127.0.0.1:{}", info.port)])
    };
    Ok((Nodes::connect(&config, CONNECTIONS).await?, id))
}

/// Runs the server until standard input is closed, which happens when the parent process exits.
pub(crate) async fn serve(port: u16) -> Result<(), BenchError> {
    let unexpected = |error: &dyn std::fmt::Display| BenchError::Unexpected(format!("echo: {error}"));
    let SelfSignedCertificate { certificate, key } = SelfSignedCertificate::for_localhost()?;
    let identity = Identity::from_pem(&certificate, key);
    let listener = TcpListener::bind(("127.0.0.1", port)).await.map_err(BenchError::io("listen on", Path::new("127.0.0.1")))?;
    let port = listener.local_addr().map_err(|error| unexpected(&error))?.port();
    let info = serde_json::to_string(&ServerInfo { port, certificate }).map_err(|error| unexpected(&error))?;
    let mut out = std::io::stdout();
    writeln!(out, "{info}").and_then(|()| out.flush()).map_err(|error| unexpected(&error))?;
    let incoming = TcpListenerStream::new(listener);
    let nodelay = futures::StreamExt::map(incoming, |stream| stream.inspect(|stream| drop(stream.set_nodelay(true))));
    let served = Server::builder()
        .tls_config(ServerTlsConfig::new().identity(identity))
        .map_err(|error| unexpected(&error))?
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .concurrency_limit_per_connection(CALLS_PER_CONNECTION_MAX)
        .add_service(Echo { response: response() })
        .serve_with_incoming(nodelay);
    tokio::select! {
        served = served => served.map_err(|error| unexpected(&error)),
        () = stdin_closed() => Ok(()),
    }
}

/// Waits until standard input is closed.
async fn stdin_closed() {
    let result = tokio::task::spawn_blocking(|| std::io::copy(&mut std::io::stdin(), &mut std::io::sink())).await;
    // A read error is treated like the end of the input.
    drop(result);
}

/// A response like a node's.
fn response() -> v1::GetResponse {
    let version = v1::Version {
        version: 1,
        state: v1::VersionState::Live.into(),
        created_at_ms: 1_700_000_000_000,
        created_by: "bench".into(),
        size_bytes: 1024,
        index: 100_000,
        ..v1::Version::default()
    };
    v1::GetResponse { value: Some(value()), version: Some(version), index: 100_000, source: None }
}

#[derive(Clone)]
struct Echo {
    response: v1::GetResponse,
}

impl NamedService for Echo {
    const NAME: &'static str = "holdfast.v1.Secrets";
}

impl Service<http::Request<Body>> for Echo {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let echo = self.clone();
        Box::pin(async move { Ok(Grpc::new(ProstCodec::default()).unary(echo, request).await) })
    }
}

impl UnaryService<v1::GetRequest> for Echo {
    type Response = v1::GetResponse;
    type Future = std::future::Ready<Result<tonic::Response<v1::GetResponse>, tonic::Status>>;

    fn call(&mut self, _: tonic::Request<v1::GetRequest>) -> Self::Future {
        std::future::ready(Ok(tonic::Response::new(self.response.clone())))
    }
}
