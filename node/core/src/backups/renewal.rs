//! The leader renews the owner object, and releases it when the cluster stops.

use super::ownership::{Claim, LocationWriter};
use super::{BackupError, BackupManager};
use crate::config::BackupConfig;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::{Owner, StoreError};
use storage_crypto::entropy::random;
use storage_crypto::hex;
use tokio::time::{sleep, timeout};

/// Each renewal is a billed request.
const RENEW_EVERY: Duration = Duration::from_secs(10);
const RENEW_EVERY_MIN: Duration = Duration::from_secs(1);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

impl BackupManager {
    /// Renews ownership of the location while this node leads a quorum.
    pub async fn keep_ownership(self: Arc<Self>) {
        let tracker = &self.engine.backup;
        let mut role = tracker.replica.watch_role();
        self.engine.forwarder.published().wait_started().await;
        while tracker.config.to.is_some() {
            role.mark_unchanged();
            let mut is_owner = false;
            if !(tracker.replica.is_leader() && tracker.is_active()) {
                self.location.claim.lock().await.release();
            } else if tracker.replica.read_barrier().await.is_err() {
                self.location.claim.lock().await.lock = None;
            } else if let Err(error) = self.renew().await {
                // The regular check meets the same error, and reports it.
                tracing::debug!(%error, "the owner object was not renewed");
            } else {
                is_owner = true;
            }
            // Pruning runs during the pause, so that a slow deletion never delays a renewal.
            let pruning = async {
                if let Err(error) = self.prune_owner_records().await {
                    tracing::debug!(%error, "old owner records were not deleted");
                }
                std::future::pending::<()>().await;
            };
            tokio::select! {
                () = pruning, if is_owner => {}
                () = sleep(renew_every(&tracker.config)) => {}
                Ok(()) = role.changed() => {}
            }
        }
    }

    /// Tells a later restore that it need not wait for this leader.
    pub async fn release_location(&self) {
        let releasing = async {
            let mut claim = self.location.claim.lock().await;
            let own = claim.own.clone().filter(|_| self.engine.backup.replica.is_leader());
            claim.release();
            let own = own?;
            let writer = self.location.writer(&self.engine, &*self.audit).await.ok()?;
            writer.owner().await.ok()?.filter(|found| found.writer == own.writer)?;
            writer.put_owner(&Owner { is_released: true, ..own }).await.ok()
        };
        // Best effort: if the release fails, the lease expires.
        let _ = timeout(RELEASE_TIMEOUT, releasing).await;
    }

    async fn prune_owner_records(&self) -> Result<(), BackupError> {
        let writer = self.location.writer(&self.engine, &*self.audit).await?;
        Ok(writer.store.prune_owner_records(&writer.cluster).await?)
    }

    async fn renew(&self) -> Result<(), BackupError> {
        let writer = self.location.writer(&self.engine, &*self.audit).await?;
        let mut claim = self.location.claim.lock().await;
        Box::pin(writer.confirm(&mut claim)).await?;
        let is_new = (*self.location.claimed.borrow()).is_some_and(|at| at.elapsed() < RENEW_EVERY_MIN);
        if claim.rival.is_none() && !is_new {
            writer.renew(&mut claim).await;
        }
        Ok(())
    }
}

impl LocationWriter<'_> {
    pub(super) fn new_owner(&self, previous: Option<&Owner>) -> Owner {
        Owner {
            cluster: self.cluster.clone(),
            epoch: self.epoch,
            node: self.engine.node_id,
            writer: self.random_name(),
            generation: previous.map_or(0, |previous| previous.generation.saturating_add(1)),
            renew_every_ms: renew_every(&self.engine.backup.config).as_millis() as u64,
            signer: self.signer.clone(),
            ..Owner::default()
        }
    }

    pub(super) fn random_name(&self) -> String {
        let bytes: [u8; 8] = random(self.engine.barrier.entropy());
        hex::encode(&bytes)
    }

    async fn put_owner(&self, owner: &Owner) -> Result<(), StoreError> {
        Box::pin(self.store.put_owner(owner, &self.engine.barrier.signer())).await
    }

    /// A failure is only a warning, because backups must go on.
    pub(super) async fn renew(&self, claim: &mut Claim) {
        let Some(own) = &mut claim.own else { return };
        if claim.lock.is_none() {
            claim.lock = self.store.lock_as_owner(&self.cluster).await;
        }
        let view = self.engine.view();
        own.revision = view.state.revision().0;
        own.chain = hex::encode(&view.chain);
        own.renewals += 1;
        own.renewed_us = self.location.clock.as_ref().map_or(0, |clock| clock.now().0);
        own.locked_on = claim.lock.as_ref().map(|lock| lock.boot_id.clone());
        let written = self.put_owner(own).await;
        let renewed = written.is_ok().then_some((own.revision, own.renewed_us));
        claim.is_unwritten = written.is_err();
        let warning = written.err().map(|error| {
            format!("the owner object cannot be renewed, so a restore may not notice that this cluster runs: {error}")
        });
        self.engine.backup.progress.send_modify(|progress| {
            progress.renewed = renewed;
            progress.owner_warning = warning;
        });
    }
}

/// A cluster that uploads more often also renews more often.
fn renew_every(config: &BackupConfig) -> Duration {
    config.continuous_every().map_or(RENEW_EVERY, |every| every.saturating_mul(4).clamp(RENEW_EVERY_MIN, RENEW_EVERY))
}
