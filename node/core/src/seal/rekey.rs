//! Rekeying puts a new seal around the same keyring: new shares, another passphrase or another kind. The old seal stays active
//! until the operator has confirmed the new one, and every member has responded.

use super::new_seal::{SealSpec, seal_names};
use super::rotation::Rotation;
use super::unseal_key::derive_for_seal;
use crate::fault;
use crate::status::Refused;
use proto::v1;
use std::time::Duration;
use storage_crypto::seal_file::SealFile;
use storage_crypto::seal_key::SealKey;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// How long a new seal waits for confirmation.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// A new seal that is not active yet.
pub(crate) struct StagedSeal {
    id: String,
    key: SealKey,
    /// Whether it has new shares, a new passphrase or a new key file.
    needs_proof: bool,
    /// The seal file that the caller was authorized to change. No other may be replaced.
    replaces: SealFile,
    staged_at: Instant,
}

impl StagedSeal {
    /// Whether it can still be confirmed.
    pub(super) fn is_pending(&self) -> bool {
        self.staged_at.elapsed() < CONFIRM_TIMEOUT
    }
}

pub fn to_zeroizing(texts: &[String]) -> Vec<Zeroizing<String>> {
    texts.iter().map(|text| Zeroizing::new(text.clone())).collect()
}

impl Rotation {
    /// Stages a new seal to replace `current`, which the caller is authorized to change. It takes effect only when it is
    /// confirmed.
    pub async fn stage(&self, request: v1::RekeyRequest, current: SealFile) -> Result<v1::RekeyResponse, Refused> {
        let mut guard = self.staged.lock().await;
        self.check_leader()?;
        let existing = request.keep_others.then(|| self.keys.seal_store.unsealed());
        let spec = SealSpec::parse(request, existing)?;
        let spec = spec.with_remote(self.remote_kms_keys().await?);
        let needs_proof = spec.has_offline_seal();
        let new_seal = spec.create(&self.kms, current.cluster()).await?;
        let planned = current.reseal(&new_seal.key, &self.keys.seal_store.unsealed().keyring, &*self.kms.entropy());
        let planned = planned.map_err(|error| Refused::failed_precondition(error.to_string()))?;
        let id = uuid::Uuid::new_v4().to_string();
        let response = v1::RekeyResponse {
            id: id.clone(),
            seals: seal_names(&planned),
            shares: new_seal.shares.iter().map(|share| String::clone(share)).collect(),
            key_file: String::clone(&new_seal.key_file),
        };
        *guard = Some(StagedSeal { id, key: new_seal.key, needs_proof, replaces: current, staged_at: Instant::now() });
        Ok(response)
    }

    /// Activates the staged seal on every member. Returns the file's generation and the number of the audit record.
    pub async fn confirm(&self, request: v1::ConfirmRekeyRequest) -> Result<(u64, u64), Refused> {
        let mut guard = self.staged.lock().await;
        self.check_leader()?;
        let staged = guard.as_ref().filter(|staged| staged.id == request.id && staged.is_pending());
        let staged = staged.ok_or_else(|| {
            Refused::failed_precondition("no rekey with this id is in progress on this node: start the rekey again")
        })?;
        let key = staged.key.duplicate();
        // A KMS seal needs no proof: decryption was tested when it was staged.
        if !request.without_proof && staged.needs_proof {
            let seal_store = self.keys.seal_store.clone();
            let proof = to_zeroizing(&request.proof);
            let checked = tokio::task::spawn_blocking(move || {
                let proof =
                    derive_for_seal(key.sealed_with(), &proof).map_err(|error| error.into_refused(Refused::invalid_argument))?;
                if seal_store.is_same_key(&key, &proof) {
                    Ok(())
                } else {
                    Err(Refused::invalid_argument("the key given does not match the new seal"))
                }
            });
            checked.await.map_err(|error| Refused::internal(error.to_string()))??;
        }
        let key = staged.key.duplicate();
        let others = self.sync_with_peers().await?;
        // Checked only now, because this node may just have adopted a file that another leader changed.
        if self.keys.seal_store.file() != staged.replaces {
            return Err(Refused::failed_precondition("the seal or the root key was changed meanwhile: begin again"));
        }
        let seal_store = self.keys.seal_store.clone();
        let resealed = tokio::task::spawn_blocking(move || seal_store.reseal(key)).await;
        let resealed = resealed.map_err(|error| Refused::internal(error.to_string()))?;
        let generation = resealed.map_err(|error| Refused::failed_precondition(error.to_string()))?;
        // The new seal is now active on this node and must not be lost. Members that miss it now fetch it later.
        *guard = None;
        fault::point("rekey: resealed");
        self.distribute(others.iter().map(|(member, _)| member)).await.map_err(|refused| {
            Refused::aborted(format!(
                "the new seal is active, but not on every node yet: {refused}; those nodes will fetch it when they reach \
                 another member"
            ))
        })?;
        let index = self.record_seal().await.map_err(|refused| {
            Refused::aborted(format!("the new seal is active, but has not been recorded in the journal yet: {refused}"))
        })?;
        Ok((generation, index))
    }
}
