//! Google Cloud KMS.
//!
//! A node needs `cloudkms.cryptoKeyVersions.useToDecrypt` on one symmetric key, and `useToEncrypt` where a seal is created.

use std::time::Duration;

use node_adapters::stores::{CloudKmsKey, StoreContext, StoreError, StoreKind, StoreSettings};
use storage_crypto::Key;

use crate::remote::{RemoteKey, SettingNames, cloud_login, seal_message};
use crate::{CloudAccess, Context, Kms, KmsError, KmsFuture};

const CREDENTIAL: &str = "seal.gcp_credential_file";
const SETTING_NAMES: SettingNames = &[("--endpoint", "seal.gcp_endpoint"), ("the store's credential", CREDENTIAL)];

/// One key of the service.
pub struct GcpKms {
    client: CloudKmsKey,
    remote: RemoteKey,
}

impl GcpKms {
    /// Reads the credential. `timeout` bounds each operation.
    ///
    /// # Errors
    /// `Settings` if the key's name, the endpoint or the credential is invalid.
    pub fn connect(key_id: &str, access: &CloudAccess, context: StoreContext, timeout: Duration) -> Result<GcpKms, KmsError> {
        if !is_key_id(key_id) {
            return Err(KmsError::Settings("name the key as gcp:projects/P/locations/L/keyRings/R/cryptoKeys/KEY".to_owned()));
        }
        let endpoint = access.endpoint.as_deref().unwrap_or("https://cloudkms.googleapis.com").to_owned();
        let misconfigured = |error: StoreError| KmsError::Settings(seal_message(&error, SETTING_NAMES));
        let settings =
            StoreSettings::parse(StoreKind::Gcp, &[("endpoint".to_owned(), endpoint)].into()).map_err(misconfigured)?;
        let client = CloudKmsKey::new(&settings, key_id, cloud_login(access, CREDENTIAL)?, context).map_err(misconfigured)?;
        let remote = RemoteKey { key_id: key_id.to_owned(), address: settings.address(), timeout, setting_names: SETTING_NAMES };
        Ok(GcpKms { client, remote })
    }
}

/// Whether this is the resource name of a key, without a version. It becomes part of a URL.
#[must_use]
pub fn is_key_id(key_id: &str) -> bool {
    let is_name = |name: &&str| {
        !name.is_empty()
            && !name.starts_with('.')
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte))
    };
    let parts: Vec<&str> = key_id.split('/').collect();
    matches!(parts[..], ["projects", _, "locations", _, "keyRings", _, "cryptoKeys", _]) && parts.iter().all(is_name)
}

impl Kms for GcpKms {
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>> {
        Box::pin(async move { self.remote.call("encrypt", self.client.encrypt(seal_key.expose(), &context.header())).await })
    }

    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key> {
        Box::pin(async move {
            let plaintext = self.remote.call("decrypt", self.client.decrypt(encrypted_seal_key, &context.header())).await?;
            Key::from_slice(plaintext.expose()).ok_or_else(|| self.remote.mismatch())
        })
    }

    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, bool> {
        Box::pin(async move {
            let used_primary = self.remote.call("decrypt", self.client.uses_primary(encrypted_seal_key, &context.header())).await;
            match used_primary {
                // The old version may be disabled already.
                Err(KmsError::UnusableKey { .. }) => Ok(true),
                result => result.map(|is_primary| !is_primary),
            }
        })
    }
}
