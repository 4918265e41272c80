//! The flood: unauthenticated clients that open idle connections and send partial messages and rejected requests, using all spare
//! CPU.

use std::{
    io::Write,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
    process::Stdio,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use http_body::Frame;
use http_body_util::StreamBody;
use proto_client::{ClientConfig, v1};
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncWriteExt,
    net::TcpSocket,
    process::{Child, Command},
};
use tonic::{
    Request, Status,
    body::Body,
    codegen::{Bytes, Service, http},
    transport::{Certificate, Channel, ClientTlsConfig, Endpoint},
};

use crate::{error::BenchError, measure::total_cpu_seconds};

/// The number of tasks of each kind for each node.
const TASKS_PER_KIND: u32 = 4;
/// The number of idle connections of each kind that one task keeps open.
const IDLE_CONNECTIONS: usize = 200;
/// The number of concurrent requests on one connection.
const REQUESTS_IN_FLIGHT: usize = 64;
/// The length that the header of a large partial message announces.
const ANNOUNCED_BYTES: u32 = 8 << 20;
/// How long a client waits for a connection, or for the response to a partial message.
const TIMEOUT: Duration = Duration::from_secs(12);
/// The pause after a failed connection attempt.
const RETRY_DELAY: Duration = Duration::from_millis(1);

/// What the flood has sent.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct FloodStats {
    pub(super) connections: u64,
    pub(super) partial_messages: u64,
    pub(super) refused_calls: u64,
    /// The CPU time of the flood process itself.
    pub(super) cpu_seconds: f64,
}

/// The live counters behind [`FloodStats`].
#[derive(Default)]
struct Counts {
    connections: AtomicU64,
    partial_messages: AtomicU64,
    refused: AtomicU64,
}

/// The target nodes and the number of source addresses. The parent process sends this as one line of JSON.
#[derive(Deserialize, Serialize)]
struct FloodConfig {
    nodes: Vec<String>,
    ca_pem: Vec<u8>,
    addresses: u32,
}

/// The child process that runs the flood.
pub(super) struct Flood {
    process: Child,
}

/// One unauthenticated client.
#[derive(Clone)]
struct FloodClient {
    endpoint: Endpoint,
    node: SocketAddr,
    source: IpAddr,
    counts: Arc<Counts>,
}

impl Flood {
    /// Starts flooding the nodes of `config`, which this run has started. The process runs at idle priority, because a real flood
    /// would come from another machine.
    pub(super) async fn start(config: &ClientConfig, addresses: u32) -> Result<Flood, BenchError> {
        let nodes = config.endpoints.clone();
        let ca_pem = config.ca_pem.clone().unwrap_or_default();
        let executable = std::env::current_exe().map_err(BenchError::io("find", Path::new("this executable")))?;
        let mut command = Command::new("chrt");
        // `crowd` is the hidden subcommand that calls `run_clients`.
        command.args(["--idle", "0"]).arg(executable).arg("crowd").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.kill_on_drop(true).spawn().map_err(|error| process_error(&error.to_string()))?;
        let mut line =
            serde_json::to_vec(&FloodConfig { nodes, ca_pem, addresses }).map_err(|error| process_error(&error.to_string()))?;
        line.push(b'\n');
        let stdin = process.stdin.as_mut().ok_or_else(|| process_error("its standard input is not piped"))?;
        stdin.write_all(&line).await.map_err(|error| process_error(&error.to_string()))?;
        Ok(Flood { process })
    }

    /// Stops the flood, and returns its statistics.
    pub(super) async fn stop(self) -> Result<FloodStats, BenchError> {
        // This closes its standard input.
        let output = self.process.wait_with_output().await.map_err(|error| process_error(&error.to_string()))?;
        serde_json::from_slice(&output.stdout).map_err(|_| process_error("it did not print its statistics"))
    }
}

fn process_error(reason: &str) -> BenchError {
    BenchError::Process { name: "the flood process".into(), reason: reason.to_owned() }
}

/// The next line of standard input, or an empty string once it is closed.
async fn read_stdin_line() -> Result<String, BenchError> {
    let line = tokio::task::spawn_blocking(|| {
        let mut line = String::new();
        std::io::stdin().read_line(&mut line).map(|_| line)
    });
    line.await.map_err(|error| process_error(&error.to_string()))?.map_err(|error| process_error(&error.to_string()))
}

/// The main function of the flood process. It runs until standard input is closed.
pub(crate) async fn run_clients() -> Result<(), BenchError> {
    let config: FloodConfig =
        serde_json::from_str(&read_stdin_line().await?).map_err(|error| process_error(&error.to_string()))?;
    let counts = Arc::new(Counts::default());
    let mut number = 0;
    for node in &config.nodes {
        for _ in 0..TASKS_PER_KIND {
            let mut new_client = || {
                number += 1;
                FloodClient::new(&config, node, number % config.addresses, &counts)
            };
            tokio::spawn(new_client()?.hold_connections());
            tokio::spawn(new_client()?.send_partial_messages());
            tokio::spawn(new_client()?.send_invalid_requests());
        }
    }
    // The parent sends nothing more, so this returns when it closes the pipe.
    read_stdin_line().await?;
    let count = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let stats = FloodStats {
        connections: count(&counts.connections),
        partial_messages: count(&counts.partial_messages),
        refused_calls: count(&counts.refused),
        cpu_seconds: total_cpu_seconds(&[std::process::id()])?,
    };
    let json = serde_json::to_string(&stats).map_err(|error| process_error(&error.to_string()))?;
    writeln!(std::io::stdout(), "{json}").map_err(|error| process_error(&error.to_string()))
}

