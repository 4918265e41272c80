//! What a certificate may be used for.

use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// Uses of a key, in the order of RFC 5280.
pub const KEY_USAGES: [&str; 9] = [
    "DigitalSignature",
    "ContentCommitment",
    "KeyEncipherment",
    "DataEncipherment",
    "KeyAgreement",
    "CertSign",
    "CRLSign",
    "EncipherOnly",
    "DecipherOnly",
];

/// Purposes beyond those. Stored certificates and roles hold positions: new ones go to the end.
pub const PURPOSES: [&str; 7] =
    ["ServerAuth", "ClientAuth", "CodeSigning", "EmailProtection", "TimeStamping", "OCSPSigning", "Any"];

/// Both, each as a set: bit `n` is the `n`-th of its list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usages {
    /// Of [`KEY_USAGES`].
    pub key: u16,
    /// Of [`PURPOSES`].
    pub purposes: u16,
}

impl Usages {
    /// Those with these words, in any case.
    ///
    /// # Errors
    /// When one is unknown; the error lists those that there are.
    pub fn parse(key: &[String], purposes: &[String]) -> Result<Usages, Rejection> {
        Ok(Usages { key: set(key, "KeyUsage", &KEY_USAGES)?, purposes: set(purposes, "ExtKeyUsage", &PURPOSES)? })
    }

    /// The words of both.
    #[must_use]
    pub fn words(self) -> (Vec<String>, Vec<String>) {
        (words(self.key, &KEY_USAGES), words(self.purposes, &PURPOSES))
    }

    /// What the certificate of an authority is for.
    #[must_use]
    pub(super) fn of_authority() -> Usages {
        Usages { key: 1 << 5 | 1 << 6, purposes: 0 }
    }
}

/// Programs in Go write `KeyUsageDigitalSignature`, too.
fn set(words: &[String], prefix: &str, known: &[&str]) -> Result<u16, Rejection> {
    words.iter().try_fold(0, |all, word| {
        let word = word.strip_prefix(prefix).unwrap_or(word);
        let at = known.iter().position(|known| known.eq_ignore_ascii_case(word));
        let at = at.ok_or_else(|| Rejection::invalid(format!("unknown certificate key usage: use {}", known.join(", "))))?;
        Ok(all | 1 << at)
    })
}

fn words(set: u16, known: &[&str]) -> Vec<String> {
    known.iter().enumerate().filter(|(at, _)| set & 1 << at != 0).map(|(_, word)| (*word).to_owned()).collect()
}
