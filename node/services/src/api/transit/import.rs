//! Imports keys (BYOK), which their owners wrap with a key of the cluster.

use super::keys::parse_settings;
use super::{KeyRequest, TransitService, decrypt_version};
use crate::api::convert;
use crate::api::write::crypto_rejection;
use crate::request::{Call, Caller, Reply, ServiceContext};
use crate::transit::{DecryptedKey, KeyMaterial, import_material, seal_version};
use node_domain::areas::transit::{ImportState, KeyKind, KeyOperation, KeySettings, KeyVersion, TransitCommand, TransitKey};
use node_domain::ids::{EnvironmentName, SecretPath};
use node_domain::operation::Operation;
use node_domain::state::EnvironmentMetadata;
use node_domain::{ObjectKind, Rejection};
use proto::v1;
use std::sync::Arc;

/// Key material to import, with its options.
pub struct KeyImport {
    /// The name of the cluster's key that it is wrapped with.
    pub wrapping_key: String,
    pub material: KeyMaterial,
    /// Whether the cluster may rotate the key, which adds versions that were not imported.
    pub may_rotate: bool,
}

/// The destination of an imported version: its environment, its key's settings, and its number.
struct ImportTarget<'a> {
    environment: &'a EnvironmentName,
    env: &'a Arc<EnvironmentMetadata>,
    settings: &'a KeySettings,
    number: u32,
    /// The newest version, if it lacks its private key and the request names no version.
    incomplete: Option<&'a KeyVersion>,
}

/// Returns the number of the `incomplete` version if it has this public key, and otherwise `next`.
fn version_number(public: &[u8], incomplete: Option<&KeyVersion>, next: u32) -> u32 {
    incomplete.filter(|incomplete| incomplete.public == public).map_or(next, |incomplete| incomplete.number)
}

impl TransitService {
    pub async fn import(&self, call: Call<v1::CreateTransitKeyRequest>, import: KeyImport) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitRestore);
        let command = self.import_command(&caller, &message, import).await;
        self.submit(&caller, &message, command).await
    }

    /// Adds a version to an imported key, or the private key of a version that has only its public key. `number` names that
    /// version. 0 means the newest version if it lacks this private key, and a new one otherwise.
    pub async fn import_version(
        &self,
        call: Call<v1::TransitKeyRequest>,
        import: KeyImport,
        number: u32,
    ) -> Reply<v1::TransitKey> {
        let (caller, message) = self.0.receive_change(call, Operation::TransitRestore);
        let command = self.import_version_command(&caller, &message, import, number).await;
        self.submit(&caller, &message, command).await
    }

    async fn import_command(
        &self,
        caller: &Caller,
        message: &v1::CreateTransitKeyRequest,
        import: KeyImport,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.parse_key()?;
        let env = self.authorize(caller, &environment, &key, KeyOperation::Import).await?;
        let public_only = if is_public(&import) { vec![1] } else { Vec::new() };
        let imported = ImportState { may_rotate: import.may_rotate, public_only };
        let mut settings = parse_settings(message)?;
        let target = ImportTarget { environment: &environment, env: &env, settings: &settings, number: 1, incomplete: None };
        let (version, size_bytes) = self.build_version(target, import).await?;
        settings.size_bytes = if settings.kind == KeyKind::Hmac { size_bytes } else { 0 };
        Ok(TransitCommand::Import { environment, key, terms: settings, version: Box::new(version), imported })
    }

    async fn import_version_command(
        &self,
        caller: &Caller,
        message: &v1::TransitKeyRequest,
        import: KeyImport,
        number: u32,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.parse_key()?;
        let env = self.authorize(caller, &environment, &key, KeyOperation::ImportVersion).await?;
        let view = self.0.catch_up(caller).await;
        let existing = view.state.areas().transit.key(&environment, &key);
        let existing = existing.ok_or_else(|| Rejection::missing(ObjectKind::Key, format!("{key} in {environment}")))?;
        let is_public = is_public(&import);
        let lacks_private = existing.import.as_ref().is_some_and(|imported| imported.public_only.contains(&existing.newest()));
        let newest = existing.versions.get(&existing.newest()).map(Arc::as_ref);
        let incomplete = newest.filter(|_| number == 0 && lacks_private && !is_public);
        let number = if number == 0 { existing.next_version() } else { number };
        let target = ImportTarget { environment: &environment, env: &env, settings: &existing.settings, number, incomplete };
        let (version, _) = self.build_version(target, import).await?;
        Ok(TransitCommand::ImportVersion { environment, key, version: Box::new(version), is_public })
    }

    /// Unwraps the key material and encrypts it for storage. Returns the version, and the length of its secret key in bytes.
    async fn build_version(&self, target: ImportTarget<'_>, import: KeyImport) -> Result<(KeyVersion, u32), Rejection> {
        let ImportTarget { environment, env, settings, number, incomplete } = target;
        let wrapping = self.find_wrapping_key(environment, &convert::path(&import.wrapping_key)?);
        let services = self.0.clone();
        let owned_env = env.clone();
        let owned_settings = settings.clone();
        let material = import.material;
        let work = move || {
            let wrapping = wrapping.map(|key| decrypt_newest(&services, &owned_env, &key)).transpose()?;
            import_material(wrapping.as_ref(), &material, &owned_settings, services.barrier.entropy()).map_err(Rejection::Invalid)
        };
        let result = raft::offload(work).await.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let (secret, public) = result?;
        let size = u32::try_from(crate::transit::key_len(&secret)).unwrap_or(u32::MAX);
        let number = version_number(&public, incomplete, number);
        let version = seal_version(&self.0.barrier, env, number, secret.expose(), public).map_err(crypto_rejection)?;
        Ok((version, size))
    }

    fn find_wrapping_key(&self, environment: &EnvironmentName, name: &SecretPath) -> Option<Arc<TransitKey>> {
        self.0.view().state.areas().transit.key(environment, name).cloned()
    }
}

fn is_public(import: &KeyImport) -> bool {
    matches!(import.material, KeyMaterial::Public(_))
}

/// Decrypts the newest version of a key.
fn decrypt_newest(services: &ServiceContext, env: &EnvironmentMetadata, key: &TransitKey) -> Result<DecryptedKey, Rejection> {
    let newest = key.versions.get_max().map(|(_, version)| version.clone());
    let version = newest.ok_or_else(|| Rejection::NodeFault("a key has no version".to_owned()))?;
    decrypt_version(&services.barrier, env, key.settings.clone(), version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::Stamp;
    use node_domain::sealed::{Payload, Sealed};

    #[test]
    fn a_secret_half_belongs_to_the_version_that_lacks_it_or_is_a_new_one() {
        let payload = Payload { wrapped_key: vec![1].into(), ciphertext: vec![2].into() };
        let sealed = Sealed::new(1, [0; 16], 1, false, payload);
        let half = KeyVersion { number: 2, created: Stamp(0), public: vec![7].into(), sealed };
        assert_eq!(version_number(&[7], Some(&half), 3), 2);
        assert_eq!((version_number(&[8], Some(&half), 3), version_number(&[7], None, 3)), (3, 3));
    }
}
