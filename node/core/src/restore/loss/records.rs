//! Reads the journal records that are newer than a restore point.
//!
//! Both the incremental snapshots and the audit backup are read, because each may contain records that the other lacks.

use crate::archive::backup::{self, AuditFile};
use crate::restore::fold::open_snapshot;
use crate::seal::Unsealed;
use node_domain::{Batch, Event, State};
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::collections::BTreeSet;
use std::error::Error;
use storage::Disk;
use storage_backup::{BackupSet, Entry, EntryKind, Store, StoreError, Succession};

/// The backup files that hold records from after the restore point, and the keys to decrypt them.
pub(in crate::restore) struct Sources<'a> {
    pub(in crate::restore) store: &'a Store,
    /// The snapshot files of the timeline being restored, excluding abandoned timelines.
    pub(in crate::restore) followed: &'a BackupSet,
    pub(in crate::restore) successions: &'a [Succession],
    pub(in crate::restore) unsealed: &'a Unsealed,
    pub(in crate::restore) disk: &'a dyn Disk,
}

/// A record that the restored state lacks.
pub(super) struct Record {
    pub(super) epoch: u32,
    pub(super) seq: u64,
    pub(super) stamp_us: u64,
    pub(super) event: Event,
}

enum File<'a> {
    Increment(&'a Entry),
    Audit(AuditFile),
}

type Visit<'a> = &'a mut (dyn FnMut(Record) + Send);
type ReadResult = Result<(), Box<dyn Error + Send + Sync>>;

impl Sources<'_> {
    /// Visits each record after the restore point once, in order of epoch and sequence number. Returns the number of records
    /// that are known to have existed but could not be read.
    pub(super) async fn read_after(&self, restored: &State, visit: Visit<'_>) -> Result<u64, StoreError> {
        let audit = backup::list(self.store, restored.cluster()).await?;
        let saved = self.followed.entries.iter().map(|entry| entry.epoch);
        let epochs: BTreeSet<u32> = saved.chain(self.successions.iter().map(|record| record.epoch)).collect();
        let mut unreadable = self.read_epoch(restored.epoch(), Some(restored.revision().0), &audit, visit).await;
        for epoch in epochs.into_iter().filter(|epoch| *epoch > restored.epoch()) {
            let fork = self.successions.iter().find(|record| record.epoch == epoch).map(|record| record.revision);
            unreadable += self.read_epoch(epoch, fork, &audit, visit).await;
        }
        Ok(unreadable)
    }

    async fn read_epoch(&self, epoch: u32, mut after: Option<u64>, audit: &[AuditFile], visit: Visit<'_>) -> u64 {
        let mut files = Vec::new();
        let mut newest = 0;
        let mut unreadable = 0;
        for entry in self.followed.entries.iter().filter(|entry| entry.epoch == epoch) {
            newest = newest.max(entry.revision);
            if entry.kind == EntryKind::Increment {
                files.push((entry.after_revision + 1, entry.revision, File::Increment(entry)));
            }
        }
        files.extend(audit.iter().filter(|file| file.epoch == epoch).map(|file| (file.first, file.last, File::Audit(*file))));
        files.sort_by_key(|(first, ..)| *first);
        for (first, last, file) in files {
            newest = newest.max(last);
            if after >= Some(last) {
                continue;
            }
            let mut visit_new = |record: Record| {
                if record.epoch == epoch && after < Some(record.seq) {
                    unreadable += after.replace(record.seq).map_or(0, |before| record.seq - before - 1);
                    visit(record);
                }
            };
            let read = match file {
                File::Increment(entry) => self.read_increment(entry, &mut visit_new).await,
                File::Audit(file) => self.read_audit(file, &mut visit_new).await,
            };
            if let Err(error) = read {
                tracing::warn!(%error, epoch, first, last, "skipping a file with records after the restore point");
            }
        }
        unreadable + after.map_or(0, |after| newest.saturating_sub(after))
    }

    async fn read_audit(&self, file: AuditFile, visit: Visit<'_>) -> ReadResult {
        let cluster = self.unsealed.file.cluster();
        let key = backup::backup_key(self.unsealed.keyring.identity(), &cluster);
        for bytes in backup::read(self.store, &cluster, key, file).await?.leaves {
            let Leaf { epoch, seq, stamp_us, detail, .. } = Leaf::decode(&bytes)?;
            // An event written by a newer release may not decode. `read_epoch` counts the skipped record as unreadable.
            if let Ok(event) = codec::decode(Kind::Event, detail) {
                visit(Record { epoch, seq, stamp_us, event });
            }
        }
        Ok(())
    }

    async fn read_increment(&self, entry: &Entry, visit: Visit<'_>) -> ReadResult {
        let scratch = tempfile::tempdir()?;
        let path = self.store.checked_copy(entry, scratch.path()).await??.path;
        let keys = |version: u32| self.unsealed.keyring.snapshot_key(version, &self.unsealed.file.cluster());
        let reader = open_snapshot(self.disk, &path, &keys)?;
        let epoch = reader.header().epoch;
        for bytes in reader.records() {
            let batch: Batch = codec::decode(Kind::Batch, &bytes?)?;
            let events = batch.decisions.into_iter().flat_map(|decision| (decision.stamp.0..).zip(decision.events));
            for (seq, (stamp_us, event)) in (batch.based_on.0 + 1..).zip(events) {
                visit(Record { epoch, seq, stamp_us, event });
            }
        }
        Ok(())
    }
}
