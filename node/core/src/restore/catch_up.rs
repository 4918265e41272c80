//! Applies later records from the backup location to a standby or a surviving node before it takes over.
//!
//! A cluster that has lost a node keeps running, and may still reach the location. Its incremental snapshots then hold what that
//! node lacks, such as a password that it has already set in a database.

use super::fold::{FoldedState, open_snapshot};
use super::loss::Sources;
use super::planner::Alternatives;
use super::selection::{Trusted, list, open_store};
use crate::backups::BackupLocation;
use crate::engine::applied_state::{AppliedState, values_in};
use crate::engine::{Barrier, View};
use crate::failover::SURVEY_TIMEOUT;
use crate::seal::Unsealed;
use node_domain::Batch;
use proto_record::codec::{self, Kind};
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use storage::{Disk, SnapshotReader};
use storage_backup::{BackupSet, Entry, EntryKind, Store};
use storage_crypto::hex;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// How long a location that has answered at first may delay the takeover.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The same for the preview of a promotion, which has to fit into one request.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(4);
/// A primary that still runs merges its files, so the location may have to be listed again.
const LISTINGS_MAX: usize = 3;

/// What catching up has found in the backup location.
#[derive(Default)]
pub struct BackupSurvey {
    entries: Vec<Entry>,
    /// The files that could not be used.
    unusable: Vec<String>,
    problems: Vec<String>,
    /// The newest epoch that has replaced the one of this node.
    successor: Option<u32>,
}

impl BackupSurvey {
    /// Does a dry run of the catch-up from a running standby's state. For files that it does not reach, it relies on their
    /// manifests.
    pub async fn preview(
        disk: Arc<dyn Disk>,
        location: &BackupLocation,
        barrier: Arc<Barrier>,
        view: &View,
        node: u64,
    ) -> io::Result<BackupSurvey> {
        let location = location.setting().map(str::to_owned);
        let state = &view.state;
        let applied = AppliedState { state: state.in_epoch(state.recovery().started_epoch()), chain: view.chain };
        let surveyed = tokio::task::spawn_blocking(move || -> io::Result<BackupSurvey> {
            let mut catch_up = CatchUp::new(&*disk, &barrier, vec![node], &applied)?;
            let is_finished = Handle::current().block_on(catch_up.read_within(location.as_deref(), PREVIEW_TIMEOUT));
            if !is_finished {
                catch_up
                    .survey
                    .problems
                    .push("the backup's files could not all be checked in the time of one request".to_owned());
            }
            Ok(catch_up.survey)
        });
        surveyed.await.map_err(io::Error::other)?
    }

    /// Number and time of the newest saved record that a node at `revision` has, or reaches through incremental snapshots.
    pub fn usable_from(&self, revision: u64) -> Option<(u64, u64)> {
        let usable = increments(&self.entries).into_iter().filter(|entry| !self.unusable.contains(&entry.file));
        let reached = usable.fold(revision, |at, entry| if continues(entry, at) { entry.revision } else { at });
        self.entries.iter().filter(|entry| entry.revision <= reached).map(|entry| (entry.revision, entry.stamp_us)).max()
    }

    /// Returns warnings about a timeline that starts at record `reached` and leaves out these `standbys`.
    pub fn warnings(&self, reached: u64, standbys: Vec<u64>) -> Vec<String> {
        let alternatives = Alternatives { reached, saved: self.newest(), successor: self.successor, standbys };
        self.problems.iter().cloned().chain(alternatives.advice()).collect()
    }

    fn newest(&self) -> u64 {
        self.entries.iter().map(|entry| entry.revision).max().unwrap_or(0)
    }
}

pub(super) struct CatchUp<'a> {
    disk: &'a dyn Disk,
    barrier: &'a Barrier,
    /// The old members that remain in the cluster.
    voters: Vec<u64>,
    downloads: tempfile::TempDir,
    applied: AppliedState,
    /// Set once the location has responded.
    store: Option<Store>,
    followed: BackupSet,
    /// The files that were folded, in order.
    pub(super) increments: Vec<SnapshotReader>,
    pub(super) survey: BackupSurvey,
    /// A location that takes longer for its first answer is taken to be lost.
    pub(super) answer_timeout: Duration,
}

