//! Bounds of certificate authorities.

use super::{DECISION_BYTES_MAX, PATH_BYTES_MAX, TRANSIT_VERSION_BYTES_MAX};

/// Most authorities of one environment.
pub const PKI_AUTHORITIES_MAX: usize = 1_000;
/// Most keys, and most certificates of its own, that one authority has.
pub const PKI_ISSUERS_MAX: usize = 100;
/// Most roles of one authority.
pub const PKI_ROLES_MAX: usize = 1_000;
/// Most certificates that are kept of one environment: 200 MB of state, at 2 KB each. Those that have ended make room by themselves.
pub const PKI_CERTIFICATES_MAX: usize = 100_000;
/// Largest certificate, in bytes.
pub const CERTIFICATE_BYTES_MAX: usize = 16 << 10;
/// Most names, addresses and URIs in one certificate, and most domains of one role.
pub const PKI_NAMES_MAX: usize = 256;
/// Longest of them, and longest part of a subject, in bytes.
pub const PKI_TEXT_BYTES_MAX: usize = 255;
/// Longest name of an authority, a role or a key, in bytes.
pub const PKI_NAME_BYTES_MAX: usize = 128;
/// Longest serial number with its colons, in bytes: RFC 5280 allows 20 bytes, and some authorities add one.
pub const SERIAL_BYTES_MAX: usize = 21 * 3 - 1;
/// Longest time that a certificate is valid, in milliseconds: 50 years.
pub const CERTIFICATE_MS_MAX: u64 = 50 * 365 * 24 * 60 * 60 * 1000;
/// How long it may take from the moment by which a certificate begins to its record, in milliseconds.
pub const PKI_ISSUE_MS_MAX: u64 = 60 * 1000;
/// Shortest and longest time that a list of revoked certificates is good, in milliseconds: a minute and a year.
pub const CRL_MS_MIN: u64 = 60 * 1000;
/// See [`CRL_MS_MIN`].
pub const CRL_MS_MAX: u64 = 365 * 24 * 60 * 60 * 1000;
/// How long certificates are kept after their end, in milliseconds: a week.
pub const PKI_RETENTION_MS: u64 = 7 * 24 * 60 * 60 * 1000;
/// Most certificates that one record takes away.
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
