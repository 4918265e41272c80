//! Clients that read the same secrets over gRPC, the REST API and the Vault API.

use std::time::{Duration, Instant};

use proto_client::ClientConfig;
use reqwest::{Client, header::HeaderValue};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use crate::{
    error::BenchError,
    measure::{
        self, Window,
        stats::Stats,
        worker::{self, CallResult, Caller},
    },
    plan::Workload,
    testbed::{CONNECTIONS, Nodes, Rng, VALUE_BYTES, http::Http, read_path, spread},
};

/// The API and transport through which a secret is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Protocol {
    Grpc,
    RestHttp1,
    RestHttp2,
    /// The Vault API over HTTP/1.1, which most of its clients use.
    Vault,
}

pub(super) const PROTOCOLS: [Protocol; 4] = [Protocol::Grpc, Protocol::RestHttp1, Protocol::RestHttp2, Protocol::Vault];

impl Protocol {
    pub(super) fn name(self) -> &'static str {
        match self {
            Protocol::Grpc => "gRPC",
            Protocol::RestHttp1 => "REST over HTTP/1.1",
            Protocol::RestHttp2 => "REST over HTTP/2",
            Protocol::Vault => "API of Vault over HTTP/1.1",
        }
    }
}

/// The same number of connections to each node for every protocol.
pub(super) struct Clients {
    grpc: Nodes,
    http1: Vec<Client>,
    http2: Vec<Client>,
    addresses: Vec<String>,
    token: HeaderValue,
}

impl Clients {
    pub(super) async fn connect(config: &ClientConfig) -> Result<Clients, BenchError> {
        let missing = |what: &str| BenchError::Unexpected(format!("the settings of a new cluster have no {what}"));
        let certificate = config.ca_pem.as_deref().ok_or_else(|| missing("CA certificate"))?;
        let certificate = String::from_utf8_lossy(certificate);
        let token = config.token.as_ref().ok_or_else(|| missing("token"))?;
        let token = HeaderValue::try_from(format!("Bearer {}", token.expose()))
            .map_err(BenchError::cluster("put the token into a header"))?;
        Ok(Clients {
            grpc: Nodes::of_cluster(config, CONNECTIONS).await?,
            http1: Http::One.clients(&certificate)?,
            http2: Http::Two.clients(&certificate)?,
            addresses: config.endpoints.clone(),
            token,
        })
    }

    pub(super) fn nodes(&self) -> usize {
        self.addresses.len()
    }

    /// Scrapes `/metrics` from one node, and returns the latency and the response size in bytes.
    pub(super) async fn scrape(&self, iteration: usize) -> Result<(Duration, usize), BenchError> {
        let node = iteration % self.nodes();
        let client = &self.http1[0];
        let address = format!("{}/metrics", self.addresses[node]);
        let sent_at = Instant::now();
        let response = client.get(address).header("authorization", &self.token).send().await;
        let response = response.and_then(reqwest::Response::error_for_status).map_err(BenchError::cluster("read the metrics"))?;
        let bytes = response.bytes().await.map_err(BenchError::cluster("read the metrics"))?;
        Ok((sent_at.elapsed(), bytes.len()))
    }

    /// Starts `in_flight` workers that read through `protocol`.
    pub(super) fn start_load(&self, protocol: Protocol, in_flight: usize, environment: &str, window: Window) -> JoinSet<Stats> {
        let clients = match protocol {
            Protocol::Grpc => return measure::start_workers(Workload::Reads, in_flight, &self.grpc, environment, window),
            Protocol::RestHttp1 | Protocol::Vault => &self.http1,
            Protocol::RestHttp2 => &self.http2,
        };
        let nodes = self.nodes();
        worker::start(in_flight, nodes, window, |worker| {
            let targets = spread(worker, in_flight, nodes).into_iter();
            let connect = |(node, rank): (usize, usize)| {
                let client = clients[rank % (CONNECTIONS / nodes).max(1)].clone();
                (
                    node,
                    Reader {
                        client,
                        url_prefix: url_prefix(protocol, &self.addresses[node], environment),
                        token: self.token.clone(),
                    },
                )
            };
            (Job { protocol, rng: Rng::for_worker(worker) }, targets.map(connect).collect())
        })
    }
}

/// The part of a secret's URL before its path.
fn url_prefix(protocol: Protocol, address: &str, environment: &str) -> String {
    match protocol {
        Protocol::Vault => format!("{address}/v1/{environment}/data/"),
        _ => format!("{address}/api/v1/environments/{environment}/secrets/"),
    }
}

/// An HTTP connection to one node.
struct Reader {
    client: Client,
    url_prefix: String,
    token: HeaderValue,
}

/// Generates and sends the reads of one worker.
struct Job {
    protocol: Protocol,
    rng: Rng,
}

#[derive(Deserialize)]
struct Secret {
    value: String,
}

#[derive(Deserialize)]
struct Envelope<T> {
    data: T,
}

impl Caller for Job {
    type Connection = Reader;

    async fn call(&mut self, reader: &mut Reader) -> CallResult {
        let address = format!("{}{}", reader.url_prefix, read_path(self.rng.secret_number()));
        let sent_at = Instant::now();
        (sent_at, read(self.protocol, reader, &address).await.map(|()| 1))
    }
}

async fn read(protocol: Protocol, reader: &Reader, address: &str) -> Result<(), String> {
    let request = reader.client.get(address).header("authorization", &reader.token);
    let response = request.send().await.map_err(|error| error.to_string())?;
    let status = response.status();
    let body = response.bytes().await.map_err(|error| error.to_string())?;
    if !status.is_success() {
        return Err(format!("{status}: {}", String::from_utf8_lossy(&body)));
    }
    let value = match protocol {
        Protocol::Vault => serde_json::from_slice::<Envelope<Envelope<Secret>>>(&body).map(|read| read.data.data.value),
        _ => serde_json::from_slice::<Secret>(&body).map(|read| read.value),
    };
    match value {
        Ok(value) if value.len() == VALUE_BYTES => Ok(()),
        Ok(value) => Err(format!("a node returned {} bytes, not {VALUE_BYTES}", value.len())),
        Err(error) => Err(format!("cannot parse the response: {error}")),
    }
}
