//! Verifies the journal (audit log) without trusting its source.
//!
//! A record consists of a leaf and its chain hash (link). The [`verify::Verifier`] recomputes each link from the previous one,
//! and reports the records that do not match. Records come from a cluster or from a [`bundle`].

// The paths are explicit because the fuzz targets (`chaos/fuzz`) include this file with `#[path]`.
#[path = "journal/bundle.rs"]
pub(crate) mod bundle;
#[path = "journal/finding.rs"]
pub(crate) mod finding;
#[path = "journal/verify.rs"]
pub(crate) mod verify;

use proto_record::chain::Link;

/// An unverified record, as received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RawRecord {
    /// The sequence number that the bundle or node claims for it.
    pub(crate) seq: u64,
    pub(crate) leaf: Vec<u8>,
    pub(crate) chain: Link,
    /// A byte offset in a bundle, or a position in a stream.
    pub(crate) position: u64,
}

/// The known properties of the records to verify. Unknown ones are taken from the records without being checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChainContext {
    pub(crate) cluster: Option<[u8; 16]>,
    /// The epoch of the last record. Earlier records have the same or a lower one.
    pub(crate) epoch: Option<u32>,
    pub(crate) first_seq: Option<u64>,
    pub(crate) last_seq: Option<u64>,
    /// The link before the first record.
    pub(crate) prev_link: Option<Link>,
}

impl ChainContext {
    /// If the records start at 1, derives the genesis link from the cluster id.
    pub(crate) fn with_genesis(mut self) -> ChainContext {
        if let (Some(1), Some(cluster)) = (self.first_seq, self.cluster) {
            self.prev_link = Some(proto_record::chain::genesis(&cluster));
        }
        self
    }
}

/// Encodes a link as hexadecimal.
pub(crate) fn hex(link: &[u8]) -> String {
    storage_crypto::hex::encode(link)
}

/// Decodes hexadecimal text of exactly `N` bytes.
pub(crate) fn unhex<const N: usize>(text: &str) -> Option<[u8; N]> {
    storage_crypto::hex::decode(text).ok()?.try_into().ok()
}
