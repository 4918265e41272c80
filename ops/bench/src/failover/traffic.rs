//! The workload: clients that write and read continuously, and record the history.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use chaos_history::{Call, Expect, Outcome};
use chaos_rig::evidence;
use proto_client::{Client, v1};
use tokio::task::JoinSet;

use super::{
    cluster::Cluster,
    history::{History, Recording},
};
use crate::error::BenchError;

/// The environment that is written to.
pub(super) const ENVIRONMENT: &str = "development";
/// The pause between two requests of one client. The run measures the faults, not the machine's capacity.
const REQUEST_INTERVAL: Duration = Duration::from_millis(5);
/// A reader uses a single node, which may be down, so its timeout is short.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// The secret that a writer writes.
pub(super) fn writer_path(writer: usize) -> String {
    format!("drill/writer-{writer}")
}

/// The running writers and readers.
pub(super) struct Load {
    stop: Arc<AtomicBool>,
    history: Arc<History>,
    tasks: JoinSet<()>,
}

impl Load {
    /// Starts the clients. Writers use all nodes, each starting at a different one. A reader uses a single node.
    pub(super) async fn start(cluster: &Cluster, writers: u64, readers: u64) -> Result<Load, BenchError> {
        let writers = writers as usize;
        let readers = readers as usize;
        let stop = Arc::new(AtomicBool::new(false));
        let history = Arc::new(History::new(writers, cluster.nodes()));
        let mut tasks = JoinSet::new();
        for writer in 0..writers {
            let client = cluster.client_starting_at(writer).await?;
            tasks.spawn(write(client, writer, stop.clone(), history.clone()));
        }
        for reader in 0..readers {
            let node = reader % cluster.nodes();
            let client = cluster.client_for_node(node).await?.with_timeout(READ_TIMEOUT);
            tasks.spawn(read(client, node, reader, stop.clone(), history.clone()));
        }
        Ok(Load { stop, history, tasks })
    }

    pub(super) fn history(&self) -> &History {
        &self.history
    }

    /// Waits for the requests in flight, and returns the recorded history.
    pub(super) async fn finish(mut self) -> Recording {
        self.stop.store(true, Ordering::Relaxed);
        while self.tasks.join_next().await.is_some() {}
        self.history.take()
    }
}

async fn write(client: Client, writer: usize, stop: Arc<AtomicBool>, history: Arc<History>) {
    let mut iteration = 0_u64;
    while !stop.load(Ordering::Relaxed) {
        iteration += 1;
        let text = format!("writer {writer}, write {iteration}");
        let put = v1::PutRequest {
            environment: ENVIRONMENT.to_owned(),
            path: writer_path(writer),
            value: Some(v1::Value { kind: Some(v1::value::Kind::Bytes(text.clone().into_bytes().into())) }),
            ..v1::PutRequest::default()
        };
        let write = history.begin(writer, writer_path(writer), Call::Put { value: text, expect: Expect::Anything });
        let response = client.with_request_id(write.request).secrets().put(put).await;
        history.record_write(write, response.ok().map(|response| response.version));
        tokio::time::sleep(REQUEST_INTERVAL).await;
    }
}

async fn read(client: Client, node: usize, reader: usize, stop: Arc<AtomicBool>, history: Arc<History>) {
    let mut iteration = reader;
    while !stop.load(Ordering::Relaxed) {
        iteration += 1;
        let writer = iteration % history.writers();
        if history.has_written(writer) {
            let get = v1::GetRequest { environment: ENVIRONMENT.to_owned(), path: writer_path(writer), version: 0 };
            let read = history.begin(history.writers() + reader, writer_path(writer), Call::Get);
            match client.with_request_id(read.request).secrets().get(get).await {
                Ok(response) => {
                    let version = response.version.map_or(0, |version| version.version);
                    history.record_read(read, node, Outcome::Found { version, value: evidence::text(response.value.as_ref()) });
                }
                Err(_) => history.record_failed_read(),
            }
        }
        tokio::time::sleep(REQUEST_INTERVAL).await;
    }
}
