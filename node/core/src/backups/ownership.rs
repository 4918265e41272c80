//! Decides whether this node may write to the backup location.
//!
//! The owner object is a signed lease in the location that names the node that writes there. The leader claims the location once
//! in each term, and reads the owner object again before each write. Directories have no conditional write, so two clusters can
//! briefly both act as the owner. The earlier claimant then takes the location back and marks the other's files as abandoned
//! (`divergence`), and the later one stops writing.
//!
//! Ownership needs no clocks. The leader regularly adds a signed, numbered object with its record and chain hash. An owner is
//! alive if it holds the directory's lock, or if the newest object changes while it is watched. The files of another history are
//! hidden by a signed list, and a succession record is withdrawn by a signed revocation. A fenced node restarts as a process
//! without keys or stores.
//!
//! Objects are only added, so it works where nothing can be deleted. Readers need no notion of branches, because listings omit
//! abandoned files.
//!
//! # Cost
//!
//! After a crash, a restore on another machine waits 17 s. A clone can write until production's next read of the object, at most
//! 10 s later. Release 0.3.0 ignores the lists and revocations.
//!
//! # Rejected alternatives
//!
//! - Conditional writes: directories have none, and a fresh clone would meet the condition.
//! - A lease with an expiry time: reverted and new machines are the ones with wrong clocks.
//! - A new epoch or folder after a revert: an epoch needs a restart of all nodes. A folder loses the earlier restore points and
//!   the archive.
//! - Any succession record fences: a deleted trial could stop production months later.

use super::{AuditBackup, BackupError, BackupLocation, Takeover};
use crate::engine::Engine;
use std::time::Duration;
use storage_backup::{Liveness, Owner, OwnerLock, Store};
use storage_crypto::hex;
use tokio::time::{Instant, timeout};

/// How long a follower waits for the record that the owner object names.
const CATCH_UP: Duration = Duration::from_secs(2);

/// This node's claim while it leads.
#[derive(Default)]
pub(super) struct Claim {
    term: u64,
    /// The owner object that this node renews.
    pub(super) own: Option<Owner>,
    pub(super) lock: Option<OwnerLock>,
    /// The previous owner. Its object remains the newest in the store for as long as this node's renewals fail.
    pub(super) previous: Option<Owner>,
    /// The last renewal failed.
    pub(super) is_unwritten: bool,
    /// The files were compared with the journal.
    pub(super) is_checked: bool,
    /// An owner of another epoch, and when its object last changed. The files of two epochs have different names, so both may write.
    pub(super) rival: Option<(Owner, Instant)>,
    /// Why this cluster must not write. It lasts until a restart, so that a forgotten clone does not take over when production fails.
    refusal: Option<String>,
}

impl Claim {
    pub(super) fn is_own(&self, found: &Owner) -> bool {
        self.own.as_ref().is_some_and(|own| own.writer == found.writer)
    }

    pub(super) fn release(&mut self) {
        *self = Claim { refusal: self.refusal.take(), ..Claim::default() };
    }

    fn is_earlier_than(&self, other: &Owner) -> bool {
        self.own.as_ref().is_some_and(|own| (own.generation, &own.writer) <= (other.generation, &other.writer))
    }

    fn refuse(&mut self, why: String) -> BackupError {
        tracing::error!("{why}");
        *self = Claim { refusal: Some(why.clone()), ..Claim::default() };
        BackupError::NotOwner(why)
    }
}

/// One node's access to its location.
pub(super) struct LocationWriter<'a> {
    pub(super) location: &'a BackupLocation,
    pub(super) engine: &'a Engine,
    pub(super) audit: &'a dyn AuditBackup,
    pub(super) store: Store,
    pub(super) cluster: String,
    pub(super) signer: String,
    pub(super) epoch: u32,
}

impl BackupLocation {
    /// The store, if this cluster owns it. Call this before every write or deletion.
    pub(crate) async fn writable_store(&self, engine: &Engine, audit: &dyn AuditBackup) -> Result<Store, BackupError> {
        let writer = self.writer(engine, audit).await?;
        if engine.backup.replica.is_leader() {
            let mut claim = self.claim.lock().await;
            Box::pin(writer.confirm(&mut claim)).await?;
        } else {
            writer.confirm_as_follower().await?;
        }
        Ok(writer.store)
    }

    pub(super) async fn writer<'a>(
        &'a self,
        engine: &'a Engine,
        audit: &'a dyn AuditBackup,
    ) -> Result<LocationWriter<'a>, BackupError> {
        engine.check_live()?;
        let store = self.store().await?;
        let cluster = hex::encode(&engine.barrier.cluster());
        let signer = engine.barrier.signer().public().to_string();
        Ok(LocationWriter { location: self, engine, audit, store, cluster, signer, epoch: engine.view().state.epoch() })
    }
}

