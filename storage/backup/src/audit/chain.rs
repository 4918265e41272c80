//! Follows the hash chain of the audit backup backwards, one file at a time. Health checks, `snapshot verify` and drills all use
//! it.

use super::file::{AuditFile, BYTES_MAX, BYTES_MIN, RECORDS_MAX, backup_key};
use crate::store::{Store, StoreError};
use object_store::ObjectMeta;
use std::collections::BTreeMap;
use storage::journal::Block;
use storage_crypto::Key;

/// A record, and the chain hash after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The record; 0 is before the first.
    pub record: u64,
    /// The hash. It means nothing to a verifier without a key.
    pub chain: [u8; 32],
}

/// Why the audit backup does not have a record.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// No file has it.
    #[error("the audit backup lacks record {record}{}", .why.as_ref().map(|why| format!(": {why}")).unwrap_or_default())]
    Gap {
        /// The newest record that is lacking.
        record: u64,
        /// What is wrong with a file that should have it.
        why: Option<String>,
        /// The listed files that are missing, unreadable or damaged. Those of another history are not among them.
        lost: Vec<AuditFile>,
    },
    /// The store request failed.
    #[error("the audit backup cannot be read: {0}")]
    Store(#[from] StoreError),
}

/// Verifies the files of one cluster. It reads a file again only if its size, time or ETag has changed.
pub struct ChainVerifier {
    cluster: [u8; 16],
    key: Option<Key>,
    verified: BTreeMap<AuditFile, Verified>,
}

struct Verified {
    version: ObjectMeta,
    before: Position,
    after: Position,
}

enum Outcome {
    Intact(Position),
    Missing,
    Damaged(String),
    OtherHistory,
}

impl ChainVerifier {
    /// Without the cluster's identity key, only names and sizes are checked.
    #[must_use]
    pub fn new(cluster: [u8; 16], identity_key: Option<&Key>) -> ChainVerifier {
        ChainVerifier { cluster, key: identity_key.map(|key| backup_key(key, &cluster)), verified: BTreeMap::new() }
    }

    /// Returns those of the sorted `files` that should contain `record`, earliest first.
    #[must_use]
    pub fn candidates(files: &[AuditFile], record: u64) -> Vec<AuditFile> {
        let start = files.partition_point(|file| file.first.saturating_add(RECORDS_MAX) <= record);
        files[start..].iter().take_while(|file| file.first <= record).filter(|file| file.last >= record).copied().collect()
    }

    /// Finds a candidate with a hash chain that leads to `to`, and returns the position before that file.
    ///
    /// # Errors
    /// If there is none, or a store request fails.
    pub async fn step_back(&mut self, store: &Store, candidates: &[AuditFile], to: Position) -> Result<Position, AuditError> {
        let mut why = None;
        let mut lost = Vec::new();
        for &file in candidates {
            let path = file.path(&self.cluster);
            why = Some(match self.verify(store, file, to).await {
                Ok(Outcome::Intact(before)) => return Ok(before),
                Ok(Outcome::Missing) => format!("{path} is missing"),
                Ok(Outcome::Damaged(reason)) => format!("{path} was changed or damaged: {reason}"),
                Err(StoreError::Unreadable { cause, .. }) => format!("{path} cannot be read: {cause}"),
                Err(error) => return Err(error.into()),
                Ok(Outcome::OtherHistory) => {
                    why.get_or_insert_with(|| format!("{path} belongs to another history, because its chain hash differs"));
                    continue;
                }
            });
            lost.push(file);
        }
        Err(AuditError::Gap { record: to.record, why, lost })
    }

    /// Forgets the files that are not among the sorted `files`.
    pub fn retain(&mut self, files: &[AuditFile]) {
        self.verified.retain(|file, _| files.binary_search(file).is_ok());
    }

    async fn verify(&mut self, store: &Store, file: AuditFile, to: Position) -> Result<Outcome, StoreError> {
        let path = file.path(&self.cluster);
        let bad_size =
            |bytes: u64| (!(BYTES_MIN..=BYTES_MAX).contains(&bytes)).then(|| Outcome::Damaged(format!("it has {bytes} bytes")));
        let Some(key) = self.key.as_ref().map(Key::duplicate) else {
            return Ok(bad_size(file.bytes).unwrap_or(Outcome::Intact(Position { record: file.first - 1, ..to })));
        };
        if let Some(cached) = self.verified.get(&file)
            && cached.after == to
            && let Ok(Some(version)) = store.probe(&path).await
            && version == cached.version
        {
            return Ok(Outcome::Intact(cached.before));
        }
        let Some(version) = store.describe(&path).await? else { return Ok(Outcome::Missing) };
        if let Some(outcome) = bad_size(version.size) {
            return Ok(outcome);
        }
        let contents = match store.read_object(&path).await {
            Ok(contents) => contents,
            // It may just have been merged.
            Err(error) => return store.describe(&path).await?.map_or(Ok(Outcome::Missing), |_| Err(error)),
        };
        let outcome = tokio::task::spawn_blocking(move || verify_chain(file, &key, &contents, to)).await;
        let outcome = outcome.map_err(|error| StoreError::Disk { action: "check", path: path.into(), cause: error.into() })?;
        if let Outcome::Intact(before) = outcome {
            self.verified.insert(file, Verified { version, before, after: to });
        }
        Ok(outcome)
    }
}

fn verify_chain(file: AuditFile, key: &Key, contents: &[u8], to: Position) -> Outcome {
    let Block { mut leaves, chain_before, .. } = match file.decrypt(key, contents) {
        Ok(block) => block,
        Err(reason) => return Outcome::Damaged(reason),
    };
    leaves.truncate((to.record + 1 - file.first) as usize);
    if Block::new(file.first, chain_before, leaves).chain_after != to.chain {
        return Outcome::OtherHistory;
    }
    Outcome::Intact(Position { record: file.first - 1, chain: chain_before })
}
