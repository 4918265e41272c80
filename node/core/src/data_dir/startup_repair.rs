//! Repairs a damaged disk at startup: fetches what other members can supply before replication starts, and otherwise fails the
//! start.

use crate::config::Config;
use crate::engine::applied_state::AppliedState;
use crate::engine::divergence::DivergenceMarker;
use crate::engine::snapshots::Snapshots;
use crate::platform::{BootError, Platform, boot_error};
use crate::repair::peers::RepairPeers;
use crate::repair::{Repairs, address_book};
use node_domain::repair::RepairPart;
use raft::Member;
use raft::transport::grpc::PeerChannels;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::Disk;
use storage::journal::{Journal, JournalError, quarantine_damaged};
use storage::snapshot::read_header;
use storage::wal::Wal;
use tokio::runtime::Handle;

/// How long to request a snapshot from other members before the start fails.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait before they are asked again.
const RETRY: Duration = Duration::from_millis(500);
/// Maximum damaged segments to quarantine before opening the journal fails.
const QUARANTINE_MAX: usize = 1024;

/// Recovers what a damaged node needs in order to start.
pub struct StartupRepair {
    disk: Arc<dyn Disk>,
    data: PathBuf,
    channels: PeerChannels,
    /// The damage found during startup.
    pub repairs: Arc<Repairs>,
}

impl StartupRepair {
    pub fn new(config: &Config, platform: &Platform, channels: PeerChannels) -> StartupRepair {
        let disk = platform.disk.clone();
        let data = config.node.data.clone();
        StartupRepair { disk, data, channels, repairs: Repairs::new() }
    }

    /// The other members, as they were when this node last ran.
    fn others(&self) -> BTreeMap<u64, Member> {
        let mut members = address_book::read(&*self.disk, &self.data).unwrap_or_default();
        if members.is_empty() {
            members = self.members_in_snapshots();
        }
        members.remove(&self.channels.id());
        members
    }

    fn snapshot_files(&self) -> Vec<PathBuf> {
        let directory = self.data.join("snapshots");
        let names = self.disk.list(&directory).unwrap_or_default();
        names.into_iter().rev().map(|name| directory.join(name)).collect()
    }

    fn members_in_snapshots(&self) -> BTreeMap<u64, Member> {
        let headers = self.snapshot_files().into_iter().filter_map(|path| read_header(&*self.disk, &path).ok());
        headers.filter_map(|header| raft::snapshot_members(&header.position).ok()).next().unwrap_or_default()
    }

    /// Opens the journal. Damaged segments are quarantined if other members, or a replay of the complete log, can restore them.
    pub(crate) fn open_journal(&self, open: impl Fn() -> Result<Journal, JournalError>) -> Result<Journal, BootError> {
        for _ in 0..QUARANTINE_MAX {
            let error = match open() {
                Ok(journal) => return Ok(journal),
                Err(error) => error,
            };
            let is_recoverable = !self.others().is_empty() || self.snapshot_files().is_empty();
            let Some(damaged) = error.damaged_path().filter(|_| is_recoverable) else {
                return Err(boot_error("open the journal")(error));
            };
            self.repairs.begin(RepairPart::Journal, error.to_string());
            quarantine_damaged(&*self.disk, &self.data.join("journal"), damaged)
                .map_err(boot_error("move a damaged journal aside"))?;
        }
        Err(BootError::new("open the journal", "it was found damaged repeatedly".into()))
    }

    /// Returns the divergence marker, if any, and reports the repair. Fails if all attempts to replace the state are used up.
    pub fn check_divergence(&self) -> Result<Option<DivergenceMarker>, BootError> {
        let action = "restart after this node's state diverged from the cluster's";
        let marker = DivergenceMarker::read(&*self.disk, &self.data).map_err(boot_error(action))?;
        if let Some(marker) = &marker {
            marker.check_attempts().map_err(boot_error(action))?;
            self.repairs.begin(RepairPart::State, marker.why.clone());
            if marker.is_last_attempt() {
                let why = "the state diverged again after it was copied from another member; after one more failure this node will \
                     refuse to start";
                self.repairs.fail(RepairPart::State, why);
            }
        }
        Ok(marker)
    }

    /// Replaces a diverged or lost state with another member's that includes log entry `index_min`, and quarantines this node's
    /// own snapshots.
    pub(crate) fn replace_state(
        &self,
        snapshots: &Snapshots,
        wal: &Wal,
        index_min: u64,
        install: impl Fn(&Path) -> io::Result<AppliedState>,
    ) -> Result<AppliedState, BootError> {
        let applied = self.fetch_state(snapshots, wal, index_min, install)?;
        let moved = snapshots.quarantine_others(applied.state.revision().0);
        moved.map_err(boot_error("move the replaced snapshots aside"))?;
        Ok(applied)
    }

    /// Installs a snapshot that includes log entry `index_min`, from the first member that supplies a valid one. Must run on a
    /// blocking thread.
    fn fetch_state(
        &self,
        snapshots: &Snapshots,
        wal: &Wal,
        index_min: u64,
        install: impl Fn(&Path) -> io::Result<AppliedState>,
    ) -> Result<AppliedState, BootError> {
        if !self.repairs.is_active(RepairPart::State) {
            self.repairs.begin(RepairPart::Snapshot, format!("no snapshot reaches entry {index_min} of the log"));
        }
        let others = self.others();
        let members: Vec<u64> = others.keys().copied().collect();
        let peers = RepairPeers::from_members(self.channels.clone(), others);
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let mut failures = Vec::new();
            for id in &members {
                let path = snapshots.receive_path().map_err(boot_error("receive a snapshot"))?;
                let fetched = Handle::current().block_on(peers.snapshot(*id, index_min, &self.disk, &path));
                let installed = fetched
                    .map_err(io::Error::other)
                    .and_then(|()| self.verify_and_install(snapshots, wal, index_min, &path, &install));
                match installed {
                    Ok(applied) => {
                        tracing::info!(from = id, revision = applied.state.revision().0, "copied the state from another member");
                        return Ok(applied);
                    }
                    Err(why) => failures.push(format!("node {id}: {why}")),
                }
            }
            if members.is_empty() || Instant::now() >= deadline {
                let details = if failures.is_empty() { "no other member is known".to_owned() } else { failures.join("; ") };
                let cause = format!(
                    "a snapshot that includes log entry {index_min} is needed, and no other member provided one: {details}"
                );
                return Err(BootError::new("restore the newest snapshot", cause));
            }
            std::thread::sleep(RETRY);
        }
    }

    fn verify_and_install(
        &self,
        snapshots: &Snapshots,
        wal: &Wal,
        index_min: u64,
        path: &Path,
        install: &impl Fn(&Path) -> io::Result<AppliedState>,
    ) -> io::Result<AppliedState> {
        let position = snapshots.verify(path)?;
        if raft::snapshot_index(&position)?.is_none_or(|index| index < index_min) {
            return Err(io::Error::other(format!("its snapshot does not reach entry {index_min}")));
        }
        raft::reconcile_log(wal, &position)?;
        install(path)
    }
}
