//! A fixed-rate load: each authenticated client follows a fixed schedule, with one request in flight. Latency is measured from
//! the scheduled time.

use std::time::{Duration, Instant};

use proto_client::v1;
use tokio::task::JoinSet;

use crate::{
    error::BenchError,
    measure::{calls::describe_status, histogram::Histogram},
    testbed::{Connection, Nodes, Rng, read_path, value, write_path},
};

/// The environment of the secrets.
pub(crate) const ENVIRONMENT: &str = "development";
/// The number of clients, which are spread over the nodes.
const CLIENTS: usize = 12;
/// The interval between two requests of one client. It is long enough not to saturate the machine.
const REQUEST_INTERVAL: Duration = Duration::from_millis(40);
/// On average, one in this many requests is a write.
const REQUESTS_PER_WRITE: u64 = 5;
/// How long a request may take after the last one was due.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Latencies and failures. Latency is measured from the scheduled time of a request, to avoid coordinated omission.
#[derive(Clone, Debug, Default)]
pub(crate) struct CallStats {
    pub(crate) reads: Histogram,
    pub(crate) writes: Histogram,
    pub(crate) failed: u64,
    pub(crate) first_failure: Option<String>,
}

impl CallStats {
    pub(crate) fn add(&mut self, other: &CallStats) {
        self.reads.add(&other.reads);
        self.writes.add(&other.writes);
        self.failed += other.failed;
        self.first_failure = self.first_failure.take().or_else(|| other.first_failure.clone());
    }

    pub(crate) fn all(&self) -> Histogram {
        let mut all = self.reads.clone();
        all.add(&self.writes);
        all
    }

    /// The number of requests sent. Each one adds a journal record.
    pub(crate) fn requests_sent(&self) -> u64 {
        self.reads.count() + self.writes.count() + self.failed
    }
}

/// Runs the load for `length`.
pub(crate) async fn run(nodes: &Nodes, length: Duration) -> Result<CallStats, BenchError> {
    let begin = Instant::now();
    let mut clients = JoinSet::new();
    for client_index in 0..CLIENTS {
        let (_, connection) = nodes.route(client_index, CLIENTS).remove(0);
        clients.spawn(run_client(connection, client_index, begin, length));
    }
    let mut sum = CallStats::default();
    let deadline = tokio::time::Instant::from_std(begin + length + DRAIN_TIMEOUT);
    while let Some(stats) =
        tokio::time::timeout_at(deadline, clients.join_next()).await.map_err(BenchError::cluster("wait for clients"))?
    {
        sum.add(&stats.map_err(|error| BenchError::Unexpected(format!("a client failed: {error}")))?);
    }
    Ok(sum)
}

async fn run_client(mut connection: Connection, client_index: usize, begin: Instant, length: Duration) -> CallStats {
    let mut stats = CallStats::default();
    let mut rng = Rng::new(client_index as u64);
    // Stagger the clients over one interval.
    let mut due = begin + REQUEST_INTERVAL.mul_f64(client_index as f64 / CLIENTS as f64);
    while due < begin + length {
        tokio::time::sleep_until(due.into()).await;
        let is_write = rng.next_u64().is_multiple_of(REQUESTS_PER_WRITE);
        let outcome = if is_write { put(&mut connection, &mut rng).await } else { get(&mut connection, &mut rng).await };
        match outcome {
            Ok(()) if is_write => stats.writes.record(due.elapsed()),
            Ok(()) => stats.reads.record(due.elapsed()),
            Err(status) => {
                stats.failed += 1;
                stats.first_failure.get_or_insert_with(|| describe_status(&status));
            }
        }
        due += REQUEST_INTERVAL;
    }
    stats
}

async fn get(connection: &mut Connection, rng: &mut Rng) -> Result<(), tonic::Status> {
    let request = v1::GetRequest { environment: ENVIRONMENT.to_owned(), path: read_path(rng.secret_number()), version: 0 };
    connection.get(request).await.map(drop)
}

async fn put(connection: &mut Connection, rng: &mut Rng) -> Result<(), tonic::Status> {
    let environment = ENVIRONMENT.to_owned();
    let path = write_path(rng.secret_number());
    let request = v1::PutRequest { environment, path, value: Some(value()), ..v1::PutRequest::default() };
    connection.put(request).await.map(drop)
}
