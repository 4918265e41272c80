//! Concurrent writers and readers that record a history, which the checkers later compare with the cluster's state.

use chaos_history::{Call, Expect, Operation, Outcome};
use chaos_rig::evidence::text;
use proto::v1;
use proto_client::Client;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use uuid::Uuid;

/// The environment that the workload uses.
pub const ENVIRONMENT: &str = "development";
/// How long a client waits after a failed call.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// The instant from which the times of operations are measured.
static TIME_ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The operations of one run of the workload.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Each writer's writes, in the order attempted. The outcome of an unacknowledged write is unknown.
    pub writes: Vec<Vec<Operation>>,
    /// All answered reads.
    pub reads: Vec<Operation>,
    /// The errors of reads that failed after all retries.
    pub unanswered_reads: Vec<String>,
}

impl History {
    /// Acknowledged writes.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.writes.iter().flatten().filter(|write| write.is_answered()).count()
    }

    /// Writes that were tried and not acknowledged.
    #[must_use]
    pub fn unacknowledged(&self) -> usize {
        self.writes.iter().flatten().filter(|write| !write.is_answered()).count()
    }

    /// Appends the writes that `later` has in addition, each with an unknown outcome: they may or may not have taken effect.
    pub fn add_unacknowledged_writes(&mut self, later: &History) {
        for (writes, later) in self.writes.iter_mut().zip(&later.writes) {
            let attempts = later[writes.len()..].iter().map(|write| Operation { outcome: Outcome::Unknown, ..write.clone() });
            writes.extend(attempts);
        }
    }
}

/// A running workload. Each writer writes its own secret, and readers read all of them in turn.
pub struct Workload {
    stop: Arc<AtomicBool>,
    history: Arc<Mutex<History>>,
    tasks: JoinSet<()>,
}

/// The path of a writer's secret.
#[must_use]
pub fn path_of(writer: usize) -> String {
    format!("workload/writer-{writer}")
}

impl Workload {
    /// Starts writers and readers, spread over `clients`. They continue `history`, so that no value is written twice.
    #[must_use]
    pub fn start(clients: &[Client], writers: usize, readers: usize, mut history: History) -> Workload {
        history.writes.resize_with(writers, Vec::new);
        let stop = Arc::new(AtomicBool::new(false));
        let history = Arc::new(Mutex::new(history));
        let mut tasks = JoinSet::new();
        for writer in 0..writers {
            let client = clients[writer % clients.len()].clone();
            tasks.spawn(write(client, writer, stop.clone(), history.clone()));
        }
        for reader in 0..readers {
            let client = clients[reader % clients.len()].clone();
            tasks.spawn(read(client, reader, stop.clone(), history.clone()));
        }
        Workload { stop, history, tasks }
    }

    /// A copy of the history so far. Take it right before a power cut: a later acknowledgement may rely on a sync that the
    /// failing disk did not perform.
    ///
    /// # Panics
    /// When a task panicked.
    #[must_use]
    pub fn history(&self) -> History {
        self.history.lock().expect("no task panicked").clone()
    }

    /// Writes that have been acknowledged so far.
    ///
    /// # Panics
    /// When a task panicked.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.history.lock().expect("no task panicked").acknowledged()
    }

    /// Waits until `count` more writes have been acknowledged, and as many reads answered.
    ///
    /// # Panics
    /// When a task panicked, or after a minute.
    pub async fn wait_for_progress(&self, count: usize) {
        let answered = || {
            let history = self.history.lock().expect("no task panicked");
            (history.acknowledged(), history.reads.len())
        };
        let before = answered();
        let deadline = Instant::now() + Duration::from_secs(60);
        loop {
            let (writes, reads) = answered();
            if writes >= before.0 + count && reads >= before.1 + count {
                return;
            }
            assert!(Instant::now() < deadline, "the workload made no progress");
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Stops the workload and returns its history.
    ///
    /// # Panics
    /// When a task panicked.
    pub async fn finish(mut self) -> History {
        self.stop.store(true, Ordering::Relaxed);
        while let Some(result) = self.tasks.join_next().await {
            result.expect("no task panicked");
        }
        std::mem::take(&mut *self.history.lock().expect("no task panicked"))
    }

    /// Aborts the requests in flight. Use it when the cluster is gone.
    pub fn abandon(mut self) {
        self.tasks.abort_all();
    }
}

fn now_ns() -> u64 {
    u64::try_from(TIME_ORIGIN.elapsed().as_nanos()).unwrap_or(u64::MAX)
}

/// An operation on a writer's secret that begins now.
fn begin_operation(client: usize, writer: usize, call: Call) -> Operation {
    Operation {
        client: client as u32,
        request: Uuid::new_v4(),
        record: None,
        called_ns: now_ns(),
        returned_ns: u64::MAX,
        key: path_of(writer),
        call,
        outcome: Outcome::Unknown,
        message: String::new(),
    }
}

async fn write(client: Client, writer: usize, stop: Arc<AtomicBool>, history: Arc<Mutex<History>>) {
    let history = || history.lock().expect("no task panicked");
    while !stop.load(Ordering::Relaxed) {
        let index = history().writes[writer].len();
        let value = format!("w{writer}-{index}");
        let operation = begin_operation(writer, writer, Call::Put { value: value.clone(), expect: Expect::Anything });
        history().writes[writer].push(operation.clone());
        let put = v1::PutRequest {
            environment: ENVIRONMENT.into(),
            path: path_of(writer),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(value.into_bytes().into())) }),
            ..Default::default()
        };
        match client.with_request_id(operation.request).secrets().put(put).await {
            Ok(response) => {
                let outcome = Outcome::Written { version: response.version };
                history().writes[writer][index] = Operation { returned_ns: now_ns(), outcome, ..operation };
            }
            Err(_) => tokio::time::sleep(RETRY_DELAY).await,
        }
    }
}

async fn read(client: Client, reader: usize, stop: Arc<AtomicBool>, history: Arc<Mutex<History>>) {
    let history = || history.lock().expect("no task panicked");
    let writers = history().writes.len();
    let mut turn = reader;
    while !stop.load(Ordering::Relaxed) {
        turn += 1;
        let writer = turn % writers;
        let is_written = history().writes[writer].iter().any(Operation::is_answered);
        let operation = begin_operation(writers + reader, writer, Call::Get);
        let get = v1::GetRequest { environment: ENVIRONMENT.into(), path: path_of(writer), version: 0 };
        match client.with_request_id(operation.request).secrets().get(get).await {
            Ok(response) => {
                let version = response.version.as_ref().map_or(0, |version| version.version);
                let outcome = Outcome::Found { version, value: text(response.value.as_ref()) };
                history().reads.push(Operation { returned_ns: now_ns(), outcome, ..operation });
            }
            // "Not found" is a valid response for a secret that has not been written yet.
            Err(error) if error.code == tonic::Code::NotFound && !is_written => tokio::time::sleep(RETRY_DELAY).await,
            Err(error) => {
                history().unanswered_reads.push(error.to_string());
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}
