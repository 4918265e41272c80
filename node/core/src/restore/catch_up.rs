//! Brings a standby up to the backup location before it takes over.
//!
//! A primary that has lost its standbys goes on, and may still reach the location. Its incremental snapshots then hold what the standbys lack,
//! such as a password that it has already set in a database.

use super::choose::{Trusted, list, open_store};
use super::fold::{Folded, reader};
use super::loss::{self, Reapply, Sources};
use crate::ambient::Ambient;
use crate::backups::Place;
use crate::engine::Sealing;
use crate::engine::standing::{Standing, values_in};
use crate::failover::SURVEY_TIMEOUT;
use crate::opening::Local;
use node_domain::{Batch, Event};
use proto_record::codec::{self, Kind};
use std::error::Error;
use std::io;
use std::path::Path;
use std::time::Duration;
use storage::SnapshotReader;
use storage_backup::{BackupSet, Entry, EntryKind, Store};
use storage_crypto::hex;
use tokio::time::timeout;

/// How long a location that has answered at first may delay the promotion.
const TIMEOUT: Duration = Duration::from_secs(120);
/// A primary that still runs merges its files, so the location may have to be listed again.
const LISTINGS_MAX: usize = 3;

/// The snapshots of the old primary, as their manifests describe them.
pub struct BackupListing(Vec<Entry>);

impl BackupListing {
    /// Empty if the location does not answer in time.
    pub async fn read(place: &Place, sealing: &Sealing, epoch: u32) -> BackupListing {
        let listed = async { files_of(&place.store().await.ok()?, sealing, epoch).await.ok() };
        BackupListing(timeout(SURVEY_TIMEOUT, listed).await.ok().flatten().map(|files| files.entries).unwrap_or_default())
    }

    /// The newest record in any file, or 0.
    pub fn newest(&self) -> u64 {
        self.0.iter().map(|entry| entry.revision).max().unwrap_or(0)
    }

    /// Number and time of the newest saved record that a standby at `revision` has, or reaches through incremental snapshots.
    pub fn usable_from(&self, revision: u64) -> Option<(u64, u64)> {
        let reached =
            increments(&self.0).into_iter().fold(revision, |at, entry| if continues(entry, at) { entry.revision } else { at });
        self.0.iter().filter(|entry| entry.revision <= reached).map(|entry| (entry.revision, entry.stamp_us)).max()
    }
}

pub(super) struct CatchUp<'a> {
    pub(super) ambient: &'a Ambient,
    pub(super) local: &'a Local,
    pub(super) voters: &'a [u64],
    pub(super) downloads: &'a Path,
    pub(super) folded: &'a mut Folded,
    /// The files that were folded, in order.
    pub(super) increments: Vec<SnapshotReader>,
}

