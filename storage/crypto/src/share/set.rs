//! The parameters of a set of shares, and the errors of splitting and combining.

use serde::{Deserialize, Serialize};

use crate::{hex, hex_field, sealed::Binding};

/// Maximum number of shares of one key.
pub const SHARES_MAX: u8 = 32;

/// Why a key could not be split, or a share was rejected. It never contains secret parts of a share.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    /// The text does not look like a share at all.
    #[error("this is not a share: a share starts with hfs1-, followed by {} letters and digits", super::SHARE_CHARACTERS)]
    NotAShare,
    /// The share has the format of a newer release.
    #[error("this share was written by a newer holdfast (form {0}, this one reads form 1)")]
    Newer(u32),
    /// The share has an invalid character, length, checksum or header.
    #[error("the share was mistyped: {what}")]
    Mistyped {
        /// What is invalid.
        what: String,
    },
    /// The share belongs to another set.
    #[error(
        "share {index} is of set {}, this seal needs set {}: it belongs to another cluster, or to the time before the shares were renewed",
        hex::encode(found),
        hex::encode(needed)
    )]
    OtherSet {
        /// The share's number.
        index: u8,
        /// The set that it names.
        found: [u8; 8],
        /// The set of the seal.
        needed: [u8; 8],
    },
    /// The share has the right set id, but a different threshold or number of shares.
    #[error(
        "share {index} claims a threshold of {} of {}, but its set has {} of {}: it was not made by holdfast",
        found.0, found.1, needed.0, needed.1
    )]
    ParamsMismatch {
        /// The share's number.
        index: u8,
        /// Threshold and number of shares that it names.
        found: (u8, u8),
        /// The set's threshold and number of shares.
        needed: (u8, u8),
    },
    /// The share was already submitted.
    #[error("share {index} was given already: {} more of the other shares needed", need.saturating_sub(*have))]
    Duplicate {
        /// The share's number.
        index: u8,
        /// How many shares there are now.
        have: u8,
        /// How many are needed.
        need: u8,
    },
    /// Not enough shares yet.
    #[error("{have} of {need} shares were given: {} missing", need.saturating_sub(*have))]
    TooFew {
        /// How many shares there are.
        have: u8,
        /// How many are needed.
        need: u8,
    },
    /// There are enough shares, but they do not combine to the set's key.
    #[error("the shares do not combine to the key of their set: at least one of them was changed; give them again")]
    WrongKey,
    /// The threshold or the number of shares is invalid.
    #[error("a key cannot be split into {shares} shares of which {threshold} are needed: {why}")]
    InvalidParams {
        /// The requested threshold.
        threshold: u8,
        /// The requested number of shares.
        shares: u8,
        /// The rule that they violate.
        why: &'static str,
    },
}

/// The set that shares belong to, as `seal.json` holds it. Not secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShareSet {
    /// A random id that distinguishes the shares of different splits.
    #[serde(with = "hex_field")]
    pub set_id: [u8; 8],
    /// The number of shares needed to reconstruct the key.
    pub threshold: u8,
    /// The total number of shares.
    pub shares: u8,
    /// Check value of the key.
    #[serde(with = "hex_field")]
    pub key_check: [u8; 8],
}

impl ShareSet {
    /// Validates the threshold and the number of shares.
    ///
    /// # Errors
    /// If either is out of range.
    pub fn check(&self) -> Result<(), ShareError> {
        check_params(self.threshold, self.shares)
    }

    pub(crate) fn bind(&self, binding: Binding) -> Binding {
        binding.bytes(&self.set_id).u64(self.threshold.into()).u64(self.shares.into()).bytes(&self.key_check)
    }
}

pub(crate) fn check_params(threshold: u8, shares: u8) -> Result<(), ShareError> {
    let invalid = |why| Err(ShareError::InvalidParams { threshold, shares, why });
    if !(1..=SHARES_MAX).contains(&shares) {
        return invalid("1 to 32 shares are allowed");
    }
    if !(1..=shares).contains(&threshold) {
        return invalid("the threshold must be between 1 and the number of shares");
    }
    if threshold == 1 && shares > 1 {
        return invalid("with a threshold of 1 each share would be the whole key; for a single holder, create one share");
    }
    Ok(())
}
