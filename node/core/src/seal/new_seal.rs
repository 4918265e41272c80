//! Creates seals: at most one that is held offline (shares, a passphrase or a key file), and up to four KMS keys.
//!
//! All seals of a file give the same seal key. Every change but an addition generates a new one, so that a seal that was removed
//! opens no later file.

use super::kms::SealKms;
use super::kms_clients;
use super::remote_kms::RemoteKms;
use super::store::Unsealed;
use super::unseal_key::stretch_passphrase;
use crate::status::Refused;
use futures::future::{Either, try_join_all};
use proto::v1;
use storage_crypto::seal_file::KMS_SEALS_MAX;
use storage_crypto::{Entropy, Kdf, Key, KmsSeal, SealFile, SealKey, SealedWith, Share};
use zeroize::Zeroizing;

/// The seals that a request asks for.
pub struct SealSpec {
    offline: Option<OfflineSeal>,
    kms: Vec<KmsSeal>,
    /// The current seal, if `kms` is only added to it.
    extended: Option<Unsealed>,
    /// The keys that other members encrypt with.
    remote: Vec<RemoteKms>,
}

/// A new seal key, with what the operator is shown once.
pub struct NewSeal {
    pub(super) key: SealKey,
    pub(super) shares: Vec<Zeroizing<String>>,
    pub(super) key_file: Zeroizing<String>,
}

enum OfflineSeal {
    Shares { shares: u32, threshold: u32 },
    Passphrase(Zeroizing<String>),
    KeyFile,
}

impl SealSpec {
    /// The first seals of a cluster.
    pub fn for_init(request: v1::InitRequest) -> Result<SealSpec, Refused> {
        let v1::InitRequest { shares, threshold, passphrase, key_file, kms, additional_kms, .. } = request;
        let request = v1::RekeyRequest { shares, threshold, passphrase, key_file, kms, additional_kms, ..Default::default() };
        SealSpec::parse(request, None)
    }

    /// `existing` is the current seal, if the request keeps what it does not replace.
    pub(super) fn parse(request: v1::RekeyRequest, mut existing: Option<Unsealed>) -> Result<SealSpec, Refused> {
        let names = Some(&request.kms).filter(|name| !name.is_empty()).into_iter().chain(&request.additional_kms);
        let mut kms = names.map(|name| kms_clients::parse(name)).collect::<Result<Vec<_>, _>>()?;
        let offline = match (request.shares, request.passphrase.is_empty(), request.key_file) {
            (0, true, false) if !kms.is_empty() => None,
            (shares @ 1.., true, false) => Some(OfflineSeal::Shares { shares, threshold: request.threshold }),
            (0, false, false) => Some(OfflineSeal::Passphrase(Zeroizing::new(request.passphrase))),
            (0, true, true) => Some(OfflineSeal::KeyFile),
            _ => {
                return Err(Refused::invalid_argument(
                    "specify exactly one kind of seal: shares, a passphrase, a key file or a key management service. Only \
                     KMS keys can be combined with another",
                ));
            }
        };
        if let Some(replaced) = existing.take_if(|_| offline.is_some()) {
            kms = replaced.file.kms_seals().into_iter().cloned().chain(kms).collect();
        }
        let spec = SealSpec { offline, kms, extended: existing, remote: Vec::new() };
        let names = spec.kms_names();
        if names.len() > KMS_SEALS_MAX {
            return Err(Refused::invalid_argument(format!("a cluster can have at most {KMS_SEALS_MAX} KMS keys as seals")));
        }
        match (0..names.len()).find(|&at| names[..at].contains(&names[at])) {
            Some(at) => Err(Refused::invalid_argument(format!("{} is one of the seals already", names[at]))),
            None => Ok(spec),
        }
    }

