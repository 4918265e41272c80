//! Tracks a node's seal phase and its transitions: initialization, unsealing (with rate-limited attempts) and sealing.

mod init;

use super::kms::SealKms;
use super::rate_limit::UnsealLimiter;
use super::setup_code;
use super::share_pool::{self, Origin, SharePool};
use super::store::{SealStore, Unsealed, seal_metadata};
use super::unseal_key::{self, UnsealInput};
use super::without_quorum::UnrecordedSeal;
use crate::clock::Clock;
use crate::config::Config;
use crate::engine::Barrier;
use crate::platform::Platform;
use crate::status::{Code, Refused};
use node_domain::Reason;
use parking_lot::Mutex;
use proto::v1;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage_crypto::seal_file::{SealFile, SealedWith};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use zeroize::Zeroizing;

/// Marker file in the data directory: the node has never started, so its identity has yet to be created.
pub const FIRST_START: &str = "first-start";

/// The state machine of one node's seal.
pub struct SealManager {
    node: u64,
    seal_path: PathBuf,
    data_dir: PathBuf,
    platform: Platform,
    phase: Mutex<Phase>,
    attempts: Mutex<UnsealLimiter>,
    /// Passes an opened seal to the task that starts the node. `None` if the node was started unsealed.
    unseal_sender: Option<mpsc::Sender<Unsealed>>,
    seal_requested: watch::Sender<bool>,
    kms: SealKms,
    /// Whether auto-unseal is enabled, and a counter that increases when the node becomes sealed or a caller requests
    /// auto-unseal.
    auto_unseal: watch::Sender<(bool, u64)>,
}

enum Phase {
    Uninitialized,
    Sealed {
        file: Box<SealFile>,
        shares: SharePool,
        last_error: String,
    },
    /// The seal is open and the node is starting.
    Unsealing {
        file: Box<SealFile>,
    },
    Unsealed {
        seal_store: Arc<SealStore>,
        barrier: Arc<Barrier>,
    },
    /// The node is stopping and dropping its keys.
    Sealing {
        file: Box<SealFile>,
    },
}

/// Returns the seal file of a sealed node, or `None` if the node is unsealed or unsealing.
fn seal_to_open(phase: &Phase) -> Result<Option<Box<SealFile>>, Refused> {
    match phase {
        Phase::Sealed { file, .. } => Ok(Some(file.clone())),
        Phase::Uninitialized => Err(uninitialized()),
        Phase::Sealing { .. } => Err(Refused::unavailable("the node is being sealed: try again in a moment")),
        Phase::Unsealing { .. } | Phase::Unsealed { .. } => Ok(None),
    }
}

impl SealManager {
    /// Starts in the sealed phase if the node has a seal file, and uninitialized otherwise.
    pub fn new(
        config: &Config,
        platform: &Platform,
        unseal_sender: Option<mpsc::Sender<Unsealed>>,
    ) -> Result<SealManager, String> {
        let phase = match load_node_seal(config)? {
            None => Phase::Uninitialized,
            Some(file) => sealed_phase(file),
        };
        match &phase {
            // A crash during initialization may have left the used setup code behind.
            Phase::Sealed { .. } => setup_code::remove(&*platform.disk, &config.node.data),
            _ if !setup_code::is_required(&config.node.data) => tracing::warn!(
                "this node is not initialized and has no setup code, so anyone who reaches it first can initialize it; a new \
                 kit includes a setup code"
            ),
            _ => {}
        }
        Ok(SealManager {
            node: config.node.id,
            seal_path: config.seal.file.clone(),
            data_dir: config.node.data.clone(),
            platform: platform.clone(),
            phase: Mutex::new(phase),
            attempts: Mutex::new(UnsealLimiter::new(Instant::now())),
            unseal_sender,
            seal_requested: watch::channel(false).0,
            kms: SealKms::new(platform, &config.seal),
            auto_unseal: watch::channel((true, 0)).0,
        })
    }

