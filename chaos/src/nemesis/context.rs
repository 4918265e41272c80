//! The state that all faults share: the nodes, a client, the recorder, and the locks that keep faults from conflicting.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use chaos_history::CheckResult;
use proto_client::{Client, v1};
use rand::{RngExt, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::cleanup::Cleanup;
use crate::{
    cluster::{LocalCluster, node::Node},
    error::RunError,
    fork::Fork,
    recorder::Recorder,
    results::Results,
    stop::StopSignal,
    workload::KeySpace,
};

const RESTART_INVARIANT: &str = "a node restarts on a healthy disk";
/// The timeout of an administrative request while faults are active.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_millis(800);
/// How long to wait for a restarted node to respond before moving on.
const RESTART_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The state of a node after it was restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RestartOutcome {
    Responding,
    /// The process runs but does not respond, which is expected without a quorum.
    Unresponsive,
}

impl std::fmt::Display for RestartOutcome {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            RestartOutcome::Responding => write!(formatter, "responds again"),
            RestartOutcome::Unresponsive => {
                write!(formatter, "runs again, but had not responded after {} s", RESTART_TIMEOUT.as_secs())
            }
        }
    }
}

pub(crate) struct FaultContext {
    /// The cluster that this run started; `None` with `--attach`.
    pub(crate) cluster: Option<Arc<LocalCluster>>,
    pub(crate) client: Client,
    pub(crate) recorder: Recorder,
    /// The secrets that the workload uses.
    pub(crate) secrets: KeySpace,
    /// Undoes faults in an attached cluster. It also has the name of the environment.
    pub(crate) cleanup: Arc<Cleanup>,
    /// Held by the fault that is changing the network.
    pub(crate) network_lock: Mutex<()>,
    /// Held by the fault that is changing the membership.
    pub(crate) members: Mutex<Members>,
    /// Held by the fault that is rotating the environment's key or sealing it.
    pub(crate) environment_lock: Mutex<()>,
    pub(crate) results: Results,
    /// The promotions so far, oldest first.
    pub(crate) forks: Mutex<Vec<Fork>>,
    /// Ends the run early. No fault is started once it is set.
    pub(crate) stop: StopSignal,
}

/// Tracks the members that faults add.
#[derive(Debug)]
pub(crate) struct Members {
    /// No id is used twice.
    pub(crate) next_id: u64,
    /// Added members that could not be removed yet.
    pub(crate) extra: Vec<u64>,
}

impl FaultContext {
    /// Fails for an attached cluster.
    pub(crate) fn cluster(&self) -> Result<&Arc<LocalCluster>, RunError> {
        self.cluster.as_ref().ok_or_else(|| RunError::invalid("this fault", "it needs a cluster that this run started"))
    }

    /// Records one check of an invariant. `violation` is `None` if the invariant held; otherwise the run stops.
    pub(crate) fn record_assertion(&self, invariant: &'static str, violation: Option<String>) {
        self.results.add_excusable(CheckResult::new(invariant, 1, "cases").with_violations(violation));
    }

    /// Records an error as a violation of `invariant`, unless it is a failure of the harness.
    pub(crate) fn record_outcome<T>(&self, invariant: &'static str, outcome: &Result<T, RunError>) {
        if !outcome.as_ref().is_err_and(RunError::is_harness_failure) {
            self.record_assertion(invariant, outcome.as_ref().err().map(RunError::to_string));
        }
    }

    /// Sleeps between two polls of a long wait. Fails if the harness has failed meanwhile, because the wait would then blame Holdfast.
    pub(crate) async fn pause(&self, duration: Duration) -> Result<(), RunError> {
        tokio::time::sleep(duration).await;
        match self.stop.first_harness_failure() {
            Some(_) => Err(RunError::harness("See the first failure.")("this fault was abandoned")),
            None => Ok(()),
        }
    }

    /// A client with a short timeout.
    pub(crate) fn admin_client(&self) -> Client {
        self.client.with_timeout(REQUEST_TIMEOUT)
    }

    /// The cluster's status, according to the first node that responds.
    pub(crate) async fn status(&self) -> Result<v1::StatusResponse, RunError> {
        let status = self.admin_client().cluster().status(v1::StatusRequest {}).await;
        status.map_err(RunError::call("get the cluster status"))
    }

    /// The leader's id, if the node that responds knows one.
    pub(crate) async fn leader(&self) -> Option<u64> {
        let status = self.client.with_timeout(PROBE_TIMEOUT).cluster().status(v1::StatusRequest {}).await.ok()?;
        Some(status.leader_id).filter(|id| *id > 0)
    }

    /// Locks a random running node, preferring the leader half of the time. Fails if other faults hold every node.
    pub(crate) async fn lock_random_node(&self, rng: &mut ChaCha8Rng) -> Result<OwnedMutexGuard<Node>, RunError> {
        let mut nodes = self.cluster()?.nodes();
        nodes.shuffle(rng);
        if rng.random_bool(0.5)
            && let Some(leader) = self.leader().await
            && let Some(index) = nodes.iter().position(|(id, _)| *id == leader)
        {
            nodes.swap(0, index);
        }
        for (_, node) in nodes {
            if let Ok(mut node) = node.try_lock_owned()
                && !node.is_leaving
                && node.is_running()
            {
                return Ok(node);
            }
        }
        Err(RunError::invalid("a target", "other faults hold every node"))
    }

    /// Locks all nodes that are not leaving, in the order of their ids, waiting for other faults to release them.
    pub(crate) async fn lock_all_nodes(&self) -> Result<Vec<OwnedMutexGuard<Node>>, RunError> {
        let mut locked = Vec::new();
        for (_, node) in self.cluster()?.nodes() {
            locked.extend(Some(node.lock_owned().await).filter(|node| !node.is_leaving));
        }
        Ok(locked)
    }

    /// Starts a node and waits until it responds. The wait is limited, because the cluster may have no quorum.
    pub(crate) async fn start_and_wait(&self, node: &mut Node) -> Result<RestartOutcome, RunError> {
        node.start()?;
        self.wait_until_responding(node).await
    }

    /// Waits for a node that was just started. If it exits although the harness works, that is a violation.
    pub(crate) async fn wait_until_responding(&self, node: &mut Node) -> Result<RestartOutcome, RunError> {
        let client = self.client_of(node.spec.id).await?;
        let deadline = Instant::now() + RESTART_TIMEOUT;
        while Instant::now() < deadline {
            if client.tokens().lookup_self(v1::LookupSelfRequest {}).await.is_ok() {
                self.record_assertion(RESTART_INVARIANT, None);
                return Ok(RestartOutcome::Responding);
            }
            if !node.is_running() {
                node.rule_out_harness_failure()?;
                // This exit is reported here, so the supervisor must not report it again.
                node.should_run = false;
                let reason = format!("it exited after its restart: {}", node.describe_exit());
                let outcome = Err(RunError::invalid(format!("node {}", node.spec.id), reason));
                self.record_outcome(RESTART_INVARIANT, &outcome);
                return outcome;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(RestartOutcome::Unresponsive)
    }

    /// A client of only this node, with a short timeout.
    pub(crate) async fn client_of(&self, id: u64) -> Result<Client, RunError> {
        Ok(self.cluster()?.client(Some(id)).await?.with_timeout(PROBE_TIMEOUT))
    }
}
