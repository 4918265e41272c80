//! Opens the newest seal for which the operator has a key: a copy in the kit, or the one in the backup.

use super::locations::Location;
use crate::kit::SealCopies;
use crate::seal::kms::SealKms;
use crate::seal::{Unsealed, unseal_key};
use std::path::Path;
use storage_crypto::{SealKey, SealedWith};
use zeroize::Zeroizing;

pub(super) struct OperatorKeys {
    copies: SealCopies,
    /// Shares, a passphrase or a key.
    inputs: Vec<Zeroizing<String>>,
    /// Why the kit's newest seal file did not open.
    failure: Option<String>,
}

impl OperatorKeys {
    pub(super) async fn gather(kit: &Path, inputs: Vec<Zeroizing<String>>, kms: &SealKms) -> OperatorKeys {
        let (mut copies, mut failure) = (SealCopies::read(kit), None);
        copies.keys.extend(inputs.iter().filter_map(|text| Some(SealKey::from_key_file(text).ok()?.key().duplicate())));
        if let Some(file) = copies.files.first().filter(|file| copies.open(file).is_none()) {
            let opened = if inputs.is_empty() && file.has_kms() {
                kms.open(file).await.map_err(|error| format!("{error}. Give the KMS settings with --set seal.KEY=VALUE"))
            } else if inputs.is_empty() {
                Err(format!("the kit's seal is of kind {}", file.kind()))
            } else {
                unseal_key::derive_for_file(file, &inputs)
                    .map_err(|error| error.to_string())
                    .and_then(|key| unseal_key::open(file, key))
            };
            match opened {
                Ok(seal) => copies.keys.push(seal.key.key().duplicate()),
                Err(why) => failure = Some(why),
            }
        }
        OperatorKeys { copies, inputs, failure }
    }

    /// The seals that open, newest first; at least one. An old snapshot may need a root key that only an old seal has.
    pub(super) fn open(&mut self, locations: &[Location]) -> Result<Vec<Unsealed>, String> {
        let mut files = self.copies.files.clone();
        for record in locations.iter().flat_map(|location| &location.records).filter_map(|(_, record)| record.as_ref().ok()) {
            let combined =
                record.shares.clone().and_then(|set| unseal_key::derive_for_seal(&SealedWith::Shamir(set), &self.inputs).ok());
            self.copies.keys.extend(combined.map(|key| key.key().duplicate()));
            files.extend(self.copies.keys.iter().find_map(|key| record.seal_file(key)));
        }
        let mut seals: Vec<Unsealed> = files.iter().filter_map(|file| self.copies.open(file)).collect();
        seals.sort_by_key(|seal| std::cmp::Reverse(seal.file.generation()));
        seals.dedup_by(|older, newer| {
            older.keyring.versions().all(|version| older.keyring.root(version) == newer.keyring.root(version))
        });
        if seals.is_empty() {
            return Err(format!("{}. {CURRENT_KEY_HINT}", self.failure.as_deref().unwrap_or("no key opens the seal")));
        }
        Ok(seals)
    }
}

pub(super) const CURRENT_KEY_HINT: &str = "Put the current seal.key into the kit, or give shares or the passphrase with --unseal-stdin. \
    A passphrase or a KMS also needs a seal.json from after the last rekey";
