//! Saves a snapshot under load, verifies it, and restores it outside the cluster, with the programs that operators use.

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use chaos_rig::evidence::hex;
use futures::StreamExt;
use proto_client::v1;
use serde::Deserialize;

use super::{FaultContext, Injection};
use crate::{
    cluster::{LocalCluster, capabilities::cli_path},
    error::RunError,
    shell,
};

const INVARIANT: &str = "a snapshot saved during faults verifies, and restores to its recorded state and audit chain";
/// An id that no node of the cluster under test has.
const RESTORED_NODE_ID: u64 = 1 << 40;
/// Subdirectories of one drill's directory.
const BACKUP_DIRECTORY: &str = "backups";
const KIT_DIRECTORY: &str = "kit";
const COMMAND_TIMEOUT: Duration = Duration::from_secs(180);
/// How long to wait for a node that can return the audit log's chain hash at a record.
const CHAIN_LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A refused save is only a miss, because other faults are active. A snapshot that was saved must verify and restore.
pub(super) async fn save_and_restore(context: &FaultContext) -> Result<Injection, RunError> {
    let drill = BackupDrill::new(context.cluster()?, context.recorder.now_ms())?;
    let began = Instant::now();
    let outcome = match drill.save().await {
        Ok(saved) => drill.verify_and_restore(context, &saved).await.map(|outcome| (saved.revision, outcome)),
        Err(error) => Err(error),
    };
    // After a violation, the files are kept for debugging.
    if !matches!(outcome, Ok((_, Err(_)))) {
        drill.remove_files()?;
    }
    let (revision, outcome) = outcome?;
    context.record_assertion(INVARIANT, outcome.as_ref().err().cloned());
    let took = began.elapsed().as_millis();
    let describe = |Restored { secrets, values, .. }| {
        format!("{secrets} secrets and {values} values, saved, verified and restored in {took} ms")
    };
    Ok(Injection::of(format!("record {revision}"), outcome.map_or_else(|violation| violation, describe)))
}

/// The output of `holdfast snapshot save`.
#[derive(Debug, Deserialize)]
struct SaveOutput {
    snapshot: SnapshotSummary,
}

#[derive(Debug, PartialEq, Eq, Deserialize)]
struct SnapshotSummary {
    revision: u64,
    chain: String,
    state_digest: String,
}

/// The output of `holdfastd restore`.
#[derive(Debug, Deserialize)]
struct Restored {
    revision: u64,
    chain: String,
    state_digest: String,
    secrets: u64,
    values: u64,
}

/// One save, verify and restore cycle, with its own scratch directory.
struct BackupDrill<'a> {
    cluster: &'a LocalCluster,
    directory: PathBuf,
}

impl BackupDrill<'_> {
    fn new(cluster: &LocalCluster, at_ms: u64) -> Result<BackupDrill<'_>, RunError> {
        let directory = cluster.scratch_path(&format!("save-and-restore-{at_ms}"));
        std::fs::create_dir(&directory).map_err(RunError::io("create", &directory))?;
        Ok(BackupDrill { cluster, directory })
    }

    fn remove_files(&self) -> Result<(), RunError> {
        std::fs::remove_dir_all(&self.directory).map_err(RunError::io("remove", &self.directory))
    }

    /// The path of a file in the scratch directory, as a command argument.
    fn path_of(&self, name: &str) -> String {
        self.directory.join(name).display().to_string()
    }

    async fn save(&self) -> Result<SnapshotSummary, RunError> {
        let output = self.holdfast(&["snapshot", "save", "-o", "json", "--to", &self.path_of(BACKUP_DIRECTORY)]).await?;
        parse_output::<SaveOutput>("holdfast snapshot save", &output).map(|saved| saved.snapshot)
    }

    /// The inner error is a violation. The outer error means that the check could not be completed.
    async fn verify_and_restore(
        &self,
        context: &FaultContext,
        saved: &SnapshotSummary,
    ) -> Result<Result<Restored, String>, RunError> {
        if let Err(error) = self.verify().await {
            return Ok(Err(format!("the saved snapshot does not verify: {error}")));
        }
        self.create_kit().await?;
        let restored = match self.restore().await {
            Ok(restored) => restored,
            Err(error) => return Ok(Err(format!("the snapshot verifies, but cannot be restored: {error}"))),
        };
        if let Some(violation) = describe_mismatch(saved, &restored) {
            return Ok(Err(violation));
        }
        let chain = chain_at(context, saved.revision).await?;
        if chain != restored.chain {
            return Ok(Err(format!(
                "the restored chain hash is {}, but the audit log has {chain} at that record",
                restored.chain
            )));
        }
        Ok(Ok(restored))
    }

    /// Decrypts the whole snapshot with the cluster's seal key.
    async fn verify(&self) -> Result<(), RunError> {
        let key = |name: &str| self.cluster.seal().join(name).display().to_string();
        let file = key("seal.json");
        let key_file = key("seal.key");
        let verify = ["snapshot", "verify", &self.path_of(BACKUP_DIRECTORY), "--seal-file", &file, "--seal-key-file", &key_file];
        // Snapshots that were saved by hand have no audit log.
        self.holdfast(&[&verify[..], &["--yes"]].concat()).await.map(drop)
    }

    /// Creates a one-node kit that uses the cluster's seal. The node is never started, so its addresses do not matter.
    async fn create_kit(&self) -> Result<(), RunError> {
        let seal = self.cluster.seal().display().to_string();
        let node = format!("id={RESTORED_NODE_ID},zone=scratch,client=127.0.0.1:7100,peer=127.0.0.1:7200");
        self.holdfastd(&["kit", "--out", &self.path_of(KIT_DIRECTORY), "--around", &seal, "--node", &node]).await.map(drop)
    }

    async fn restore(&self) -> Result<Restored, RunError> {
        let kit = self.path_of(KIT_DIRECTORY);
        let token = self.path_of("root-token");
        let config = self.path_of(&format!("{KIT_DIRECTORY}/node{RESTORED_NODE_ID}/holdfast.toml"));
        let from = ["restore", "--json", "--test-copy", "--from", &self.path_of(BACKUP_DIRECTORY)];
        let to = ["--config", &config, "--kit", &kit, "--token-file", &token];
        let output = self.holdfastd(&[&from[..], &to[..]].concat()).await?;
        parse_output("holdfastd restore", &output)
    }

    /// Runs the CLI against this cluster.
    async fn holdfast(&self, arguments: &[&str]) -> Result<String, RunError> {
        let settings = format!("HOLDFAST_CONFIG={}", self.cluster.client_toml().display());
        let program = cli_path(&self.cluster.binary).display().to_string();
        with_timeout(shell::run("env", [settings.as_str(), &program].iter().chain(arguments))).await
    }

    async fn holdfastd(&self, arguments: &[&str]) -> Result<String, RunError> {
        with_timeout(shell::run(&self.cluster.binary.display().to_string(), arguments)).await
    }
}