    /// Access to the seal's KMS keys.
    pub fn kms(&self) -> &SealKms {
        &self.kms
    }

    /// Waits until the node is sealed with a KMS seal, and returns the seal file. Keeps waiting if the node was sealed on
    /// purpose.
    pub(crate) async fn wait_for_kms_seal(&self) -> SealFile {
        let mut auto_unseal = self.auto_unseal.subscribe();
        loop {
            let enabled = auto_unseal.borrow_and_update().0;
            if let Some(file) = self.sealed_file().filter(|file| enabled && file.has_kms()) {
                return file;
            }
            // The sender lives as long as `self`, so waiting cannot fail.
            let _ = auto_unseal.changed().await;
        }
    }

    /// Whether this node has never had keys.
    pub fn is_uninitialized(&self) -> bool {
        matches!(&*self.phase.lock(), Phase::Uninitialized)
    }

    /// Subscribes to auto-unseal requests, and to the node becoming sealed or unsealed.
    pub(crate) fn watch_auto_unseal(&self) -> watch::Receiver<(bool, u64)> {
        self.auto_unseal.subscribe()
    }

    /// Triggers auto-unseal now, even if the node was sealed on purpose or the last attempt failed. Clears the last error.
    ///
    /// # Errors
    /// If the caller is rate limited, or the seal has no KMS key. Also if the node was sealed on purpose and the caller is
    /// remote: they are unauthenticated, and may be the reason that it was sealed.
    pub fn request_auto_unseal(&self, origin: Origin) -> Result<(), Refused> {
        self.attempts.lock().take(origin)?;
        if !self.auto_unseal.borrow().0 && !share_pool::is_local(origin) {
            return Err(Refused::permission_denied(
                "this node was sealed on purpose, and auto-unseal would open it for any caller: unseal it from the node's own \
                 machine, or restart it",
            ));
        }
        match &mut *self.phase.lock() {
            Phase::Sealed { file, .. } if !file.has_kms() => {
                return Err(Refused::invalid_argument(format!(
                    "this seal is of kind {}, so a key management service cannot unseal it",
                    file.kind()
                )));
            }
            Phase::Sealed { last_error, .. } => last_error.clear(),
            _ => {}
        }
        self.auto_unseal.send_modify(|(enabled, counter)| {
            *enabled = true;
            *counter += 1;
        });
        Ok(())
    }

    /// Enters the unsealing phase with a seal that a KMS opened.
    ///
    /// False if an operator has unsealed it meanwhile. Their seal must be used then, or it would stay queued and undo the next sealing.
    pub(super) fn begin_unseal(&self, unsealed: &Unsealed) -> bool {
        let mut phase = self.phase.lock();
        let is_sealed = matches!(*phase, Phase::Sealed { .. });
        if is_sealed {
            *phase = Phase::Unsealing { file: Box::new(unsealed.file.clone()) };
        }
        is_sealed
    }

    /// The seal file of a node that is unsealed.
    pub fn unsealed_file(&self) -> Option<SealFile> {
        let seal_store = match &*self.phase.lock() {
            Phase::Unsealed { seal_store, .. } => seal_store.clone(),
            _ => return None,
        };
        Some(seal_store.file())
    }

    fn notify_sealed(&self) {
        self.auto_unseal.send_modify(|(_, counter)| *counter += 1);
    }

    /// The seal file of a node that is sealed.
    pub fn sealed_file(&self) -> Option<SealFile> {
        match &*self.phase.lock() {
            Phase::Sealed { file, .. } => Some(SealFile::clone(file)),
            _ => None,
        }
    }

    /// Records why auto-unseal failed. The message must be generic, because unauthenticated clients can read it.
    pub fn set_unseal_error(&self, message: String) {
        if let Phase::Sealed { last_error, .. } = &mut *self.phase.lock() {
            *last_error = message;
        }
    }

