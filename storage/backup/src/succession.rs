//! Succession records: signed statements that a timeline is live, and that others no longer are.
//!
//! ```text
//! timelines/CLUSTER/EPOCH.succession      a line of JSON, and a line with its signature
//! timelines/CLUSTER/EPOCH.revoked         the same; an operator has declared that timeline a mistake
//! ```

use crate::signed;
use crate::store::{Store, StoreError};
use serde::{Deserialize, Serialize};
use storage_crypto::Signer;

const EXTENSION: &str = ".succession";
const SIGNED_CONTEXT: &[u8] = b"holdfast/v1/succession\n";
const REVOKED_EXTENSION: &str = ".revoked";
const REVOKED_CONTEXT: &[u8] = b"holdfast/v1/revoked succession\n";
/// A record with the longest lists of epochs takes 2 KiB.
const BYTES_MAX: u64 = 16 << 10;
/// Only the newest records are read. Each one repeats the epochs that the earlier ones supersede.
const RECORDS_MAX: usize = 256;

/// The succession record of one live timeline. Unknown fields are ignored, so that a later release can fence this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// The cluster, in hexadecimal.
    pub cluster: String,
    /// The live timeline.
    pub epoch: u32,
    /// The epochs that led to it, oldest first. The last one is its parent.
    pub ancestors: Vec<u32>,
    /// The last record that it shares with its parent.
    pub revision: u64,
    /// The journal's chain at that record, in hexadecimal.
    pub chain: String,
    /// When it began, in microseconds since 1970.
    pub since_us: u64,
    /// The epochs that must stop serving: its ancestors, and earlier restores that it replaces.
    pub supersedes: Vec<u32>,
    /// The standbys that a promotion made its voters. They join it instead of stopping.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub promoted: Vec<u64>,
    /// The public key that signs the cluster's snapshots.
    pub signer: String,
    /// An operator has asked for it to replace a cluster that may still run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_takeover: bool,
    /// Its location also has a [`Revocation`] of it.
    #[serde(skip)]
    pub is_revoked: bool,
}

/// Withdraws a succession record, which may be impossible to delete.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    /// The cluster, in hexadecimal.
    pub cluster: String,
    /// The timeline that supersedes nothing any more.
    pub epoch: u32,
    /// The public key that signs the cluster's snapshots.
    pub signer: String,
}

/// An epoch with an unreadable succession record or revocation.
pub(crate) struct UnreadableRecord {
    pub(crate) epoch: u32,
    pub(crate) may_be_revoked: bool,
    pub(crate) error: StoreError,
}

impl Revocation {
    fn path(&self) -> String {
        format!("{}/{}{REVOKED_EXTENSION}", folder(&self.cluster), self.epoch)
    }
}

impl Succession {
    /// Serializes and signs the record.
    #[must_use]
    pub fn sign(&self, signer: &Signer) -> Vec<u8> {
        signed::sign(self, SIGNED_CONTEXT, signer)
    }

    /// Reads a record that is signed by the key it names. The caller must check that `signer` is the cluster's.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Succession> {
        signed::parse::<Succession>(bytes, SIGNED_CONTEXT, |record| record.signer.as_str())
    }

    /// Builds the revocation that withdraws this record.
    #[must_use]
    pub fn revocation(&self) -> Revocation {
        Revocation { cluster: self.cluster.clone(), epoch: self.epoch, signer: self.signer.clone() }
    }
}

impl Store {
    /// The intact succession records of a cluster from `from_epoch` on, newest first.
    ///
    /// # Errors
    /// When the store cannot be read, or a record that may supersede the epoch `from_epoch`. Other unreadable records are skipped.
    pub async fn successions(&self, cluster: &str, from_epoch: u32) -> Result<Vec<Succession>, StoreError> {
        let (records, unreadable) = self.read_successions(cluster, from_epoch).await?;
        match unreadable.into_iter().find(|record| from_epoch > 0 && record.epoch > from_epoch && !record.may_be_revoked) {
            Some(needed) => Err(needed.error),
            None => Ok(records),
        }
    }