impl CatchUp<'_> {
    /// Folds what it can, and returns the revocations and reserved versions of still later audit records. The location may have been lost
    /// with the region, so its failures only end the catching up.
    pub(super) async fn run(&mut self, place: &str) -> io::Result<Vec<Event>> {
        let before = self.folded.standing.state.revision();
        let read = timeout(TIMEOUT, self.read(place)).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
        let mut next = before.0;
        for increment in &self.increments {
            each_batch(increment, |batch| {
                if batch.based_on.0 != next {
                    return Ok(());
                }
                next += batch.record_count();
                batch.decisions.iter().flat_map(|decision| &decision.events).try_for_each(|event| self.folded.spilled.keep(event))
            })?;
        }
        self.folded.value_count = values_in(&self.folded.standing.state).count() as u64;
        tracing::info!(records = next - before.0, "took over later records from the backup location");
        Ok(read.unwrap_or_else(|error| {
            tracing::warn!(%error, "the backup location could not be read: the promotion continues without it");
            Vec::new()
        }))
    }

    async fn read(&mut self, place: &str) -> Result<Vec<Event>, Box<dyn Error>> {
        let (local, epoch) = (self.local, self.folded.standing.state.epoch());
        let store = timeout(SURVEY_TIMEOUT, open_store(place)).await??;
        timeout(SURVEY_TIMEOUT, store.successions(&hex::encode(&local.owner.cluster), u32::MAX)).await??;
        let mut followed = BackupSet::new(Vec::new());
        for _ in 0..LISTINGS_MAX {
            match files_of(&store, &local.sealing, epoch).await {
                Ok(files) => followed = files,
                Err(why) => tracing::warn!(why, "the snapshots could not be listed"),
            }
            if self.fold_all(&store, &followed).await {
                break;
            }
        }
        let unsealed = local.custody.unsealed();
        let sources =
            Sources { store: &store, followed: &followed, successions: &[], unsealed: &unsealed, disk: &*self.ambient.disk };
        Ok(loss::assess(&sources, &self.folded.standing.state, Reapply::WithTokens, self.ambient.clock.now()).await?.1)
    }

    /// Returns whether the state has reached the newest file.
    async fn fold_all(&mut self, store: &Store, files: &BackupSet) -> bool {
        for entry in increments(&files.entries) {
            if continues(entry, self.folded.standing.state.revision().0)
                && let Err(error) = self.fold(store, entry).await
            {
                tracing::warn!(%error, file = entry.file, "an incremental snapshot cannot be used for the promotion");
            }
        }
        let reached = self.folded.standing.state.revision().0;
        let newest = files.entries.iter().map(|entry| entry.revision).max().unwrap_or(0);
        if newest > reached {
            tracing::warn!(reached, newest, "no usable incremental snapshot leads to the newest records of the backup");
        }
        newest <= reached
    }

    /// Folds the rest of one file, or nothing of it.
    async fn fold(&mut self, store: &Store, entry: &Entry) -> Result<(), Box<dyn Error>> {
        let path = store.checked_copy(entry, self.downloads).await??.path;
        let sealing = &self.local.sealing;
        let increment = reader(&*self.ambient.disk, &path, &|version| sealing.snapshot_key(version))?;
        let mut standing = Standing { state: self.folded.standing.state.clone(), chain: self.folded.standing.chain };
        each_batch(&increment, |batch| {
            if batch.based_on != standing.state.revision() {
                return Ok(());
            }
            batch.decisions.iter().try_for_each(|decision| standing.take_decision(decision))
        })?;
        if standing.point() != increment.header().at {
            return Err("it does not continue this node's log".into());
        }
        // After that, the primary may have changed the root key or the feature level.
        if self.voters.iter().any(|id| standing.state.members().has_left(*id)) {
            return Err("it removes one of the standbys from the cluster".into());
        }
        self.folded.standing = standing;
        self.increments.push(increment);
        Ok(())
    }
}

pub(super) fn each_batch(increment: &SnapshotReader, mut take: impl FnMut(Batch) -> io::Result<()>) -> io::Result<()> {
    increment.records().try_for_each(|record| take(codec::decode(Kind::Batch, &record.map_err(io::Error::other)?)?))
}

/// In the order in which they are tried.
fn increments(entries: &[Entry]) -> Vec<&Entry> {
    let mut found: Vec<&Entry> = entries.iter().filter(|entry| entry.kind == EntryKind::Increment).collect();
    found.sort_by_key(|entry| entry.after_revision);
    found
}

fn continues(increment: &Entry, revision: u64) -> bool {
    (increment.after_revision..increment.revision).contains(&revision)
}

async fn files_of(store: &Store, sealing: &Sealing, epoch: u32) -> Result<BackupSet, String> {
    let has_key = |version: u32| sealing.snapshot_key(version).is_some();
    let trusted = Trusted { cluster: sealing.cluster(), signer: sealing.signer().public(), has_key: &has_key };
    Ok(list(store, Some(epoch), &trusted).await?.0.filtered(|entry| entry.epoch == epoch))
}
