//! Parses private keys in OpenSSH and PEM format.

use super::key::secret_material;
use aws_lc_rs::encoding::{AsBigEndian, AsDer, Curve25519SeedBin, Pkcs8V1Der, PublicKeyX509Der};
use aws_lc_rs::rsa::{KeyPairComponents, PublicKeyComponents};
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_ASN1_SIGNING, ECDSA_P384_SHA384_ASN1_SIGNING, ECDSA_P521_SHA512_ASN1_SIGNING, EcdsaKeyPair,
    EcdsaSigningAlgorithm, Ed25519KeyPair, KeyPair, RsaKeyPair,
};
use bytes::Bytes;
use node_domain::areas::transit::KeyKind;
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject;
use ssh_key::private::{KeypairData, RsaKeypair};
use ssh_key::{EcdsaCurve, PrivateKey};
use storage_crypto::entropy::Entropy;
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::Zeroizing;

static CURVES: [(KeyKind, EcdsaCurve, &EcdsaSigningAlgorithm); 3] = [
    (KeyKind::EcdsaP256, EcdsaCurve::NistP256, &ECDSA_P256_SHA256_ASN1_SIGNING),
    (KeyKind::EcdsaP384, EcdsaCurve::NistP384, &ECDSA_P384_SHA384_ASN1_SIGNING),
    (KeyKind::EcdsaP521, EcdsaCurve::NistP521, &ECDSA_P521_SHA512_ASN1_SIGNING),
];

/// A key's type, its private key in storage format, and its public key.
type KeyParts = (KeyKind, Zeroizing<Vec<u8>>, Bytes);

/// Parses a signing key. Returns its type, and its secret material and public key in the same format as `generate_key`.
///
/// # Errors
/// If the text is not a supported private key. The error never quotes the input.
pub fn parse_private_key(text: &str, entropy: &dyn Entropy) -> Result<(KeyKind, SecretBytes, Bytes), String> {
    let (kind, key, public) = if text.contains("OPENSSH PRIVATE KEY") { parse_openssh(text) } else { parse_pem(text) }?;
    Ok((kind, secret_material(&key, entropy), public))
}

fn invalid_key<E>(_: E) -> String {
    "the private key cannot be read, or does not match its public key".to_owned()
}

fn parse_openssh(text: &str) -> Result<KeyParts, String> {
    let key = PrivateKey::from_openssh(text).map_err(invalid_key)?;
    match key.key_data() {
        KeypairData::Ed25519(pair) => ed25519_parts(&*Zeroizing::new(pair.private.to_bytes())),
        KeypairData::Rsa(pair) => rsa_parts(&rsa_from_openssh(pair)?),
        KeypairData::Ecdsa(pair) => {
            let (kind, _, algorithm) =
                CURVES.iter().find(|(_, curve, _)| *curve == pair.curve()).ok_or_else(|| invalid_key(()))?;
            let parsed =
                EcdsaKeyPair::from_private_key_and_public_key(algorithm, pair.private_key_bytes(), pair.public_key_bytes());
            ecdsa_parts(*kind, &parsed.map_err(invalid_key)?)
        }
        KeypairData::Encrypted(_) => {
            Err("the private key has a passphrase: remove it with `ssh-keygen -p -N '' -f FILE`".to_owned())
        }
        _ => Err("a key of this type cannot be used for signing: use Ed25519, ECDSA or RSA".to_owned()),
    }
}

fn parse_pem(text: &str) -> Result<KeyParts, String> {
    let parsed = PrivateKeyDer::from_pem_slice(text.as_bytes());
    let key = parsed.map_err(|error| format!("the private key cannot be read: {}", proto_text::pem::describe_error(&error)))?;
    let der = key.secret_der();
    if let Ok(pair) = RsaKeyPair::from_der(der).or_else(|_| RsaKeyPair::from_pkcs8(der)) {
        return rsa_parts(&pair);
    }
    if let Ok(pair) = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der) {
        let seed: Curve25519SeedBin<'_> = pair.seed().and_then(|seed| seed.as_be_bytes()).map_err(invalid_key)?;
        return ed25519_parts(seed.as_ref());
    }
    let ecdsa =
        CURVES.iter().find_map(|(kind, _, algorithm)| Some((kind, EcdsaKeyPair::from_private_key_der(algorithm, der).ok()?)));
    let (kind, pair) = ecdsa.ok_or_else(|| invalid_key(()))?;
    ecdsa_parts(*kind, &pair)
}

fn ed25519_parts(seed: &[u8]) -> Result<KeyParts, String> {
    let pair = Ed25519KeyPair::from_seed_unchecked(seed).map_err(invalid_key)?;
    Ok((KeyKind::Ed25519, Zeroizing::new(seed.to_vec()), Bytes::copy_from_slice(pair.public_key().as_ref())))
}

fn ecdsa_parts(kind: KeyKind, pair: &EcdsaKeyPair) -> Result<KeyParts, String> {
    let public: PublicKeyX509Der<'_> = pair.public_key().as_der().map_err(invalid_key)?;
    let private = Zeroizing::new(pair.to_pkcs8v1().map_err(invalid_key)?.as_ref().to_vec());
    Ok((kind, private, Bytes::copy_from_slice(public.as_ref())))
}

