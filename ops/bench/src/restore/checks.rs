//! Checks that the restored cluster contains the old cluster's data.

use std::time::Duration;

use proto_client::{Client, v1};
use serde::Serialize;
use tokio::time::Instant;

use super::{
    RestorePlan,
    testbed::{ENVIRONMENT, Restored, path},
};
use crate::{
    error::BenchError,
    testbed::{Processes, Rng, numbered_value},
};

/// The number of values that are read back and compared, over all nodes.
const SAMPLES_MAX: u64 = 1000;
/// How long the slowest node may take to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1800);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The results of the checks.
#[derive(Clone, Debug, Serialize)]
pub(super) struct CheckSummary {
    /// The number of restored secrets, as reported by `holdfastd restore`.
    pub(super) secrets: u64,
    pub(super) values: u64,
    /// The number of values that were read back and compared.
    pub(super) read: u64,
    /// How many of those differed from what was written.
    pub(super) wrong: u64,
    /// Whether all nodes have the same state digest.
    pub(super) same_state: bool,
}

/// Waits until every node has applied a record after the restored revision.
pub(super) async fn wait_until_caught_up(nodes: &[Client], revision: u64, processes: &mut Processes) -> Result<(), BenchError> {
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    for node in nodes {
        loop {
            let reason = match status(node).await {
                Ok(status) if status.seq > revision => break,
                Ok(status) => format!("node {} is at record {}", status.node_id, status.seq),
                Err(reason) => reason,
            };
            processes.check_running()?;
            if Instant::now() > deadline {
                return Err(BenchError::Cluster { action: "wait until all nodes have caught up", reason });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

async fn status(node: &Client) -> Result<v1::StatusResponse, String> {
    node.with_timeout(REQUEST_TIMEOUT).cluster().status(v1::StatusRequest {}).await.map_err(|error| error.to_string())
}

pub(super) async fn check_all(plan: &RestorePlan, nodes: &[Client], restored: &Restored) -> Result<CheckSummary, BenchError> {
    let mut wrong = 0;
    let mut rng = Rng::new(7);
    let samples = SAMPLES_MAX.min(plan.secrets);
    for sample in 0..samples {
        let number = rng.next_u64() % plan.secrets;
        let node = &nodes[(sample % nodes.len() as u64) as usize];
        let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path(number), ..v1::GetRequest::default() };
        let response = node.secrets().get(request).await.map_err(BenchError::cluster("read a secret"))?;
        if response.value.as_ref() != Some(&numbered_value(number, plan.value_bytes as usize)) {
            wrong += 1;
        }
    }
    Ok(CheckSummary {
        secrets: restored.secrets,
        values: restored.values,
        read: samples,
        wrong,
        same_state: same_state(nodes).await?,
    })
}

/// Whether all nodes report the same state digest. Each status request adds a journal record, but reads do not change the digest.
async fn same_state(nodes: &[Client]) -> Result<bool, BenchError> {
    for _ in 0..50 {
        let mut digests = Vec::new();
        for node in nodes {
            let status = status(node).await.map_err(|reason| BenchError::Cluster { action: "get the cluster status", reason })?;
            digests.push(status.state_digest);
        }
        if digests.windows(2).all(|pair| pair[0] == pair[1]) {
            return Ok(true);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(false)
}
