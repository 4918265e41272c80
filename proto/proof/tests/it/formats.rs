//! Who must sign a checkpoint, and what the parsers accept.

use crate::merkle::path;
use ed25519_dalek::{Signer, SigningKey};
use proto_proof::merkle::{Hash, consistency_ranges, leaf_hash, root};
use proto_proof::{Checkpoint, Consistency, KeyFile, NodePublicKey, Origin, Proof, Quorum, TreeHead};

const CLUSTER: [u8; 16] = [0xAB; 16];

fn signer(node: u64) -> SigningKey {
    let mut seed = [7; 32];
    seed[..8].copy_from_slice(&node.to_be_bytes());
    SigningKey::from_bytes(&seed)
}

fn key(node: u64) -> NodePublicKey {
    NodePublicKey { cluster: CLUSTER, node, public: signer(node).verifying_key().to_bytes() }
}

fn leaves(size: u64) -> Vec<Hash> {
    (0..size).map(|leaf| leaf_hash(&leaf.to_be_bytes())).collect()
}

fn signed(epoch: u64, size: u64, nodes: &[u64]) -> Checkpoint {
    let head = TreeHead { origin: Origin { cluster: CLUSTER, epoch, first: 1 }, size, root: root(&leaves(size)) };
    let sign = |node: &u64| key(*node).signature(&signer(*node).sign(head.to_string().as_bytes()).to_bytes());
    Checkpoint { head, signatures: nodes.iter().map(sign).collect() }
}

/// Node 1 alone until record 9, then nodes 1 to 3.
fn key_file() -> KeyFile {
    let quorums = vec![
        Quorum { needed: 1, epoch: 1, from: 1, to: Some(9), nodes: vec![1] },
        Quorum { needed: 2, epoch: 1, from: 10, to: None, nodes: vec![1, 2, 3] },
    ];
    KeyFile { cluster: CLUSTER, keys: (1..=4).map(key).collect(), quorums }
}

#[test]
fn a_checkpoint_needs_a_majority_of_the_voters_of_its_time() {
    let is_trusted = |epoch, size, nodes: &[u64]| key_file().verify(&signed(epoch, size, nodes)).is_ok();
    assert!(is_trusted(1, 9, &[1]) && is_trusted(1, 10, &[1, 3]));
    assert!(is_trusted(1, 10, &[9, 2, 3]), "an unknown key is ignored");
    assert!(!is_trusted(1, 10, &[1]), "a former quorum cannot sign later records");
    assert!(!is_trusted(1, 10, &[1, 1]), "a node counts once");
    assert!(!is_trusted(1, 10, &[1, 4]), "node 4 is no voter");
    assert!(!is_trusted(2, 10, &[1, 2, 3]), "another epoch has other voters");
}

#[test]
fn files_read_back_also_with_windows_line_ends() {
    let keys = key_file();
    let checkpoint = signed(1, 12, &[1, 2]);
    for save in [|text: String| text, |text: String| text.replace('\n', "\r\n"), |text: String| text.trim_end().to_owned()] {
        assert_eq!(KeyFile::parse(&save(keys.to_string())), Ok(keys.clone()));
        assert_eq!(Checkpoint::parse(&save(checkpoint.to_string())), Ok(checkpoint.clone()));
    }
    let minority = keys.to_string().replace("quorum 2", "quorum 1");
    assert_eq!(KeyFile::parse(&minority).unwrap_err().0, "line 8: the quorum is not a majority of its nodes");
}

#[test]
fn no_byte_of_a_proof_can_be_changed_or_removed() {
    let old = signed(1, 3, &[1]);
    let new = signed(1, 7, &[1]);
    let proof = Consistency { path: path(&leaves(7), consistency_ranges(3, 7)), old, new, keys: vec![key(1).public; 2] };
    let is_valid = |bytes: &[u8]| match Proof::parse(&String::from_utf8_lossy(bytes)) {
        Ok(Proof::Consistency(proof)) => proof.verify(None).is_ok(),
        _ => false,
    };
    let bytes = proof.to_string().into_bytes();
    assert!(is_valid(&bytes));
    for at in 0..bytes.len() - 1 {
        assert!(!is_valid(&[&bytes[..at], &[bytes[at] ^ 1], &bytes[at + 1..]].concat()), "byte {at} changed");
        assert!(!is_valid(&[&bytes[..at], &bytes[at + 1..]].concat()), "byte {at} removed");
    }
}
