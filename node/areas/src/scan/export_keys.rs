//! The keys of one export. Every node derives them from the export's id, so nothing is stored and any node verifies a proof.

use node_core::engine::barrier::Barrier;
use node_domain::Rejection;
use node_domain::ids::{ClockTime, SecretId};
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::hex;
use storage_crypto::key::Key;
use storage_crypto::scan_tags::ScanKey;

/// How long further pages are exported under the same key. Without this limit, a scanner could keep one key and precompute
/// guesses for it.
const PAGING_MS_MAX: u64 = 10 * 60 * 1000;
/// How far the node that exported the first page may have been ahead of this one.
const SKEW_MS_MAX: u64 = 60 * 1000;

/// The time of the first page in milliseconds, and 16 random bytes.
pub(super) type ExportId = [u8; 24];

pub(super) struct ExportKeys {
    pub(super) id: ExportId,
    pub(super) tags: ScanKey,
    /// Never leaves the cluster.
    handles: Key,
}

impl ExportKeys {
    pub(super) fn new(barrier: &Barrier, id: ExportId) -> ExportKeys {
        let root = barrier.scan_key(&id);
        let tags = ScanKey(*root.derive("holdfast/v1/scan-tags", &[]).expose());
        ExportKeys { id, tags, handles: root.derive("holdfast/v1/scan-handles", &[]) }
    }

    /// Encrypts a secret id and version into an opaque handle. It needs no MAC, because an altered handle resolves to a value
    /// that does not match the scanner's proof.
    pub(super) fn handle(&self, secret: SecretId, version: u64, entropy: &dyn Entropy) -> Vec<u8> {
        let salt: [u8; 8] = random(entropy);
        let hidden = ((u128::from(secret.0) << 64) | u128::from(version)) ^ self.pad(&salt);
        [salt.as_slice(), &hidden.to_be_bytes()].concat()
    }

    pub(super) fn open_handle(&self, handle: &[u8]) -> Option<(SecretId, u64)> {
        let (salt, hidden) = handle.split_first_chunk::<8>()?;
        let plain = u128::from_be_bytes(hidden.try_into().ok()?) ^ self.pad(salt);
        Some((SecretId((plain >> 64) as u64), plain as u64))
    }

    fn pad(&self, salt: &[u8; 8]) -> u128 {
        let hash = self.handles.keyed_hash(salt);
        u128::from_be_bytes(std::array::from_fn(|at| hash[at]))
    }
}

/// Where a page starts. Pages follow the ids of secrets, because a path in the cursor would name a secret.
pub(super) struct Cursor {
    pub(super) export: ExportId,
    pub(super) after: SecretId,
}

impl Cursor {
    /// An empty text starts a new export.
    pub(super) fn parse(text: &str, now: ClockTime, entropy: &dyn Entropy) -> Result<Cursor, Rejection> {
        if text.is_empty() {
            let mut export: ExportId = random(entropy);
            export[..8].copy_from_slice(&now.as_ms().to_be_bytes());
            return Ok(Cursor { export, after: SecretId(0) });
        }
        let read = || {
            let bytes = hex::decode(text).ok()?;
            let (export, after) = bytes.split_first_chunk::<24>()?;
            let began_ms = u64::from_be_bytes(*export.first_chunk()?);
            let is_recent = (now.as_ms().saturating_sub(PAGING_MS_MAX)..=now.as_ms() + SKEW_MS_MAX).contains(&began_ms);
            is_recent.then_some(Cursor { export: *export, after: SecretId(u64::from_be_bytes(after.try_into().ok()?)) })
        };
        read().ok_or_else(|| Rejection::invalid("the cursor is invalid or has expired: start the export again"))
    }

    pub(super) fn encode(&self) -> String {
        hex::encode(&[self.export.as_slice(), &self.after.0.to_be_bytes()].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::SeededEntropy;

    #[test]
    fn a_cursor_continues_its_export_for_ten_minutes() {
        let entropy = SeededEntropy::new(1);
        let now = ClockTime(0).plus_ms(1_000_000_000);
        let first = Cursor { after: SecretId(7), ..Cursor::parse("", now, &entropy).unwrap() };
        let next = Cursor::parse(&first.encode(), now.plus_ms(PAGING_MS_MAX), &entropy).unwrap();
        assert_eq!((next.export, next.after), (first.export, SecretId(7)));
        assert_ne!(Cursor::parse("", now, &entropy).unwrap().export, first.export);
        assert!(Cursor::parse(&first.encode(), now.plus_ms(PAGING_MS_MAX + 1), &entropy).is_err());
        assert!(Cursor::parse(&first.encode(), ClockTime(0), &entropy).is_err());
        assert!(Cursor::parse("00", now, &entropy).is_err());
    }
}
