//! Incremental snapshots: the Raft log batches that lead from one state to another.
//!
//! An increment contains the payloads as committed. Its header has the revision and chain hash at both ends. Replaying it
//! recomputes the chain record by record, and the state digest at the end. Batches that were dropped as stale are omitted. A
//! separate archive would have written every payload a third time on every node. If the log does not reach back far enough, the
//! next snapshot is a full one and notes why.
//!
//! Every node keeps the entries after the newest snapshot in the cluster's backup location, which the state records. Snapshots
//! that users save elsewhere do not advance that point, because the schedule cannot see those files. At most three quarters of
//! `replication.log_bytes_max` are retained for this. We therefore purge the log ourselves (`raft/src/compaction.rs`), instead of
//! openraft.

use super::{BackupError, create_error};
use crate::engine::View;
use crate::engine::applied_state::{chain_decision, point};
use crate::feature_level::snapshot_format;
use bytes::Bytes;
use node_domain::Batch;
use proto_record::chain::Link;
use proto_record::codec::{self, Kind};
use raft::timeline::{LogPayloads, LogPayloadsError};
use storage::{Contents, SnapshotHeader, SnapshotWriter, StatePoint};

/// How much of the log is read at once.
const READ_BYTES: usize = 2 << 20;

/// The state that an increment starts from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IncrementBase {
    pub epoch: u32,
    pub revision: u64,
    pub chain: Link,
    pub log_index: u64,
    /// The root key version of the full snapshot that it builds on, if a rotation since then must lead to a new one.
    pub key_version: Option<u32>,
}

/// Why an increment could not be created.
#[derive(Debug, thiserror::Error)]
pub(super) enum IncrementError {
    /// A full snapshot is needed instead.
    #[error("{0}")]
    NeedsFull(String),
    /// Any other failure.
    #[error(transparent)]
    Failed(#[from] BackupError),
}

impl IncrementBase {
    /// Builds the header of an increment from this base to the state of a full snapshot.
    pub(super) fn header_up_to(&self, full: &SnapshotHeader) -> SnapshotHeader {
        SnapshotHeader { contents: Contents::Increment { revision: self.revision, chain: self.chain }, ..full.clone() }
    }

    /// Builds the header of an increment from this base to `view`.
    pub(super) fn header(&self, view: &View, created_ms: u64, position: Vec<u8>) -> SnapshotHeader {
        SnapshotHeader {
            format: snapshot_format(&view.state),
            cluster: *view.state.cluster(),
            epoch: view.state.epoch(),
            created_ms,
            key_version: view.state.keys().root(),
            contents: Contents::Increment { revision: self.revision, chain: self.chain },
            at: point(&view.state, &view.chain),
            secrets: view.state.secret_count(),
            position,
        }
    }

    pub(super) fn check(&self, view: &View) -> Result<(), IncrementError> {
        let why = if self.epoch != view.state.epoch() {
            format!(
                "the newest snapshot in the backup store is from epoch {}, but the cluster is at epoch {}",
                self.epoch,
                view.state.epoch()
            )
        } else if self.revision > view.state.revision().0 {
            "the newest snapshot in the backup store is ahead of this cluster: it belongs to another timeline".to_owned()
        } else if self.key_version.is_some_and(|version| version != view.state.keys().root()) {
            "the root key was rotated since the newest full snapshot".to_owned()
        } else {
            return Ok(());
        };
        Err(IncrementError::NeedsFull(why))
    }
}

/// Writes the batches that lead from `base` to the state `at`, and returns the log index of the last. `view` must be of the same
/// timeline.
pub(super) fn write(
    log: &LogPayloads,
    base: &IncrementBase,
    at: &StatePoint,
    view: &View,
    writer: &mut SnapshotWriter,
) -> Result<u64, IncrementError> {
    let mut revision = base.revision;
    let mut chain = base.chain;
    let mut index = base.log_index;
    while revision < at.revision {
        let entries = log.read_after(index, READ_BYTES).map_err(|error| match error {
            LogPayloadsError::Purged { .. } => IncrementError::NeedsFull(error.to_string()),
            LogPayloadsError::Io(_) => IncrementError::Failed(create_error(error)),
        })?;
        if entries.is_empty() {
            return Err(IncrementError::NeedsFull("the Raft log ends before the current state".to_owned()));
        }
        for (entry, payload) in entries {
            index = entry;
            let Some((payload, batch)) = batch_based_on(payload, revision)? else { continue };
            for decision in &batch.decisions {
                chain = chain_decision(decision, revision, chain, &view.state);
                revision += decision.events.len() as u64;
            }
            writer.push(&payload).map_err(|error| IncrementError::Failed(create_error(error)))?;
            if revision >= at.revision {
                break;
            }
        }
    }
    if (revision, chain) != (at.revision, at.chain) {
        return Err(IncrementError::NeedsFull(
            "the Raft log does not cover the changes since the newest snapshot in the backup store".to_owned(),
        ));
    }
    Ok(index)
}

/// Decodes the entry's batch, if it has one that is based on `revision`.
fn batch_based_on(payload: Option<Bytes>, revision: u64) -> Result<Option<(Bytes, Batch)>, IncrementError> {
    let Some(payload) = payload else { return Ok(None) };
    let batch: Batch = codec::decode(Kind::Batch, &payload).map_err(|error| IncrementError::Failed(create_error(error)))?;
    Ok((batch.based_on.0 == revision).then_some((payload, batch)))
}
