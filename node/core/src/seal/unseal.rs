//! Opening a seal without a running node: by what lies beside it, by a service, or by what people give.

use super::kms::Keeper;
use super::manager::read_seal;
use super::store::Unsealed;
use super::{key_file, unseal_key};
use crate::config::{Config, SealConfig, text};
use crate::platform::Ambient;
use storage_crypto::seal_file::{SealFile, SealKind};
use storage_crypto::seal_key::SealKey;
use zeroize::Zeroizing;

/// Opens the seal of a node that does not run: by what lies beside it, or by `texts` (shares, or a passphrase) where people hold the key.
pub(crate) async fn unseal_offline(
    config: &Config,
    ambient: &Ambient,
    texts: Vec<Zeroizing<String>>,
) -> Result<Unsealed, String> {
    let path = &config.seal.file;
    let file = read_seal(path)?
        .ok_or_else(|| format!("seal file {} is missing: copy it from another node of the cluster", path.display()))?;
    // What the operator gives comes first: the key management service may be the reason for the restore.
    if !texts.is_empty() && file.kms().is_none() {
        return unseal_key::open(&file, unseal_key::key_for(&file, &texts).map_err(|error| error.to_string())?);
    }
    let manually = "give shares or the passphrase on standard input, one a line (--unseal-stdin)";
    match by_itself(config, &Keeper::new(ambient, &config.seal), &file).await {
        Some(Err(why)) if matches!(file.kind(), SealKind::Shamir | SealKind::Passphrase) => {
            Err(format!("{why}. To use the other seal, {manually}"))
        }
        Some(opened) => opened.map_err(|hindrance| hindrance.to_string()),
        None => Err(format!("the seal is of kind {}: {manually}", file.kind())),
    }
}

/// What opens the seal of a node whose key a service keeps, for `holdfast operator root`. The node may run meanwhile.
///
/// # Errors
/// When people or a file hold the key, or the service does not give it.
pub async fn shown_seal_key(config: &Config, ambient: &Ambient) -> Result<Zeroizing<String>, String> {
    decrypt_seal_key(&config.seal, ambient).await
}

/// The same for a seal file that belongs to no node on this machine.
///
/// # Errors
/// When no KMS key opens it.
pub async fn decrypt_seal_key(config: &SealConfig, ambient: &Ambient) -> Result<Zeroizing<String>, String> {
    let path = &config.file;
    let file = read_seal(path)?.ok_or_else(|| format!("seal file {} is missing", path.display()))?;
    Keeper::new(ambient, config).shown(&file).await.map_err(|why| why.to_string())
}

/// Why a seal did not open by itself.
#[derive(Debug, thiserror::Error)]
pub enum Hindrance {
    /// What opens it is not there now.
    #[error("{0}")]
    Missing(String),
    /// What should open it does not.
    #[error("{0}")]
    Wrong(String),
}

/// The seal opened with what lies beside it; `None` where people are needed.
pub async fn by_itself(config: &Config, keeper: &Keeper, file: &SealFile) -> Option<Result<Unsealed, Hindrance>> {
    match by_key_file(config, file).await {
        None | Some(Err(_)) if file.has_kms() => Some(keeper.open(file).await.map_err(|why| Hindrance::Missing(why.to_string()))),
        opened => opened,
    }
}

/// The seal opened with `seal.key_file`; `None` if no key file opens it.
pub async fn by_key_file(config: &Config, file: &SealFile) -> Option<Result<Unsealed, Hindrance>> {
    if file.kind() != SealKind::KeyFile {
        return None;
    }
    let (path, file) = (config.seal.key_file.clone(), file.clone());
    let opened = raft::offload(move || open_by_key_file(&path, &file)).await;
    Some(opened.unwrap_or_else(|error| Err(Hindrance::Wrong(error.to_string()))))
}

/// The seal opened by the key in the file at `path`, or by the one that an interrupted rekey has staged beside it.
pub fn open_by_key_file(path: &std::path::Path, file: &SealFile) -> Result<Unsealed, Hindrance> {
    let by_staged = || open_with_key_at(&key_file::staged(path).ok()?, file).ok();
    open_with_key_at(path, file).or_else(|why| by_staged().ok_or(why))
}

/// The seal opened by the key in exactly this file.
pub fn open_with_key_at(path: &std::path::Path, file: &SealFile) -> Result<Unsealed, Hindrance> {
    let text = text::read(path).map_err(|error| {
        let why = format!("setting seal.key_file: read {}: {error}", path.display());
        if error.kind() == std::io::ErrorKind::NotFound { Hindrance::Missing(why) } else { Hindrance::Wrong(why) }
    })?;
    let wrong = |error: String| Hindrance::Wrong(format!("seal key {}: {error}", path.display()));
    let key = SealKey::from_key_file(&text).map_err(|error| wrong(error.to_string()))?;
    unseal_key::open(file, key).map_err(wrong)
}