    /// Enters the unsealed phase, and enables auto-unseal again.
    pub fn finish_unseal(&self, seal_store: Arc<SealStore>, barrier: Arc<Barrier>) {
        self.seal_requested.send_replace(false);
        self.auto_unseal.send_modify(|(enabled, _)| *enabled = true);
        *self.phase.lock() = Phase::Unsealed { seal_store, barrier };
    }

    /// Enters the sealing phase, which drops this manager's references to the keys.
    pub fn begin_seal(&self) {
        let mut phase = self.phase.lock();
        if let Phase::Unsealed { seal_store, .. } = &*phase {
            let file = Box::new(seal_store.file());
            *phase = Phase::Sealing { file };
        }
    }

    /// Enters the sealed phase, after the node has dropped its keys.
    pub fn finish_seal(&self) -> Result<(), String> {
        let file = read_seal(&self.seal_path)?.ok_or_else(|| format!("{} is gone", self.seal_path.display()))?;
        *self.phase.lock() = sealed_phase(file);
        self.notify_sealed();
        Ok(())
    }

    /// The node's clock.
    pub fn clock(&self) -> Arc<dyn Clock> {
        self.platform.clock.clone()
    }

    /// Fails on a development node, which cannot be sealed.
    pub fn check_sealable(&self) -> Result<(), Refused> {
        match self.unseal_sender {
            Some(_) => Ok(()),
            None => Err(Refused::failed_precondition("a development node cannot be sealed: stop it instead")),
        }
    }

    /// Writes the marker that the node was sealed without an audit record. Blocking.
    pub fn write_marker(&self, marker: &UnrecordedSeal) -> Result<(), Refused> {
        let written = marker.write(&*self.platform.disk, &self.data_dir);
        written.map_err(|error| {
            Refused::internal(format!("cannot save the marker that this node was sealed without an audit record: {error}"))
        })
    }

    /// Requests that the node seal itself, and disables auto-unseal.
    pub fn request_seal(&self) -> Result<(), Refused> {
        self.check_sealable()?;
        self.auto_unseal.send_modify(|(enabled, _)| *enabled = false);
        self.seal_requested.send_replace(true);
        Ok(())
    }

    /// Waits until sealing is requested.
    pub async fn seal_requested(&self) {
        let mut requested = self.seal_requested.subscribe();
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = requested.wait_for(|requested| *requested).await;
    }

    /// The seal status, which is safe to show to unauthenticated clients.
    pub fn status(&self) -> v1::SealStatusResponse {
        let protection = storage_crypto::arena::memory_protection();
        let empty = v1::SealStatusResponse {
            node_id: self.node,
            memory_locked: protection.locked,
            memory_excluded_from_dumps: protection.excluded_from_dumps,
            ..Default::default()
        };
        match &*self.phase.lock() {
            Phase::Uninitialized => v1::SealStatusResponse { phase: v1::SealPhase::Uninitialized.to_string(), ..empty },
            Phase::Sealed { file, shares, last_error } => {
                let progress = u32::try_from(shares.progress()).unwrap_or(u32::MAX);
                v1::SealStatusResponse {
                    phase: v1::SealPhase::Sealed.to_string(),
                    progress,
                    trouble: last_error.clone(),
                    ..with_seal_details(file, empty)
                }
            }
            Phase::Unsealing { file } => {
                v1::SealStatusResponse { phase: v1::SealPhase::Unsealing.to_string(), ..with_seal_details(file, empty) }
            }
            Phase::Sealing { file } => {
                v1::SealStatusResponse { phase: v1::SealPhase::Sealing.to_string(), ..with_seal_details(file, empty) }
            }
            Phase::Unsealed { seal_store, barrier } => v1::SealStatusResponse {
                phase: v1::SealPhase::Unsealed.to_string(),
                root_versions: seal_store.roots(),
                root_version: barrier.root_version(),
                ..with_seal_details(&seal_store.file(), empty)
            },
        }
    }

