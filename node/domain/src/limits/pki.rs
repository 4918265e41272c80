//! Bounds of certificate authorities.

use super::{DECISION_BYTES_MAX, PATH_BYTES_MAX, TRANSIT_VERSION_BYTES_MAX};

/// Most CAs in one environment.
pub const PKI_AUTHORITIES_MAX: usize = 1_000;
/// Most keys, and most issuer certificates, of one CA.
pub const PKI_ISSUERS_MAX: usize = 100;
/// Most roles of one CA.
pub const PKI_ROLES_MAX: usize = 1_000;
/// Most stored certificates in one environment: 200 MB of state, at 2 KB each. Expired ones are removed automatically.
pub const PKI_CERTIFICATES_MAX: usize = 100_000;
/// Largest certificate, in bytes.
pub const CERTIFICATE_BYTES_MAX: usize = 16 << 10;
/// Most names, addresses and URIs in one certificate, and most domains of one role.
pub const PKI_NAMES_MAX: usize = 256;
/// Longest of them, and longest part of a subject, in bytes.
pub const PKI_TEXT_BYTES_MAX: usize = 255;
/// Longest name of a CA, role or key, in bytes.
pub const PKI_NAME_BYTES_MAX: usize = 128;
/// Longest serial number with its colons, in bytes: RFC 5280 allows 20 bytes, and some authorities add one.
pub const SERIAL_BYTES_MAX: usize = 21 * 3 - 1;
/// Longest time that a certificate is valid, in milliseconds: 50 years.
pub const CERTIFICATE_MS_MAX: u64 = 50 * 365 * 24 * 60 * 60 * 1000;
/// Longest time between a certificate's issue time and the leader's decision to record it, in milliseconds.
pub const PKI_ISSUE_MS_MAX: u64 = 60 * 1000;
/// Shortest validity of a CRL, in milliseconds: one minute.
pub const CRL_MS_MIN: u64 = 60 * 1000;
/// Longest validity of a CRL, in milliseconds: one year.
pub const CRL_MS_MAX: u64 = 365 * 24 * 60 * 60 * 1000;
/// How long expired certificates are kept, in milliseconds: one week.
pub const PKI_RETENTION_MS: u64 = 7 * 24 * 60 * 60 * 1000;
/// Most certificates that one tidy record removes.
pub const PKI_TIDIED_MAX: usize = 10_000;

const _: () = {
    assert!(
        3 * PKI_NAME_BYTES_MAX + "pki//issuer//sign-verbatim/".len() <= PATH_BYTES_MAX,
        "a path names an authority, who signs, and a role"
    );
    assert!(PKI_TIDIED_MAX * (SERIAL_BYTES_MAX + 16) < DECISION_BYTES_MAX, "one record names all that it takes away");
    assert!(
        PKI_ISSUERS_MAX * (CERTIFICATE_BYTES_MAX + TRANSIT_VERSION_BYTES_MAX) < DECISION_BYTES_MAX,
        "a bundle is one decision"
    );
};
