//! Clock skew. The machine's clock is never changed: a debug build of the server reads an offset from its environment.

use std::time::{Duration, Instant};

use proto_client::v1;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{FaultContext, Injection, process::name};
use crate::{
    cluster::{capabilities::CLOCK_OFFSET_VARIABLE, node::Node},
    error::RunError,
};

/// Logged by a debug build that has applied the offset, on leaders and followers alike.
const OFFSET_LOG_LINE: &str = "the clock of this node is off";
/// Well below the hour of log time for which receipts (the records that deduplicate retries) are kept.
const OFFSET_MS_MAX: i64 = 5 * 60 * 1000;
/// How long a node may take to become the leader while other faults are active.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Restarts one node with a skewed clock and makes it the leader, because only the leader's clock is used.
pub(super) async fn clock(context: &FaultContext, duration: Duration, rng: &mut ChaCha8Rng) -> Result<Injection, RunError> {
    let mut node = context.lock_random_node(rng).await?;
    let offset_ms = rng.random_range(30_000..OFFSET_MS_MAX) * if rng.random_bool(0.5) { 1 } else { -1 };
    let before = node.log_bytes();
    node.kill().await?;
    node.variables = vec![(CLOCK_OFFSET_VARIABLE.to_owned(), offset_ms.to_string())];
    let led = match context.start_and_wait(&mut node).await {
        Ok(_) => make_leader(context, &node, duration).await,
        Err(error) => Err(error),
    };
    let offset_applied = node.log_after(before).contains(OFFSET_LOG_LINE);
    node.variables.clear();
    node.kill().await?;
    let restarted = context.start_and_wait(&mut node).await?;
    led?;
    if !offset_applied {
        return Err(RunError::invalid(name(&node), "it never applied the clock offset"));
    }
    let offset_seconds = offset_ms.abs() / 1000;
    let direction = if offset_ms > 0 { "ahead" } else { "behind" };
    Ok(Injection::of(name(&node), format!("it led with a clock {offset_seconds} s {direction}, and {restarted}")))
}

/// Transfers leadership to the node, and then waits for `duration`.
async fn make_leader(context: &FaultContext, node: &Node, duration: Duration) -> Result<(), RunError> {
    let deadline = Instant::now() + LEADERSHIP_TIMEOUT;
    while context.leader().await != Some(node.spec.id) {
        if Instant::now() > deadline {
            return Err(RunError::invalid(
                name(node),
                format!("with a skewed clock, it did not become the leader within {LEADERSHIP_TIMEOUT:?}"),
            ));
        }
        // A transfer is refused while the node lags or there is no leader, so errors are ignored and it is retried.
        // `even_so` is the API's name for force.
        let _ =
            context.admin_client().cluster().transfer_leader(v1::MemberRequest { node_id: node.spec.id, even_so: false }).await;
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    tokio::time::sleep(duration).await;
    Ok(())
}
