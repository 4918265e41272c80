//! Creates KMS seals, and auto-unseals with them.
//!
//! A KMS may be slow or unavailable. A node that cannot open its seal stays sealed, reports why in its seal status, and retries
//! with backoff. See `node-kms` for what is sent to the KMS.
//!
//! The node requests the seal key at every start, and the backoff grows from 1 s to 30 s. A deliberately sealed node does not
//! retry until `operator unseal` is run. When a seal is created (`operator init`, `operator rekey`), the node decrypts the new
//! key once before it relies on it.
//!
//! A wrong key file is a configuration error, so the node exits at startup. A KMS returns the same errors for temporary and
//! permanent causes: credentials that are not available yet, a briefly disabled key, a policy in the middle of a change. A node
//! that exits shows only a restart loop, while one that waits can be queried. The trial decryption costs one request, and finds a
//! missing permission while the old seal still works.
//!
//! **Changing a KMS seal requires the `root` policy,** besides the `keys` capability. Rekeying other seals requires proof of
//! holding the old one, but this one does not. The holder of the new seal can generate a root token, so `keys` alone would
//! escalate to every permission. Fetching `seal.json` (`operator adopt`) requires `root` for the same reason, with a KMS or a
//! passphrase seal: others may be able to use the KMS key, and passphrases can be guessed.
//!
//! **Recovery without a root token.** On a node's machine, `holdfastd seal-key` has the KMS decrypt the key and prints it, and
//! `operator root` accepts it like shares. Anyone who can use the KMS key and read a node's `seal.json` can decrypt everything in
//! any case.
//!
//! **Several seals share one seal key.** Shares, a passphrase or a key file give it directly, and each KMS key encrypts a copy.
//! Removing a seal therefore generates a new key, and new shares. Independent slots around a fixed key would avoid that, but a
//! removed holder with an old `seal.json` could then open every later one.
//!
//! # Consequences
//!
//! Unauthenticated clients see only a summary of why unsealing failed; the node's log has the full error, with key, region and
//! endpoint. The node's settings override the seal file's region and endpoint, because nodes may be in different networks. The
//! key id comes only from the seal file. An `init` request names a key, never an endpoint.

use super::manager::SealManager;
use super::store::Unsealed;
use super::{kms_clients, unseal_key};
use crate::config::SealConfig;
use crate::platform::Platform;
use crate::status::Refused;
use node_kms::{Context, KmsError, Timeouts};
use proto_time::Backoff;
use std::sync::Arc;
use std::time::Duration;
use storage_crypto::{Entropy, Key, KmsSeal, SealFile, hex};
use zeroize::Zeroizing;

/// KMS timeouts while a seal is created or rewrapped. They are shorter than the client's deadline.
const CREATE_TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(3), operation: Duration::from_secs(4) };
/// The maximum delay bounds how long a node stays sealed after its KMS has recovered.
const RETRY: Backoff = Backoff::from_millis(1000, 30_000);

/// Why a KMS did not open a seal.
#[derive(Debug, thiserror::Error)]
pub enum KmsUnsealError {
    /// The KMS did not return the key.
    #[error(transparent)]
    Service(#[from] KmsError),
    /// The decrypted key does not open this seal, or the seal has no KMS key.
    #[error("{0}")]
    Seal(String),
    /// Each of several keys failed, for these reasons.
    #[error("no KMS key opens the seal: {0}")]
    All(String),
}

impl KmsUnsealError {
    /// A generic message that is safe for anyone to read: a sealed node cannot authenticate callers.
    fn summary(&self) -> &'static str {
        match self {
            KmsUnsealError::Service(error) => error.public_message(),
            KmsUnsealError::Seal(_) => "the key management service gave a key that does not open this seal",
            KmsUnsealError::All(_) => "none of the key management services opened the seal",
        }
    }
}

/// Encrypts and decrypts the seal key with KMS keys, using this node's connection settings.
#[derive(Clone)]
pub struct SealKms {
    platform: Platform,
    config: Arc<SealConfig>,
    /// Why the seal still needs an old version of a KMS key. Only the leader finds out.
    pub(super) rewrap_error: Arc<parking_lot::Mutex<Option<String>>>,
}

impl SealKms {
    pub fn new(platform: &Platform, config: &SealConfig) -> SealKms {
        SealKms { platform: platform.clone(), config: Arc::new(config.clone()), rewrap_error: Arc::default() }
    }

