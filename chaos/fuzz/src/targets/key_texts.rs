//! Keys as users paste them: SSH public keys, PEM certificates and backups of transit keys.

use crate::input::text;
use base64::{Engine, engine::general_purpose::STANDARD};
use node::fuzzing::{SshPublicKey, TransitBackup, pem_certificate};
use node_services::{authn::jwt, pki};

/// The input is also tried in base64, so that mutations reach the binary formats.
pub(super) fn run(bytes: &[u8]) {
    let encoded = STANDARD.encode(bytes);
    let pem = format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n");
    for text in [text(bytes), &encoded, &pem] {
        drop((SshPublicKey::parse(text), TransitBackup::parse(text), pem_certificate(text)));
        // The posture check looks for expiry dates in every stored value.
        drop((pki::validity_ms(text), jwt::unverified_claims(text)));
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let key = [b"\0\0\0\x0bssh-ed25519\0\0\0\x20".as_slice(), &[9; 32]].concat();
    let line = format!("ssh-ed25519 {} ana@laptop", STANDARD.encode(&key));
    let certificate = rcgen::generate_simple_self_signed(["a.example.com".to_owned()]).expect("the name is valid").cert;
    vec![key, line.into_bytes(), certificate.pem().into_bytes(), certificate.der().to_vec(), br#"{"versions": [{}]}"#.to_vec()]
}
