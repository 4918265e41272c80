//! What is done by named keys once a record says so: ciphers, signatures and HMACs, all by `aws-lc-rs`.
//!
//! What goes wrong is told in the words that clients of Vault know.

mod backup;
mod cipher;
mod curves;
mod encoding;
mod export;
mod hashes;
mod import;
mod key;
mod private_key;
mod signatures;

pub use backup::Backup;
pub(crate) use backup::BackupVersion;
pub(crate) use cipher::{Bound, decrypt, encrypt};
pub use encoding::{from_base64, to_base64};
pub(crate) use encoding::{parsed, written};
pub(crate) use export::{Form, exported, private_text, public_text};
pub use export::{pem, usual};
pub use hashes::digest;
pub(crate) use hashes::{hmac, is_hmac};
pub use import::Material;
pub(crate) use import::halves;
pub(crate) use key::single_bytes;
pub use key::{Opened, draw, sealed};
pub use private_key::brought;
pub use signatures::{Manner, sign, verify};

#[cfg(test)]
mod tests;