impl<'a> CatchUp<'a> {
    pub(super) fn new(
        disk: &'a dyn Disk,
        barrier: &'a Barrier,
        voters: Vec<u64>,
        from: &AppliedState,
    ) -> io::Result<CatchUp<'a>> {
        Ok(CatchUp {
            disk,
            barrier,
            voters,
            downloads: tempfile::tempdir()?,
            applied: AppliedState { state: from.state.clone(), chain: from.chain },
            store: None,
            followed: BackupSet::new(Vec::new()),
            increments: Vec::new(),
            survey: BackupSurvey::default(),
            answer_timeout: SURVEY_TIMEOUT,
        })
    }

    /// Advances `folded` as far as it can. The location may have been lost too, so its failures only end the catching up.
    pub(super) async fn run(&mut self, location: Option<&str>, folded: &mut FoldedState) -> io::Result<()> {
        if !self.read_within(location, TIMEOUT).await {
            self.survey.problems.push(format!("reading the backup location was given up after {} s", TIMEOUT.as_secs()));
        }
        let mut next = folded.applied.state.revision().0;
        for increment in &self.increments {
            each_batch(increment, |batch| {
                if batch.based_on.0 != next {
                    return Ok(());
                }
                next += batch.record_count();
                batch.decisions.iter().flat_map(|decision| &decision.events).try_for_each(|event| folded.spilled.add_event(event))
            })?;
        }
        folded.applied = AppliedState { state: self.applied.state.clone(), chain: self.applied.chain };
        folded.value_count = values_in(&folded.applied.state).count() as u64;
        Ok(())
    }

    /// Returns the sources of even later records, if the location has responded.
    pub(super) fn sources<'b>(&'b self, unsealed: &'b Unsealed) -> Option<Sources<'b>> {
        Some(Sources { store: self.store.as_ref()?, followed: &self.followed, successions: &[], unsealed, disk: self.disk })
    }

    /// Reads the location, and returns whether that finished within `limit`.
    async fn read_within(&mut self, location: Option<&str>, limit: Duration) -> bool {
        let Some(location) = location else { return true };
        let Ok(read) = timeout(limit, self.read(location)).await else { return false };
        if let Err(error) = read {
            self.survey
                .problems
                .push(format!("the backup location cannot be used, so any later records in it are lost: {error}"));
        }
        true
    }

    async fn read(&mut self, location: &str) -> Result<(), Box<dyn Error>> {
        const SILENT: &str = "it does not answer";
        let cluster = hex::encode(&self.barrier.cluster());
        let epoch = self.applied.state.epoch();
        let store = timeout(self.answer_timeout, open_store(location)).await.map_err(|_| SILENT)??;
        let later =
            timeout(self.answer_timeout, store.successions(&cluster, epoch.saturating_add(1))).await.map_err(|_| SILENT)??;
        let signer = self.barrier.signer().public().to_string();
        let successor = later.iter().find(|record| record.signer == signer && !record.is_revoked).map(|record| record.epoch);
        self.survey.successor = successor;
        self.store = Some(store.clone());
        for _ in 0..LISTINGS_MAX {
            self.followed = files_of(&store, self.barrier, epoch).await?;
            self.survey = BackupSurvey { entries: self.followed.entries.clone(), successor, ..BackupSurvey::default() };
            if self.survey.entries.is_empty() {
                return Err(format!("{} has no snapshot of epoch {epoch}", store.location()).into());
            }
            self.fold_all(&store).await;
            if self.survey.newest() <= self.applied.state.revision().0 {
                self.survey.problems.clear();
                break;
            }
        }
        Ok(())
    }

    async fn fold_all(&mut self, store: &Store) {
        let entries = self.survey.entries.clone();
        for entry in increments(&entries) {
            if continues(entry, self.applied.state.revision().0)
                && let Err(error) = self.fold(store, entry).await
            {
                self.survey.problems.push(format!("the backup file {} cannot be used: {error}", entry.file));
                self.survey.unusable.push(entry.file.clone());
            }
        }
    }

    /// Folds the rest of one file, or nothing of it.
    async fn fold(&mut self, store: &Store, entry: &Entry) -> Result<(), Box<dyn Error>> {
        let path = store.checked_copy(entry, self.downloads.path()).await??.path;
        let barrier = self.barrier;
        let increment = open_snapshot(self.disk, &path, &|version| barrier.snapshot_key(version))?;
        let mut applied = AppliedState { state: self.applied.state.clone(), chain: self.applied.chain };
        each_batch(&increment, |batch| {
            if batch.based_on != applied.state.revision() {
                return Ok(());
            }
            batch.decisions.iter().try_for_each(|decision| applied.apply(decision))
        })?;
        if !applied.has_records_of(&increment.header().at) {
            return Err("it does not continue this node's log".into());
        }
        // After removing that node, the primary may have changed the root key or the feature level without it.
        if let Some(id) = self.voters.iter().find(|id| applied.state.members().has_left(**id)) {
            return Err(format!("it removes node {id} from the cluster").into());
        }
        self.applied = applied;
        self.increments.push(increment);
        Ok(())
    }
}

pub(super) fn each_batch(increment: &SnapshotReader, mut visit: impl FnMut(Batch) -> io::Result<()>) -> io::Result<()> {
    increment.records().try_for_each(|record| visit(codec::decode(Kind::Batch, &record.map_err(io::Error::other)?)?))
}

/// Returns the incremental snapshots in the order in which they are tried.
fn increments(entries: &[Entry]) -> Vec<&Entry> {
    let mut found: Vec<&Entry> = entries.iter().filter(|entry| entry.kind == EntryKind::Increment).collect();
    found.sort_by_key(|entry| entry.after_revision);
    found
}

fn continues(increment: &Entry, revision: u64) -> bool {
    (increment.after_revision..increment.revision).contains(&revision)
}

async fn files_of(store: &Store, barrier: &Barrier, epoch: u32) -> Result<BackupSet, String> {
    let has_key = |version: u32| barrier.snapshot_key(version).is_some();
    let trusted = Trusted { cluster: barrier.cluster(), signer: barrier.signer().public(), has_key: &has_key };
    Ok(list(store, Some(epoch), &trusted).await?.0.filtered(|entry| entry.epoch == epoch))
}