impl LocationWriter<'_> {
    pub(super) async fn owner(&self) -> Result<Option<Owner>, BackupError> {
        Ok(self.store.owner(&self.cluster, &self.signer).await?)
    }

    /// Claims the location unless this leader still has it.
    pub(super) async fn confirm(&self, claim: &mut Claim) -> Result<(), BackupError> {
        let confirmed = self.try_confirm(claim).await;
        self.engine.backup.progress.send_modify(|progress| progress.refusal.clone_from(&claim.refusal));
        confirmed
    }

    async fn try_confirm(&self, claim: &mut Claim) -> Result<(), BackupError> {
        if let Some(why) = &claim.refusal {
            return Err(BackupError::NotOwner(why.clone()));
        }
        let term = self.engine.backup.replica.status().term;
        if claim.term != term {
            *claim = Claim { term, ..Claim::default() };
        }
        let found = self.owner().await?;
        let is_held = found.as_ref().is_some_and(|found| claim.is_own(found)) || (claim.is_unwritten && found == claim.previous);
        if is_held && claim.is_checked {
            return Ok(());
        }
        claim.is_checked = false;
        if self.shares_with_rival(claim, found.as_ref()).await {
            return Ok(());
        }
        self.check_succession(claim, found.as_ref()).await?;
        let epoch_owner = found.as_ref().filter(|found| found.epoch == self.epoch);
        let has_diverged = self.has_diverged(epoch_owner).await?;
        if let Some(other) = epoch_owner.filter(|other| !is_held && !claim.is_earlier_than(other)) {
            // A clone that has not written a record yet has the same history.
            let is_clone =
                claim.lock.is_none() && other.node == self.engine.node_id && self.store.is_running(other).await == Some(true);
            if is_clone || (has_diverged && self.is_owner_alive().await?) {
                return Err(claim.refuse(self.in_use_by(other)));
            }
        }
        if claim.own.is_none() {
            claim.own = Some(self.new_owner(found.as_ref()));
        }
        // Read the owner again: the checks above take time, and another writer may meanwhile have used the next owner object's
        // name.
        self.owner().await?;
        // The directory may have been replaced, and its lock file with it.
        claim.previous = found;
        claim.lock = None;
        self.renew(claim).await;
        if has_diverged {
            self.abandon_diverged().await?;
        }
        claim.is_checked = true;
        self.location.claimed.send_replace(Some(Instant::now()));
        self.location.timelines_changed.notify_one();
        Ok(())
    }

    /// Whether the location belongs to a running epoch that this one does not supersede. Fencing decides what becomes of this node.
    async fn shares_with_rival(&self, claim: &mut Claim, found: Option<&Owner>) -> bool {
        let view = self.engine.view();
        let superseded = view.state.recovery().fork().map(|fork| fork.supersedes.clone()).unwrap_or_default();
        let previous = claim.rival.take();
        let Some(rival) = found.filter(|found| found.epoch != self.epoch && !superseded.contains(&found.epoch)) else {
            return false;
        };
        if previous.is_none() {
            self.location.timelines_changed.notify_one();
        }
        claim.lock = None;
        let changed = previous.filter(|previous| previous.0 == *rival).map_or_else(Instant::now, |previous| previous.1);
        let is_running = self.store.is_running(rival).await.unwrap_or(changed.elapsed() < rival.lease());
        if is_running {
            claim.rival = Some((rival.clone(), changed));
            let warning = format!("another cluster uses the backup location: {rival}");
            self.engine.backup.progress.send_modify(|progress| progress.owner_warning = Some(warning));
        }
        is_running
    }

    /// Checks that this timeline (the cluster since a restore or recovery) may replace its predecessor as the owner. If the
    /// predecessor is still running, that needs an explicit takeover or an existing succession record.
    async fn check_succession(&self, claim: &mut Claim, found: Option<&Owner>) -> Result<(), BackupError> {
        let view = self.engine.view();
        let Some(fork) = view.state.recovery().fork() else { return Ok(()) };
        let stored = self.store.successions(&self.cluster, self.epoch).await?;
        let own = stored.iter().find(|record| record.epoch == self.epoch && record.signer == self.signer);
        if own.is_some_and(|own| own.is_revoked) {
            return Err(claim.refuse(format!("epoch {} was revoked by `holdfastd unfence`: stop this cluster", self.epoch)));
        }
        let Some(predecessor) = found.filter(|found| fork.supersedes.contains(&found.epoch)) else { return Ok(()) };
        let is_still_gone =
            matches!(self.location.takeover(self.epoch), Some(Takeover::OwnerGone(Some(gone))) if gone == predecessor);
        if own.is_some() || is_still_gone || self.location.is_taken_over(&view.state) || !self.is_owner_alive().await? {
            return Ok(());
        }
        Err(claim.refuse(self.in_use_by(predecessor)))
    }

    async fn confirm_as_follower(&self) -> Result<(), BackupError> {
        if let Some(why) = self.engine.backup.progress().refusal {
            return Err(BackupError::NotOwner(why));
        }
        let Some(owner) = self.owner().await?.filter(|owner| owner.epoch == self.epoch) else { return Ok(()) };
        let _ = timeout(CATCH_UP, self.engine.forwarder.published().wait_for(owner.revision)).await;
        let is_foreign = self.engine.has_record(owner.revision, &owner.chain).await == Some(false);
        // The leader may be unable to replace the object of an abandoned history.
        if is_foreign && self.engine.backup.progress().owner_warning.is_none() {
            let location = self.store.location();
            return Err(BackupError::OwnerUnknown(format!(
                "{location} belongs to {owner}, and this node lacks that record: use the leader"
            )));
        }
        Ok(())
    }

    async fn is_owner_alive(&self) -> Result<bool, BackupError> {
        Ok(matches!(self.store.liveness(&self.cluster, &self.signer).await?, Liveness::Alive(_)))
    }

    fn in_use_by(&self, owner: &Owner) -> String {
        format!(
            "{} belongs to another running copy of this cluster: {owner}. This copy saves no backups. If it is production, stop the \
             other one and restart these nodes",
            self.store.location()
        )
    }
}
