//! Strangers: connections, half messages and refused calls, as many as the machine has time for.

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

use crate::{error::Fault, measure::seconds_of};

/// Tasks of each kind for each node.
const TASKS: u32 = 4;
/// Connections that one task holds on which nothing is said.
const HELD: usize = 200;
/// Calls that one connection has under way.
const AT_ONCE: usize = 64;
/// What half of a message announces, and how long a stranger waits for the answer to it.
const ANNOUNCED: u32 = 8 << 20;
const PATIENCE: Duration = Duration::from_secs(12);
/// After something that did not even begin.
const PAUSE: Duration = Duration::from_millis(1);

/// What the strangers have done.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Done {
    pub(super) connections: u64,
    pub(super) half_messages: u64,
    pub(super) refused_calls: u64,
    /// Seconds that processors have worked for the strangers themselves.
    pub(super) processor_seconds: f64,
}

/// The same, while they are at it.
#[derive(Default)]
struct Counts {
    connections: AtomicU64,
    halves: AtomicU64,
    refused: AtomicU64,
}

/// Where they go, and from where: one line of JSON.
#[derive(Deserialize, Serialize)]
struct Orders {
    nodes: Vec<String>,
    ca_pem: Vec<u8>,
    addresses: u32,
}

/// Strangers at work, in a process of their own.
pub(super) struct Noise {
    process: Child,
}

/// One of them.
#[derive(Clone)]
struct Stranger {
    endpoint: Endpoint,
    node: SocketAddr,
    from: IpAddr,
    counts: Arc<Counts>,
}

impl Noise {
    /// Starts them at the nodes of `config`, which were started by this run. They get the time that nobody else wants: elsewhere they would
    /// have a machine of their own.
    pub(super) async fn start(config: &ClientConfig, addresses: u32) -> Result<Noise, Fault> {
        let nodes = config.endpoints.clone();
        let ca_pem = config.ca_pem.clone().unwrap_or_default();
        let own = std::env::current_exe().map_err(Fault::io("find", Path::new("this executable")))?;
        let mut command = Command::new("chrt");
        command.args(["--idle", "0"]).arg(own).arg("crowd").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.kill_on_drop(true).spawn().map_err(|error| gone(&error.to_string()))?;
        let mut line = serde_json::to_vec(&Orders { nodes, ca_pem, addresses }).map_err(|error| gone(&error.to_string()))?;
        line.push(b'\n');
        let told = process.stdin.as_mut().ok_or_else(|| gone("it takes no orders"))?;
        told.write_all(&line).await.map_err(|error| gone(&error.to_string()))?;
        Ok(Noise { process })
    }

    /// Ends them; what they have done.
    pub(super) async fn stop(self) -> Result<Done, Fault> {
        // This closes its standard input.
        let ended = self.process.wait_with_output().await.map_err(|error| gone(&error.to_string()))?;
        serde_json::from_slice(&ended.stdout).map_err(|_| gone("it did not say what it has done"))
    }
}

fn gone(why: &str) -> Fault {
    Fault::Process { what: "the strangers".into(), why: why.to_owned() }
}

/// The next line of standard input, or nothing at its end.
async fn heard() -> Result<String, Fault> {
    let line = tokio::task::spawn_blocking(|| {
        let mut line = String::new();
        std::io::stdin().read_line(&mut line).map(|_| line)
    });
    line.await.map_err(|error| gone(&error.to_string()))?.map_err(|error| gone(&error.to_string()))
}

/// The process of the strangers: until standard input ends.
pub(crate) async fn crowd() -> Result<(), Fault> {
    let orders: Orders = serde_json::from_str(&heard().await?).map_err(|error| gone(&error.to_string()))?;
    let counts = Arc::new(Counts::default());
    let mut number = 0;
    for node in &orders.nodes {
        for _ in 0..TASKS {
            let mut stranger = || {
                number += 1;
                Stranger::new(&orders, node, number % orders.addresses, &counts)
            };
            tokio::spawn(stranger()?.connect());
            tokio::spawn(stranger()?.send_halves());
            tokio::spawn(stranger()?.ask());
        }
    }
    // Nothing more is said: this is the end.
    heard().await?;
    let count = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let done = Done {
        connections: count(&counts.connections),
        half_messages: count(&counts.halves),
        refused_calls: count(&counts.refused),
        processor_seconds: seconds_of(&[std::process::id()])?,
    };
    let said = serde_json::to_string(&done).map_err(|error| gone(&error.to_string()))?;
    writeln!(std::io::stdout(), "{said}").map_err(|error| gone(&error.to_string()))
}