    /// Delegates these keys to the members that own them, unless that leaves no seal that this node can verify itself.
    pub(super) fn with_remote(self, remote: Vec<RemoteKms>) -> SealSpec {
        let has_local_key = self.kms.iter().any(|seal| remote.iter().all(|key| key.name != seal.name()));
        if has_local_key || self.offline.is_some() || self.extended.is_some() { SealSpec { remote, ..self } } else { self }
    }

    /// Whether there are new shares, a new passphrase or a new key file for the operator to keep.
    pub(super) fn has_offline_seal(&self) -> bool {
        self.offline.is_some()
    }

    /// Generates the seal key, and has each new KMS key encrypt it. Nothing is stored.
    pub async fn create(self, seal_kms: &SealKms, cluster: [u8; 16]) -> Result<NewSeal, Refused> {
        let is_one_of_several = self.kms_names().len() > 1;
        let entropy = seal_kms.entropy();
        let (first, mut additional) = match (self.offline, self.extended) {
            (Some(offline), _) => {
                let created = tokio::task::spawn_blocking(move || offline.create(&*entropy)).await;
                (Some(created.map_err(|error| Refused::internal(error.to_string()))??), Vec::new())
            }
            (None, Some(current)) => (Some(NewSeal::new(current.key)), current.file.additional().to_vec()),
            (None, None) => (None, Vec::new()),
        };
        let key = first.as_ref().map_or_else(|| Key::generate(&*seal_kms.entropy()), |first| first.key.key().duplicate());
        let mut encrypted = Vec::new();
        for seal in &self.kms {
            encrypted.push(match self.remote.iter().find(|remote| remote.name == seal.name()) {
                Some(remote) => Either::Left(remote.encrypt(seal_kms, &key, is_one_of_several)),
                None => Either::Right(seal_kms.encrypt(seal, cluster, &key, is_one_of_several)),
            });
        }
        additional.extend(try_join_all(encrypted).await?);
        let first = match first {
            Some(first) => first,
            // `parse` has refused a request without any seal.
            None => NewSeal::new(SealKey::from_service(key, SealedWith::Kms(additional.remove(0))).map_err(invalid)?),
        };
        Ok(NewSeal { key: first.key.with_additional(additional).map_err(invalid)?, ..first })
    }

    fn kms_names(&self) -> Vec<String> {
        self.extended.iter().flat_map(|current| current.file.kms_seals()).chain(&self.kms).map(KmsSeal::name).collect()
    }
}

/// Every seal of a file: the kind of the offline one, and each KMS key as `SERVICE:KEY`.
pub fn seal_names(file: &SealFile) -> Vec<String> {
    let offline = file.kms().is_none().then(|| file.kind().to_string());
    offline.into_iter().chain(file.kms_seals().into_iter().map(KmsSeal::name)).collect()
}

impl NewSeal {
    fn new(key: SealKey) -> NewSeal {
        NewSeal { key, shares: Vec::new(), key_file: Zeroizing::default() }
    }
}

impl OfflineSeal {
    /// Blocking.
    fn create(self, entropy: &dyn Entropy) -> Result<NewSeal, Refused> {
        match self {
            OfflineSeal::Shares { shares, threshold } => {
                let number = |number: u32| u8::try_from(number).unwrap_or(u8::MAX);
                let (key, shares) = SealKey::split(number(threshold), number(shares), entropy).map_err(invalid)?;
                Ok(NewSeal { shares: shares.iter().map(Share::text).collect(), ..NewSeal::new(key) })
            }
            OfflineSeal::Passphrase(text) => {
                stretch_passphrase(&text, &Kdf::new(entropy)).map(NewSeal::new).map_err(|error| error.into_refused(invalid))
            }
            OfflineSeal::KeyFile => {
                let key_file = SealKey::generate_key_file(entropy);
                let key = SealKey::from_key_file(&key_file).map_err(invalid)?;
                Ok(NewSeal { key_file, ..NewSeal::new(key) })
            }
        }
    }
}

fn invalid(error: impl std::fmt::Display) -> Refused {
    Refused::invalid_argument(error.to_string())
}
