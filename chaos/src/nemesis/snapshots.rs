//! Checks that the snapshots that nodes write can be loaded, with the real programs.
//!
//! No command verifies a node's local snapshot, so the check copies it into an otherwise empty data directory:
//!
//! 1. `holdfastd recover --test-copy` loads the state and verifies its digest. A test copy never contacts the cluster.
//! 2. A snapshot may lack values that were destroyed while it was written, so the recovery records every missing value as
//!    destroyed. The copy is started to read those records. A version that the cluster under test still has is a violation.
//! 3. The digest does not cover receipts, the records that deduplicate retries. So a write from just before the snapshot is retried
//!    on the copy, and must not be applied again.

use std::{
    io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use chaos_history::{Call, Expect, Outcome};
use chaos_rig::{Server, last_lines, node_arguments};
use futures::TryStreamExt;
use proto_client::{Client, ClientConfig, ClientError, v1};
use serde::Deserialize;
use uuid::Uuid;

use super::{FaultContext, corruption::sorted_entries, process::name};
use crate::{
    cluster::{READY_TIMEOUT, host, node::Node},
    error::RunError,
    workload::change,
};

const INVARIANT: &str =
    "every snapshot loads, with every value that has not been destroyed and with the receipts of recent writes";
/// Outside the workload's secrets, so that the history checkers ignore it.
const MARKER_PATH: &str = "chaos-snapshots/marker";
/// How long `holdfastd recover` may take on a busy machine.
const RECOVER_TIMEOUT: Duration = Duration::from_secs(300);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
const COPY_REMEDY: &str = "Check the free space in the --out directory, and run again.";

/// Checks the newest snapshot of every node. Call this after healing. Does nothing for an attached cluster.
pub(crate) async fn check_snapshots(context: &FaultContext) {
    context.results.declare_optional(INVARIANT, "cases");
    for (id, _) in context.cluster.iter().flat_map(|cluster| cluster.nodes()) {
        match check_newest(context, id, None).await {
            Ok(_) => {}
            Err(error) if error.is_harness_failure() => return context.stop.harness_failure(&error),
            // Nothing disturbs a healed cluster, so a check that cannot finish must not pass silently.
            Err(error) => {
                context.record_assertion(INVARIANT, Some(format!("the snapshot of node {id} could not be checked: {error}")))
            }
        }
    }
}

/// Checks the newest snapshot of one node, records the assertion, and describes the result. An error means that there is no result.
pub(super) async fn check_newest(context: &FaultContext, id: u64, marker: Option<&MarkerWrite>) -> Result<String, RunError> {
    let cluster = context.cluster()?;
    let node = cluster.nodes().into_iter().find(|(known, _)| *known == id);
    let (_, node) = node.ok_or_else(|| RunError::invalid(format!("node {id}"), "it has been removed"))?;
    let directory = cluster.scratch_path(&format!("snapshot-check-{}", Uuid::new_v4()));
    let Some(copy) = SnapshotCopy::of_newest(&*node.lock().await, directory)? else {
        return Ok("there is no snapshot to check".to_owned());
    };
    let violation = copy.find_violation(context, marker).await;
    host::require_free_space(cluster.directory())?;
    // After a violation, the files are kept for debugging.
    if !matches!(violation, Ok(Some(_))) {
        std::fs::remove_dir_all(&copy.directory).map_err(RunError::io("remove", &copy.directory))?;
    }
    let violation = violation?.map(|violation| format!("{}: {violation} (see {})", copy.description, copy.directory.display()));
    context.record_assertion(INVARIANT, violation.clone());
    Ok(violation.unwrap_or_else(|| "it loads".to_owned()))
}

/// An acknowledged write. A snapshot that is taken right after it must contain its receipt.
pub(super) struct MarkerWrite {
    request: Uuid,
    record: u64,
    outcome: Outcome,
}

impl MarkerWrite {
    /// Returns `None` if the write fails, which other faults can cause.
    pub(super) async fn send(context: &FaultContext) -> Option<MarkerWrite> {
        MarkerWrite::send_as(context, &context.admin_client(), Uuid::new_v4()).await
    }

    async fn send_as(context: &FaultContext, client: &Client, request: Uuid) -> Option<MarkerWrite> {
        let put = Call::Put { value: request.to_string(), expect: Expect::Anything };
        let response = change::send(&client.with_request_id(request), &context.secrets.environment, MARKER_PATH, &put, 0).await;
        response.ok().map(|(record, outcome)| MarkerWrite { request, record, outcome })
    }

    /// Retries the write on the copy. A failed retry shows nothing, because the environment may be sealed in the snapshot.
    async fn is_applied_again(&self, context: &FaultContext, copy: &Client) -> bool {
        let retry = MarkerWrite::send_as(context, copy, self.request).await;
        retry.is_some_and(|retry| retry.outcome != self.outcome)
    }
}

/// The output of `holdfastd recover`.
#[derive(Deserialize)]
struct RecoverOutput {
    /// The last record of the loaded state.
    revision: u64,
}

/// A node directory that has one snapshot, and no log or database.
struct SnapshotCopy {
    directory: PathBuf,
    description: String,
    /// The record at which the snapshot was taken, according to its file name.
    revision: u64,
    binary: PathBuf,
    client_address: String,
    peer_address: String,
}

impl SnapshotCopy {
    /// Returns `None` if the node has no snapshot other than one that `corrupt-file` damaged.
    fn of_newest(node: &Node, directory: PathBuf) -> Result<Option<SnapshotCopy>, RunError> {
        let snapshots = sorted_entries(&node.data_directory().join("snapshots")).into_iter().rev();
        let mut snapshots = snapshots.filter(|path| Some(path) != node.corrupted_snapshot.as_ref());
        let Some((snapshot, revision)) = snapshots.find_map(|path| revision_of(&path).map(|revision| (path, revision))) else {
            return Ok(None);
        };
        copy_node_files(node, &snapshot, &directory)
            .map_err(RunError::io("copy", &snapshot))
            .map_err(RunError::harness(COPY_REMEDY))?;
        Ok(Some(SnapshotCopy {
            directory,
            description: format!("the snapshot of {} at record {revision}", name(node)),
            revision,
            binary: node.spec.binary.clone(),
            client_address: host::free_address()?,
            peer_address: host::free_address()?,
        }))
    }

    async fn find_violation(&self, context: &FaultContext, marker: Option<&MarkerWrite>) -> Result<Option<String>, RunError> {
        // The snapshot that a promotion writes is followed by the new timeline's first record, and `recover` refuses to continue
        // without that record. A dry run still loads and verifies the state, but not the values.
        let is_at_fork = context.forks.lock().await.iter().any(|fork| fork.record == self.revision);
        if let Some(reason) = self.recover(is_at_fork).await? {
            return Ok(Some(format!("it does not load: {reason}")));
        }
        if is_at_fork {
            return Ok(None);
        }
        let (mut server, client) = self.start(context).await?;
        let missing = match self.read_missing_values(context, &mut server, &client).await {
            Ok(missing) => missing,
            Err(error) if error.is_harness_failure() => return Err(error),
            Err(error) => return Ok(Some(format!("a node that starts from it does not work: {error}"))),
        };
        if let Some(marker) = marker.filter(|marker| marker.record <= self.revision)
            && marker.is_applied_again(context, &client).await
        {
            return Ok(Some(format!("it lacks the receipt of the write at record {}: a retry was applied again", marker.record)));
        }
        for record in &missing {
            if still_exists(context, record).await? {
                let v1::AuditRecord { environment, subject, version, .. } = record;
                return Ok(Some(format!(
                    "it lacks the value of {subject} v{version} in {environment}, which was never destroyed"
                )));
            }
        }
        Ok(None)
    }

    fn holdfastd(&self, subcommand: &str) -> Command {
        let mut command = Command::new(&self.binary);
        command.arg(subcommand).args(node_arguments(&self.directory, [""; 0]));
        command.env("HOLDFAST_LISTEN_CLIENT", &self.client_address).env("HOLDFAST_LISTEN_PEER", &self.peer_address);
        host::kill_with_runner(&mut command);
        command
    }

    /// Returns the reason if the snapshot does not load.
    async fn recover(&self, is_dry_run: bool) -> Result<Option<String>, RunError> {
        let mut command = tokio::process::Command::from(self.holdfastd("recover"));
        command
            .args([if is_dry_run { "--dry-run" } else { "--i-accept-loss" }, "--test-copy"])
            .stdin(Stdio::null())
            .kill_on_drop(true);
        let Ok(output) = tokio::time::timeout(RECOVER_TIMEOUT, command.output()).await else {
            return Ok(Some(format!("`holdfastd recover` did not exit within {RECOVER_TIMEOUT:?}")));
        };
        let output = output.map_err(RunError::io("run", &self.binary)).map_err(RunError::harness(COPY_REMEDY))?;
        // The command skips an unusable snapshot with only a warning, and then recovers the empty state.
        let is_loaded =
            serde_json::from_slice::<RecoverOutput>(&output.stdout).is_ok_and(|loaded| loaded.revision == self.revision);
        Ok((!is_loaded || !output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).trim().to_owned()))
    }

    /// Starts the recovered copy. It runs until the `Server` is dropped.
    async fn start(&self, context: &FaultContext) -> Result<(Server, Client), RunError> {
        let server = Server::start("the copy", self.holdfastd("server"), &self.log()).map_err(RunError::harness(COPY_REMEDY))?;
        // The certificate has the original node's address, and `localhost`.
        let config = context.cluster()?.client_config_for([self.client_address.clone()])?;
        let client = Client::connect(ClientConfig { server_name: Some("localhost".to_owned()), ..config }).await;
        Ok((server, client.map_err(RunError::cluster("connect to the copy"))?.with_timeout(REQUEST_TIMEOUT)))
    }

    fn log(&self) -> PathBuf {
        self.directory.join("server.log")
    }

    /// Waits until the copy responds, and returns the audit records of the values that the recovery did not find.
    async fn read_missing_values(
        &self,
        context: &FaultContext,
        server: &mut Server,
        client: &Client,
    ) -> Result<Vec<v1::AuditRecord>, RunError> {
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            match self.query_destroyed(client).await {
                Ok(records) => return Ok(records),
                Err(error) if server.exit_status().is_some() || Instant::now() > deadline => {
                    return Err(RunError::invalid(error.to_string(), last_lines(&self.log(), 3)));
                }
                Err(_) => context.pause(RETRY_INTERVAL).await?,
            }
        }
    }

    async fn query_destroyed(&self, client: &Client) -> Result<Vec<v1::AuditRecord>, ClientError> {
        let query = v1::QueryRequest { operation: "secret.destroy".into(), from_seq: self.revision + 1, ..Default::default() };
        client.audit().query(query).await?.try_collect().await
    }
}

