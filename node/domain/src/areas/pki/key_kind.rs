//! Keys of certificates.

use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// What a key signs by. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeyFamily {
    Rsa,
    Ec,
    Ed25519,
}

/// A family of keys, and their size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiKeyKind {
    /// What the key signs by.
    pub family: KeyFamily,
    /// Its size; 0 for Ed25519, which has one.
    pub bits: u32,
}

impl KeyFamily {
    /// The word people use.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            KeyFamily::Rsa => "rsa",
            KeyFamily::Ec => "ec",
            KeyFamily::Ed25519 => "ed25519",
        }
    }

    /// Sizes in which keys are made, the usual one first.
    #[must_use]
    pub fn sizes(self) -> &'static [u32] {
        match self {
            KeyFamily::Rsa => &[2048, 3072, 4096],
            KeyFamily::Ec => &[256, 384, 521],
            KeyFamily::Ed25519 => &[0],
        }
    }
}

impl PkiKeyKind {
    /// The kind with this word and size; 0 is the usual one.
    ///
    /// # Errors
    /// When no such key is made.
    pub fn parse(name: &str, bits: u32) -> Result<PkiKeyKind, Rejection> {
        let all = [KeyFamily::Rsa, KeyFamily::Ec, KeyFamily::Ed25519];
        let family = all.into_iter().find(|family| family.word() == name);
        let family = family.ok_or_else(|| Rejection::invalid("unknown key type: use rsa, ec or ed25519"))?;
        let sizes = family.sizes();
        let bits = if bits == 0 || family == KeyFamily::Ed25519 { sizes[0] } else { bits };
        if !sizes.contains(&bits) {
            let supported: Vec<String> = sizes.iter().map(u32::to_string).collect();
            return Err(Rejection::invalid(format!("a key of type {name} has {} bits, not {bits}", supported.join(", "))));
        }
        Ok(PkiKeyKind { family, bits })
    }

    /// Whether a key of this kind will do where `wanted` is asked for, or any that is strong enough.
    #[must_use]
    pub fn satisfies(self, wanted: Option<PkiKeyKind>) -> bool {
        let minimum = wanted.unwrap_or(PkiKeyKind { family: self.family, bits: self.family.sizes()[0] });
        self.family == minimum.family && self.bits >= minimum.bits
    }
}

impl std::fmt::Display for PkiKeyKind {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.bits {
            0 => formatter.write_str(self.family.word()),
            bits => write!(formatter, "{} with {bits} bits", self.family.word()),
        }
    }
}
