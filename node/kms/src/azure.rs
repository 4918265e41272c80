//! Azure Key Vault.
//!
//! A node needs `unwrapKey` on one RSA key, and `get` and `wrapKey` where a seal is created. Key wrapping has no associated data,
//! so the cluster's id is wrapped together with the seal key.

use std::time::Duration;

use node_adapters::stores::{KeyVaultKey, StoreContext, StoreError, StoreKind, StoreSettings};
use storage_crypto::Key;

use crate::remote::{RemoteKey, SettingNames, cloud_login, seal_message};
use crate::{CloudAccess, Context, Kms, KmsError, KmsFuture};

const CREDENTIAL: &str = "seal.azure_credential_file";
const SETTING_NAMES: SettingNames = &[
    ("--endpoint", "seal.azure_endpoint"),
    ("the store's credential", CREDENTIAL),
    (" unless --tenant and --client-id are set", ""),
    (", or --tenant and --client-id", ""),
];

/// One key of the service.
pub struct AzureKms {
    client: KeyVaultKey,
    remote: RemoteKey,
}

impl AzureKms {
    /// Reads the credential. `timeout` bounds each operation.
    ///
    /// # Errors
    /// `Settings` if the key's name, the endpoint or the credential is invalid.
    pub fn connect(key_id: &str, access: &CloudAccess, context: StoreContext, timeout: Duration) -> Result<AzureKms, KmsError> {
        let (vault, name) =
            split_key_id(key_id).ok_or_else(|| KmsError::Settings("name the key as azure:VAULT/KEY".to_owned()))?;
        let endpoint = access.endpoint.as_deref().unwrap_or("https://{vault}.vault.azure.net").replace("{vault}", vault);
        let misconfigured = |error: StoreError| KmsError::Settings(seal_message(&error, SETTING_NAMES));
        let settings =
            StoreSettings::parse(StoreKind::Azure, &[("endpoint".to_owned(), endpoint)].into()).map_err(misconfigured)?;
        let client = KeyVaultKey::new(&settings, name, cloud_login(access, CREDENTIAL)?, context).map_err(misconfigured)?;
        let remote = RemoteKey { key_id: key_id.to_owned(), address: settings.address(), timeout, setting_names: SETTING_NAMES };
        Ok(AzureKms { client, remote })
    }
}

/// The names of the vault and the key. The first becomes part of a host name.
#[must_use]
pub fn split_key_id(key_id: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    key_id.split_once('/').filter(|(vault, key)| is_name(vault) && is_name(key))
}

impl Kms for AzureKms {
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>> {
        Box::pin(async move {
            let plaintext = context.prepend_to(seal_key);
            Ok(self.remote.call("get or wrapKey", self.client.wrap_key(&plaintext)).await?.into_bytes())
        })
    }

    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key> {
        Box::pin(async move {
            let wrapped = String::from_utf8_lossy(encrypted_seal_key);
            let plaintext = self.remote.call("unwrapKey", self.client.unwrap_key(&wrapped)).await?;
            context.strip_from(&plaintext).ok_or_else(|| self.remote.mismatch())
        })
    }

    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], _context: &'a Context) -> KmsFuture<'a, bool> {
        Box::pin(async move {
            let version = self.remote.call("get", self.client.current_version()).await?;
            Ok(!encrypted_seal_key.starts_with(format!("{version}:").as_bytes()))
        })
    }
}