/// A complete snapshot is named `RECORD.snapshot`.
fn revision_of(path: &Path) -> Option<u64> {
    path.file_name()?.to_str()?.strip_suffix(".snapshot")?.parse().ok()
}

fn copy_node_files(node: &Node, snapshot: &Path, to: &Path) -> io::Result<()> {
    for directory in ["tls", "data/wal", "data/snapshots"] {
        std::fs::create_dir_all(to.join(directory))?;
    }
    // The snapshot comes first, because the node deletes it once it has written two newer ones.
    std::fs::copy(snapshot, to.join("data/snapshots").join(snapshot.file_name().unwrap_or_default()))?;
    std::fs::copy(node.data_directory().join("identity.json"), to.join("data/identity.json"))?;
    let tls = ["tls/ca.pem", "tls/client.pem", "tls/client.key", "tls/peer.pem", "tls/peer.key"];
    for file in ["holdfast.toml", "seal.json", "seal.key"].into_iter().chain(tls) {
        std::fs::copy(node.spec.home.join(file), to.join(file))?;
    }
    Ok(())
}

/// Whether the cluster under test still has the version that the copy recorded as destroyed.
async fn still_exists(context: &FaultContext, record: &v1::AuditRecord) -> Result<bool, RunError> {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        let request = v1::HistoryRequest { environment: record.environment.clone(), path: record.subject.clone() };
        match context.admin_client().secrets().history(request).await {
            Ok(history) => {
                let mut kept = history.versions.iter().filter(|version| version.state() != v1::VersionState::Destroyed);
                return Ok(kept.any(|version| version.version == record.version));
            }
            Err(error) if error.code == tonic::Code::NotFound => return Ok(false),
            Err(error) if Instant::now() > deadline => return Err(RunError::call("list a secret's versions")(error)),
            Err(_) => context.pause(RETRY_INTERVAL).await?,
        }
    }
}
