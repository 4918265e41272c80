//! Certificates in memory: read, drafted and signed, by `rcgen` and `aws-lc-rs`.
//!
//! Times come from the log, with what is to be signed. No function here reads a clock.

mod chain;
mod cross_signing;
mod keys;
mod lists;
mod making;
mod reading;
mod signature;

pub use chain::chain;
pub(crate) use keys::Key;
pub use keys::certificate_pem;
pub use lists::Lists;
pub use making::sign;
pub(crate) use making::{check_issuer, crl, request, root, serial, sign_request};
pub(crate) use reading::{Requested, bundle, issuer, requested, self_issued};
pub use reading::{certificate, serial_of};
pub(crate) use signature::is_signed_by;

#[cfg(test)]
mod tests;
