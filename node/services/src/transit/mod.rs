//! What is done by named keys once a record says so: ciphers, signatures and HMACs, all by `aws-lc-rs`.
//!
//! What goes wrong is told in the words that clients of Vault know.

mod backup;
mod brought;
mod cipher;
mod curves;
mod export;
mod hashes;
mod importing;
mod opened;
mod signing;
mod texts;

pub use backup::Backup;
pub(crate) use backup::BackupVersion;
pub use brought::brought;
pub(crate) use cipher::{Bound, decrypt, encrypt};
pub(crate) use export::{Form, exported, private_text, public_text};
pub use export::{pem, usual};
pub use hashes::digest;
pub(crate) use hashes::{hmac, is_hmac};
pub use importing::Material;
pub(crate) use importing::halves;
pub(crate) use opened::single_bytes;
pub use opened::{Opened, draw, sealed};
pub use signing::{Manner, sign, verify};
pub use texts::{from_base64, to_base64};
pub(crate) use texts::{parsed, written};

#[cfg(test)]
mod tests;
