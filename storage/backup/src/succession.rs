//! Succession records: signed statements that a timeline is live, and that others no longer are.
//!
//! ```text
//! timelines/CLUSTER/EPOCH.succession      a line of JSON, and a line with its signature
//! ```

use crate::store::{Store, StoreError};
use serde::{Deserialize, Serialize};
use storage_crypto::{PublicKey, Signer, hex};

const EXTENSION: &str = ".succession";
const SIGNED_CONTEXT: &[u8] = b"holdfast/v1/succession\n";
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
}

impl Succession {
    /// The record as it is stored and sent.
    #[must_use]
    pub fn sign(&self, signer: &Signer) -> Vec<u8> {
        let json = serde_json::to_vec(self).expect("texts and numbers always serialize");
        let signature = signer.sign(&[SIGNED_CONTEXT, &json].concat());
        [&json[..], b"\n", hex::encode(&signature).as_bytes(), b"\n"].concat()
    }

    /// Reads a record that is signed by the key it names. The caller must check that `signer` is the cluster's.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Succession> {
        let (json, signature) = str::from_utf8(bytes).ok()?.split_once('\n')?;
        let record: Succession = serde_json::from_str(json).ok()?;
        let signature = hex::decode(signature.trim_end()).ok()?.try_into().ok()?;
        let signed = [SIGNED_CONTEXT, json.trim_end().as_bytes()].concat();
        PublicKey::parse(&record.signer)?.verify(&signed, &signature).then_some(record)
    }
}

impl Store {
    /// The intact succession records of a cluster from `from_epoch` on, newest first.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn successions(&self, cluster: &str, from_epoch: u32) -> Result<Vec<Succession>, StoreError> {
        let (folder, mut names, mut records) = (folder(cluster), Vec::new(), Vec::new());
        for (name, bytes) in self.list_folder(Some(&folder)).await? {
            let epoch = name.strip_suffix(EXTENSION).and_then(|epoch| epoch.parse::<u32>().ok());
            names.extend(epoch.filter(|epoch| *epoch >= from_epoch && bytes <= BYTES_MAX).map(|epoch| (epoch, name)));
        }
        names.sort_unstable();
        for (epoch, name) in names.into_iter().rev().take(RECORDS_MAX) {
            let record = Succession::parse(&self.read_object(&format!("{folder}/{name}")).await?);
            records.extend(record.filter(|record| record.epoch == epoch && record.cluster == cluster));
        }
        Ok(records)
    }

    /// Stores a succession record.
    ///
    /// # Errors
    /// When the store refuses.
    pub async fn put_succession(&self, record: &Succession, signer: &Signer) -> Result<(), StoreError> {
        self.write_object(&format!("{}/{}{EXTENSION}", folder(&record.cluster), record.epoch), record.sign(signer)).await
    }
}

fn folder(cluster: &str) -> String {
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
