//! One baseline: rows that were computed from all records up to one.
//!
//! ```text
//! RECORD-STAMP-CHAIN.v1.baseline      (rows u32 | length u32 | encrypted blob of a block of rows)*
//! ```
//! Each blob is bound to the name, to its offset, and to whether it is the last. So a renamed, reordered or truncated file does not open.

use super::BaselineError;
use bytes::{Buf, Bytes};
use node_domain::ids::Stamp;
use proto_record::chain::Link;
use storage::journal::Block;
use storage_crypto::sealed::{self, Binding, Purpose};
use storage_crypto::{Entropy, Key, hex};

/// A release that computes other rows from the same records must change the version.
const EXTENSION: &str = ".v1.baseline";
const BLOCK_BYTES: usize = 1 << 20;

/// The last record that a baseline covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BaselineId {
    pub record: u64,
    pub stamp: Stamp,
    pub chain: Link,
}

impl BaselineId {
    pub(super) fn name(&self) -> String {
        format!("{:020}-{}-{}{EXTENSION}", self.record, self.stamp.0, hex::encode(&self.chain))
    }

    pub(super) fn parse(name: &str) -> Option<BaselineId> {
        let (record, rest) = name.strip_suffix(EXTENSION)?.split_once('-')?;
        let (stamp, chain) = rest.split_once('-')?;
        Some(BaselineId {
            record: record.parse().ok()?,
            stamp: Stamp(stamp.parse().ok()?),
            chain: hex::decode(chain).ok()?.try_into().ok()?,
        })
    }

    fn binding(&self, offset: usize, rows: u32, is_last: bool) -> Binding {
        Binding::new(Purpose::JournalBlock).bytes(self.name().as_bytes()).u64(offset as u64).u64(rows.into()).u64(is_last.into())
    }

    pub(super) fn encrypt(
        &self,
        key: &Key,
        rows: impl Iterator<Item = Result<Bytes, BaselineError>>,
        entropy: &dyn Entropy,
    ) -> Result<Vec<u8>, BaselineError> {
        let mut rows = rows.peekable();
        let mut contents = Vec::new();
        while rows.peek().is_some() {
            let mut leaves = Vec::new();
            let mut bytes = 0;
            while bytes < BLOCK_BYTES
                && let Some(row) = rows.next().transpose()?
            {
                bytes += row.len();
                leaves.push(row);
            }
            let count = leaves.len() as u32;
            let block = Block { first_seq: 0, leaves, chain_before: self.chain, chain_after: self.chain };
            let blob =
                sealed::seal(key, 0, &self.binding(contents.len(), count, rows.peek().is_none()), &block.encode(), entropy);
            contents.extend(count.to_be_bytes());
            contents.extend((blob.len() as u32).to_be_bytes());
            contents.extend(blob);
        }
        Ok(contents)
    }
}

/// A baseline that this cluster wrote. Its rows stay compressed until they are read.
pub struct Baseline {
    pub id: BaselineId,
    /// The size of its file.
    pub bytes: u64,
    blocks: Vec<(u32, Vec<u8>)>,
}

impl Baseline {
    /// `None` if the file was changed or damaged.
    pub(super) fn decrypt(id: BaselineId, key: &Key, contents: &[u8]) -> Option<Baseline> {
        let mut rest = contents;
        let mut blocks = Vec::new();
        while blocks.is_empty() || !rest.is_empty() {
            let (mut header, body) = rest.split_at_checked(8)?;
            let offset = contents.len() - rest.len();
            let count = header.get_u32();
            let (blob, after) = body.split_at_checked(header.get_u32() as usize)?;
            blocks.push((count, sealed::open_bulk(key, &id.binding(offset, count, after.is_empty()), blob).ok()?));
            rest = after;
        }
        Some(Baseline { id, bytes: contents.len() as u64, blocks })
    }

    /// The rows, in the order in which they were written.
    pub fn rows(&self) -> impl Iterator<Item = Result<Bytes, BaselineError>> + '_ {
        self.blocks.iter().flat_map(|(count, encoded)| match Block::from_encoded(0, *count, encoded) {
            Ok(block) => block.leaves.into_iter().map(Ok).collect::<Vec<_>>(),
            Err(why) => vec![Err(BaselineError::Undecodable(why))],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::OsEntropy;

    #[test]
    fn a_baseline_reads_back_unless_it_is_renamed_or_truncated() {
        let id = BaselineId { record: 7, stamp: Stamp(9), chain: [3; 32] };
        let key = Key::from_bytes([1; 32]);
        assert_eq!(BaselineId::parse(&id.name()), Some(id));
        let rows = [Bytes::from(vec![0; BLOCK_BYTES]), Bytes::from_static(b"second block")];
        let contents = id.encrypt(&key, rows.iter().cloned().map(Ok), &OsEntropy).unwrap();
        let read = Baseline::decrypt(id, &key, &contents).unwrap();
        assert_eq!(read.rows().map(Result::unwrap).collect::<Vec<_>>(), rows);
        assert!(Baseline::decrypt(BaselineId { stamp: Stamp(8), ..id }, &key, &contents).is_none());
        assert!((0..contents.len()).all(|length| Baseline::decrypt(id, &key, &contents[..length]).is_none()));
    }
}
