//! A challenge-response proof that a node holds the cluster's keyring, which reveals none of its keys.
//!
//! ```text
//! proof = count × (version u32 | mac 32), versions of the root key ascending
//! mac   = keyed BLAKE3 of the challenge, with a key derived from the identity key and that version of the root key
//! ```
//! Numbers are big endian. The caller must bind the challenge to one connection, one direction and both nodes. The newest version
//! that both hold is verified, so an old keyring proves nothing once all its root key versions have been dropped.

use subtle::ConstantTimeEq as _;

use crate::{
    key::Key,
    root_keyring::{Keyring, ROOTS_MAX},
};

/// Bytes of a challenge.
pub const CHALLENGE_BYTES: usize = 32;
/// The size of a proof for a full keyring.
pub const PROOF_BYTES_MAX: usize = ROOTS_MAX * ENTRY_BYTES;

const CONTEXT: &str = "holdfast/v1/membership";
const VERSION_BYTES: usize = 4;
const ENTRY_BYTES: usize = VERSION_BYTES + 32;

/// Why a membership proof was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidProof {
    /// The proof cannot be parsed.
    #[error("its proof of membership is malformed")]
    Malformed,
    /// One of the two nodes has an outdated keyring, or another cluster's.
    #[error(
        "it shares no version of the root key with this node, whose newest is {0}: one of the two has an outdated seal file, or \
         another cluster's; copy the cluster's newest seal file there"
    )]
    NoCommonVersion(u32),
    /// The MAC for this version is wrong.
    #[error("it does not hold version {0} of the root key")]
    WrongKey(u32),
}

impl Keyring {
    /// Builds the proof, for another node of `cluster`, that this node holds the keyring.
    #[must_use]
    pub fn prove_membership(&self, cluster: &[u8; 16], challenge: &[u8; CHALLENGE_BYTES]) -> Vec<u8> {
        let mut proof = Vec::with_capacity(PROOF_BYTES_MAX);
        for (version, key) in self.versions().filter_map(|version| Some((version, self.membership_key(version, cluster)?))) {
            proof.extend_from_slice(&version.to_be_bytes());
            proof.extend_from_slice(&key.keyed_hash(challenge));
        }
        proof
    }

    /// Verifies that the sender holds the identity key and the newest root key version that both have. Returns that version. The
    /// MAC is compared in constant time.
    ///
    /// # Errors
    /// If the proof is malformed, has no version in common with this keyring, or has a wrong MAC.
    pub fn check_membership(
        &self,
        cluster: &[u8; 16],
        challenge: &[u8; CHALLENGE_BYTES],
        proof: &[u8],
    ) -> Result<u32, InvalidProof> {
        let mut entries = Vec::new();
        if proof.is_empty() || proof.len() > PROOF_BYTES_MAX {
            return Err(InvalidProof::Malformed);
        }
        for entry in proof.chunks(ENTRY_BYTES) {
            let (version, mac) = entry.split_first_chunk::<VERSION_BYTES>().ok_or(InvalidProof::Malformed)?;
            let version = u32::from_be_bytes(*version);
            let mac = <&[u8; 32]>::try_from(mac).map_err(|_| InvalidProof::Malformed)?;
            if entries.last().is_some_and(|(last, _)| *last >= version) {
                return Err(InvalidProof::Malformed);
            }
            entries.push((version, mac));
        }
        let newest = self.versions().last().unwrap_or(0);
        let common =
            entries.into_iter().rev().find_map(|(version, mac)| Some((version, mac, self.membership_key(version, cluster)?)));
        let (version, mac, key) = common.ok_or(InvalidProof::NoCommonVersion(newest))?;
        if key.keyed_hash(challenge).ct_eq(mac).into() { Ok(version) } else { Err(InvalidProof::WrongKey(version)) }
    }

