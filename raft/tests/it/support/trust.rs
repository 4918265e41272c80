//! How the nodes of a test authenticate each other.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use raft::transport::grpc::{Challenge, LevelPolicy, PeerBuild, PeerTls, PeerTrust, Proof};

/// Has no keyring, and accepts every proof.
struct AcceptAnyProof;

impl Proof for AcceptAnyProof {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        challenge.to_vec()
    }

    fn verify(&self, _: &Challenge, _: &[u8]) -> Result<(), String> {
        Ok(())
    }
}

/// Accepts peers from level `min` on. One that sends no level has level 0.
#[derive(Default)]
pub(crate) struct Levels {
    pub(crate) own: u32,
    pub(crate) min: AtomicU32,
}

impl LevelPolicy for Levels {
    fn level(&self) -> u32 {
        self.own
    }

    fn check(&self, peer: PeerBuild) -> Result<(), String> {
        (peer.level.unwrap_or(0) >= self.min.load(Ordering::Relaxed)).ok_or_else(|| format!("its level is {:?}", peer.level))
    }
}

/// Accepts every peer that has a certificate of the same CA.
pub(crate) fn trust_certificates(tls: Arc<PeerTls>) -> PeerTrust {
    PeerTrust::new(tls, Arc::new(AcceptAnyProof), Arc::new(Levels::default()))
}
