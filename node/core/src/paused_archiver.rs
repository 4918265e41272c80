//! Frees space on a node that a full disk has paused, by moving its oldest audit records to the backup store.
//!
//! It needs no quorum and no free space, because all nodes may be paused together. The node commits the segments after it has resumed.

use crate::archive::{PendingSegment, describe_segment, read_stamp, shares_file_system};
use crate::backups::BackupLocation;
use crate::config::Config;
use crate::data_dir::{open_journal, open_local};
use crate::platform::{BootError, Platform, boot_error};
use crate::restore::{is_test_copy, undo_promotion};
use crate::restore_markers::check_finished;
use crate::seal::Unsealed;
use storage::{DataDirLock, Identity, Journal, JournalSpan};

/// After a failed write the newest segment may not be durable, so the one before it stays too.
const SEGMENTS_KEPT: usize = 2;

/// Archives the journal of a paused node.
pub struct PausedArchiver {
    config: Config,
    platform: Platform,
    journal: Journal,
    location: BackupLocation,
    /// Held if the journal was opened only for archiving.
    lock: Option<DataDirLock>,
}

impl PausedArchiver {
    /// Whether this node may archive records.
    pub fn is_enabled(config: &Config) -> bool {
        config.journal.archives() && config.backup.to.is_some() && !is_test_copy(&config.node.data)
    }

    /// For a node whose journal is open. `None` unless it may archive.
    pub fn new(config: &Config, platform: &Platform, journal: Journal) -> Option<PausedArchiver> {
        Self::is_enabled(config).then(|| Self::with_lock(config, platform, journal, None))
    }

    /// For a node that could not start. `None` unless it may archive and has a journal. It blocks.
    ///
    /// # Errors
    /// When the data directory or the journal cannot be opened.
    pub fn open(config: &Config, platform: &Platform, unsealed: Unsealed) -> Result<Option<PausedArchiver>, BootError> {
        let data = &config.node.data;
        if !Self::is_enabled(config) || !data.join("journal").exists() {
            return Ok(None);
        }
        let local = open_local(config, platform, unsealed)?;
        undo_promotion(&*platform.disk, data)
            .and_then(|()| check_finished(data))
            .map_err(boot_error("open the data directory"))?;
        let journal = open_journal(config, platform, &local).map_err(boot_error("open the journal"))?;
        Ok(Some(Self::with_lock(config, platform, journal, Some(local.lock))))
    }

    /// Moves the oldest segment to the backup store. It can be cancelled at any time.
    ///
    /// # Errors
    /// Says why no space was freed.
    pub async fn archive_oldest(&self) -> Result<(), String> {
        let spans = self.journal.spans();
        if spans.len() <= SEGMENTS_KEPT {
            return Err("no old audit records are left on this disk: enlarge the volume, or remove unrelated files".to_owned());
        }
        let oldest = &spans[0];
        let next = spans[1].first_seq;
        if oldest.first_seq < next {
            self.upload(oldest, next - 1).await?;
        }
        // Not offloaded: a removal must not outlive a cancellation, after which the journal is opened again.
        self.journal.remove_oldest_before(next).map_err(text)?;
        tracing::info!(first = oldest.first_seq, next, "audit records were moved to the backup store to free disk space");
        Ok(())
    }

    async fn upload(&self, span: &JournalSpan, last: u64) -> Result<(), String> {
        let settings = &self.config.journal;
        let data = &self.config.node.data;
        let store = self.location.store().await.map_err(text)?;
        if shares_file_system(&store, data).await {
            return Err(
                "backup.to is on the same file system: move the backups to other storage, or enlarge the volume".to_owned()
            );
        }
        let journal = self.journal.clone();
        let stamp = raft::offload(move || read_stamp(&journal, last)).await.map_err(text)?.map_err(text)?;
        if !settings.archives_on_low_space() && stamp.plus_ms(settings.keep_ms) > self.platform.clock.now().as_stamp() {
            return Err(
                "its records are younger than journal.keep_ms: set journal.archive_on_low_space = true and restart".to_owned()
            );
        }
        let identity = Identity::read_raw(&*self.platform.disk, data).map_err(text)?;
        let journal = self.journal.clone();
        let number = span.segment;
        let (copied, contents) =
            raft::offload(move || journal.copy_to_memory(number, &identity)).await.map_err(text)?.map_err(text)?;
        let pending = PendingSegment { segment: describe_segment(&copied, stamp), chain_before: span.chain_before };
        pending.upload(&store, self.config.node.id, &contents).await
    }

    fn with_lock(config: &Config, platform: &Platform, journal: Journal, lock: Option<DataDirLock>) -> PausedArchiver {
        PausedArchiver {
            config: config.clone(),
            platform: platform.clone(),
            journal,
            location: BackupLocation::new(config.backup.to.clone()),
            lock,
        }
    }
}

impl Drop for PausedArchiver {
    fn drop(&mut self) {
        // A cancelled read may still hold the journal, whose threads must end before the lock is released.
        if self.lock.is_some() {
            self.journal.clone().close();
        }
    }
}

fn text(error: impl std::fmt::Display) -> String {
    error.to_string()
}
