//! Certificates in memory: read, drafted and signed, by `rcgen` and `aws-lc-rs`.
//!
//! Times come with what is to be signed. No function here reads a clock.

mod chain;
mod cross_signing;
mod issuer_urls;
mod keys;
mod lists;
mod making;
mod reading;
mod signature;

pub use chain::chain;
pub(crate) use issuer_urls::terms_for_issuer;
pub use issuer_urls::{URL_LISTS, issuer_urls, issuer_urls_setting, with_cluster_paths};
pub(crate) use keys::Key;
pub use keys::certificate_pem;
pub use lists::Lists;
pub use making::sign;
pub(crate) use making::{check_issuer, crl, renewed_root, request, root, serial, sign_request};
pub(crate) use reading::{Requested, bundle, issuer, repeated, requested, self_issued};
pub use reading::{certificate, has_key_usage, is_key_of, is_root, serial_of, validity_ms};
pub(crate) use signature::is_signed_by;

#[cfg(test)]
mod tests;
