//! The checks that follow healing: recovery, the last windows, and the state of every node.

use std::time::{Duration, Instant};

use chaos_history::{Call, CheckResult, Expect, Operation, replicas_agree};
use chaos_rig::evidence;
use proto_client::Client;
use uuid::Uuid;

use super::{
    Checker, REQUEST_TIMEOUT,
    retry::{RETRY_INTERVAL, Retry},
};
use crate::{
    cluster::{LocalCluster, capabilities::cli_path},
    error::RunError,
    nemesis::FaultContext,
    shell,
    workload::{CHECKER_CLIENT, change, outcome},
};

const READABLE: &str = "after healing, every node responds and the final state can be read";
const AUDIT_VERIFY: &str = "`holdfast audit verify --all-nodes` finds nothing";
/// A write must succeed within this time after healing.
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(10);
/// The runner waits longer, so that the report can say how late the recovery was.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);

/// Writes once before any fault, so that a wrong environment or a missing permission in an attached cluster is not blamed on Holdfast.
pub(crate) async fn require_write_access(context: &FaultContext) -> Result<(), RunError> {
    let window = context.secrets.hold_current(&context.recorder);
    let written = write(context, &format!("{}preflight", window.folder), REQUEST_TIMEOUT).await;
    written
        .map_err(RunError::cluster("write below chaos/ before the first fault (check --environment and the token's permissions)"))
}

/// Retries a write until it succeeds, and checks how long that took.
pub(crate) async fn check_recovery(context: &FaultContext) {
    let began = Instant::now();
    let window = context.secrets.hold_current(&context.recorder);
    let key = format!("{}alive", window.folder);
    let recovered = loop {
        match write(context, &key, WRITE_TIMEOUT).await {
            Ok(()) => break Ok(began.elapsed()),
            Err(error) if began.elapsed() > RECOVERY_TIMEOUT => break Err(error),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    };
    context.results.add_excusable(recovery_result(recovered));
}

async fn write(context: &FaultContext, key: &str, timeout: Duration) -> Result<(), String> {
    let request = Uuid::new_v4();
    let called_ns = context.recorder.now_ns();
    let call = Call::Put { value: format!("alive-{request}"), expect: Expect::Anything };
    let client = context.client.with_timeout(timeout).with_request_id(request);
    let response = change::send(&client, &context.secrets.environment, key, &call, 0).await;
    let error = response.as_ref().err().map(ToString::to_string);
    context.recorder.record(Operation {
        client: CHECKER_CLIENT,
        request,
        record: response.as_ref().ok().map(|(record, _)| *record),
        called_ns,
        returned_ns: context.recorder.now_ns(),
        key: key.to_owned(),
        call,
        outcome: response.map_or_else(|error| outcome::failed(&error, key), |(_, outcome)| outcome),
        message: error.clone().unwrap_or_default(),
    });
    error.map_or(Ok(()), Err)
}

fn recovery_result(recovered: Result<Duration, String>) -> CheckResult {
    let violation = match recovered {
        Ok(after) if after <= RECOVERY_TIME_MAX => None,
        Ok(after) => Some(format!("the first write succeeded after {} ms", after.as_millis())),
        Err(error) => Some(format!("no write succeeded in {} s: {error}", RECOVERY_TIMEOUT.as_secs())),
    };
    let invariant = format!("a write succeeds within {} s of healing", RECOVERY_TIME_MAX.as_secs());
    CheckResult::new(&invariant, 1, "recoveries").with_violations(violation)
}

impl Checker {
    /// Checks everything that is left. The cluster must be healed, and the workload stopped.
    pub(crate) async fn finish(&mut self) {
        match self.check_final_state().await {
            Err(error) if error.is_harness_failure() => self.context.stop.harness_failure(&error),
            result => {
                let violation = result.err().map(|error| error.to_string());
                self.context.results.add_excusable(CheckResult::new(READABLE, 1, "clusters").with_violations(violation));
            }
        }
    }

    async fn check_final_state(&mut self) -> Result<(), RunError> {
        let context = self.context.clone();
        if let Some(cluster) = &context.cluster {
            cluster.wait_until_ready().await?;
        }
        self.check_windows(context.secrets.current_number(&context.recorder) + 1, Retry::AfterHealing).await?;
        let nodes = node_clients(&context).await?;
        let clients: Vec<Client> = nodes.iter().map(|(_, client)| client.clone()).collect();
        if clients.len() > 1 {
            context.results.add(replicas_agree(&evidence::replica_states(&clients).await?));
        } else {
            context.results.declare_optional(&replicas_agree(&[]).invariant, "replicas");
        }
        let from_seq = self.rechecker.first_retained_seq();
        self.rechecker.check_all(&nodes, self.journal_read).await?;
        context.results.declare_optional(AUDIT_VERIFY, "nodes");
        if let Some(cluster) = context.cluster.as_ref().filter(|cluster| cli_path(&cluster.binary).exists()) {
            context.results.add(verify_with_cli(cluster, from_seq).await?);
        }
        Ok(())
    }
}

/// A name and a client for each node, including members that were added during the run.
async fn node_clients(context: &FaultContext) -> Result<Vec<(String, Client)>, RunError> {
    let Some(cluster) = &context.cluster else { return Ok(context.client.with_timeout(REQUEST_TIMEOUT).each_node()) };
    let mut nodes = Vec::new();
    for (id, _) in cluster.nodes() {
        nodes.push((format!("node {id}"), cluster.client(Some(id)).await?.with_timeout(REQUEST_TIMEOUT)));
    }
    Ok(nodes)
}

/// Verifies the journals with the CLI, whose implementation is independent of this program's checkers. In a long run it starts at
/// `from_seq`, because the earlier records have been verified on every node already.
async fn verify_with_cli(cluster: &LocalCluster, from_seq: Option<u64>) -> Result<CheckResult, RunError> {
    // The configuration file may also list nodes that are not running.
    let endpoints = cluster.client_config(None).await?.endpoints;
    let mut command = tokio::process::Command::new(cli_path(&cluster.binary));
    command.env("HOLDFAST_CONFIG", cluster.client_toml()).env("HOLDFAST_ADDR", endpoints.join(","));
    command.args(["audit", "verify", "--all-nodes"]).stdin(std::process::Stdio::null());
    command.args(from_seq.map(|seq| format!("--from-seq={seq}")));
    let violation = shell::output(command).await.err().map(|error| error.to_string());
    Ok(CheckResult::new(AUDIT_VERIFY, endpoints.len(), "nodes").with_violations(violation))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_recovery_is_a_violation() {
        assert!(recovery_result(Ok(Duration::from_secs(9))).holds());
        assert!(!recovery_result(Ok(Duration::from_secs(11))).holds());
        assert!(!recovery_result(Err("no leader".to_owned())).holds());
    }
}
