//! Cryptography of the transit engine: encryption, signatures and HMACs with named keys, all through `aws-lc-rs`. Callers record
//! an operation before they perform it.
//!
//! Error messages use Vault's wording.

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
pub(crate) mod tasks;

pub use backup::Backup;
pub(crate) use backup::BackupVersion;
pub(crate) use cipher::{CipherParams, decrypt, encrypt};
pub(crate) use encoding::{format_versioned, parse_versioned};
pub use encoding::{from_base64, to_base64};
pub(crate) use export::{ExportFormat, export_key, private_key_text, public_key_text};
pub use export::{pem, traditional_pem};
pub use hashes::digest;
pub(crate) use hashes::{hmac, verify_hmac};
pub use import::KeyMaterial;
pub(crate) use import::import_material;
pub(crate) use key::key_len;
pub use key::{DecryptedKey, generate_key, seal_version};
pub use private_key::parse_private_key;
pub use signatures::{SignOptions, sign, verify};

#[cfg(test)]
mod tests;
