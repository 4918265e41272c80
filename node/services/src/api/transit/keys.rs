//! Making keys and their versions.

use super::{OfKey, TransitService, transit};
use crate::api::convert;
use crate::api::write::sealing;
use crate::request::{Caller, Done};
use crate::transit::{Backup, draw, from_base64, sealed};
use bytes::Bytes;
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::areas::transit::{Deed, KeyKind, KeyVersion, Making, Terms, TermsChange, TransitCommand};
use node_domain::ids::{EnvironmentName, SecretPath, Stamp};
use node_domain::limits;
use node_domain::state::EnvironmentAbout;
use proto::v1;
use std::sync::Arc;

impl TransitService {
    pub(super) async fn new_key(
        &self,
        caller: &Caller,
        message: &v1::CreateTransitKeyRequest,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.named()?;
        let making = if message.needed { Making::Needed } else { Making::Asked };
        let deed = if message.needed { Deed::CreateByNeed } else { Deed::Create };
        let home = self.may(caller, &environment, &key, deed).await?;
        let terms = terms(message)?;
        let versions = vec![self.drawn(home, &terms, 1).await?];
        Ok(TransitCommand::Create { environment, key, making, terms, versions })
    }

    /// Adds a version. Where another one came first, that is the one before it.
    pub(super) async fn rotated(&self, caller: &Caller, message: &v1::TransitKeyRequest) -> Result<Done, Refused> {
        let build = || async { self.next_version(caller, message).await.map(transit) };
        self.0.submit_rebuilding(caller, message, true, build).await
    }

    async fn next_version(&self, caller: &Caller, message: &v1::TransitKeyRequest) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.named()?;
        let home = self.may(caller, &environment, &key, Deed::Rotate).await?;
        let mut view = self.0.view();
        if view.state.areas().transit.key(&environment, &key).is_none() {
            // It may have come through another node a moment ago.
            view = self.0.catch_up(caller).await;
        }
        let known = view.state.areas().transit.key(&environment, &key);
        let known = known.ok_or_else(|| Rejection::not_found("key", format!("{key} in {environment}")))?;
        let version = Box::new(self.drawn(home, &known.terms, known.next_version()).await?);
        Ok(TransitCommand::Rotate { environment, key, version })
    }

    pub(super) async fn brought_back(
        &self,
        caller: &Caller,
        message: &v1::RestoreTransitKeyRequest,
    ) -> Result<TransitCommand, Rejection> {
        let (environment, key) = message.named()?;
        let home = self.may(caller, &environment, &key, Deed::Restore).await?;
        let backup = Backup::parse(&message.backup).map_err(Rejection::Invalid)?;
        convert::check_count("versions", backup.versions.len(), limits::TRANSIT_VERSIONS_MAX)?;
        let mut versions = Vec::with_capacity(backup.versions.len());
        for version in backup.versions {
            let secret = zeroize::Zeroizing::new(from_base64(&version.secret).map_err(Rejection::Invalid)?);
            let public = Bytes::from(from_base64(&version.public).map_err(Rejection::Invalid)?);
            versions.push(KeyVersion {
                created: Stamp(version.created_us),
                ..sealed(&self.0.sealing, &home, version.number, &secret, public).map_err(sealing)?
            });
        }
        let making = if message.force { Making::Replaced } else { Making::Restored };
        Ok(TransitCommand::Create { environment, key, making, terms: backup.terms, versions })
    }

    /// A key takes time to make: it is done for nobody who may not have it.
    pub(super) async fn may(
        &self,
        caller: &Caller,
        environment: &EnvironmentName,
        key: &SecretPath,
        deed: Deed,
    ) -> Result<Arc<EnvironmentAbout>, Rejection> {
        if let Some(capability) = deed.operation().capability() {
            self.0.check_may_in(caller, capability, environment, &deed.subject(key)).await?;
        }
        Ok(self.0.environment(caller, environment.as_str()).await?.1)
    }

    async fn drawn(&self, home: Arc<EnvironmentAbout>, terms: &Terms, number: u32) -> Result<KeyVersion, Rejection> {
        let (door, terms) = (self.0.clone(), terms.clone());
        let drawn = raft::offload(move || draw(&terms, door.sealing.entropy())).await;
        let drawn = drawn.map_err(|error| Rejection::NodeFault(error.to_string()))?;
        let (secret, public) = drawn.map_err(Rejection::NodeFault)?;
        sealed(&self.0.sealing, &home, number, secret.expose(), public).map_err(sealing)
    }
}

/// The terms of a new key.
pub(super) fn terms(message: &v1::CreateTransitKeyRequest) -> Result<Terms, Rejection> {
    let kind = convert::optional(&message.r#type, KeyKind::parse)?.unwrap_or_default();
    let size_bytes = match (kind, message.key_size) {
        (KeyKind::Hmac, 0) => limits::HMAC_KEY_BYTES_MIN,
        (_, size) => size.min(limits::HMAC_KEY_BYTES_MAX + 1),
    };
    Ok(Terms {
        kind,
        derived: message.derived,
        convergent: message.convergent,
        exportable: message.exportable,
        plaintext_backup: message.plaintext_backup,
        min_decryption: 1,
        rotate_every_ms: message.rotate_every_ms,
        size_bytes,
        ..Terms::default()
    })
}

pub(super) fn configuration(message: &v1::ConfigureTransitKeyRequest) -> Result<TransitCommand, Rejection> {
    let (environment, key) = message.named()?;
    let change = TermsChange {
        min_decryption: message.min_decryption_version,
        min_encryption: message.min_encryption_version,
        deletion_allowed: message.deletion_allowed,
        exportable: message.exportable,
        plaintext_backup: message.plaintext_backup,
        rotate_every_ms: message.rotate_every_ms,
    };
    Ok(TransitCommand::Configure { environment, key, change })
}
