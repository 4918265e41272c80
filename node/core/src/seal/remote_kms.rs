//! KMS keys of another region, which the leader may be unable to reach. In a rekey, a member of that region encrypts the seal key.

use super::kms::SealKms;
use super::peers::Peers;
use super::{Rotation, SealStore, kms_clients};
use crate::status::Refused;
use proto::peer::v1::{EncryptSealKeyRequest, EncryptSealKeyResponse};
use raft::MemberState;
use std::sync::Arc;
use storage_crypto::{Key, KmsSeal, SealKey, SealedWith};

/// A seal key sent to a peer (a handover) is bound to a generation of the seal file. This placeholder is for a key that may have
/// no file yet.
const NO_GENERATION: u64 = u64::MAX;

/// A KMS key that a standby has as `seal.own_kms_key`, and this node does not.
pub(super) struct RemoteKms {
    pub(super) name: String,
    owner: MemberState,
    peers: Peers,
    seal_store: Arc<SealStore>,
}

impl Rotation {
    /// Asks the standbys for their keys.
    pub(super) async fn remote_kms_keys(&self) -> Result<Vec<RemoteKms>, Refused> {
        let standbys: Vec<u64> = self.engine.view().state.members().standbys().collect();
        if standbys.is_empty() {
            return Ok(Vec::new());
        }
        let mut keys = Vec::new();
        for (owner, status) in self.sync_with_peers().await? {
            let name = status.own_kms_key;
            if standbys.contains(&owner.id) && !name.is_empty() && self.kms.config().own_kms_key.as_ref() != Some(&name) {
                keys.push(RemoteKms { name, owner, peers: self.peers.clone(), seal_store: self.keys.seal_store.clone() });
            }
        }
        Ok(keys)
    }
}

impl RemoteKms {
    /// Has the owner run [`SealKms::encrypt`].
    pub(super) async fn encrypt(&self, kms: &SealKms, key: &Key, is_one_of_several: bool) -> Result<KmsSeal, Refused> {
        self.call_owner(kms, key, is_one_of_several, false).await
    }

    /// Has the owner run [`SealKms::rewrap`].
    pub(super) async fn rewrap(&self, kms: &SealKms, key: &Key, is_one_of_several: bool) -> Result<KmsSeal, Refused> {
        self.call_owner(kms, key, is_one_of_several, true).await
    }

    async fn call_owner(
        &self,
        kms: &SealKms,
        key: &Key,
        is_one_of_several: bool,
        only_if_rotated: bool,
    ) -> Result<KmsSeal, Refused> {
        let unsealed = self.seal_store.unsealed();
        let method = SealedWith::Kms(kms_clients::parse(&self.name)?);
        let key = SealKey::from_service(key.duplicate(), method).map_err(failed)?;
        let handover = key.wrap_for_peer(&unsealed.keyring, &unsealed.file.cluster(), NO_GENERATION, &*kms.entropy());
        let request = EncryptSealKeyRequest { handover: handover.into(), is_one_of_several, only_if_rotated };
        let response = self.peers.encrypt_seal_key(&self.owner, request).await.map_err(failed)?;
        let seal: KmsSeal = serde_json::from_slice(&response.seal).map_err(failed)?;
        if seal.name() != self.name {
            return Err(failed(format!("seal.own_kms_key of node {} has changed: start the rekey again", self.owner.id)));
        }
        Ok(seal)
    }
}

/// The owner's side. It uses only the KMS key in its own settings, so a caller cannot redirect the seal key to another one.
pub(super) async fn encrypt_for_peer(
    kms: &SealKms,
    seal_store: &SealStore,
    request: EncryptSealKeyRequest,
) -> Result<EncryptSealKeyResponse, Refused> {
    let name = kms.config().own_kms_key.as_deref().ok_or_else(|| failed("seal.own_kms_key is not set"))?;
    let seal = kms_clients::parse(name)?;
    let unsealed = seal_store.unsealed();
    let cluster = unsealed.file.cluster();
    let method = SealedWith::Kms(seal.clone());
    let key =
        SealKey::unwrap_from_peer(&request.handover, &unsealed.keyring, &cluster, NO_GENERATION, &method).map_err(failed)?;
    let seal = if request.only_if_rotated {
        // The entry of an older file may hold another seal key.
        let current = unsealed.file.kms_seals().into_iter().find(|seal| seal.name() == name && unsealed.key.key() == key.key());
        let current = current.ok_or_else(|| failed("this node does not have the current seal file yet"))?;
        kms.rewrap(current, cluster, key.key(), request.is_one_of_several).await?
    } else {
        kms.encrypt(&seal, cluster, key.key(), request.is_one_of_several).await?
    };
    Ok(EncryptSealKeyResponse { seal: serde_json::to_vec(&seal).map_err(failed)?.into() })
}

fn failed(error: impl std::fmt::Display) -> Refused {
    Refused::failed_precondition(error.to_string())
}
