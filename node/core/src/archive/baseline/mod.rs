//! Stores access baselines: checkpoints of the state derived from the journal, so that a replay need not start at the first
//! record.
//!
//! A baseline is derived data, so it is not in the Raft log, and losing one costs only time. Each node keeps its baselines in
//! `baselines` in the data directory. When their records are archived, the leader uploads its baselines to `baselines/CLUSTER` in
//! the backup store. A baseline is used only if its chain hash matches this journal, which rules out those of a history that a
//! restore discarded.

mod file;

pub use file::{Baseline, BaselineId};

use super::{Archive, ArchiveError};
use crate::backups::BackupError;
use bytes::Bytes;
use node_domain::ids::Stamp;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use storage::disk;
use storage_backup::StoreError;
use storage_crypto::{Key, hex};

const FOLDER: &str = "baselines";
/// Bounds the memory that a foreign file can ask for.
const BYTES_MAX: u64 = 4 << 30;

/// Why a baseline cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum BaselineError {
    #[error("it was changed or damaged, or belongs to another timeline")]
    Invalid,
    #[error("it cannot be decoded: {0}")]
    Undecodable(String),
    #[error(transparent)]
    Disk(#[from] io::Error),
    #[error(transparent)]
    Location(#[from] BackupError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("its last record cannot be read: {0}")]
    Record(Box<ArchiveError>),
    #[error(transparent)]
    Cancelled(#[from] tokio::task::JoinError),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Store,
    Disk,
}

impl Archive {
    /// The newest valid baseline whose last record is older than `before`.
    pub async fn baseline_before(self: &Arc<Self>, before: Stamp) -> Option<Baseline> {
        let archive = self.clone();
        let first_local = self.engine.journal.first_seq();
        let local = raft::offload(move || archive.local_baselines()).await.unwrap_or_default();
        let (recent, mut older): (Vec<_>, Vec<_>) =
            local.into_iter().map(|id| (id, Source::Disk)).partition(|(id, _)| id.record >= first_local.saturating_sub(1));
        let found = self.newest_valid(recent, before).await;
        if found.is_some() || first_local <= 1 {
            return found;
        }
        match self.archived_baselines().await {
            Ok(archived) => older.extend(archived.into_iter().map(|id| (id, Source::Store))),
            Err(error) => tracing::debug!(%error, "archived access baselines could not be listed"),
        }
        self.newest_valid(older, before).await
    }

    /// Writes a baseline to this node's disk, and returns its size. It blocks.
    pub fn write_baseline(
        &self,
        id: BaselineId,
        rows: impl Iterator<Item = Result<Bytes, BaselineError>>,
    ) -> Result<u64, BaselineError> {
        let contents = id.encrypt(&self.baseline_key(), rows, self.engine.barrier.entropy())?;
        self.disk.create_dir_all(&self.data_dir.join(FOLDER))?;
        disk::replace(&*self.disk, &self.baseline_path(id), &contents)?;
        Ok(contents.len() as u64)
    }

    /// Removes the baselines of records that have left this node, except the newest. The leader copies them to the backup store first.
    pub async fn archive_baselines(self: &Arc<Self>, is_leader: bool) -> Result<(), BaselineError> {
        let archive = self.clone();
        let first_local = self.engine.journal.first_seq();
        let archived = self.engine.view().state.areas().archive.newest().0;
        let mut ids = raft::offload(move || archive.local_baselines()).await?;
        ids.retain(|id| id.record <= archived);
        let kept = ids.iter().rfind(|id| id.record < first_local).map_or(0, |id| id.record);
        for id in ids {
            let disk = self.disk.clone();
            let path = self.baseline_path(id);
            if is_leader && self.has_location() && self.engine.check_live().is_ok() {
                let store = self.location.store().await?;
                let name = format!("{}/{}", self.baseline_folder(), id.name());
                if store.object_version(&name).await?.is_none() {
                    store.put_file(&path, &name).await?;
                }
            }
            if id.record < kept {
                raft::offload(move || disk.remove(&path)).await??;
            }
        }
        Ok(())
    }

    async fn newest_valid(self: &Arc<Self>, mut found: Vec<(BaselineId, Source)>, before: Stamp) -> Option<Baseline> {
        // After a start, the node may not have applied all its records again.
        let revision = self.engine.view().state.revision().0;
        found.retain(|(id, _)| id.stamp < before && id.record <= revision);
        found.sort_unstable();
        while let Some((id, source)) = found.pop() {
            let error = match self.read_baseline(id, source).await {
                Ok(baseline) => return Some(baseline),
                Err(error) => error,
            };
            tracing::info!(file = id.name(), %error, "an access baseline is not used");
            if matches!((error, source), (BaselineError::Invalid, Source::Disk)) {
                let disk = self.disk.clone();
                let path = self.baseline_path(id);
                // Best effort: if removal fails, the file is skipped again next time.
                let _ = raft::offload(move || disk.remove(&path)).await;
            }
        }
        None
    }

    async fn read_baseline(self: &Arc<Self>, id: BaselineId, source: Source) -> Result<Baseline, BaselineError> {
        if self.chain_at(id.record).await.map_err(|why| BaselineError::Record(Box::new(why)))? != id.chain {
            return Err(BaselineError::Invalid);
        }
        let disk = self.disk.clone();
        let path = self.baseline_path(id);
        let key = self.baseline_key();
        let contents = match source {
            Source::Disk => Bytes::from(raft::offload(move || disk::read_all(&*disk.open(&path)?, BYTES_MAX)).await??),
            Source::Store => {
                self.location.store().await?.read_object(&format!("{}/{}", self.baseline_folder(), id.name())).await?
            }
        };
        raft::offload(move || Baseline::decrypt(id, &key, &contents)).await?.ok_or(BaselineError::Invalid)
    }

    /// Oldest first. The folder is created with the first of them.
    fn local_baselines(&self) -> Vec<BaselineId> {
        let names = self.disk.list(&self.data_dir.join(FOLDER)).unwrap_or_default();
        let mut ids: Vec<BaselineId> = names.iter().filter_map(|name| BaselineId::parse(name)).collect();
        ids.sort_unstable();
        ids
    }

    async fn archived_baselines(&self) -> Result<Vec<BaselineId>, BaselineError> {
        let objects = self.location.store().await?.list_folder(Some(&self.baseline_folder())).await?;
        Ok(objects.iter().filter(|(_, bytes)| *bytes <= BYTES_MAX).filter_map(|(name, _)| BaselineId::parse(name)).collect())
    }

    fn baseline_path(&self, id: BaselineId) -> PathBuf {
        self.data_dir.join(FOLDER).join(id.name())
    }

    fn baseline_folder(&self) -> String {
        format!("{FOLDER}/{}", hex::encode(&self.engine.barrier.cluster()))
    }

    fn baseline_key(&self) -> Key {
        self.identity_key.derive("holdfast/v1/access-baseline", &self.engine.barrier.cluster())
    }
}
