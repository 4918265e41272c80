//! Process faults for an attached cluster (`--attach`), whose nodes are stopped and started by the operator's commands. Each
//! command's effect is verified: the node must respond before the stop, not respond after it, and respond again after the start.

use std::time::{Duration, Instant};

use proto_client::{Client, v1};
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use super::{FaultContext, Injection};
use crate::error::RunError;

const REQUEST_TIMEOUT: Duration = Duration::from_millis(800);
/// How long a node may keep responding after the stop command has succeeded.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node may take to respond after the start command.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// A node is considered stopped after this many consecutive failed health requests.
const FAILED_PROBES_MIN: u32 = 2;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A member, and a client that is connected only to it.
struct Target {
    member: v1::Member,
    client: Client,
}

pub(super) async fn stop_one(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let targets = targets(context).await?;
    let target = targets.choose(rng).ok_or_else(|| RunError::invalid("a target", "the cluster names no member"))?;
    let stopped = target.stop(context).await;
    if stopped.is_ok() {
        tokio::time::sleep(duration).await;
    }
    // Start the node even if the stop failed, because the command may have stopped it anyway.
    let restarted = target.start(context).await;
    stopped?;
    let evidence = format!("it stopped responding, and responded again {} ms after its start", restarted?.as_millis());
    Ok(Injection::of(format!("node {}", target.member.node_id), evidence))
}

pub(super) async fn stop_all(context: &FaultContext, duration: Duration) -> Result<Injection, RunError> {
    let targets = targets(context).await?;
    let mut stopped = Ok(());
    for target in &targets {
        stopped = stopped.and(target.stop(context).await);
    }
    tokio::time::sleep(duration).await;
    // Start all nodes before waiting for any, because a node needs a quorum to respond.
    let mut started = Ok(());
    for target in &targets {
        started = started.and(context.cleanup.start(&target.member).await);
    }
    started?;
    for target in &targets {
        target.wait_until_responding().await?;
    }
    stopped?;
    Ok(Injection::of("all nodes", format!("all {} nodes stopped responding, and all respond again", targets.len())))
}

pub(super) async fn restart_each(context: &FaultContext, duration: Duration) -> Result<Injection, RunError> {
    let targets = targets(context).await?;
    for target in &targets {
        let stopped = target.stop(context).await;
        let restarted = target.start(context).await;
        stopped?;
        restarted?;
        tokio::time::sleep(duration).await;
    }
    Ok(Injection::of("all nodes, one by one", format!("{} nodes stopped responding in turn, and respond again", targets.len())))
}

/// Pairs each member with its own client. Fails if a member is unreachable, because its stop could not be verified.
async fn targets(context: &FaultContext) -> Result<Vec<Target>, RunError> {
    let mut clients = Vec::new();
    for (_, client) in context.client.each_node() {
        let client = client.with_timeout(REQUEST_TIMEOUT);
        if let Ok(health) = client.cluster().health(v1::HealthRequest {}).await {
            clients.push((health.node_id, client));
        }
    }
    let target = |member: v1::Member| {
        let found = clients.iter().find(|(id, _)| *id == member.node_id).map(|(_, client)| client.clone());
        let unreachable =
            || RunError::invalid(format!("node {}", member.node_id), "it does not respond at any address in the client settings");
        Ok(Target { client: found.ok_or_else(unreachable)?, member })
    };
    context.status().await?.members.into_iter().map(target).collect()
}

impl Target {
    async fn is_unresponsive(&self) -> bool {
        self.client.cluster().health(v1::HealthRequest {}).await.is_err()
    }

    /// Stops the node and verifies that it no longer responds.
    async fn stop(&self, context: &FaultContext) -> Result<(), RunError> {
        context.cleanup.stop(&self.member).await?;
        let deadline = Instant::now() + STOP_TIMEOUT;
        let mut failed_probes = 0;
        while failed_probes < FAILED_PROBES_MIN {
            failed_probes = if self.is_unresponsive().await { failed_probes + 1 } else { 0 };
            if Instant::now() > deadline {
                return Err(self.missed(&format!("it still responds {STOP_TIMEOUT:?} after it was stopped")));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Starts the node, and returns how long it took to respond.
    async fn start(&self, context: &FaultContext) -> Result<Duration, RunError> {
        context.cleanup.start(&self.member).await?;
        self.wait_until_responding().await
    }

    async fn wait_until_responding(&self) -> Result<Duration, RunError> {
        let began = Instant::now();
        while self.is_unresponsive().await {
            if began.elapsed() > START_TIMEOUT {
                return Err(self.missed(&format!("it does not respond {START_TIMEOUT:?} after it was started")));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(began.elapsed())
    }

    fn missed(&self, reason: &str) -> RunError {
        RunError::invalid(format!("node {}", self.member.node_id), reason)
    }
}
