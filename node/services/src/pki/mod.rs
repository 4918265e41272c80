//! Parses, builds and signs X.509 certificates in memory, using `rcgen` and `aws-lc-rs`.
//!
//! Callers supply all times. Only the background task in [`tasks`] reads a clock.

mod chain;
mod crl;
mod cross_signing;
mod issue;
mod issuer_urls;
mod keys;
mod parse;
mod signature;
pub(crate) mod tasks;

pub use chain::chain;
pub use crl::CrlCache;
pub use issue::sign;
pub(crate) use issue::{check_issuer, create_csr, random_serial, renew_root, self_sign, sign_crl, sign_request};
pub(crate) use issuer_urls::settings_for_issuer;
pub use issuer_urls::{URL_LISTS, issuer_urls, issuer_urls_setting, with_cluster_paths};
pub(crate) use keys::Key;
pub use keys::certificate_pem;
pub(crate) use parse::{ParsedRequest, parse_bundle, parse_csr, parse_issuer, parse_self_issued, renewal_request};
pub use parse::{has_key_usage, is_key_of, is_root, parse_certificate, serial_of, validity_ms};
pub(crate) use signature::is_signed_by;

#[cfg(test)]
mod tests;
