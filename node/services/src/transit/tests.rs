use super::*;
use node_domain::areas::transit::{KeyKind, KeyOperation, KeySettings, KeyVersion};
use node_domain::ids::Stamp;
use node_domain::sealed::{Payload, Sealed};
use std::sync::Arc;
use storage_crypto::entropy::OsEntropy as Os;

fn key(terms: KeySettings) -> DecryptedKey {
    let (secret, public) = generate_key(&terms, &Os).unwrap();
    let sealed = Sealed::new(1, [0; 16], 0, false, Payload { wrapped_key: Vec::new().into(), ciphertext: Vec::new().into() });
    DecryptedKey::new(terms, Arc::new(KeyVersion { number: 1, created: Stamp(1), public, sealed }), secret).unwrap()
}

fn of(kind: KeyKind) -> KeySettings {
    KeySettings { kind, size_bytes: if kind == KeyKind::Hmac { 32 } else { 0 }, ..KeySettings::default() }
}

#[test]
fn what_a_key_encrypts_it_decrypts_for_the_same_context_and_data_alone() {
    let bound = CipherParams { context: b"ana", associated: b"order 7" };
    for kind in [KeyKind::Aes256Gcm96, KeyKind::Aes128Gcm96, KeyKind::ChaCha20Poly1305] {
        let plain = key(of(kind));
        let derived = key(KeySettings { derived: true, ..of(kind) });
        for key in [&plain, &derived] {
            let sealed = encrypt(key, bound, b"4111", &Os).unwrap();
            assert_eq!(sealed.len(), 12 + 4 + 16, "as Vault has it");
            assert_eq!(decrypt(key, bound, sealed.clone()).unwrap(), b"4111");
            assert!(decrypt(key, CipherParams { associated: b"", ..bound }, sealed.clone()).is_err());
            assert_eq!(decrypt(key, CipherParams { context: b"bob", ..bound }, sealed.clone()).is_ok(), !key.settings.derived);
            assert!(decrypt(key, bound, sealed[..11].to_vec()).is_err());
        }
        assert!(encrypt(&derived, CipherParams::default(), b"", &Os).unwrap_err().starts_with("missing 'context'"));
        let convergent = key(KeySettings { derived: true, convergent: true, ..of(kind) });
        let twice = [(); 2].map(|()| encrypt(&convergent, bound, b"4111", &Os).unwrap());
        assert_eq!(twice[0], twice[1]);
        let other_context = encrypt(&convergent, CipherParams { associated: b"order 8", ..bound }, b"4111", &Os).unwrap();
        assert_ne!(twice[0][..12], other_context[..12], "no nonce serves twice");
        assert_eq!(decrypt(&convergent, bound, twice[0].clone()).unwrap(), b"4111");
    }
    let rsa = key(of(KeyKind::Rsa2048));
    let sealed = encrypt(&rsa, CipherParams::default(), b"4111", &Os).unwrap();
    assert_eq!(decrypt(&rsa, CipherParams::default(), sealed).unwrap(), b"4111");
    assert!(encrypt(&rsa, CipherParams::default(), &[0; 300], &Os).unwrap_err().contains("too long"));
    assert!(encrypt(&key(of(KeyKind::EcdsaP256)), CipherParams::default(), b"", &Os).is_err());
}

#[test]
fn what_a_key_signs_it_verifies_in_every_form() {
    let manner = |hash, algorithm, marshaling| SignOptions::parse(hash, false, algorithm, marshaling, "").unwrap();
    let ecdsa = [KeyKind::EcdsaP256, KeyKind::EcdsaP384, KeyKind::EcdsaP521];
    for kind in ecdsa.into_iter().chain([KeyKind::Ed25519, KeyKind::Rsa2048]) {
        let key = key(of(kind));
        for (hash, algorithm, marshaling) in [("", "", ""), ("sha2-512", "pkcs1v15", "jws"), ("sha2-384", "pss", "asn1")] {
            let manner = manner(hash, algorithm, marshaling);
            let (signature, _) = sign(&key, &manner, b"", b"a letter").unwrap();
            assert!(verify(&key, &manner, b"", b"a letter", &signature).unwrap(), "{kind:?} {hash}");
            assert!(!verify(&key, &manner, b"", b"another", &signature).unwrap(), "{kind:?} {hash}");
        }
        let public = export_key(&key, KeyOperation::ExportPublicKey, ExportFormat::Pem).unwrap();
        assert!(public.starts_with("-----BEGIN PUBLIC KEY-----\n"), "{kind:?}");
        assert!(!export_key(&key, KeyOperation::ExportSigningKey, ExportFormat::Default).unwrap().is_empty());
    }
    // A shorter hash is signed as the number that it is.
    let key = key(of(KeyKind::EcdsaP256));
    let short = manner("sha2-224", "", "");
    let (signature, _) = sign(&key, &short, b"", b"a letter").unwrap();
    assert!(verify(&key, &short, b"", b"a letter", &signature).unwrap());
    for (hash, marshaling, wrong) in [("md5", "", "hash"), ("", "x", "marshaling")] {
        assert!(SignOptions::parse(hash, false, "", marshaling, "").err().unwrap().contains(wrong));
    }
    // Some clients send a hash as the algorithm, which matters to RSA alone.
    let odd = manner("", "sha2-512", "");
    assert!(sign(&key, &odd, b"", b"a letter").is_ok());
    assert!(sign(&self::key(of(KeyKind::Rsa2048)), &odd, b"", b"").unwrap_err().contains("signature algorithm"));
}

#[test]
fn texts_are_read_as_go_reads_them() {
    assert_eq!(parse_versioned("vault:v3:YWJj", "ciphertext"), Ok((3, "YWJj")));
    assert_eq!(parse_versioned("vault:v0:", "ciphertext"), Ok((1, "")));
    assert_eq!(parse_versioned("YWJj", "ciphertext").unwrap_err(), "invalid ciphertext: no prefix");
    assert_eq!(parse_versioned("vault:v3", "signature").unwrap_err(), "invalid signature: wrong number of fields");
    assert_eq!((from_base64("YWJj\n").unwrap(), from_base64("YWJ=").unwrap()), (b"abc".to_vec(), b"ab".to_vec()));
    assert_eq!(from_base64("a b").unwrap_err(), "illegal base64 data at input byte 1");
    assert_eq!(from_base64("YWJjYW").unwrap_err(), "illegal base64 data at input byte 4");
}
