//! The set that shares belong to, and why a share or a set is refused.

use serde::{Deserialize, Serialize};

use crate::{hex, hex_field, sealed::Binding};

/// Most shares of one key.
pub const SHARES_MAX: u8 = 32;

/// Why a key was not split, or a share not taken. Nothing of a share stands in it but its number and its set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    /// The text does not look like a share at all.
    #[error("this is not a share: a share starts with hfs1-, followed by {} letters and digits", super::SHARE_CHARACTERS)]
    NotAShare,
    /// A form that does not exist yet for this release.
    #[error("this share was written by a newer holdfast (form {0}, this one reads form 1)")]
    Newer(u32),
    /// Some characters are not those that were written down.
    #[error("the share was mistyped: {what}")]
    Mistyped {
        /// How it shows.
        what: String,
    },
    /// The share is another key's.
    #[error(
        "share {index} is of set {}, this seal needs set {}: it belongs to another cluster, or to the time before the shares were renewed",
        hex::encode(found),
        hex::encode(needed)
    )]
    OtherSet {
        /// Which share it is.
        index: u8,
        /// The set that it names.
        found: [u8; 8],
        /// The set of the seal.
        needed: [u8; 8],
    },
    /// The share names its set and disagrees with it.
    #[error(
        "share {index} claims a threshold of {} of {}, but its set has {} of {}: it was not made by holdfast",
        found.0, found.1, needed.0, needed.1
    )]
    ParamsMismatch {
        /// Which share it is.
        index: u8,
        /// Threshold and number of shares that it names.
        found: (u8, u8),
        /// Those of the set.
        needed: (u8, u8),
    },
    /// The same share again.
    #[error("share {index} was given already: {} more of the other shares needed", need.saturating_sub(*have))]
    Duplicate {
        /// Which share it is.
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
    /// Enough shares, and their key is not the one.
    #[error("the shares do not combine to the key of their set: at least one of them was changed; give them again")]
    WrongKey,
    /// No key can be split like this.
    #[error("a key cannot be split into {shares} shares of which {threshold} are needed: {why}")]
    InvalidParams {
        /// How many should be needed.
        threshold: u8,
        /// How many there should be.
        shares: u8,
        /// What is allowed.
        why: &'static str,
    },
}

/// The set that shares belong to, as `seal.json` holds it. Not secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShareSet {
    /// Random; tells the shares of one split from those of another.
    #[serde(with = "hex_field")]
    pub set_id: [u8; 8],
    /// How many shares give the key.
    pub threshold: u8,
    /// How many there are.
    pub shares: u8,
    /// Check value of the key.
    #[serde(with = "hex_field")]
    pub key_check: [u8; 8],
}

impl ShareSet {
    /// Whether such a set can be.
    ///
    /// # Errors
    /// Says what is allowed.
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
