//! Members prove to each other that they hold the keyring: a certificate from the cluster's CA alone grants no access.
//!
//! For the rationale and limits, see `ops/docs/develop/decisions/0029-members-prove-the-ring.md`.

use crate::engine::Barrier;
use raft::transport::grpc::{self, Challenge, Proof};
use std::sync::{Arc, Weak};
use storage_crypto::membership::{CHALLENGE_BYTES, PROOF_BYTES_MAX};

const _: () = assert!(PROOF_BYTES_MAX <= grpc::PROOF_BYTES_MAX && CHALLENGE_BYTES == grpc::CHALLENGE_BYTES);

/// Creates this node's keyring proofs, and verifies its peers'.
pub struct KeyringProof {
    /// Weak, because a connection may outlive the keys of a node that is sealed.
    barrier: Weak<Barrier>,
}

impl KeyringProof {
    pub fn new(barrier: &Arc<Barrier>) -> Arc<KeyringProof> {
        Arc::new(KeyringProof { barrier: Arc::downgrade(barrier) })
    }
}

impl Proof for KeyringProof {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        // Once the keys are gone, the proof is empty and no peer accepts it.
        self.barrier.upgrade().map(|barrier| barrier.prove_membership(challenge)).unwrap_or_default()
    }

    fn verify(&self, challenge: &Challenge, proof: &[u8]) -> Result<(), String> {
        let barrier = self.barrier.upgrade().ok_or("this node is being sealed")?;
        barrier.check_membership(challenge, proof).map(drop).map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::{Entropy, Keyring, SeededEntropy};

    const CLUSTER: [u8; 16] = [7; 16];

    #[test]
    fn a_node_without_its_keys_proves_nothing_and_accepts_nobody() {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let sealing = Arc::new(Barrier::new(CLUSTER, Keyring::generate(&*entropy), entropy));
        let proof = KeyringProof::new(&sealing);
        let shown = proof.prove(&[1; CHALLENGE_BYTES]);
        assert_eq!(proof.verify(&[1; CHALLENGE_BYTES], &shown), Ok(()));
        drop(sealing);
        assert!(proof.prove(&[1; CHALLENGE_BYTES]).is_empty() && proof.verify(&[1; CHALLENGE_BYTES], &shown).is_err());
    }
}
