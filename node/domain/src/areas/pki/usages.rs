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
pub const EXT_KEY_USAGES: [&str; 7] =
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
        Ok(Usages {
            key: parse_bits(key, "KeyUsage", &KEY_USAGES)?,
            purposes: parse_bits(purposes, "ExtKeyUsage", &EXT_KEY_USAGES)?,
        })
    }

    /// The words of both.
    #[must_use]
    pub fn names(self) -> (Vec<String>, Vec<String>) {
        (bit_names(self.key, &KEY_USAGES), bit_names(self.purposes, &EXT_KEY_USAGES))
    }

    /// What the certificate of an authority is for.
    #[must_use]
    pub(super) fn for_ca() -> Usages {
        Usages { key: 1 << 5 | 1 << 6, purposes: 0 }
    }
}

/// Programs in Go write `KeyUsageDigitalSignature`, too.
fn parse_bits(names: &[String], prefix: &str, known: &[&str]) -> Result<u16, Rejection> {
    names.iter().try_fold(0, |bits, name| {
        let name = name.strip_prefix(prefix).unwrap_or(name);
        let index = known.iter().position(|known| known.eq_ignore_ascii_case(name));
        let index =
            index.ok_or_else(|| Rejection::invalid(format!("unknown certificate key usage: use {}", known.join(", "))))?;
        Ok(bits | 1 << index)
    })
}

fn bit_names(bits: u16, known: &[&str]) -> Vec<String> {
    known.iter().enumerate().filter(|(index, _)| bits & 1 << index != 0).map(|(_, name)| (*name).to_owned()).collect()
}