    fn membership_key(&self, version: u32, cluster: &[u8; 16]) -> Option<Key> {
        self.peer_key(CONTEXT, version, cluster)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{entropy::SeededEntropy, key::KEY_BYTES};

    const CLUSTER: [u8; 16] = [1; 16];
    const CHALLENGE: [u8; CHALLENGE_BYTES] = [2; CHALLENGE_BYTES];

    /// Rings of one cluster with these versions of the root key.
    fn ring(versions: &[u32]) -> Keyring {
        let mut ring = Keyring::generate(&SeededEntropy::new(1));
        for version in versions.iter().filter(|version| **version != 1) {
            ring.add_root(*version, Key::from_bytes([*version as u8; KEY_BYTES])).unwrap();
        }
        ring.make_current(*versions.last().unwrap()).unwrap();
        if !versions.contains(&1) {
            ring.drop_root(1);
        }
        ring
    }

    fn check(by: &Keyring, shown: &Keyring) -> Result<u32, InvalidProof> {
        by.check_membership(&CLUSTER, &CHALLENGE, &shown.prove_membership(&CLUSTER, &CHALLENGE))
    }

    #[test]
    fn the_newest_root_key_that_both_hold_decides() {
        assert_eq!(check(&ring(&[1, 2]), &ring(&[1, 2])), Ok(2));
        assert_eq!(check(&ring(&[1, 2]), &ring(&[1])), Ok(1), "a rotation is under way");
        assert_eq!(check(&ring(&[2]), &ring(&[1, 2, 3])), Ok(2));
    }

    #[test]
    fn who_held_the_ring_once_is_shut_out_when_its_root_keys_are_dropped() {
        assert_eq!(check(&ring(&[2]), &ring(&[1])), Err(InvalidProof::NoCommonVersion(2)));
        assert_eq!(check(&ring(&[1]), &ring(&[2])), Err(InvalidProof::NoCommonVersion(1)), "nor does it take a member for one");
        // He knows that there is a version 2 and the identity key, and not version 2.
        let mut former = ring(&[1]);
        former.add_root(2, Key::from_bytes([9; KEY_BYTES])).unwrap();
        assert_eq!(check(&ring(&[2]), &former), Err(InvalidProof::WrongKey(2)));
        // The root keys alone are not enough either.
        let mut other = Keyring::generate(&SeededEntropy::new(5));
        other.add_root(2, Key::from_bytes([2; KEY_BYTES])).unwrap();
        assert_eq!(check(&ring(&[2]), &other), Err(InvalidProof::WrongKey(2)));
    }

    #[test]
    fn a_proof_is_worth_nothing_for_another_challenge_or_cluster() {
        let ring = ring(&[1]);
        let proof = ring.prove_membership(&CLUSTER, &CHALLENGE);
        assert_eq!(ring.check_membership(&CLUSTER, &[3; CHALLENGE_BYTES], &proof), Err(InvalidProof::WrongKey(1)));
        assert_eq!(ring.check_membership(&[3; 16], &CHALLENGE, &proof), Err(InvalidProof::WrongKey(1)));
    }

    #[test]
    fn a_full_ring_is_proven_within_the_bound() {
        let full = ring(&(1..=u32::try_from(ROOTS_MAX).unwrap()).collect::<Vec<_>>());
        assert_eq!(full.prove_membership(&CLUSTER, &CHALLENGE).len(), PROOF_BYTES_MAX);
        assert_eq!(check(&full, &full), Ok(64));
    }

    proptest::proptest! {
        #[test]
        fn no_bytes_but_a_true_proof_prove_anything(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..3 * PROOF_BYTES_MAX / 2)) {
            assert!(ring(&[1, 2]).check_membership(&CLUSTER, &CHALLENGE, &bytes).is_err());
        }

        #[test]
        fn a_true_proof_with_any_change_proves_nothing(at in 0..2 * ENTRY_BYTES, bit in 0..8u8, cut in 1..2 * ENTRY_BYTES) {
            let ring = ring(&[1, 2]);
            let proof = ring.prove_membership(&CLUSTER, &CHALLENGE);
            let mut changed = proof.clone();
            changed[at] ^= 1 << bit;
            // What stands for the older version decides nothing; it is what is left where the newer one is taken out.
            let checked = ring.check_membership(&CLUSTER, &CHALLENGE, &changed);
            assert!(at < ENTRY_BYTES || checked != Ok(2), "{checked:?}");
            if cut != ENTRY_BYTES {
                assert_eq!(ring.check_membership(&CLUSTER, &CHALLENGE, &proof[..cut]), Err(InvalidProof::Malformed));
            }
        }
    }
}
