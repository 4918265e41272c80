//! Waits until a node that is new, moved or repaired is a full replica again.

use std::time::{Duration, Instant};

use proto_client::{Client, v1};

use super::{FaultContext, process::name};
use crate::{cluster::node::Node, error::RunError};

/// Generous, because a timeout is a violation and other faults may be active. Copying the audit log takes longer the longer a run
/// lasts, so the timeout restarts whenever the copy makes progress.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(180);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits until the node serves requests, has applied everything that was committed before this call, has the whole audit log, and
/// has no unrepaired damage. Fails at once if the node exits.
pub(super) async fn wait_until_caught_up(context: &FaultContext, node: &mut Node) -> Result<(), RunError> {
    let client = context.client_of(node.spec.id).await?.with_timeout(REQUEST_TIMEOUT);
    let committed_index = statuses(context).await?.into_iter().flatten().map(|status| status.committed_index).max().unwrap_or(0);
    let mut deadline = Instant::now() + CATCH_UP_TIMEOUT;
    let mut first_record = u64::MAX;
    loop {
        let reason = match serving_status(&client).await {
            Ok(status) => {
                if status.journal_first_seq < first_record {
                    first_record = status.journal_first_seq;
                    deadline = Instant::now() + CATCH_UP_TIMEOUT;
                }
                let Some(reason) = describe_lag(&status, committed_index) else { return Ok(()) };
                reason
            }
            Err(error) => error.to_string(),
        };
        if !node.is_running() {
            node.rule_out_harness_failure()?;
            // The caller reports this exit, so the supervisor must not report it again.
            node.should_run = false;
            return Err(RunError::invalid(name(node), format!("it exited: {}", node.describe_exit())));
        }
        if Instant::now() > deadline {
            return Err(RunError::invalid(name(node), format!("it has not caught up after {CATCH_UP_TIMEOUT:?}: {reason}")));
        }
        context.pause(POLL_INTERVAL).await?;
    }
}

/// Each node's own status, or `None` if it does not respond.
pub(super) async fn statuses(context: &FaultContext) -> Result<Vec<Option<v1::StatusResponse>>, RunError> {
    let mut requests = Vec::new();
    for (id, _) in context.cluster()?.nodes() {
        let client = context.client_of(id).await?.with_timeout(REQUEST_TIMEOUT);
        requests.push(async move { client.cluster().status(v1::StatusRequest {}).await.ok() });
    }
    Ok(futures::future::join_all(requests).await)
}

/// The node's status, once it has answered a request that needs a quorum.
async fn serving_status(client: &Client) -> Result<v1::StatusResponse, RunError> {
    client.tokens().lookup_self(v1::LookupSelfRequest {}).await.map_err(RunError::call("send it a request"))?;
    client.cluster().status(v1::StatusRequest {}).await.map_err(RunError::call("get its status"))
}

/// Says why the node is not a full replica at the log index `index`, if it is not.
pub(super) fn describe_lag(status: &v1::StatusResponse, index: u64) -> Option<String> {
    if let Some(damage) = status.damages.first() {
        return Some(format!("its {} is still damaged: {} {}", damage.part, damage.found, damage.failed).trim_end().to_owned());
    }
    if let Some(missing) = &status.missing_records {
        return Some(missing.text.clone());
    }
    (status.applied_index < index).then(|| format!("it has applied entry {}, but not entry {index}", status.applied_index))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_lags_while_it_is_behind_damaged_or_missing_audit_records() {
        let healthy = v1::StatusResponse { applied_index: 7, ..Default::default() };
        assert_eq!(describe_lag(&healthy, 7), None);
        assert!(describe_lag(&healthy, 8).is_some());
        assert!(describe_lag(&v1::StatusResponse { damages: vec![v1::Damage::default()], ..healthy.clone() }, 7).is_some());
        assert!(describe_lag(&v1::StatusResponse { missing_records: Some(Default::default()), ..healthy }, 7).is_some());
    }
}