async fn with_timeout(command: impl Future<Output = Result<String, RunError>>) -> Result<String, RunError> {
    let timed_out = |_| RunError::invalid("a program", format!("it did not exit within {COMMAND_TIMEOUT:?}"));
    tokio::time::timeout(COMMAND_TIMEOUT, command).await.map_err(timed_out)?
}

fn parse_output<T: for<'a> Deserialize<'a>>(program: &str, output: &str) -> Result<T, RunError> {
    serde_json::from_str(output).map_err(|error| RunError::invalid(program, format!("its output cannot be parsed: {error}")))
}

fn describe_mismatch(saved: &SnapshotSummary, restored: &Restored) -> Option<String> {
    let actual = SnapshotSummary {
        revision: restored.revision,
        chain: restored.chain.clone(),
        state_digest: restored.state_digest.clone(),
    };
    (actual != *saved).then(|| format!("{saved:?} was saved, but was restored as {actual:?}"))
}

/// The audit log's chain hash at a record, from the first node that has the record.
async fn chain_at(context: &FaultContext, record: u64) -> Result<String, RunError> {
    let deadline = Instant::now() + CHAIN_LOOKUP_TIMEOUT;
    loop {
        for (_, client) in context.client.each_node() {
            let request = v1::ExportRequest { from_seq: record, to_seq: record };
            let Ok(mut records) = client.with_timeout(REQUEST_TIMEOUT).audit().export(request).await else { continue };
            if let Some(Ok(exported)) = records.next().await
                && exported.seq == record
            {
                return Ok(hex(&exported.chain));
            }
        }
        if Instant::now() > deadline {
            return Err(RunError::invalid(format!("record {record}"), "no node returned its chain hash"));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_that_differs_from_the_saved_snapshot_is_reported() {
        let saved = SnapshotSummary { revision: 7, chain: "c7".into(), state_digest: "d7".into() };
        let restored = |revision: u64, chain: &str, digest: &str| Restored {
            revision,
            chain: chain.into(),
            state_digest: digest.into(),
            secrets: 1,
            values: 1,
        };
        assert_eq!(describe_mismatch(&saved, &restored(7, "c7", "d7")), None);
        for other in [restored(6, "c7", "d7"), restored(7, "c6", "d7"), restored(7, "c7", "d6")] {
            assert!(describe_mismatch(&saved, &other).unwrap().contains("restored as"), "{other:?}");
        }
    }

    #[test]
    fn the_json_output_of_the_programs_is_parsed() {
        let saved =
            r#"{"place": "p", "note": "", "snapshot": {"file": "f", "revision": 7, "chain": "c7", "state_digest": "d7"}}"#;
        assert_eq!(parse_output::<SaveOutput>("save", saved).unwrap().snapshot.revision, 7);
        assert!(parse_output::<Restored>("restore", "restored").unwrap_err().to_string().starts_with("restore: its output"));
    }
}
