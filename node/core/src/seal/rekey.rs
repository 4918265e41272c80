//! Another seal around the same ring: new shares, another passphrase, another kind. The old one counts until somebody has shown that
//! he has the new one, and every member has answered.

use super::new_seal::{SealSpec, seal_names};
use super::rotation::Rotation;
use super::unseal_key::key_from;
use crate::fault;
use crate::status::Refused;
use proto::v1;
use std::time::Duration;
use storage_crypto::seal_file::SealFile;
use storage_crypto::seal_key::SealKey;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// How long a new seal waits to be proven.
const STAGED_TIME: Duration = Duration::from_secs(15 * 60);

/// A new seal that does not count yet.
pub(crate) struct Staged {
    id: String,
    key: SealKey,
    /// Whether it has new shares, a new passphrase or a new key file.
    needs_proof: bool,
    /// The seal that its maker was allowed to change. It takes the place of no other.
    instead_of: SealFile,
    since: Instant,
}

impl Staged {
    /// Whether it can still be confirmed.
    pub(super) fn is_pending(&self) -> bool {
        self.since.elapsed() < STAGED_TIME
    }
}

pub fn texts(given: &[String]) -> Vec<Zeroizing<String>> {
    given.iter().map(|text| Zeroizing::new(text.clone())).collect()
}

impl Rotation {
    /// Makes a new seal in place of `current`, which the caller is allowed to change. Nothing has changed when this returns.
    pub async fn stage(&self, request: v1::RekeyRequest, current: SealFile) -> Result<v1::RekeyResponse, Refused> {
        let mut turn = self.turn.lock().await;
        self.check_leading()?;
        let kept = request.keep_others.then(|| self.holdings.custody.unsealed());
        let spec = SealSpec::parse(request, kept)?;
        spec.check_level(self.engine.view().state.members().level())?;
        let spec = spec.with_remote(self.remote_kms_keys().await?);
        let needs_proof = spec.has_offline_seal();
        let made = spec.create(&self.keeper, current.cluster()).await?;
        let planned = current.reseal(&made.key, &self.holdings.custody.unsealed().ring, &*self.keeper.entropy());
        let planned = planned.map_err(|error| Refused::failed_precondition(error.to_string()))?;
        let id = uuid::Uuid::new_v4().to_string();
        let answer = v1::RekeyResponse {
            id: id.clone(),
            seals: seal_names(&planned),
            shares: made.shares.iter().map(|share| String::clone(share)).collect(),
            key_file: String::clone(&made.key_file),
        };
        *turn = Some(Staged { id, key: made.key, needs_proof, instead_of: current, since: Instant::now() });
        Ok(answer)
    }

    /// Makes the new seal count, on every member: generation and record.
    pub async fn confirm(&self, request: v1::ConfirmRekeyRequest) -> Result<(u64, u64), Refused> {
        let mut turn = self.turn.lock().await;
        self.check_leading()?;
        let staged = turn.as_ref().filter(|staged| staged.id == request.id && staged.is_pending());
        let staged = staged.ok_or_else(|| {
            Refused::failed_precondition("no rekey with this id is in progress on this node: start the rekey again")
        })?;
        let key = staged.key.duplicate();
        // What a service keeps it has shown already that it gives back.
        if !request.without_proof && staged.needs_proof {
            let (custody, proof) = (self.holdings.custody.clone(), texts(&request.proof));
            let checked = tokio::task::spawn_blocking(move || {
                let proof = key_from(key.sealed_with(), &proof).map_err(|error| error.answer(Refused::invalid_argument))?;
                if custody.is_same_key(&key, &proof) {
                    Ok(())
                } else {
                    Err(Refused::invalid_argument("the key given does not match the new seal"))
                }
            });
            checked.await.map_err(|error| Refused::internal(error.to_string()))??;
        }
        let key = staged.key.duplicate();
        let others = self.all_described().await?;
        // Looked at only now: another leader may have changed the seal, and this node has taken its file a moment ago.
        if self.holdings.custody.file() != staged.instead_of {
            return Err(Refused::failed_precondition("the seal or the root key was changed meanwhile: begin again"));
        }
        let custody = self.holdings.custody.clone();
        let resealed = tokio::task::spawn_blocking(move || custody.reseal(key)).await;
        let resealed = resealed.map_err(|error| Refused::internal(error.to_string()))?;
        let generation = resealed.map_err(|error| Refused::failed_precondition(error.to_string()))?;
        // From here on the new seal counts somewhere: it must not be lost, and members that miss it now fetch it.
        *turn = None;
        fault::point("rekey: resealed");
        self.hand_to(others.iter().map(|(member, _)| member)).await.map_err(|refused| {
            Refused::aborted(format!(
                "the new seal is active, but not on every node yet: {refused}; those nodes will fetch it when they reach \
                 another member"
            ))
        })?;
        let index = self.journal_seal().await.map_err(|refused| {
            Refused::aborted(format!("the new seal is active, but has not been recorded in the journal yet: {refused}"))
        })?;
        Ok((generation, index))
    }
}
