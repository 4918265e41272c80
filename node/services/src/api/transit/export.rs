//! Exports and backs up keys whose settings allow it.

use super::TransitService;
use super::key_handle::KeyHandle;
use crate::request::{Call, Reply};
use crate::transit::{Backup, BackupVersion, ExportFormat, export_key};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::areas::transit::{KeyOperation, KeyVersion};
use node_domain::operation::Operation;
use proto::v1;
use std::sync::Arc;

const EXPORT_TYPES: [(&str, KeyOperation); 4] = [
    ("encryption-key", KeyOperation::ExportEncryptionKey),
    ("signing-key", KeyOperation::ExportSigningKey),
    ("hmac-key", KeyOperation::ExportHmacKey),
    ("public-key", KeyOperation::ExportPublicKey),
];

impl TransitService {
    pub(super) async fn export(&self, call: Call<v1::ExportTransitKeyRequest>) -> Reply<v1::ExportTransitKeyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitExport);
        let export_type = EXPORT_TYPES.iter().find(|(word, _)| *word == message.part);
        let export_type = export_type.ok_or_else(|| Rejection::invalid(format!("invalid export type: {}", message.part)));
        let wanted = export_type
            .and_then(|(_, operation)| Ok((*operation, ExportFormat::parse(&message.format).map_err(Rejection::Invalid)?)));
        let (operation, format) = match wanted {
            Ok(wanted) => wanted,
            Err(rejection) => return Err(self.refuse(&caller, &message, rejection).await),
        };
        let handle = self.record_use(&caller, &message, operation, message.version, 1).await?;
        let index = handle.index;
        let work = move |handle: &mut KeyHandle| {
            let mut keys = Vec::new();
            for version in select_versions(handle, message.version)? {
                let decrypted = handle.load(Ok(version.clone()))?.map_err(Refused::invalid_argument)?;
                let mut key = export_key(decrypted, operation, format).map_err(Refused::invalid_argument)?;
                keys.push(v1::ExportedKey { version: version.number, key: std::mem::take(&mut *key) });
            }
            Ok(v1::ExportTransitKeyResponse { r#type: handle.key.settings.kind.word().to_owned(), keys, index })
        };
        handle.offload(work).await
    }

    pub(super) async fn backup(&self, call: Call<v1::TransitKeyRequest>) -> Reply<v1::BackupTransitKeyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitBackup);
        let handle = self.record_use(&caller, &message, KeyOperation::Backup, 0, 1).await?;
        let index = handle.index;
        let name = message.name.rsplit('/').next().unwrap_or_default().to_owned();
        let work = move |handle: &mut KeyHandle| {
            let all: Vec<Arc<KeyVersion>> = handle.key.versions.values().cloned().collect();
            let mut versions = Vec::with_capacity(all.len());
            for version in all {
                let decrypted = handle.load(Ok(version))?.map_err(Refused::internal)?;
                versions.push(BackupVersion::from_key(decrypted));
            }
            let mut encoded = Backup { name, terms: handle.key.settings.clone(), versions }.encode();
            Ok(v1::BackupTransitKeyResponse { backup: std::mem::take(&mut *encoded), index })
        };
        handle.offload(work).await
    }

    /// Records the rejection of an invalid request.
    async fn refuse(
        &self,
        caller: &crate::request::Caller,
        message: &v1::ExportTransitKeyRequest,
        rejection: Rejection,
    ) -> Refused {
        let refused = self.0.submit(caller, message, Err(rejection.clone())).await;
        refused.err().unwrap_or_else(|| Refused::from(rejection))
    }
}

/// Returns the requested version or, for 0, all versions that are still in use.
fn select_versions(handle: &KeyHandle, requested: u32) -> Result<Vec<Arc<KeyVersion>>, Refused> {
    if requested == 0 {
        return Ok(handle.key.active_versions().cloned().collect());
    }
    if requested < handle.key.settings.min_decryption {
        return Err(Refused::invalid_argument("version for export is below minimum decryption version"));
    }
    let found = handle.key.versions.get(&requested).cloned();
    found.map(|version| vec![version]).ok_or_else(|| Refused::invalid_argument("version does not exist or cannot be found"))
}
