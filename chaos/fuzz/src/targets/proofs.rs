//! Checkpoints, proofs, key files and witness policies, as auditors receive them.

use crate::input::text;
use proto_proof::merkle::leaf_hash;
use proto_proof::{Checkpoint, Consistency, Inclusion, KeyFile, NodePublicKey, Origin, Proof, Quorum, TreeHead, WitnessPolicy};

pub(super) fn run(bytes: &[u8]) {
    let text = text(bytes);
    if let Ok(checkpoint) = Checkpoint::parse(text) {
        assert_eq!(Checkpoint::parse(&checkpoint.to_string()), Ok(checkpoint), "a checkpoint changes in a round trip");
    }
    if let Ok(keys) = KeyFile::parse(text) {
        assert_eq!(KeyFile::parse(&keys.to_string()), Ok(keys), "a key file changes in a round trip");
    }
    if let Some((policy, checkpoint)) = text.split_once('\0')
        && let (Ok(policy), Ok(checkpoint)) = (WitnessPolicy::parse(policy), Checkpoint::parse(checkpoint))
    {
        assert!(!matches!(policy.verify(&checkpoint), Ok(Some(_))), "a quorum is met although no seed has a real cosignature");
    }
    let is_valid = match Proof::parse(text) {
        Ok(Proof::Inclusion(proof)) => proof.verify(None).is_ok(),
        Ok(Proof::Consistency(proof)) => proof.verify(None).is_ok(),
        Err(_) => false,
    };
    assert!(!is_valid, "a proof verifies although no seed has a real signature");
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let key = NodePublicKey { cluster: [7; 16], node: 1, public: [9; 32] };
    let head = TreeHead { origin: Origin { cluster: key.cluster, epoch: 1, first: 1 }, size: 2, root: leaf_hash(b"root") };
    let checkpoint = Checkpoint { head, signatures: vec![key.signature(&[5; 64])] };
    let path = vec![leaf_hash(b"sibling")];
    let quorums = vec![Quorum { needed: 1, epoch: 1, from: 1, to: Some(9), nodes: vec![1] }];
    let texts = [
        KeyFile { cluster: key.cluster, keys: vec![key], quorums }.to_string(),
        Consistency { path: path.clone(), old: checkpoint.clone(), new: checkpoint.clone(), keys: vec![key.public; 2] }
            .to_string(),
        checkpoint.to_string(),
        format!("witness a w+06843a09+BAkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJ\ngroup g 1 a\nquorum g\0{checkpoint}"),
        Inclusion { leaf: b"HFL2".to_vec(), index: 1, path, checkpoint, keys: vec![key.public] }.to_string(),
    ];
    texts.map(String::into_bytes).to_vec()
}
