//! Members prove to each other that they hold the keyring: a certificate from the cluster's CA alone grants no access.
//!
//! For the rationale and limits, see `ops/docs/develop/decisions/0029-members-prove-the-ring.md`.

use crate::engine::{Barrier, PublishedView};
use node_domain::State;
use node_domain::members::Build;
use raft::transport::grpc::{self, Challenge, PeerTls, PeerTrust, Proof};
use std::sync::{Arc, OnceLock, Weak};
use storage_crypto::membership::{CHALLENGE_BYTES, PROOF_BYTES_MAX};

/// The first feature level that supports the proof.
const PROOF_LEVEL: u32 = 2;

const _: () = assert!(PROOF_BYTES_MAX <= grpc::PROOF_BYTES_MAX && CHALLENGE_BYTES == grpc::CHALLENGE_BYTES);

/// Whether, in this state, every peer must prove that it holds the keyring.
pub(crate) fn requires_proof(state: &State) -> bool {
    why_required(state).is_some()
}

/// The error for a node without state. It always requires the proof, because its first leader could otherwise send it a stolen
/// state.
const WITHOUT_STATE: &str = "a new node cannot join through an older release: start this node with the leader's release, or upgrade all other nodes \
     first";

fn why_required(state: &State) -> Option<&'static str> {
    if !state.is_initialized() {
        return Some(WITHOUT_STATE);
    }
    let members = state.members();
    let reason = "all members of this cluster do: upgrade that node to this release";
    if members.level() > 0 {
        return (members.level() >= PROOF_LEVEL).then_some(reason);
    }
    // In a new cluster, a majority of voters decides. A voter that never started, or an invited node, must not keep the proof
    // optional.
    let voters = || members.members().filter(|(_, member)| member.placement.voter);
    let levels: Vec<u32> = voters().filter_map(|(_, member)| Some(member.build.as_ref()?.level)).collect();
    let is_majority = levels.len() * 2 > voters().count();
    (is_majority && levels.iter().all(|level| *level >= PROOF_LEVEL)).then_some(reason)
}

/// Creates this node's keyring proofs, and verifies its peers'.
pub struct KeyringProof {
    /// Weak, because a connection may outlive the keys of a node that is sealed.
    barrier: Weak<Barrier>,
    published: OnceLock<Arc<PublishedView>>,
}

impl KeyringProof {
    /// Creates it for a node that has not loaded its state yet.
    pub fn new(barrier: &Arc<Barrier>) -> Arc<KeyringProof> {
        Arc::new(KeyringProof { barrier: Arc::downgrade(barrier), published: OnceLock::new() })
    }

    /// Lets the state decide whether a proof is required. Until this call, it always is.
    pub fn attach(&self, published: Arc<PublishedView>) {
        // A node has only one `PublishedView` in its lifetime.
        let _ = self.published.set(published);
    }

    /// Returns how a node with this build authenticates its peers.
    pub fn trust(self: Arc<Self>, tls: Arc<PeerTls>, build: &Build) -> PeerTrust {
        // A test may lower the level to emulate an older release.
        if build.level < PROOF_LEVEL { PeerTrust::certificates_only(tls) } else { PeerTrust::with_proof(tls, self) }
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

    fn why_required(&self) -> Option<&'static str> {
        self.published.get().map_or(Some(WITHOUT_STATE), |published| why_required(&published.view().state))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seal::initial_state;
    use node_domain::command::SystemCommand;
    use node_domain::ids::Stamp;
    use node_domain::keys::SealMetadata;
    use node_domain::members::{MembersSystemCommand, Placement};
    use node_domain::{Command, Head, RequestMeta};
    use storage_crypto::{Entropy, Keyring, SeededEntropy};

    const CLUSTER: [u8; 16] = [7; 16];

    /// A new cluster of three members, which have announced their feature levels in this order.
    fn after(announcements: &[(u64, u32)]) -> State {
        among(&[(1, true), (2, true), (3, true)], announcements)
    }

    /// Like `after`, with these members. The flag is true for a voter and false for a learner.
    fn among(members: &[(u64, bool)], announcements: &[(u64, u32)]) -> State {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let sealing = Barrier::new(CLUSTER, Keyring::generate(&*entropy), entropy);
        let founding = initial_state(&sealing, "hf_root", SealMetadata::default()).unwrap();
        let system_command = |system_command| Command::System(Box::new(SystemCommand::Members(system_command)));
        let members = members.iter().map(|(node, voter)| (*node, Placement { zone: String::new(), voter: *voter })).collect();
        let announce = |(node, level): &(u64, u32)| {
            system_command(MembersSystemCommand::Announce { node: *node, build: Build { level: *level, version: "1".into() } })
        };
        let commands = [Command::Found(Box::new(founding)), system_command(MembersSystemCommand::See { members })];
        let mut head = Head::new(State::empty(CLUSTER));
        let mut state = State::empty(CLUSTER);
        for (number, command) in (1..).zip(commands.into_iter().chain(announcements.iter().map(announce))) {
            let ask =
                RequestMeta { credential: None, request: [number; 16], fingerprint: 0, source: "1/test".into(), address: None };
            let (decision, answer) = head.decide(Stamp(1), ask, command).unwrap();
            answer.unwrap();
            state.apply(&decision).unwrap();
        }
        state
    }

    #[test]
    fn a_proof_is_required_before_there_is_a_state_and_when_all_members_can_give_it() {
        assert!(requires_proof(&State::empty(CLUSTER)));
        assert!(!requires_proof(&after(&[])), "nobody has said anything");
        assert!(!requires_proof(&after(&[(1, 1), (2, 1), (3, 1)])));
        assert!(!requires_proof(&after(&[(1, 1), (2, 1), (3, 1), (1, 2), (2, 2)])), "an upgrade is under way");
        assert!(requires_proof(&after(&[(1, 1), (2, 1), (3, 1), (1, 2), (2, 2), (3, 2)])));
    }

    #[test]
    fn a_member_that_was_never_started_does_not_keep_proofs_optional() {
        assert!(!requires_proof(&after(&[(1, 2)])), "the others may be older");
        assert!(requires_proof(&after(&[(1, 2), (2, 2)])));
        assert!(!requires_proof(&after(&[(1, 1), (2, 2)])));
        // Inviting another node does not make proofs optional again.
        assert!(requires_proof(&among(&[(1, true), (2, true), (3, true), (4, false)], &[(1, 2), (2, 2)])));
    }

    #[test]
    fn a_node_without_its_keys_proves_nothing_and_accepts_nobody() {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let sealing = Arc::new(Barrier::new(CLUSTER, Keyring::generate(&*entropy), entropy));
        let proof = KeyringProof::new(&sealing);
        let shown = proof.prove(&[1; CHALLENGE_BYTES]);
        assert_eq!(proof.verify(&[1; CHALLENGE_BYTES], &shown), Ok(()));
        assert!(proof.why_required().is_some(), "its state is not read yet");
        drop(sealing);
        assert!(proof.prove(&[1; CHALLENGE_BYTES]).is_empty() && proof.verify(&[1; CHALLENGE_BYTES], &shown).is_err());
    }
}
