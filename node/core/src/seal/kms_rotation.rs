//! The leader encrypts the seal key again when a KMS key has been rotated.
//!
//! The seal key and the keyring stay the same. So shares keep working, the new file opens every backup that the old one did, and a copy of
//! the old file opens new backups for as long as its version of the KMS key is enabled.

use super::Rotation;
use super::rekey::StagedSeal;
use super::store::Unsealed;
use crate::status::Refused;
use proto_time::Backoff;
use std::sync::Arc;
use std::time::Duration;
use storage_crypto::{KmsSeal, SealKey, SealedWith};

/// How often a node checks whether it has become the leader.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY: Backoff = Backoff::from_millis(4000, 300_000);

impl Rotation {
    /// Follows the rotations of the seal's KMS keys while this node leads.
    pub async fn follow_kms_keys(self: Arc<Self>) {
        let interval = self.kms.check_interval();
        let mut retry = RETRY;
        loop {
            let is_active = self.engine.forwarder.serving().check().is_ok()
                && self.check_leader().is_ok()
                && self.keys.seal_store.file().has_kms();
            let failure = if is_active { self.follow_once().await.err() } else { None };
            let pause = if let Some(why) = &failure {
                tracing::warn!(%why, "the seal cannot follow the rotation of its KMS key");
                interval.min(retry.next_delay())
            } else {
                retry = RETRY;
                if is_active { interval } else { POLL_INTERVAL }
            };
            *self.kms.rewrap_error.lock() = failure.map(|why| why.to_string());
            tokio::time::sleep(pause).await;
        }
    }

    async fn follow_once(&self) -> Result<(), Refused> {
        let current = self.keys.seal_store.unsealed();
        // While a member is down, this node can still find out whether its own keys were rotated.
        let remote = self.remote_kms_keys().await.unwrap_or_default();
        let old = current.file.kms_seals();
        let key = current.key.key();
        let mut seals = Vec::new();
        let mut result = Ok(());
        let mut has_changed = false;
        for &seal in &old {
            let owner = remote.iter().find(|remote| remote.name == seal.name());
            let rewrapped = match owner {
                Some(owner) => owner.rewrap(&self.kms, key, old.len() > 1).await,
                None => self.kms.rewrap(seal, current.file.cluster(), key, old.len() > 1).await,
            };
            // One key that fails does not hold back the others.
            let new = rewrapped.unwrap_or_else(|why| {
                result = Err(why);
                seal.clone()
            });
            has_changed |= new != *seal;
            seals.push(new);
        }
        if has_changed || self.is_unrecorded() {
            self.install(&current, has_changed.then_some(seals)).await?;
        }
        result
    }

    /// Whether a change of the file was interrupted before every member had it.
    fn is_unrecorded(&self) -> bool {
        self.engine.view().state.keys().seal().is_some_and(|seal| seal.generation < self.keys.seal_store.generation())
    }

    /// Replaces the KMS seals of `current` with `seals`, and distributes the file to every member.
    async fn install(&self, current: &Unsealed, seals: Option<Vec<KmsSeal>>) -> Result<(), Refused> {
        let staged = self.staged.lock().await;
        self.check_leader()?;
        let others = self.sync_with_peers().await?;
        // A new generation would invalidate shares that an operator is about to confirm.
        if staged.as_ref().is_some_and(StagedSeal::is_pending) || self.keys.seal_store.file() != current.file {
            return Err(failed("another change of the seal is in progress"));
        }
        if let Some(mut seals) = seals {
            let key = match current.file.kms() {
                Some(_) => {
                    SealKey::from_service(current.key.key().duplicate(), SealedWith::Kms(seals.remove(0))).map_err(failed)?
                }
                None => current.key.duplicate(),
            };
            let key = key.with_additional(seals).map_err(failed)?;
            let seal_store = self.keys.seal_store.clone();
            raft::offload(move || seal_store.reseal(key)).await.map_err(failed)?.map_err(failed)?;
        } else if !self.is_unrecorded() {
            return Ok(());
        }
        self.distribute(others.iter().map(|(member, _)| member)).await?;
        self.record_seal().await.map(drop)
    }
}

fn failed(error: impl std::fmt::Display) -> Refused {
    Refused::failed_precondition(error.to_string())
}
