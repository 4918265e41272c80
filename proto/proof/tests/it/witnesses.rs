//! Which cosignatures satisfy a witness policy.

use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::{Signer, SigningKey};
use proto_proof::merkle::leaf_hash;
use proto_proof::{Checkpoint, Origin, Signature, TreeHead, WitnessPolicy};
use proto_record::hex;
use sha2::{Digest, Sha256};

const GROUPS: &str = "group x 2 w0 w1 w2\n# a comment\n\n\tgroup y  any w3 w4\ngroup both all x y\nquorum both\n";

/// The line of a witness in a policy, and its cosignature at second `100 + number`.
fn witness(number: u8) -> (String, Signature) {
    let signer = SigningKey::from_bytes(&[number; 32]);
    let name = format!("w{number}");
    let key = [&[4][..], &signer.verifying_key().to_bytes()].concat();
    let hash = Sha256::digest([name.as_bytes(), b"\n", &key].concat());
    let time = 100 + u64::from(number);
    let signature = signer.sign(format!("cosignature/v1\ntime {time}\n{}", head()).as_bytes()).to_bytes();
    let line = format!("witness {name} {name}+{}+{}\n", hex::encode(&hash[..4]), STANDARD.encode(&key));
    (line, Signature { name, bytes: [&hash[..4], &time.to_be_bytes(), &signature].concat() })
}

fn head() -> TreeHead {
    TreeHead { origin: Origin { cluster: [1; 16], epoch: 1, first: 1 }, size: 1, root: leaf_hash(b"record") }
}

fn policy(groups: &str) -> String {
    (0..5).map(|number| witness(number).0).collect::<String>() + groups
}

fn cosigned(numbers: &[u8]) -> Checkpoint {
    Checkpoint { head: head(), signatures: numbers.iter().map(|number| witness(*number).1).collect() }
}

#[test]
fn exactly_the_subsets_that_meet_every_threshold_are_a_quorum() {
    let policy = WitnessPolicy::parse(&policy(GROUPS)).unwrap();
    for subset in 0..64u8 {
        let numbers: Vec<u8> = (0..6).filter(|number| subset & (1 << number) != 0).collect();
        let of_y = numbers.iter().find(|number| matches!(number, 3 | 4));
        let expected = of_y.filter(|_| (subset & 7).count_ones() >= 2).map(|number| 100 + u64::from(*number));
        assert_eq!(policy.verify(&cosigned(&numbers)).unwrap().map(|witnessed| witnessed.time_s), expected, "{numbers:?}");
    }
    assert_eq!(policy.verify(&cosigned(&[0, 0, 3])), Ok(None), "a witness counts once");
}

#[test]
fn no_byte_of_a_cosignature_can_be_changed() {
    let policy = WitnessPolicy::parse(&policy("quorum w0")).unwrap();
    let valid = cosigned(&[0]);
    for at in 0..valid.signatures[0].bytes.len() {
        let mut changed = valid.clone();
        changed.signatures[0].bytes[at] ^= 1;
        assert!(!matches!(policy.verify(&changed), Ok(Some(_))), "byte {at}");
    }
}

#[test]
fn a_policy_that_needs_no_witness_or_counts_one_twice_is_refused() {
    let again = witness(0).0.replacen("w0", "again", 1);
    for groups in [
        "",
        "quorum none",
        "group g 0 w0\nquorum g",
        "group g all\nquorum g",
        "group g 2 w0 w0\nquorum g",
        "quorum w0\nquorum w1",
    ] {
        assert!(WitnessPolicy::parse(&policy(groups)).is_err(), "{groups}");
    }
    assert_eq!(WitnessPolicy::parse(&policy(&again)).unwrap_err().0, "line 6: an earlier witness has the same key");
}

#[test]
fn no_seeded_edit_makes_a_policy_accept_a_checkpoint_without_cosignatures() {
    let text = policy(GROUPS);
    let unsigned = cosigned(&[]);
    for seed in 0..2_000u32 {
        let random = leaf_hash(&seed.to_be_bytes());
        let mut words = text.split_inclusive([' ', '\n']).collect::<Vec<_>>();
        let at = usize::from(random[0]) % words.len();
        let from = usize::from(random[1]) % words.len();
        words[at] = [words[from], "", "0 ", "none\n"][usize::from(random[2] % 4)];
        if let Ok(policy) = WitnessPolicy::parse(&words.concat()) {
            assert_eq!(policy.verify(&unsigned), Ok(None), "seed {seed}");
        }
    }
}