    #[cfg(test)]
    pub fn for_test(platform: &Platform) -> SealKms {
        SealKms::new(platform, &SealConfig::default())
    }

    /// This node's settings.
    pub fn config(&self) -> &SealConfig {
        &self.config
    }

    /// Whether `seal.own_kms_key` names this key, or a replica of it.
    pub fn is_own(&self, seal: &KmsSeal) -> bool {
        self.config.own_kms_key == Some(seal.name()) || kms_clients::own_replica_region(seal, &self.config).is_some()
    }

    /// How often KMS keys are tested.
    pub fn check_interval(&self) -> Duration {
        self.config.check_every_ms.map_or(Duration::from_secs(300), Duration::from_millis)
    }

    /// Why the seal could not follow the rotation of a KMS key.
    pub fn rewrap_error(&self) -> Option<String> {
        self.rewrap_error.lock().clone()
    }

    /// Re-encrypts the seal key with the newest version of its KMS key. Returns the seal unchanged if the KMS key was not
    /// rotated, or is unusable; the seal monitor reports the latter.
    pub(super) async fn rewrap(
        &self,
        seal: &KmsSeal,
        cluster: [u8; 16],
        key: &Key,
        is_one_of_several: bool,
    ) -> Result<KmsSeal, Refused> {
        match self.is_rotated(seal, cluster, is_one_of_several).await {
            Ok(true) => {}
            // Azure and Vault decrypt without these permissions, so nothing else would report it.
            Err(error @ KmsError::NotAllowed { action: "get" | "encrypt", .. }) => return Err(to_refused("", &error)),
            Ok(false) | Err(_) => return Ok(seal.clone()),
        }
        let new = self.encrypt(seal, cluster, key, is_one_of_several).await?;
        // A rotation takes time to propagate within the KMS. Keep the old seal until then, or each attempt would create a new
        // generation of the seal file.
        let is_still_old = self.is_rotated(&new, cluster, is_one_of_several).await.map_err(|error| to_refused("", &error))?;
        Ok(if is_still_old { seal.clone() } else { new })
    }

    async fn is_rotated(&self, seal: &KmsSeal, cluster: [u8; 16], is_one_of_several: bool) -> Result<bool, KmsError> {
        let seal = kms_clients::locate(seal, &self.config, is_one_of_several);
        let context = Context::for_cluster(cluster);
        let kms = kms_clients::connect(&seal, &self.config, &self.platform, CREATE_TIMEOUTS).await?;
        kms.is_rotated(&seal.kms.encrypted_seal_key, &context).await
    }

    pub(super) fn entropy(&self) -> Arc<dyn Entropy> {
        self.platform.entropy.clone()
    }

    /// Encrypts `key` with the KMS key of `seal`, and decrypts it again: a seal that this node cannot open is not created.
    pub(super) async fn encrypt(
        &self,
        seal: &KmsSeal,
        cluster: [u8; 16],
        key: &Key,
        is_one_of_several: bool,
    ) -> Result<KmsSeal, Refused> {
        let name = if is_one_of_several { format!("{}: ", seal.name()) } else { String::new() };
        let refused = |error: KmsError| to_refused(&name, &error);
        let mut seal = kms_clients::locate(seal, &self.config, is_one_of_several);
        let context = Context::for_cluster(cluster);
        let kms = kms_clients::connect(&seal, &self.config, &self.platform, CREATE_TIMEOUTS).await.map_err(refused)?;
        seal.kms.encrypted_seal_key = kms.encrypt(key, &context).await.map_err(refused)?;
        if kms.decrypt(&seal.kms.encrypted_seal_key, &context).await.map_err(refused)? != *key {
            return Err(Refused::failed_precondition(
                "the key management service decrypted a different key than the one it encrypted",
            ));
        }
        Ok(seal)
    }

    /// Opens the file with the first of its KMS keys that works, starting with this node's own.
    pub async fn open(&self, file: &SealFile) -> Result<Unsealed, KmsUnsealError> {
        let mut seals = file.kms_seals();
        let mut failures = Vec::new();
        seals.sort_by_key(|seal| !self.is_own(seal));
        match seals[..] {
            [] => return Err(KmsUnsealError::Seal(format!("a seal of kind {} must be unsealed manually", file.kind()))),
            [only] => return self.open_with(file, only).await,
            _ => {}
        }
        for seal in seals {
            match self.open_with(file, seal).await {
                Ok(unsealed) => return Ok(unsealed),
                Err(why) => failures.push(format!("{}: {why}", seal.name())),
            }
        }
        Err(KmsUnsealError::All(failures.join("; ")))
    }