fn rsa_parts(pair: &RsaKeyPair) -> Result<KeyParts, String> {
    let kind = match pair.public_modulus_len() {
        256 => KeyKind::Rsa2048,
        384 => KeyKind::Rsa3072,
        512 => KeyKind::Rsa4096,
        _ => return Err("an RSA signing key must have 2048, 3072 or 4096 bits".to_owned()),
    };
    let private: Pkcs8V1Der<'_> = pair.as_der().map_err(invalid_key)?;
    let public: PublicKeyX509Der<'_> = pair.public_key().as_der().map_err(invalid_key)?;
    Ok((kind, Zeroizing::new(private.as_ref().to_vec()), Bytes::copy_from_slice(public.as_ref())))
}

/// Builds an RSA key pair, computing the CRT exponents `dP` and `dQ`, which OpenSSH omits.
fn rsa_from_openssh(pair: &RsaKeypair) -> Result<RsaKeyPair, String> {
    let public = pair.public();
    let private = pair.private();
    let d = private.d().as_bytes();
    let p = private.p().as_bytes();
    let q = private.q().as_bytes();
    let d_p = remainder(d, &minus_one(p));
    let d_q = remainder(d, &minus_one(q));
    let components = KeyPairComponents {
        public_key: PublicKeyComponents { n: public.n().as_bytes(), e: public.e().as_bytes() },
        d,
        p,
        q,
        dP: &d_p[..],
        dQ: &d_q[..],
        qInv: private.iqmp().as_bytes(),
    };
    RsaKeyPair::from_components(&components).map_err(invalid_key)
}

/// Returns `prime - 1`. The prime is odd, so clearing its lowest bit is enough.
fn minus_one(prime: &[u8]) -> Zeroizing<Vec<u8>> {
    let mut result = Zeroizing::new(prime.to_vec());
    result.last_mut().into_iter().for_each(|last| *last &= 0xFE);
    result
}

/// Returns `value` modulo `modulus`, all big-endian. Not constant-time: it runs only when a key is imported.
fn remainder(value: &[u8], modulus: &[u8]) -> Zeroizing<Vec<u8>> {
    let modulus = Zeroizing::new([&[0], modulus].concat());
    let mut rest = Zeroizing::new(vec![0u8; modulus.len()]);
    for bit in value.iter().flat_map(|byte| (0..8).rev().map(move |at| byte >> at & 1)) {
        let mut carry = bit;
        for byte in rest.iter_mut().rev() {
            let next = *byte >> 7;
            *byte = *byte << 1 | carry;
            carry = next;
        }
        if *rest >= *modulus {
            let mut borrow = false;
            for (byte, subtrahend) in rest.iter_mut().zip(modulus.iter()).rev() {
                let (partial, first_borrow) = byte.overflowing_sub(*subtrahend);
                let (difference, second_borrow) = partial.overflowing_sub(u8::from(borrow));
                *byte = difference;
                borrow = first_borrow || second_borrow;
            }
        }
    }
    rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transit::key::HMAC_KEY_BYTES;
    use storage_crypto::entropy::OsEntropy;

    #[test]
    fn a_remainder_is_what_division_leaves() {
        let bytes = |number: u64| number.to_be_bytes().to_vec();
        for (value, modulus) in [(1_000_000_007, 998), (0, 7), (6, 7), (7, 7), (u64::MAX, 65_536), (u64::MAX, u64::MAX - 1)] {
            let rest = remainder(&bytes(value), &bytes(modulus));
            assert_eq!((rest[0], &rest[1..]), (0, &bytes(value % modulus)[..]), "{value} by {modulus}");
        }
    }

    /// Each key is in the format that `ssh-keygen` writes.
    #[test]
    fn keys_of_every_type_can_be_imported() {
        let directory = tempfile::tempdir().unwrap();
        for (kind, arguments) in [
            (KeyKind::Ed25519, "-t ed25519"),
            (KeyKind::EcdsaP256, "-t ecdsa -b 256"),
            (KeyKind::EcdsaP521, "-t ecdsa -b 521 -m PEM"),
            (KeyKind::Rsa2048, "-t rsa -b 2048"),
            (KeyKind::Rsa2048, "-t rsa -b 2048 -m PEM"),
        ] {
            let path = directory.path().join(arguments.replace(' ', "_"));
            let mut made = std::process::Command::new("ssh-keygen");
            made.args(arguments.split(' ')).args(["-q", "-N", "", "-f"]).arg(&path);
            // `ops/test.sh` installs it.
            if made.status().is_err() {
                println!("NOT CHECKED: there is no ssh-keygen");
                return;
            }
            let text = std::fs::read_to_string(&path).unwrap();
            let (found, secret, public) = parse_private_key(&text, &OsEntropy).unwrap();
            assert!(found == kind && secret.len() > HMAC_KEY_BYTES && !public.is_empty(), "{arguments}");
        }
        assert!(
            parse_private_key("-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2\n", &OsEntropy)
                .unwrap_err()
                .contains("cannot be read")
        );
    }
}