    pub(crate) async fn read_successions(
        &self,
        cluster: &str,
        from_epoch: u32,
    ) -> Result<(Vec<Succession>, Vec<UnreadableRecord>), StoreError> {
        let folder = folder(cluster);
        let mut names = Vec::new();
        let mut records = Vec::new();
        let mut revoked: Vec<u32> = Vec::new();
        for (name, bytes) in self.list_folder(Some(&folder)).await? {
            revoked.extend(name.strip_suffix(REVOKED_EXTENSION).and_then(|epoch| epoch.parse::<u32>().ok()));
            let epoch = name.strip_suffix(EXTENSION).and_then(|epoch| epoch.parse::<u32>().ok());
            names.extend(epoch.filter(|epoch| *epoch >= from_epoch && bytes <= BYTES_MAX).map(|epoch| (epoch, name)));
        }
        names.sort_unstable();
        let mut unreadable = Vec::new();
        for (epoch, name) in names.into_iter().rev().take(RECORDS_MAX) {
            let may_be_revoked = revoked.contains(&epoch);
            match self.read_succession(&format!("{folder}/{name}"), cluster, epoch, may_be_revoked).await {
                Ok(record) => records.extend(record),
                Err(error @ StoreError::Unreadable { .. }) => unreadable.push(UnreadableRecord { epoch, may_be_revoked, error }),
                Err(error) => return Err(error),
            }
        }
        Ok((records, unreadable))
    }

    async fn read_succession(
        &self,
        path: &str,
        cluster: &str,
        epoch: u32,
        may_be_revoked: bool,
    ) -> Result<Option<Succession>, StoreError> {
        let record = Succession::parse(&self.read_object(path).await?);
        let Some(record) = record.filter(|record| record.epoch == epoch && record.cluster == cluster) else { return Ok(None) };
        let is_revoked = may_be_revoked && self.has_revocation(&record.revocation()).await?;
        Ok(Some(Succession { is_revoked, ..record }))
    }

    /// Whether this revocation is stored, with an intact signature.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn has_revocation(&self, revocation: &Revocation) -> Result<bool, StoreError> {
        let Some(bytes) = self.read_if_present(&revocation.path(), BYTES_MAX).await? else { return Ok(false) };
        Ok(signed::parse::<Revocation>(&bytes, REVOKED_CONTEXT, |found| found.signer.as_str()).as_ref() == Some(revocation))
    }

    /// Stores a revocation, unless it is there already.
    ///
    /// # Errors
    /// If a store request fails.
    pub async fn put_revocation(&self, revocation: &Revocation, signer: &Signer) -> Result<(), StoreError> {
        if self.has_revocation(revocation).await? {
            return Ok(());
        }
        self.write_object(&revocation.path(), signed::sign(revocation, REVOKED_CONTEXT, signer)).await
    }

    /// Stores a succession record.
    ///
    /// # Errors
    /// If the store request fails.
    pub async fn put_succession(&self, record: &Succession, signer: &Signer) -> Result<(), StoreError> {
        self.write_unless_stored(&format!("{}/{}{EXTENSION}", folder(&record.cluster), record.epoch), record.sign(signer)).await
    }
}

pub(crate) fn folder(cluster: &str) -> String {
    format!("timelines/{cluster}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::key::Key;

    #[test]
    fn no_changed_bit_and_no_truncation_yields_another_record() {
        let signer = Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/test signing", b"");
        let record = Succession {
            cluster: "07".into(),
            epoch: 9,
            ancestors: vec![1],
            revision: 40,
            chain: "ab".into(),
            since_us: 5,
            supersedes: vec![1, 7],
            promoted: vec![4],
            is_takeover: true,
            is_revoked: false,
            signer: signer.public().to_string(),
        };
        let signed = record.sign(&signer);
        assert_eq!(Succession::parse(&signed).as_ref(), Some(&record));
        for at in 0..signed.len() - 1 {
            assert_eq!(Succession::parse(&signed[..at]), None, "cut at {at}");
            let mut changed = signed.clone();
            changed[at] ^= 1 << (at % 8);
            assert!(Succession::parse(&changed).is_none_or(|parsed| parsed == record), "byte {at}");
        }
    }
}
