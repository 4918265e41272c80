//! The transit engine of Vault or OpenBao.
//!
//! The token needs `update` on `MOUNT/encrypt/KEY`, where a seal is created, and on `MOUNT/decrypt/KEY`. The cluster's id is
//! encrypted together with the seal key, which binds the two for every type of key and every version of Vault.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use node_adapters::stores::{StoreContext, StoreError, StoreKind, StoreLogin, StoreSettings, TransitClient};
use storage_crypto::Key;

use crate::remote::{RemoteKey, SettingNames, read, seal_message};
use crate::{Context, Kms, KmsError, KmsFuture};

/// The options of a Vault store, and the seal settings that replace them in messages.
const SETTING_NAMES: SettingNames = &[
    ("Update the store's credential", "Update the file in seal.vault_credential_file"),
    ("--endpoint", "seal.vault_address"),
    ("--namespace", "seal.vault_namespace"),
    ("--remote-ca", "seal.vault_ca"),
    ("--role", "seal.vault_role"),
    ("--auth-mount", "seal.vault_auth_mount"),
    ("--mount", "the mount in vault:MOUNT/KEY"),
];
/// A well-formed ciphertext that no key can decrypt, used to test whether a key exists.
const PROBE: &str = "vault:v1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

/// How a node reaches Vault. It comes from the node's own settings, never from the seal file, which decides nothing about where
/// the token is sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VaultAccess {
    /// Vault's URL. Default: `VAULT_ADDR`.
    pub address: Option<String>,
    /// Default: `VAULT_NAMESPACE`.
    pub namespace: Option<String>,
    /// CA certificates in PEM. Default: `VAULT_CACERT`.
    pub ca: Option<PathBuf>,
    /// A token, or JSON with `role_id` and `secret_id`. Default: the token in `VAULT_TOKEN`.
    pub credential_file: Option<PathBuf>,
    /// The role for a login with the pod's service account token.
    pub role: Option<String>,
    /// The mount of the AppRole or Kubernetes login, if it is not the default.
    pub auth_mount: Option<String>,
}

/// One key of a transit engine.
pub struct TransitKms {
    client: TransitClient,
    remote: RemoteKey,
}

impl TransitKms {
    /// Reads the credential. `key_id` is `MOUNT/KEY`, and `timeout` bounds each operation.
    ///
    /// # Errors
    /// `Settings` if the address or the credential is missing or invalid.
    pub fn connect(key_id: &str, access: &VaultAccess, timeout: Duration) -> Result<TransitKms, KmsError> {
        let (mount, key_name) = split_key_id(key_id).ok_or_else(|| {
            KmsError::Settings("name the transit key as vault:MOUNT/KEY, such as vault:transit/holdfast".to_owned())
        })?;
        let ca = access.ca.clone().or_else(|| variable("VAULT_CACERT").map(PathBuf::from));
        let options = [
            ("endpoint", access.address.clone().or_else(|| variable("VAULT_ADDR"))),
            ("namespace", access.namespace.clone().or_else(|| variable("VAULT_NAMESPACE"))),
            ("ca-cert", ca.map(|path| read("seal.vault_ca", &path)).transpose()?.map(|pem| String::from_utf8_lossy(&pem).into())),
            ("mount", Some(mount.to_owned())),
            ("role", access.role.clone()),
            ("auth-mount", access.auth_mount.clone()),
        ];
        let options: BTreeMap<_, _> = options.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
        let misconfigured = |error: StoreError| KmsError::Settings(seal_message(&error, SETTING_NAMES));
        let settings = StoreSettings::parse(StoreKind::Vault, &options).map_err(misconfigured)?;
        // The transit engine never needs the time.
        let context = StoreContext::new(node_adapters::http_client::builder(), Arc::new(|| 0));
        let client = TransitClient::new(&settings, key_name, login(access)?, context).map_err(misconfigured)?;
        let remote = RemoteKey { key_id: key_id.to_owned(), address: settings.address(), timeout, setting_names: SETTING_NAMES };
        Ok(TransitKms { client, remote })
    }
}

/// The mount and the key's name.
#[must_use]
pub fn split_key_id(key_id: &str) -> Option<(&str, &str)> {
    key_id.rsplit_once('/').filter(|_| StoreKind::Vault.check_name(key_id).is_ok())
}

fn login(access: &VaultAccess) -> Result<StoreLogin, KmsError> {
    let credential = match (&access.credential_file, &access.role) {
        (Some(path), _) => read("seal.vault_credential_file", path)?,
        (None, Some(_)) => return Ok(StoreLogin { credential: None, node_identity: true }),
        (None, None) => variable("VAULT_TOKEN").map(String::into_bytes).ok_or_else(|| {
            KmsError::Settings("set seal.vault_credential_file or seal.vault_role, or the variable VAULT_TOKEN".to_owned())
        })?,
    };
    Ok(StoreLogin { credential: Some(credential.into()), node_identity: false })
}

/// The 3 of `vault:v3:…`.
fn key_version(ciphertext: &[u8]) -> Option<u64> {
    std::str::from_utf8(ciphertext).ok()?.split(':').nth(1)?.strip_prefix('v')?.parse().ok()
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

impl Kms for TransitKms {
    fn encrypt<'a>(&'a self, seal_key: &'a Key, context: &'a Context) -> KmsFuture<'a, Vec<u8>> {
        Box::pin(async move {
            let header = context.header();
            // Check that the key exists first: if the token permits it, Vault's encrypt endpoint would create a misspelled key.
            match self.remote.call("decrypt", self.client.decrypt(PROBE, &header)).await {
                Ok(_) | Err(KmsError::Mismatch { .. } | KmsError::UnusableKey { .. }) => {}
                Err(error) => return Err(error),
            }
            let plaintext = context.prepend_to(seal_key);
            Ok(self.remote.call("encrypt", self.client.encrypt(&plaintext, &header)).await?.into_bytes())
        })
    }

    fn decrypt<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, Key> {
        Box::pin(async move {
            let header = context.header();
            let ciphertext = String::from_utf8_lossy(encrypted_seal_key);
            let plaintext = self.remote.call("decrypt", self.client.decrypt(&ciphertext, &header)).await?;
            context.strip_from(&plaintext).ok_or_else(|| self.remote.mismatch())
        })
    }

    /// A ciphertext names its version, so this needs no permission to read the key.
    fn is_rotated<'a>(&'a self, encrypted_seal_key: &'a [u8], context: &'a Context) -> KmsFuture<'a, bool> {
        Box::pin(async move {
            let newest = self.encrypt(&Key::from_bytes([0; 32]), context).await?;
            Ok(key_version(&newest) > key_version(encrypted_seal_key))
        })
    }
}