impl FloodClient {
    fn new(config: &FloodConfig, address: &str, number: u32, counts: &Arc<Counts>) -> Result<FloodClient, BenchError> {
        let invalid = |reason: String| BenchError::Unexpected(format!("{address}: {reason}"));
        let node: SocketAddr =
            address.trim_start_matches("https://").parse().map_err(|_| invalid("expected an IP address and a port".into()))?;
        if !node.ip().is_loopback() {
            return Err(invalid("the flood may target only loopback addresses".into()));
        }
        let source = IpAddr::V4(Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + number));
        let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(&config.ca_pem));
        let endpoint = Endpoint::from_shared(address.to_owned()).and_then(|endpoint| endpoint.tls_config(tls));
        let endpoint = endpoint.map_err(|error| invalid(error.to_string()))?.local_address(Some(source));
        Ok(FloodClient { endpoint, node, source, counts: counts.clone() })
    }

    /// Opens connections and leaves them other_servers: half as plain TCP, and half after the TLS handshake.
    async fn hold_connections(self) {
        let mut plain = std::collections::VecDeque::new();
        let mut with_tls = std::collections::VecDeque::new();
        loop {
            match self.socket().await {
                Ok(stream) => plain.push_back(stream),
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
            with_tls.extend(self.channel().await);
            if plain.len() > IDLE_CONNECTIONS {
                plain.pop_front();
            }
            if with_tls.len() > IDLE_CONNECTIONS {
                with_tls.pop_front();
            }
        }
    }

    async fn socket(&self) -> std::io::Result<tokio::net::TcpStream> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((self.source, 0).into())?;
        let stream = socket.connect(self.node).await?;
        self.counts.connections.fetch_add(1, Ordering::Relaxed);
        Ok(stream)
    }

    async fn channel(&self) -> Option<Channel> {
        let channel = tokio::time::timeout(TIMEOUT, self.endpoint.connect()).await.ok()?.ok();
        match &channel {
            Some(_) => drop(self.counts.connections.fetch_add(1, Ordering::Relaxed)),
            None => tokio::time::sleep(RETRY_DELAY).await,
        }
        channel
    }

    /// Sends message headers, and never sends the announced bodies.
    async fn send_partial_messages(self) {
        loop {
            let Some(channel) = self.channel().await else { continue };
            let messages = (0..REQUESTS_IN_FLIGHT)
                .map(|index| self.send_partial_message(channel.clone(), if index % 2 == 0 { ANNOUNCED_BYTES } else { 1000 }));
            join_all(messages).await;
        }
    }

    async fn send_partial_message(&self, mut channel: Channel, announced: u32) {
        let mut header = vec![0];
        header.extend(announced.to_be_bytes());
        let frames = futures::stream::once(async { Ok::<_, Status>(Frame::data(Bytes::from(header))) });
        let body = Body::new(StreamBody::new(futures::StreamExt::chain(frames, futures::stream::pending())));
        let request = http::Request::post("/holdfast.v1.Login/Machine").header("content-type", "application/grpc").body(body);
        let ready = std::future::poll_fn(|context| channel.poll_ready(context)).await;
        if let (Ok(()), Ok(request)) = (ready, request) {
            self.counts.partial_messages.fetch_add(1, Ordering::Relaxed);
            // Any response is a rejection, so it is ignored.
            drop(tokio::time::timeout(TIMEOUT, channel.call(request)).await);
        }
    }

    /// Sends reads and logins with invalid credentials.
    async fn send_invalid_requests(self) {
        loop {
            let Some(channel) = self.channel().await else { continue };
            let requests = (0..REQUESTS_IN_FLIGHT).map(|index| self.repeat_invalid_request(channel.clone(), index));
            join_all(requests).await;
        }
    }

    /// Repeats a rejected request until the connection is closed.
    async fn repeat_invalid_request(&self, channel: Channel, index: usize) {
        let mut secrets = v1::secrets_client::SecretsClient::new(channel.clone());
        let mut login = v1::login_client::LoginClient::new(channel);
        loop {
            let refused = if index.is_multiple_of(4) {
                let request = v1::LoginMachineRequest { role_id: "0".repeat(32), secret_id: "made up".into() };
                login.machine(request).await.err()
            } else {
                let mut request = Request::new(v1::GetRequest { environment: "production".into(), path: "a".into(), version: 0 });
                if let Ok(token) = format!("Bearer hf_{index:043}").parse() {
                    request.metadata_mut().insert("authorization", token);
                }
                secrets.get(request).await.err()
            };
            match refused.map(|status| status.code()) {
                Some(tonic::Code::Unauthenticated | tonic::Code::ResourceExhausted) => {
                    self.counts.refused.fetch_add(1, Ordering::Relaxed);
                }
                _ => return,
            }
        }
    }
}
