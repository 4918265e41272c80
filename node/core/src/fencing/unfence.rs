//! Lifts a mistaken fence. One machine writes a signed revocation to the backup location, where the other fenced nodes find it.

use super::marker::{Marker, lift};
use crate::backups::BackupLocation;
use crate::config::Config;
use crate::platform::{BootError, Platform, boot_error};
use crate::seal::unseal::unseal_offline;
use std::time::Duration;
use storage_backup::{Liveness, Revocation, Store};
use storage_crypto::hex;
use tokio::time::{sleep, timeout};
use zeroize::Zeroizing;

const POLL: Duration = Duration::from_secs(1);
const LOCATION_TIMEOUT: Duration = Duration::from_secs(10);
/// An epoch that has saved changes for longer than this may be a production cluster that is down, rather than a trial restore.
const TRIAL_MAX_MS: u64 = 3_600_000;

/// The result of [`unfence`].
pub struct Unfenced {
    /// The revoked epoch.
    pub epoch: u32,
    /// Where other nodes find the revocation.
    pub location: Option<String>,
}

/// Revokes `epoch`, or the one that has fenced this node. The node may be running.
///
/// # Errors
/// When there is nothing to revoke, that epoch still runs, or the seal or the location cannot be used.
/// Without `force`, also when that epoch has saved changes over more than an hour.
pub async fn unfence(
    config: &Config,
    platform: &Platform,
    unseal_inputs: Vec<Zeroizing<String>>,
    epoch: Option<u32>,
    force: bool,
) -> Result<Unfenced, BootError> {
    let data = &config.node.data;
    let fenced_by = Marker::read(data).map_err(boot_error("read the data directory"))?.and_then(|marker| marker.successor());
    let Some(epoch) = epoch.or(fenced_by) else {
        return Err(refused("this node is not fenced. To revoke an epoch that an alert names, add --epoch".to_owned()));
    };
    let unsealed = unseal_offline(config, platform, unseal_inputs).await.map_err(boot_error("unseal"))?;
    let signer = unsealed.keyring.snapshot_signer(&unsealed.file.cluster());
    let revocation = Revocation { cluster: hex::encode(&unsealed.file.cluster()), epoch, signer: signer.public().to_string() };
    let is_fenced = fenced_by == Some(epoch);
    let mut location = None;
    if config.backup.to.is_some() || !is_fenced {
        let store =
            BackupLocation::new(config.backup.to.clone()).store().await.map_err(boot_error("open the backup location"))?;
        check_revocable(&store, &revocation, is_fenced).await?;
        if !force {
            check_short_lived(&store, &revocation).await?;
        }
        store.put_revocation(&revocation, &signer).await.map_err(boot_error("save the revocation"))?;
        location = Some(store.location().to_owned());
    }
    if is_fenced {
        let lifted = lift(&*platform.disk, data, epoch);
        // The running node may have found the revocation and lifted the fence concurrently, so an error matters only if the
        // marker remains.
        if !matches!(Marker::read(data), Ok(None)) {
            lifted.map_err(boot_error("write the data directory"))?;
        }
    }
    Ok(Unfenced { epoch, location })
}

/// Returns when the marker is gone. It removes the marker itself once the location has the revocation, which needs no key.
pub async fn wait_until_unfenced(config: &Config, platform: &Platform) {
    let location = BackupLocation::new(config.backup.to.clone());
    loop {
        sleep(POLL).await;
        let revocation = match Marker::read(&config.node.data) {
            Ok(None) => return,
            Ok(Some(Marker { revocation: Some(revocation), .. })) => revocation,
            _ => continue,
        };
        let lookup = async { location.store().await.ok()?.has_revocation(&revocation).await.ok() };
        if timeout(LOCATION_TIMEOUT, lookup).await == Ok(Some(true)) {
            match lift(&*platform.disk, &config.node.data, revocation.epoch) {
                Ok(()) => return,
                Err(error) => tracing::error!(%error, "the fence was revoked, but the data directory cannot be written"),
            }
        }
    }
}

async fn check_revocable(store: &Store, revocation: &Revocation, is_fenced: bool) -> Result<(), BootError> {
    const ACTION: &str = "read the backup location";
    let Revocation { cluster, epoch, signer } = revocation;
    let stored = store.successions(cluster, *epoch).await.map_err(boot_error(ACTION))?;
    if !is_fenced && !stored.iter().any(|record| record.revocation() == *revocation) {
        return Err(refused(format!("{} has no succession record of epoch {epoch}", store.location())));
    }
    match store.liveness(cluster, signer).await.map_err(boot_error(ACTION))? {
        Liveness::Alive(owner) if owner.epoch == *epoch || (is_fenced && owner.epoch > *epoch) => {
            Err(refused(format!("the other cluster is still running: {owner}. Stop it first, or two clusters would be live")))
        }
        _ => Ok(()),
    }
}

async fn check_short_lived(store: &Store, revocation: &Revocation) -> Result<(), BootError> {
    let set = store.whole_set().await.map_err(boot_error("list the snapshots"))?.for_cluster(&revocation.cluster);
    let saved_ms: Vec<u64> =
        set.entries.iter().filter(|entry| entry.epoch == revocation.epoch).map(|entry| entry.created_ms).collect();
    check_span(revocation.epoch, &saved_ms)
}

fn check_span(epoch: u32, saved_ms: &[u64]) -> Result<(), BootError> {
    let span_ms = saved_ms.iter().max().zip(saved_ms.iter().min()).map_or(0, |(last, first)| last - first);
    if span_ms <= TRIAL_MAX_MS {
        return Ok(());
    }
    let span = proto_time::duration::approximate(span_ms);
    Err(refused(format!(
        "epoch {epoch} has saved changes over {span}, so it may be production. This cluster does not have them, and restores would \
         ignore them. To give them up, add --force"
    )))
}

fn refused(cause: String) -> BootError {
    BootError::new("unfence", cause)
}

#[cfg(test)]
mod tests {
    use super::check_span;

    #[test]
    fn only_an_epoch_that_saved_for_over_an_hour_is_refused() {
        assert_eq!([3_600_005, 3_600_006].map(|last_ms| check_span(7, &[last_ms, 5]).is_ok()), [true, false]);
    }
}