    /// Submits a share, a passphrase or a key file. The node starts once the seal opens. Blocking.
    pub fn unseal(&self, credential: UnsealInput, origin: Origin) -> Result<(), Refused> {
        let refused = |why: String| Refused::invalid_argument(why);
        let Some(file) = seal_to_open(&self.phase.lock())? else { return Ok(()) };
        if let (SealedWith::Shamir(set), UnsealInput::Share(text)) = (file.sealed_with(), &credential) {
            // A malformed share is rejected without using up the rate limit.
            share_pool::check(set, text).map_err(|error| refused(error.to_string()))?;
            self.attempts.lock().take(origin)?;
            self.add_share(text, origin)?;
            if !self.has_mismatched_shares() {
                self.attempts.lock().refund(origin);
            }
            return Ok(());
        }
        self.attempts.lock().take(origin)?;
        // Key derivation is slow, so it runs without the lock, which status requests need.
        let key = unseal_key::from_input(&file, &credential).map_err(|error| error.into_refused(refused))?;
        let opened = unseal_key::open(&file, key).map_err(refused)?;
        let mut phase = self.phase.lock();
        match seal_to_open(&phase)? {
            Some(current) if current == file => self.start_node(&mut phase, opened),
            Some(_) => Err(Refused::unavailable("the seal was changed meanwhile: try again")),
            None => Ok(()),
        }
    }

    fn add_share(&self, text: &str, origin: Origin) -> Result<(), Refused> {
        let refused = |why: String| Refused::invalid_argument(why);
        let mut phase = self.phase.lock();
        let Phase::Sealed { file, shares, .. } = &mut *phase else { return seal_to_open(&phase).map(drop) };
        let SealedWith::Shamir(set) = file.sealed_with() else {
            return Err(Refused::unavailable("the seal was changed meanwhile: try again"));
        };
        let added = shares.add(set, text, origin).map_err(|error| match error {
            storage_crypto::ShareError::Duplicate { .. } => {
                Refused::with_reason(Code::InvalidArgument, Reason::RepeatedShare { detail: error.to_string() })
            }
            _ => refused(error.to_string()),
        });
        let Some(key) = added? else { return Ok(()) };
        let opened = unseal_key::open(file, key).map_err(refused)?;
        self.start_node(&mut phase, opened)
    }

    /// Whether the threshold was reached without opening the seal. Each further share is then tried in many combinations.
    fn has_mismatched_shares(&self) -> bool {
        match &*self.phase.lock() {
            Phase::Sealed { file, shares, .. } => {
                file.shamir().is_some_and(|set| shares.progress() >= usize::from(set.threshold))
            }
            _ => false,
        }
    }

    fn start_node(&self, phase: &mut Phase, opened: Unsealed) -> Result<(), Refused> {
        let file = Box::new(opened.file.clone());
        let sender = self.unseal_sender.as_ref().ok_or_else(|| Refused::failed_precondition("this node was started unsealed"))?;
        sender.try_send(opened).map_err(|_| Refused::unavailable("the node is starting already"))?;
        *phase = Phase::Unsealing { file };
        Ok(())
    }

    /// Verifies, on an unsealed node, that these shares, this passphrase or this key open the current seal. Blocking.
    pub fn verify_key(&self, credentials: &[Zeroizing<String>], origin: Origin) -> Result<(), Refused> {
        self.attempts.lock().take(origin)?;
        let seal_store = match &*self.phase.lock() {
            Phase::Unsealed { seal_store, .. } => seal_store.clone(),
            _ => return Err(Refused::failed_precondition("this node is sealed: unseal it first")),
        };
        let file = seal_store.file();
        let proof =
            unseal_key::derive_for_file(&file, credentials).map_err(|error| error.into_refused(Refused::permission_denied))?;
        if seal_store.is_opened_by(&proof) {
            return Ok(());
        }
        Err(Refused::permission_denied(format!("this is not the {} of the current seal", file.kind())))
    }

