//! The credential of a cloud account, as a vendor's tool has saved it.

use proto_cloud::credential::Credential;

/// No secret may be empty: secrets are redacted from error messages, and an empty one would match everywhere.
pub(super) fn run(bytes: &[u8]) {
    let Ok(credential) = Credential::parse(bytes) else { return };
    assert!(credential.secrets().iter().all(|secret| !secret.is_empty()), "a secret is empty");
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts = ["\u{feff}example\r\n", r#"{"AWS_SESSION_TOKEN": "a", "source_credentials": {"client-secret": " b "}}"#];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}
