//! The ways to the same secret.

use std::time::{Duration, Instant};

use proto_client::ClientConfig;
use reqwest::{Client, header::HeaderValue};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use crate::{
    error::Fault,
    measure::{
        self, Window,
        tally::Tally,
        worker::{self, Caller, Outcome},
    },
    plan::Work,
    testbed::{CONNECTIONS, Dice, Nodes, VALUE_BYTES, http::Http, read_path, spread},
};

/// How a secret is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Way {
    Grpc,
    /// The REST API over HTTP/1.1, and over HTTP/2.
    RestOne,
    RestTwo,
    /// The API of Vault over HTTP/1.1, as most of its clients have it.
    Vault,
}

pub(super) const WAYS: [Way; 4] = [Way::Grpc, Way::RestOne, Way::RestTwo, Way::Vault];

impl Way {
    pub(super) fn name(self) -> &'static str {
        match self {
            Way::Grpc => "gRPC",
            Way::RestOne => "REST over HTTP/1.1",
            Way::RestTwo => "REST over HTTP/2",
            Way::Vault => "API of Vault over HTTP/1.1",
        }
    }
}

/// Connections in every protocol, as many to each node.
pub(super) struct Ways {
    grpc: Nodes,
    one: Vec<Client>,
    two: Vec<Client>,
    addresses: Vec<String>,
    token: HeaderValue,
}

impl Ways {
    pub(super) async fn connect(config: &ClientConfig) -> Result<Ways, Fault> {
        let missing = |what: &str| Fault::Unexpected(format!("the settings of a new cluster have no {what}"));
        let certificate = config.ca_pem.as_deref().ok_or_else(|| missing("authority"))?;
        let certificate = String::from_utf8_lossy(certificate);
        let token = config.token.as_ref().ok_or_else(|| missing("token"))?;
        let token = HeaderValue::try_from(format!("Bearer {}", token.expose())).map_err(Fault::cluster("take the token"))?;
        Ok(Ways {
            grpc: Nodes::of_cluster(config, CONNECTIONS).await?,
            one: Http::One.clients(&certificate)?,
            two: Http::Two.clients(&certificate)?,
            addresses: config.endpoints.clone(),
            token,
        })
    }

    pub(super) fn nodes(&self) -> usize {
        self.addresses.len()
    }

    /// Reads `/metrics` of one node: how long that takes, and the bytes of the answer.
    pub(super) async fn scrape(&self, turn: usize) -> Result<(Duration, usize), Fault> {
        let node = turn % self.nodes();
        let client = &self.one[0];
        let address = format!("{}/metrics", self.addresses[node]);
        let asked = Instant::now();
        let answer = client.get(address).header("authorization", &self.token).send().await;
        let answer = answer.and_then(reqwest::Response::error_for_status).map_err(Fault::cluster("read the metrics"))?;
        let bytes = answer.bytes().await.map_err(Fault::cluster("read the metrics"))?;
        Ok((asked.elapsed(), bytes.len()))
    }

    /// Starts reading, with so many reads under way.
    pub(super) fn begin(&self, way: Way, in_flight: usize, environment: &str, window: Window) -> JoinSet<Tally> {
        let clients = match way {
            Way::Grpc => return measure::begin_calls(Work::Reads, in_flight, &self.grpc, environment, window),
            Way::RestOne | Way::Vault => &self.one,
            Way::RestTwo => &self.two,
        };
        let nodes = self.nodes();
        worker::start(in_flight, nodes, window, |worker| {
            let places = spread(worker, in_flight, nodes).into_iter();
            let place = |(node, turn): (usize, usize)| {
                let client = clients[turn % (CONNECTIONS / nodes).max(1)].clone();
                (node, Reader { client, start: start(way, &self.addresses[node], environment), token: self.token.clone() })
            };
            (Job { way, dice: Dice::of_worker(worker) }, places.map(place).collect())
        })
    }
}

/// What stands before the path of a secret.
fn start(way: Way, address: &str, environment: &str) -> String {
    match way {
        Way::Vault => format!("{address}/v1/{environment}/data/"),
        _ => format!("{address}/api/v1/environments/{environment}/secrets/"),
    }
}

/// The way to one node.
struct Reader {
    client: Client,
    start: String,
    token: HeaderValue,
}

/// What one worker asks.
struct Job {
    way: Way,
    dice: Dice,
}

#[derive(Deserialize)]
struct Secret {
    value: String,
}

#[derive(Deserialize)]
struct Enveloped<T> {
    data: T,
}

impl Caller for Job {
    type Connection = Reader;

    async fn call(&mut self, reader: &mut Reader) -> Outcome {
        let address = format!("{}{}", reader.start, read_path(self.dice.secret()));
        let asked = Instant::now();
        (asked, read(self.way, reader, &address).await.map(|()| 1))
    }
}

async fn read(way: Way, reader: &Reader, address: &str) -> Result<(), String> {
    let request = reader.client.get(address).header("authorization", &reader.token);
    let answer = request.send().await.map_err(|error| error.to_string())?;
    let status = answer.status();
    let body = answer.bytes().await.map_err(|error| error.to_string())?;
    if !status.is_success() {
        return Err(format!("{status}: {}", String::from_utf8_lossy(&body)));
    }
    let value = match way {
        Way::Vault => serde_json::from_slice::<Enveloped<Enveloped<Secret>>>(&body).map(|read| read.data.data.value),
        _ => serde_json::from_slice::<Secret>(&body).map(|read| read.value),
    };
    match value {
        Ok(value) if value.len() == VALUE_BYTES => Ok(()),
        Ok(value) => Err(format!("a node answered with {} bytes, not {VALUE_BYTES}", value.len())),
        Err(error) => Err(format!("an answer does not read: {error}")),
    }
}