    /// Opens the file with this one of its KMS keys.
    pub async fn open_with(&self, file: &SealFile, seal: &KmsSeal) -> Result<Unsealed, KmsUnsealError> {
        let located = kms_clients::locate(seal, &self.config, file.kms_seals().len() > 1);
        let replica = kms_clients::local_replica(seal, &self.config).filter(|replica| *replica != located);
        match (self.open_at(file, &located).await, replica) {
            (Err(first), Some(replica)) => self
                .open_at(file, &replica)
                .await
                .map_err(|second| KmsUnsealError::All(format!("{first}; in this node's region: {second}"))),
            (opened, _) => opened,
        }
    }

    async fn open_at(&self, file: &SealFile, seal: &KmsSeal) -> Result<Unsealed, KmsUnsealError> {
        let kms = kms_clients::connect(seal, &self.config, &self.platform, Timeouts::default()).await?;
        let key = kms.decrypt(&seal.kms.encrypted_seal_key, &Context::for_cluster(file.cluster())).await?;
        unseal_key::open(file, file.seal_key(key)).map_err(KmsUnsealError::Seal)
    }

    /// Decrypts the seal key, and returns it in hex, as `holdfast operator root` accepts it.
    pub async fn export_key(&self, file: &SealFile) -> Result<Zeroizing<String>, KmsUnsealError> {
        Ok(Zeroizing::new(hex::encode(self.open(file).await?.key.key().expose())))
    }

    /// Waits until the node is due for auto-unseal, and retries until a KMS opens the seal.
    pub async fn unseal(&self, manager: &SealManager) -> Unsealed {
        let mut backoff = RETRY;
        loop {
            let file = manager.wait_for_kms_seal().await;
            // Subscribe first, so that a request during a slow KMS call is not missed.
            let mut requests = manager.watch_auto_unseal();
            match self.open(&file).await {
                Ok(unsealed) if manager.begin_unseal(&unsealed) => return unsealed,
                // An operator was faster.
                Ok(_) => {}
                Err(why) => {
                    let pause = backoff.next_delay();
                    tracing::warn!(%why, "the key management service did not open the seal: retrying in {pause:?}");
                    manager.set_unseal_error(format!(
                        "{} (see this node's log); retrying in {} s",
                        why.summary(),
                        pause.as_secs()
                    ));
                    // An explicit auto-unseal request skips the rest of the delay.
                    let _ = tokio::time::timeout(pause, requests.changed()).await;
                }
            }
        }
    }
}