impl Stranger {
    fn new(orders: &Orders, address: &str, number: u32, counts: &Arc<Counts>) -> Result<Stranger, Fault> {
        let unusable = |why: String| Fault::Unexpected(format!("{address}: {why}"));
        let node: SocketAddr =
            address.trim_start_matches("https://").parse().map_err(|_| unusable("a node of this run has an address".into()))?;
        if !node.ip().is_loopback() {
            return Err(unusable("strangers come to nodes of this machine only".into()));
        }
        let from = IpAddr::V4(Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + number));
        let tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(&orders.ca_pem));
        let endpoint = Endpoint::from_shared(address.to_owned()).and_then(|endpoint| endpoint.tls_config(tls));
        let endpoint = endpoint.map_err(|error| unusable(error.to_string()))?.local_address(Some(from));
        Ok(Stranger { endpoint, node, from, counts: counts.clone() })
    }

    /// Opens connections and says nothing on them: every other one after its handshake.
    async fn connect(self) {
        let mut plain = std::collections::VecDeque::new();
        let mut shaken = std::collections::VecDeque::new();
        loop {
            match self.socket().await {
                Ok(stream) => plain.push_back(stream),
                Err(_) => tokio::time::sleep(PAUSE).await,
            }
            shaken.extend(self.channel().await);
            if plain.len() > HELD {
                plain.pop_front();
            }
            if shaken.len() > HELD {
                shaken.pop_front();
            }
        }
    }

    async fn socket(&self) -> std::io::Result<tokio::net::TcpStream> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((self.from, 0).into())?;
        let stream = socket.connect(self.node).await?;
        self.counts.connections.fetch_add(1, Ordering::Relaxed);
        Ok(stream)
    }

    async fn channel(&self) -> Option<Channel> {
        let channel = tokio::time::timeout(PATIENCE, self.endpoint.connect()).await.ok()?.ok();
        match &channel {
            Some(_) => drop(self.counts.connections.fetch_add(1, Ordering::Relaxed)),
            None => tokio::time::sleep(PAUSE).await,
        }
        channel
    }

    /// Announces large messages and never sends them.
    async fn send_halves(self) {
        loop {
            let Some(channel) = self.channel().await else { continue };
            let halves = (0..AT_ONCE).map(|at| self.send_half(channel.clone(), if at % 2 == 0 { ANNOUNCED } else { 1000 }));
            join_all(halves).await;
        }
    }

    async fn send_half(&self, mut channel: Channel, announced: u32) {
        let mut start = vec![0];
        start.extend(announced.to_be_bytes());
        let frames = futures::stream::once(async { Ok::<_, Status>(Frame::data(Bytes::from(start))) });
        let body = Body::new(StreamBody::new(futures::StreamExt::chain(frames, futures::stream::pending())));
        let request = http::Request::post("/holdfast.v1.Login/Machine").header("content-type", "application/grpc").body(body);
        let ready = std::future::poll_fn(|context| channel.poll_ready(context)).await;
        if let (Ok(()), Ok(request)) = (ready, request) {
            self.counts.halves.fetch_add(1, Ordering::Relaxed);
            // Whatever comes back, it is a refusal.
            drop(tokio::time::timeout(PATIENCE, channel.call(request)).await);
        }
    }

    /// Asks for what it may not have, with a token that it has made up.
    async fn ask(self) {
        loop {
            let Some(channel) = self.channel().await else { continue };
            let asking = (0..AT_ONCE).map(|at| self.ask_again(channel.clone(), at));
            join_all(asking).await;
        }
    }

    /// Until the connection is closed.
    async fn ask_again(&self, channel: Channel, at: usize) {
        let mut secrets = v1::secrets_client::SecretsClient::new(channel.clone());
        let mut login = v1::login_client::LoginClient::new(channel);
        loop {
            let refused = if at.is_multiple_of(4) {
                let request = v1::LoginMachineRequest { role_id: "0".repeat(32), secret_id: "made up".into() };
                login.machine(request).await.err()
            } else {
                let mut request = Request::new(v1::GetRequest { environment: "production".into(), path: "a".into(), version: 0 });
                if let Ok(token) = format!("Bearer hf_{at:043}").parse() {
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