    /// Discards the shares submitted from the network of `origin`. Those from other networks stay.
    pub fn reset(&self, origin: Origin) -> Result<(), Refused> {
        self.attempts.lock().take(origin)?;
        if let Phase::Sealed { shares, .. } = &mut *self.phase.lock() {
            shares.discard(origin);
        }
        Ok(())
    }
}

fn uninitialized() -> Refused {
    Refused::failed_precondition(
        "this node belongs to no cluster yet: run holdfast operator init on one node, which distributes its seal file to the \
         others",
    )
}

fn sealed_phase(file: SealFile) -> Phase {
    Phase::Sealed { file: Box::new(file), shares: SharePool::default(), last_error: String::new() }
}

/// Loads a node's seal file. Returns `None` if the node is uninitialized.
///
/// # Errors
/// If the file cannot be read, or is missing although the data directory shows that the node had one.
pub fn load_node_seal(config: &Config) -> Result<Option<SealFile>, String> {
    let found = read_seal(&config.seal.file)?;
    let path = config.seal.file.display();
    match init::find_existing_data(&config.node.data).filter(|_| found.is_none()) {
        Some(name) => Err(format!("seal file {path} is missing, and {name} in the data directory says that this node had one")),
        None => Ok(found),
    }
}

/// The seal file, if there is one.
pub fn read_seal(path: &Path) -> Result<Option<SealFile>, String> {
    match std::fs::read(path) {
        Ok(bytes) => SealFile::parse(&bytes).map(Some).map_err(|error| format!("seal file {}: {error}", path.display())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("setting seal.file: read {}: {error}", path.display())),
    }
}

fn with_seal_details(file: &SealFile, status: v1::SealStatusResponse) -> v1::SealStatusResponse {
    let seal = seal_metadata(file);
    v1::SealStatusResponse {
        kind: file.kind().to_string(),
        additional_kinds: file.additional().iter().map(|seal| seal.kind.to_string()).collect(),
        shares: seal.shares,
        threshold: seal.threshold,
        set_id: seal.set,
        generation: seal.generation,
        cluster_id: file.cluster().to_vec().into(),
        ..status
    }
}

#[cfg(test)]
impl SealManager {
    /// The manager of a sealed node, for unseal tests.
    pub fn for_test(directory: &Path, platform: &Platform, file: &SealFile) -> SealManager {
        let path = directory.join("seal.json");
        std::fs::write(&path, file.to_json()).expect("a fresh directory takes a file");
        SealManager {
            node: 1,
            seal_path: path,
            data_dir: directory.to_owned(),
            platform: platform.clone(),
            phase: Mutex::new(sealed_phase(file.clone())),
            attempts: Mutex::new(UnsealLimiter::new(Instant::now())),
            unseal_sender: Some(mpsc::channel(1).0),
            seal_requested: watch::channel(false).0,
            kms: SealKms::for_test(platform),
            auto_unseal: watch::channel((true, 0)).0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::{Keyring, OsEntropy, SealKey};

    #[test]
    fn forged_shares_use_up_unseal_attempts_and_repeated_valid_shares_do_not() {
        let (key, shares) = SealKey::split(3, 5, &OsEntropy).unwrap();
        let file = SealFile::create(&key, &[7; 16], &Keyring::generate(&OsEntropy), 1, &OsEntropy).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let manager = SealManager::for_test(directory.path(), &Platform::real(), &file);
        let give = |share: &str| manager.unseal(UnsealInput::Share(Zeroizing::new(share.to_owned())), None);
        for _ in 0..20 {
            shares[..2].iter().for_each(|share| give(&share.text()).unwrap());
            *manager.phase.lock() = sealed_phase(file.clone());
        }
        shares[..2].iter().for_each(|share| give(&share.text()).unwrap());
        // The same share, once more each time.
        let refused: Vec<_> = (0..20).map(|_| give(&shares[0].text()).unwrap_err().code()).collect();
        assert!(refused.starts_with(&[Code::InvalidArgument; 12]) && refused.ends_with(&[Code::ResourceExhausted]));
    }
}
