//! Errors of seal keys and seal files, and the file's format versions.

use crate::{seal_kind::SealKind, share::ShareError};

/// The format of `seal.json` that every release reads.
pub const FORMAT: u32 = 2;
/// The format of a file with several seals, or with a kind that release 0.2.0 does not know.
pub(crate) const EXTENDED_FORMAT: u32 = 3;

/// Why a seal key or a seal file was refused.
#[derive(Debug, thiserror::Error)]
pub enum SealFileError {
    /// The key file is not 64 hexadecimal digits.
    #[error("the seal key has {0}: a key file holds exactly 64 hexadecimal digits (`openssl rand -hex 32` makes one)")]
    KeyFile(String),
    /// The passphrase is empty.
    #[error("the passphrase is empty")]
    EmptyPassphrase,
    /// Key-derivation parameters that are too weak, or dangerously large.
    #[error("the key derivation's {what} is {found}, allowed are {min} to {max}: the seal file was changed, or is not ours")]
    KdfBounds {
        /// Which parameter.
        what: &'static str,
        /// Its value.
        found: u64,
        /// The minimum that is safe.
        min: u64,
        /// The maximum that is accepted.
        max: u64,
    },
    /// The shares, or the set that the file names, cannot be used.
    #[error(transparent)]
    Share(#[from] ShareError),
    /// The file is malformed.
    #[error("the seal file does not parse: {0}")]
    Parse(String),
    /// The file has the format of release 0.1, which is no longer supported.
    #[error(
        "the seal file has format {0}, which holdfast 0.1 wrote; this release needs format {FORMAT} or later: create a new kit, and \
         move the secrets by export and import"
    )]
    Older(u64),
    /// The file has the format of a newer release.
    #[error("the seal file was written by a newer holdfast (format {0}, this one reads up to format {EXTENDED_FORMAT})")]
    Newer(u64),
    /// The seal key is of the wrong kind for this file.
    #[error("the seal file was made with a {made} seal, but a {given} seal key was given")]
    Kind {
        /// The file's kind.
        made: SealKind,
        /// The key's kind.
        given: SealKind,
    },
    /// The seal key is not the one that encrypted the keyring.
    #[error("wrong seal key: it does not match this seal file ({0})")]
    WrongKey(SealKind),
    /// The seal key is correct, but the contents fail authentication.
    #[error("the seal file is damaged or was changed: restore it from another node or from a backup")]
    Damaged,
}
