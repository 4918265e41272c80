//! Opens a seal without a running node: with the key file, a KMS, or credentials from the operator.

use super::kms::SealKms;
use super::manager::read_seal;
use super::store::Unsealed;
use super::{key_file, unseal_key};
use crate::config::{Config, SealConfig, text};
use crate::platform::Platform;
use storage_crypto::seal_file::{SealFile, SealKind};
use storage_crypto::seal_key::SealKey;
use zeroize::Zeroizing;

/// Opens the seal of a stopped node with `credentials` (shares or a passphrase), or else with its key file or a KMS.
pub(crate) async fn unseal_offline(
    config: &Config,
    platform: &Platform,
    credentials: Vec<Zeroizing<String>>,
) -> Result<Unsealed, String> {
    let path = &config.seal.file;
    let file = read_seal(path)?
        .ok_or_else(|| format!("seal file {} is missing: copy it from another node of the cluster", path.display()))?;
    // The operator's credentials come first: a KMS outage may be the reason for the restore.
    if !credentials.is_empty() && file.kms().is_none() {
        return unseal_key::open(&file, unseal_key::derive_for_file(&file, &credentials).map_err(|error| error.to_string())?);
    }
    let hint = "give shares or the passphrase on standard input, one a line (--unseal-stdin)";
    match auto_unseal(config, &SealKms::new(platform, &config.seal), &file).await {
        Some(Err(why)) if matches!(file.kind(), SealKind::Shamir | SealKind::Passphrase) => {
            Err(format!("{why}. To use the other seal, {hint}"))
        }
        Some(opened) => opened.map_err(|error| error.to_string()),
        None => Err(format!("the seal is of kind {}: {hint}", file.kind())),
    }
}

/// Decrypts a node's seal key with its KMS, for `holdfast operator root`. The node may be running.
///
/// # Errors
/// If the seal has no KMS key, or the KMS does not return the seal key.
pub async fn export_seal_key(config: &Config, platform: &Platform) -> Result<Zeroizing<String>, String> {
    decrypt_seal_key(&config.seal, platform).await
}

/// Like [`export_seal_key`], for a seal file that belongs to no node on this machine.
///
/// # Errors
/// If no KMS key opens it.
pub async fn decrypt_seal_key(config: &SealConfig, platform: &Platform) -> Result<Zeroizing<String>, String> {
    let path = &config.file;
    let file = read_seal(path)?.ok_or_else(|| format!("seal file {} is missing", path.display()))?;
    SealKms::new(platform, config).export_key(&file).await.map_err(|why| why.to_string())
}

/// Why auto-unseal failed.
#[derive(Debug, thiserror::Error)]
pub enum UnsealError {
    /// The key file is missing, or no KMS opened the seal.
    #[error("{0}")]
    Unavailable(String),
    /// The key file is unreadable or does not open the seal.
    #[error("{0}")]
    Invalid(String),
}

/// Opens the seal with the key file or a KMS. Returns `None` if it must be unsealed manually.
pub async fn auto_unseal(config: &Config, kms: &SealKms, file: &SealFile) -> Option<Result<Unsealed, UnsealError>> {
    match try_key_file(config, file).await {
        None | Some(Err(_)) if file.has_kms() => {
            Some(kms.open(file).await.map_err(|why| UnsealError::Unavailable(why.to_string())))
        }
        opened => opened,
    }
}

/// Opens the seal with `seal.key_file`. Returns `None` if it is not a key file seal.
pub async fn try_key_file(config: &Config, file: &SealFile) -> Option<Result<Unsealed, UnsealError>> {
    if file.kind() != SealKind::KeyFile {
        return None;
    }
    let path = config.seal.key_file.clone();
    let file = file.clone();
    let opened = raft::offload(move || open_by_key_file(&path, &file)).await;
    Some(opened.unwrap_or_else(|error| Err(UnsealError::Invalid(error.to_string()))))
}

/// Opens the seal with the key at `path`, or with the one that an interrupted rekey has staged beside it.
pub fn open_by_key_file(path: &std::path::Path, file: &SealFile) -> Result<Unsealed, UnsealError> {
    let try_staged = || open_with_key_at(&key_file::staged_path(path).ok()?, file).ok();
    open_with_key_at(path, file).or_else(|why| try_staged().ok_or(why))
}

/// Opens the seal with the key at `path`, ignoring any staged key.
pub fn open_with_key_at(path: &std::path::Path, file: &SealFile) -> Result<Unsealed, UnsealError> {
    let text = text::read(path).map_err(|error| {
        let why = format!("setting seal.key_file: read {}: {error}", path.display());
        if error.kind() == std::io::ErrorKind::NotFound { UnsealError::Unavailable(why) } else { UnsealError::Invalid(why) }
    })?;
    let invalid = |error: String| UnsealError::Invalid(format!("seal key {}: {error}", path.display()));
    let key = SealKey::from_key_file(&text).map_err(|error| invalid(error.to_string()))?;
    unseal_key::open(file, key).map_err(invalid)
}
