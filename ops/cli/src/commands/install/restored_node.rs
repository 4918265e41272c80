//! Reads a restored node's marker file, unseals the node, and saves its first snapshot.

use std::{path::Path, time::Duration};

use proto_client::{Client, Token, v1};
use serde::Deserialize;
use storage_crypto::SealKind;

use super::POLL_INTERVAL;
use crate::{exit::Failure, input, settings::Session};

/// The file that the server writes to the data directory after a restore.
pub(super) const RESTORE_MARKER: &str = "restored.json";
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Deserialize)]
pub(super) struct RestoreMarker {
    pub(super) epoch: u32,
    pub(super) is_test_copy: bool,
    /// The accessor of the new root token. A quorum recovery creates none.
    accessor: Option<String>,
}

impl RestoreMarker {
    pub(super) fn read(data: &Path) -> Option<RestoreMarker> {
        serde_json::from_slice(&std::fs::read(data.join(RESTORE_MARKER)).ok()?).ok()
    }

    /// Whether the node is a test copy restored from a backup. Such a copy can be deleted safely, whereas a test copy created by
    /// a quorum recovery holds a surviving node's original data.
    pub(super) fn is_restored_test_copy(&self) -> bool {
        self.is_test_copy && self.accessor.is_some()
    }
}

/// Submits each line of `keys` to the node while it is sealed. Returns only if an unseal request fails.
pub(in crate::commands) async fn submit_unseal_keys(client: &Client, node_id: u64, keys: &str) -> Failure {
    for key in keys.lines().map(str::trim).filter(|key| !key.is_empty()) {
        let status = loop {
            match client.seal().status(v1::SealStatusRequest {}).await {
                Ok(status) if status.node_id == node_id && status.phase() == Some(v1::SealPhase::Sealed) => break status,
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        };
        let key = key.to_owned();
        let empty = v1::UnsealRequest::default();
        let request = match SealKind::parse(&status.kind) {
            Some(SealKind::Shamir) => v1::UnsealRequest { share: key, ..empty },
            Some(SealKind::Passphrase) => v1::UnsealRequest { passphrase: key, ..empty },
            _ => v1::UnsealRequest { key_file: key, ..empty },
        };
        if let Err(error) = client.seal().unseal(request).await {
            return Failure::from_rpc("unseal the restored node", &error).hint("run this command again");
        }
    }
    std::future::pending().await
}

/// Returns a client with the root token that the restore wrote into `kit`.
pub(in crate::commands) fn as_root(client: &Client, kit: &Path) -> Result<Client, Failure> {
    Ok(client.with_token(&Token::parse(input::read_text_file(&kit.join("root-token"))?.as_str())?)?)
}

pub(super) async fn save_snapshot(root: Client, session: &Session) -> Result<(), Failure> {
    let root = if session.has_explicit_timeout() { root } else { root.with_attempt_timeout(SNAPSHOT_TIMEOUT) };
    root.snapshots().save_to_store(v1::SaveToStoreRequest::default()).await.map(drop).map_err(|error| {
        Failure::from_rpc("save the restored node's first snapshot", &error)
            .hint("correct backup.to in /etc/holdfast, or the credentials in /etc/default/holdfast, and run this command again")
    })
}