fn to_refused(prefix: &str, error: &KmsError) -> Refused {
    let message = format!("{prefix}{error}");
    if error.is_transient() { Refused::unavailable(message) } else { Refused::failed_precondition(message) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::platform::kms::KeyServices;
    use crate::seal::SealSpec;
    use crate::status::Code;
    use node_kms::memory::{KmsMode, MemoryKms};
    use node_kms::{AwsSettings, Kms, KmsFuture};
    use storage_crypto::SealKey;
    use storage_crypto::entropy::OsEntropy;
    use storage_crypto::root_keyring::Keyring;

    /// One service, whatever the settings name.
    struct One(Arc<MemoryKms>);

    impl KeyServices for One {
        fn connect<'a>(&'a self, _settings: &'a AwsSettings) -> KmsFuture<'a, Arc<dyn Kms>> {
            Box::pin(async move { Ok(self.0.clone() as Arc<dyn Kms>) })
        }
    }

    const CLUSTER: [u8; 16] = [7; 16];

    fn service() -> (SealKms, Arc<MemoryKms>, Platform) {
        let kms = Arc::new(MemoryKms::new("the key", Arc::new(OsEntropy)));
        let platform = Platform { kms: Arc::new(One(kms.clone())), ..Platform::real() };
        (SealKms::for_test(&platform), kms, platform)
    }

    async fn make(service: &SealKms, name: &str) -> Result<SealKey, Refused> {
        let spec = SealSpec::for_init(proto::v1::InitRequest { kms: name.into(), ..Default::default() })?;
        Ok(spec.create(service, CLUSTER).await?.key)
    }

    async fn sealed(service: &SealKms) -> SealFile {
        let key = make(service, "aws:alias/holdfast").await.unwrap();
        SealFile::create(&key, &CLUSTER, &Keyring::generate(&OsEntropy), 1, &OsEntropy).unwrap()
    }

    #[tokio::test]
    async fn a_seal_made_with_a_service_is_opened_by_it_alone() {
        let (service, _, _) = service();
        let file = SealFile::parse(&sealed(&service).await.to_json()).unwrap();
        assert_eq!(service.open(&file).await.unwrap().file, file);
        let (other, _, _) = self::service();
        assert!(other.open(&file).await.err().unwrap().to_string().contains("cannot decrypt the seal key in"));
    }

    #[tokio::test]
    async fn a_key_exported_from_the_kms_opens_the_seal() {
        let (service, _, _) = service();
        let file = sealed(&service).await;
        let shown = service.export_key(&file).await.unwrap();
        let open = |text: &str| unseal_key::derive_for_seal(file.sealed_with(), &[Zeroizing::new(text.to_owned())]);
        assert!(file.open(&open(&shown).unwrap()).is_ok());
        assert!(file.open(&open(&"0".repeat(64)).unwrap()).is_err());
        let none = unseal_key::derive_for_seal(file.sealed_with(), &[]).unwrap_err().to_string();
        assert!(none.contains("holdfastd seal-key") && open("none").is_err(), "{none}");
    }

    #[tokio::test]
    async fn no_seal_is_made_with_a_service_that_refuses_or_is_away() {
        let (service, kms, _) = service();
        let made = |named: &'static str| make(&service, named);
        for named in ["", "aws:", "alias/holdfast", "vault:transit", "azure:a.b/key", "gcp:key", "pkcs11:token"] {
            assert_eq!(made(named).await.err().unwrap().code(), Code::InvalidArgument, "{named}");
        }
        kms.set_mode(KmsMode::Disabled);
        assert_eq!(made("aws:k").await.err().unwrap().code(), Code::FailedPrecondition);
        kms.set_mode(KmsMode::Unreachable);
        assert_eq!(made("aws:k").await.err().unwrap().code(), Code::Unavailable);
    }

    #[tokio::test]
    async fn a_node_reports_an_unreachable_kms_and_unseals_when_it_returns() {
        let (service, kms, platform) = service();
        let directory = tempfile::tempdir().unwrap();
        let file = sealed(&service).await;
        let manager = SealManager::for_test(directory.path(), &platform, &file);
        kms.set_mode(KmsMode::Unreachable);
        let mut unsealing = std::pin::pin!(service.unseal(&manager));
        assert!(futures::poll!(&mut unsealing).is_pending());
        let status = manager.status();
        assert_eq!((status.phase.as_str(), status.kind.as_str()), ("sealed", "aws-kms"));
        let message = "the key management service was not reached (see this node's log); retrying in 1 s";
        assert_eq!(status.trouble, message, "neither where the service is nor what it said");
        manager.request_auto_unseal(None).unwrap();
        assert_eq!(manager.status().trouble, "", "the answer is not there yet");
        assert!(futures::poll!(&mut unsealing).is_pending());
        assert!(manager.status().trouble.ends_with("retrying in 2 s"), "{}", manager.status().trouble);
        kms.set_mode(KmsMode::Available);
        manager.request_auto_unseal(None).unwrap();
        let unsealed = unsealing.await;
        assert_eq!((unsealed.file, manager.status().phase.as_str()), (file, "unsealing"));
    }

    #[tokio::test]
    async fn a_service_opens_a_node_that_was_sealed_on_purpose_only_for_its_own_machine() {
        let (service, _, platform) = service();
        let directory = tempfile::tempdir().unwrap();
        let manager = SealManager::for_test(directory.path(), &platform, &sealed(&service).await);
        manager.request_seal().unwrap();
        let mut unsealing = std::pin::pin!(service.unseal(&manager));
        assert!(futures::poll!(&mut unsealing).is_pending());
        assert_eq!(manager.status().trouble, "", "the service was not even asked");
        let remote_error = manager.request_auto_unseal(Some("192.0.2.1".parse().unwrap())).unwrap_err();
        assert_eq!(remote_error.code(), Code::PermissionDenied);
        assert!(futures::poll!(&mut unsealing).is_pending());
        manager.request_auto_unseal(Some("127.0.0.1".parse().unwrap())).unwrap();
        unsealing.await;
    }
}
