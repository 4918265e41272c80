//! X.509 key usages and extended key usages.

use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// The key usages, in the order of RFC 5280.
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

/// The extended key usages. Stored certificates and roles refer to them by position, so add new ones at the end.
pub const EXT_KEY_USAGES: [&str; 7] =
    ["ServerAuth", "ClientAuth", "CodeSigning", "EmailProtection", "TimeStamping", "OCSPSigning", "Any"];

/// Key usages and extended key usages as bit sets: bit `n` is entry `n` of the list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usages {
    /// A bit set over [`KEY_USAGES`].
    pub key: u16,
    /// A bit set over [`EXT_KEY_USAGES`].
    pub purposes: u16,
}

impl Usages {
    /// Parses usage names, ignoring case.
    ///
    /// # Errors
    /// If a name is unknown; the error lists the valid ones.
    pub fn parse(key: &[String], purposes: &[String]) -> Result<Usages, Rejection> {
        Ok(Usages {
            key: parse_bits(key, "KeyUsage", &KEY_USAGES)?,
            purposes: parse_bits(purposes, "ExtKeyUsage", &EXT_KEY_USAGES)?,
        })
    }

    /// Returns the names of the key usages and of the extended key usages.
    #[must_use]
    pub fn names(self) -> (Vec<String>, Vec<String>) {
        (bit_names(self.key, &KEY_USAGES), bit_names(self.purposes, &EXT_KEY_USAGES))
    }

    /// The usages of a CA certificate: `CertSign` and `CRLSign`.
    #[must_use]
    pub(super) fn for_ca() -> Usages {
        Usages { key: 1 << 5 | 1 << 6, purposes: 0 }
    }
}

/// Parses names into a bit set. `prefix` is optional, because Go clients also write `KeyUsageDigitalSignature`.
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
