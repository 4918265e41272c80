//! Renews the certificates of running nodes, with the same certificate authority.

use std::time::{Duration, Instant};

use proto_client::{Client, v1};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{FaultContext, Injection, process::name};
use crate::{cluster::node::Node, error::RunError};

const INVARIANT: &str = "a running node loads renewed certificates and presents them to new connections";
/// Logged once a node has loaded its initial certificates.
const STARTED_LOG_LINE: &str = "node started";
/// Logged once a node has loaded renewed certificates.
const REPLACED_LOG_LINE: &str = "certificates were replaced";
/// A node checks its certificate files every two seconds. The rest is a margin for busy machines.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Renews the certificates of one node, or of all nodes in turn.
pub(super) async fn certificates(
    context: &FaultContext,
    duration: Duration,
    rng: &mut ChaCha8Rng,
) -> Result<Injection, RunError> {
    if rng.random_bool(0.5) {
        let mut node = context.lock_random_node(rng).await?;
        let evidence = renew(context, &mut node).await?;
        return Ok(Injection::of(name(&node), evidence));
    }
    let mut descriptions = Vec::new();
    let mut missed = Err(RunError::invalid("certificates", "no node runs"));
    for (_, node) in context.cluster()?.nodes() {
        let mut node = node.lock_owned().await;
        match renew(context, &mut node).await {
            Ok(evidence) => descriptions.push(format!("{}: {evidence}", name(&node))),
            Err(error) => missed = Err(error),
        }
        drop(node);
        tokio::time::sleep(duration).await;
    }
    if descriptions.is_empty() { missed } else { Ok(Injection::of("all nodes, one by one", descriptions.join("; "))) }
}

/// The caller holds the node's lock, so no other fault affects the process. A network fault may still be active.
async fn renew(context: &FaultContext, node: &mut Node) -> Result<String, RunError> {
    if node.is_leaving || !node.is_running() || !node.log_since_start().contains(STARTED_LOG_LINE) {
        return Err(RunError::invalid(name(node), "it is starting or leaving the cluster"));
    }
    let before = node.log_bytes();
    let began = Instant::now();
    context.cluster()?.renew_certificates(node.spec.id).await?;
    while !node.log_after(before).contains(REPLACED_LOG_LINE) {
        if !node.is_running() {
            return Err(RunError::invalid(name(node), "it exited before it could load the new certificates"));
        }
        if began.elapsed() > RELOAD_TIMEOUT {
            let violation = format!("{} has not loaded them after {RELOAD_TIMEOUT:?}: {}", name(node), node.log_tail(2));
            context.record_assertion(INVARIANT, Some(violation.clone()));
            return Ok(violation);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let reloaded = format!("new certificates loaded after {} ms", began.elapsed().as_millis());
    let connection = check_new_connection(context, node).await?;
    context.record_assertion(INVARIANT, connection.as_ref().err().cloned());
    let (Ok(connection) | Err(connection)) = connection;
    Ok(format!("{reloaded}; {connection}"))
}

/// Checks that the node accepts a new connection; the inner error is a violation. The check is skipped during a network fault.
async fn check_new_connection(context: &FaultContext, node: &mut Node) -> Result<Result<String, String>, RunError> {
    let Ok(_healthy_network) = context.network_lock.try_lock() else {
        return Ok(Ok("no new connection was tried, because a network fault was active".to_owned()));
    };
    let config = context.cluster()?.client_config_for([node.spec.client.clone()])?;
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    loop {
        // A client reuses its connection, so each attempt needs a new client.
        let client = Client::connect(config.clone()).await.map_err(RunError::cluster("connect to a node"))?;
        match client.with_timeout(REQUEST_TIMEOUT).cluster().health(v1::HealthRequest {}).await {
            Ok(_) => return Ok(Ok("a new connection succeeded".to_owned())),
            Err(_) if !node.is_running() => return Ok(Ok("it exited before a new connection was made".to_owned())),
            Err(error) if Instant::now() > deadline => {
                return Ok(Err(format!("{} accepts no new connection: {}", name(node), error.message)));
            }
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
