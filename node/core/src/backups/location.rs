//! The backup store of this node.

use super::ownership::Claim;
use super::{BackupError, Takeover};
use crate::clock::Clock;
use crate::config::Config;
use node_domain::State;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use storage_backup::Store;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::Instant;

/// How long the location may take to respond. A directory hangs for as long as its file server is down.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The location that `backup.to` names.
pub struct BackupLocation {
    setting: Option<String>,
    /// The setting without credentials, for messages and records.
    redacted: Option<String>,
    /// Set once the store has been opened.
    store: OnceLock<Store>,
    /// Held until a probe returns, so that a hung location blocks only one thread, however many callers there are.
    probe_lock: Arc<Mutex<()>>,
    pub(super) claim: Mutex<Claim>,
    /// When this node last claimed the location.
    pub(super) claimed: watch::Sender<Option<Instant>>,
    /// Notifies the fencing task to reread the succession records, which say which epoch has replaced which.
    pub(crate) timelines_changed: Notify,
    takeover: Option<(u32, Takeover)>,
    /// Timestamps the owner object.
    pub(super) clock: Option<Arc<dyn Clock>>,
}

impl BackupLocation {
    pub fn new(setting: Option<String>) -> BackupLocation {
        let redacted = setting.as_deref().map(storage_backup::without_credentials);
        BackupLocation {
            setting,
            redacted,
            store: OnceLock::new(),
            probe_lock: Arc::default(),
            claim: Mutex::default(),
            claimed: watch::Sender::new(None),
            timelines_changed: Notify::new(),
            takeover: None,
            clock: None,
        }
    }

    /// The location that this node writes to while it leads.
    pub fn for_node(config: &Config, clock: Arc<dyn Clock>) -> BackupLocation {
        BackupLocation {
            takeover: Takeover::read(&config.node.data),
            clock: Some(clock),
            ..BackupLocation::new(config.backup.to.clone())
        }
    }

    pub(super) fn takeover(&self, epoch: u32) -> Option<&Takeover> {
        self.takeover.as_ref().filter(|noted| noted.0 == epoch).map(|noted| &noted.1)
    }

    /// Whether this timeline began with an explicit takeover of the location, or with a standby promotion, which implies one.
    pub(crate) fn is_taken_over(&self, state: &State) -> bool {
        self.takeover(state.epoch()) == Some(&Takeover::Explicit) || state.recovery().failback_into(state.epoch()).is_some()
    }

    pub(crate) fn was_claimed(&self) -> bool {
        self.claimed.borrow().is_some()
    }

    /// Whether a listing from that time may show another writer's files.
    pub(crate) fn was_claimed_since(&self, listed: Instant) -> bool {
        *self.claimed.borrow() > Some(listed)
    }

    /// The configured location, without credentials.
    pub(crate) fn setting(&self) -> Option<&str> {
        self.redacted.as_deref()
    }

    /// The location's name as the journal records it. This waits for the location only until it has been opened once.
    pub async fn name(&self) -> Result<String, BackupError> {
        match self.store.get() {
            Some(store) => Ok(store.location().to_owned()),
            None => Ok(self.store().await?.location().to_owned()),
        }
    }

    /// Opens the store on first use. Later calls check that a directory still responds.
    pub async fn store(&self) -> Result<Store, BackupError> {
        let setting = self.setting.as_deref().ok_or(BackupError::NoLocation)?;
        let probe = async {
            let guard = self.probe_lock.clone().lock_owned().await;
            let opened = self.store.get().cloned();
            let location = setting.to_owned();
            raft::offload(move || {
                let _guard = guard;
                let Some(store) = opened else { return Store::open(&location) };
                // An error is a response too. The caller's next operation hits it again, and reports it.
                drop(store.local_path("").map(std::fs::read_dir));
                Ok(store)
            })
            .await
        };
        let result = tokio::time::timeout(RESPONSE_TIMEOUT, probe).await;
        let result = result.map_err(|_| BackupError::Unresponsive(storage_backup::without_credentials(setting)))?;
        let store = result.map_err(super::create_error)??;
        Ok(self.store.get_or_init(|| store).clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_place_that_hangs_is_named_and_takes_no_second_thread() {
        let directory = tempfile::tempdir().unwrap();
        let place = BackupLocation::new(Some(directory.path().display().to_string()));
        // As the thread does that waits for a file server.
        let hangs = place.probe_lock.clone().lock_owned().await;
        let silent = place.store().await.unwrap_err();
        assert!(matches!(silent, BackupError::Unresponsive(_)), "{silent}");
        assert!(silent.to_string().contains(&directory.path().display().to_string()), "{silent}");
        drop(hangs);
        let name = place.store().await.unwrap().location().to_owned();
        let _hangs = place.probe_lock.clone().lock_owned().await;
        assert_eq!(place.name().await.unwrap(), name, "whoever needs only the name does not wait");
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_does_not_show_the_credentials_of_the_location() {
        let location = BackupLocation::new(Some("s3://ana:hunter2@bucket".to_owned())); // holdfast:allow
        let _hangs = location.probe_lock.clone().lock_owned().await;
        let error = location.store().await.unwrap_err();
        assert!(matches!(&error, BackupError::Unresponsive(name) if !name.contains("hunter2")), "{error}");
    }
}
