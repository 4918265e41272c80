//! Key algorithms and sizes for certificates.

use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// A key's algorithm. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeyFamily {
    Rsa,
    Ec,
    Ed25519,
}

/// A key's algorithm and size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiKeyKind {
    /// The algorithm.
    pub family: KeyFamily,
    /// The size in bits; 0 for Ed25519, whose size is fixed.
    pub bits: u32,
}

impl KeyFamily {
    /// Its name in the API.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            KeyFamily::Rsa => "rsa",
            KeyFamily::Ec => "ec",
            KeyFamily::Ed25519 => "ed25519",
        }
    }

    /// The supported key sizes in bits, the default first.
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
    /// Parses an algorithm name and a size; 0 selects the default size.
    ///
    /// # Errors
    /// If the algorithm or size is not supported.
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

    /// Whether the key has the algorithm and at least the size of `wanted`. With `None`, it needs at least its own algorithm's
    /// default size.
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
