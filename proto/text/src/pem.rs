//! What is wrong with a certificate or a key in PEM. The library quotes what it cannot read, and that may be a private key.

use rustls_pki_types::pem::Error;

/// In plain words, and without anything of the file.
#[must_use]
pub fn describe_error(error: &Error) -> &'static str {
    match error {
        Error::MissingSectionEnd { .. } | Error::IllegalSectionStart { .. } => {
            "its line breaks were lost, or a line is missing: -----BEGIN …----- and -----END …----- must be on lines of their own"
        }
        Error::Base64Decode(_) => "the base64 data between its BEGIN and END lines is damaged",
        Error::NoItemsFound => {
            "the file contains none, or only a password-protected one: `openssl pkey -in FILE` writes a key without its password"
        }
        _ => "it is not valid PEM",
    }
}
