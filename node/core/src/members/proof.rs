//! Members prove to each other that they hold the ring: a certificate of the cluster's authority alone opens nothing.
//!
//! Why, and what it does not protect against: `ops/docs/develop/decisions/0029-members-prove-the-ring.md`.

use crate::engine::{Published, Sealing};
use node_domain::State;
use node_domain::members::Build;
use raft::transport::grpc::{self, Challenge, PeerTls, PeerTrust, Proof};
use std::sync::{Arc, OnceLock, Weak};
use storage_crypto::membership::{CHALLENGE_BYTES, PROOF_BYTES_MAX};

/// The feature level from which on every release proves it.
const PROVEN: u32 = 2;

const _: () = assert!(PROOF_BYTES_MAX <= grpc::PROOF_BYTES_MAX && CHALLENGE_BYTES == grpc::CHALLENGE_BYTES);

/// Whether every node that this one may speak to proves that it holds the ring, as far as a state says.
pub(crate) fn all_prove(state: &State) -> bool {
    why_required(state).is_some()
}

/// Said where there is no state yet: whoever leads first could give one that was stolen.
const WITHOUT_STATE: &str = "a new node cannot join through an older release: start this node with the leader's release, or upgrade all other nodes \
     first";

fn why_required(state: &State) -> Option<&'static str> {
    if !state.is_founded() {
        return Some(WITHOUT_STATE);
    }
    let members = state.members();
    let all = "all members of this cluster do: upgrade that node to this release";
    if members.level() > 0 {
        return (members.level() >= PROVEN).then_some(all);
    }
    // Of a new cluster one voter may never have been started: the others do not leave the door open for it, nor for one that is invited.
    let voters = || members.members().filter(|(_, member)| member.seat.voter);
    let said: Vec<u32> = voters().filter_map(|(_, member)| Some(member.build.as_ref()?.level)).collect();
    let is_majority = said.len() * 2 > voters().count();
    (is_majority && said.iter().all(|level| *level >= PROVEN)).then_some(all)
}

/// What this node shows others, and asks of them.
pub struct RingProof {
    /// Weak, because a connection may outlive the keys of a node that is sealed.
    sealing: Weak<Sealing>,
    published: OnceLock<Arc<Published>>,
}

impl RingProof {
    /// Of a node whose state is not read yet.
    pub fn new(sealing: &Arc<Sealing>) -> Arc<RingProof> {
        Arc::new(RingProof { sealing: Arc::downgrade(sealing), published: OnceLock::new() })
    }

    /// From now on the state says whether a proof is required; until then it is.
    pub fn follow(&self, published: Arc<Published>) {
        // There is one state in the life of a node.
        let _ = self.published.set(published);
    }

    /// How a node with this build makes sure of others.
    pub fn trust(self: Arc<Self>, tls: Arc<PeerTls>, build: &Build) -> PeerTrust {
        // A test has it understand less: then it does as such a release.
        if build.level < PROVEN { PeerTrust::of_certificates(tls) } else { PeerTrust::of_proofs(tls, self) }
    }
}

impl Proof for RingProof {
    fn prove(&self, challenge: &Challenge) -> Vec<u8> {
        // Where the keys are gone this is nothing, and nobody accepts it.
        self.sealing.upgrade().map(|sealing| sealing.prove_membership(challenge)).unwrap_or_default()
    }

    fn check(&self, challenge: &Challenge, shown: &[u8]) -> Result<(), String> {
        let sealing = self.sealing.upgrade().ok_or("this node is being sealed")?;
        sealing.check_membership(challenge, shown).map(drop).map_err(|why| why.to_string())
    }

    fn required(&self) -> Option<&'static str> {
        self.published.get().map_or(Some(WITHOUT_STATE), |published| why_required(&published.view().state))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seal::founding;
    use node_domain::command::Upkeep;
    use node_domain::ids::Stamp;
    use node_domain::keys::SealAbout;
    use node_domain::members::{MembersUpkeep, Seat};
    use node_domain::{Ask, Command, Head};
    use storage_crypto::{Entropy, Ring, SeededEntropy};

    const CLUSTER: [u8; 16] = [7; 16];

    /// A founded cluster of three whose members have said in this order what they understand.
    fn after(said: &[(u64, u32)]) -> State {
        among(&[(1, true), (2, true), (3, true)], said)
    }

    /// As `after`, with these members; each votes or learns.
    fn among(members: &[(u64, bool)], said: &[(u64, u32)]) -> State {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let sealing = Sealing::new(CLUSTER, Ring::generate(&*entropy), entropy);
        let founding = founding(&sealing, "hf_root", SealAbout::default()).unwrap();
        let upkeep = |upkeep| Command::Upkeep(Box::new(Upkeep::Members(upkeep)));
        let members = members.iter().map(|(node, voter)| (*node, Seat { zone: String::new(), voter: *voter })).collect();
        let announce = |(node, level): &(u64, u32)| {
            upkeep(MembersUpkeep::Announce { node: *node, build: Build { level: *level, version: "1".into() } })
        };
        let commands = [Command::Found(Box::new(founding)), upkeep(MembersUpkeep::See { members })];
        let (mut head, mut state) = (Head::new(State::empty(CLUSTER)), State::empty(CLUSTER));
        for (number, command) in (1..).zip(commands.into_iter().chain(said.iter().map(announce))) {
            let ask = Ask { credential: None, request: [number; 16], fingerprint: 0, source: "1/test".into(), address: None };
            let (decision, answer) = head.decide(Stamp(1), ask, command).unwrap();
            answer.unwrap();
            state.apply(&decision).unwrap();
        }
        state
    }

    #[test]
    fn a_proof_is_required_before_there_is_a_state_and_when_all_members_can_give_it() {
        assert!(all_prove(&State::empty(CLUSTER)));
        assert!(!all_prove(&after(&[])), "nobody has said anything");
        assert!(!all_prove(&after(&[(1, 1), (2, 1), (3, 1)])));
        assert!(!all_prove(&after(&[(1, 1), (2, 1), (3, 1), (1, 2), (2, 2)])), "an upgrade is under way");
        assert!(all_prove(&after(&[(1, 1), (2, 1), (3, 1), (1, 2), (2, 2), (3, 2)])));
    }

    #[test]
    fn a_member_that_was_never_started_does_not_hold_the_door_open() {
        assert!(!all_prove(&after(&[(1, 2)])), "the others may be older");
        assert!(all_prove(&after(&[(1, 2), (2, 2)])));
        assert!(!all_prove(&after(&[(1, 1), (2, 2)])));
        // A node that is invited meanwhile opens it for nobody.
        assert!(all_prove(&among(&[(1, true), (2, true), (3, true), (4, false)], &[(1, 2), (2, 2)])));
    }

    #[test]
    fn a_node_without_its_keys_proves_nothing_and_accepts_nobody() {
        let entropy: Arc<dyn Entropy> = Arc::new(SeededEntropy::new(5));
        let sealing = Arc::new(Sealing::new(CLUSTER, Ring::generate(&*entropy), entropy));
        let proof = RingProof::new(&sealing);
        let shown = proof.prove(&[1; CHALLENGE_BYTES]);
        assert_eq!(proof.check(&[1; CHALLENGE_BYTES], &shown), Ok(()));
        assert!(proof.required().is_some(), "its state is not read yet");
        drop(sealing);
        assert!(proof.prove(&[1; CHALLENGE_BYTES]).is_empty() && proof.check(&[1; CHALLENGE_BYTES], &shown).is_err());
    }
}
