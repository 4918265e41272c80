//! Creates, rotates, restores and configures transit keys.

use super::{KeyRequest, TransitService, transit};
use crate::api::convert;
use crate::api::write::crypto_rejection;
use crate::request::{Caller, Committed};
use crate::transit::{Backup, from_base64, generate_key, seal_version};
use bytes::Bytes;
use node_core::status::Refused;
use node_domain::areas::transit::{
    CreationMode, KeyKind, KeyOperation, KeySettings, KeySettingsChange, KeyVersion, TransitCommand,
};
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::limits;
use node_domain::state::EnvironmentMetadata;
use node_domain::{ObjectKind, Rejection};
use proto::v1;
use std::sync::Arc;

impl TransitService {
    pub(super) async fn create_command(
        &self,
        caller: &Caller,
        message: &v1::CreateTransitKeyRequest,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.parse_key()?;
        let origin = if message.needed { CreationMode::Needed } else { CreationMode::Asked };
        let operation = if message.needed { KeyOperation::CreateByNeed } else { KeyOperation::Create };
        let env = self.authorize(caller, &environment, &key, operation).await?;
        let settings = parse_settings(message)?;
        let versions = vec![self.generate_version(env, &settings, 1).await?];
        Ok(TransitCommand::Create { environment, key, creation: origin, terms: settings, versions })
    }

    /// Adds a version. If a concurrent rotation wins, retries with the next number.
    pub(super) async fn rotate_key(&self, caller: &Caller, message: &v1::TransitKeyRequest) -> Result<Committed, Refused> {
        let build = || async { self.rotate_command(caller, message).await.map(transit) };
        self.0.submit_rebuilding(caller, message, true, build).await
    }

    async fn rotate_command(&self, caller: &Caller, message: &v1::TransitKeyRequest) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.parse_key()?;
        let env = self.authorize(caller, &environment, &key, KeyOperation::Rotate).await?;
        let mut view = self.0.view();
        if view.state.areas().transit.key(&environment, &key).is_none() {
            // The key may just have been created through another node.
            view = self.0.catch_up(caller).await;
        }
        let existing = view.state.areas().transit.key(&environment, &key);
        let existing = existing.ok_or_else(|| Rejection::missing(ObjectKind::Key, format!("{key} in {environment}")))?;
        let version = Box::new(self.generate_version(env, &existing.settings, existing.next_version()).await?);
        Ok(TransitCommand::Rotate { environment, key, version })
    }

    pub(super) async fn restore_command(
        &self,
        caller: &Caller,
        message: &v1::RestoreTransitKeyRequest,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.parse_key()?;
        let env = self.authorize(caller, &environment, &key, KeyOperation::Restore).await?;
        let backup = Backup::parse(&message.backup).map_err(Rejection::Invalid)?;
        convert::check_count("versions", backup.versions.len(), limits::TRANSIT_VERSIONS_MAX)?;
        let mut versions = Vec::with_capacity(backup.versions.len());
        for version in backup.versions {
            let secret = zeroize::Zeroizing::new(from_base64(&version.secret).map_err(Rejection::Invalid)?);
            let public = Bytes::from(from_base64(&version.public).map_err(Rejection::Invalid)?);
            versions.push(KeyVersion {
                created: Stamp(version.created_us),
                ..seal_version(&self.0.barrier, &env, version.number, &secret, public).map_err(crypto_rejection)?
            });
        }
        let origin = if message.force { CreationMode::Replaced } else { CreationMode::Restored };
        Ok(TransitCommand::Create { environment, key, creation: origin, terms: backup.terms, versions })
    }

    /// Checks the permission early, because key generation is expensive. Returns the environment's metadata.
    pub(super) async fn authorize(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        key: &SecretPath,
        operation: KeyOperation,
    ) -> Result<Arc<EnvironmentMetadata>, Rejection> {
        if let Some(capability) = operation.operation().capability() {
            self.0.authorize_in(caller, capability, environment, &operation.subject(key)).await?;
        }
        Ok(self.0.environment(caller, environment.as_str()).await?.1)
    }

    async fn generate_version(
        &self,
        env: Arc<EnvironmentMetadata>,
        settings: &KeySettings,
        number: u32,
    ) -> Result<KeyVersion, Rejection> {
        let services = self.0.clone();
        let settings = settings.clone();
        let generated = raft::offload(move || generate_key(&settings, services.barrier.entropy())).await;
        let generated = generated.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let (secret, public) = generated.map_err(Rejection::NodeFault)?;
        seal_version(&self.0.barrier, &env, number, secret.expose(), public).map_err(crypto_rejection)
    }
}

/// Parses the settings of a new key.
pub(super) fn parse_settings(message: &v1::CreateTransitKeyRequest) -> Result<KeySettings, Rejection> {
    let kind = convert::optional(&message.r#type, KeyKind::parse)?.unwrap_or_default();
    let size_bytes = match (kind, message.key_size) {
        (KeyKind::Hmac, 0) => limits::HMAC_KEY_BYTES_MIN,
        (_, size) => size.min(limits::HMAC_KEY_BYTES_MAX + 1),
    };
    Ok(KeySettings {
        kind,
        derived: message.derived,
        convergent: message.convergent,
        exportable: message.exportable,
        plaintext_backup: message.plaintext_backup,
        min_decryption: 1,
        rotate_every_ms: message.rotate_every_ms,
        size_bytes,
        ..KeySettings::default()
    })
}

pub(super) fn configure_command(message: &v1::ConfigureTransitKeyRequest) -> Result<TransitCommand, Rejection> {
    let (environment, key) = message.parse_key()?;
    let change = KeySettingsChange {
        min_decryption: message.min_decryption_version,
        min_encryption: message.min_encryption_version,
        deletion_allowed: message.deletion_allowed,
        exportable: message.exportable,
        plaintext_backup: message.plaintext_backup,
        rotate_every_ms: message.rotate_every_ms,
    };
    Ok(TransitCommand::Configure { environment, key, change })
}
