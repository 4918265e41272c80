//! Seal files, typed Shamir shares, and encrypted blobs.

use crate::input::{Input, part, text};
use storage_crypto::seal_key::SealKey;
use storage_crypto::{Binding, Kdf, Key, Keyring, PublicKey, Purpose, SealFile, SecretBytes, SeededEntropy, Share, Shares};

const CLUSTER: [u8; 16] = [1; 16];

fn keyring() -> Keyring {
    Keyring::generate(&SeededEntropy::new(1))
}

pub(super) fn file(bytes: &[u8]) {
    let Ok(file) = SealFile::parse(bytes) else { return };
    let json = file.to_json();
    assert_eq!(
        SealFile::parse(&json).expect("a written seal file parses").to_json(),
        json,
        "a seal file changes in a round trip"
    );
    let key = SealKey::from_key_file(KEY_FILE).expect("the key file is valid");
    drop(file.open(&key));
    drop(file.kdf().map(Kdf::check_for_new_seal));
    if let Some(set) = file.shamir() {
        let mut shares = Shares::new(set);
        drop(shares.add(text(bytes)));
        drop(SealKey::from_shares(&shares));
    }
}

const KEY_FILE: &str = "0505050505050505050505050505050505050505050505050505050505050505";

pub(super) fn file_seeds() -> Vec<Vec<u8>> {
    let entropy = SeededEntropy::new(2);
    let from_file = SealKey::from_key_file(KEY_FILE).expect("the key file is valid");
    let (from_shamir, _) = SealKey::split(2, 3, &entropy).expect("2 of 3 is a valid threshold");
    let costs = Kdf::with_cost(19 * 1024, 2, 1, &entropy);
    let from_password =
        SealKey::from_passphrase(&SecretBytes::from(b"correct horse".to_vec()), &costs).expect("the costs are in bounds");
    let sealed =
        |key: &SealKey| SealFile::create(key, &CLUSTER, &keyring(), 1, &entropy).expect("a keyring can be sealed").to_json();
    let kms = storage_crypto::KmsReference {
        key_id: "token/key".into(),
        region: None,
        endpoint: None,
        encrypted_seal_key: vec![1; 60],
    };
    let additional = vec![storage_crypto::KmsSeal { kind: storage_crypto::SealKind::Pkcs11, kms }];
    let with_kms = from_file.duplicate().with_additional(additional).expect("the seal is valid");
    vec![sealed(&from_file), sealed(&from_shamir), sealed(&from_password), sealed(&with_kms)]
}

/// Tries each line as a key file, a signer's public key and a share. Then combines the lines as shares of a known set.
pub(super) fn shares(bytes: &[u8]) {
    let lines: Vec<&str> = text(bytes).lines().take(8).collect();
    for line in &lines {
        drop(SealKey::from_key_file(line));
        if let Some(key) = PublicKey::parse(line) {
            assert_eq!(PublicKey::parse(&key.to_string()), Some(key), "a key changes in a round trip");
        }
        if let Ok(share) = Share::parse(line) {
            let reparsed = Share::parse(&share.text()).expect("a formatted share parses");
            assert_eq!((reparsed.index(), reparsed.params()), (share.index(), share.params()), "a share changes in a round trip");
        }
    }
    let (set, _) = storage_crypto::shamir::split(&Key::from_bytes([5; 32]), 2, 3, &SeededEntropy::new(2))
        .expect("2 of 3 is a valid threshold");
    let mut collected = Shares::new(&set);
    for line in lines {
        drop(collected.add(line));
    }
    drop(SealKey::from_shares(&collected));
}

pub(super) fn share_seeds() -> Vec<Vec<u8>> {
    let (_, shares) = storage_crypto::shamir::split(&Key::from_bytes([5; 32]), 2, 3, &SeededEntropy::new(2))
        .expect("2 of 3 is a valid threshold");
    let texts: Vec<String> = shares.iter().map(|share| share.text().to_string()).collect();
    let signer = storage_crypto::Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/fuzz signing", b"").public().to_string();
    vec![texts[0].clone().into_bytes(), texts.join("\n").into_bytes(), KEY_FILE.as_bytes().to_vec(), signer.into_bytes()]
}

/// Decrypts the input as a raw blob. Then encrypts it and flips bits in one byte, which must make decryption fail.
pub(super) fn blobs(bytes: &[u8]) {
    let mut input = Input(bytes);
    let key = Key::from_bytes([5; 32]);
    let binding = Binding::new(Purpose::Row).bytes(input.part());
    let _ = storage_crypto::key_version(input.0);
    drop(storage_crypto::open(&key, &binding, input.0));
    let at = input.number();
    let mask = input.byte();
    let mut blob = storage_crypto::seal(&key, 1, &binding, input.0, &SeededEntropy::new(at));
    let at = at as usize % blob.len();
    blob[at] ^= mask;
    let opened = storage_crypto::open_bulk(&key, &binding, &blob);
    assert_eq!(opened.is_ok(), mask == 0, "a modified blob decrypts, or an unmodified one does not");
    drop(storage_crypto::hex::decode(text(input.0)));
}

pub(super) fn blob_seeds() -> Vec<Vec<u8>> {
    let binding = Binding::new(Purpose::Row).bytes(b"associated data");
    let blob = storage_crypto::seal(&Key::from_bytes([5; 32]), 1, &binding, b"value", &SeededEntropy::new(1));
    vec![[part(b"associated data"), blob].concat(), [part(b""), vec![9, 1], b"value".to_vec()].concat()]
}
