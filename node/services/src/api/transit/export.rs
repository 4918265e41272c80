//! Taking keys out, where their terms allow that.

use super::TransitService;
use super::key_handle::Keyring;
use crate::request::{Call, Reply};
use crate::transit::{Backup, BackupVersion, Form, exported};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::areas::transit::{Deed, KeyVersion};
use node_domain::operation::Operation;
use proto::v1;
use std::sync::Arc;

const PARTS: [(&str, Deed); 4] = [
    ("encryption-key", Deed::ExportEncryptionKey),
    ("signing-key", Deed::ExportSigningKey),
    ("hmac-key", Deed::ExportHmacKey),
    ("public-key", Deed::ExportPublicKey),
];

impl TransitService {
    pub(super) async fn export(&self, call: Call<v1::ExportTransitKeyRequest>) -> Reply<v1::ExportTransitKeyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitExport);
        let part = PARTS.iter().find(|(word, _)| *word == message.part);
        let part = part.ok_or_else(|| Rejection::invalid(format!("invalid export type: {}", message.part)));
        let wanted = part.and_then(|(_, deed)| Ok((*deed, Form::parse(&message.format).map_err(Rejection::Invalid)?)));
        let (deed, form) = match wanted {
            Ok(wanted) => wanted,
            Err(rejection) => return Err(self.refuse(&caller, &message, rejection).await),
        };
        let ring = self.used(&caller, &message, deed, message.version, 1).await?;
        let index = ring.index;
        let work = move |ring: &mut Keyring| {
            let mut keys = Vec::new();
            for version in wanted_versions(ring, message.version)? {
                let opened = ring.open(Ok(version.clone()))?.map_err(Refused::invalid_argument)?;
                let mut key = exported(opened, deed, form).map_err(Refused::invalid_argument)?;
                keys.push(v1::ExportedKey { version: version.number, key: std::mem::take(&mut *key) });
            }
            Ok(v1::ExportTransitKeyResponse { r#type: ring.key.terms.kind.word().to_owned(), keys, index })
        };
        ring.work(work).await
    }

    pub(super) async fn backup(&self, call: Call<v1::TransitKeyRequest>) -> Reply<v1::BackupTransitKeyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitBackup);
        let ring = self.used(&caller, &message, Deed::Backup, 0, 1).await?;
        let index = ring.index;
        let name = message.name.rsplit('/').next().unwrap_or_default().to_owned();
        let work = move |ring: &mut Keyring| {
            let all: Vec<Arc<KeyVersion>> = ring.key.versions.values().cloned().collect();
            let mut versions = Vec::with_capacity(all.len());
            for version in all {
                let opened = ring.open(Ok(version))?.map_err(Refused::internal)?;
                versions.push(BackupVersion::of(opened));
            }
            let mut written = Backup { name, terms: ring.key.terms.clone(), versions }.written();
            Ok(v1::BackupTransitKeyResponse { backup: std::mem::take(&mut *written), index })
        };
        ring.work(work).await
    }

    /// Has a request recorded that cannot be understood.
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

/// One version, or all that are still used for 0.
fn wanted_versions(ring: &Keyring, asked: u32) -> Result<Vec<Arc<KeyVersion>>, Refused> {
    if asked == 0 {
        return Ok(ring.key.in_use().cloned().collect());
    }
    if asked < ring.key.terms.min_decryption {
        return Err(Refused::invalid_argument("version for export is below minimum decryption version"));
    }
    let found = ring.key.versions.get(&asked).cloned();
    found.map(|version| vec![version]).ok_or_else(|| Refused::invalid_argument("version does not exist or cannot be found"))
}
