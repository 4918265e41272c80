//! Messages for PEM errors. The library's own messages quote the input, which may be a private key.

use rustls_pki_types::pem::Error;

/// Describes the error without quoting the file.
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
