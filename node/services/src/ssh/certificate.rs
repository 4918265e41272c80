//! Encodes and signs OpenSSH certificates.
//!
//! `ssh-key` encodes the fields. Its `certificate::Builder` is not used: in debug builds it verifies each signature, which needs a
//! second implementation of RSA and ECDSA.

use super::keys::{PublicKey, authority_key};
use crate::transit::{DecryptedKey, SignOptions, sign, to_base64};
use node_domain::areas::ssh::{Certificate, CertificateType};
use node_domain::areas::transit::KeyKind;
use node_domain::ids::Stamp;
use ssh_key::Mpint;
use ssh_key::certificate::OptionsMap;
use ssh_key::encoding::{self, Encode as _};

/// The values that are assigned to a certificate when it is issued.
pub struct Issuance {
    pub serial: u64,
    pub expires: Stamp,
    /// Random, so that the signed data is unpredictable.
    pub nonce: [u8; 32],
}

/// Signs a certificate for `key`, and returns it in OpenSSH's one-line format.
///
/// # Errors
/// If the CA key is damaged.
pub fn certify(
    authority: &DecryptedKey,
    algorithm: &str,
    key: &PublicKey,
    certificate: &Certificate,
    issuance: &Issuance,
) -> Result<String, String> {
    let cert_type: u32 = if certificate.whose == CertificateType::User { 1 } else { 2 };
    let before_ms = issuance.expires.as_ms();
    let after_ms = before_ms.saturating_sub(certificate.ttl_ms + certificate.backdate_ms);
    let signer = authority_key(authority.settings.kind, &authority.version.public)?;
    let mut blob = encode_with(|out| {
        key.certificate_type.encode(out)?;
        issuance.nonce.as_slice().encode(out)?;
        out.extend_from_slice(&key.fields);
        issuance.serial.encode(out)?;
        cert_type.encode(out)?;
        certificate.key_id.encode(out)?;
        certificate.principals.encode(out)?;
        (after_ms / 1000).encode(out)?;
        (before_ms / 1000).encode(out)?;
        OptionsMap(certificate.critical_options.clone()).encode(out)?;
        OptionsMap(certificate.extensions.clone()).encode(out)?;
        // The reserved field.
        "".encode(out)?;
        signer.encode_prefixed(out)
    })?;
    signature(authority, algorithm, &blob)?.encode(&mut blob).map_err(|error| error.to_string())?;
    Ok(format!("{} {}", key.certificate_type, to_base64(&blob)))
}

fn encode_with(write: impl FnOnce(&mut Vec<u8>) -> encoding::Result<()>) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    write(&mut bytes).map(|()| bytes).map_err(|error| format!("cannot encode the certificate: {error}"))
}

fn signature(authority: &DecryptedKey, algorithm: &str, signed: &[u8]) -> Result<Vec<u8>, String> {
    let kind = authority.settings.kind;
    let (hash, name) = match kind {
        KeyKind::Ed25519 => ("sha2-512", "ssh-ed25519"),
        KeyKind::EcdsaP256 => ("sha2-256", "ecdsa-sha2-nistp256"),
        KeyKind::EcdsaP384 => ("sha2-384", "ecdsa-sha2-nistp384"),
        KeyKind::EcdsaP521 => ("sha2-512", "ecdsa-sha2-nistp521"),
        _ if algorithm == "rsa-sha2-512" => ("sha2-512", "rsa-sha2-512"),
        _ => ("sha2-256", "rsa-sha2-256"),
    };
    let options = SignOptions::parse(hash, false, "pkcs1v15", "jws", "")?;
    let (signature, _) = sign(authority, &options, &[], signed)?;
    let is_ecdsa = matches!(kind, KeyKind::EcdsaP256 | KeyKind::EcdsaP384 | KeyKind::EcdsaP521);
    let signature = match signature.split_at(signature.len() / 2) {
        (r, s) if is_ecdsa => encode_with(|out| [r, s].into_iter().try_for_each(|half| Mpint::from_bytes(half)?.encode(out)))?,
        _ => signature,
    };
    encode_with(|out| name.encode(out).and_then(|()| signature.encode(out)))
}

#[cfg(test)]
mod tests {
    use super::super::{authority_line, generate_pair};
    use super::*;
    use crate::transit::generate_key;
    use node_domain::areas::transit::{KeySettings, KeyVersion};
    use node_domain::sealed::{Payload, Sealed};
    use std::sync::Arc;
    use storage_crypto::entropy::OsEntropy as Os;

    fn authority(kind: KeyKind) -> DecryptedKey {
        let terms = KeySettings { kind, ..KeySettings::default() };
        let (secret, public) = generate_key(&terms, &Os).unwrap();
        let payload = Payload { wrapped_key: Vec::new().into(), ciphertext: Vec::new().into() };
        let sealed = Sealed::new(1, [0; 16], 0, false, payload);
        DecryptedKey::new(terms, Arc::new(KeyVersion { number: 1, created: Stamp(1), public, sealed }), secret).unwrap()
    }

    #[test]
    fn a_certificate_says_what_was_decided_and_its_authority_signs_it() {
        let day_ms = 86_400_000;
        let stamped = Issuance { serial: 1842, expires: Stamp(1_800_000_000_000_000), nonce: [7; 32] };
        for kind in [KeyKind::Ed25519, KeyKind::EcdsaP256, KeyKind::EcdsaP384, KeyKind::EcdsaP521, KeyKind::Rsa2048] {
            let authority = authority(kind);
            let pair = generate_pair(kind, &Os).unwrap();
            assert!(pair.private.starts_with("-----BEGIN "), "{kind:?}");
            let certificate = Certificate {
                whose: CertificateType::User,
                principals: vec!["ana".into(), "deploy".into()],
                key_id: "ana's laptop".into(),
                ttl_ms: day_ms,
                backdate_ms: 30_000,
                critical_options: [("force-command".to_owned(), "/bin/true".to_owned())].into(),
                extensions: [("permit-pty".to_owned(), String::new())].into(),
                key: pair.public.metadata.clone(),
            };
            let line = certify(&authority, "", &pair.public, &certificate, &stamped).unwrap();
            let read = ssh_key::Certificate::from_openssh(&line).unwrap();
            assert_eq!(
                (read.serial(), read.key_id(), read.valid_principals()),
                (1842, "ana's laptop", &certificate.principals[..])
            );
            assert_eq!((read.valid_after(), read.valid_before()), (1_800_000_000 - 86_400 - 30, 1_800_000_000));
            assert_eq!(
                (&read.critical_options().0, &read.extensions().0),
                (&certificate.critical_options, &certificate.extensions)
            );
            let known = ssh_key::PublicKey::from_openssh(&authority_line(kind, &authority.version.public).unwrap()).unwrap();
            assert_eq!(read.signature_key(), known.key_data(), "{kind:?}");
            // The library verifies no other type without more packages; `ssh-keygen` does in the tests of clusters.
            if kind == KeyKind::Ed25519 {
                read.validate_at(read.valid_after(), &[known.fingerprint(Default::default())]).unwrap();
            }
        }
    }

    #[test]
    fn what_is_no_key_is_refused() {
        for wrong in ["", "hunter2", "ssh-rsa", "ssh-ed25519 AAAA", "ssh-dss AAAAB3NzaC1kc3M="] {
            assert!(PublicKey::parse(wrong).is_err(), "{wrong}");
        }
    }
}
