//! Timeout, login and error mapping for the services that reuse the stores' HTTP clients.

use std::path::Path;
use std::time::Duration;

use node_adapters::stores::{Cause, ErrorKind, StoreError, StoreLogin};

use crate::{CloudAccess, KmsError};

/// The options of a store, and the seal's settings that replace them in messages.
pub(crate) type SettingNames = &'static [(&'static str, &'static str)];

/// Replacements for all services, applied after the service-specific ones.
const COMMON_NAMES: SettingNames =
    &[("Use https, or add --allow-http", "Use https"), ("--remote-ca", "SSL_CERT_FILE"), (". Run `holdfast store check`", "")];

/// One key at one address.
pub(crate) struct RemoteKey {
    pub key_id: String,
    pub address: String,
    pub timeout: Duration,
    pub setting_names: SettingNames,
}

impl RemoteKey {
    pub(crate) fn mismatch(&self) -> KmsError {
        KmsError::Mismatch { key: self.key_id.clone() }
    }

    pub(crate) async fn call<T>(
        &self,
        action: &'static str,
        call: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, KmsError> {
        let timed_out = |_| KmsError::TimedOut { endpoint: self.address.clone(), after: self.timeout };
        tokio::time::timeout(self.timeout, call).await.map_err(timed_out)?.map_err(|error| self.classify(action, &error))
    }

    fn classify(&self, action: &'static str, error: &StoreError) -> KmsError {
        let key = self.key_id.clone();
        let detail: String =
            seal_message(error, self.setting_names).chars().filter(|character| !character.is_control()).take(400).collect();
        let is_caused_by = |cause| error.cause == Some(cause);
        match error.kind {
            _ if is_caused_by(Cause::KeyUnusable) => KmsError::UnusableKey { key, message: detail },
            ErrorKind::Throttled => KmsError::Busy(detail),
            ErrorKind::Unavailable | ErrorKind::UnknownOutcome if error.status.is_some() => KmsError::Busy(detail),
            ErrorKind::Unavailable | ErrorKind::UnknownOutcome => {
                KmsError::Unreachable { endpoint: self.address.clone(), message: detail }
            }
            ErrorKind::Unauthenticated | ErrorKind::Blocked => KmsError::Login(detail),
            // Key Vault answers 403 outside a key's validity period, which no permission changes.
            ErrorKind::Denied if is_caused_by(Cause::KeyOutsideValidity) => KmsError::Other(detail),
            ErrorKind::Denied => KmsError::NotAllowed { key, action, message: detail },
            ErrorKind::Misconfigured => KmsError::Settings(detail),
            _ if is_caused_by(Cause::KeyNotFound) => KmsError::UnknownKey { key, message: detail },
            _ if matches!(action, "decrypt" | "unwrapKey") && !is_caused_by(Cause::Unsupported) => KmsError::Mismatch { key },
            _ => KmsError::Other(detail),
        }
    }
}

pub(crate) fn cloud_login(access: &CloudAccess, setting: &str) -> Result<StoreLogin, KmsError> {
    let credential = access.credential_file.as_deref().map(|path| read(setting, path)).transpose()?;
    Ok(StoreLogin { node_identity: credential.is_none(), credential: credential.map(Into::into) })
}

pub(crate) fn read(setting: &str, path: &Path) -> Result<Vec<u8>, KmsError> {
    std::fs::read(path).map_err(|error| KmsError::Settings(format!("{setting}: cannot read {}: {error}", path.display())))
}

pub(crate) fn seal_message(error: &StoreError, names: SettingNames) -> String {
    names.iter().chain(COMMON_NAMES).fold(error.message.clone(), |message, (option, setting)| message.replace(option, setting))
}
